//! `esker server --apply` on one node: when a file is applied, and what it never brings back.

use e2e::cluster::PATIENCE;
use e2e::http::{send, send_unsigned};
use e2e::program::{esker_aws, run};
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
    let health = run(esker().args(["health", "--address", &server.console().to_string()])).success();
    assert!(health.contains("esker apply FILE --check"), "{health}");

    esker_aws(&server, &["backup", &path("saved")]).success();
    let restore = ["restore", &path("saved"), "--data-dir", &path("new"), "--identity-key"];
    run(esker().args(restore).arg(server.data_dir().join("identity.key"))).success();
    let restored = Server::start_in(&home.path().join("new"), declare(home.path(), &users)).unwrap();
    assert_eq!(with_access(&restored, &users), ["fred"], "gina may have been revoked after the backup");
    assert!(restored.logs().lines().any(|line| line.contains("gina") && line.contains("esker apply")));
    esker_aws(&restored, &["apply", &path("store.toml"), "--yes"]).success();
    assert_eq!(with_access(&restored, &["gina"]), ["gina"]);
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
fn an_unfinished_upgrade_postpones_the_file() {
    let home = scratch_dir();
    let options = declare(home.path(), &["anna"]);
    let mut held = Server::start_with(options.args(&["--hold-upgrade"]));
    send(&held, Request::new("HEAD", "/photos")).expect_status(404);
    let health = || run(esker().args(["health", "--address", &held.console().to_string()])).stdout;
    assert!(health().contains("NOT applied: it needs format level 6"));
    esker_aws(&held, &["admin", "upgrade", "finish", "--yes"]).success();
    let applied = eventually("the file is applied", PATIENCE, || match health() {
        told if told.contains("only partly applied") => Ok(()),
        told => Err(told),
    });
    // Nothing tells whether anna was removed below level 6.
    assert_eq!((applied, with_access(&held, &["anna"])), (Ok(()), vec![]));
    send(&held, Request::new("HEAD", "/photos")).expect_status(200);
    declare(home.path(), &["anna", "bert"]);
    held.restart();
    assert_eq!(with_access(&held, &["anna", "bert"]), ["bert"]);
}
