//! Which index disk keeps each data disk's blob index, and whether the disks suit the kinds that they were given as.

use esker_env::{DiskResult, OsDisk};
use esker_node::damaged_log::has_files;
use esker_node::disks::DiskState;
use esker_node::disks::survey::{Content, HANG_SECONDS, Survey};
use esker_node::settings::UpgradeEnd;
use esker_node::{blob_index, replica};
use esker_types::{FormatLevel, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;

/// What a disk's node keeps.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Holdings {
    has_replica: bool,
    has_segments: bool,
    index_disk: Option<NodeId>,
}

impl Holdings {
    /// Nothing, if the disk has no node or can't be read. Its node reports why.
    pub(super) async fn of(survey: &Survey) -> Holdings {
        let Some(path) = survey.node().map(|_| survey.path.clone()) else { return Holdings::default() };
        let read = tokio::task::spawn_blocking(move || -> DiskResult<Holdings> {
            Ok(Holdings {
                has_replica: !replica::is_absent(&OsDisk, &path)?,
                has_segments: has_files(&OsDisk, &path.join("segments"), "seg").unwrap_or_default(),
                index_disk: blob_index::recorded(&OsDisk, &path)?,
            })
        });
        match tokio::time::timeout(Duration::from_secs(HANG_SECONDS), read).await {
            Ok(Ok(Ok(holdings))) => holdings,
            _ => Holdings::default(),
        }
    }
}

/// The disks at the start of the process: first the data disks, then the index disks.
pub(super) struct Layout<'a> {
    pub(super) surveys: &'a [Survey],
    pub(super) states: &'a [DiskState],
    pub(super) holdings: &'a [Holdings],
    pub(super) data_disks: usize,
    /// Whether other processes can reach this one.
    pub(super) is_reachable: bool,
    pub(super) upgrade: UpgradeEnd,
}

impl Layout<'_> {
    /// The index disks whose nodes the data disks have seen leave the cluster. Such a node starts, and learns of that only later.
    pub(super) fn removed_index_disks(&self) -> Vec<NodeId> {
        let (data_disks, index_disks) = self.surveys.split_at(self.data_disks);
        let was_seen = |disk: &&Survey| data_disks.iter().any(|it| it.known.paths.contains(&disk.path));
        let is_forgotten = |node: &NodeId| {
            data_disks.iter().all(|it| !it.known.nodes.contains_key(node))
                && self.holdings.iter().all(|it| it.index_disk != Some(*node))
        };
        index_disks.iter().filter(was_seen).filter_map(Survey::node).filter(is_forgotten).collect()
    }

    /// Why the process must not start, if so.
    pub(super) fn check(&self) -> Result<(), String> {
        let Layout { surveys, states, holdings, data_disks, is_reachable, upgrade } = *self;
        let (index_disks, path) = (data_disks..surveys.len(), |disk: usize| surveys[disk].path.display());
        let members = || (0..surveys.len()).filter(|disk| surveys[*disk].cluster().is_some());
        if let Some(disk) = index_disks.clone().find(|disk| holdings[*disk].has_segments) {
            return Err(format!(
                "{} is a data disk: give it with --disk. To make it an index disk, drain, remove and empty it first",
                path(disk)
            ));
        }
        let is_index_disk = |disk: &usize| holdings.iter().any(|it| it.index_disk == surveys[*disk].node());
        if let Some(disk) = members().filter(|disk| *disk < data_disks).find(is_index_disk) {
            return Err(format!("{} is an index disk: give it with --index-disk", path(disk)));
        }
        if !is_reachable && members().next().is_some() && !members().any(|disk| holdings[disk].has_replica) {
            return Err("none of these disks holds the index. Mount the missing disks, and give every --disk and --index-disk \
                        of the store. If all copies of the index are lost, restore a backup"
                .to_owned());
        }
        let is_adoption = !index_disks.is_empty()
            && members().all(|disk| disk < data_disks && holdings[disk].index_disk.is_none());
        // The index would otherwise end up on fewer disks than the operator has asked for, and a mistyped path would move blob indexes.
        let is_new = |disk: &usize| {
            is_adoption || surveys.iter().all(|it| !it.known.paths.contains(&surveys[*disk].path))
        };
        if let Some(disk) =
            index_disks.filter(is_new).find(|disk| matches!(states[*disk], DiskState::Failed(_)))
        {
            return Err(format!("the new index disk {} {}", path(disk), states[disk]));
        }
        let level = |survey: &Survey| match survey.content {
            Content::Node { level, .. } => Some(level),
            _ => None,
        };
        match surveys.iter().filter_map(level).max() {
            Some(FormatLevel::Five) if is_adoption && is_reachable => {
                Err("--index-disk needs format level 6: start without it, and run esker admin upgrade finish"
                    .to_owned())
            }
            level if upgrade == UpgradeEnd::Held && level < Some(FormatLevel::Five) => Err(
                "hold_upgrade goes with --disk only for a store at format level 5 or later: start without it"
                    .to_owned(),
            ),
            _ => Ok(()),
        }
    }
}

/// Assigns data disks to index disks. Disks are named by their positions.
#[derive(Debug)]
pub(super) struct Assignment {
    /// The index disks that can be used, and their nodes.
    pub(super) open: BTreeMap<usize, NodeId>,
    /// For each data disk, the node of the index disk that it uses or last used.
    pub(super) used: Vec<Option<NodeId>>,
    /// These are never chosen.
    pub(super) removed: Vec<NodeId>,
}

impl Assignment {
    pub(super) fn new(data_disks: &[Holdings], removed: Vec<NodeId>) -> Assignment {
        Assignment {
            open: BTreeMap::new(),
            used: data_disks.iter().map(|it| it.index_disk).collect(),
            removed,
        }
    }

    /// Chooses for a data disk that is about to start. A move costs a rebuild, so it stays unless its index disk is crowded.
    pub(super) fn choose(&mut self, disk: usize) -> Option<(usize, NodeId)> {
        let last = self.used[disk].take();
        let load = |node: NodeId| self.used.iter().filter(|used| **used == Some(node)).count();
        let open = self.open.iter().map(|(position, node)| (*position, *node));
        let open = open.filter(|(_, node)| !self.removed.contains(node));
        let share = self.used.len().div_ceil(open.clone().count().max(1));
        let chosen = open.min_by_key(|(_, node)| (last != Some(*node) || load(*node) >= share, load(*node)));
        self.used[disk] = chosen.map(|(_, node)| node);
        chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_start_spreads_the_blob_indexes_and_the_next_one_moves_none(
            index_disks in 1..=3_usize,
            used in prop::collection::vec(prop::option::of((0..4_u64).prop_map(NodeId)), 1..25),
        ) {
            let disks = used.len();
            let open = (0..=index_disks).zip((0..).map(NodeId)).collect();
            let mut assignment = Assignment { open, used, removed: vec![NodeId(index_disks as u64)] };
            let mut start = || (0..disks).map(|disk| assignment.choose(disk).unwrap().0).collect::<Vec<_>>();
            let chosen = start();
            prop_assert!(!chosen.contains(&index_disks));
            for position in 0..index_disks {
                prop_assert!(chosen.iter().filter(|it| **it == position).count() <= disks.div_ceil(index_disks));
            }
            prop_assert_eq!(start(), chosen);
        }
    }
}
