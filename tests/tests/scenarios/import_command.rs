//! `esker import` as a command: its flags, results and exit codes, with another Esker as the source.

use e2e::archive::zip;
use e2e::digest::{base64, md5_base64};
use e2e::http::{send, send_unsigned};
use e2e::program::{Finished, esker_aws, run};
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, esker, scratch_dir};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::process::{Command, Stdio};
use std::time::Duration;

struct Stores {
    source: Server,
    target: Server,
}

impl Stores {
    fn start(source: Options) -> Stores {
        Stores { source: Server::start_with(source), target: Server::start() }
    }

    fn put(&self, path: &str, body: &str) {
        let request = Request::new("PUT", path).header("content-md5", &md5_base64(body.as_bytes()));
        send(&self.source, request.body(body)).expect_status(200);
    }

    /// `line` is the verb, and what follows the URL.
    fn command(&self, line: &str) -> Command {
        let (mut command, mut words) = (esker(), line.split(' '));
        command.arg("import").args(words.next()).arg(self.source.endpoint()).args(words).env_clear().envs([
            ("AWS_ENDPOINT_URL", self.target.endpoint().as_str()),
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
            ("ESKER_SOURCE_ACCESS_KEY", ACCESS_KEY),
            ("ESKER_SOURCE_SECRET_KEY", SECRET_KEY),
        ]);
        command
    }

    #[track_caller]
    fn import(&self, line: &str, code: i32) -> Finished {
        let finished = run(&mut self.command(line));
        assert_eq!(finished.code, Some(code), "{line}: {finished:?}");
        finished
    }

    /// The entries of the JSON result, one for each bucket.
    #[track_caller]
    fn buckets(&self, line: &str, code: i32) -> Vec<Value> {
        let document: Value =
            serde_json::from_str(&self.import(&format!("{line} --json"), code).stdout).expect("JSON");
        document["buckets"].as_array().expect("a list").clone()
    }

    #[track_caller]
    fn states(&self, line: &str, code: i32) -> Vec<String> {
        let state = |bucket: &Value| bucket["state"].as_str().expect("a string").to_owned();
        self.buckets(line, code).iter().map(state).collect()
    }

    fn status(&self, method: &str, path: &str) -> u16 {
        send(&self.target, Request::new(method, path)).status
    }
}

// import 1
#[test]
fn the_sources_keys_come_from_its_profile_or_variables_and_never_from_eskers() {
    let (stores, dir) = (Stores::start(Options::default()), scratch_dir());
    stores.put("/logs", "");
    // Esker's keys would work, since both servers have the same.
    let refused = run(stores
        .command("copy")
        .env_remove("ESKER_SOURCE_ACCESS_KEY")
        .env_remove("ESKER_SOURCE_SECRET_KEY"));
    assert!(refused.code == Some(2) && refused.stderr.contains("--source-profile"), "{refused:?}");

    let file = dir.path().join("credentials");
    let profile = format!("[old]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n");
    std::fs::write(&file, profile).expect("the directory is ours");
    let with_wrong_variable = |line: &str| {
        run(stores
            .command(line)
            .env("AWS_SHARED_CREDENTIALS_FILE", &file)
            .env("ESKER_SOURCE_SECRET_KEY", "wrong"))
    };
    assert!(with_wrong_variable("copy").failure().contains("the source"));
    assert_eq!(stores.status("HEAD", "/logs"), 404);
    assert!(with_wrong_variable("copy --source-profile old").success().starts_with("logs: copied"));
}

