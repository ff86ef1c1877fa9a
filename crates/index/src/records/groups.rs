//! Rows of the further Raft groups: who keeps them, and which buckets they get.

use super::{Record, record};
use crate::codec::{Malformed, Reader, Writer, wire};
use esker_types::{GroupId, NodeId};
use std::fmt;
use std::num::NonZeroU16;
use std::str::FromStr;

/// How far a further group has come (scale 2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GroupPhase {
    /// Only its founder may have a replica.
    #[default]
    Founding,
    /// It is founded, and waits for its voters.
    Growing,
    /// It takes buckets, and exists for good.
    Open,
    /// It lost a node before it opened. Its id is not used again.
    Abandoned,
}
wire! { enum GroupPhase { 0 => Founding, 1 => Growing, 2 => Open, 3 => Abandoned } }

/// What group 0 knows of a further group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupEntry {
    /// How far it has come.
    pub phase: GroupPhase,
    /// Whether it gets only assigned buckets and their forks.
    pub is_reserved: bool,
    /// Grows with every change of `wanted`.
    pub epoch: u64,
    /// The nodes that should vote; empty until they are chosen. The first founds the group, and should lead it.
    pub wanted: Vec<NodeId>,
    /// The nodes that are or may become members, sorted. Any other node may delete its replica.
    pub holders: Vec<NodeId>,
    /// The voters that its leader last reported, sorted.
    pub voters: Vec<NodeId>,
}
record! { "group entry", GroupEntry { phase, is_reserved, epoch, wanted, holders, voters } }

impl GroupEntry {
    /// No group is founded on a node that has so many further ones. With group 0, their heartbeats need no merging (scale 1).
    pub const PER_NODE_MAX: usize = 15;

    /// Whether it takes buckets.
    pub fn is_open(&self) -> bool {
        self.phase == GroupPhase::Open
    }

    /// Whether exactly the wanted nodes vote.
    pub fn has_wanted_voters(&self) -> bool {
        self.voters.len() == self.wanted.len() && self.wanted.iter().all(|node| self.voters.contains(node))
    }

    /// The nodes to ask, the likeliest leader first.
    pub fn contacts(&self) -> Vec<NodeId> {
        let others = self.holders.iter().filter(|node| !self.wanted.contains(node));
        let mut contacts: Vec<NodeId> = self.wanted.iter().chain(others).copied().collect();
        contacts.sort_by_key(|node| !self.voters.contains(node));
        contacts
    }
}

/// How many groups should take new buckets (scale 1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupCount {
    /// So many. One is group 0; more are that many further groups.
    Fixed(NonZeroU16),
    /// It follows the number of metadata nodes.
    Auto,
}

impl Default for GroupCount {
    fn default() -> GroupCount {
        GroupCount::Fixed(NonZeroU16::MIN)
    }
}

impl fmt::Display for GroupCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GroupCount::Fixed(count) => count.fmt(f),
            GroupCount::Auto => f.write_str("auto"),
        }
    }
}

impl FromStr for GroupCount {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<GroupCount, Self::Err> {
        match text {
            "auto" => Ok(GroupCount::Auto),
            _ => {
                text.parse().map(GroupCount::Fixed).map_err(|_| "expected auto, or a number of groups from 1")
            }
        }
    }
}

impl Record for GroupCount {
    const NAME: &'static str = "group count";

    fn write(&self, w: &mut Writer) {
        w.u16(if let GroupCount::Fixed(count) = self { count.get() } else { 0 });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(NonZeroU16::new(r.u16()?).map_or(GroupCount::Auto, GroupCount::Fixed))
    }
}

/// The group in which a bucket is created, whenever it is (scale 25).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// The group.
    pub group: GroupId,
    /// Whether the group was founded for this name.
    pub is_own: bool,
}
record! { "assignment", Assignment { group, is_own } }
