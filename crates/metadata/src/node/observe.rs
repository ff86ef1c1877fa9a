//! Follows what openraft tells of a replica.

use std::cell::Cell;

use openraft::RaftMetrics;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::watch::WatchReceiver;

use crate::types::{Raft, TypeConfig};

/// openraft's core is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gone;

thread_local! {
    static LOOKING: Cell<bool> = const { Cell::new(false) };
}

/// This thread looks at metrics. It must not look again meanwhile: if openraft begins to wait for its turn to change them in
/// between, the second look waits for openraft, and openraft for the first.
struct Looking;

impl Looking {
    fn begin() -> Looking {
        debug_assert!(!LOOKING.get(), "metrics are looked at while they are looked at");
        LOOKING.set(true);
        Looking
    }
}

impl Drop for Looking {
    fn drop(&mut self) {
        LOOKING.set(false);
    }
}

/// The metrics of a replica as they change.
pub(crate) struct Observer(WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>);

impl Observer {
    pub(crate) fn new(raft: &Raft) -> Observer {
        Observer(raft.metrics())
    }

    /// Looks at the newest metrics. Keep it brief, and look at nothing else of the replica: openraft can't change them
    /// meanwhile.
    pub(crate) fn look<T>(&self, look: impl FnOnce(&RaftMetrics<TypeConfig>) -> T) -> T {
        let _looking = Looking::begin();
        look(&self.0.borrow_watched())
    }

    /// Waits until `found` finds what it looks for.
    pub(crate) async fn wait<T>(
        &mut self,
        mut found: impl FnMut(&RaftMetrics<TypeConfig>) -> Option<T>,
    ) -> Result<T, Gone> {
        loop {
            let result = {
                let _looking = Looking::begin();
                found(&self.0.borrow_and_update())
            };
            if let Some(result) = result {
                return Ok(result);
            }
            self.0.changed().await.map_err(|_| Gone)?;
        }
    }
}

/// Whether the replica is its group's only voter.
pub(crate) fn votes_alone(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let configs = metrics.membership_config.membership().get_joint_config();
    !configs.is_empty() && configs.iter().all(|voters| voters.len() == 1 && voters.contains(&metrics.id))
}

/// Whether the group has exactly two voters, and it is committed that it has. They need each other for every commit and every
/// election, until their leader takes the vote from the other, which it never does while one is incomplete.
pub(crate) fn are_two(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let configs = metrics.membership_config.membership().get_joint_config();
    is_settled(metrics) && matches!(configs.as_slice(), [voters] if voters.len() == 2)
}

/// Whether the last change of the membership is committed.
pub(crate) fn is_settled(metrics: &RaftMetrics<TypeConfig>) -> bool {
    metrics.membership_config.log_id() == metrics.committed_membership_config.log_id()
}
