//! `esker server --apply` on several nodes, and when the one that applies is killed or frozen.

use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::http::send;
use e2e::program::{esker_aws, run};
use e2e::request::Request;
use e2e::server::{esker, scratch_dir};
use e2e::wait::eventually;
use std::path::Path;

const APPLYING: &str = "applying the file";
const USERS: usize = 60;

/// Writes a file with one bucket and so many users, and returns its path.
fn declare(dir: &Path, bucket: &str, users: usize) -> String {
    let user =
        |number| format!("[users.user-{number:02}]\nkeys.key-{number}.secret = {{ file = 'secret' }}\n");
    let (path, users) = (dir.join(format!("{bucket}.toml")), (0..users).map(user).collect::<String>());
    std::fs::write(dir.join("secret"), "the secret of all keys").expect("the directory is ours");
    std::fs::write(&path, format!("[buckets.{bucket}]\n{users}")).expect("the directory is ours");
    path.display().to_string()
}

fn users(node: &Node) -> Vec<String> {
    let listed = esker_aws(node, &["user", "list"]).stdout;
    listed.split_whitespace().filter(|word| word.starts_with("user-")).map(str::to_owned).collect()
}

fn buckets(node: &Node) -> Vec<String> {
    send(node, Request::new("GET", "/")).expect_status(200).elements("Name")
}

fn restart_with(node: &mut Node, file: &str) {
    node.set_env("ESKER_APPLY", file);
    node.stop();
    node.start();
    node.await_ready(PATIENCE);
}

/// Starts a node that would need minutes for its file, and removes the first user that it creates.
fn revoke_midway(node: &mut Node, file: &str) -> String {
    node.start_with(&["--apply", file, "--key-rate-limit", "4"]);
    node.await_line(APPLYING, PATIENCE);
    let first = eventually("a user is created and removed", PATIENCE, || {
        let first = users(node).into_iter().next().ok_or("there is none")?;
        let removed = esker_aws(&*node, &["user", "remove", &first, "--yes"]);
        if removed.code == Some(0) { Ok(first) } else { Err(removed.stderr) }
    });
    assert!(node.ready().is_err_and(|why| why.contains("setting up")), "{}", node.logs());
    assert!(!node.lines().contains(&"Ready".to_owned()));
    first.unwrap_or_else(|why| panic!("{why}"))
}

#[track_caller]
fn assert_all_but(revoked: &str, node: &Node) {
    node.await_ready(PATIENCE * 3);
    let all = (0..USERS).map(|number| format!("user-{number:02}"));
    assert_eq!(users(node), Vec::from_iter(all.filter(|user| user != revoked)));
}

#[test]
fn three_nodes_apply_a_file_once_and_an_older_file_does_not_undo_a_newer() {
    let home = scratch_dir();
    let (old, new) = (declare(home.path(), "old", 5), declare(home.path(), "new", 5));
    let options = Options::nodes(3).env("ESKER_APPLY", &old).env("ESKER_BUCKET", "plain");
    let mut cluster = Cluster::launch(options).unwrap();
    std::thread::scope(|scope| {
        for node in cluster.nodes() {
            scope.spawn(move || {
                node.await_ready(PATIENCE);
                assert_eq!(buckets(node), ["old", "plain"]);
                assert_eq!(users(node).len(), 5);
            });
        }
    });
    assert_eq!(cluster.nodes().iter().filter(|node| node.logs().contains(APPLYING)).count(), 1);

    esker_aws(cluster.node(0), &["user", "remove", "user-00", "--yes"]).success();
    send(cluster.node(0), Request::new("DELETE", "/old")).expect_status(204);
    restart_with(cluster.node_mut(2), &new);
    restart_with(cluster.node_mut(1), &old);
    cluster.node(1).await_line("another node has started with a newer one", PATIENCE);
    assert_eq!(buckets(cluster.node(1)), ["new", "plain"]);
    assert_eq!(users(cluster.node(1)).len(), 4);

    // A new node of this store outlives a file that is refused.
    let (refused, member) = (declare(home.path(), "refused", 6), cluster.node(0).cluster_address());
    std::fs::remove_file(home.path().join("secret")).unwrap();
    let added = cluster.add_with_env(&["--join", &member], &[("ESKER_APPLY", &refused)]);
    cluster.node(added).await_line("setting up failed and is retried", PATIENCE);
}

