//! What can still fail in a cluster, how much more it can store, and which layouts deserve a warning. Pure.

use super::disks::server_of;
use super::erasure::stripe_margin;
use super::problems::name_of;
use super::status::{Disk, Group, Margin, Node, Redundancy, Status};
use super::tolerance::{self, Member, NodeSet, Replica};
use esker_cluster::ClusterView;
use esker_durability::stripe::Limits;
use esker_types::{Code, NodeId, NodeInfo, NodeRole, NodeState, majority};
use std::collections::{BTreeMap, BTreeSet};

/// A voter that is further behind is catching up. Every follower of a busy leader lacks a few entries.
const LAG_ENTRIES_MAX: u64 = 1_000;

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
    let storing = |id: NodeId| node(id).map(|node| storage_member(node, all_late || late.contains(&id)));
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
    // Reads need a quorum only of the sets that follow.
    let blob_sets = sets.len();
    let corrupt = corrupt.map(|id| id.to_string());
    for group in &status.groups {
        let voters = group
            .voters
            .iter()
            .map(|id| by_name.get(id.as_str()).map(|node| voter(node, group, corrupt.as_deref())));
        let voters = voters.collect::<Option<Vec<_>>>()?;
        metadata_copies.push(tolerance::copies(&voters));
        sets.push(NodeSet::Replicas(voters));
    }
    let gateways = view.nodes().iter().filter(|(_, record)| record.info.roles.has(NodeRole::Gateway));
    let gateways: Vec<_> = gateways.filter_map(|(id, _)| node(*id).map(gateway)).collect();
    if !gateways.is_empty() {
        sets.push(NodeSet::Gateways(gateways));
    }
    let is_missing = |id: NodeId| storing(id).is_none_or(|member| member.replica == Replica::Missing);
    let has_loss = status.data.unreadable.is_some_and(|count| count > 0);
    let stripes = stripe_margins(view, status, |id| Some((host(node(id)?), is_missing(id))))?;
    copies.extend(stripes.iter().map(|margin| margin.map_or(0, |margin| margin.disks + 1)));
    let data = tolerance::smallest(stripes.into_iter().chain([tolerance::without_data_loss(&sets)]));
    let data = data.filter(|_| !has_loss);
    // Uploads fall back to replicas, so stripes limit the service only by becoming unreadable.
    let serving = |sets| tolerance::smallest([tolerance::without_outage(sets), data].into_iter());
    Some(Redundancy {
        copies: if has_loss { 0 } else { copies.into_iter().min()? },
        metadata_copies: metadata_copies.into_iter().min()?,
        without_outage: serving(&sets[..]),
        without_read_outage: serving(&sets[blob_sets..]),
        without_data_loss: data,
        usable_bytes: usable_bytes(view, |id| node(id).and_then(current_disk).map(room_bytes)),
        incomplete_groups: view.under_replicated(is_missing) as u64,
        servers_with_majority: servers_with_majority(view, status),
    })
}

/// A margin for each code in use, and the last walk's if it found weak stripes. `holder` gives a node's host, and whether its
/// data is missing. None if there may be stripes of an unknown code.
fn stripe_margins<'a>(
    view: &ClusterView,
    status: &Status,
    holder: impl Fn(NodeId) -> Option<(Host<'a>, bool)>,
) -> Option<Vec<Option<Margin>>> {
    if !view.erasure().ever_on {
        return Some(Vec::new());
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
    let margins = codes.into_iter().map(|code| {
        // Old stripes may exceed the limits that a new host or zone brings.
        let limits = match walk.is_some_and(|walk| walk.misplaced > 0 || walk.nodes_changed) {
            true => Limits { zone: code.width(), host: code.width() },
            false => topology.limits(code),
        };
        stripe_margin(code.parity(), limits, &holders)
    });
    let found = walk.filter(|walk| walk.damaged > 0).map(|walk| walk.margin);
    Some(margins.chain(found).collect())
}

/// The problem, if there may be stripes and the index has not said which.
pub(super) fn unknown_stripes(view: &ClusterView, status: &Status) -> Option<String> {
    (view.erasure().ever_on && status.erasure.is_none()).then(|| {
        "the index did not answer, so it is not known whether stripes lack shards or how much may still fail".to_owned()
    })
}

/// The disks of a server restart together.
fn servers_with_majority(view: &ClusterView, status: &Status) -> Vec<String> {
    let votes = |node: &NodeId| status.groups.iter().any(|group| group.voters.contains(&node.to_string()));
    let voters: Vec<NodeId> = view.nodes().iter().map(|(node, _)| *node).filter(votes).collect();
    majorities(view, &voters, |info| server_of(&info.address)).into_keys().map(str::to_owned).collect()
}

fn host(node: &Node) -> Host<'_> {
    (&node.zone, &node.host)
}

