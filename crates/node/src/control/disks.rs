//! The disks of servers that were started with `--disk`: which have failed, what operators are told about them, and which may
//! be replaced. Pure.

use super::changes::{HasAll, only_with};
use super::status::{Group, ServerDisk, ServerDiskState, Status};
use super::{index_disks, stakes};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_client::format::counted;
use esker_cluster::ClusterView;
use esker_cluster::stripe::Dependents;
use esker_rpc::ControlError;
use esker_rpc::index_disks::server_of;
use esker_types::{NodeId, majority};
use std::collections::BTreeSet;

/// The reason of a disk that the cluster has, and its server does not list.
const LEFT_OUT: &str = "its server was started without it";
/// The reason of a disk that has come back in the place of its replacement.
const REPLACED: &str = "it is an old disk that was replaced";

/// The node that takes part at an address.
pub(super) fn node_at(view: &ClusterView, address: &str) -> Option<NodeId> {
    let mut nodes = view.nodes().iter();
    nodes.find(|(_, record)| record.takes_part() && record.info.address == address).map(|(node, _)| *node)
}

/// The nodes to drain because their disks have failed, are empty, or hold a node that was given up. A disk that is starting or
/// left out, or whose server does not answer, is waited for like any silent node: a restart must not move data.
pub(super) fn failed_nodes(view: &ClusterView, disks: &[ServerDisk]) -> BTreeSet<NodeId> {
    let failed =
        disks.iter().filter(|disk| disk.state.needs_operator() || disk.state == ServerDiskState::Removed);
    failed.filter_map(|disk| node_at(view, &disk.address)).collect()
}

/// Whether a node is an index disk whose server's data disks are all lost or overdue.
pub(super) fn is_abandoned_index_disk(
    view: &ClusterView,
    node: NodeId,
    is_overdue: impl Fn(NodeId) -> bool,
) -> bool {
    let server = |node: NodeId| server_of(&view.node(node)?.info.address);
    let is_no_sign_of_life =
        |other: NodeId| other != node && (server(other) != server(node) || is_overdue(other));
    server(node).is_some() && view.storage_nodes().into_iter().all(is_no_sign_of_life)
}

/// The data disks that are starting beside index disks, which can take hours.
pub(super) fn reindexing_nodes(view: &ClusterView, disks: &[ServerDisk]) -> BTreeSet<NodeId> {
    let servers: BTreeSet<_> =
        disks.iter().filter(|disk| disk.is_index_disk).map(|disk| server_of(&disk.address)).collect();
    let starting = disks.iter().filter(|disk| {
        disk.state == ServerDiskState::Starting && servers.contains(&server_of(&disk.address))
    });
    starting
        .filter_map(|disk| node_at(view, &disk.address).filter(|node| disk.node == Some(node.to_string())))
        .collect()
}

/// The nodes that stay away until an operator acts: their disks have failed, or were left out of `--disk`.
pub(super) fn absent_nodes(view: &ClusterView, reported: Vec<ServerDisk>) -> BTreeSet<NodeId> {
    let absent = complete(view, reported).into_iter().filter(is_absent);
    absent.filter_map(|disk| node_at(view, &disk.address)).collect()
}

fn is_absent(disk: &ServerDisk) -> bool {
    disk.state.needs_operator() || disk.reason == LEFT_OUT
}

/// All disks of the cluster: those that servers reported, and those of servers that did not.
pub(super) fn complete(view: &ClusterView, mut disks: Vec<ServerDisk>) -> Vec<ServerDisk> {
    let answered: BTreeSet<String> =
        disks.iter().filter_map(|disk| server_of(&disk.address)).map(str::to_owned).collect();
    for (_, record) in view.nodes().iter().filter(|(_, record)| record.takes_part()) {
        let address = &record.info.address;
        let Some(server) = server_of(address) else { continue };
        if disks.iter().all(|disk| disk.address != *address) {
            let reason = if answered.contains(server) { LEFT_OUT } else { "its server does not answer" };
            let path = address[server.len()..].to_owned();
            disks.push(ServerDisk {
                address: address.clone(),
                path,
                reason: reason.to_owned(),
                is_index_disk: index_disks::keeps_only_index(&record.info),
                ..ServerDisk::default()
            });
        }
    }
    for disk in &mut disks {
        let known = node_at(view, &disk.address).map(|node| node.to_string());
        // The view may be a moment older than a replacement, and then shows the old node with all its data.
        if disk.state == ServerDiskState::Running && disk.node != known {
            // A node learns of its own removal a little later.
            let has_left = view
                .nodes()
                .iter()
                .any(|(node, record)| !record.takes_part() && disk.node == Some(node.to_string()));
            disk.state = if has_left { ServerDiskState::Removed } else { ServerDiskState::Starting };
        }
        if disk.state == ServerDiskState::Removed && known.is_some() && disk.node != known {
            (disk.state, disk.reason) = (ServerDiskState::Failed, REPLACED.to_owned());
        }
        disk.node = known;
    }
    disks.sort_by(|a, b| a.address.cmp(&b.address));
    disks
}

