//! What buckets hold: counted naively, and asked for.

use super::commands::Dice;
use super::engines::Host;
use super::model::{Bucket, Model};
use esker_index::command::{CommandBody, CountUsage, PutBucketQuota};
use esker_index::outcome::{Done, Outcome, Refusal, Step};
use esker_index::query::{Amount, GetUsage, Usage};
use esker_types::{BucketId, VersionId, VersioningState};
use std::collections::BTreeMap;

/// Counts older buckets, and sets quotas that a few objects exceed.
pub(crate) fn command(model: &Model, bucket: BucketId, dice: Dice) -> CommandBody {
    let is_counted = model.buckets.get(&bucket).is_some_and(|bucket| bucket.is_counted);
    match dice.kind % 4 {
        0 => CountUsage { bucket }.into(),
        1 if !is_counted => CountUsage { bucket }.into(),
        2 => PutBucketQuota { bucket, quota: None }.into(),
        _ => PutBucketQuota { bucket, quota: Some(u64::from(dice.other) << 16) }.into(),
    }
}

fn add(to: &mut Amount, bytes: u64) {
    to.count += 1;
    to.bytes += bytes;
}

/// What is under each top-level prefix.
fn count(bucket: &Bucket) -> BTreeMap<String, Usage> {
    let mut found: BTreeMap<String, Usage> = BTreeMap::new();
    let prefix = |key: &str| key.split_once('/').map_or(String::new(), |(prefix, _)| format!("{prefix}/"));
    for (key, versions) in &bucket.keys {
        let usage = found.entry(prefix(key)).or_default();
        for (at, version) in versions.iter().enumerate() {
            match &version.object {
                None => usage.markers += 1,
                Some(object) if at + 1 == versions.len() => add(&mut usage.current, object.size),
                Some(object) => add(&mut usage.noncurrent, object.size),
            }
        }
    }
    for ((key, _), upload) in &bucket.uploads {
        let usage = found.entry(prefix(key)).or_default();
        add(&mut usage.uploads, upload.parts.values().map(|part| part.size).sum());
    }
    found
}

pub(crate) fn bytes(bucket: &Bucket) -> u64 {
    let of = |usage: &Usage| usage.current.bytes + usage.noncurrent.bytes + usage.uploads.bytes;
    count(bucket).values().map(of).sum()
}

/// A bucket is counted as soon as its group counts and has been asked to, if it is an older one.
pub(crate) fn usage_agrees(host: &Host, id: BucketId, bucket: &Bucket) {
    let report = host.answer(&GetUsage { bucket: id, limit: 100 }).expect("it exists");
    assert_eq!((report.is_complete, report.quota), (bucket.is_counted, bucket.quota));
    if bucket.is_counted {
        assert_eq!(report.prefixes, count(bucket).into_iter().collect::<Vec<_>>());
        assert_eq!(report.total.bytes(), bytes(bucket));
    }
}

impl Bucket {
    /// The bytes of the version that the next one of a key replaces.
    pub(in crate::support) fn replaced_bytes(&self, key: &str) -> u64 {
        let null = self.find(key, &VersionId::Null).filter(|_| self.state != VersioningState::Enabled);
        null.and_then(|version| version.object.as_ref()).map_or(0, |object| object.size)
    }

    /// Whether it may take so many bytes in the place of others.
    pub(in crate::support) fn has_room(&self, added: u64, freed: u64) -> Result<(), Refusal> {
        match self.quota {
            Some(quota) if self.is_counted && added > freed && bytes(self) + added - freed > quota => {
                Err(Refusal::QuotaExceeded)
            }
            _ => Ok(()),
        }
    }
}

impl Model {
    /// The tests' buckets are so small that one step counts them.
    pub(in crate::support) fn count_usage(&mut self, command: &CountUsage) -> Outcome {
        self.is_at_level_3()?;
        self.open(command.bucket)?.is_counted = true;
        Ok(Done::Step(Step::Finished))
    }

    pub(in crate::support) fn put_quota(&mut self, command: &PutBucketQuota) -> Outcome {
        self.is_at_level_3()?;
        self.open(command.bucket)?.quota = command.quota;
        Ok(Done::Nothing)
    }
}
