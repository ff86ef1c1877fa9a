//! The contract of every operation, written as naively as possible: lists of versions, searched from end to end.
//! It shares value types with the index, and nothing else.

mod objects;
mod uploads;

use super::cluster::Cluster;
use super::identities::Identities;
use bytes::Bytes;
use esker_index::command::{
    Attachments, BucketCommand, Command, CommandBody, CompleteUpload, CreateBucket, DataCommand, Discard,
    LifecycleCommand, NewData, ObjectCommand, StoredData, UploadCommand,
};
use esker_index::outcome::{Done, Outcome, Refusal, Step};
use esker_index::query::SettingKind;
use esker_types::{
    BlobId, BucketId, BucketLock, BucketName, Checksum, DataId, ETag, FormatLevel, MfaDelete, NodeId,
    ObjectChecksum, RequestId, Sequence, Timestamp, UploadId, VersionId, VersionUuid, VersioningState,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Object {
    pub(crate) size: u64,
    pub(crate) etag: ETag,
    pub(crate) checksum: Option<ObjectChecksum>,
    pub(crate) parts: Option<u16>,
    pub(crate) headers: Vec<(String, String)>,
    /// The stored data it uses.
    pub(crate) data: Vec<DataId>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Version {
    pub(crate) sequence: Sequence,
    pub(crate) id: VersionId,
    pub(crate) date: Timestamp,
    /// None: a delete marker.
    pub(crate) object: Option<Object>,
    pub(crate) attachments: Attachments,
    /// How often those were changed.
    pub(crate) changes: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Part {
    pub(crate) size: u64,
    pub(crate) etag: ETag,
    pub(crate) checksums: Vec<Checksum>,
    pub(crate) data: Option<DataId>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Upload {
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) attachments: Attachments,
    pub(crate) parts: BTreeMap<u16, Part>,
}

#[derive(Clone, Debug)]
pub(crate) struct Bucket {
    pub(crate) sealed: bool,
    pub(crate) state: VersioningState,
    pub(crate) sequence: u64,
    pub(crate) date: Timestamp,
    /// Oldest first.
    pub(crate) keys: BTreeMap<String, Vec<Version>>,
    pub(crate) uploads: BTreeMap<(String, UploadId), Upload>,
    pub(crate) completed: BTreeMap<UploadId, (CompleteUpload, Outcome)>,
    pub(crate) settings: BTreeMap<SettingKind, Bytes>,
    pub(crate) lock: Option<BucketLock>,
    pub(crate) mfa_delete: Option<MfaDelete>,
    /// How often the configuration changed since the group is at level 2.
    pub(crate) changes: u64,
    /// Whether all that it holds is counted.
    pub(crate) is_counted: bool,
    pub(crate) quota: Option<u64>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    pub(crate) time: Timestamp,
    pub(crate) names: BTreeMap<BucketName, (BucketId, String)>,
    pub(crate) last_bucket: u64,
    pub(crate) buckets: BTreeMap<BucketId, Bucket>,
    /// Every data id that a command named, other than to condemn it.
    pub(crate) settled: BTreeSet<DataId>,
    pub(crate) condemned: BTreeSet<DataId>,
    pub(crate) unreadable: BTreeSet<BlobId>,
    /// Data whose loss was accepted.
    pub(crate) accepted: BTreeSet<DataId>,
    pub(crate) cluster: Cluster,
    pub(crate) identities: Identities,
    /// What each node has to repair, with the lengths in bytes.
    pub(crate) repairs: BTreeMap<(NodeId, DataId), u64>,
    pub(crate) outcomes: BTreeMap<RequestId, Outcome>,
    /// Whether the command that is carried out came with a code.
    pub(crate) has_code: bool,
    /// What the last command must have given.
    pub(crate) expected: Option<Outcome>,
    pub(crate) steps: u64,
}

impl Bucket {
    fn versions(&self, key: &str) -> &[Version] {
        self.keys.get(key).map_or(&[], Vec::as_slice)
    }

    fn current(&self, key: &str) -> Option<&Object> {
        self.versions(key).last()?.object.as_ref()
    }

    pub(crate) fn find(&self, key: &str, id: &VersionId) -> Option<&Version> {
        self.versions(key).iter().find(|version| version.id == *id)
    }

    fn forget(&mut self, key: &str, id: &VersionId) {
        let versions = self.keys.entry(key.to_owned()).or_default();
        versions.retain(|version| version.id != *id);
        if versions.is_empty() {
            self.keys.remove(key);
        }
    }

    /// A change that makes no version, which has a date from level 3 on.
    pub(in crate::support) fn change(&mut self, level: FormatLevel, now: Timestamp) {
        self.sequence += 1;
        if level >= FormatLevel::Three {
            self.date = now.max(Timestamp(self.date.0 + 1));
        }
    }

    fn add(
        &mut self,
        key: &str,
        now: Timestamp,
        entropy: u64,
        object: Option<Object>,
        mut attachments: Attachments,
    ) -> Version {
        self.sequence += 1;
        let sequence = Sequence(self.sequence);
        self.date = now.max(Timestamp(self.date.0 + 1));
        let id = match self.state {
            VersioningState::Enabled => VersionId::Id(VersionUuid::new(sequence, entropy)),
            _ => VersionId::Null,
        };
        if id == VersionId::Null {
            self.forget(key, &VersionId::Null);
        }
        let default = self.lock.and_then(|lock| lock.default).filter(|_| object.is_some());
        let lock = &mut attachments.lock;
        lock.retention = lock.retention.or(default.map(|default| default.of_version(self.date)));
        let version = Version { sequence, id, date: self.date, object, attachments, changes: 0 };
        self.keys.entry(key.to_owned()).or_default().push(version.clone());
        version
    }
}

impl Model {
    pub(crate) fn apply(&mut self, command: &Command) {
        self.steps += 1;
        let outcome = match self.outcomes.get(&command.request) {
            Some(first) => first.clone(),
            None => {
                self.time = self.time.max(command.proposed_at);
                let outcome =
                    if self.time > command.deadline { Err(Refusal::Expired) } else { self.execute(command) };
                self.settle(&command.body);
                self.outcomes.insert(command.request, outcome.clone());
                outcome
            }
        };
        self.expected = Some(outcome);
    }

    /// Whatever the outcome, named data is settled.
    fn settle(&mut self, body: &CommandBody) {
        let named: Vec<DataId> = match body.unguarded() {
            CommandBody::Object(ObjectCommand::PutObject(put)) => match &put.object.data {
                NewData::Stored(stored) => vec![stored.data],
                NewData::Inline(_) | NewData::Empty => vec![],
            },
            CommandBody::Upload(UploadCommand::PutPart(put)) => put.data.iter().map(|d| d.data).collect(),
            CommandBody::Data(DataCommand::Discard(Discard { data })) => data.iter().map(|d| d.0).collect(),
            _ => vec![],
        };
        self.settled.extend(named.into_iter().filter(|data| !self.condemned.contains(data)));
    }

    fn free(&self, data: DataId) -> Result<(), Refusal> {
        if self.settled.contains(&data) || self.condemned.contains(&data) {
            return Err(Refusal::DataSettled);
        }
        Ok(())
    }

    pub(super) fn open(&mut self, bucket: BucketId) -> Result<&mut Bucket, Refusal> {
        self.buckets.get_mut(&bucket).filter(|bucket| !bucket.sealed).ok_or(Refusal::NoSuchBucket)
    }

    pub(super) fn execute(&mut self, command: &Command) -> Outcome {
        let now = if self.cluster.level < FormatLevel::Three { command.proposed_at } else { self.time };
        match &command.body {
            CommandBody::Bucket(command) => self.bucket_command(command),
            CommandBody::Object(ObjectCommand::PutObject(put)) => self.put(put, now),
            CommandBody::Object(ObjectCommand::CopyObject(copy)) => self.copy(copy, now),
            CommandBody::Object(ObjectCommand::DeleteObject(delete)) => self.delete(delete, now),
            // Tested on its own, in `past`.
            CommandBody::Object(ObjectCommand::UndoKeys(_)) => Err(Refusal::Malformed),
            CommandBody::Undo(_) => Err(Refusal::Malformed),
            CommandBody::Upload(command) => self.upload_command(command, now),
            CommandBody::Data(command) => self.data_command(command),
            // Tested on their own, in `encryption`.
            CommandBody::Encryption(_) => Err(Refusal::Malformed),
            // Tested on their own, in `batch`.
            CommandBody::Batch(_) | CommandBody::Job(_) => Err(Refusal::Malformed),
            // The model has no stripes, and generates none of these.
            CommandBody::Erasure(_) => Err(Refusal::Malformed),
            // They have a model of their own, in `import`.
            CommandBody::Import(_) => Err(Refusal::Malformed),
            // Tested on their own, in `feed`, `deliveries`, `queues`, `snapshots`, `mirrors` and `thin`.
            CommandBody::Feed(_)
            | CommandBody::Delivery(_)
            | CommandBody::Target(_)
            | CommandBody::Snapshot(_)
            | CommandBody::Mirror(_)
            | CommandBody::Thin(_)
            | CommandBody::Fork(_) => Err(Refusal::Malformed),
            CommandBody::Cluster(command) => self.cluster.execute(command),
            CommandBody::Identity(_) if self.cluster.level < FormatLevel::Three => Err(Refusal::Malformed),
            CommandBody::Identity(command) => self.identities.execute(command),
            CommandBody::Version(command) => self.version_command(command, now),
            CommandBody::Lifecycle(_) if self.cluster.level < FormatLevel::Three => Err(Refusal::Malformed),
            CommandBody::Lifecycle(LifecycleCommand::PutLifecycleWalk(put)) => {
                self.open(put.bucket).map(|_| Done::Nothing)
            }
            CommandBody::Guarded(_) => self.guarded(command),
        }
    }

    fn bucket_command(&mut self, command: &BucketCommand) -> Outcome {
        match command {
            BucketCommand::ShareQuotas(_) => unreachable!("its clusters have one Raft group"),
            BucketCommand::CreateBucket(create) => return self.create_bucket(create),
            BucketCommand::OpenBucket(open) => {
                self.buckets.entry(open.bucket).or_insert_with(|| Bucket {
                    sealed: false,
                    state: VersioningState::Unversioned,
                    sequence: 0,
                    date: Timestamp(0),
                    keys: BTreeMap::new(),
                    uploads: BTreeMap::new(),
                    completed: BTreeMap::new(),
                    settings: BTreeMap::new(),
                    lock: None,
                    mfa_delete: None,
                    changes: 0,
                    is_counted: self.cluster.level >= FormatLevel::Three,
                    quota: None,
                });
            }
            BucketCommand::ActivateBucket(activate) => {
                let named = self.names.get(&activate.name);
                named.filter(|(id, _)| *id == activate.bucket).ok_or(Refusal::NoSuchBucket)?;
            }
            BucketCommand::SealBucket(seal) => {
                let bucket = self.open(seal.bucket)?;
                if !bucket.keys.is_empty() {
                    return Err(Refusal::BucketNotEmpty);
                }
                bucket.sealed = true;
            }
            BucketCommand::RemoveBucket(remove) => {
                if self.names.get(&remove.name).is_some_and(|(id, _)| *id == remove.bucket) {
                    self.names.remove(&remove.name);
                }
            }
            BucketCommand::PutBucketSetting(put) => return self.put_setting(put),
            BucketCommand::PutVersioning(put) => return self.put_versioning(put),
            BucketCommand::PutBucketLock(put) => return self.put_bucket_lock(put),
            BucketCommand::SampleUsage(_) => unreachable!("no run of the model samples usage"),
            BucketCommand::CountUsage(count) => return self.count_usage(count),
            // Tested on its own, in `usage`.
            BucketCommand::PutAccountQuota(_) => return Err(Refusal::Malformed),
            BucketCommand::PutBucketQuota(put) => return self.put_quota(put),
            BucketCommand::PurgeBucket(_) => return Ok(Done::Step(Step::Finished)),
        }
        Ok(Done::Nothing)
    }

    fn data_command(&mut self, command: &DataCommand) -> Outcome {
        match command {
            DataCommand::Discard(_)
            | DataCommand::DeferDeletions(_)
            | DataCommand::ForgetDeletions(_)
            | DataCommand::HoldGarbage(_)
            | DataCommand::ReleaseGarbage(_)
            | DataCommand::RenewGarbageHold(_) => Ok(Done::Nothing),
            DataCommand::Condemn(condemn) => {
                let in_use = |(_, id): &(u32, &DataId)| self.settled.contains(id);
                let held: Vec<u32> = (0..).zip(&condemn.data).filter(in_use).map(|(i, _)| i).collect();
                self.condemned.extend(condemn.data.iter().filter(|id| !self.settled.contains(id)));
                Ok(Done::Condemned { held })
            }
            DataCommand::Repaired(repaired) => {
                self.repairs.retain(|(of, id), _| *of != repaired.node || !repaired.data.contains(id));
                Ok(Done::Nothing)
            }
            DataCommand::ForgetRepairs(forget) => {
                self.repairs.retain(|(of, _), _| *of != forget.node);
                Ok(Done::Step(Step::Finished))
            }
            DataCommand::RecordLoss(record) => self.record_loss(record),
            DataCommand::Reclaim(_) | DataCommand::ReclaimSteps(_) => Ok(Done::Step(Step::Finished)),
        }
    }

    fn note_late(&mut self, stored: &StoredData, length: u64) {
        self.repairs.extend(stored.late.iter().map(|node| ((*node, stored.data), length)));
    }

    fn create_bucket(&mut self, create: &CreateBucket) -> Outcome {
        let CreateBucket { name, owner, group, .. } = create;
        let group = *group;
        if let Some((bucket, by)) = self.names.get(name) {
            return Err(match by == owner {
                true => Refusal::BucketAlreadyOwnedByYou { bucket: *bucket, group },
                false => Refusal::BucketAlreadyExists,
            });
        }
        self.last_bucket += 1;
        let bucket = BucketId(self.last_bucket);
        self.names.insert(name.clone(), (bucket, owner.clone()));
        Ok(Done::BucketCreating { bucket, group })
    }

    /// The data that versions and parts use.
    pub(crate) fn used_data(&self) -> BTreeSet<DataId> {
        let buckets = || self.buckets.values();
        let versions = buckets().flat_map(|b| b.keys.values().flatten()).filter_map(|v| v.object.as_ref());
        let parts = buckets().flat_map(|b| b.uploads.values()).flat_map(|u| u.parts.values());
        versions.flat_map(|o| o.data.iter().copied()).chain(parts.filter_map(|p| p.data)).collect()
    }
}
