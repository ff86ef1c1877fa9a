//! Nodes that are short of something, end, and stay away.

use crate::alerts::OF_NODES;
use crate::feeds::IdleReader;
use crate::watched::{PATIENCE, Watched};
use e2e::cluster::{Node, Options};
use e2e::wait::eventually;
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use std::net::TcpStream;

/// File descriptors that a node is left with, and how many clients keep a connection open: more than 0.8 of them.
const DESCRIPTORS: u64 = 600;
const CLIENTS: usize = 480;

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_loses_node_after_node_is_told_of_by_what_it_lacks() {
    let mut watched = Watched::start(Options::nodes(3).args(&["--upkeep-interval", "1s"]), OF_NODES).await;
    let reader = IdleReader::add(&watched).await;
    crate::schedules::add_failing(&watched).await;
    let clients = idle_clients(watched.cluster.node(2));
    watched.await_alert_of("EskerFileDescriptors", 2);
    drop(clients);

    for (setting, file) in [("ESKER_TLS_CERT", "expired.pem"), ("ESKER_TLS_KEY", "server.key")] {
        let path = format!("{}/../crates/tls/testdata/{file}", env!("CARGO_MANIFEST_DIR"));
        watched.cluster.node_mut(2).set_env(setting, &path);
    }
    let shared_host = watched.cluster.node(1).name().to_owned();
    watched.cluster.node_mut(2).set_env("ESKER_HOST", &shared_host);
    for restarts in 1..=3 {
        watched.cluster.node_mut(2).restart();
        await_restarts(&watched, 2, restarts);
    }
    watched.await_alert_of("EskerRestarts", 2);
    watched.await_alert_of("EskerCertificateExpires", 2);
    watched.await_alert("EskerHostHasMajority");
    reader.fall_behind(&watched);
    assert_eq!(watched.await_alert("EskerSnapshotsMissed")["state"], "failing");

    let lost = watched.cluster.node(2).cluster_address();
    watched.cluster.node_mut(2).kill9();
    watched.await_alert_of("EskerNodeDown", 2);
    // A node that answered just now is not declared lost.
    let replaced = eventually("the node is given up", PATIENCE, || {
        let told = watched.cluster.admin(0, &["node", "replace", &lost]);
        if told.code == Some(0) { Ok(()) } else { Err(told.stderr) }
    });
    replaced.unwrap_or_else(|why| panic!("{why}"));
    watched.await_alert("EskerUnderReplicated");
    watched.await_alert("EskerNodeLost");
    watched.await_no_alert("EskerNoQuorum");

    watched.cluster.node_mut(1).kill9();
    let silent = watched.await_alert("EskerNoQuorum");
    assert_eq!(silent["severity"], "critical");
    watched.await_alert("EskerWritesUnavailable");
    watched.cluster.node_mut(1).start();
    watched.await_no_alert("EskerNoQuorum");
    watched.await_no_alert("EskerWritesUnavailable");
    watched.await_no_alert("EskerDown");

    [0, 1].into_iter().for_each(|index| watched.cluster.node_mut(index).kill9());
    assert_eq!(watched.await_alert("EskerDown")["severity"], "critical");
}

/// Leaves a node few file descriptors, and takes most of them by connections over which nothing is asked.
fn idle_clients(node: &Node) -> Vec<TcpStream> {
    let pid = i32::try_from(node.pid()).ok().and_then(Pid::from_raw);
    let few = Rlimit { current: Some(DESCRIPTORS), maximum: Some(DESCRIPTORS) };
    prlimit(pid, Resource::Nofile, few).expect("the process is ours");
    let connect = |_| TcpStream::connect(node.s3()).expect("the node listens");
    (0..CLIENTS).map(connect).collect()
}

/// Awaits that Prometheus has seen a node start anew so many times. The time of its start is told in whole seconds of a clock
/// that is derived from the machine's start, and so is a second off now and then: the next start must not come too soon.
fn await_restarts(watched: &Watched, index: usize, restarts: u32) {
    let started =
        format!("process_start_time_seconds{{instance=\"{}\"}}", watched.cluster.node(index).console());
    let seen = format!("changes({started}[1h]) and time() - {started} > 3");
    watched.await_that("the node has started again", |prometheus| match &prometheus.query(&seen)?[..] {
        [changes] if changes.value >= f64::from(restarts) => Ok(()),
        other => Err(format!("{other:?}")),
    });
}
