//! Replicas that a release without erasure coding wrote become stripes, once the upgrade is finished.

use e2e::cluster::{Cluster, PATIENCE};
use e2e::http::send;
use e2e::payload::bytes;
use e2e::program::run;
use e2e::report::note;
use e2e::request::Request;
use e2e::sigv4::UNSIGNED;
use e2e::trial::{Judged, make_bucket};
use e2e::wait::eventually;
use std::process::Command;

/// The last release without erasure coding.
pub(crate) const RELEASE: &str = "b9f015f";

const OBJECTS: u64 = 10;
/// A full blob and a shorter one.
const OBJECT_BYTES: usize = 12 << 20;
/// Each of the three nodes may have allocated 17 MiB ahead of its data.
const ALLOCATED_AHEAD: u64 = 3 * (17 << 20);

/// Writes enough large objects for their space to stand out from what segments allocate ahead.
#[track_caller]
pub(crate) fn write_archive(cluster: &Cluster) {
    make_bucket(cluster.node(0).s3(), "archive");
    for number in 0..OBJECTS {
        let put = Request::new("PUT", &format!("/archive/{number}")).header("x-amz-content-sha256", UNSIGNED);
        send(cluster.node(0), put.body(bytes(number, OBJECT_BYTES))).expect_status(200);
    }
}

/// Coding is refused while a rollback is possible, even if every node could do it.
#[track_caller]
pub(crate) fn check_refused(cluster: &Cluster) {
    let set = ["cluster", "set", "--erasure", "2+1", "--accept-single-parity"];
    let refused = cluster.admin_signed(0, &set).failure();
    assert!(refused.contains("esker admin upgrade finish"), "{refused}");
}

/// Converts the cluster to 2+1, which halves the space of three replicas, and reads everything back.
#[track_caller]
pub(crate) fn convert(judged: &Judged) {
    let cluster = &judged.cluster;
    let before = segment_bytes(cluster);
    cluster.set_erasure(0, "2+1");
    cluster.run_erasure(0);
    let coded = cluster.coded_bytes(0);
    assert!(
        coded > OBJECTS * OBJECT_BYTES as u64,
        "the archive and the applications' large objects: {coded}"
    );
    let freed = eventually("half of their space is free", PATIENCE, || {
        match before.saturating_sub(segment_bytes(cluster)) {
            freed if freed.abs_diff(coded * 3 / 2) <= ALLOCATED_AHEAD => Ok(freed),
            freed => Err(format!("{freed} of {before} bytes, after {coded} were coded")),
        }
    });
    let freed = freed.unwrap_or_else(|why| panic!("{why}"));
    note(&format!("conversion to 2+1: {} MiB freed of {} MiB of replicas", freed >> 20, (3 * coded) >> 20));

    cluster.await_healthy();
    judged.read_all_through(1);
    for number in 0..OBJECTS {
        let read = send(cluster.node(2), Request::new("GET", &format!("/archive/{number}")));
        assert!(read.expect_status(200).body == bytes(number, OBJECT_BYTES), "object {number}");
    }
}

/// The space of all nodes' segments, by `du`.
fn segment_bytes(cluster: &Cluster) -> u64 {
    let folders = cluster.nodes().iter().map(|node| node.data_dir().join("segments"));
    // Its status is not checked, since it fails if compaction removes a file meanwhile.
    let told = run(Command::new("du").arg("-sk").args(folders)).stdout;
    let kibibytes = told.lines().filter_map(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kibibytes.sum::<u64>() << 10
}
