//! Nodes that are added, drained and removed under load.

use e2e::cluster::{Options, PATIENCE};
use e2e::load::KeyRing;
use e2e::trial::Trial;
use serde_json::Value;

#[test]
fn a_fourth_node_takes_its_share_under_load_and_gives_it_back_when_it_is_drained() {
    let mut trial = Trial::start_coded(
        "three nodes at 2+1, a fourth comes and goes",
        Options::nodes(3),
        KeyRing::Present,
        "2+1",
    );
    trial.await_writes(100);
    let fourth = trial.cluster.add();
    let address = trial.cluster.node(fourth).cluster_address();
    let share = trial.cluster.await_status(0, "the fourth has its share", PATIENCE, |status| {
        let node = status.active(&address).ok_or("it has not joined")?;
        match (status.data("moving"), status.data("to_move"), node.placement_groups) {
            (Some(0), Some(0), groups @ 80..) => Ok(groups),
            waiting => Err(format!("moving, to move, its groups: {waiting:?}")),
        }
    });
    assert!(share <= 112, "a quarter of 3 * 128 replicas, about: {share}");
    trial.use_gateway(fourth);
    trial.await_whole();
    trial.calm(20);
    let shards = |status: &Value| {
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.find(|node| node["address"] == address).and_then(|node| node["shards"].as_u64()).unwrap_or(0)
    };
    trial.cluster.await_erasure(0, "the fourth has shards", |status| shards(status) > 5);
    trial.cluster.admin(0, &["node", "drain", &address]).success();
    let moved =
        trial.cluster.await_erasure(0, "the fourth's shards have moved", |status| shards(status) == 0);
    // Its old shards stay for the grace period: at most one of each stripe, whereas it had more replicas than that.
    let stripes = moved["codes"][0]["stripes"].as_u64().expect("a number");
    trial.cluster.await_status(0, "the fourth has no replicas", PATIENCE, |status| {
        let node = status.nodes().into_iter().find(|node| node.address == address);
        let node = node.ok_or("it is unknown")?;
        match (status.data("moving"), node.placement_groups, node.blobs) {
            (Some(0), 0, Some(blobs)) if blobs <= stripes => Ok(()),
            waiting => Err(format!("moving, its groups, its blobs: {waiting:?}; {stripes} stripes")),
        }
    });
    trial.calm(20);
    // A write that was under way may have given it another shard, which would have the removal refused (erasure 38).
    trial.cluster.await_erasure(0, "late shards have moved", |status| shards(status) == 0);
    trial.expect_down(fourth);
    trial.cluster.admin(0, &["node", "remove", &address]).success();
    trial.cluster.node_mut(fourth).await_exit(PATIENCE);
    trial.calm(20);
    trial.note(&format!("a fourth node got {share} of 128 placement groups, was drained and removed"));
    trial.finish();
}

// scale 16
#[test]
fn placement_groups_split_under_load_when_a_second_machine_brings_the_eighth_disk() {
    let mut trial =
        Trial::start("four disks, and four more", Options::nodes(1).node_per_disk(4).erasure("off"));
    trial.await_writes(100);
    let second = trial.cluster.add();
    trial.cluster.await_status(0, "the groups have split", PATIENCE * 2, |status| {
        match status.data("placement_groups") {
            Some(256) => Ok(()),
            groups => Err(format!("{groups:?} groups")),
        }
    });
    trial.use_gateway(second);
    // Usually while groups still move.
    trial.kill(second);
    trial.revive(second);
    trial.cluster.await_status(0, "every disk has its share", PATIENCE * 4, |status| {
        let shares: Vec<u64> = status.nodes().iter().map(|node| node.placement_groups).collect();
        match (status.data("moving"), status.data("to_move")) {
            (Some(0), Some(0)) if shares == [96; 8] => Ok(()),
            waiting => Err(format!("moving, to move: {waiting:?}; {shares:?}")),
        }
    });
    trial.await_whole();
    trial.calm(20);
    trial.note("128 placement groups split into 256, and the new machine was killed and came back");
    trial.finish();
}
