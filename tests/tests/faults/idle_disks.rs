//! Data disks beside an index disk are left alone while they are idle, and still fail like any other.

use crate::mounts::Image;
use e2e::cluster::{Cluster, Options, PATIENCE, Status};
use e2e::http::send;
use e2e::payload;
use e2e::report::by_length;
use e2e::request::Request;
use e2e::server::scratch_dir;
use e2e::wait::eventually;
use std::path::Path;
use std::time::{Duration, Instant};

/// Three data disks, each of which gets every blob.
fn start(root: &Path, args: &[&str]) -> (Vec<Image>, Cluster) {
    let images = (1..=3).map(|disk| Image::sized(root.join(format!("node-1/d{disk}")), 2 << 30)).collect();
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).data(root.to_owned()).node_per_disk(3));
    cluster.node_mut(0).set_index_disks(1);
    std::fs::create_dir(cluster.node(0).disk(4)).expect("it is ours");
    cluster.node_mut(0).start_with(args);
    cluster.node(0).await_line("Ready", PATIENCE);
    put(&cluster, "/idle", 0);
    put(&cluster, "/idle/large", 1 << 20);
    (images, cluster)
}

fn put(cluster: &Cluster, path: &str, bytes: usize) {
    let body = payload::bytes(1, bytes);
    let put = || match send(cluster.node(0), Request::new("PUT", path).body(&body[..])).status {
        200 => Ok(()),
        status => Err(status.to_string()),
    };
    eventually("a PUT", PATIENCE, put).expect("the store takes it");
}

/// Stores small objects until the disks have had no write for a while, and returns their reads in that time. A long run
/// outlasts the interval of maintenance.
fn reads_without_writes(cluster: &Cluster, images: &[Image]) -> u64 {
    let sectors =
        || images.iter().map(Image::sectors).fold([0, 0], |sum, one| [sum[0] + one[0], sum[1] + one[1]]);
    let (mut before, mut since) = (sectors(), Instant::now());
    let quiet = eventually("disks without writes", PATIENCE * 3, || {
        put(cluster, "/idle/small", 100);
        let now = sectors();
        if now[1] != before[1] {
            (before, since) = (now, Instant::now());
        }
        if since.elapsed().as_secs() >= by_length(6, 40) {
            Ok(now[0] - before[0])
        } else {
            Err(format!("{now:?}"))
        }
    });
    quiet.expect("the writes end")
}

fn await_state(cluster: &Cluster, disk: usize, state: &str) {
    let address = cluster.node(0).disk_address(disk);
    cluster.await_status(0, state, PATIENCE * 2, |status: &Status| {
        let mut disks = status.value()["disks"].as_array().into_iter().flatten();
        let has_state = disks.any(|disk| disk["address"] == address && disk["state"] == state);
        if has_state { Ok(()) } else { Err(status.to_string()) }
    });
}

#[test]
fn idle_data_disks_are_probed_without_a_write() {
    let root = scratch_dir();
    let (images, cluster) = start(root.path(), &[]);
    assert!(reads_without_writes(&cluster, &images) > 0);
    images[0].become_read_only();
    images[1].shut_down();
    await_state(&cluster, 1, "failed");
    await_state(&cluster, 2, "failed");
}

#[test]
#[ignore = "only with --long: it waits for a spin-up and for a hang"]
fn data_disks_that_may_spin_down_are_not_touched_and_may_take_long_to_wake_but_not_forever() {
    let root = scratch_dir();
    let (images, cluster) = start(root.path(), &["--spin-down"]);
    assert_eq!(reads_without_writes(&cluster, &images), 0);

    let spinning_up: Vec<_> = images.iter().map(Image::freeze).collect();
    let waking = std::thread::spawn(move || {
        // sleep: the length of a spin-up is what the disks must survive.
        std::thread::sleep(Duration::from_secs(20));
        drop(spinning_up);
    });
    let put_once =
        || send(cluster.node(0), Request::new("PUT", "/idle/large").body(payload::bytes(1, 100_000)));
    let reply = put_once();
    waking.join().expect("the disks thaw");
    assert_eq!(reply.status, 200);

    let _hanging = images[1].freeze();
    put(&cluster, "/idle/large", 1 << 20);
    await_state(&cluster, 2, "failed");
    await_state(&cluster, 1, "running");

    images[2].become_read_only();
    // Without a quorum of disks this fails.
    put_once();
    await_state(&cluster, 3, "failed");
}
