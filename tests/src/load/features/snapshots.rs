//! Snapshots keep the objects that are removed after them, forks outlive their snapshots, and in the end nothing stays kept.
//!
//! Each round has its own folder and snapshot in a bucket without versioning, and writes a key only with one content before that
//! snapshot. So every request can be retried, and a duplicate that arrives late changes nothing that is checked.

use super::jobs::{poll, request};
use super::session::{Session, ok, put};
use super::{Exercised, Feature};
use crate::cluster::Node;
use crate::http::{Response, send};
use crate::load::{Sizes, body, is_blob};
use crate::request::Request;
use esker_checker::Value as Content;
use serde_json::Value;

/// The first is overwritten after the snapshot, the second is deleted, and the third stays until the snapshot is dropped.
const NAMES: [&str; 3] = ["a", "b", "c"];
/// How many rounds' snapshots exist at once.
const LIVE_ROUNDS: usize = 2;
/// One round in so many is forked.
const FORK_EVERY: usize = 3;

pub(super) struct Snapshots {
    bucket: String,
    sizes: Sizes,
    rounds: usize,
    /// The rounds whose forks are complete.
    forked: Vec<usize>,
}

impl Snapshots {
    #[track_caller]
    pub(super) fn prepare(node: &Node, bucket: String, sizes: Sizes) -> Snapshots {
        send(node, Request::new("PUT", &format!("/{bucket}"))).expect_status(200);
        Snapshots { bucket, sizes, rounds: 0, forked: Vec::new() }
    }

    /// The keys of a round, with what its snapshot shows under them. The first round has the largest sizes.
    fn objects(&self, round: usize) -> [(String, Content); 3] {
        let content = |at: usize| self.sizes.value((round * NAMES.len() + at + 6) as u64);
        std::array::from_fn(|at| (format!("{round}/{}", NAMES[at]), content(at)))
    }

    fn path(&self, key: &str) -> String {
        format!("/{}/{key}", self.bucket)
    }

    fn view(&self, round: usize) -> String {
        format!("{}--at-s{round}", self.bucket)
    }

    fn fork_name(&self, round: usize) -> String {
        format!("{}-{round}", self.bucket)
    }

    /// Takes or drops a snapshot. A retry finds that an earlier attempt has done it, and gets the error `repeated`.
    fn change(&self, session: &mut Session, action: &str, name: &str, repeated: &str) -> Result<(), String> {
        let target = format!("/{}?esker-snapshots&action={action}&name={name}", self.bucket);
        match session.retry(&Request::new("POST", &target))? {
            response if response.element("Code").as_deref() == Some(repeated) => Ok(()),
            response => ok(&target, response).map(drop),
        }
    }

    fn delete(&self, session: &mut Session, key: &str) -> Result<(), String> {
        match session.retry(&Request::new("DELETE", &self.path(key)))? {
            Response { status: 204, .. } => Ok(()),
            response => {
                Err(format!("a deletion of {key} is answered {} {}", response.status, response.text()))
            }
        }
    }

    /// A view or a fork has exactly a round's objects in that round's folder.
    fn check(&self, session: &mut Session, bucket: &str, round: usize) -> Result<(), String> {
        let list =
            Request::new("GET", &format!("/{bucket}?list-type=2")).query("prefix", &format!("{round}/"));
        let listed = ok(&format!("a list of {bucket}"), session.retry(&list)?)?.elements("Key");
        if listed != self.objects(round).map(|(key, _)| key) {
            return Err(format!("{bucket} lists {listed:?} for round {round}"));
        }
        self.objects(round).into_iter().try_for_each(|(key, content)| {
            let path = format!("/{bucket}/{key}");
            let read = ok(&format!("a read of {path}"), session.retry(&Request::new("GET", &path))?)?;
            if read.body == body(content) { Ok(()) } else { Err(format!("{path} has wrong bytes")) }
        })
    }