#[test]
fn a_remark_follows_the_store_while_another_file_is_unfinished() {
    let (home, mut cluster) = (scratch_dir(), Cluster::of(3));
    let (file, failing) = (declare(home.path(), "photos", 1), declare(home.path(), "failing", 0));
    // No node has a key ring.
    std::fs::write(&failing, "[buckets.failing]\nencryption = { algorithm = 'AES256' }\n").unwrap();
    let (apply, remove) = (["apply", &file, "--yes"], ["user", "remove", "user-00", "--yes"]);
    esker_aws(cluster.node(0), &apply).success();
    esker_aws(cluster.node(0), &remove).success();
    restart_with(cluster.node_mut(0), &file);
    cluster.node_mut(1).stop();
    cluster.node_mut(1).start_with(&["--apply", &failing]);
    cluster.node(1).await_line("setting up failed and is retried", PATIENCE);
    for (command, has_remark) in [(&apply[..], false), (&remove, true)] {
        esker_aws(cluster.node(0), command).success();
        let is_true = || {
            let told = run(esker().args(["health", "--address", &cluster.node(0).console().to_string()]));
            let is_expected = told.code == Some(0) && told.stdout.contains("partly applied") == has_remark;
            is_expected.then_some(()).ok_or(told.stdout)
        };
        assert_eq!(eventually("health follows the store", PATIENCE, is_true), Ok(()));
    }
}

#[test]
fn a_refused_file_leaves_the_store_running_and_going_back_changes_nothing() {
    let (home, mut cluster) = (scratch_dir(), Cluster::stopped_alone(Options::nodes(0)));
    let (old, new, node) =
        (declare(home.path(), "old", 1), declare(home.path(), "new", 2), cluster.node_mut(0));
    node.start_with(&["--apply", &old]);
    node.await_ready(PATIENCE);
    node.stop();
    std::fs::remove_file(home.path().join("secret")).unwrap();
    node.start_with(&["--apply", &new]);
    node.await_line("new.toml:5: ", PATIENCE);
    assert!(node.ready().is_err());
    send(&*node, Request::new("DELETE", "/old")).expect_status(204);
    restart_with(node, &old);
    assert_eq!(buckets(node), [""; 0]);
}

#[test]
fn a_lone_node_that_is_killed_midway_continues_and_revives_nobody() {
    let (home, mut cluster) = (scratch_dir(), Cluster::stopped_alone(Options::nodes(0)));
    let (file, node) = (declare(home.path(), "photos", USERS), cluster.node_mut(0));
    let revoked = revoke_midway(node, &file);
    node.kill9();
    node.start_with(&["--apply", &file]);
    assert_all_but(&revoked, node);
}

#[test]
#[ignore = "only with --long: a_lone_node_that_is_killed_midway_continues_and_revives_nobody has a kill"]
fn a_new_node_takes_over_from_a_frozen_one_which_then_revives_nobody() {
    let (home, mut cluster) = (scratch_dir(), Cluster::of(3));
    let file = declare(home.path(), "photos", USERS);
    cluster.node_mut(2).stop();
    let revoked = revoke_midway(cluster.node_mut(2), &file);
    cluster.node(2).pause();
    let member = cluster.node(0).cluster_address();
    let new = cluster.add_with_env(&["--join", &member], &[("ESKER_APPLY", &file)]);
    assert_all_but(&revoked, cluster.node(new));

    // The frozen node's plan still has most of them.
    for user in users(cluster.node(new)) {
        esker_aws(cluster.node(new), &["user", "remove", &user, "--yes"]).success();
    }
    cluster.node(2).resume();
    cluster.node(2).await_ready(PATIENCE);
    assert!(!esker_aws(cluster.node(2), &["user", "list"]).success().contains("user-"));
}

#[test]
#[ignore = "only with --long: three_nodes_apply_a_file_once_and_an_older_file_does_not_undo_a_newer forms a cluster"]
fn a_machine_with_three_disks_is_ready_with_its_file() {
    let home = scratch_dir();
    let options = Options::nodes(0).node_per_disk(3).env("ESKER_APPLY", &declare(home.path(), "photos", 1));
    let mut cluster = Cluster::stopped_alone(options);
    cluster.node_mut(0).start();
    cluster.await_ready();
    assert_eq!(users(cluster.node(0)), ["user-00"]);
}
