//! Commands about the further Raft groups, which group 0 lists (scale 1, 2, 25).

use super::family::{Payload, Scope};
use crate::apply::cluster::groups;
use crate::apply::{Applied, Context};
use crate::codec::{Malformed, Reader, Writer};
use crate::query::Wire;
use crate::records::{GroupCount, Record as _, read_nodes, write_nodes};
use esker_types::{BucketName, FormatLevel, GroupId, NodeId};

/// Says how many groups should take new buckets. A lower number removes none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetGroupCount {
    /// How many.
    pub count: GroupCount,
}

impl Payload for SetGroupCount {
    const NUMBER: u8 = 51;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        self.count.write(w);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SetGroupCount { count: GroupCount::read(r)? })
    }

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

impl Payload for ChangeGroup {
    const NUMBER: u8 = 52;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u16(self.group.0).u64(self.epoch);
        match &self.change {
            GroupChange::Plan(wanted) => write_nodes(w.u8(0), wanted),
            GroupChange::Report { voters, learners } => {
                write_nodes(w.u8(1), voters);
                write_nodes(w, learners);
            }
            GroupChange::Abandon => _ = w.u8(2),
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let (group, epoch) = (GroupId(r.u16()?), r.u64()?);
        let change = match r.u8()? {
            0 => GroupChange::Plan(read_nodes(r)?),
            1 => GroupChange::Report { voters: read_nodes(r)?, learners: read_nodes(r)? },
            2 => GroupChange::Abandon,
            _ => return Err(r.malformed()),
        };
        Ok(ChangeGroup { group, epoch, change })
    }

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

impl Payload for AssignBucket {
    const NUMBER: u8 = 53;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.name.write_to(w);
        match self.to {
            GroupChoice::Any => w.u8(0),
            GroupChoice::Own => w.u8(1),
            GroupChoice::Group(group) => w.u8(2).u16(group.0),
        };
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let name = BucketName::read_from(r)?;
        let to = match r.u8()? {
            0 => GroupChoice::Any,
            1 => GroupChoice::Own,
            2 => GroupChoice::Group(GroupId(r.u16()?)),
            _ => return Err(r.malformed()),
        };
        Ok(AssignBucket { name, to })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        groups::assign(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
