//! Chunks that a backup found absent, and the pace of the index scans that tell whether they are lost.

use esker_types::{BlobId, FormatLevel};
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How many absent chunks one scan verifies. A sample is enough, since `esker accept-loss` makes the complete list.
const SUSPECTS_MAX: usize = 10_000;
/// A pause lasts this many times as long as the scan before it, so scans take at most a fifth of the time.
const PAUSE_FACTOR: u32 = 4;
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// The absent chunks that await the next scan.
#[derive(Default)]
pub(crate) struct Suspects {
    /// None while nobody drains them.
    waiting: Mutex<Option<BTreeSet<BlobId>>>,
}

impl Suspects {
    /// Queues a chunk, if its group's level can record a loss. Returns whether the caller must start [`Suspects::drain`].
    pub(crate) fn add(&self, blob: BlobId, level: FormatLevel) -> bool {
        if level < FormatLevel::Five {
            return false;
        }
        let mut waiting = self.lock();
        let was_idle = waiting.is_none();
        let batch = waiting.get_or_insert_default();
        if batch.len() < SUSPECTS_MAX {
            batch.insert(blob);
        }
        was_idle
    }

    /// Scans for batches until none is waiting. The last scan has its pause too, or the next chunk would start one at once.
    pub(crate) async fn drain<F: Future<Output = ()>>(&self, scan: impl Fn(BTreeSet<BlobId>) -> F) {
        while let Some(batch) = self.next_batch() {
            let began = Instant::now();
            scan(batch).await;
            sleep(PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR)).await;
        }
    }

    fn next_batch(&self) -> Option<BTreeSet<BlobId>> {
        let mut waiting = self.lock();
        let batch = waiting.take().filter(|batch| !batch.is_empty())?;
        *waiting = Some(BTreeSet::new());
        Some(batch)
    }

    fn lock(&self) -> MutexGuard<'_, Option<BTreeSet<BlobId>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::{DataId, GroupId};
    use std::cell::RefCell;

    fn blob(chunk: u32) -> BlobId {
        BlobId { data: DataId::new(1, GroupId::DIRECTORY, 1), chunk }
    }

    #[test]
    fn nothing_is_scanned_for_at_a_level_that_records_no_losses() {
        let suspects = Suspects::default();
        assert!(!suspects.add(blob(1), FormatLevel::Four));
        assert_eq!(suspects.next_batch(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn chunks_that_arrive_during_a_scan_or_its_pause_share_the_next_scan() {
        for (scan_seconds, pause_seconds) in [(0, 2), (10, 40)] {
            let (suspects, scans, began) = (Suspects::default(), RefCell::new(Vec::new()), Instant::now());
            assert!(suspects.add(blob(1), FormatLevel::Five));
            let drain = suspects.drain(|batch| {
                scans.borrow_mut().push((began.elapsed().as_secs(), batch.len()));
                // sleep: time is paused, and is what is tested
                sleep(Duration::from_secs(scan_seconds))
            });
            let arrivals = async {
                for (chunk, millis) in [(2, 500), (3, scan_seconds * 1_000 + 500)] {
                    // sleep: time is paused, and is what is tested
                    sleep(Duration::from_millis(millis)).await;
                    assert!(!suspects.add(blob(chunk), FormatLevel::Five));
                }
            };
            tokio::join!(drain, arrivals);
            assert_eq!(scans.into_inner(), [(0, 1), (scan_seconds + pause_seconds, 2)]);
            assert!(suspects.add(blob(4), FormatLevel::Five), "nobody drains them any more");
        }
    }
}
