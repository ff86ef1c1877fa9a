//! Commits new rows: fixes the deadline, has the new shards read back, and proposes once (erasure 12, 13).

use super::Failure;
use crate::background::task_context::{TaskContext, within};
use crate::interrupted::Interrupted;
use crate::stripe::confirm_shard;
use crate::view::ClusterView;
use esker_index::command::{CommandBody, Discard, SetStripes, StripeChange};
use esker_index::outcome::{Done, Refusal};
use esker_index::records::ShardRef;
use esker_rpc::BlobDigest;
use esker_types::{DataId, Timestamp};
use futures::future::{join_all, try_join_all};
use std::time::Duration;
use tokio_util::sync::DropGuard;

/// How long reading back and committing may take together.
const LIFETIME_MILLIS: u64 = 30_000;
/// The part of it for reading back, so that one hanging node does not make the other changes of the command expire.
const READ_BACK: Duration = Duration::from_secs(20);

/// A change whose new shards are durable.
pub(super) struct Written {
    pub(super) change: StripeChange,
    /// The new shards, with the digests that their nodes must report.
    pub(super) shards: Vec<(ShardRef, BlobDigest)>,
    /// How many of them count as repairs.
    pub(super) rebuilt: u64,
    /// Keeps it among the running changes until its commit has ended.
    pub(super) _running: DropGuard,
}

impl TaskContext {
    /// Commits changes in as few commands as possible, and returns their outcomes in order.
    pub(super) async fn commit_all(
        &self,
        view: &ClusterView,
        mut rest: &[Written],
    ) -> Vec<Result<(), Failure>> {
        let mut outcomes = Vec::new();
        while !rest.is_empty() {
            let mut shards = 0;
            let count = rest.iter().position(|written| {
                shards += written.change.shards_changed();
                shards > CommandBody::SHARDS_MAX
                    || written.change.blob.data.group() != rest[0].change.blob.data.group()
            });
            let (batch, later) = rest.split_at(count.unwrap_or(rest.len()));
            outcomes.extend(self.commit(view, batch).await);
            rest = later;
        }
        outcomes
    }

    async fn commit(&self, view: &ClusterView, batch: &[Written]) -> Vec<Result<(), Failure>> {
        // First the deadline: however long this worker stalls, the command applies soon after the check or never.
        let deadline = self.proposer.now().plus_millis(LIFETIME_MILLIS);
        let mut checks = Vec::new();
        for written in batch {
            checks.push(self.read_back(view, written));
        }
        let mut outcomes = join_all(checks).await;
        let (confirmed, failed): (Vec<usize>, Vec<usize>) =
            (0..batch.len()).partition(|at| outcomes[*at].is_ok());
        let changes = confirmed.iter().map(|at| batch[*at].change.clone()).collect();
        let refused = self.set_stripes(deadline, changes).await;
        for (position, at) in (0..).zip(confirmed) {
            outcomes[at] = match &refused {
                Ok(refused) => match refused.iter().find(|(refused, _)| *refused == position) {
                    Some((_, refusal)) => Err(failure_of(*refusal, &batch[at].change)),
                    None => Ok(()),
                },
                // The command may have applied, so its shards must not be discarded. If not, they are orphans.
                Err(error) => Err(Failure::Index(error.to_string())),
            };
            if outcomes[at].is_ok() {
                self.counters.shards_rebuilt.add(batch[at].rebuilt);
            }
        }
        let mut unused = Vec::new();
        for Written { change, shards, .. } in failed.into_iter().map(|at| &batch[at]) {
            unused.extend(shards.iter().map(|(shard, _)| (shard.data, change.new.payload_length())));
        }
        self.discard_shards(unused).await;
        outcomes
    }

    async fn read_back(&self, view: &ClusterView, written: &Written) -> Result<(), Failure> {
        let confirm = |(shard, digest): (ShardRef, BlobDigest)| async move {
            let confirmed = within(READ_BACK, confirm_shard(&self.nodes, view, shard, digest)).await;
            self.note_target(shard.node, &confirmed);
            confirmed.map_err(|error| Failure::Target { node: shard.node, error })
        };
        try_join_all(written.shards.iter().copied().map(confirm)).await.map(drop)
    }

    /// Returns the changes that were refused, by position.
    async fn set_stripes(
        &self,
        deadline: Timestamp,
        changes: Vec<StripeChange>,
    ) -> Result<Vec<(u32, Refusal)>, Interrupted> {
        let Some(group) = changes.first().map(|change| change.blob.data.group()) else {
            return Ok(Vec::new());
        };
        match self.proposer.propose_until(deadline, group, SetStripes { changes }.into()).await?? {
            Done::StripesSet { refused } => Ok(refused),
            _ => Err(Interrupted::UnexpectedAnswer),
        }
    }

    /// Lists shards that were never proposed as garbage, which frees their space much sooner than the orphan sweep. They are of one group.
    pub(super) async fn discard_shards(&self, data: Vec<(DataId, u64)>) {
        if let Some(group) = data.first().map(|(id, _)| id.group())
            && let Err(error) = self.proposer.propose(group, Discard { data }.into()).await
        {
            tracing::debug!(%error, "could not discard unused shards; they are orphans");
        }
    }
}

fn failure_of(refusal: Refusal, change: &StripeChange) -> Failure {
    match refusal {
        Refusal::StripesMoved | Refusal::DataNotHeld => Failure::Superseded,
        Refusal::Malformed if change.seen.is_none() => {
            Failure::Disputed("its length differs from the committed one")
        }
        _ => Interrupted::from(refusal).into(),
    }
}
