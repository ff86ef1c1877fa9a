//! A node that finds a table of its index corrupt while it runs rebuilds the index, and serves from other nodes meanwhile.

use e2e::cluster::{Cluster, PATIENCE};
use e2e::http::send;
use e2e::index_files::{corrupt_table, rotate_journal};
use e2e::payload;
use e2e::program::run;
use e2e::request::Request;
use e2e::undo::send_all;
use std::path::PathBuf;

const OBJECTS: usize = 100;
const WHOLE: &str = "the index is whole again";

fn body(number: usize) -> Vec<u8> {
    payload::bytes(number as u64, if number.is_multiple_of(2) { 16_000 } else { 20_000 })
}

fn assert_all_read(cluster: &Cluster, index: usize) {
    for number in 0..OBJECTS {
        let response = send(cluster.node(index), Request::new("GET", &format!("/photos/{number}")));
        assert!(response.expect_status(200).body == body(number), "object {number}");
    }
}

/// Writes objects, stops node 0 and corrupts the table that holds one of them. Returns its data directory.
fn fill_and_corrupt(cluster: &mut Cluster) -> PathBuf {
    send(cluster.node(0), Request::new("PUT", "/photos")).expect_status(200);
    send_all(cluster.node(0), OBJECTS, |number| {
        Request::new("PUT", &format!("/photos/{number}")).body(body(number))
    });
    assert!(cluster.node_mut(0).stop().success());
    let data = cluster.node(0).data_dir().to_owned();
    let await_flush = rotate_journal(&data);
    cluster.node_mut(0).start();
    await_flush();
    assert!(cluster.node_mut(0).stop().success());
    corrupt_table(&data, &body(8)[..32]);
    data
}

#[test]
fn a_node_of_three_rebuilds_a_corrupt_table_by_itself_and_answers_meanwhile() {
    let mut cluster = Cluster::of(3);
    let gateway = cluster.add_with(&["--join", &cluster.node(0).cluster_address(), "--roles", "gateway"]);
    cluster.await_healthy();
    let data = fill_and_corrupt(&mut cluster);
    let refusal = run(&mut cluster.node(0).command(&["recover", "--accept-data-loss"])).failure();
    assert!(refusal.contains("this node is part of a cluster"), "{refusal}");

    // A rebuild first waits a while for all known nodes, which leaves time to look at it.
    cluster.node_mut(gateway).kill9();
    cluster.node_mut(0).start();
    cluster.node(0).await_line("answering clients from other nodes", PATIENCE);
    let meanwhile = Request::new("PUT", "/photos/meanwhile").body(body(1));
    send(cluster.node(0), meanwhile).expect_status(200);
    assert!(send(cluster.node(0), Request::new("GET", "/photos/8")).body == body(8));
    assert!(!cluster.node(0).logs().contains(WHOLE), "the rebuild was over too soon to show anything");
    cluster.node_mut(gateway).start();
    cluster.node(0).await_line(WHOLE, PATIENCE);
    cluster.await_healthy();

    cluster.node_mut(1).kill9();
    tokio::runtime::Runtime::new().expect("a runtime").block_on(cluster.await_served_by(0, "photos"));
    assert_all_read(&cluster, 0);
    assert!(send(cluster.node(0), Request::new("GET", "/photos/meanwhile")).body == body(1));
    assert!(!data.join("kv/corrupt").exists() && !data.join("kv.damaged").exists());
}

#[test]
fn one_of_two_voters_rebuilds_a_corrupt_table_from_the_other() {
    let mut cluster = Cluster::of(2);
    assert_eq!(cluster.status(0).expect("a status").voters(0).len(), 2);
    fill_and_corrupt(&mut cluster);
    cluster.node_mut(0).start();
    cluster.node(0).await_line(WHOLE, PATIENCE);
    cluster.await_healthy();
    assert_all_read(&cluster, 0);
}
