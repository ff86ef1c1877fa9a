//! How many trials run at a time.
//!
//! A trial waits for elections, timeouts and repairs for much of its time, so two share a machine of two cores well. With more
//! of them, what is measured would be the others' load. A run with one test thread measures each trial alone.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

const TRIALS_MAX: usize = 2;

static RUNNING: Mutex<usize> = Mutex::new(0);
static ENDED: Condvar = Condvar::new();

/// The turn of a trial, which ends when this is dropped.
pub(super) struct Turn(());

impl Turn {
    /// Waits until it has come.
    pub(super) fn wait() -> Turn {
        let is_full = |running: &mut usize| *running >= TRIALS_MAX;
        let mut running = ENDED.wait_while(running(), is_full).unwrap_or_else(PoisonError::into_inner);
        *running += 1;
        Turn(())
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *running() -= 1;
        ENDED.notify_one();
    }
}

fn running() -> MutexGuard<'static, usize> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}
