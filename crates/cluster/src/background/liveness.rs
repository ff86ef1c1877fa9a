//! Which storage nodes answer, and how full they are.
//!
//! Silence is measured by the questions a node did not answer, not by the clock. A process that was stopped for an hour,
//! or a machine that slept, must not conclude that everybody else was silent for an hour.
//!
//! Only the voters of group 0 ping every node in every round, since their leader decides who is lost. The others ping a few in
//! turn, and those that have failed, so that their work does not grow with the cluster (scale 20).

use super::task_context::within;
use crate::nodes::StorageNodes;
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use esker_durability::room::Room;
use esker_index::records::Tally;
use esker_rpc::{DiskState, StorageUsage, Tenants, Wholeness};
use esker_types::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// A node that has been silent for this long counts as down and is logged; a single unanswered ping is not.
const SILENCE: Duration = Duration::from_secs(10);

/// How many healthy nodes a node without a vote pings in one round.
const PINGS_IN_TURN: usize = 8;
/// How long a ping outside of the rounds may take.
const PING_LIMIT: Duration = Duration::from_secs(2);

/// What is known about one storage node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLiveness {
    /// How long it has left pings unanswered; zero if it answered the last one.
    pub silent_for: Duration,
    /// Its last answer; none if it has not answered since this process started.
    pub usage: Option<StorageUsage>,
    /// Whether it is a `--disk` that its process reports as failed or empty.
    pub disk_failed: bool,
    /// Whether it has been silent for `--lost-after`, and is drained instead of lost because stripes may need it (erasure 21).
    pub overdue: bool,
    /// How many other nodes draw on the same free space.
    pub other_sharers: u64,
    /// Those that its room is divided with: the disks of its own server. Other servers may have quotas that nobody sees, and a wrong
    /// guess must not hold up a rebuild.
    pub counted_sharers: u64,
    /// What it keeps free for a replica of the index that it is receiving, or is next to take over.
    pub aside_bytes: u64,
    /// What it will keep free once as many disks have failed as may.
    pub aside_later_bytes: u64,
    /// The shards among its blobs, when this process last read the index's counters.
    pub shards: Tally,
}

impl NodeLiveness {
    /// Whether the node counts as down.
    pub fn is_silent(&self) -> bool {
        self.silent_for >= SILENCE
    }

    /// Whether it is of no use to ask the node for data.
    pub fn is_down(&self) -> bool {
        self.is_silent() || self.disk_failed
    }

    /// Its room at its last answer; none if its size is not known.
    pub fn room(&self) -> Option<Room> {
        let room = crate::room::of(self.usage.as_ref()?, self.counted_sharers)?.taking(self.aside_bytes);
        Some(Room { size_bytes: room.size_bytes.saturating_sub(self.aside_bytes), ..room })
    }

    /// The node with the room that it will have once other disks have failed or left.
    #[must_use]
    pub fn after_failures(self) -> NodeLiveness {
        NodeLiveness { aside_bytes: self.aside_later_bytes, ..self }
    }

    /// The node with the room that can be promised, which is divided with other servers, too.
    #[must_use]
    pub fn with_all_sharers(self) -> NodeLiveness {
        NodeLiveness { counted_sharers: self.other_sharers, ..self }
    }

    /// Whether it takes no blobs despite its room, because the disk with its blob index is full.
    pub fn is_index_full(&self) -> bool {
        self.usage.as_ref().is_some_and(|usage| usage.is_index_full)
    }

    /// Whether the node answers and has a disk that takes data.
    pub fn takes_data(&self) -> bool {
        let retired = self.usage.as_ref().is_some_and(|usage| usage.disk == DiskState::Retired);
        !self.is_silent() && !retired && !self.is_full()
    }

    /// Whether none of the node's disks has room for data.
    pub fn is_full(&self) -> bool {
        self.usage.as_ref().is_some_and(StorageUsage::is_full)
    }

