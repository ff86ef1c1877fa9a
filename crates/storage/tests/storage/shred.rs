//! Deleted blobs leave the segments on request, and their neighbours stay where they are.

use crate::support::crash::Crasher;
use crate::support::{World, runtime};
use esker_rpc::Storage;
use esker_storage::SegmentStore;
use esker_storage::contract::{FENCE, blob, body, content, list, read_all};
use futures::{StreamExt as _, stream};

/// Within a block, within a fragment, and over several fragments and segments.
const LENGTHS: [u64; 4] = [100, 20_000, 70_000, 700_000];
const BLOBS: u64 = 12;
const ABORTED: u64 = 99;

fn length(number: u64) -> u64 {
    LENGTHS[usize::try_from(number % 4).unwrap()]
}

fn is_deleted(number: u64) -> bool {
    number.is_multiple_of(3)
}

/// Whether the blob's first or last bytes are in a segment.
fn is_on_disk(world: &World, number: u64) -> bool {
    let bytes = content(number, length(number));
    world.segment_files().iter().any(|path| {
        let file = esker_env::read_file(&*world.disk, path, 1 << 30).unwrap().unwrap();
        file.windows(16).any(|window| window == &bytes[..16] || window == &bytes[bytes.len() - 16..])
    })
}

async fn fill_and_delete(store: &SegmentStore) {
    for number in 0..BLOBS {
        store.put(blob(number), FENCE, body(content(number, length(number)), 100_000)).await.unwrap();
    }
    let aborted = body(content(ABORTED, length(ABORTED)), 100_000);
    let aborted = aborted.chain(stream::iter([Err(esker_rpc::BodyAborted)])).boxed();
    store.put(blob(ABORTED), FENCE, aborted).await.unwrap_err();
    store.delete(&Vec::from_iter((0..BLOBS).filter(|number| is_deleted(*number)).map(blob))).await.unwrap();
}

async fn assert_only_the_others_are_left(world: &World, store: &SegmentStore) {
    let others = (0..BLOBS).filter(|number| !is_deleted(*number));
    assert_eq!(list(store).await.unwrap().len(), others.clone().count());
    for number in others.clone() {
        let read = read_all(store, blob(number), length(number)).await;
        assert!(read.as_deref() == Ok(&content(number, length(number))[..]), "blob {number}");
    }
    let found = (0..BLOBS).chain([ABORTED]).filter(|number| is_on_disk(world, *number));
    assert_eq!(Vec::from_iter(found), Vec::from_iter(others));
}

#[test]
fn deleted_and_aborted_blobs_leave_the_files_and_a_rebuild_finds_the_others() {
    let (world, _) = World::simulated();
    runtime().block_on(async {
        let (store, _) = world.open();
        fill_and_delete(&store).await;
        assert!([0, 9].into_iter().all(|number| is_deleted(number) && is_on_disk(&world, number)));
        store.shred().await.unwrap();
        assert_only_the_others_are_left(&world, &store).await;
        drop(store);
        let (store, _) = world.without_index().rebuild();
        assert_only_the_others_are_left(&world, &store).await;

        // A segment that was found clean is searched again after a deletion.
        store.shred().await.unwrap();
        store.delete(&[blob(1)]).await.unwrap();
        assert!(is_on_disk(&world, 1));
        store.shred().await.unwrap();
        assert!(!is_on_disk(&world, 1));
    });
}

#[test]
fn a_power_cut_at_any_write_loses_nothing_and_the_next_attempt_finishes() {
    let crasher = Crasher::new(1);
    let world = World { engine: crasher.engine(), ..World::new(crasher.disk()) };
    runtime().block_on(async {
        let (store, _) = world.open();
        fill_and_delete(&store).await;
        crasher.arm(1);
        store.shred().await.unwrap();
        crasher.arm(0);
        let images = crasher.take_images();
        assert!(images.len() > 10, "{} images", images.len());
        for image in images {
            let world = World { engine: image.engine, ..World::new(image.disk) };
            let (store, _) = world.open();
            store.shred().await.unwrap();
            assert_only_the_others_are_left(&world, &store).await;
        }
        let last = crasher.cut();
        let world = World { engine: last.engine, ..World::new(last.disk) };
        assert_only_the_others_are_left(&world, &world.open().0).await;
    });
}
