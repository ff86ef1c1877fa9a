//! The walk over the stripes: repairs, nodes that leave, balance and recoding.

use crate::support::{Options, World};
use esker_cluster::ClusterView;
use esker_cluster::stripe::{Dependents, WalkReport};
use esker_index::command::{PutReport, RecordLoss, SetErasure, SetNodeState};
use esker_index::outcome::Refusal;
use esker_index::query::{GetErasureStatus, ListUnreadable};
use esker_index::records::{LossState, ReportSource, ShardRef};
use esker_jobs::WalkTiming;
use esker_rpc::{StripeOutcome, StripePurpose, StripeTask};
use esker_types::{BlobId, Code, GroupId, NodeId, NodeState, Timestamp};
use std::time::Duration;

pub const MINUTE: Duration = Duration::from_secs(60);
pub const LOST_AFTER: Option<Duration> = Some(Duration::from_secs(120));

pub fn nodes(nodes: u64) -> Options {
    Options { nodes, groups: 16, ..Options::default() }
}

/// A cluster with so many stripes, in which no walk is due.
pub async fn coded(options: Options, code: &str, stripes: usize) -> World {
    let world = World::start(options).await;
    for _ in 0..stripes {
        world.client.upload(Code::BLOB_BYTES_MIN).await.unwrap();
    }
    world.code_all(code).await;
    rested(&world).await;
    world
}

pub fn report(world: &World) -> WalkReport {
    WalkReport::of(&world.index.ask(&GetErasureStatus))
}

/// Waits for a walk that began after now, and for those that it scheduled.
pub async fn rested(world: &World) {
    let (now, never) = (world.now(), Timestamp(0));
    world
        .until("walks have ended", |world| {
            let WalkReport { started_at, finished_at, repeat_at, retry_at, .. } = report(world);
            now <= started_at && started_at <= finished_at && (repeat_at, retry_at) == (never, never)
        })
        .await;
}

pub fn shards_on(world: &World, node: NodeId) -> Vec<ShardRef> {
    world.stripes().into_iter().flat_map(|(_, row)| row.shards).filter(|shard| shard.node == node).collect()
}

fn count_with(world: &World, code: &str) -> usize {
    world.stripes().iter().filter(|(_, row)| row.code.to_string() == code).count()
}

pub fn lose(world: &World, shard: ShardRef) {
    world.disk(shard.node).lose(shard.blob());
}

pub fn is_complete(world: &World, blob: BlobId) -> bool {
    world.stripe(blob).unwrap().shards.iter().all(|shard| world.disk(shard.node).has(shard.blob()))
}

/// Also starts a walk, as any change of the settings does.
pub fn set_paused(world: &World, paused: bool) {
    world.set_erasure(SetErasure { paused: Some(paused), ..SetErasure::default() });
}

pub fn remove(world: &World, node: NodeId) -> Result<(), Refusal> {
    world.index.apply(GroupId::DIRECTORY, SetNodeState { node, state: NodeState::Removed }.into()).map(drop)
}

