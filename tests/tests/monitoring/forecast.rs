//! A store that runs out of room.

use crate::alerts::{OF_GROWTH, OF_ROOM};
use crate::watched::Watched;
use e2e::cluster::Options;
use e2e::server::scratch_dir;
use e2e::small_disk::SmallDisk;
use serde_json::json;
use std::time::UNIX_EPOCH;

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_will_soon_be_full_is_reported() {
    let mut watched = Watched::start(Options::nodes(3), OF_GROWTH).await;
    let sample =
        |day: u64| json!({"seconds": day * 86_400, "stored_bytes": day << 50, "used_bytes": day << 50});
    let now = UNIX_EPOCH.elapsed().expect("a clock").as_secs();
    let history = json!({"unix_seconds": now, "samples": [sample(0), sample(2)]});
    for index in 0..3 {
        let node = watched.cluster.node_mut(index);
        node.stop();
        std::fs::write(node.data_dir().join("growth"), history.to_string()).expect("a directory");
        node.start();
        watched.cluster.await_healthy();
    }
    await_gauge(&watched, "esker_cluster_full_within_seconds > 0");
    watched.await_alert("EskerStoreFillsUp");
}

#[tokio::test(flavor = "multi_thread")]
async fn full_data_disks_and_a_nearly_full_index_disk_are_reported() {
    let root = scratch_dir();
    let mount = |node, disk| SmallDisk::at(&root.path().join(format!("node-{node}/d{disk}")));
    let (data_disks, index_disks) =
        ([1, 2, 3].map(|node| mount(node, 1)), [1, 2, 3].map(|node| mount(node, 2)));
    let options = Options::nodes(3).data(root.path().to_owned()).node_per_disk(1).index_disks(1);
    let watched = Watched::start(options, OF_ROOM).await;
    for disk in &data_disks {
        disk.fill(4 << 20);
    }
    await_gauge(&watched, "esker_cluster_rebuild_room_short > 0");
    watched.await_alert("EskerRebuildRoomShort");
    // No upload has been refused, so `EskerDiskFull` does not cover it.
    await_gauge(&watched, "esker_cluster_findings{kind=\"disk_full\"} > 0");
    watched.await_alert_with("EskerProblem", |labels| labels["kind"] == "disk_full");
    index_disks[0].fill(55 << 20);
    await_gauge(&watched, "esker_metadata_disk_used_ratio > 0.85");
    watched.await_alert_of("EskerIndexDiskNearlyFull", 0);
}

/// A status sets the gauges, which otherwise takes five minutes.
fn await_gauge(watched: &Watched, query: &str) {
    watched.await_that(query, |prometheus| {
        let statuses = [0, 1, 2].map(|node| watched.cluster.admin(node, &["status"]));
        if prometheus.query(query)?.is_empty() { Err(format!("{statuses:?}")) } else { Ok(()) }
    });
}
