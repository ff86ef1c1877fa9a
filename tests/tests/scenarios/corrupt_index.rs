//! A lone node whose index or log is corrupt: it says so and serves what it can, and `esker recover` brings back the rest.

use e2e::http::{self, Response, send};
use e2e::index_files::{corrupt_journal, corrupt_table, rotate_journal};
use e2e::payload;
use e2e::program::{Finished, esker_aws, run};
use e2e::request::Request;
use e2e::sdk;
use e2e::server::{Options, REGION, Server, esker, scratch_dir};
use e2e::undo::send_all;
use e2e::wait::eventually;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

const PATIENCE: Duration = Duration::from_secs(60);
const OBJECTS: usize = 200;
const ACCEPT: &str = "--accept-data-loss";

fn small(number: usize) -> Vec<u8> {
    payload::bytes(number as u64, 16_000)
}

fn large(number: usize) -> Vec<u8> {
    payload::bytes(1000 + number as u64, 20_000)
}

fn start(data: &Arc<TempDir>) -> Server {
    Server::start_on(data, Options::default()).unwrap_or_else(|failure| panic!("{failure}"))
}

fn stop(mut server: Server) -> Arc<TempDir> {
    assert!(server.sigterm_and_wait().success(), "{}", server.logs());
    server.data()
}

/// Restarts the server so that tables alone have the rows so far.
fn flush(server: Server) -> Server {
    let data = stop(server);
    let await_flush = rotate_journal(data.path());
    let server = start(&data);
    await_flush();
    server
}

fn get(server: &Server, target: &str) -> Response {
    send(server, Request::new("GET", target))
}

fn put(server: &Server, target: &str, body: impl Into<Vec<u8>>) -> Response {
    send(server, Request::new("PUT", target).body(body))
}

/// A server with the unversioned bucket `photos`, whose objects are named by their numbers.
fn filled(body: fn(usize) -> Vec<u8>) -> Server {
    let server = start(&Arc::new(scratch_dir()));
    put(&server, "/photos", "").expect_status(200);
    send_all(&server, OBJECTS, |number| {
        let request = Request::new("PUT", &format!("/photos/{number:03}"));
        request.header("x-amz-meta-mark", &format!("mark-{number:03}")).body(body(number))
    });
    server
}

/// The objects that can't be read, with their statuses. All others are right.
fn unreadable(server: &Server, body: fn(usize) -> Vec<u8>) -> Vec<(usize, u16)> {
    let read = |number| {
        let response = get(server, &format!("/photos/{number:03}"));
        assert!(response.status != 200 || response.body == body(number), "object {number} has wrong bytes");
        (response.status != 200).then_some((number, response.status))
    };
    (0..OBJECTS).filter_map(read).collect()
}

fn recover(data: &Path, args: &[&str]) -> Finished {
    run(esker().arg("recover").arg("--data-dir").arg(data).args(args))
}

fn await_healthy(server: &Server) {
    let is_healthy = || {
        let status = esker_aws(server, &["admin", "status", "--json"]).stdout;
        let healthy =
            serde_json::from_str::<serde_json::Value>(&status).is_ok_and(|told| told["healthy"] == true);
        if healthy { Ok(()) } else { Err(status) }
    };
    eventually("health", PATIENCE, is_healthy).unwrap_or_else(|why| panic!("{why}"));
}

#[test]
fn a_corrupt_small_object_is_reported_and_costs_nothing_else() {
    let data = stop(flush(filled(small)));
    let table = corrupt_table(data.path(), &small(7)[..32]).display().to_string();
    let mut server = start(&data);
    // Before any client has asked for it.
    let is_reported = || {
        let status = esker_aws(&server, &["admin", "status"]).stdout;
        if status.contains(&table) && status.contains("esker recover") { Ok(()) } else { Err(status) }
    };
    eventually("scrubbing names the table", PATIENCE, is_reported).unwrap_or_else(|why| panic!("{why}"));
    assert_eq!(http::metric(&server, "esker_kv_corrupt"), 1);
    assert_eq!(put(&server, "/photos/007", "again").status, 500);
    put(&server, "/photos/new", "new").expect_status(200);
    server.kill9();
    server.restart();
    assert!(matches!(unreadable(&server, small)[..], [(7, 500..)]));
    assert!(recover(data.path(), &[]).failure().contains("in use"));
    stop(server);

    let refused = recover(data.path(), &[]);
    assert!(refused.code == Some(1) && refused.stderr.contains(ACCEPT), "{}", refused.stderr);
    assert!(refused.stdout.contains(&table), "{}", refused.stdout);
    let losses: Vec<&str> = refused.stdout.lines().filter(|line| line.starts_with("lost")).collect();
    assert_eq!(losses, ["lost: photos/007 version null: its data; it is still listed"]);
    assert!(Path::new(&table).exists() && !data.path().join("recovering").exists());

    assert!(recover(data.path(), &[ACCEPT]).success().starts_with(&refused.stdout));
    let server = start(&data);
    await_healthy(&server);
    assert!(matches!(unreadable(&server, small)[..], [(7, 400..500)]));
    assert_eq!(get(&server, "/photos/new").text(), "new");
    esker_aws(&server, &["backup", scratch_dir().path().to_str().expect("a plain path")]).success();
    put(&server, "/photos/007", small(7)).expect_status(200);
    assert_eq!(unreadable(&server, small), []);
}

