//! The planner on clusters without IO, in which every task succeeds.

use super::*;
use crate::settings::{JobSettings, WalkTiming};
use crate::stripes::strikes::Strikes;
use esker_cluster::ClusterView;
use esker_cluster::background::NodeLiveness;
use esker_cluster::topology::{self, NodeRecord};
use esker_index::query::ErasureStatus;
use esker_index::records::{ErasureRecord, ShardRef, Tally};
use esker_rpc::{DiskCondition, DiskUsage, StorageUsage, StripeOutcome};
use esker_types::{
    BlobId, CHUNK_BYTES, ClusterSettings, DataId, ErasureSettings, GroupId, NodeInfo, NodeRoles, NodeState,
};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

#[derive(Default)]
struct Cluster {
    nodes: Vec<(NodeId, NodeRecord)>,
    liveness: BTreeMap<NodeId, NodeLiveness>,
    settings: ErasureSettings,
    stripes: Vec<CheckedStripe>,
    strikes: Strikes,
    recoding: Recoding,
    balance_floor_bytes: u64,
    /// Of the nodes that tell their size.
    sizes: BTreeMap<NodeId, u64>,
}

impl Cluster {
    /// Nodes 1, 2, 3, …, each a disk of the host with that letter.
    fn new(hosts: &str, mode: &str) -> Cluster {
        let mut cluster = Cluster::default();
        cluster.settings.mode = mode.parse().unwrap();
        hosts.chars().for_each(|host| cluster.add(host, 1));
        cluster
    }

    fn add(&mut self, host: char, weight: u32) {
        let id = NodeId(self.nodes.len() as u64 + 1);
        let (address, host) = (format!("{host}:9100/disk{}", id.0), host.to_string());
        let info = NodeInfo { address, roles: NodeRoles::ALL, zone: String::new(), host, weight };
        self.nodes.push((id, NodeRecord { info, state: NodeState::Active }));
        self.liveness
            .insert(id, NodeLiveness { usage: Some(StorageUsage::default()), ..NodeLiveness::default() });
    }

    fn store(&mut self, code: Code, nodes: impl IntoIterator<Item = NodeId>) {
        let data = DataId::shard(1, GroupId::DIRECTORY, 1);
        let shards = nodes.into_iter().map(|node| ShardRef { node, data }).collect();
        let chunk = u32::try_from(self.stripes.len()).unwrap();
        self.stripes.push(CheckedStripe {
            blob: BlobId { data: DataId::new(1, GroupId::DIRECTORY, 1), chunk },
            row: StripeRecord { length: CHUNK_BYTES, code, digest: [chunk.to_le_bytes()[0]; 16], shards },
            shards: vec![Presence::Intact; code.width()],
            replica: Presence::Missing,
        });
    }

    /// With one stripe on these nodes.
    fn with(mut self, code: &str, nodes: &[u64]) -> Cluster {
        self.store(code.parse().unwrap(), nodes.iter().copied().map(NodeId));
        self
    }

    /// Stores stripes as gateways do, if the code fits.
    fn upload(&mut self, code: Code, count: u64) {
        let topology = self.situation().view.stripe_topology(|_| false);
        for nodes in (0..count).filter_map(|entropy| topology.draw(code, |_| true, entropy)) {
            self.store(code, nodes);
        }
    }

    fn mark(&mut self, node: u64, presence: Presence) {
        for stripe in &mut self.stripes {
            if let Some(number) = stripe.row.shards.iter().position(|shard| shard.node.0 == node) {
                stripe.shards[number] = presence;
            }
        }
    }

    fn stop(&mut self, node: u64) -> &mut NodeLiveness {
        self.mark(node, Presence::Unknown);
        let liveness = self.liveness.get_mut(&NodeId(node)).unwrap();
        liveness.silent_for = Duration::from_secs(60);
        liveness
    }

    fn set_state(&mut self, node: u64, state: NodeState) {
        self.nodes.iter_mut().find(|(id, _)| id.0 == node).unwrap().1.state = state;
        if state == NodeState::Lost {
            self.mark(node, Presence::Missing);
        }
    }

