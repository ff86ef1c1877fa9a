//! A server that has lost its data never becomes a second store unnoticed.

use super::objects::{assert_all_there, fill};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Node, Options, PATIENCE, Reach, SECRET};
use e2e::http::send;
use e2e::request::Request;
use e2e::server::scratch_dir;
use e2e::wait::eventually;

#[track_caller]
fn await_problem(cluster: &Cluster, index: usize, text: &str) {
    cluster.await_status(index, text, PATIENCE, |status| {
        let problems = status.problems().join("\n");
        if problems.contains(text) && !status.healthy() { Ok(()) } else { Err(problems) }
    });
}

#[track_caller]
fn assert_start_fails(node: &mut Node, args: &[&str], why: &str) {
    node.start_with(args);
    assert!(!node.await_exit(PATIENCE).success());
    node.await_line(why, PATIENCE);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_founded_while_the_cluster_was_down_is_reported_and_takes_no_writes_or_nodes() {
    let mut cluster = Cluster::grown(Options::nodes(3));
    cluster.await_settled(0);
    let [first, second] = [0, 1].map(|index| cluster.node(index).cluster_address());
    (0..3).for_each(|index| cluster.node_mut(index).kill9());
    cluster.node_mut(0).wipe();
    cluster.node_mut(0).start();
    cluster.await_ready();
    let stray = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&stray, 0..3).await;

    // Their --join names the second store, and they start all the same.
    (1..3).for_each(|index| cluster.node_mut(index).start());
    await_problem(&cluster, 1, &format!("a different store answers at {first}"));
    await_problem(&cluster, 0, "this separate store refuses requests");
    assert!(cluster.node(0).ready().is_err());
    let put = Request::new("PUT", &format!("/{}/late", stray.name)).body("x");
    send(cluster.node(0), put).expect_error(503, "ServiceUnavailable");
    let newcomer = cluster.add_with(&["--join", &first]);
    cluster.node(newcomer).await_line("this separate store refuses requests", PATIENCE);
    cluster.node_mut(newcomer).kill9();

    cluster.node_mut(0).kill9();
    assert_start_fails(cluster.node_mut(0), &["--join", &second], "Stores can't be merged");
    cluster.node_mut(0).set_reach(Reach::ByClients);
    cluster.node_mut(0).start();
    cluster.await_ready();
    assert_all_there(&cluster, 0, &stray, 0..3).await;

    // One node without a majority can invite nobody, but its calls still prevent a new store.
    (0..3).for_each(|index| cluster.node_mut(index).kill9());
    cluster.node_mut(1).start();
    await_problem(&cluster, 1, "waits for a majority");
    cluster.node_mut(0).wipe();
    cluster.node_mut(0).set_reach(Reach::ByOthers);
    cluster.node_mut(0).start();
    cluster.node(0).await_line("an invitation from cluster", PATIENCE);
    cluster.node_mut(2).start();
    cluster.await_ready();
    let [rejoined, other] = [0, 1].map(|index| cluster.status(index).expect("a status").cluster());
    assert_eq!(rejoined, other);
}

#[test]
fn a_server_with_a_state_directory_founds_no_second_store_until_the_record_is_deleted() {
    for disks in [0, 2] {
        let state = scratch_dir();
        let options = Options::nodes(0).env("ESKER_STATE_DIR", &state.path().to_string_lossy());
        let mut cluster = Cluster::stopped_alone(options.node_per_disk(disks));
        let node = cluster.node_mut(0);
        assert_start_fails(node, &["--forbid-new-store"], "forbid_new_store is set");
        let inside = node.disk(1).join("state");
        assert_start_fails(node, &["--state-dir", &inside.to_string_lossy()], "must be outside");
        for args in [&[][..], &["--forbid-new-store"]] {
            node.start_with(args);
            node.await_line("Ready", PATIENCE);
            node.kill9();
        }

        node.wipe();
        assert_start_fails(node, &[], "says that this server has a store");
        assert!(!node.data_dir().exists(), "nothing is written to a bare mount point");
        // With a cluster address it waits for other members, however long they are down.
        node.set_reach(Reach::ByOthers);
        node.start();
        node.await_line("waiting for the existing store", PATIENCE);

        std::fs::remove_file(state.path().join("store")).expect("the record exists");
        node.set_reach(Reach::ByClients);
        node.restart();
        node.await_ready(PATIENCE);
    }
}

