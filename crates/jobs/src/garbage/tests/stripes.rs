//! Garbage that has stripes, and staged data (erasure 16, 37).

use super::{DOWN, GRACE, GROUP, ORPHAN_AGE, World, data};
use esker_cluster::ClusterView;
use esker_env::SeededRandom;
use esker_index::command::{
    CommandBody, HoldGarbage, NewStripes, RaiseLevel, RegisterNode, ReleaseGarbage, SetStripes, StageStripes,
    StripeChange,
};
use esker_index::query::{FindUnheld, GetErasure, GetErasureStatus, ListDeletions, ListStaged, Topology};
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::testing::sample;
use esker_rpc::{Metadata as _, MetadataExt as _, Proposal};
use esker_types::{BlobId, CHUNK_BYTES, Code, DataId, FormatLevel, NodeId, Timestamp};
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

const WIDTH: u64 = 4;
const JUST_OVER: Duration = Duration::from_secs(1);

fn stripe(number: u64, chunk: u32) -> StripeRecord {
    let shard = |node| ShardRef {
        node: NodeId(node),
        data: DataId::shard(number, GROUP, u64::from(chunk) * WIDTH + node),
    };
    let shards = (0..WIDTH).map(shard).collect();
    StripeRecord { length: CHUNK_BYTES, code: Code::new(2, 2).unwrap(), digest: [0; 16], shards }
}

fn shards(number: u64, chunks: Range<u32>) -> BTreeSet<BlobId> {
    chunks.flat_map(|chunk| stripe(number, chunk).shards).map(|shard| shard.blob()).collect()
}

fn stage(number: u64, chunk: u32) -> CommandBody {
    let stripes = NewStripes { staged_before: chunk, stripes: vec![(chunk, stripe(number, chunk))] };
    StageStripes { data: data(number), length: u64::from(chunk + 1) * CHUNK_BYTES, stripes }.into()
}

impl World {
    /// A group of level 5 with storage nodes, in which upload `number` has staged so many stripes.
    async fn staging(number: u64, stripes: u32) -> World {
        let mut world = World::new();
        world.run(RaiseLevel { level: FormatLevel::Five }.into()).await;
        for node in 0..WIDTH {
            world.run(RegisterNode { node: NodeId(node), info: sample::node_info("", "") }.into()).await;
        }
        for chunk in 0..stripes {
            world.run(stage(number, chunk)).await;
        }
        let (erasure, _) = world.group.memory.ask(GROUP, GetErasure).await.unwrap();
        world.view = ClusterView::with_erasure(Topology::default(), erasure);
        world
    }

    /// Each proposal has a deadline of its own, so none is taken for a retry.
    fn proposal(&self, body: CommandBody) -> Proposal {
        self.clock.advance(Duration::from_micros(1));
        Proposal::new(body, Duration::from_secs(30), &*self.clock, &SeededRandom::new(2))
    }

    async fn run(&self, body: CommandBody) {
        self.group.memory.propose(GROUP, self.proposal(body)).await.unwrap().unwrap();
    }

    async fn stripes(&self) -> u64 {
        let status = self.group.memory.ask(GROUP, GetErasureStatus).await.unwrap();
        status.codes.iter().map(|(_, tally)| tally.count).sum()
    }

    async fn staged(&self) -> Vec<DataId> {
        let all = ListStaged { before: Timestamp(u64::MAX), after: None, limit: 1000 };
        self.group.memory.ask(GROUP, all).await.unwrap()
    }

    fn has_deleted(&self, blobs: &BTreeSet<BlobId>) -> bool {
        self.nodes.deleted.lock().unwrap().is_superset(blobs)
    }

    async fn round_after(&mut self, wait: Duration) -> bool {
        self.clock.advance(wait + JUST_OVER);
        self.round().await
    }
}

#[tokio::test]
async fn shards_are_deleted_with_their_data_and_no_row_is_left() {
    let mut world = World::staging(1, 100).await;
    world.discard(1..2, 0).await;
    assert!(world.round_after(GRACE / 2).await);
    assert_eq!((world.stripes().await, world.deleted()), (100, 0), "readers may still need them");
    assert!(world.round_after(GRACE / 2).await);
    assert!(world.has_deleted(&shards(1, 0..100)));
    assert_eq!(world.counts(), (2, 6), "four steps of 32 stripes, between two attempts to reclaim");

    assert!(world.round_after(GRACE).await);
    assert_eq!((world.stripes().await, world.entries().await), (0, 0));
    let ids: Vec<DataId> = shards(1, 0..100).iter().map(|blob| blob.data).chain([data(1)]).collect();
    assert_eq!(world.group.memory.ask(GROUP, FindUnheld { data: ids.clone() }).await.unwrap(), ids);
}

