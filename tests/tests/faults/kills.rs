//! Nodes that are killed while clients write and read.

use e2e::applications::Applications;
use e2e::cluster::{Cluster, Node, Options};
use e2e::http::{metric, send};
use e2e::load::{self, KeyRing, Load, Sizes, Subscribers};
use e2e::report::{by_length, note};
use e2e::request::Request;
use e2e::trial::{Gaps, Trial, judge, make_bucket, seed};
use e2e::wait::eventually;
use serde_json::Value;
use std::time::Duration;

/// Most that a gateway may be without an answer while another node takes over.
const GAP_MAX: Duration = Duration::from_secs(6);

#[tokio::test(flavor = "multi_thread")]
async fn each_node_in_turn_is_killed_and_nothing_acknowledged_is_lost() {
    let mut trial = Trial::start_coded(
        "three nodes at 2+1, each killed in turn",
        Options::nodes(3),
        KeyRing::Present,
        "2+1",
    );
    make_bucket(trial.cluster.node(0).s3(), "applications");
    trial.subscribe();
    trial.follow_changes();
    trial.thin_versions();
    let mut degraded_reads = 0;
    for victim in 0..3 {
        // Not through the victim: an SDK does not retry a download that breaks off.
        let others = [1, 2].map(|step| (victim + step) % 3);
        let gateways = others.map(|index| trial.cluster.node(index));
        let applications = Applications::start(1, &gateways, "applications").await;
        trial.calm(10);
        let killed = trial.kill(victim);
        let gap = trial.gap_since(killed);
        assert!(gap.writes <= GAP_MAX && gap.reads <= GAP_MAX, "after node {victim} was killed: {gap}");
        trial.open_webhook();
        trial.calm(30);
        let objects = applications.finish().await.unwrap_or_else(|failure| panic!("a user sees: {failure}"));
        assert!(objects > 0, "the application never ran");
        for index in others {
            degraded_reads += metric(trial.cluster.node(index), "esker_cluster_reads_degraded_total");
        }
        trial.revive(victim);
        trial.calm(20);
    }
    assert!(degraded_reads > 0, "no read had to do without a shard");
    trial.finish();
}

#[test]
#[ignore = "only with --long: killing each node in turn kills a leader, too"]
fn leaders_are_killed_again_and_again_and_writes_go_on_soon() {
    let mut trial = Trial::start("three nodes, leaders killed", Options::nodes(3));
    let gaps: Vec<Gaps> = (0..by_length(3, 50))
        .map(|_| {
            let leader = trial.leader();
            let killed = trial.kill(leader);
            let gap = trial.gap_since(killed);
            assert!(gap.writes <= GAP_MAX && gap.reads <= GAP_MAX, "after the leader was killed: {gap}");
            trial.calm(10);
            trial.revive(leader);
            gap
        })
        .collect();
    trial.note(&format!("kill -9 of the leader, {}", Gaps::distribution(&gaps)));
    trial.finish();
}

// changes 10, 13
#[test]
#[ignore = "only with --long: killing each node in turn checks notifications, too"]
fn no_event_of_many_writes_is_lost_invented_or_out_of_order_whoever_is_killed() {
    let (writes, kills): (u64, u64) = by_length((3_000, 3), (100_000, 20));
    let (mut cluster, bucket, seed) = (Cluster::of(3), "events", seed());
    note(&format!("notifications under kills: seed {seed}"));
    make_bucket(cluster.node(0).s3(), bucket);
    let subscribers = Subscribers::start(&cluster, bucket);
    let gateways: Vec<_> = cluster.nodes().iter().map(Node::s3).collect();
    let sizes = Sizes::Tiny;
    let options =
        load::Options { bucket: bucket.to_owned(), clients_per_gateway: 12, keys: 200, seed, sizes };
    let load = Load::start(options, &gateways);
    let await_change = |node: &Node, change: u64| {
        let reached = eventually("writes go on", Duration::from_secs(300), || {
            let history = send(node, Request::new("GET", &format!("/{bucket}?esker-history")));
            let sequence = serde_json::from_slice::<Value>(&history.body).map_err(|_| history.text())?;
            if sequence["sequence"].as_u64() > Some(change) { Ok(()) } else { Err(sequence.to_string()) }
        });
        reached.unwrap_or_else(|why| panic!("{why}"));
    };
    for (kill, victim) in (0..kills).zip((0..3).cycle()) {
        await_change(cluster.node(victim), (2 * kill + 1) * writes / (2 * kills));
        cluster.node_mut(victim).kill9();
        await_change(cluster.node((victim + 1) % 3), (kill + 1) * writes / kills);
        if kill == kills / 4 {
            subscribers.open_webhook();
        }
        cluster.node_mut(victim).start();
        cluster.await_ready();
    }
    let (verdict, versions) = judge(load, bucket, &gateways).unwrap_or_else(|why| panic!("{why}"));
    let events = subscribers.check(&versions).unwrap_or_else(|why| panic!("{why}"));
    note(&format!("notifications under kills: {kills} kills; {events}; {verdict}"));
}

#[test]
fn any_two_of_five_nodes_may_be_dead() {
    let options = Options::nodes(5).args(&["--replicas", "5", "--voters", "5"]);
    let mut trial = Trial::start("five nodes, two killed", options);
    for pair in [[0, 1], [2, 3], [4, 0]].iter().take(by_length(1, 3)) {
        let killed = trial.now();
        for victim in pair {
            trial.kill(*victim);
        }
        let gap = trial.gap_since(killed);
        trial.note(&format!("two of five killed at once: {gap}"));
        assert!(gap.writes <= GAP_MAX && gap.reads <= GAP_MAX, "after {pair:?} were killed: {gap}");
        trial.calm(20);
        pair.iter().for_each(|victim| trial.cluster.node_mut(*victim).start());
        trial.await_whole();
    }
    trial.finish();
}
