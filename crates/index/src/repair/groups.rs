//! Joins groups that were restored, salvaged or repaired one by one (scale 11). Their rows may be of different moments, so the
//! buckets' own rows decide, and the directory follows them.

use super::buckets::entry_of;
use super::{Finding, Rules};
use crate::keys::{self, RowKind};
use crate::records::{
    Assignment, BucketPhase, BucketRecord, DirectoryEntry, DirectoryState, GroupEntry, GroupPhase,
    GroupRecord, Record as _, SettingRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::{group_entries, load, records_under};
use bytes::Bytes;
use esker_types::{BucketId, BucketName, FormatLevel, GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// A further group of the new cluster.
pub struct FurtherGroup<'a> {
    /// Its rows. Only those of the kinds in [`FurtherGroup::KINDS`] are needed.
    pub rows: &'a dyn ReadRows,
    /// Its first voters.
    pub voters: Vec<NodeId>,
}

impl FurtherGroup<'_> {
    /// The kinds of rows that [`join`] reads.
    pub const KINDS: [RowKind; 2] = [RowKind::Bucket, RowKind::Origin];
}

/// The rows to put or delete in each group.
pub type Changes = BTreeMap<GroupId, BTreeMap<Vec<u8>, Option<Bytes>>>;

/// Lists exactly these groups as open, and gives each of their buckets a name. Names whose bucket is gone are reported.
pub fn join(
    directory: &dyn ReadRows,
    further: &BTreeMap<GroupId, FurtherGroup<'_>>,
    rules: &Rules,
    report: &mut dyn FnMut(Finding),
) -> Result<Changes, RowsError> {
    let mut join = Join { directory, further, changes: Changes::new() };
    join.list_groups()?;
    // A cluster that never had a further group has nothing to join.
    if !join.changes.is_empty() {
        join.name_buckets(rules, report)?;
    }
    Ok(join.changes)
}

struct Join<'a> {
    directory: &'a dyn ReadRows,
    further: &'a BTreeMap<GroupId, FurtherGroup<'a>>,
    changes: Changes,
}

impl<'a> Join<'a> {
    fn change(&mut self, group: GroupId, row: Vec<u8>, value: Option<Vec<u8>>) {
        self.changes.entry(group).or_default().insert(row, value.map(Bytes::from));
    }

    fn rows(&self, group: GroupId) -> &'a dyn ReadRows {
        self.further.get(&group).map_or(self.directory, |it| it.rows)
    }

    fn exists(&self, group: GroupId) -> bool {
        group == GroupId::DIRECTORY || self.further.contains_key(&group)
    }

    fn list_groups(&mut self) -> Result<(), RowsError> {
        let old: BTreeMap<GroupId, GroupEntry> = group_entries(self.directory)?.into_iter().collect();
        for group in old.keys().chain(self.further.keys()).copied().collect::<BTreeSet<_>>() {
            let entry = match self.further.get(&group) {
                None => GroupEntry { phase: GroupPhase::Abandoned, ..GroupEntry::default() },
                Some(FurtherGroup { voters: wanted, .. }) => {
                    let mut voters = wanted.clone();
                    voters.sort_unstable();
                    let is_reserved = old.get(&group).is_some_and(|entry| entry.is_reserved);
                    let (wanted, holders) = (wanted.clone(), voters.clone());
                    GroupEntry { phase: GroupPhase::Open, is_reserved, epoch: 1, wanted, holders, voters }
                }
            };
            self.change(GroupId::DIRECTORY, keys::group_entry(group), Some(entry.encode(FormatLevel::Five)));
        }
        let assignments: Vec<(Vec<u8>, Assignment)> =
            records_under(self.directory, RowKind::Assignment.tag(), |row| Some(row.to_vec()))?;
        for (row, assignment) in assignments {
            if !self.exists(assignment.group) {
                self.change(GroupId::DIRECTORY, row, None);
            }
        }
        Ok(())
    }

    fn name_buckets(&mut self, rules: &Rules, report: &mut dyn FnMut(Finding)) -> Result<(), RowsError> {
        let mut buckets: BTreeMap<(BucketId, GroupId), BucketRecord> = BTreeMap::new();
        for &group in [GroupId::DIRECTORY].iter().chain(self.further.keys()) {
            let found =
                records_under(self.rows(group), &keys::buckets(), |row| RowKind::Bucket.bucket_of(row))?;
            buckets.extend(found.into_iter().map(|(id, record)| ((id, group), record)));
        }
        let mut own: GroupRecord = load(self.directory, &keys::group())?.unwrap_or_default();
        own.last_bucket = own.last_bucket.max(buckets.keys().next_back().map_or(0, |(id, _)| id.0));
        self.change(GroupId::DIRECTORY, keys::group(), Some(own.encode(own.level)));

        let mut names: BTreeMap<Vec<u8>, DirectoryEntry> = BTreeMap::new();
        for (row, entry) in records_under::<DirectoryEntry, _>(self.directory, &keys::directories(), |row| {
            Some(row.to_vec())
        })? {
            let bucket = buckets.get(&(entry.id, entry.group));
            let is_sound = match bucket {
                Some(record) => keys::directory(record.name.as_str()) == row && record.owner == entry.owner,
                None => entry.state == DirectoryState::Creating && self.exists(entry.group),
            };
            if is_sound {
                names.insert(row, entry);
                continue;
            }
            if bucket.is_none() && entry.state == DirectoryState::Active {
                let name = Some(row[RowKind::Directory.tag().len()..].to_vec());
                report(Finding::Buckets { from: name.clone(), to: name });
            }
            self.change(GroupId::DIRECTORY, row, None);
        }
        // Newest first: of two buckets with one name, the older one was deleted.
        let mut taken = BTreeSet::new();
        for ((id, group), mut record) in
            buckets.into_iter().rev().filter(|(_, it)| it.phase != BucketPhase::Sealed)
        {
            if !taken.insert(record.name.clone()) {
                let is_used = |name: &str| names.contains_key(&keys::directory(name));
                self.rename((group, id), &mut record, &is_used, rules, report)?;
                taken.insert(record.name.clone());
            }
            let row = keys::directory(record.name.as_str());
            if names.get(&row).is_none_or(|entry| (entry.id, entry.group) != (id, group)) {
                let entry = entry_of(self.rows(group), (group, id), &record, own.time)?;
                self.change(GroupId::DIRECTORY, row.clone(), Some(entry.encode(own.level)));
                names.insert(row, entry);
            }
        }
        Ok(())
    }

    /// Gives a bucket another name, and closes it: its policy names the old one.
    fn rename(
        &mut self,
        (group, id): (GroupId, BucketId),
        record: &mut BucketRecord,
        is_used: &dyn Fn(&str) -> bool,
        rules: &Rules,
        report: &mut dyn FnMut(Finding),
    ) -> Result<(), RowsError> {
        let mut name = format!("recovered-{}", id.0);
        while is_used(&name) {
            name.push('x');
        }
        record.name = BucketName::parse(&name)
            .map_err(|error| RowsError::corrupt(name.as_bytes(), error.to_string()))?;
        record.settings += 1;
        let policy = SettingRecord { value: (rules.closed_policy)(&record.name) };
        self.change(group, keys::bucket_setting(id, rules.policy), Some(policy.encode(FormatLevel::Five)));
        self.change(group, keys::bucket(id), Some(record.encode(FormatLevel::Five)));
        report(Finding::BucketName { id, name: record.name.clone() });
        report(Finding::Closed { bucket: record.name.clone(), replaced: None });
        Ok(())
    }
}
