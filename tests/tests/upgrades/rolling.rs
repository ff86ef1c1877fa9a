//! A cluster of released nodes becomes one of today's, and back, while clients write and read.

use e2e::applications::Applications;
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::program::run;
use e2e::released::{RELEASES, Release};
use e2e::report::by_length;
use e2e::server::{binary, clean_environment};
use e2e::trial::{Trial, make_bucket};
use esker_types::FormatLevel;
use std::path::Path;
use std::process::Command;

const BUCKET: &str = "applications";
const APPLICATIONS: u64 = 3;

/// Restarts nodes in turn with another binary, each once an operator's check says that it may be.
#[track_caller]
fn change_over(trial: &mut Trial, nodes: &[usize], binary: &Path) {
    for index in nodes {
        trial.cluster.admin(*index, &["upgrade", "check", "--wait"]).success();
        trial.expect_down(*index);
        let node = trial.cluster.node_mut(*index);
        assert!(node.stop().success(), "{}", node.logs());
        node.set_binary(binary);
        node.start();
        trial.await_whole();
    }
}

/// Either release's `admin status` understands the nodes of the other one.
#[track_caller]
fn check_status(cluster: &Cluster, program: &Path) {
    let mut command = Command::new(program);
    clean_environment(&mut command);
    command.args(["admin", "status", "--endpoint", &cluster.node(0).cluster_address()]);
    let text = run(command.env("ESKER_CLUSTER_SECRET", cluster.secret())).success();
    assert!(cluster.nodes().iter().all(|node| text.contains(&node.cluster_address())), "{text}");
}

/// After the end of an upgrade the released binary opens no data directory, and nobody listens to it any more.
#[track_caller]
fn check_shut(cluster: &mut Cluster, released: &Path) {
    cluster.node_mut(0).stop();
    cluster.node_mut(0).set_binary(released);
    cluster.node_mut(0).start();
    assert!(!cluster.node_mut(0).await_exit(PATIENCE).success());
    // It is too old for it, or knows levels up to another one.
    cluster.node(0).await_line("this build ", PATIENCE);

    let seeds = cluster.node(1).cluster_address();
    let stranger = cluster.add_with(&["--join", &seeds]);
    cluster.node_mut(stranger).kill9();
    cluster.node_mut(stranger).wipe();
    cluster.node_mut(stranger).set_binary(released);
    cluster.node_mut(stranger).start();
    cluster.node(stranger).await_line("start the release that the other nodes run", PATIENCE);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_upgraded_and_rolled_back_and_upgraded_again_and_nobody_notices() {
    for release in RELEASES.into_iter().skip(by_length(RELEASES.len() - 1, 0)) {
        if let Some(binary) = release.binary() {
            upgrade_cluster(release, &binary).await;
        }
    }
}

async fn upgrade_cluster(release: Release, released: &Path) {
    let name = format!("rolling upgrades from {}", release.commit);
    let mut trial = Trial::start(&name, Options::nodes(3).binary(released));
    make_bucket(trial.cluster.node(0).s3(), BUCKET);
    let applications = Applications::start(APPLICATIONS, trial.cluster.nodes(), BUCKET).await;
    let raises_level = release.level < FormatLevel::NEWEST;
    check_status(&trial.cluster, &binary());
    change_over(&mut trial, &[0, 1], &binary());
    if raises_level {
        let refused = trial.cluster.admin(0, &["upgrade", "finish"]).failure();
        let old = format!("({}) runs an older release", trial.cluster.node(2).cluster_address());
        assert!(refused.contains(&old), "{refused}");
    }
    change_over(&mut trial, &[2], &binary());
    check_status(&trial.cluster, released);
    change_over(&mut trial, &[2, 1, 0], released);
    change_over(&mut trial, &[0, 1, 2], &binary());
    trial.cluster.admin(1, &["upgrade", "finish"]).success();
    trial.calm(20);
    let objects = applications.finish().await.unwrap_or_else(|failure| panic!("a user sees: {failure}"));
    assert!(objects > 100, "only {objects} objects in all that time");
    let mut finished = trial.finish();
    if raises_level {
        check_shut(&mut finished.cluster, released);
    }
}
