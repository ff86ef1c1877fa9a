//! Coded uploads whose gateway dies.

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::http::{connect, metric, send};
use e2e::payload::bytes;
use e2e::request::Request;
use e2e::sigv4::{Signer, UNSIGNED};
use e2e::trial::make_bucket;
use e2e::wait::eventually;
use std::io::Write as _;

const BLOB_BYTES: usize = 8 << 20;
const CODED: &str = "esker_erasure_arrival_coded_bytes_total";

// erasure 36, 37
#[test]
fn a_gateway_that_is_killed_in_a_long_upload_leaves_no_shards_behind() {
    let mut cluster = Cluster::start(Options::nodes(3).erasure("2+1"));
    cluster.await_erasure(0, "the code", |status| status["code"] == "2+1");
    let (gateway, kept) = (cluster.node(0), bytes(1, 1 << 20));
    make_bucket(gateway.s3(), "bucket");
    send(gateway, Request::new("PUT", "/bucket/kept").body(kept.clone())).expect_status(200);
    // A busy machine may have stored it as replicas.
    cluster.run_erasure(0);
    let before = cluster.coded_bytes(0);

    let put = Request::new("PUT", "/bucket/long").header("content-length", &(1_u64 << 32).to_string());
    let mut stream = connect(gateway.s3());
    let head = Signer::root(gateway).sign(put.header("x-amz-content-sha256", UNSIGNED)).head();
    stream.write_all(&head).expect("the gateway reads");
    let blob = bytes(2, BLOB_BYTES);
    let mut send_until_coded = || {
        let coded = metric(gateway, CODED);
        let sent = eventually("another stripe is written", PATIENCE, || {
            stream.write_all(&blob).expect("the gateway reads");
            if metric(gateway, CODED) > coded { Ok(()) } else { Err("not yet".to_owned()) }
        });
        sent.unwrap_or_else(|why| panic!("{why}"));
    };
    // The index knows the first stripes as staged data, and nothing of the last one's shards.
    send_until_coded();
    cluster.await_erasure(1, "staged stripes", |status| status["codes"][0]["bytes"].as_u64() > Some(before));
    send_until_coded();
    cluster.node_mut(0).kill9();

    // With these from the start, the upload would have been collected while it ran.
    let eager = ["--garbage-grace", "0s", "--orphan-age", "1s", "--upkeep-interval", "1s"];
    for index in 0..3 {
        cluster.node_mut(index).kill9();
        cluster.node_mut(index).start_with(&eager);
    }
    cluster.await_ready();
    // Garbage stays for a minute whatever the grace period, until every command that may name it has expired.
    let freed = eventually("the upload's space is free", PATIENCE * 3, || {
        // Not the metric, which is up to 30 s old.
        let status = cluster.status(0)?;
        let live_bytes = |at: usize| status.value()["nodes"][at]["disk"]["live_bytes"].as_u64().unwrap_or(0);
        let live = [0, 1, 2].map(live_bytes);
        let is_one_shard = |bytes: &u64| (before / 2..before / 2 + (64 << 10)).contains(bytes);
        match cluster.coded_bytes(0) {
            coded if coded == before && live.iter().all(is_one_shard) => Ok(()),
            coded => Err(format!("{live:?} live and {coded} coded bytes, for an object of {before}")),
        }
    });
    freed.unwrap_or_else(|why| panic!("{why}"));
    cluster.await_healthy();
    send(cluster.node(0), Request::new("GET", "/bucket/long")).expect_error(404, "NoSuchKey");
    assert!(send(cluster.node(0), Request::new("GET", "/bucket/kept")).expect_status(200).body == kept);
}
