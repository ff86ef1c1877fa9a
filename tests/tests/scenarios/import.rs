//! `esker import` from another Esker: what is kept, what a filling bucket refuses, and how an import fails and continues.

use e2e::http::{Response, send};
use e2e::import::{HOLD, enable_lock, everything, ok, put, source_with_history, versioning, write};
use e2e::payload::bytes;
use e2e::program::{Finished, esker_aws, run};
use e2e::relay::Relay;
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, Options, REGION, SECRET_KEY, Server, esker, scratch_dir, tls_file};
use e2e::undo::send_all;
use serde_json::json;
use std::process::Command;
use time::{Duration, OffsetDateTime};

#[track_caller]
fn get(server: &Server, target: &str) -> Response {
    ok(server, Request::new("GET", target))
}

fn release(target: &str) -> Request {
    put(&format!("{target}?legal-hold"), "<LegalHold><Status>OFF</Status></LegalHold>")
}

/// A bucket whose key `a` has a null version and then one with a legal hold. Returns the latter's id.
fn small_bucket(server: &Server, bucket: &str) -> String {
    ok(server, Request::new("PUT", &format!("/{bucket}")));
    ok(server, put(&format!("/{bucket}/a"), "null"));
    enable_lock(server, bucket);
    write(server, put(&format!("/{bucket}/a"), "held").header(HOLD, "ON"))
}

fn version_ids(server: &Server, bucket: &str) -> Vec<String> {
    get(server, &format!("/{bucket}?versions")).elements("VersionId")
}

#[track_caller]
fn assert_alike(source: &Server, target: &Server, bucket: &str) {
    assert_eq!(everything(target, bucket), everything(source, bucket));
}

/// `esker import LINE`, with root's keys for both stores.
fn command(target: &Server, line: &str) -> Command {
    let mut command = esker();
    command.arg("import").args(line.split(' ')).env("AWS_ENDPOINT_URL", target.endpoint());
    command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
    command.env("ESKER_SOURCE_ACCESS_KEY", ACCESS_KEY).env("ESKER_SOURCE_SECRET_KEY", SECRET_KEY);
    command
}

fn import(target: &Server, verb: &str, source: &Server, rest: &str) -> Finished {
    run(&mut command(target, &format!("{verb} {} {rest}", source.endpoint())))
}

#[track_caller]
fn move_in(target: &Server, source: &Server, bucket: &str) {
    for verb in ["copy", "finish"] {
        import(target, verb, source, bucket).success();
    }
}

/// Both streams of a command that exits with 1.
#[track_caller]
fn refusal(finished: Finished) -> String {
    assert_eq!(finished.code, Some(1), "{finished:?}");
    finished.stdout + &finished.stderr
}

#[track_caller]
fn assert_filling(server: &Server, bucket: &str) {
    send(server, put(&format!("/{bucket}/new"), "new")).expect_error(409, "InvalidBucketState");
}

fn minutes_ago(minutes: i64) -> String {
    let then = OffsetDateTime::now_utc() - Duration::minutes(minutes);
    let (day, (hour, minute, second)) = (then.date().to_string().replace('-', ""), then.time().as_hms());
    format!("{day}t{hour:02}{minute:02}{second:02}z")
}

// import 6, 7, 8, 15, 16
#[test]
fn history_arrives_whole_and_can_be_viewed_rolled_back_and_undone() {
    let ((source, first), target) = (source_with_history(), Server::start());
    import(&target, "check", &source, "docs").success();
    send(&target, Request::new("HEAD", "/docs")).expect_status(404);
    import(&target, "copy", &source, "docs").success();
    assert_alike(&source, &target, "docs");
    import(&target, "verify", &source, "docs --data").success();

    let tags = "<Tagging><TagSet><Tag><Key>late</Key><Value>yes</Value></Tag></TagSet></Tagging>";
    ok(&source, put(&format!("/docs/plan?tagging&versionId={first}"), tags));
    assert!(refusal(import(&target, "verify", &source, "docs")).contains("plan"));
    import(&target, "finish", &source, "docs").success();
    assert_alike(&source, &target, "docs");

    let then = minutes_ago(5);
    let view = get(&target, &format!("/docs--at-{then}?list-type=2"));
    assert_eq!(view.elements("Key"), ["gone", "plan"]);
    assert_eq!(view.header("x-esker-past"), Some("imported"));
    assert_eq!(
        get(&target, &format!("/docs--at-{then}/plan")).header("x-amz-version-id"),
        Some(first.as_str())
    );

    let copy = Request::new("PUT", "/docs/plan");
    ok(&target, copy.header("x-amz-copy-source", &format!("docs/plan?versionId={first}")));
    assert_eq!(get(&target, "/docs/plan").text(), "first");
    let damaged = write(&target, put("/docs/plan", "damaged"));
    esker_aws(&target, &["undo", "docs", "--to", &format!("before:{damaged}"), "--yes"]).success();
    assert_eq!(get(&target, "/docs/plan").text(), "first");

    let undo = ["undo", "docs/gone", "--to", &then, "--yes", "--incomplete"];
    assert!(esker_aws(&target, &undo[..5]).failure().contains("incomplete"));
    send(&target, Request::new("GET", "/docs/gone")).expect_error(404, "NoSuchKey");
    esker_aws(&target, &undo).success();
    assert_eq!(get(&target, "/docs/gone").text(), "for a while");
}

