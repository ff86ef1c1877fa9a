//! Writes, opens, trims and closes change feeds (changes 1, 2).

use super::past::{self, Traces};
use super::{Applied, Context, MfaCode, done, kept, or_refuse};
use crate::change::{Attribute, Change, Configuration, Version};
use crate::command::{Guard, LeaseFeed, TrimFeed};
use crate::feed::{self, Feed};
use crate::keys;
use crate::mirrors;
use crate::outcome::{Done, Step};
use crate::records::{
    BucketRecord, ChangeRecord, ChangedVersion, Event, FeedPhase, FeedRecord, Position, ReaderRecord,
    ReaderState, RestoredRecord, TagsRecord, VersionEvent,
};
use crate::rows::RowsError;
use crate::store::load;
use esker_types::{BucketId, Sequence, Timestamp};

/// Takes a sequence for a change of tags, an ACL or a lock, if the bucket ever had a feed. Other buckets give them none, as
/// log entries that were written without feeds must lead to the same version ids when they are replayed. Saves the bucket.
pub(super) fn order(context: &mut Context<'_>, id: BucketId, bucket: &mut BucketRecord) {
    if bucket.feed != FeedPhase::Never || context.replayed.is_some() {
        past::order_other(context, id, bucket);
        context.save_bucket(id, bucket);
    }
}

/// Records a change that has taken the bucket's last sequence. A new null version shares that with the removal of the one that
/// it replaces, and overwrites its row.
pub(super) fn record(context: &mut Context<'_>, id: BucketId, bucket: &BucketRecord, change: Change<'_>) {
    if bucket.feed != FeedPhase::Open {
        return;
    }
    let Some(event) = event(change) else { return };
    if let Some(replayed) = context.replayed.clone() {
        // A mirror has its source's positions, so that either can follow the other after a promotion.
        context.save(keys::change(id, bucket.sequence), &ChangeRecord { event, ..replayed });
        return;
    }
    let body = &context.command.body;
    let given = body.guards().iter().find_map(|guard| match guard {
        Guard::Requester(requester) => Some(requester.clone()),
        _ => None,
    });
    let mut requester = given.unwrap_or_default();
    requester.cause = requester.cause.or_else(|| body.cause());
    if let Change::Added(version, ..) = change {
        requester.author = requester.author.or_else(|| version.record.author.clone());
    }
    let record = ChangeRecord {
        mark: mark(context),
        date: bucket.last_modified,
        requester,
        bypasses_governance: body.bypasses_governance(),
        has_mfa_code: context.mfa_code == MfaCode::Given,
        event,
    };
    context.save(keys::change(id, bucket.sequence), &record);
}

/// None for changes that take no sequence.
fn event(change: Change<'_>) -> Option<Event> {
    let pairs = |tags: Option<&TagsRecord>| tags.map(|record| record.tags.clone()).unwrap_or_default();
    let (Version { key, sequence, record }, event) = match change {
        Change::Added(version, tags, acl) => {
            (version, VersionEvent::Added { tags: pairs(tags), acl: acl.map(|record| record.acl.clone()) })
        }
        Change::Removed(version) => (version, VersionEvent::Removed),
        Change::Updated(version, Attribute::Tags(tags)) => (version, VersionEvent::Tags(pairs(tags))),
        Change::Updated(version, Attribute::Acl(acl)) => {
            (version, VersionEvent::Acl(acl.map(|record| record.acl.clone())))
        }
        Change::Updated(version, Attribute::Retention) => (version, VersionEvent::Retention),
        Change::Updated(version, Attribute::LegalHold) => (version, VersionEvent::LegalHold),
        Change::Configured(Configuration::Versioning(state, mfa_delete)) => {
            return Some(Event::Versioning(state, mfa_delete));
        }
        Change::Configured(Configuration::Lock(lock)) => return Some(Event::Lock(lock)),
        Change::Updated(_, Attribute::Encryption)
        | Change::Configured(
            Configuration::Setting(..) | Configuration::History(_) | Configuration::Quota(_),
        )
        | Change::Created(_)
        | Change::Filled(_)
        | Change::Deleted => return None,
    };
    let version = ChangedVersion {
        key: key.clone(),
        id: record.id.clone(),
        sequence,
        object: record.object().map(|object| (object.size, object.etag.clone())),
        lock: record.object().map(|object| object.lock).unwrap_or_default(),
    };
    Some(Event::Version(version, event))
}

/// 64 random bits: each half of a request id has a few fixed ones, in different places.
pub(super) fn mark(context: &Context<'_>) -> u64 {
    let (high, low) = context.command.request.0.as_u64_pair();
    high ^ low
}

