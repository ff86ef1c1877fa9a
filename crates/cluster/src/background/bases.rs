//! A node's care for the bases of deltas: it fetches them first after a loss, and scrubs them daily (thin 22).
//!
//! Neither decides anything. The pull that follows, and the store's own scrubbing, cover all blobs anyway.

use super::task_context::TaskContext;
use crate::bases::{Bases, blobs};
use crate::view::ClusterView;
use esker_env::RateLimit;
use esker_index::records::ShardRef;
use esker_rpc::{BlobInfo, STAT_MAX};
use esker_types::{BlobId, Code, PlacementGroup};
use std::collections::BTreeSet;
use tokio::time::sleep;

/// Runs until it is dropped. The store reports the damage that a read finds.
pub(super) async fn scrub(context: &TaskContext) {
    let settings = &context.settings;
    let rate = RateLimit::new(settings.scrub_bytes_per_second.get());
    // Not at the start, when the node has more urgent work, but soon enough for one that restarts daily.
    sleep(settings.audit_interval / 24).await;
    loop {
        let mut bases = Bases::of(&context.proposer, context.raft_groups());
        while let Some(page) = bases.next_page().await {
            let mut all = page.into_iter().flat_map(blobs).peekable();
            while all.peek().is_some() {
                for BlobInfo { blob, length } in context.held_of(all.by_ref().take(STAT_MAX).collect()).await
                {
                    rate.take(length).await;
                    context.is_intact(blob, length).await;
                }
            }
        }
        sleep(settings.audit_interval).await;
    }
}

impl TaskContext {
    /// This node's replicas and shards of these blobs.
    async fn held_of(&self, blobs: Vec<BlobInfo>) -> Vec<BlobInfo> {
        let may_be_coded = |info: &&BlobInfo| info.length >= Code::BLOB_BYTES_MIN && self.expects_stripes();
        let coded: Vec<BlobId> = blobs.iter().filter(may_be_coded).map(|info| info.blob).collect();
        let stripes = self.rows.coded(&coded).await.unwrap_or_default();
        let shards = stripes.iter().flatten().flat_map(|stripe| &stripe.shards);
        let shards = shards.filter(|shard| shard.node == self.node).map(ShardRef::blob);
        let names: Vec<BlobId> = blobs.iter().map(|info| info.blob).chain(shards).collect();
        let mut held = Vec::new();
        for names in names.chunks(STAT_MAX) {
            let lengths = self.local.stat(names).await.unwrap_or_default();
            held.extend(
                names
                    .iter()
                    .zip(lengths)
                    .filter_map(|(&blob, length)| Some(BlobInfo { blob, length: length? })),
            );
        }
        held
    }

    /// Fetches the replicas of bases that this node lacks in these placement groups. It stops at the first obstacle.
    pub(super) async fn pull_bases(&self, view: &ClusterView, groups: &BTreeSet<PlacementGroup>) {
        let mut bases = Bases::of(&self.proposer, self.raft_groups());
        while !groups.is_empty()
            && let Some(page) = bases.next_page().await
        {
            let is_wanted =
                |info: &BlobInfo| view.group_of(info.blob).is_some_and(|group| groups.contains(&group));
            for info in page.into_iter().flat_map(blobs).filter(is_wanted) {
                let is_missing = self.local.stat(&[info.blob]).await.is_ok_and(|lengths| lengths == [None]);
                if is_missing
                    && (!self.has_room_for(view, info.blob).await
                        || self.fetch(view, info, None).await.is_err())
                {
                    return;
                }
            }
        }
    }
}