#[test]
fn a_state_directory_that_can_not_be_written_is_reported_until_it_records_the_store() {
    let mut cluster = Cluster::stopped_alone(Options::nodes(0));
    let (node, scratch) = (cluster.node_mut(0), scratch_dir());
    node.start();
    node.await_ready(PATIENCE);
    // Permissions would not stop root.
    let state = scratch.path().join("state");
    std::fs::write(&state, "").expect("a file in the way");
    node.set_env("ESKER_STATE_DIR", &state.to_string_lossy());
    node.restart();
    node.await_ready(PATIENCE);
    let is_reported = || node.ready_text().expect("it serves").contains("state_dir is not writable");
    assert!(is_reported());

    std::fs::remove_file(&state).expect("it exists");
    node.await_line("state_dir now records the store", PATIENCE);
    assert!(state.join("store").exists() && !is_reported());
}

#[test]
fn an_emptied_first_node_founds_nothing_with_wrong_settings_and_yields_even_after_it_was_declared_lost() {
    let mut cluster = Cluster::grown(Options::nodes(3));
    let id = cluster.await_settled(0).cluster();
    let (address, secret) = (cluster.node(0).cluster_address(), cluster.secret().to_owned());
    let first = cluster.node_mut(0);
    first.kill9();
    first.wipe();
    for (secret, clock_offset) in [(&*secret, -3 * 86_400), ("a secret with a typo in it", 0)] {
        first.set_env(SECRET, secret);
        first.set_clock_offset(clock_offset);
        first.restart();
        first.await_line("waiting for refused calls to end", PATIENCE);
    }
    let lost = eventually("it is declared lost", PATIENCE, || {
        match cluster.admin(1, &["node", "replace", &address]) {
            done if done.code == Some(0) => Ok(()),
            refused => Err(refused.stderr),
        }
    });
    lost.unwrap_or_else(|why| panic!("{why}"));
    let first = cluster.node_mut(0);
    assert!(first.ready().is_err_and(|why| why.contains("refused calls")), "{}", first.logs());

    // A separate store can be founded out of reach, and callers without its secret don't stop it.
    for reach in [Reach::ByClients, Reach::ByOthers] {
        first.set_reach(reach);
        first.restart();
        first.await_ready(PATIENCE);
    }
    first.await_line("refused a connection", PATIENCE);
    send(&*first, Request::new("PUT", "/separate")).expect_status(200);
    first.set_env(SECRET, &secret);
    first.restart();
    await_problem(&cluster, 0, "this separate store refuses requests");
    send(cluster.node(0), Request::new("PUT", "/late")).expect_error(503, "ServiceUnavailable");

    let first = cluster.node_mut(0);
    first.kill9();
    first.wipe();
    first.start_with(&["--erasure", "4+2"]);
    cluster.await_ready();
    assert_eq!(cluster.status(0).expect("a status").cluster(), id);
}

#[test]
fn a_reachable_server_judges_its_code_only_after_it_has_listened_for_a_cluster() {
    for disks in [0, 2] {
        let mut cluster = Cluster::stopped_alone(Options::nodes(0).node_per_disk(disks));
        let node = cluster.node_mut(0);
        node.set_reach(Reach::ByOthers);
        node.start_with(&["--erasure", "4+2"]);
        node.await_line("in case a cluster expects a member", PATIENCE);
        node.await_line("each --disk is a node", PATIENCE);
    }
}

#[test]
fn a_store_at_the_address_of_a_gateway_is_reported_and_takes_no_writes() {
    let mut cluster = Cluster::grown(Options::nodes(1));
    let gateway = cluster.add_with(&["--join", &cluster.node(0).cluster_address(), "--roles", "gateway"]);
    cluster.await_ready();
    let node = cluster.node_mut(gateway);
    node.kill9();
    node.wipe();
    node.set_belongs(&[]);
    node.set_reach(Reach::ByClients);
    node.start();
    node.await_ready(PATIENCE);
    node.set_reach(Reach::ByOthers);
    node.restart();
    await_problem(&cluster, 0, "a different store answers at");
    await_problem(&cluster, gateway, "this separate store refuses requests");
}
