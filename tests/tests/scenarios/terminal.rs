//! What reaches an operator's terminal: root's secret, which no log gets, and keys that can't take it over.

use e2e::bucket::{Bucket, State};
use e2e::http::send;
use e2e::output::Output;
use e2e::program::{AwsCli, esker_aws, run};
use e2e::request::{Request, path_of};
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, binary, esker, scratch_dir};
use e2e::undo::last_change;
use e2e::wait::eventually;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

fn lists_users(endpoint: &str, [access_key, secret_key]: [&str; 2]) {
    let keys = [("AWS_ACCESS_KEY_ID", access_key), ("AWS_SECRET_ACCESS_KEY", secret_key)];
    run(esker().args(["user", "list", "--endpoint-url", endpoint]).env_clear().envs(keys)).success();
}

/// Kills a process that is not our child.
struct Orphan(Pid);

impl Drop for Orphan {
    fn drop(&mut self) {
        let _ = kill_process(self.0, Signal::KILL);
    }
}

#[test]
fn a_terminal_is_shown_generated_root_keys_and_closing_it_does_not_end_the_node() {
    let data = scratch_dir();
    let line = r#"echo pid $$; exec "$BINARY" server --data-dir "$DATA" --address 127.0.0.1:0 --console-address 127.0.0.1:0 --access-log"#;
    let mut script = Command::new("/usr/bin/script");
    script.args(["--quiet", "--command", line, "/dev/null"]).env_clear();
    script.env("BINARY", binary()).env("DATA", data.path()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut terminal = script.spawn().expect("util-linux has script");
    let output = Output::default();
    output.collect(terminal.stdout.take().expect("piped"));
    let shown =
        |start: &str| output.await_line(start, PATIENCE).unwrap_or_else(|_| panic!("{:?}", output.lines()));
    let _node = Orphan(shown("pid ").parse().ok().and_then(Pid::from_raw).expect("a process id"));
    let [endpoint, access_key, secret_key] = ["ENDPOINT_URL", "ACCESS_KEY_ID", "SECRET_ACCESS_KEY"]
        .map(|name| shown(&format!("  export AWS_{name}=")));
    shown("Ready");
    terminal.kill().expect("it runs");
    terminal.wait().expect("it was not waited for yet");
    // The first request is logged to a terminal that is gone.
    (0..2).for_each(|_| lists_users(&endpoint, [&access_key, &secret_key]));
}

/// What a terminal shows of a command, to which the user types an answer.
fn on_terminal(server: &Server, command: &str, answer: &str) -> String {
    let line =
        format!(r#"echo {answer} | /usr/bin/script --quiet --command '"$BINARY" {command}' /dev/null"#);
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &line]).env_clear().env("BINARY", binary()).env("AWS_ENDPOINT_URL", server.endpoint());
    shell.env("TERM", "xterm");
    run(shell.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY)).stdout
}

#[tokio::test]
async fn a_forks_progress_has_a_total() {
    let server = Server::shared();
    let bucket = Bucket::create(&*server, State::Enabled).await;
    for key in ["a/1", "a/2", "b"] {
        bucket.put(key, b"x").await;
    }
    for (folder, total) in [("", 3), ("/a/", 2)] {
        let shown = on_terminal(&server, &format!("fork {}{folder} fork-of-{total}", bucket.name), "");
        assert!(shown.contains(&format!("of {total} (estimated)")), "{shown}");
    }
}

#[test]
fn removing_a_user_or_an_account_asks_on_a_terminal() {
    let server = Server::shared();
    esker_aws(&*server, &["user", "add", "asked"]).success();
    for (answer, says, exists) in [("n", "nothing was removed", Some(0)), ("y", "keys are removed", Some(1))]
    {
        let shown = on_terminal(&server, "user remove asked", answer);
        assert!(shown.contains("AKIA") && shown.contains("[y/N]") && shown.contains(says), "{shown}");
        assert_eq!(esker_aws(&*server, &["user", "show", "asked"]).code, exists);
    }
    for (answer, says) in [("n", "nothing was removed"), ("y", "NoSuchEntity")] {
        let shown = on_terminal(&server, "account remove nobody", answer);
        assert!(shown.contains("[y/N]") && shown.contains(says), "{shown}");
    }
}

