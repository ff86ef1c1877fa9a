//! Uploads that are coded on arrival, and their stripes' way into the index (erasure 34 to 39).

use crate::support::{Gateway, Options, Upload, World};
use crate::worker::{garbage, garbage_ids};
use esker_index::command::{
    CommandBody, DiscardStaged, DropStripes, ErasureCommand, Reclaim, ReclaimStep, SetErasure,
};
use esker_index::query::{GarbageWork, ListStaged};
use esker_rpc::testing::Fault;
use esker_rpc::{Metadata as _, MetadataError};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BlobId, DataId, GroupId, NodeId, NodeState, WriteCondition};
use std::sync::atomic::Ordering;
use std::time::Duration;

const GROUP: GroupId = GroupId::DIRECTORY;

async fn start(nodes: u64, code: &str) -> (World, Gateway) {
    let world = World::start(Options { nodes, groups: 4, ..Options::default() }).await;
    set_mode(&world, code);
    let gateway = world.gateway();
    (world, gateway)
}

fn set_mode(world: &World, mode: &str) {
    world.set_erasure(SetErasure { mode: Some(mode.parse().unwrap()), ..SetErasure::default() });
}

async fn pass(world: &World, seconds: u64) {
    world.pass(Duration::from_secs(seconds)).await;
}

/// An upload whose first blob is a stripe, and whose client has been silent for `seconds` in the second.
async fn begun(world: &World, gateway: &Gateway, seconds: u64) -> Upload {
    let mut upload = gateway.put(WriteCondition::NONE);
    upload.send(10).await;
    pass(world, seconds).await;
    upload
}

fn staged(world: &World) -> Vec<DataId> {
    world.index.ask(&ListStaged { before: world.now().plus_millis(1), after: None, limit: 100 })
}

fn stored(world: &World) -> Vec<(NodeId, BlobId)> {
    let on = |node| world.disk(node).blobs().into_iter().map(move |blob| (node, blob));
    world.running().into_iter().flat_map(on).collect()
}

fn drop_stripes(world: &World) {
    let step = |work: &GarbageWork| ReclaimStep { entry: work.entry, reclaimed: work.reclaimed };
    world
        .index
        .apply(GROUP, DropStripes { steps: garbage(world).iter().map(step).collect(), from: None }.into())
        .unwrap();
}

/// Checks that an upload failed, and that the collector would free all that it stored.
async fn check_failed(world: &World, gateway: &Gateway, result: Result<Vec<u8>, S3Error>, code: ErrorCode) {
    assert_eq!(result.map(drop).map_err(|error| error.code), Err(code));
    check_given_up(world, gateway).await;
}

async fn check_given_up(world: &World, gateway: &Gateway) {
    pass(world, 1).await;
    assert_eq!(gateway.get().await.map_err(|error| error.code), Err(ErrorCode::NoSuchKey));
    drop_stripes(world);
    assert_eq!((world.stripes(), staged(world)), (vec![], vec![]));
    let listed = garbage_ids(world);
    let stored = stored(world);
    assert!(!stored.is_empty() && stored.iter().all(|(_, blob)| listed.contains(&blob.data)), "{stored:?}");
    world.index.check();
}

async fn check_written(world: &World, gateway: &Gateway, upload: Upload) {
    let bytes = upload.finish().await.unwrap();
    assert!(gateway.get().await.unwrap() == bytes);
    assert_eq!(staged(world), []);
    world.index.check();
}

