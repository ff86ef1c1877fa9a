//! The stripe worker, and its races with other workers, deletions and the orphan sweep (erasure 7, 10 to 13, 16).

use crate::coding::{LENGTH, code_and_keep_replicas, replicated, unreadable};
use crate::stripes::{MINUTE, nodes, set_paused};
use crate::support::World;
use esker_cluster::Damage;
use esker_index::command::{Condemn, DropStripes, Reclaim, ReclaimStep, SetErasure};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{GarbageWork, ListGarbage};
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::{Storage as _, StripeOutcome, StripePurpose, StripeTask};
use esker_types::{BlobId, DataId, GroupId, NodeId, NodeState};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinHandle;

/// One blob at 2+2 on five nodes, without replicas.
async fn coded() -> (World, BlobId, StripeRecord) {
    let (world, blobs) = replicated(nodes(5), 1).await;
    world.code_all("2+2").await;
    world.index.stripe_commands.lock().unwrap().clear();
    let row = world.stripe(blobs[0]).unwrap();
    (world, blobs[0], row)
}

fn nodes_of(row: &StripeRecord) -> Vec<NodeId> {
    row.shards.iter().map(|shard| shard.node).collect()
}

fn spare(world: &World, row: &StripeRecord) -> NodeId {
    world.running().into_iter().find(|node| !nodes_of(row).contains(node)).unwrap()
}

/// Writes one shard anew on a node.
fn task(purpose: StripePurpose, blob: BlobId, seen: &StripeRecord, number: u8, to: NodeId) -> StripeTask {
    let mut nodes = nodes_of(seen);
    nodes[usize::from(number)] = to;
    StripeTask { blob, seen: seen.clone(), code: seen.code, nodes, replace: vec![number], purpose }
}

fn repair(blob: BlobId, seen: &StripeRecord, number: u8) -> StripeTask {
    task(StripePurpose::Repair, blob, seen, number, seen.shards[usize::from(number)].node)
}

fn recode(blob: BlobId, seen: &StripeRecord, code: &str, nodes: &[u64]) -> StripeTask {
    let (code, nodes) = (code.parse().unwrap(), nodes.iter().copied().map(NodeId).collect());
    StripeTask { blob, seen: seen.clone(), code, nodes, replace: Vec::new(), purpose: StripePurpose::Recode }
}

fn start(world: &World, worker: NodeId, task: StripeTask) -> JoinHandle<StripeOutcome> {
    let disk = world.disk(worker);
    tokio::spawn(async move { disk.change_stripes(vec![task]).await.unwrap().remove(0) })
}

async fn change(world: &World, task: StripeTask) -> StripeOutcome {
    start(world, NodeId(1), task).await.unwrap()
}

/// Starts a task on the second node, and returns once its command is on its way.
async fn stall(world: &World, task: StripeTask) -> (JoinHandle<StripeOutcome>, StripeRecord) {
    world.index.stall_stripes_of(Some(NodeId(2)));
    let outcome = start(world, NodeId(2), task);
    (outcome, proposed(world).await)
}

async fn proposed(world: &World) -> StripeRecord {
    world.until("a row is proposed", |world| !world.index.stripe_commands.lock().unwrap().is_empty()).await;
    world.index.stripe_commands.lock().unwrap()[0].changes[0].new.clone()
}

async fn resume(world: &World, outcome: JoinHandle<StripeOutcome>) -> StripeOutcome {
    world.index.stall_stripes_of(None);
    outcome.await.unwrap()
}

pub fn garbage(world: &World) -> Vec<GarbageWork> {
    world.index.ask(&ListGarbage { before: world.now().plus_millis(1), limit: 100 })
}

pub fn garbage_ids(world: &World) -> BTreeSet<DataId> {
    garbage(world).into_iter().flat_map(|work| work.data).map(|(data, _)| data).collect()
}

fn ids(shards: &[ShardRef]) -> BTreeSet<DataId> {
    shards.iter().map(|shard| shard.data).collect()
}

