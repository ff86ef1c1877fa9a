//! What must hold of a group's rows after every command, as named predicates.
//!
//! They read all rows, so they are for tests, simulations and offline checks.

mod cluster;
mod encryption;
mod feed;
mod identities;
mod import;
mod jobs;
mod losses;
mod mirrors;
mod past;
mod snapshots;
mod stripes;
mod targets;
mod thin;
mod undo;
mod usage;

use self::cluster::Cluster;
use crate::keys::{self, RowKind};
use crate::records::{
    AclRecord, Base, BucketPhase, BucketRecord, DataRecord, GarbageItem, GroupRecord, ManifestRecord,
    PartPage, Record, SettingRecord, TagsRecord, VersionRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::{decode_entry, entry_data};
use crate::store::{load, version_in};
use bytes::Bytes;
use esker_types::{BucketId, DataId, ManifestId, Sequence, Timestamp, VersionId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};

/// Checks all invariants; the error names the one that is broken.
pub fn check(rows: &dyn ReadRows) -> Result<(), String> {
    let state = State::read(rows).map_err(|e| e.to_string())?;
    for (bucket, record) in &state.buckets {
        // A fork that was discarded while it filled has versions in no common order.
        if record.phase != BucketPhase::Sealed || record.versions == 0 {
            versions_are_totally_ordered(&state, *bucket, record)?;
        }
        at_most_one_null_version(&state, rows, *bucket)?;
        snapshots::check(&state, rows, *bucket, record)?;
        past::check(rows, *bucket, record)?;
        targets::check_deliveries(rows, *bucket)?;
        if record.phase != BucketPhase::Sealed {
            live_index_agrees(&state, rows, *bucket, record)?;
            undo::check(rows, *bucket)?;
            mirrors::check(rows, *bucket, record)?;
            feed::check(rows, *bucket, record)?;
            let none = KeyVersions::new();
            import::check(rows, *bucket, record, state.versions.get(bucket).unwrap_or(&none))?;
            usage::check(rows, *bucket, record, state.versions.get(bucket).unwrap_or(&none))?;
        }
    }
    usage::check_accounts(rows, &state.buckets)?;
    rows_belong_to_buckets(&state)?;
    settings_have_buckets(&state)?;
    tags_are_counted(&state)?;
    acls_are_noted(&state)?;
    encryption::check(&state, rows)?;
    let lost_manifests = losses::check(&state, rows)?;
    manifests_are_counted(&state, rows, &lost_manifests)?;
    data_is_held_exactly_once(&state, rows, &lost_manifests)?;
    thin::check(&state, rows)?;
    stripes::check(&state, rows)?;
    identities::check(rows)?;
    jobs::check(rows)?;
    targets::check_queues(rows)?;
    let cluster = Cluster::read(rows).map_err(|e| e.to_string())?;
    cluster.check()?;
    cluster.counters_agree(rows, &state.group, &state.garbage)
}

type KeyVersions = BTreeMap<Vec<u8>, BTreeMap<Sequence, VersionRecord>>;

/// All rows, taken apart.
struct State {
    group: GroupRecord,
    buckets: BTreeMap<BucketId, BucketRecord>,
    versions: BTreeMap<BucketId, KeyVersions>,
    kept: Vec<(BucketId, VersionRecord)>,
    manifests: BTreeMap<ManifestId, ManifestRecord>,
    data: BTreeMap<DataId, DataRecord>,
    garbage: BTreeMap<u64, crate::records::GarbageRecord>,
    part_data: Vec<DataId>,
    /// A kind of row of each bucket that owns any.
    owners: BTreeMap<BucketId, RowKind>,
    /// The buckets that have settings.
    configured: BTreeSet<BucketId>,
    /// How many tags the versions have that have any.
    tags: BTreeMap<(BucketId, Vec<u8>, Sequence), usize>,
    /// The versions that have access control lists.
    acls: BTreeSet<(BucketId, Vec<u8>, Sequence)>,
}

impl State {
    fn read(rows: &dyn ReadRows) -> Result<State, RowsError> {
        let mut state = State {
            group: load(rows, &keys::group())?.unwrap_or_default(),
            buckets: BTreeMap::new(),
            versions: BTreeMap::new(),
            kept: Vec::new(),
            manifests: BTreeMap::new(),
            data: BTreeMap::new(),
            garbage: BTreeMap::new(),
            part_data: Vec::new(),
            owners: BTreeMap::new(),
            configured: BTreeSet::new(),
            tags: BTreeMap::new(),
            acls: BTreeSet::new(),
        };
        let mut all = Vec::new();
        rows.scan(&[], &[0xff], &mut |row, value| {
            all.push((row.to_vec(), value.clone()));
            ControlFlow::Continue(())
        })?;
        for (row, value) in all {
            state.take(&row, value)?;
        }
        Ok(state)
    }

    /// The present and the kept versions of all buckets.
    fn stored_versions(&self) -> impl Iterator<Item = &VersionRecord> {
        let present = self.versions.values().flat_map(BTreeMap::values).flat_map(BTreeMap::values);
        present.chain(self.kept.iter().map(|(_, version)| version))
    }

    /// The manifests that garbage entries list.
    fn garbage_manifests(&self) -> BTreeSet<ManifestId> {
        let manifest = |entry: &crate::records::GarbageRecord| match entry.item {
            GarbageItem::Manifest(manifest) => Some(manifest),
            GarbageItem::Data(_) => None,
        };
        self.garbage.values().filter_map(manifest).collect()
    }

    /// The base of each delta that is not garbage.
    fn live_bases(&self) -> impl Iterator<Item = &Base> {
        let garbage = self.garbage_manifests();
        self.manifests.iter().filter(move |(id, _)| !garbage.contains(id)).filter_map(|(_, it)| it.base())
    }

    fn take(&mut self, row: &[u8], value: Bytes) -> Result<(), RowsError> {
        let bad = || RowsError::corrupt(row, "malformed key");
        let kind = RowKind::of(row)?;
        let bucket = || kind.bucket_of(row).ok_or_else(bad);
        let id = || row.get(1..).and_then(|b| <[u8; 16]>::try_from(b).ok()).ok_or_else(bad);
        let malformed = |e: crate::codec::Malformed| RowsError::corrupt(row, e.to_string());
        self.owners.extend(kind.bucket_of(row).map(|bucket| (bucket, kind)));
        match kind {
            RowKind::Bucket => {
                let record = BucketRecord::decode(value).map_err(malformed)?;
                self.buckets.insert(bucket()?, record);
            }
            RowKind::Version => {
                let (key, sequence) = keys::split_version(row).ok_or_else(bad)?;
                let record = VersionRecord::decode(value).map_err(malformed)?;
                let bucket = self.versions.entry(bucket()?).or_default();
                bucket.entry(key).or_default().insert(sequence, record);
            }
            RowKind::Kept => self.kept.push((bucket()?, version_in(row, value)?)),
            RowKind::Manifest => {
                let record = ManifestRecord::decode(value).map_err(malformed)?;
                self.manifests.insert(ManifestId::from_bytes(id()?), record);
            }
            RowKind::Data => {
                let record = DataRecord::decode(value).map_err(malformed)?;
                self.data.insert(DataId::from_bytes(id()?), record);
            }
            RowKind::Garbage => {
                let (number, record) = decode_entry(row, value)?;
                self.garbage.insert(number, record);
            }
            RowKind::Setting => {
                SettingRecord::decode(value).map_err(malformed)?;
                self.configured.insert(bucket()?);
            }
            RowKind::Tags => {
                let (key, sequence) = keys::split_version(row).ok_or_else(bad)?;
                let record = TagsRecord::decode(value).map_err(malformed)?;
                self.tags.insert((bucket()?, key, sequence), record.tags.len());
            }
            RowKind::Acl => {
                let (key, sequence) = keys::split_version(row).ok_or_else(bad)?;
                AclRecord::decode(value).map_err(malformed)?;
                self.acls.insert((bucket()?, key, sequence));
            }
            RowKind::Parts => {
                let page = PartPage::decode(value).map_err(malformed)?;
                self.part_data.extend(page.parts.iter().filter_map(|part| part.data));
            }
            RowKind::Deletion => {
                keys::split_deletion(row).ok_or_else(bad)?;
                crate::records::RepairRecord::decode(value).map_err(malformed)?;
            }
            RowKind::Moves => {
                crate::records::MovesRecord::decode(value).map_err(malformed)?;
            }
            RowKind::GroupEntry => {
                let entry = crate::records::GroupEntry::decode(value).map_err(malformed)?;
                if !entry.wanted.iter().chain(&entry.voters).all(|node| entry.holders.contains(node)) {
                    return Err(RowsError::corrupt(row, "a member of the group may delete its replica"));
                }
            }
            // `check` reads these itself, here or in the module of their subject.
            RowKind::Group | RowKind::Null | RowKind::Live | RowKind::References => {}
            RowKind::Topology | RowKind::Node | RowKind::RemovedNode | RowKind::Placement => {}
            RowKind::Repair | RowKind::Unreadable | RowKind::Loss => {}
            RowKind::Identities | RowKind::Identity | RowKind::IdentityChange => {}
            RowKind::Past | RowKind::Trace | RowKind::Removal => {}
            RowKind::UndoJob | RowKind::UndoJournal | RowKind::RunningUndo => {}
            RowKind::Upload | RowKind::EnvelopeCount | RowKind::Usage | RowKind::AccountUsage => {}
            RowKind::Stripe | RowKind::NodeShards | RowKind::CodeStripes => {}
            RowKind::Staged | RowKind::Erasure | RowKind::Deltas | RowKind::Thinning => {}
            RowKind::Origin | RowKind::ImportedId | RowKind::ImportedHour => {}
            RowKind::Feed | RowKind::Change | RowKind::Reader => {}
            RowKind::Target | RowKind::Message | RowKind::Visibility | RowKind::DroppedQueue => {}
            RowKind::Delivery | RowKind::DeliveryRules | RowKind::Mirror | RowKind::SourceSettings => {}
            RowKind::Snapshot | RowKind::Pin | RowKind::KeptQueue | RowKind::Schedule | RowKind::Fork => {}
            // These have no invariant, except that a bucket's rows need their bucket.
            RowKind::Directory | RowKind::Outcome | RowKind::GarbageHold | RowKind::Report => {}
            RowKind::Completed | RowKind::CompletedUntil | RowKind::UsageHistory => {}
            RowKind::GroupCount | RowKind::Assignment | RowKind::BytesElsewhere => {}
            RowKind::ShardBan | RowKind::BatchWindow | RowKind::Restored | RowKind::OutcomeHold => {}
            RowKind::PastStart | RowKind::Second | RowKind::History | RowKind::LifecycleWalk => {}
            RowKind::BatchJob
            | RowKind::BatchDetail
            | RowKind::BatchQueue
            | RowKind::Job
            | RowKind::EndedJob => {}
        }
        Ok(())
    }
}

fn ensure(holds: bool, what: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(what()) }
}

