//! `esker server --apply` on one node: when a file is applied, and what it never brings back.

use e2e::cluster::PATIENCE;
use e2e::http::{send, send_unsigned};
use e2e::index_files::{corrupt_table, rotate_journal};
use e2e::program::{esker_aws, run};
use e2e::released::Release;
use e2e::request::Request;
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use std::path::Path;

const SECRET: &str = "the secret of all keys";

/// A file with the bucket `photos` and these users, each with a key of its own name.
fn declare(dir: &Path, users: &[&str]) -> Options {
    let user = |name: &&str| {
        format!(
            "[users.{name}]\naccess = {{ photos = 'read-write' }}\nkeys.{name}.secret = {{ file = 'secret' }}\n"
        )
    };
    let (path, users) = (dir.join("store.toml"), users.iter().map(user).collect::<String>());
    std::fs::write(dir.join("secret"), SECRET).expect("the directory is ours");
    std::fs::write(&path, format!("[buckets.photos]\nversioning = true\n{users}")).expect("it is ours");
    Options::default().env("ESKER_APPLY", path.to_str().expect("UTF-8"))
}

fn with_access<'a>(server: &Server, keys: &[&'a str]) -> Vec<&'a str> {
    let has_access = |key: &&str| {
        let signer =
            Signer { access_key: (*key).to_owned(), secret_key: SECRET.to_owned(), ..Signer::root(server) };
        send_unsigned(server, &signer.sign(Request::new("GET", "/photos"))).status == 200
    };
    keys.iter().copied().filter(has_access).collect()
}

fn health(server: &Server) -> String {
    run(esker().args(["health", "--address", &server.console().to_string()])).success()
}

#[track_caller]
fn await_no_remark(server: &Server) {
    let is_gone = || Some(health(server)).filter(|told| told.contains("--apply")).map_or(Ok(()), Err);
    assert_eq!(eventually("the remark is gone", PATIENCE, is_gone), Ok(()));
}

#[test]
fn only_a_changed_file_is_applied() {
    let home = scratch_dir();
    let mut server = Server::start_with(declare(home.path(), &[]));
    for (users, status) in [(&[][..], 404), (&["anna"], 200), (&[], 200)] {
        send(&server, Request::new("DELETE", "/photos"));
        declare(home.path(), users);
        server.restart();
        send(&server, Request::new("HEAD", "/photos")).expect_status(status);
    }
    assert_eq!(with_access(&server, &["anna"]), ["anna"], "a start removes nothing");
}

#[test]
fn going_back_to_an_earlier_file_restores_its_rights_but_no_revoked_key() {
    let (home, users) = (scratch_dir(), ["anna", "bert"]);
    let mut server = Server::start_with(declare(home.path(), &users));
    std::fs::write(home.path().join("store.toml"), "[users.anna]\naccess = {}\n").unwrap();
    server.restart();
    assert_eq!(with_access(&server, &users), ["bert"]);
    esker_aws(&server, &["key", "remove", "bert"]).success();
    declare(home.path(), &users);
    server.restart();
    assert_eq!(with_access(&server, &users), ["anna"]);
}

#[test]
fn a_secret_that_cannot_be_compared_does_not_count_as_applied() {
    let home = scratch_dir();
    let mut server = Server::start_with(declare(home.path(), &["anna"]));
    declare(home.path(), &["anna", "bert"]);
    std::fs::write(home.path().join("secret"), "a secret that was rotated").unwrap();
    server.restart();
    server.sigterm_and_wait();
    let options = declare(home.path(), &["anna", "bert"]);
    std::fs::remove_file(home.path().join("secret")).unwrap();
    let server = Server::start_on(&server.data(), options).unwrap();
    let has_compared = || server.logs().contains("not known to match").then_some(()).ok_or(server.logs());
    assert_eq!(eventually("it has compared", PATIENCE, has_compared), Ok(()));
    assert!(health(&server).contains("only partly applied"));
}

#[test]
fn a_start_enables_nobody_and_reports_it() {
    let home = scratch_dir();
    let mut server = Server::start_with(declare(home.path(), &["anna"]));
    esker_aws(&server, &["user", "disable", "anna"]).success();
    std::fs::write(home.path().join("store.toml"), "[users.anna]\ndisabled = false\n").unwrap();
    server.restart();
    assert_eq!(with_access(&server, &["anna"]), [""; 0]);
    assert!(health(&server).contains("only partly applied"));
}

#[test]
fn a_start_that_fails_midway_logs_its_changes() {
    let home = scratch_dir();
    let options = declare(home.path(), &[]);
    // Only the server knows that it has no key ring.
    std::fs::write(
        home.path().join("store.toml"),
        "[buckets.photos]\nencryption = { algorithm = 'AES256' }\n",
    )
    .unwrap();
    let said = Server::start_in(&home.path().join("data"), options).err().expect("it fails");
    assert!(said.contains("not applied") && said.contains("add buckets.photos"), "{said}");
    assert!(!said.contains("add buckets.photos.encryption"), "{said}");
}