/// Marks the nodes of absent and starting disks as unreachable. Until they have been silent for long enough, they would count as
/// copies. A node that nobody has asked yet stays unknown.
pub(super) fn mark_unreachable(status: &mut Status) {
    for disk in status.disks.iter().filter(|disk| is_absent(disk) || disk.state == ServerDiskState::Starting)
    {
        let nodes = status.nodes.iter_mut().filter(|node| disk.node.as_ref() == Some(&node.id));
        nodes.for_each(|node| node.reachable = node.reachable.and(Some(false)));
    }
}

/// That the service is down, if a group lacks a quorum because too few of its voters run, and not only for an election.
pub(super) fn outage(status: &Status) -> Option<Finding> {
    let runs = |voter: &&String| {
        let is_active =
            |disk: &&ServerDisk| matches!(disk.state, ServerDiskState::Running | ServerDiskState::Starting);
        status.disks.iter().filter(is_active).any(|disk| disk.node.as_ref() == Some(*voter))
            || status.nodes.iter().any(|node| node.id == **voter && node.reachable == Some(true))
    };
    let lacks_voters = |group: &Group| match group.voters.len() {
        0 => status.disks.iter().any(is_absent),
        voters => group.voters.iter().filter(runs).count() < majority(voters),
    };
    let is_down =
        !status.disks.is_empty() && status.groups.iter().any(|group| !group.quorum && lacks_voters(group));
    let last_resort = match status.disks.iter().any(|disk| disk.is_index_disk) {
        true => ", which needs one with the index, or else restore a backup",
        false => "",
    };
    is_down.then(|| {
        kinds::NO_QUORUM.finding(format!(
            "requests fail: too few voting disks are available. Mount the failed disks and run esker admin disk replace for each, \
             and start any server or --disk that is missing. If they are lost for good, use esker salvage on the surviving \
             disks{last_resort}"
        ))
    })
}

/// What needs attention, with the command that mends it.
pub(super) fn problems(status: &Status) -> Vec<Finding> {
    let is_down = outage(status).is_some();
    let problem = |disk: &ServerDisk| {
        let ServerDisk { address, reason, .. } = disk;
        let (data, (kind, flag)) = (fate_of_data(status, disk), kind_and_flag(disk));
        let replace = format!("esker admin disk replace {address}");
        match disk.state {
            ServerDiskState::Unknown if reason == LEFT_OUT => Some(format!(
                "{kind} {address} is missing: {LEFT_OUT}. Restart the server with that {flag}, or have its data rebuilt with esker \
                 admin disk drain {address}, and then run: esker admin node remove {address}"
            )),
            ServerDiskState::Failed if reason == REPLACED => Some(format!(
                "{kind} {address} is an old disk that was replaced, and its replacement is missing. {data}. Mount the \
                 replacement, or empty this disk, then run: {replace}"
            )),
            ServerDiskState::Failed | ServerDiskState::Empty if is_down => {
                let what = match disk.state {
                    ServerDiskState::Failed => format!("failed: {}", reason.trim_end_matches('.')),
                    _ => "is empty, and may not be mounted".to_owned(),
                };
                Some(format!(
                    "{kind} {address} {what}. {data}. No new disk can take its place until the quorum is back. If you can, \
                     repair and mount the same disk, then run: {replace}"
                ))
            }
            ServerDiskState::Failed => Some(format!(
                "{kind} {address} failed: {}. {data}. Repair it or mount an empty disk in its place, then run: {replace}",
                reason.trim_end_matches('.')
            )),
            ServerDiskState::Empty => Some(format!(
                "{kind} {address} is empty, and may not be mounted. {data}. Once the old disk or a new one is mounted, run: {replace}"
            )),
            ServerDiskState::Starting => {
                Some(format!("{kind} {address} is starting{}", index_disks::start_delay(status, disk)))
            }
            _ => None,
        }
    };
    let finding = |disk: &ServerDisk| {
        let kind = match disk.state {
            ServerDiskState::Unknown => kinds::DISK_MISSING,
            ServerDiskState::Starting => kinds::DISK_STARTING,
            _ => kinds::DISK_FAILED,
        };
        Some(kind.finding(problem(disk)?))
    };
    status.disks.iter().filter(|disk| !is_given_up(status, disk)).filter_map(finding).collect()
}