#[test]
fn objects_whose_versions_are_lost_are_named_and_their_data_is_kept() {
    let data = stop(flush(filled(large)));
    corrupt_table(data.path(), b"mark-100");
    let report = recover(data.path(), &[ACCEPT]).success();
    let server = start(&data);
    let lost = unreadable(&server, large);
    assert!(lost.contains(&(100, 404)) && lost.len() < OBJECTS / 3, "{lost:?}");
    assert!(report.contains(&format!("the bucket lacks {} versions", lost.len())), "{report}");
    let keys = get(&server, "/lost-and-found-2?list-type=2").elements("Key");
    let found: Vec<Vec<u8>> =
        keys.iter().map(|key| get(&server, &format!("/lost-and-found-2/{key}")).body).collect();
    assert_eq!(found.len(), lost.len(), "{report}");
    for (number, _) in &lost {
        assert!(report.contains(&format!("lost: photos/{number:03}: the current object")), "{report}");
        assert!(found.contains(&large(*number)), "the data of object {number}");
    }
    assert_eq!(get(&server, "/photos?list-type=2").elements("Key").len(), OBJECTS - lost.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_lock_and_a_lost_deny_fail_closed() {
    let server = filled(small);
    send(&server, Request::new("PUT", "/vault").header("x-amz-bucket-object-lock-enabled", "true"))
        .expect_status(200);
    let stored =
        send(&server, Request::new("PUT", "/vault/deed").header("x-amz-meta-mark", "the-deed").body("deed"));
    let deed = format!("/vault/deed?versionId={}", stored.header("x-amz-version-id").expect("a version"));
    let server = flush(server);
    let retention = "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>";
    let request = Request::new("PUT", &format!("{deed}&retention")).body(retention);
    send(&server, request.header("content-md5", &e2e::digest::md5_base64(retention.as_bytes())))
        .expect_status(200);
    let policy = r#"{"Statement":[{"Sid":"TheDeny","Effect":"Deny","Principal":"*","Action":"s3:GetObject",
        "Resource":"arn:aws:s3:::photos/001"}]}"#;
    assert!(put(&server, "/photos?policy", policy).status < 300);
    let data = stop(flush(server));
    corrupt_table(data.path(), b"TheDeny");
    corrupt_table(data.path(), b"the-deed");

    let report = recover(data.path(), &[ACCEPT]).success();
    assert!(report.contains("in doubt: photos: its policy"), "{report}");
    assert!(report.contains("vault/deed version") && report.contains("it has a legal hold now"), "{report}");
    let server = start(&data);
    assert_eq!(send(&server, Request::new("DELETE", &deed)).status, 403);
    assert_eq!(unreadable(&server, small), [], "root still reads");
    // Only now: a recovery removes every credential that the corrupt table's Bloom filter matches, also by chance.
    let added = esker_aws(&server, &["user", "add", "anna", "--policy", "read-write"]).success();
    let value = |name: &str| {
        let mut words = added.split_whitespace();
        words
            .find_map(|word| word.strip_prefix(name))
            .unwrap_or_else(|| panic!("{added}"))
            .trim_matches('\'')
            .to_owned()
    };
    let keys = (value("AWS_ACCESS_KEY_ID="), value("AWS_SECRET_ACCESS_KEY="));
    let anna = sdk::client_as(&server, &keys.0, &keys.1, REGION);
    let read = || anna.get_object().bucket("photos").key("001").send();
    sdk::assert_fails(read().await, 403, "AccessDenied");
    send(&server, Request::new("DELETE", "/photos?policy")).expect_status(204);
    read().await.expect("only the closed policy was in her way");
}

#[test]
fn a_node_that_cannot_read_its_own_registration_ends_with_the_remedy() {
    let options = || Options::default().args(&["--zone", "the-only-zone"]);
    let data = Arc::new(scratch_dir());
    let start = || Server::start_on(&data, options());
    stop(start().expect("a new node"));
    let await_flush = rotate_journal(data.path());
    let server = start().expect("a sound node");
    await_flush();
    // Rewrites the group's row, which shares the block and would end the start sooner.
    put(&server, "/early", "").expect_status(200);
    stop(server);
    let table = corrupt_table(data.path(), b"the-only-zone").display().to_string();
    let refusal = start().err().expect("it can't serve");
    let last = refusal.trim_end().lines().last().expect("a message");
    assert!(last.contains(&table) && last.contains("esker recover"), "{refusal}");
    recover(data.path(), &[ACCEPT]).success();
    let server = start().expect("a recovered node");
    await_healthy(&server);
    put(&server, "/photos", "").expect_status(200);
    put(&server, "/photos/large", large(0)).expect_status(200);
}