    fn situation(&self) -> Situation {
        let (mut nodes, mut codes) = (BTreeMap::<NodeId, Tally>::new(), BTreeMap::<Code, Tally>::new());
        let count =
            |tally: &mut Tally, bytes| *tally = Tally { count: tally.count + 1, bytes: tally.bytes + bytes };
        for CheckedStripe { row, .. } in &self.stripes {
            count(codes.entry(row.code).or_default(), row.length);
            row.shards
                .iter()
                .for_each(|shard| count(nodes.entry(shard.node).or_default(), row.payload_length()));
        }
        let mut liveness = self.liveness.clone();
        for (node, &capacity_bytes) in &self.sizes {
            let live_bytes = nodes.get(node).map_or(0, |shards| shards.bytes);
            let usage = StorageUsage {
                capacity_bytes,
                live_bytes,
                free_bytes: capacity_bytes - live_bytes,
                ..StorageUsage::default()
            };
            liveness.get_mut(node).unwrap().usage = Some(usage);
        }
        let (nodes, codes) = (Vec::from_iter(nodes), Vec::from_iter(codes));
        let settings = ClusterSettings::default();
        let topology =
            topology::Topology { version: 1, settings, nodes: self.nodes.clone(), placements: Vec::new() };
        let view =
            ClusterView::with_erasure(topology, ErasureRecord { settings: self.settings, ever_on: true });
        let status = ErasureStatus { nodes, codes, ..ErasureStatus::default() };
        Situation {
            silent_groups: Vec::new(),
            view: Arc::new(view),
            status,
            liveness,
            strikes: self.strikes.clone(),
            timing: WalkTiming::default(),
            unrelieved: None,
            balance_floor_bytes: self.balance_floor_bytes,
        }
    }

    fn plan(&self) -> Plan {
        Planner::new(&self.situation(), self.recoding).plan(&self.stripes[0])
    }

    /// The urgency of the first stripe's change, and the nodes that get new shards.
    fn change(&self) -> (Urgency, Vec<u64>) {
        let Plan::Change(urgency, task) = self.plan() else { panic!("no change: {:?}", self.plan()) };
        let mut targets: Vec<u64> =
            task.replace.iter().map(|number| task.nodes[usize::from(*number)].0).collect();
        targets.sort_unstable();
        (urgency, targets)
    }

    fn findings(&self) -> Findings {
        Planner::new(&self.situation(), self.recoding).assess(&self.stripes[0])
    }

    /// Carries out and checks all tasks in passes, as a walk does, until there are none. Returns the bytes written.
    fn settle(&mut self) -> u64 {
        let (mut written, mut limit) = (0, None);
        for _ in 0..30 {
            let (situation, before, mut left) = (self.situation(), written, BTreeSet::new());
            let mut planner = Planner::new(&situation, self.recoding);
            for stripe in &mut self.stripes {
                let Plan::Change(urgency, task) = planner.plan(stripe) else { continue };
                check(&planner, stripe, urgency, &task);
                if Some(urgency) > limit {
                    left.insert(urgency);
                    continue;
                }
                planner.book(&task);
                *stripe = changed(stripe, &task);
                written += task.replace.len() as u64 * stripe.row.payload_length();
            }
            limit = left.first().copied().or(limit.filter(|_| written > before));
            if limit.is_none() {
                return written;
            }
        }
        panic!("the planner does not come to rest");
    }
}

