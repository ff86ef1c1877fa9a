//! The end of an upgrade: what it waits for, and that the way back is open before it and shut after it.

use crate::data::options;
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options as Nodes, PATIENCE};
use e2e::payload;
use e2e::program::run;
use e2e::released::{self, RELEASES, Release};
use e2e::report::by_length;
use e2e::server::{Options, Server, binary};
use e2e::wait::eventually;
use esker_types::FormatLevel;
use std::path::Path;

/// What released binaries say of a data directory that a later one has marked: this build is too old for it, or knows levels
/// up to another one.
const TOO_OLD: &str = "this build ";

/// Whether releases that don't know the newest format level refuse a data directory.
fn is_marked(data_dir: &Path) -> bool {
    let marker = std::fs::read_to_string(data_dir.join("esker.marker")).expect("every node has a marker");
    marker.contains(&format!("\nlevel {}\n", FormatLevel::NEWEST))
}

#[test]
fn a_node_alone_ends_an_upgrade_when_it_starts_unless_that_is_held() {
    released::older().for_each(upgrade_alone);
}

fn upgrade_alone(release: Release) {
    let is_first_or_latest =
        [RELEASES[0].commit, RELEASES[RELEASES.len() - 1].commit].contains(&release.commit);
    let released = if by_length(is_first_or_latest, true) { release.binary() } else { None };
    let data = release.data();
    let run = |options: Options| {
        let mut server = Server::start_on(&data, options)?;
        assert!(server.sigterm_and_wait().success(), "{}", server.logs());
        Ok::<String, String>(server.logs())
    };
    let old = || released.as_ref().map(|binary| run(options(release).binary(binary)));

    let held = run(options(release).args(&["--hold-upgrade"])).expect("it opens the directory");
    assert!(held.contains("the upgrade is held") && !is_marked(data.path()), "{held}");
    if let Some(old) = old() {
        old.expect("the way back is open");
    }
    let finished = run(options(release)).expect("it opens the directory");
    assert!(finished.contains("the upgrade is finished") && is_marked(data.path()), "{finished}");
    if let Some(old) = old() {
        let refused = old.expect_err("the way back is shut");
        assert!(refused.contains(TOO_OLD), "{refused}");
    }
    let again = run(options(release)).expect("it opens the directory");
    assert!(!again.contains("the upgrade is"), "it says so once: {again}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_several_disks_can_go_back_while_its_upgrade_is_held() {
    let Some(old) = Release::numbered("0.5.0").binary() else { return };
    let mut cluster = Cluster::stopped_alone(Nodes::nodes(0).node_per_disk(4).binary(&old));
    cluster.node_mut(0).start();
    cluster.await_healthy();
    let (new, bucket) = (binary(), Bucket::create(cluster.node(0), State::Enabled).await);
    let marked = |cluster: &Cluster| (1..=4).filter(|disk| is_marked(&cluster.node(0).disk(*disk))).count();
    let mut versions = Vec::new();
    for (next, args) in [(&new, &["--hold-upgrade"][..]), (&old, &[]), (&new, &[])] {
        for size in [1_000, 40_000, 600_000] {
            let body = payload::bytes(versions.len() as u64, size);
            versions.push((bucket.put_id("key", &body).await, body));
        }
        assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
        assert_eq!(marked(&cluster), 0);
        cluster.node_mut(0).set_binary(next);
        cluster.node_mut(0).start_with(args);
        cluster.await_healthy();
        for (id, body) in &versions {
            assert!(bucket.get_version("key", id).await.as_ref() == Some(body), "version {id}");
        }
    }
    let finished = || if marked(&cluster) == 4 { Ok(()) } else { Err(cluster.node(0).logs()) };
    eventually("all disks are marked", PATIENCE, finished).unwrap_or_else(|why| panic!("{why}"));
    cluster.node_mut(0).kill9();
    cluster.node_mut(0).set_binary(&old);
    let refused = run(&mut cluster.node(0).command(&["server"])).failure();
    assert!(refused.contains(TOO_OLD), "{refused}");
}

#[test]
fn a_cluster_ends_its_upgrade_once_every_node_answers() {
    let mut cluster = Cluster::start(Nodes::nodes(3).args(&["--hold-upgrade"]));
    cluster.node_mut(2).kill9();
    let refused = cluster.admin(0, &["upgrade", "finish"]).failure();
    let down = format!("({}) does not answer", cluster.node(2).cluster_address());
    assert!(refused.contains(&down), "{refused}");
    assert!(
        cluster.admin(0, &["upgrade", "check"]).failure().contains(&down),
        "no other may be restarted now"
    );
    cluster.node_mut(2).start();
    cluster.admin(0, &["upgrade", "check", "--wait"]).success();
    assert!(cluster.nodes().iter().all(|node| !is_marked(node.data_dir())), "nothing has changed so far");

    cluster.admin(1, &["upgrade", "finish"]).success();
    assert!(cluster.nodes().iter().all(|node| is_marked(node.data_dir())));
    let status = cluster.admin(2, &["upgrade", "status"]).success();
    assert!(status.contains("the upgrade is finished"), "{status}");
    cluster.admin(0, &["upgrade", "finish"]).success();
}
