//! What rules would remove from a bucket, at once and later.

use super::{BucketState, Versions, object_size};
use crate::{Client, Entry, Error};
use esker_s3::lifecycle::{Action, Calendar, Content, Due, LifecycleConfiguration, Place, VersionFacts};
use esker_types::{Timestamp, VersionLock};
use serde::Serialize;
use std::collections::BTreeMap;

/// Asking for a version's tags takes about as long as listing so many.
const TAGS_COST: u64 = 10;

/// Some versions.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Total {
    /// How many.
    pub versions: u64,
    /// Their size.
    pub bytes: u64,
}

/// What one rule does in one way.
#[derive(Debug)]
pub struct Effect {
    /// The kind of removal.
    pub action: Action,
    /// What is due already.
    pub now: Total,
    /// What becomes due.
    pub later: Total,
    /// When the first of that does.
    pub first_later: Option<Timestamp>,
}

/// The outcome. Effects are ordered by the rule's id, and by a phrase that says what it does.
#[derive(Debug)]
pub struct Simulation<'a> {
    /// How the bucket keeps versions.
    pub state: BucketState,
    /// The versions that were looked at.
    pub total: Total,
    /// Whether those are all under the prefix.
    pub is_complete: bool,
    /// What happens to the versions as they are.
    pub effects: BTreeMap<(&'a str, &'static str), Effect>,
    /// What follows once an expiration has hidden an object.
    pub consequences: BTreeMap<(&'a str, &'static str), Effect>,
    /// A few of those that are due already, from all over the bucket.
    pub sample: Vec<Entry>,
}

impl Total {
    fn add(&mut self, size: u64) {
        self.versions += 1;
        self.bytes += size;
    }
}

impl Effect {
    fn new(action: Action) -> Effect {
        Effect { action, now: Total::default(), later: Total::default(), first_later: None }
    }

    fn add_later(&mut self, size: u64, at: Timestamp) {
        self.later.add(size);
        self.first_later = self.first_later.into_iter().chain([at]).min();
    }
}

impl<'a> Simulation<'a> {
    /// Looks at the versions under a prefix of the bucket, at most `versions_max` of them, and fewer if their tags matter.
    pub async fn run(
        client: &Client,
        (bucket, prefix): (&str, &str),
        rules: &'a LifecycleConfiguration,
        (now, calendar): (Timestamp, Calendar),
        versions_max: u64,
    ) -> Result<Simulation<'a>, Error> {
        let state = BucketState::read(client, bucket).await?;
        let (mut effects, mut consequences) = (BTreeMap::new(), BTreeMap::new());
        // What happens to the current version of the key at hand, and when an expiration hides it.
        let (mut current, mut hidden_at) = (None, None);
        let (mut total, mut gone, mut sample) = (Total::default(), 0_u64, Vec::new());
        let (mut versions, mut cost) = (Versions::new(client, bucket, prefix), 0);
        let is_complete = loop {
            let Some((version, place)) = versions.next().await? else { break true };
            if cost >= versions_max {
                break false;
            }
            let size = version.size;
            total.add(size);
            let needs_tags = object_size(&version).is_some() && rules.asks_for_tags(&version.key);
            cost += if needs_tags { TAGS_COST } else { 1 };
            let tags = if needs_tags {
                client.version_tags(bucket, &version.key, &version.id).await?
            } else {
                Vec::new()
            };
            let content = match object_size(&version) {
                Some(size) => Content::Object { size, tags: &tags, lock: VersionLock::default() },
                None => Content::Marker,
            };
            let facts = VersionFacts { key: &version.key, last_modified: version.modified, content, place };
            let due = rules.due(&facts, calendar);
            if let Place::Current(_) = place {
                let hides =
                    |due: &Due<'_>| due.action == Action::ExpireCurrent && state.keeps_expired(&version);
                hidden_at = due.filter(hides).map(|due| due.at.max(now));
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
                && let Some(removal) = rules.due(&once_hidden(facts, at), calendar)
            {
                let effect =
                    consequences.entry((removal.rule.id.as_str(), "removes versions after expiration"));
                effect.or_insert(Effect::new(removal.action)).add_later(size, removal.at.max(at));
            }
            let Some(due) = due else { continue };
            let effect = effects.entry((due.rule.id.as_str(), what(&due, &version, state)));
            let effect = effect.or_insert(Effect::new(due.action));
            if due.at > now {
                effect.add_later(size, due.at);
                continue;
            }
            effect.now.add(size);
            gone += 1;
            if gone.is_power_of_two() {
                sample.push(version);
            }
        };
        Ok(Simulation { state, total, is_complete, effects, consequences, sample })
    }
}

/// A version once a delete marker has hidden its key's current object, which then counts among the noncurrent ones.
fn once_hidden(facts: VersionFacts<'_>, at: Timestamp) -> VersionFacts<'_> {
    let place = match facts.place {
        Place::Current(_) => Place::Noncurrent { since: at, newer: 0 },
        Place::Noncurrent { since, newer } => Place::Noncurrent { since, newer: newer.saturating_add(1) },
    };
    VersionFacts { place, ..facts }
}

fn what(due: &Due<'_>, version: &Entry, state: BucketState) -> &'static str {
    match due.action {
        Action::ExpireCurrent if state.keeps_expired(version) => "hides objects by delete markers",
        Action::ExpireCurrent => "removes objects",
        Action::RemoveNoncurrent => "removes noncurrent versions",
        Action::RemoveMarker | Action::AbortUpload => "removes delete markers",
    }
}
