//! Which nodes have failed recently. This only decides whom to ask first or wait for, never what happens to data.

use esker_env::Backoff;
use esker_rpc::StorageError;
use esker_types::NodeId;
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long a node that failed is avoided.
#[derive(Clone, Copy, Debug)]
pub struct HealthOptions {
    /// After the first failure.
    pub pause_first: Duration,
    /// After many. The pause doubles with each failure up to this.
    pub pause_max: Duration,
}

impl Default for HealthOptions {
    /// Half a second to eight.
    fn default() -> HealthOptions {
        HealthOptions { pause_first: Duration::from_millis(500), pause_max: Duration::from_secs(8) }
    }
}

/// The nodes that have failed recently.
#[derive(Debug)]
pub struct Health {
    options: HealthOptions,
    /// A node that is not listed here answered, or was never asked.
    failing: Mutex<HashMap<NodeId, Failing>>,
}

#[derive(Clone, Copy, Debug)]
struct Failing {
    backoff: Backoff,
    pause: Duration,
    until: Instant,
    /// Whether a caller is trying it again and has not reported the outcome yet.
    probing: bool,
}

impl Health {
    /// At first all nodes are healthy.
    pub fn new(options: HealthOptions) -> Health {
        Health { options, failing: Mutex::default() }
    }

    /// Whether to use the node as if nothing had happened. Once the pause after a failure is over, this is true for one
    /// caller in each further pause, who finds out whether the node is back.
    pub fn is_healthy(&self, node: NodeId) -> bool {
        let now = Instant::now();
        let mut all = self.failing();
        let Some(failing) = all.get_mut(&node) else { return true };
        if now < failing.until {
            return false;
        }
        failing.until = now + failing.pause;
        failing.probing = true;
        true
    }

    /// Whether the node has failed, and not answered since.
    pub(crate) fn is_failing(&self, node: NodeId) -> bool {
        self.failing().contains_key(&node)
    }

    /// Whether the pause after the node's last failure still lasts.
    pub(crate) fn is_paused(&self, node: NodeId) -> bool {
        self.failed_within(node, 1)
    }

    /// Whether fewer than so many of the node's pauses have passed since its last failure.
    pub(crate) fn failed_within(&self, node: NodeId, pauses: u32) -> bool {
        let lasts =
            |failing: &Failing| Instant::now() + failing.pause < failing.until + failing.pause * pauses;
        self.failing().get(&node).is_some_and(lasts)
    }

    /// The node answered.
    pub fn answered(&self, node: NodeId) {
        self.forget(node);
    }

    /// The node did not answer in time, or its disk failed.
    pub fn failed(&self, node: NodeId) {
        let now = Instant::now();
        let mut all = self.failing();
        let backoff = Backoff::doubling(self.options.pause_first, self.options.pause_max);
        let failing =
            all.entry(node).or_insert(Failing { backoff, pause: Duration::ZERO, until: now, probing: false });
        // Requests that were under way together fail together, and count as one failure.
        if now < failing.until && !failing.probing {
            return;
        }
        failing.pause = failing.backoff.next_pause().unwrap_or_default();
        failing.until = now + failing.pause;
        failing.probing = false;
    }

    /// Notes the outcome of a request. A problem with one blob says nothing about the node.
    pub fn note<T>(&self, node: NodeId, result: &Result<T, StorageError>) {
        match result {
            Err(StorageError::Unavailable(_) | StorageError::Failed(_)) => self.failed(node),
            // The sender gave up, which says nothing about the node.
            Err(StorageError::Aborted) => {}
            _ => self.answered(node),
        }
    }

    /// Treats the node as if it had never been asked.
    pub(crate) fn forget(&self, node: NodeId) {
        self.failing().remove(&node);
    }

    fn failing(&self) -> MutexGuard<'_, HashMap<NodeId, Failing>> {
        self.failing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(7);

    #[tokio::test(start_paused = true)]
    async fn a_node_that_failed_is_tried_once_in_each_pause() {
        let health = Health::new(HealthOptions::default());
        assert!(health.is_healthy(NODE));
        health.failed(NODE);
        assert!(!health.is_healthy(NODE));
        tokio::time::advance(Duration::from_millis(500)).await;
        assert!(health.is_healthy(NODE), "one caller tries");
        assert!(!health.is_healthy(NODE), "the others wait for its outcome");
        health.answered(NODE);
        assert!(health.is_healthy(NODE) && health.is_healthy(NODE));
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_double_from_failure_to_failure_and_are_bounded() {
        let health = Health::new(HealthOptions::default());
        let mut pauses = Vec::new();
        for _ in 0..7 {
            health.failed(NODE);
            health.failed(NODE);
            let begin = Instant::now();
            while !health.is_healthy(NODE) {
                tokio::time::advance(Duration::from_millis(500)).await;
            }
            pauses.push(begin.elapsed().as_millis());
        }
        assert_eq!(pauses, [500, 1000, 2000, 4000, 8000, 8000, 8000]);
    }

    #[test]
    fn what_is_wrong_with_a_blob_is_not_held_against_the_node() {
        let health = Health::new(HealthOptions::default());
        for error in [StorageError::NotFound, StorageError::Corrupt("x".to_owned()), StorageError::Aborted] {
            health.note(NODE, &Err::<(), _>(error));
            assert!(health.is_healthy(NODE));
        }
        health.note(NODE, &Err::<(), _>(StorageError::Unavailable("x".to_owned())));
        assert!(!health.is_healthy(NODE));
        health.note(NODE, &Err::<(), _>(StorageError::Aborted));
        assert!(!health.is_healthy(NODE));
        health.note(NODE, &Ok(()));
        assert!(health.is_healthy(NODE));
    }
}
