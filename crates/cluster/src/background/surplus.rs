//! Deletes this node's replicas of coded blobs (erasure 14).
//!
//! This is a task of its own, so that it keeps up with all nodes that code: coding frees no space before it has.

use super::passes::{Pass, Passes, Progress, SINGLES_MAX};
use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::stripe::layout_of;
use crate::view::ClusterView;
use esker_index::records::StripeRecord;
use esker_rpc::{BlobInfo, DiskState};
use esker_types::{BlobId, DataId, NodeId};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Older confirmations don't count.
const CONFIRMATION_AGE_MAX: Duration = Duration::from_secs(60);
/// Nodes code in the order of the list. A pass that has deleted something ends so many uncoded replicas beyond the furthest
/// coded one, instead of looking up the whole backlog.
/// They are more than the bookmark remembers one by one, so the next pass covers the rest.
const LOOK_AHEAD: usize = 2 * SINGLES_MAX;

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let mut passes = Passes::new(context, &context.surplus_bookmark);
    let mut furthest = None;
    loop {
        let mut pass = passes.begin().await;
        let outcome = context.delete_surplus_pass(&mut pass, &mut furthest).await;
        passes.end(pass, outcome).await;
    }
}

impl TaskContext {
    async fn delete_surplus_pass(
        &self,
        pass: &mut Pass,
        furthest: &mut Option<BlobId>,
    ) -> Result<Progress, Interrupted> {
        let (mut progress, mut surplus_bytes, mut ahead) = (Progress::None, 0, 0);
        let is_coding = pass.view.code().is_some();
        while let Some(page) = self.next_page(&mut pass.cursor).await? {
            for info in page.uncoded.iter().filter(|_| is_coding) {
                self.surplus_bookmark.revisit(info.blob);
            }
            let kept = self.delete_replicas(&page.coded).await?;
            for info in &kept {
                self.surplus_bookmark.revisit(info.blob);
            }
            surplus_bytes += kept.iter().map(|info| info.length).sum::<u64>();
            if kept.len() < page.coded.len() {
                progress = Progress::Some;
            }
            if let Some((last, _)) = page.coded.last() {
                (*furthest, ahead) = ((*furthest).max(Some(last.blob)), 0);
            }
            ahead += page.uncoded.iter().filter(|info| Some(info.blob) > *furthest).count();
            if is_coding && progress == Progress::Some && ahead >= LOOK_AHEAD {
                break;
            }
        }
        self.update_report(|report| report.surplus_bytes = surplus_bytes).await?;
        Ok(progress)
    }

    /// Deletes the replicas whose shards are all confirmed by their nodes, and returns the others. At most a page of them.
    pub(super) async fn delete_replicas(
        &self,
        coded: &[(BlobInfo, StripeRecord)],
    ) -> Result<Vec<BlobInfo>, Interrupted> {
        if coded.is_empty() {
            return Ok(Vec::new());
        }
        let asked_at = Instant::now();
        let view = self.views.refresh().await?;
        let may_delete = !view.erasure().settings.paused && view.present(self.node).is_some();
        let lengths = if may_delete { self.shard_lengths(&view, coded).await } else { BTreeMap::new() };
        let is_fresh = asked_at.elapsed() < CONFIRMATION_AGE_MAX;
        let (mut surplus, mut kept) = (Vec::new(), Vec::new());
        for (info, row) in coded {
            let length = layout_of(row)?.shard_length() as u64;
            match is_fresh && row.shards.iter().all(|shard| lengths.get(&shard.data) == Some(&length)) {
                true => surplus.push(info.blob),
                false => kept.push(*info),
            }
        }
        if !surplus.is_empty() {
            self.local.delete(&surplus).await?;
            self.counters.replicas_deleted.add(surplus.len() as u64);
        }
        Ok(kept)
    }

    /// The shards that their nodes claim right now. A node does not claim one that it knows to be damaged.
    async fn shard_lengths(
        &self,
        view: &ClusterView,
        coded: &[(BlobInfo, StripeRecord)],
    ) -> BTreeMap<DataId, u64> {
        let mut by_node: BTreeMap<NodeId, Vec<BlobId>> = BTreeMap::new();
        for shard in coded.iter().flat_map(|(_, row)| &row.shards) {
            by_node.entry(shard.node).or_default().push(shard.blob());
        }
        by_node.retain(|node, _| !self.is_silent(*node));
        let ask = |(node, shards): (NodeId, Vec<BlobId>)| async move {
            let lengths = self.stat_if_sound(view, node, &shards).await.unwrap_or_default();
            shards.into_iter().zip(lengths)
        };
        let answers = join_all(by_node.into_iter().map(ask)).await;
        answers.into_iter().flatten().filter_map(|(shard, length)| Some((shard.data, length?))).collect()
    }

    /// None if the node's disk is retired, since it then still claims what it can read. The last ping may be too old to tell.
    async fn stat_if_sound(
        &self,
        view: &ClusterView,
        node: NodeId,
        shards: &[BlobId],
    ) -> Option<Vec<Option<u64>>> {
        let lengths = self.stat(view, node, shards).await.ok()?;
        let usage = self.ask(node, self.nodes.get(view, node).ok()?.usage()).await.ok()?;
        (usage.disk == DiskState::Sound).then_some(lengths)
    }
}
