//! The lookups of deliveries that `apply`, `query` and the repair need.

use crate::feed::Feed;
use crate::keys::{self, RowKind};
use crate::records::{BucketRecord, DeliveryRecord, DeliveryRules, Position, ReaderRecord, ReaderState};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, records_under};
use esker_types::BucketId;

/// A bucket's deliveries, in the order of their targets.
pub(crate) fn of_bucket(
    rows: &dyn ReadRows,
    bucket: BucketId,
) -> Result<Vec<(String, DeliveryRecord)>, RowsError> {
    records_under(rows, &RowKind::Delivery.of_bucket(bucket), |row| Some(keys::split_delivery(row)?.1))
}

/// A delivery's rules; empty if there is no such delivery.
pub(crate) fn rules(rows: &dyn ReadRows, bucket: BucketId, target: &str) -> Result<DeliveryRules, RowsError> {
    Ok(load(rows, &keys::delivery_rules(bucket, target))?.unwrap_or_default())
}

/// The record of a bucket that has deliveries. It may be sealed.
pub(crate) fn bucket(rows: &dyn ReadRows, bucket: BucketId) -> Result<BucketRecord, RowsError> {
    let row = keys::bucket(bucket);
    load(rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the bucket of a delivery is missing"))
}

/// The feed and a delivery's position in it; none if the delivery has missed changes.
pub(crate) fn position(
    rows: &dyn ReadRows,
    id: BucketId,
    bucket: &BucketRecord,
    target: &str,
) -> Result<Option<(Feed, Position)>, RowsError> {
    let reader: Option<ReaderRecord> = load(rows, &keys::delivery_reader(id, target))?;
    let position = reader.filter(|reader| reader.state == ReaderState::Active).map(|reader| reader.position);
    Ok(Feed::load(rows, id, bucket)?.filter(|feed| feed.is_open).zip(position))
}