#[test]
fn the_log_makes_up_for_a_corrupt_journal() {
    let server = flush(filled(small));
    for round in 0..3 {
        put(&server, "/photos/late", format!("late-{round}")).expect_status(200);
    }
    let data = stop(server);
    let journal = corrupt_journal(data.path(), b"late-1").display().to_string();
    let refusal = Server::start_on(&data, Options::default()).err().expect("commits are missing");
    assert!(refusal.contains(&journal) && refusal.contains("esker recover"), "{refusal}");
    assert!(recover(data.path(), &[]).success().contains("Nothing is lost"));
    let server = start(&data);
    assert_eq!(
        (unreadable(&server, small), get(&server, "/photos/late").text()),
        (vec![], "late-2".to_owned())
    );
}

#[test]
fn a_write_that_a_quota_refused_stays_refused_when_the_log_is_applied_again() {
    let server = flush(filled(small));
    let quota = (OBJECTS * 16_000 + 1000).to_string();
    esker_aws(&server, &["bucket", "quota", "photos", &quota]).success();
    put(&server, "/photos/late", "the first to be lost").expect_status(200);
    assert!(put(&server, "/photos/000", large(0)).status >= 400);
    let data = stop(server);
    corrupt_journal(data.path(), b"the first to be lost");
    assert!(recover(data.path(), &[]).success().contains("Nothing is lost"));
    assert_eq!(unreadable(&start(&data), small), []);
}

#[test]
fn data_is_kept_when_whole_keyspaces_are_gone() {
    let server = flush(filled(large));
    put(&server, "/photos/late", large(OBJECTS)).expect_status(200);
    let data = stop(server);
    let table = corrupt_table(data.path(), b"mark-100");
    std::fs::remove_dir_all(table.ancestors().nth(2).expect("its keyspace")).expect("it is there");
    assert_eq!(recover(data.path(), &[]).code, Some(1));
    // The first recovery begins a new log, so the second one has nothing but the writes since.
    let report = recover(data.path(), &[ACCEPT]).success();
    assert!(report.contains(&format!("found: the data of {OBJECTS} objects")), "{report}");
    let server = start(&data);
    put(&server, "/photos/later", large(OBJECTS + 1)).expect_status(200);
    stop(server);
    std::fs::remove_dir_all(data.path().join("kv")).expect("there is an index");
    let report = recover(data.path(), &[ACCEPT]).success();
    assert!(report.contains(&format!("found: the data of {} objects", OBJECTS + 2)), "{report}");
}

#[test]
fn the_index_makes_up_for_a_lost_log_and_an_interrupted_recovery_continues() {
    let data = stop(filled(large));
    std::fs::remove_dir_all(data.path().join("wal")).expect("there is a log");
    assert!(recover(data.path(), &[]).stdout.contains("the log is corrupt, truncated or missing"));
    recover(data.path(), &[ACCEPT]).success();

    // As after a crash between moving the old index away and the new one in.
    let new = data.path().join("recovered/new");
    std::fs::create_dir_all(&new)
        .and_then(|()| std::fs::rename(data.path().join("kv"), new.join("kv")))
        .expect("moved");
    let refusal = Server::start_on(&data, Options::default()).err().expect("it is half done");
    assert!(refusal.contains("run `esker recover` again"), "{refusal}");
    recover(data.path(), &[]).success();
    let server = start(&data);
    await_healthy(&server);
    assert_eq!(unreadable(&server, large), []);
    put(&server, "/photos/new", large(0)).expect_status(200);
}

#[test]
fn a_node_with_a_corrupt_index_can_be_salvaged() {
    let data = stop(flush(filled(small)));
    corrupt_table(data.path(), &small(7)[..32]);
    let (repository, restored) = (scratch_dir(), Arc::new(scratch_dir()));
    let salvage = |flags: &[&str]| {
        run(esker().arg("salvage").arg(repository.path()).arg("--data-dir").arg(data.path()).args(flags))
            .success()
    };
    let salvaged = salvage(&[]);
    assert!(salvaged.contains("lost: photos/007"), "{salvaged}");
    let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect(text);
    let (salvaged, refused) = (json(&salvage(&["--json"])), recover(data.path(), &["--json"]));
    assert!(salvaged["backup"]["salvaged"] == true && salvaged["data"]["new_bytes"] == 0, "{salvaged}");
    assert!(refused.code == Some(1) && json(&refused.stdout)["recovered"] == false, "{refused:?}");
    let recovered = json(&recover(data.path(), &["--json", ACCEPT]).success());
    assert!(Path::new(recovered["old_files"].as_str().expect("a path")).is_dir(), "{recovered}");
    for document in [salvaged, json(&refused.stdout), recovered] {
        let findings = document["recovery"]["findings"].as_array().expect("a list");
        let loss = findings.iter().find(|finding| finding["kind"] == "lost").expect("a loss");
        assert_eq!(loss["description"], "photos/007 version null: its data; it is still listed");
    }
    let mut restore = esker();
    restore.arg("restore").arg(repository.path()).arg("--data-dir").arg(restored.path());
    run(restore.arg("--identity-key").arg(data.path().join("identity.key")).arg(ACCEPT)).success();
    assert!(matches!(unreadable(&start(&restored), small)[..], [(7, 400..500)]));
}
