//! The walk when a second thing goes wrong: lost stripes, failing targets, and restarts of the leader.

use crate::stripes::{
    LOST_AFTER, MINUTE, coded, dependents, is_complete, lose, nodes, remove, report, rested, set_paused,
    shards_on,
};
use crate::support::{Options, World};
use esker_cluster::ClusterView;
use esker_cluster::stripe::{Dependents, estimate_dependents};
use esker_index::command::RecordLoss;
use esker_index::outcome::Refusal;
use esker_index::query::GetErasureStatus;
use esker_index::records::LossState;
use esker_types::{GroupId, NodeId, NodeState};

/// The answer in a store that is too large to search.
fn estimate(world: &World, node: NodeId) -> Dependents {
    let liveness = &world.process(world.running()[0]).census.liveness;
    let (view, status) = (ClusterView::new(world.index.topology()), world.index.ask(&GetErasureStatus));
    estimate_dependents(&view, &status, &|other| liveness.of(other), node)
}

/// erasure 21
#[tokio::test(start_paused = true)]
async fn a_count_from_before_a_node_went_down_does_not_give_it_up() {
    let mut world = coded(nodes(3), "2+1", 2).await;
    let (damaged, down) = (NodeId(2), NodeId(3));
    world.disk(damaged).set_full(true);
    lose(&world, shards_on(&world, damaged)[0]);
    set_paused(&world, true);
    world.until("it is counted", |world| report(world).without_spare == 1).await;
    world.kill(down).await;
    world
        .until("it is counted again", |world| {
            assert_ne!(estimate(world, down), Dependents::None);
            estimate(world, down) == Dependents::Possible
        })
        .await;

    world.disk(damaged).set_full(false);
    world.restart(down);
    world.until("it is repaired", |world| report(world).damaged == 0).await;
    world.kill(down).await;
    assert_eq!(estimate(&world, down), Dependents::Unchecked);
    world.until("it can be spared", |world| estimate(world, down) == Dependents::None).await;
}

#[tokio::test(start_paused = true)]
async fn a_silent_node_without_shards_is_not_lost_while_it_may_have_a_last_replica() {
    let mut world = coded(Options { lost_after: LOST_AFTER, ..nodes(4) }, "2+1", 1).await;
    let (_, row) = world.stripes().remove(0);
    let silent = (1..=4).map(NodeId).find(|node| shards_on(&world, *node).is_empty()).unwrap();
    world.kill(silent).await;
    row.shards[..2].iter().for_each(|shard| lose(&world, *shard));
    world.until("its replicas have moved", |world| !world.shares().contains_key(&silent)).await;
    world.pass(MINUTE).await;
    assert_eq!(world.state_of(silent), NodeState::Active);
    assert_eq!(dependents(&world, silent).await, Dependents::AtLeast(1));
}

/// erasure 38
#[tokio::test(start_paused = true)]
async fn a_lost_stripe_holds_up_neither_a_drain_nor_the_removal_of_a_lost_node() {
    let mut world = coded(nodes(5), "2+1", 1).await;
    let (_, row) = world.stripes().remove(0);
    let (lost, drained) = (row.shards[0].node, row.shards[2].node);
    lose(&world, row.shards[1]);
    world.kill(lost).await;
    world.set_state(lost, NodeState::Lost);
    world.unseat(lost);
    world.until("it is removed", |world| world.state_of(lost) == NodeState::Removed).await;
    assert_eq!((shards_on(&world, lost).len(), report(&world).unreadable), (1, 1));

    world.set_state(drained, NodeState::Draining);
    world.until("its shard has moved", |world| shards_on(world, drained).is_empty()).await;
    world.moved().await;
    assert_eq!(remove(&world, drained), Ok(()));
}

/// erasure 21
#[tokio::test(start_paused = true)]
async fn a_node_that_lost_its_shard_of_a_lost_stripe_can_be_given_up_once_that_is_accepted() {
    let mut world = coded(nodes(4), "2+1", 1).await;
    let (blob, row) = world.stripes().remove(0);
    let drained = row.shards[0].node;
    row.shards[..2].iter().for_each(|shard| lose(&world, *shard));
    world.set_state(drained, NodeState::Draining);
    world.until("it is counted", |world| report(world).unreadable == 1).await;
    assert_eq!((remove(&world, drained), report(&world).stuck_shards), (Err(Refusal::NodeInUse), 1));

    world.kill(drained).await;
    world.until("it is in doubt", |world| estimate(world, drained) == Dependents::Possible).await;
    assert_eq!(dependents(&world, drained).await, Dependents::AtLeast(1));
    let accept = RecordLoss { state: LossState::Accepted, blobs: vec![blob] };
    world.index.apply(GroupId::DIRECTORY, accept.into()).unwrap();
    assert_eq!(dependents(&world, drained).await, Dependents::None);
    world.until("the report agrees", |world| estimate(world, drained) == Dependents::None).await;

    world.set_state(drained, NodeState::Lost);
    world.unseat(drained);
    world.until("it is removed", |world| world.state_of(drained) == NodeState::Removed).await;
}

#[tokio::test(start_paused = true)]
async fn a_repair_goes_to_another_node_if_its_target_answers_but_stores_nothing() {
    let world = coded(nodes(4), "2+1", 1).await;
    let (blob, row) = world.stripes().remove(0);
    lose(&world, row.shards[0]);
    world.disk(row.shards[0].node).hold_puts(true);
    set_paused(&world, true);
    world.until("it is repaired", |world| is_complete(world, blob)).await;
    assert_eq!(shards_on(&world, row.shards[0].node), []);
}

/// erasure 21
#[tokio::test(start_paused = true)]
async fn a_node_stays_overdue_and_gets_no_data_when_the_leader_restarts() {
    let mut world = coded(Options { lost_after: LOST_AFTER, ..nodes(4) }, "3+1", 2).await;
    let (leader, dead) = (NodeId(1), NodeId(4));
    world.kill(dead).await;
    world.until("its replicas have moved", |world| !world.shares().contains_key(&dead)).await;
    world.moved().await;
    world.kill(leader).await;
    world.restart(leader);
    world.index.set_leader(Some(leader));
    world.pass(MINUTE).await;
    assert!(world.process(leader).census.liveness.of(dead).unwrap().overdue);
    assert_eq!((world.moving(), report(&world).overdue[0]), (0, Some(dead)));

    world.restart(dead);
    rested(&world).await;
    assert_eq!(report(&world).overdue[0], None);
}