pub async fn dependents(world: &World, node: NodeId) -> Dependents {
    let census = &world.process(world.running()[0]).census;
    census.dependents(&ClusterView::new(world.index.topology()), node).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_regular_walk_rebuilds_a_missing_shard_in_place_and_retries_until_that_works() {
    let walk = WalkTiming { interval: 5 * MINUTE, ..WalkTiming::default() };
    let world = coded(Options { walk, ..nodes(3) }, "2+1", 4).await;
    let (blob, row) = world.stripes().remove(1);
    let disk = world.disk(row.shards[0].node);
    lose(&world, row.shards[0]);
    disk.set_full(true);
    world.until("a repair has failed", |world| report(world).retry_at != Timestamp(0)).await;
    let failed = report(&world);
    assert_eq!((failed.damaged, failed.without_spare, failed.node_tolerance), (1, 1, 0));
    disk.set_full(false);
    world.pass(MINUTE).await;
    world.check_stripes();
    let repaired = world.stripe(blob).unwrap();
    assert_eq!((repaired.shards[0].node, &repaired.shards[1..]), (row.shards[0].node, &row.shards[1..]));
    assert_eq!((report(&world).damaged, report(&world).node_tolerance), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn the_stripe_with_the_fewest_shards_is_repaired_first_even_while_paused() {
    let world = coded(nodes(4), "2+2", 5).await;
    let (weakest, row) = world.stripes().remove(4);
    shards_on(&world, row.shards[0].node).into_iter().for_each(|shard| lose(&world, shard));
    lose(&world, row.shards[1]);
    world.disk(row.shards[1].node).hold_puts(true);
    set_paused(&world, true);
    world.pass(Duration::from_secs(3)).await;
    assert!(world.stripes().iter().all(|(blob, _)| !is_complete(&world, *blob)), "all wait for {weakest:?}");
    assert_eq!((report(&world).damaged, report(&world).without_spare), (5, 1));
    world.disk(row.shards[1].node).hold_puts(false);
    rested(&world).await;
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_down_for_a_while_counts_in_the_report_and_keeps_its_shards() {
    let mut world = coded(Options { lost_after: Some(60 * MINUTE), ..nodes(4) }, "2+1", 8).await;
    let (before, down) = (world.stripes(), NodeId(1));
    world.kill(down).await;
    rested(&world).await;
    let shards = shards_on(&world, down).len() as u64;
    assert!(shards > 0);
    assert_eq!((report(&world).damaged, report(&world).restart_blockers), (shards, shards));
    world.restart(down);
    rested(&world).await;
    assert_eq!((report(&world).damaged, report(&world).restart_blockers, world.stripes()), (0, 0, before));
}

/// erasure 21
#[tokio::test(start_paused = true)]
async fn a_silent_node_can_return_for_as_long_as_a_stripe_names_it() {
    let mut world = coded(Options { lost_after: LOST_AFTER, ..nodes(5) }, "4+1", 4).await;
    let (first, second) = (NodeId(4), NodeId(5));
    world.kill(first).await;
    world.until("its replicas have moved", |world| !world.shares().contains_key(&first)).await;
    world.pass(MINUTE).await;
    assert_eq!(world.state_of(first), NodeState::Active, "no node can take its shards");
    assert_eq!(dependents(&world, first).await, Dependents::None);

    world.kill(second).await;
    world.until("stripes are unavailable", |world| report(world).unavailable == 4).await;
    assert_eq!((report(&world).unreadable, dependents(&world, first).await), (0, Dependents::AtLeast(4)));

    world.restart(first);
    world.add(NodeId(6));
    world.until("the second is lost", |world| world.state_of(second) == NodeState::Lost).await;
    assert_eq!((shards_on(&world, second).len(), shards_on(&world, NodeId(6)).len()), (0, 4));
    world.check_stripes();
    world.settle().await;
    assert!(world.shares().contains_key(&first), "its drain has ended");
}

#[tokio::test(start_paused = true)]
async fn a_replaced_node_is_rebuilt_on_the_newcomer_and_only_then_removed() {
    let mut world = coded(nodes(3), "2+1", 4).await;
    let (old, new) = (NodeId(3), NodeId(4));
    world.kill(old).await;
    world.set_state(old, NodeState::Lost);
    world.unseat(old);
    world.pass(MINUTE).await;
    assert_eq!((world.state_of(old), report(&world).damaged), (NodeState::Lost, 4));
    world.add(new);
    world.until("it is removed", |world| world.state_of(old) == NodeState::Removed).await;
    assert_eq!(shards_on(&world, new).len(), 4);
    world.check_stripes();
}

/// erasure 20
#[tokio::test(start_paused = true)]
async fn stripes_wait_for_the_replacement_of_a_lost_node_before_they_take_a_narrower_code() {
    let walk = WalkTiming { replacement_wait: 3 * MINUTE, ..WalkTiming::default() };
    let mut world = coded(Options { walk, ..nodes(5) }, "3+2", 4).await;
    world.start_coding("auto");
    let old = NodeId(5);
    world.kill(old).await;
    world.set_state(old, NodeState::Lost);
    world.unseat(old);
    world.pass(2 * MINUTE).await;
    assert_eq!((count_with(&world, "3+2"), report(&world).damaged), (4, 4));
    world.until("it is removed", |world| world.state_of(old) == NodeState::Removed).await;
    assert_eq!(count_with(&world, "2+2"), 4);
    world.check_stripes();
    world.client.read_all().await;
}

/// erasure 38
#[tokio::test(start_paused = true)]
async fn a_shard_that_lands_on_a_drained_node_holds_up_its_removal_until_it_has_moved_too() {
    let world = coded(nodes(4), "2+1", 8).await;
    let drained = NodeId(4);
    let task = |blob: BlobId| {
        let seen = world.stripe(blob).unwrap();
        let nodes = vec![drained, seen.shards[1].node, seen.shards[2].node];
        StripeTask { blob, code: seen.code, seen, nodes, replace: vec![0], purpose: StripePurpose::Move }
    };
    set_paused(&world, true);
    world.set_state(drained, NodeState::Draining);
    world.moved().await;
    rested(&world).await;
    assert_eq!(shards_on(&world, drained), []);

    let view = ClusterView::new(world.index.topology());
    let worker = world.process(NodeId(1)).census.nodes.worker(&view, NodeId(1)).unwrap();
    assert_eq!(worker.change(vec![task(world.stripes()[0].0)]).await, Ok(vec![StripeOutcome::Done]));
    assert_eq!(remove(&world, drained), Err(Refusal::NodeInUse));
    world.until("the late shard has moved", |world| shards_on(world, drained).is_empty()).await;
    assert_eq!(remove(&world, drained), Ok(()));
    world.check_stripes();
}

/// erasure 39
#[tokio::test(start_paused = true)]
async fn after_damage_the_walk_is_repeated_even_by_another_leader() {
    let world = coded(nodes(3), "2+1", 2).await;
    let ((blob, row), damaged_at) = (world.stripes().remove(0), world.now());
    world.disk(row.shards[0].node).lose_part(|_| false);
    world.until("a walk has ended", |world| report(world).finished_at > damaged_at).await;
    world.pass(Duration::from_secs(30)).await;
    // To the walk, this is an upload that commits a shard from before the damage.
    lose(&world, row.shards[0]);
    world.index.set_leader(Some(NodeId(2)));
    world.until("it is repaired", |world| is_complete(world, blob)).await;
    assert!(report(&world).started_at >= damaged_at.plus_millis(60_000));
}

#[tokio::test(start_paused = true)]
async fn a_report_from_the_future_does_not_put_off_the_next_walk() {
    let world = coded(nodes(3), "2+1", 2).await;
    let ((blob, row), ahead) = (world.stripes().remove(0), world.now().plus_millis(365 * 86_400_000));
    lose(&world, row.shards[0]);
    let misdated = WalkReport { started_at: ahead, surveyed_at: ahead, finished_at: ahead, ..report(&world) };
    let put = PutReport { source: ReportSource::Walk, figures: misdated.figures() };
    world.index.apply(GroupId::DIRECTORY, put.into()).unwrap();
    world.until("it is repaired", |world| is_complete(world, blob)).await;
    assert!(report(&world).started_at < ahead);
}

#[tokio::test(start_paused = true)]
async fn a_lost_blob_is_recorded_and_counted_until_the_loss_is_accepted() {
    let world = coded(nodes(3), "2+1", 3).await;
    let (blob, row) = world.stripes().remove(1);
    row.shards[..2].iter().for_each(|shard| lose(&world, *shard));
    set_paused(&world, true);
    world.until("it is counted", |world| report(world).unreadable == 1).await;
    assert_eq!(world.index.ask(&ListUnreadable { after: None, limit: 10 }), [blob]);
    assert_eq!(dependents(&world, row.shards[2].node).await, Dependents::AtLeast(1), "it may have a replica");
    let accept = RecordLoss { state: LossState::Accepted, blobs: vec![blob] };
    world.index.apply(GroupId::DIRECTORY, accept.into()).unwrap();
    rested(&world).await;
    assert_eq!((report(&world).stripes, report(&world).damaged, report(&world).unreadable), (3, 0, 0));
    assert_eq!(dependents(&world, row.shards[2].node).await, Dependents::None, "its shard saves nothing");
}

#[tokio::test(start_paused = true)]
async fn a_new_node_gets_its_share_unless_that_is_paused_and_a_run_ends_only_then() {
    let mut world = coded(nodes(3), "2+1", 16).await;
    let (before, new, run_at) = (world.stripes(), NodeId(4), world.now());
    world.set_erasure(SetErasure { paused: Some(true), run_at: Some(run_at), ..SetErasure::default() });
    world.add(new);
    world.pass(Duration::from_secs(10)).await;
    rested(&world).await;
    assert_eq!((world.stripes(), report(&world).to_move_bytes), (before.clone(), 12 * (128 << 10)));

    let run_at = world.now();
    world.set_erasure(SetErasure { run_at: Some(run_at), ..SetErasure::default() });
    rested(&world).await;
    assert!(report(&world).finished_run_at < run_at);
    set_paused(&world, false);
    world.until("the run has ended", |world| report(world).finished_run_at == run_at).await;
    assert!((1..=4).all(|node| shards_on(&world, NodeId(node)).len() == 12));
    assert_eq!(world.stripes().iter().filter(|stripe| !before.contains(stripe)).count(), 12);
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn stripes_take_a_new_code_at_once_only_for_a_run_or_a_drain() {
    let world = coded(nodes(5), "2+1", 4).await;
    world.start_coding("3+2");
    rested(&world).await;
    assert_eq!((count_with(&world, "2+1"), report(&world).to_recode_bytes), (4, 4 * Code::BLOB_BYTES_MIN));
    let run_at = world.now();
    world.set_erasure(SetErasure { run_at: Some(run_at), ..SetErasure::default() });
    world.until("the run has ended", |world| report(world).finished_run_at == run_at).await;
    assert_eq!(count_with(&world, "3+2"), 4);

    world.start_coding("auto");
    set_paused(&world, true);
    world.set_state(NodeId(5), NodeState::Draining);
    world.until("the node is empty", |world| shards_on(world, NodeId(5)).is_empty()).await;
    assert_eq!(count_with(&world, "2+2"), 4);
    world.check_stripes();
    world.client.read_all().await;
}

#[tokio::test(start_paused = true)]
async fn recoding_begins_once_the_nodes_have_settled_and_yields_to_new_damage() {
    let (walk, wave) =
        (WalkTiming { recode_after: 5 * MINUTE, ..WalkTiming::default() }, 3 * StripeTask::PER_CALL_MAX);
    let world = coded(Options { walk, ..nodes(3) }, "2+1", 2 * wave + 1).await;
    let mode = Some("1+2".parse().unwrap());
    world.set_erasure(SetErasure { mode, bytes_per_second: Some(128 << 10), ..SetErasure::default() });
    let due = report(&world).nodes_changed_at.plus_millis(300_000);
    world.until("recoding begins", |world| report(world).started_at >= due).await;
    assert!(count_with(&world, "1+2") < wave);

    let (last, row) = world.stripes().pop().unwrap();
    world.disk(row.shards[0].node).lose_part(|blob| blob == row.shards[0].blob());
    world.until("it is repaired", |world| is_complete(world, last)).await;
    assert!(count_with(&world, "1+2") < 2 * wave, "it did not wait for its turn");
    world.until("all is recoded", |world| count_with(world, "2+1") == 0).await;
    world.check_stripes();
}
