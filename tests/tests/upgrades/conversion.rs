//! A cluster of the last release without erasure coding is upgraded and converted under load, and frees half of its space.

use e2e::applications::Applications;
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::http::send;
use e2e::payload::bytes;
use e2e::program::run;
use e2e::released::Release;
use e2e::report::{Length, by_length, length, note};
use e2e::request::Request;
use e2e::server::binary;
use e2e::sigv4::UNSIGNED;
use e2e::trial::make_bucket;
use e2e::wait::eventually;
use std::path::PathBuf;
use std::process::Command;

/// A full blob and a shorter one.
const OLD_BYTES: usize = 12 << 20;
/// What is written during the conversion is just large enough to be coded.
const NEW_BYTES: usize = 300_000;
/// Each of the three nodes may have allocated 17 MiB ahead of its data.
const ALLOCATED_AHEAD: u64 = 3 * (17 << 20);

fn put(cluster: &Cluster, number: u64, length: usize) {
    let put = Request::new("PUT", &format!("/archive/{number}")).header("x-amz-content-sha256", UNSIGNED);
    send(cluster.node(0), put.body(bytes(number, length))).expect_status(200);
}

fn check(cluster: &Cluster, through: usize, number: u64, length: usize) {
    let read = send(cluster.node(through), Request::new("GET", &format!("/archive/{number}")));
    assert!(read.expect_status(200).body == bytes(number, length), "object {number}");
}

fn du(folders: impl Iterator<Item = PathBuf>) -> u64 {
    // Its status is not checked, since it fails if compaction removes a file meanwhile.
    let told = run(Command::new("du").arg("-sk").args(folders)).stdout;
    let kibibytes = told.lines().filter_map(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kibibytes.sum::<u64>() << 10
}

fn upgrade(cluster: &mut Cluster) {
    for index in 0..3 {
        cluster.admin(index, &["upgrade", "check", "--wait"]).success();
        let node = cluster.node_mut(index);
        assert!(node.stop().success(), "{}", node.logs());
        node.set_binary(&binary());
        node.start();
        cluster.await_healthy();
    }
    // Coding is refused while a rollback is possible, even if every node could do it.
    let set = ["cluster", "set", "--erasure", "2+1", "--accept-single-parity"];
    let refused = cluster.admin_signed(0, &set).failure();
    assert!(refused.contains("esker admin upgrade finish"), "{refused}");
    cluster.admin(0, &["upgrade", "finish"]).success();
}

/// Converts to 2+1 while a client without retries reads the old objects and writes new ones. Returns how many it wrote.
fn convert(cluster: &Cluster, old: u64) -> u64 {
    cluster.await_erasure(0, "an upgrade leaves coding off", |status| status["mode"] == "off");
    cluster.set_erasure(0, "2+1");
    cluster.admin_signed(0, &["erasure", "run", "--detach"]).success();
    let mut new = 0;
    let converted = eventually("all is coded", PATIENCE * by_length(2, 20), || {
        check(cluster, 1, new % old, OLD_BYTES);
        put(cluster, old + new, NEW_BYTES);
        new += 1;
        let status = cluster.erasure(0)?;
        if status["run"]["finished"] == true { Ok(()) } else { Err(format!("{status:#}")) }
    });
    converted.unwrap_or_else(|why| panic!("{why}"));
    new
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_upgraded_and_converted_under_load_and_frees_half_of_its_space() {
    let Some(released) = Release::numbered("0.4.1").binary() else { return };
    let mut cluster = Cluster::start(Options::nodes(3).binary(&released));
    let old = by_length(10, 256);
    make_bucket(cluster.node(0).s3(), "archive");
    (0..old).for_each(|number| put(&cluster, number, OLD_BYTES));
    cluster.await_healthy();

    let applications = Applications::start(1, cluster.nodes(), "archive").await;
    upgrade(&mut cluster);
    let objects = applications.finish().await.unwrap_or_else(|failure| panic!("a user sees: {failure}"));
    assert!(objects > 0, "the application never ran");

    let dirs = || cluster.nodes().iter().map(|node| node.data_dir().to_owned());
    let segments = || du(dirs().map(|dir| dir.join("segments")));
    let (all_before, before) = (du(dirs()), segments());
    let new = convert(&cluster, old);
    let (coded, added) = (cluster.coded_bytes(0), new * NEW_BYTES as u64);
    assert!(coded > old * OLD_BYTES as u64, "the archive and the application's large objects: {coded}");
    // Old data goes from 3 to 1.5 times its size, and new data takes 1.5 times its size.
    let expected = before + 3 * added - coded * 3 / 2;
    let freed = eventually("the replicas' space is free", PATIENCE, || match segments() {
        after if after.abs_diff(expected) <= ALLOCATED_AHEAD => Ok(()),
        after => Err(format!("{after} bytes instead of {expected}, and {before} before")),
    });
    freed.unwrap_or_else(|why| panic!("{why}"));

    cluster.await_healthy();
    (0..old).for_each(|number| check(&cluster, 2, number, OLD_BYTES));
    (old..old + new).for_each(|number| check(&cluster, 2, number, NEW_BYTES));
    let all_after = du(dirs());
    note(&format!(
        "conversion to 2+1, with {new} reads and writes meanwhile: data directories of {} MiB, then {} MiB",
        all_before >> 20,
        all_after >> 20
    ));
    // Only a large store outweighs its logs, its index and the space that is allocated ahead.
    assert!(length() == Length::Short || all_after * 100 <= all_before * 54);
}
