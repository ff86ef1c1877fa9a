//! Data that is lost for good: how it is reported, and what changes once the operator accepts the loss.

use super::objects::{assert_all_there, fill};
use aws_sdk_s3::primitives::{AggregatedBytes, DateTime};
use aws_sdk_s3::types::{ObjectLockRetention, ObjectLockRetentionMode};
use e2e::bucket::{Bucket, State, unique_name};
use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::http::metric;
use e2e::payload;
use e2e::program::{Finished, esker_aws, run};
use e2e::sdk::{self, assert_fails};
use e2e::server::scratch_dir;
use e2e::wait::eventually;
use serde_json::Value;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const UNREADABLE: &str = "esker_cluster_unreadable_blobs_total";

fn text(path: &Path) -> &str {
    path.to_str().expect("a plain path")
}

fn through(node: &Node, bucket: &Bucket) -> Bucket {
    Bucket { client: sdk::client(node), name: bucket.name.clone() }
}

/// Flips the byte behind `before` in the node's segments. A second call undoes that.
fn flip_behind(node: &Node, before: &[u8]) {
    let found = eventually("a replica", PATIENCE, || {
        let entries = std::fs::read_dir(node.data_dir().join("segments")).expect("there are segments");
        let mut paths = entries.map(|entry| entry.expect("an entry").path());
        let place = paths.find_map(|path| {
            let bytes = std::fs::read(&path).ok()?;
            let at = bytes.windows(before.len()).position(|window| window == before)? + before.len();
            Some((path, at as u64, bytes[at]))
        });
        place.ok_or_else(|| format!("not on {}", node.name()))
    });
    let (path, at, byte) = found.unwrap_or_else(|why| panic!("{why}"));
    let file = std::fs::OpenOptions::new().write(true).open(path).expect("it is ours");
    file.write_all_at(&[byte ^ 1], at).expect("it is ours");
}

/// The keys that a report lists, with accepted losses or with new ones.
fn listed(report: &Finished, accepted: bool) -> Vec<String> {
    let report: Value = serde_json::from_str(&report.stdout).unwrap_or_else(|_| panic!("{report:?}"));
    let lost = report["lost"].as_array().expect("a list").iter().filter(|lost| lost["accepted"] == accepted);
    lost.map(|lost| lost["key"].as_str().expect("a key").to_owned()).collect()
}

/// Awaits that the status counts so much unreadable data, and is healthy only without any.
fn await_unreadable(cluster: &Cluster, index: usize, count: u64) {
    let seen = eventually("the count of unreadable data", PATIENCE, || {
        let said = esker_aws(cluster.node(index), &["admin", "status", "--json"]);
        let status: Value = serde_json::from_str(&said.stdout).map_err(|_| said.stderr)?;
        let is_named = status["problems"].to_string().contains("esker accept-loss");
        let is_shown = if count == 0 { status["healthy"] == true } else { is_named };
        (status["data"]["unreadable"] == count && is_shown).then_some(()).ok_or_else(|| status.to_string())
    });
    seen.unwrap_or_else(|why| panic!("{why}"));
}

async fn assert_get_fails(bucket: &Bucket, key: &str, status: u16, code: &str) {
    assert_fails(bucket.client.get_object().bucket(&bucket.name).key(key).send().await, status, code);
}

