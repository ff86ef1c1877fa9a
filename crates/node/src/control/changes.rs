//! Which changes of the cluster's nodes are allowed, and why not. Pure.
//!
//! The index refuses what would break a rule; what is refused here would be legal and regretted.

mod fit;

pub(super) use fit::Intent;

use super::address::Answer;
use esker_cluster::ClusterView;
use esker_cluster::topology::NodeRecord;
use esker_rpc::ControlError;
use esker_rpc::transport::NodeAddress;
use esker_types::{NodeId, NodeRole, NodeState};
use std::collections::BTreeSet;
use std::time::Duration;

/// A node that answered so lately is not lost: it may be restarting.
pub(super) const ALIVE: Duration = Duration::from_secs(10);

/// Whether a node is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// It answers.
    There,
    /// It has not answered for so long.
    Silent(Duration),
    /// It was never asked.
    Unknown,
}

/// What is to be done about a change that may be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Make it.
    Propose(NodeState),
    /// It is so already.
    Done,
}

fn refused(why: impl Into<String>) -> ControlError {
    ControlError::Refused(why.into())
}

fn registered(view: &ClusterView, node: NodeId) -> Result<&NodeRecord, ControlError> {
    view.node(node).ok_or(ControlError::NoSuchNode(node))
}

/// The other nodes that take part for good and have a role.
fn others(view: &ClusterView, node: NodeId, role: NodeRole) -> usize {
    let active = view.nodes().iter().filter(|(other, record)| {
        *other != node && record.state == NodeState::Active && record.info.roles.has(role)
    });
    active.count()
}

/// Whether a node is a `--disk`, which has the metadata role only while the index needs it.
fn is_data_disk(record: &NodeRecord) -> bool {
    NodeAddress::parse(&record.info.address).disk().is_some() && record.info.roles.has(NodeRole::Storage)
}

/// Whether another working disk of the node's server would take over its metadata role.
fn has_heir(view: &ClusterView, node: NodeId, record: &NodeRecord, absent: &BTreeSet<NodeId>) -> bool {
    let own = NodeAddress::parse(&record.info.address);
    own.disk().is_some()
        && view.nodes().iter().any(|(id, other)| {
            let works = *id != node && other.state == NodeState::Active && !absent.contains(id);
            works && is_data_disk(other) && NodeAddress::parse(&other.info.address).process() == own.process()
        })
}

/// The placement groups that name a node.
pub(super) fn groups_with(view: &ClusterView, node: NodeId) -> usize {
    view.groups_with(node).count()
}

/// Whether a node answers, and lacks nothing that it should have.
pub(super) type HasAll<'a> = dyn Fn(NodeId) -> bool + 'a;

/// In how many placement groups blobs may be without a replica if a node is lost: those that name it and of whose other
/// replicas too few have all of theirs for every write quorum to have had one of them.
pub(super) fn only_with(view: &ClusterView, node: NodeId, has_all: &HasAll<'_>) -> usize {
    let groups = view.groups_with(node).filter(|state| {
        let counts = |other: &&NodeId| **other != node && view.present(**other).is_some() && has_all(**other);
        let others = state.replicas.iter().filter(counts).count();
        state.replicas.contains(&node) && others < state.fences_needed(|_| false)
    });
    groups.count()
}

/// The nodes that count as lost once a node has registered with an address: those that are there, if it is new.
pub(crate) fn displaced(view: &ClusterView, node: NodeId, address: &str) -> Vec<NodeId> {
    if address.is_empty() || view.node(node).is_some() {
        return Vec::new();
    }
    let there = |record: &NodeRecord| record.takes_part() && record.info.address == address;
    view.nodes().iter().filter(|(_, record)| there(record)).map(|(node, _)| *node).collect()
}

/// Whether a node may register with an address. A new one takes the place of the node that was there, for good: mostly that
/// one's directory was deleted. But its disk may only not be mounted, or the address be a mistake.
///
/// # Errors
/// `Unavailable`, so that the node tries again: the others may get what they lack, or an operator give it up.
pub(super) fn join(
    view: &ClusterView,
    node: NodeId,
    address: &str,
    answer: Answer,
    has_all: &HasAll<'_>,
) -> Result<(), ControlError> {
    for old in displaced(view, node, address) {
        if answer == Answer::Silence {
            return Err(ControlError::Unavailable(format!(
                "node {old} was at {address}, and this one, which is to take its place, does not answer there"
            )));
        }
        let groups = only_with(view, old, has_all);
        if groups > 0 {
            return Err(ControlError::Unavailable(format!(
                "node {old} was at {address}, and {groups} placement groups may have data that no other node has now. If its \
                 data directory still exists, start the node with that: is a disk not mounted? Otherwise this node joins \
                 once the others answer and have everything, or if you give the data up: esker admin node replace {old} \
                 --accept-data-loss"
            )));
        }
    }
    Ok(())
}

