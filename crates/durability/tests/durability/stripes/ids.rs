//! The few data ids of a world, and sets of them.
//!
//! Every request has its own ids, one for each position in a stripe, so ids are fresh without a counter.

/// Request `n` below this commits blob `n` of the upload; the others are those of workers.
pub(crate) const BLOBS: usize = 3;
pub(crate) const REQUESTS: usize = BLOBS + 2;
const WIDTH_MAX: usize = 3;
/// How many shard ids there are.
const SHARDS: usize = REQUESTS * WIDTH_MAX;

/// A set of ids, a bit each.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct Ids(u16);

impl Ids {
    pub(crate) const NONE: Ids = Ids(0);
    /// The id of the data that all blobs belong to.
    pub(crate) const DATA: Ids = Ids(1 << SHARDS);

    pub(crate) fn shard(request: usize, position: usize) -> Ids {
        Ids(1 << (request * WIDTH_MAX + position))
    }

    /// The shard at this position, if any.
    pub(crate) fn at(self, position: usize) -> Ids {
        self.filter(|id| id % WIDTH_MAX == position)
    }

    pub(crate) fn and(self, other: Ids) -> Ids {
        Ids(self.0 & other.0)
    }

    pub(crate) fn or(self, other: Ids) -> Ids {
        Ids(self.0 | other.0)
    }

    pub(crate) fn without(self, other: Ids) -> Ids {
        Ids(self.0 & !other.0)
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn meets(self, other: Ids) -> bool {
        !self.and(other).is_empty()
    }

    pub(crate) fn contains(self, other: Ids) -> bool {
        other.without(self).is_empty()
    }

    pub(crate) fn count(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Each id, as a set of its own.
    pub(crate) fn iter(self) -> impl Iterator<Item = Ids> {
        self.numbers().map(|id| Ids(1 << id))
    }

    fn filter(self, keep: impl Fn(usize) -> bool) -> Ids {
        Ids(self.numbers().filter(|id| keep(*id)).fold(0, |bits, id| bits | 1 << id))
    }

    fn numbers(self) -> impl Iterator<Item = usize> {
        (0..=SHARDS).filter(move |id| self.0 & 1 << id != 0)
    }
}

impl std::fmt::Debug for Ids {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.numbers()).finish()
    }
}
