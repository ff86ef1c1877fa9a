//! A node whose disk is full.

use crate::mounts::Image;
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::payload;
use e2e::report::by_length;
use e2e::server::scratch_dir;
use e2e::small_disk::SmallDisk;
use e2e::small_objects::{delete, put_until_full};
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

/// On ext4, where an allocation that fails keeps what it got.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the scenarios fill a single small disk"]
async fn a_store_of_full_small_disks_gets_another_and_none_of_them_fails() {
    let root = scratch_dir();
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).node_per_disk(3).data(root.path().to_owned()));
    let _disks = [1, 2, 3, 4].map(|disk| Image::sized(cluster.node(0).disk(disk), 320 << 20));
    cluster.node_mut(0).start();
    cluster.await_healthy();
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    let (large, small) = (payload::bytes(1, 4_000_000), payload::bytes(3, 200_000));
    for key in ["a", "b", "c"] {
        bucket.put(key, &large).await;
    }
    let stored = put_until_full(cluster.node(0), &bucket.name, &small);
    assert!(stored.len() > 100, "only {} objects fit: {}", stored.len(), cluster.node(0).logs());

    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
    cluster.node_mut(0).set_disks(4);
    cluster.node_mut(0).start();
    let added = cluster.node(0).disk_address(4);
    cluster.await_status(0, "the new disk takes its share", PATIENCE, |status| {
        let blobs = status.active(&added).and_then(|node| node.blobs);
        if blobs > Some(stored.len() as u64 / 2) { Ok(()) } else { Err(status.to_string()) }
    });
    assert!(bucket.get("a").await.expect("stored") == large);
    for number in &stored {
        assert!(bucket.get(&format!("object-{number}")).await.expect("stored") == small);
    }
    delete(cluster.node(0), &bucket.name, stored.into_iter());
    let logs = cluster.node(0).logs();
    assert!(!logs.contains("No space left") && !logs.contains("has failed"), "{logs}");
    cluster.stop();
}