/// What must hold for every task.
fn check(planner: &Planner<'_>, stripe: &CheckedStripe, urgency: Urgency, task: &StripeTask) {
    let (Planner { situation, topology, .. }, row) = (planner, &stripe.row);
    assert!(task.seen == *row && (stripe.is_readable() || task.purpose == StripePurpose::Move));
    assert_eq!(BTreeSet::from_iter(&task.nodes).len(), task.code.width(), "{task:?}");
    for (number, node) in task.nodes.iter().enumerate() {
        if !task.replace.iter().any(|replaced| usize::from(*replaced) == number) {
            assert_eq!((task.code, *node), (row.code, row.shards[number].node));
            continue;
        }
        let is_in_place = task.purpose == StripePurpose::Repair
            && task.code == row.code
            && row.shards[number].node == *node;
        assert!(situation.has_room(*node) && (is_in_place || !situation.is_leaving(*node)), "{task:?}");
        let may_exceed = task.purpose == StripePurpose::Repair && topology.shares(row.code).is_err();
        let was_crowded = !topology.is_spread(row.code, &Draft::new(stripe).nodes) && task.code == row.code;
        assert!(may_exceed || was_crowded || !topology.is_crowded(task.code, &task.nodes, *node), "{task:?}");
        if task.code == row.code && stripe.shards[number] == Presence::Unknown {
            assert!(
                situation.is_leaving(row.shards[number].node),
                "a node that is merely down keeps its shard"
            );
        }
    }
    if urgency >= Urgency::Balance {
        assert!(stripe.shards.iter().all(|shard| *shard == Presence::Intact));
    }
}

#[test]
fn a_missing_shard_is_rebuilt_in_place_and_that_of_a_node_that_is_only_down_is_not() {
    let mut cluster = Cluster::new("abcdefg", "4+2").with("4+2", &[1, 2, 3, 4, 5, 6]);
    cluster.stop(1);
    assert_eq!((cluster.plan(), cluster.findings().damaged), (Plan::Keep, 1));
    cluster.mark(2, Presence::Missing);
    assert_eq!(cluster.change(), (Urgency::Repair { spare: 0 }, vec![2]));
    cluster.stop(1).overdue = true;
    assert_eq!(cluster.change(), (Urgency::Repair { spare: 0 }, vec![2, 7]));
}

#[test]
fn a_stripe_as_wide_as_the_cluster_waits_for_the_replacement_of_its_node() {
    let mut cluster = Cluster::new("aabbcc", "auto").with("4+2", &[1, 2, 3, 4, 5, 6]);
    cluster.stop(3).disk_failed = true;
    assert_eq!(cluster.plan(), Plan::Blocked);
    cluster.set_state(3, NodeState::Lost);
    cluster.add('b', 1);
    assert_eq!(cluster.change(), (Urgency::Repair { spare: 1 }, vec![7]));
}

#[test]
fn a_stripe_is_lost_only_if_no_returning_node_or_disk_and_no_replica_can_save_it() {
    let mut cluster = Cluster::new("abc", "2+1").with("2+1", &[1, 2, 3]);
    cluster.mark(1, Presence::Missing);
    for absent in [Presence::Unknown, Presence::Offline] {
        cluster.mark(2, absent);
        let Findings { unavailable, unreadable, .. } = cluster.findings();
        assert_eq!((cluster.plan(), unavailable, unreadable), (Plan::Blocked, 1, 0));
    }
    cluster.mark(2, Presence::Missing);
    assert_eq!((cluster.plan(), cluster.findings().unreadable), (Plan::Keep, 1));
    cluster.stripes[0].replica = Presence::Intact;
    assert_eq!(cluster.change(), (Urgency::Repair { spare: 0 }, vec![1, 2]));
}

#[test]
fn a_third_machine_takes_the_shards_that_the_others_have_too_many() {
    let mut cluster = Cluster::new("aaabbb", "4+2").with("4+2", &[1, 2, 3, 4, 5, 6]);
    let restarts = |found: Findings| (found.restart_blockers, found.on_one_server);
    assert_eq!((cluster.plan(), restarts(cluster.findings())), (Plan::Keep, (0, 1)));
    cluster.add('c', 1);
    cluster.add('c', 1);
    assert_eq!((cluster.change(), restarts(cluster.findings())), ((Urgency::Breach, vec![7, 8]), (1, 0)));
    cluster.settle();
    assert_eq!((cluster.findings().misplaced, restarts(cluster.findings())), (0, (0, 0)));
    cluster.mark(7, Presence::Missing);
    assert_eq!(restarts(cluster.findings()), (1, 0), "any other machine now has two of five shards");
}

