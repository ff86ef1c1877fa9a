//! The further Raft groups, and what crosses them.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys::{self, RowKind};
use crate::records::{
    AccountUsage, Assignment, BatchId, BatchWindow, BucketPhase, BucketRecord, BytesElsewhere, GroupCount,
    GroupEntry,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use crate::store::{group_entries, load, records_under};
use esker_types::{BucketName, GroupId};

/// The further groups (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGroups;
query! { GetGroups {} = 200, level: Five }

impl QuerySpec for GetGroups {
    type Answer = Groups;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        Ok(Groups {
            count: load(rows, &keys::group_count())?.unwrap_or_default(),
            further: group_entries(rows)?,
        })
    }
}

/// The groups of a cluster. Every change raises the topology's version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Groups {
    /// How many the operator wants.
    pub count: GroupCount,
    /// All but group 0, in order of their ids.
    pub further: Vec<(GroupId, GroupEntry)>,
}
wire! { Groups { count, further } }

impl Groups {
    /// The groups that may have buckets and data, group 0 first.
    pub fn open(&self) -> Vec<GroupId> {
        let further = self.further.iter().filter(|(_, entry)| entry.is_open()).map(|(group, _)| *group);
        [GroupId::DIRECTORY].into_iter().chain(further).collect()
    }

    /// The entry of a further group.
    pub fn get(&self, group: GroupId) -> Option<&GroupEntry> {
        let at = self.further.binary_search_by_key(&group, |(id, _)| *id).ok()?;
        Some(&self.further[at].1)
    }

    /// Whether a group may have buckets and data.
    pub fn is_open(&self, group: GroupId) -> bool {
        group == GroupId::DIRECTORY || self.get(group).is_some_and(GroupEntry::is_open)
    }
}

/// The group that an operator has chosen for a bucket (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetAssignment {
    /// The bucket.
    pub name: BucketName,
}
query! { GetAssignment { name } = 201, level: Five, is_lookup: true }

impl QuerySpec for GetAssignment {
    type Answer = Option<Assignment>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        load(rows, &keys::assignment(self.name.as_str()))
    }
}

/// All names that an operator has chosen a group for (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListAssignments;
query! { ListAssignments {} = 202, level: Five }

impl QuerySpec for ListAssignments {
    type Answer = Vec<(String, Assignment)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        named_records(rows, RowKind::Assignment)
    }
}

/// What a group's buckets hold together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGroupLoad;
query! { GetGroupLoad {} = 203, level: Five }

impl QuerySpec for GetGroupLoad {
    type Answer = GroupLoad;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let (start, mut load) = (keys::buckets(), GroupLoad::default());
        collect(rows, &start, &keys::prefix_end(&start), usize::MAX, &mut |row, value| {
            let bucket: BucketRecord = decode(row, value.clone())?;
            if bucket.phase != BucketPhase::Sealed {
                load.buckets += 1;
                load.versions += bucket.versions;
                load.bytes = load.bytes.saturating_add(bucket.usage.total.bytes());
            }
            Ok(None::<()>)
        })?;
        Ok(load)
    }
}

/// What a group holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupLoad {
    /// Its buckets.
    pub buckets: u64,
    /// Their versions and delete markers.
    pub versions: u64,
    /// Their bytes.
    pub bytes: u64,
}
wire! { GroupLoad { buckets, versions, bytes } }

/// The accounts that have a quota in a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListAccountQuotas;
query! { ListAccountQuotas {} = 204, level: Five }

impl QuerySpec for ListAccountQuotas {
    /// Each owner with its usage in this group, and the bytes that the group was told of.
    type Answer = Vec<(String, AccountUsage, u64)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let with_others = |(owner, usage): (String, AccountUsage)| {
            let BytesElsewhere(bytes) = load(rows, &keys::bytes_elsewhere(&owner))?.unwrap_or_default();
            Ok((owner, usage, bytes))
        };
        named_records(rows, RowKind::AccountUsage)?.into_iter().map(with_others).collect()
    }
}

/// The tasks of a batch job that took effect in a further group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBatchWindow {
    /// The job.
    pub id: BatchId,
}
query! { GetBatchWindow { id } = 205, level: Five, is_lookup: true }

impl QuerySpec for GetBatchWindow {
    type Answer = Option<BatchWindow>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        load(rows, &keys::batch_window(self.id))
    }
}

/// The rows of a kind whose keys are a name.
fn named_records<T: crate::records::Record>(
    rows: &dyn ReadRows,
    kind: RowKind,
) -> Result<Vec<(String, T)>, RowsError> {
    records_under(rows, kind.tag(), |row| String::from_utf8(row[kind.tag().len()..].to_vec()).ok())
}
