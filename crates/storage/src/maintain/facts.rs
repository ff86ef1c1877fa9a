//! What planning needs to know of the sealed segments. A file is measured only after it has changed: a disk may have 80,000
//! of them, and may be spun down.

use super::SegmentFacts;
use crate::core::Core;
use crate::index::SegmentState;
use esker_env::DiskResult;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// A file is measured once more this long after a change. Holes are punched after the index has changed, and copy-on-write
/// file systems take some seconds to count them.
const SETTLE_TIME: Duration = Duration::from_secs(20);

/// The disk space of each sealed segment.
#[derive(Debug, Default)]
pub(crate) struct Allocations(Mutex<BTreeMap<u64, Measurement>>);

#[derive(Debug, Clone, Copy)]
struct Measurement {
    allocated_bytes: u64,
    /// The segment's live bytes at the time.
    live_bytes: u64,
    repeat_at: Option<Duration>,
}

/// The facts of all sealed segments. Blocks on the disk if any has changed.
pub(crate) fn facts(core: &Core) -> DiskResult<Vec<SegmentFacts>> {
    let mut measured = core.allocations.0.lock().unwrap_or_else(PoisonError::into_inner);
    let usages = core.index.usages().clone();
    measured.retain(|number, _| usages.contains_key(number));
    let (now, mut facts) = (core.clock.monotonic(), Vec::new());
    for (number, usage) in usages.into_iter().filter(|(_, usage)| usage.state == SegmentState::Sealed) {
        let (live_bytes, tombstone_bytes) = (usage.live_bytes, usage.tombstone_bytes);
        let allocated_bytes =
            match measured.get(&number).copied().filter(|last| last.live_bytes == live_bytes) {
                Some(last) if last.repeat_at.is_none_or(|at| now < at) => last.allocated_bytes,
                last => {
                    let allocated_bytes = match core.files.get(number) {
                        Err(error) if error.is_not_found() => continue,
                        file => file?.allocated_bytes()?,
                    };
                    let repeat_at = last.is_none().then_some(now + SETTLE_TIME);
                    measured.insert(number, Measurement { allocated_bytes, live_bytes, repeat_at });
                    allocated_bytes
                }
            };
        facts.push(SegmentFacts { number, allocated_bytes, live_bytes, tombstone_bytes });
    }
    Ok(facts)
}
