//! Bulk data bypasses the page cache until it is read again.

use crate::support::World;
use esker_env::{
    Buffer, Disk as _, DiskOperation, Fault, FaultDuration, OneThread, OpenMode, SimDisk, read_file,
};
use esker_rpc::{Storage, StorageError};
use esker_storage::contract::{FENCE, blob, body, content, read_all};
use esker_storage::format::Record;
use esker_storage::format::record::{HEADER_BYTES, checksum_bytes};
use esker_storage::{SegmentStore, StorageOptions, decode_records};
use esker_types::ByteRange;
use futures::{TryStreamExt as _, future::join_all};
use std::cell::Cell;
use std::io::ErrorKind;
use std::time::Duration;

const LENGTH: u64 = 3_000_001;

fn open() -> (OneThread, World, SimDisk, SegmentStore) {
    let one_thread = OneThread::begin(|| Duration::from_millis(1));
    let (mut world, disk) = World::simulated();
    world.options = StorageOptions { segment_bytes: 1 << 30, buffer_bytes: 32 << 20, ..world.options };
    let store = world.open().0;
    (one_thread, world, disk, store)
}

async fn put(store: &SegmentStore, number: u64, length: u64) -> Result<u64, StorageError> {
    store.put(blob(number), FENCE, body(content(number, length), 100_000)).await
}

fn evict(world: &World, disk: &SimDisk) {
    disk.open(&world.segment_files()[0], OpenMode::Read).unwrap().evict(0..1 << 30);
}

fn fail_once(disk: &SimDisk, operation: DiskOperation, kind: ErrorKind) {
    disk.inject(Fault { operation, after: 0, kind, duration: FaultDuration::Once });
}

#[tokio::test(start_paused = true)]
async fn the_second_read_of_a_large_blob_fills_the_cache() {
    let (_one_thread, world, disk, store) = open();
    put(&store, 0, LENGTH).await.unwrap();
    let direct_and_buffered_reads = async || {
        let before = disk.counters();
        assert!(read_all(&store, blob(0), LENGTH).await.unwrap() == content(0, LENGTH));
        let direct = disk.counters().direct_reads - before.direct_reads;
        (direct, disk.counters().reads - before.reads - direct)
    };
    assert_eq!(direct_and_buffered_reads().await, (3, 0));
    assert!(matches!(direct_and_buffered_reads().await, (0, 1..)));
    // sleep: paused time lets the prefetch end.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(direct_and_buffered_reads().await, (0, 0));
    evict(&world, &disk);
    assert_eq!(direct_and_buffered_reads().await, (3, 0));
}

#[tokio::test(start_paused = true)]
async fn ranges_of_interleaved_blobs_need_only_direct_reads() {
    let (_one_thread, world, disk, store) = open();
    join_all((0..2).map(|number| put(&store, number, LENGTH))).await;
    let (whole, before) = (content(1, LENGTH), disk.counters().reads);
    for first in [0, 1, 65_536, 262_143, 262_144, 2_000_000_usize] {
        for last in [2_359_295, 2_359_296, 2_424_831, 2_900_000, 3_000_000_usize] {
            evict(&world, &disk);
            let reader = store.get(blob(1), ByteRange { first: first as u64, last: last as u64 }).await;
            let pieces: Vec<_> = reader.unwrap().try_collect().await.unwrap();
            assert!(pieces.concat() == whole[first..=last], "{first}..={last}");
        }
    }
    assert_eq!(disk.counters().reads - before, disk.counters().direct_reads);
}

#[tokio::test(start_paused = true)]
async fn a_direct_read_that_fails_is_repeated_and_damage_is_reported() {
    let (_one_thread, world, disk, store) = open();
    put(&store, 0, LENGTH).await.unwrap();
    fail_once(&disk, DiskOperation::Read, ErrorKind::Other);
    assert!(read_all(&store, blob(0), LENGTH).await.unwrap() == content(0, LENGTH));
    let file = disk.open(&world.segment_files()[0], OpenMode::ReadWrite).unwrap();
    file.truncate(2_500_000).unwrap();
    evict(&world, &disk);
    assert!(matches!(read_all(&store, blob(0), LENGTH).await, Err(StorageError::Corrupt(_))));
    disk.flip_bits(file.path(), 1_500_000, 1).unwrap();
    evict(&world, &disk);
    assert!(matches!(read_all(&store, blob(0), 2_000_000).await, Err(StorageError::Corrupt(_))));
}

