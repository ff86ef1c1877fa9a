//! Placement groups on nodes whose sizes have nothing to do with their weights. Moves begin a batch at a time.

use super::store;
use esker_durability::room::{Mark, Room};
use esker_durability::{Domain, Eligibility, GroupRoom, PlanNode, admit, batch, first_placement, plan};
use esker_types::NodeId;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::num::{NonZeroU8, NonZeroU16};

const GROUPS: NonZeroU16 = NonZeroU16::new(128).unwrap();
const REPLICAS: NonZeroU8 = NonZeroU8::new(3).unwrap();
const GROUP_BYTES: u64 = 1000;

struct Cluster {
    nodes: Vec<PlanNode>,
    /// The host and the size of each node.
    disks: Vec<(usize, u64)>,
    sets: Vec<Vec<NodeId>>,
}

impl Cluster {
    fn add(&mut self, host: usize, weight: u32, size_bytes: u64) {
        let (id, domain) =
            (NodeId(self.nodes.len() as u64), Domain { zone: String::new(), host: host.to_string() });
        self.nodes.push(PlanNode { id, weight, domain, eligibility: Eligibility::Stays, room: None });
        self.disks.push((host, size_bytes));
    }

    fn held(&self, at: usize) -> usize {
        self.sets.iter().filter(|set| set.contains(&self.nodes[at].id)).count()
    }

    fn room(&self, at: usize) -> Room {
        let size_bytes = self.disks[at].1;
        Room { free_bytes: size_bytes - self.held(at) as u64 * GROUP_BYTES, size_bytes }
    }

    /// Carries out moves until there are none. The planner takes groups to be of this size.
    fn settle(&mut self, group_bytes: u64, moves_max: usize) {
        for _ in 0..400 {
            for at in 0..self.nodes.len() {
                let (room, held) = (self.room(at), self.held(at));
                self.nodes[at].room = Some(GroupRoom {
                    room,
                    held,
                    arriving: 0,
                    unswept: 0,
                    is_closed: false,
                    group_bytes,
                    blob_bytes: 1,
                });
            }
            let admitted = admit(&self.nodes, &self.sets, plan(&self.nodes, &self.sets, REPLICAS));
            if admitted.is_empty() {
                return;
            }
            let mut rooms: Vec<Room> = (0..self.nodes.len()).map(|at| self.room(at)).collect();
            for change in batch(&admitted, &BTreeMap::new(), moves_max) {
                let set = &mut self.sets[usize::from(change.group.0)];
                let gone = self.nodes.iter().filter(|node| node.eligibility == Eligibility::Gone);
                let has_quorum = gone.filter(|node| set.contains(&node.id)).count() < 2;
                for node in change.target.iter().filter(|node| !set.contains(node)) {
                    let room = &mut rooms[usize::try_from(node.0).unwrap()];
                    *room = room.taking(GROUP_BYTES);
                    assert!(!has_quorum || room.can_take(0, Mark::Clients), "{change:?} takes clients' room");
                    assert!(!room.is_well_below(Mark::Clients), "{change:?} takes the last room");
                }
                assert_eq!(change.target.len(), 3);
                *set = change.target;
            }
        }
        panic!("the plans do not come to rest");
    }
}

#[test]
fn a_group_without_a_quorum_goes_first_and_may_take_some_of_the_clients_room() {
    let sets = [[0, 1, 2], [0, 2, 3]].map(|set| set.map(NodeId).to_vec()).to_vec();
    let mut cluster = Cluster { nodes: Vec::new(), disks: Vec::new(), sets };
    (0..5).for_each(|host| cluster.add(host, 1, 0));
    cluster.nodes[2].eligibility = Eligibility::Gone;
    cluster.nodes[3].eligibility = Eligibility::Gone;
    let changes = plan(&cluster.nodes, &cluster.sets, REPLICAS);
    for (free_bytes, expected) in [(7000, vec![1, 0]), (6000, vec![1]), (3500, vec![1]), (2500, vec![])] {
        let room = Room { free_bytes, size_bytes: 100_000 };
        cluster.nodes[4].room = Some(GroupRoom {
            room,
            held: 0,
            arriving: 0,
            unswept: 0,
            is_closed: false,
            group_bytes: GROUP_BYTES,
            blob_bytes: 1,
        });
        let mut admitted = admit(&cluster.nodes, &cluster.sets, changes.clone());
        admitted.retain(|change| change.target.contains(&NodeId(4)));
        let groups: Vec<u16> = batch(&admitted, &BTreeMap::new(), 2).iter().map(|it| it.group.0).collect();
        assert_eq!(groups, expected, "{free_bytes} bytes are free");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 4, ..ProptestConfig::default() })]

    #[test]
    fn groups_come_to_rest_with_room_on_every_node_if_they_fit(
        old in prop::collection::vec((2..5_u32, prop_oneof![Just(100), 50..100_u64]), 4..8),
        new in prop::collection::vec((1..9_u32, 30..200_u64), 0..3),
        hosts in prop::sample::select(vec![1_usize, 2, 3, 4, 10]),
        fates in prop::collection::vec(prop::sample::select(vec![Eligibility::Leaves, Eligibility::Gone]), 0..3),
        (estimate, moves_max) in (GROUP_BYTES..GROUP_BYTES * 5 / 4, 4..20_usize),
    ) {
        let mut cluster = Cluster { nodes: Vec::new(), disks: Vec::new(), sets: Vec::new() };
        old.iter().enumerate().for_each(|(at, (weight, _))| cluster.add(at % hosts, *weight, 0));
        cluster.sets = first_placement(&cluster.nodes, GROUPS, REPLICAS);
        for (at, (_, percent)) in old.iter().enumerate() {
            cluster.disks[at].1 = cluster.held(at) as u64 * GROUP_BYTES * 100 / percent;
        }
        for (weight, groups) in new {
            cluster.add(cluster.nodes.len() % hosts, weight, groups * GROUP_BYTES);
        }
        cluster.nodes.iter_mut().zip(&fates).for_each(|(node, fate)| node.eligibility = *fate);
        cluster.settle(estimate, moves_max);

        let staying = &cluster.disks[fates.len()..];
        if staying.len() >= 3 && store(staying, u64::from(GROUPS.get()) * GROUP_BYTES).shortfall_bytes() == 0 {
            let state: Vec<_> = (0..cluster.nodes.len()).map(|at| (cluster.held(at), cluster.room(at))).collect();
            let (left, stayed) = state.split_at(fates.len());
            prop_assert!(left.iter().all(|(held, _)| *held == 0), "{state:?}");
            prop_assert!(stayed.iter().all(|(_, room)| !room.is_well_below(Mark::Clients)), "{state:?}");
        }
    }
}