#[test]
fn stripes_are_recoded_when_that_is_due_or_a_drain_needs_it_but_never_while_coding_is_off() {
    let cluster = |mode| Cluster::new("abcdef", mode).with("4+2", &[1, 2, 3, 4, 5, 6]);
    let mut narrower = cluster("3+2");
    assert_eq!((narrower.plan(), narrower.findings().to_recode_bytes), (Plan::Keep, CHUNK_BYTES));
    narrower.recoding = Recoding::Damaged;
    assert_eq!(narrower.plan(), Plan::Keep);
    narrower.recoding = Recoding::All;
    assert_eq!(narrower.change().0, Urgency::Recode);

    let mut drained = cluster("auto");
    drained.set_state(6, NodeState::Draining);
    assert_eq!(drained.change(), (Urgency::Drain, vec![1, 2, 3, 4, 5]));
    drained.set_state(5, NodeState::Draining);
    drained.set_state(4, NodeState::Draining);
    assert_eq!(drained.change(), (Urgency::Drain, vec![1, 2, 3]), "three copies");

    let mut off = Cluster { recoding: Recoding::All, ..cluster("off") };
    assert_eq!(off.plan(), Plan::Keep);
    off.set_state(6, NodeState::Draining);
    assert_eq!(off.plan(), Plan::Blocked);
}

#[test]
fn a_stripe_that_a_lost_node_leaves_too_wide_is_recoded_once_it_has_waited_or_has_no_spare_shard() {
    let mut cluster = Cluster::new("abcdef", "auto").with("4+2", &[1, 2, 3, 4, 5, 6]);
    cluster.set_state(6, NodeState::Lost);
    assert_eq!(cluster.plan(), Plan::Blocked);
    cluster.recoding = Recoding::Damaged;
    assert_eq!(cluster.change(), (Urgency::Repair { spare: 1 }, vec![1, 2, 3, 4, 5]));

    cluster.recoding = Recoding::Urgent;
    cluster.set_state(5, NodeState::Draining);
    assert_eq!(cluster.change(), (Urgency::Drain, vec![1, 2, 3, 4]));
    cluster.set_state(5, NodeState::Lost);
    assert_eq!(cluster.change(), (Urgency::Repair { spare: 0 }, vec![1, 2, 3, 4]));
}

#[test]
fn replacing_two_of_six_disks_writes_two_shards() {
    let mut cluster = Cluster::new("aaaaaa", "auto").with("4+2", &[1, 2, 3, 4, 5, 6]);
    let failed = [2, 5];
    for disk in failed {
        cluster.stop(disk).disk_failed = true;
    }
    for disk in failed {
        cluster.set_state(disk, NodeState::Lost);
        assert_eq!(cluster.settle(), 0);
        cluster.add('a', 1);
        assert_eq!(cluster.settle(), CHUNK_BYTES / 4);
    }
}

#[test]
fn recoding_leaves_a_tenth_free_and_a_repair_takes_a_full_node_if_there_is_no_other() {
    let fill = |cluster: &mut Cluster, node: u64, free: u64, condition| {
        let disks = vec![DiskUsage { condition, ..DiskUsage::default() }];
        let usage = StorageUsage {
            capacity_bytes: 100 << 30,
            free_bytes: free << 30,
            live_bytes: (100 - free) << 30,
            disks,
            ..StorageUsage::default()
        };
        cluster.liveness.get_mut(&NodeId(node)).unwrap().usage = Some(usage);
    };
    let mut cluster =
        Cluster { recoding: Recoding::All, ..Cluster::new("abcd", "auto").with("2+1", &[1, 2, 3]) };
    fill(&mut cluster, 4, 11, DiskCondition::Sound);
    assert_eq!(cluster.change().0, Urgency::Recode);
    fill(&mut cluster, 4, 9, DiskCondition::Sound);
    assert_eq!(cluster.plan(), Plan::Blocked);

    cluster.mark(1, Presence::Missing);
    fill(&mut cluster, 1, 1, DiskCondition::Full);
    assert_eq!(cluster.change().1, [4]);
    fill(&mut cluster, 4, 1, DiskCondition::Full);
    assert_eq!(cluster.change().1, [1]);
}