#[test]
fn removing_a_user_does_not_ask_if_nobody_could_see_or_answer_the_question() {
    let server = Server::shared();
    for ending in ["2>/dev/null", "</dev/null", "--yes"] {
        esker_aws(&*server, &["user", "add", "unasked"]).success();
        let shown = on_terminal(&server, &format!("user remove unasked {ending}"), "n");
        assert!(shown.contains("keys are removed") && !shown.contains("[y/N]"), "{ending}: {shown}");
    }
}

#[test]
fn what_cannot_be_reversed_asks_on_a_terminal() {
    let server = Server::start();
    esker_aws(&server, &["bucket", "add", "photos"]).success();
    send(&server, Request::new("PUT", "/photos/cat").body("seven b")).expect_status(200);
    esker_aws(&server, &["snapshot", "take", "photos", "open"]).success();
    let snapshots = || esker_aws(&server, &["snapshot", "list", "photos", "--json"]).success();
    let before = snapshots();
    for (command, says) in [
        ("snapshot take photos x --lock 3650d", "now has 7 B"),
        ("snapshot lock photos open 3650d", "until 20"),
        ("snapshot schedule photos daily --every 1d --count 7 --lock 7d", "locked for"),
        ("batch retain s3://photos/list --mode compliance --until 2090-01-01", "Until 2090-01-01"),
        ("lifecycle resume photos", "lifecycle simulate photos"),
        ("job resume lifecycle", "restored buckets"),
        ("key remove AKIAEXAMPLE", "key disable"),
        ("admin upgrade finish", "Earlier releases"),
        ("admin node replace 7f3a --accept-data-loss", "only copy"),
        ("admin disk replace /mnt/d1 --accept-data-loss", "only copy"),
        ("admin cluster set --groups 2", "never be removed"),
        ("admin identity-key replace", "new access keys"),
        ("admin root-key reset", "root keys"),
        ("admin root-key retire 0a0b", "at once"),
        ("admin key encrypt photos", "key ring"),
    ] {
        let shown = on_terminal(&server, command, "n");
        assert!([says, "[y/N]", "nothing was changed"].iter().all(|part| shown.contains(part)), "{shown}");
    }
    assert_eq!(snapshots(), before);
    for (name, ending, answer) in
        [("agreed", "", "y"), ("flagged", "--yes", "n"), ("scripted", "</dev/null", "n")]
    {
        let shown = on_terminal(&server, &format!("snapshot take photos {name} --lock 1d {ending}"), answer);
        assert!(snapshots().contains(name) && shown.contains("[y/N]") == (answer == "y"), "{shown}");
    }
    assert!(on_terminal(&server, "admin upgrade finish --yes", "n").contains("is finished"));
}

#[test]
fn finishing_an_import_asks_on_a_terminal_unless_no_prompt_is_given() {
    let (source, target) = (Server::start(), Server::start());
    let from =
        format!("{} --source-access-key {ACCESS_KEY} --source-secret-key {SECRET_KEY}", source.endpoint());
    for (bucket, flag, answer, asks, write_status) in [
        ("declined", "", "n", true, 409),
        // Here --yes only agrees to remove versions.
        ("flagged", "--yes", "n", true, 409),
        ("agreed", "", "y", true, 200),
        ("unasked", "--no-prompt", "n", false, 200),
    ] {
        esker_aws(&source, &["bucket", "add", bucket]).success();
        let copied = on_terminal(&target, &format!("import copy {from} {bucket}"), "n");
        assert!(copied.contains(&format!("{bucket}: copied")), "{copied}");
        let shown = on_terminal(&target, &format!("import finish {from} {bucket} {flag}"), answer);
        for part in ["never follow the source again", "[y/N]"] {
            assert_eq!(shown.contains(part), asks, "{shown}");
        }
        send(&target, Request::new("PUT", &path_of(bucket, "key"))).expect_status(write_status);
    }
}

