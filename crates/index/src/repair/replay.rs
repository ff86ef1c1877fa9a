//! The rows as the rest of the log sees them during a repair.

use crate::command::{Command, CommandBody};
use crate::keys::{self, RowKind};
use crate::records::{NodeRecord, Record as _};
use crate::rows::{ReadRows, RowsError, Visit};
use bytes::Bytes;
use esker_types::{FormatLevel, NodeInfo, NodeRoles, NodeState};

/// Rows in which a node without any row is an active storage node.
///
/// A repair drops the whole topology if any of it is damaged. Every stripe in the rest of the log would then be refused for
/// its unknown nodes (erasure 38), and with it the acknowledged upload that it belongs to.
pub struct ReplayRows<'a> {
    rows: &'a dyn ReadRows,
    assumes_nodes: bool,
}

impl<'a> ReplayRows<'a> {
    /// The rows to apply this command to. Commands about the topology itself see it as it is.
    pub fn new(rows: &'a dyn ReadRows, command: &Command) -> ReplayRows<'a> {
        ReplayRows { rows, assumes_nodes: !matches!(command.body.unguarded(), CommandBody::Cluster(_)) }
    }
}

impl ReadRows for ReplayRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let found = self.rows.get(key)?;
        if self.assumes_nodes
            && found.is_none()
            && key.starts_with(RowKind::Node.tag())
            && let Some(node) = keys::split_node(key)
            && self.rows.get(&keys::removed_node(node))?.is_none()
        {
            let (address, zone, host) = Default::default();
            let info = NodeInfo { address, roles: NodeRoles::ALL, zone, host, weight: 1 };
            return Ok(Some(NodeRecord { info, state: NodeState::Active }.encode(FormatLevel::Five).into()));
        }
        Ok(found)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.rows.scan(start, end, visit)
    }
}
