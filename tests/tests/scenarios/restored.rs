//! A restored store destroys nothing: neither its own versions, nor newer objects at a destination.

use e2e::digest::md5_base64;
use e2e::http::{Response, send};
use e2e::program::{add_store, esker_aws, run};
use e2e::request::Request;
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::wait::eventually;
use std::path::Path;
use std::time::Duration;

const VERSIONED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

fn root(server: &Server, line: &str) -> String {
    esker_aws(server, &line.split(' ').collect::<Vec<_>>()).success()
}

fn put(server: &Server, target: &str, body: &str) -> Response {
    let request = Request::new("PUT", target).header("content-md5", &md5_base64(body.as_bytes()));
    send(server, request.body(body)).expect_status(200)
}

fn get(server: &Server, target: &str) -> Response {
    send(server, Request::new("GET", target))
}

fn await_reply(server: &Server, target: &str, is_it: impl Fn(&Response) -> bool) {
    let seen = eventually(target, Duration::from_secs(60), || {
        let reply = get(server, target);
        if is_it(&reply) { Ok(()) } else { Err(reply.text()) }
    });
    seen.unwrap_or_else(|why| panic!("{why}"));
}

/// Restores `saved` in this directory, and starts the store. Also returns what the restore printed.
fn restore(original: &Server, dir: &Path, options: Options) -> (Server, String) {
    let mut restore = esker();
    restore.current_dir(dir).args(["restore", "saved", "--data-dir", "new", "--identity-key"]);
    let said = run(restore.arg(original.data_dir().join("identity.key"))).success();
    (Server::start_in(&dir.join("new"), options).expect("it starts"), said)
}

/// Makes a bucket with a version that expires after a day, and returns that version's target.
fn expiring(server: &Server, bucket: &str) -> String {
    let rules = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration>\
                 <NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>";
    put(server, &format!("/{bucket}"), "");
    put(server, &format!("/{bucket}?versioning"), VERSIONED);
    put(server, &format!("/{bucket}?lifecycle"), rules);
    let [wanted, _] = ["wanted", "a mistake"].map(|body| put(server, &format!("/{bucket}/key"), body));
    format!("/{bucket}/key?versionId={}", wanted.header("x-amz-version-id").expect("an id"))
}

#[test]
fn restored_versions_expire_only_once_their_rules_are_resumed() {
    let (original, dir) = (Server::start(), scratch_dir());
    // Rules are applied in this order, so an expiry in a later bucket shows that the earlier ones were passed over.
    let [held, docs, logs] = ["held", "docs", "logs"].map(|bucket| expiring(&original, bucket));
    root(&original, "lifecycle pause held");
    root(&original, &format!("backup {}/saved", dir.path().display()));
    let (mut restored, said) =
        restore(&original, dir.path(), Options::default().env("ESKER_TEST_DAY_SECONDS", "1"));
    assert!(said.contains("paused in docs, logs.") && said.contains("esker job resume lifecycle"), "{said}");

    root(&restored, "lifecycle resume logs");
    await_reply(&restored, &logs, |reply| reply.status == 404);
    restored.restart();
    assert_eq!(get(&restored, &docs).text(), "wanted");
    let status = || esker_aws(&restored, &["admin", "status"]).stdout;
    assert!(status().contains("A restore paused the lifecycle rules of docs."), "{}", status());

    root(&restored, "job resume lifecycle");
    await_reply(&restored, &docs, |reply| reply.status == 404);
    assert_eq!(get(&restored, &held).text(), "wanted");
    assert!(!status().contains("lifecycle"), "{}", status());
}

#[test]
fn a_resumed_replication_reports_newer_objects_at_its_destination_and_leaves_them() {
    let (mut original, far, dir) = (Server::start(), Server::start(), scratch_dir());
    put(&far, "/copy", "");
    put(&original, "/photos", "");
    put(&original, "/photos?versioning", VERSIONED);
    let rules = format!(
        "<ReplicationConfiguration><Role>{}</Role><Rule><Status>Enabled</Status><Prefix></Prefix>\
         <Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule></ReplicationConfiguration>",
        add_store(&original, "far", &far.endpoint())
    );
    put(&original, "/photos?replication", &rules);
    let listed = root(&original, "job list --bucket photos");
    let job = listed.split_whitespace().find(|word| word.starts_with("replication:")).expect("its id");
    root(&original, &format!("job pause {job}"));
    for key in ["deleted", "overwritten", "tagged", "unsent"] {
        put(&original, &format!("/photos/{key}"), "old");
    }
    send(&original, Request::new("DELETE", "/photos/deleted")).expect_status(204);
    root(&original, &format!("backup {}/saved", dir.path().display()));
    original.kill9();
    send(&far, Request::new("PUT", "/copy/tagged").header("x-amz-tagging", "set=later").body("old"))
        .expect_status(200);
    let newer = ["/copy/deleted", "/copy/overwritten"];
    for target in newer {
        put(&far, target, "newer");
    }

    let (restored, _) = restore(&original, dir.path(), Options::default());
    root(&restored, &format!("job resume {job}"));
    for (target, status) in [("/photos/unsent", "COMPLETED"), ("/photos/overwritten", "FAILED")] {
        await_reply(&restored, target, |reply| reply.header("x-amz-replication-status") == Some(status));
    }
    assert_eq!(newer.map(|target| get(&far, target).text()), ["newer"; 2]);
    assert_eq!(get(&far, "/copy/unsent").text(), "old");
    assert!(get(&far, "/copy/tagged?tagging").text().contains("later"));
    let shown = root(&restored, &format!("job show {job}"));
    assert!(
        shown.contains("may be newer") && shown.contains("deleted") && !shown.contains("tagged"),
        "{shown}"
    );

    put(&restored, "/photos/overwritten", "chosen");
    await_reply(&far, "/copy/overwritten", |reply| reply.text() == "chosen");
}

#[test]
fn the_status_names_restored_schedules_until_they_are_set_again() {
    let (original, dir) = (Server::start(), scratch_dir());
    let schedule = "snapshot schedule photos daily --every 1d --count 7";
    put(&original, "/photos", "");
    root(&original, schedule);
    root(&original, &format!("backup {}/saved", dir.path().display()));
    let (restored, _) = restore(&original, dir.path(), Options::default());
    let status = || esker_aws(&restored, &["admin", "status"]).stdout;
    assert!(status().contains("Snapshot schedules are paused in photos."), "{}", status());
    root(&restored, schedule);
    assert!(!status().contains("schedules"), "{}", status());
}
