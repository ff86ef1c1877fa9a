//! The clocks of simulated machines: the simulation's time, shifted as far as a machine's clock is wrong.

use esker_env::Clock;
use esker_types::Timestamp;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

/// A day of the calendar, not of lifecycle rules.
pub const DAY_MILLIS: u64 = 24 * 3_600_000;
/// When every simulation begins: 2026-01-02, in microseconds.
const BEGIN_MICROS: u64 = 1_767_323_045_000_000;

/// How much time has passed in the simulation. Clones are the same.
#[derive(Clone, Debug, Default)]
pub struct SimTime {
    micros: Arc<AtomicU64>,
    /// How much later than usual it began.
    delay: Duration,
    /// See [`SimTime::latest_believable`].
    lead_millis: Arc<AtomicU64>,
}

impl SimTime {
    /// The time of another simulation, which begins so long after this moment.
    pub fn after(&self, pause: Duration) -> SimTime {
        SimTime { delay: self.delay + self.elapsed() + pause, ..SimTime::default() }
    }

    /// The true time.
    pub fn now(&self) -> Timestamp {
        Timestamp(BEGIN_MICROS + u64::try_from((self.delay + self.elapsed()).as_micros()).unwrap_or(u64::MAX))
    }

    /// The true time, plus the small errors of clocks so far, which a store may believe (`docs/clocks.md`).
    pub fn latest_believable(&self) -> Timestamp {
        self.now().plus_millis(self.lead_millis.load(Ordering::Relaxed))
    }

    /// There was such an error.
    pub fn excuse_lead(&self, millis: u64) {
        self.lead_millis.fetch_add(millis, Ordering::Relaxed);
    }

    /// Whether only a jump of all clocks explains a date. Other faults may leave a store an hour ahead.
    pub fn is_far_ahead(&self, date: Timestamp) -> bool {
        date > self.now().plus_millis(2 * 3_600_000)
    }

    /// Whether a wrong clock explains a date that the final checks can't wait for.
    pub fn is_beyond_the_run(&self, date: Timestamp) -> bool {
        self.is_far_ahead(date) || (date > self.now().plus_millis(30_000) && date <= self.latest_believable())
    }

    /// How much time has passed.
    pub fn elapsed(&self) -> Duration {
        // What a host sees within a step is finer; between the steps there is no host.
        if let Some(now) = turmoil::sim_elapsed() {
            self.reach(now);
        }
        Duration::from_micros(self.micros.load(Ordering::Relaxed))
    }

    /// So much time has passed.
    pub fn reach(&self, now: Duration) {
        self.micros.fetch_max(u64::try_from(now.as_micros()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

/// The clock of a machine.
#[derive(Debug)]
pub struct SimClock {
    time: SimTime,
    /// By how many microseconds the wall clock is wrong.
    offset: AtomicI64,
}

impl SimClock {
    /// A clock that is right.
    pub fn new(time: SimTime) -> SimClock {
        SimClock { time, offset: AtomicI64::new(0) }
    }

    /// Makes the wall clock wrong by so many milliseconds.
    pub fn shift_to(&self, millis: i64) {
        self.offset.store(millis * 1000, Ordering::Relaxed);
    }
}

impl Clock for SimClock {
    fn now(&self) -> Timestamp {
        Timestamp(self.time.now().0.saturating_add_signed(self.offset.load(Ordering::Relaxed)))
    }

    fn monotonic(&self) -> Duration {
        self.time.elapsed()
    }
}
