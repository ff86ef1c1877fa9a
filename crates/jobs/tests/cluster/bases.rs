//! The bases of deltas are repaired first, and scrubbed daily (thin 22).

use crate::stripes::{coded, is_complete, lose, nodes, set_paused};
use crate::support::{Options, World};
use esker_types::{BlobId, NodeId, NodeState};
use std::sync::atomic::Ordering;
use std::time::Duration;

const SECOND: NodeId = NodeId(2);

/// A cluster with many uploads, of which one in the middle is a base.
async fn with_base(options: Options) -> (World, BlobId) {
    let world = World::start(options).await;
    let data = world.client.upload_many(100).await[50];
    world.settle().await;
    world.client.make_base(data);
    (world, BlobId { data, chunk: 0 })
}

#[tokio::test(start_paused = true)]
async fn after_a_lost_disk_the_base_is_fetched_first() {
    let (world, base) = with_base(Options::default()).await;
    let disk = world.disk(SECOND);
    disk.lose_part(|_| true);
    world.until("it has all again", |world| world.disk(SECOND).is_whole()).await;
    assert_eq!(disk.blobs().into_iter().min_by_key(|blob| disk.turn_of(*blob)), Some(base));
}

#[tokio::test(start_paused = true)]
async fn the_successor_of_a_lost_node_fetches_the_base_first() {
    let (mut world, base) = with_base(Options { groups: 1, ..Options::default() }).await;
    world.kill(SECOND).await;
    world.set_state(SECOND, NodeState::Lost);
    world.add(NodeId(4));
    let disk = world.disk(NodeId(4));
    world.until("it has all", |_| disk.blobs().len() == 100).await;
    assert_eq!(disk.blobs().into_iter().min_by_key(|blob| disk.turn_of(*blob)), Some(base));
}

#[tokio::test(start_paused = true)]
async fn of_equally_damaged_stripes_the_base_is_rebuilt_first() {
    let world = coded(nodes(4), "2+1", 12).await;
    let (base, _) = world.stripes().pop().unwrap();
    world.client.make_base(base.data);
    world.stripes().iter().for_each(|(_, row)| lose(&world, row.shards[0]));
    set_paused(&world, true);
    let is_done = |world: &World| world.stripes().iter().all(|(blob, _)| is_complete(world, *blob));
    world.until("all are rebuilt", is_done).await;
    let turn = |shard: esker_index::records::ShardRef| world.disk(shard.node).turn_of(shard.blob());
    let first = world.stripes().into_iter().min_by_key(|(_, row)| turn(row.shards[0]));
    assert_eq!(first.map(|(blob, _)| blob), Some(base));
}

#[tokio::test(start_paused = true)]
async fn each_node_reads_its_replica_of_a_base_and_nothing_else_once_in_an_interval() {
    let audit_interval = Duration::from_secs(600);
    let (world, _) = with_base(Options { audit_interval, ..Options::default() }).await;
    let reads = || world.disk(SECOND).reads.load(Ordering::SeqCst);
    let before = reads();
    world.pass(3 * audit_interval).await;
    assert_eq!(reads() - before, 3);
}
