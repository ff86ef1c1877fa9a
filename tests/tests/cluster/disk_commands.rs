//! What operators see of servers with `--disk`, and `esker admin disk`.

use super::objects::{assert_all_there, fill};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::http;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;

/// Awaits that the first server's status has a problem with all of these words.
#[track_caller]
fn await_problem(cluster: &Cluster, words: &[&str]) {
    cluster.await_status(0, "the problem is reported", PATIENCE, |status| {
        let problems = status.problems();
        let is_there = problems.iter().any(|problem| words.iter().all(|word| problem.contains(word)));
        if is_there { Ok(()) } else { Err(format!("{problems:?}")) }
    });
}

/// Repeats a command through a server until it succeeds with the expected output.
#[track_caller]
fn await_output(cluster: &Cluster, server: usize, args: &[&str], is_expected: impl Fn(&str) -> bool) {
    cluster.await_status(server, &args.join(" "), PATIENCE, |_| {
        let done = cluster.admin(server, args);
        if done.code == Some(0) && is_expected(&done.stdout) {
            Ok(())
        } else {
            Err(done.stdout + &done.stderr)
        }
    });
}

#[track_caller]
fn assert_refused(cluster: &Cluster, args: &[&str], because: &str) {
    let done = cluster.admin(0, args);
    assert!(
        done.code == Some(1) && done.stderr.contains(because),
        "{args:?}: {:?} {}",
        done.code,
        done.stderr
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn three_disks_wait_for_the_operator_who_brings_back_even_a_lost_majority() {
    let cluster = Cluster::machine(3);
    let (server, bucket) = (cluster.node(0), Bucket::create(cluster.node(0), State::Unversioned).await);
    fill(&bucket, 0..10).await;
    let [first, second] = [1, 2].map(|disk| server.disk_address(disk));
    await_output(&cluster, 0, &["status"], |status| {
        status.contains("may fail  1 disk or 0 machines") && !status.contains("warning")
    });
    assert_refused(&cluster, &["disk", "replace", &first], "is running");
    assert_refused(&cluster, &["disk", "replace", "/mnt/none"], "is not a --disk");
    assert_refused(&cluster, &["disk", "drain", &first], "nowhere to go");
    let check = cluster.admin(0, &["upgrade", "check", "--wait", "--timeout", "60s"]).success();
    assert!(check.contains("interrupts the service"), "{check}");

    let first_disk = server.unmount(1);
    await_problem(&cluster, &[&first, "unmounted", "No other disk can take over", "admin disk replace"]);
    cluster.await_status(0, "the metrics show the failure", PATIENCE, |_| {
        let metrics = http::metrics(server);
        let of_first: Vec<&str> = metrics.lines().filter(|line| line.contains(&first)).collect();
        let is_shown = of_first == [format!("esker_storage_disk_in_use{{disk=\"{first}\"}} 0")]
            && metrics.contains(&format!("esker_metadata_voters{{group=\"0\",disk=\"{second}\"}} 3"))
            && http::metric(server, "esker_cluster_placement_groups_under_replicated") > 0
            && metrics.contains("esker_storage_disks{state=\"failed\"} 1");
        if is_shown { Ok(()) } else { Err(metrics) }
    });

    server.unmount(2);
    await_problem(&cluster, &[&second, "failed"]);
    assert_refused(&cluster, &["disk", "replace", &second], "is empty");
    fs::rename(first_disk, server.disk(1)).expect("the disk comes back");
    cluster.admin(0, &["disk", "replace", &first]).success();
    await_output(&cluster, 0, &["disk", "replace", &second, "--json"], |_| true);
    cluster.await_healthy();
    assert_all_there(&cluster, 0, &bucket, 0..10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_servers_spread_their_votes_and_any_of_them_replaces_drains_and_removes_the_disks_of_another() {
    let cluster = Cluster::start(Options::nodes(3).node_per_disk(2));
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..10).await;
    cluster.await_status(0, "a machine may fail", PATIENCE, |status| {
        let (voters, margin) = (status.voters(0), &status.value()["redundancy"]["without_outage"]);
        let voting = status.nodes().into_iter().filter(|node| voters.contains(&node.id));
        let servers: BTreeSet<_> =
            voting.map(|node| node.address.split('/').next().map(str::to_owned)).collect();
        if (voters.len(), servers.len()) == (5, 3) && margin["hosts"] == 1 {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });

    let other = cluster.node(2);
    let (address, path) = (other.disk_address(1), other.disk(1).display().to_string());
    let aside = other.unmount(1);
    await_problem(&cluster, &[&address, "unmounted"]);
    // The disk may have been the leader.
    await_output(&cluster, 0, &["disk", "drain", &path], |_| true);
    await_problem(&cluster, &[&address, "keeps no data on it"]);
    fs::rename(aside, other.disk(1)).expect("the disk comes back");
    cluster.admin(0, &["disk", "replace", &path]).success();
    await_output(&cluster, 1, &["disk", "list"], |list| {
        list.lines().any(|line| line.contains(&address) && line.contains("draining"))
    });

    await_output(&cluster, 0, &["node", "remove", &address], |_| true);
    cluster.await_status(0, "its server stops it", PATIENCE, |status| {
        let list: Value =
            serde_json::from_str(&cluster.admin(0, &["disk", "list", "--json"]).success()).expect("JSON");
        let mut disks = list["disks"].as_array().into_iter().flatten();
        let is_removed = disks.any(|disk| disk["address"] == *address && disk["state"] == "removed");
        if is_removed && status.healthy() { Ok(()) } else { Err(format!("{list:#} {:?}", status.problems())) }
    });
    // The command does not wait for a node that is slow to start and to learn that it was removed.
    cluster.await_status(0, "its old data is refused", PATIENCE, |_| {
        let done = cluster.admin(0, &["disk", "replace", &path]);
        if done.code == Some(1) && done.stderr.contains("given up") {
            Ok(())
        } else {
            Err(done.stdout + &done.stderr)
        }
    });
    assert_all_there(&cluster, 2, &bucket, 0..10).await;
}

#[test]
fn without_a_quorum_no_failed_disk_is_said_to_be_free_of_shards() {
    let cluster = Cluster::machine(4);
    for disk in 2..=4 {
        cluster.node(0).unmount(disk);
    }
    await_output(&cluster, 0, &["disk", "list"], |list| {
        let column: Vec<&str> = list.lines().filter_map(|line| line.split_whitespace().nth(5)).collect();
        column.starts_with(&["SHARDS"]) && column.contains(&"unknown")
    });
}

#[test]
fn a_failed_disk_holds_an_upgrade_back_only_until_it_is_given_up() {
    let cluster = Cluster::machine(4);
    let address = cluster.node(0).disk_address(4);
    cluster.node(0).unmount(4);
    await_problem(&cluster, &[&address, "keeps no data on it"]);
    assert_refused(&cluster, &["upgrade", "check"], &address);

    await_output(&cluster, 0, &["node", "replace", &address], |_| true);
    let check = cluster.admin(0, &["upgrade", "check", "--wait", "--timeout", "60s", "--json"]).success();
    assert_eq!(serde_json::from_str::<Value>(&check).expect("JSON")["interrupts_service"], true);
    await_output(&cluster, 0, &["status"], |status| status.contains("no longer part of the cluster"));
}
