//! Carries out the deletions that this node missed while it was down. The collector left a row for each (scale 18).

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::turns::Turns;
use crate::wake_up::WakeUp;
use esker_index::command::{CommandBody, ForgetDeletions};
use esker_index::query::ListDeletions;
use esker_rpc::{Proposer, STAT_MAX, Storage};
use esker_types::{BlobId, FormatLevel, GroupId, NodeId, blobs_of};
use std::collections::BTreeSet;

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let (mut turns, mut settled) = (Turns::default(), BTreeSet::new());
    loop {
        if let Err(error) = context.settle_in_turn(&mut turns, &mut settled).await {
            tracing::warn!(%error, "could not delete the garbage that was left to this node; retrying");
        }
        tokio::time::sleep(context.settings.repair_retry).await;
    }
}

impl TaskContext {
    /// May run twice at the same time.
    pub(super) async fn settle_own_deletions(&self) -> Result<(), Interrupted> {
        self.settle_in_turn(&mut Turns::default(), &mut BTreeSet::new()).await
    }

    /// Asks the groups whose turn it is, and all that are not `settled` yet.
    async fn settle_in_turn(
        &self,
        turns: &mut Turns,
        settled: &mut BTreeSet<GroupId>,
    ) -> Result<(), Interrupted> {
        // Until the topology is read, the format level is unknown.
        let mut wake_up = WakeUp::new(&self.views);
        while wake_up.view().is_none() {
            wake_up.changed().await;
        }
        let mut failure = None;
        for group in turns.next(&self.raft_groups(), |group| !settled.contains(&group)) {
            settled.insert(group);
            match settle_deletions(&self.proposer, group, self.node, Some(&*self.local)).await {
                Ok(0) => {}
                Ok(uploads) => {
                    tracing::info!(uploads, "deleted garbage that was collected without this node");
                }
                Err(error) => {
                    settled.remove(&group);
                    failure = Some(error);
                }
            }
        }
        failure.map_or(Ok(()), Err)
    }
}

/// Carries out a node's deferred deletions in its store, and removes their rows. A node that has left has no store. Returns how
/// many there were.
///
/// # Errors
/// The group or the store failed. The remaining rows stay.
pub async fn settle_deletions(
    proposer: &Proposer,
    group: GroupId,
    node: NodeId,
    store: Option<&dyn Storage>,
) -> Result<usize, Interrupted> {
    if proposer.level(group) < FormatLevel::Five {
        return Ok(0);
    }
    let (mut after, mut settled) = (None, 0);
    loop {
        let rows =
            proposer.ask(group, ListDeletions { node, after, limit: CommandBody::DATA_IDS_MAX }).await?;
        let Some((last, _)) = rows.last() else { return Ok(settled) };
        (after, settled) = (Some(*last), settled + rows.len());
        if let Some(store) = store {
            let blobs = rows.iter().flat_map(|(data, length)| blobs_of(*data, *length));
            let blobs: Vec<BlobId> = blobs.map(|(blob, _)| blob).collect();
            for blobs in blobs.chunks(STAT_MAX) {
                store.delete(blobs).await?;
            }
        }
        let data = rows.into_iter().map(|(data, _)| data).collect();
        proposer.propose(group, ForgetDeletions { node, data }.into()).await??;
    }
}