fn current_disk(node: &Node) -> Option<&Disk> {
    node.disk.as_ref().filter(|_| node.reachable == Some(true))
}

fn room_bytes(disk: &Disk) -> u64 {
    if disk.full || disk.retired { 0 } else { disk.free_bytes }
}

fn storage_member(node: &Node, is_late: bool) -> Member<Host<'_>> {
    let disk = current_disk(node);
    // A node stops calling itself lacking once it has looked everywhere, even if it found nothing.
    let has_lost_blobs = |disk: &Disk| disk.data_dirs.iter().any(|dir| dir.state == "out" && dir.blobs > 0);
    let replica = match disk.filter(|disk| !disk.lacking && !has_lost_blobs(disk)) {
        None => Replica::Missing,
        Some(_) if is_late => Replica::Late,
        Some(_) => Replica::Complete,
    };
    Member { host: host(node), serves: disk.is_some_and(|disk| !disk.full && !disk.retired), replica }
}

fn voter<'a>(node: &'a Node, group: &Group, corrupt: Option<&str>) -> Member<Host<'a>> {
    let follower = group.followers.iter().find(|follower| follower.node == node.id);
    let is_there = node.reachable == Some(true) && !follower.is_some_and(|follower| follower.lost_entries);
    let lags = follower.is_some_and(|follower| follower.lag_entries.is_none_or(|lag| lag > LAG_ENTRIES_MAX));
    let has_copy = is_there && corrupt != Some(node.id.as_str());
    let replica = match (has_copy, lags || !group.quorum) {
        (false, _) => Replica::Missing,
        (true, true) => Replica::Late,
        (true, false) => Replica::Complete,
    };
    Member { host: host(node), serves: is_there && group.quorum, replica }
}

/// Nobody pings a node that is only a gateway, so it counts as serving.
fn gateway(node: &Node) -> Member<Host<'_>> {
    Member { host: host(node), serves: node.reachable != Some(false), replica: Replica::Missing }
}

/// How much data can be added until the first node is full. Nodes whose room is unknown are left out.
fn usable_bytes(view: &ClusterView, room_bytes: impl Fn(NodeId) -> Option<u64>) -> u64 {
    match view.code().and_then(|code| view.stripe_topology(|_| false).shares(code).ok()) {
        Some(shares) => shares.capacity(room_bytes),
        None => replicated_bytes(view, room_bytes),
    }
}

