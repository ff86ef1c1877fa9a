//! Background coding, and the deletion of replicas that follows it (erasure 10, 14, 19, 22).

use crate::stripes::{MINUTE, nodes, set_paused};
use crate::support::{Options, World};
use esker_cluster::stripe::NodeReport;
use esker_index::command::{NewStripes, PutReport, SetErasure, StageStripes};
use esker_index::query::{GetErasureStatus, ListUnreadable};
use esker_index::records::{ReportSource, ShardRef, StripeRecord};
use esker_rpc::Storage as _;
use esker_types::{BlobId, CHUNK_BYTES, Code, DataId, GroupId, NodeId, NodeState, Timestamp};
use std::sync::atomic::Ordering;

pub const LENGTH: u64 = Code::BLOB_BYTES_MIN + 1;

/// A cluster with so many large blobs, each on all its replicas. No job runs, so no walk repairs or moves anything.
pub async fn replicated(options: Options, count: usize) -> (World, Vec<BlobId>) {
    let world = World::start(options).await;
    let mut blobs = Vec::new();
    for _ in 0..count {
        blobs.push(BlobId { data: world.client.upload(LENGTH).await.unwrap().0, chunk: 0 });
    }
    world.settle().await;
    world.index.set_leader(None);
    (world, blobs)
}

pub fn unreadable(world: &World) -> Vec<BlobId> {
    world.index.ask(&ListUnreadable { after: None, limit: 100 })
}

fn total(world: &World, figure: impl Fn(NodeId) -> u64) -> u64 {
    world.running().into_iter().map(figure).sum()
}

fn backlog(world: &World) -> u64 {
    total(world, |node| world.node_report(node).uncoded_blobs)
}

/// As `erasure run` does.
async fn run(world: &World) {
    let run_at = world.now();
    world.set_erasure(SetErasure { run_at: Some(run_at), ..SetErasure::default() });
    let is_finished = |node| world.node_report(node).finished_run_at == run_at;
    world.until("the run is finished", |world| world.running().into_iter().all(is_finished)).await;
}

/// Codes the only blob, and pauses before its row is committed, so that its replicas stay.
pub async fn code_and_keep_replicas(world: &World, blob: BlobId, code: &str) {
    world.index.stall_stripes_of(Some(world.placement_of(blob).replicas[0]));
    world.start_coding(code);
    world.until("it is proposed", |world| !world.index.stripe_commands.lock().unwrap().is_empty()).await;
    set_paused(world, true);
    world.index.stall_stripes_of(None);
    world.until("it is coded", |world| world.stripe(blob).is_some()).await;
}

