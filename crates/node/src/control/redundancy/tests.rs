//! Margins, usable space and warnings of small clusters.

use super::*;
use crate::control::status::{DataDir, Follower, ServerDisk, ServerDiskState};
use esker_client::api::cluster::erasure::{CodeUsage, Erasure, NodeShards, Walk};
use esker_client::api::cluster::outlook::IndexSpace;
use esker_cluster::topology::Topology;
use esker_index::records::ErasureRecord;
use esker_rpc::testing::sample;
use esker_types::{ErasureSettings, NodeRoles};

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
    let address = |host: &str| if host.contains('/') { host.replace('/', ":9100/") } else { String::new() };
    let nodes = (0..).map(NodeId).zip(hosts);
    let records =
        nodes.clone().map(|(id, host)| sample::node(id.0, NodeState::Active, &address(host), &machine(host)));
    let placements =
        (0..).zip(placements).map(|(group, replicas)| sample::placement(group, 1, replicas, &[]));
    let topology = sample::topology(records, placements);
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
        let found = redundancy(&view, &status, &ids(late).into_iter().collect(), None).expect("all is known");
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
    let behind = Follower { node: NodeId(1).to_string(), lag_entries: Some(5_000), ..Follower::default() };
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
    let found = |status: &Status| redundancy(&view, status, &BTreeSet::new(), None).expect("all is known");
    assert_eq!(found(&status).usable_bytes, 1_200);
    let first = disk(&mut status, 0);
    first.reserved_bytes = first.free_bytes - 100;
    assert_eq!(found(&status).usable_bytes, 200);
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
    let usable =
        |status: &Status| redundancy(&view, status, &BTreeSet::new(), None).map(|found| found.usable_bytes);
    assert_eq!(usable(&status), Some(900), "1,800 bytes for two replicas");
    disk(&mut status, 2).free_bytes = 100;
    assert_eq!(usable(&status), Some(150));
    disk(&mut status, 2).other_sharers = 1;
    assert_eq!(usable(&status), Some(75));
    disk(&mut status, 2).full = true;
    assert_eq!(usable(&status), Some(0));
}

fn warnings(view: &ClusterView, voters: &[NodeId], nodes: &[Node]) -> Vec<String> {
    crate::control::testing::texts(super::warnings(view, voters, nodes))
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
        warnings(&view, &ids(&[0]), &status.nodes)[0].contains("2 data directories but keeps only one copy")
    );
    disk(&mut status, 0).data_dirs[1].state = "out".to_owned();
    let found = redundancy(&view, &status, &BTreeSet::new(), None).expect("all is known");
    assert_eq!((found.copies, found.without_data_loss), (0, None));
}

/// Servers at 4+2, each with so many index disks, all of which vote, and then six data disks.
fn indexed(servers: &str, index_disks: usize, replicas: &[u64]) -> (ClusterView, Status) {
    let width = index_disks + 6;
    let names: Vec<String> =
        servers.chars().flat_map(|host| (0..width).map(move |at| format!("{host}/{at}"))).collect();
    let voters: Vec<u64> =
        (0..names.len()).filter(|at| at % width < index_disks).map(|at| at as u64).collect();
    let (mut topology, mut status) =
        parts(&Vec::from_iter(names.iter().map(String::as_str)), &voters, &[replicas]);
    list_disks(&mut status);
    for (at, disk) in status.disks.iter_mut().enumerate() {
        disk.is_index_disk = at % width < index_disks;
        disk.blob_index = (!disk.is_index_disk).then(|| format!("/{}", at % index_disks));
        let role = if disk.is_index_disk { NodeRole::Metadata } else { NodeRole::Storage };
        topology.nodes[at].1.info.roles = NodeRoles::new([role, NodeRole::Gateway]).unwrap();
    }
    status.erasure = Some(Erasure::default());
    let settings = ErasureSettings { mode: "4+2".parse().unwrap(), ..ErasureSettings::default() };
    (ClusterView::with_erasure(topology, ErasureRecord { settings, ever_on: true }), status)
}

fn list_disks(status: &mut Status) {
    let disk = |node: &Node| ServerDisk {
        address: node.address.clone(),
        path: node.address["a:9100".len()..].to_owned(),
        node: Some(node.id.clone()),
        state: ServerDiskState::Running,
        ..ServerDisk::default()
    };
    status.disks = status.nodes.iter().map(disk).collect();
}

