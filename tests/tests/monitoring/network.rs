//! Nodes that don't hear one another, or live at another time.

use crate::alerts::OF_THE_NETWORK;
use crate::watched::{PATIENCE, Watched};
use aws_sdk_s3::types::{Delete, ObjectIdentifier};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Node, Options};
use e2e::{payload, sdk};
use std::time::Duration;
use tokio::task::JoinSet;

/// Requests that add delete markers, and how many each adds: in all, more entries than a follower may lack.
const REQUESTS: usize = 11;
const MARKERS: usize = 1_000;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: rules tests these alerts on given series"]
async fn a_cluster_whose_nodes_are_cut_off_in_turn_is_told_of_by_what_fails_and_what_is_late() {
    let mut watched = Watched::start(Options::nodes(3).namespaces(), OF_THE_NETWORK).await;
    let leader = watched.leader();
    let (lonely, served) = ((leader + 1) % 3, watched.cluster.node(leader));
    watched.cluster.isolate(lonely);
    let failing = ask_on(watched.cluster.node(lonely));
    let bucket = Bucket::create(served, State::Enabled).await;
    bucket.put("late", &payload::bytes(1, 100_000)).await;
    add_markers(&bucket).await;
    watched.await_alert_of("EskerNodeCutOff", lonely);
    watched.await_alert("EskerErrors");
    watched.await_alert("EskerRepairsStuck");
    watched.await_alert("EskerFollowerLags");
    drop(failing);
    watched.cluster.heal();
    watched.await_no_alert("EskerNodeCutOff");

    // More than four elections.
    for _ in 0..5 {
        cut_off_the_leader(&watched);
    }
    watched.await_alert("EskerElections");

    // The others live a minute ahead, so it is the leader's clock that is wrong.
    let leader = watched.leader();
    for ahead in (0..3).filter(|index| *index != leader) {
        let node = watched.cluster.node_mut(ahead);
        node.set_clock_offset(60);
        node.restart();
        node.await_ready(PATIENCE);
    }
    watched.await_alert("EskerClockWrong");
}

/// Parts the leader from the others until they have another one, and awaits that each node has told of it.
fn cut_off_the_leader(watched: &Watched) {
    let term = |of: &str| match &watched.prometheus.query(&format!("{of}(esker_metadata_term)"))?[..] {
        [term] => Ok(term.value),
        other => Err(format!("{other:?}")),
    };
    let before = term("max").expect("a leader was elected");
    let await_later = |of: &str| {
        let later = |term| if term > before { Ok(()) } else { Err(format!("term {term}")) };
        watched.await_that(&format!("a later term, {of}"), |_| term(of).and_then(later));
    };
    watched.cluster.isolate(watched.leader());
    await_later("max");
    watched.cluster.heal();
    await_later("min");
}

/// Asks a gateway again and again, whatever it answers, until this is dropped.
fn ask_on(node: &Node) -> JoinSet<()> {
    let client = sdk::client(node);
    let mut asking = JoinSet::new();
    asking.spawn(async move {
        loop {
            let _ = client.list_buckets().send().await;
            // sleep: it refuses at once when it knows that it is cut off
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    });
    asking
}

/// Deletes keys that are not there: each gets a marker, by an entry of its own in the log.
async fn add_markers(bucket: &Bucket) {
    let mut requests = JoinSet::new();
    for request in 0..REQUESTS {
        let key = |number| ObjectIdentifier::builder().key(format!("{request}-{number}")).build();
        let keys = (0..MARKERS).map(key).collect::<Result<Vec<_>, _>>().expect("a key is all it needs");
        let delete = Delete::builder().set_objects(Some(keys)).quiet(true).build().expect("there are keys");
        let call = bucket.client.delete_objects().bucket(&bucket.name).delete(delete);
        requests.spawn(async move { call.send().await.expect("DeleteObjects").errors().len() });
    }
    assert_eq!(requests.join_all().await, [0; REQUESTS]);
}
