//! Finds the part of a base that a frame resembles most. A poor choice costs space, and never correctness.

use crate::sampler::{FINGERPRINT_BITS, Sampler};
use crate::{FRAME_BYTES, SIZE_MAX, WINDOW_BYTES_MAX};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

const POSITION_BITS: u32 = 64 - FINGERPRINT_BITS;
const _: () = assert!(SIZE_MAX <= 1 << POSITION_BITS);

/// They take 16 MiB.
const SAMPLES_MAX: u64 = 2 << 20;

/// The mean distance of samples, in all but large bases.
const INTERVAL_MIN: u64 = 512;

/// Eight times as many distinct samples as a frame is expected to have.
const FRAME_SAMPLES_MAX: usize = 16 << 10;

/// How many occurrences of a repeated sample are considered.
const OCCURRENCES_MAX: usize = 8;

/// Readers must fetch all of a window, so it grows by at most this many bytes for each byte that matches.
const GROWTH_MAX: u64 = 256;

/// Sampled content hashes of a base, in at most 16 MiB.
pub struct BaseIndex {
    size: u64,
    interval: u64,
    sampler: Sampler,
    /// A fingerprint in the high bits, and a position in the low ones. Sorted once the whole base has been added.
    samples: Vec<u64>,
}

/// A sample of a frame that occurs in the base.
#[derive(Clone, Copy)]
struct Match {
    /// Its position in the base.
    position: u64,
    /// The number of the sample, which all its occurrences share.
    sample: usize,
    /// Less for a repeated sample, which says less about where the frame belongs.
    weight: u64,
    /// How far the frame extends before the sample's last occurrence in it.
    before: u64,
    /// How far the frame extends after the sample's first occurrence in it.
    after: u64,
}

impl BaseIndex {
    /// An empty index for a base of this length. It ignores what lies beyond [`SIZE_MAX`].
    pub fn new(base_size: u64) -> BaseIndex {
        let size = base_size.min(SIZE_MAX);
        let interval = INTERVAL_MIN.max((size + size / 4).div_ceil(SAMPLES_MAX));
        let mut index = BaseIndex { size, interval, sampler: Sampler::new(interval), samples: Vec::new() };
        index.samples.reserve_exact(quota(size, interval));
        index
    }

    /// Adds the base's next bytes. How the base is cut into pieces makes no difference.
    pub fn add(&mut self, next_bytes: &[u8]) {
        let missing = usize::try_from(self.size - self.sampler.position()).unwrap_or(usize::MAX);
        self.sampler.scan(&next_bytes[..next_bytes.len().min(missing)], |fingerprint, position| {
            let repeats = self.samples.last().is_some_and(|last| last >> POSITION_BITS == fingerprint);
            if !repeats && self.samples.len() < quota(position, self.interval) {
                self.samples.push(fingerprint << POSITION_BITS | position);
            }
        });
        if self.is_complete() {
            self.samples.sort_unstable();
        }
    }

    /// The window for the frame at `offset` of a version: where most of its content lies in the base, or else around the same
    /// offset. It is always the latter until the whole base has been added.
    pub fn window(&self, offset: u64, plain: &[u8]) -> Range<u64> {
        let offset = offset.min(self.size);
        self.locate(offset, plain).unwrap_or_else(|| {
            let margin = (WINDOW_BYTES_MAX - FRAME_BYTES) / 2;
            let end = self.size.min(offset.saturating_sub(margin) + WINDOW_BYTES_MAX);
            end.saturating_sub(WINDOW_BYTES_MAX)..end
        })
    }

    fn is_complete(&self) -> bool {
        self.sampler.position() == self.size
    }

    fn locate(&self, offset: u64, plain: &[u8]) -> Option<Range<u64>> {
        if !self.is_complete() {
            return None;
        }
        let (matches, samples) = self.matches(offset, plain);
        let (span, found) = best_span(&matches, samples, offset)?;
        // A few matches may be collisions of fingerprints, or boilerplate.
        if found < samples.min(2).max(samples / 64) {
            return None;
        }
        let (first, last) = without_strays(&matches[span], self.interval * GROWTH_MAX);
        // The frame's ends probably lie as far beyond the outermost matches in the base as they do in the frame.
        let before = first.before.min(first.position);
        let after = last.after.min(self.size - last.position);
        let spare = WINDOW_BYTES_MAX - (last.position - first.position);
        let before = before.min(spare - after.min(spare / 2));
        Some(first.position - before..last.position + after.min(spare - before))
    }

