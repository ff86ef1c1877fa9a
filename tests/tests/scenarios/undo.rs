//! `esker undo` as people use it: after ransomware, before the past begins, and beside lifecycle rules.

use crate::status::admin;
use e2e::bucket::{Bucket, State};
use e2e::http::send;
use e2e::program::esker_aws;
use e2e::report::{by_length, note};
use e2e::request::Request;
use e2e::server::{Options, Server};
use e2e::undo::{job_advances, last_change, objects, send_all};
use e2e::wait::eventually;
use serde_json::Value;
use std::time::{Duration, Instant};

fn json(server: &Server, args: &[&str]) -> Value {
    serde_json::from_str(&esker_aws(server, &[args, &["--json"]].concat()).success()).expect("JSON")
}

fn stored_bytes(server: &Server) -> u64 {
    let told = eventually("the node tells what it stores", Duration::from_secs(30), || {
        let status: Value =
            serde_json::from_str(&admin(server, &["status", "--json"]).success()).expect("JSON");
        status["nodes"][0]["disk"]["live_bytes"].as_u64().filter(|bytes| *bytes > 0).ok_or(status.to_string())
    });
    told.unwrap_or_else(|why| panic!("{why}"))
}

// undo 11 to 14
#[tokio::test(flavor = "multi_thread")]
async fn ransomware_is_undone_across_two_kills_and_the_undo_is_reversed() {
    let keys = by_length(1_000, 100_000);
    let mut server = Server::start();
    let name = Bucket::create(&server, State::Enabled).await.name;
    let (folder, path) = (format!("{name}/work/"), |number: usize| format!("/{name}/work/{number:06}"));
    // Some are too large to be kept in the index.
    let body =
        |number: usize| format!("file {number:06}").repeat(if number % 500 == 499 { 30_000 } else { 1 });
    send_all(&server, keys, |number| Request::new("PUT", &path(number)).body(body(number)));
    let (sound, to) = (objects(&server, &name), last_change(&server, &name).to_string());
    send_all(&server, keys + 1, |number| match number % 4 {
        3 => Request::new("DELETE", &path(number)),
        _ => Request::new("PUT", &path(number)).body(format!("encrypted {number}")),
    });
    let (damaged, base) = (objects(&server, &name), last_change(&server, &name));

    let undo = |option| ["undo", &folder, "--to", &to, "--yes", option];
    let plan = json(&server, &undo("--dry-run"));
    json(&server, &undo("--detach"));
    let mut interrupted = 0;
    for _ in 0..2 {
        interrupted += u32::from(job_advances(&server, &name, 1));
        server.kill9();
        server.restart();
    }
    // On a busy machine a small job may end before this thread has its turn.
    assert!(interrupted >= by_length(0, 2));
    let done = json(&server, &["undo", "watch", &name, "1"]);
    for (effect, count) in [("restored", keys / 4), ("returned", keys / 4 * 3), ("deleted", 1)] {
        assert!(plan[effect] == count && done[effect] == count, "{plan} {done}");
    }
    assert!(objects(&server, &name) == sound);
    assert_eq!(last_change(&server, &name), base + keys as u64 + 1, "no key was done twice");
    assert!(send(&server, Request::new("GET", &path(499))).text() == body(499));

    let rate = |args: &[&str]| {
        let begun = Instant::now();
        esker_aws(&server, args).success();
        keys as f64 / begun.elapsed().as_secs_f64()
    };
    let reversal = rate(&["undo", "reverse", &name, "1", "--yes"]);
    assert!(objects(&server, &name) == damaged);
    let whole = rate(&undo("--json"));
    assert!(objects(&server, &name) == sound);
    assert!(stored_bytes(&server) < (keys / 500 * body(499).len() * 11 / 10) as u64, "no data was copied");
    note(&format!(
        "undo of {keys} keys, {interrupted} kills on its way; undisturbed {whole:.0} keys/s with its plan, reversal {reversal:.0} keys/s"
    ));
    assert!(esker_aws(&server, &["undo", "list", &name]).success().contains("before job 1"));
    assert!(esker_aws(&server, &["undo", "cancel", &name, "1"]).failure().contains("already ended"));
}

// undo 4
#[tokio::test(flavor = "multi_thread")]
async fn what_happened_before_the_upgrade_is_undone_only_incompletely() {
    let mut server = Server::start_with(Options::default().args(&["--hold-upgrade"]));
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("a", b"sound").await;
    let to = format!("before:{}", bucket.put_id("a", b"damaged").await);
    bucket.put("new", b"stays").await;
    assert!(admin(&server, &["status"]).success().contains("waiting for the upgrade: undo"));
    server.sigterm_and_wait();

    let server = Server::start_on(&server.data(), Options::default()).expect("it starts");
    assert!(!admin(&server, &["status"]).success().contains("waiting for the upgrade"));
    let undo = ["undo", &bucket.name, "--to", &to, "--yes", "--incomplete"];
    assert!(esker_aws(&server, &undo[..5]).failure().contains("not known exactly"));
    assert!(esker_aws(&server, &undo).success().contains("Incomplete"));
    let read = |key| send(&server, Request::new("GET", &format!("/{}/{key}", bucket.name))).text();
    assert_eq!([read("a"), read("new")], ["sound", "stays"]);
}