#[test]
fn relief_that_the_limit_for_hosts_forbids_is_not_sought_again_until_room_changes() {
    let mut cluster = Cluster::new("abcc", "2+1").with("2+1", &[1, 2, 3]);
    cluster.sizes = [(NodeId(1), CHUNK_BYTES / 2), (NodeId(4), 10 * CHUNK_BYTES)].into();
    assert!(cluster.situation().wants_relief());
    assert_eq!(cluster.settle(), 0);
    let unrelieved = cluster.situation().relief_digest();
    assert!(!Situation { unrelieved, ..cluster.situation() }.wants_relief());
    cluster.add('a', 1);
    cluster.sizes.insert(NodeId(5), 10 * CHUNK_BYTES);
    assert!(Situation { unrelieved, ..cluster.situation() }.wants_relief());
}

#[test]
fn a_node_that_fails_every_task_is_singled_out_among_their_targets() {
    for broken in 1..=5 {
        let cluster = Cluster::new("abcde", "2+2").with("2+1", &[1, 2, 3]);
        let mut cluster = Cluster { recoding: Recoding::All, ..cluster };
        let succeeds = (0..20).any(|_| {
            let Plan::Change(_, task) = cluster.plan() else { panic!("it has given up") };
            let is_done = !task.nodes.contains(&NodeId(broken));
            cluster.strikes.note(&[task], &[StripeOutcome::Failed(String::new())]);
            is_done
        });
        assert!(succeeds, "node {broken} is chosen for ever");
    }
}

#[test]
fn growing_from_three_to_nine_uneven_nodes_uses_their_space_and_moves_little() {
    let code: Code = "2+1".parse().unwrap();
    let machines = || ('a'..='i').zip([1000, 2000, 4000].into_iter().cycle());
    for step in [1, 2, 3, 6] {
        let mut cluster = Cluster::new("", "2+1");
        machines().take(3).for_each(|(host, weight)| cluster.add(host, weight));
        cluster.upload(code, 1000);
        while cluster.nodes.len() < 9 {
            let old = cluster.nodes.len();
            machines().skip(old).take(step).for_each(|(host, weight)| cluster.add(host, weight));
            let moved = cluster.settle() as f64;
            let Situation { view, status, .. } = cluster.situation();
            let shares = view.stripe_topology(|_| false).shares(code).unwrap();
            let stored = 1000.0 * CHUNK_BYTES as f64;
            let due = |node: NodeId| stored * shares.of(node) as f64 / shares.usable() as f64;
            let newcomers: f64 = cluster.nodes[old..].iter().map(|(node, _)| due(*node)).sum();
            assert!(moved <= 1.2 * newcomers, "{step}, {old}: moved {moved} for {newcomers}");
            // The cluster is full when its first node is.
            for (node, shards) in status.nodes {
                assert!(due(node) >= 0.95 * shards.bytes as f64, "{step}, {old}: {node} has {shards:?}");
            }
        }
    }
}

