//! Layouts in which one host or server has a majority, and the warnings that they deserve. Pure.

use super::Host;
use crate::control::problems::name_of;
use crate::control::status::{Node, Status};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_cluster::ClusterView;
use esker_rpc::index_disks::server_of;
use esker_types::{NodeId, NodeInfo, NodeRole, majority};
use std::collections::{BTreeMap, BTreeSet};

/// What one host has a majority of.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Majorities {
    voters: bool,
    placement_groups: usize,
}

/// The hosts that have a majority of the voters or of a placement group's replicas. None if the whole store is the disks of
/// one server: nobody expects that to survive its host.
pub(crate) fn host_majorities<'a>(
    view: &'a ClusterView,
    voters: &[NodeId],
) -> BTreeMap<Host<'a>, Majorities> {
    let keeps_data =
        |info: &&NodeInfo| info.roles.has(NodeRole::Metadata) || info.roles.has(NodeRole::Storage);
    let nodes = view.nodes().iter().filter(|(_, record)| record.takes_part()).map(|(_, record)| &record.info);
    let servers: BTreeSet<Option<&str>> =
        nodes.filter(keeps_data).map(|info| server_of(&info.address)).collect();
    if servers.len() == 1 && !servers.contains(&None) {
        return BTreeMap::new();
    }
    majorities(view, voters, |info| Some((info.zone.as_str(), info.host.as_str())))
}

/// The places that have a majority of the voters or of a placement group's replicas. A set of one node does not count: nobody
/// expects it to survive its place.
fn majorities<'a, P: Copy + Ord>(
    view: &'a ClusterView,
    voters: &[NodeId],
    place_of: impl Fn(&'a NodeInfo) -> Option<P>,
) -> BTreeMap<P, Majorities> {
    let majority_place = |nodes: &[NodeId]| -> Option<P> {
        let places: Vec<P> = nodes.iter().filter_map(|node| place_of(&view.present(*node)?.info)).collect();
        let has_majority =
            |place: &P| places.iter().filter(|other| *other == place).count() >= majority(nodes.len());
        places.iter().copied().find(has_majority).filter(|_| nodes.len() > 1)
    };
    let mut found = BTreeMap::<P, Majorities>::new();
    if let Some(place) = majority_place(voters) {
        found.entry(place).or_default().voters = true;
    }
    for place in view.placements().iter().filter_map(|placement| majority_place(&placement.replicas)) {
        found.entry(place).or_default().placement_groups += 1;
    }
    found
}

/// Layouts that work, but survive less than they seem to.
pub(in crate::control) fn warnings(view: &ClusterView, voters: &[NodeId], nodes: &[Node]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for ((zone, host), majorities) in host_majorities(view, voters) {
        let Majorities { voters, placement_groups: groups } = majorities;
        let replicas = format!("the replicas in {groups} of {} placement groups", view.placements().len());
        let parts = [voters.then_some("the voters"), (groups > 0).then_some(replicas.as_str())];
        let parts = parts.into_iter().flatten().collect::<Vec<_>>().join(" and of ");
        let zone = if zone.is_empty() { String::new() } else { format!(" in zone {zone}") };
        let has_disks = nodes.iter().any(|node| node.host == host && server_of(&node.address).is_some());
        let remedy = match has_disks {
            true => "surviving that takes three machines, each with its own --host",
            false => "move nodes to other machines, or correct their --host",
        };
        warnings.push(kinds::HOST_HAS_MAJORITY.finding(format!(
            "host {host}{zone} has a majority of {parts}, so the service stops if it fails: {remedy}"
        )));
    }
    let unreplicated = view.placements().iter().filter(|placement| placement.replicas.len() == 1);
    let unreplicated: BTreeSet<String> =
        unreplicated.map(|placement| placement.replicas[0].to_string()).collect();
    for node in nodes.iter().filter(|node| unreplicated.contains(&node.id)) {
        let dirs = node.disk.as_ref().map_or(0, |disk| disk.data_dirs.len());
        if dirs > 1 {
            warnings.push(kinds::SINGLE_COPY.finding(format!(
                "{} has {dirs} data directories but keeps only one copy, so losing any of these disks loses data: use RAID, \
                 replicas on other nodes, or `esker split-disks`",
                name_of(&node.id, &node.address)
            )));
        }
    }
    warnings
}

/// The disks of a server restart together.
pub(super) fn servers_with_majority(view: &ClusterView, status: &Status) -> Vec<String> {
    let votes = |node: &NodeId| status.groups.iter().any(|group| group.voters.contains(&node.to_string()));
    let voters: Vec<NodeId> = view.nodes().iter().map(|(node, _)| *node).filter(votes).collect();
    majorities(view, &voters, |info| server_of(&info.address)).into_keys().map(str::to_owned).collect()
}
