//! A webhook that is down until its backlog is skipped.

use crate::alerts::OF_DELIVERIES;
use crate::watched::Watched;
use e2e::bucket::{Bucket, State};
use e2e::cluster::Options;
use e2e::http::send;
use e2e::notification::{put_rules, rule};
use e2e::program::esker_aws;
use e2e::webhook::{Answer, Webhook};

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_that_is_down_and_then_misses_events_is_reported() {
    let watched = Watched::start(Options::nodes(3).args(&["--upkeep-interval", "1s"]), OF_DELIVERIES).await;
    let (node, webhook) = (watched.cluster.node(0), Webhook::down());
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
}