/// Except for imported versions, sequences and dates strictly rise together, and every id carries its sequence. The bucket's
/// counters are right.
fn versions_are_totally_ordered(
    state: &State,
    bucket: BucketId,
    record: &BucketRecord,
) -> Result<(), String> {
    let none = KeyVersions::new();
    let keys = state.versions.get(&bucket).unwrap_or(&none);
    let mut by_sequence: BTreeMap<Sequence, Timestamp> = BTreeMap::new();
    for versions in keys.values() {
        for (sequence, version) in versions.iter().filter(|(sequence, _)| !record.is_imported_at(**sequence))
        {
            let twice = by_sequence.insert(*sequence, version.last_modified).is_some();
            ensure(!twice, || format!("sequence {} is taken twice", sequence.0))?;
            let id = &version.id;
            ensure(*id == VersionId::Null || id.carries(*sequence), || {
                format!("id {id} is at sequence {}", sequence.0)
            })?;
        }
    }
    let dates: Vec<Timestamp> = by_sequence.values().copied().collect();
    let rise = dates.is_sorted_by(|one, next| one < next);
    ensure(rise, || format!("dates of bucket {} do not strictly rise", bucket.0))?;
    ensure(dates.last().is_none_or(|last| *last <= record.last_modified), || "a date is too new".into())?;
    let last = by_sequence.keys().next_back();
    ensure(last.is_none_or(|last| *last <= record.sequence), || "a sequence is too new".into())?;
    let count: u64 = keys.values().map(|versions| versions.len() as u64).sum();
    ensure(count == record.versions, || format!("{count} versions, but {} are counted", record.versions))
}