#[tokio::test(start_paused = true)]
async fn large_committed_blobs_become_shards_when_they_are_old_enough() {
    let (world, _) = replicated(nodes(7), 12).await;
    world.client.upload(CHUNK_BYTES + Code::BLOB_BYTES_MIN - 1).await.unwrap();
    world.client.upload_many(100).await;
    let orphan = BlobId { data: DataId::new(world.now().millis(), GroupId::DIRECTORY, 1), chunk: 0 };
    world.placement_of(orphan).replicas.iter().for_each(|node| world.disk(*node).plant(orphan, LENGTH));
    world.set_erasure(SetErasure { mode: Some("5+2".parse().unwrap()), ..SetErasure::default() });
    world.pass(8 * MINUTE).await;
    assert_eq!((world.stripes().len(), backlog(&world)), (0, 13));

    world.converted().await;
    world.until("the reports are empty", |world| backlog(world) == 0).await;
    let mut codes: Vec<_> = world.stripes().iter().map(|(_, row)| row.code.to_string()).collect();
    codes.sort();
    codes.dedup();
    assert_eq!(codes, ["4+2", "5+2"], "small blobs get fewer data shards");
    assert_eq!((world.stripes().len(), world.replicas(orphan).len()), (13, 3));
    let proposed: usize = world.index.stripe_commands.lock().unwrap().iter().map(|it| it.changes.len()).sum();
    assert_eq!(proposed, 13, "each blob has one coder");
    world.check_stripes();
    world.settle().await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_node_lists_nothing_and_reports_nothing_before_coding_is_on() {
    let (world, _) = replicated(nodes(3), 1).await;
    world.client.upload_many(100).await;
    let listed = || total(&world, |node| world.disk(node).listed.swap(0, Ordering::SeqCst));
    listed();
    world.pass(20 * MINUTE).await;
    assert_eq!((listed(), world.index.ask(&GetErasureStatus).reports), (0, vec![]));

    world.code_all("2+1").await;
    world.pass(20 * MINUTE).await;
    listed();
    world.pass(5 * MINUTE).await;
    assert_eq!(listed(), 0);
    world.client.upload(LENGTH).await.unwrap();
    world.converted().await;
}

#[tokio::test(start_paused = true)]
async fn coding_obeys_the_pause_and_the_rate_and_a_run_lifts_the_rate() {
    let (world, blobs) = replicated(nodes(3), 24).await;
    world.set_erasure(SetErasure { paused: Some(true), bytes_per_second: Some(1), ..SetErasure::default() });
    world.start_coding("2+1");
    world.pass(MINUTE).await;
    assert_eq!((world.stripes().len(), backlog(&world)), (0, 24));

    set_paused(&world, false);
    world.pass(MINUTE).await;
    assert_eq!(world.stripes().len(), 3, "each node's first blob is free");

    let begin = world.now();
    run(&world).await;
    assert!(world.now() < begin.plus_millis(20_000));
    assert!(blobs.iter().all(|blob| world.replicas(*blob).is_empty()));
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn conversion_finishes_on_nearly_full_disks_without_waiting_for_age_or_rate() {
    let (world, _) = replicated(nodes(3), 60).await;
    for disk in world.running().into_iter().map(|node| world.disk(node)) {
        disk.capacity.store(disk.live_bytes() * 100 / 95, Ordering::SeqCst);
    }
    let (mode, after) = (Some("2+1".parse().unwrap()), Some(1000 * MINUTE));
    world.set_erasure(SetErasure { mode, after, bytes_per_second: Some(1), ..SetErasure::default() });
    let has_room = |node| {
        let disk = world.disk(node);
        disk.live_bytes() * 10 <= disk.capacity.load(Ordering::SeqCst) * 9
    };
    world.until("a tenth is free", |world| world.running().into_iter().all(has_room)).await;
    run(&world).await;
    assert_eq!(world.stripes().len(), 60);
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn coding_waits_while_too_few_nodes_answer() {
    let (world, _) = replicated(nodes(3), 6).await;
    world.cut_off(NodeId(3), true);
    world.pass(MINUTE).await;
    world.start_coding("2+1");
    world.pass(MINUTE).await;
    assert_eq!((world.stripes().len(), world.disk(NodeId(1)).blobs().len()), (0, 6));
    world.cut_off(NodeId(3), false);
    world.converted().await;
}

#[tokio::test(start_paused = true)]
async fn the_next_replica_codes_what_the_first_lacks_or_is_too_silent_for() {
    let (mut world, blobs) = replicated(nodes(4), 12).await;
    let silent = world.placement_of(blobs[0]).replicas[0];
    let lacked = blobs.iter().find(|blob| !world.placement_of(**blob).names(silent)).unwrap();
    world.disk(world.placement_of(*lacked).replicas[0]).lose(*lacked);
    world.kill(silent).await;
    world.start_coding("2+1");
    world.until("all are coded", |world| world.stripes().len() == blobs.len()).await;
    world.restart(silent);
    world.converted().await;
    world.check_stripes();
}

#[tokio::test(start_paused = true)]
async fn blobs_are_coded_while_their_groups_move_and_the_move_ends_without_them() {
    let (mut world, _) = replicated(nodes(4), 12).await;
    world.add(NodeId(5));
    world.disk(NodeId(5)).hold_puts(true);
    world.set_state(NodeId(1), NodeState::Draining);
    world.until("groups move", |world| world.moving() > 0).await;
    // It takes no shards either, so the move can't end before the coding.
    world.cut_off(NodeId(5), true);
    world.pass(MINUTE).await;
    world.code_all("2+1").await;
    assert!(world.moving() > 0);
    world.disk(NodeId(5)).hold_puts(false);
    world.cut_off(NodeId(5), false);
    world.settle().await;
    world.converted().await;
    assert!(unreadable(&world).is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_replicas_of_an_upload_that_is_still_staging_are_left_alone() {
    let (world, _) = replicated(nodes(3), 0).await;
    let (millis, group) = (world.now().millis(), GroupId::DIRECTORY);
    let data = DataId::new(millis, group, 1);
    let shard = |node| ShardRef { node: NodeId(node), data: DataId::shard(millis, group, node) };
    let (code, shards) = ("2+1".parse().unwrap(), (1..=3).map(shard).collect());
    let stripes = vec![(0, StripeRecord { length: CHUNK_BYTES, code, digest: [0; 16], shards })];
    let stage = StageStripes { data, length: CHUNK_BYTES, stripes: NewStripes { staged_before: 0, stripes } };
    world.index.apply(group, stage.into()).unwrap();
    world.running().into_iter().for_each(|node| world.disk(node).plant(BlobId { data, chunk: 1 }, LENGTH));
    world.start_coding("2+1");
    run(&world).await;
    assert!(world.index.stripe_commands.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_wrong_replica_is_outvoted_and_a_blob_without_a_majority_is_left_alone() {
    let (world, blobs) = replicated(nodes(3), 2).await;
    let [outvoted, disputed] = blobs[..] else { unreachable!() };
    world.disk(world.placement_of(outvoted).replicas[0]).falsify(outvoted, 0);
    world.disk(NodeId(1)).falsify(disputed, 0);
    world.disk(NodeId(2)).falsify(disputed, 1);
    world.start_coding("2+1");
    run(&world).await;
    assert_eq!((world.stripe(disputed), world.replicas(disputed).len()), (None, 3));
    assert!(world.stripe(outvoted).is_some() && world.replicas(outvoted).is_empty());
    world.check_stripes();

    let reported = |world: &World| total(world, |node| world.node_report(node).disputed_blobs);
    assert_eq!((reported(&world), backlog(&world)), (1, 0));
    world.client.forget(disputed.data).await;
    world.until("the dispute is over", |world| reported(world) == 0).await;
}

#[tokio::test(start_paused = true)]
async fn replicas_stay_while_a_shard_is_unreachable_missing_damaged_or_on_a_lost_node() {
    for fault in ["unreachable", "missing", "damaged", "lost"] {
        let (world, blobs) = replicated(nodes(4), 1).await;
        let blob = blobs[0];
        code_and_keep_replicas(&world, blob, "2+2").await;
        let replicas = world.replicas(blob);
        let shards = world.stripe(blob).unwrap().shards;
        let shard = shards.into_iter().find(|shard| !replicas.contains(&shard.node)).unwrap();
        let disk = world.disk(shard.node);
        match fault {
            "unreachable" => world.cut_off(shard.node, true),
            "missing" => disk.lose(shard.blob()),
            "lost" => world.set_state(shard.node, NodeState::Lost),
            _ => {
                disk.rot(shard.blob());
                disk.digest(shard.blob()).await.unwrap_err();
            }
        }
        set_paused(&world, false);
        world.pass(MINUTE).await;
        assert_eq!(world.replicas(blob), replicas, "{fault}");
        assert_eq!(total(&world, |node| world.node_report(node).surplus_bytes), 3 * LENGTH, "{fault}");
        if fault != "lost" {
            world.cut_off(shard.node, false);
            world.report(shard.node, shard.blob());
            world.converted().await;
            world.check_stripes();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_brings_back_a_deleted_replica_or_takes_its_blob_for_lost() {
    let (mut world, blobs) = replicated(Options { audit_interval: MINUTE, ..nodes(3) }, 1).await;
    let blob = blobs[0];
    code_and_keep_replicas(&world, blob, "2+1").await;
    // Two nodes have deleted theirs.
    world.disk(NodeId(2)).lose(blob);
    world.disk(NodeId(3)).lose(blob);
    world.report(NodeId(2), blob);
    world.disk(NodeId(3)).lose_part(|_| false);
    world.pass(3 * MINUTE).await;
    // The placement group leaves the last replica behind, too.
    world.add(NodeId(4));
    world.set_state(NodeId(1), NodeState::Draining);
    world.until("the first node has no group", |world| !world.shares().contains_key(&NodeId(1))).await;
    world.pass(3 * MINUTE).await;
    assert_eq!(world.replicas(blob), [NodeId(1)]);

    set_paused(&world, false);
    world.converted().await;
    world.settle().await;
    assert!(unreadable(&world).is_empty() && world.disk(NodeId(3)).is_whole());
}

#[tokio::test(start_paused = true)]
async fn a_repair_row_of_a_blob_that_was_coded_meanwhile_is_done() {
    let (mut world, _) = replicated(nodes(4), 0).await;
    world.kill(NodeId(4)).await;
    while world.index.summary().repairs == 0 {
        world.client.upload(LENGTH).await.unwrap();
    }
    world.code_all("2+1").await;
    world.restart(NodeId(4));
    world.settle().await;
    assert_eq!((world.process(NodeId(4)).background.status().pulled_blobs, unreadable(&world)), (0, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_lost_disk_asks_for_a_walk_and_a_restart_does_not_take_that_back() {
    let (mut world, _) = replicated(nodes(3), 1).await;
    world.code_all("2+1").await;
    assert_eq!(world.node_report(NodeId(2)).walk_wanted_at, Timestamp(0));
    let lost_at = world.now();
    world.disk(NodeId(2)).lose_part(|_| true);
    world.until("it counts as whole", |world| world.disk(NodeId(2)).is_whole()).await;
    let wanted_at = world.node_report(NodeId(2)).walk_wanted_at;
    assert!(wanted_at >= lost_at);
    world.kill(NodeId(2)).await;
    world.restart(NodeId(2));
    run(&world).await;
    assert_eq!(world.node_report(NodeId(2)).walk_wanted_at, wanted_at);
}

#[tokio::test(start_paused = true)]
async fn a_request_for_a_walk_from_the_future_is_renewed_in_the_present() {
    let ((mut world, _), node) = (replicated(nodes(3), 1).await, NodeId(2));
    world.code_all("2+1").await;
    world.kill(node).await;
    let now = world.now();
    let misdated =
        NodeReport { walk_wanted_at: now.plus_millis(365 * 86_400_000), ..world.node_report(node) };
    let put = PutReport { source: ReportSource::Node(node), figures: misdated.figures() };
    world.index.apply(GroupId::DIRECTORY, put.into()).unwrap();
    world.restart(node);
    let is_renewed = |world: &World| (now..=world.now()).contains(&world.node_report(node).walk_wanted_at);
    world.until("it is renewed", is_renewed).await;
}

#[tokio::test(start_paused = true)]
async fn coding_avoids_a_node_that_answers_pings_but_stores_no_shard() {
    for hangs in [true, false] {
        let (world, _) = replicated(nodes(4), 12).await;
        let (disk, begin) = (world.disk(NodeId(1)), world.now());
        disk.hold_puts(hangs);
        disk.set_full(!hangs);
        world.code_all("2+1").await;
        assert!(world.now() < begin.plus_millis(120_000));
        world.check_stripes();

        disk.hold_puts(false);
        disk.set_full(false);
        world.pass(20 * MINUTE).await;
        world.client.upload(LENGTH).await.unwrap();
        world.converted().await;
        assert!(disk.blobs().iter().any(|blob| blob.data.is_shard()), "it is used again");
    }
}

#[tokio::test(start_paused = true)]
async fn blobs_that_cannot_be_coded_neither_hold_up_a_run_nor_make_nodes_list_again() {
    let (world, blobs) = replicated(nodes(3), 3).await;
    let [corrupt, disputed, sound] = blobs[..] else { unreachable!() };
    let orphan = BlobId { data: DataId::new(sound.data.millis(), GroupId::DIRECTORY, 1), chunk: 0 };
    world.disk(NodeId(1)).falsify(disputed, 0);
    world.disk(NodeId(2)).falsify(disputed, 1);
    for disk in world.running().into_iter().map(|node| world.disk(node)) {
        disk.rot(corrupt);
        disk.suspect(corrupt);
        disk.plant(orphan, LENGTH);
    }
    world.start_coding("2+1");
    run(&world).await;
    assert_eq!((world.stripes().len(), world.replicas(corrupt).len()), (1, 3));

    let listed = || total(&world, |node| world.disk(node).listed.swap(0, Ordering::SeqCst));
    world.pass(20 * MINUTE).await;
    listed();
    world.pass(5 * MINUTE).await;
    assert_eq!(listed(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_old_blob_is_coded_when_it_is_due_although_no_pass_lists_it_any_more() {
    let (world, _) = replicated(nodes(3), 2).await;
    let (mode, after) = (Some("2+1".parse().unwrap()), Some(20 * MINUTE));
    world.set_erasure(SetErasure { mode, after, ..SetErasure::default() });
    world.pass(18 * MINUTE).await;
    assert_eq!((world.stripes().len(), backlog(&world)), (0, 2));
    world.converted().await;
}

#[tokio::test(start_paused = true)]
async fn a_coded_blob_on_a_dead_disk_is_deleted_there_and_only_an_uncoded_one_is_recorded() {
    let (world, blobs) = replicated(nodes(3), 2).await;
    let [coded, lost] = blobs[..] else { unreachable!() };
    world.running().into_iter().for_each(|node| world.disk(node).lose(lost));
    world.start_coding("2+1");
    world
        .until("one is coded", |world| world.stripe(coded).is_some() && world.replicas(coded).is_empty())
        .await;
    let disk = world.disk(NodeId(2));
    disk.strand(&blobs);
    world.until("it counts as whole", |_| disk.is_whole()).await;
    assert_eq!((unreadable(&world), disk.stranded_blobs()), (vec![lost], vec![lost]));
}
