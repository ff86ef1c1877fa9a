//! What a spinning disk needs: contiguous blobs, no look at every segment, and maintenance that yields.

use crate::support::{World, runtime};
use esker_env::{
    Disk as _, DiskOperation, Fault, FaultDuration, ManualClock, OneThread, RateLimit, SimDisk, read_file,
};
use esker_rpc::Storage;
use esker_rpc::transport::Priority::{self, Background, Client, Exempt};
use esker_storage::contract::{FENCE, blob, body, content, read_all};
use esker_storage::format::{FRAGMENT_BYTES, Record};
use esker_storage::{SegmentStore, StorageOptions, decode_records};
use esker_types::Timestamp;
use futures::{StreamExt as _, future::join_all};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

async fn put(store: &SegmentStore, number: u64, length: u64) {
    assert_eq!(store.put(blob(number), FENCE, body(content(number, length), 100_000)).await, Ok(length));
}

/// Stores four blobs at once, whose fragments arrive at this interval. Returns the lengths of their runs in the segment.
async fn runs(fragments: usize, interval: Duration) -> Vec<usize> {
    let _one_thread = OneThread::begin(|| Duration::ZERO);
    let (mut world, disk) = World::simulated();
    world.options = StorageOptions { segment_bytes: 1 << 30, buffer_bytes: 32 << 20, ..world.options };
    let (store, length) = (&world.open().0, (fragments * FRAGMENT_BYTES) as u64);
    join_all((0..4).map(|number| async move {
        let body = body(content(number, length), FRAGMENT_BYTES).then(move |piece| async move {
            // sleep: paused time sets the pace of the upload.
            sleep(interval).await;
            piece
        });
        assert_eq!(store.put(blob(number), FENCE, body.boxed()).await, Ok(length));
        assert!(read_all(store, blob(number), length).await.unwrap() == content(number, length));
    }))
    .await;
    let image = read_file(&disk, &world.segment_files()[0], 1 << 30).unwrap().unwrap();
    let blobs = decode_records(&image).unwrap().records.into_iter().map(|(entry, _)| match entry.record {
        Record::Fragment(fragment) => fragment.blob,
        Record::Tombstone(_) => panic!("nothing was deleted"),
    });
    blobs.collect::<Vec<_>>().chunk_by(PartialEq::eq).map(<[_]>::len).collect()
}

#[tokio::test(start_paused = true)]
async fn concurrent_blobs_are_written_in_runs_of_bounded_length() {
    assert_eq!(runs(12, Duration::from_millis(1)).await, [9, 9, 9, 9, 3, 3, 3, 3]);
}

#[tokio::test(start_paused = true)]
async fn slow_bodies_do_not_keep_their_fragments_in_memory() {
    assert_eq!(runs(4, Duration::from_secs(1)).await[..4], [1; 4]);
}

#[tokio::test(start_paused = true)]
async fn scrubbing_rests_while_clients_use_the_disk() {
    let _one_thread = OneThread::begin(|| Duration::from_millis(10));
    let (store, _) = World::simulated().0.open();
    put(&store, 0, 100).await;
    for (reads, millis) in [(0, 10), (200, 60), (0, 10)] {
        join_all((0..reads).map(|_| read_all(&store, blob(0), 100))).await;
        // sleep: paused time ends the window in which load is measured.
        sleep(Duration::from_secs(1)).await;
        let began = Instant::now();
        store.scrub_step(1, &RateLimit::unlimited()).await.unwrap();
        assert_eq!(began.elapsed().as_millis(), millis, "after {reads} reads");
    }
}

/// The milliseconds of a read and of a put, after `others` have kept a disk with this latency busy.
async fn times(latency_millis: u64, others: Priority, own: Priority) -> [u128; 2] {
    times_with_put_of(100, latency_millis, others, own).await
}

async fn times_with_put_of(length: u64, latency_millis: u64, others: Priority, own: Priority) -> [u128; 2] {
    let _one_thread = OneThread::begin(move || Duration::from_millis(latency_millis));
    let (store, _) = World::simulated().0.open();
    put(&store, 0, 100).await;
    others.scope(join_all((0..400).map(|_| read_all(&store, blob(0), 100)))).await;
    // sleep: paused time ends the window in which load is measured.
    sleep(Duration::from_secs(1)).await;
    let began = Instant::now();
    own.scope(read_all(&store, blob(0), 100)).await.unwrap();
    let read = began.elapsed();
    own.scope(put(&store, 1, length)).await;
    [read, began.elapsed() - read].map(|time| time.as_millis())
}

