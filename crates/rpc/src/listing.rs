//! Listing the blobs of some placement groups: which, in what order, and comparing two nodes' pages (scale 17).

use crate::shards::BlobDigest;
use crate::storage::{BlobPage, Wholeness};
use esker_types::{BlobId, PlacementGroup};
use std::collections::BTreeSet;
use std::num::NonZeroU16;
use std::ops::RangeInclusive;

/// The order of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListOrder {
    /// By name. The node scans all of its blobs, whichever groups are wanted.
    Name,
    /// By the hash that places them, so the node reads only the wanted groups. Nodes know it from format level 5 on.
    Hash,
}

impl ListOrder {
    /// What blobs are sorted by.
    pub fn position(self, blob: BlobId) -> (u64, BlobId) {
        match self {
            ListOrder::Name => (0, blob),
            ListOrder::Hash => (PlacementGroup::hash_of(blob).unwrap_or(0), blob),
        }
    }

    /// The order of a list with or without a filter.
    pub fn of(filter: Option<&GroupFilter>) -> ListOrder {
        filter.map_or(ListOrder::Name, |filter| filter.order)
    }
}

/// Some of a cluster's placement groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupFilter {
    /// How many groups the cluster has.
    pub of: NonZeroU16,
    /// Those that are meant.
    pub groups: BTreeSet<PlacementGroup>,
    /// The order in which their blobs are listed.
    pub order: ListOrder,
}

impl GroupFilter {
    /// Whether a blob is of one of the groups. A shard never is.
    pub fn holds(&self, blob: BlobId) -> bool {
        PlacementGroup::of(blob, self.of).is_some_and(|group| self.groups.contains(&group))
    }

    /// The hashes of the groups' blobs, in ascending ranges that don't touch.
    pub fn hashes(&self) -> Vec<RangeInclusive<u64>> {
        let mut ranges: Vec<_> = self.groups.iter().filter_map(|group| group.hashes(self.of)).collect();
        ranges.sort_by_key(|range| *range.start());
        ranges.dedup_by(|next, last| {
            let touches = last.end().checked_add(1) == Some(*next.start());
            if touches {
                *last = *last.start()..=*next.end();
            }
            touches
        });
        ranges
    }
}

/// Stands for everything that a [`BlobPage`] says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageDigest(pub [u8; 16]);

impl PageDigest {
    /// The digest of a page. Nodes of different releases compare it; if they compute it differently, pages are sent in full.
    pub fn of(page: &BlobPage) -> PageDigest {
        let mut bytes = vec![u8::from(page.wholeness == Wholeness::Lacking), u8::from(page.next.is_some())];
        let blobs = page.blobs.iter().map(|info| (info.blob, info.length));
        for (blob, length) in page.next.map(|next| (next, 0)).into_iter().chain(blobs) {
            bytes.extend_from_slice(blob.data.as_bytes());
            bytes.extend_from_slice(&blob.chunk.to_be_bytes());
            bytes.extend_from_slice(&length.to_be_bytes());
        }
        PageDigest(BlobDigest::of(&[&bytes]).digest)
    }
}