fn known((view, status): &(ClusterView, Status)) -> Redundancy {
    redundancy(view, status, &BTreeSet::new(), None).expect("all is known")
}

#[test]
fn index_disks_and_data_disks_have_margins_of_their_own_and_the_smaller_ones_hold_for_any_disk() {
    let three = "0 without stopping writes, 1 without stopping reads, 1 with an interruption while data disks re-index, 2";
    for (cluster, index, any) in [
        (indexed("a", 1, &[1, 2, 3]), "0 without stopping service, 0", [0, 0, 0]),
        (indexed("a", 2, &[2, 3, 4]), "0 without stopping service, 1", [0, 0, 1]),
        (indexed("a", 3, &[3, 4, 6]), three, [0, 1, 2]),
        (indexed("a", 3, &[3, 4, 5]), "1 without stopping service, 2", [1, 1, 2]),
        (indexed("abc", 1, &[1, 8, 15]), "1 without stopping service, 2", [1, 1, 2]),
    ] {
        let found = known(&cluster);
        let data =
            "of the data disks: 1 without stopping writes, 2 without stopping reads, 2 without losing data";
        assert_eq!(
            found.details(),
            [data.to_owned(), format!("of the index disks: {index} without losing data")]
        );
        let margins = [found.without_outage, found.without_read_outage, found.without_data_loss];
        assert_eq!(margins.map(|margin| margin.unwrap().disks), any, "{index}");
    }
}

#[test]
fn a_full_index_disk_and_a_server_that_does_not_list_its_disks_lower_the_margin() {
    let mut full = indexed("a", 3, &[3, 4, 5]);
    let mut unlisted = full.clone();
    full.1.nodes[0].index_space = Some(IndexSpace { full: true, ..IndexSpace::default() });
    assert_eq!((known(&full).without_outage, known(&full).without_read_outage), (margin(0, 0), margin(1, 0)));
    for disk in &mut unlisted.1.disks {
        (disk.state, disk.blob_index) = (ServerDiskState::Unknown, None);
    }
    assert_eq!(known(&unlisted).without_read_outage, margin(0, 0));
}

#[test]
fn disks_on_one_device_count_as_one_unless_that_is_allowed() {
    let figures = |change: fn(&mut ServerDisk)| {
        let mut server = cluster(&["a/1", "a/2", "a/3"], &[0, 1, 2], &[&[0, 1, 2]]);
        list_disks(&mut server.1);
        server.1.disks[..2].iter_mut().for_each(change);
        let found = known(&server);
        (found.without_outage, found.without_data_loss)
    };
    assert_eq!(figures(|_| ()), (margin(1, 0), margin(2, 0)));
    assert_eq!(figures(|disk| disk.devices = vec!["sda".to_owned()]), (margin(0, 0), margin(1, 0)));
    let allowed =
        figures(|disk| (disk.space_pool, disk.shared_device_allowed) = (Some("p".to_owned()), true));
    assert_eq!(allowed, (margin(1, 0), margin(2, 0)));
}

#[test]
fn usable_space_under_a_code_allows_for_the_share_of_short_objects() {
    let usable = |(short_bytes, uncoded_bytes, coded_bytes): (u64, u64, u64)| {
        let (view, mut status) = coded(&["a", "b", "c"], &[0, 1, 2], "2+1", "2+1");
        let erasure = status.erasure.as_mut().unwrap();
        erasure.codes[0].bytes = coded_bytes;
        erasure.nodes.iter_mut().for_each(|node| node.shard_bytes = coded_bytes / 2);
        for disk in status.nodes.iter_mut().flat_map(|node| &mut node.disk) {
            (disk.short_bytes, disk.live_bytes) =
                (short_bytes, short_bytes + uncoded_bytes + coded_bytes / 2);
        }
        known(&(view, status)).usable_bytes
    };
    assert_eq!([(0, 50, 50), (50, 0, 50), (50, 50, 0), (50, 0, 0)].map(usable), [1200, 800, 800, 600]);
    assert!(usable((1, 0, 0)) > 1000, "one short object makes no mix");
}
