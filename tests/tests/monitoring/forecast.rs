//! A store that has grown fast.

use crate::alerts::OF_GROWTH;
use crate::watched::Watched;
use e2e::cluster::Options;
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
    watched.await_that("a forecast", |prometheus| {
        // A status sets the gauge, which otherwise takes five minutes.
        let status = watched.cluster.admin(watched.leader(), &["status"]);
        let series = prometheus.query("esker_cluster_full_within_seconds > 0")?;
        if series.is_empty() { Err(format!("{status:?}")) } else { Ok(()) }
    });
    watched.await_alert("EskerStoreFillsUp");
}
