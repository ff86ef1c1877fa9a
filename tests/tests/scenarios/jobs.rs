//! `esker job`, and jobs that outlive their terminal and their node.

use e2e::bucket::{Bucket, State};
use e2e::digest::base64;
use e2e::http::{metric, send};
use e2e::payload::bytes;
use e2e::program::{Finished, esker_aws, run};
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, esker, scratch_dir};
use e2e::undo::{last_change, send_all};
use e2e::wait::eventually;
use serde_json::Value;
use std::process::Command;
use std::time::Duration;

const ROOT: (&str, &str) = (ACCESS_KEY, SECRET_KEY);

fn with_ring() -> Options {
    Options::default().env("ESKER_KEY_RING", &format!("first = {}\n", base64(&bytes(1, 32))))
}

fn command(server: &Server, (id, secret): (&str, &str), line: &str) -> Command {
    let mut command = esker();
    command.args(line.split(' ')).env("AWS_ENDPOINT_URL", server.endpoint());
    command.env("AWS_ACCESS_KEY_ID", id).env("AWS_SECRET_ACCESS_KEY", secret);
    command
}

fn root(server: &Server, line: &str) -> Finished {
    run(&mut command(server, ROOT, line))
}

fn json(finished: Finished) -> Value {
    serde_json::from_str(&finished.success()).expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn encrypting_a_bucket_survives_a_killed_terminal_and_a_killed_node() {
    const OBJECTS: usize = 6_000;
    let mut server = Server::start();
    let name = Bucket::create(&server, State::Enabled).await.name;
    send_all(&server, OBJECTS, |number| {
        Request::new("PUT", &format!("/{name}/{number:04}")).body(number.to_string())
    });
    server.kill9();
    let mut server = Server::start_on(&server.data(), with_ring()).unwrap_or_else(|why| panic!("{why}"));

    let mut terminal =
        command(&server, ROOT, &format!("admin key encrypt {name}")).spawn().expect("it starts");
    let begun = eventually("the job begins", Duration::from_secs(60), || {
        let page = send(&server, Request::new("GET", &format!("/_esker/Jobs?action=list&bucket={name}")));
        let job = serde_json::from_slice::<Value>(&page.body).map_err(|_| page.text())?["jobs"][0].clone();
        if job["changed"].as_u64() > Some(0) { Ok(job) } else { Err(job.to_string()) }
    });
    terminal.kill().and_then(|()| terminal.wait()).expect("it is ours");
    server.kill9();
    let begun = begun.unwrap_or_else(|why| panic!("{why}"));
    server.restart();

    let id = begun["id"].as_str().expect("an id");
    let again = |flags: &str| root(&server, &format!("admin key encrypt {name}{flags}"));
    root(&server, &format!("job pause {id}")).success();
    assert!(again("").failure().contains(&format!("esker job resume {id}")));
    root(&server, &format!("job resume {id}")).success();
    assert_eq!(again(" --detach").success().trim_end(), id, "no second job is started");

    let done = json(root(&server, &format!("job watch {id} --json")));
    assert!(done["state"] == "done" && done["changed"] == OBJECTS && done["failed"] == 0, "{done}");
    assert!(metric(&server, "esker_jobs_steps_total{kind=\"encrypt\"}") > 0, "it ended before the kill");
    assert_eq!(json(root(&server, "admin key list --json"))["keys"][0]["envelopes"], OBJECTS);
    let last = send(&server, Request::new("GET", &format!("/{name}/5999")));
    assert_eq!((last.header("x-amz-server-side-encryption"), &*last.text()), (Some("AES256"), "5999"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_list_has_every_kind_and_a_limited_user_has_only_their_own() {
    let audit = scratch_dir();
    let audit = audit.path().join("audit.log");
    let server = Server::start_with(with_ring().args(&["--audit-log", audit.to_str().expect("UTF-8")]));
    let bucket = Bucket::create(&server, State::Enabled).await;
    let (name, start) = (&bucket.name, last_change(&server, &bucket.name));
    let version = bucket.put_id("old/a", b"a").await;
    bucket.put("new/b", b"b").await;
    bucket.put("m.csv", format!("{name},old/a,{version}").as_bytes()).await;
    root(&server, &format!("batch copy s3://{name}/m.csv")).success();
    root(&server, &format!("undo {name}/new/ --to {start} --yes")).success();
    root(&server, &format!("admin key encrypt {name}")).success();
    root(&server, "admin key rewrap").success();
    let empty = root(&server, &format!("bucket empty {name} --prefix old/ --yes --detach")).success();
    assert_eq!(json(root(&server, &format!("job watch {} --json", empty.trim())))["changed"], 2);
    let has_line = eventually("the audit log has the version", Duration::from_secs(30), || {
        let log = std::fs::read_to_string(&audit).map_err(|error| error.to_string())?;
        if log.lines().any(|line| line.contains(&version) && line.contains(empty.trim())) {
            Ok(())
        } else {
            Err(log)
        }
    });
    has_line.unwrap_or_else(|why| panic!("{why}"));

    let list = root(&server, "job list --all").success();
    for id in ["undo:", "batch:", "encrypt:", "rewrap:", "empty:", "garbage ", "lifecycle ", "repair "] {
        assert!(list.lines().any(|line| line.starts_with(id)), "{id}\n{list}");
    }
    assert!(!root(&server, "job list").success().contains("undo:"), "it has ended");
    assert!(root(&server, "job cancel garbage").failure().contains("cluster's own"));

    let added = esker_aws(&server, &["user", "add", "anna", "--policy", "read-write"]).success();
    let value =
        |name: &str| added.split_whitespace().find_map(|word| word.strip_prefix(name)).expect("a key");
    let keys =
        (value("AWS_ACCESS_KEY_ID=").trim_matches('\''), value("AWS_SECRET_ACCESS_KEY=").trim_matches('\''));
    let anna = |line: &str| run(&mut command(&server, keys, line));
    let jobs = json(anna("job list --all --json"));
    let kinds: Vec<_> = jobs["jobs"].as_array().expect("a list").iter().map(|job| &job["kind"]).collect();
    assert!(kinds.contains(&&"undo".into()), "{jobs}");
    assert!(["encrypt", "rewrap", "garbage"].iter().all(|kind| !kinds.contains(&&(*kind).into())), "{jobs}");
    let encrypt = list.split_whitespace().find(|word| word.starts_with("encrypt:")).expect("it is listed");
    assert!(anna(&format!("job cancel {encrypt}")).failure().contains("no such job"));
    for line in [format!("admin key encrypt {name}"), "admin key rewrap".to_owned()] {
        assert_eq!([anna(&line).code, anna(&format!("{line} --detach")).code], [Some(4); 2], "{line}");
    }
}