#[tokio::test(start_paused = true)]
async fn a_short_upload_is_one_command_and_is_not_read_back() {
    let (world, gateway) = start(3, "2+1").await;
    check_written(&world, &gateway, begun(&world, &gateway, 4).await).await;
    assert_eq!((world.stripes().len(), stored(&world).len()), (2, 6));
    assert_eq!(gateway.link.proposals.lock().unwrap().len(), 1);
    assert_eq!(gateway.blobs.read_backs.load(Ordering::SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn a_long_upload_at_the_widest_code_stays_within_the_command_limits() {
    let (world, gateway) = start(16, "14+2").await;
    let mut upload = gateway.put(WriteCondition::NONE);
    upload.send(9 * 8 + 1).await;
    check_written(&world, &gateway, upload).await;
    let sizes = gateway.stagings().into_iter().map(|proposal| match proposal.body {
        CommandBody::Erasure(ErasureCommand::StageStripes(stage)) => stage.stripes.stripes.len() * 16,
        other => panic!("{other:?}"),
    });
    assert_eq!((sizes.collect(), world.stripes().len()), (vec![CommandBody::SHARDS_MAX], 10));
}

#[tokio::test(start_paused = true)]
async fn only_the_replicas_of_a_mixed_upload_are_repaired() {
    let (world, gateway) = start(3, "2+1").await;
    let upload = begun(&world, &gateway, 6).await;
    world.disk(NodeId(3)).set_full(true);
    check_written(&world, &gateway, upload).await;
    let [(coded, _)] = world.stripes()[..] else { panic!("the second blob fell back") };
    assert_eq!(world.index.summary().repairs, 1);

    world.disk(NodeId(3)).set_full(false);
    world.until("the late replica is repaired", |world| world.index.summary().repairs == 0).await;
    let replicas = stored(&world).into_iter().filter(|(_, blob)| !blob.data.is_shard());
    assert_eq!(replicas.map(|(_, blob)| blob).collect::<Vec<_>>(), [BlobId { chunk: 1, ..coded }; 3]);
}

#[tokio::test(start_paused = true)]
async fn late_copies_of_a_staging_command_change_nothing() {
    let (world, gateway) = start(3, "2+1").await;
    let mut upload = begun(&world, &gateway, 6).await;
    assert_eq!(staged(&world).len(), 1, "although the client is silent");
    let first = gateway.stagings().remove(0);
    upload.send(8).await;
    for seconds in [1, 30] {
        pass(&world, seconds).await;
        let _ = gateway.link.seat.propose(GROUP, first.clone()).await.unwrap();
    }
    check_written(&world, &gateway, upload).await;
    for copy in gateway.stagings() {
        let _ = gateway.link.seat.propose(GROUP, copy).await.unwrap();
    }
    assert_eq!((world.stripes().len(), staged(&world).len(), garbage(&world).len()), (3, 0, 0));
    world.index.check();
}

#[tokio::test(start_paused = true)]
async fn an_upload_fails_if_the_outcome_of_staging_stays_unknown() {
    let (world, gateway) = start(3, "2+1").await;
    gateway.link.staging.set_all(&Fault::LoseReply(MetadataError::Unknown(String::new())));
    let result = begun(&world, &gateway, 20).await.finish().await;
    let tries = gateway.stagings();
    assert!(tries.len() > 1 && tries.iter().all(|next| next.deadline == tries[0].deadline));
    check_failed(&world, &gateway, result, ErrorCode::ServiceUnavailable).await;
}

#[tokio::test(start_paused = true)]
async fn an_upload_outlasts_an_outage_that_ends_before_its_body() {
    for (seconds, is_read_back) in [(20, false), (70, true)] {
        let (world, gateway) = start(3, "2+1").await;
        gateway.link.staging.set_all(&Fault::Refuse(MetadataError::Unavailable(String::new())));
        let upload = begun(&world, &gateway, seconds).await;
        gateway.link.staging.heal();
        pass(&world, 10).await;
        assert_eq!(staged(&world).len(), 1);
        check_written(&world, &gateway, upload).await;
        assert_eq!(gateway.blobs.read_backs.load(Ordering::SeqCst) > 0, is_read_back);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_can_not_go_on_without_staging_does_not_wait_for_ever() {
    // At this width, 9 blobs are too many for the last command, and 16 hold up the body.
    for blobs in [9, 19] {
        let (world, gateway) = start(16, "14+2").await;
        gateway.link.staging.set_all(&Fault::Refuse(MetadataError::Unavailable(String::new())));
        let mut upload = gateway.put(WriteCondition::NONE);
        upload.send(blobs * 8).await;
        check_failed(&world, &gateway, upload.finish().await, ErrorCode::ServiceUnavailable).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_ends_badly_gives_up_its_staged_and_unstaged_stripes() {
    for ending in [None, Some(ErrorCode::BadDigest), Some(ErrorCode::NoSuchKey)] {
        let (world, gateway) = start(3, "2+1").await;
        let if_match = Some(esker_types::ETagCondition::Any);
        let mut upload = gateway.put(WriteCondition { if_match, ..WriteCondition::NONE });
        for (mebibytes, seconds) in [(10, 6), (8, 1)] {
            upload.send(mebibytes).await;
            pass(&world, seconds).await;
        }
        assert_eq!((world.stripes().len(), stored(&world).len()), (1, 6));
        let Some(code) = ending else {
            drop(upload);
            check_given_up(&world, &gateway).await;
            continue;
        };
        if code == ErrorCode::BadDigest {
            upload.fail(code.into()).await;
        }
        check_failed(&world, &gateway, upload.finish().await, code).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_continues_as_replicas_is_not_taken_for_abandoned() {
    let (world, gateway) = start(3, "2+1").await;
    let mut upload = begun(&world, &gateway, 6).await;
    set_mode(&world, "off");
    for _ in 0..12 {
        upload.send(1).await;
        let before = world.now();
        pass(&world, 15).await;
        world.index.apply(GROUP, DiscardStaged { data: staged(&world), before }.into()).unwrap();
    }
    check_written(&world, &gateway, upload).await;
}

#[tokio::test(start_paused = true)]
async fn an_upload_whose_staged_data_was_reclaimed_is_not_committed() {
    let (world, gateway) = start(3, "2+1").await;
    let upload = begun(&world, &gateway, 6).await;
    gateway.link.staging.set_all(&Fault::Refuse(MetadataError::Unavailable(String::new())));
    world.index.apply(GROUP, DiscardStaged { data: staged(&world), before: world.now() }.into()).unwrap();
    drop_stripes(&world);
    pass(&world, 70).await;
    for GarbageWork { entry, reclaimed, data } in garbage(&world) {
        let deleted =
            stored(&world).into_iter().filter(|(_, blob)| data.iter().any(|(id, _)| *id == blob.data));
        deleted.for_each(|(node, blob)| world.disk(node).lose(blob));
        world.index.apply(GROUP, Reclaim { entry, reclaimed }.into()).unwrap();
    }
    gateway.link.staging.heal();
    check_failed(&world, &gateway, upload.finish().await, ErrorCode::ServiceUnavailable).await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_on_a_node_that_has_left_fails_the_upload() {
    // Before the version's command, and before a staging command.
    for seconds in [0, 6] {
        let (world, gateway) = start(4, "3+1").await;
        let upload = begun(&world, &gateway, 1).await;
        world.set_state(NodeId(4), NodeState::Lost);
        pass(&world, seconds).await;
        check_failed(&world, &gateway, upload.finish().await, ErrorCode::ServiceUnavailable).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_upload_reads_back_its_shards_and_fails_if_a_disk_was_replaced() {
    // Through the version's command alone, and through a staging command.
    for (mebibytes, silence, is_replaced) in [(1, 20, false), (1, 20, true), (10, 70, false), (10, 70, true)]
    {
        let (world, gateway) = start(3, "2+1").await;
        *gateway.blobs.stall.lock().unwrap() = Duration::from_secs(55);
        let mut upload = gateway.put(WriteCondition::NONE);
        upload.send(mebibytes).await;
        let client = async {
            pass(&world, silence).await;
            upload.finish().await
        };
        let (result, ()) = tokio::join!(client, async {
            pass(&world, 30).await;
            if is_replaced {
                world.disk(NodeId(2)).lose_part(|_| true);
            }
        });
        if is_replaced {
            check_failed(&world, &gateway, result, ErrorCode::ServiceUnavailable).await;
        } else {
            assert!(gateway.get().await.unwrap() == result.unwrap());
            assert_eq!(gateway.blobs.read_backs.load(Ordering::SeqCst), 1);
        }
    }
}
