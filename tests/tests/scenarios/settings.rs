//! How the server is started, configured and stopped.

use e2e::bucket::{Bucket, State, unique_name};
use e2e::http::{self, send_unsigned, upload};
use e2e::program::{Finished, run};
use e2e::request::Request;
use e2e::sdk;
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

fn esker_with(args: &[&str]) -> Finished {
    run(esker().args(args))
}

/// The region that a server says its buckets are in.
fn region_of(server: &Server, region: &str) -> Option<String> {
    let signer = Signer { region: region.to_owned(), ..Signer::root(server) };
    let name = unique_name();
    let reply = send_unsigned(server, &signer.sign(Request::new("PUT", &format!("/{name}"))));
    reply.expect_status(200);
    let head = send_unsigned(server, &signer.sign(Request::new("HEAD", &format!("/{name}"))));
    head.header("x-amz-bucket-region").map(str::to_owned)
}

fn config(directory: &Path, text: &str) -> String {
    let path = directory.join("esker.toml");
    std::fs::write(&path, text).expect("the directory is ours");
    path.to_str().expect("UTF-8").to_owned()
}

#[test]
fn settings_version_and_help_tell_what_this_is() {
    let version = esker_with(&["--version"]).success();
    assert!(version.starts_with("esker "), "{version}");
    let help = esker_with(&["--help"]).success();
    assert!(help.contains("server"), "{help}");
    let help = esker_with(&["server", "--help"]).success();
    for flag in ["--data-dir", "--address", "--console-address", "--region", "--config"] {
        assert!(help.contains(flag), "{flag} is missing in:\n{help}");
    }
}

#[test]
fn settings_unknown_flags_and_commands_are_errors() {
    for args in [&["serve"][..], &["server", "--no-such-flag"], &["server", "--address", "nonsense"]] {
        let failure = esker_with(args).failure();
        assert!(!failure.is_empty() && !failure.contains("panicked"), "{args:?}: {failure}");
    }
}

#[test]
fn settings_are_checked_without_a_start() {
    let directory = scratch_dir();
    let data = directory.path().join("data");
    let data = data.to_str().expect("UTF-8");
    let check = |text: &str| {
        let file = config(directory.path(), text);
        run(esker()
            .args(["server", "--check-config", "--config", &file, "--data-dir", data])
            .env("ESKER_DRAIN_SECONDS", "5")
            .env("ESKER_REGOIN", "eu-west-1"))
    };
    let valid = check("garbage_grace = '2h'\nroot_access_key = 'admin'\nroot_secret_key = 'change-me'\n");
    assert_eq!((valid.code, valid.stdout.trim()), (Some(0), "The settings are valid"), "{valid:?}");
    assert!(valid.stderr.contains("did you mean ESKER_REGION?"), "{}", valid.stderr);
    let wrong = check("garbage_grace = '2 huors'\n").failure();
    assert!(wrong.contains("garbage_grace") && wrong.contains("5m"), "{wrong}");
    assert!(!Path::new(data).exists(), "nothing was started");
}

#[test]
fn settings_data_that_must_be_there_is_not_made_anew() {
    let data = Arc::new(scratch_dir());
    let refused = Server::start_on(&data, Options::default().args(&["--require-data"]));
    let refused = refused.err().expect("a disk may not be mounted");
    assert!(refused.contains("there is no data in") && refused.contains("mount"), "{refused}");
    assert_eq!(std::fs::read_dir(data.path()).expect("it is there").count(), 0);
}

#[test]
fn settings_an_unknown_key_in_the_file_is_an_error_that_names_it() {
    let data = Arc::new(scratch_dir());
    let directory = scratch_dir();
    let file = config(directory.path(), "regoin = \"eu-west-1\"\n");
    let failure = Server::start_on(&data, Options::default().args(&["--config", &file]));
    let failure = failure.err().expect("the server refuses to start");
    assert!(failure.contains("regoin"), "{failure}");
}

#[test]
fn settings_a_file_that_is_missing_or_no_toml_is_an_error() {
    let data = Arc::new(scratch_dir());
    let directory = scratch_dir();
    let broken = config(directory.path(), "region = \n");
    for file in [broken.as_str(), "/nonexistent/esker.toml"] {
        let failure = Server::start_on(&data, Options::default().args(&["--config", file]));
        let failure = failure.err().expect("the server refuses to start");
        assert!(failure.contains("esker.toml"), "{failure}");
    }
}

#[test]
fn settings_flag_goes_before_environment_before_file() {
    let directory = scratch_dir();
    let file = config(directory.path(), "region = \"from-file-1\"\n");
    let file_only = Options::default().args(&["--config", &file]);
    assert_eq!(
        region_of(&Server::start_with(file_only.clone()), "from-file-1").as_deref(),
        Some("from-file-1")
    );
    let with_env = file_only.env("ESKER_REGION", "from-env-1");
    assert_eq!(region_of(&Server::start_with(with_env.clone()), "from-env-1").as_deref(), Some("from-env-1"));
    let with_flag = with_env.args(&["--region", "from-flag-1"]);
    assert_eq!(region_of(&Server::start_with(with_flag), "from-flag-1").as_deref(), Some("from-flag-1"));
}

