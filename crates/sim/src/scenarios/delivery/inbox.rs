//! The messages that reached a target, and what must hold for them (changes 10).

use esker_index::records::{ChangeRecord, Event};
use esker_s3::times::format_iso8601;
use esker_types::{Sequence, VersionId};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// One target's messages, by their order of arrival.
#[derive(Debug, Default)]
pub(super) struct Inbox(pub(super) BTreeMap<u64, Value>);

/// What a target should have got from one bucket.
pub(super) struct Expected<'a> {
    pub(super) bucket: &'a str,
    /// The families of events that its rule selects.
    pub(super) families: &'a [&'a str],
    /// The bucket's sequence was in this range when the rule was put.
    pub(super) put_at: RangeInclusive<Sequence>,
    /// The rule was still there at this sequence.
    pub(super) last: Sequence,
    /// What the feed's own reader saw. It misses changes only if it expired.
    pub(super) changes: &'a BTreeMap<Sequence, ChangeRecord>,
    /// Whether a reader may have expired.
    pub(super) was_disk_full: bool,
}

/// What a comparison found besides being right.
pub(super) struct Found {
    pub(super) events: usize,
    pub(super) repeats: usize,
    pub(super) has_gap: bool,
}

impl Inbox {
    /// No event is invented. After the last gap that the target was told of, none is lost, and each key's events first arrived in order.
    pub(super) fn compare(&self, expected: &Expected<'_>) -> Result<Found, String> {
        let Expected { bucket, put_at, changes, was_disk_full, .. } = expected;
        let gaps = self.0.values().filter(|it| it["Event"] == "esker:Gap" && it["Bucket"] == *bucket);
        let last_gap = gaps.filter_map(|it| it["Time"].as_str()).max();
        let has_gap = last_gap.is_some();
        let is_promised =
            |change: &ChangeRecord| last_gap.is_none_or(|gap| format_iso8601(change.date).as_str() > gap);
        if has_gap && !was_disk_full {
            return Err("it was told of a gap, although no disk was full".to_owned());
        }
        let by_date: BTreeMap<_, _> = changes.iter().map(|(at, it)| (sequencer(it), (*at, it))).collect();
        let (mut seen, mut newest, mut repeats) = (BTreeSet::new(), BTreeMap::new(), 0);
        let records = self.0.values().map(|message| &message["Records"][0]);
        for record in records.filter(|record| record["s3"]["bucket"]["name"] == *bucket) {
            let object = &record["s3"]["object"];
            let Some((sequence, change)) = object["sequencer"].as_str().and_then(|it| by_date.get(it)) else {
                if *was_disk_full {
                    continue;
                }
                return Err(format!("the feed has no change for {record}"));
            };
            if sequence <= put_at.start() || !expected.selects(change) || !describes(record, change) {
                return Err(format!("{record} arrived for {sequence:?}, which is {change:?}"));
            }
            if !seen.insert(*sequence) {
                repeats += 1;
            } else if let Some(before) = newest.insert(object["key"].as_str(), *sequence)
                && before > *sequence
                && is_promised(change)
            {
                return Err(format!("{sequence:?} first arrived after {before:?}: {record}"));
            }
        }
        let mut due = changes
            .range(..=expected.last)
            .filter(|(at, change)| *at > put_at.end() && expected.selects(change) && is_promised(change));
        match due.find(|(sequence, _)| !seen.contains(sequence)) {
            Some((sequence, change)) => Err(format!("{sequence:?} never arrived: {change:?}")),
            None => Ok(Found { events: seen.len(), repeats, has_gap }),
        }
    }
}

impl Expected<'_> {
    fn selects(&self, change: &ChangeRecord) -> bool {
        change.name().split_once(':').is_some_and(|(family, _)| self.families.contains(&family))
    }
}

fn sequencer(change: &ChangeRecord) -> String {
    format!("{:016X}", change.date.0)
}

fn describes(record: &Value, change: &ChangeRecord) -> bool {
    let Event::Version(version, _) = &change.event else { return false };
    let (object, id) = (&record["s3"]["object"], &version.id);
    record["eventName"] == *change.name()
        && object["key"] == version.key.as_str()
        && object["versionId"].as_str() == (*id != VersionId::Null).then(|| id.to_string()).as_deref()
}
