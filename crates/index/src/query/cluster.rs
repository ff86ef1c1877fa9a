//! The topology, repair work and counters.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys;
use crate::records::{GroupRecord, MovesRecord, NodeRecord, PlacementState, RepairRecord, TopologyRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use crate::store::{envelope_counts, load, records_under};
use esker_types::{ClusterSettings, DataId, NodeId, PlacementGroup, Timestamp};
use std::collections::BTreeSet;

/// The nodes and where blobs belong (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetTopology {
    /// The version that the asker knows; 0 if none.
    pub newer_than: u64,
}
query! { GetTopology { newer_than } = 12, level: One }

impl QuerySpec for GetTopology {
    /// None if there is no newer one.
    type Answer = Option<Topology>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let record: TopologyRecord = load(rows, &keys::topology())?.unwrap_or_default();
        if record.version <= self.newer_than {
            return Ok(None);
        }
        let mut nodes: Vec<(NodeId, NodeRecord)> = records_under(rows, &keys::nodes(), keys::split_node)?;
        nodes.extend(records_under::<NodeRecord, _>(rows, &keys::removed_nodes(), keys::split_node)?);
        nodes.sort_by_key(|(node, _)| *node);
        let placements: Vec<((), PlacementState)> = records_under(rows, &keys::placements(), |_| Some(()))?;
        Ok(Some(Topology {
            version: record.version,
            settings: record.settings,
            nodes,
            placements: placements.into_iter().map(|(_, placement)| placement).collect(),
        }))
    }
}

/// What has changed in the topology since a version, if that is only the states of placement groups (group 0; scale 20).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetMoves {
    /// The version that the asker knows.
    pub since: u64,
}
query! { GetMoves { since } = 21, level: Five }

impl QuerySpec for GetMoves {
    /// The current version, and the groups that have changed. None if the whole topology has to be read.
    type Answer = Option<(u64, Vec<PlacementState>)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let TopologyRecord { version, .. } = load(rows, &keys::topology())?.unwrap_or_default();
        let mut groups: BTreeSet<PlacementGroup> = BTreeSet::new();
        for before in self.since..version {
            match load::<MovesRecord>(rows, &keys::moves(before + 1))? {
                Some(record) if record.version == before + 1 => groups.extend(record.groups),
                _ => return Ok(None),
            }
        }
        let states = groups.into_iter().map(|group| load(rows, &keys::placement(group)));
        Ok(states.collect::<Result<Option<Vec<_>>, _>>()?.map(|states| (version, states)))
    }
}

/// All nodes, and where all blobs belong, as of one moment.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Topology {
    /// Larger than that of every earlier topology; 0 only for one that never had a command.
    pub version: u64,
    /// What all nodes agree about.
    pub settings: ClusterSettings,
    /// All nodes that ever joined, in order of their ids.
    pub nodes: Vec<(NodeId, NodeRecord)>,
    /// The placement groups, each at the place of its number; empty before they are made.
    pub placements: Vec<PlacementState>,
}
wire! { Topology { version, settings, nodes, placements } }

/// The data that a node has to repair, in order of the ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRepairs {
    /// The node.
    pub node: NodeId,
    /// Data ids are greater than this.
    pub after: Option<DataId>,
    /// Most entries.
    pub limit: usize,
}
query! { ListRepairs { node, after, limit } = 13, level: One }

impl QuerySpec for ListRepairs {
    /// Data ids and their lengths in bytes.
    type Answer = Vec<(DataId, u64)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { node, after, limit } = *self;
        work_of_node(rows, &keys::node_repairs(node), after, limit)
    }
}

/// The garbage that a node has yet to delete, in order of the ids (scale 18).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListDeletions {
    /// The node.
    pub node: NodeId,
    /// Data ids are greater than this.
    pub after: Option<DataId>,
    /// Most entries.
    pub limit: usize,
}
query! { ListDeletions { node, after, limit } = 22, level: Five }

impl QuerySpec for ListDeletions {
    /// Data ids and their lengths in bytes.
    type Answer = Vec<(DataId, u64)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        work_of_node(rows, &keys::node_deletions(self.node), self.after, self.limit)
    }
}

/// A page of the rows whose keys are the prefix and a data id.
fn work_of_node(
    rows: &dyn ReadRows,
    prefix: &[u8],
    after: Option<DataId>,
    limit: usize,
) -> Result<Vec<(DataId, u64)>, RowsError> {
    let start = after.map_or_else(|| prefix.to_vec(), |after| [prefix, after.as_bytes(), &[0]].concat());
    collect(rows, &start, &keys::prefix_end(prefix), limit, &mut |row, value| {
        let data = row[prefix.len()..].try_into().map_err(|_| RowsError::corrupt(row, "malformed key"))?;
        let record: RepairRecord = decode(row, value.clone())?;
        Ok(Some((DataId::from_bytes(data), record.length)))
    })
}

/// What the group counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGroupSummary;
query! { GetGroupSummary {} = 14, level: One, is_lookup: true }

impl QuerySpec for GetGroupSummary {
    type Answer = GroupSummary;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let group: GroupRecord = load(rows, &keys::group())?.unwrap_or_default();
        Ok(GroupSummary {
            time: group.time,
            repairs: group.repairs,
            garbage_entries: group.garbage_entries,
            garbage_bytes: group.garbage_bytes,
        })
    }
}

/// What a group counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct GroupSummary {
    /// Its logical time.
    pub time: Timestamp,
    /// Repair rows.
    pub repairs: u64,
    /// Garbage entries. What an older version added before there were counters is not in it, nor in the bytes.
    pub garbage_entries: u64,
    /// Bytes of data that the entries have left to reclaim.
    pub garbage_bytes: u64,
}
wire! { GroupSummary { time, repairs, garbage_entries, garbage_bytes } }

/// How many envelopes need each key of the ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountEnvelopes;
query! { CountEnvelopes {} = 60, level: Four }

impl QuerySpec for CountEnvelopes {
    /// Names of keys, in order, with counts above 0.
    type Answer = Vec<(String, u64)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        envelope_counts(rows)
    }
}
