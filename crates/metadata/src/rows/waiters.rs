//! Wakes the queries that wait for a row of a change feed or a queue. A commit wakes only those whose rows it wrote.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::sync::watch;

/// The rows that somebody waits for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waiters(Arc<Mutex<BTreeMap<Vec<u8>, watch::Sender<()>>>>);

/// One query's interest in a row, until it is dropped.
pub(crate) struct Waiter {
    all: Waiters,
    row: Vec<u8>,
    written: watch::Receiver<()>,
}

impl Waiters {
    /// Notices the writes of this row from now on.
    pub(crate) fn register(&self, row: Vec<u8>) -> Waiter {
        let written = self.lock().entry(row.clone()).or_insert_with(|| watch::Sender::new(())).subscribe();
        Waiter { all: self.clone(), row, written }
    }

    /// Reports rows that readers can see now.
    pub(super) fn wake(&self, rows: &[Bytes]) {
        if !rows.is_empty() {
            let waiters = self.lock();
            rows.iter().filter_map(|row| waiters.get(&row[..])).for_each(|waiter| waiter.send_replace(()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, watch::Sender<()>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiter {
    /// Ends once the row was written.
    pub(crate) async fn written(&mut self) {
        // The sender stays as long as any receiver does.
        let _ = self.written.changed().await;
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let mut waiters = self.all.lock();
        // Under the lock, or two that leave together could each take the other for the last.
        self.written = watch::Sender::new(()).subscribe();
        if waiters.get(&self.row).is_some_and(watch::Sender::is_closed) {
            waiters.remove(&self.row);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[test]
    fn a_write_wakes_the_waiters_of_its_row_and_the_last_to_leave_cleans_up() {
        let waiters = Waiters::default();
        let [mut first, mut second, mut other] = [b"a", b"a", b"b"].map(|row| waiters.register(row.to_vec()));
        waiters.wake(&[Bytes::from_static(b"a")]);
        let woken =
            [&mut first, &mut second, &mut other].map(|waiter| waiter.written().now_or_never().is_some());
        assert_eq!(woken, [true, true, false]);
        drop((first, other));
        assert_eq!(waiters.lock().len(), 1);
        drop(second);
        assert!(waiters.lock().is_empty());
    }
}
