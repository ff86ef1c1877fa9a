//! What the rows of a group's buckets say about their thin versions, for the findings and the gauges.

use super::BUCKETS_PER_PAGE;
use super::progress::Progress;
use crate::job::{LeaderJob, Pause};
use crate::telemetry::{THIN_LOGICAL_BYTES, THIN_STORED_BYTES};
use esker_client::api::thin::{FormTotal, ThinStatus};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::query::{ListThinning, Thinning};
use esker_rpc::Proposer;
use esker_types::{FormatLevel, GroupId};
use futures::future::BoxFuture;
use std::time::Duration;

/// All buckets that have a row, in the group that `ask` queries.
pub(super) async fn buckets<E, F: Future<Output = Result<Vec<Thinning>, E>>>(
    ask: impl Fn(ListThinning) -> F,
) -> Result<Vec<Thinning>, E> {
    let mut all = Vec::<Thinning>::new();
    loop {
        let page =
            ask(ListThinning { after: all.last().map(|last| last.bucket), limit: BUCKETS_PER_PAGE }).await?;
        let is_last = page.len() < BUCKETS_PER_PAGE;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}

/// Their settings and passes.
pub(crate) async fn statuses<E, F: Future<Output = Result<Vec<Thinning>, E>>>(
    ask: impl Fn(ListThinning) -> F,
) -> Result<Vec<ThinStatus>, E> {
    Ok(buckets(ask).await?.iter().map(|bucket| Progress::of(bucket).status(bucket)).collect())
}

/// Reports the sizes of a group's thin versions. Any gateway may make the passes, but only the leader counts them.
pub(crate) struct ThinSizes {
    pub(crate) group: GroupId,
    pub(crate) proposer: Proposer,
    pub(crate) interval: Duration,
    /// This job's share of the gauges.
    pub(crate) shown: FormTotal,
}

impl LeaderJob for ThinSizes {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(self.interval)
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let (group, proposer) = (self.group, &self.proposer);
            if proposer.level(group) >= FormatLevel::Six {
                let all = statuses(|query| proposer.ask(group, query)).await?;
                let passes = all.iter().filter_map(|status| status.last.as_ref());
                self.show(passes.fold(FormTotal::default(), |sum, pass| sum + pass.census.thin()));
            }
            Ok(())
        })
    }

    fn stand_by(&mut self) {
        self.show(FormTotal::default());
    }
}

impl ThinSizes {
    /// Moves the gauges by the difference, since the jobs of all groups and disks of a process share them.
    fn show(&mut self, total: FormTotal) {
        let before = std::mem::replace(&mut self.shown, total);
        metrics::gauge!(THIN_LOGICAL_BYTES).increment(total.bytes as f64 - before.bytes as f64);
        metrics::gauge!(THIN_STORED_BYTES).increment(total.stored_bytes as f64 - before.stored_bytes as f64);
    }
}
