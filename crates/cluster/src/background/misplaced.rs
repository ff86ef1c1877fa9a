//! Misplaced blobs: those of placement groups that this node has left. They are deleted once the group's nodes have them.
//!
//! A move ends when the new set has everything that was written, so these blobs are surplus. Each is still looked up on
//! the new set before it is deleted, and copied there if it is missing: a bug in a move must cost space, not data.

use super::fetch::exactly;
use super::placement_tasks;
use super::settings::BackgroundSettings;
use super::task_context::{TaskContext, within};
use crate::interrupted::Interrupted;
use crate::topology::PlacementState;
use crate::view::ClusterView;
use esker_index::command::CommandBody;
use esker_index::query::FindUnheld;
use esker_rpc::{BlobInfo, STAT_MAX, StorageError};
use esker_types::{BlobId, ByteRange, Code, DataId, Fence, NodeId, PlacementGroup, majority};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// How long another node may take to store one blob, which is at most 8 MiB.
const COPY_DEADLINE: Duration = Duration::from_secs(60);

/// When to look for misplaced blobs again.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// The groups that had no blob here in the last sweep.
    clean: BTreeSet<PlacementGroup>,
    swept_at: Option<Instant>,
    failed_at: Option<Instant>,
    confidence: Confidence,
}

/// Whether groups that are clean stay clean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Confidence {
    /// Some were clean for the first time. A repair that began before the node left them may still store a blob.
    #[default]
    Fresh,
    /// All were clean in two sweeps.
    Settled,
}

impl Schedule {
    /// Forgets groups that the node has joined again.
    pub(super) fn keep_only(&mut self, foreign: &BTreeSet<PlacementGroup>) {
        self.clean.retain(|group| foreign.contains(group));
    }

    /// How long to wait before the next sweep; none if it is due.
    pub(super) fn wait(
        &self,
        foreign: &BTreeSet<PlacementGroup>,
        now: Instant,
        settings: &BackgroundSettings,
    ) -> Option<Duration> {
        let left = |since: Instant, interval: Duration| {
            Some((since + interval).saturating_duration_since(now)).filter(|left| !left.is_zero())
        };
        if foreign.is_empty() {
            return Some(settings.misplaced_interval);
        }
        if let Some(wait) = self.failed_at.and_then(|at| left(at, settings.repair_retry)) {
            return Some(wait);
        }
        let all_clean = foreign.is_subset(&self.clean);
        let interval = match self.confidence {
            Confidence::Fresh => settings.repair_retry.min(settings.misplaced_interval),
            Confidence::Settled => settings.misplaced_interval,
        };
        self.swept_at.filter(|_| all_clean).and_then(|at| left(at, interval))
    }

    /// A sweep saw all misplaced blobs.
    pub(super) fn swept(&mut self, sweep: Sweep, now: Instant) {
        self.failed_at = sweep.left_blobs.then_some(now);
        self.confidence = match sweep.clean.is_subset(&self.clean) {
            true => Confidence::Settled,
            false => Confidence::Fresh,
        };
        self.clean = sweep.clean;
        self.swept_at = Some(now);
    }

    /// A sweep was interrupted.
    pub(super) fn failed(&mut self, now: Instant) {
        self.failed_at = Some(now);
    }
}

/// The result of a sweep.
#[derive(Debug)]
pub(super) struct Sweep {
    /// The groups that have no blob here any more.
    clean: BTreeSet<PlacementGroup>,
    /// Whether blobs are left that their group's nodes don't have yet.
    left_blobs: bool,
}

