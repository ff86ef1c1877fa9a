//! Data that is no longer used.

use super::spec::{QueryHeader, QuerySpec, query};
use crate::codec::wire;
use crate::command::CommandBody;
use crate::keys;
use crate::records::{DataRecord, GroupRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::{decode_entry, entry_data, first_held, versions_using};
use crate::store::load;
use esker_types::{DataId, ManifestId, Timestamp};
use std::ops::ControlFlow;

/// Garbage whose last user went before a time, oldest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListGarbage {
    /// By the group's logical time.
    pub before: Timestamp,
    /// Most entries.
    pub limit: usize,
}
query! { ListGarbage { before, limit } = 9, level: One }

impl QuerySpec for ListGarbage {
    type Answer = Vec<GarbageWork>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        garbage(rows, self.before, None, self.limit)
    }
}

/// Continues a [`ListGarbage`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListGarbageAfter {
    /// By the group's logical time.
    pub before: Timestamp,
    /// The number of an entry: only later ones are asked for.
    pub after: u64,
    /// Most entries.
    pub limit: usize,
}
query! { ListGarbageAfter { before, after, limit } = 15, level: One }

impl QuerySpec for ListGarbageAfter {
    const ANSWER_TAG: &'static [u8] = &[ListGarbage::NUMBER];
    type Answer = Vec<GarbageWork>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        garbage(rows, self.before, Some(self.after), self.limit)
    }
}

/// Data of one garbage entry that is to be deleted before the entry's next step is reclaimed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GarbageWork {
    /// The entry's number.
    pub entry: u64,
    /// For the `Reclaim` command.
    pub reclaimed: u32,
    /// Data ids and their lengths in bytes; may be empty, for inline data.
    pub data: Vec<(DataId, u64)>,
}
wire! { GarbageWork { entry, reclaimed, data } }

fn garbage(
    rows: &dyn ReadRows,
    before: Timestamp,
    after: Option<u64>,
    limit: usize,
) -> Result<Vec<GarbageWork>, RowsError> {
    let group: GroupRecord = load(rows, &keys::group())?.unwrap_or_default();
    let first = group.first_garbage.max(after.map_or(0, |after| after.saturating_add(1)));
    // The group's time stands still while nothing is written, and a hold must expire then, too.
    let end = first_held(rows, group.time.max(before))?.unwrap_or(group.next_garbage);
    if first >= end || limit == 0 {
        return Ok(Vec::new());
    }
    let (mut due, mut failed) = (Vec::new(), None);
    rows.scan(&keys::garbage(first), &keys::garbage(end), &mut |row, value| {
        match decode_entry(row, value.clone()) {
            // Entries are numbered in order of the group's time, so the first that is too young ends the search.
            Ok((_, entry)) if group.clock().corrected(entry.since) >= before => return ControlFlow::Break(()),
            Ok(found) => due.push(found),
            Err(error) => failed = Some(error),
        }
        if due.len() < limit && failed.is_none() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    failed.map_or(Ok(()), Err)?;
    due.into_iter()
        .map(|(number, entry)| {
            let data = entry_data(rows, &entry)?.into_iter().skip(entry.reclaimed as usize);
            let data = data.take(CommandBody::DATA_IDS_MAX).collect();
            Ok(GarbageWork { entry: number, reclaimed: entry.reclaimed, data })
        })
        .collect()
}

/// Which of these the group does not hold. A hint: only `Condemn` decides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindUnheld {
    /// At most [`CommandBody::DATA_IDS_MAX`].
    pub data: Vec<DataId>,
}
query! { FindUnheld { data } = 10, level: One }

impl QuerySpec for FindUnheld {
    type Answer = Vec<DataId>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let mut unheld = Vec::new();
        for id in self.data.iter().take(CommandBody::DATA_IDS_MAX) {
            if !load(rows, &keys::data(*id))?.is_some_and(DataRecord::is_held) {
                unheld.push(*id);
            }
        }
        Ok(unheld)
    }
}

/// The numbers of the garbage entries that are not reclaimed yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGarbageSpan {
    /// The time by which holds expire.
    pub now: Timestamp,
}
query! { GetGarbageSpan { now } = 232, level: Six, is_lookup: true }

/// What [`GetGarbageSpan`] finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GarbageSpan {
    /// All earlier entries are reclaimed.
    pub first: u64,
    /// The number that the next entry will get.
    pub next: u64,
    /// The first one that a backup holds.
    pub first_held: Option<u64>,
}
wire! { GarbageSpan { first, next, first_held } }

impl QuerySpec for GetGarbageSpan {
    type Answer = GarbageSpan;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let group: GroupRecord = load(rows, &keys::group())?.unwrap_or_default();
        let (next, mut first) = (group.next_garbage, group.next_garbage);
        rows.scan(&keys::garbage(group.first_garbage), &keys::garbage(next), &mut |row, value| {
            first = decode_entry(row, value.clone()).map_or(group.first_garbage, |(number, _)| number);
            ControlFlow::Break(())
        })?;
        Ok(GarbageSpan { first, next, first_held: first_held(rows, group.time.max(self.now))? })
    }
}

/// How many versions, present or kept, use each of these manifests. One that is gone counts 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountReferences {
    /// Those of a page of versions.
    pub manifests: Vec<ManifestId>,
}
query! { CountReferences { manifests } = 233, level: Six }

impl QuerySpec for CountReferences {
    type Answer = Vec<u64>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        self.manifests.iter().map(|manifest| versions_using(rows, *manifest)).collect()
    }
}
