//! Blobs without a readable replica. The index records them, so that every node's status shows them, until they are
//! readable again, deleted, or accepted as lost.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::view::ClusterView;
use esker_index::command::RecordLoss;
use esker_index::query::{GetLoss, ListUnreadable};
use esker_index::records::LossState;
use esker_rpc::{GroupFilter, Proposer};
use esker_types::{BlobId, FormatLevel, GroupId};

/// Records a blob of which every replica is missing or corrupt. Returns whether that needs attention, which it does unless
/// the loss is known to be accepted.
pub async fn report_unreadable(proposer: &Proposer, blob: BlobId) -> bool {
    let group = blob.data.group();
    if proposer.level(group) >= FormatLevel::Five {
        match proposer.ask(group, GetLoss { data: blob.data }).await {
            Ok(LossState::Accepted) => return false,
            Ok(LossState::Found) => {}
            _ => {
                let record = RecordLoss { state: LossState::Found, blobs: vec![blob] };
                if let Err(error) = proposer.propose(group, record.into()).await {
                    tracing::info!(?blob, %error, "could not record an unreadable blob");
                }
            }
        }
    }
    tracing::error!(?blob, "a blob has no intact replica: its data is lost unless a disk comes back");
    true
}

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let settings = &context.settings;
    loop {
        // A disk comes back with a start of its node, so the first round must not wait long for a leader.
        let mut pause = settings.repair_retry;
        for &group in &settings.groups {
            if context.proposer.level(group) < FormatLevel::Five {
                pause = settings.repair_interval;
            } else if let Err(error) = context.clear_readable(group).await {
                tracing::debug!(%error, "could not check the unreadable blobs; trying again later");
                pause = settings.repair_interval;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

impl TaskContext {
    /// Records and counts a blob that has no intact replica.
    pub(super) async fn note_unreadable(&self, blob: BlobId) {
        if report_unreadable(&self.proposer, blob).await {
            self.counters.unreadable.add(1);
        }
    }

    /// Records blobs that went with a disk and that no peer could deliver. The node forgets the disk later, and the status
    /// must not turn healthy by that. A sample is enough, since `esker accept-loss` makes the complete list.
    pub(super) async fn record_stranded(&self, view: &ClusterView) -> Result<(), Interrupted> {
        let Some(of) = view.group_count() else { return Ok(()) };
        // Blobs of placement groups that have moved away were not fetched, and are not missed.
        let own = view.placements().iter().filter(|state| state.replicas.contains(&self.node));
        let groups = GroupFilter { of, groups: own.map(|state| state.group).collect() };
        let stranded = self.losses.stranded(groups, RecordLoss::BLOBS_MAX).await?;
        for &group in &self.settings.groups {
            let blobs: Vec<BlobId> =
                stranded.iter().copied().filter(|blob| blob.data.group() == group).collect();
            if !blobs.is_empty() && self.proposer.level(group) >= FormatLevel::Five {
                let record = RecordLoss { state: LossState::Found, blobs };
                let _ = self.proposer.propose(group, record.into()).await??;
            }
        }
        Ok(())
    }

    /// Removes the records of blobs that this node has intact, for example because a disk came back.
    async fn clear_readable(&self, group: GroupId) -> Result<(), Interrupted> {
        let mut after = None;
        loop {
            let query = ListUnreadable { after, limit: RecordLoss::BLOBS_MAX };
            let page = self.proposer.ask(group, query).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after = Some(last.data);
            let (lengths, mut blobs) = (self.local.stat(&page).await?, Vec::new());
            for (blob, length) in page.into_iter().zip(lengths) {
                if let Some(length) = length
                    && self.is_intact(blob, length).await
                {
                    blobs.push(blob);
                }
            }
            if !blobs.is_empty() {
                let record = RecordLoss { state: LossState::None, blobs };
                let _ = self.proposer.propose(group, record.into()).await??;
            }
        }
    }
}