// import 2, 10
#[test]
fn a_check_counts_and_names_what_a_copy_would_lose_and_writes_nothing() {
    let ring = format!("one = {}\n", base64(&[7; 32]));
    let (stores, dir) = (Stores::start(Options::default().env("ESKER_KEY_RING", &ring)), scratch_dir());
    stores.put("/logs", "");
    stores.put(
        "/logs?versioning",
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    );
    let encrypted = Request::new("PUT", "/logs/a").header("x-amz-server-side-encryption", "AES256");
    send(&stores.source, encrypted.body("123")).expect_status(200);
    send(&stores.source, Request::new("DELETE", "/logs/a")).expect_status(204);
    let default = "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>";
    stores.put(
        "/logs?encryption",
        &format!(
            "<ServerSideEncryptionConfiguration><Rule>{default}</Rule></ServerSideEncryptionConfiguration>"
        ),
    );
    stores.put("/taken", "");
    assert_eq!(stores.status("PUT", "/taken"), 200);

    let all = stores.buckets("check", 1);
    assert_eq!(json!([all[0]["versions"], all[0]["deleteMarkers"], all[0]["bytes"]]), json!([1, 1, 3]));
    assert!(all[0]["losses"].to_string().contains("--unencrypted"), "{all:?}");
    assert!(all[1]["losses"].to_string().contains("already exists"), "{all:?}");
    stores.import("check logs --unencrypted", 0);
    assert_eq!(stores.status("HEAD", "/logs"), 404);

    let keys = dir.path().join("keys.txt");
    std::fs::write(&keys, "\u{feff}logs/a\r\nlogs/missing\r\n").expect("the directory is ours");
    for verb in ["check", "copy", "finish"] {
        let told = stores.import(&format!("{verb} logs --unencrypted --keys {}", keys.display()), 1).stdout;
        assert!(told.contains("no such key") && told.contains("missing"), "{verb}: {told}");
    }
    assert_eq!(stores.status("PUT", "/logs/b"), 409);
    assert_eq!(stores.states("copy taken logs --unencrypted", 1), ["copied", "failed"]);
    assert!(stores.import("verify logs", 1).stdout.contains("setting not kept"));
    stores.import("verify logs --unencrypted", 0);
}

// import 5, 7
#[test]
fn removals_and_losses_need_consent_and_a_finished_bucket_is_skipped() {
    let stores = Stores::start(Options::default());
    let rule = "<ID>old</ID><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration>";
    let rules = format!("<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>");
    for (path, body) in
        [("/logs", ""), ("/logs/a", "1"), ("/logs/b", "2"), ("/logs?lifecycle", rules.as_str())]
    {
        stores.put(path, body);
    }
    stores.import("copy", 0);
    send(&stores.source, Request::new("DELETE", "/logs/b")).expect_status(204);
    let paused = stores.import("copy", 1).stdout;
    assert!(paused.contains("is paused") && paused.contains("--yes"), "{paused}");
    assert_eq!(stores.status("HEAD", "/logs/b"), 200);
    stores.import("copy --yes", 0);
    assert_eq!(stores.status("HEAD", "/logs/b"), 404);

    send(&stores.source, Request::new("POST", "/logs/open?uploads")).expect_status(200);
    let refused = stores.import("finish", 1).stdout;
    assert!(refused.contains("unfinished upload") && refused.contains("--accept-losses"), "{refused}");
    assert_eq!(stores.status("PUT", "/logs/c"), 409);
    let finished = stores.buckets("finish --accept-losses", 1).remove(0);
    assert_eq!(
        json!([finished["state"], finished["lifecycle"]["effects"][0]["rule"]]),
        json!(["finished", "old"])
    );
    assert_eq!(stores.status("PUT", "/logs/c"), 200);

    let again = stores.import("finish logs", 0).stdout;
    assert!(again.contains("skipped") && again.contains("esker lifecycle resume logs"), "{again}");
    assert_eq!(stores.states("copy", 0), ["already-finished"]);
    assert_eq!(stores.states("copy logs", 1), ["failed"]);
}

// import 7
#[test]
fn a_filling_bucket_that_the_source_no_longer_has_is_named_and_keeps_its_data() {
    let stores = Stores::start(Options::default());
    for (path, body) in [("/gone", ""), ("/gone/a", "1"), ("/kept", "")] {
        stores.put(path, body);
    }
    assert_eq!(stores.status("PUT", "/native"), 200);
    stores.import("copy", 0);
    let remove = |path: &str| {
        send(&stores.source, Request::new("DELETE", path)).expect_status(204);
    };
    remove("/gone/a");
    remove("/gone");
    for line in ["copy --yes", "verify", "finish gone", "finish --accept-losses"] {
        let told = stores.import(line, 1).stdout;
        assert!(told.contains("esker bucket remove gone --with-all-versions"), "{line}: {told}");
    }
    assert_eq!([stores.status("HEAD", "/gone/a"), stores.status("PUT", "/kept/a")], [200, 200]);
    stores.import("finish kept", 0);

    // The source now lists nothing, and a finished bucket no longer needs it.
    remove("/kept");
    assert_eq!(stores.states("finish", 1), ["failed"]);
    esker_aws(&stores.target, &["bucket", "remove", "gone", "--with-all-versions", "--yes"]).success();
    assert!(stores.import("finish", 1).stderr.contains("lists no buckets"));
}