/// The null row names the one null version of its key.
fn at_most_one_null_version(state: &State, rows: &dyn ReadRows, bucket: BucketId) -> Result<(), String> {
    for (key, versions) in state.versions.get(&bucket).into_iter().flatten() {
        let nulls: Vec<Sequence> =
            versions.iter().filter(|(_, v)| v.id == VersionId::Null).map(|(s, _)| *s).collect();
        let named = crate::store::null_sequence(rows, bucket, key).map_err(|e| e.to_string())?;
        ensure(nulls.len() <= 1 && nulls.first() == named.as_ref(), || {
            format!("null versions of {}: {nulls:?}, but its row says {named:?}", key.escape_ascii())
        })?;
    }
    Ok(())
}

/// The live-key index is what the version rows say.
fn live_index_agrees(
    state: &State,
    rows: &dyn ReadRows,
    bucket: BucketId,
    record: &BucketRecord,
) -> Result<(), String> {
    let prefix = keys::live(bucket);
    record.live.check(rows, &prefix)?;
    let mut indexed = Vec::new();
    record
        .live
        .walk(rows, &prefix, Bound::Unbounded, &mut |key| {
            indexed.push(key.to_vec());
            crate::live::Step::Continue
        })
        .map_err(|e| e.to_string())?;
    let newest_is_object = |versions: &BTreeMap<_, VersionRecord>| {
        versions.values().next_back().is_some_and(|v| v.object().is_some())
    };
    let keys = state.versions.get(&bucket).into_iter().flatten();
    let expected: Vec<Vec<u8>> =
        keys.filter(|(_, versions)| newest_is_object(versions)).map(|(key, _)| key.clone()).collect();
    ensure(indexed == expected, || format!("live keys {indexed:?}, but versions say {expected:?}"))
}

