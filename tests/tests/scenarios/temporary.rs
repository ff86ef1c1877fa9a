//! `esker server --temporary`: what it prints, what it leaves alone, and what it removes.

use e2e::http::{send, send_unsigned};
use e2e::output::Output;
use e2e::program::run;
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, SECRET_KEY, esker, scratch_dir};
use e2e::serves::Serves;
use e2e::sigv4::Signer;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
const ROOT_FLAGS: [&str; 4] = ["--root-access-key", ACCESS_KEY, "--root-secret-key", SECRET_KEY];

struct Temporary {
    child: Child,
    stdout: Output,
    told: Value,
}

fn command(home: &Path) -> Command {
    let mut command = esker();
    command.args(["server", "--temporary"]).current_dir(home).env("TMPDIR", home);
    command
}

fn entries(dir: &Path) -> usize {
    std::fs::read_dir(dir).expect("the directory is ours").count()
}

impl Temporary {
    fn start(command: &mut Command) -> Temporary {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it runs");
        let (stdout, log) = (Output::default(), Output::default());
        stdout.collect(child.stdout.take().expect("piped"));
        log.collect(child.stderr.take().expect("piped"));
        let mut server = Temporary { child, stdout, told: Value::Null };
        let line = server.stdout.await_line("", PATIENCE).unwrap_or_else(|_| panic!("{:#?}", log.lines()));
        server.told = serde_json::from_str(&line).expect(&line);
        server
    }

    fn field(&self, name: &str) -> String {
        self.told[name].as_str().expect(name).to_owned()
    }

    fn stop(mut self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("it runs");
        assert!(self.stdout.await_end(PATIENCE));
        assert!(self.child.wait().expect("it ran").success());
        assert_eq!(self.stdout.lines().len(), 1, "{:?}", self.stdout.lines());
    }
}

impl Serves for Temporary {
    fn s3(&self) -> SocketAddr {
        self.field("endpoint").trim_start_matches("http://").parse().expect("an address")
    }

    fn console(&self) -> SocketAddr {
        self.field("console").trim_start_matches("http://").parse().expect("an address")
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn two_servers_are_small_and_each_removes_only_its_own_directory() {
    let home = scratch_dir();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "[buckets.two]").unwrap();
    let inherited = [("ESKER_ROOT_ACCESS_KEY", ACCESS_KEY), ("ESKER_ROOT_SECRET_KEY", SECRET_KEY)];
    let start = || {
        Temporary::start(
            command(home.path()).args(["--bucket", "one", "--apply"]).arg(file.path()).envs(inherited),
        )
    };
    let (first, second) = (start(), start());
    assert_ne!(first.field("secretKey"), second.field("secretKey"));
    first.stop(Signal::TERM);
    assert_eq!(entries(home.path()), 1);

    let (access_key, secret_key) = (second.field("accessKey"), second.field("secretKey"));
    let list = Signer { access_key, secret_key, ..Signer::root(&second) }.sign(Request::new("GET", "/"));
    assert_eq!(send_unsigned(&second, &list).expect_status(200).elements("Name"), ["one", "two"]);
    let directory = second.field("directory");
    assert_eq!(std::fs::metadata(&directory).unwrap().mode() & 0o077, 0);
    let used = run(Command::new("du").args(["-sk", &directory])).success();
    assert!(used.split('\t').next().unwrap().parse::<u64>().unwrap() <= 16 << 10, "{used}");
    second.stop(Signal::INT);
    assert_eq!(entries(home.path()), 0);
}

#[test]
fn the_variables_of_a_lasting_store_are_ignored_and_the_others_count() {
    let home = scratch_dir();
    let mut command = command(home.path());
    for name in [
        "APPLY",
        "CONFIG",
        "DATA_DIR",
        "DISK",
        "INDEX_DISK",
        "STATE_DIR",
        "AUDIT_LOG",
        "PEERS",
        "CLUSTER_ADDRESS",
    ] {
        command.env(format!("ESKER_{name}"), home.path().join(name));
    }
    command.args(ROOT_FLAGS);
    command.envs([
        ("ESKER_REQUIRE_DATA", "true"),
        ("ESKER_NEW_BUCKETS", "versioned"),
        ("ESKER_INLINE_SIZE", "1MiB"),
    ]);
    let server = Temporary::start(command.args(["--address", "127.0.0.2:0", "--bucket", "photos"]));
    assert_eq!(server.s3().ip().to_string(), "127.0.0.2");
    // More than the log's first two segments hold.
    for byte in 0..16 {
        let put = send(&server, Request::new("PUT", "/photos/cat").body(vec![byte; 1 << 20]));
        assert!(put.expect_status(200).header("x-amz-version-id").is_some());
    }
    server.stop(Signal::HUP);
    assert_eq!(entries(home.path()), 0);
}

#[test]
fn a_start_that_fails_says_why_and_leaves_nothing() {
    let (home, taken) = (scratch_dir(), TcpListener::bind("127.0.0.1:0").unwrap());
    let taken = taken.local_addr().unwrap().to_string();
    // Only a running store knows that root has this key.
    let file = format!("[users.app]\nkeys.{ACCESS_KEY}.secret = {{ env = 'ESKER_ROOT_SECRET_KEY' }}\n");
    std::fs::write(home.path().join("store.toml"), file).unwrap();
    for (flag, value, why) in [
        ("--data-dir", "data", "cannot be used with"),
        ("--disk", "data", "cannot be used with"),
        ("--config", "store.toml", "cannot be used with"),
        ("--join", &taken, "cannot be used with"),
        ("--bucket", "a", "bucket: \"a\""),
        ("--address", &taken, "in use"),
        ("--apply", "store.toml", "belongs to somebody else"),
    ] {
        let keys = [("ESKER_ROOT_SECRET_KEY", SECRET_KEY)];
        let finished = run(command(home.path()).args([flag, value]).args(ROOT_FLAGS).envs(keys));
        assert_eq!((finished.stdout.as_str(), entries(home.path())), ("", 1), "{flag}");
        let said = finished.failure();
        assert!(said.contains(why), "{said}");
    }
    assert!(run(command(home.path()).env("TMPDIR", "missing")).failure().contains("set TMPDIR"));
}
