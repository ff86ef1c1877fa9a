//! Decides which buckets there are, and repairs each one's name, settings and past.

use super::{Finding, Repair, bucket_of, decode, malformed};
use crate::keys::{self, Owner, Remedy, RowKind};
use crate::live::Tree;
use crate::records::{
    BucketPhase, BucketRecord, BucketUsage, DirectoryEntry, DirectoryState, FeedPhase, HistoryRecord,
    MirrorSummary, OriginRecord, PastRecord, SettingKind, SettingRecord, SnapshotSummary,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::{history, load, rows_under};
use esker_types::{BucketId, BucketName, FormatLevel, GroupId, Sequence, Timestamp, VersioningState};
use std::collections::{BTreeMap, BTreeSet};

/// A bucket under repair.
pub(super) struct Bucket {
    pub(super) id: BucketId,
    pub(super) record: BucketRecord,
    /// Whether the record was lost, or may be stale.
    pub(super) is_in_doubt: bool,
    /// Whether it has lost its name.
    is_renamed: bool,
}

impl Bucket {
    pub(super) fn empty(id: BucketId, name: BucketName, owner: String) -> Bucket {
        let record = BucketRecord {
            name,
            owner,
            phase: BucketPhase::Open,
            versioning: VersioningState::Unversioned,
            sequence: Sequence(0),
            last_modified: Timestamp(0),
            versions: 0,
            live: Tree::new(),
            settings: 0,
            lock: None,
            usage: BucketUsage::uncounted(),
            mfa_delete: None,
            boundary: None,
            feed: FeedPhase::Never,
            snapshots: SnapshotSummary::default(),
            mirror: MirrorSummary::default(),
        };
        Bucket { id, record, is_in_doubt: false, is_renamed: false }
    }

    /// A bucket that has lost its record, as far as the directory knows it.
    fn listed(name: BucketName, entry: &DirectoryEntry) -> Bucket {
        let mut bucket = Bucket { is_in_doubt: true, ..Bucket::empty(entry.id, name, entry.owner.clone()) };
        bucket.record.lock = entry.lock;
        bucket
    }

    pub(super) fn name(&self) -> BucketName {
        self.record.name.clone()
    }
}

impl Repair<'_> {
    pub(super) fn repair_buckets(&mut self) -> Result<(), RowsError> {
        if self.is_damaged(&keys::buckets()) {
            for range in self.damaged_under(&keys::directories()) {
                let name = |row: &[u8]| {
                    Some(row.strip_prefix(RowKind::Directory.tag())?.to_vec()).filter(|name| !name.is_empty())
                };
                (self.report)(Finding::Buckets { from: name(&range.start), to: name(&range.end) });
            }
        }
        let buckets = self.find_buckets()?;
        for kind in RowKind::ALL.iter().filter(|kind| matches!(kind.owner(), Owner::Bucket(_))) {
            for id in self.buckets_under(*kind)?.into_iter().filter(|id| !buckets.contains_key(id)) {
                self.group.last_bucket = self.group.last_bucket.max(id.0);
                self.delete_under(&kind.of_bucket(id))?;
            }
        }
        // Newest first: of two buckets with one name, the older one was deleted.
        let mut taken = BTreeSet::new();
        for mut bucket in buckets.into_values().rev() {
            self.group.last_bucket = self.group.last_bucket.max(bucket.id.0);
            if bucket.record.phase != BucketPhase::Sealed && !taken.insert(bucket.name()) {
                (bucket.record.name, bucket.is_renamed) = (self.unused_name("recovered", bucket.id)?, true);
            }
            self.repair_bucket(bucket)?;
        }
        Ok(())
    }

    /// The buckets that have a record, a name or versions.
    fn find_buckets(&mut self) -> Result<BTreeMap<BucketId, Bucket>, RowsError> {
        let mut with_versions = self.buckets_under(RowKind::Version)?;
        with_versions.extend(self.buckets_under(RowKind::Kept)?);
        let mut buckets = BTreeMap::new();
        self.each(&keys::buckets(), |repair, row, value| {
            let (id, is_in_doubt) = (bucket_of(row)?, repair.is_stale(row)?);
            buckets.insert(id, Bucket { id, record: decode(row, value)?, is_in_doubt, is_renamed: false });
            Ok(())
        })?;
        self.each(&keys::directories(), |repair, row, value| {
            let entry: DirectoryEntry = decode(row, value)?;
            let name = str::from_utf8(&row[1..]).ok().and_then(|name| BucketName::parse(name).ok());
            let name = name.ok_or_else(|| malformed(row))?;
            repair.group.last_bucket = repair.group.last_bucket.max(entry.id.0);
            if entry.group != repair.rules.group || buckets.contains_key(&entry.id) {
                return Ok(());
            }
            let is_active = entry.state == DirectoryState::Active;
            if with_versions.contains(&entry.id)
                || (is_active && repair.is_in_doubt(&keys::bucket(entry.id))?)
            {
                buckets.insert(entry.id, Bucket::listed(name, &entry));
            } else if is_active {
                repair.rows.delete(row.to_vec());
            }
            Ok(())
        })?;
        for (&id, (name, entry)) in &self.rules.directory {
            // A bucket that is younger than these rows is opened by the rest of the log, with its first settings. An
            // imported one has its source's date.
            let was_open = entry.group == self.rules.group
                && entry.state == DirectoryState::Active
                && entry.created <= self.group.time
                && (entry.origin.is_none() || self.has(&keys::origin(id))?);
            if with_versions.contains(&id) || (was_open && self.is_in_doubt(&keys::bucket(id))?) {
                buckets.entry(id).or_insert_with(|| Bucket::listed(name.clone(), entry));
            }
        }
        for id in with_versions {
            if buckets.contains_key(&id) {
                continue;
            }
            let is_free = |name: &BucketName| buckets.values().all(|other| other.record.name != *name);
            let given = self.rules.names.get(&id).cloned().filter(is_free);
            let name = given.map_or_else(|| self.unused_name("recovered", id), Ok)?;
            let bucket = Bucket::empty(id, name, self.rules.root.clone());
            buckets.insert(id, Bucket { is_in_doubt: true, is_renamed: true, ..bucket });
        }
        Ok(buckets)
    }

    /// The buckets that have rows of this kind.
    fn buckets_under(&self, kind: RowKind) -> Result<BTreeSet<BucketId>, RowsError> {
        let (mut found, mut from) = (BTreeSet::new(), kind.tag().to_vec());
        while let Some(row) = self.first_row(&from, &keys::prefix_end(kind.tag()))? {
            let id = kind.bucket_of(&row).ok_or_else(|| malformed(&row))?;
            found.insert(id);
            from = keys::prefix_end(&kind.of_bucket(id));
        }
        Ok(found)
    }

    pub(super) fn unused_name(&self, stem: &str, id: BucketId) -> Result<BucketName, RowsError> {
        let mut name = format!("{stem}-{}", id.0);
        while self.has(&keys::directory(&name))? {
            name.push('x');
        }
        BucketName::parse(&name).map_err(|error| RowsError::corrupt(name.as_bytes(), error.to_string()))
    }

    fn repair_bucket(&mut self, mut bucket: Bucket) -> Result<(), RowsError> {
        let (is_open, sequence) = (bucket.record.phase != BucketPhase::Sealed, bucket.record.sequence);
        if !is_open {
            // Only a discarded fork has versions when it is sealed.
            if bucket.record.versions == 0 {
                self.delete_under(&keys::bucket_versions(bucket.id))?;
            }
        } else if bucket.is_in_doubt {
            bucket.record.versioning = VersioningState::Enabled;
            (self.report)(Finding::Bucket(bucket.name()));
        }
        if bucket.is_renamed {
            (self.report)(Finding::BucketName { id: bucket.id, name: bucket.name() });
        }
        if is_open {
            self.repair_origin(&mut bucket)?;
        }
        let has_changed = self.repair_versions(&mut bucket)?;
        self.repair_uploads(&bucket)?;
        let has_lost_kept = self.repair_snapshots(&mut bucket, has_changed)?;
        if is_open {
            self.repair_settings(&mut bucket)?;
            self.repair_past(&bucket, has_changed || bucket.is_in_doubt)?;
            self.index_traces(&bucket)?;
            let is_unexplained =
                has_changed || has_lost_kept || bucket.is_in_doubt || bucket.record.sequence != sequence;
            self.repair_feed(&mut bucket, is_unexplained)?;
            self.repair_mirror(&mut bucket, is_unexplained, has_lost_kept)?;
        }
        self.repair_deliveries(&bucket)?;
        let counts = || RowKind::with_remedy(Remedy::DropUsage);
        let mut sources = counts().chain([RowKind::Upload, RowKind::Parts]);
        if has_changed || sources.any(|kind| self.is_damaged(&kind.of_bucket(bucket.id))) {
            // A job counts it again. Other buckets keep theirs, so that their quotas refuse what they refused before.
            counts().try_for_each(|kind| self.delete_under(&kind.of_bucket(bucket.id)))?;
            bucket.record.usage =
                BucketUsage { quota: bucket.record.usage.quota, ..BucketUsage::uncounted() };
        }
        bucket.record.settings += u64::from(bucket.is_in_doubt);
        if !rows_under(self.rows, &keys::bucket_settings(bucket.id), 1)?.is_empty() {
            bucket.record.settings = bucket.record.settings.max(1);
        }
        self.save_bucket(bucket)
    }

    /// Saves a bucket's record, and its name if it is open.
    pub(super) fn save_bucket(&mut self, Bucket { id, record, .. }: Bucket) -> Result<(), RowsError> {
        if self.is_in_doubt(&keys::group())? {
            self.group.time = self.group.time.max(record.last_modified);
        }
        let row = keys::directory(record.name.as_str());
        let named: Option<DirectoryEntry> = load(self.rows, &row)?;
        let is_unnamed = record.phase != BucketPhase::Sealed && named.is_none_or(|entry| entry.id != id);
        if is_unnamed && self.rules.group == GroupId::DIRECTORY {
            let entry = entry_of(self.rows, (GroupId::DIRECTORY, id), &record, self.group.time)?;
            self.save(row, &entry);
        }
        self.save(keys::bucket(id), &record);
        Ok(())
    }

    /// Groups of level 1 have no settings, and no users but root.
    pub(super) fn has_settings(&self) -> bool {
        self.group.level > FormatLevel::One
    }

    fn repair_settings(&mut self, bucket: &mut Bucket) -> Result<(), RowsError> {
        if !self.has_settings() {
            return Ok(());
        }
        let rules = self.rules;
        let mut must_close = bucket.is_renamed;
        for kind in rules.access_settings.iter().chain(&rules.other_settings) {
            if self.is_in_doubt(&keys::bucket_setting(bucket.id, *kind))? {
                must_close |= rules.access_settings.contains(kind);
                (self.report)(Finding::Setting { bucket: bucket.name(), kind: *kind });
            }
        }
        if must_close {
            let replaced = self.close(bucket)?.map(|setting| setting.value);
            (self.report)(Finding::Closed { bucket: bucket.name(), replaced });
        }
        Ok(())
    }

    /// Closes a bucket to all but root. Returns the policy that it had.
    pub(super) fn close(&mut self, bucket: &mut Bucket) -> Result<Option<SettingRecord>, RowsError> {
        let row = keys::bucket_setting(bucket.id, self.rules.policy);
        let replaced = load(self.rows, &row)?;
        bucket.record.settings += 1;
        self.save(row, &SettingRecord { value: (self.rules.closed_policy)(&bucket.record.name) });
        Ok(replaced)
    }

    /// Begins the past anew unless it is still exact, and keeps lifecycle rules from acting on what may be wrong.
    pub(super) fn repair_past(&mut self, bucket: &Bucket, has_changed: bool) -> Result<(), RowsError> {
        let (id, record) = (bucket.id, &bucket.record);
        let prefixes: Vec<_> =
            RowKind::with_remedy(Remedy::DropPast).map(|kind| kind.of_bucket(id)).collect();
        let is_inexact = has_changed || prefixes.iter().any(|prefix| self.is_damaged(prefix));
        if is_inexact {
            prefixes.iter().try_for_each(|prefix| self.delete_under(prefix))?;
        }
        if is_inexact
            && record.phase == BucketPhase::Open
            && record.versioning != VersioningState::Unversioned
        {
            let (exact_from, exact_since) = (record.sequence, record.last_modified.max(self.group.time));
            self.save(
                keys::past(id),
                &PastRecord { exact_from, exact_since, removals: 0, first_removal: exact_from },
            );
            (self.report)(Finding::Past(bucket.name()));
        }
        let (rules, settings) = (keys::bucket_setting(id, SettingKind::LIFECYCLE), keys::history(id));
        if self.has(&rules)? && (has_changed || self.is_stale(&rules)? || self.is_in_doubt(&settings)?) {
            self.save(settings, &HistoryRecord { is_lifecycle_paused: true, ..history(self.rows, id)? });
            (self.report)(Finding::LifecyclePaused(bucket.name()));
        }
        Ok(())
    }

    /// Drops the uploads that may have been completed or aborted, and the parts of uploads that are gone.
    fn repair_uploads(&mut self, bucket: &Bucket) -> Result<(), RowsError> {
        let (uploads, parts) = (keys::bucket_uploads(bucket.id), RowKind::Parts.of_bucket(bucket.id));
        let is_mixed = self.damage.commits == super::LostCommits::Earlier;
        let mut kept = BTreeSet::new();
        let has_rows =
            !rows_under(self.rows, &uploads, 1)?.is_empty() || !rows_under(self.rows, &parts, 1)?.is_empty();
        if has_rows && (self.is_damaged(&uploads) || self.is_damaged(&parts)) {
            (self.report)(Finding::Uploads(bucket.name()));
        }
        self.each(&uploads, |repair, row, _| {
            let (_, upload) = keys::split_upload(row).ok_or_else(|| malformed(row))?;
            if is_mixed || repair.is_stale(row)? {
                repair.rows.delete(row.to_vec());
            } else {
                kept.insert(*upload.as_bytes());
            }
            Ok(())
        })?;
        self.each(&parts, |repair, row, _| {
            if !kept.contains(&super::field::<16>(row, 9)?) {
                repair.rows.delete(row.to_vec());
            }
            Ok(())
        })
    }
}

/// The directory's entry for a bucket that has lost it.
pub(super) fn entry_of(
    rows: &dyn ReadRows,
    (group, id): (GroupId, BucketId),
    record: &BucketRecord,
    now: Timestamp,
) -> Result<DirectoryEntry, RowsError> {
    let origin = load::<OriginRecord>(rows, &keys::origin(id))?.map(|record| record.origin);
    Ok(DirectoryEntry {
        id,
        group,
        owner: record.owner.clone(),
        created: origin.as_ref().map_or(now, |origin| origin.created),
        state: DirectoryState::Active,
        lock: record.lock,
        settings: Vec::new(),
        origin,
    })
}