#[tokio::test(start_paused = true)]
async fn a_read_that_was_abandoned_at_damage_does_not_keep_the_directory_locked() {
    let (_one_thread, world, disk, store) = open();
    put(&store, 0, LENGTH).await.unwrap();
    read_all(&store, blob(0), LENGTH).await.unwrap();
    disk.flip_bits(&world.segment_files()[0], 100_000, 1).unwrap();
    evict(&world, &disk);
    // After the lookup, each extent is read by a job. The second extent's outlasts the test.
    let (jobs, began) = (Cell::new(0), tokio::time::Instant::now());
    let _slow = OneThread::begin(move || {
        Duration::from_secs(if jobs.replace(jobs.get() + 1) == 2 { 3600 } else { 0 })
    });
    assert!(matches!(read_all(&store, blob(0), LENGTH).await, Err(StorageError::Corrupt(_))));
    store.close().await.unwrap();
    drop(store);
    assert!(began.elapsed() < Duration::from_secs(3600), "the slow job was awaited");
    world.open();
}

#[tokio::test(start_paused = true)]
async fn concurrent_small_puts_share_a_write_that_is_padded_with_zeros() {
    let (_one_thread, world, disk, store) = open();
    put(&store, 9, 1).await.unwrap();
    Buffer::take(16 << 20).fill(0xff);
    let (before, blobs) = (disk.counters(), (0..).zip([70_001, 0, 524_400, 3, 262_144]));
    join_all(blobs.clone().map(|(number, length)| put(&store, number, length))).await;
    let after = disk.counters();
    assert_eq!((after.writes - before.writes, after.direct_writes, after.syncs - before.syncs), (1, 1, 1));
    for (number, length) in blobs {
        assert!(read_all(&store, blob(number), length).await.unwrap() == content(number, length));
    }
    let image = read_file(&disk, &world.segment_files()[0], 1 << 30).unwrap().unwrap();
    let decoded = decode_records(&image).unwrap();
    assert_eq!((decoded.records.len(), decoded.skipped_bytes), (8, 0));
    for (entry, _) in decoded.records {
        let Record::Fragment(fragment) = entry.record else { panic!("nothing was deleted") };
        let length = u64::from(fragment.length);
        let [start, end] = [HEADER_BYTES as u64 + checksum_bytes(length) + length, entry.record.bytes()]
            .map(|at| usize::try_from(entry.offset + at).unwrap());
        assert!(image[start..end].iter().all(|byte| *byte == 0), "the pool's old bytes follow {fragment:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_delete_does_not_overtake_a_small_put_of_the_same_commit() {
    let (_one_thread, _, _, store) = open();
    let blobs = [blob(0)];
    assert_eq!(futures::join!(put(&store, 0, 5), store.delete(&blobs)), (Ok(5), Ok(())));
    assert_eq!(read_all(&store, blob(0), 5).await, Err(StorageError::NotFound));
}

#[tokio::test(start_paused = true)]
async fn a_failed_direct_write_fails_its_put_and_retires_the_disk_unless_that_is_full() {
    for length in [300_000, LENGTH] {
        for (kind, stays_in_use) in [(ErrorKind::StorageFull, true), (ErrorKind::Other, false)] {
            let (_one_thread, _, disk, store) = open();
            fail_once(&disk, DiskOperation::Write, kind);
            put(&store, 0, length).await.unwrap_err();
            assert_eq!(read_all(&store, blob(0), length).await, Err(StorageError::NotFound));
            assert_eq!(put(&store, 1, length).await.is_ok(), stays_in_use);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_error_fails_only_one_of_the_puts_that_share_a_write() {
    for operation in [DiskOperation::Allocate, DiskOperation::Write] {
        let (_one_thread, world, disk, store) = open();
        fail_once(&disk, operation, ErrorKind::Other);
        let results = join_all((0..5).map(|number| put(&store, number, 9000))).await;
        assert_eq!(results.iter().filter(|result| result.is_err()).count(), 1);
        store.delete(&[blob(1)]).await.unwrap();
        let (rebuilt, _) = World { disk: std::sync::Arc::new(disk.copy()), ..world.without_index() }.open();
        for number in 0..5 {
            let read = read_all(&rebuilt, blob(number), 9000).await;
            let expected = if number < 2 { Err(StorageError::NotFound) } else { Ok(true) };
            assert_eq!(read.map(|bytes| bytes == content(number, 9000)), expected);
        }
    }
}
