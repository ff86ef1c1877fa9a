//! Time, without a clock.
//!
//! Every period in the rules is the longest lifetime of a command, 60 s. Periods of one length end in the order in which
//! they began, so that order is all there is to know about time. All clocks agree here; `tests/durability/protocol` has ones that don't.

use super::ids::Ids;

/// A period that has not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Timer {
    /// This request's command may be applied.
    Deadline(usize),
    /// These ids were listed as garbage, and are not due.
    Garbage(Ids),
    /// Readers and backups may still use the deleted version.
    Readers,
    /// A disk has failed recently.
    Damage,
}

/// The running timers, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Timers(Vec<Timer>);

impl Timers {
    pub(crate) fn is_running(&self, timer: Timer) -> bool {
        self.0.contains(&timer)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn start(&mut self, timer: Timer) {
        self.0.retain(|other| *other != timer);
        self.0.push(timer);
        self.simplify();
    }

    pub(crate) fn stop(&mut self, timer: Timer) {
        self.0.retain(|other| *other != timer);
        self.simplify();
    }

    /// Ends the oldest period.
    pub(crate) fn elapse(&mut self) {
        self.0.remove(0);
        self.simplify();
    }

    /// The garbage that is not due.
    pub(crate) fn waiting(&self) -> Ids {
        self.0.iter().fold(Ids::NONE, |all, timer| match timer {
            Timer::Garbage(ids) => all.or(*ids),
            _ => all,
        })
    }

    /// Garbage is due as early as it can be. That saves states and loses no path, since collectors may be slow.
    fn simplify(&mut self) {
        while let Some(Timer::Garbage(_)) = self.0.first() {
            self.0.remove(0);
        }
        self.0.dedup_by(|later, earlier| match (*later, earlier) {
            (Timer::Garbage(later), Timer::Garbage(earlier)) => {
                *earlier = earlier.or(later);
                true
            }
            _ => false,
        });
    }
}
