//! Disks so small that clients fill them. Their data may not fit at all, so the operator adds room when all heals.

use super::DISK_FULL;
use crate::world::Cluster;
use crate::world::deal::pick;
use crate::world::node::DISK_RESERVE_BYTES;
use esker_env::SeededRandom;
use std::time::Duration;

/// Beyond the reserve, and what a node without data takes.
const ROOM_BYTES: [u64; 4] = [256 << 10, 512 << 10, 1 << 20, 2 << 20];
const SIZING_INTERVAL: Duration = Duration::from_millis(50);

/// The sizes of a cluster's disks.
#[derive(Default)]
pub(super) struct SmallDisks {
    /// What a node without data takes: mostly its log.
    base_bytes: Option<u64>,
    /// For each machine that has got its size, whether it was full at the last look.
    is_full: Vec<bool>,
    due: Duration,
}

impl SmallDisks {
    /// Gives new machines a size, and notes the disks that have filled up.
    pub(super) fn step(&mut self, cluster: &Cluster, random: &SeededRandom) {
        if !cluster.scale.features.small_disks {
            return;
        }
        if self.due <= cluster.elapsed() {
            self.size_new(cluster, random);
        }
        // At every step, since a node may drop events as soon as its reserve is touched.
        for (machine, was_full) in cluster.machines.iter().zip(&mut self.is_full) {
            let is_full = machine.size().is_some_and(|size| machine.used_bytes() + DISK_RESERVE_BYTES > size);
            if !std::mem::replace(was_full, is_full) && is_full {
                cluster.note(format_args!("--- the disk of {} is full", machine.name));
                cluster.oracle.saw(DISK_FULL);
            }
        }
    }

    fn size_new(&mut self, cluster: &Cluster, random: &SeededRandom) {
        self.due = cluster.elapsed() + SIZING_INTERVAL;
        let base = *self
            .base_bytes
            .get_or_insert_with(|| cluster.machines.iter().map(|it| it.used_bytes()).fold(0, u64::max));
        for machine in &cluster.machines[self.is_full.len()..] {
            machine.resize(Some(base + DISK_RESERVE_BYTES + pick(random, &ROOM_BYTES)));
            self.is_full.push(false);
        }
    }

    /// Enlarges the file systems under the running nodes.
    pub(super) fn add_room(&self, cluster: &Cluster) {
        cluster.machines[..self.is_full.len()].iter().for_each(|machine| machine.resize(None));
    }
}
