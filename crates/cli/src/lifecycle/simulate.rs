//! `esker lifecycle simulate`

use super::bucket::{BucketState, Versions, object_size};
use super::{Present, action_name, day};
use crate::Error;
use crate::format::{bytes, table};
use crate::report::Report;
use esker_client::api::Time;
use esker_client::{Client, Entry};
use esker_s3::lifecycle::{Action, Content, Due, LifecycleConfiguration, Place, VersionFacts};
use esker_s3::printable::printable;
use esker_types::{Timestamp, VersionLock};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// What one rule does in one way.
#[derive(Default)]
struct Effect {
    action: &'static str,
    now: Total,
    later: Total,
    first_later: Option<Timestamp>,
}

impl Effect {
    fn add_later(&mut self, size: u64, at: Timestamp) {
        self.later.add(size);
        self.first_later = self.first_later.into_iter().chain([at]).min();
    }
}

/// By rule, and by what it does.
type Effects<'a> = BTreeMap<(&'a str, &'static str), Effect>;

#[derive(Default, Serialize)]
struct Total {
    versions: u64,
    bytes: u64,
}

impl Total {
    fn add(&mut self, size: u64) {
        self.versions += 1;
        self.bytes += size;
    }

    fn text(&self) -> String {
        format!("{} ({})", self.versions, bytes(self.bytes))
    }
}

pub(super) async fn simulate(
    client: &Client,
    bucket: &str,
    rules: &LifecycleConfiguration,
    present: Present,
) -> Result<Report, Error> {
    let state = BucketState::read(client, bucket).await?;
    let (mut effects, mut consequences) = (Effects::new(), Effects::new());
    // What happens to the current version of the key at hand, and when an expiration hides it.
    let (mut current, mut hidden_at) = (None, None);
    let (mut all, mut gone, mut sample) = (Total::default(), 0_u64, Vec::new());
    let mut versions = Versions::new(client, bucket, "");
    while let Some((version, place)) = versions.next().await? {
        let size = version.size;
        all.add(size);
        let tags = match object_size(&version).is_some() && rules.asks_for_tags(&version.key) {
            true => client.version_tags(bucket, &version.key, &version.id).await?,
            false => Vec::new(),
        };
        let content = match object_size(&version) {
            Some(size) => Content::Object { size, tags: &tags, lock: VersionLock::default() },
            None => Content::Marker,
        };
        let facts = VersionFacts { key: &version.key, last_modified: version.modified, content, place };
        let due = rules.due(&facts, present.calendar);
        if let Place::Current(_) = place {
            let hides = |due: &Due<'_>| due.action == Action::ExpireCurrent && state.keeps_expired(&version);
            hidden_at = due.filter(hides).map(|due| due.at.max(present.now));
            current = due;
        }
        let replacement = state.replacement(&version, due, current);
        if replacement.is_some() && object_size(&version).is_some() {
            // The hidden object takes this one's place among the noncurrent ones, and displaces no older one.
            hidden_at = None;
        }
        let due = replacement.or(due);
        let is_removed_anyway = due.is_some_and(|due| due.action == Action::RemoveNoncurrent);
        if let Some(at) = hidden_at.filter(|_| !is_removed_anyway)
            && let Some(removal) = rules.due(&once_hidden(facts, at), present.calendar)
        {
            let effect = consequences
                .entry((removal.rule.id.as_str(), "removes versions after expiration"))
                .or_default();
            effect.action = action_name(removal.action);
            effect.add_later(size, removal.at.max(at));
        }
        let Some(due) = due else { continue };
        let effect = effects.entry((due.rule.id.as_str(), what(&due, &version, state))).or_default();
        effect.action = action_name(due.action);
        if due.at > present.now {
            effect.add_later(size, due.at);
            continue;
        }
        effect.now.add(size);
        gone += 1;
        // A few, from all over the bucket.
        if gone.is_power_of_two() {
            sample.push(format!("{}  {}", version.id, printable(&version.key)));
        }
    }
    let document = json!({
        "bucket": bucket, "total": all, "effects": listed(&effects), "afterExpiration": listed(&consequences),
    });
    effects.append(&mut consequences);
    Ok(Report::new(describe(bucket, &all, &effects, &sample, state), &document))
}

/// A version once a delete marker has hidden its key's current object, which then counts among the noncurrent ones.
fn once_hidden(facts: VersionFacts<'_>, at: Timestamp) -> VersionFacts<'_> {
    let place = match facts.place {
        Place::Current(_) => Place::Noncurrent { since: at, newer: 0 },
        Place::Noncurrent { since, newer } => Place::Noncurrent { since, newer: newer.saturating_add(1) },
    };
    VersionFacts { place, ..facts }
}

fn listed(effects: &Effects<'_>) -> Vec<Value> {
    let listed = effects.iter().map(|((rule, _), Effect { action, now, later, first_later })| {
        json!({ "rule": rule, "action": action, "now": now, "later": later, "laterFrom": first_later.map(Time) })
    });
    listed.collect()
}

fn what(due: &Due<'_>, version: &Entry, state: BucketState) -> &'static str {
    match due.action {
        Action::ExpireCurrent if state.keeps_expired(version) => "hides objects by delete markers",
        Action::ExpireCurrent => "removes objects",
        Action::RemoveNoncurrent => "removes noncurrent versions",
        Action::RemoveMarker | Action::AbortUpload => "removes delete markers",
    }
}

fn describe(
    bucket: &str,
    all: &Total,
    effects: &Effects<'_>,
    sample: &[String],
    state: BucketState,
) -> String {
    if effects.is_empty() {
        return format!("These rules remove none of the {} versions in {bucket}\n", all.text());
    }
    let mut rows = table(&["RULE", "WHAT IT DOES", "AT ONCE", "LATER", "FROM"]);
    for ((rule, what), effect) in effects {
        let from = effect.first_later.map_or("-".to_owned(), day);
        rows.add_row([
            printable(rule).into_owned(),
            (*what).to_owned(),
            effect.now.text(),
            effect.later.text(),
            from,
        ]);
    }
    let mut told = format!("{bucket} has {} versions. Of these\n\n{rows}\n", all.text());
    if !sample.is_empty() {
        told += "\nSome of those that go at once:\n";
        for line in sample {
            let _ = writeln!(told, "  {line}");
        }
    }
    if state.has_lock {
        told += "\nLocked versions are counted, but stay until their lock ends.\n";
    }
    told
}
