//! Deleting blobs on the nodes that they belong on (scale 18).

use crate::support::{Call, Fault, World, blob, record, state};
use esker_cluster::HealthOptions;
use esker_rpc::{BlobStore as _, StorageError};
use esker_types::{BlobId, DataId, GroupId, NodeId, NodeInfo, NodeRole, NodeRoles, NodeState};
use std::time::Duration;

fn blobs(numbers: std::ops::Range<u64>) -> Vec<BlobId> {
    numbers.map(blob).collect()
}

/// The nodes that did not confirm.
async fn delete(world: &World, blobs: &[BlobId]) -> Vec<u64> {
    let unconfirmed = world.store.delete(blobs).await.unwrap();
    assert!(unconfirmed.iter().all(|one| one.blobs == blobs));
    unconfirmed.iter().map(|one| one.node.0).collect()
}

fn asked(world: &World, nodes: u64) -> Vec<usize> {
    (1..=nodes).map(|node| world.node(node).seen(Call::Delete).begun).collect()
}

#[tokio::test(start_paused = true)]
async fn only_the_replicas_and_the_target_are_told() {
    let world = World::placed(4, vec![state(0, 2, &[1, 2], &[2, 3])]).await;
    for number in 0..2500 {
        world.everywhere(blob(number), 1);
    }
    assert_eq!(delete(&world, &blobs(0..2500)).await, [0; 0]);
    for node in 1..=3 {
        assert!(blobs(0..2500).into_iter().all(|blob| world.node(node).stored(blob).is_none()));
    }
    assert_eq!(delete(&world, &[]).await, [0; 0]);
    assert_eq!(asked(&world, 4), [3, 3, 3, 0], "in batches");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_does_not_confirm_is_named_and_then_left_alone_for_a_while() {
    let world = World::new(3).await;
    for (asked, fault) in
        [(1, Fault::Refuse(StorageError::Failed("injected".to_owned()))), (2, Fault::Stall(0))]
    {
        world.node(2).set(Call::Delete, fault);
        for again in ["the first time", "a node that has just failed is left alone"] {
            assert_eq!(delete(&world, &blobs(0..10)).await, [2]);
            assert_eq!(world.node(2).seen(Call::Delete).begun, asked, "{again}");
        }
        tokio::time::advance(HealthOptions::default().pause_max).await;
    }
    world.node(2).heal();
    assert_eq!(delete(&world, &blobs(0..10)).await, [0; 0]);
    assert_eq!(world.node(2).deletions(), blobs(0..10));
}

#[tokio::test(start_paused = true)]
async fn a_stalled_node_does_not_hold_up_a_deletion_without_end() {
    let world = World::new(3).await;
    world.node(3).set(Call::Delete, Fault::Stall(0));
    let begun = tokio::time::Instant::now();
    assert_eq!(delete(&world, &blobs(0..10)).await, [3]);
    assert_eq!(begun.elapsed(), Duration::from_secs(30));
}

#[tokio::test(start_paused = true)]
async fn a_shard_is_deleted_on_the_node_in_its_id_or_else_on_all_that_may_have_data() {
    let world = World::placed(6, vec![state(0, 1, &[1, 2], &[3])]).await;
    let gateway = NodeRoles::new([NodeRole::Gateway]).unwrap();
    world.topology.change(|topology| {
        let mut set = |number: u64, node_state, roles| {
            let (id, mut record) = record(NodeId(number), node_state);
            record.info = NodeInfo { roles, ..record.info };
            let at = usize::try_from(number).unwrap() - 1;
            topology.nodes[at] = (id, record);
        };
        set(2, NodeState::Draining, NodeRoles::ALL);
        // It was told to keep no data any more, and still has some.
        set(3, NodeState::Active, gateway);
        set(4, NodeState::Lost, NodeRoles::ALL);
        set(5, NodeState::Removed, NodeRoles::ALL);
        set(6, NodeState::Active, gateway);
    });
    world.views.refresh().await.unwrap();
    let shard = DataId::shard(1, GroupId::DIRECTORY, 1);
    for (data, in_all) in
        [(shard, [1, 1, 1]), (shard.on(NodeId(2)), [1, 2, 1]), (shard.on(NodeId(4)), [1, 2, 1])]
    {
        assert_eq!(delete(&world, &[BlobId { data, chunk: 0 }]).await, [0; 0]);
        assert_eq!(asked(&world, 6), [in_all, [0; 3]].concat());
    }
}