// undo 12
#[tokio::test(flavor = "multi_thread")]
async fn an_undo_warns_of_a_quota_that_it_exceeds_and_of_a_prefix_without_versions() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let name = bucket.name.as_str();
    bucket.put("docs/a", &[0; 20]).await;
    let to = last_change(&*server, name);
    bucket.delete("docs/a").await;
    let command = |line: String| esker_aws(&*server, &line.split(' ').collect::<Vec<_>>());
    let undo = |rest: &str| command(format!("undo --to {to} {name}/{rest}"));

    let mistyped = undo("dosc/");
    assert!(mistyped.code == Some(0) && mistyped.stderr.contains("under dosc/; check"), "{mistyped:?}");
    command(format!("bucket quota {name} 40")).success();
    assert!(!undo("docs/ --dry-run").success().contains("quota"), "it just fits");
    command(format!("bucket quota {name} 30")).success();
    assert!(undo("docs/ --dry-run --json").success().contains(r#""overQuota":true"#));
    for told in [undo("docs/").failure(), undo("docs/ --yes").success()] {
        assert!(
            told.contains("holds 40 B, over its quota of 30 B") && told.contains("esker bucket quota"),
            "{told}"
        );
    }
    assert_eq!(undo("docs/").stderr, "", "the prefix is right, and nothing differs");
}

// undo 3, 5, 11
#[tokio::test(flavor = "multi_thread")]
async fn keys_that_cannot_come_back_are_named_and_a_bucket_may_be_called_like_a_verb() {
    let server = Server::shared();
    send(&*server, Request::new("PUT", "/resume")).expect_status(200);
    let bucket = Bucket { client: e2e::sdk::client(&*server), name: "resume".to_owned() };
    bucket.enable().await;
    let version = bucket.put_id("a", b"a").await;
    let history = json(&server, &["history", "resume", "--days", "90"]);
    assert_eq!(history["days"], 90);
    bucket.delete_version("a", &version).await;
    let undone =
        esker_aws(&*server, &["undo", "resume", "--to", &history["sequence"].to_string(), "--yes", "--json"]);
    assert!(undone.code == Some(1) && undone.stdout.contains(r#""gone":["a"]"#), "{undone:?}");
    for wrong in
        [&["undo", "resume"][..], &["undo", "photos"], &["undo", "reverse", "resume", "1", "--dry-run"]]
    {
        assert_eq!(esker_aws(&*server, wrong).code, Some(2), "{wrong:?}");
    }
}

// undo 12
#[tokio::test(flavor = "multi_thread")]
async fn paused_lifecycle_rules_remove_nothing_until_they_are_resumed() {
    let server = Server::start_with(Options::default().env("ESKER_TEST_DAY_SECONDS", "1"));
    let (paused, other) =
        (Bucket::create(&server, State::Enabled).await, Bucket::create(&server, State::Enabled).await);
    esker_aws(&server, &["lifecycle", "pause", &paused.name]).success();
    let rules = "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>\
                 <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";
    for bucket in [&paused, &other] {
        bucket.put("a", b"a").await;
        let put = Request::new("PUT", &format!("/{}?lifecycle", bucket.name)).body(rules);
        send(&server, put.header("content-md5", &e2e::digest::md5_base64(rules.as_bytes())))
            .expect_status(200);
    }
    let expires = |bucket: &Bucket| {
        let is_empty = || objects(&server, &bucket.name).pop().map_or(Ok(()), |(key, _)| Err(key));
        eventually("the object expires", Duration::from_secs(60), is_empty).expect("in time");
    };
    expires(&other);
    assert!(
        esker_aws(&server, &["lifecycle", "explain", &format!("{}/a", paused.name)])
            .success()
            .contains("paused")
    );
    assert!(paused.get("a").await.is_some());
    esker_aws(&server, &["lifecycle", "resume", &paused.name]).success();
    expires(&paused);
}

#[tokio::test(flavor = "multi_thread")]
async fn lifecycle_explain_names_the_job_that_holds_a_version() {
    let server = Server::start_with(Options::default());
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("a", b"unneeded").await;
    bucket.put("a", b"sound").await;
    let damaged = bucket.put_id("a", b"damaged").await;
    let rules = "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><NoncurrentVersionExpiration>\
                 <NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>";
    let put = Request::new("PUT", &format!("/{}?lifecycle", bucket.name)).body(rules);
    send(&server, put.header("content-md5", &e2e::digest::md5_base64(rules.as_bytes()))).expect_status(200);
    esker_aws(&server, &["undo", &bucket.name, "--to", &format!("before:{damaged}"), "--yes"]).success();
    let told = esker_aws(&server, &["lifecycle", "explain", &format!("{}/a", bucket.name)]).success();
    let count = |text: &str| told.matches(text).count();
    assert_eq!((count("is removed for good"), count("but undo job 1 holds it until")), (3, 2), "{told}");
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_clock_was_set_back_an_undo_goes_by_versions_and_not_by_times() {
    let mut server = Server::start_with(Options::default().env("ESKER_TEST_CLOCK_OFFSET_SECONDS", "600"));
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("a", b"sound").await;
    let before = format!("before:{}", bucket.put_id("a", b"damaged").await);
    server.sigterm_and_wait();

    let server = Server::start_on(&server.data(), Options::default()).expect("it starts");
    let undo = |to: &str| esker_aws(&server, &["undo", &bucket.name, "--to", to, "--yes"]);
    let refusal = undo("1s ago").failure();
    assert!(refusal.contains("ahead of the store's clock"), "{refusal}");
    undo(&before).success();
    assert_eq!(send(&server, Request::new("GET", &format!("/{}/a", bucket.name))).text(), "sound");
}
