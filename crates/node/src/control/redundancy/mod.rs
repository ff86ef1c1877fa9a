//! What can still fail in a cluster. Pure.

mod faults;
mod layout;
mod space;

pub(crate) use layout::host_majorities;
pub(super) use layout::warnings;
pub(super) use space::replicated_bytes;

use super::erasure::stripe_margin;
use super::status::{Disk, Group, Margin, Node, Redundancy, Status};
use super::tolerance::{self, Dependency, Member, NodeSet, Replica};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_cluster::ClusterView;
use esker_durability::stripe::Limits;
use esker_types::{Code, NodeId, NodeRole, NodeState};
use std::collections::{BTreeMap, BTreeSet};

/// A voter that is further behind is catching up. Every follower of a busy leader lacks a few entries.
pub(super) const LAG_ENTRIES_MAX: u64 = 1_000;

/// A zone and a host's name. As in placement, hosts of the same name in two zones are two hosts.
type Host<'a> = (&'a str, &'a str);

/// `late` are the storage nodes that have missed writes, and `corrupt` is a node whose index is corrupt. None until
/// placement, voters, storage nodes and stripes are known.
pub(super) fn redundancy(
    view: &ClusterView,
    status: &Status,
    late: &BTreeSet<NodeId>,
    corrupt: Option<NodeId>,
) -> Option<Redundancy> {
    let by_name: BTreeMap<&str, &Node> = status.nodes.iter().map(|node| (node.id.as_str(), node)).collect();
    let node = |id: NodeId| by_name.get(id.to_string().as_str()).copied();
    let was_pinged = |id: &NodeId| node(*id).is_some_and(|node| node.reachable.is_some());
    if !view.storage_nodes().iter().all(was_pinged)
        || status.groups.iter().any(|group| group.voters.is_empty())
    {
        return None;
    }
    // A group that does not answer can't say who missed its writes, so anybody may have.
    let all_late = status.groups.iter().any(|group| group.repairs.is_none());
    let storing = |id: NodeId| node(id).map(|node| storage_member(id, node, all_late || late.contains(&id)));
    let members = |ids: &[NodeId]| ids.iter().map(|id| storing(*id)).collect::<Option<Vec<_>>>();

    let (mut sets, mut copies, mut metadata_copies) = (Vec::new(), Vec::new(), Vec::new());
    for placement in view.placements() {
        let replicas = members(&placement.replicas)?;
        copies.push(tolerance::copies(&replicas));
        sets.push(NodeSet::Replicas(replicas));
        if !placement.target.is_empty() {
            sets.push(NodeSet::Target(members(&placement.target)?));
        }
    }
    // Reads need a quorum only of these.
    let mut read_sets = Vec::new();
    let ids: BTreeMap<String, NodeId> = view.nodes().iter().map(|(id, _)| (id.to_string(), *id)).collect();
    let has_room = |id: NodeId| node(id).and_then(|node| node.index_space).is_none_or(|space| !space.full);
    for group in &status.groups {
        let voters = group
            .voters
            .iter()
            .map(|name| ids.get(name).and_then(|id| Some(voter(*id, node(*id)?, group, corrupt))));
        let voters = voters.collect::<Option<Vec<_>>>()?;
        metadata_copies.push(tolerance::copies(&voters));
        let writers =
            voters.iter().map(|voter| Member { serves: voter.serves && has_room(voter.node), ..*voter });
        sets.push(NodeSet::Replicas(writers.collect()));
        read_sets.push(NodeSet::Replicas(voters));
    }
    let gateways = view.nodes().iter().filter(|(_, record)| record.info.roles.has(NodeRole::Gateway));
    let gateways: Vec<_> = gateways.filter_map(|(id, _)| Some(gateway(*id, node(*id)?))).collect();
    if !gateways.is_empty() {
        sets.push(NodeSet::Gateways(gateways.clone()));
        read_sets.push(NodeSet::Gateways(gateways));
    }
    let is_missing = |id: NodeId| storing(id).is_none_or(|member| member.replica == Replica::Missing);
    let has_loss = status.data.unreadable.is_some_and(|count| count > 0);
    let (stripes, shards) = stripe_margins(view, status, |id| Some((host(node(id)?), is_missing(id))))?;
    copies.extend(stripes.iter().map(|margin| margin.map_or(0, |margin| margin.disks + 1)));
    let data = tolerance::smallest(stripes.into_iter().chain([tolerance::without_data_loss(&sets)]));
    let data = data.filter(|_| !has_loss);
    // Uploads fall back to replicas, so stripes limit the service only by becoming unreadable.
    let serving = |sets| tolerance::smallest([tolerance::without_outage(sets), data].into_iter());
    let found = Redundancy {
        copies: if has_loss { 0 } else { copies.into_iter().min()? },
        metadata_copies: metadata_copies.into_iter().min()?,
        without_outage: serving(&sets[..]),
        without_read_outage: serving(&read_sets[..]),
        without_data_loss: data,
        usable_bytes: space::usable_bytes(view, status),
        incomplete_groups: view.under_replicated(is_missing) as u64,
        servers_with_majority: layout::servers_with_majority(view, status),
        ..Redundancy::default()
    };
    Some(faults::by_device(found, &faults::faults(view, status), [&sets, &read_sets], shards))
}

