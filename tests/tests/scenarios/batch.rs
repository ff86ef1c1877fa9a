//! Batch jobs by `esker batch`, and across crashes. `tests/python/batch.py` tests the API.

use e2e::bucket::{Bucket, State};
use e2e::http::{Response, metric, send};
use e2e::program::esker_aws;
use e2e::report::{by_length, note};
use e2e::request::Request;
use e2e::server::{Server, scratch_dir};
use e2e::{parallel, payload};
use serde_json::Value;
use std::time::{Duration, Instant};

/// Rows that are about one key, whose history they rebuild.
const HISTORY: usize = 300;

fn get(server: &Server, target: &str) -> Response {
    send(server, Request::new("GET", target)).expect_status(200)
}

/// Awaits that a job's status and number of succeeded tasks are as wanted, and returns the number.
fn await_job(server: &Server, describe: &Request, is_wanted: impl Fn(&str, usize) -> bool) -> usize {
    let begun = Instant::now();
    loop {
        let job = send(server, describe.clone()).expect_status(200);
        let done =
            job.element("NumberOfTasksSucceeded").and_then(|text| text.parse().ok()).expect("a number");
        if is_wanted(&job.element("Status").expect("a status"), done) {
            return done;
        }
        let goes_on =
            job.element("TerminationDate").is_none() && begun.elapsed().as_secs() < by_length(120, 1_200);
        assert!(goes_on, "{}\n{}", job.text(), server.logs());
        // sleep: a job tells nobody of its progress
        std::thread::sleep(Duration::from_millis(by_length(10, 100)));
    }
}

/// Starts to restore the versions of a manifest; returns the job's id and the request that describes it.
fn restore(server: &Server, admin: &str, rows: &[String]) -> (String, Request) {
    send(server, Request::new("PUT", &format!("/{admin}/m.csv")).body(rows.join("\n"))).expect_status(200);
    let accounts = esker_aws(server, &["account", "list"]).success();
    let account = accounts.split_whitespace().find(|word| word.parse::<u64>().is_ok()).expect("an account");
    let id = esker_aws(server, &["batch", "copy", &format!("s3://{admin}/m.csv"), "--no-wait"])
        .success()
        .trim()
        .to_owned();
    let describe = Request::new("GET", &format!("/v20180820/jobs/{id}")).header("x-amz-account-id", account);
    (id, describe)
}

fn report(server: &Server, admin: &str, id: &str) -> String {
    let index: Value =
        serde_json::from_slice(&get(server, &format!("/{admin}/job-{id}/manifest.json")).body).expect("JSON");
    let files = index["Results"].as_array().expect("a list").iter();
    files
        .map(|file| get(server, &format!("/{admin}/{}", file["Key"].as_str().expect("a key"))).text())
        .collect()
}

fn usage(server: &Server, bucket: &str) -> Value {
    serde_json::from_slice(&get(server, &format!("/{bucket}?esker-usage")).body).expect("JSON")
}