// import 7
#[test]
fn rules_that_arrive_disabled_are_named_and_can_be_enabled_while_they_are_paused() {
    let stores = Stores::start(Options::default());
    let rules = |status: &str| {
        let rule =
            format!("<ID>old</ID><Status>{status}</Status><Filter/><Expiration><Days>9</Days></Expiration>");
        format!("<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>")
    };
    let lifecycle = |verb: &str| esker_aws(&stores.target, &["lifecycle", verb, "logs"]);
    stores.put("/logs", "");
    stores.put("/logs/a", "1");
    stores.put("/logs?lifecycle", &rules("Disabled"));
    stores.import("copy", 0);
    let finished = stores.import("finish", 0).stdout;
    assert!(finished.contains("set to Enabled: old\n"), "{finished}");
    let resumed = lifecycle("resume").success();
    assert!(resumed.contains("set to Enabled: old\n") && !resumed.contains("apply again"), "{resumed}");

    lifecycle("pause").success();
    let enabled = rules("Enabled");
    let request =
        Request::new("PUT", "/logs?lifecycle").header("content-md5", &md5_base64(enabled.as_bytes()));
    send(&stores.target, request.body(enabled.as_str())).expect_status(200);
    let preview = lifecycle("simulate");
    assert!(
        preview.stdout.contains("removes objects") && preview.stderr.contains("are paused"),
        "{preview:?}"
    );
    assert_eq!(lifecycle("resume").success(), "the lifecycle rules of logs apply again\n");
}

