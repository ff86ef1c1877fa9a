//! Shards, and the digests by which they are read back.

use super::{FENCE, FRAGMENT, blob, body, content, fence, list, list_filtered, put, read_all, shard};
use crate::{BlobDigest, BlobInfo, GroupFilter, Headroom, ListOrder, SHARD_BYTES_MAX, Storage, StorageError};
use esker_types::PlacementGroup;
use std::num::NonZeroU16;
use xxhash_rust::xxh3::xxh3_128;

pub(super) async fn run<S: Storage>(make: impl AsyncFn() -> S) {
    a_shard_may_be_longer_than_a_blob(&make().await).await;
    shards_belong_to_no_placement_group(&make().await).await;
    each_put_refuses_ids_of_the_other_kind(&make().await).await;
    a_digest_covers_all_stored_bytes(&make().await).await;
}

async fn put_shard(
    store: &dyn Storage,
    number: u64,
    length: u64,
    headroom: Headroom,
) -> Result<u64, StorageError> {
    store.put_shard(shard(number), headroom, body(content(number, length), 100_000)).await
}

async fn a_shard_may_be_longer_than_a_blob(store: &dyn Storage) {
    let length = SHARD_BYTES_MAX;
    assert_eq!(put_shard(store, 1, length + 1, Headroom::Upload).await, Err(StorageError::TooLong));
    assert_eq!(list(store).await, Ok(Vec::new()));
    assert_eq!(put_shard(store, 1, length, Headroom::Background).await, Ok(length));
    assert!(read_all(store, shard(1), length).await.as_deref() == Ok(&content(1, length)[..]));
    assert_eq!(store.stat(&[shard(1)]).await, Ok(vec![Some(length)]));
    assert_eq!(store.delete(&[shard(1)]).await, Ok(()));
    assert_eq!(list(store).await, Ok(Vec::new()));
}

async fn shards_belong_to_no_placement_group(store: &dyn Storage) {
    assert_eq!(store.fence(&[fence(0, u64::MAX)]).await, Ok(()));
    assert_eq!(put_shard(store, 1, 10, Headroom::Upload).await, Ok(10));
    let all_groups =
        GroupFilter { of: NonZeroU16::MIN, groups: [PlacementGroup(0)].into(), order: ListOrder::Name };
    assert_eq!(list_filtered(store, Some(&all_groups)).await, Ok(Vec::new()));
    assert_eq!(list(store).await, Ok(vec![BlobInfo { blob: shard(1), length: 10 }]));
}

async fn each_put_refuses_ids_of_the_other_kind(store: &dyn Storage) {
    let bytes = || body(content(1, 10), 10);
    // More failures in a row than would retire a disk.
    for _ in 0..3 {
        assert!(matches!(store.put(shard(1), FENCE, bytes()).await, Err(StorageError::Failed(_))));
        assert!(matches!(
            store.put_shard(blob(1), Headroom::Upload, bytes()).await,
            Err(StorageError::Failed(_))
        ));
    }
    assert_eq!(list(store).await, Ok(Vec::new()));
    put(store, 1, 10).await;
}

async fn a_digest_covers_all_stored_bytes(store: &dyn Storage) {
    for (number, length) in (0..).zip([0, 1, FRAGMENT, 2 * FRAGMENT + 1]) {
        assert_eq!(store.digest(shard(number)).await, Err(StorageError::NotFound));
        put(store, number, length).await;
        assert_eq!(put_shard(store, number, length, Headroom::Upload).await, Ok(length));
        let expected = BlobDigest { length, digest: xxh3_128(&content(number, length)).to_be_bytes() };
        assert_eq!(store.digest(blob(number)).await, Ok(expected));
        assert_eq!(store.digest(shard(number)).await, Ok(expected));
    }
}
