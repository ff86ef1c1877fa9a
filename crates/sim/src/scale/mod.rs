//! The counted simulation behind `cargo xtask scale`: what a request costs in clusters of several sizes, and how they heal.
//!
//! Every node gets the same load, so a cost that is the same at all sizes does not grow with the cluster. Unlike a seed's
//! run it has the server's timers and no random faults. `docs/sizing.md` explains the figures.

mod cluster;
mod costs;
mod healing;
mod node;
mod report;

pub use report::tables;

use crate::determinism;
use cluster::LargeCluster;
use costs::Costs;
use esker_env::{OneThread, SeededRandom};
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
}

/// What was counted in one cluster.
#[derive(Debug)]
pub struct Figures {
    shape: Shape,
    costs: Costs,
    healing: Healing,
}

/// Forms a cluster, counts, and breaks it.
///
/// # Errors
/// A request failed, data was read back wrong, or the cluster did not settle.
pub fn simulate(shape: Shape) -> Result<Figures, String> {
    determinism::seed(1);
    let _one = OneThread::begin(|| DISK_DELAY);
    let mut cluster = LargeCluster::form(shape, SeededRandom::new(1))?;
    let costs = costs::count(&mut cluster)?;
    let healing = healing::observe(&mut cluster)?;
    Ok(Figures { shape, costs, healing })
}