/// For each code in use, its margin, which is at most the last walk's if that found weak stripes, and the nodes that it rests on.
/// `holder` gives a node's host, and whether its data is missing. None if there may be stripes of an unknown code.
fn stripe_margins<'a>(
    view: &ClusterView,
    status: &Status,
    holder: impl Fn(NodeId) -> Option<(Host<'a>, bool)>,
) -> Option<(Vec<Option<Margin>>, Vec<Dependency>)> {
    if !view.erasure().ever_on {
        return Some(Default::default());
    }
    let erasure = status.erasure.as_ref()?;
    let codes: Vec<Code> =
        erasure.codes.iter().filter_map(|usage| usage.code.parse().ok()).chain(view.code()).collect();
    let has_shards =
        |id: NodeId| erasure.nodes.iter().any(|node| node.shards > 0 && node.id == id.to_string());
    let holders: Vec<_> = view
        .nodes()
        .iter()
        // Only lost stripes name a removed node.
        .filter(|(_, record)| record.info.roles.has(NodeRole::Storage) && record.state != NodeState::Removed)
        .filter_map(|(id, _)| holder(*id).filter(|(_, is_missing)| !is_missing || has_shards(*id)))
        .collect();
    let walk = erasure.walk.as_ref().filter(|_| !erasure.codes.is_empty());
    let topology = view.stripe_topology(|_| false);
    let found = walk.filter(|walk| walk.damaged > 0).map(|walk| walk.margin);
    let mut nodes = view.storage_nodes();
    nodes.retain(|id| holder(*id).is_some_and(|(_, is_missing)| !is_missing));
    let margins = codes.into_iter().map(|code| {
        // Old stripes may exceed the limits that a new host or zone brings.
        let limits = match walk.is_some_and(|walk| walk.misplaced > 0 || walk.nodes_changed) {
            true => Limits { zone: code.width(), host: code.width() },
            false => topology.limits(code),
        };
        let margin =
            tolerance::smallest(found.into_iter().chain([stripe_margin(code.parity(), limits, &holders)]));
        let spare = margin.map_or(0, |margin| margin.disks);
        (margin, Dependency { nodes: nodes.clone(), spare, per_host_max: limits.host })
    });
    Some(margins.unzip())
}

/// The problem, if there may be stripes and the index has not said which.
pub(super) fn unknown_stripes(view: &ClusterView, status: &Status) -> Option<Finding> {
    (view.erasure().ever_on && status.erasure.is_none()).then(|| {
        let text = "the index did not answer, so it is not known whether stripes lack shards or how much may still fail";
        kinds::HEALTH_UNKNOWN.finding(text)
    })
}

fn host(node: &Node) -> Host<'_> {
    (&node.zone, &node.host)
}

fn current_disk(node: &Node) -> Option<&Disk> {
    node.disk.as_ref().filter(|_| node.reachable == Some(true))
}

fn storage_member(id: NodeId, node: &Node, is_late: bool) -> Member<Host<'_>> {
    let disk = current_disk(node);
    // A node stops calling itself lacking once it has looked everywhere, even if it found nothing.
    let has_lost_blobs = |disk: &Disk| disk.data_dirs.iter().any(|dir| dir.state == "out" && dir.blobs > 0);
    let replica = match disk.filter(|disk| !disk.lacking && !has_lost_blobs(disk)) {
        None => Replica::Missing,
        Some(_) if is_late => Replica::Late,
        Some(_) => Replica::Complete,
    };
    Member {
        node: id,
        host: host(node),
        serves: disk.is_some_and(|disk| !disk.full && !disk.retired),
        replica,
    }
}

fn voter<'a>(id: NodeId, node: &'a Node, group: &Group, corrupt: Option<NodeId>) -> Member<Host<'a>> {
    let follower = group.followers.iter().find(|follower| follower.node == node.id);
    let is_there = node.reachable == Some(true) && !follower.is_some_and(|follower| follower.lost_entries);
    let lags = follower.is_some_and(|follower| follower.lag_entries.is_none_or(|lag| lag > LAG_ENTRIES_MAX));
    let has_copy = is_there && corrupt != Some(id);
    let replica = match (has_copy, lags || !group.quorum) {
        (false, _) => Replica::Missing,
        (true, true) => Replica::Late,
        (true, false) => Replica::Complete,
    };
    Member { node: id, host: host(node), serves: is_there && group.quorum, replica }
}

/// Nobody pings a node that is only a gateway, so it counts as serving.
fn gateway(id: NodeId, node: &Node) -> Member<Host<'_>> {
    Member { node: id, host: host(node), serves: node.reachable != Some(false), replica: Replica::Missing }
}

#[cfg(test)]
mod tests;
