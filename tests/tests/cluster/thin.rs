//! Thin versions in stores that code their data, and while nodes are away.

use e2e::cluster::{Cluster, Options};
use e2e::http::{metric, send};
use e2e::payload::bytes;
use e2e::request::Request;
use e2e::thin::{BOTH, FRAME_BYTES, ThinBucket, letters, until};

const EAGER_GARBAGE: [&str; 4] = ["--garbage-grace", "0s", "--upkeep-interval", "1s"];
const FILE_BYTES: usize = 3 * FRAME_BYTES;

/// A node that does not lead, and another through which clients go on while that is away.
fn follower_and_leader(cluster: &Cluster) -> (usize, usize) {
    let leader = until("a leader", || cluster.leader(0));
    ((leader + 1) % 3, leader)
}

#[track_caller]
fn await_blobs(cluster: &Cluster, count: u64) {
    until(&format!("{count} blobs on each node"), || {
        let counts: Vec<_> = cluster.nodes().iter().map(|node| metric(node, "esker_storage_blobs")).collect();
        if counts.iter().all(|found| *found == count) { Ok(()) } else { Err(format!("{counts:?}")) }
    });
}

/// Waits until two compressed files have stripes. Those of the `replaced` bytes stay for a minute.
#[track_caller]
fn await_two_coded_halves(cluster: &Cluster, index: usize, replaced: u64) {
    let halves = FILE_BYTES as u64..FILE_BYTES as u64 * 5 / 4;
    until("the thin data has stripes", || match cluster.coded_bytes(index) {
        coded if halves.contains(&coded.checked_sub(replaced).unwrap_or(coded)) => Ok(()),
        coded => Err(format!("{coded} bytes are coded")),
    });
}

// thin 4, 7, 13
#[test]
fn a_pass_waits_for_a_node_that_is_down_and_its_result_outlives_another() {
    let mut cluster = Cluster::start(Options::nodes(3).erasure("2+1").args(&EAGER_GARBAGE));
    let (away, leader) = follower_and_leader(&cluster);
    let mut bucket = ThinBucket::create(cluster.node(leader));
    bucket.put_history("dump", &letters(1, FILE_BYTES), 4);
    cluster.run_erasure(leader);
    let replaced = cluster.coded_bytes(leader);

    cluster.node_mut(away).kill9();
    bucket.call(&format!("set&{BOTH}"));
    bucket.call("run");
    bucket.await_obstacle("away");
    assert_eq!(metric(&bucket, "esker_thin_versions_rewritten_total"), 0);
    bucket.assert_intact();

    cluster.node_mut(away).start();
    assert_eq!(bucket.await_end().forms(), [0, 2, 2]);
    cluster.run_erasure(leader);
    await_two_coded_halves(&cluster, leader, replaced);
    cluster.node_mut((away + 1) % 3).kill9();
    bucket.on(cluster.node(away)).assert_intact();
}

// thin 2, 13
#[test]
#[ignore = "only with --long: it waits for a node that does not answer"]
fn a_pass_leaves_nothing_in_a_bucket_that_is_deleted_and_recreated_meanwhile() {
    let cluster = Cluster::start(Options::nodes(3).args(&EAGER_GARBAGE));
    let (slow, leader) = follower_and_leader(&cluster);
    let node = cluster.node(leader);
    let mut old = ThinBucket::unversioned(node, "dumps");
    old.put("dump", letters(1, 100_000));
    await_blobs(&cluster, 1);
    old.call("set&compress=true");

    // The rewrite stores its data on the two others and waits for this node, unless that already counts as away.
    cluster.node(slow).pause();
    old.call("run");
    old.await_status("the pass is held up", |status| {
        status["obstacle"].is_string() || metric(node, "esker_storage_puts_total") > 1
    });
    old.delete(0);
    send(node, Request::new("DELETE", "/dumps")).expect_status(204);
    let mut new = ThinBucket::unversioned(node, "dumps");
    new.put("dump", letters(2, 100_000));
    cluster.node(slow).resume();

    await_blobs(&cluster, 1);
    let status = new.call("show");
    assert!(status["setting"]["compress"] == false && status["running"].is_null(), "{status}");
    new.assert_intact();
    assert_eq!(new.thin("compress=true").0["rewritten"], 1);
    new.assert_intact();
}

// thin 7, 11, 15
#[test]
#[ignore = "only with --long: a_pass_waits_for_a_node_that_is_down_and_its_result_outlives_another"]
fn four_disks_code_thin_data_and_hold_no_blob_once_it_is_deleted() {
    let mut machine = Cluster::stopped_alone(Options::nodes(0).node_per_disk(4).args(&EAGER_GARBAGE));
    machine.node_mut(0).start();
    machine.await_healthy();
    let mut bucket = ThinBucket::create(machine.node(0));
    bucket.put_history("dump", &letters(1, FILE_BYTES), 4);
    machine.run_erasure(0);
    assert_eq!(bucket.thin(BOTH).forms(), [0, 2, 2]);
    machine.run_erasure(0);
    await_two_coded_halves(&machine, 0, 0);

    // At 2+2 it takes twice its size. Compressed by a quarter, it would have three replicas and take more.
    bucket.put("barely coded", [bytes(2, 150_000), letters(3, 150_000)].concat());
    bucket.delete(2);
    let census = bucket.pass("run");
    assert_eq!((census.forms(), census.skipped("no-gain")), ([1, 2, 1], 1));
    bucket.assert_intact();
    assert_eq!(bucket.pass("expand").forms(), [4, 0, 0]);
    bucket.assert_intact();
    bucket.remove();
    await_blobs(&machine, 0);
}
