//! Where blobs belong: the names of placement groups and of their states.

use crate::data::BlobId;
use std::num::NonZeroU16;
use std::ops::RangeInclusive;

/// Blobs that are placed together: those whose hashes lie in one range.
///
/// Up to [`BASE`](Self::BASE) groups divide the hashes evenly. Further ones come from splits, by linear hashing: a group keeps
/// its number and the lower half of its range, and the upper half gets the next free number. So numbers have no gaps, and the
/// number of groups alone says where a blob belongs (scale 16).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PlacementGroup(pub u16);

/// The top bits of a hash that tell the groups of [`PlacementGroup::BASE`] apart.
const BASE_BITS: u32 = PlacementGroup::BASE.ilog2();

impl PlacementGroup {
    /// How many groups a cluster has before its first split. Clusters below format level 5 never have more.
    pub const BASE: u16 = 128;
    /// Splits end at this many groups.
    pub const COUNT_MAX: u16 = 8192;

    /// The placement group of a blob, among `groups`. Part of the stored format: a blob is looked for where this
    /// says, so it never changes. A shard has none: only its stripe row says where it belongs (erasure 7).
    pub fn of(blob: BlobId, groups: NonZeroU16) -> Option<PlacementGroup> {
        PlacementGroup::hash_of(blob).map(|hash| PlacementGroup::with_hash(hash, groups.get()))
    }

    /// The hash that places a blob; none for a shard.
    pub fn hash_of(blob: BlobId) -> Option<u64> {
        let bytes = u128::from_be_bytes(*blob.data.as_bytes());
        #[allow(clippy::cast_possible_truncation, reason = "the two halves are what is wanted")]
        let (high, low) = ((bytes >> 64) as u64, bytes as u64);
        (!blob.data.is_shard()).then(|| mix(mix(mix(high) ^ low) ^ u64::from(blob.chunk)))
    }

    fn with_hash(hash: u64, groups: u16) -> PlacementGroup {
        let number = if groups <= PlacementGroup::BASE {
            (u128::from(hash) * u128::from(groups)) >> 64
        } else {
            let path = hash >> (64 - BASE_BITS) | (hash << BASE_BITS).reverse_bits() << BASE_BITS;
            let (path, round) = (u128::from(path), 1 << groups.ilog2());
            if path % (2 * round) < u128::from(groups) { path % (2 * round) } else { path % round }
        };
        PlacementGroup(u16::try_from(number).expect("a group is less than the number of groups"))
    }

    /// The hashes of its blobs, among `groups`. None if there is no such group.
    pub fn hashes(self, groups: NonZeroU16) -> Option<RangeInclusive<u64>> {
        let (number, groups) = (u64::from(self.0), u64::from(groups.get()));
        if number >= groups {
            return None;
        }
        if groups <= u64::from(PlacementGroup::BASE) {
            let first = |number: u64| (u128::from(number) << 64).div_ceil(u128::from(groups));
            return Some(u64::try_from(first(number)).ok()?..=u64::try_from(first(number + 1) - 1).ok()?);
        }
        let round = 1 << groups.ilog2();
        let bits = groups.ilog2() + u32::from(number >= round || number + round < groups);
        let first = number << (64 - BASE_BITS) | (number >> BASE_BITS).reverse_bits() >> BASE_BITS;
        Some(first..=first | u64::MAX >> bits)
    }

    /// The group whose split makes this one; none for those of the [`BASE`](Self::BASE).
    pub fn parent(self) -> Option<PlacementGroup> {
        (self.0 >= PlacementGroup::BASE).then(|| PlacementGroup(self.0 - (1 << self.0.ilog2())))
    }

    /// This group, and those that later splits would give one of its blobs to. A put that names this group must pass the
    /// fences of all of them, since its sender may not know of the splits.
    pub fn and_heirs(self, blob: BlobId) -> impl Iterator<Item = PlacementGroup> {
        let counts = (BASE_BITS + 1..=PlacementGroup::COUNT_MAX.ilog2()).map(|bits| 1 << bits);
        let hash = PlacementGroup::hash_of(blob);
        let later = counts.filter_map(move |groups| Some(PlacementGroup::with_hash(hash?, groups)));
        std::iter::once(self).chain(later.filter(move |heir| *heir > self && heir.parent().is_some()))
    }
}

/// Counts the states of one placement group: each change of its nodes has a larger epoch than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PlacementEpoch(pub u64);

/// A placement group as somebody knows it. A storage node that has acknowledged a later epoch refuses to store a
/// blob for an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fence {
    /// The group.
    pub group: PlacementGroup,
    /// Its epoch.
    pub epoch: PlacementEpoch,
}

/// The smallest majority of so many nodes. Any two majorities share a node, so what one of them stored or decided,
/// every other one knows.
pub const fn majority(nodes: usize) -> usize {
    nodes / 2 + 1
}

/// The finalizer of SplitMix64: each input bit flips about half of the output's.
pub fn mix(value: u64) -> u64 {
    let value = value.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}
