//! Commands about the further Raft groups, which group 0 lists (scale 1, 2, 25).

use super::family::command;
use crate::apply::cluster::groups;
use crate::codec::wire;
use crate::records::{Bare, GroupCount};
use esker_types::{BucketName, GroupId, NodeId};

/// Says how many groups should take new buckets. A lower number removes none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetGroupCount {
    /// How many.
    pub count: GroupCount,
}
command! {
    SetGroupCount { count as Bare } = 51, level: Five, scope: DirectoryGroup, adds_data: false
        => |context, command| groups::set_count(context, command.count)
}

/// Changes the entry of a further group. `PreconditionFailed` if its epoch is another, or its phase forbids the change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeGroup {
    /// The group.
    pub group: GroupId,
    /// The epoch that the proposer saw; 0 for a group without an entry.
    pub epoch: u64,
    /// The change.
    pub change: GroupChange,
}
command! {
    ChangeGroup { group, epoch, change } = 52, level: Five, scope: DirectoryGroup, adds_data: false
        => groups::change
}

impl ChangeGroup {
    /// The highest id of a group.
    pub const ID_MAX: u16 = 2048;
}

/// What can happen to a further group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupChange {
    /// These nodes should vote, and the first should lead. Adds the group if its id is the next one. Refused between its
    /// founding and its opening.
    Plan(Vec<NodeId>),
    /// Its leader confirmed these members, after it had read the epoch.
    Report {
        /// Those that vote.
        voters: Vec<NodeId>,
        /// Those that don't.
        learners: Vec<NodeId>,
    },
    /// Gives up a group that is not open.
    Abandon,
}
wire! { enum GroupChange { 0 => Plan(wanted), 1 => Report { voters, learners }, 2 => Abandon } }

/// Chooses the group of a bucket. `BucketAlreadyExists` if the name is taken, unless the choice is cleared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignBucket {
    /// Its name.
    pub name: BucketName,
    /// Where it goes.
    pub to: GroupChoice,
}
command! {
    AssignBucket { name, to } = 53, level: Five, scope: DirectoryGroup, adds_data: true => groups::assign
}

/// Where a bucket goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupChoice {
    /// Wherever new buckets go.
    Any,
    /// Into a new reserved group, unless it has one already. `QuotaExceeded` if no id is left.
    Own,
    /// Into this group. `PreconditionFailed` unless that is open.
    Group(GroupId),
}
wire! { enum GroupChoice { 0 => Any, 1 => Own, 2 => Group(group) } }
