//! The one way in which a node catches up: it lists what other nodes have of its placement groups and fetches what it
//! lacks.
//!
//! A pull keeps no state. What it fetched is on disk, so a pull that was interrupted resumes by listing again.

use super::fetch::{FetchError, Fetched};
use super::task_context::TaskContext;
use crate::view::ClusterView;
use esker_durability::room::Mark;
use esker_rpc::{BlobInfo, BlobPage, GroupFilter, ListOrder, PageDigest, STAT_MAX, StorageError, Wholeness};
use esker_types::{BlobId, Fence, NodeId, PlacementEpoch, PlacementGroup};
use futures::StreamExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;
use std::sync::Arc;

/// Blobs that are fetched at the same time.
const FETCHES_AT_ONCE: usize = 8;

/// Whose lists count towards completing a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trust {
    /// Those of nodes that still have everything they ever acknowledged. A node that replaces another relies on this.
    Whole,
    /// All lists. A blob that is on none of them is lost.
    Any,
}

/// What to pull for one placement group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupPull {
    /// The epoch for which the pull was planned. Once the group has a later one, the pull skips it.
    pub(super) epoch: PlacementEpoch,
    /// The nodes whose lists are read.
    pub(super) sources: Vec<NodeId>,
    /// How many of these lists must be read to the end.
    pub(super) needed: usize,
    /// Which of them count.
    pub(super) trust: Trust,
}

/// What to pull.
pub(super) type PullPlan = BTreeMap<PlacementGroup, GroupPull>;

/// What came of a pull.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Pulled {
    /// The groups of which this node now has everything that enough sources listed.
    pub(super) complete: Vec<Fence>,
    /// How many groups are not complete yet.
    pub(super) incomplete: usize,
}

/// How far the pull of one group has come.
#[derive(Debug)]
struct Progress {
    /// How many lists were read to the end, of those that count.
    listed: usize,
    /// Whether everything listed so far is on this node.
    has_all: bool,
}

impl TaskContext {
    /// Pulls from every source in turn. May be dropped at any time.
    pub(super) async fn pull(&self, plan: &PullPlan) -> Pulled {
        let mut progress: BTreeMap<PlacementGroup, Progress> =
            plan.keys().map(|group| (*group, Progress { listed: 0, has_all: true })).collect();
        let sources: BTreeSet<NodeId> = plan.values().flat_map(|pull| &pull.sources).copied().collect();
        // One source after the other, so that no blob is fetched twice.
        for source in sources {
            if let Err(error) = self.pull_from(source, plan, &mut progress).await {
                tracing::info!(%source, %error, "could not list all blobs of a node; continuing with the others");
            }
        }
        let mut pulled = Pulled::default();
        for (group, pull) in plan {
            let progress = &progress[group];
            if progress.has_all && progress.listed >= pull.needed {
                pulled.complete.push(Fence { group: *group, epoch: pull.epoch });
            } else {
                pulled.incomplete += 1;
            }
        }
        pulled
    }

    /// Reads one source's list to its end.
    async fn pull_from(
        &self,
        source: NodeId,
        plan: &PullPlan,
        progress: &mut BTreeMap<PlacementGroup, Progress>,
    ) -> Result<(), StorageError> {
        let groups: BTreeSet<PlacementGroup> = plan
            .iter()
            .filter(|(group, pull)| pull.sources.contains(&source) && progress[group].has_all)
            .map(|(group, _)| *group)
            .collect();
        let Some((mut view, of)) = self.placed_view() else { return Ok(()) };
        let filter = self.filter(of, groups);
        let mut after = None;
        let mut wholeness = Wholeness::Whole;
        while filter.groups.iter().any(|group| progress[group].has_all) {
            let page = self.list_candidates(&view, source, &filter, after).await?;
            if page.wholeness == Wholeness::Lacking {
                wholeness = Wholeness::Lacking;
            }
            let Some((newer, _)) = self.placed_view() else { return Ok(()) };
            view = newer;
            self.skip_changed(&view, plan, progress);
            let wanted = page.blobs.into_iter().filter(|info| {
                PlacementGroup::of(info.blob, of)
                    .is_some_and(|group| filter.groups.contains(&group) && progress[&group].has_all)
            });
            for group in self.pull_page(&view, source, wanted.collect(), of).await? {
                progress.get_mut(&group).expect("only groups of the plan are pulled").has_all = false;
            }
            match page.next {
                Some(next)
                    if after
                        .is_none_or(|after| filter.order.position(next) > filter.order.position(after)) =>
                {
                    after = Some(next);
                }
                Some(_) => {
                    return Err(StorageError::Unavailable("its list of blobs does not advance".to_owned()));
                }
                None => break,
            }
        }
        let counts = |group: &&PlacementGroup| match wholeness {
            Wholeness::Whole => true,
            Wholeness::Lacking => plan[*group].trust == Trust::Any,
        };
        for group in filter.groups.iter().filter(counts) {
            progress.get_mut(group).expect("only groups of the plan are pulled").listed += 1;
        }
        Ok(())
    }