/// No row outlives the bucket that owns it.
fn rows_belong_to_buckets(state: &State) -> Result<(), String> {
    let orphan = state.owners.iter().find(|(bucket, _)| !state.buckets.contains_key(bucket));
    ensure(orphan.is_none(), || format!("rows of no bucket: {orphan:?}"))
}

/// No setting outlives its bucket. The bucket's count proves nothing here, since it leaves out the initial settings.
fn settings_have_buckets(state: &State) -> Result<(), String> {
    let wrong = state.configured.iter().find(|bucket| !state.buckets.contains_key(bucket));
    ensure(wrong.is_none(), || format!("settings of a bucket that is not there: {wrong:?}"))
}

/// Each version has as many tags as it says, and no tags outlive theirs.
fn tags_are_counted(state: &State) -> Result<(), String> {
    let mut counted = BTreeMap::new();
    for (bucket, keys) in &state.versions {
        for (key, versions) in keys {
            let tagged = versions.iter().filter_map(|(sequence, version)| {
                Some((*sequence, usize::from(version.object()?.tags))).filter(|(_, tags)| *tags > 0)
            });
            counted.extend(tagged.map(|(sequence, tags)| ((*bucket, key.clone(), sequence), tags)));
        }
    }
    ensure(counted == state.tags, || format!("versions count {counted:?}, but there are {:?}", state.tags))
}

