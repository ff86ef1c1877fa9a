//! Status says how many copies are reachable and what can still fail, and the cluster behaves as it says.

use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE, Status};
use e2e::request::{Request, encode};
use e2e::server::{ACCESS_KEY, SECRET_KEY};
use serde_json::{Value, json};
use std::time::UNIX_EPOCH;

/// Awaits the copies, and the disks and hosts that may fail without an outage and without data loss.
#[track_caller]
fn await_redundancy(
    cluster: &Cluster,
    copies: u64,
    outage: Option<[u64; 2]>,
    data_loss: Option<[u64; 2]>,
) -> Status {
    let margin = |[disks, hosts]: [u64; 2]| json!({"disks": disks, "hosts": hosts});
    let expected = json!([copies, copies, outage.map(margin), data_loss.map(margin)]);
    cluster.await_status(0, &expected.to_string(), PATIENCE, |status| {
        let fields = ["copies", "metadata_copies", "without_outage", "without_data_loss"];
        let found: Value = fields.iter().map(|name| status.value()["redundancy"][name].clone()).collect();
        if found == expected { Ok(status.clone()) } else { Err(status.to_string()) }
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_lose_a_copy_with_each_node_that_falls_silent() {
    let mut cluster = Cluster::start(Options::nodes(3).disks(1));
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let whole = await_redundancy(&cluster, 3, Some([1, 1]), Some([2, 2]));
    let whole = whole.value();
    assert_eq!(whole["warnings"], json!([]));
    cluster.admin(0, &["status", "--check"]).success();
    let size = |node: usize, name: &str| whole["nodes"][node]["disk"][name].as_u64().expect("a size");
    let free = |node| size(node, "free_bytes") - size(node, "reserved_bytes");
    let least_free = free(0).min(free(1)).min(free(2));
    assert_eq!(whole["redundancy"]["usable_bytes"], least_free / 3 / 128 * 128, "they share a file system");

    cluster.node_mut(2).kill9();
    let degraded = await_redundancy(&cluster, 2, Some([0, 0]), Some([1, 1]));
    assert_eq!(degraded.value()["redundancy"]["incomplete_groups"], 128);
    assert_eq!(degraded.data("under_replicated"), Some(0), "it counts only nodes that are lost");
    let text = cluster.admin(0, &["status"]).success();
    let state_of = |node: usize| {
        let dir = cluster.node(node).disk_dir(1).display().to_string();
        text.lines().find(|line| line.contains(&dir)).and_then(|line| line.split_whitespace().nth(2))
    };
    assert_eq!([state_of(1), state_of(2)], [Some("sound"), Some("unknown")], "{text}");
    assert!(text.starts_with("copies    2 ") && text.contains("128 without all replicas"), "{text}");
    cluster.await_served(&bucket.name).await;

    cluster.node_mut(1).kill9();
    // Without a quorum nobody can confirm that the survivor has every write.
    await_redundancy(&cluster, 0, None, None);
    let checked = cluster.admin(0, &["status", "--check"]);
    assert!(checked.code == Some(6) && checked.stdout.contains("needs attention"), "{checked:?}");
    [1, 2].into_iter().for_each(|node| cluster.node_mut(node).start());
    await_redundancy(&cluster, 3, Some([1, 1]), Some([2, 2]));
}

#[test]
fn three_nodes_on_one_host_are_healthy_but_get_a_warning() {
    let cluster = Cluster::start(Options::nodes(3).env("ESKER_HOST", "crowded"));
    await_redundancy(&cluster, 3, Some([1, 0]), Some([2, 0]));
    let text = cluster.admin(1, &["status"]).success();
    for line in [
        "may fail  1 disk or 0 machines without stopping service",
        "2 disks or 0 machines without losing data",
        "health    ok",
        "warning   host crowded has a majority of the voters and of the replicas in 128 of 128 placement groups",
    ] {
        assert!(text.contains(line), "{line}\n{text}");
    }
}

#[test]
fn a_dead_leader_that_stored_no_data_is_reported_by_its_successor() {
    let mut cluster = Cluster::stopped(Options::nodes(3).args(&["--replicas", "1"])).expect("addresses");
    for index in 0..3 {
        if index < 2 {
            cluster.node_mut(index).set_env("ESKER_ROLES", "metadata,gateway");
        }
        cluster.node_mut(index).start();
    }
    cluster.await_healthy();
    // Storage nodes are pinged anyway, so the victim must be one of the others.
    while cluster.leader(0) == Ok(2) {
        cluster.node_mut(2).restart();
        cluster.await_healthy();
    }
    let leader = cluster.leader(0).expect("a leader");
    let silent = format!("({}) has not answered", cluster.node(leader).cluster_address());
    cluster.node_mut(leader).kill9();
    cluster.await_status(2, &silent, PATIENCE, |status| {
        let is_named = status.problems().iter().any(|problem| problem.contains(&silent));
        is_named.then_some(()).ok_or_else(|| status.to_string())
    });
}

#[test]
fn the_growth_from_before_a_restart_gives_a_forecast_a_warning_and_a_gauge() {
    const DAILY_BYTES: u64 = 1 << 50;
    let mut cluster = Cluster::machine(1);
    cluster.node_mut(0).stop();
    let sample = |day: u64| json!({"seconds": day * 86_400, "stored_bytes": day * DAILY_BYTES, "used_bytes": day * DAILY_BYTES});
    let history = json!({"unix_seconds": UNIX_EPOCH.elapsed().expect("a clock").as_secs(), "samples": [sample(0), sample(2)]});
    std::fs::write(cluster.node(0).disk(1).join("growth"), history.to_string()).expect("a directory");
    cluster.node_mut(0).start();
    cluster.await_status(0, "the forecast is a warning", PATIENCE, |_| {
        let checked = cluster.admin(0, &["status", "--check"]);
        let is_shown = checked
            .stdout
            .contains("forecast  full in less than a day, at the 1.0 PiB a day of the last 2 days");
        if is_shown && checked.code == Some(7) { Ok(()) } else { Err(format!("{checked:?}")) }
    });
    assert_eq!(e2e::http::metric(cluster.node(0), "esker_cluster_full_within_seconds"), 86_400);

    let console = cluster.node(0).console();
    let send = |request: Request| {
        let request =
            request.header("host", &console.to_string()).header("origin", &format!("http://{console}"));
        e2e::http::exchange(console, &request.bytes()).expect("the console answers")
    };
    let keys = format!("access-key={ACCESS_KEY}&secret-key={}", encode(SECRET_KEY));
    let session = send(Request::new("POST", "/ui/sign-in").body(keys)).expect_status(303);
    let cookie = session.header("set-cookie").and_then(|text| text.split(';').next()).expect("a cookie");
    let page = send(Request::new("GET", "/ui/cluster").header("cookie", cookie)).text();
    assert!(page.contains("Forecast: full in less than a day"), "{page}");
}
