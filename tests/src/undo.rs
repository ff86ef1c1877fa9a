//! What tests of undo share: many writes, what a bucket holds, and how far a job has come.

use crate::http::send;
use crate::parallel;
use crate::request::Request;
use crate::serves::Serves;
use serde_json::Value;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(120);

/// Sends so many requests, several at a time. All must succeed.
pub fn send_all(server: &impl Serves, count: usize, request: impl Fn(usize) -> Request + Sync) {
    parallel::map(server, count, |connection, number| {
        let response = connection.exchange(request(number)).expect("an answer");
        assert!(response.status < 300, "{}", response.text());
    });
}

/// The key and the ETag of every object.
pub fn objects(server: &impl Serves, bucket: &str) -> Vec<(String, String)> {
    let mut all: Vec<(String, String)> = Vec::new();
    loop {
        let list =
            Request::new("GET", &format!("/{bucket}")).query("marker", all.last().map_or("", |last| &last.0));
        let page = send(server, list).expect_status(200);
        all.extend(page.elements("Key").into_iter().zip(page.elements("ETag")));
        if page.element("IsTruncated").as_deref() != Some("true") {
            return all;
        }
    }
}

fn get(server: &impl Serves, target: &str) -> Value {
    serde_json::from_str(&send(server, Request::new("GET", target)).expect_status(200).text()).expect("JSON")
}

/// The number of a bucket's last change.
pub fn last_change(server: &impl Serves, bucket: &str) -> u64 {
    get(server, &format!("/{bucket}?esker-history"))["sequence"].as_u64().expect("a number")
}

/// Waits until a job commits another batch; false if it has stopped instead. It asks without a pause, since jobs are quick.
pub fn job_advances(server: &impl Serves, bucket: &str, id: u64) -> bool {
    let look = || get(server, &format!("/{bucket}?esker-jobs&id={id}"));
    let (first, begun) = (look(), Instant::now());
    loop {
        let job = look();
        if job["state"] != "running" || job["position"] != first["position"] {
            return job["state"] == "running";
        }
        assert!(begun.elapsed() < PATIENCE, "nobody works on {job}");
    }
}