#[tokio::test(start_paused = true)]
async fn background_work_yields_only_to_the_clients_of_a_slow_disk_and_keeps_a_share() {
    let unhindered = times(50, Background, Client).await;
    for (others, own) in [(Client, Client), (Client, Exempt), (Background, Background), (Exempt, Background)]
    {
        assert_eq!(times(50, others, own).await, unhindered, "{own:?} beside {others:?}");
    }
    assert_eq!(times(5, Client, Background).await, times(5, Client, Client).await);
    for (yielding, alone) in times(50, Client, Background).await.into_iter().zip(unhindered) {
        assert!((2 * alone..6 * alone).contains(&yielding), "{yielding} ms instead of {alone}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_background_put_yields_for_its_write_as_well_as_its_sync() {
    let rest = async |length| {
        times_with_put_of(length, 50, Client, Background).await[1]
            - times_with_put_of(length, 50, Client, Client).await[1]
    };
    assert!(rest(2 << 20).await > 2 * rest(100).await);
}

#[test]
fn planning_measures_only_the_segments_that_changed() {
    let (mut world, disk) = World::simulated();
    let clock = Arc::new(ManualClock::new(Timestamp(0)));
    world.clock = clock.clone();
    world.options.open_files_max = 1;
    runtime().block_on(async {
        let (store, _) = world.open();
        for number in 0..4 {
            put(&store, number, 200_000).await;
        }
        drop(store);
        let (store, _) = world.open();
        let before = store.segment_facts().await.unwrap();
        clock.advance(Duration::from_secs(60));
        store.segment_facts().await.unwrap();

        let (operation, kind) = (DiskOperation::Open, std::io::ErrorKind::Other);
        disk.inject(Fault { operation, after: 0, kind, duration: FaultDuration::Once });
        clock.advance(Duration::from_secs(60));
        assert_eq!(store.segment_facts().await.unwrap(), before);
        disk.clear_faults();
        store.delete(&[blob(0)]).await.unwrap();
        assert!(store.segment_facts().await.unwrap()[0].allocated_bytes < before[0].allocated_bytes / 4);
    });
}

/// A closed store with one blob in each of 400 segments.
async fn many_segments() -> (World, SimDisk) {
    let (mut world, disk) = World::simulated();
    world.options.segment_bytes = 1;
    let (store, _) = world.open();
    for number in 0..400 {
        put(&store, number, 100).await;
    }
    store.close().await.unwrap();
    (world, disk)
}

#[tokio::test]
async fn one_tombstone_is_not_worth_the_footers_of_all_segments() {
    let (world, disk) = many_segments().await;
    world.open().0.delete(&[blob(399)]).await.unwrap();
    let (store, _) = world.open();
    let last = store.segment_facts().await.unwrap().pop().unwrap();
    let before = disk.counters().reads;
    assert!(store.compact_segment(last.number, &RateLimit::unlimited()).await.unwrap().removed);
    assert!(last.tombstone_bytes > 0 && disk.counters().reads - before < 10);
    drop(store);
    assert_eq!(world.rebuild().1.blobs_added, 399);
}

#[tokio::test]
async fn a_start_leaves_the_headers_of_old_segments_to_scrubbing_and_rebuilds() {
    let (world, disk) = many_segments().await;
    let oldest = &world.segment_files()[0];
    let image = || read_file(&disk, oldest, 1 << 20).unwrap();
    let sound = image();
    disk.flip_bits(oldest, 20, 1).unwrap();
    let before = disk.counters().reads;
    let (store, report) = world.open();
    assert!(disk.counters().reads - before < 260);
    assert_eq!((report.rebuilt, report.segments), (None, 400));
    store.scrub_step(u64::MAX, &RateLimit::unlimited()).await.unwrap();
    assert!(image() == sound);
    drop(store);

    disk.flip_bits(oldest, 20, 1).unwrap();
    disk.remove_file(&world.segment_files()[1]).unwrap();
    let (_, report) = world.open();
    assert_eq!((report.missing_segments, report.blobs_added), (vec![1], 399));
    assert!(image() == sound);
}
