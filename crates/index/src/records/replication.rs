//! What a delivery that replicates objects knows beyond its position (changes 29 to 31).

use crate::clock::is_far_ahead;
use crate::codec::wire;
use esker_types::{Sequence, Timestamp};

/// The progress of the replication of one bucket to one destination. A success writes nothing here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicationProgress {
    /// Every later version is sent from the feed. Of the others, a scan sends only the current ones.
    pub exact_from: Sequence,
    /// Whether a scan of all current objects has yet to finish, because the rules were set or changes were missed.
    pub is_scan_owed: bool,
    /// Oldest first. Each needs a scan of its own, after the one that is owed.
    pub doubts: Vec<Doubt>,
    /// Where the first of these scans continues. The index does not interpret it.
    pub cursor: Option<String>,
    /// The position after which a claimant may have requests in flight.
    pub unsettled: Option<Sequence>,
    /// The version at which the last attempt failed.
    pub stuck: Option<Sequence>,
    /// The version that an operator has skipped last. It fails without another try.
    pub skipped: Option<Sequence>,
    /// The versions that could not be sent.
    pub failures: Failures,
}
wire! { ReplicationProgress {
    exact_from, is_scan_owed, doubts, cursor, unsettled, stuck, skipped, failures
} }

/// A request had an unknown outcome, so it may yet land after its successor (changes 30).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// Any successor has a later sequence.
    pub after: Sequence,
    /// No such request was sent later than this.
    pub at: Timestamp,
}
wire! { Doubt { after, at } }

/// The versions that a replication had to leave, in bounded space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Failures {
    /// Their sequences, as sorted and disjoint inclusive ranges. Beyond the limit, ranges also cover versions that were sent.
    pub ranges: Vec<(Sequence, Sequence)>,
    /// How many were added outside the ranges of their time.
    pub count: u64,
    /// The latest ones.
    pub examples: Vec<Failure>,
}
wire! { Failures { ranges, count, examples } }

/// A version that could not be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Its sequence.
    pub sequence: Sequence,
    /// Its key, or the start of it.
    pub key: String,
    /// Why. Empty if it is not meant as an example.
    pub reason: String,
}
wire! { Failure { sequence, key, reason } }

impl ReplicationProgress {
    /// Longest cursor, in bytes.
    pub const CURSOR_BYTES_MAX: usize = 16 << 10;

    /// The scan to run now covers the objects after this sequence. A request may land up to `late_millis` after it was sent.
    pub fn scan_after(&self, now: Timestamp, late_millis: u64) -> Option<Sequence> {
        // A doubt from before the time was set back would otherwise hold up all later ones, too.
        let is_due = |at: Timestamp| at.plus_millis(late_millis) <= now || is_far_ahead(at, now);
        let doubt = self.doubts.first().filter(|doubt| is_due(doubt.at));
        self.is_scan_owed.then_some(Sequence(0)).or(doubt.map(|doubt| doubt.after))
    }

    /// The changes up to `position` will not be read, or were read by other rules.
    pub(crate) fn owe_scan(&mut self, position: Sequence) {
        (self.exact_from, self.is_scan_owed, self.cursor) = (position, true, None);
    }

    /// Later doubts merge into the second, so that a flaky network can't postpone the first for ever.
    pub(crate) fn add_doubt(&mut self, doubt: Doubt) {
        match self.doubts.get_mut(1) {
            Some(last) => *last = Doubt { after: last.after.min(doubt.after), at: doubt.at },
            None => self.doubts.push(doubt),
        }
    }

    /// Has the scans of all doubts cover the objects after this sequence.
    pub(crate) fn widen_doubts(&mut self, after: Sequence) {
        let bounds = self.doubts.iter_mut().map(|doubt| &mut doubt.after).chain(&mut self.unsettled);
        bounds.for_each(|bound| *bound = after.min(*bound));
    }

    pub(crate) fn finish_scan(&mut self) {
        self.cursor = None;
        if !std::mem::take(&mut self.is_scan_owed) && !self.doubts.is_empty() {
            self.doubts.remove(0);
        }
    }
}

impl Failures {
    /// Most ranges.
    pub const RANGES_MAX: usize = 100;
    /// Most examples.
    pub const EXAMPLES_MAX: usize = 5;

    /// Whether the version with this sequence may have failed.
    pub fn contains(&self, sequence: Sequence) -> bool {
        self.ranges.iter().any(|(first, last)| (first..=last).contains(&&sequence))
    }

    /// Adds a failure, unless it is covered already: a version is sent again after a takeover.
    pub fn add(&mut self, failure: &Failure) {
        let sequence = failure.sequence;
        if self.contains(sequence) {
            return;
        }
        let ranges = &mut self.ranges;
        ranges.insert(ranges.partition_point(|(first, _)| *first < sequence), (sequence, sequence));
        let nearest = (1..ranges.len()).min_by_key(|at| ranges[*at].0.0 - ranges[at - 1].1.0);
        if let Some(at) = nearest.filter(|_| ranges.len() > Failures::RANGES_MAX) {
            ranges[at - 1].1 = ranges.remove(at).1;
        }
        self.count += 1;
        self.examples.extend((!failure.reason.is_empty()).then(|| failure.clone()));
        self.examples.drain(..self.examples.len().saturating_sub(Failures::EXAMPLES_MAX));
    }
}

impl Failure {
    /// Longest key and longest reason, in bytes.
    pub const TEXT_BYTES_MAX: usize = 256;

    pub(crate) fn is_bounded(&self) -> bool {
        self.key.len().max(self.reason.len()) <= Failure::TEXT_BYTES_MAX
    }
}