fn kind_and_flag(disk: &ServerDisk) -> (&'static str, &'static str) {
    if disk.is_index_disk { ("index disk", "--index-disk") } else { ("disk", "--disk") }
}

/// Whether a disk is out of use, and the cluster is known to have no node there any more.
fn is_given_up(status: &Status, disk: &ServerDisk) -> bool {
    disk.state.needs_operator() && disk.node.is_none() && status.settings.is_some()
}

fn fate_of_data(status: &Status, disk: &ServerDisk) -> String {
    if disk.is_index_disk {
        return index_disks::fate(status).to_owned();
    }
    let Some(settings) = &status.settings else { return "Its data stays as it is".to_owned() };
    let (groups, shards) = status.node_of(disk).map_or((0, 0), |node| (node.placement_groups, node.shards));
    let usable = status.nodes.iter().filter(|node| {
        let stores = node.state == "active" && node.roles.iter().any(|role| role == "storage");
        stores && node.reachable != Some(false) && !is_out_of_use(status, &node.address)
    });
    let (usable, needed) = (usable.count() as u64, u64::from(settings.replicas));
    match groups {
        0 if status.shards_unknown => "The missing disk may have shards that are still needed".to_owned(),
        0 if shards > 0 => format!(
            "{} to be rebuilt, on other disks or on its replacement",
            counted(shards, "shard has yet", "shards have yet")
        ),
        0 => "The cluster keeps no data on it any more".to_owned(),
        _ if usable < needed => format!(
            "No other disk can take over its data: {} left for {}",
            counted(usable, "disk is", "disks are"),
            counted(needed, "replica", "replicas")
        ),
        _ => format!(
            "{} to be rebuilt on other disks",
            counted(groups, "placement group has yet", "placement groups have yet")
        ),
    }
}

/// Whether [`problems`] explains why the node at an address is silent.
pub(super) fn is_out_of_use(status: &Status, address: &str) -> bool {
    status.disks.iter().any(|disk| disk.address == address && is_absent(disk))
}

/// Disks that do no harm, but are of no use either.
pub(super) fn warnings(status: &Status) -> Vec<Finding> {
    let warning = |disk: &ServerDisk| {
        let ServerDisk { address, reason, .. } = disk;
        let (kind, flag) = kind_and_flag(disk);
        let (what, remedy) = match disk.state {
            ServerDiskState::Removed => (String::new(), "empty it"),
            _ if !is_given_up(status, disk) => return None,
            ServerDiskState::Failed => (
                format!(" failed ({}), and", reason.trim_end_matches('.')),
                "mount an empty disk in its place",
            ),
            _ => (" is empty, and".to_owned(), "make sure that an empty disk is mounted there"),
        };
        // A path that was mistyped never was.
        let not = if disk.reason == crate::disks::plan::MISSING { "not" } else { "no longer" };
        Some(format!(
            "{kind} {address}{what} is {not} part of the cluster: take it out of {flag}, or {remedy} and run: esker admin \
             disk replace {address}"
        ))
    };
    status.disks.iter().filter_map(warning).map(|text| kinds::DISK_UNUSED.finding(text)).collect()
}

/// The `absent` nodes, and those that can't recover lost data without them. A recovery ends only when every node of its
/// placement groups has answered or is lost, so a replacement that waited for it would wait for ever.
pub(super) fn with_stalled(
    view: &ClusterView,
    absent: &BTreeSet<NodeId>,
    lacks_data: impl Fn(NodeId) -> bool,
) -> BTreeSet<NodeId> {
    let groups = absent.iter().flat_map(|node| view.groups_with(*node));
    let peers: BTreeSet<NodeId> =
        groups.flat_map(|state| state.replicas.iter().chain(&state.target)).copied().collect();
    peers.into_iter().filter(|node| lacks_data(*node)).chain(absent.iter().copied()).collect()
}

