//! Three nodes with a key ring.

use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::digest::base64;
use e2e::http::{metric, send};
use e2e::payload::bytes;
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::trial::make_bucket;
use e2e::wait::eventually;
use std::os::unix::fs::FileExt as _;

const RING: &str = "ESKER_KEY_RING";
const REPLACED: &str = "esker_cluster_wrong_replicas_replaced_total";
/// Adding its own polynomial to data does not change a CRC-32C.
const POLYNOMIAL: [u8; 5] = [0xf1, 0x76, 0xec, 0x05, 0x01];
/// A place in the second block of a segment's first blob.
const PLACE: u64 = 100_000;

/// Changes the node's only blob so that its checksums stay right.
fn damage(node: &Node) -> Result<(), String> {
    for entry in std::fs::read_dir(node.data_dir().join("segments")).expect("it is ours") {
        let file =
            std::fs::OpenOptions::new().read(true).write(true).open(entry.expect("it is there").path());
        let mut found = [0; 5];
        if let Ok(file) = file
            && file.read_exact_at(&mut found, PLACE).is_ok()
            && found != [0; 5]
        {
            found.iter_mut().zip(POLYNOMIAL).for_each(|(byte, change)| *byte ^= change);
            return file.write_all_at(&found, PLACE).map_err(|error| error.to_string());
        }
    }
    Err("it has no blob yet".to_owned())
}

#[test]
fn three_gateways_agree_on_keys_and_replace_a_replica_that_does_not_decrypt() {
    let [first, second] = [1, 2].map(|number| format!("key-{number} = {}\n", base64(&bytes(number, 32))));
    let mut cluster = Cluster::start(Options::nodes(3).env(RING, &first));
    make_bucket(cluster.node(0).s3(), "bucket");
    let keys = |node: &Node, args: &[&str]| esker_aws(node, &[&["admin", "key"], args].concat());
    let await_listed = |node: &Node, text: &str| {
        let listed = eventually(text, PATIENCE, || {
            let list = keys(node, &["list"]);
            if list.stdout.contains(text) { Ok(()) } else { Err(format!("{list:?}")) }
        });
        listed.expect("it is listed");
    };
    await_listed(cluster.node(0), "active");
    let body = bytes(3, 200_000);
    send(cluster.node(0), Request::new("PUT", "/bucket/key").body(body.clone())).expect_status(200);
    let reads_right =
        |node: &Node| send(node, Request::new("GET", "/bucket/key")).expect_status(200).body == body;

    let node = cluster.node(1);
    eventually("the replica is changed", PATIENCE, || damage(node)).expect("it has one");
    // A node reads its own replica, unless that is slow.
    let replaced = eventually("the replica is replaced", PATIENCE, || {
        assert!(reads_right(node));
        if metric(node, REPLACED) == 1 { Ok(()) } else { Err("not yet".to_owned()) }
    });
    replaced.expect("a read finds the damage");

    cluster.node_mut(1).set_env(RING, &format!("{first}{second}"));
    cluster.node_mut(1).kill9();
    cluster.node_mut(1).start();
    cluster.await_healthy();
    let node = cluster.node(1);
    assert!(cluster.nodes().iter().all(reads_right));
    assert_eq!(
        (metric(node, REPLACED), metric(node, "esker_cluster_replica_reads_failed_total")),
        (0, 0),
        "the repair lasts"
    );
    await_listed(node, "key-2");
    assert!(keys(node, &["activate", "key-2"]).failure().contains("is missing on node"));
    let named = Request::new("PUT", "/bucket/named")
        .header("x-amz-server-side-encryption", "aws:kms")
        .header("x-amz-server-side-encryption-aws-kms-key-id", "key-2");
    send(node, named).expect_error(400, "KMS.DisabledException");
}
