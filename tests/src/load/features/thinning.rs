//! Versions read back byte by byte while they are compressed, become deltas, lose their bases and are expanded (thin 1, 16).
//!
//! A write without an answer leaves a version about which nothing is claimed.

use super::session::{Session, ok, put};
use super::{Exercised, Feature};
use crate::cluster::{Node, PATIENCE};
use crate::http::send;
use crate::payload;
use crate::request::Request;
use crate::trial::make_bucket;
use crate::wait::eventually;
use serde_json::Value;
use std::collections::VecDeque;

/// More than a frame. Compressed, it is still long enough to be coded.
const TEXT_BYTES: usize = 1_200_000;
const LINE_BYTES: usize = 128;
/// What each version inserts somewhere.
const EDIT_BYTES: usize = 100;
/// Beyond so many versions the oldest is removed. Every base comes to be the oldest before its newer deltas.
const VERSIONS_MAX: usize = 5;
/// Steps that only read, between two that write.
const READS_PER_WRITE: usize = 3;

pub(super) struct Thinning {
    bucket: String,
    /// Lines of noise, each written twice.
    text: Vec<u8>,
    writes: u64,
    /// The ids of the acknowledged versions, with their numbers, oldest first.
    versions: VecDeque<(String, u64)>,
    removed: usize,
}

fn count(status: &Value, form: &str) -> u64 {
    status["last"]["census"][form]["count"].as_u64().unwrap_or(0)
}

impl Thinning {
    /// Returns once there are deltas, so that the first fault finds some.
    #[track_caller]
    pub(super) fn prepare(node: &Node, bucket: String) -> Thinning {
        make_bucket(node.s3(), &bucket);
        let lines = payload::bytes(0, TEXT_BYTES / 2);
        let text = lines.chunks(LINE_BYTES).flat_map(|line| [line, line]).collect::<Vec<_>>().concat();
        let mut client = Thinning { bucket, text, writes: 0, versions: VecDeque::new(), removed: 0 };
        let set = client.request("POST", "set&compress=true&history=true&allow-encrypted=true");
        send(node, set).expect_status(200);
        for _ in 0..VERSIONS_MAX {
            let written = send(node, client.next_write()).expect_status(200);
            let id = written.header("x-amz-version-id").expect("the bucket keeps versions");
            client.versions.push_back((id.to_owned(), client.writes));
        }
        let thinned = eventually("there are deltas", PATIENCE, || {
            let shown = send(node, client.request("GET", "show")).expect_status(200);
            let status = serde_json::from_slice(&shown.body).map_err(|_| shown.text())?;
            if count(&status, "deltas") > 0 { Ok(()) } else { Err(shown.text()) }
        });
        thinned.unwrap_or_else(|why| panic!("{why}"));
        client
    }

    fn path(&self) -> String {
        format!("/{}/dump", self.bucket)
    }

    fn request(&self, method: &str, action: &str) -> Request {
        Request::new(method, &format!("/_esker/Thin?action={action}&bucket={}", self.bucket))
    }

    fn call(&self, session: &mut Session, method: &str, action: &str) -> Result<Value, String> {
        let response = ok(action, session.retry(&self.request(method, action))?)?;
        serde_json::from_slice(&response.body).map_err(|error| format!("{action}: {error}"))
    }

    fn body(&self, number: u64) -> Vec<u8> {
        let at = usize::try_from(number * 104_729).expect("there are few writes") % TEXT_BYTES;
        [&self.text[..at], &payload::bytes(number, EDIT_BYTES), &self.text[at..]].concat()
    }

    fn next_write(&mut self) -> Request {
        self.writes += 1;
        put(&self.path(), self.body(self.writes))
    }

    /// Reads a version from an offset on.
    fn check(&self, session: &mut Session, (id, number): &(String, u64), from: usize) -> Result<(), String> {
        let read = Request::new("GET", &self.path()).query("versionId", id);
        let response = session.retry(&read.header("range", &format!("bytes={from}-")))?;
        match response.status {
            206 if response.body == self.body(*number)[from..] => Ok(()),
            206 => Err(format!("version {id} has wrong bytes from {from} on")),
            status => Err(format!("a read of version {id} is answered {status} {}", response.text())),
        }
    }

    fn check_all(&self, session: &mut Session) -> Result<(), String> {
        self.versions.iter().try_for_each(|version| self.check(session, version, 0))
    }

    /// Waits for the end of a pass that is as wanted.
    fn await_pass(
        &self,
        session: &mut Session,
        what: &str,
        is_it: fn(&Value) -> bool,
    ) -> Result<Value, String> {
        loop {
            let status = self.call(session, "GET", "show")?;
            if is_it(&status) && status["last"]["census"]["failed"] == 0 {
                return Ok(status);
            }
            session.in_time(&format!("no pass has left {what}: {status}"))?;
            session.think();
        }
    }
}

impl Feature for Thinning {
    fn step(&mut self, session: &mut Session) -> Result<(), String> {
        if let Ok(response) = session.attempt(self.next_write()) {
            let response = ok("a write", response)?;
            let id = response.header("x-amz-version-id").ok_or("a write without a version")?;
            self.versions.push_back((id.to_owned(), self.writes));
        }
        if self.versions.len() > VERSIONS_MAX
            && let Some((id, _)) = self.versions.pop_front()
        {
            let response = session.retry(&Request::new("DELETE", &self.path()).query("versionId", &id))?;
            if response.status != 204 {
                return Err(format!("a removal is answered {} {}", response.status, response.text()));
            }
            self.removed += 1;
        }
        for _ in 0..READS_PER_WRITE {
            session.think();
            let (at, from) = (session.below(self.versions.len()), session.below(TEXT_BYTES));
            self.check(session, &self.versions[at], from)?;
        }
        Ok(())
    }

    fn unexercised(&self) -> Option<String> {
        (self.removed < VERSIONS_MAX).then(|| "the removal of the first base".to_owned())
    }

    fn conclude(&mut self, session: &mut Session) -> Result<Exercised, String> {
        self.check_all(session)?;
        // A routine pass does not come back to a version whose key differed from its base's during a rotation.
        self.call(session, "POST", "run")?;
        let thin = self.await_pass(session, "deltas, none of them stranded", |status| {
            status["running"].is_null()
                && count(status, "deltas") > 0
                && count(status, "compressed") > 0
                && count(status, "stranded") == 0
        })?;
        self.check_all(session)?;
        self.call(session, "POST", "expand")?;
        self.await_pass(session, "only whole versions", |status| {
            count(status, "deltas") + count(status, "compressed") == 0
        })?;
        self.check_all(session)?;
        let (writes, passes, deltas) = (self.writes, &thin["last"]["number"], count(&thin, "deltas"));
        Ok(Exercised {
            summary: format!(
                "{passes} passes thinned {writes} versions, and the last {deltas} deltas were expanded"
            ),
            blobs: self.versions.len() as u64,
        })
    }
}