#[test]
fn the_audit_log_escapes_what_a_terminal_would_obey() {
    const KEY: &str = "hidden\u{9b}\u{202e}";
    let server = Server::start_with(Options::default().args(&["--audit-log", "-"]));
    esker_aws(&server, &["bucket", "add", "photos"]).success();
    send(&server, Request::new("PUT", &path_of("photos", KEY))).expect_status(200);
    let line = eventually("the upload is logged", PATIENCE, || {
        let logs = server.logs();
        logs.lines().find(|line| line.contains("\"PutObject\"")).map(str::to_owned).ok_or(logs)
    });
    let line = line.unwrap_or_else(|why| panic!("{why}"));
    assert!(line.contains(r#""key":"hidden\u009b\u202e""#), "{line}");
}

#[test]
fn other_words_for_undo_lead_to_it_and_to_nothing_destructive() {
    for line in
        ["snapshot restore photos x", "bucket revert photos", "rollback photos", "restore photos --to x"]
    {
        let refused = run(esker().args(line.split(' '))).failure();
        assert!(refused.contains("esker undo BUCKET --to"), "{refused}");
        assert!(!["erase", "remove", "--stop-notice"].iter().any(|word| refused.contains(word)), "{refused}");
    }
}

#[test]
fn a_log_gets_no_derived_root_secret_but_a_command_that_gives_keys() {
    let free = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    let (address, folder) = (free.expect("a port").to_string(), scratch_dir());
    let file = folder.path().join("secret").display().to_string();
    std::fs::write(&file, "0123456789abcdef").expect("the directory is ours");
    let cluster = ["--cluster-address", &address, "--peers", &address, "--cluster-secret-file", &file];
    let server = Server::start_with(Options::default().generated_root().args(&cluster));
    let logs = server.logs();
    assert!(!logs.contains("8CRjVDHUdf8w0qwIcQdfrHMQ5fm3k4u3OkYV1_2M"), "{logs}");
    let (_, command) = logs.lines().find_map(|line| line.split_once("new keys: esker ")).expect(&logs);
    let told = run(esker().args(command.split(' ').map(|word| word.replace("FILE", &file)))).success();
    let made = ["AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="]
        .map(|name| told.split_whitespace().find_map(|word| word.strip_prefix(name)).expect(&told));
    lists_users(&server.endpoint(), made);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_prints_the_control_characters_of_a_key() {
    const FOLDER: &str = "a\x1b[2K\r\nforged\u{9b}\u{202e}/";
    // Its objects are ten minutes old, so with days of one second a lifecycle rule is due.
    let server = Server::start_with(Options::default().env("ESKER_TEST_CLOCK_OFFSET_SECONDS", "-600"));
    let bucket = Bucket::create(&server, State::Enabled).await;
    let (name, key) = (bucket.name.as_str(), format!("{FOLDER}key"));
    let put =
        |key: &str| send(&server, Request::new("PUT", &path_of(name, key)).body(key)).expect_status(200);
    let gone = put(&format!("{FOLDER}gone"));
    let start = last_change(&server, name).to_string();
    esker_aws(&server, &["reader", "add", name, "index"]).success();
    put(&key);
    let version = gone.header("x-amz-version-id").expect("the bucket keeps versions");
    bucket.delete_version(&format!("{FOLDER}gone"), version).await;
    let files = scratch_dir();
    let rules = files.path().join("rules.json").display().to_string();
    let expire =
        r#"{"Rules":[{"Status":"Enabled","Filter":{},"Expiration":{"Date":"2020-01-01T00:00:00Z"}}]}"#;
    std::fs::write(&rules, expire).expect("the directory is ours");

    let json = esker_aws(&server, &["diff", name, &start, "--json"]).success();
    let last: Value = serde_json::from_str(json.lines().last().expect("two lines")).expect("JSON");
    assert!(json.is_ascii() && last["key"] == key, "{json}");
    let json = esker_aws(&server, &["changes", name, "--json"]).success();
    let first: Value = serde_json::from_str(json.lines().next().expect("two lines")).expect("JSON");
    assert!(json.is_ascii() && first["key"] == key, "{json}");
    let (folder, part) = (format!("{name}/{FOLDER}"), format!("{name}/a"));
    for args in [
        &["diff", name, &start][..],
        &["changes", name],
        &["usage", name],
        &["lifecycle", "simulate", name, "--rules", &rules],
        &["bucket", "empty", name, "--prefix", "a"],
        &["undo", &part, "--to", &start],
        &["undo", &part, "--to", &start, "--yes"],
        &["undo", &folder, "--to", &start, "--yes", "--detach"],
        &["undo", "list", name],
    ] {
        let mut command = esker();
        command.args(args);
        let told = AwsCli::new(&server).other(command, &[("ESKER_TEST_DAY_SECONDS", "1")]);
        let text = told.stdout + &told.stderr;
        assert!(
            !text.contains(['\x1b', '\r', '\u{9b}', '\u{202e}']) && !text.contains("\nforged"),
            "{text:?}"
        );
        let is_named = text.contains(r#""a\u001b[2K\u000d\nforged\u009b\u202e/"#);
        assert!(is_named || args.contains(&"--detach"), "{args:?}: {text}");
    }
}
