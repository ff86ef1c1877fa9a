//! Queries about change feeds (changes 3, 4). An answer about one bucket is none if that does not exist or is sealed.

use super::spec::{QuerySpec, query};
use super::{Query, ReadDelivery, ReadForMirror};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::feed::{self, Feed, PositionError};
use crate::keys::{self, RowKind};
use crate::records::{BucketRecord, ChangeRecord, Position, ReaderRecord, ReaderState};
use crate::rows::{ReadRows, RowsError};
use crate::store::open_bucket;
use esker_types::{BucketId, BucketName, Sequence, Timestamp};
use std::ops::ControlFlow;

/// A page of changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadChanges {
    /// The incarnation.
    pub bucket: BucketId,
    /// The page begins with the change that follows this.
    pub after: Position,
    /// Unless it is empty, only changes of keys that begin with this are returned.
    pub prefix: String,
    /// Most changes to return; at least one.
    pub max: u32,
    /// Whether the replica may hold the query for a moment if no change follows `after` yet.
    pub waits: bool,
}
query! { ReadChanges { bucket, after, prefix, max, waits } = 160, level: Five }

impl ReadChanges {
    /// A page ends once the rows that it has examined have this many bytes, whether or not they match.
    pub const EXAMINED_BYTES_MAX: usize = 1 << 20;
}

/// The answer to [`ReadChanges`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangePage {
    /// In order.
    pub changes: Vec<(Sequence, ChangeRecord)>,
    /// The last change that was examined, after which the next page begins.
    pub next: Position,
    /// Whether that is the bucket's last change.
    pub is_end: bool,
}
wire! { ChangePage { changes, next, is_end } }

impl ChangePage {
    /// The page after a position that was checked.
    pub(super) fn read(
        rows: &dyn ReadRows,
        feed: &Feed,
        after: Position,
        prefix: &str,
        max: u32,
    ) -> Result<ChangePage, RowsError> {
        let (mut changes, mut next, mut examined) = (Vec::new(), after, 0);
        feed::scan(rows, feed, after.sequence, |sequence, change, bytes| {
            (next, examined) = (Position { sequence, mark: change.mark }, examined + bytes);
            if change.version().map_or("", |version| version.key.as_str()).starts_with(prefix) {
                changes.push((sequence, change));
            }
            changes.len() < max.max(1) as usize && examined < ReadChanges::EXAMINED_BYTES_MAX
        })?;
        Ok(ChangePage { changes, next, is_end: next.sequence == feed.last })
    }
}

impl<T: Wire> Wire for Result<T, PositionError> {
    fn write_to(&self, w: &mut Writer) {
        match self {
            Ok(page) => page.write_to(w.u8(0)),
            Err(PositionError::Diverged) => _ = w.u8(1),
            Err(PositionError::Expired) => _ = w.u8(2),
        }
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        match r.u8()? {
            0 => T::read_from(r).map(Ok),
            1 => Ok(Err(PositionError::Diverged)),
            2 => Ok(Err(PositionError::Expired)),
            _ => Err(r.malformed()),
        }
    }
}

impl QuerySpec for ReadChanges {
    type Answer = Option<Result<ChangePage, PositionError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Some(bucket) = open_bucket(rows, self.bucket)? else { return Ok(None) };
        let Some(feed) = Feed::load(rows, self.bucket, &bucket)? else {
            return Ok(Some(Err(PositionError::Diverged)));
        };
        if let Err(error) = feed.check(rows, self.after)? {
            return Ok(Some(Err(error)));
        }
        Ok(Some(Ok(ChangePage::read(rows, &feed, self.after, &self.prefix, self.max)?)))
    }
}

impl Query {
    /// The row that a replica may wait for, briefly, before it answers.
    pub fn awaited_row(&self) -> Option<Vec<u8>> {
        match self {
            Query::ReadChanges(ReadChanges { bucket, after, waits: true, .. })
            | Query::ReadForMirror(ReadForMirror { bucket, after, waits: true, .. })
            | Query::ReadDelivery(ReadDelivery { bucket, after: Some(after), waits: true, .. }) => {
                Some(keys::change(*bucket, Sequence(after.sequence.0.checked_add(1)?)))
            }
            Query::PeekQueue(peek) => peek.awaits.map(|(queue, number)| keys::message(queue, number)),
            _ => None,
        }
    }
}

