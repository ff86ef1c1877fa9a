//! Keeps bulk work from slowing clients down.
//!
//! A job rests after a step if its gateway is busy, or if others appended to the log meanwhile. So it runs at full speed on
//! an idle group, and takes about a sixth of the time on a busy one, whatever the hardware.

use async_trait::async_trait;
use esker_env::{Load, LoadLevel};
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_rpc::{Metadata, MetadataError, Proposal, Proposer};
use esker_types::{FormatLevel, GroupId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::{Instant, sleep};

/// How many of a job's own entries may reach this node's log after the step that proposed them: a follower can lag.
const LAG_MAX: u64 = 4;

/// A proposer that rests after each call, for a job whose rounds are too long to be paced as a whole.
pub(crate) fn paced(proposer: Proposer, load: &Load) -> Proposer {
    proposer.wrap(|inner| Arc::new(Paced { inner, load: load.clone() }))
}

/// The pace of one job.
pub(super) struct Pace {
    load: Load,
    group: GroupId,
    /// The job's own entries that were not yet seen in the log.
    own: AtomicU64,
}

/// The end of the log and the time when a step began.
pub(super) type StepStart = (Option<u64>, Instant);

impl Pace {
    pub(super) fn new(load: Load, group: GroupId) -> Pace {
        Pace { load, group, own: AtomicU64::new(0) }
    }

    pub(super) fn begin(&self) -> StepStart {
        (self.log_end(), Instant::now())
    }

    /// Notes commands of the job itself, which are no load.
    pub(super) fn expect(&self, commands: u64) {
        self.own.fetch_add(commands, Ordering::Relaxed);
    }

    /// Rests if clients are busy. They are if the log grew by more than was expected.
    pub(super) async fn rest(&self, (before, began): StepStart) {
        let appended = before.zip(self.log_end()).map_or(0, |(before, after)| after.saturating_sub(before));
        let unseen = self.own.swap(0, Ordering::Relaxed).checked_sub(appended);
        self.expect(unseen.unwrap_or(0).min(LAG_MAX));
        let level = if unseen.is_some() { self.load.request_level() } else { LoadLevel::FULL };
        if level > LoadLevel::IDLE {
            sleep(level.rest(began.elapsed())).await;
        }
    }

    fn log_end(&self) -> Option<u64> {
        self.load.log_end(self.group)
    }
}

struct Paced {
    inner: Arc<dyn Metadata>,
    load: Load,
}

impl Paced {
    async fn call<T>(&self, group: GroupId, commands: u64, call: impl Future<Output = T>) -> T {
        let pace = Pace::new(self.load.clone(), group);
        let (began, result) = (pace.begin(), call.await);
        pace.expect(commands);
        pace.rest(began).await;
        result
    }
}

#[async_trait]
impl Metadata for Paced {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.call(group, 1, self.inner.propose(group, proposal)).await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        self.call(group, 0, self.inner.query(group, query)).await
    }

    fn leads(&self, group: GroupId) -> bool {
        self.inner.leads(group)
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        self.inner.level(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn it_rests_only_if_others_wrote_meanwhile() {
        let end = Arc::new(AtomicU64::new(7));
        let log = Arc::clone(&end);
        let pace = Pace::new(
            Load::default().with_logs(move |_| Some(log.load(Ordering::Relaxed))),
            GroupId::DIRECTORY,
        );
        // The fourth step's own entry arrives during the fifth.
        let steps = [(1, 10, 10), (2, 10, 60), (2, 5_000, 7_000), (0, 10, 10), (2, 10, 10), (2, 10, 60)];
        for (appended, took, with_rest) in steps {
            let began = pace.begin();
            tokio::time::advance(Duration::from_millis(took)).await;
            end.fetch_add(appended, Ordering::Relaxed);
            pace.expect(1);
            pace.rest(began).await;
            assert_eq!(began.1.elapsed().as_millis(), with_rest);
        }
    }
}
