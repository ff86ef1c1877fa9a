//! What probes are told of a cluster (`/health/cluster`), and of a node that is on its way into one.

use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::http::try_exchange;
use e2e::program::{Finished, run};
use e2e::server::esker;
use e2e::wait::eventually;

fn health(node: &Node, flag: &str) -> Finished {
    run(esker().args(["health", flag, "--address", &node.console().to_string()]))
}

#[track_caller]
fn await_exit_code(node: &Node, flag: &str, code: i32) -> Finished {
    let told = eventually(&format!("{flag} of {} is {code}", node.name()), PATIENCE, || {
        let told = health(node, flag);
        if told.code == Some(code) { Ok(told) } else { Err(format!("{told:?}")) }
    });
    told.unwrap_or_else(|why| panic!("{why}\n{}", node.logs()))
}

#[test]
fn a_cluster_is_healthy_with_a_majority_and_not_without_and_is_again_when_it_is_back() {
    let mut cluster = Cluster::of(3);
    for node in cluster.nodes() {
        await_exit_code(node, "--cluster", 0);
    }
    cluster.node_mut(2).kill9();
    // An election may be needed, and then two of three are enough.
    await_exit_code(cluster.node(0), "--cluster", 0);
    await_exit_code(cluster.node(1), "--cluster", 0);
    cluster.node_mut(1).kill9();
    let failing = await_exit_code(cluster.node(0), "--cluster", 1);
    assert!(failing.stderr.contains("no leader that a majority follows"), "{failing:?}");
    await_exit_code(cluster.node(0), "--ready", 1);
    await_exit_code(cluster.node(0), "--live", 0);
    // With time it is seen that data has no majority either.
    let unwritable = eventually("data is told of, too", PATIENCE, || {
        let told = health(cluster.node(0), "--cluster").stderr;
        if told.contains("of 128 of 128 placement groups, no majority") { Ok(()) } else { Err(told) }
    });
    unwritable.unwrap_or_else(|why| panic!("{why}"));
    cluster.node_mut(1).start();
    for index in [0, 1] {
        await_exit_code(cluster.node(index), "--cluster", 0);
        await_exit_code(cluster.node(index), "--ready", 0);
    }
}

#[test]
fn a_draining_node_fails_only_the_probe_that_asks_for_that() {
    const STRICT: &str = "/health/ready?draining=fail";
    let mut cluster = Cluster::of(1);
    let gateway = cluster.add_with(&["--join", &cluster.node(0).cluster_address(), "--roles", "gateway"]);
    let await_status = |index: usize, path: &str, status: u16| {
        let request = format!("GET {path} HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n");
        let told = eventually(&format!("{path} is {status}"), PATIENCE, || {
            match try_exchange(cluster.node(index).console(), request.as_bytes(), PATIENCE) {
                Ok(reply) if reply.status == status => Ok(()),
                Ok(reply) => Err(reply.text().to_string()),
                Err(error) => Err(error.to_string()),
            }
        });
        told.unwrap_or_else(|why| panic!("{why}"));
    };
    let address = cluster.node(gateway).cluster_address();
    await_status(gateway, STRICT, 200);
    cluster.admin(0, &["node", "drain", &address]).success();
    await_status(gateway, STRICT, 503);
    await_status(gateway, "/health/ready", 200);
    await_status(0, STRICT, 200);
    cluster.admin(0, &["node", "undrain", &address]).success();
    await_status(gateway, STRICT, 200);
}

#[test]
fn a_node_that_waits_to_be_added_is_live_and_not_ready() {
    let mut cluster = Cluster::launch(Options::nodes(0)).unwrap_or_else(|why| panic!("{why}"));
    let waiting = cluster.add_with(&["--await-join"]);
    await_exit_code(cluster.node(waiting), "--live", 0);
    for flag in ["--ready", "--cluster"] {
        let failing = await_exit_code(cluster.node(waiting), flag, 1);
        assert!(failing.stderr.contains("the node is starting"), "{failing:?}");
    }
    let node = cluster.node(waiting);
    assert!(!node.has_ended());
    let reply = |address| {
        let request = b"GET / HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n";
        try_exchange(address, request, PATIENCE).expect("it answers at once")
    };
    reply(node.s3()).expect_error(503, "ServiceUnavailable");
    // s3-rules 39
    for (check, status) in [("live", 200), ("ready", 503), ("cluster", 503)] {
        let request =
            format!("GET /minio/health/{check} HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n");
        try_exchange(node.s3(), request.as_bytes(), PATIENCE)
            .expect("it answers at once")
            .expect_status(status);
    }
    let page = reply(node.console());
    assert!(page.status == 200 && page.text().contains("/health/ready"), "{}", page.text());
}
