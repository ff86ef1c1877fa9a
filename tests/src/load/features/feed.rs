//! A named reader that follows the plain load's bucket, through one gateway after the other (changes 1–4).

use super::session::{Session, ok};
use crate::request::Request;
use esker_checker::{Entry, Listed};
use serde_json::{Value, json};
use std::thread::JoinHandle;

/// The reader at work. It stops at the feed's end once the feature clients are told to finish.
pub struct Follower {
    /// The sequence at which it was added.
    start: u64,
    thread: JoinHandle<Result<Vec<Value>, String>>,
}

impl Follower {
    /// Adds the reader, and starts to read.
    #[track_caller]
    pub(super) fn start(mut session: Session, bucket: String) -> Follower {
        let added = steer(&mut session, &bucket, "add", None);
        let position = added.unwrap_or_else(|why| panic!("{why}"));
        let start = position.split_once('-').and_then(|(sequence, _)| sequence.parse().ok());
        let start = start.expect("a position begins with its sequence");
        Follower { start, thread: std::thread::spawn(move || follow(&mut session, &bucket, position)) }
    }

    /// Compares the feed with the bucket's versions, and returns how many changes it had. The checker has found that these
    /// versions include every acknowledged write and none that failed, so the same then holds for the feed.
    ///
    /// # Errors
    /// The first difference.
    pub fn check(self, versions: &[Listed]) -> Result<usize, String> {
        let Follower { start, thread } = self;
        let changes = thread.join().expect("clients don't panic")?;
        let mut versions: Vec<_> = versions.iter().filter(|it| it.version.sequence().0 > start).collect();
        versions.sort_by_key(|listed| listed.version.sequence());
        for (sequence, (change, listed)) in (start + 1..).zip(changes.iter().zip(&versions)) {
            let event = match listed.entry {
                Entry::Object(_) => "ObjectCreated:Put",
                Entry::DeleteMarker => "ObjectRemoved:DeleteMarkerCreated",
            };
            let found = json!([change["sequence"], change["event"], change["key"], change["versionId"]]);
            if found != json!([sequence, event, listed.key, listed.version.to_string()]) {
                return Err(format!("change {sequence} should be {listed:?}, and is {change}"));
            }
        }
        match changes.len() == versions.len() && !changes.is_empty() {
            true => Ok(changes.len()),
            false => Err(format!("{} changes for {} versions after {start}", changes.len(), versions.len())),
        }
    }
}

fn follow(session: &mut Session, bucket: &str, mut position: String) -> Result<Vec<Value>, String> {
    let mut changes = Vec::new();
    loop {
        let is_ending = session.is_ending();
        let request = Request::new("GET", &format!("/{bucket}?esker-changes")).query("after", &position);
        let request = request.query("wait", if is_ending { "0" } else { "1" });
        let page = ok("reading the feed", session.retry(&request)?)?.text();
        let lines: Result<Vec<Value>, _> = page.lines().map(serde_json::from_str).collect();
        let mut lines = lines.map_err(|error| format!("{error}: {page}"))?;
        let end = lines.pop().unwrap_or_default();
        let next = end["next"].as_str().ok_or_else(|| format!("a page without its last line: {page}"))?;
        changes.extend(lines);
        position = steer(session, bucket, "advance", Some(next))?;
        if position != next {
            return Err(format!("the reader was advanced to {next}, and is at {position}"));
        }
        if is_ending && end["more"] == false {
            return Ok(changes);
        }
        session.think();
    }
}

/// Adds or advances the reader, and returns its stored position.
fn steer(
    session: &mut Session,
    bucket: &str,
    action: &str,
    position: Option<&str>,
) -> Result<String, String> {
    let mut request = Request::new("POST", &format!("/{bucket}?esker-readers&action={action}&name=trial"));
    if let Some(position) = position {
        request = request.query("position", position);
    }
    let reply = ok(action, session.retry(&request)?)?.text();
    let feed: Value = serde_json::from_str(&reply).map_err(|error| format!("{error}: {reply}"))?;
    // The list also has the readers of deliveries.
    let own = feed["readers"].as_array().into_iter().flatten().find(|reader| reader["name"] == "trial");
    let stored = own.and_then(|reader| reader["position"].as_str()).map(str::to_owned);
    stored.ok_or_else(|| format!("no reader after {action}: {reply}"))
}
