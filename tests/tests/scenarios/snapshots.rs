//! Snapshots and forks, as `esker snapshot`, `esker fork` and an S3 client use them.

use super::command_line::Terminal;
use e2e::bucket::{Bucket, State, unique_name};
use e2e::http::{metric, send};
use e2e::program::esker_aws;
use e2e::request::{Request, path_of};
use e2e::server::Server;
use e2e::wait::eventually;
use serde_json::json;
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

// snapshots 2, 4, 7, 10
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_snapshot_brings_back_a_bucket_that_root_has_wiped() {
    let mut server = Server::start();
    let names = [filled(&server, State::Unversioned).await.name, filled(&server, State::Enabled).await.name];
    for name in &names {
        esker_aws(&server, &["snapshot", "take", name, "safe", "--lock", "1d"]).success();
        esker_aws(&server, &["bucket", "empty", name, "--yes"]).success();
        assert!(esker_aws(&server, &["snapshot", "drop", name, "safe", "--yes"]).failure().contains("lock"));
        let erase = ["snapshot", "erase", &format!("{name}/small"), "--yes"];
        assert!(esker_aws(&server, &erase).failure().contains("lock"));
        assert_eq!(send(&server, Request::new("DELETE", &format!("/{name}"))).status, 409);
    }
    server.restart();
    for name in &names {
        send(&server, Request::new("GET", &path_of(name, "small"))).expect_error(404, "NoSuchKey");
        expect_objects(&server, &format!("{name}--at-safe"));
    }
    esker_aws(&server, &["undo", &names[1], "--to", "safe", "--yes"]).success();
    expect_objects(&server, &names[1]);
}

// snapshots 6, 9, 12, 15
#[tokio::test(flavor = "multi_thread")]
async fn a_fork_outlives_its_snapshot_and_its_source() {
    let server = Server::start();
    let (name, fork) = (filled(&server, State::Unversioned).await.name, unique_name());
    esker_aws(&server, &["snapshot", "take", &name, "then"]).success();
    esker_aws(&server, &["bucket", "empty", &name, "--yes"]).success();
    esker_aws(&server, &["fork", &name, &fork, "--at", "then"]).success();
    let await_kept = |bytes| {
        let shown = eventually("the metric follows", Duration::from_secs(60), || {
            let kept = metric(&server, "esker_snapshot_kept_bytes");
            if kept == bytes { Ok(()) } else { Err(format!("{kept} bytes are kept")) }
        });
        shown.unwrap_or_else(|why| panic!("{why}"));
    };
    await_kept(300_005);
    let plan = esker_aws(&server, &["snapshot", "drop", &name, "then", "--dry-run"]).success();
    assert!(plan.contains("2 removed objects"), "{plan}");
    esker_aws(&server, &["snapshot", "drop", &name, "then", "--yes"]).success();
    await_kept(0);
    send(&server, Request::new("GET", &format!("/{name}--at-then"))).expect_error(404, "NoSuchBucket");
    esker_aws(&server, &["bucket", "remove", &name]).success();
    expect_objects(&server, &fork);

    esker_aws(&server, &["snapshot", "schedule", &fork, "daily", "--every", "1d", "--count", "2"]).success();
    let taken = eventually("the schedule takes one", Duration::from_secs(60), || {
        let listed = esker_aws(&server, &["snapshot", "list", &fork]).success();
        if listed.contains("schedule daily") { Ok(()) } else { Err(listed) }
    });
    taken.unwrap_or_else(|why| panic!("{why}"));
}

/// What each command prints with `--json`.
pub(crate) fn commands(terminal: &Terminal) {
    terminal.run("bucket add snapped").success();
    terminal.check(&[
        ("snapshot take snapped one --keep 1d", "/name", json!("one")),
        ("snapshot list snapped", "/snapshots/0/name", json!("one")),
        ("fork snapped forked --at one", "/state", json!("done")),
        ("snapshot erase snapped/key --yes", "/erasedFrom", json!([])),
        ("snapshot drop snapped one --yes", "/dropped", json!(true)),
        ("bucket remove snapped", "/bucketRemoved", json!(true)),
        ("bucket remove forked", "/bucketRemoved", json!(true)),
    ]);
    for line in ["snapshot lock photos none 1d", "snapshot schedule photos none --off"] {
        assert!(terminal.document(line, 1).is_null(), "there is no such name");
    }
}
