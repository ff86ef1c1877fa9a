//! The metadata layer for bulk work that must not slow clients down.
//!
//! If others appended to the log while a call ran, the caller rests several times as long as the call took. So it runs at full
//! speed on an idle group, and takes about a sixth of the time on a busy one, whatever the hardware.

use async_trait::async_trait;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{FormatLevel, GroupId};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const REST_FACTOR: u32 = 5;
/// A call that waited for an election has earned no longer rest than this.
const REST_MAX: Duration = Duration::from_secs(2);

pub(crate) struct Paced {
    pub(crate) inner: Arc<dyn Metadata>,
    /// The index of the last entry in this node's log of a group, if it has one.
    pub(crate) log_end: Box<dyn Fn(GroupId) -> Option<u64> + Send + Sync>,
}

/// Awaits a call that appends `own` entries itself, then rests if the log grew by more.
async fn pace<T>(log_end: impl Fn() -> Option<u64>, own: u64, call: impl Future<Output = T>) -> T {
    let (before, began) = (log_end(), Instant::now());
    let result = call.await;
    if before.zip(log_end()).is_some_and(|(before, after)| after > before + own) {
        sleep((began.elapsed() * REST_FACTOR).min(REST_MAX)).await;
    }
    result
}

#[async_trait]
impl Metadata for Paced {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        pace(|| (self.log_end)(group), 1, self.inner.propose(group, proposal)).await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        pace(|| (self.log_end)(group), 0, self.inner.query(group, query)).await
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
    use std::cell::Cell;

    #[tokio::test(start_paused = true)]
    async fn it_rests_only_if_others_wrote_meanwhile() {
        for (appended, took, with_rest) in [(1, 10, 10), (2, 10, 60), (2, 5_000, 7_000)] {
            let (end, began) = (Cell::new(7), Instant::now());
            let call = async {
                tokio::time::advance(Duration::from_millis(took)).await;
                end.set(7 + appended);
            };
            pace(|| Some(end.get()), 1, call).await;
            assert_eq!(began.elapsed().as_millis(), with_rest);
        }
    }
}
