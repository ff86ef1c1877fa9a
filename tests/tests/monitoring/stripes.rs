//! Coded data whose node stays away.

use crate::alerts::OF_STRIPES;
use crate::watched::Watched;
use e2e::bucket::{Bucket, State};
use e2e::cluster::Options;
use e2e::payload;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_down_leaves_stripes_without_a_spare_shard_and_uploads_uncoded() {
    let mut watched = Watched::start(Options::nodes(3).erasure("2+1"), OF_STRIPES).await;
    let bucket = Bucket::create(watched.cluster.node(0), State::Unversioned).await;
    bucket.put("coded", &payload::bytes(1, 1 << 20)).await;
    // The upload falls back to replicas if a node is slow, or if the gateway has not seen the code yet.
    watched.cluster.run_erasure(0);
    watched.await_that("the coded bytes", |prometheus| {
        match prometheus.query("esker_erasure_stored_bytes{code=\"2+1\"} == 1048576")?.len() {
            1 => Ok(()),
            series => Err(format!("{series} series")),
        }
    });

    watched.cluster.node_mut(2).kill9();
    watched.cluster.await_served(&bucket.name).await;
    // Each node counts only the blobs whose first replica it has.
    for number in 0..16 {
        bucket.put(&format!("replicated-{number}"), &payload::bytes(number, 300_000)).await;
    }
    watched.cluster.admin_signed(0, &["erasure", "run", "--detach"]).success();
    for alert in OF_STRIPES {
        watched.await_alert(alert);
    }
    watched.cluster.node_mut(2).start();
    watched.await_no_alert("EskerNoSpareShard");
}
