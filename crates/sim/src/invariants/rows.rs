//! A machine's rows of the index, read from below the process that uses them.

use crate::clients::LISTED_MAX;
use crate::world::machine::Machine;
use bytes::Bytes;
use esker_index::keys;
use esker_index::query::{GetDirectoryEntry, KeyFilter, ListVersions, QuerySpec, VersionEntry};
use esker_index::records::{GroupRecord, Record};
use esker_index::rows::{ReadRows, RowsError, Visit};
use esker_metadata::StoredRows;
use esker_types::{BucketId, BucketName, Timestamp};
use std::sync::Arc;

/// What the names of the directory group's keyspaces begin with.
const KEYSPACES: &str = "sm-0-";

/// The rows of one machine at one moment.
#[derive(Debug)]
pub struct MachineRows {
    rows: StoredRows,
    /// How many snapshots the replica has received, as the name of its keyspace says.
    pub snapshots: u64,
    /// The last applied entry, in the machine's own encoding.
    pub applied: Bytes,
}

impl MachineRows {
    /// The rows that count, if there are any.
    pub fn of(machine: &Machine) -> Option<MachineRows> {
        let spaces = machine.engine().spaces(KEYSPACES);
        let named =
            |name: &str| spaces.iter().find(|(other, ..)| other == name).map(|(_, space, _)| space.clone());
        spaces.iter().rev().find_map(|(name, keyspace, view)| {
            // Other names are not those of main keyspaces.
            let snapshots = name.strip_prefix(KEYSPACES)?.parse().ok()?;
            let rows = StoredRows::in_keyspace(view.clone(), keyspace.clone(), named)?;
            // Rows that are being received have no mark yet.
            let applied = rows.mark().ok()??;
            Some(MachineRows { rows, snapshots, applied })
        })
    }

    /// The rows of the machine that has applied the most.
    pub fn newest(machines: &[Arc<Machine>]) -> Option<MachineRows> {
        machines.iter().filter_map(|machine| MachineRows::of(machine)).max_by_key(MachineRows::time)
    }

    /// The group's time: that of the last command.
    pub fn time(&self) -> Timestamp {
        self.load::<GroupRecord>(&keys::group()).unwrap_or_default().time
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

    /// A bucket's id and all its versions, if it exists.
    ///
    /// # Errors
    /// A row is corrupt.
    pub fn versions(&self, name: &str) -> Result<Option<(BucketId, Vec<VersionEntry>)>, String> {
        let name = BucketName::parse(name).expect("a good name");
        let Some(entry) = self.ask(&GetDirectoryEntry { name })? else { return Ok(None) };
        let all =
            ListVersions { bucket: entry.id, filter: KeyFilter::default(), after: None, limit: LISTED_MAX };
        Ok(self.ask(&all)?.map(|page| (entry.id, page.entries)))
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