/// Whether a node may be drained. The nodes of `absent` disks can take no data.
pub(super) fn drain(
    view: &ClusterView,
    node: NodeId,
    absent: &BTreeSet<NodeId>,
) -> Result<Verdict, ControlError> {
    let record = registered(view, node)?;
    match record.state {
        NodeState::Draining => return Ok(Verdict::Done),
        NodeState::Lost => {
            return Err(refused(format!("node {node} is lost: there is nothing left to move")));
        }
        NodeState::Removed => return Err(refused(format!("node {node} was removed already"))),
        NodeState::Active => {}
    }
    if record.info.roles.has(NodeRole::Metadata)
        && others(view, node, NodeRole::Metadata) == 0
        && !has_heir(view, node, record, absent)
    {
        return Err(refused(format!("node {node} is the last metadata node: add another one first")));
    }
    if record.info.roles.has(NodeRole::Storage) {
        let is_active =
            |other: NodeId| view.node(other).is_some_and(|record| record.state == NodeState::Active);
        let can_take = |other: &NodeId| *other != node && is_active(*other) && !absent.contains(other);
        let left = view.storage_nodes().into_iter().filter(can_take).count();
        let sizes = view.groups_with(node).map(|state| state.target.len().max(state.replicas.len()));
        let needed = sizes.max().unwrap_or(0);
        if left < needed {
            let remedy = match absent.iter().any(|other| *other != node) {
                true => {
                    "Bring back or replace the failed and missing disks first (esker admin disk list), or add a disk"
                }
                false => "Add a storage node first",
            };
            return Err(refused(format!(
                "node {node} has data with {needed} replicas, and only {left} other storage nodes are active: the data \
                 would have nowhere to go. {remedy}"
            )));
        }
    }
    Ok(Verdict::Propose(NodeState::Draining))
}

/// Whether a node's drain may be taken back.
pub(super) fn undrain(view: &ClusterView, node: NodeId) -> Result<Verdict, ControlError> {
    match registered(view, node)?.state {
        NodeState::Active => Ok(Verdict::Done),
        NodeState::Draining => Ok(Verdict::Propose(NodeState::Active)),
        NodeState::Lost => Err(refused(format!(
            "node {node} is lost: others have taken its place. Start it with an empty data directory, and it joins anew"
        ))),
        NodeState::Removed => Err(refused(format!(
            "node {node} was removed: start it with an empty data directory, and it joins anew"
        ))),
    }
}

/// Whether a node may be removed. `voters` are those of group 0, as far as they are known.
pub(super) fn remove(
    view: &ClusterView,
    node: NodeId,
    voters: &BTreeSet<NodeId>,
) -> Result<Verdict, ControlError> {
    let record = registered(view, node)?;
    match record.state {
        NodeState::Removed => return Ok(Verdict::Done),
        NodeState::Active => {
            return Err(refused(format!(
                "node {node} is active: drain it first (esker admin node drain {node}), or if it is gone for good, \
                 replace it (esker admin node replace {node})"
            )));
        }
        NodeState::Draining | NodeState::Lost => {}
    }
    let groups = groups_with(view, node);
    if groups > 0 {
        return Err(refused(format!(
            "node {node} still holds {groups} placement groups: try again when they have moved"
        )));
    }
    if voters.contains(&node) {
        return Err(refused(format!("node {node} still votes: try again when another node has its vote")));
    }
    if let Some((group, _)) =
        view.raft_groups().further.iter().find(|(_, entry)| entry.holders.contains(&node))
    {
        let group = group.0;
        return Err(refused(format!(
            "node {node} is still a member of group {group}: try again when that has moved"
        )));
    }
    Ok(Verdict::Propose(NodeState::Removed))
}