#[test]
fn a_small_store_is_balanced_only_for_a_new_node() {
    let small = |balance_floor_bytes| {
        let mut cluster = Cluster { balance_floor_bytes, ..Cluster::new("abcde", "2+1") };
        cluster.upload("2+1".parse().unwrap(), 50);
        cluster
    };
    assert!(small(0).settle() > 0, "chance has left it uneven");
    let mut cluster = small(JobSettings::default().balance_floor_bytes);
    assert_eq!(cluster.settle(), 0);
    cluster.add('f', 1);
    cluster.settle();
    let (newcomer, shards) = cluster.situation().status.nodes[5];
    assert_eq!((newcomer, shards.count), (NodeId(6), 13), "half of its 25");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn shards_leave_room_for_clients_and_all_find_a_place_if_they_fit(
        old in prop::collection::vec((1..3u32, prop_oneof![Just(100), 50..100u64]), 4..8),
        new in prop::collection::vec((1..9u32, 50..300u64), 0..3),
        hosts in prop::sample::select(vec!["a", "abc", "abcdefghij"]),
        first in prop::sample::select(vec![NodeState::Active, NodeState::Draining, NodeState::Lost]),
    ) {
        let (mut cluster, mut hosts) = (Cluster::new("", "2+2"), hosts.chars().cycle());
        old.iter().for_each(|(weight, _)| cluster.add(hosts.next().unwrap(), *weight));
        cluster.upload("2+2".parse().unwrap(), 150);
        for ((node, shards), (_, percent)) in cluster.situation().status.nodes.into_iter().zip(old) {
            cluster.sizes.insert(node, shards.bytes * 100 / percent);
        }
        for (weight, shards) in new {
            cluster.add(hosts.next().unwrap(), weight);
            cluster.sizes.insert(NodeId(cluster.nodes.len() as u64), shards * CHUNK_BYTES / 2);
        }
        cluster.set_state(1, first);
        let before = cluster.situation();
        let store = esker_cluster::room::store(&before.view, &|node| before.liveness.get(&node).cloned(), &before.status);
        let fits = before.view.code().is_some() && store.unwrap().shortfall_bytes() == 0;
        cluster.settle();
        let after = cluster.situation();
        prop_assert!(!fits || after.stranded_shards() == 0, "{:?} of {:?}", after.status.nodes, cluster.sizes);
        for node in cluster.sizes.keys() {
            let (was, is) = (before.room(*node).unwrap(), after.room(*node).unwrap());
            prop_assert!(is.can_take(0, Mark::Clients) || is.free_bytes >= was.free_bytes, "{was:?}, {is:?}");
            prop_assert!(!(fits && is.is_well_below(Mark::Clients)), "{is:?}");
        }
    }

    /// `settle` checks every task, and that there is a last one.
    #[test]
    fn any_cluster_comes_to_rest_with_nothing_left_that_could_be_placed(
        old in prop::collection::vec((prop::char::range('a', 'f'), 1..5u32), 3..10),
        new in prop::collection::vec((prop::char::range('a', 'h'), 1..5u32), 0..4),
        codes in prop::collection::vec(prop::sample::select(vec!["1+2", "2+1", "2+2", "4+2"]), 1..3),
        mode in prop::sample::select(vec!["off", "auto", "2+1", "3+2"]),
        faults in prop::collection::vec((1..4u64, 0..5u8), 0..3),
        recoding in prop::sample::select(vec![Recoding::Urgent, Recoding::Damaged, Recoding::All]),
        balance_floor_bytes in prop::sample::select(vec![0, 2 * CHUNK_BYTES]),
    ) {
        let mut cluster = Cluster { recoding, balance_floor_bytes, ..Cluster::new("", mode) };
        old.iter().for_each(|(host, weight)| cluster.add(*host, *weight));
        codes.iter().for_each(|code| cluster.upload(code.parse().unwrap(), 30));
        new.iter().for_each(|(host, weight)| cluster.add(*host, *weight));
        for (node, fault) in BTreeMap::from_iter(faults) {
            match fault {
                0 => cluster.mark(node, Presence::Missing),
                1 => cluster.stop(node).overdue = false,
                2 => cluster.stop(node).overdue = true,
                3 => cluster.set_state(node, NodeState::Draining),
                _ => cluster.set_state(node, NodeState::Lost),
            }
        }
        cluster.settle();
        let situation = cluster.situation();
        let topology = situation.view.stripe_topology(|node| situation.has_failed(node));
        let has_room = |node| situation.has_room(node).then_some(0);
        let placeable = |stripe: &&CheckedStripe| topology.choose(stripe.row.code, has_room).is_some();
        for stripe in cluster.stripes.iter().filter(|stripe| stripe.is_readable()).filter(placeable) {
            let nodes = Draft::new(stripe).nodes;
            prop_assert!(!stripe.shards.contains(&Presence::Missing), "{stripe:?}");
            prop_assert!(nodes.iter().all(|node| !situation.is_leaving(*node)), "{stripe:?}");
            let is_waiting = stripe.shards.contains(&Presence::Unknown);
            prop_assert!(is_waiting || topology.is_spread(stripe.row.code, &nodes), "{stripe:?}");
        }
    }
}