    /// A page of a source's list. If this node's own page is the same, it has no blobs: they are neither sent nor looked up
    /// (scale 17).
    async fn list_candidates(
        &self,
        view: &ClusterView,
        source: NodeId,
        filter: &GroupFilter,
        after: Option<BlobId>,
    ) -> Result<BlobPage, StorageError> {
        let storage = self.nodes.get(view, source)?;
        if filter.order == ListOrder::Hash
            && let Ok(own) = self.local.list(Some(filter), after, STAT_MAX).await
            && self.local.claims_all_listed()
        {
            let other = self.ask(source, storage.list_unless(filter, after, PageDigest::of(&own))).await?;
            return Ok(other.unwrap_or(BlobPage { blobs: Vec::new(), ..own }));
        }
        self.ask(source, storage.list(Some(filter), after, STAT_MAX)).await
    }

    /// Gives up groups that have changed since the pull was planned.
    fn skip_changed(
        &self,
        view: &ClusterView,
        plan: &PullPlan,
        progress: &mut BTreeMap<PlacementGroup, Progress>,
    ) {
        for (group, pull) in plan {
            if view.placement(*group).is_none_or(|state| state.epoch != pull.epoch) {
                progress.get_mut(group).expect("every group of the plan has a progress").has_all = false;
            }
        }
    }

    /// The newest view and its number of placement groups; none before there are any.
    pub(super) fn placed_view(&self) -> Option<(Arc<ClusterView>, NonZeroU16)> {
        let view = self.views.latest()?;
        let groups = view.group_count()?;
        Some((view, groups))
    }

    /// Whether this node may fetch a blob. It joins no group at the cost of its clients' last room: the leader knows the size of
    /// groups only roughly, and sends the move elsewhere once it sees the node so full.
    pub(super) async fn has_room_for(&self, view: &ClusterView, blob: BlobId) -> bool {
        let Ok(usage) = self.local.usage().await else { return true };
        let other_sharers = self.liveness.of(self.node).map_or(0, |own| own.counted_sharers);
        let Some(room) = crate::room::of(&usage, other_sharers) else { return true };
        if usage.is_index_full {
            return false;
        }
        let is_member = view.placement_of(blob).is_some_and(|state| state.replicas.contains(&self.node));
        if is_member { room.free_bytes > 0 } else { !room.is_well_below(Mark::Clients) }
    }

    /// Fetches what this node lacks of a page. Returns the groups of which it could not get everything.
    async fn pull_page(
        &self,
        view: &ClusterView,
        source: NodeId,
        listed: Vec<BlobInfo>,
        of: NonZeroU16,
    ) -> Result<BTreeSet<PlacementGroup>, StorageError> {
        let blobs: Vec<BlobId> = listed.iter().map(|info| info.blob).collect();
        let here = self.local.stat(&blobs).await?;
        let lacking = listed.into_iter().zip(here).filter(|(_, here)| here.is_none()).map(|(info, _)| info);
        let mut fetches = futures::stream::iter(lacking)
            .map(|info| async move {
                match self.has_room_for(view, info.blob).await {
                    true => (info, self.fetch(view, info, Some(source)).await),
                    false => (info, Err(FetchError::Local(StorageError::Full))),
                }
            })
            .buffer_unordered(FETCHES_AT_ONCE);
        let mut failed = BTreeSet::new();
        while let Some((info, outcome)) = fetches.next().await {
            match outcome {
                // Gone: deleted since it was listed, as the node that listed it confirmed.
                Ok(Fetched::Stored | Fetched::Coded | Fetched::Gone) => {}
                // Nobody waits for such a blob, or a move would never end.
                Ok(Fetched::Unreadable) => self.note_unreadable(info.blob).await,
                // Groups of which nothing is missing can still be completed.
                Err(FetchError::Local(StorageError::Full)) => {
                    failed.extend(PlacementGroup::of(info.blob, of));
                }
                // The next blob would fail in the same way.
                Err(FetchError::Local(error @ StorageError::Failed(_))) => return Err(error),
                Err(error) => {
                    // One line for each group: if the source went away, every blob fails in the same way.
                    if let Some(group) = PlacementGroup::of(info.blob, of)
                        && failed.insert(group)
                    {
                        tracing::warn!(blob = ?info.blob, group = group.0, %error, "could not fetch a blob");
                    }
                }
            }
        }
        Ok(failed)
    }
}
