//! What the index knows beside its rows: their order by hash, and what has arrived.

use crate::support::{World, replica, runtime};
use esker_kv::{Batch, Direction, Durability, Engine, KeyRange};
use esker_rpc::{GroupFilter, ListOrder, Storage};
use esker_storage::contract::{FENCE, blob, body, content};
use esker_types::{BlobId, PlacementGroup};
use std::collections::BTreeSet;
use std::num::NonZeroU16;

const BY_HASH: &str = "storage.by-hash";

async fn put(store: &dyn Storage, number: u64) {
    store.put(blob(number), FENCE, body(content(number, 10), 10)).await.unwrap();
}

async fn by_hash(store: &dyn Storage) -> BTreeSet<BlobId> {
    let all = GroupFilter { of: NonZeroU16::MIN, groups: [PlacementGroup(0)].into(), order: ListOrder::Hash };
    store.list(Some(&all), None, 100).await.unwrap().blobs.iter().map(|info| info.blob).collect()
}

/// Puts the second order back as it was, as if a release without it had made the changes since.
fn rewind(engine: &dyn Engine, earlier: &dyn Engine) {
    engine.drop_keyspace(BY_HASH).unwrap();
    let (from, to) = (earlier.open_keyspace(BY_HASH).unwrap(), engine.open_keyspace(BY_HASH).unwrap());
    let mut batch = Batch::new();
    for pair in earlier.view().unwrap().range(&from, KeyRange::all(), Direction::Forward).unwrap() {
        let (key, value) = pair.unwrap();
        batch.put(&to, key, value);
    }
    engine.commit(batch, Durability::Synced).unwrap();
}

// scale 17
#[test]
fn the_order_by_hash_is_derived_again_after_an_earlier_release_has_changed_the_index() {
    let (world, _) = World::simulated();
    runtime().block_on(async {
        let mut stored = BTreeSet::new();
        // The second and third leave the count and the bytes as they were.
        for (added, deleted) in [(1..4, 0..0), (4..5, 1..2), (5..6, 2..3), (0..0, 3..4)] {
            let earlier = replica(&*world.engine);
            let (store, _) = world.open();
            for number in added {
                put(&store, number).await;
                stored.insert(blob(number));
            }
            for number in deleted {
                store.delete(&[blob(number)]).await.unwrap();
                stored.remove(&blob(number));
            }
            store.close().await.unwrap();
            drop(store);
            rewind(&*world.engine, &*earlier);
            let (store, report) = world.open();
            assert_eq!((by_hash(&store).await, report.rebuilt), (stored.clone(), None));
        }
        assert_eq!(by_hash(&world.rebuild().0).await, stored);
    });
}

// scale 19
#[test]
fn the_oldest_arrival_is_told_once() {
    let (world, _) = World::simulated();
    runtime().block_on(async {
        let (store, _) = world.open();
        for number in [7, 3, 9] {
            put(&store, number).await;
        }
        assert_eq!(store.take_oldest_arrival(), Some(3));
        store.delete(&[blob(7)]).await.unwrap();
        assert_eq!(store.take_oldest_arrival(), None);
    });
}

// scale 17
#[test]
fn a_store_that_lists_a_blob_of_a_lost_segment_does_not_claim_all() {
    let (world, _) = World::simulated();
    runtime().block_on(async {
        let (store, _) = world.open();
        put(&store, 1).await;
        store.close().await.unwrap();
        drop(store);
        let sealed = world.segment_files();
        let (store, _) = world.open();
        put(&store, 2).await;
        assert!(by_hash(&store).await.len() == 2 && store.claims_all_listed());
        drop(store);
        for file in world.segment_files().iter().filter(|file| !sealed.contains(file)) {
            world.disk.remove_file(file).unwrap();
        }
        let (store, _) = world.open();
        assert_eq!(store.stat(&[blob(1), blob(2)]).await, Ok(vec![Some(10), None]));
        assert!(by_hash(&store).await.len() == 2 && !store.claims_all_listed());
    });
}

#[test]
fn short_replicas_are_counted_in_the_index_of_an_earlier_release() {
    let (world, _) = World::simulated();
    runtime().block_on(async {
        let (store, _) = world.open();
        for (number, length) in [(1, 262_143), (2, 262_144)] {
            store.put(blob(number), FENCE, body(content(number, length), 100_000)).await.unwrap();
        }
        store.close().await.unwrap();
        drop(store);
        let (meta, mut batch) = (world.engine.open_keyspace("storage.meta").unwrap(), Batch::new());
        let totals = world.engine.get(&meta, b"totals").unwrap().unwrap();
        batch.put(&meta, b"totals".to_vec(), totals[..25].to_vec());
        world.engine.commit(batch, Durability::Buffered).unwrap();
        assert_eq!(world.open().0.usage().await.unwrap().short_bytes, 262_143);
    });
}
