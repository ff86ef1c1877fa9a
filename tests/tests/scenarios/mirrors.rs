//! Mirrors between single nodes, as `esker mirror` and an S3 client use them.

use super::command_line::Terminal;
use super::snapshots::{await_metric, eager};
use e2e::bucket::{Bucket, State};
use e2e::digest::base64;
use e2e::http::{metric, send};
use e2e::payload::bytes;
use e2e::program::{add_store, esker_aws, esker_aws_beside, esker_aws_command, run};
use e2e::relay::Relay;
use e2e::request::Request;
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::serves::Serves;
use e2e::undo::{objects, send_all};
use e2e::wait::eventually;
use rustix::process::Signal;
use serde_json::{Value, json};
use std::process::Stdio;
use std::time::Duration;

#[track_caller]
fn await_mirror(server: &impl Serves, bucket: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
    let reached = eventually("the mirror's state", Duration::from_secs(60), || {
        let text = esker_aws(server, &["mirror", "status", bucket, "--json"]).success();
        serde_json::from_str(&text).ok().filter(&is_reached).ok_or(text)
    });
    reached.unwrap_or_else(|why| panic!("{why}"))
}

#[track_caller]
fn await_error(server: &Server, bucket: &str, part: &str) {
    await_mirror(server, bucket, |mirror| mirror["error"].as_str().is_some_and(|error| error.contains(part)));
}

#[track_caller]
fn await_unread(source: &Server, bucket: &str, changes: u64) {
    let moved = eventually("the reader moves", Duration::from_secs(60), || {
        let text = esker_aws(source, &["reader", "list", bucket, "--json"]).success();
        let listed: Value = serde_json::from_str(&text).expect("JSON");
        if listed["readers"][0]["unread"] == changes { Ok(()) } else { Err(text) }
    });
    moved.unwrap_or_else(|why| panic!("{why}"));
}

/// Waits until both status commands show a warning with this text.
#[track_caller]
fn await_warning(server: &Server, part: &str) {
    let shown = eventually(part, Duration::from_secs(60), || {
        let text = esker_aws(server, &["mirror", "status"]).success();
        if text.contains(part) { Ok(()) } else { Err(text) }
    });
    shown.unwrap_or_else(|why| panic!("{why}"));
    let status = esker_aws(server, &["admin", "status"]).success();
    assert!(status.contains(part), "{status}");
}

/// Waits for a line of the log that has all these parts.
#[track_caller]
fn await_log(server: &Server, parts: &[&str]) {
    let logged = eventually(parts[0], Duration::from_secs(60), || {
        let log = server.logs();
        if log.lines().any(|line| parts.iter().all(|part| line.contains(part))) { Ok(()) } else { Err(log) }
    });
    logged.unwrap_or_else(|why| panic!("{why}"));
}

