//! Snapshots and forks, as `esker snapshot`, `esker fork` and an S3 client use them.

use super::command_line::Terminal;
use super::status::admin;
use e2e::bucket::{Bucket, State, unique_name};
use e2e::digest::base64;
use e2e::http::{metric, send};
use e2e::payload;
use e2e::program::{esker_aws, run};
use e2e::request::{Request, path_of};
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::undo::{objects as etags, send_all};
use e2e::wait::eventually;
use serde_json::{Value, json};
use std::time::Duration;

/// One object in the index and one on a storage node.
fn objects() -> [(&'static str, Vec<u8>); 2] {
    [("small", b"12345".to_vec()), ("folder/large", (0..300_000u32).map(|at| (at % 251) as u8).collect())]
}

async fn filled(server: &Server, state: State) -> Bucket {
    let bucket = Bucket::create(server, state).await;
    for (key, body) in objects() {
        bucket.put(key, &body).await;
    }
    bucket
}

#[track_caller]
fn expect_objects(server: &Server, bucket: &str) {
    let listed = send(server, Request::new("GET", &format!("/{bucket}?list-type=2"))).expect_status(200);
    assert_eq!(listed.elements("Key"), ["folder/large", "small"]);
    for (key, body) in objects() {
        assert!(
            send(server, Request::new("GET", &path_of(bucket, key))).expect_status(200).body == body,
            "{key}"
        );
    }
}

#[track_caller]
pub(crate) fn await_metric(server: &Server, name: &str, expected: u64) {
    let shown = eventually(name, Duration::from_secs(60), || match metric(server, name) {
        value if value == expected => Ok(()),
        value => Err(format!("it is {value}, not {expected}")),
    });
    shown.unwrap_or_else(|why| panic!("{why}"));
}

/// Data is deleted within a second of its last reference, so a missing reference shows.
pub(crate) fn eager() -> Options {
    Options::default().args(&["--garbage-grace", "0s", "--upkeep-interval", "1s"])
}

fn with_ring(names: &[&str]) -> Options {
    let line = |name: &&str| format!("{name} = {}\n", base64(&payload::bytes(name.len() as u64, 32)));
    eager().env("ESKER_KEY_RING", &names.iter().map(line).collect::<String>())
}

fn restart(mut server: Server, options: Options) -> Server {
    server.kill9();
    Server::start_on(&server.data(), options).unwrap_or_else(|why| panic!("{why}"))
}

// snapshots 2, 4, 7, 10
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_snapshot_brings_back_a_wiped_bucket_after_a_key_rotation_and_from_a_backup() {
    let server = Server::start_with(eager());
    let names = [filled(&server, State::Unversioned).await.name, filled(&server, State::Enabled).await.name];
    for name in &names {
        esker_aws(&server, &["snapshot", "take", name, "safe", "--lock", "1d"]).success();
        esker_aws(&server, &["bucket", "empty", name, "--yes"]).success();
        assert!(esker_aws(&server, &["snapshot", "drop", name, "safe", "--yes"]).failure().contains("lock"));
        let erase = ["snapshot", "erase", &format!("{name}/small"), "--yes"];
        assert!(esker_aws(&server, &erase).failure().contains("lock"));
        assert_eq!(send(&server, Request::new("DELETE", &format!("/{name}"))).status, 409);
    }
    let server = restart(server, with_ring(&["old"]));
    for name in &names {
        assert!(admin(&server, &["key", "encrypt", name]).success().starts_with("2 changed"));
    }
    let server = restart(server, with_ring(&["old", "newer"]));
    admin(&server, &["key", "activate", "newer"]).success();
    admin(&server, &["key", "rewrap"]).success();
    // It would not start if a kept version still needed the old key.
    let server = restart(server, with_ring(&["newer"]));

    let dir = scratch_dir();
    let (saved, data) = (dir.path().join("saved"), dir.path().join("data"));
    esker_aws(&server, &["backup", saved.to_str().expect("a plain path")]).success();
    let key = server.data_dir().join("identity.key");
    run(esker().arg("restore").arg(&saved).arg("--data-dir").arg(&data).arg("--identity-key").arg(key))
        .success();
    let restored = Server::start_in(&data, with_ring(&["newer"])).expect("it starts");
    for server in [&server, &restored] {
        for name in &names {
            send(server, Request::new("GET", &path_of(name, "small"))).expect_error(404, "NoSuchKey");
            expect_objects(server, &format!("{name}--at-safe"));
            assert!(
                esker_aws(server, &["snapshot", "drop", name, "safe", "--yes"]).failure().contains("lock")
            );
        }
        esker_aws(server, &["undo", &names[1], "--to", "safe", "--yes"]).success();
        expect_objects(server, &names[1]);
    }
}

// snapshots 6, 9, 12, 15
#[tokio::test(flavor = "multi_thread")]
async fn a_fork_outlives_its_snapshot_and_its_source_and_the_last_one_frees_the_data() {
    let server = Server::start_with(eager());
    let (name, fork) = (filled(&server, State::Unversioned).await.name, unique_name());
    esker_aws(&server, &["snapshot", "take", &name, "then"]).success();
    esker_aws(&server, &["bucket", "empty", &name, "--yes"]).success();
    esker_aws(&server, &["fork", &name, &fork, "--at", "then"]).success();
    await_metric(&server, "esker_snapshot_kept_bytes", 300_005);
    let plan = esker_aws(&server, &["snapshot", "drop", &name, "then", "--dry-run"]).success();
    assert!(plan.contains("2 removed objects"), "{plan}");
    esker_aws(&server, &["snapshot", "drop", &name, "then", "--yes"]).success();
    await_metric(&server, "esker_snapshot_kept_bytes", 0);
    send(&server, Request::new("GET", &format!("/{name}--at-then"))).expect_error(404, "NoSuchBucket");
    esker_aws(&server, &["bucket", "remove", &name]).success();
    expect_objects(&server, &fork);

    esker_aws(&server, &["snapshot", "schedule", &fork, "daily", "--every", "1d", "--count", "2"]).success();
    let taken = eventually("the schedule takes one", Duration::from_secs(60), || {
        let listed = esker_aws(&server, &["snapshot", "list", &fork]).success();
        if listed.contains("schedule daily") { Ok(()) } else { Err(listed) }
    });
    taken.unwrap_or_else(|why| panic!("{why}"));
    esker_aws(&server, &["snapshot", "schedule", &fork, "daily", "--off"]).success();
    esker_aws(&server, &["bucket", "empty", &fork, "--yes"]).success();
    assert_eq!(metric(&server, "esker_storage_blobs"), 1);
    // There are two if a day has just begun.
    let listed = esker_aws(&server, &["snapshot", "list", &fork]).success();
    for name in listed.split_whitespace().filter(|word| word.starts_with("daily-")) {
        esker_aws(&server, &["snapshot", "drop", &fork, name, "--yes"]).success();
    }
    await_metric(&server, "esker_storage_blobs", 0);
}

// snapshots 12 to 15
#[tokio::test(flavor = "multi_thread")]
async fn a_fork_survives_a_full_quota_the_emptying_of_its_source_and_a_kill() {
    // A job takes 960 keys in a step.
    const KEYS: usize = 3_000;
    let mut server = Server::start_with(eager());
    let (name, fork) = (Bucket::create(&server, State::Unversioned).await.name, unique_name());
    send_all(&server, KEYS, |key| Request::new("PUT", &format!("/{name}/{key}")).body(format!("{key:010}")));
    let before = etags(&server, &name);
    let accounts = esker_aws(&server, &["account", "list"]).success();
    let account = accounts.split_whitespace().find(|word| word.parse::<u64>().is_ok()).expect("an account");
    esker_aws(&server, &["account", "quota", account, "40KB"]).success();
    let started = esker_aws(&server, &["fork", &name, &fork, "--detach", "--json"]).success();
    let started: Value = serde_json::from_str(&started).expect("JSON");
    let id = started["id"].as_str().expect("an id");
    assert!(esker_aws(&server, &["job", "watch", id]).failure().contains("quota"));

    send(&server, Request::new("GET", &path_of(&fork, "0"))).expect_error(409, "InvalidBucketState");
    let refused = esker_aws(&server, &["bucket", "remove", &name, "--with-all-versions", "--yes"]).failure();
    assert!(refused.contains(&format!("is being forked into {fork}")), "{refused}");
    esker_aws(&server, &["bucket", "empty", &name, "--yes"]).success();
    esker_aws(&server, &["account", "quota", account, "none"]).success();
    send(&server, Request::new("POST", &format!("/_esker/Jobs?action=resume&id={id}"))).expect_status(200);
    server.kill9();
    server.restart();
    esker_aws(&server, &["job", "watch", id]).success();
    assert!(before.len() == KEYS && etags(&server, &fork) == before);
    await_metric(&server, "esker_snapshot_pins", 0);
    assert_eq!(send(&server, Request::new("GET", &path_of(&fork, "2999"))).text(), "0000002999");
}

/// What each command prints with `--json`.
pub(crate) fn commands(terminal: &Terminal) {
    terminal.run("bucket add snapped").success();
    send(&terminal.server, Request::new("PUT", "/snapped/key").body("x")).expect_status(200);
    terminal.check(&[
        ("snapshot take snapped one --keep 1d", "/name", json!("one")),
        ("snapshot list snapped", "/snapshots/0/name", json!("one")),
        ("fork snapped/none/ forked --at one", "/state", json!("done")),
    ]);
    send(&terminal.server, Request::new("DELETE", "/snapped/key")).expect_status(204);
    assert!(terminal.run("snapshot erase snapped/kye --yes").failure().contains("whole key"));
    terminal.check(&[
        ("snapshot erase snapped/key --yes", "/erasedFrom", json!(["one"])),
        ("snapshot drop snapped one --yes", "/dropped", json!(true)),
        ("bucket remove snapped", "/bucketRemoved", json!(true)),
        ("bucket remove forked", "/bucketRemoved", json!(true)),
    ]);
    // Its snapshots keep it from being removed.
    terminal.run("bucket add zoo").success();
    terminal.run("snapshot take zoo one").success();
    terminal.check(&[
        ("snapshot lock zoo one 1d", "/name", json!("one")),
        ("snapshot schedule zoo daily --every 1d --count 7", "/count", json!(7)),
        ("snapshot schedule zoo daily --every 1d --count 7 --lock 1d", "/count", json!(7)),
    ]);
    assert!(terminal.run("snapshot schedule zoo daily --every 1d --count 7").failure().contains("--yes"));
    terminal.check(&[("snapshot schedule zoo daily --off", "/removed", json!(true))]);
}
