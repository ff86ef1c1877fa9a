//! The cluster: its nodes, its settings and where blobs belong.

use super::family::{Payload, Scope, family};
use super::{AdjustTime, AssignBucket, ChangeGroup, CommandBody, PlannedMove, SetGroupCount};
use crate::apply::cluster::{self, nodes, placement};
use crate::apply::{Applied, Context};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{
    node_state_number, read_fence, read_node_info, read_node_state, read_nodes, read_settings, write_fence,
    write_node_info, write_nodes, write_settings,
};
use crate::rows::Rows;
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

impl Payload for RegisterNode {
    const NUMBER: u8 = 40;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_node_info(w.u64(self.node.0), &self.info);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(RegisterNode { node: NodeId(r.u64()?), info: read_node_info(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        nodes::register(context, self)
    }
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

impl Payload for SetNodeState {
    const NUMBER: u8 = 41;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.node.0).u8(node_state_number(self.state));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SetNodeState { node: NodeId(r.u64()?), state: read_node_state(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        nodes::set_state(context, self)
    }
}

/// Changes what all nodes must agree about (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetClusterSettings {
    /// All settings.
    pub settings: ClusterSettings,
}

impl Payload for SetClusterSettings {
    const NUMBER: u8 = 42;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_settings(w, self.settings);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SetClusterSettings { settings: read_settings(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        cluster::set_settings(context, self.settings)
    }
}

/// Makes the placement groups (group 0). Only the first one counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePlacement {
    /// The nodes of each group, by its number; at most [`CommandBody::PLACEMENTS_MAX`] groups.
    pub sets: Vec<Vec<NodeId>>,
}

impl Payload for CreatePlacement {
    const NUMBER: u8 = 43;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.list(&self.sets, |w, nodes| write_nodes(w, nodes));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(CreatePlacement { sets: r.list(read_nodes)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        placement::create(context, &self.sets)
    }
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

impl Payload for SplitPlacement {
    const NUMBER: u8 = 47;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u16(self.from).u16(self.to);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SplitPlacement { from: r.u16()?, to: r.u16()? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        placement::split(context, *self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Begins to move placement groups to other nodes, or moves them elsewhere half-way (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovePlacement {
    /// The moves, at most [`CommandBody::PLACEMENTS_MAX`].
    pub moves: Vec<PlannedMove>,
}

impl Payload for MovePlacement {
    const NUMBER: u8 = 44;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.list(&self.moves, |w, planned| {
            write_fence(w, planned.group, planned.epoch);
            write_nodes(w, &planned.target);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let moves = r.list(|r| {
            let Fence { group, epoch } = read_fence(r)?;
            Ok(PlannedMove { group, epoch, target: read_nodes(r)? })
        })?;
        Ok(MovePlacement { moves })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        placement::start_moves(context, &self.moves)
    }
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

impl Payload for PlacementProgress {
    const NUMBER: u8 = 45;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.node.0);
        for fences in [&self.fenced, &self.copied] {
            w.list(fences, |w, fence| write_fence(w, fence.group, fence.epoch));
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PlacementProgress {
            node: NodeId(r.u64()?),
            fenced: r.list(read_fence)?,
            copied: r.list(read_fence)?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        placement::progress(context, self)
    }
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

impl Payload for RaiseLevel {
    const NUMBER: u8 = 46;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.level_number(self.level);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(RaiseLevel { level: r.level_number()? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        cluster::raise_level(context, self.level)
    }
}