// import 8, 21
#[test]
fn locks_arrive_for_more_versions_than_are_copied_at_a_time() {
    let (source, target) = (Server::start(), Server::start());
    small_bucket(&source, "docs");
    // Lists are trusted once the first versions have been asked for one by one, and Esker's lists show no locks.
    send_all(&source, 40, |number| put(&format!("/docs/k{number:02}"), "x").header(HOLD, "ON"));
    import(&target, "copy", &source, "docs").success();
    assert_alike(&source, &target, "docs");
}

// import 2, 35
#[test]
fn a_filling_bucket_refuses_writes_and_other_sources() {
    let (source, target) = (Server::start(), Server::start());
    let held = small_bucket(&source, "docs");
    import(&target, "copy", &source, "docs").success();
    assert_eq!(get(&target, "/docs/a").text(), "held");
    for request in [
        put("/docs/a", "other"),
        Request::new("PUT", "/docs/b").header("x-amz-copy-source", "docs/a"),
        Request::new("POST", "/docs/b?uploads"),
        Request::new("DELETE", "/docs/a"),
        Request::new("DELETE", &format!("/docs/a?versionId={held}")),
        Request::new("DELETE", "/docs/a?tagging"),
        release("/docs/a"),
        versioning("docs", "Enabled"),
        Request::new("GET", &format!("/docs--at-{}/a", minutes_ago(0))),
    ] {
        let name = format!("{} {}", request.method, request.target());
        assert_eq!(send(&target, request).failure(), (409, "InvalidBucketState".to_owned()), "{name}");
    }
    let other = Server::start();
    small_bucket(&other, "docs");
    refusal(import(&target, "copy", &other, "docs --yes"));
    assert_alike(&source, &target, "docs");
}

// import 2, 3, 35
#[test]
fn an_import_never_changes_a_live_or_a_finished_bucket() {
    let (source, target) = (Server::start(), Server::start());
    let held = small_bucket(&source, "finished");
    move_in(&target, &source, "finished");
    small_bucket(&source, "live");
    small_bucket(&source, "empty");
    small_bucket(&target, "live");
    ok(&target, Request::new("PUT", "/empty"));
    let state =
        || (everything(&target, "finished"), everything(&target, "live"), version_ids(&target, "empty"));
    let before = state();

    // Following the source now would unlock one version, remove another, and add a third with the source's date.
    ok(&source, release("/finished/a"));
    ok(&source, Request::new("DELETE", "/finished/a?versionId=null"));
    ok(&source, put("/finished/b", "backdated"));
    let request = json!({
        "source": source.endpoint(), "region": REGION, "accessKey": ACCESS_KEY, "secretKey": SECRET_KEY,
        "yes": true, "acceptLosses": true,
    });
    let start = |kind: &str, bucket: &str| {
        let start = Request::new("POST", &format!("/_esker/Jobs?action=start&kind={kind}&bucket={bucket}"));
        send(&target, start.body(request.to_string()))
    };
    for bucket in ["finished", "live", "empty"] {
        refusal(import(&target, "copy", &source, &format!("{bucket} --yes")));
        // The server refuses, and not only the command.
        for kind in ["import-copy", "import-finish"] {
            let reply = start(kind, bucket);
            assert!((400..500).contains(&reply.status), "{kind} {bucket}: {}", reply.text());
        }
    }
    import(&target, "finish", &source, "finished --yes").success();
    assert_eq!(state(), before);
    send(&target, Request::new("DELETE", &format!("/finished/a?versionId={held}")))
        .expect_error(403, "AccessDenied");
    for bucket in ["finished", "live", "empty"] {
        ok(&target, put(&format!("/{bucket}/b"), "it is still open"));
    }

    // The same request is accepted for a name that is free.
    small_bucket(&source, "free");
    start("import-copy", "free").expect_status(200);
}

// import 3
#[test]
fn a_limited_user_cannot_make_a_node_call_an_address() {
    let (source, target) = (Server::start(), Server::start());
    small_bucket(&source, "docs");
    let relay = Relay::to(source.s3());
    let added = esker_aws(&target, &["user", "add", "anna", "--policy", "read-write"]).success();
    let as_anna = |verb: &str| {
        let mut command = command(&target, &format!("{verb} {} docs", relay.endpoint()));
        for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
            let value = added.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
            command.env(name, value.expect("a key").trim_matches('\''));
        }
        refusal(run(&mut command))
    };
    assert!(as_anna("copy").contains("esker:Import"));
    assert_eq!(relay.connections(), 0);
    send(&target, Request::new("HEAD", "/docs")).expect_status(404);

    run(&mut command(&target, &format!("copy {} docs", relay.endpoint()))).success();
    let connections = relay.connections();
    for verb in ["copy", "verify", "finish"] {
        assert!(as_anna(verb).contains("esker:Import"), "{verb}");
    }
    assert_eq!(relay.connections(), connections);
    assert_filling(&target, "docs");
}

