//! A voter that was restored from a machine's backup, and elects a leader while the only node with the last writes is down.

use super::objects::{assert_all_there, fill};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::program::run;
use e2e::server::scratch_dir;
use std::process::Command;

fn term(cluster: &Cluster, index: usize) -> u64 {
    cluster.status(index).expect("a status").value()["groups"][0]["term"].as_u64().expect("a term")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_node_with_the_forgotten_writes_stops_and_they_can_be_salvaged() {
    let mut cluster = Cluster::of(3);
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    cluster.await_served(&bucket.name).await;
    (1..3).for_each(|index| cluster.node_mut(index).kill9());
    let image = cluster.node(1).data_dir().with_extension("image");
    run(Command::new("cp").arg("-a").arg(cluster.node(1).data_dir()).arg(&image)).success();
    cluster.node_mut(1).start();
    cluster.await_served(&bucket.name).await;
    fill(&bucket, 0..10).await;
    let forgotten_term = term(&cluster, 0);
    (0..2).for_each(|index| cluster.node_mut(index).kill9());

    cluster.node_mut(1).wipe();
    std::fs::rename(image, cluster.node(1).data_dir()).expect("it is ours");
    (1..3).for_each(|index| cluster.node_mut(index).start());
    cluster.await_served(&bucket.name).await;
    // Terms decide which history goes on, so the forgetful pair holds elections until it is ahead.
    while term(&cluster, 1) <= forgotten_term {
        let leader = cluster.leader(1).expect("the pair has a leader");
        cluster.node_mut(leader).stop();
        cluster.node_mut(leader).start();
        cluster.await_served(&bucket.name).await;
    }
    cluster.node_mut(0).start();
    assert!(!cluster.node_mut(0).await_exit(PATIENCE).success());
    cluster.node(0).await_line("acknowledged writes that the cluster's leader lacks", PATIENCE);
    let restart = run(&mut cluster.node(0).command(&["server"])).failure();
    assert!(restart.contains("diverged says"), "{restart}");
    cluster.await_served(&bucket.name).await;

    let (repository, key) = (scratch_dir(), cluster.node(0).data_dir().join("identity.key"));
    let advice = run(cluster.node(0).command(&["salvage"]).arg(repository.path())).success();
    assert!(advice.contains("leave the other nodes running"), "{advice}");
    let mut spare = Cluster::stopped_alone(Options::nodes(0));
    let mut restore = spare.node(0).command(&["restore", "--accept-data-loss"]);
    run(restore.arg(repository.path()).arg("--identity-key").arg(key)).success();
    spare.node_mut(0).start();
    spare.await_ready();
    assert_all_there(&spare, 0, &bucket, 0..10).await;
}
