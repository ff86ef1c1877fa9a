//! Queries about deliveries (changes 10). They include those of deleted buckets.

use super::ChangePage;
use super::spec::{QuerySpec, query};
use crate::clock::age_seconds;
use crate::codec::wire;
use crate::delivery;
use crate::keys::{self, RowKind};
use crate::records::{DeliveryRecord, DeliveryRules, DeliveryState, Position, ReplicationProgress};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, records_under};
use esker_types::{BucketId, BucketName, Timestamp};
use std::collections::BTreeSet;

/// A delivery with a page of changes. One view has both, so the rules are those of these changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadDelivery {
    /// The incarnation.
    pub bucket: BucketId,
    /// The target's id.
    pub target: String,
    /// The page follows this; none for the delivery's position.
    pub after: Option<Position>,
    /// Most changes to return; may be 0.
    pub max: u32,
    /// Whether the replica may hold the query for a moment if no change follows `after` yet.
    pub waits: bool,
}
query! { ReadDelivery { bucket, target, after, max, waits } = 163, level: Five }

/// The answer to [`ReadDelivery`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryPage {
    /// The bucket's name.
    pub name: BucketName,
    /// Its owner.
    pub owner: String,
    /// The delivery.
    pub record: DeliveryRecord,
    /// Its rules.
    pub rules: DeliveryRules,
    /// The changes.
    pub page: ChangePage,
}
wire! { DeliveryPage { name, owner, record, rules, page } }

impl QuerySpec for ReadDelivery {
    /// None if the delivery is gone, or can't continue from there.
    type Answer = Option<DeliveryPage>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let ReadDelivery { bucket: id, ref target, after, max, .. } = *self;
        let Some(record) = load(rows, &keys::delivery(id, target))? else { return Ok(None) };
        let bucket = delivery::bucket(rows, id)?;
        let Some((feed, position)) = delivery::position(rows, id, &bucket, target)? else { return Ok(None) };
        let after = after.unwrap_or(position);
        if feed.check(rows, after)?.is_err() {
            return Ok(None);
        }
        let page = match max {
            0 => ChangePage { changes: Vec::new(), next: after, is_end: after.sequence == feed.last },
            _ => ChangePage::read(rows, &feed, after, "", max)?,
        };
        let rules = delivery::rules(rows, id, target)?;
        Ok(Some(DeliveryPage { name: bucket.name, owner: bucket.owner, record, rules, page }))
    }
}

/// A delivery and its lag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryStatus {
    /// The incarnation.
    pub bucket: BucketId,
    /// The bucket's name, which another bucket may have by now.
    pub name: BucketName,
    /// Its name; see [`DeliveryRecord::split_name`].
    pub target: String,
    /// Its revision.
    pub revision: u64,
    /// Its position; none if it has missed changes, and was not claimed since.
    pub position: Option<Position>,
    /// How many changes it has yet to examine.
    pub unread: u64,
    /// The date of the first of them.
    pub unread_since: Option<Timestamp>,
    /// How many events the target has confirmed.
    pub delivered: u64,
    /// Whether a node has claimed it.
    pub is_claimed: bool,
    /// Whether it is paused.
    pub is_paused: bool,
    /// Whether its rules or its bucket are gone.
    pub is_ending: bool,
    /// Why the last attempt failed.
    pub error: Option<String>,
    /// Set if it sends objects.
    pub replication: Option<ReplicationProgress>,
}

impl DeliveryStatus {
    /// The age of its first unread change, and 0 without any. None if that change is dated in the future.
    pub fn lag_seconds(&self, now: Timestamp) -> Option<u64> {
        age_seconds(self.unread_since.unwrap_or(now), now)
    }
}

wire! {
    DeliveryStatus {
        bucket, name, target, revision, position, unread, unread_since, delivered, is_claimed, is_paused, is_ending, error,
        replication
    }
}

/// A group's deliveries, in the order of their buckets' ids and their targets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListDeliveries {
    /// Whether to omit those that are paused, have nothing to do, or wait for a deleted bucket of the same name.
    pub only_due: bool,
}
query! { ListDeliveries { only_due } = 164, level: Five }

impl QuerySpec for ListDeliveries {
    type Answer = Vec<DeliveryStatus>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let (mut found, mut backlogs) = (Vec::new(), BTreeSet::new());
        let all: Vec<(_, DeliveryRecord)> =
            records_under(rows, RowKind::Delivery.tag(), keys::split_delivery)?;
        for ((id, target), record) in all {
            let bucket = delivery::bucket(rows, id)?;
            let place = delivery::position(rows, id, &bucket, &target)?;
            let last = record.ends_at.unwrap_or(bucket.sequence);
            let unread = place.as_ref().map_or(0, |(_, position)| last.0.saturating_sub(position.sequence.0));
            let is_paused = record.state == DeliveryState::Paused;
            // Only the caller knows when a doubt's scan is due.
            let has_scan =
                record.replication.as_ref().is_some_and(|it| it.is_scan_owed || !it.doubts.is_empty());
            let has_work = unread > 0 || place.is_none() || record.test.or(record.gap).is_some() || has_scan;
            // Consumers can't tell the incarnations of a name apart, so the earlier one's events go first (changes 10).
            let stream = (bucket.name.clone(), target.clone());
            let waits = backlogs.contains(&stream);
            backlogs.extend((unread > 0).then_some(stream));
            if self.only_due && (is_paused || !has_work || waits) {
                continue;
            }
            found.push(DeliveryStatus {
                bucket: id,
                name: bucket.name,
                target,
                revision: record.revision,
                position: place.as_ref().map(|(_, position)| *position),
                unread,
                unread_since: place
                    .map_or(Ok(None), |(feed, position)| feed.date_after(rows, position.sequence))?,
                delivered: record.delivered,
                is_claimed: record.state == DeliveryState::Claimed,
                is_paused,
                is_ending: record.ends_at.is_some(),
                error: record.error,
                replication: record.replication,
            });
        }
        Ok(found)
    }
}

/// How far a bucket's replication has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetReplication {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetReplication { bucket } = 171, level: Five }

/// The replication to one destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DestinationStatus {
    /// The bucket at the target.
    pub destination: String,
    /// The changes up to here are settled; none if it has missed changes, and was not claimed since.
    pub position: Option<Position>,
    /// How many changes follow that.
    pub unread: u64,
    /// Its scans and failures.
    pub progress: ReplicationProgress,
}
wire! { DestinationStatus { destination, position, unread, progress } }

impl QuerySpec for GetReplication {
    type Answer = Vec<DestinationStatus>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let mut found = Vec::new();
        for (name, record) in delivery::of_bucket(rows, self.bucket)? {
            let Some((destination, progress)) = DeliveryRecord::split_name(&name).1.zip(record.replication)
            else {
                continue;
            };
            let place = delivery::position(rows, self.bucket, &delivery::bucket(rows, self.bucket)?, &name)?;
            let unread =
                place.as_ref().map_or(0, |(feed, position)| feed.last.0.saturating_sub(position.sequence.0));
            let position = place.map(|(_, position)| position);
            found.push(DestinationStatus { destination: destination.to_owned(), position, unread, progress });
        }
        Ok(found)
    }
}
