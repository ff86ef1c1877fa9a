//! A webhook that is down until its backlog is skipped, an object that can't be replicated, and a paused mirror.

use crate::alerts::OF_DELIVERIES;
use crate::watched::{PATIENCE, Watched};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Node, Options};
use e2e::digest::md5_base64;
use e2e::http::send;
use e2e::notification::{put_rules, rule};
use e2e::program::{add_store, esker_aws};
use e2e::request::Request;
use e2e::wait::eventually;
use e2e::webhook::{Answer, Webhook};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_that_is_down_and_then_misses_events_is_reported() {
    let watched = Watched::start(Options::nodes(3).args(&["--upkeep-interval", "1s"]), OF_DELIVERIES).await;
    let (node, webhook) = (watched.cluster.node(0), Webhook::down());
    let role = add_store(node, "far", &node.endpoint());
    add_paused_mirror(node).await;
    let bucket = Bucket::create(node, State::Unversioned).await;
    esker_aws(node, &["target", "add", "hook", webhook.url()]).success();
    send(node, put_rules(&bucket.name, &[rule("all", "arn:minio:sqs::hook:webhook", "")])).expect_status(200);
    bucket.put("missed", b"a change").await;
    watched.await_alert("EskerDeliveryFailing");

    let jobs = esker_aws(node, &["job", "list"]).success();
    let job = jobs.split_whitespace().find(|word| word.starts_with("delivery:")).expect("it is listed");
    esker_aws(node, &["job", "pause", job]).success();
    watched.await_alert("EskerDeliveryPaused");
    esker_aws(node, &["job", "resume", job]).success();

    esker_aws(node, &["target", "skip", "hook", &bucket.name, "--all", "--yes"]).success();
    webhook.answer(Answer::Accept);
    watched.await_alert("EskerDeliveryGap");
    watched.await_no_alert("EskerDeliveryFailing");

    // A second bucket of the same cluster is the destination.
    let [source, copy] = [(); 2].map(|()| Bucket::create(node, State::Enabled));
    let (source, copy) = (source.await, copy.await.name);
    let rule = format!(
        "<Prefix/><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::{copy}</Bucket></Destination>"
    );
    let rules = format!(
        "<ReplicationConfiguration><Role>{role}</Role><Rule>{rule}</Rule></ReplicationConfiguration>"
    );
    let deny = json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:GetObjectVersion", "Resource": format!("arn:aws:s3:::{}/secret", source.name) });
    for (name, document) in [
        ("replication", rules),
        ("policy", json!({ "Version": "2012-10-17", "Statement": [deny] }).to_string()),
    ] {
        let put = Request::new("PUT", &format!("/{}?{name}", source.name))
            .header("content-md5", &md5_base64(document.as_bytes()));
        assert!(send(node, put.body(document)).status < 300, "{name}");
    }
    source.put("secret", b"x").await;
    watched.await_alert("EskerReplicationIncomplete");
    assert_eq!(watched.await_alert("EskerMirrorStopped")["state"], "paused");
    watched.await_alert("EskerMirrorLagging");
    esker_aws(node, &["mirror", "promote", "mirror", "--force", "--yes"]).success();
    watched.await_alert("EskerTwoPrimaries");
}

/// It comes first, so that its lag grows while the other alerts are awaited.
async fn add_paused_mirror(node: &Node) {
    let source = Bucket::create(node, State::Enabled).await.name;
    esker_aws(node, &["mirror", "add", &format!("far/{source}"), "mirror"]).success();
    let opens = eventually("the mirror opens", PATIENCE, || {
        let reply = send(node, Request::new("GET", "/mirror?list-type=2"));
        if reply.status == 200 { Ok(()) } else { Err(reply.text()) }
    });
    opens.unwrap_or_else(|why| panic!("{why}"));
    esker_aws(node, &["job", "pause", "mirror:mirror"]).success();
}