    /// The frame's matches by position, and the number of its distinct samples.
    fn matches(&self, offset: u64, plain: &[u8]) -> (Vec<Match>, usize) {
        let mut samples = BTreeMap::new();
        Sampler::new(self.interval).scan(plain, |fingerprint, position| {
            if samples.len() < FRAME_SAMPLES_MAX {
                samples.entry(fingerprint).or_insert((position, position)).1 = position;
            }
        });
        let mut matches = Vec::new();
        for (sample, (fingerprint, (first, last))) in samples.iter().enumerate() {
            let all = self.occurrences(*fingerprint);
            let nearest = all.partition_point(|entry| position(*entry) < offset + first);
            let end = all.len().min(nearest.saturating_sub(OCCURRENCES_MAX / 2) + OCCURRENCES_MAX);
            matches.extend(all[end.saturating_sub(OCCURRENCES_MAX)..end].iter().map(|entry| Match {
                position: position(*entry),
                sample,
                weight: SAMPLES_MAX / all.len() as u64,
                before: *last,
                after: plain.len() as u64 - first,
            }));
        }
        matches.sort_unstable_by_key(|found| found.position);
        (matches, samples.len())
    }

    fn occurrences(&self, fingerprint: u64) -> &[u64] {
        let start = self.samples.partition_point(|entry| entry >> POSITION_BITS < fingerprint);
        let rest = &self.samples[start..];
        &rest[..rest.partition_point(|entry| entry >> POSITION_BITS == fingerprint)]
    }
}

fn position(entry: u64) -> u64 {
    entry & ((1 << POSITION_BITS) - 1)
}

/// How many samples the base may have up to `position`: a quarter more than expected. Content that is sampled unusually often
/// therefore can't crowd out what follows it.
fn quota(position: u64, interval: u64) -> usize {
    let expected = (position + FRAME_BYTES) / interval;
    usize::try_from(SAMPLES_MAX.min(expected + expected / 4)).unwrap_or(usize::MAX)
}

/// The best run of matches that fits a window, and the number of its distinct samples.
///
/// The best run has the greatest weight, counting each sample once. Among equals it needs the shortest window, and then lies
/// nearest to `offset`, so that the windows of repetitive content advance with the frames.
fn best_span(matches: &[Match], samples: usize, offset: u64) -> Option<(Range<usize>, usize)> {
    let mut counts = vec![0_usize; samples];
    let (mut start, mut weight, mut found) = (0, 0, 0);
    let spans = matches.iter().enumerate().map(|(end, last)| {
        if counts[last.sample] == 0 {
            weight += last.weight;
            found += 1;
        }
        counts[last.sample] += 1;
        let mut first = matches[start];
        while counts[first.sample] > 1 || last.position - first.position >= WINDOW_BYTES_MAX {
            counts[first.sample] -= 1;
            if counts[first.sample] == 0 {
                weight -= first.weight;
                found -= 1;
            }
            start += 1;
            first = matches[start];
        }
        let length = first.before + (last.position - first.position) + last.after;
        let distance = first.position.abs_diff(offset + first.before);
        ((weight, Reverse(length), Reverse(distance)), (start..end + 1, found))
    });
    spans.max_by_key(|(rank, _)| *rank).map(|(_, span)| span)
}

/// The ends of the most profitable part of `span`, if each match earns `worth` and each byte between matches costs 1.
fn without_strays(span: &[Match], worth: u64) -> (Match, Match) {
    let (mut first, mut previous, mut profit) = (span[0], span[0], 0);
    let mut best = (0, (first, first));
    for last in span {
        let gap = last.position - previous.position;
        if gap > profit {
            first = *last;
        }
        profit = profit.saturating_sub(gap) + worth;
        previous = *last;
        if profit > best.0 {
            best = (profit, (first, *last));
        }
    }
    best.1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_base_is_sampled_to_its_end_within_16_mib() {
        let index = BaseIndex::new(SIZE_MAX);
        assert!(index.samples.capacity() * size_of::<u64>() <= 16 << 20);
        assert!(quota(SIZE_MAX, index.interval) <= index.samples.capacity());
        assert!(quota(SIZE_MAX - 4 * FRAME_BYTES, index.interval) < index.samples.capacity());
        assert!(FRAME_BYTES / index.interval >= 24);
    }

    #[test]
    fn content_that_is_sampled_too_often_keeps_to_its_quota() {
        let is_dense = |pattern: &Vec<u8>| {
            let mut count = 0;
            Sampler::new(INTERVAL_MIN).scan(&pattern.repeat(20), |_, _| count += 1);
            count > 30
        };
        let pattern = (0_u64..).map(|number| number.to_le_bytes().to_vec()).find(is_dense).unwrap();
        let base = pattern.repeat(1 << 18);
        let mut index = BaseIndex::new(base.len() as u64);
        let capacity = index.samples.capacity();
        index.add(&base);
        assert!((capacity - 2..=capacity).contains(&index.samples.len()));
    }
}