impl TaskContext {
    /// Deletes this node's blobs of these groups, as far as the groups' nodes have them.
    pub(super) async fn sweep_misplaced(
        &self,
        groups: &BTreeSet<PlacementGroup>,
    ) -> Result<Sweep, Interrupted> {
        let mut clean = groups.clone();
        let Some((_, of)) = self.placed_view() else { return Ok(Sweep { clean, left_blobs: false }) };
        let filter = self.filter(of, groups.clone());
        let mut after = None;
        loop {
            let page = self.local.list(Some(&filter), after, STAT_MAX).await?;
            let listed = self.without_coded(page.blobs).await?;
            // A group may have split since the filter was made. Each blob is judged by the group that it is in now.
            let view = self.views.latest();
            let mut by_group: BTreeMap<PlacementGroup, Vec<BlobInfo>> = BTreeMap::new();
            for info in listed {
                if let Some(group) = view.as_ref().and_then(|view| view.group_of(info.blob)) {
                    by_group.entry(group).or_default().push(info);
                }
            }
            let mut surplus: Vec<(Fence, Vec<BlobId>)> = Vec::new();
            for (group, blobs) in by_group {
                let state = view.as_ref().and_then(|view| Some((view, view.placement(group)?)));
                let is_done = match state {
                    Some((view, state)) if !state.moves() => {
                        let (replicated, unheld) = self.ensure_replicated(view, state, &blobs).await?;
                        // Those that are too young for this are left to the orphan sweep.
                        self.delete_orphans_among(&unheld, self.proposer.now()).await?;
                        let is_done = replicated.len() + unheld.len() == blobs.len();
                        surplus.push((placement_tasks::fence_of(state), replicated));
                        is_done
                    }
                    _ => false,
                };
                if !is_done {
                    clean.remove(&group);
                }
            }
            for group in self.delete_surplus(surplus).await? {
                clean.remove(&group);
            }
            match page.next {
                Some(next) => after = Some(next),
                None => break,
            }
        }
        let left_blobs = clean.len() < groups.len();
        Ok(Sweep { clean, left_blobs })
    }

    /// Leaves out coded blobs. Their replicas are not copied, and go only when their shards are confirmed (erasure 14).
    async fn without_coded(&self, mut blobs: Vec<BlobInfo>) -> Result<Vec<BlobInfo>, Interrupted> {
        // A stale view only costs copies: no replica is deleted here before its group's nodes have it.
        if !self.expects_stripes() {
            return Ok(blobs);
        }
        let large: Vec<BlobId> =
            blobs.iter().filter(|info| info.length >= Code::BLOB_BYTES_MIN).map(|info| info.blob).collect();
        let rows = self.rows.coded(&large).await?;
        let coded: BTreeSet<BlobId> =
            large.into_iter().zip(rows).filter_map(|(blob, row)| row.map(|_| blob)).collect();
        blobs.retain(|info| !coded.contains(&info.blob));
        Ok(blobs)
    }

    /// Makes sure that the group's nodes have the blobs. Returns those that a majority has, and every node that answers.
    ///
    /// Also returns those that some lack and no row holds. They are not copied: mostly they are garbage, which was deleted only
    /// on the group's nodes.
    async fn ensure_replicated(
        &self,
        view: &ClusterView,
        state: &PlacementState,
        blobs: &[BlobInfo],
    ) -> Result<(Vec<BlobId>, Vec<BlobInfo>), Interrupted> {
        let names: Vec<BlobId> = blobs.iter().map(|info| info.blob).collect();
        let mut holders = vec![0; blobs.len()];
        let mut failed = vec![false; blobs.len()];
        let mut unheld = BTreeSet::new();
        for member in &state.replicas {
            let Ok(lengths) = self.stat(view, *member, &names).await else { continue };
            let missing = names.iter().zip(&lengths).filter(|(_, length)| length.is_none());
            unheld.extend(self.find_unheld(missing.map(|(blob, _)| blob.data).collect()).await?);
            let is_full = self.liveness.of(*member).is_some_and(|it| it.is_full());
            for (at, (info, length)) in blobs.iter().zip(lengths).enumerate() {
                let outcome = match length {
                    Some(length) if length == info.length => Ok(()),
                    _ if unheld.contains(&info.blob.data) => continue,
                    _ if is_full => Err(StorageError::Full),
                    // It may be missing because it has just been coded. The next sweep finds out.
                    _ if !self.without_coded(vec![*info]).await.is_ok_and(|left| !left.is_empty()) => {
                        failed[at] = true;
                        continue;
                    }
                    _ => self.copy_to(view, *member, *info, placement_tasks::fence_of(state)).await,
                };
                match outcome {
                    Ok(()) => holders[at] += 1,
                    Err(StorageError::Full) => failed[at] = true,
                    Err(error) => {
                        let blob = info.blob;
                        tracing::warn!(?blob, node = %member, %error, "could not copy a misplaced blob");
                        failed[at] = true;
                    }
                }
            }
        }
        let is_replicated = |at: &usize| holders[*at] >= majority(state.replicas.len()) && !failed[*at];
        let (replicated, others): (Vec<usize>, Vec<usize>) = (0..blobs.len()).partition(is_replicated);
        let others = others.into_iter().map(|at| blobs[at]).filter(|info| unheld.contains(&info.blob.data));
        Ok((replicated.into_iter().map(|at| names[at]).collect(), others.collect()))
    }