#[test]
fn a_new_store_gets_the_users_of_a_late_first_file() {
    let (home, users) = (scratch_dir(), ["anna", "bert"]);
    let mut server = Server::start();
    esker_aws(&server, &["user", "add", "anna"]).success();
    esker_aws(&server, &["user", "remove", "anna", "--yes"]).success();
    server.sigterm_and_wait();
    let server = Server::start_on(&server.data(), declare(home.path(), &users)).unwrap();
    assert_eq!(with_access(&server, &users), ["bert"]);
}

#[test]
fn a_user_who_was_removed_before_an_upgrade_stays_removed() {
    let (home, release) = (scratch_dir(), Release::numbered("0.5.0"));
    let (data, ring) = (release.data(), release.key_ring().unwrap());
    let start = |options: Options| Server::start_on(&data, options.env("ESKER_KEY_RING", &ring)).unwrap();
    let mut held = start(Options::default().args(&["--hold-upgrade"]));
    esker_aws(&held, &["user", "add", "gina"]).success();
    esker_aws(&held, &["user", "remove", "gina", "--yes"]).success();
    held.sigterm_and_wait();
    let mut server = start(declare(home.path(), &[]));
    declare(home.path(), &["gina"]);
    server.restart();
    assert!(!esker_aws(&server, &["user", "list"]).success().contains("gina"));
    assert!(server.logs().contains("none that were revoked, and run esker apply FILE"), "{}", server.logs());
}

#[test]
fn revoked_users_and_keys_stay_revoked_when_the_file_changes_and_after_a_restore() {
    let (home, users) = (scratch_dir(), ["anna", "bert", "carl", "dora", "emil", "fred", "gina"]);
    let path = |name: &str| home.path().join(name).display().to_string();
    let mut server = Server::start_with(declare(home.path(), &users[..4]));
    // No start ever sees this user exist.
    declare(home.path(), &users[..5]);
    esker_aws(&server, &["apply", &path("store.toml"), "--yes"]).success();
    assert_eq!(with_access(&server, &users), users[..5]);
    for line in [
        "user remove anna --yes",
        "user disable bert",
        "key remove carl",
        "key disable dora",
        "key remove emil",
    ] {
        esker_aws(&server, &Vec::from_iter(line.split(' '))).success();
    }
    declare(home.path(), &users[..6]);
    server.restart();
    assert_eq!(with_access(&server, &users), ["fred"]);
    assert!(!esker_aws(&server, &["user", "list"]).success().contains("anna"));
    assert!(server.logs().lines().any(|line| line.contains("WARN") && line.contains("anna")));
    assert!(!server.logs().contains(SECRET));
    server.restart();
    assert!(health(&server).contains("esker apply FILE --check"));

    esker_aws(&server, &["backup", &path("saved")]).success();
    let restore = ["restore", &path("saved"), "--data-dir", &path("new"), "--identity-key"];
    run(esker().args(restore).arg(server.data_dir().join("identity.key"))).success();
    let mut restored = Server::start_in(&home.path().join("new"), declare(home.path(), &users)).unwrap();
    assert_eq!(with_access(&restored, &users), ["fred"], "gina may have been revoked after the backup");
    assert!(restored.logs().lines().any(|line| line.contains("gina") && line.contains("esker apply")));
    assert!(health(&restored).contains("only partly applied"));
    esker_aws(&restored, &["apply", &path("store.toml"), "--yes"]).success();
    assert_eq!(with_access(&restored, &["gina"]), ["gina"]);
    await_no_remark(&restored);
    esker_aws(&restored, &["key", "remove", "gina"]).success();
    restored.restart();
    assert!(!health(&restored).contains("--apply"), "later changes are drift, as after any applied file");
}

#[test]
fn a_start_creates_no_user_once_a_recovery_may_have_lost_changes() {
    let (home, users) = (scratch_dir(), ["anna", "bert"]);
    let data = home.path().join("data");
    Server::start_in(&data, declare(home.path(), &users[..1])).unwrap().sigterm_and_wait();
    std::fs::remove_dir_all(data.join("wal")).unwrap();
    run(esker().args(["recover", "--accept-data-loss", "--data-dir"]).arg(&data)).success();
    let server = Server::start_in(&data, declare(home.path(), &users)).unwrap();
    assert_eq!(with_access(&server, &users), ["anna"]);
}

