//! Placement groups that have split: their lists, and their fences.

use super::{blob, body, content, fence, list_filtered, put, shard};
use crate::{GroupFilter, Headroom, ListOrder, PageDigest, STAT_MAX, Storage, StorageError};
use esker_types::{PlacementEpoch, PlacementGroup};
use std::num::NonZeroU16;

pub(super) async fn run<S: Storage>(make: impl AsyncFn() -> S) {
    both_orders_list_the_same_blobs(&make().await).await;
    a_known_page_is_left_out(&make().await).await;
    a_put_that_does_not_know_of_a_split_meets_the_fence_of_its_half(&make().await).await;
}

fn count(groups: u16) -> NonZeroU16 {
    NonZeroU16::new(groups).expect("not zero")
}

fn filter(of: u16, every: usize, order: ListOrder) -> GroupFilter {
    GroupFilter { of: count(of), groups: (0..of).step_by(every).map(PlacementGroup).collect(), order }
}

// scale 17
async fn both_orders_list_the_same_blobs(store: &dyn Storage) {
    for number in 0..40 {
        put(store, number, number).await;
    }
    store.delete(&[blob(3), blob(4)]).await.expect("they go");
    store.put_shard(shard(50), Headroom::Upload, body(content(1, 10), 10)).await.expect("it is stored");
    for (of, every) in [(1, 1), (5, 2), (128, 1), (200, 3), (8192, 2)] {
        let mut wanted =
            list_filtered(store, Some(&filter(of, every, ListOrder::Name))).await.expect("a list");
        wanted.sort_by_key(|info| PlacementGroup::hash_of(info.blob));
        assert!(wanted.len() > 5, "more than one page");
        let (by_hash, mut listed, mut after) = (filter(of, every, ListOrder::Hash), Vec::new(), None);
        loop {
            let page = store.list(Some(&by_hash), after, 5).await.expect("a page");
            listed.extend(page.blobs);
            let Some(next) = page.next else { break };
            after = Some(next);
        }
        assert_eq!(listed, wanted, "one in {every} of {of} groups");
    }
}

// scale 17
async fn a_known_page_is_left_out(store: &dyn Storage) {
    let all = filter(128, 1, ListOrder::Hash);
    put(store, 1, 10).await;
    let known = PageDigest::of(&store.list(Some(&all), None, STAT_MAX).await.expect("a page"));
    assert_eq!(store.list_unless(&all, None, known).await, Ok(None));
    put(store, 2, 10).await;
    let page = store.list_unless(&all, None, known).await.expect("an answer");
    assert_eq!(page.map(|page| page.blobs.len()), Some(2));
}

// scale 16
async fn a_put_that_does_not_know_of_a_split_meets_the_fence_of_its_half(store: &dyn Storage) {
    let among = |number, groups| PlacementGroup::of(blob(number), count(groups)).expect("no shard").0;
    let with_groups =
        |whole, half| (0..).find(|number| (among(*number, 128), among(*number, 1024)) == (whole, half));
    let [stays, leaves] = [5, 5 + 512].map(|half| with_groups(5, half).expect("hashes are spread"));
    let put_at = async |number, at| store.put(blob(number), at, body(content(number, 10), 10)).await;
    assert_eq!(store.fence(&[fence(5 + 512, 4)]).await, Ok(()));
    assert_eq!(put_at(leaves, fence(5, 1)).await, Err(StorageError::Stale(PlacementEpoch(4))));
    assert_eq!(put_at(stays, fence(5, 1)).await, Ok(10), "the other half has not moved");
    assert_eq!(store.fence(&[fence(5, 9)]).await, Ok(()));
    assert_eq!(put_at(leaves, fence(5 + 512, 4)).await, Ok(10), "the halves' epochs are their own");
}
