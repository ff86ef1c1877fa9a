//! Compares stripe rows with what their nodes have, for the walk and before a node is given up (erasure 20, 21).

use super::dependents::unseen_dependents;
use super::{Dependents, StripeRows, erasure_status, estimate_dependents, is_gone, layout_of};
use crate::background::Liveness;
use crate::deadline::within;
use crate::nodes::StorageNodes;
use crate::view::ClusterView;
use esker_index::query::{ErasureStatus, GetLoss, ListStripes};
use esker_index::records::{LossState, ShardRef, StripeRecord};
use esker_rpc::{MetadataError, Proposer, STAT_MAX, Wholeness};
use esker_types::{BlobId, FormatLevel, GroupId, NodeId};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a node may take to say which shards it has.
const STAT_DEADLINE: Duration = Duration::from_secs(5);
/// How long stripes are searched for those that need a node. An operator or a joining node waits meanwhile.
const SEARCH_DEADLINE: Duration = Duration::from_secs(3);

/// Whether a shard or a replica is where it should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Its node has it, and knows of no damage.
    Intact,
    /// Its node does not have it, or has left the cluster.
    Missing,
    /// Its node does not have it now, but has a disk out that may come back.
    Offline,
    /// Its node did not answer.
    Unknown,
}

/// A stripe, and what its nodes said.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedStripe {
    /// The coded blob.
    pub blob: BlobId,
    /// Its row.
    pub row: StripeRecord,
    /// Its shards, by number.
    pub shards: Vec<Presence>,
    /// Whether any node still has a replica. Unknown unless too few shards are intact, since only then does it matter.
    pub replica: Presence,
}

impl CheckedStripe {
    /// The nodes of its intact shards.
    pub fn intact_nodes(&self) -> Vec<NodeId> {
        let shards = self.row.shards.iter().zip(&self.shards);
        shards.filter(|(_, presence)| **presence == Presence::Intact).map(|(shard, _)| shard.node).collect()
    }

    /// Whether the blob can be read now.
    pub fn is_readable(&self) -> bool {
        self.intact_nodes().len() >= self.row.code.data() || self.replica == Presence::Intact
    }

    /// Whether the blob stays unreadable even if all nodes and disks return.
    pub fn is_lost(&self) -> bool {
        self.needs_replica() && self.replica == Presence::Missing
    }

    /// Whether it has too few shards even if all nodes and disks return.
    fn needs_replica(&self) -> bool {
        self.shards.iter().filter(|presence| **presence != Presence::Missing).count() < self.row.code.data()
    }

    /// Whether the blob is unreadable, and a node that was not asked may have a shard or a replica that saves it.
    fn may_need(&self, node: NodeId) -> bool {
        let has_shard = self.row.shards.iter().any(|shard| shard.node == node);
        !self.is_readable() && !self.is_lost() && (has_shard || self.needs_replica())
    }

    /// Counts as missing whatever is not known to be intact.
    fn give_up(&mut self) {
        let all = self.shards.iter_mut().chain([&mut self.replica]);
        all.filter(|presence| **presence != Presence::Intact)
            .for_each(|presence| *presence = Presence::Missing);
    }

    /// Adopts a newer row. Its new shards were read back just before they were committed.
    fn update(&mut self, row: StripeRecord) {
        let presence = |shard: &ShardRef| {
            let kept = self.row.shards.iter().position(|old| old == shard);
            kept.map_or(Presence::Intact, |number| self.shards[number])
        };
        self.shards = row.shards.iter().map(presence).collect();
        self.row = row;
    }
}

/// Consecutive stripes.
#[derive(Clone, Debug)]
pub struct CensusPage {
    /// In order of their blobs. Those that were dropped during the check are left out.
    pub stripes: Vec<CheckedStripe>,
    /// Where the next page begins.
    pub last: BlobId,
}

/// Finds out which shards exist. Cheap to clone.
#[derive(Clone)]
pub struct Census {
    /// The metadata layer.
    pub proposer: Proposer,
    /// All storage nodes.
    pub nodes: Arc<StorageNodes>,
    /// Which of them answer.
    pub liveness: Arc<Liveness>,
}

impl Census {
    /// Most stripes of a page. A node has one shard of each at most, so one call to it is enough.
    pub const PAGE_MAX: usize = STAT_MAX;

    /// The counters and reports; empty below the format level of stripes. Linearizable.
    ///
    /// # Errors
    /// Any group did not answer.
    pub async fn status(&self) -> Result<ErasureStatus, MetadataError> {
        let (status, silent) = self.partial_status().await?;
        match silent.first() {
            None => Ok(status),
            Some(group) => Err(MetadataError::Unavailable(format!(
                "group {} has no leader that a majority follows",
                group.0
            ))),
        }
    }

