//! The cluster: its nodes, its settings and where blobs belong.

use super::family::{Payload, command, family};
use super::{AdjustTime, AssignBucket, ChangeGroup, CommandBody, PlannedMove, SetGroupCount};
use crate::apply::cluster::{self, nodes, placement};
use esker_types::{ClusterSettings, Fence, FormatLevel, NodeId, NodeInfo, NodeState, PlacementGroup};

family! {
    /// Commands about the cluster. Those of group 0 are in one order with one another.
    Cluster(ClusterCommand):
        RegisterNode, SetNodeState, SetClusterSettings, CreatePlacement, MovePlacement, PlacementProgress,
        RaiseLevel, SplitPlacement, SetGroupCount, ChangeGroup, AssignBucket, AdjustTime,
}

/// A node joins, or says what has changed about it (group 0). Another node that takes part under the same address becomes
/// `Lost` if this one is new: its data directory was deleted. If this one is not, the other one has no address until it
/// says its new one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterNode {
    /// The node.
    pub node: NodeId,
    /// What it says of itself.
    pub info: NodeInfo,
}
command! {
    RegisterNode { node, info } = 40, level: One, scope: DirectoryGroup, adds_data: false => nodes::register
}

/// Changes a node's standing (group 0). `Active` and `Draining` may follow one another; `Lost` and `Removed` are final, but
/// that a lost node may be removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetNodeState {
    /// The node.
    pub node: NodeId,
    /// Its new state.
    pub state: NodeState,
}
command! {
    SetNodeState { node, state } = 41, level: One, scope: DirectoryGroup, adds_data: false => nodes::set_state
}

/// Changes what all nodes must agree about (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetClusterSettings {
    /// All settings.
    pub settings: ClusterSettings,
}
command! {
    SetClusterSettings { settings } = 42, level: One, scope: DirectoryGroup, adds_data: false
        => |context, command| cluster::set_settings(context, command.settings)
}

/// Makes the placement groups (group 0). Only the first one counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePlacement {
    /// The nodes of each group, by its number; at most [`CommandBody::PLACEMENTS_MAX`] groups.
    pub sets: Vec<Vec<NodeId>>,
}
command! {
    CreatePlacement { sets } = 43, level: One, scope: DirectoryGroup, adds_data: false
        => |context, command| placement::create(context, &command.sets)
}

/// Adds placement groups by splitting others in two, which moves no data (group 0; scale 16). Changes nothing if there are not
/// `from` groups, or if one that it would split is moving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SplitPlacement {
    /// How many groups there are.
    pub from: u16,
    /// How many there are to be, as [`SplitPlacement::towards`] allows.
    pub to: u16,
}
command! {
    SplitPlacement { from, to } = 47, level: Five, scope: DirectoryGroup, adds_data: false
        => |context, command| placement::split(context, *command)
}

impl SplitPlacement {
    /// The next step from one number of groups to a larger one; none if there is none. A step splits no group twice.
    pub fn towards(from: u16, wanted: u16) -> Option<SplitPlacement> {
        /// Each takes two rows.
        const SPLITS_MAX: u16 = 256;
        if !(PlacementGroup::BASE..wanted.min(PlacementGroup::COUNT_MAX)).contains(&from) {
            return None;
        }
        Some(SplitPlacement { from, to: wanted.min(from + SPLITS_MAX).min((from + 1).next_power_of_two()) })
    }
}

/// Begins to move placement groups to other nodes, or moves them elsewhere half-way (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovePlacement {
    /// The moves, at most [`CommandBody::PLACEMENTS_MAX`].
    pub moves: Vec<PlannedMove>,
}
command! {
    MovePlacement { moves } = 44, level: One, scope: DirectoryGroup, adds_data: false
        => |context, command| placement::start_moves(context, &command.moves)
}

/// What a storage node has done for moves that go on (group 0). Of another epoch than the group's, or of a node that the
/// group does not wait for, it changes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementProgress {
    /// The node.
    pub node: NodeId,
    /// The groups in which it refuses every put of an earlier epoch. At most [`CommandBody::PLACEMENTS_MAX`].
    pub fenced: Vec<Fence>,
    /// The groups of which it has every blob. At most [`CommandBody::PLACEMENTS_MAX`].
    pub copied: Vec<Fence>,
}
command! {
    PlacementProgress { node, fenced, copied } = 45, level: One, scope: DirectoryGroup, adds_data: false
        => placement::progress
}

/// Lets the group write what this level has, from the next command on. It never goes back: a lower level changes nothing.
///
/// Whoever proposes it has made sure that every node knows the level. A replica that does not know it can't read this
/// command, and stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaiseLevel {
    /// The new level.
    pub level: FormatLevel,
}
command! {
    RaiseLevel { level } = 46, level: One, adds_data: false
        => |context, command| cluster::raise_level(context, command.level)
}