// import 1, 4
#[test]
fn the_same_command_continues_after_wrong_keys_and_a_source_that_vanished() {
    let (source, target) = (Server::start(), Server::start());
    small_bucket(&source, "docs");
    ok(&source, Request::new("PUT", "/docs/large").body(bytes(1, 2 << 20)));
    let relay = Relay::to(source.s3());
    let copy = || command(&target, &format!("copy {} docs", relay.endpoint()));

    let told = refusal(run(copy().env("ESKER_SOURCE_SECRET_KEY", "a-wrong-secret")));
    assert!(told.contains("source") && told.contains("keys"), "{told}");
    assert!(!told.contains("a-wrong-secret") && !target.logs().contains("a-wrong-secret"), "{told}");
    send(&target, Request::new("HEAD", "/docs")).expect_status(404);

    relay.vanish_after(1 << 20);
    let told = refusal(run(&mut copy()));
    assert!(told.contains("paused") && told.contains("source"), "{told}");
    send(&target, Request::new("GET", "/docs/large")).expect_error(404, "NoSuchKey");

    relay.reappear();
    run(&mut copy()).success();
    assert_alike(&source, &target, "docs");
}

#[test]
fn a_source_with_a_private_ca_is_trusted_only_on_request() {
    let (mut plain, target) = (Server::start(), Server::start());
    small_bucket(&plain, "docs");
    let expected = everything(&plain, "docs");
    plain.sigterm_and_wait();
    let source = Server::start_on(&plain.data(), Options::default().https()).expect("it starts");

    assert!(refusal(import(&target, "copy", &source, "docs")).contains("certificate"));
    let mut copy = command(&target, &format!("copy {} docs --source-ca", source.endpoint()));
    run(copy.arg(tls_file("authority.pem"))).success();
    assert_eq!(everything(&target, "docs"), expected);
}

// import 5
#[test]
fn a_pass_pauses_before_it_removes_a_locked_version_or_over_one_percent() {
    let (source, target) = (Server::start(), Server::start());
    let held = small_bucket(&source, "docs");
    send_all(&source, 148, |number| put(&format!("/docs/k{number:03}"), "x"));
    let copy = |flags: &str| import(&target, "copy", &source, &format!("docs{flags}"));
    let ids = version_ids(&source, "docs");
    let remove = |number: usize| {
        ok(&source, Request::new("DELETE", &format!("/docs/k{number:03}?versionId={}", ids[2 + number])));
    };
    copy("").success();

    remove(0);
    copy("").success();
    assert_eq!(version_ids(&target, "docs").len(), 149);

    ok(&source, release("/docs/a"));
    ok(&source, Request::new("DELETE", &format!("/docs/a?versionId={held}")));
    assert!(refusal(copy("")).contains("--yes"));
    assert!(version_ids(&target, "docs").contains(&held));
    copy(" --yes").success();

    (1..=10).for_each(remove);
    assert!(refusal(copy("")).contains("--yes"));
    assert!(version_ids(&target, "docs").len() >= 147, "at most 1 % of 148 is gone");
    assert!(refusal(import(&target, "finish", &source, "docs")).contains("--yes"));
    assert_filling(&target, "docs");
    copy(" --yes").success();
    assert_eq!(version_ids(&target, "docs"), version_ids(&source, "docs"));
}

// import 32
#[test]
fn a_backup_restores_a_filling_and_a_finished_bucket_as_they_were() {
    let ((source, first), target) = (source_with_history(), Server::start());
    small_bucket(&source, "filling");
    move_in(&target, &source, "docs");
    import(&target, "copy", &source, "filling").success();

    let dir = scratch_dir();
    let [backup, data, key] =
        [dir.path().join("backup"), dir.path().join("data"), target.data_dir().join("identity.key")];
    esker_aws(&target, &["backup", backup.to_str().expect("a plain path")]).success();
    run(esker().arg("restore").arg(&backup).arg("--data-dir").arg(&data).arg("--identity-key").arg(&key))
        .success();
    let restored = Server::start_in(&data, Options::default()).expect("it starts");

    assert_alike(&source, &restored, "docs");
    let then = get(&restored, &format!("/docs--at-{}/plan", minutes_ago(5)));
    assert_eq!(
        (then.header("x-amz-version-id"), then.header("x-esker-past")),
        (Some(first.as_str()), Some("imported"))
    );
    ok(&restored, put("/docs/new", "it is open"));
    refusal(import(&restored, "copy", &source, "docs"));

    assert_alike(&source, &restored, "filling");
    assert_filling(&restored, "filling");
    ok(&source, put("/filling/a", "after the backup"));
    import(&restored, "finish", &source, "filling").success();
    assert_alike(&source, &restored, "filling");
    ok(&restored, put("/filling/new", "it is open"));
}
