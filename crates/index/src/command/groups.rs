//! Commands about the further Raft groups, which group 0 lists (scale 1, 2, 25).

use super::family::{Payload, Scope};
use crate::apply::cluster::groups;
use crate::apply::{Applied, Context};
use crate::codec::wire;
use crate::records::{Bare, GroupCount};
use esker_types::{BucketName, FormatLevel, GroupId, NodeId};

/// Says how many groups should take new buckets. A lower number removes none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetGroupCount {
    /// How many.
    pub count: GroupCount,
}
wire! { SetGroupCount { count as Bare } }

impl Payload for SetGroupCount {
    const NUMBER: u8 = 51;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        groups::set_count(context, self.count)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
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
wire! { ChangeGroup { group, epoch, change } }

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

impl Payload for ChangeGroup {
    const NUMBER: u8 = 52;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        groups::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Chooses the group of a bucket. `BucketAlreadyExists` if the name is taken, unless the choice is cleared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignBucket {
    /// Its name.
    pub name: BucketName,
    /// Where it goes.
    pub to: GroupChoice,
}
wire! { AssignBucket { name, to } }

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

impl Payload for AssignBucket {
    const NUMBER: u8 = 53;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        groups::assign(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
