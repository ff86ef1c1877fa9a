//! A node whose disk is full.

use e2e::cluster::Options;
use e2e::report::by_length;
use e2e::server::scratch_dir;
use e2e::small_disk::SmallDisk;
use e2e::trial::Trial;
use tempfile::TempDir;

/// A cluster whose nodes have a small disk each.
fn trial(name: &str) -> (Trial, Vec<SmallDisk>, TempDir) {
    let root = scratch_dir();
    let mounts = (0..3).map(|index| SmallDisk::of_node(root.path(), index)).collect();
    let options = Options::nodes(3).data(root.path().to_owned());
    (Trial::start(name, options), mounts, root)
}

#[test]
#[ignore = "only with --long: the next trial fills a whole disk"]
fn a_node_without_space_for_data_serves_on_with_the_space_of_others() {
    let (mut trial, mounts, _root) = trial("three nodes, a disk nearly full");
    for victim in [trial.leader(), (trial.leader() + 1) % 3].into_iter().take(by_length(1, 2)) {
        let filled = trial.now();
        // Below what is kept free for the index, and above what the index needs to go on.
        mounts[victim].fill(4 << 20);
        let gap = trial.gap_since(filled);
        trial.note(&format!("the disk of a node nearly full: {gap}"));
        trial.await_writes(200);
        assert!(!trial.cluster.node(victim).has_ended(), "{}", trial.cluster.node(victim).logs());
        mounts[victim].empty();
        trial.await_whole();
        trial.calm(10);
    }
    trial.finish().await_replicated(0);
}

#[test]
fn a_node_whose_disk_is_full_to_the_last_byte_stops_nobody_and_recovers_with_space() {
    let (mut trial, mounts, _root) = trial("three nodes, a disk full to the last byte");
    for victim in [trial.leader(), (trial.leader() + 1) % 3] {
        let filled = trial.expect_down(victim);
        mounts[victim].fill(0);
        let gap = trial.gap_since(filled);
        trial.note(&format!("the disk of a node full to the last byte: {gap}"));
        trial.await_writes(200);
        mounts[victim].empty();
        // It may have ended, or refuse writes for good; either way its operator starts it again.
        trial.cluster.node_mut(victim).restart();
        trial.await_whole();
        trial.calm(10);
    }
    trial.finish().await_replicated(0);
}
