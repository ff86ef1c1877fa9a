//! Replicas that have applied the same entry have the same rows, and the rows keep the index's own invariants.

use super::rows::MachineRows;
use crate::world::Cluster;
use crate::world::machine::Machine;
use bytes::Bytes;
use esker_index::query::{GetGroups, GetTopology};
use esker_types::{GroupId, NodeId, NodeRole};
use std::collections::BTreeMap;

/// What the rows were, by their group and the entry that they are the result of.
#[derive(Debug, Default)]
pub struct EqualStates {
    seen: BTreeMap<(GroupId, Bytes), (String, u64)>,
    /// How many snapshots each replica has received.
    snapshots: BTreeMap<(GroupId, NodeId), u64>,
}

impl EqualStates {
    /// Looks at the rows of all machines, whether their processes run or not.
    ///
    /// # Errors
    /// Two machines differ, or one machine from its past; or rows contradict one another.
    pub fn look(&mut self, cluster: &Cluster) -> Result<(), String> {
        for group in MachineRows::groups(&cluster.machines) {
            cluster.machines.iter().try_for_each(|machine| self.look_at(cluster, machine, group))?;
        }
        Ok(())
    }

    fn look_at(&mut self, cluster: &Cluster, machine: &Machine, group: GroupId) -> Result<(), String> {
        let (name, replica) = (&machine.name, (group, machine.node()));
        let Some(rows) = MachineRows::of(machine, group) else {
            // A power cut may also take all rows, but then the process still has its replica.
            let is_retired = machine.process().is_some_and(|process| process.status(group).is_err());
            if is_retired && self.snapshots.remove(&replica).is_some() {
                cluster.oracle.saw("replica of a group deleted");
            }
            return Ok(());
        };
        let known = self.snapshots.entry(replica).or_default();
        if rows.snapshots > *known {
            *known = rows.snapshots;
            cluster.oracle.saw("snapshot received");
        }
        let hash = esker_index::state_hash(&rows).map_err(|error| format!("{name}: {error}"))?;
        let entry = (group, rows.applied.clone());
        match self.seen.get(&entry) {
            None => {
                esker_index::invariants::check(&rows)
                    .map_err(|broken| format!("the rows of {group:?} on {name}: {broken}"))?;
                self.seen.insert(entry, (name.clone(), hash));
                Ok(())
            }
            Some((_, other)) if *other == hash => Ok(()),
            Some((other, _)) => Err(format!(
                "{name} and {other} have applied the same entry of {group:?} and have other rows"
            )),
        }
    }

    /// Looks whether all holders of each group have applied the same entry, and no other machine has rows of it (scale 2).
    /// Every node with the metadata role holds group 0.
    ///
    /// # Errors
    /// One of them has not, or has rows left.
    pub fn all_equal(&self, cluster: &Cluster) -> Result<(), String> {
        let directory =
            MachineRows::newest(&cluster.machines, GroupId::DIRECTORY).ok_or("no machine has rows")?;
        let listed = directory.ask(&GetGroups)?;
        let mut groups = MachineRows::groups(&cluster.machines);
        groups.extend(listed.open());
        for group in groups {
            let holders = match listed.get(group) {
                _ if group == GroupId::DIRECTORY => {
                    let nodes = directory.ask(&GetTopology { newer_than: 0 })?.unwrap_or_default().nodes;
                    let lacks_role = |node: &NodeId| {
                        nodes.iter().any(|(id, it)| id == node && !it.info.roles.has(NodeRole::Metadata))
                    };
                    cluster
                        .machines
                        .iter()
                        .map(|machine| machine.node())
                        .filter(|node| !lacks_role(node))
                        .collect()
                }
                Some(entry) => entry.holders.clone(),
                None => return Err(format!("{group:?} has rows, and is not listed")),
            };
            let applied = cluster
                .machines
                .iter()
                .filter_map(|machine| Some((machine.node(), MachineRows::of(machine, group)?.applied)));
            let applied: Vec<(NodeId, Bytes)> = applied.collect();
            let is_on_holders =
                applied.len() == holders.len() && applied.iter().all(|(node, _)| holders.contains(node));
            if !is_on_holders || applied.windows(2).any(|pair| pair[0].1 != pair[1].1) {
                return Err(format!(
                    "{group:?} is held by {holders:?}, and the machines have applied {applied:?}"
                ));
            }
        }
        Ok(())
    }
}
