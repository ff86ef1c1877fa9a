//! Queries that imported buckets need. An answer is none if the bucket does not exist or is sealed.

use super::spec::{QuerySpec, query};
use crate::keys;
use crate::past;
use crate::records::OriginRecord;
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, locate, number, open_bucket};
use esker_types::{BucketId, ObjectKey, Sequence, VersionId};
use std::ops::ControlFlow;

/// What a bucket was imported from, whether it is still filling, and its boundary. A view as of a sequence below the boundary
/// lacks what the source had removed for good (import 16).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetOrigin {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetOrigin { bucket } = 150, level: Five, is_lookup: true }

impl QuerySpec for GetOrigin {
    /// The inner value is none if the bucket was never imported.
    type Answer = Option<Option<OriginRecord>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        open_bucket(rows, self.bucket)?.map(|_| load(rows, &keys::origin(self.bucket))).transpose()
    }
}

/// The sequence that an id stands for, as a marker of a list or in `before:`. An imported id is known as long as its version or
/// its trace is there (import 15).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocateVersion {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
    /// A version's id, or the hidden one of [`VersionId::marker`].
    pub version: VersionId,
}
query! { LocateVersion { bucket, key, version } = 151, level: Five, is_lookup: true }

impl QuerySpec for LocateVersion {
    /// The inner value is none if the id is unknown.
    type Answer = Option<Option<Sequence>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Some(record) = open_bucket(rows, self.bucket)? else { return Ok(None) };
        locate(rows, (self.bucket, &record), self.key.as_bytes(), &self.version).map(Some)
    }
}

/// How often a bucket changed from each of some seconds to the next. Below the boundary a difference of sequences is no count:
/// imported versions count as of the start of their hour (import 17).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountChanges {
    /// The incarnation.
    pub bucket: BucketId,
    /// Since the epoch, ascending.
    pub seconds: Vec<u64>,
}
query! { CountChanges { bucket, seconds } = 152, level: Five }

impl QuerySpec for CountChanges {
    /// One count less than there are seconds.
    type Answer = Option<Vec<u64>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref seconds } = *self;
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        let boundary =
            record.boundary.unwrap_or(if record.is_imported() { record.sequence } else { Sequence(0) });
        let native = |second| past::at_time(rows, bucket, &record, second).map(|at| at.max(boundary).0);
        let mut counts = Vec::with_capacity(seconds.len());
        for (&from, &to) in seconds.iter().zip(seconds.iter().skip(1)) {
            let imported = if record.is_imported() { imported(rows, bucket, from, to)? } else { 0 };
            counts.push(imported + native(to)?.saturating_sub(native(from)?));
        }
        Ok(Some(counts))
    }
}

/// How many versions were imported into the hours that begin from one second up to another.
fn imported(rows: &dyn ReadRows, bucket: BucketId, from: u64, to: u64) -> Result<u64, RowsError> {
    let [start, end] =
        [from, to].map(|second| keys::imported_hours_from(bucket, second.saturating_mul(1_000_000)));
    let (mut sum, mut failed) = (0, None);
    if start < end {
        rows.scan(&start, &end, &mut |row, value| {
            match number(row, value) {
                Ok(count) => sum += count,
                Err(error) => failed = Some(error),
            }
            ControlFlow::Continue(())
        })?;
    }
    failed.map_or(Ok(sum), Err)
}