// jobs-events 23, 24, 25, 26
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_is_killed_twice_copies_each_row_once_and_moves_no_data() {
    let mut server = Server::start();
    let (bucket, admin) = (
        Bucket::create(&server, State::Enabled).await,
        Bucket::create(&server, State::Unversioned).await.name,
    );
    let (name, objects) = (&bucket.name, by_length(600, 100_000));
    let mut rows = parallel::map(&server, objects, |connection, number| {
        // So that even the short run's manifest takes more than one read.
        let key = format!("{number:0width$}", width = by_length(400, 8));
        let put = connection
            .exchange(Request::new("PUT", &format!("/{name}/{key}")).body("good"))
            .expect("a reply");
        connection
            .exchange(Request::new("DELETE", &format!("/{name}/{key}")))
            .expect("a reply")
            .expect_status(204);
        format!("{name},{key},{}", put.header("x-amz-version-id").expect("an id"))
    });
    let mut sources = Vec::new();
    for size in 100_000..100_007 {
        sources.push((bucket.put_id("history", &payload::bytes(1, size)).await, size.to_string()));
    }
    let history: Vec<_> = sources.iter().cycle().take(HISTORY).collect();
    for (at, (id, _)) in history.iter().enumerate() {
        rows.insert(at * (objects / HISTORY + 1), format!("{name},history,{id}"));
    }

    let (id, describe) = restore(&server, &admin, &rows);
    let (begun, mut done) = (Instant::now(), 0);
    for _ in 0..2 {
        await_job(&server, &describe, |_, now| now > done + objects / 20);
        server.kill9();
        server.restart();
        done = await_job(&server, &describe, |status, _| status == "Active");
    }
    assert_eq!(await_job(&server, &describe, |status, _| status == "Complete"), rows.len());
    note(&format!("a batch job restored {objects} objects in {:.1?}, two kills included", begun.elapsed()));

    let report = report(&server, &admin, &id);
    assert!(report.lines().eq(rows.iter().map(|row| format!("{row},succeeded,200,,Successful"))));
    assert!(
        metric(&server, "esker_storage_put_bytes_total") <= report.len() as u64,
        "only the report is new data"
    );
    let usage = usage(&server, name);
    assert_eq!(usage["current"]["count"], objects + 1);
    assert_eq!(usage["noncurrent"]["count"], objects + sources.len() + HISTORY - 1);
    let sizes = get(&server, &format!("/{name}?versions&prefix=history")).elements("Size");
    assert!(sizes[..HISTORY].iter().rev().eq(history.iter().map(|(_, size)| size)), "{sizes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_job_reports_exactly_what_it_did() {
    let server = Server::shared();
    let (bucket, admin) = (
        Bucket::create(&*server, State::Enabled).await,
        Bucket::create(&*server, State::Unversioned).await.name,
    );
    let row = format!("{},key,{}", bucket.name, bucket.put_id("key", b"x").await);
    let (id, describe) = restore(&server, &admin, &vec![row; 20_000]);
    await_job(&server, &describe, |_, done| done > 0);
    esker_aws(&*server, &["batch", "cancel", &id]).success();
    let done = await_job(&server, &describe, |status, _| status == "Cancelled");
    assert_eq!(report(&server, &admin, &id).lines().count(), done);
    assert_eq!(usage(&server, &bucket.name)["noncurrent"]["count"], done);
    assert!(esker_aws(&*server, &["batch", "list"]).success().contains(&id));
    assert!(esker_aws(&*server, &["batch", "show", &id]).success().contains(&format!("{done} of 20000")));
    assert!(esker_aws(&*server, &["batch", "cancel", &id]).failure().contains("status is Cancelled"));
}

#[test]
fn the_command_tags_and_locks_what_a_local_file_lists() {
    let (server, dir, name) = (Server::shared(), scratch_dir(), e2e::bucket::unique_name());
    let create = Request::new("PUT", &format!("/{name}")).header("x-amz-bucket-object-lock-enabled", "true");
    send(&*server, create).expect_status(200);
    send(&*server, Request::new("PUT", &format!("/{name}/a")).body("x")).expect_status(200);
    let run = |manifest: &str, verb: &str, rest: &[&str]| {
        let (file, report) = (dir.path().join("m.csv"), format!("s3://{name}/jobs/"));
        std::fs::write(&file, manifest).expect("it is written");
        esker_aws(
            &*server,
            &[&["batch", verb, file.to_str().expect("text"), "--report", &report], rest].concat(),
        )
    };
    let shown = |part: &str, element: &str| get(&server, &format!("/{name}/a?{part}")).elements(element);
    run(&format!("\u{feff}Bucket;Key\r{name};a\r;\r"), "tag", &["k=v"]).success();
    assert_eq!(shown("tagging", "Value"), ["v"]);
    run(&format!("{name},a"), "retain", &["--mode", "governance", "--until", "2099-01-01"]).success();
    assert_eq!(shown("retention", "Mode"), ["GOVERNANCE"]);
    let failed = run(&format!("{name},a\n{name},b"), "hold", &[]).failure();
    assert!(failed.contains("1 of 2 succeeded, 1 failed"), "{failed}");
    let id = failed.lines().find_map(|line| line.strip_prefix("job ")).expect("the job's id").trim();
    let shown_by = |command| esker_aws(&*server, &[command, "show", id]).success();
    for text in [&failed, &shown_by("batch"), &shown_by("job")] {
        assert!(text.contains("(NoSuchKey)") && text.contains(&format!(" {name},b\n")), "{text}");
    }
    assert_eq!(shown("legal-hold", "Status"), ["ON"]);
    // jobs-events 21: a report, cut down to three columns.
    let stored = |rows: String| {
        send(&*server, Request::new("PUT", &format!("/{name}/retry.csv")).body(rows)).expect_status(200);
        let (manifest, report) = (format!("s3://{name}/retry.csv"), format!("s3://{name}/jobs/"));
        esker_aws(&*server, &["batch", "tag", &manifest, "k=w", "--report", &report])
    };
    let failed = stored(format!("{name},a,\n{name},a,null")).failure();
    assert!(
        failed.contains("0 of 2 succeeded") && failed.contains(&format!(" {name},a,missing\n")),
        "{failed}"
    );
    assert!(stored(format!("{name},a,missing")).failure().contains("0 of 1 succeeded"));
    let failed = stored(format!("{name},b,\n")).failure();
    assert!(failed.contains(&format!(" {name},b\n")), "a retry can be retried: {failed}");
    stored(format!("{name},a,\n")).success();
    assert_eq!(shown("tagging", "Value"), ["w"]);
    assert!(run("Bucket,Key", "hold", &[]).failure().contains("Line 1 of the manifest"));
}
