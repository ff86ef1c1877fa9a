//! Disks that are full, slow, or lose what they were given.

use crate::alerts::OF_DISKS;
use crate::forgetting::forget;
use crate::syncs::{Syncs, segments};
use crate::watched::{PATIENCE, Watched};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Node, Options};
use e2e::index_files::corrupt_journal;
use e2e::payload;
use e2e::server::scratch_dir;
use e2e::small_disk::SmallDisk;
use e2e::wait::eventually;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use tokio::task::JoinSet;

/// Nodes to whose disk something happens.
const FULL: usize = 2;
const FAILING: usize = 1;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: rules tests these alerts on given series"]
async fn a_cluster_whose_disks_are_full_slow_and_damaged_is_told_of_each() {
    let root = scratch_dir();
    let small = SmallDisk::of_node(root.path(), FULL);
    let options = Options::nodes(3).data(root.path().to_owned());
    let mut watched = Watched::start(options, OF_DISKS).await;
    let bucket = Bucket::create(watched.cluster.node(0), State::Unversioned).await;

    // Below what is kept free, and above what the index needs to go on.
    small.fill(4 << 20);
    watched.await_alert_of("EskerDiskNearlyFull", FULL);
    watched.await_alert_of("EskerDiskFillsUp", FULL);
    // Each object is on each node, and two of three are enough. This one needs more than a segment has reserved.
    bucket.put("refused by one", &payload::bytes(1, 20 << 20)).await;
    watched.await_alert_of("EskerDiskFull", FULL);
    small.empty();

    let slow = Syncs::delay(&watched.cluster.nodes().iter().collect::<Vec<_>>());
    let writing = put_on(&bucket);
    watched.await_alert("EskerDiskSlow");
    watched.await_alert("EskerCommitsSlow");
    drop(writing);
    drop(slow);

    let follower = (watched.leader() + 1) % FULL;
    forget(&mut watched, &bucket, follower).await;
    watched.await_alert("EskerReplicaIncomplete");
    watched.cluster.node_mut(follower).start();
    watched.await_no_alert("EskerReplicaIncomplete");
    watched.cluster.await_healthy();

    let rotten = payload::bytes(2, 300_000);
    bucket.put("rotten", &rotten).await;
    watched.cluster.nodes().iter().for_each(|node| damage(node, &rotten));
    // A node looks through what it has when it starts.
    watched.cluster.node_mut(0).restart();
    watched.await_alert_of("EskerDataDamaged", 0);
    watched.await_alert_of("EskerDataUnreadable", 0);

    let failing = Syncs::fail(watched.cluster.node(FAILING));
    watched.cluster.await_served_by(0, &bucket.name).await;
    bucket.put("lost by one", &payload::bytes(3, 300_000)).await;
    watched.await_alert_of("EskerDiskFailed", FAILING);
    drop(failing);
    let not_ready = watched.cluster.node(FAILING).ready().expect_err("its disk takes nothing");
    assert!(not_ready.contains("retired"), "{not_ready}");

    // A rebuild first waits a while for the node that is down, so that Prometheus sees it.
    watched.cluster.node_mut(FAILING).kill9();
    assert!(watched.cluster.node_mut(0).stop().success());
    corrupt_journal(watched.cluster.node(0).data_dir(), b"rotten");
    watched.cluster.node_mut(0).start();
    watched.await_alert_of("EskerIndexCorrupt", 0);
}

/// Writes again and again, until this is dropped.
pub(crate) fn put_on(bucket: &Bucket) -> JoinSet<()> {
    let mut writing = JoinSet::new();
    for writer in 0..4 {
        let bucket = bucket.clone();
        writing.spawn(async move {
            loop {
                let call = bucket.client.put_object().bucket(&bucket.name).key(format!("{writer}"));
                let _ = call.body(vec![1; 100].into()).send().await;
            }
        });
    }
    writing
}

/// Changes a byte of a replica where it lies, as soon as it is there.
fn damage(node: &Node, data: &[u8]) {
    // Data lies in one piece behind its checksums, wherever that begins.
    let known = &data[100_000..100_032];
    let found = eventually("a replica", PATIENCE, || {
        let place = |path: PathBuf| {
            let bytes = std::fs::read(&path).expect("it is ours");
            bytes.windows(known.len()).position(|window| window == known).map(|at| (path, at as u64))
        };
        segments(node.data_dir()).into_iter().find_map(place).ok_or_else(|| format!("not on {}", node.name()))
    });
    let (path, at) = found.unwrap_or_else(|why| panic!("{why}"));
    let file = std::fs::OpenOptions::new().write(true).open(path).expect("it is ours");
    file.write_all_at(&[known[0] ^ 1], at).expect("it is ours");
}