    /// The same without the counters of further groups that don't answer, which it names.
    pub async fn partial_status(&self) -> Result<(ErasureStatus, Vec<GroupId>), MetadataError> {
        let groups = self.proposer.groups().await?;
        if self.proposer.level(GroupId::DIRECTORY) < FormatLevel::Five {
            return Ok(Default::default());
        }
        let (status, silent) = erasure_status(&self.proposer, &groups.open()).await?;
        self.liveness.set_shards(&status.nodes);
        Ok((status, silent))
    }

    /// Checks up to `limit` stripes after a blob, group by group; none if there are no more.
    pub async fn page(
        &self,
        view: &ClusterView,
        groups: &[GroupId],
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<Option<CensusPage>, MetadataError> {
        let rows = self.list(groups, after, limit).await?;
        let Some(last) = rows.last().map(|(blob, _)| *blob) else { return Ok(None) };
        Ok(Some(CensusPage { stripes: self.check(view, rows, None).await?, last }))
    }

    /// Whether any stripe would be unreadable without a node, given the other nodes that answer.
    ///
    /// # Errors
    /// Also while a group that has the node as a member lacks its majority.
    pub async fn dependents(&self, view: &ClusterView, node: NodeId) -> Result<Dependents, MetadataError> {
        let (status, silent) = self.partial_status().await?;
        let is_member = |group: &&GroupId| {
            view.raft_groups().get(**group).is_none_or(|entry| entry.holders.contains(&node))
        };
        if let Some(GroupId(group)) = silent.iter().find(is_member) {
            return Err(MetadataError::Unavailable(format!(
                "group {group} has no leader that a majority follows, and may need node {node}: bring its voters back"
            )));
        }
        if let Some(&group) = silent.first()
            && view.erasure().ever_on
            && view.storage_nodes().contains(&node)
        {
            return Ok(unseen_dependents(view, &status, &|other| self.liveness.of(other), node, group));
        }
        // A node without shards may still have the last replica of a stripe.
        let may_have_data = status.nodes.iter().any(|(holder, _)| *holder == node)
            || !status.codes.is_empty() && view.storage_nodes().contains(&node);
        if !may_have_data || is_gone(view, node) {
            return Ok(Dependents::None);
        }
        if let Ok(found) = timeout(SEARCH_DEADLINE, self.search(view, node)).await {
            return found;
        }
        Ok(estimate_dependents(view, &self.status().await?, &|other| self.liveness.of(other), node))
    }

    async fn search(&self, view: &ClusterView, node: NodeId) -> Result<Dependents, MetadataError> {
        let mut after = None;
        loop {
            let rows = self.list(&view.raft_groups().open(), after, Census::PAGE_MAX).await?;
            let Some((last, _)) = rows.last() else { return Ok(Dependents::None) };
            after = Some(*last);
            let stripes = self.check(view, rows, Some(node)).await?;
            match stripes.iter().filter(|stripe| stripe.may_need(node)).count() {
                0 => {}
                found => return Ok(Dependents::AtLeast(found)),
            }
        }
    }

    async fn list(
        &self,
        groups: &[GroupId],
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<Vec<(BlobId, StripeRecord)>, MetadataError> {
        for &group in groups.iter().filter(|group| after.is_none_or(|blob| blob.data.group() <= **group)) {
            let after = after.filter(|blob| blob.data.group() == group);
            let rows = self
                .proposer
                .ask(group, ListStripes { after, data: None, limit: limit.min(Census::PAGE_MAX) })
                .await?;
            if !rows.is_empty() {
                return Ok(rows);
            }
        }
        Ok(Vec::new())
    }

    /// Asks the nodes of these stripes, except `ignored`.
    async fn check(
        &self,
        view: &ClusterView,
        rows: Vec<(BlobId, StripeRecord)>,
        ignored: Option<NodeId>,
    ) -> Result<Vec<CheckedStripe>, MetadataError> {
        let mut wanted = BTreeMap::<NodeId, Vec<(BlobId, u64)>>::new();
        for (_, row) in &rows {
            let length = layout_of(row).map_or(0, |layout| layout.shard_length() as u64);
            for shard in &row.shards {
                wanted.entry(shard.node).or_default().push((shard.blob(), length));
            }
        }
        let asked: Vec<_> =
            wanted.iter().map(|(node, blobs)| self.stat(view, *node, blobs, ignored)).collect();
        let answers = join_all(asked).await.into_iter().map(Vec::into_iter);
        let mut answers: BTreeMap<NodeId, _> = wanted.keys().copied().zip(answers).collect();
        let mut stripes = Vec::with_capacity(rows.len());
        for (blob, row) in rows {
            let next = |shard: &ShardRef| {
                answers.get_mut(&shard.node).and_then(Iterator::next).unwrap_or(Presence::Unknown)
            };
            let shards = row.shards.iter().map(next).collect();
            stripes.push(CheckedStripe { blob, row, shards, replica: Presence::Unknown });
        }
        self.find_replicas(view, &mut stripes, ignored).await;
        self.give_up_accepted(&mut stripes).await?;
        self.confirm(stripes).await
    }

    /// Once a loss is accepted, a node that does not answer is no longer hoped to have a shard or a replica. It may well be
    /// one of those that lost theirs.
    async fn give_up_accepted(&self, stripes: &mut [CheckedStripe]) -> Result<(), MetadataError> {
        let mut asked = None;
        for stripe in stripes {
            if stripe.is_readable() || stripe.is_lost() || !stripe.shards.contains(&Presence::Missing) {
                continue;
            }
            let data = stripe.blob.data;
            let loss = match asked {
                Some((last, loss)) if last == data => loss,
                _ => self.proposer.ask(data.group(), GetLoss { data }).await?,
            };
            asked = Some((data, loss));
            if loss == LossState::Accepted {
                stripe.give_up();
            }
        }
        Ok(())
    }

    /// Looks for replicas of the blobs that have too few shards. They stay for a while after coding (erasure 14).
    async fn find_replicas(
        &self,
        view: &ClusterView,
        stripes: &mut [CheckedStripe],
        ignored: Option<NodeId>,
    ) {
        let weak: Vec<&mut CheckedStripe> =
            stripes.iter_mut().filter(|stripe| !stripe.is_readable()).collect();
        if weak.is_empty() {
            return;
        }
        let blobs: Vec<(BlobId, u64)> = weak.iter().map(|stripe| (stripe.blob, stripe.row.length)).collect();
        let asked: Vec<_> =
            view.storage_nodes().into_iter().map(|node| self.stat(view, node, &blobs, ignored)).collect();
        let answers = join_all(asked).await;
        for (at, stripe) in weak.into_iter().enumerate() {
            if answers.iter().any(|answer| answer[at] == Presence::Intact) {
                stripe.replica = Presence::Intact;
            } else if answers.iter().all(|answer| answer[at] == Presence::Missing) {
                stripe.replica = Presence::Missing;
            }
        }
    }

    /// Reads the rows of incomplete stripes again. A shard that was replaced or collected since the list is not damage.
    async fn confirm(&self, stripes: Vec<CheckedStripe>) -> Result<Vec<CheckedStripe>, MetadataError> {
        let is_complete =
            |stripe: &CheckedStripe| stripe.shards.iter().all(|shard| *shard == Presence::Intact);
        let blobs: Vec<BlobId> =
            stripes.iter().filter(|stripe| !is_complete(stripe)).map(|stripe| stripe.blob).collect();
        let mut rows = StripeRows::new(self.proposer.clone()).coded(&blobs).await?.into_iter();
        let confirmed = stripes.into_iter().filter_map(|mut stripe| {
            if !is_complete(&stripe) {
                stripe.update(rows.next().flatten()?);
            }
            Some(stripe)
        });
        Ok(confirmed.collect())
    }

    /// Whether a node has each of these blobs, with this length.
    async fn stat(
        &self,
        view: &ClusterView,
        node: NodeId,
        blobs: &[(BlobId, u64)],
        ignored: Option<NodeId>,
    ) -> Vec<Presence> {
        let all = |presence| vec![presence; blobs.len()];
        if is_gone(view, node) {
            return all(Presence::Missing);
        }
        let liveness = self.liveness.of(node).unwrap_or_default();
        if ignored == Some(node) || liveness.is_down() {
            return all(Presence::Unknown);
        }
        let Ok(storage) = self.nodes.get(view, node) else { return all(Presence::Unknown) };
        let ids: Vec<BlobId> = blobs.iter().map(|(blob, _)| *blob).collect();
        let lengths = match within(STAT_DEADLINE, storage.stat(&ids)).await {
            Ok(lengths) if lengths.len() == blobs.len() => lengths,
            _ => return all(Presence::Unknown),
        };
        let mut absent = Presence::Missing;
        if lengths.contains(&None) {
            // The last ping may be older than the loss of a disk.
            let usage = within(STAT_DEADLINE, storage.usage()).await;
            if !usage.is_ok_and(|usage| usage.wholeness == Wholeness::Whole) {
                absent = Presence::Offline;
            }
        }
        let presence = |(found, (_, length)): (Option<u64>, &(BlobId, u64))| {
            if found == Some(*length) { Presence::Intact } else { absent }
        };
        lengths.into_iter().zip(blobs).map(presence).collect()
    }
}