    /// Whether the node lost data with a disk and does not have all of it back yet.
    pub fn lacks_data(&self) -> bool {
        self.usage.as_ref().is_some_and(|usage| usage.wholeness == Wholeness::Lacking)
    }
}

/// How many placement groups can take no data, judging by which nodes answer. A node that was not pinged yet counts as
/// answering.
pub fn unwritable_groups(view: &ClusterView, nodes: &[(NodeId, NodeLiveness)]) -> usize {
    let failing: BTreeSet<NodeId> =
        nodes.iter().filter(|(_, it)| !it.takes_data()).map(|(node, _)| *node).collect();
    view.unwritable(|node| view.present(node).is_some() && !failing.contains(&node))
}

/// How many placement groups have too few replicas. Replicas on failed disks, and on nodes that are gone or lack data, don't count.
pub fn under_replicated_groups(view: &ClusterView, nodes: &[(NodeId, NodeLiveness)]) -> usize {
    let lacking: BTreeSet<NodeId> =
        nodes.iter().filter(|(_, it)| it.disk_failed || it.lacks_data()).map(|(node, _)| *node).collect();
    view.under_replicated(|node| lacking.contains(&node))
}

/// Which storage nodes answer this process.
#[derive(Debug, Default)]
pub struct Liveness {
    nodes: Mutex<BTreeMap<NodeId, NodeLiveness>>,
    /// The nodes that the last round did not ping.
    skipped: Mutex<Vec<NodeId>>,
    /// The index disks that are out of use. Nobody pings them, since they store no blobs.
    pub absent_index_disks: tokio::sync::watch::Sender<BTreeSet<NodeId>>,
    /// The data disks that are silent because they rebuild their blob indexes.
    pub reindexing: tokio::sync::watch::Sender<BTreeSet<NodeId>>,
    /// What this node adds to its own answers.
    pub tenants: tokio::sync::watch::Sender<Tenants>,
}

impl Liveness {
    /// What is known about a node; none if it was not pinged yet.
    pub fn of(&self, node: NodeId) -> Option<NodeLiveness> {
        self.nodes().get(&node).cloned()
    }

    /// What is known about all nodes that take part.
    pub fn all(&self) -> Vec<(NodeId, NodeLiveness)> {
        self.nodes().iter().map(|(node, liveness)| (*node, liveness.clone())).collect()
    }

    /// Replaces the nodes whose disks have failed. Those that were not pinged yet are left out until the next call.
    pub fn set_failed_disks(&self, failed: &BTreeSet<NodeId>) {
        for (node, liveness) in self.nodes().iter_mut() {
            liveness.disk_failed = failed.contains(node);
        }
    }

    /// Replaces the counts of shards, which pings don't distinguish from replicas.
    pub(crate) fn set_shards(&self, counters: &[(NodeId, Tally)]) {
        let counters: BTreeMap<NodeId, Tally> = counters.iter().copied().collect();
        for (node, liveness) in self.nodes().iter_mut() {
            liveness.shards = counters.get(node).copied().unwrap_or_default();
        }
    }

    /// Marks a silent node as overdue until it answers. Returns whether that is new.
    pub fn set_overdue(&self, node: NodeId) -> bool {
        let mut nodes = self.nodes();
        let silent = nodes.get_mut(&node).filter(|liveness| !liveness.silent_for.is_zero());
        silent.is_some_and(|liveness| !std::mem::replace(&mut liveness.overdue, true))
    }

