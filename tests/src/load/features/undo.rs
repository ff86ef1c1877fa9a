//! An undo job that was accepted ends with exactly the state of its moment, and changes no key twice.
//!
//! The bucket is filled before any fault, and from then on only jobs change it, by returning it to one moment after another.
//! So its state is always known. A start can be retried: of two jobs with the same base, each key is changed by only one.

use super::session::{NO_ROOM, Session, ok, put};
use super::trigger::{Pull, Trigger};
use super::{Exercised, Feature};
use crate::cluster::Node;
use crate::request::Request;
use crate::trial::make_bucket;
use crate::undo::{last_change, objects, send_all};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// More than one batch of a job.
const KEYS: usize = 110;
/// Between two jobs, unless a fault asks for one.
const PAUSE: Duration = Duration::from_secs(4);
/// How long a fault waits for its job.
const TRIGGER_PATIENCE: Duration = Duration::from_secs(1);
/// What a job can do to a key.
const EFFECTS: [&str; 3] = ["restored", "returned", "deleted"];

/// The ETags of the objects, by key.
type State = BTreeMap<String, String>;

pub(super) struct Undo {
    bucket: String,
    /// Numbers of changes, with the state after each. The first state is empty.
    moments: [(u64, State); 3],
    /// The moment whose state the bucket has.
    current: usize,
    /// The number of the bucket's last change.
    base: u64,
    triggers: Receiver<Pull>,
    jobs: usize,
    /// Keys by [`EFFECTS`].
    effects: [u64; 3],
}

impl Undo {
    #[track_caller]
    pub(super) fn prepare(node: &Node, bucket: String) -> (Undo, Trigger) {
        make_bucket(node.s3(), &bucket);
        let moment = || (last_change(node, &bucket), objects(node, &bucket).into_iter().collect::<State>());
        let path = |key: usize| format!("/{bucket}/key-{key:03}");
        let empty = moment();
        send_all(node, KEYS, |key| put(&path(key), format!("first {key}")));
        let filled = moment();
        send_all(node, KEYS / 10, |number| match number % 2 {
            0 => put(&path(number * 10), "second"),
            _ => Request::new("DELETE", &path(number * 10)),
        });
        let moments = [empty, filled, moment()];
        assert_eq!(moments.each_ref().map(|(_, state)| state.len()), [0, KEYS, KEYS - KEYS / 20]);
        let (trigger, triggers) = Trigger::new(TRIGGER_PATIENCE);
        let base = moments[2].0;
        (Undo { bucket, moments, current: 2, base, triggers, jobs: 0, effects: [0; 3] }, trigger)
    }

    fn request(&self, method: &str, query: &str) -> Request {
        Request::new(method, &format!("/{}?{query}", self.bucket))
    }

    fn json(&self, session: &mut Session, method: &str, query: &str) -> Result<Value, String> {
        let response = ok(query, session.retry(&self.request(method, query))?)?;
        serde_json::from_slice(&response.body).map_err(|error| format!("{query}: {error}"))
    }

    fn await_done(&self, session: &mut Session, id: &Value) -> Result<Value, String> {
        loop {
            let job = self.json(session, "GET", &format!("esker-jobs&id={id}"))?;
            match (job["state"].as_str(), job["reason"].as_str()) {
                (Some("done"), _) => return Ok(job),
                (Some("running"), _) => {}
                (Some("paused"), Some(reason)) if reason.contains(NO_ROOM) => {
                    // The next look shows whether it worked.
                    let _ =
                        session.attempt(self.request("POST", &format!("esker-jobs&action=resume&id={id}")));
                }
                _ => return Err(format!("a job has stopped: {job}")),
            }
            session.in_time(&format!("a job does not end: {job}"))?;
            session.think();
        }
    }

    /// The bucket has the state of the current moment, and was changed only by the jobs.
    fn check(&self, session: &mut Session) -> Result<(), String> {
        let page = ok("a list", session.retry(&self.request("GET", "list-type=2"))?)?;
        let found: State = page.elements("Key").into_iter().zip(page.elements("ETag")).collect();
        let (moment, state) = &self.moments[self.current];
        let wrong = differences(&found, state);
        if !wrong.is_empty() {
            return Err(format!(
                "after job {} these keys are not as of change {moment}: {wrong:?}",
                self.jobs
            ));
        }
        let last = self.json(session, "GET", "esker-history")?["sequence"].as_u64();
        if last != Some(self.base) {
            return Err(format!("after job {} the last change is {last:?}, not {}", self.jobs, self.base));
        }
        let Some((key, etag)) = state.iter().nth(session.below(KEYS)) else { return Ok(()) };
        let read = ok(key, session.retry(&Request::new("GET", &format!("/{}/{key}", self.bucket)))?)?;
        match etag.contains(crate::digest::etag(&read.body).trim_matches('"')) {
            true => Ok(()),
            false => Err(format!("{key} with the ETag {etag} reads back {:?}", read.text())),
        }
    }
}

impl Feature for Undo {
    fn step(&mut self, session: &mut Session) -> Result<(), String> {
        let is_urgent = self.unexercised().is_some();
        let trigger = self.triggers.recv_timeout(if is_urgent { Duration::ZERO } else { PAUSE }).ok();
        if session.is_ending() && !is_urgent {
            return Ok(());
        }
        // Jobs from and to the empty state have more than one batch.
        let goal = match &trigger {
            Some(_) if self.current != 0 => 0,
            _ => (self.current + 2) % 3,
        };
        if let Some((gateway, _)) = &trigger {
            session.turn_to(*gateway);
        }
        let start = format!("esker-jobs&action=start&to={}&base={}", self.moments[goal].0, self.base);
        let job = self.json(session, "POST", &start)?;
        if let Some((_, accept)) = trigger {
            let _ = accept.send(());
        }
        let job = self.await_done(session, &job["id"])?;
        for (count, effect) in self.effects.iter_mut().zip(EFFECTS) {
            *count += job[effect].as_u64().ok_or_else(|| format!("no count of {effect}: {job}"))?;
        }
        self.base += differences(&self.moments[self.current].1, &self.moments[goal].1).len() as u64;
        (self.current, self.jobs) = (goal, self.jobs + 1);
        self.check(session)
    }

    fn unexercised(&self) -> Option<String> {
        let lacking = EFFECTS.into_iter().zip(self.effects).find(|(_, count)| *count == 0);
        lacking.map(|(effect, _)| format!("a job that {effect} a key"))
    }

    fn conclude(&mut self, session: &mut Session) -> Result<Exercised, String> {
        self.check(session)?;
        Ok(Exercised {
            summary: format!("{} undo jobs ended with the state of their moment", self.jobs),
            blobs: 0,
        })
    }
}

/// The keys that hold different objects.
fn differences<'a>(one: &'a State, other: &'a State) -> Vec<&'a String> {
    let keys = one.keys().chain(other.keys().filter(|key| !one.contains_key(*key)));
    keys.filter(|key| one.get(*key) != other.get(*key)).collect()
}