async fn locked_bucket(node: &Node, objects: u64) -> Bucket {
    let bucket = Bucket { client: sdk::client(node), name: unique_name() };
    let create = bucket.client.create_bucket().bucket(&bucket.name).object_lock_enabled_for_bucket(true);
    create.send().await.expect("it is created");
    fill(&bucket, 0..objects).await;
    let retention = ObjectLockRetention::builder().mode(ObjectLockRetentionMode::Compliance);
    let retention = retention.retain_until_date(DateTime::from_secs(4_000_000_000)).build();
    for number in 0..objects {
        let call = bucket.client.put_object_retention().bucket(&bucket.name).key(format!("key-{number}"));
        call.retention(retention.clone()).send().await.expect("it is locked");
    }
    bucket
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_keep_locked_versions_that_a_salvage_lost_and_report_the_next_loss() {
    let (mut old, repository) = (Cluster::start(Options::nodes(3).args(&["--replicas", "1"])), scratch_dir());
    let repository = text(repository.path());
    let bucket = locked_bucket(old.node(0), 40).await;
    // A read makes the node catch up.
    let rows = bucket.rows().await;
    (0..3).for_each(|index| old.node_mut(index).kill9());
    run(&mut old.node(0).command(&["salvage", repository])).success();
    let lost = listed(&run(&mut old.node(0).command(&["restore", repository, "--check", "--json"])), false);
    let key = old.node(0).data_dir().join("identity.key");
    let restore = ["restore", repository, "--identity-key", text(&key)];
    let mut cluster = Cluster::stopped(Options::nodes(3)).expect("addresses");
    for node in cluster.nodes() {
        run(node.command(&restore).arg("--accept-data-loss")).success();
    }
    (0..3).for_each(|index| cluster.node_mut(index).start());
    cluster.await_healthy();

    let follower = (cluster.leader(0).expect("a leader") + 1) % 3;
    let bucket = through(cluster.node(follower), &bucket);
    assert_eq!(bucket.rows().await.len(), rows.len());
    for number in 0..40 {
        match lost.iter().find(|key| **key == format!("key-{number}")) {
            Some(key) => assert_get_fails(&bucket, key, 410, "DataLost").await,
            None => assert_all_there(&cluster, follower, &bucket, number..number + 1).await,
        }
    }
    let (client, name) = (&bucket.client, &bucket.name);
    let head = client.head_object().bucket(name).key(&lost[0]).send().await.expect("HEAD is as before");
    let delete = client.delete_object().bucket(name).key(&lost[0]).set_version_id(head.version_id);
    assert_fails(delete.send().await, 403, "AccessDenied");
    let copy = client.copy_object().bucket(name).key("copy").copy_source(format!("{name}/{}", lost[0]));
    assert_fails(copy.send().await, 410, "DataLost");
    let backup = ["backup", repository, "--json"];
    let saved = esker_aws(cluster.node(follower), &backup);
    assert_eq!((saved.code, listed(&saved, true)), (Some(0), lost.clone()));
    assert_eq!(metric(cluster.node(follower), UNREADABLE), 0);
    await_unreadable(&cluster, follower, 0);

    let body = payload::bytes(99, 50_000);
    bucket.put("new", &body).await;
    cluster.nodes().iter().for_each(|node| flip_behind(node, &body[1000..1032]));
    assert_get_fails(&bucket, "new", 500, "InternalError").await;
    assert!(metric(cluster.node(follower), UNREADABLE) > 0);
    await_unreadable(&cluster, (follower + 1) % 3, 1);
    let saved = esker_aws(cluster.node(follower), &backup);
    assert_eq!((saved.code, listed(&saved, false)), (Some(1), vec!["new".to_owned()]));

    let away = (follower + 1) % 3;
    cluster.node_mut(away).stop();
    let refusal = esker_aws(cluster.node(follower), &["accept-loss", "--yes"]).failure();
    assert!(refusal.contains("may have the data, but can't be checked"), "{refusal}");
    assert_get_fails(&bucket, "new", 503, "ServiceUnavailable").await;
    cluster.node_mut(away).start();
    let accepted = eventually("an accepted loss", PATIENCE, || {
        let said = esker_aws(cluster.node(follower), &["accept-loss", "--yes"]);
        if said.code == Some(0) { Ok(said.stdout) } else { Err(said.stderr) }
    });
    assert!(accepted.as_ref().is_ok_and(|said| said.contains("Accepted the loss of 1 ")), "{accepted:?}");
    cluster.await_healthy();
    esker_aws(cluster.node(follower), &backup).success();

    // The records are in the backup, so nothing has to be accepted again.
    let mut restored = Cluster::stopped(Options::nodes(1)).expect("addresses");
    run(restored.node(0).command(&restore).arg("--check")).success();
    run(&mut restored.node(0).command(&restore)).success();
    restored.node_mut(0).start();
    restored.await_healthy();
    for key in [&lost[0], "new"] {
        assert_get_fails(&through(restored.node(0), &bucket), key, 410, "DataLost").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_with_a_corrupt_segment_accepts_the_loss_and_serves_data_that_comes_back() {
    let mut cluster = Cluster::alone();
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    let body = payload::bytes(7, 900_000);
    let flip = |cluster: &Cluster| flip_behind(cluster.node(0), &body[600_000..600_032]);
    bucket.put("photo", &body).await;
    fill(&bucket, 0..3).await;
    let download = async || {
        let reply = bucket.client.get_object().bucket(&bucket.name).key("photo").send().await;
        reply.expect("its beginning is intact").body.collect().await.map(AggregatedBytes::to_vec)
    };

    flip(&cluster);
    assert!(download().await.is_err());
    await_unreadable(&cluster, 0, 1);
    flip(&cluster);
    cluster.node_mut(0).restart();
    await_unreadable(&cluster, 0, 0);
    let accept = |args: &[&str]| esker_aws(cluster.node(0), &[&["accept-loss"], args].concat());
    assert!(accept(&["--read-all"]).success().contains("No new loss"));

    flip(&cluster);
    let asked = accept(&["--read-all"]);
    assert!(asked.code == Some(2) && asked.stdout.contains("\"photo\" version null"), "{asked:?}");
    assert!(!asked.stdout.contains("key-"), "{asked:?}");
    let asked = accept(&["--json"]);
    let listed: serde_json::Value = serde_json::from_str(&asked.stdout).expect("one document");
    assert!(asked.code == Some(2) && listed["lost"][0]["key"] == "photo", "{asked:?}");
    await_unreadable(&cluster, 0, 1);
    assert!(accept(&["--yes"]).success().contains("Accepted the loss of 1 "));
    await_unreadable(&cluster, 0, 0);
    assert!(download().await.is_err(), "the first reply has begun when it meets the loss");
    assert_get_fails(&bucket, "photo", 410, "DataLost").await;
    let beginning = bucket.client.get_object().bucket(&bucket.name).key("photo").range("bytes=0-99");
    beginning.send().await.expect("what is intact can be saved");

    flip(&cluster);
    assert!(download().await.is_ok_and(|bytes| bytes == body));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loss_is_not_accepted_while_a_disk_is_only_unmounted() {
    let mut cluster = Cluster::start(Options::nodes(1).disks(2));
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..30).await;
    cluster.node_mut(0).stop();
    let disk = cluster.node(0).disk_dir(1);
    std::fs::rename(&disk, disk.with_extension("away")).expect("it is ours");
    std::fs::create_dir(&disk).expect("it is ours");
    cluster.node_mut(0).start();
    let accept = |cluster: &Cluster, expected: &str| {
        let found = eventually(expected, PATIENCE, || {
            let said = esker_aws(cluster.node(0), &["accept-loss", "--yes"]);
            let said = said.stdout + &said.stderr;
            if said.contains(expected) { Ok(()) } else { Err(said) }
        });
        found.unwrap_or_else(|why| panic!("{why}"));
    };
    accept(&cluster, "may have the data, but is not in use");

    cluster.node_mut(0).stop();
    cluster.node_mut(0).add_args(&["--replace-data-dir".to_owned(), text(&disk).to_owned()]);
    cluster.node_mut(0).start();
    accept(&cluster, "Accepted the loss of");
    esker_aws(cluster.node(0), &["backup", text(scratch_dir().path())]).success();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_that_forgets_a_lost_disk_stays_unhealthy_until_the_loss_is_accepted() {
    let mut cluster = Cluster::start(Options::nodes(1).disks(2));
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..30).await;
    cluster.node_mut(0).stop();
    let disk = cluster.node(0).disk_dir(1);
    std::fs::remove_dir_all(&disk).expect("it is ours");
    std::fs::create_dir(&disk).expect("it is ours");
    cluster.node_mut(0).start_with(&["--replace-data-dir", text(&disk)]);
    cluster.node(0).await_line("is made up for", PATIENCE);
    cluster.node_mut(0).restart();
    cluster.node(0).await_line("forgot a disk", PATIENCE);

    // No object has been read since the disk went.
    cluster.await_status(0, "the loss", PATIENCE, |status| {
        let is_named = status.problems().iter().any(|problem| problem.contains("esker accept-loss"));
        is_named.then_some(()).ok_or_else(|| status.to_string())
    });
    assert!(esker_aws(cluster.node(0), &["accept-loss", "--yes"]).success().contains("Accepted the loss of"));
    await_unreadable(&cluster, 0, 0);
}
