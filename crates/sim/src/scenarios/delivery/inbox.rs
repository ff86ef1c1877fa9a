//! The messages that reached a target, and what must hold for them (changes 10).

use super::filter::Filter;
use super::format::{Format, shown_value};
use esker_index::records::ChangeRecord;
use esker_s3::times::format_iso8601;
use esker_types::Sequence;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// One target's messages, by their order of arrival.
#[derive(Debug, Default)]
pub(super) struct Inbox(pub(super) BTreeMap<u64, Value>);

/// What a target should have got from one bucket.
pub(super) struct Expected<'a> {
    pub(super) bucket: &'a str,
    pub(super) format: Format,
    /// The families of events that its rule selects.
    pub(super) families: &'a [&'a str],
    pub(super) filter: Option<Filter>,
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
    pub(super) has_metadata: bool,
    pub(super) filter_coverage: Option<&'static str>,
}

impl Inbox {
    /// No event is invented. After the last gap that the target was told of, none is lost, and each key's events first arrived in order.
    pub(super) fn compare(&self, expected: &Expected<'_>) -> Result<Found, String> {
        let Expected { bucket, format, put_at, changes, was_disk_full, .. } = expected;
        if *format == Format::Minio
            && let Some(odd) =
                self.0.values().find(|it| it["EventName"].as_str().is_none_or(|name| name == "s3:TestEvent"))
        {
            return Err(format!("no consumer of MinIO's events expects {odd}"));
        }
        let last_gap = self.0.values().filter_map(|it| format.gap(it, bucket)).max();
        let has_gap = last_gap.is_some();
        let is_promised = |change: &ChangeRecord| {
            last_gap.as_deref().is_none_or(|gap| format_iso8601(change.date).as_str() > gap)
        };
        if has_gap && !was_disk_full {
            return Err("it was told of a gap, although no disk was full".to_owned());
        }
        let by_date: BTreeMap<_, _> =
            changes.iter().map(|(at, it)| (format.sequencer(it), (*at, it))).collect();
        let (mut seen, mut newest, mut repeats) = (BTreeSet::new(), BTreeMap::new(), 0);
        let mut has_metadata = false;
        let records = self.0.values().map(|message| (message, &message["Records"][0]));
        for (message, record) in records.filter(|(_, record)| record["s3"]["bucket"]["name"] == *bucket) {
            let object = &record["s3"]["object"];
            let Some((sequence, change)) = object["sequencer"].as_str().and_then(|it| by_date.get(it)) else {
                if *was_disk_full {
                    continue;
                }
                return Err(format!("the feed has no change for {record}"));
            };
            if sequence <= put_at.start()
                || !expected.selects(change)
                || !format.describes(message, bucket, change)
            {
                return Err(format!("{message} arrived for {sequence:?}, which is {change:?}"));
            }
            has_metadata |= shown_value(object).is_some();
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
            .filter(|(at, change)| *at > put_at.end() && expected.has_family(change) && is_promised(change));
        let keys: Vec<&str> =
            due.clone().filter_map(|(_, change)| Some(change.version()?.key.as_str())).collect();
        let filter_coverage = expected.filter.and_then(|filter| filter.coverage(&keys));
        match due.find(|(sequence, change)| expected.selects(change) && !seen.contains(sequence)) {
            Some((sequence, change)) => Err(format!("{sequence:?} never arrived: {change:?}")),
            None => Ok(Found { events: seen.len(), repeats, has_gap, has_metadata, filter_coverage }),
        }
    }
}

impl Expected<'_> {
    fn selects(&self, change: &ChangeRecord) -> bool {
        self.has_family(change)
            && self
                .filter
                .is_none_or(|filter| change.version().is_some_and(|it| filter.selects(it.key.as_str())))
    }

    fn has_family(&self, change: &ChangeRecord) -> bool {
        self.format.name(change).split_once(':').is_some_and(|(family, _)| self.families.contains(&family))
    }
}
