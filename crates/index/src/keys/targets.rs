//! Rows of targets, of queues, and of deliveries.

use super::{RowKind, reader};
use crate::records::DeliveryRecord;
use esker_types::{BucketId, Timestamp};

/// A target, or the start of those whose ids begin with this.
pub fn target(id: &str) -> Vec<u8> {
    RowKind::Target.key().raw(id.as_bytes()).0
}

/// Takes a [`target`] key apart.
pub fn split_target(row: &[u8]) -> Option<String> {
    String::from_utf8(row.get(2..)?.to_vec()).ok()
}

/// The start of one queue's rows of this kind.
pub fn of_queue(kind: RowKind, queue: u64) -> Vec<u8> {
    kind.key().raw(&queue.to_be_bytes()).0
}

/// A message.
pub fn message(queue: u64, number: u64) -> Vec<u8> {
    RowKind::Message.key().raw(&queue.to_be_bytes()).raw(&number.to_be_bytes()).0
}

/// The queue and the number in a [`message`] key.
pub fn split_message(row: &[u8]) -> Option<(u64, u64)> {
    let (queue, number) = row.get(2..)?.split_first_chunk()?;
    Some((u64::from_be_bytes(*queue), u64::from_be_bytes(number.try_into().ok()?)))
}

/// A message's place in the order in which messages become visible.
pub fn visibility(queue: u64, (at, number): (Timestamp, u64)) -> Vec<u8> {
    RowKind::Visibility.key().raw(&queue.to_be_bytes()).raw(&at.0.to_be_bytes()).raw(&number.to_be_bytes()).0
}

/// The time and the number in a [`visibility`] key.
pub fn split_visibility(row: &[u8]) -> Option<(Timestamp, u64)> {
    let (at, number) = row.get(10..)?.split_first_chunk()?;
    Some((Timestamp(u64::from_be_bytes(*at)), u64::from_be_bytes(number.try_into().ok()?)))
}

/// A delivery.
pub fn delivery(bucket: BucketId, target: &str) -> Vec<u8> {
    RowKind::Delivery.key().bucket(bucket).raw(target.as_bytes()).0
}

/// The bucket and the target in a [`delivery`] key.
pub fn split_delivery(row: &[u8]) -> Option<(BucketId, String)> {
    Some((RowKind::Delivery.bucket_of(row)?, String::from_utf8(row.get(10..)?.to_vec()).ok()?))
}

/// A delivery's rules.
pub fn delivery_rules(bucket: BucketId, target: &str) -> Vec<u8> {
    RowKind::DeliveryRules.key().bucket(bucket).raw(target.as_bytes()).0
}

/// A delivery's reader.
pub fn delivery_reader(bucket: BucketId, target: &str) -> Vec<u8> {
    reader(bucket, &[DeliveryRecord::READER_PREFIX, target].concat())
}
