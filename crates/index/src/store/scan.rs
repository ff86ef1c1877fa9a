//! Helpers for handlers that scan rows.

use crate::records::Record;
use crate::rows::{ReadRows, RowsError};
use esker_types::{BucketId, ObjectKey};
use std::ops::ControlFlow;

pub(crate) fn key_of(row: &[u8], bytes: Vec<u8>) -> Result<ObjectKey, RowsError> {
    let text = String::from_utf8(bytes).map_err(|_| RowsError::corrupt(row, "the key is not UTF-8"))?;
    ObjectKey::parse(text).map_err(|e| RowsError::corrupt(row, e.to_string()))
}

pub(crate) fn decode<T: Record>(row: &[u8], value: bytes::Bytes) -> Result<T, RowsError> {
    T::decode(value).map_err(|e| RowsError::corrupt(row, e.to_string()))
}

/// The error for a row key that does not have the fields of its kind.
pub(crate) fn malformed(row: &[u8]) -> RowsError {
    RowsError::corrupt(row, "malformed key")
}

/// The `N` bytes of a row key from `at` on.
pub(crate) fn field<const N: usize>(row: &[u8], at: usize) -> Result<[u8; N], RowsError> {
    row.get(at..).and_then(|rest| rest.first_chunk().copied()).ok_or_else(|| malformed(row))
}

/// Turns a row into something, or leaves it out.
type Keep<'a, T> = dyn FnMut(&[u8], &bytes::Bytes) -> Result<Option<T>, RowsError> + 'a;

/// Collects rows of `start..end` that `keep` turns into something, until there are `most` or the rows end.
pub(crate) fn collect<T>(
    rows: &dyn ReadRows,
    start: &[u8],
    end: &[u8],
    most: usize,
    keep: &mut Keep<'_, T>,
) -> Result<Vec<T>, RowsError> {
    let mut found = Vec::new();
    let mut failed = None;
    if most > 0 {
        rows.scan(start, end, &mut |row, value| {
            match keep(row, value) {
                Ok(Some(value)) => found.push(value),
                Ok(None) => {}
                Err(e) => {
                    failed = Some(e);
                    return ControlFlow::Break(());
                }
            }
            if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
    }
    failed.map_or(Ok(found), Err)
}

/// The bucket that a row is of.
pub(crate) fn bucket_of(row: &[u8]) -> Result<BucketId, RowsError> {
    let bucket = row.get(1..).and_then(|bytes| <[u8; 8]>::try_from(bytes).ok()).map(u64::from_be_bytes);
    bucket.map(BucketId).ok_or_else(|| RowsError::corrupt(row, "bad bucket key"))
}
