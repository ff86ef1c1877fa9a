//! Backups taken under load and restored to clusters of other sizes, and the way back from a lost majority.

use super::objects::{assert_all_there, fill};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::program::{esker_aws, run};
use e2e::server::{self, Server, esker, scratch_dir};
use e2e::serves::Serves;
use e2e::{contents, payload, sdk};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use tokio::sync::watch;

fn text(path: &Path) -> &str {
    path.to_str().expect("a plain path")
}

fn back_up(source: &impl Serves, repository: &Path) -> Value {
    serde_json::from_str(&esker_aws(source, &["backup", text(repository), "--json"]).success()).expect("JSON")
}

/// Each step changes its bucket once. Every third overwrites with an object that stays in the index, and some delete.
fn step(number: u64) -> (String, Option<Vec<u8>>) {
    let length = if number.is_multiple_of(3) { 100 } else { 40_000 };
    let deletes = number > 7 && number.is_multiple_of(5);
    (format!("key-{}", number % 7), (!deletes).then(|| payload::bytes(number, length)))
}

/// Takes steps for as long as somebody watches. Returns the version id of each.
async fn write(bucket: Bucket, done: watch::Sender<u64>) -> Vec<String> {
    let mut ids = Vec::new();
    while done.send(ids.len() as u64).is_ok() {
        let id = match step(ids.len() as u64) {
            (key, Some(body)) => bucket.put(&key, &body).await,
            (key, None) => bucket.delete(&key).await.version_id,
        };
        ids.push(id.unwrap_or_else(|| "null".to_owned()));
    }
    ids
}

/// The bucket holds exactly what the steps with these ids left.
async fn assert_holds(bucket: &Bucket, ids: &[String]) {
    let mut model = BTreeMap::new();
    for ((key, body), id) in (0..).map(step).zip(ids) {
        model.insert((key, id.clone()), body);
    }
    model.retain(|(_, id), body| id != "null" || body.is_some());
    let listed: BTreeSet<_> = bucket.rows().await.into_iter().map(|row| (row.key, row.id)).collect();
    assert_eq!(listed, model.keys().cloned().collect());
    for ((key, id), body) in model.into_iter().filter(|(_, body)| body.is_some()) {
        assert!(bucket.get_version(&key, &id).await == body, "{key} {id}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_under_load_is_restored_to_four_as_of_the_sequences_that_its_backup_names() {
    let (source, repository) = (Server::start(), scratch_dir());
    let mut writers = Vec::new();
    let buckets =
        [Bucket::create(&source, State::Enabled).await, Bucket::create(&source, State::Unversioned).await];
    let empty = back_up(&source, repository.path());
    for bucket in buckets {
        let (done, progress) = watch::channel(0);
        writers.push((bucket.name.clone(), progress, tokio::spawn(write(bucket, done))));
    }
    for (_, progress, _) in &mut writers {
        progress.wait_for(|done| *done >= 20).await.expect("it writes");
    }
    let acknowledged: Vec<u64> = writers.iter().map(|(_, progress, _)| *progress.borrow()).collect();
    let backup = back_up(&source, repository.path());
    let mut expected = Vec::new();
    for ((name, mut progress, writer), acknowledged) in writers.into_iter().zip(acknowledged) {
        let sequence = |backup: &Value| backup["buckets"][&name].as_u64().expect("a sequence");
        let steps = sequence(&backup) - sequence(&empty);
        assert!(steps >= acknowledged);
        progress.wait_for(|done| *done > steps).await.expect("it writes");
        drop(progress);
        let mut ids = writer.await.expect("it wrote");
        ids.truncate(steps.try_into().expect("it fits"));
        expected.push((name, ids));
    }

    let key = source.data_dir().join("identity.key");
    let restore = ["restore", text(repository.path()), "--identity-key", text(&key)];
    let mut cluster = Cluster::stopped(Options::nodes(4)).expect("addresses");
    for node in cluster.nodes() {
        run(&mut node.command(&restore)).success();
    }
    (0..4).for_each(|index| cluster.node_mut(index).start());
    cluster.await_healthy();
    cluster.node_mut(3).stop();
    cluster.node_mut(3).wipe();
    assert!(run(&mut cluster.node(3).command(&restore)).failure().contains("is running"));
    for (name, ids) in expected {
        let bucket = Bucket { client: sdk::patient_client(cluster.node(0)), name };
        assert_holds(&bucket, &ids).await;
        cluster.await_served(&bucket.name).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_survivor_of_three_is_salvaged_and_what_only_the_others_had_is_reported() {
    let (mut cluster, repository) =
        (Cluster::start(Options::nodes(3).args(&["--replicas", "1"])), scratch_dir());
    let repository = repository.path();
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..10).await;
    let gateway = cluster.add_with(&["--join", &cluster.node(0).cluster_address(), "--roles", "gateway"]);
    cluster.node(gateway).await_line("Ready", PATIENCE);
    let backup = back_up(cluster.node(gateway), repository);
    let backed_up = contents::seen(&bucket.client).await;
    fill(&bucket, 10..60).await;
    // A read makes the node catch up.
    assert_eq!(bucket.rows().await.len(), 60);
    let salvage = ["salvage", text(repository)];
    assert!(run(&mut cluster.node(0).command(&salvage)).failure().contains("in use by another process"));
    (0..4).for_each(|index| cluster.node_mut(index).kill9());
    let salvaged_name = || {
        let said = run(&mut cluster.node(0).command(&salvage)).success();
        said.split(' ').find(|word| word.ends_with("-salvaged")).expect("a name").to_owned()
    };
    // What is only in the log counts, too. A name has a digest of all rows.
    let with_rows = salvaged_name();
    std::fs::remove_dir_all(cluster.node(0).data_dir().join("kv")).expect("the directory is ours");
    assert_eq!(salvaged_name(), with_rows);

    let key = cluster.node(0).data_dir().join("identity.key");
    let restore = ["restore", text(repository), "--identity-key", text(&key), "--json"];
    let mut restored = Cluster::stopped(Options::nodes(1)).expect("addresses");
    let refused = run(&mut restored.node(0).command(&restore));
    let report: Value = serde_json::from_str(&refused.stdout).expect("a report");
    assert!(refused.failure().contains("--accept-data-loss") && !restored.node(0).data_dir().exists());
    run(restored.node(0).command(&restore).arg("--accept-data-loss")).success();
    restored.node_mut(0).start();
    restored.await_ready();

    // The earlier backup fills in what it has, and the report names exactly what can't be read.
    assert_all_there(&restored, 0, &bucket, 0..10).await;
    let (client, lost) = (sdk::client(restored.node(0)), report["lost"].as_array().expect("a list"));
    assert!((1..50).contains(&lost.len()), "{report}");
    for number in 10..60 {
        let key = format!("key-{number}");
        match lost.iter().any(|lost| lost["key"] == key) {
            true => assert!(client.get_object().bucket(&bucket.name).key(key).send().await.is_err()),
            false => assert_all_there(&restored, 0, &bucket, number..number + 1).await,
        }
    }
    let said = esker_aws(restored.node(0), &["backup", text(repository), "--keep", "1"]).success();
    assert!(said.contains("was accepted") && said.contains("delete salvages/"), "{said}");

    let (dir, name) = (scratch_dir(), backup["name"].as_str().expect("a name"));
    run(esker().args(restore).args(["--backup", name, "--data-dir", text(dir.path())])).success();
    let earlier = Server::start_in(dir.path(), server::Options::default()).expect("it starts");
    assert_eq!(contents::seen(&sdk::client(&earlier)).await, backed_up);
}