/// The bucket's feed, which this opens unless it is open.
pub(super) fn open(
    context: &mut Context<'_>,
    id: BucketId,
    mut bucket: BucketRecord,
) -> Result<Feed, RowsError> {
    let start = match Feed::load(context.rows, id, &bucket)? {
        Some(feed) if feed.is_open => return Ok(feed),
        // Nothing happened while it was closed, so its last position is still good.
        Some(feed) if feed.record.start.sequence == bucket.sequence => feed.record.start,
        _ => {
            let link = mirrors::link(context.rows, (id, &bucket))?;
            Position { sequence: bucket.sequence, mark: link.map_or_else(|| mark(context), |link| link.mark) }
        }
    };
    let record = FeedRecord { start, leased_until: Timestamp(0) };
    bucket.feed = FeedPhase::Open;
    context.save(keys::feed(id), &record);
    context.save_bucket(id, &bucket);
    Ok(Feed { bucket: id, record, is_open: true, last: bucket.sequence })
}

pub(crate) fn lease(context: &mut Context<'_>, command: &LeaseFeed) -> Applied {
    let bucket = or_refuse!(context.readable_bucket(command.bucket)?);
    let mut record = open(context, command.bucket, bucket)?.record;
    record.leased_until =
        record.leased_until.max(context.time().plus_millis(u64::from(command.seconds) * 1000));
    context.save(keys::feed(command.bucket), &record);
    done()
}

pub(crate) fn trim(context: &mut Context<'_>, command: &TrimFeed) -> Applied {
    let (id, now) = (command.bucket, context.expiry_time());
    let mut bucket = or_refuse!(context.readable_bucket(id)?);
    let Some(mut feed) = Feed::load(context.rows, id, &bucket)?.filter(|feed| feed.is_open) else {
        return Ok(Ok(Done::Step(Step::Finished)));
    };
    if has_restored_backlog(context, &feed)? {
        return Ok(Ok(Done::Step(Step::Finished)));
    }
    let is_old = |date: Timestamp| date.plus_millis(u64::from(command.keep_seconds) * 1000) <= now;
    let slowest = expire_readers(context, &feed, is_old)?;
    if bucket.mirror.keeps_removed {
        kept::review(context, id, &mut bucket)?;
    }
    let is_wanted = slowest.is_some() || feed.record.leased_until > now;
    let mut due = Vec::new();
    feed::scan(context.rows, &feed, feed.record.start.sequence, |sequence, change, _| {
        let is_due = !is_wanted || (is_old(change.date) && slowest.is_none_or(|slowest| sequence <= slowest));
        due.extend(is_due.then_some(Position { sequence, mark: change.mark }));
        is_due && due.len() < TrimFeed::CHANGES_MAX
    })?;
    if let Some(last) = due.last() {
        due.iter().for_each(|position| context.rows.delete(keys::change(id, position.sequence)));
        feed.record.start = *last;
        context.save(keys::feed(id), &feed.record);
    }
    if !is_wanted && feed.record.start.sequence == feed.last {
        bucket.feed = FeedPhase::Closed;
        context.save_bucket(id, &bucket);
    }
    Ok(Ok(Done::Step(if due.len() == TrimFeed::CHANGES_MAX { Step::More } else { Step::Finished })))
}

/// Whether a reader may still read changes from a backup. Their age counts from the first change after the restore, since the
/// feed does not grow until then.
fn has_restored_backlog(context: &Context<'_>, feed: &Feed) -> Result<bool, RowsError> {
    let restored: Option<RestoredRecord> = load(context.rows, &keys::restored(feed.bucket))?;
    let Some(restored) = restored.filter(|_| context.traces != Traces::Omitted) else { return Ok(false) };
    let since = feed.date_after(context.rows, restored.sequence)?;
    Ok(feed::readers(context.rows, feed.bucket)?.iter().any(|(_, reader)| {
        (feed.record.start.sequence..restored.sequence).contains(&reader.position.sequence)
            && since.is_none_or(|date| reader.expires_at(date) > context.expiry_time())
    }))
}

/// Expires the readers that lag too long. Returns the position of the slowest of the others.
fn expire_readers(
    context: &mut Context<'_>,
    feed: &Feed,
    is_old: impl Fn(Timestamp) -> bool,
) -> Result<Option<Sequence>, RowsError> {
    let (now, is_disk_low) = (context.expiry_time(), context.traces == Traces::Omitted);
    let mut positions = Vec::new();
    for (name, reader) in feed::readers(context.rows, feed.bucket)? {
        if reader.state == ReaderState::Expired {
            continue;
        }
        let unread_since = feed.date_after(context.rows, reader.position.sequence)?;
        if unread_since.is_some_and(|date| reader.expires_at(date) <= now || (is_disk_low && is_old(date))) {
            let expired = ReaderRecord { state: ReaderState::Expired, ..reader };
            context.save(keys::reader(feed.bucket, &name), &expired);
        } else {
            positions.push(reader.position.sequence);
        }
    }
    Ok(positions.into_iter().min())
}