/// Each version has an access control list if it says so, and no list outlives its version.
fn acls_are_noted(state: &State) -> Result<(), String> {
    let mut noted = BTreeSet::new();
    for (bucket, keys) in &state.versions {
        for (key, versions) in keys {
            let listed = versions.iter().filter(|(_, version)| version.access.has_acl);
            noted.extend(listed.map(|(sequence, _)| (*bucket, key.clone(), *sequence)));
        }
    }
    ensure(noted == state.acls, || {
        format!("versions note lists of {noted:?}, but there are {:?}", state.acls)
    })
}

/// Versions point to no missing manifest except the lost ones, and to each of those; a manifest's count is the number of versions and deltas that use it; one that no
/// version uses is garbage, and garbage is used by none.
fn manifests_are_counted(
    state: &State,
    rows: &dyn ReadRows,
    lost: &BTreeSet<ManifestId>,
) -> Result<(), String> {
    let mut used: BTreeMap<ManifestId, u64> = BTreeMap::new();
    let of_versions = state.stored_versions().filter_map(|version| version.object()?.manifest);
    for manifest in of_versions.chain(state.live_bases().map(|base| base.manifest)) {
        *used.entry(manifest).or_default() += 1;
    }
    let garbage = state.garbage_manifests();
    for (manifest, uses) in &used {
        let is_known = state.manifests.contains_key(manifest) || lost.contains(manifest);
        ensure(is_known, || format!("manifest {manifest} is missing"))?;
        ensure(!garbage.contains(manifest), || format!("manifest {manifest} is used and garbage"))?;
        let count = rows.get(&keys::references(*manifest)).map_err(|e| e.to_string())?;
        let count = count.map_or(1, |v| u64::from_be_bytes(v.as_ref().try_into().unwrap_or_default()));
        ensure(count == *uses, || format!("manifest {manifest} is used {uses} times, counted {count}"))?;
    }
    let unused = state.manifests.keys().chain(lost).find(|m| !used.contains_key(m) && !garbage.contains(m));
    ensure(unused.is_none(), || format!("manifest {unused:?} is neither used nor garbage"))
}

/// Held data is exactly what manifests, parts and garbage entries name, and each is named once.
fn data_is_held_exactly_once(
    state: &State,
    rows: &dyn ReadRows,
    lost_manifests: &BTreeSet<ManifestId>,
) -> Result<(), String> {
    let garbage_manifests = state.garbage_manifests();
    let mut named: Vec<DataId> = state.part_data.clone();
    // The data of a single upload stays held while versions name its lost manifest.
    let of_lost = lost_manifests.iter().map(|manifest| DataId::from_bytes(*manifest.as_bytes()));
    named.extend(of_lost.filter(|data| state.data.get(data) == Some(&DataRecord::Held)));
    for (id, manifest) in &state.manifests {
        if !garbage_manifests.contains(id) {
            named.extend(manifest.extents().iter().map(|extent| extent.data));
        }
    }
    for (number, entry) in &state.garbage {
        let known = (state.group.first_garbage..state.group.next_garbage).contains(number);
        ensure(known, || format!("garbage entry {number} is out of bounds"))?;
        let data = entry_data(rows, entry).map_err(|e| e.to_string())?;
        named.extend(data.iter().skip(entry.reclaimed as usize).map(|(id, _)| *id));
    }
    let count = named.len();
    let named: BTreeSet<DataId> = named.into_iter().collect();
    ensure(named.len() == count, || "data is named twice".into())?;
    let held: BTreeSet<DataId> =
        state.data.iter().filter(|(_, r)| **r == DataRecord::Held).map(|(id, _)| *id).collect();
    ensure(named == held, || {
        let (lost, unheld) = (held.difference(&named).next(), named.difference(&held).next());
        format!("held but named by nothing: {lost:?}; named but not held: {unheld:?}")
    })
}
