//! Coding on arrival: when a blob becomes a stripe, and how it falls back to replicas (erasure 31 to 34).

use crate::support::{ArrivalWorld, Call, Fault, blob, content, expecting, upload};
use bytes::Bytes;
use esker_cluster::ErasureMemory;
use esker_rpc::{
    BlobBody, BlobStore as _, BodyAborted, DiskCondition, DiskUsage, PutHint, StorageError, StorageUsage,
    StoredBlob,
};
use esker_types::{FormatLevel, NodeId};
use futures::{StreamExt as _, stream};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// Several steps of coding, and no multiple of anything.
const LENGTH: usize = 2 * MIB + 300_001;

fn code(stored: &StoredBlob) -> Option<String> {
    stored.stripe.as_ref().map(|stripe| stripe.record.code.to_string())
}

async fn pause(seconds: u64) {
    // sleep: paused time
    sleep(Duration::from_secs(seconds)).await;
}

/// Three nodes at 2+1, with memory for one blob of `LENGTH`.
async fn short_of_memory() -> ArrivalWorld {
    ArrivalWorld::with(3, "2+1", ErasureMemory::new(4 << 20), FormatLevel::Five).await
}

/// The body of blob 1, whose client is silent for a while after `first` bytes.
fn pausing(first: usize, seconds: u64) -> BlobBody {
    let bytes = content(blob(1), LENGTH);
    let rest = upload(&bytes.slice(first..));
    let later = async move {
        pause(seconds).await;
        rest
    };
    upload(&bytes.slice(..first)).chain(stream::once(later).flatten()).boxed()
}

