//! The first rows of a replica that is restored from a backup.
//!
//! Every founding member writes the same rows, and records them as a snapshot that ends the log. To Raft this is a group
//! whose members all installed that snapshot and restarted. Nodes that join later get the rows by a snapshot, too.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use esker_index::command::Command;
use esker_index::rows::Overlay;
use esker_kv::{Batch, Durability, Engine};
use esker_types::{GroupId, NodeId};
use esker_wal::{Record, Wal};
use openraft::vote::RaftLeaderId as _;

use crate::codec::Encoded as _;
use crate::rows::{GroupRows, Spaces, StoredRows, TermBounds};
use crate::types::{LeaderId, LogId, Membership, Peer, SnapshotMeta, StoredMembership, Vote};

/// Rows that count only once they are installed. For a node that is not running; every method blocks.
#[derive(Debug)]
pub struct Seed {
    rows: GroupRows,
    generation: u64,
    spaces: Spaces,
}

impl Seed {
    /// Begins without rows, whatever an earlier attempt left.
    pub fn begin(engine: Arc<dyn Engine>, group: GroupId) -> io::Result<Seed> {
        let rows = GroupRows::open(engine, group).map_err(io::Error::other)?;
        let (generation, spaces) = rows.fresh_spaces().map_err(io::Error::other)?;
        Ok(Seed { rows, generation, spaces })
    }

    /// Adds rows.
    pub fn put(&self, rows: Vec<(Bytes, Bytes)>) -> io::Result<()> {
        self.change(rows.into_iter().map(|(key, value)| (key, Some(value))))
    }

    /// Its group.
    pub fn group(&self) -> GroupId {
        self.rows.group()
    }

    /// The rows so far.
    pub fn rows(&self) -> io::Result<StoredRows> {
        Ok(StoredRows::new(self.rows.engine().view().map_err(io::Error::other)?, self.spaces.clone()))
    }

    /// Applies a command. A refusal is an error.
    pub fn apply(&self, command: &Command) -> io::Result<()> {
        let rows = self.rows()?;
        let mut overlay = Overlay::new(&rows);
        let outcome =
            esker_index::apply(&mut overlay, self.rows.group(), command).map_err(io::Error::other)?;
        outcome.map_err(|refusal| io::Error::other(refusal.to_string()))?;
        self.change(overlay.into_changes().into_iter().map(|(key, value)| (key.into(), value)))
    }

    /// Durably makes the rows those of a new group with these voters.
    pub async fn install(self, wal: &Wal, voters: &[(NodeId, String)]) -> io::Result<()> {
        // No node led the first term, so all of them begin as followers.
        let leader_id = LeaderId::new(1, 0);
        let last = LogId::new(leader_id.to_committed(), 1);
        let nodes: BTreeMap<u64, Peer> =
            voters.iter().map(|(node, address)| (node.0, Peer { address: address.clone() })).collect();
        let members =
            Membership::new(vec![nodes.keys().copied().collect()], nodes).map_err(io::Error::other)?;
        let meta = SnapshotMeta {
            last_log_id: Some(last),
            last_membership: StoredMembership::new(Some(last), members),
        };
        self.rows
            .switch(self.generation, self.spaces, meta, TermBounds::default())
            .map_err(io::Error::other)?;

        let group = self.rows.group().0;
        let mut records =
            vec![Record::Vote { group, payload: Vote { leader_id, committed: false }.encode() }];
        if wal.state(group).purged.is_none() {
            records.push(Record::Purge { group, upto_index: last.index, payload: last.encode() });
        }
        wal.append_synced(records).await.map_err(io::Error::other)
    }

    /// Puts and deletes rows.
    pub fn change(&self, changes: impl Iterator<Item = (Bytes, Option<Bytes>)>) -> io::Result<()> {
        let mut batch = Batch::new();
        for (key, value) in changes {
            match value {
                Some(value) => batch.put(self.spaces.of(&key), key, value),
                None => batch.delete(self.spaces.of(&key), key),
            }
        }
        self.rows.engine().commit(batch, Durability::Buffered).map_err(io::Error::other)?;
        self.rows.renew().map_err(io::Error::other)
    }
}
