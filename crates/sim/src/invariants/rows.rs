//! A machine's rows of the index, read from below the process that uses them.

use crate::clients::LISTED_MAX;
use crate::world::machine::Machine;
use bytes::Bytes;
use esker_index::keys;
use esker_index::query::{
    GetDirectoryEntry, KeyFilter, ListDueBatchJobs, ListVersions, QuerySpec, VersionEntry,
};
use esker_index::records::{BatchJob, GroupRecord, Record};
use esker_index::rows::{ReadRows, RowsError, Visit};
use esker_kv::Engine as _;
use esker_metadata::StoredRows;
use esker_types::{BucketId, BucketName, GroupId, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What the names of all groups' keyspaces begin with. The group's id follows.
const KEYSPACES: &str = "sm-";

/// One machine's rows of one group at one moment.
#[derive(Debug)]
pub struct MachineRows {
    rows: StoredRows,
    /// How many snapshots the replica has received, as the name of its keyspace says.
    pub snapshots: u64,
    /// The last applied entry, in an encoding that sorts like the log. The group's time does not, since it can be set back.
    pub applied: Bytes,
}

impl MachineRows {
    /// The rows that count, if there are any.
    pub fn of(machine: &Machine, group: GroupId) -> Option<MachineRows> {
        let prefix = format!("{KEYSPACES}{}-", group.0);
        let spaces = machine.engine().spaces(&prefix);
        let named =
            |name: &str| spaces.iter().find(|(other, ..)| other == name).map(|(_, space, _)| space.clone());
        spaces.iter().rev().find_map(|(name, keyspace, view)| {
            // Other names are not those of main keyspaces.
            let snapshots = name.strip_prefix(&prefix)?.parse().ok()?;
            let rows = StoredRows::in_keyspace(view.clone(), keyspace.clone(), named)?;
            // Rows that are being received have no mark yet, and a deleted replica leaves an empty one.
            let applied = rows.mark().ok()?.filter(|mark| !mark.is_empty())?;
            Some(MachineRows { rows, snapshots, applied })
        })
    }

    /// The rows of the machine that has applied the most.
    pub fn newest(machines: &[Arc<Machine>], group: GroupId) -> Option<MachineRows> {
        machines
            .iter()
            .filter_map(|machine| MachineRows::of(machine, group))
            .max_by_key(|rows| rows.applied.clone())
    }

    /// The groups for which any machine has a keyspace, whatever group 0 says of them.
    pub fn groups(machines: &[Arc<Machine>]) -> BTreeSet<GroupId> {
        let names = machines.iter().flat_map(|machine| machine.engine().keyspaces().unwrap_or_default());
        names
            .filter_map(|name| name.strip_prefix(KEYSPACES)?.split_once('-')?.0.parse().ok())
            .map(GroupId)
            .collect()
    }

    /// A bucket's id and the newest rows of its group, if it exists.
    ///
    /// # Errors
    /// A row is corrupt.
    pub fn of_bucket(
        machines: &[Arc<Machine>],
        name: &str,
    ) -> Result<Option<(BucketId, MachineRows)>, String> {
        let Some(directory) = MachineRows::newest(machines, GroupId::DIRECTORY) else { return Ok(None) };
        let entry =
            directory.ask(&GetDirectoryEntry { name: BucketName::parse(name).expect("a good name") })?;
        Ok(entry.and_then(|entry| Some((entry.id, MachineRows::newest(machines, entry.group)?))))
    }

    /// The group's time: that of the last command.
    pub fn time(&self) -> Timestamp {
        self.load::<GroupRecord>(&keys::group()).unwrap_or_default().time
    }

    /// Whether a stored date is over a minute after the group's time, which only setting that back explains.
    pub fn is_future(&self, date: Timestamp) -> bool {
        date > self.time().plus_millis(60_000)
    }

    /// All batch jobs. Only group 0 has any.
    pub fn batch_jobs(&self) -> Vec<BatchJob> {
        self.ask(&ListDueBatchJobs { now: Timestamp(u64::MAX), limit: LISTED_MAX }).unwrap_or_default()
    }

    /// One row.
    pub fn load<T: Record>(&self, key: &[u8]) -> Option<T> {
        T::decode(self.get(key).ok()??).ok()
    }

    /// Answers a query.
    ///
    /// # Errors
    /// A row is corrupt.
    pub fn ask<Q: QuerySpec>(&self, query: &Q) -> Result<Q::Answer, String> {
        query.answer(self).map_err(|error| error.to_string())
    }

    /// All versions of a bucket, if this group has it.
    ///
    /// # Errors
    /// A row is corrupt.
    pub fn versions(&self, bucket: BucketId) -> Result<Option<Vec<VersionEntry>>, String> {
        let all = ListVersions { bucket, filter: KeyFilter::default(), after: None, limit: LISTED_MAX };
        Ok(self.ask(&all)?.map(|page| page.entries))
    }
}

impl ReadRows for MachineRows {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.rows.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.rows.scan(start, end, visit)
    }
}
