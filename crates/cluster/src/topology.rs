//! Reads the topology from the directory group.

use crate::view::ClusterView;
use esker_index::query::{GetErasure, GetGroups, GetMoves, GetTopology};
use esker_rpc::{Metadata, MetadataError, MetadataExt as _};
use esker_types::{FormatLevel, GroupId, PlacementGroup};

pub use esker_index::query::{NodeRecord, PlacementState, Topology};

/// The current view, if it is newer than `known`. Linearizable. The caller sets the deadline.
///
/// Earlier releases read the topology too, so the erasure settings are a query of their own.
pub(crate) async fn read(
    metadata: &dyn Metadata,
    known: Option<&ClusterView>,
) -> Result<Option<ClusterView>, MetadataError> {
    let group = GroupId::DIRECTORY;
    // Only a topology that has split records its changes. The others are small.
    if let Some(known) = known.filter(|known| known.placements().len() > usize::from(PlacementGroup::BASE))
        && let Some((version, changed)) = metadata.ask(group, GetMoves { since: known.version() }).await?
    {
        if version <= known.version() {
            return Ok(None);
        }
        if let Some(view) = known.with_moves(version, changed) {
            return Ok(Some(view));
        }
    }
    let newer_than = known.map_or(0, ClusterView::version);
    let mut before = known.map(ClusterView::erasure);
    loop {
        let Some(topology) = metadata.ask(group, GetTopology { newer_than }).await? else { return Ok(None) };
        // After the answer, the known level is no lower than the topology's.
        if metadata.level(group) < FormatLevel::Five {
            return Ok(Some(ClusterView::new(topology)));
        }
        let (erasure, version) = metadata.ask(group, GetErasure).await?;
        // Moves can raise the version faster than two queries take. Settings that are the same before and after the
        // topology was read belong to it as well.
        if version == topology.version || before == Some(erasure) {
            let groups = metadata.ask(group, GetGroups).await?;
            return Ok(Some(ClusterView::with_erasure(topology, erasure).with_raft_groups(groups)));
        }
        before = Some(erasure);
    }
}
