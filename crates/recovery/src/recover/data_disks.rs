//! The data disks beside the only disk with the index. They stay as they are, so the new index must know where their data is.

use super::Rebuilt;
use crate::BackupError;
use crate::stopped::StoppedNode;
use esker_env::Disk;
use esker_index::query::{GetTopology, QuerySpec as _};
use esker_index::records::PlacementState;
use esker_storage::format::fences::FenceTable;
use esker_storage::lost_fences;
use esker_types::{GroupId, NodeRole};
use std::io;

const SALVAGE: &str = "run `esker salvage` with the same settings, and restore from that";

/// Why the server can't go on with the new index, if so. Its sweeps delete whatever the index does not expect on a disk.
pub(super) fn refusal(
    rebuilt: &Rebuilt,
    server: &[StoppedNode],
    disk: &dyn Disk,
) -> Result<Option<String>, BackupError> {
    let misplaced = || {
        Ok(Some(format!(
            "nothing was changed, because the index may have lost which disks have some data: {SALVAGE}"
        )))
    };
    let topology = GetTopology { newer_than: 0 }.answer(&rebuilt.seeds[&GroupId::DIRECTORY].rows()?);
    let Some(topology) = topology.map_err(io::Error::other)? else { return misplaced() };
    let mut members = topology.nodes.iter().filter(|(_, record)| record.takes_part());
    if let Some((_, absent)) = members.find(|(id, _)| server.iter().all(|node| node.dir.node() != *id)) {
        let address = &absent.info.address;
        return Ok(Some(format!(
            "nothing was changed, because {address} is missing. Give all disks of the store, or else {SALVAGE}"
        )));
    }
    // The end of a move leaves no fence.
    let may_have_moved =
        rebuilt.recovery.may_lack_changes() && topology.placements.iter().any(PlacementState::moves);
    if topology.placements.is_empty() || may_have_moved || rebuilt.has_nameless_shards() {
        return misplaced();
    }
    for node in server.iter().filter(|node| node.settings.cluster.roles.has(NodeRole::Storage)) {
        let fences = lost_fences::read(disk, &node.dir).map_err(io::Error::other)?;
        let is_known = topology.nodes.iter().any(|(id, _)| *id == node.dir.node());
        if !is_known || !fences.is_some_and(|fences| covers(&topology.placements, &fences)) {
            return misplaced();
        }
    }
    Ok(None)
}

/// Whether the placements include every move that a disk has acknowledged.
fn covers(placements: &[PlacementState], fences: &FenceTable) -> bool {
    fences
        .iter()
        .all(|(group, epoch)| placements.iter().any(|state| state.group == *group && state.epoch >= *epoch))
}