/// Replicas spread evenly over the placement groups, so the node with the least room for each of its groups fills up first.
pub(super) fn replicated_bytes(view: &ClusterView, room_bytes: impl Fn(NodeId) -> Option<u64>) -> u64 {
    let limits = view.storage_nodes().into_iter().filter_map(|node| {
        let keeps = view.placements().iter().filter(|placement| {
            let nodes = if placement.moves() { &placement.target } else { &placement.replicas };
            nodes.contains(&node)
        });
        let per_group = room_bytes(node)?.checked_div(keeps.count() as u64)?;
        Some(per_group.saturating_mul(view.placements().len() as u64))
    });
    limits.min().unwrap_or(0)
}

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
pub(super) fn warnings(view: &ClusterView, voters: &[NodeId], nodes: &[Node]) -> Vec<String> {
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
        warnings.push(format!(
            "host {host}{zone} has a majority of {parts}, so the service stops if it fails: {remedy}"
        ));
    }
    let unreplicated = view.placements().iter().filter(|placement| placement.replicas.len() == 1);
    let unreplicated: BTreeSet<String> =
        unreplicated.map(|placement| placement.replicas[0].to_string()).collect();
    for node in nodes.iter().filter(|node| unreplicated.contains(&node.id)) {
        let dirs = node.disk.as_ref().map_or(0, |disk| disk.data_dirs.len());
        if dirs > 1 {
            warnings.push(format!(
                "{} has {dirs} data directories but keeps only one copy, so losing any of these disks loses data: use RAID, \
                 replicas on other nodes, or `esker split-disks`",
                name_of(&node.id, &node.address)
            ));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::{DataDir, Follower};
    use esker_client::api::cluster::erasure::{CodeUsage, Erasure, NodeShards, Walk};
    use esker_cluster::topology::{NodeRecord, PlacementState, Topology};
    use esker_index::records::ErasureRecord;
    use esker_types::ErasureSettings;
    use esker_types::{ClusterSettings, NodeInfo, NodeRoles, PlacementEpoch, PlacementGroup};

    fn ids(numbers: &[u64]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    /// Node `n` is on the `n`th host, counted from 0; `a/1` is a disk of a server on host `a`. All answer, and have 600 bytes free.
    fn cluster(hosts: &[&str], voters: &[u64], placements: &[&[u64]]) -> (ClusterView, Status) {
        let (topology, status) = parts(hosts, voters, placements);
        (ClusterView::new(topology), status)
    }

    /// Every node has shards of the code `stored`, and new data gets `mode`.
    fn coded(hosts: &[&str], voters: &[u64], mode: &str, stored: &str) -> (ClusterView, Status) {
        let (topology, mut status) = parts(hosts, voters, &[voters]);
        let shards = |node: &Node| NodeShards { id: node.id.clone(), shards: 1, ..NodeShards::default() };
        let codes = vec![CodeUsage { code: stored.to_owned(), ..CodeUsage::default() }];
        status.erasure =
            Some(Erasure { codes, nodes: status.nodes.iter().map(shards).collect(), ..Erasure::default() });
        let settings = ErasureSettings { mode: mode.parse().unwrap(), ..ErasureSettings::default() };
        (ClusterView::with_erasure(topology, ErasureRecord { settings, ever_on: true }), status)
    }

    fn parts(hosts: &[&str], voters: &[u64], placements: &[&[u64]]) -> (Topology, Status) {
        let machine = |host: &str| host[..1].to_owned();
        let address =
            |host: &str| if host.contains('/') { host.replace('/', ":9100/") } else { String::new() };
        let nodes = (0..).map(NodeId).zip(hosts);
        let records = nodes.clone().map(|(id, host)| {
            let (address, zone, host) = (address(host), String::new(), machine(host));
            let info = NodeInfo { address, roles: NodeRoles::ALL, zone, host, weight: 1 };
            (id, NodeRecord { info, state: NodeState::Active })
        });
        let placements = (0..).zip(placements).map(|(group, replicas)| PlacementState {
            group: PlacementGroup(group),
            epoch: PlacementEpoch(1),
            replicas: ids(replicas),
            target: Vec::new(),
            fenced: Vec::new(),
            copied: Vec::new(),
        });
        let topology = Topology {
            version: 1,
            settings: ClusterSettings::default(),
            nodes: records.collect(),
            placements: placements.collect(),
        };
        let nodes = nodes.map(|(id, host)| Node {
            id: id.to_string(),
            address: address(host),
            host: machine(host),
            reachable: Some(true),
            disk: Some(Disk { free_bytes: 600, ..Disk::default() }),
            ..Node::default()
        });
        let voters = ids(voters).iter().map(NodeId::to_string).collect();
        let groups = vec![Group { quorum: true, repairs: Some(0), voters, ..Group::default() }];
        (topology, Status { nodes: nodes.collect(), groups, ..Status::default() })
    }

    fn disk(status: &mut Status, node: usize) -> &mut Disk {
        status.nodes[node].disk.as_mut().expect("a storage node")
    }

    fn margin(disks: usize, hosts: usize) -> Option<Margin> {
        Some(Margin { disks, hosts })
    }

    #[test]
    fn three_nodes_lose_a_copy_with_each_that_is_silent_late_or_incomplete() {
        let (view, healthy) = cluster(&["a", "b", "c"], &[0, 1, 2], &[&[0, 1, 2]]);
        let check = |late: &[u64], change: &dyn Fn(&mut Status)| {
            let mut status = healthy.clone();
            change(&mut status);
            let found =
                redundancy(&view, &status, &ids(late).into_iter().collect(), None).expect("all is known");
            (found.copies, found.metadata_copies, found.without_outage, found.incomplete_groups)
        };
        assert_eq!(check(&[], &|_| ()), (3, 3, margin(1, 1), 0));
        assert_eq!(check(&[0, 1, 2], &|_| ()), (2, 3, margin(1, 1), 0), "each write reached a majority");
        assert_eq!(check(&[2], &|status| status.nodes[2].reachable = Some(false)), (2, 2, margin(0, 0), 1));
        assert_eq!(check(&[1], &|status| status.nodes[2].reachable = Some(false)), (1, 2, margin(0, 0), 1));
        assert_eq!(check(&[], &|status| disk(status, 0).lacking = true), (2, 3, margin(1, 1), 1));
        assert_eq!(check(&[], &|status| disk(status, 0).full = true), (3, 3, margin(0, 0), 0));
        assert_eq!(check(&[], &|status| status.groups[0].quorum = false), (3, 2, None, 0));
        assert_eq!(check(&[], &|status| status.groups[0].repairs = None), (2, 3, margin(1, 1), 0));
        let behind =
            Follower { node: NodeId(1).to_string(), lag_entries: Some(5_000), ..Follower::default() };
        assert_eq!(
            check(&[], &|status| status.groups[0].followers = vec![behind.clone()]),
            (3, 2, margin(1, 1), 0)
        );
    }

    #[test]
    fn without_a_quorum_a_survivor_may_have_missed_writes_but_a_lone_node_has_not() {
        let copies = |(view, mut status): (ClusterView, Status)| {
            status.groups[0].quorum = false;
            status.groups[0].repairs = None;
            for node in &mut status.nodes[1..] {
                node.reachable = Some(false);
            }
            let found = redundancy(&view, &status, &BTreeSet::new(), None).expect("all is known");
            (found.copies, found.metadata_copies, found.without_data_loss)
        };
        assert_eq!(copies(cluster(&["a", "b", "c"], &[0, 1, 2], &[&[0, 1, 2]])), (0, 0, None));
        assert_eq!(copies(cluster(&["a"], &[0], &[&[0]])), (1, 1, margin(0, 0)));
    }

    #[test]
    fn unreadable_data_and_a_corrupt_index_are_no_copies() {
        let (view, mut status) = cluster(&["a", "b", "c"], &[0, 1, 2], &[&[0, 1, 2]]);
        let figures = |status: &Status, corrupt: Option<NodeId>| {
            let found = redundancy(&view, status, &BTreeSet::new(), corrupt).expect("all is known");
            (found.copies, found.metadata_copies, found.without_outage, found.without_data_loss)
        };
        status.data.unreadable = Some(0);
        assert_eq!(figures(&status, Some(NodeId(1))), (3, 2, margin(1, 1), margin(1, 1)));
        status.data.unreadable = Some(1);
        assert_eq!(figures(&status, None), (0, 3, None, None));
    }

    #[test]
    fn the_weakest_code_in_use_limits_the_margins_without_waiting_for_a_walk() {
        let margins = |view: &ClusterView, status: &Status| {
            let found = redundancy(view, status, &BTreeSet::new(), None).expect("all is known");
            [found.without_outage, found.without_read_outage, found.without_data_loss]
        };
        let (view, mut status) = coded(&["a", "b", "c"], &[0, 1, 2], "off", "2+1");
        assert_eq!(margins(&view, &status), [margin(1, 1); 3]);
        status.nodes[2].reachable = Some(false);
        assert_eq!(margins(&view, &status), [margin(0, 0); 3]);

        let (view, mut status) =
            coded(&["a/1", "b/1", "c/1", "a/2", "b/2", "c/2", "c/3"], &[0, 1, 2], "4+2", "4+2");
        assert_eq!(margins(&view, &status), [margin(1, 1), margin(1, 1), margin(2, 1)]);
        let mut damaged = status.clone();
        damaged.erasure.as_mut().unwrap().walk =
            Some(Walk { damaged: 1, margin: margin(1, 0), ..Walk::default() });
        assert_eq!(margins(&view, &damaged), [margin(1, 0); 3]);
        [2, 5, 6].into_iter().for_each(|node| status.nodes[node].reachable = Some(false));
        assert_eq!(margins(&view, &status), [margin(0, 0); 3], "a machine has at most two shards");
    }

    #[test]
    fn a_third_machine_counts_only_once_the_old_stripes_have_been_checked() {
        let (view, mut status) =
            coded(&["a/1", "b/1", "c/1", "a/2", "b/2", "c/2", "a/3", "b/3"], &[0, 1, 2], "4+2", "4+2");
        for (nodes_changed, hosts) in [(true, 0), (false, 1)] {
            status.erasure.as_mut().unwrap().walk = Some(Walk { nodes_changed, ..Walk::default() });
            let found = redundancy(&view, &status, &BTreeSet::new(), None).expect("all is known");
            assert_eq!(found.without_data_loss, margin(2, hosts));
        }
    }

    #[test]
    fn without_the_state_of_stripes_no_margin_is_claimed_and_that_is_a_problem() {
        let (view, mut status) = coded(&["a", "b", "c"], &[0, 1, 2], "1+2", "2+1");
        assert_eq!(unknown_stripes(&view, &status), None);
        status.erasure = None;
        assert_eq!(redundancy(&view, &status, &BTreeSet::new(), None), None);
        assert!(unknown_stripes(&view, &status).is_some());
        let (view, status) = cluster(&["a"], &[0], &[&[0]]);
        assert_eq!(unknown_stripes(&view, &status), None, "coding was never on");
    }

    #[test]
    fn a_full_node_stops_writes_before_reads_and_a_code_adds_usable_space() {
        let (view, mut status) = coded(&["a", "b", "c"], &[0, 1, 2], "2+1", "2+1");
        let found =
            |status: &Status| redundancy(&view, status, &BTreeSet::new(), None).expect("all is known");
        assert_eq!(found(&status).usable_bytes, 1_200);
        disk(&mut status, 0).full = true;
        assert_eq!(
            (found(&status).without_outage, found(&status).without_read_outage),
            (margin(0, 0), margin(1, 1))
        );
    }

    #[test]
    fn nothing_is_claimed_before_every_storage_node_was_pinged() {
        let (view, mut status) = cluster(&["a", "b", "c"], &[0, 1, 2], &[&[0, 1, 2]]);
        status.nodes[1].reachable = None;
        assert_eq!(redundancy(&view, &status, &BTreeSet::new(), None), None);
    }

    #[test]
    fn usable_space_ends_when_the_first_node_is_full() {
        let (view, mut status) = cluster(&["a", "b", "c"], &[0], &[&[0, 1], &[1, 2], &[2, 0]]);
        let usable = |status: &Status| {
            redundancy(&view, status, &BTreeSet::new(), None).map(|found| found.usable_bytes)
        };
        assert_eq!(usable(&status), Some(900), "1,800 bytes for two replicas");
        disk(&mut status, 2).free_bytes = 100;
        assert_eq!(usable(&status), Some(150));
        disk(&mut status, 2).full = true;
        assert_eq!(usable(&status), Some(0));
    }

    #[test]
    fn a_host_with_a_majority_is_named_with_what_it_has() {
        let (view, status) = cluster(&["a", "a", "b", "c"], &[0, 2, 3], &[&[0, 1, 2], &[1, 2, 3]]);
        let [replicas] = &warnings(&view, &ids(&[0, 2, 3]), &status.nodes)[..] else { panic!("one warning") };
        assert!(
            replicas.starts_with("host a has a majority of the replicas in 1 of 2 placement groups,"),
            "{replicas}"
        );
        let both = warnings(&view, &ids(&[0, 1, 3]), &status.nodes);
        assert!(both[0].contains("a majority of the voters and of the replicas"), "{both:?}");
        let found = redundancy(&view, &status, &BTreeSet::new(), None).expect("all is known");
        assert_eq!((found.without_outage, found.without_data_loss), (margin(1, 0), margin(2, 1)));
    }

    #[test]
    fn the_disks_of_one_server_survive_a_disk_and_are_no_mistake() {
        let check = |disks: &[&str]| {
            let (view, status) = cluster(disks, &[0, 1, 2], &[&[0, 1, 2], &[1, 2, 3]]);
            let found = redundancy(&view, &status, &BTreeSet::new(), None).expect("all is known");
            (found, warnings(&view, &ids(&[0, 1, 2]), &status.nodes))
        };
        let (one, warnings) = check(&["a/1", "a/2", "a/3", "a/4"]);
        assert_eq!((one.without_outage, one.without_data_loss), (margin(1, 0), margin(2, 0)));
        assert_eq!((one.servers_with_majority, warnings), (vec!["a:9100".to_owned()], Vec::new()));
        let (_, two) = check(&["a/1", "a/2", "b/1", "b/2"]);
        assert!(two.len() == 2 && two[0].contains("takes three machines"), "{two:?}");
        let (three, warnings) = check(&["a/1", "b/1", "c/1", "a/2"]);
        assert_eq!(three.without_outage, margin(1, 1));
        assert!(three.servers_with_majority.is_empty() && warnings.is_empty());
    }

    #[test]
    fn a_lone_node_has_one_copy_on_any_number_of_disks_and_none_of_what_a_lost_disk_held() {
        let (view, mut status) = cluster(&["a"], &[0], &[&[0]]);
        assert_eq!(warnings(&view, &ids(&[0]), &status.nodes), Vec::<String>::new());
        disk(&mut status, 0).data_dirs = vec![DataDir { blobs: 4, ..DataDir::default() }; 2];
        assert!(
            warnings(&view, &ids(&[0]), &status.nodes)[0]
                .contains("2 data directories but keeps only one copy")
        );
        disk(&mut status, 0).data_dirs[1].state = "out".to_owned();
        let found = redundancy(&view, &status, &BTreeSet::new(), None).expect("all is known");
        assert_eq!((found.copies, found.without_data_loss), (0, None));
    }
}
