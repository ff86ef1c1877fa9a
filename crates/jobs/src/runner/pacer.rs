//! Keeps bulk work from slowing clients down.
//!
//! If others appended to the log while a step ran, the job rests several times as long as the step took. So it runs at full
//! speed on an idle group, and takes about a sixth of the time on a busy one, whatever the hardware.

use async_trait::async_trait;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_rpc::{Metadata, MetadataError, Proposal, Proposer};
use esker_types::{FormatLevel, GroupId};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const REST_FACTOR: u32 = 5;
/// A step that waited for an election has earned no longer rest than this.
const REST_MAX: Duration = Duration::from_secs(2);
/// How many of a job's own entries may reach this node's log after the step that proposed them: a follower can lag.
const LAG_MAX: u64 = 4;

type LogEnd = dyn Fn(GroupId) -> Option<u64> + Send + Sync;

/// Detects client load. The default detects none.
#[derive(Clone, Default)]
pub struct Pacer(Option<Arc<LogEnd>>);

impl Pacer {
    /// `log_end` returns the index of the last entry in this node's log of a group, if it has one.
    pub fn new(log_end: impl Fn(GroupId) -> Option<u64> + Send + Sync + 'static) -> Pacer {
        Pacer(Some(Arc::new(log_end)))
    }

    /// A proposer that rests after each call, for a job whose rounds are too long to be paced as a whole.
    pub(crate) fn proposer(&self, proposer: Proposer) -> Proposer {
        proposer.wrap(|inner| Arc::new(Paced { inner, pacer: self.clone() }))
    }
}

impl fmt::Debug for Pacer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pacer")
    }
}

/// The pace of one job.
pub(super) struct Pace {
    pacer: Pacer,
    group: GroupId,
    /// The job's own entries that were not yet seen in the log.
    own: AtomicU64,
}

/// The end of the log and the time when a step began.
pub(super) type StepStart = (Option<u64>, Instant);

impl Pace {
    pub(super) fn new(pacer: Pacer, group: GroupId) -> Pace {
        Pace { pacer, group, own: AtomicU64::new(0) }
    }

    pub(super) fn begin(&self) -> StepStart {
        (self.log_end(), Instant::now())
    }

    /// Notes commands of the job itself, which are no load.
    pub(super) fn expect(&self, commands: u64) {
        self.own.fetch_add(commands, Ordering::Relaxed);
    }

    /// Rests if the log grew by more than was expected.
    pub(super) async fn rest(&self, (before, began): StepStart) {
        let appended = before.zip(self.log_end()).map_or(0, |(before, after)| after.saturating_sub(before));
        match self.own.swap(0, Ordering::Relaxed).checked_sub(appended) {
            Some(unseen) => self.expect(unseen.min(LAG_MAX)),
            None => sleep((began.elapsed() * REST_FACTOR).min(REST_MAX)).await,
        }
    }

    fn log_end(&self) -> Option<u64> {
        self.pacer.0.as_ref()?(self.group)
    }
}

struct Paced {
    inner: Arc<dyn Metadata>,
    pacer: Pacer,
}

impl Paced {
    async fn call<T>(&self, group: GroupId, commands: u64, call: impl Future<Output = T>) -> T {
        let pace = Pace::new(self.pacer.clone(), group);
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

    #[tokio::test(start_paused = true)]
    async fn it_rests_only_if_others_wrote_meanwhile() {
        let end = Arc::new(AtomicU64::new(7));
        let log = Arc::clone(&end);
        let pace = Pace::new(Pacer::new(move |_| Some(log.load(Ordering::Relaxed))), GroupId::DIRECTORY);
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
