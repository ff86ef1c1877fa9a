//! How much buckets hold, and how much they may.

use super::Record;
use crate::codec::{Malformed, Reader, Writer};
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

/// The usage of a top-level prefix, or of all that have no row of their own.
impl Record for Usage {
    const NAME: &'static str = "usage";

    fn write(&self, w: &mut Writer) {
        self.numbers().into_iter().for_each(|number| {
            w.u64(number);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let mut numbers = [0; 7];
        for number in &mut numbers {
            *number = r.u64()?;
        }
        Ok(Usage::of(numbers))
    }
}

/// The bytes that a bucket held, by the start of the day on which they were sampled, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UsageHistory(pub Vec<(Timestamp, u64)>);

impl Record for UsageHistory {
    const NAME: &'static str = "usage history";

    fn write(&self, w: &mut Writer) {
        w.list(&self.0, |w, (day, bytes)| {
            w.u64(day.0).u64(*bytes);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(UsageHistory(r.list(|r| Ok((Timestamp(r.u64()?), r.u64()?)))?))
    }
}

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

impl BucketUsage {
    /// Nothing is counted yet.
    pub fn uncounted() -> BucketUsage {
        BucketUsage { counted_below: Some(Vec::new()), ..BucketUsage::default() }
    }

    pub(super) fn write(&self, w: &mut Writer) {
        self.total.write(w);
        w.u32(self.prefixes);
        w.option(self.counted_below.as_ref(), |w, row| {
            w.bytes(row);
        });
        w.option(self.quota, |w, quota| {
            w.u64(quota);
        });
    }

    pub(super) fn read(r: &mut Reader) -> Result<BucketUsage, Malformed> {
        Ok(BucketUsage {
            total: Usage::read(r)?,
            prefixes: r.u32()?,
            counted_below: r.option(|r| Ok(r.bytes()?.to_vec()))?,
            quota: r.option(Reader::u64)?,
        })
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

impl Record for AccountUsage {
    const NAME: &'static str = "account usage";

    fn write(&self, w: &mut Writer) {
        w.u64(self.bytes).option(self.quota, |w, quota| {
            w.u64(quota);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(AccountUsage { bytes: r.u64()?, quota: r.option(Reader::u64)? })
    }
}

/// What an account with a quota holds in all other groups, as this one was last told (scale 7).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BytesElsewhere(pub u64);

impl Record for BytesElsewhere {
    const NAME: &'static str = "bytes in other groups";

    fn write(&self, w: &mut Writer) {
        w.u64(self.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        r.u64().map(BytesElsewhere)
    }
}