#[tokio::test(start_paused = true)]
async fn a_blob_gets_the_code_for_its_length_whether_or_not_that_is_known() {
    let world = ArrivalWorld::new(8, "6+2").await;
    let cases = [
        (8 * MIB, Some("6+2")),
        (LENGTH, Some("6+2")),
        (LENGTH - 7, Some("6+2")),
        (256 * KIB, Some("4+2")),
        (256 * KIB - 1, None),
        (0, None),
    ];
    for (number, (length, expected)) in (1..).zip(cases) {
        assert_eq!(code(&world.put(blob(number), length).await).as_deref(), expected);
        let unknown = world.put_with(blob(number + 100), PutHint::default(), length).await;
        assert_eq!(code(&unknown).as_deref(), expected);
    }
    assert_eq!((world.memory.used_bytes(), world.garbage().await.len()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_wrong_hint_loses_no_bytes() {
    let world = ArrivalWorld::new(3, "2+1").await;
    for (number, (hint, length)) in (1..).zip([
        (MIB, 4 * MIB),
        (MIB, MIB + KIB),
        (MIB, 100),
        (LENGTH, MIB),
        (LENGTH, LENGTH - 1),
        (LENGTH, LENGTH + 1),
    ]) {
        world.put_with(blob(number), expecting(hint), length).await;
    }
    assert_eq!(world.memory.used_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn no_shard_is_written_with_coding_off_or_below_format_level_5() {
    for (mode, level) in [("off", FormatLevel::Five), ("4+2", FormatLevel::Five), ("2+1", FormatLevel::Four)]
    {
        let world = ArrivalWorld::with(3, mode, ErasureMemory::default(), level).await;
        assert_eq!(code(&world.put(blob(1), MIB).await), None);
        assert!(world.shards().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_dies_in_mid_blob_makes_it_replicas_and_is_used_again_once_it_answers() {
    let world = ArrivalWorld::new(3, "2+1").await;
    world.node(3).set(Call::Put, Fault::Fail(300 * KIB, StorageError::Unavailable("reset".to_owned())));
    let stored = world.put(blob(1), LENGTH).await;
    assert_eq!((code(&stored), stored.late), (None, vec![NodeId(3)]));
    let garbage = world.garbage().await;
    assert!(garbage.len() == 3 && garbage.is_superset(&world.shards()));

    assert_eq!(code(&world.put(blob(2), LENGTH).await), None);
    assert_eq!((world.node(3).seen(Call::PutShard).begun, world.memory.used_bytes()), (1, 0));
    world.node(3).heal();
    pause(1).await;
    assert_eq!(code(&world.put(blob(3), LENGTH).await), None, "it is only pinged");
    pause(1).await;
    assert!(code(&world.put(blob(4), LENGTH).await).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_hanging_disk_delays_few_blobs_although_its_node_answers() {
    let world = ArrivalWorld::new(3, "2+1").await;
    world.node(2).set(Call::Put, Fault::Stall(usize::MAX));
    let began = Instant::now();
    assert_eq!(code(&world.put(blob(1), MIB).await), None);
    assert_eq!(began.elapsed().as_secs(), 2);
    let (garbage, stored) = (world.garbage().await, world.shards());
    assert!((garbage.len(), stored.len()) == (3, 2) && garbage.is_superset(&stored));

    for number in 2..60 {
        pause(1).await;
        assert_eq!(code(&world.put(blob(number), 256 * KIB).await), None);
    }
    assert!(world.node(2).seen(Call::PutShard).begun <= 5);
}

#[tokio::test(start_paused = true)]
async fn a_stuck_disk_of_this_process_keeps_none_of_the_pool() {
    let world = ArrivalWorld::new(3, "2+1").await;
    world.node(2).set(Call::Put, Fault::Stuck);
    assert_eq!(code(&world.put(blob(1), LENGTH).await), None);
    assert_eq!((world.node(2).seen(Call::PutShard).begun, world.memory.used_bytes()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn stuck_nodes_keep_only_the_pieces_that_they_took() {
    let world = ArrivalWorld::new(3, "2+1").await;
    (1..=3).for_each(|node| world.node(node).queue(Call::Put, [Some(Fault::Stuck)]));
    let pieces: Vec<_> = (0..8).map(|_| Bytes::from(vec![7; 256 * KIB])).collect();
    let put = world.store.put(blob(1), expecting(2 * MIB), stream::iter(pieces.clone()).map(Ok).boxed());
    timeout(Duration::from_secs(1), put).await.expect_err("no node answers");
    assert_eq!(pieces.iter().filter(|piece| !piece.is_unique()).count(), 2, "one of each data shard");
}

#[tokio::test(start_paused = true)]
async fn a_node_is_not_drawn_while_its_pings_say_that_it_is_full() {
    let world = ArrivalWorld::new(3, "2+1").await;
    for (number, condition, shards) in [(1, DiskCondition::Full, 0), (2, DiskCondition::Sound, 1)] {
        let disks = vec![DiskUsage { condition, ..DiskUsage::default() }];
        world.clients.note_ping(NodeId(3), &Ok(StorageUsage { disks, ..StorageUsage::default() }));
        world.put(blob(number), MIB).await;
        assert_eq!(world.node(3).seen(Call::PutShard).begun, shards);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shard_that_is_less_than_two_seconds_behind_is_waited_for() {
    let world = ArrivalWorld::new(3, "2+1").await;
    world.node(2).set(Call::Put, Fault::Stall(usize::MAX));
    let (stored, ()) = tokio::join!(world.put(blob(1), MIB), async {
        pause(1).await;
        world.node(2).release();
    });
    assert!(stored.stripe.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_stripe_with_fewer_than_k_shards_is_given_up_after_the_stall() {
    let world = ArrivalWorld::new(5, "4+1").await;
    [4, 5].into_iter().for_each(|node| world.node(node).set(Call::Put, Fault::Stall(0)));
    let began = Instant::now();
    assert_eq!(code(&world.put(blob(1), MIB).await), None);
    assert_eq!((began.elapsed().as_secs(), world.garbage().await.len()), (10, 5));
}

#[tokio::test(start_paused = true)]
async fn stripes_go_around_a_full_node() {
    let world = ArrivalWorld::new(4, "2+1").await;
    world.node(4).set(Call::Put, Fault::Refuse(StorageError::Full));
    let mut replicated = 0;
    for number in 1..20 {
        replicated += usize::from(world.put(blob(number), 256 * KIB).await.stripe.is_none());
    }
    assert_eq!((replicated, world.node(4).seen(Call::PutShard).begun), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_put_discards_its_shards() {
    let world = ArrivalWorld::new(3, "2+1").await;
    world.node(2).set(Call::Put, Fault::Stall(0));
    timeout(Duration::from_secs(1), world.put(blob(1), MIB)).await.expect_err("it waits for node 2");
    let (garbage, stored) = (world.garbage().await, world.shards());
    assert!((garbage.len(), stored.len()) == (3, 2) && garbage.is_superset(&stored));
    assert_eq!(world.memory.used_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_aborted_body_reaches_no_node() {
    let world = ArrivalWorld::new(3, "2+1").await;
    let body = upload(&content(blob(1), LENGTH)).chain(stream::iter([Err(BodyAborted)])).boxed();
    assert_eq!(world.store.put(blob(1), PutHint::default(), body).await, Err(StorageError::Aborted));
    assert_eq!(world.node(1).seen(Call::Put).begun + world.node(1).seen(Call::PutShard).begun, 0);
}

#[tokio::test(start_paused = true)]
async fn a_pool_that_is_smaller_than_a_blob_is_not_waited_for() {
    for bytes in [0, MIB as u64] {
        let world = ArrivalWorld::with(3, "2+1", ErasureMemory::new(bytes), FormatLevel::Five).await;
        let began = Instant::now();
        assert_eq!(code(&world.put(blob(1), MIB).await), None);
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn blobs_take_turns_at_the_pool() {
    let world = short_of_memory().await;
    let all = futures::future::join_all((1..=4).map(|number| world.put(blob(number), LENGTH))).await;
    assert!(all.iter().all(|stored| stored.stripe.is_some()));
}

#[tokio::test(start_paused = true)]
async fn an_upload_waits_for_memory_in_vain_only_once() {
    let memory = ErasureMemory::new(4 << 20);
    let busy = ArrivalWorld::with(3, "2+1", memory.clone(), FormatLevel::Five).await;
    let world = ArrivalWorld::with(3, "2+1", memory, FormatLevel::Five).await;
    (1..=3).for_each(|node| busy.node(node).set(Call::Put, Fault::Stall(0)));
    let hint = expecting(LENGTH);
    tokio::join!(busy.put(blob(1), LENGTH), async {
        pause(1).await;
        let began = Instant::now();
        for number in 2..5 {
            assert_eq!(code(&world.put_with(blob(number), hint.clone(), LENGTH).await), None);
            assert_eq!(began.elapsed(), Duration::from_secs(2));
        }
        (1..=3).for_each(|node| busy.node(node).release());
    });
    assert!(world.put_with(blob(5), hint, LENGTH).await.stripe.is_some(), "it still takes free memory");
}

#[tokio::test(start_paused = true)]
async fn a_slow_client_keeps_its_memory_until_another_blob_waits() {
    let world = short_of_memory().await;
    let alone = world.store.put(blob(1), expecting(LENGTH), pausing(MIB, 60)).await.unwrap();
    assert!(alone.stripe.is_some());

    // The client stops before the first parity is computed, and after that.
    for (first, other_comes, other_ends) in [(100, 1, 2), (MIB + MIB / 2, 30, 30)] {
        let (world, began) = (short_of_memory().await, Instant::now());
        let (slow, ()) =
            tokio::join!(world.store.put(blob(1), expecting(LENGTH), pausing(first, 60)), async {
                pause(other_comes).await;
                assert!(world.put(blob(2), LENGTH).await.stripe.is_some());
                assert_eq!(began.elapsed(), Duration::from_secs(other_ends));
            });
        let slow = slow.unwrap();
        world.check(blob(1), LENGTH, &slow);
        assert_eq!(code(&slow), None);
    }
}

#[tokio::test(start_paused = true)]
async fn reading_back_notices_a_missing_or_wrong_shard() {
    let world = ArrivalWorld::new(3, "2+1").await;
    let record = world.put(blob(1), MIB).await.stripe.unwrap().record;
    assert_eq!(world.store.confirm(blob(1), &record).await, Ok(()));
    let parity = record.shards[2];
    let node = world.node(parity.node.0);
    let mut bytes = node.stored(parity.blob()).unwrap().to_vec();
    bytes[9] ^= 1;
    node.insert(parity.blob(), bytes.into());
    assert!(matches!(world.store.confirm(blob(1), &record).await, Err(StorageError::Corrupt(_))));
    node.remove(parity.blob());
    assert_eq!(world.store.confirm(blob(1), &record).await, Err(StorageError::NotFound));
}
