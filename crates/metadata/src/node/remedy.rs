//! What to do with a node that has lost its log or its rows. It depends on who else has replicas.
//!
//! A voter must never be given a backup. What it acknowledged counts, and it would no longer know of it:
//!
//! 1. Nodes 1 and 2 have a write on disk, so it is acknowledged. Node 3 has yet to get it.
//! 2. Node 2 is given yesterday's backup, and starts.
//! 3. Node 1 fails. Node 3 stands for election. Node 2 votes for it, since its own log is older still.
//! 4. Node 3 leads, and the write is gone.
//!
//! An empty directory is safe, since it makes a new node, which acknowledged nothing and votes when it has caught up.

use std::fmt;

use esker_index::command::ChangeGroup;
use esker_kv::Engine;
use esker_types::{GroupId, NodeId};

use crate::rows::read_pointer;
use crate::types::{Membership, Vote};

/// What to do with a node that has lost its log or its rows. Shown, it is advice to an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Others vote, too: they have everything that was acknowledged.
    JoinAnew,
    /// The node has the only replica.
    RestoreBackup,
    /// Nothing that is left says whether others vote.
    Unknown,
}

const JOIN_ANEW: &str = "start this node with an empty data directory: it joins as a new one, gets everything from the \
                         others and takes the old one's place. Do not restore a backup: a node that has forgotten what \
                         it acknowledged can make the others lose it";
const RESTORE_BACKUP: &str = "run `esker recover` with the node's settings, which saves all that can still be read and \
                              lists what is lost, or restore the whole data directory from one backup";

impl Remedy {
    /// The remedy by who votes.
    pub(crate) fn of(node: NodeId, membership: &Membership) -> Remedy {
        let voters: Vec<u64> = membership.voter_ids().collect();
        match voters.as_slice() {
            [] => Remedy::Unknown,
            [only] if *only == node.0 => Remedy::RestoreBackup,
            _ => Remedy::JoinAnew,
        }
    }

    /// The same for a node that may not know who votes any more: if it voted for another one, that one does.
    pub(crate) fn or_by_vote(self, node: NodeId, vote: Option<Vote>) -> Remedy {
        match vote {
            Some(vote) if self == Remedy::Unknown && vote.leader_id.node_id != node.0 => Remedy::JoinAnew,
            _ => self,
        }
    }

    /// The remedy by the rows, for a node whose log can't be used. One group that has no other voter decides for all.
    pub fn by_rows(engine: &dyn Engine, node: NodeId) -> Remedy {
        let of = |group| {
            read_pointer(engine, group)
                .map_or(Remedy::Unknown, |it| Remedy::of(node, it.membership.membership()))
        };
        let has_only_replica =
            (1..=ChangeGroup::ID_MAX).any(|group| of(GroupId(group)) == Remedy::RestoreBackup);
        if has_only_replica { Remedy::RestoreBackup } else { of(GroupId::DIRECTORY) }
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Remedy::JoinAnew => write!(f, "Other nodes have replicas: {JOIN_ANEW}"),
            Remedy::RestoreBackup => write!(f, "No other node has a replica: {RESTORE_BACKUP}"),
            Remedy::Unknown => write!(
                f,
                "If other metadata nodes have replicas, {JOIN_ANEW}. If this node had the only one, {RESTORE_BACKUP}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::{BTreeMap, BTreeSet};

    use crate::rows::Pointer;
    use crate::types::{LeaderId, Peer};
    use openraft::vote::RaftLeaderId as _;

    #[test]
    fn a_backup_is_advised_only_where_nobody_else_votes() {
        let remedy = |configs: &[&[u64]]| {
            let configs: Vec<BTreeSet<u64>> =
                configs.iter().map(|ids| ids.iter().copied().collect()).collect();
            let nodes: BTreeMap<u64, Peer> =
                configs.iter().flatten().map(|node| (*node, Peer::default())).collect();
            Remedy::of(NodeId(1), &Membership::new(configs, nodes).unwrap())
        };
        assert_eq!(remedy(&[&[1]]), Remedy::RestoreBackup);
        for others in [&[&[1, 2, 3][..]][..], &[&[1], &[1, 2]], &[&[2, 3]]] {
            assert_eq!(remedy(others), Remedy::JoinAnew, "{others:?}");
            assert!(!remedy(others).to_string().contains(RESTORE_BACKUP));
        }
        let unknown = Remedy::of(NodeId(1), Pointer::default().membership.membership());
        assert_eq!(unknown, Remedy::Unknown);
        let by_vote = |node| {
            let leader_id = LeaderId::new(3, node);
            unknown.or_by_vote(NodeId(1), Some(Vote { leader_id, committed: true }))
        };
        assert_eq!((by_vote(1), by_vote(2)), (Remedy::Unknown, Remedy::JoinAnew));
    }
}