#[test]
fn revoked_users_and_keys_stay_revoked_when_a_recovery_loses_identities() {
    let (home, users) = (scratch_dir(), ["anna", "bert", "carl"]);
    let data = home.path().join("data");
    let start = |users| Server::start_in(&data, declare(home.path(), users)).unwrap();
    let recover = || run(esker().args(["recover", "--accept-data-loss", "--data-dir"]).arg(&data)).success();
    let assert_none_revived = || {
        let mut server = start(&users[..2]);
        assert!(server.logs().contains("applying the file"), "{}", server.logs());
        assert_eq!(with_access(&server, &users[..2]), [""; 0]);
        assert!(!esker_aws(&server, &["user", "list"]).success().contains("anna"));
        server.sigterm_and_wait();
    };
    let mut server = start(&users);
    esker_aws(&server, &["user", "remove", "anna", "--yes"]).success();
    esker_aws(&server, &["key", "remove", "bert"]).success();
    server.sigterm_and_wait();
    let await_flush = rotate_journal(&data);
    let mut server = start(&users);
    await_flush();
    server.sigterm_and_wait();

    // Every row of the record of removals has this field.
    corrupt_table(&data, b"has_overflowed");
    let report = recover();
    assert!(report.contains("identity rows"), "{report}");
    assert_none_revived();

    // The log began anew with that recovery, so this loses all identities, and that recovery's doubt.
    std::fs::remove_dir_all(data.join("kv")).unwrap();
    recover();
    assert_none_revived();
}

#[test]
fn a_file_and_buckets_are_set_up_with_https_and_in_any_region() {
    let home = scratch_dir();
    let options = declare(home.path(), &["anna"]).https().args(&["--region", "eu-north-1"]);
    let server = Server::start_with(options.env("ESKER_BUCKET", "photos,more"));
    let file = home.path().join("store.toml");
    esker_aws(&server, &["apply", file.to_str().unwrap(), "--check", "--region", "eu-north-1"]).success();
    assert!(esker_aws(&server, &["bucket", "list", "--region", "eu-north-1"]).success().contains("more"));
}

#[test]
fn a_bad_file_stops_the_start_with_its_line_before_there_is_a_store() {
    let home = scratch_dir();
    let (options, file) = (declare(home.path(), &[]), home.path().join("store.toml"));
    std::fs::write(&file, "[buckets.photos]\n\nversoning = true\n").unwrap();
    let started = Server::start_in(&home.path().join("data"), options).err().expect("it fails");
    let checked = run(esker().args(["server", "--check-config", "--apply"]).arg(file)).failure();
    for said in [started, checked] {
        assert!(said.contains("store.toml:3: "), "{said}");
    }
    assert!(!home.path().join("data").exists());
}

#[test]
fn a_pipe_or_a_device_does_not_pass_for_an_empty_file() {
    let home = scratch_dir();
    let pipe = home.path().join("pipe").display().to_string();
    run(std::process::Command::new("mkfifo").arg(&pipe)).success();
    // Without a writer, a program that opens the pipe would hang instead of failing this test.
    let _writer = std::fs::File::options().read(true).write(true).open(&pipe).unwrap();
    let server = Server::start_with(declare(home.path(), &["anna"]));
    let check = |flag, file| run(esker().args(["server", "--check-config", flag, file]));
    for file in [&pipe, "/dev/zero"] {
        let pruned = esker_aws(&server, &["apply", file, "--prune", "--yes"]);
        for ended in [pruned, check("--apply", file), check("--config", file)] {
            assert!(ended.code != Some(0) && ended.stderr.contains("a pipe or a device"), "{ended:?}");
        }
    }
    assert_eq!(with_access(&server, &["anna"]), ["anna"]);
    check("--config", "/dev/null").success();
}

#[test]
fn an_unfinished_upgrade_postpones_the_file() {
    let home = scratch_dir();
    let options = declare(home.path(), &["anna"]);
    let held = Server::start_with(options.args(&["--hold-upgrade"]));
    send(&held, Request::new("HEAD", "/photos")).expect_status(404);
    assert!(health(&held).contains("NOT applied: it needs format level 6"));
    esker_aws(&held, &["admin", "upgrade", "finish", "--yes"]).success();
    await_no_remark(&held);
    assert_eq!(with_access(&held, &["anna"]), ["anna"], "this store has never had a user to remove");
}

#[test]
fn a_lost_identity_key_postpones_the_file() {
    let (home, users) = (scratch_dir(), ["anna", "bert"]);
    let mut server = Server::start_with(declare(home.path(), &[]));
    std::fs::remove_file(server.data_dir().join("identity.key")).unwrap();
    declare(home.path(), &users);
    server.restart();
    assert!(health(&server).contains("NOT applied: it waits until the identity key"));
    esker_aws(&server, &["admin", "identity-key", "replace"]).success();
    await_no_remark(&server);
    assert_eq!(with_access(&server, &users), users);
}
