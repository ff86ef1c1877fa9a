//! What keeps a node's work from growing with the cluster or with its data.

use crate::cleaning::with_stray;
use crate::support::{Options, World, bytes_of};
use esker_cluster::ClusterView;
use esker_index::query::ListDeletions;
use esker_rpc::{
    Storage as _,
    testing::storage_contract::{FENCE, body},
};
use esker_types::{BlobId, DataId, FormatLevel, GroupId, NodeId, NodeState};
use std::sync::atomic::Ordering;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);

fn groups(world: &World) -> usize {
    world.index.topology().placements.len()
}

fn deferred(world: &World, node: u64) -> usize {
    world.index.ask(&ListDeletions { node: NodeId(node), after: None, limit: 1000 }).len()
}

// scale 16
#[tokio::test(start_paused = true)]
async fn groups_split_as_a_cluster_grows_under_writes_and_all_data_is_where_it_belongs() {
    let mut world = World::start(Options { nodes: 7, ..Options::default() }).await;
    world.client.upload_many(300).await;
    assert_eq!(groups(&world), 128);
    // This upload outlasts the split and the moves that follow it.
    let client = world.client.clone();
    let slow = tokio::spawn(async move { client.upload_slowly(100, 10, Duration::from_secs(2)).await });
    for node in 8..=9 {
        world.add(NodeId(node));
        for _ in 0..100 {
            world.client.upload(100).await.unwrap();
            world.pass(Duration::from_millis(100)).await;
        }
    }
    slow.await.unwrap().unwrap();
    world.settle().await;
    assert_eq!(groups(&world), 256);
    assert!(world.shares().values().all(|groups| (85..=86).contains(groups)), "{:?}", world.shares());
}

// scale 16
#[tokio::test(start_paused = true)]
async fn groups_split_only_once_the_upgrade_is_finished_and_that_moves_nothing() {
    let world = World::start(Options { nodes: 8, level: FormatLevel::Four, ..Options::default() }).await;
    world.client.upload_many(200).await;
    world.settle().await;
    let blobs = || (1..=8).map(|node| world.disk(NodeId(node)).blobs()).collect::<Vec<_>>();
    let before = blobs();
    assert_eq!(groups(&world), 128);
    world.index.raise_level(FormatLevel::Five);
    world.settle().await;
    assert_eq!((groups(&world), blobs()), (256, before));
}

// scale 17
#[tokio::test(start_paused = true)]
async fn an_audit_looks_only_at_the_pages_that_differ() {
    let world = World::start(Options { audit_interval: HOUR, ..Options::default() }).await;
    world.client.upload_many(500).await;
    world.settle().await;
    let (disk, (blob, _)) = (world.disk(NodeId(1)), world.client.blobs()[0]);
    disk.looked_up.store(0, Ordering::SeqCst);
    world.pass(HOUR).await;
    assert_eq!(disk.looked_up.load(Ordering::SeqCst), 0);
    disk.lose(blob);
    world.pass(HOUR).await;
    assert!(disk.has(blob));
    assert!((1..=60).contains(&disk.looked_up.load(Ordering::SeqCst)), "one page of 50, and the blob itself");
}

// scale 18
#[tokio::test(start_paused = true)]
async fn garbage_does_not_wait_for_nodes_that_are_down_and_they_delete_it_when_they_return() {
    let garbage_grace = Duration::from_secs(100);
    let mut world = World::start(Options { nodes: 7, garbage_grace, ..Options::default() }).await;
    let all = world.client.upload_many(100).await;
    world.settle().await;
    for node in 5..=7 {
        world.kill(NodeId(node)).await;
    }
    all.into_iter().for_each(|data| world.client.delete(data));
    world.until("the garbage is reclaimed", |world| world.index.summary().garbage_entries == 0).await;
    let blobs = |world: &World, node| world.disk(NodeId(node)).blobs().len();
    assert!((1..=4).all(|node| blobs(&world, node) == 0));
    assert!((5..=7).all(|node| blobs(&world, node) > 0 && deferred(&world, node) == blobs(&world, node)));

    world.restart(NodeId(5));
    world.until("one has caught up", |world| blobs(world, 5) + deferred(world, 5) == 0).await;
    world.set_state(NodeId(7), NodeState::Lost);
    world.until("the rows of a lost one are gone", |world| deferred(world, 7) == 0).await;
    assert!(deferred(&world, 6) > 0);
}

// scale 18
#[tokio::test(start_paused = true)]
async fn a_misplaced_copy_of_garbage_is_deleted_and_not_handed_back() {
    let options = Options { orphan_age: HOUR, garbage_grace: Duration::from_secs(100), ..Options::default() };
    let (mut world, blob, placed, stranger) = with_stray(options, 1).await;
    world.client.delete(blob.data);
    world.until("the garbage is reclaimed", |world| world.index.summary().garbage_entries == 0).await;
    world.restart(stranger);
    world.pass(HOUR / 2).await;
    assert!(placed.iter().all(|node| !world.disk(*node).has(blob)));
    world.until("it is gone", |world| !world.disk(stranger).has(blob)).await;
}

// scale 19
#[tokio::test(start_paused = true)]
async fn the_orphan_sweep_asks_again_only_about_what_has_arrived_and_about_all_now_and_then() {
    let age = Duration::from_secs(60);
    let world = World::start(Options { nodes: 1, orphan_age: age, ..Options::default() }).await;
    let old = |entropy| BlobId {
        data: DataId::new(world.now().millis() - 1, GroupId::DIRECTORY, entropy),
        chunk: 0,
    };
    let (disk, arrives, unnoticed) = (world.disk(NodeId(1)), old(1), old(2));
    world.client.upload_many(20).await;
    world.pass(2 * age).await;
    disk.listed.store(0, Ordering::SeqCst);
    world.pass(2 * age).await;
    assert_eq!(disk.listed.load(Ordering::SeqCst), 0);

    disk.put(arrives, FENCE, body(bytes_of(arrives, 10), 10)).await.unwrap();
    world.pass(age).await;
    assert!(!disk.has(arrives));
    disk.plant(unnoticed, 10);
    world.pass(2 * age).await;
    assert!(disk.has(unnoticed));
    world.pass(30 * age).await;
    assert_eq!((disk.has(unnoticed), disk.blobs().len()), (false, 20));
}

// scale 20
#[tokio::test(start_paused = true)]
async fn a_node_without_a_vote_learns_of_failed_disks_in_turn_or_when_it_asks() {
    let world = World::start(Options { nodes: 40, groups: 16, ..Options::default() }).await;
    world.index.set_leader(None);
    world.pass(Duration::from_secs(10)).await;
    (1..=40).for_each(|node| world.disk(NodeId(node)).set_retired(true));
    let known = |node| {
        let all = world.process(NodeId(node)).census.liveness.all();
        all.iter().filter(|(_, liveness)| !liveness.takes_data()).count()
    };
    world.pass(Duration::from_secs(2)).await;
    assert_eq!((known(1), known(20)), (40, 9), "a voter knows all, another node itself and eight");
    let census = &world.process(NodeId(20)).census;
    census.liveness.ping_skipped(&ClusterView::new(world.index.topology()), &census.nodes).await;
    assert_eq!((known(20), known(30)), (40, 9));
    world.pass(Duration::from_secs(8)).await;
    assert_eq!(known(30), 40);
}