#[track_caller]
fn assert_failed(outcome: StripeOutcome, why: &str) {
    assert!(matches!(&outcome, StripeOutcome::Failed(text) if text.contains(why)), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn a_shard_that_moves_away_and_back_is_only_copied_and_survives_the_late_deletion() {
    let (world, blob, row) = coded().await;
    let (first, other) = (row.shards[0], spare(&world, &row));
    let kept_reads =
        || row.shards[1..].iter().map(|it| world.disk(it.node).reads.load(Ordering::SeqCst)).sum::<u64>();
    let before = kept_reads();
    for to in [other, first.node] {
        let task = task(StripePurpose::Move, blob, &world.stripe(blob).unwrap(), 0, to);
        assert_eq!(change(&world, task).await, StripeOutcome::Done);
    }
    assert_eq!((kept_reads(), nodes_of(&world.stripe(blob).unwrap())), (before, nodes_of(&row)));
    assert!(garbage_ids(&world).contains(&first.data));
    for data in garbage_ids(&world) {
        world.running().into_iter().for_each(|node| world.disk(node).lose(BlobId { data, chunk: 0 }));
    }
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_wrong_shard_is_neither_copied_nor_decoded_but_repaired_along_the_way() {
    let (world, blob, row) = coded().await;
    for shard in &row.shards[..2] {
        world.disk(shard.node).falsify(shard.blob(), 7);
    }
    let task = task(StripePurpose::Move, blob, &row, 0, spare(&world, &row));
    assert_eq!(change(&world, task).await, StripeOutcome::Done);
    assert_eq!(garbage_ids(&world), ids(&row.shards[..2]));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_stripe_is_recoded_from_any_k_shards_and_invalid_tasks_fail_alone() {
    let (world, blob, row) = coded().await;
    world.disk(row.shards[0].node).lose(row.shards[0].blob());
    let tasks = vec![
        recode(blob, &row, "3+2", &[1, 2, 3, 4]),
        recode(blob, &row, "2+1", &[1, 2, 2]),
        StripeTask { replace: vec![4], ..repair(blob, &row, 0) },
        StripeTask { replace: vec![], ..repair(blob, &row, 0) },
        StripeTask { replace: vec![1], ..task(StripePurpose::Move, blob, &row, 0, spare(&world, &row)) },
        recode(blob, &row, "3+2", &[1, 2, 3, 4, 5]),
    ];
    let mut outcomes = world.disk(NodeId(1)).change_stripes(tasks).await.unwrap();
    assert_eq!(outcomes.pop(), Some(StripeOutcome::Done));
    outcomes.into_iter().for_each(|outcome| assert_failed(outcome, "invalid task"));
    assert_eq!((world.stripe(blob).unwrap().code.width(), garbage_ids(&world)), (5, ids(&row.shards)));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_stripe_below_k_shards_is_rebuilt_from_a_right_replica() {
    let (world, blobs) = replicated(nodes(3), 1).await;
    let blob = blobs[0];
    code_and_keep_replicas(&world, blob, "2+1").await;
    let row = world.stripe(blob).unwrap();
    row.shards[..2].iter().for_each(|shard| world.disk(shard.node).lose(shard.blob()));
    [1, 2].into_iter().for_each(|node| world.disk(NodeId(node)).falsify(blob, 0));
    assert_eq!(change(&world, repair(blob, &row, 0)).await, StripeOutcome::Done);
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_stripe_is_unreadable_only_once_every_node_has_answered_or_is_lost() {
    let (world, blob, row) = coded().await;
    row.shards[..2].iter().for_each(|shard| world.disk(shard.node).lose(shard.blob()));
    let (worker, silent) = (row.shards[0].node, row.shards[3].node);
    world.cut_off(silent, true);
    assert_failed(start(&world, worker, repair(blob, &row, 0)).await.unwrap(), "cut off");
    world.set_state(silent, NodeState::Lost);
    assert_eq!(start(&world, worker, repair(blob, &row, 0)).await.unwrap(), StripeOutcome::Unreadable);
}

#[tokio::test(start_paused = true)]
async fn a_slow_repair_does_not_commit_over_a_newer_stripe() {
    let (world, blob, row) = coded().await;
    let (slow, proposed) = stall(&world, repair(blob, &row, 0)).await;
    assert_eq!(change(&world, repair(blob, &row, 1)).await, StripeOutcome::Done);
    assert_eq!(resume(&world, slow).await, StripeOutcome::Superseded);
    assert_eq!(garbage_ids(&world), ids(&[row.shards[1], proposed.shards[0]]));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_new_shard_that_the_orphan_sweep_has_condemned_is_not_committed() {
    let (world, blob, row) = coded().await;
    let (slow, proposed) = stall(&world, repair(blob, &row, 0)).await;
    world.index.apply(GroupId::DIRECTORY, Condemn { data: vec![proposed.shards[0].data] }.into()).unwrap();
    assert_failed(resume(&world, slow).await, &Refusal::DataSettled.to_string());
    assert_eq!(world.stripe(blob), Some(row));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn shards_that_were_committed_without_a_reply_survive_every_retry() {
    let (world, blob, row) = coded().await;
    world.index.loses_stripe_replies.store(true, Ordering::SeqCst);
    assert_failed(change(&world, repair(blob, &row, 0)).await, "unknown");
    assert_eq!(change(&world, repair(blob, &row, 0)).await, StripeOutcome::Superseded);
    let [command] = &world.index.stripe_commands.lock().unwrap().clone()[..] else {
        panic!("proposed twice")
    };
    let refused = vec![(0, Refusal::StripesMoved)];
    assert_eq!(
        world.index.apply(GroupId::DIRECTORY, command.clone().into()),
        Ok(Done::StripesSet { refused })
    );
    assert_eq!(garbage_ids(&world), ids(&row.shards[..1]));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_stalls_while_its_new_shards_vanish_leaves_the_good_stripe() {
    let (world, blob, row) = coded().await;
    let lose_new = |node| {
        let disk = world.disk(NodeId(node));
        disk.blobs()
            .into_iter()
            .filter(|it| !ids(&row.shards).contains(&it.data))
            .for_each(|it| disk.lose(it));
    };
    // Before the shards are read back.
    world.disk(NodeId(3)).hold_puts(true);
    let slow = start(&world, NodeId(2), recode(blob, &row, "2+1", &[1, 2, 3]));
    world.pass(Duration::from_secs(5)).await;
    lose_new(1);
    world.disk(NodeId(3)).hold_puts(false);
    assert_failed(slow.await.unwrap(), "no such blob");
    assert_eq!(garbage_ids(&world).len(), 3, "shards that were never proposed are discarded");

    // And after.
    let (slow, _) = stall(&world, recode(blob, &row, "2+1", &[1, 2, 3])).await;
    world.pass(MINUTE).await;
    [1, 2, 3].into_iter().for_each(lose_new);
    assert_failed(resume(&world, slow).await, &Refusal::Expired.to_string());
    assert_eq!(world.stripe(blob), Some(row));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn data_that_is_deleted_while_it_is_coded_leaves_no_stripe_and_no_held_shard() {
    for is_reclaimed_first in [true, false] {
        let (world, blobs) = replicated(nodes(3), 1).await;
        let blob = blobs[0];
        // Garbage is still held, and keeps its replicas until it is due.
        world.client.forget(blob.data).await;
        world.running().into_iter().for_each(|node| world.disk(node).plant(blob, LENGTH));
        world.pass(2 * MINUTE).await;
        world.index.stall_stripes_of(Some(world.placement_of(blob).replicas[0]));
        world.start_coding("2+1");
        let row = proposed(&world).await;
        let GarbageWork { entry, reclaimed, .. } = garbage(&world).remove(0);
        let reclaim = || world.index.apply(GroupId::DIRECTORY, Reclaim { entry, reclaimed }.into());
        if is_reclaimed_first {
            reclaim().unwrap();
        }
        world.index.stall_stripes_of(None);
        world.pass(MINUTE).await;
        if !is_reclaimed_first {
            assert_eq!(reclaim(), Err(Refusal::HasStripes));
            let steps = vec![ReclaimStep { entry, reclaimed }];
            world.index.apply(GroupId::DIRECTORY, DropStripes { steps, from: None }.into()).unwrap();
            reclaim().unwrap();
        }
        assert_eq!((world.stripes(), garbage_ids(&world)), (vec![], ids(&row.shards)));
        world.index.check();
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_shard_is_replaced_without_a_walk_even_while_coding_is_paused() {
    let (world, blob, row) = coded().await;
    set_paused(&world, true);
    let [rotten, intact, wrong, _] = row.shards[..] else { unreachable!() };
    world.disk(rotten.node).rot(rotten.blob());
    world.disk(rotten.node).set_full(true);
    world.report(rotten.node, rotten.blob());
    world.report(intact.node, intact.blob());
    world.until("it is replaced", |world| garbage_ids(world) == ids(&[rotten])).await;
    assert_eq!(world.stripe(blob).unwrap().shards[0].node, spare(&world, &row), "its own node refuses it");

    // Only a reader, on any node, can notice this.
    world.disk(wrong.node).falsify(wrong.blob(), 0);
    world.process(intact.node).damage.report(Damage { node: wrong.node, blob: wrong.blob() });
    world.until("that is replaced too", |world| garbage_ids(world) == ids(&[rotten, wrong])).await;
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_stripe_beyond_repair_is_recorded_until_enough_shards_are_back() {
    let (world, blobs) = replicated(nodes(3), 1).await;
    world.code_all("2+1").await;
    let shards = world.stripe(blobs[0]).unwrap().shards;
    shards[..2].iter().for_each(|shard| world.disk(shard.node).falsify(shard.blob(), 0));
    world.report(shards[0].node, shards[0].blob());
    world.pass(MINUTE).await;
    assert_eq!(unreadable(&world), blobs);
    world.disk(shards[1].node).falsify(shards[1].blob(), 0);
    world.until("the record is cleared", |world| unreadable(world).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_shard_that_no_node_takes_is_left_to_the_walk() {
    let (world, blobs) = replicated(nodes(3), 1).await;
    world.code_all("2+1").await;
    let [rotten, kept, _] = world.stripe(blobs[0]).unwrap().shards[..] else { unreachable!() };
    world.disk(rotten.node).rot(rotten.blob());
    world.disk(rotten.node).set_full(true);
    let (reported_at, before) = (world.now(), world.disk(kept.node).reads.load(Ordering::SeqCst));
    world.report(rotten.node, rotten.blob());
    world.pass(5 * MINUTE).await;
    assert!(world.node_report(rotten.node).walk_wanted_at >= reported_at);
    assert_eq!(world.disk(kept.node).reads.load(Ordering::SeqCst), before + 2);
    assert_eq!(world.process(rotten.node).background.status().damage_pending, 0);
}

#[tokio::test(start_paused = true)]
async fn a_repair_in_place_goes_elsewhere_once_its_node_has_failed_to_store_it() {
    let (world, blob, row) = coded().await;
    world.disk(row.shards[0].node).hold_puts(true);
    assert_failed(change(&world, repair(blob, &row, 0)).await, "did not store");
    assert_eq!(change(&world, repair(blob, &row, 0)).await, StripeOutcome::Done);
    assert_eq!(world.stripe(blob).unwrap().shards[0].node, spare(&world, &row));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn a_repair_or_move_may_change_the_code_and_ignores_the_pause_and_the_erasure_rate() {
    let (world, blob, row) = coded().await;
    world.set_erasure(SetErasure { paused: Some(true), bytes_per_second: Some(1), ..SetErasure::default() });
    assert_failed(change(&world, recode(blob, &row, "2+1", &[1, 2, 3])).await, "paused");
    world.set_state(row.shards[0].node, NodeState::Draining);
    let others: Vec<u64> = (1..=5).filter(|node| *node != row.shards[0].node.0).collect();
    for (purpose, code, width) in [(StripePurpose::Move, "2+1", 3), (StripePurpose::Repair, "2+2", 4)] {
        let task =
            StripeTask { purpose, ..recode(blob, &world.stripe(blob).unwrap(), code, &others[..width]) };
        assert_eq!(change(&world, task).await, StripeOutcome::Done);
        assert_eq!(world.stripe(blob).unwrap().code.to_string(), code);
        world.check_stripes();
    }
}

#[tokio::test(start_paused = true)]
async fn changes_that_exceed_the_workers_memory_wait_before_they_read() {
    let (world, _) = replicated(nodes(3), 0).await;
    // A repair of one at 1+2 reserves 24 of the 64 MiB.
    for _ in 0..3 {
        world.client.upload(4 << 20).await.unwrap();
    }
    world.code_all("1+2").await;
    let disks = || world.running().into_iter().map(|node| world.disk(node));
    let reads = || disks().map(|disk| disk.reads.swap(0, Ordering::SeqCst)).sum::<u64>();
    disks().for_each(|disk| disk.hold_puts(true));
    reads();
    let stripes = world.stripes();
    let repairs: Vec<_> =
        stripes.iter().map(|(blob, row)| start(&world, NodeId(1), repair(*blob, row, 0))).collect();
    world.pass(Duration::from_secs(10)).await;
    assert_eq!(reads(), 4, "two repairs have read two shards each");
    disks().for_each(|disk| disk.hold_puts(false));
    for repair in repairs {
        assert_eq!(repair.await.unwrap(), StripeOutcome::Done);
    }
}
