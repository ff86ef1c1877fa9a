//! Blobs with neither a readable replica nor k intact shards. The index records them, so that every node's status shows them, until they are
//! readable again, deleted, or accepted as lost.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::stripe::{claimed_stripes, has_enough_shards};
use crate::turns::Turns;
use crate::view::ClusterView;
use esker_index::command::RecordLoss;
use esker_index::query::{GetLoss, ListUnreadable};
use esker_index::records::LossState;
use esker_rpc::{BlobInfo, GroupFilter, ListOrder, MetadataError, Proposer, STAT_MAX};
use esker_types::{BlobId, FormatLevel, GroupId};
use std::collections::BTreeSet;

/// How many blobs of a lost disk are looked at for those that are not coded.
const STRANDED_MAX: usize = 100_000;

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
    let (mut turns, mut without_records) = (Turns::default(), BTreeSet::new());
    loop {
        // A disk comes back with a start of its node, so the first round must not wait long for a leader.
        let mut pause = settings.repair_retry;
        for group in turns.next(&context.raft_groups(), |group| !without_records.contains(&group)) {
            if context.proposer.level(group) < FormatLevel::Five {
                pause = settings.repair_interval;
                continue;
            }
            without_records.remove(&group);
            match context.clear_readable(group).await {
                Ok(true) => {}
                Ok(false) => _ = without_records.insert(group),
                Err(error) => {
                    tracing::debug!(%error, "could not check the unreadable blobs; trying again later");
                    pause = settings.repair_interval;
                }
            }
        }
        tokio::time::sleep(pause).await;
    }
}

impl TaskContext {
    /// Records and counts a blob that has no intact replica, unless its shards may still give it.
    pub(super) async fn note_unreadable(&self, blob: BlobId) {
        let needs_attention = match self.lacks_shards(blob).await {
            Ok(lacks_shards) => lacks_shards && report_unreadable(&self.proposer, blob).await,
            Err(error) => {
                tracing::error!(?blob, %error, "a blob has no intact replica, and the index did not say whether it is coded");
                !self.expects_stripes()
            }
        };
        if needs_attention {
            self.counters.unreadable.add(1);
        }
    }

    /// Whether the blob is known to have no stripe, or fewer than k intact shards.
    async fn lacks_shards(&self, blob: BlobId) -> Result<bool, MetadataError> {
        let row = self.rows.row(blob).await?;
        let Some(record) = &row else { return Ok(true) };
        let Some(view) = self.views.latest() else { return Ok(false) };
        Ok(has_enough_shards(&self.nodes, &view, blob, record).await == Ok(false)
            && self.rows.row(blob).await? == row)
    }

    /// Records blobs that went with a disk and that no peer could deliver. The node forgets the disk later, and the status
    /// must not turn healthy by that. A sample is enough, since `esker accept-loss` makes the complete list.
    pub(super) async fn record_stranded(&self, view: &ClusterView) -> Result<(), Interrupted> {
        let Some(of) = view.group_count() else { return Ok(()) };
        // Blobs of placement groups that have moved away were not fetched, and are not missed.
        let own = view.placements().iter().filter(|state| state.replicas.contains(&self.node));
        // The index of a disk that is out of use may lack the other order.
        let groups =
            GroupFilter { of, groups: own.map(|state| state.group).collect(), order: ListOrder::Name };
        let limit = if view.erasure().ever_on { STRANDED_MAX } else { RecordLoss::BLOBS_MAX };
        let mut stranded = Vec::new();
        for blobs in self.losses.stranded(groups, limit).await?.chunks(STAT_MAX) {
            let mut coded = Vec::new();
            for (&blob, row) in blobs.iter().zip(self.rows.coded(blobs).await?) {
                match row {
                    Some(row) => coded.push((BlobInfo { blob, length: row.length }, row)),
                    None => stranded.push(blob),
                }
            }
            // No list shows these, and the disk would count as having blobs that are nowhere else.
            self.delete_replicas(&coded).await?;
        }
        stranded.truncate(RecordLoss::BLOBS_MAX);
        for group in self.raft_groups() {
            let blobs: Vec<BlobId> =
                stranded.iter().copied().filter(|blob| blob.data.group() == group).collect();
            if !blobs.is_empty() && self.proposer.level(group) >= FormatLevel::Five {
                let record = RecordLoss { state: LossState::Found, blobs };
                let _ = self.proposer.propose(group, record.into()).await??;
            }
        }
        Ok(())
    }

    /// Removes the records of blobs that are readable again, for example because a disk came back. Returns whether there were any.
    async fn clear_readable(&self, group: GroupId) -> Result<bool, Interrupted> {
        let mut after = None;
        loop {
            let query = ListUnreadable { after, limit: RecordLoss::BLOBS_MAX };
            let page = self.proposer.ask(group, query).await?;
            let Some(last) = page.last() else { return Ok(after.is_some()) };
            after = Some(last.data);
            let (lengths, mut blobs) = (self.local.stat(&page).await?, self.readable_stripes(&page).await?);
            for (blob, length) in page.into_iter().zip(lengths) {
                if let Some(length) = length
                    && !blobs.contains(&blob)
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

    /// Those of these blobs that have a shard on this node, and k intact ones in all.
    async fn readable_stripes(&self, blobs: &[BlobId]) -> Result<Vec<BlobId>, Interrupted> {
        let rows = self.rows.coded(blobs).await?;
        let coded = blobs.iter().zip(rows).filter_map(|(blob, row)| Some((*blob, row?)));
        let stripes: Vec<_> =
            coded.filter(|(_, record)| record.shards.iter().any(|shard| shard.node == self.node)).collect();
        let Some(view) = self.views.latest() else { return Ok(Vec::new()) };
        // Asking first keeps every round from reading the remains of stripes that are still lost.
        let claimed = claimed_stripes(&self.nodes, &view, &stripes).await;
        let mut readable = Vec::new();
        for (blob, record) in stripes {
            if claimed.contains(&blob)
                && has_enough_shards(&self.nodes, &view, blob, &record).await == Ok(true)
            {
                readable.push(blob);
            }
        }
        Ok(readable)
    }
}