    /// Nothing is claimed about a fork whose start gets no answer.
    fn fork(&mut self, session: &mut Session, round: usize) -> Result<(), String> {
        let (source, new) = (&self.bucket, self.fork_name(round));
        let start = format!("start&kind=fork&bucket={new}&of={source}&prefix={round}/&at=s{round}");
        let Ok(response) = session.attempt(request("POST", &start)) else { return Ok(()) };
        let started =
            serde_json::from_slice(&ok(&start, response)?.body).map_err(|error| error.to_string())?;
        while poll(session, &started)?.is_none() {
            session.think();
        }
        self.forked.push(round);
        self.check(session, &new, round)
    }

    /// Drops all snapshots, and awaits the release of all kept versions. Returns whether an unfinished fork prevents that.
    fn release_all(&self, session: &mut Session) -> Result<bool, String> {
        let list = Request::new("GET", &format!("/{}?esker-snapshots", self.bucket));
        loop {
            let listed = ok("a list of snapshots", session.retry(&list)?)?;
            let listed: Value = serde_json::from_slice(&listed.body).map_err(|error| error.to_string())?;
            let all = |member: &str| listed[member].as_array().into_iter().flatten();
            for name in all("snapshots").filter_map(|snapshot| snapshot["name"].as_str()) {
                self.change(session, "drop", name, "NoSuchSnapshot")?;
            }
            if all("snapshots").count() == 0 && listed["pending"] == false {
                return match all("forks").any(|fork| fork["pinned"] == true) {
                    false if listed["kept"]["count"] != 0 => Err(format!("versions stay kept: {listed}")),
                    is_pinned => Ok(is_pinned),
                };
            }
            session.in_time(&format!("kept versions are not released: {listed}"))?;
            session.think();
        }
    }
}

impl Feature for Snapshots {
    fn step(&mut self, session: &mut Session) -> Result<(), String> {
        let (round, objects) = (self.rounds, self.objects(self.rounds));
        for (key, content) in &objects {
            ok(key, session.retry(&put(&self.path(key), body(*content)))?)?;
        }
        self.change(session, "take", &format!("s{round}"), "SnapshotExists")?;
        session.think();
        ok("an overwrite", session.retry(&put(&self.path(&objects[0].0), "a mistake"))?)?;
        self.delete(session, &objects[1].0)?;
        self.check(session, &self.view(round), round)?;
        if round.is_multiple_of(FORK_EVERY) {
            self.fork(session, round)?;
        }
        session.think();
        if let Some(old) = round.checked_sub(LIVE_ROUNDS) {
            self.objects(old).iter().try_for_each(|(key, _)| self.delete(session, key))?;
            self.check(session, &self.view(old), old)?;
            self.change(session, "drop", &format!("s{old}"), "NoSuchSnapshot")?;
        }
        self.rounds += 1;
        session.think();
        Ok(())
    }

    fn unexercised(&self) -> Option<String> {
        let has_outlived = self.forked.first().is_some_and(|round| round + LIVE_ROUNDS < self.rounds);
        (!has_outlived).then(|| "a fork that outlives its snapshot and its source's objects".to_owned())
    }

    fn conclude(&mut self, session: &mut Session) -> Result<Exercised, String> {
        for round in self.rounds - LIVE_ROUNDS..self.rounds {
            self.check(session, &self.view(round), round)?;
        }
        let is_pinned = self.release_all(session)?;
        self.forked.iter().try_for_each(|round| self.check(session, &self.fork_name(*round), *round))?;
        let (rounds, forks) = (self.rounds, self.forked.len());
        let left = if is_pinned { "an interrupted fork still pins versions" } else { "nothing stayed kept" };
        let shared = self.forked.iter().flat_map(|round| self.objects(*round));
        Ok(Exercised {
            summary: format!("{rounds} snapshots and {forks} forks kept their objects, and {left}"),
            blobs: shared.filter(|(_, content)| is_blob(*content)).count() as u64,
        })
    }
}