    /// Pings storage nodes until it is dropped.
    pub(super) async fn run(
        &self,
        views: &ViewHandle,
        nodes: &StorageNodes,
        interval: Duration,
        is_voter: &(dyn Fn() -> bool + Sync),
    ) {
        let mut last_round = Instant::now();
        // Nodes begin at different places, so that they don't all ping the same ones at once.
        let mut last_in_turn = nodes.own().map_or(NodeId(0), |own| own.node);
        loop {
            if let Some(view) = views.latest() {
                let mut due = view.storage_nodes();
                self.nodes().retain(|node, _| due.binary_search(node).is_ok());
                if !is_voter() {
                    let is_urgent = |node| {
                        nodes.is_near(node) || nodes.health().is_failing(node) || !self.answered_last(node)
                    };
                    due = take_turn(due, &mut last_in_turn, is_urgent);
                }
                *self.skipped() =
                    view.storage_nodes().into_iter().filter(|node| !due.contains(node)).collect();
                let elapsed = std::mem::replace(&mut last_round, Instant::now()).elapsed();
                // If more time has passed, nobody was pinged for the rest of it.
                self.ping(&view, nodes, &due, interval, elapsed.min(interval * 2)).await;
            }
            tokio::time::sleep(interval).await;
        }
    }

    /// Pings the nodes that the last round skipped. A decision that could lose data needs this first: a node that has lost a disk
    /// still answers calls, so only a ping shows it.
    pub async fn ping_skipped(&self, view: &ClusterView, nodes: &StorageNodes) {
        let skipped = self.skipped().clone();
        self.ping(view, nodes, &skipped, PING_LIMIT, PING_LIMIT).await;
    }

    /// Asks the nodes that answer for their room again. Moves can fill a node between two rounds of pings.
    pub async fn measure(&self, view: &ClusterView, nodes: &StorageNodes) {
        let mut due = view.storage_nodes();
        due.retain(|node| {
            self.answered_last(*node)
                && self.of(*node).is_some_and(|it| !it.disk_failed && it.room().is_some())
        });
        self.ping(view, nodes, &due, PING_LIMIT, Duration::ZERO).await;
    }

    fn skipped(&self) -> MutexGuard<'_, Vec<NodeId>> {
        self.skipped.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answered_last(&self, node: NodeId) -> bool {
        self.nodes().get(&node).is_some_and(|it| it.usage.is_some() && it.silent_for.is_zero())
    }

