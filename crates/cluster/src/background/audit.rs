//! Anti-entropy: a node regularly compares all of its placement groups with its peers and fetches what it lacks, whatever
//! the reason. It does so when it starts, once a day, and as soon as it has lost data with a disk.

use super::placement_tasks;
use super::pull::{PullPlan, Pulled};
use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::wake_up::WakeUp;
use esker_env::Backoff;
use esker_rpc::Loss;
use esker_types::PlacementGroup;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// After a recovery the node compares itself once more when this much time has passed, which is longer than any write
/// takes. A write that was under way may have counted the lost replica, and reached other nodes after the comparison.
const LATE_WRITES: Duration = Duration::from_secs(15 * 60);

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let mut wake_up = WakeUp::new(&context.views);
    let mut losses = context.losses.pending();
    let mut recovery = Recovery::default();
    let backoff = Backoff::doubling(context.settings.retry, context.settings.repair_retry);
    let mut retries = 0;
    loop {
        let Some(view) = wake_up.view().filter(|view| view.group_count().is_some()) else {
            wake_up.changed().await;
            continue;
        };
        let loss = *losses.borrow_and_update();
        let pause = match loss {
            Some(loss) => {
                let recovered = recovery.round(context, loss).await.unwrap_or_else(|error| {
                    tracing::warn!(%error, "could not recover lost data; trying again");
                    Recovered::NotYet
                });
                match recovered {
                    // More may have been lost by now.
                    Recovered::All if losses.borrow_and_update().is_some() => continue,
                    Recovered::All => {
                        retries = 0;
                        context.settings.audit_interval.min(LATE_WRITES)
                    }
                    Recovered::NotYet => {
                        let pause = backoff.pause(retries);
                        retries = retries.saturating_add(1);
                        pause
                    }
                }
            }
            None => {
                compare(context, &placement_tasks::audits(&view, context.node)).await;
                // A split gives every group a new epoch, which ends its comparison.
                if wake_up.view().is_some_and(|now| now.group_count() != view.group_count()) {
                    continue;
                }
                context.settings.audit_interval
            }
        };
        // A new loss ends the pause. The channel lives as long as the store.
        if let Ok(Err(_)) = timeout(pause, losses.changed()).await {
            tokio::time::sleep(pause).await;
        }
    }
}

/// Fetches what this node lacks of these groups.
async fn compare(context: &TaskContext, plan: &PullPlan) -> Pulled {
    let (begin, before) = (Instant::now(), context.counters.pulled_blobs.get());
    let pulled = context.pull(plan).await;
    let fetched = context.counters.pulled_blobs.get() - before;
    if fetched > 0 || pulled.incomplete > 0 {
        let (groups, incomplete, seconds) =
            (pulled.complete.len(), pulled.incomplete, begin.elapsed().as_secs());
        tracing::info!(groups, incomplete, fetched, seconds, "compared this node's data with its peers");
    }
    context.counters.audits.add(1);
    pulled
}

/// Whether lost data is back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recovered {
    All,
    NotYet,
}

/// The recovery from a loss, in as many rounds as it takes.
#[derive(Debug, Default)]
struct Recovery {
    loss: Option<Loss>,
    /// The groups that were compared with all nodes since the loss became known. The same loss can't take anything from
    /// them again, so they need no second comparison if they move.
    compared: BTreeSet<PlacementGroup>,
}

impl Recovery {
    async fn round(&mut self, context: &TaskContext, loss: Loss) -> Result<Recovered, Interrupted> {
        // This includes groups that the node is joining: before the loss it may have reported that it had copied one, and
        // that report may still be applied.
        let view = context.views.refresh().await?;
        // No peer lists this node's shards: only a walk finds the lost ones. It starts at once, since replicas take long.
        let has_shards = view.erasure().ever_on;
        if self.loss != Some(loss) {
            if has_shards {
                context.request_walk().await?;
            }
            *self = Recovery { loss: Some(loss), compared: BTreeSet::new() };
            context
                .pull_bases(&view, &placement_tasks::recoveries(&view, context.node).into_keys().collect())
                .await;
        }
        let mut plan = placement_tasks::recoveries(&view, context.node);
        plan.retain(|group, _| !self.compared.contains(group));
        if !plan.is_empty() {
            let pulled = compare(context, &plan).await;
            self.compared.extend(pulled.complete.iter().map(|fence| fence.group));
            // The topology may have changed meanwhile, so the next round decides whether this was all.
            return Ok(Recovered::NotYet);
        }
        context.record_stranded(&view).await?;
        if has_shards {
            // That walk could not tell missing shards from unavailable ones, and the loss is about to be forgotten.
            context.request_walk().await?;
        }
        context.losses.made_up(loss).await?;
        Ok(Recovered::All)
    }
}