/// Whether a node may be declared lost, apart from the data that it may take with it.
pub(super) fn replace(
    view: &ClusterView,
    old: NodeId,
    new: Option<NodeId>,
    presence: Presence,
) -> Result<Verdict, ControlError> {
    let record = registered(view, old)?;
    if let Some(new) = new {
        let by = registered(view, new)?;
        let is_optional =
            |role| role == NodeRole::Gateway || role == NodeRole::Metadata && is_data_disk(record);
        let lacks = record.info.roles.iter().any(|role| !is_optional(role) && !by.info.roles.has(role));
        if new == old || by.state != NodeState::Active || lacks {
            return Err(refused(format!(
                "node {new} can't take the place of {old}: it must be another node, active, and with the same roles"
            )));
        }
    }
    match record.state {
        NodeState::Lost | NodeState::Removed => return Ok(Verdict::Done),
        NodeState::Active | NodeState::Draining => {}
    }
    match presence {
        Presence::There => {
            return Err(refused(format!(
                "node {old} answers: to take it out of service without loss, drain it (esker admin node drain {old}). If \
                 it is to be replaced all the same, stop it first"
            )));
        }
        Presence::Silent(silent) if silent < ALIVE => {
            let again = (ALIVE - silent).as_secs() + 1;
            return Err(refused(format!(
                "node {old} does not answer, but did {} s ago, and may be restarting. If it is gone for good, try again in \
                 {again} s",
                silent.as_secs()
            )));
        }
        Presence::Silent(_) | Presence::Unknown => {}
    }
    if record.info.roles.has(NodeRole::Metadata) && others(view, old, NodeRole::Metadata) == 0 {
        return Err(refused(format!("node {old} is the last metadata node: nothing can take its place")));
    }
    Ok(Verdict::Propose(NodeState::Lost))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::testing::view;
    use NodeState::{Active, Draining, Lost, Removed};

    #[track_caller]
    fn why(verdict: Result<Verdict, ControlError>) -> String {
        verdict.expect_err("refused").to_string()
    }

    /// Whether the node is to try again, with this in the reason.
    fn waits(joined: Result<(), ControlError>, text: &str) -> bool {
        matches!(joined, Err(ControlError::Unavailable(why)) if why.contains(text))
    }

    #[test]
    fn a_new_node_takes_the_place_only_of_one_whose_data_others_have() {
        // All are at the same address.
        let three = view(&[(1, Active), (2, Active), (3, Active)], &[1, 2, 3]);
        let join = |view: &ClusterView, node, address, answer, without: u64| {
            super::join(view, NodeId(node), address, answer, &|other| other.0 != without)
        };
        assert_eq!(join(&three, 9, "a:1", Answer::Itself, 0), Ok(()));
        assert!(waits(join(&three, 9, "a:1", Answer::Itself, 2), "not mounted"), "2 is down or lacks data");
        assert!(waits(join(&three, 9, "a:1", Answer::Silence, 0), "does not answer there"));
        assert_eq!(join(&three, 1, "a:1", Answer::Silence, 2), Ok(()), "it is the node itself");
        assert_eq!(join(&three, 9, "b:1", Answer::Silence, 2), Ok(()), "nobody was there");
        let one_left = view(&[(1, Active), (2, Lost), (3, Lost)], &[1, 2, 3]);
        assert!(waits(join(&one_left, 9, "a:1", Answer::Itself, 0), "not mounted"));
        let alone = view(&[(1, Active)], &[1]);
        assert!(waits(join(&alone, 9, "a:1", Answer::Itself, 0), "not mounted"));
        let without_data = view(&[(1, Active), (2, Lost), (3, Lost)], &[2, 3]);
        assert_eq!(join(&without_data, 9, "a:1", Answer::Itself, 0), Ok(()));
    }

    #[test]
    fn a_node_is_drained_only_where_its_data_can_go() {
        let four = [(1, Active), (2, Active), (3, Active), (4, Active)];
        let beside_a_failed_disk = drain(&view(&four, &[1, 2, 3]), NodeId(1), &BTreeSet::from([NodeId(4)]));
        assert!(why(beside_a_failed_disk).contains("nowhere to go. Bring back or replace"));
        let drain = |view: &ClusterView, node| drain(view, node, &BTreeSet::new());
        assert_eq!(drain(&view(&four, &[1, 2, 3]), NodeId(1)), Ok(Verdict::Propose(Draining)));
        assert!(why(drain(&view(&four[..3], &[1, 2, 3]), NodeId(1))).contains("nowhere to go"));
        // A node without data may go whatever the others hold.
        assert_eq!(drain(&view(&four, &[1, 2, 3]), NodeId(4)), Ok(Verdict::Propose(Draining)));
        assert!(why(drain(&view(&[(1, Active)], &[1]), NodeId(1))).contains("last metadata node"));
        assert_eq!(drain(&view(&[(1, Draining)], &[1]), NodeId(1)), Ok(Verdict::Done));
        assert!(why(drain(&view(&[(1, Lost)], &[2]), NodeId(1))).contains("lost"));
        assert_eq!(drain(&view(&four, &[1]), NodeId(9)), Err(ControlError::NoSuchNode(NodeId(9))));
    }

    #[test]
    fn a_data_disk_needs_no_successor_that_has_the_metadata_role_already() {
        use esker_rpc::testing::sample;
        let pair = |first, second| {
            let (old, mut new) = (sample::node(1, Active, first, ""), sample::node(2, Active, second, ""));
            new.1.info.roles = esker_types::NodeRoles::new([NodeRole::Storage]).unwrap();
            ClusterView::new(sample::topology([old, new], []))
        };
        let (disks, none) = (pair("a:1/x", "a:1/y"), BTreeSet::new());
        assert_eq!(drain(&disks, NodeId(1), &none), Ok(Verdict::Propose(Draining)));
        assert!(why(drain(&disks, NodeId(1), &[NodeId(2)].into())).contains("last metadata node"));
        assert!(why(drain(&pair("a:1/x", "b:1/y"), NodeId(1), &none)).contains("last metadata node"));
        let needs_roles = |view: &ClusterView| {
            why(replace(view, NodeId(1), Some(NodeId(2)), Presence::There)).contains("same roles")
        };
        assert!(!needs_roles(&disks) && needs_roles(&pair("a:1", "b:1")));
    }

    #[test]
    fn a_drain_is_taken_back_while_the_node_takes_part() {
        let nodes = [(1, Active), (2, Draining), (3, Lost), (4, Removed)];
        let undrain = |node| undrain(&view(&nodes, &[1]), NodeId(node));
        assert_eq!((undrain(1), undrain(2)), (Ok(Verdict::Done), Ok(Verdict::Propose(Active))));
        assert!(why(undrain(3)).contains("is lost"));
        assert!(why(undrain(4)).contains("was removed"));
        assert_eq!(undrain(9), Err(ControlError::NoSuchNode(NodeId(9))));
    }

    #[test]
    fn a_node_is_removed_only_when_it_holds_nothing() {
        let none = BTreeSet::new();
        let nodes = [(1, Active), (2, Draining), (3, Lost), (4, Removed)];
        assert!(why(remove(&view(&nodes, &[1]), NodeId(1), &none)).contains("drain it first"));
        assert!(why(remove(&view(&nodes, &[1, 2]), NodeId(2), &none)).contains("still holds 1 placement"));
        let votes = BTreeSet::from([NodeId(2)]);
        assert!(why(remove(&view(&nodes, &[1]), NodeId(2), &votes)).contains("still votes"));
        assert_eq!(remove(&view(&nodes, &[1]), NodeId(2), &none), Ok(Verdict::Propose(Removed)));
        assert_eq!(remove(&view(&nodes, &[1]), NodeId(3), &none), Ok(Verdict::Propose(Removed)));
        assert_eq!(remove(&view(&nodes, &[1]), NodeId(4), &none), Ok(Verdict::Done));
    }

    #[test]
    fn a_node_is_declared_lost_only_if_it_is_silent() {
        let nodes = [(1, Active), (2, Active), (3, Lost)];
        let silent = Presence::Silent(Duration::from_secs(60));
        let both = view(&nodes, &[1, 2]);
        assert_eq!(replace(&both, NodeId(1), None, silent), Ok(Verdict::Propose(Lost)));
        assert_eq!(replace(&both, NodeId(1), Some(NodeId(2)), Presence::Unknown), Ok(Verdict::Propose(Lost)));
        assert!(
            why(replace(&both, NodeId(1), None, Presence::There)).contains("node 0000000000000001 answers")
        );
        let crashed = why(replace(&both, NodeId(1), None, Presence::Silent(Duration::from_secs(4))));
        assert!(crashed.contains("did 4 s ago") && crashed.contains("try again in 7 s"), "{crashed}");
        assert!(why(replace(&both, NodeId(1), Some(NodeId(3)), silent)).contains("can't take the place"));
        assert!(why(replace(&both, NodeId(1), Some(NodeId(1)), silent)).contains("can't take the place"));
        assert_eq!(replace(&both, NodeId(3), None, silent), Ok(Verdict::Done));
        assert_eq!(
            replace(&both, NodeId(1), Some(NodeId(9)), silent),
            Err(ControlError::NoSuchNode(NodeId(9)))
        );
    }
}
