//! What a node waits for before it tells an erasure that it has no stray data.

use crate::coding::{LENGTH, replicated};
use crate::stripes::{MINUTE, nodes};
use crate::support::{Options, World};
use crate::worker::{garbage, garbage_ids};
use esker_cluster::background::Stray;
use esker_index::command::{Reclaim, SetErasure};
use esker_index::query::GarbageWork;
use esker_types::{BlobId, DataId, GroupId, NodeId, Timestamp};
use std::pin::pin;
use std::time::Duration;
use tokio::time::timeout;

const NODE: NodeId = NodeId(1);

async fn find_stray(world: &World, node: NodeId, before: Timestamp) -> Option<Stray> {
    world.process(node).background.find_stray(before, None).await.unwrap()
}

async fn patient_world() -> World {
    World::start(Options { orphan_age: 60 * MINUTE, ..Options::default() }).await
}

fn plant(world: &World, date: Timestamp) -> BlobId {
    let blob = BlobId { data: DataId::new(date.millis(), GroupId::DIRECTORY, 77), chunk: 0 };
    world.disk(NODE).plant(blob, 100);
    blob
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_has_reclaimed_data_in_memory_is_waited_for_until_its_shards_are_garbage() {
    let (world, blobs) = replicated(nodes(3), 1).await;
    let (blob, worker) = (blobs[0], world.placement_of(blobs[0]).replicas[0]);
    world.client.forget(blob.data).await;
    world.running().into_iter().for_each(|node| world.disk(node).plant(blob, LENGTH));
    world.pass(2 * MINUTE).await;
    world.running().into_iter().for_each(|node| world.disk(node).hold_puts(true));
    world.index.stall_stripes_of(Some(worker));
    world.start_coding("2+1");
    world.until("it writes a shard", |world| world.disk(worker).puts_waiting() > 0).await;
    let GarbageWork { entry, reclaimed, .. } = garbage(&world).remove(0);
    world.index.apply(GroupId::DIRECTORY, Reclaim { entry, reclaimed }.into()).unwrap();
    world.running().into_iter().for_each(|node| world.disk(node).lose(blob));

    let mut search = pin!(find_stray(&world, worker, world.now()));
    let short = Duration::from_secs(2);
    assert!(timeout(short, &mut search).await.is_err(), "no disk has the bytes, but the worker does");
    world.running().into_iter().for_each(|node| world.disk(node).hold_puts(false));
    world.until("a row is proposed", |world| !world.index.stripe_commands.lock().unwrap().is_empty()).await;
    // Or the search would wait for its own node's shard.
    world.disk(worker).blobs().into_iter().for_each(|shard| world.disk(worker).lose(shard));
    assert!(timeout(short, &mut search).await.is_err(), "its commit has not ended");
    world.index.stall_stripes_of(None);
    assert_eq!(search.await, None);
    assert_eq!(garbage_ids(&world).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn replicas_of_data_that_was_reclaimed_while_its_coding_waited_are_not_coded() {
    let (world, mut blobs) = replicated(nodes(3), 6).await;
    let set_rate =
        |rate| world.set_erasure(SetErasure { bytes_per_second: Some(rate), ..SetErasure::default() });
    set_rate(1);
    world.start_coding("2+1");
    world.pass(MINUTE).await;
    blobs.retain(|blob| world.stripe(*blob).is_none());
    for blob in &blobs {
        world.client.forget(blob.data).await;
        world.running().into_iter().for_each(|node| world.disk(node).plant(*blob, LENGTH));
    }
    world.pass(2 * MINUTE).await;
    for GarbageWork { entry, reclaimed, .. } in garbage(&world) {
        world.index.apply(GroupId::DIRECTORY, Reclaim { entry, reclaimed }.into()).unwrap();
    }
    set_rate(1 << 30);
    world.pass(MINUTE).await;
    assert_eq!(world.replicas(blobs[0]).len(), 3, "it could have been read");
    assert_eq!(garbage_ids(&world).len(), 0, "shards were written and refused");
}

#[tokio::test(start_paused = true)]
async fn a_shard_from_after_the_erasure_is_reported_but_such_an_upload_is_not() {
    let world = patient_world().await;
    let before = world.now();
    world.pass(MINUTE).await;
    plant(&world, world.now());
    assert_eq!(find_stray(&world, NODE, before).await, None);
    let data = DataId::shard(world.now().millis(), GroupId::DIRECTORY, 78).on(NODE);
    world.disk(NODE).plant(BlobId { data, chunk: 0 }, 100);
    assert_eq!(find_stray(&world, NODE, before).await.unwrap().began.millis(), data.millis());
}

#[tokio::test(start_paused = true)]
async fn an_upload_is_reported_only_once_it_is_a_minute_old() {
    let world = patient_world().await;
    let date = world.now().plus_millis(30_000);
    plant(&world, date);
    let stray = find_stray(&world, NODE, date).await.unwrap();
    assert_eq!(stray.began.millis(), date.millis());
    assert!(world.now().millis() >= date.millis() + 60_000);
}

#[tokio::test(start_paused = true)]
async fn data_that_is_dated_over_a_minute_ahead_is_deleted_at_once() {
    let world = patient_world().await;
    let [near, far] = [50_000, 70_000].map(|ahead| plant(&world, world.now().plus_millis(ahead)));
    assert_eq!(find_stray(&world, NODE, world.now()).await, None);
    assert_eq!([near, far].map(|blob| world.disk(NODE).has(blob)), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_begins_during_a_slow_search_is_not_taken_for_falsely_dated() {
    let world = patient_world().await;
    // More than a page, so that the upload is listed after the delay.
    for ahead in 70_000..70_060 {
        plant(&world, world.now().plus_millis(ahead));
    }
    world.disk(NODE).hold_lists(true);
    let mut search = pin!(find_stray(&world, NODE, world.now()));
    assert!(timeout(2 * MINUTE, &mut search).await.is_err());
    let upload = plant(&world, world.now());
    world.disk(NODE).hold_lists(false);
    assert_eq!(search.await, None);
    assert!(world.disk(NODE).has(upload));
}
