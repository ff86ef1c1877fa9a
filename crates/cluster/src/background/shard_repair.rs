//! Repairs a shard that a reader or the scrubber found damaged, without waiting for the walk.

use super::damage_repair::Verdict;
use super::task_context::TaskContext;
use super::worker::{Change, Failure};
use crate::interrupted::Interrupted;
use crate::stripe::{read_shard, stripe_of};
use esker_index::query::{FindStripes, FindUnheld};
use esker_rpc::{StorageError, StripeTask};
use esker_types::{DataId, GroupId};

/// How long after it was written a shard may still get its row without being read back (erasure 39), with a margin.
const COMMIT_MILLIS: u64 = 120_000;

impl TaskContext {
    /// Examines a shard of any node, and replaces it if it is damaged. The damaged one becomes garbage.
    pub(super) async fn repair_shard(&self, shard: DataId) -> Verdict {
        match self.try_repair_shard(shard).await {
            Ok(verdict) => return verdict,
            Err(error) => {
                tracing::info!(%shard, %error, "could not examine a damaged shard; trying again later");
            }
        }
        // While its group is stopped, only this keeps another node of the stripe from being given up. The retry repeats it.
        if shard.group() != GroupId::DIRECTORY {
            let _ = self.request_walk_soon().await;
        }
        Verdict::Retry
    }

    async fn try_repair_shard(&self, id: DataId) -> Result<Verdict, Interrupted> {
        // Asked first: a shard that is held now, and that no stripe names afterwards, is garbage.
        let may_be_committed = self.proposer.now().millis() < id.millis() + COMMIT_MILLIS
            && !self.proposer.ask(id.group(), FindUnheld { data: vec![id] }).await?.is_empty();
        let found = self.proposer.ask(id.group(), FindStripes { shards: vec![id] }).await?;
        let Some((blob, seen)) = found.into_iter().flatten().next() else {
            return Ok(if may_be_committed { Verdict::Retry } else { Verdict::Close });
        };
        let named = (0u8..).zip(seen.shards.iter().copied()).find(|(_, shard)| shard.data == id);
        let (number, shard) = named.ok_or(Interrupted::UnexpectedAnswer)?;
        let (view, at) = (self.views.refresh().await?, usize::from(number));
        match read_shard(&self.nodes, &view, shard, &stripe_of(blob, &seen)?, at).await.map(drop) {
            // A store that once failed to read a shard no longer claims it, even if it can read it now.
            Ok(()) if self.stat(&view, shard.node, &[shard.blob()]).await?[0].is_some() => {
                return Ok(Verdict::Close);
            }
            // The walk looks after nodes that are down.
            Err(StorageError::Unavailable(_)) if shard.node != self.node => return Ok(Verdict::Close),
            _ => {}
        }
        let task = StripeTask::repair(blob, seen, vec![number]);
        let (mut change, targets) =
            (Change::of(task, view.erasure().settings.run_at), self.targets(&view).await?);
        change.redirect(&targets);
        let outcome = self.change_stripes(vec![change]).await.pop();
        Ok(match outcome.ok_or(Interrupted::UnexpectedAnswer)? {
            Ok(()) => {
                tracing::info!(?blob, node = %shard.node, "replaced a damaged shard");
                self.counters.damage_repaired.add(1);
                Verdict::Close
            }
            Err(Failure::Unreadable) => {
                self.note_unreadable(blob).await;
                Verdict::Close
            }
            // Each further try would decode the stripe in vain. The walk waits for a node with room.
            Err(Failure::Target { node, error }) if targets.is_last_resort(node) => {
                tracing::warn!(?blob, %node, %error, "no node takes the replacement of a damaged shard");
                self.request_walk_soon().await?;
                Verdict::Close
            }
            Err(failure) => {
                tracing::info!(?blob, %failure, "could not replace a damaged shard; trying again later");
                Verdict::Retry
            }
        })
    }
}