/// Whether an empty directory may take the place of the disk at an address, whose node `old` is then lost for good. Nodes that
/// are not `absent` are expected to answer and catch up by themselves.
pub(super) fn check_new(
    view: &ClusterView,
    (old, address): (NodeId, &str),
    has_all: &HasAll<'_>,
    absent: &BTreeSet<NodeId>,
    dependents: Dependents,
) -> Result<(), ControlError> {
    let groups = only_with(view, old, has_all);
    // Until all that will answer do, the stakes look higher than they are.
    let is_awaited = |node: &NodeId| *node != old && !absent.contains(node) && !has_all(*node);
    if groups > 0 && only_with(view, old, &|node| !absent.contains(&node)) == 0
        || dependents != Dependents::None && view.storage_nodes().iter().any(is_awaited)
    {
        return Err(ControlError::Refused(format!(
            "{address} is empty, and can't take the old disk's place yet: the other disks are still starting or rebuilding, \
             and have not confirmed that they hold its data. Wait, and try again; esker admin status shows the progress"
        )));
    }
    let remedy = format!(
        "Mount the old disk or another failed one, if you can. If they are gone for good, run: esker admin disk replace \
         {address} --accept-data-loss"
    );
    stakes::check(view, old, has_all, dependents, &remedy)
        .map_err(|why| ControlError::Refused(format!("{address} is empty, and {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::{Node, Settings};
    use crate::control::testing::{texts, view_at};
    use ServerDiskState::{Empty, Failed, Removed, Running, Starting, Unknown};

    fn disk(address: &str, state: ServerDiskState) -> ServerDisk {
        ServerDisk {
            address: address.to_owned(),
            state,
            reason: "I/O error".to_owned(),
            ..ServerDisk::default()
        }
    }

    #[test]
    fn only_disks_that_their_server_reports_as_out_of_use_are_drained() {
        let view = view_at(&["/0", "/1", "/2", "/3", "/4", "/5"]);
        let states = [Running, Failed, Starting, Empty, Unknown, Removed, Failed];
        let disks: Vec<_> =
            states.iter().enumerate().map(|(at, state)| disk(&format!("/{at}"), *state)).collect();
        assert_eq!(failed_nodes(&view, &disks), BTreeSet::from([1, 3, 5].map(NodeId)));
    }

    #[test]
    fn the_node_of_an_absent_or_starting_disk_is_unreachable_before_it_is_silent() {
        let view = view_at(&["/0", "/1", "/2", "/3", "/4"]);
        let states = [Running, Starting, Failed, Empty];
        let reported = (0..).zip(states).map(|(at, state)| ServerDisk {
            node: Some(NodeId(at).to_string()),
            ..disk(&format!("/{at}"), state)
        });
        let node = |at| Node { id: NodeId(at).to_string(), reachable: Some(true), ..Node::default() };
        let (disks, nodes) = (complete(&view, reported.collect()), (0..5).map(node).collect());
        let mut status = Status { disks, nodes, ..Status::default() };
        mark_unreachable(&mut status);
        let reachable = Vec::from_iter(status.nodes.iter().map(|node| node.reachable));
        assert_eq!(reachable, [true, false, false, false, false].map(Some));
        status.nodes[1].reachable = None;
        mark_unreachable(&mut status);
        assert_eq!(status.nodes[1].reachable, None);
    }

    #[test]
    fn a_disk_that_was_left_out_or_swapped_for_its_predecessor_is_absent_and_a_problem_at_once() {
        let view = view_at(&["/0", "/1", "/2", "b:1/3"]);
        let holding = |node, disk| ServerDisk { node: Some(NodeId(node).to_string()), ..disk };
        let reported = vec![holding(9, disk("/0", Removed)), holding(2, disk("/2", Running))];
        assert_eq!(absent_nodes(&view, reported.clone()), BTreeSet::from([0, 1].map(NodeId)));
        let status = Status { disks: complete(&view, reported), ..Status::default() };
        let [old, left_out] = &texts(problems(&status))[..] else { panic!("{:?}", problems(&status)) };
        assert!(old.contains("Mount the replacement, or empty this disk"), "{old}");
        assert!(left_out.contains("with that --disk") && left_out.contains("disk drain /1"), "{left_out}");
    }

    #[test]
    fn an_outage_is_reported_when_most_voting_disks_are_out_but_not_during_an_election() {
        let outage = |states: &[ServerDiskState]| {
            let disks = states
                .iter()
                .zip(0..)
                .map(|(state, at)| ServerDisk { node: Some(format!("{at}")), ..disk("/d", *state) });
            let groups =
                vec![Group { voters: ["0", "1", "2"].map(str::to_owned).to_vec(), ..Group::default() }];
            outage(&Status { disks: disks.collect(), groups, ..Status::default() })
        };
        assert!(
            outage(&[Running, Empty, Failed, Running]).is_some_and(|it| it.text.starts_with("requests fail"))
        );
        assert_eq!((outage(&[Running, Starting, Failed]), outage(&[])), (None, None));
    }

    #[test]
    fn disks_that_nobody_reports_are_listed_with_the_reason_and_one_that_is_not_known_yet_is_starting() {
        let listed = complete(&view_at(&["a:1/x", "a:1/y", "b:1/x", "c:1"]), vec![disk("a:1/y", Running)]);
        let [left_out, replaced, silent] = &listed[..] else { panic!("{listed:?}") };
        assert_eq!((left_out.state, &*left_out.reason), (Unknown, "its server was started without it"));
        assert_eq!((replaced.state, replaced.node.clone()), (Starting, Some(NodeId(1).to_string())));
        assert_eq!((&*silent.path, &*silent.reason), ("/x", "its server does not answer"));
    }

    #[test]
    fn a_failed_disk_is_reported_with_what_becomes_of_its_data_and_the_remedy() {
        let problem = |disks: usize, placement_groups| {
            let node = |at: usize| Node {
                id: at.to_string(),
                address: format!("/{at}"),
                state: "active".to_owned(),
                roles: vec!["storage".to_owned()],
                placement_groups,
                ..Node::default()
            };
            let status = Status {
                nodes: (0..disks).map(node).collect(),
                disks: vec![
                    ServerDisk { node: Some("0".to_owned()), ..disk("/0", Failed) },
                    disk("/1", Running),
                ],
                settings: Some(Settings { replicas: 3, voters: 3 }),
                ..Status::default()
            };
            texts(problems(&status)).join("\n")
        };
        assert_eq!(
            problem(3, 128),
            "disk /0 failed: I/O error. No other disk can take over its data: 2 disks are left for 3 replicas. Repair it or \
             mount an empty disk in its place, then run: esker admin disk replace /0"
        );
        assert!(problem(4, 96).contains("96 placement groups have yet to be rebuilt"));
        assert!(problem(4, 0).contains("keeps no data on it"));
    }

    #[test]
    fn a_disk_is_not_called_empty_while_its_shards_are_unknown() {
        let settings = Some(Settings { replicas: 3, voters: 3 });
        let status = Status { settings, shards_unknown: true, ..Status::default() };
        assert!(fate_of_data(&status, &disk("/0", Failed)).contains("may have shards"));
    }

    #[test]
    fn a_failed_disk_is_only_a_warning_once_its_node_is_known_to_be_given_up() {
        for state in [Failed, Empty] {
            let counts = |node: Option<&str>, settings| {
                let disks = vec![ServerDisk { node: node.map(str::to_owned), ..disk("/0", state) }];
                let status = Status { disks, settings, ..Status::default() };
                (problems(&status).len(), warnings(&status).len())
            };
            let known = || Some(Settings { replicas: 3, voters: 3 });
            assert_eq!(counts(Some("0"), known()), (1, 0));
            assert_eq!(counts(None, known()), (0, 1));
            assert_eq!(counts(None, None), (1, 0));
        }
    }

    #[test]
    fn an_empty_disk_replaces_only_one_whose_data_others_have() {
        let view = view_at(&["/0", "/1", "/2", "/3"]);
        let refusal = |old, down: u64, absent: &[u64], dependents| {
            let (has_all, absent) =
                (|node: NodeId| node.0 != down, absent.iter().copied().map(NodeId).collect());
            let checked = check_new(&view, (NodeId(old), "/d"), &has_all, &absent, dependents);
            checked.err().map(|error| error.to_string()).unwrap_or_default()
        };
        for early in [refusal(0, 1, &[], Dependents::None), refusal(0, 3, &[], Dependents::AtLeast(1))] {
            assert!(early.contains("Wait, and try again") && !early.contains("data-loss"), "{early}");
        }
        for why in [refusal(0, 1, &[1], Dependents::None), refusal(0, 3, &[3], Dependents::AtLeast(1))] {
            assert!(why.ends_with("esker admin disk replace /d --accept-data-loss"), "{why}");
        }
        assert_eq!(refusal(0, 3, &[], Dependents::None) + &refusal(3, 1, &[1], Dependents::None), "");
    }

    #[test]
    fn a_replacement_asks_for_consent_instead_of_waiting_for_a_recovery_that_needs_the_old_disk() {
        let view = view_at(&["/0", "/1", "/2", "/3"]);
        let refusal = |lacking: u64| {
            let absent = with_stalled(&view, &BTreeSet::from([NodeId(0)]), |node| node.0 == lacking);
            let has_all = |node: NodeId| node.0 != lacking;
            let checked = check_new(&view, (NodeId(0), "/0"), &has_all, &absent, Dependents::Possible);
            checked.expect_err("refused").to_string()
        };
        assert!(refusal(1).ends_with("--accept-data-loss"), "{}", refusal(1));
        assert!(refusal(3).contains("Wait, and try again"), "it shares no group with the old disk");
    }
}