fn add(mirror: &Server, source: &Server, bucket: &str) {
    add_store(mirror, "main", &source.endpoint());
    esker_aws(mirror, &["mirror", "add", &format!("main/{bucket}")]).success();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_addition_is_finished_or_says_what_it_may_have_left() {
    let source = Server::start();
    let mut mirror = Server::start_with(Options::default().args(&["--access-log"]));
    let name = Bucket::create(&source, State::Enabled).await.name;
    add_store(&mirror, "main", &source.endpoint());
    // Returns the command once its server is waiting for the source.
    let begin = |mirror: &Server, bucket: &str| {
        source.signal(Signal::STOP);
        let mut command = esker_aws_command(mirror, &["mirror", "add", &format!("main/{name}"), bucket]);
        let child = command.stderr(Stdio::piped()).spawn().expect("it starts");
        await_log(mirror, &["adding a mirror's reader", &format!("mirror.{bucket}.")]);
        child
    };

    let mut killed = begin(&mirror, "first");
    killed.kill().expect("it runs");
    killed.wait().expect("it ends");
    await_log(&mirror, &["the client went away", "ChangeMirror"]);
    source.signal(Signal::CONT);
    let added = eventually("the mirror", Duration::from_secs(60), || {
        let shown = esker_aws(&mirror, &["mirror", "status", "first", "--json"]);
        if shown.code == Some(0) { Ok(()) } else { Err(shown.stderr) }
    });
    added.unwrap_or_else(|why| panic!("{why}"));
    let repeated = esker_aws(&mirror, &["mirror", "add", &format!("main/{name}"), "first"]).failure();
    assert!(repeated.contains("esker mirror status"), "{repeated}");

    let cut_off = begin(&mirror, "second");
    mirror.kill9();
    let told = String::from_utf8(cut_off.wait_with_output().expect("it ends").stderr).expect("text");
    assert!(told.contains("mirror.second") && told.contains("esker reader remove"), "{told}");
}

// changes 6, 22
#[tokio::test(flavor = "multi_thread")]
async fn all_space_comes_back_on_both_sides_once_nothing_keeps_it() {
    let (source, mirror) = (Server::start_with(eager()), Server::start_with(eager()));
    let bucket = Bucket::create(&source, State::Enabled).await;
    let name = bucket.name.as_str();
    bucket.put("early", &bytes(1, 300_000)).await;
    add(&mirror, &source, name);
    await_mirror(&mirror, name, |it| it["open"] == true);
    assert!(
        esker_aws(&mirror, &["bucket", "empty", name, "--yes"])
            .failure()
            .starts_with("esker: The bucket is a mirror")
    );
    let job = format!("mirror:{name}");
    esker_aws(&mirror, &["job", "pause", &job]).success();
    bucket.put("late", &bytes(2, 300_000)).await;
    esker_aws(&source, &["bucket", "empty", name, "--yes"]).success();
    await_metric(&source, "esker_snapshot_kept_bytes", 600_000);
    assert!(esker_aws(&source, &["usage", name]).success().contains("kept for mirroring"));

    esker_aws(&mirror, &["job", "resume", &job]).success();
    await_mirror(&mirror, name, |it| it["kept"]["bytes"] == 600_000);
    await_metric(&source, "esker_storage_blobs", 0);
    esker_aws(&mirror, &["snapshot", "erase", &format!("{name}/late"), "--yes"]).success();
    await_metric(&mirror, "esker_storage_blobs", 1);
    assert!(esker_aws(&mirror, &["mirror", "discard", name]).failure().contains("--keep-removed 0"));
    esker_aws(&mirror, &["mirror", "promote", name, "--force", "--yes"]).success();
    assert!(esker_aws(&mirror, &["bucket", "remove", name]).failure().contains("--keep-removed 0"));
    assert_eq!(metric(&mirror, "esker_storage_blobs"), 1);
    let again = esker_aws_beside(&mirror, &source, &["mirror", "promote", name, "--source-profile", "other"]);
    assert!(again.failure().contains("may still take writes"));
    esker_aws(&mirror, &["mirror", "set", name, "--keep-removed", "0", "--yes"]).success();
    await_metric(&mirror, "esker_storage_blobs", 0);
    let mistyped = esker_aws(&mirror, &["snapshot", "erase", &format!("{name}/lat"), "--yes"]);
    assert!(mistyped.failure().contains("give the whole key"));
    for server in [&source, &mirror] {
        esker_aws(server, &["bucket", "remove", name]).success();
    }
}

// changes 19, 22, 27
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_several_pages_survives_a_kill_and_the_deletion_of_its_source() {
    const KEYS: usize = 2_500;
    let (source, mut mirror) = (Server::start(), Server::start());
    let name = Bucket::create(&source, State::Enabled).await.name;
    send_all(&source, KEYS, |key| Request::new("PUT", &format!("/{name}/{key}")).body(format!("{key:010}")));
    add_store(&mirror, "main", &source.endpoint());
    esker_aws(&mirror, &["mirror", "add", &format!("main/{name}"), "--rate", "64KiB"]).success();
    await_mirror(&mirror, &name, |it| it["versions"] != 0);
    send(&mirror, Request::new("GET", &format!("/{name}/0"))).expect_error(409, "InvalidBucketState");
    mirror.kill9();
    mirror.restart();
    esker_aws(&mirror, &["mirror", "set", &name, "--rate", "0"]).success();
    await_mirror(&mirror, &name, |it| it["open"] == true);
    assert_eq!(objects(&mirror, &name), objects(&source, &name));
    assert!(esker_aws(&mirror, &["mirror", "verify", &name, "--data"]).success().contains("2500 versions"));

    esker_aws(&mirror, &["job", "pause", &format!("mirror:{name}")]).success();
    esker_aws(&source, &["bucket", "remove", &name, "--with-all-versions", "--yes"]).success();
    send(&source, Request::new("PUT", &format!("/{name}"))).expect_status(200);
    esker_aws(&mirror, &["job", "resume", &format!("mirror:{name}")]).success();
    await_error(&mirror, &name, "recreated");
    assert_eq!(objects(&mirror, &name).len(), KEYS);
}

#[tokio::test(flavor = "multi_thread")]
async fn promoting_a_restored_copy_of_a_mirror_leaves_the_original_following() {
    let (source, mirror, dir) = (Server::start(), Server::start(), scratch_dir());
    let bucket = Bucket::create(&source, State::Enabled).await;
    add(&mirror, &source, &bucket.name);
    await_mirror(&mirror, &bucket.name, |it| it["open"] == true);
    let saved = dir.path().join("saved");
    esker_aws(&mirror, &["backup", saved.to_str().expect("a plain path")]).success();
    let restore = |name: &str| {
        let (data, key) = (dir.path().join(name), mirror.data_dir().join("identity.key"));
        run(esker().arg("restore").arg(&saved).arg("--data-dir").arg(&data).arg("--identity-key").arg(key))
            .success();
        Server::start_in(&data, Options::default()).expect("it starts")
    };
    let promote = ["mirror", "promote", &bucket.name, "--force", "--yes"];
    let paused = restore("paused");
    esker_aws(&paused, &promote).success();
    await_warning(&source, "takes writes of its own");
    bucket.put("later", b"x").await;
    await_mirror(&mirror, &bucket.name, |it| it["versions"] == 1);

    await_unread(&source, &bucket.name, 0);
    assert_eq!(esker_aws(&source, &["mirror", "status"]).success(), "no mirrors\n");
    let resumed = restore("resumed");
    esker_aws(&resumed, &["job", "resume", &format!("mirror:{}", bucket.name)]).success();
    await_error(&resumed, &bucket.name, "--force");
    esker_aws(&resumed, &promote).success();
    bucket.put("last", b"x").await;
    await_mirror(&mirror, &bucket.name, |it| it["versions"] == 2);
}

// changes 25
#[tokio::test(flavor = "multi_thread")]
async fn repeating_a_promotion_succeeds_only_where_the_source_has_handed_over() {
    let (source, successor, namesake) = (Server::start(), Server::start(), Server::start());
    let name = Bucket::create(&source, State::Enabled).await.name;
    for mirror in [&successor, &namesake] {
        add(mirror, &source, &name);
        await_mirror(mirror, &name, |it| it["open"] == true);
    }
    add_store(&source, "back", &successor.endpoint());
    let promote = ["mirror", "promote", &name, "--source-profile", "other", "--yes"];
    esker_aws_beside(&successor, &source, &promote).success();
    esker_aws(&namesake, &["mirror", "promote", &name, "--force", "--yes"]).success();
    assert!(esker_aws_beside(&successor, &source, &promote).success().contains("promoted already"));
    assert!(esker_aws_beside(&namesake, &source, &promote).failure().contains("may still take writes"));
}

// changes 25
#[tokio::test(flavor = "multi_thread")]
async fn both_sides_warn_after_a_forced_promotion_until_it_is_dismissed_or_the_source_is_deleted() {
    let (mut source, mirror) = (Server::start(), Server::start());
    let name = Bucket::create(&source, State::Enabled).await.name;
    add(&mirror, &source, &name);
    await_mirror(&mirror, &name, |it| it["open"] == true);
    source.kill9();
    esker_aws(&mirror, &["mirror", "promote", &name, "--force", "--yes"]).success();
    await_warning(&mirror, "may still take writes (the last check failed");

    // As if the site had come back without its disk.
    let empty = Server::start();
    let retarget = |endpoint: &str| {
        esker_aws(&mirror, &["target", "remove", "main", "--yes"]).success();
        add_store(&mirror, "main", endpoint);
    };
    retarget(&empty.endpoint());
    await_warning(&mirror, "bucket does not exist");

    source.restart();
    retarget(&source.endpoint());
    send(&source, Request::new("PUT", &format!("/{name}/key")).body("x")).expect_status(200);
    await_warning(&mirror, &format!("main/{name} has at least 1 change that {name} lacks"));
    await_warning(&source, "takes writes of its own; it lacks at least 1 change");
    await_metric(&mirror, "esker_mirror_buckets{state=\"split\"}", 1);
    esker_aws(&source, &["mirror", "dismiss", &name]).success();
    assert_eq!(esker_aws(&source, &["mirror", "status"]).success(), "no mirrors\n");

    esker_aws(&source, &["bucket", "remove", &name, "--with-all-versions", "--yes"]).success();
    await_mirror(&mirror, &name, |it| it["warnings"].is_null());
    let log = mirror.logs();
    assert!(log.contains("was promoted by force") && log.contains("has later changes"), "{log}");
}

// changes 24
#[tokio::test(flavor = "multi_thread")]
async fn each_new_deny_of_the_source_is_announced_and_a_promotion_names_them() {
    let server = Server::start();
    let name = Bucket::create(&server, State::Enabled).await.name;
    add_store(&server, "main", &server.endpoint());
    esker_aws(&server, &["mirror", "add", &format!("main/{name}"), "copy"]).success();
    await_mirror(&server, "copy", |it| it["open"] == true);
    for (keys, is_new) in [(&["legal"][..], true), (&["legal", "payroll"], true), (&["payroll"], false)] {
        let deny = |key: &&str| {
            let resource = format!("arn:aws:s3:::{name}/{key}");
            json!({ "Sid": key, "Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": resource })
        };
        let policy =
            json!({ "Version": "2012-10-17", "Statement": keys.iter().map(deny).collect::<Vec<_>>() })
                .to_string();
        send(&server, Request::new("PUT", &format!("/{name}?policy")).body(policy.clone()))
            .expect_status(204);
        let shown = await_mirror(&server, "copy", |it| it["sourceSettings"][0]["text"] == policy);
        assert_eq!(shown["warnings"][0]["kind"] == "source-denies", is_new, "{shown}");
        esker_aws(&server, &["mirror", "dismiss", "copy"]).success();
    }
    for command in [&["mirror", "promote", "copy", "--force", "--yes"][..], &["mirror", "status", "copy"]] {
        assert!(esker_aws(&server, command).success().contains("Deny statement payroll"), "{command:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_stops_while_its_target_is_removed() {
    let server = Server::start();
    let name = Bucket::create(&server, State::Enabled).await.name;
    add_store(&server, "main", &server.endpoint());
    esker_aws(&server, &["mirror", "add", &format!("main/{name}"), "copy"]).success();
    await_mirror(&server, "copy", |it| it["open"] == true);
    assert!(esker_aws(&server, &["target", "remove", "main", "--yes"]).success().contains("again: copy"));
    await_error(&server, "copy", "no target main");
    add_store(&server, "main", &server.endpoint());
    await_mirror(&server, "copy", |it| it["state"] == "following");
}

// changes 19
#[tokio::test(flavor = "multi_thread")]
async fn the_reader_moves_while_a_page_is_still_being_fetched() {
    let (source, mirror) = (Server::start(), Server::start());
    let bucket = Bucket::create(&source, State::Enabled).await;
    let (name, job) = (bucket.name.as_str(), format!("mirror:{}", bucket.name));
    add(&mirror, &source, name);
    await_mirror(&mirror, name, |it| it["open"] == true);
    esker_aws(&mirror, &["job", "pause", &job]).success();
    // The second takes two minutes.
    for length in [10, 8 << 20] {
        bucket.put("key", &bytes(1, length)).await;
    }
    esker_aws(&mirror, &["mirror", "set", name, "--rate", "64KiB"]).success();
    esker_aws(&mirror, &["job", "resume", &job]).success();
    await_mirror(&mirror, name, |it| it["behind"] != 0);
    await_unread(&source, name, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_that_has_lost_its_reader_releases_what_it_has_staged() {
    const PART_BYTES: usize = 5 << 20;
    let (source, mirror) = (Server::start(), Server::start_with(eager()));
    let name = Bucket::create(&source, State::Enabled).await.name;
    let created = send(&source, Request::new("POST", &format!("/{name}/key?uploads"))).expect_status(200);
    let upload = format!("/{name}/key?uploadId={}", created.element("UploadId").expect("an id"));
    let parts = [(1, PART_BYTES), (2, 400_000)].map(|(number, length)| {
        let put = Request::new("PUT", &format!("{upload}&partNumber={number}")).body(bytes(number, length));
        let stored = send(&source, put).expect_status(200);
        let etag = stored.header("etag").expect("an ETag");
        format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
    });
    let listed = format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat());
    send(&source, Request::new("POST", &upload).body(listed)).expect_status(200);

    let relay = Relay::to(source.s3());
    add_store(&mirror, "main", &relay.endpoint());
    // At this rate it fetches one part at a time, so only the first arrives.
    relay.vanish_after(PART_BYTES + 30_000);
    esker_aws(&mirror, &["mirror", "add", &format!("main/{name}"), "--rate", "2000KiB"]).success();
    let failing = await_mirror(&mirror, &name, |it| it["state"] == "failing");
    await_metric(&mirror, "esker_storage_blobs", 1);

    let reader = failing["reader"].as_str().expect("it has a reader");
    let removed = esker_aws(&source, &["reader", "remove", &name, reader, "--yes"]).success();
    assert!(removed.contains("stops for good"), "{removed}");
    relay.reappear();
    await_error(&mirror, &name, "the reader was removed");
    await_metric(&mirror, "esker_storage_blobs", 0);
}

// changes 17
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_whose_original_the_mirror_has_erased_is_fetched_ahead_of_a_long_backlog() {
    let (source, mirror) = (Server::start(), Server::start());
    let bucket = Bucket::create(&source, State::Enabled).await;
    let (name, job) = (bucket.name.as_str(), format!("mirror:{}", bucket.name));
    let first = bucket.put_id("key", &bytes(1, 200_000)).await;
    add(&mirror, &source, name);
    // The source still has the original in its snapshot, and so tells the mirror to share it.
    esker_aws(&source, &["snapshot", "take", name, "before"]).success();
    bucket.delete_version("key", &first).await;
    await_mirror(&mirror, name, |it| it["open"] == true && it["kept"]["count"] == 1);
    esker_aws(&mirror, &["snapshot", "erase", &format!("{name}/key"), "--yes"]).success();
    esker_aws(&mirror, &["job", "pause", &job]).success();
    esker_aws(&source, &["undo", name, "--to", "before", "--yes"]).success();
    // Many changes are ready before the first that needs a fetch.
    for number in 0..150 {
        bucket
            .put(&number.to_string(), &bytes(2, if [70, 100].contains(&number) { 200_000 } else { 10 }))
            .await;
    }
    // At this rate it fetches one extent at a time.
    esker_aws(&mirror, &["mirror", "set", name, "--rate", "1MiB"]).success();
    esker_aws(&mirror, &["job", "resume", &job]).success();
    await_mirror(&mirror, name, |it| it["versions"] == 151);
    assert!(send(&mirror, Request::new("GET", &format!("/{name}/key"))).body == bytes(1, 200_000));
}

// changes 21
#[tokio::test(flavor = "multi_thread")]
async fn data_keys_do_not_travel_without_tls() {
    let server =
        Server::start_with(Options::default().env("ESKER_KEY_RING", &format!("a = {}\n", base64(&[7; 32]))));
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("sealed", b"x").await;
    add_store(&server, "main", &server.endpoint());
    esker_aws(&server, &["mirror", "add", &format!("main/{}", bucket.name), "copy"]).success();
    await_error(&server, "copy", "only over TLS");
}

/// What each command prints with `--json`. The node is its own source.
pub(crate) fn commands(terminal: &Terminal) {
    add_store(&terminal.server, "main", &terminal.server.endpoint());
    terminal.run("bucket add origin").success();
    terminal.check(&[("mirror add main/origin copy --keep-removed 0", "/source", json!("main/origin"))]);
    await_mirror(&terminal.server, "copy", |it| it["open"] == true);
    terminal.check(&[
        ("mirror status", "/mirrors/0/bucket", json!("copy")),
        ("mirror set copy --rate 1MiB", "/rate", json!(1 << 20)),
        ("mirror verify copy", "/state", json!("done")),
        ("mirror promote copy --force --yes", "/state", json!("promoted")),
        ("mirror dismiss copy", "/dismissed/0/kind", json!("former-source")),
    ]);
    send(&terminal.server, Request::new("PUT", "/origin/left").body("x")).expect_status(200);
    // It can't fill, since the object is encrypted and the target has no TLS.
    terminal.run("mirror add main/origin stuck").success();
    terminal.check(&[
        ("mirror diff origin copy", "/versions/0/key", json!("left")),
        ("mirror diff copy origin", "/versions", json!([])),
        ("mirror discard stuck --yes", "/discarded", json!(true)),
    ]);
    for line in
        ["target remove main --yes", "bucket remove copy", "bucket remove origin --with-all-versions --yes"]
    {
        terminal.run(line).success();
    }
}