#[tokio::test]
async fn dropped_shards_are_deleted_about_a_thousand_at_a_time() {
    let mut world = World::staging(1, 300).await;
    world.discard(1..2, 0).await;
    assert!(world.round_after(GRACE).await);
    assert!(world.has_deleted(&shards(1, 0..300)));
    assert_eq!(world.counts().0, 3, "one call for the replicas, and two for 1,200 shards");
}

#[tokio::test]
async fn garbage_without_stripes_costs_no_extra_command() {
    let mut world = World::staging(1, 1).await;
    world.discard(2..50, CHUNK_BYTES).await;
    assert!(world.round_after(GRACE).await);
    assert_eq!((world.entries().await, world.counts()), (0, (1, 1)));
}

#[tokio::test]
async fn a_stripe_that_a_slow_worker_adds_after_the_drop_is_dropped_too() {
    let mut world = World::staging(1, 1).await;
    world.discard(1..2, 2 * CHUNK_BYTES).await;
    world.clock.advance(GRACE + JUST_OVER);
    let change = StripeChange { blob: BlobId { data: data(1), chunk: 1 }, seen: None, new: stripe(1, 1) };
    let late = world.proposal(SetStripes { changes: vec![change] }.into());
    *world.group.racing.lock().unwrap() = Some((2, late));
    assert!(world.round().await);
    assert_eq!((world.stripes().await, world.counts().1), (0, 5));
    assert!(world.has_deleted(&shards(1, 0..2)));
}

// scale 18
#[tokio::test]
async fn what_a_node_that_is_down_has_of_data_and_its_shards_is_left_to_it() {
    let mut world = World::staging(1, 100).await;
    world.discard(1..3, 1).await;
    let kept: BTreeSet<DataId> = shards(1, 0..100).iter().map(|blob| blob.data).chain([data(1)]).collect();
    world.nodes.kept.lock().unwrap().clone_from(&kept);
    assert!(world.round_after(GRACE).await && world.round_after(GRACE).await);
    assert_eq!((world.stripes().await, world.entries().await), (0, 0));
    let left =
        world.group.memory.ask(GROUP, ListDeletions { node: DOWN, after: None, limit: 1000 }).await.unwrap();
    assert_eq!(left.into_iter().map(|(data, _)| data).collect::<BTreeSet<_>>(), kept);
}

#[tokio::test]
async fn a_backup_keeps_the_stripes_of_data_that_is_deleted_while_it_runs() {
    let mut world = World::staging(1, 3).await;
    world.job.grace = GRACE / 2;
    world.run(HoldGarbage { holder: 1 }.into()).await;
    world.discard(1..2, 0).await;
    assert!(world.round_after(GRACE / 2).await);
    assert_eq!((world.stripes().await, world.deleted()), (3, 0));
    world.run(ReleaseGarbage { holder: 1 }.into()).await;
    assert!(world.round().await);
    assert!(world.has_deleted(&shards(1, 0..3)));
}

#[tokio::test]
async fn staged_data_is_discarded_unless_its_upload_makes_progress() {
    let mut world = World::staging(0, 1).await;
    for number in 1..200 {
        world.run(stage(number, 0)).await;
    }
    assert!(world.round_after(ORPHAN_AGE / 2).await);
    assert_eq!((world.staged().await.len(), world.counts()), (200, (0, 0)));

    // One upload continues in time, and another after the collector has listed it.
    world.run(stage(0, 1)).await;
    world.clock.advance(ORPHAN_AGE / 2);
    *world.group.racing.lock().unwrap() = Some((0, world.proposal(stage(1, 1))));
    assert!(world.round().await);
    assert_eq!(world.staged().await, [data(0), data(1)]);

    assert!(world.round_after(GRACE).await);
    assert_eq!(world.stripes().await, 4);
    assert!((2..200).all(|number| world.has_deleted(&shards(number, 0..1))));
}