    /// Pings nodes at the same time. `elapsed` is the time that a missing answer adds to a silence.
    async fn ping(
        &self,
        view: &ClusterView,
        nodes: &StorageNodes,
        due: &[NodeId],
        limit: Duration,
        elapsed: Duration,
    ) {
        let ping = |node: NodeId| async move {
            let answer = match nodes.get(view, node) {
                Ok(storage) => within(limit, storage.usage()).await,
                Err(error) => Err(error),
            };
            nodes.note_ping(node, &answer);
            (node, answer)
        };
        let answers = futures::future::join_all(due.iter().map(|node| ping(*node))).await;
        let mut known = self.nodes();
        for (node, answer) in answers {
            let old = known.get(&node).cloned().unwrap_or_default();
            let silent_before = old.silent_for;
            let new = match answer {
                Ok(usage) => {
                    NodeLiveness { usage: Some(usage), shards: old.shards, ..NodeLiveness::default() }
                }
                Err(_) => NodeLiveness { silent_for: silent_before.saturating_add(elapsed), ..old },
            };
            log_change(node, silent_before, new.silent_for);
            known.insert(node, new);
        }
        crate::room::count_sharers(view, &mut known);
        crate::heirs::set_room_aside(view, &mut known);
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, NodeLiveness>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The urgent nodes, and those of the others that follow `last`, which then moves on. `all` is sorted.
fn take_turn(all: Vec<NodeId>, last: &mut NodeId, is_urgent: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
    let (mut due, mut others): (Vec<NodeId>, Vec<NodeId>) =
        all.into_iter().partition(|node| is_urgent(*node));
    let passed = others.partition_point(|node| node <= last);
    others.rotate_left(passed);
    others.truncate(PINGS_IN_TURN);
    *last = others.last().copied().unwrap_or(*last);
    due.append(&mut others);
    due
}

/// How a node's liveness changed with a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    WentDown,
    CameBack,
}

fn change(before: Duration, now: Duration) -> Option<Change> {
    match (before >= SILENCE, now >= SILENCE) {
        (false, true) => Some(Change::WentDown),
        (true, false) => Some(Change::CameBack),
        (false, false) | (true, true) => None,
    }
}

fn log_change(node: NodeId, before: Duration, now: Duration) {
    match change(before, now) {
        Some(Change::WentDown) => tracing::warn!(%node, silent_for = ?now, "a storage node does not answer"),
        Some(Change::CameBack) => {
            tracing::info!(%node, silent_for = ?before, "a storage node answers again");
        }
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::small_clusters::view;
    use esker_rpc::{DiskCondition, DiskUsage};
    use esker_types::NodeState::Active;

    #[test]
    fn a_node_that_lost_a_disk_does_not_count_as_a_replica_until_it_has_all_again() {
        let view = view(&[Active; 4], &[(&[1, 2, 3], &[]), (&[2, 3, 4], &[]), (&[1, 3, 4], &[])]);
        let says = |node: u64, wholeness| {
            let usage = StorageUsage { wholeness, ..StorageUsage::default() };
            (NodeId(node), NodeLiveness { usage: Some(usage), ..NodeLiveness::default() })
        };
        assert_eq!(under_replicated_groups(&view, &[]), 0);
        let one_lacks = [says(1, Wholeness::Whole), says(2, Wholeness::Lacking)];
        assert_eq!(under_replicated_groups(&view, &one_lacks), 2);
        assert_eq!(unwritable_groups(&view, &one_lacks), 0, "it takes data all the same");
        assert_eq!(under_replicated_groups(&view, &[says(2, Wholeness::Whole)]), 0);
        let failed = NodeLiveness { disk_failed: true, ..NodeLiveness::default() };
        assert_eq!(under_replicated_groups(&view, &[(NodeId(3), failed)]), 3);
    }

    #[test]
    fn a_full_disk_takes_no_data_and_one_of_several_does() {
        use DiskCondition::{Full, Out, Retired, Sound};
        let view = view(&[Active; 3], &[(&[1, 2, 3], &[])]);
        let node = |node: u64, disks: &[DiskCondition]| {
            let disk =
                |condition: &DiskCondition| DiskUsage { condition: *condition, ..DiskUsage::default() };
            let usage = StorageUsage { disks: disks.iter().map(disk).collect(), ..StorageUsage::default() };
            (NodeId(node), NodeLiveness { usage: Some(usage), ..NodeLiveness::default() })
        };
        assert_eq!(unwritable_groups(&view, &[node(1, &[Full]), node(2, &[Sound]), node(3, &[])]), 0);
        assert_eq!(unwritable_groups(&view, &[node(1, &[Full]), node(2, &[Full, Sound])]), 0);
        assert_eq!(unwritable_groups(&view, &[node(1, &[Full]), node(2, &[Full, Retired, Out])]), 1);
    }

    // scale 20
    #[test]
    fn urgent_nodes_are_pinged_in_every_round_and_the_others_in_turn() {
        let all = |count| (1..=count).map(NodeId).collect::<Vec<_>>();
        let (mut last, mut seen) = (NodeId(40), BTreeSet::new());
        for _ in 0..12 {
            let due = take_turn(all(98), &mut last, |node| node.0 % 40 == 0);
            assert_eq!((&due[..2], due.len()), (&[NodeId(40), NodeId(80)][..], 2 + PINGS_IN_TURN));
            seen.extend(due);
        }
        assert!(seen.into_iter().eq(all(98)));
        assert_eq!(take_turn(all(8), &mut last, |_| false).len(), 8, "a small cluster is pinged whole");
    }

    #[test]
    fn a_silence_is_logged_once_it_has_lasted_and_so_is_its_end() {
        let seconds = [0, 2, 4, 0, 2, 4, 6, 8, 10, 12, 14, 0, 0, 2].map(Duration::from_secs);
        let changes: Vec<Change> = seconds.windows(2).filter_map(|pair| change(pair[0], pair[1])).collect();
        assert_eq!(changes, [Change::WentDown, Change::CameBack]);
    }
}
