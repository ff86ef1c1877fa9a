//! The counted simulation behind `cargo xtask scale`: what a request costs in clusters of several sizes, and how they heal.
//!
//! Every node gets the same load, so a cost that is the same at all sizes does not grow with the cluster. Unlike a seed's
//! run it has the server's timers and no random faults. `docs/sizing.md` explains the figures.

mod cluster;
mod costs;
mod groups;
mod healing;
mod node;
mod polls;
mod report;
pub mod room;

pub use report::tables;

use crate::determinism;
use cluster::LargeCluster;
use costs::Costs;
use esker_env::{OneThread, SeededRandom};
use esker_index::records::GroupCount;
use healing::Healing;
use std::time::Duration;

/// Three to vote, three to be down, and room to rebuild.
pub const NODES_MIN: usize = 8;
/// How long each job of a disk takes.
const DISK_DELAY: Duration = Duration::from_millis(1);

/// A cluster to simulate.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// Each has a gateway and stores data.
    pub nodes: usize,
    /// How many of them also have the metadata role.
    pub metadata_nodes: usize,
    /// The Raft groups that an operator asks for, if any. Garbage and healing are then left out.
    pub groups: Option<GroupCount>,
    /// For [`room`]: the metadata nodes store no data, and the others are disks of so many hosts.
    pub storage_hosts: Option<usize>,
}

impl Shape {
    /// How many groups that gives beside group 0 (scale 1).
    fn further_groups(self) -> usize {
        match self.groups {
            Some(GroupCount::Auto) => 2 * self.metadata_nodes,
            Some(GroupCount::Fixed(count)) if count.get() > 1 => count.get().into(),
            _ => 0,
        }
    }

    /// The buckets of each node. With fewer than about four in a group, chance decides which node is the busiest.
    fn buckets(self) -> u32 {
        if self.groups.is_some() { 8 } else { 1 }
    }

    /// The requests of each kind to each bucket. With groups a node sends more in all, to stand out from the heartbeats.
    fn requests(self) -> u32 {
        if self.groups.is_some() { 6 } else { 16 }
    }
}

/// What was counted in one cluster.
#[derive(Debug)]
pub struct Figures {
    shape: Shape,
    costs: Costs,
    healing: Option<Healing>,
}

/// Forms a cluster, counts, and breaks it.
///
/// # Errors
/// A request failed, data was read back wrong, or the cluster did not settle.
pub fn simulate(shape: Shape) -> Result<Figures, String> {
    determinism::seed(1);
    let _one = OneThread::begin(|| DISK_DELAY);
    let mut cluster = LargeCluster::form(shape, SeededRandom::new(1))?;
    cluster.show_progress("the cluster is formed");
    if let Some(count) = shape.groups {
        groups::found(&mut cluster, count)?;
    }
    let costs = costs::count(&mut cluster)?;
    let healing = shape.groups.is_none().then(|| healing::observe(&mut cluster)).transpose()?;
    Ok(Figures { shape, costs, healing })
}
