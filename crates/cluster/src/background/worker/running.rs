//! The changes that have had their turn and have not finished their commit. An erasure waits for them without holding up new ones.

use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio_util::sync::{CancellationToken, DropGuard};

#[derive(Default)]
pub(in crate::background) struct RunningChanges(Mutex<Vec<CancellationToken>>);

impl RunningChanges {
    /// The change runs until the guard is dropped.
    pub(super) fn enter(&self) -> DropGuard {
        let (mut running, ended) = (self.lock(), CancellationToken::new());
        running.retain(|ended| !ended.is_cancelled());
        running.push(ended.clone());
        ended.drop_guard()
    }

    /// Waits for those that run now.
    pub(in crate::background) async fn wait(&self) {
        let running = self.lock().clone();
        for ended in running {
            ended.cancelled().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<CancellationToken>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
