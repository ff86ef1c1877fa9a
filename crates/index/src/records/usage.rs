//! How much buckets hold, and how much they may.

use super::record;
use crate::codec::wire;
use esker_types::Timestamp;
use std::ops::{Add, Sub};

/// How many there are, and how many bytes they have together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount {
    /// How many.
    pub count: u64,
    /// Their bytes.
    pub bytes: u64,
}
wire! { Amount { count, bytes } }

/// What a bucket holds, or a part of it. Copies count in full, although they share data.
///
/// It is also what a command changes. So sums and differences are modulo 2^64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Current objects.
    pub current: Amount,
    /// Objects that were replaced or deleted, and are there as older versions.
    pub noncurrent: Amount,
    /// Delete markers.
    pub markers: u64,
    /// Multipart uploads that are not completed, with the bytes of their parts.
    pub uploads: Amount,
}
// A row holds the usage of a top-level prefix, or of all that have no row of their own.
record! { "usage", Usage { current, noncurrent, markers, uploads } }

impl Usage {
    /// The bytes of everything.
    pub fn bytes(&self) -> u64 {
        [self.noncurrent, self.uploads].iter().fold(self.current.bytes, |sum, of| sum.wrapping_add(of.bytes))
    }

    fn numbers(self) -> [u64; 7] {
        let Usage { current, noncurrent, markers, uploads } = self;
        let (older, parts) = (noncurrent, uploads);
        [current.count, current.bytes, older.count, older.bytes, markers, parts.count, parts.bytes]
    }

    fn of(numbers: [u64; 7]) -> Usage {
        let amount = |at: usize| Amount { count: numbers[at], bytes: numbers[at + 1] };
        Usage { current: amount(0), noncurrent: amount(2), markers: numbers[4], uploads: amount(5) }
    }
}

impl Add for Usage {
    type Output = Usage;

    fn add(self, other: Usage) -> Usage {
        let (one, other) = (self.numbers(), other.numbers());
        Usage::of(std::array::from_fn(|i| one[i].wrapping_add(other[i])))
    }
}

impl Sub for Usage {
    type Output = Usage;

    fn sub(self, other: Usage) -> Usage {
        let (one, other) = (self.numbers(), other.numbers());
        Usage::of(std::array::from_fn(|i| one[i].wrapping_sub(other[i])))
    }
}

/// The bytes that a bucket held, by the start of the day on which they were sampled, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UsageHistory(pub Vec<(Timestamp, u64)>);
record! { "usage history", UsageHistory(days) }

/// What a bucket knows of its usage, in its own row, which every write changes anyway.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BucketUsage {
    /// All that is counted.
    pub total: Usage,
    /// How many top-level prefixes have a row of their own.
    pub prefixes: u32,
    /// Uploads and versions whose row keys are below this are counted; without it all are. Groups below level 3 count
    /// nothing, so that it takes a job to count what they had.
    pub counted_below: Option<Vec<u8>>,
    /// Most bytes that it may hold.
    pub quota: Option<u64>,
}
wire! { BucketUsage { total, prefixes, counted_below, quota } }

impl BucketUsage {
    /// Nothing is counted yet.
    pub fn uncounted() -> BucketUsage {
        BucketUsage { counted_below: Some(Vec::new()), ..BucketUsage::default() }
    }
}

/// What all of an account's buckets in a group hold together, and may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountUsage {
    /// The bytes of all versions and unfinished uploads.
    pub bytes: u64,
    /// Most bytes that it may hold.
    pub quota: Option<u64>,
}
record! { "account usage", AccountUsage { bytes, quota } }

/// What an account with a quota holds in all other groups, as this one was last told (scale 7).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BytesElsewhere(pub u64);
record! { "bytes in other groups", BytesElsewhere(bytes) }
