//! Steers the page cache of an open segment: data starts towards the disk before its sync, and bulk uploads don't stay cached.
//!
//! Without the first, the disk idles while a blob arrives and the processor while it is synced. Without the second, every byte
//! of a large upload needs a fresh page and displaces something that is being read. Both are hints, and durability rests on
//! neither.

use std::ops::Range;
use std::time::Duration;

/// Writeback starts in steps of this size. They end at page boundaries, so that no page is written twice.
const WRITEBACK_BYTES: u64 = 1 << 20;
/// The rate of writes is judged over at least so many bytes.
const WINDOW_BYTES: u64 = 4 << 20;
/// What is written more slowly stays cached.
const BULK_BYTES_PER_SECOND: f64 = (32 << 20) as f64;

/// How far a segment has come.
#[derive(Debug, Default)]
pub(crate) struct PageCache {
    /// The end of the furthest record that is written.
    written: u64,
    /// Up to where writeback was started.
    started: u64,
    /// Where the current window begins, and when.
    window: Option<(u64, Duration)>,
}

impl PageCache {
    /// Notes a record that ends here. Returns the range whose writeback should start.
    pub(crate) fn wrote(&mut self, end: u64) -> Option<Range<u64>> {
        self.written = self.written.max(end);
        let range = self.started..end - end % WRITEBACK_BYTES;
        self.started = self.started.max(range.end);
        Some(range).filter(|range| !range.is_empty())
    }

    /// What a sync that begins now covers.
    pub(crate) fn written(&self) -> u64 {
        self.written
    }

    /// Notes a sync that covered the file up to `end`. Returns the range that should be evicted.
    pub(crate) fn synced(&mut self, end: u64, now: Duration) -> Option<Range<u64>> {
        self.started = self.started.max(end);
        let (start, since) = *self.window.get_or_insert((end, now));
        let bytes = end.saturating_sub(start);
        if bytes < WINDOW_BYTES {
            return None;
        }
        self.window = Some((end, now));
        let is_bulk = now.saturating_sub(since).as_secs_f64() * BULK_BYTES_PER_SECOND < bytes as f64;
        is_bulk.then_some(start..end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: u64 = 1 << 10;
    const MIB: u64 = 1 << 20;

    #[test]
    fn writeback_covers_each_byte_once_and_skips_what_is_synced() {
        let mut cache = PageCache::default();
        let started = [600, 1200, 1100, 2200].map(|end| cache.wrote(end * KIB));
        assert_eq!(started, [None, Some(0..MIB), None, Some(MIB..2 * MIB)]);
        cache.synced(cache.written(), Duration::ZERO);
        assert_eq!(cache.wrote(3200 * KIB), Some(2200 * KIB..3 * MIB));
    }

    #[test]
    fn only_what_is_written_quickly_is_evicted() {
        let mut cache = PageCache::default();
        let mut sync = |mebibytes, millis| cache.synced(mebibytes * MIB, Duration::from_millis(millis));
        assert_eq!([sync(1, 0), sync(3, 10), sync(9, 20)], [None, None, Some(MIB..9 * MIB)]);
        assert_eq!(sync(17, 1000), None, "a first blob after a pause stays");
        assert_eq!(sync(25, 1100), Some(17 * MIB..25 * MIB));
    }
}