/// A feed and its readers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedStatus {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// Whether changes are recorded.
    pub is_open: bool,
    /// The position before its oldest change.
    pub start: Position,
    /// The position after its newest change.
    pub end: Position,
    /// The date of its oldest change; none if it has none.
    pub oldest: Option<Timestamp>,
    /// It stays open until then even without a reader.
    pub leased_until: Timestamp,
    /// In the order of their names.
    pub readers: Vec<ReaderStatus>,
}
wire! { FeedStatus { bucket, name, is_open, start, end, oldest, leased_until, readers } }

/// A reader and its lag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReaderStatus {
    /// Its name.
    pub name: String,
    /// Its row.
    pub record: ReaderRecord,
    /// The date of its first unread change; none if it has read all, or has expired.
    pub unread_since: Option<Timestamp>,
}
wire! { ReaderStatus { name, record, unread_since } }

impl FeedStatus {
    fn of(rows: &dyn ReadRows, id: BucketId, bucket: BucketRecord) -> Result<Option<FeedStatus>, RowsError> {
        let Some(feed) = Feed::load(rows, id, &bucket)? else { return Ok(None) };
        let mut readers = Vec::new();
        for (name, record) in feed::readers(rows, id)? {
            let unread_since = match record.state {
                ReaderState::Active => feed.date_after(rows, record.position.sequence)?,
                ReaderState::Expired => None,
            };
            readers.push(ReaderStatus { name, record, unread_since });
        }
        Ok(Some(FeedStatus {
            bucket: id,
            name: bucket.name,
            is_open: feed.is_open,
            start: feed.record.start,
            end: feed.end(rows)?,
            oldest: feed.date_after(rows, feed.record.start.sequence)?,
            leased_until: feed.record.leased_until,
            readers,
        }))
    }

    /// Whether a `TrimFeed` may have anything to do, so that an idle feed costs no commands.
    pub fn needs_trim(&self, now: Timestamp, keep_seconds: u32) -> bool {
        let has_reader = self.readers.iter().any(|reader| reader.record.state == ReaderState::Active);
        let is_overdue = |reader: &ReaderStatus| {
            reader.unread_since.is_some_and(|date| reader.record.expires_at(date) <= now)
        };
        self.is_open
            && ((!has_reader && self.leased_until <= now)
                || self.oldest.is_some_and(|date| date.plus_millis(u64::from(keep_seconds) * 1000) <= now)
                || self.readers.iter().any(is_overdue))
    }
}

/// One bucket's feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetFeed {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetFeed { bucket } = 161, level: Five }

impl QuerySpec for GetFeed {
    /// The inner value is none if the bucket never had a feed.
    type Answer = Option<Option<FeedStatus>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        open_bucket(rows, self.bucket)?.map(|bucket| FeedStatus::of(rows, self.bucket, bucket)).transpose()
    }
}

/// A page of a group's feeds, open or closed, in the order of their buckets' ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListFeeds {
    /// The first bucket to look at: 0, or what the page before returned.
    pub from: BucketId,
}
query! { ListFeeds { from } = 162, level: Five }

impl ListFeeds {
    /// Most feeds of a page.
    pub const PAGE_MAX: usize = 20;
}

impl QuerySpec for ListFeeds {
    /// The feeds, and where the next page begins if there is one.
    type Answer = (Vec<FeedStatus>, Option<BucketId>);

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let mut ids = Vec::new();
        rows.scan(&keys::feed(self.from), &keys::prefix_end(RowKind::Feed.tag()), &mut |row, _| {
            ids.extend(RowKind::Feed.bucket_of(row));
            if ids.len() > ListFeeds::PAGE_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        let mut feeds = Vec::new();
        for id in ids.iter().take(ListFeeds::PAGE_MAX) {
            if let Some(bucket) = open_bucket(rows, *id)? {
                feeds.extend(FeedStatus::of(rows, *id, bucket)?);
            }
        }
        Ok((feeds, ids.get(ListFeeds::PAGE_MAX).copied()))
    }
}
