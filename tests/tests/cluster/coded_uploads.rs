//! Three nodes that code uploads as they arrive.

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::digest::base64;
use e2e::http::{metric, send};
use e2e::payload::bytes;
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::trial::make_bucket;
use e2e::wait::eventually;

const CODED: &str = "esker_erasure_arrival_coded_bytes_total";
const REPLICATED: &str = "esker_erasure_arrival_fallback_bytes_total";

#[test]
fn encrypted_puts_parts_and_copies_are_coded_and_outlive_a_node() {
    let ring = format!("key = {}\n", base64(&bytes(1, 32)));
    let mut cluster = Cluster::start(Options::nodes(3).erasure("2+1").env("ESKER_KEY_RING", &ring));
    let node = cluster.node(0);
    make_bucket(node.s3(), "bucket");
    let body = bytes(2, 9 << 20);
    let put = |node, path: &str| send(node, Request::new("PUT", path).body(body.clone())).expect_status(200);
    // A node that was still starting is avoided until it answers again.
    let ready = eventually("uploads are encrypted and coded", PATIENCE, || {
        let has_key = esker_aws(node, &["admin", "key", "list"]).stdout.contains("active");
        put(node, "/bucket/whole");
        if has_key && metric(node, CODED) > 0 { Ok(()) } else { Err("not yet".to_owned()) }
    });
    ready.expect("all nodes are up");

    let stored = || metric(node, CODED) + metric(node, REPLICATED);
    let before = stored();
    let created = send(node, Request::new("POST", "/bucket/parts?uploads")).expect_status(200);
    let upload = format!("/bucket/parts?uploadId={}", created.element("UploadId").expect("it has an id"));
    let first = put(node, &format!("{upload}&partNumber=1")).header("etag").expect("an ETag").to_owned();
    let copy =
        Request::new("PUT", &format!("{upload}&partNumber=2")).header("x-amz-copy-source", "bucket/whole");
    let second = send(node, copy).expect_status(200).element("ETag").expect("an ETag");
    let part = |number, etag| format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
    let parts =
        format!("<CompleteMultipartUpload>{}{}</CompleteMultipartUpload>", part(1, first), part(2, second));
    send(node, Request::new("POST", &upload).body(parts.into_bytes())).expect_status(200);
    // A busy machine may make a blob fall back, but none goes uncounted.
    assert!(stored() - before > 2 * body.len() as u64, "both parts, with their tags");
    assert!(cluster.coded_bytes(0) > 0);

    cluster.node_mut(2).kill9();
    let node = cluster.node(1);
    let read = |path: &str, expected: &[u8]| {
        let served = eventually("there is a leader", PATIENCE, || {
            let reply = send(node, Request::new("GET", path));
            if reply.status == 503 { Err("503".to_owned()) } else { Ok(reply) }
        });
        assert!(served.expect("two nodes are left").expect_status(200).body == expected, "{path}");
    };
    read("/bucket/whole", &body);
    read("/bucket/parts", &body.repeat(2));
    send(node, Request::new("PUT", "/bucket/later").body(body.clone())).expect_status(200);
    read("/bucket/later", &body);
    assert!(metric(node, CODED) == 0 && metric(node, REPLICATED) > body.len() as u64);
}