// import 7, 26
#[test]
fn a_loss_that_only_the_export_shows_keeps_the_bucket_filling() {
    let (stores, dir) = (Stores::start(Options::default()), scratch_dir());
    stores.put("/logs", "");
    stores.import("copy", 0);
    send(&stores.source, Request::new("POST", "/logs/open?uploads")).expect_status(200);
    let (export, quota) = (dir.path().join("export.zip"), r#"{"quota":1,"quotatype":"fifo"}"#);
    std::fs::write(&export, zip([("logs/quota.json".to_owned(), quota.to_owned())]))
        .expect("the directory is ours");
    let finish = format!("finish --bucket-export {}", export.display());
    let refused = stores.import(&finish, 1).stdout;
    assert!(refused.contains("fifo") && refused.contains("unfinished upload"), "{refused}");

    let uploads = send(&stores.source, Request::new("GET", "/logs?uploads")).elements("UploadId");
    send(&stores.source, Request::new("DELETE", &format!("/logs/open?uploadId={}", uploads[0])))
        .expect_status(204);
    assert_eq!(stores.states(&finish, 1), ["not-finished"]);
    assert_eq!(stores.states(&format!("{finish} --detach"), 1), ["not-finished"]);
    assert_eq!(stores.status("PUT", "/logs/a"), 409);
    assert_eq!(stores.states(&format!("{finish} --accept-losses"), 1), ["finished"]);
}

// import 11
#[test]
fn a_check_obeys_the_accounts_public_access_block_as_a_copy_does() {
    let stores = Stores::start(Options::default());
    stores.put("/logs", "");
    esker_aws(&stores.source, &["bucket", "publish", "logs"]).success();
    stores.import("check --keep-public", 0);

    let identity = Request::new("POST", "/")
        .header("content-type", "application/x-www-form-urlencoded")
        .body("Action=GetCallerIdentity&Version=2011-06-15");
    let identity = Signer { service: "sts", ..Signer::root(&stores.target) }.sign(identity);
    let account = send_unsigned(&stores.target, &identity).elements("Account").remove(0);
    let block = Request::new("PUT", "/v20180820/configuration/publicAccessBlock")
        .header("x-amz-account-id", &account)
        .body("<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>");
    send(&stores.target, block).expect_status(200);
    for verb in ["check", "copy"] {
        let told = stores.import(&format!("{verb} --keep-public"), 1).stdout;
        assert!(told.contains("this account's public access block"), "{verb}: {told}");
    }
}

// import 11
#[test]
fn a_quota_follows_the_export_and_stays_without_one() {
    let (stores, dir) = (Stores::start(Options::default()), scratch_dir());
    stores.put("/logs", "");
    let export = dir.path().join("export.zip");
    for (exported, expected) in [(Some(5), json!(5)), (None, json!(5)), (Some(0), Value::Null)] {
        let mut line = "copy".to_owned();
        if let Some(bytes) = exported {
            let file = ("logs/quota.json".to_owned(), json!({ "quota": bytes }).to_string());
            std::fs::write(&export, zip([file])).expect("the directory is ours");
            line = format!("copy --bucket-export {}", export.display());
        }
        stores.import(&line, 0);
        let reply = send(&stores.target, Request::new("GET", "/logs?esker-usage"));
        let usage: Value = serde_json::from_slice(&reply.body).expect("JSON");
        assert_eq!(usage["quota"], expected, "{exported:?}");
    }
}

// import 6
#[test]
fn a_running_verification_counts_the_versions_that_it_has_compared() {
    let stores = Stores::start(Options::default());
    stores.put("/logs", "");
    stores.put(
        "/logs?versioning",
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    );
    // Delete markers fill at least one step, and the rate keeps the last from ending.
    let keys: Vec<String> = (0..950).map(|number| format!("<Object><Key>{number}</Key></Object>")).collect();
    let xml = format!("<Delete>{}</Delete>", keys.concat());
    let request = Request::new("POST", "/logs?delete").header("content-md5", &md5_base64(xml.as_bytes()));
    send(&stores.source, request.body(xml.as_str())).expect_status(200);
    stores.put("/logs/z", &"x".repeat(10_000));
    stores.import("copy", 0);

    let id = stores.import("verify --data --rate 1B/s --detach", 0).stdout;
    let counted = eventually("the first step's count", Duration::from_secs(60), || {
        let shown = esker_aws(&stores.target, &["job", "show", id.trim()]).success();
        let count = shown.lines().find_map(|line| line.trim().strip_prefix("compared")?.trim().parse().ok());
        count.filter(|count: &u64| (1..=950).contains(count)).map(drop).ok_or(shown)
    });
    assert_eq!(counted, Ok(()));
}

// import 1
#[test]
fn jobs_outlive_the_command_and_more_buckets_than_jobs_are_copied_in_turn() {
    let stores = Stores::start(Options::default());
    let names: Vec<String> = (0..18).rev().map(|number| format!("b{number:02}")).collect();
    for name in &names {
        stores.put(&format!("/{name}"), "");
        stores.put(&format!("/{name}/a"), &"x".repeat(10_000));
    }
    let running = || {
        let list: Value =
            serde_json::from_str(&esker_aws(&stores.target, &["job", "list", "--json"]).success())
                .expect("JSON");
        let jobs = list["jobs"].as_array().expect("a list");
        jobs.iter().filter(|job| job["kind"] == "import-copy" && job["state"] == "running").count()
    };

    // At this rate no job ends.
    let mut command = stores.command("copy b17 b16 --rate 1B/s");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    let started = eventually("a job", Duration::from_secs(60), || {
        (running() == 1).then_some(()).ok_or_else(String::new)
    });
    let pid = Pid::from_raw(i32::try_from(child.id()).expect("process ids fit an i32")).expect("it is not 0");
    kill_process(pid, Signal::INT).expect("it runs");
    let output = child.wait_with_output().expect("it ends");
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(told.contains("continue on the server") && told.contains(": not started"), "{told}");
    assert_eq!((started, output.status.code(), running()), (Ok(()), Some(1), 1));

    let detached = stores.import(&format!("copy {} --rate 1B/s --detach", names.join(" ")), 1);
    assert!(detached.stderr.contains("b00, b01: not started"), "{detached:?}");
    assert_eq!(detached.stdout.lines().count(), 16, "{detached:?}");
    for id in detached.stdout.lines() {
        esker_aws(&stores.target, &["job", "pause", id]).success();
    }
    // The paused jobs hold all places, so their buckets have to go first.
    assert_eq!(stores.states("copy", 0), ["copied"; 18]);
    assert_eq!(stores.status("HEAD", "/b00/a"), 200);
}