#[tokio::test]
async fn settings_generated_root_credentials_stay_out_of_the_log_and_are_kept_privately() {
    let options = ["--log", "warning", "--access-log", "--new-buckets", "versioned"];
    let mut server = Server::start_with(Options::default().generated_root().args(&options));
    let file = server.data_dir().join("root-keys.toml");
    let kept = std::fs::read_to_string(&file).expect("made at the first start");
    let [access, secret] =
        [1, 3].map(|place| kept.split('"').nth(place).expect("two quoted keys").to_owned());
    assert!(server.logs().contains(&format!("are in {}", file.display())), "{}", server.logs());
    assert!(!server.logs().contains(&secret));
    assert!(access.len() >= 16 && secret.len() >= 32, "{access}");
    let client = sdk::client_as(&server, &access, &secret, "us-east-1");
    client.create_bucket().bucket("first").send().await.expect("the credentials work");
    let versioning = client.get_bucket_versioning().bucket("first").send().await.expect("it is there");
    assert_eq!(versioning.status.map(|status| status.to_string()).as_deref(), Some("Enabled"));

    let created = eventually("the request is logged", Duration::from_secs(30), || {
        let logs = server.logs();
        logs.lines().find(|line| line.contains("CreateBucket")).map(str::to_owned).ok_or(logs)
    });
    let created = created.expect("there is an access log");
    for part in ["esker_access", "client=127.0.0.1", "account=\"root\"", "bucket=first", "status=\"200\""] {
        assert!(created.contains(part), "{part}: {created}");
    }
    let logs = server.logs();
    assert!(logs.contains(&format!("New store in {}", server.data_dir().display())), "{logs}");
    let others = logs.lines().filter(|line| line.contains(" INFO ") && !line.contains("esker_access"));
    assert_eq!(others.collect::<Vec<&str>>(), Vec::<&str>::new(), "warnings were asked for");

    let holders = files_with(server.data_dir(), secret.as_bytes());
    assert!(!holders.is_empty(), "the credentials are kept, or the second start would have others");
    check_private(server.data_dir());
    assert!(server.sigterm_and_wait().success());
    server.restart();
    assert!(!server.logs().contains(&secret));
    let client = sdk::client_as(&server, &access, &secret, "us-east-1");
    client.head_bucket().bucket("first").send().await.expect("the same credentials still work");
}

/// Checks that nobody but their owner can use the files and directories below a directory.
#[track_caller]
fn check_private(directory: &Path) {
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        // The engine may have removed a file that was listed.
        let Ok(found) = std::fs::metadata(&path) else { continue };
        let expected = if found.is_dir() { 0o700 } else { 0o600 };
        assert_eq!(found.permissions().mode() & 0o777, expected, "{}", path.display());
        if found.is_dir() {
            check_private(&path);
        }
    }
}

/// Files below `directory` that contain `needle`.
fn files_with(directory: &Path, needle: &[u8]) -> Vec<std::path::PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files_with(&path, needle));
        } else if std::fs::read(&path)
            .is_ok_and(|bytes| bytes.windows(needle.len()).any(|part| part == needle))
        {
            found.push(path);
        }
    }
    found
}

#[test]
fn settings_secrets_given_are_never_logged() {
    let server = Server::start();
    assert!(!server.logs().contains(e2e::server::SECRET_KEY), "{}", server.logs());
}

#[tokio::test]
async fn settings_a_second_server_on_the_same_data_is_refused() {
    let server = Server::start();
    let second = Server::start_on(&server.data(), Options::default());
    let failure = second.err().expect("the data directory is locked");
    assert!(failure.to_lowercase().contains("lock") || failure.contains("in use"), "{failure}");
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("k", b"x").await;
    assert_eq!(bucket.get("k").await.expect("the first goes on"), b"x");
}

#[test]
fn settings_a_port_that_is_taken_is_an_error_that_names_it() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("an address").to_string();
    let directory = scratch_dir();
    let mut command = esker();
    command.args(["server", "--data-dir"]).arg(directory.path()).args(["--address", &address]);
    let failure = run(command.args(["--console-address", "127.0.0.1:0"]));
    assert_ne!(failure.code, Some(0));
    assert!(format!("{}{}", failure.stdout, failure.stderr).contains(&address), "{failure:?}");
}

#[tokio::test]
async fn settings_sigterm_exits_with_success_and_loses_nothing() {
    let mut server = Server::start();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let id = bucket.put_id("k", b"x").await;
    let status = server.sigterm_and_wait();
    assert_eq!(status.code(), Some(0), "{}", server.logs());
    server.restart();
    let bucket = Bucket { client: sdk::client(&server), ..bucket };
    assert_eq!(bucket.get_version("k", &id).await.expect("there"), b"x");
}

#[tokio::test]
async fn settings_sigterm_lets_a_request_that_runs_finish() {
    let mut server = Server::start();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let request = Request::new("PUT", &format!("/{}/k", bucket.name));
    let mut pieces = 0;
    // The signal comes when the body is half sent, and the server has begun with the request: bytes may wait in
    // a socket that it has not accepted yet.
    let reply = upload(&server, request, 8 << 20, |buffer| {
        buffer.fill(b'x');
        pieces += 1;
        if pieces == 4 {
            let start = Instant::now();
            while http::metric(&server, "esker_gateway_requests_in_flight") == 0 {
                assert!(start.elapsed() < Duration::from_secs(30), "the request never began");
            }
            server.sigterm();
        }
    });
    let id = reply.expect("an answer").expect_status(200).header("x-amz-version-id").map(str::to_owned);
    assert_eq!(server.wait().code(), Some(0));
    server.restart();
    let bucket = Bucket { client: sdk::client(&server), ..bucket };
    let body = bucket.get_version("k", &id.expect("an id")).await.expect("there");
    assert_eq!(body.len(), 8 << 20);
}

#[test]
fn erasure_memory_without_a_unit_is_warned_of() {
    for (size, is_warned_of) in [("96", true), ("96MiB", false), ("0", false)] {
        let server = Server::start_with(Options::default().args(&["--erasure-memory", size]));
        assert_eq!(server.logs().contains("--erasure-memory is only"), is_warned_of, "{size}");
    }
}