    /// The data that its group does not hold.
    pub(super) async fn find_unheld(&self, data: BTreeSet<DataId>) -> Result<Vec<DataId>, Interrupted> {
        let mut unheld = Vec::new();
        for group in self.raft_groups() {
            let own: Vec<DataId> = data.iter().copied().filter(|data| data.group() == group).collect();
            for data in own.chunks(CommandBody::DATA_IDS_MAX) {
                unheld.extend(self.proposer.ask(group, FindUnheld { data: data.to_vec() }).await?);
            }
        }
        Ok(unheld)
    }

    async fn copy_to(
        &self,
        view: &ClusterView,
        member: NodeId,
        info: BlobInfo,
        fence: Fence,
    ) -> Result<(), StorageError> {
        let storage = self.nodes.get(view, member)?;
        let range = ByteRange { first: 0, last: info.length.saturating_sub(1) };
        let reader = self.local.get(info.blob, range).await?;
        self.rate_limit.take(info.length).await;
        let body = exactly(reader, info.length, Arc::new(Mutex::new(None)));
        let put = within(COPY_DEADLINE, storage.put(info.blob, fence, body)).await;
        self.nodes.health().note(member, &put);
        put.map(drop)
    }

    /// Deletes blobs whose groups have not changed since they were found to be replicated, and returns the groups that
    /// have. The view is read after the blobs were listed, so a blob that is stored because the node joins its group
    /// again is not among them.
    async fn delete_surplus(
        &self,
        surplus: Vec<(Fence, Vec<BlobId>)>,
    ) -> Result<Vec<PlacementGroup>, Interrupted> {
        if surplus.iter().all(|(_, blobs)| blobs.is_empty()) {
            return Ok(Vec::new());
        }
        let view = self.views.refresh().await?;
        let foreign = placement_tasks::foreign_groups(&view, self.node);
        let (unchanged, changed): (Vec<_>, Vec<_>) = surplus.into_iter().partition(|(fence, _)| {
            foreign.contains(&fence.group)
                && view.placement(fence.group).map(placement_tasks::fence_of) == Some(*fence)
        });
        let blobs: Vec<BlobId> = unchanged.into_iter().flat_map(|(_, blobs)| blobs).collect();
        if !blobs.is_empty() {
            self.local.delete(&blobs).await?;
            self.counters.strays_deleted.add(blobs.len() as u64);
        }
        Ok(changed.into_iter().map(|(fence, _)| fence.group).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(numbers: &[u16]) -> BTreeSet<PlacementGroup> {
        numbers.iter().map(|number| PlacementGroup(*number)).collect()
    }

    #[test]
    fn groups_that_are_clean_are_looked_at_once_more_soon_and_then_rarely() {
        let (settings, now) = (BackgroundSettings::default(), Instant::now());
        let mut schedule = Schedule::default();
        let left = groups(&[1, 2]);
        let clean = |numbers| Sweep { clean: groups(numbers), left_blobs: false };
        assert_eq!(schedule.wait(&left, now, &settings), None, "never looked");
        schedule.swept(clean(&[1, 2]), now);
        assert_eq!(schedule.wait(&left, now, &settings), Some(settings.repair_retry));
        schedule.swept(clean(&[1, 2]), now);
        assert_eq!(schedule.wait(&left, now, &settings), Some(settings.misplaced_interval));
        // The node leaves another group.
        let more = groups(&[1, 2, 3]);
        assert_eq!(schedule.wait(&more, now, &settings), None);
        schedule.swept(clean(&[1, 2, 3]), now);
        assert_eq!(schedule.wait(&more, now, &settings), Some(settings.repair_retry));
    }
}
