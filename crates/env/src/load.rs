//! How busy clients keep a node, and how long background work rests for their sake.
//!
//! A rate limit can't do this: a rate that a large server does not notice takes all of a small one. So work rests for a
//! multiple of the time that its last step took.
//!
//! There are two inputs. The process's gateway counts requests, including reads, which leave no trace in a log. The node's
//! Raft logs show the writes of every gateway.

use esker_types::GroupId;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The shortest time over which a rate is measured.
const WINDOW: Duration = Duration::from_secs(1);
/// Each so many requests a second lengthen a rest by the time of its step.
const REQUESTS_PER_LEVEL: u128 = 10;
/// A step that waited for an election or a hanging node has earned no longer rest than this.
const REST_MAX: Duration = Duration::from_secs(2);

type LogEnd = dyn Fn(GroupId) -> Option<u64> + Send + Sync;

/// Detects client load. The default detects none.
#[derive(Clone, Default)]
pub struct Load {
    requests: Option<Arc<Meter>>,
    writes: Option<Arc<Meter>>,
    log_end: Option<Arc<LogEnd>>,
}

impl Load {
    /// Watches a gateway's count of requests.
    pub fn of_requests(count: Arc<AtomicU64>) -> Load {
        let requests = Some(Meter::start(Box::new(move || count.load(Ordering::Relaxed))));
        Load { requests, ..Load::default() }
    }

    /// Also watches the number of object writes that the node has applied from its logs.
    pub fn with_writes(self, count: impl Fn() -> u64 + Send + Sync + 'static) -> Load {
        Load { writes: Some(Meter::start(Box::new(count))), ..self }
    }

    /// Also watches the index of the last entry in the node's log of a group, if it has such a log.
    pub fn with_logs(self, end: impl Fn(GroupId) -> Option<u64> + Send + Sync + 'static) -> Load {
        Load { log_end: Some(Arc::new(end)), ..self }
    }

    /// The level for work that writes no objects itself.
    pub fn level(&self) -> LoadLevel {
        self.request_level().max(self.writes.as_deref().map_or(LoadLevel::IDLE, Meter::level))
    }

    /// The level of requests alone. Work that writes objects tells others' writes from its own by [`Load::log_end`].
    pub fn request_level(&self) -> LoadLevel {
        self.requests.as_deref().map_or(LoadLevel::IDLE, Meter::level)
    }

    /// The index of the last entry in the node's log of a group.
    pub fn log_end(&self, group: GroupId) -> Option<u64> {
        self.log_end.as_ref()?(group)
    }
}

impl fmt::Debug for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Load")
    }
}

/// The rest after a step, in multiples of the step's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoadLevel(u32);

impl LoadLevel {
    /// Work runs at full speed.
    pub const IDLE: LoadLevel = LoadLevel(0);
    /// Work takes a sixth of the time.
    pub const FULL: LoadLevel = LoadLevel(5);

    /// How long to rest after a step that took this long.
    pub fn rest(self, step: Duration) -> Duration {
        (step * self.0).min(REST_MAX)
    }
}

/// Measures the rate of a counter, which may restart from zero.
struct Meter {
    count: Box<dyn Fn() -> u64 + Send + Sync>,
    /// When the last window ended, the count at that time, and the window's level.
    last: Mutex<(Instant, u64, LoadLevel)>,
}

impl Meter {
    fn start(count: Box<dyn Fn() -> u64 + Send + Sync>) -> Arc<Meter> {
        Arc::new(Meter { last: Mutex::new((Instant::now(), count(), LoadLevel::IDLE)), count })
    }

    fn level(&self) -> LoadLevel {
        let (ended, counted, level) = &mut *self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let window = ended.elapsed();
        if window >= WINDOW {
            let count = (self.count)();
            let per_second = u128::from(count.saturating_sub(*counted)) * 1000 / window.as_millis();
            let measured = LoadLevel(u32::try_from(per_second / REQUESTS_PER_LEVEL).unwrap_or(u32::MAX));
            (*ended, *counted, *level) = (*ended + window, count, measured.min(LoadLevel::FULL));
        }
        *level
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_busier_input_sets_the_level() {
        let (requests, writes) = (Arc::<AtomicU64>::default(), Arc::<AtomicU64>::default());
        let applied = Arc::clone(&writes);
        let load =
            Load::of_requests(Arc::clone(&requests)).with_writes(move || applied.load(Ordering::Relaxed));
        for (requested, written, levels) in
            [(9, 9, [0, 0]), (25, 10, [2, 2]), (10, 900, [1, 5]), (0, 0, [0, 0])]
        {
            requests.fetch_add(requested, Ordering::Relaxed);
            writes.fetch_add(written, Ordering::Relaxed);
            tokio::time::advance(WINDOW).await;
            assert_eq!([load.request_level(), load.level()], levels.map(LoadLevel));
        }
    }
}
