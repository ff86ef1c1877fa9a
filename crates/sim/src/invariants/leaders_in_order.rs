//! Leaders come in the order of their ids: term first, then node. A quorum has promised to follow no lesser one.
//!
//! openraft allows several leaders in a term, one after the other: what is unique is the pair.

use super::rows::MachineRows;
use crate::world::Cluster;
use esker_metadata::Role;
use esker_types::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The leaders that were seen in each group: term and node.
#[derive(Debug, Default)]
pub struct LeadersInOrder {
    seen: BTreeMap<GroupId, BTreeSet<(u64, NodeId)>>,
}

impl LeadersInOrder {
    /// Looks who leads now.
    ///
    /// # Errors
    /// A node has begun to lead after one with a greater id.
    pub fn look(&mut self, cluster: &Cluster) -> Result<(), String> {
        MachineRows::groups(&cluster.machines).into_iter().try_for_each(|group| self.look_at(cluster, group))
    }

    fn look_at(&mut self, cluster: &Cluster, group: GroupId) -> Result<(), String> {
        let seen = self.seen.entry(group).or_default();
        // Two may have begun since the last look; their order is not known.
        let before = seen.last().copied();
        for machine in &cluster.machines {
            let Some(process) = machine.process() else { continue };
            let Ok(status) = process.status(group) else { continue };
            let id = (status.term, machine.node());
            if status.role != Role::Leader || !seen.insert(id) {
                continue;
            }
            cluster.note(format_args!("{} leads group {} in term {}", machine.name, group.0, status.term));
            if let Some(before) = before.filter(|before| *before > id) {
                return Err(format!("{id:?} has begun to lead {group:?} after {before:?} did"));
            }
        }
        Ok(())
    }
}
