//! Notification rules, and the progress of their deliveries (changes 7, 10).

use super::{Applied, Context, changes, done, feed, or_refuse, refuse, replication};
use crate::change::{Change, Configuration};
use crate::command::{ChangeDelivery, DeliveryChange, DeliveryReport, PutNotifications};
use crate::delivery;
use crate::feed::Feed;
use crate::keys::{self, RowKind};
use crate::outcome::{Done, Refusal};
use crate::records::{
    BucketPhase, BucketRecord, DeliveryRecord, DeliveryState, Position, ReaderRecord, ReaderState,
    RestoredRecord, SettingKind, SettingRecord, TargetRecord,
};
use crate::rows::RowsError;
use crate::store::{load, rows_under};
use bytes::Bytes;
use esker_types::{BucketId, Sequence};

/// A delivery that is being changed.
pub(super) struct Delivery<'a> {
    pub(super) bucket: BucketId,
    pub(super) target: &'a str,
    pub(super) record: DeliveryRecord,
}

pub(crate) fn configure(context: &mut Context<'_>, command: &PutNotifications) -> Applied {
    let PutNotifications { bucket: id, ref configuration, ref targets, sends_test } = *command;
    let fits = |value: &Bytes| value.len() <= PutNotifications::BYTES_MAX;
    if targets.len() > PutNotifications::TARGETS_MAX
        || !targets.is_sorted_by(|one, next| one.0 < next.0)
        || !targets.iter().all(|(target, rules)| TargetRecord::account_of(target).is_some() && fits(rules))
        || targets.iter().any(|(target, _)| target.contains('/'))
        || configuration.as_ref().map_or(!targets.is_empty(), |value| !fits(value))
    {
        refuse!(Refusal::Malformed);
    }
    let mut bucket = or_refuse!(context.readable_bucket(id)?);
    let (mut existing, last) = (delivery::of_bucket(context.rows, id)?, bucket.sequence);
    let mut planned = Vec::new();
    for (target, value) in targets {
        let mut rules = delivery::rules(context.rows, id, target)?;
        rules.set(last, Some(value.clone()));
        if !rules.is_bounded() {
            refuse!(Refusal::TooManyRuleChanges);
        }
        let record = existing.extract_if(.., |(known, _)| known == target).next().map(|(_, record)| record);
        planned.push((target.as_str(), rules, record));
    }
    let new: Vec<&str> =
        planned.iter().filter(|(.., record)| record.is_none()).map(|(target, ..)| *target).collect();
    if !new.is_empty()
        && (planned.len() + existing.len() > DeliveryRecord::PER_BUCKET_MAX || !has_room(context, &new)?)
    {
        refuse!(Refusal::TooManyTargets);
    }

    let before: Option<SettingRecord> =
        load(context.rows, &keys::bucket_setting(id, SettingKind::NOTIFICATION))?;
    if before.map(|setting| setting.value) != *configuration {
        let setting = Configuration::Setting(SettingKind::NOTIFICATION, configuration.as_ref());
        changes::commit(context, id, &mut bucket, Change::Configured(setting));
    }
    for (target, record) in existing.into_iter().filter(|(_, record)| record.replication.is_none()) {
        Delivery { bucket: id, target: &target, record }.end(context, last)?;
    }
    for (target, rules, known) in planned {
        let is_new = known.is_none();
        let record = known.unwrap_or_else(|| fresh(context));
        let mut delivery = Delivery { bucket: id, target, record };
        delivery.record.ends_at = None;
        delivery.record.test = sends_test.then(|| context.time()).or(delivery.record.test);
        context.save(keys::delivery_rules(id, target), &rules);
        if is_new {
            delivery.move_to_end(context)?;
        }
        delivery.save(context)?;
    }
    done()
}

pub(super) fn fresh(context: &Context<'_>) -> DeliveryRecord {
    DeliveryRecord {
        // Random, so that the claimant of an earlier delivery to the same target is refused.
        revision: feed::mark(context),
        state: DeliveryState::Idle,
        delivered: 0,
        error: None,
        test: None,
        gap: None,
        ends_at: None,
        outlives_bucket: false,
        replication: None,
    }
}

/// Whether the group can have further deliveries to these targets.
pub(super) fn has_room(context: &Context<'_>, new: &[&str]) -> Result<bool, RowsError> {
    let rows = rows_under(context.rows, RowKind::Delivery.tag(), usize::MAX)?;
    let mut all: Vec<String> =
        rows.iter().filter_map(|(row, _)| Some(keys::split_delivery(row)?.1)).collect();
    all.extend(new.iter().map(ToString::to_string));
    let fits = |target: &&str| {
        all.iter().filter(|other| account_of(other) == account_of(target)).count()
            <= DeliveryRecord::PER_ACCOUNT_MAX
    };
    Ok(all.len() <= DeliveryRecord::COUNT_MAX && new.iter().all(fits))
}

fn account_of(delivery: &str) -> Option<&str> {
    TargetRecord::account_of(DeliveryRecord::split_name(delivery).0)
}

/// Ends the deliveries of a sealed bucket. Returns whether any still needs the bucket's rows (changes 2).
pub(super) fn outlive(
    context: &mut Context<'_>,
    bucket: BucketId,
    last: Sequence,
) -> Result<bool, RowsError> {
    for (target, record) in delivery::of_bucket(context.rows, bucket)? {
        let record = DeliveryRecord { outlives_bucket: true, ..record };
        let delivery = Delivery { bucket, target: &target, record };
        match delivery.record.replication {
            // The bucket has no objects left to send.
            Some(_) => delivery.remove(context),
            None => delivery.end(context, last)?,
        }
    }
    Ok(!rows_under(context.rows, &RowKind::Delivery.of_bucket(bucket), 1)?.is_empty())
}

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeDelivery) -> Applied {
    let ChangeDelivery { bucket: id, ref target, ref change } = *command;
    let Some(record) = load(context.rows, &keys::delivery(id, target))? else { refuse!(Refusal::JobChanged) };
    let mut delivery = Delivery { bucket: id, target, record };
    let bucket = delivery::bucket(context.rows, id)?;
    let place = delivery::position(context.rows, id, &bucket, target)?;
    let (record, mut outcome) = (&mut delivery.record, Done::Nothing);
    match change {
        DeliveryChange::Claim(revision)
            if *revision == record.revision && record.state != DeliveryState::Paused =>
        {
            record.state = DeliveryState::Claimed;
            if let Some(progress) = &mut record.replication {
                let position = place.as_ref().map_or(bucket.sequence, |(_, position)| position.sequence);
                replication::note_claim(progress, position, context.time());
            }
            if has_missed_changes(context, &bucket, place.as_ref())? {
                outcome = Done::Gap;
                delivery.skip_all(context, &bucket)?;
            }
        }
        DeliveryChange::Report(report) | DeliveryChange::ReportCopies(report, _)
            if report.revision == record.revision && record.state == DeliveryState::Claimed =>
        {
            let Some((feed, from)) = place else { refuse!(Refusal::ChangesExpired) };
            if report.position.sequence < from.sequence
                || report.error.as_ref().is_some_and(|error| error.len() > DeliveryRecord::ERROR_BYTES_MAX)
            {
                refuse!(Refusal::Malformed);
            }
            or_refuse!(feed.check(context.rows, report.position)?.map_err(Refusal::from));
            match (change, &mut record.replication) {
                (DeliveryChange::Report(_), None) => {}
                (DeliveryChange::ReportCopies(_, copies), Some(progress))
                    if replication::is_bounded(copies) =>
                {
                    replication::note_report(progress, (report, copies), context.time());
                    // A scan makes progress without moving the position.
                    record.error.take_if(|_| copies.scan.is_some() || report.delivered > 0);
                }
                _ => refuse!(Refusal::Malformed),
            }
            note(record, report, from);
            delivery.move_to(context, report.position)?;
        }
        DeliveryChange::Pause => record.state = DeliveryState::Paused,
        DeliveryChange::Resume => record.state = DeliveryState::Idle,
        DeliveryChange::SkipOne(expected) if record.error.is_some() => {
            let Some((feed, from)) = place.filter(|(_, from)| from == expected) else {
                refuse!(Refusal::JobChanged)
            };
            if let Some(progress) = &mut record.replication {
                progress.skipped = Some(or_refuse!(progress.stuck.take().ok_or(Refusal::JobChanged)));
            }
            interrupt(record);
            if record.replication.is_none() && record.gap.take().is_none() && from.sequence < feed.last {
                let next = feed.position(context.rows, Sequence(from.sequence.0 + 1))?;
                delivery.move_to(context, next)?;
            }
        }
        DeliveryChange::SkipAll => {
            interrupt(record);
            delivery.skip_all(context, &bucket)?;
        }
        DeliveryChange::Cancel if record.ends_at.is_some() => delivery.abandon(context),
        _ => refuse!(Refusal::JobChanged),
    }
    delivery.record.revision = delivery.record.revision.wrapping_add(1);
    delivery.save(context)?;
    Ok(Ok(outcome))
}

/// Nobody trims the feed of a deleted bucket, so its readers' lag is judged here. Changes from a backup are exempt.
fn has_missed_changes(
    context: &Context<'_>,
    bucket: &BucketRecord,
    place: Option<&(Feed, Position)>,
) -> Result<bool, RowsError> {
    let Some((feed, position)) = place else { return Ok(true) };
    let unread_since = feed.date_after(context.rows, position.sequence)?;
    let restored: Option<RestoredRecord> = load(context.rows, &keys::restored(feed.bucket))?;
    Ok(bucket.phase == BucketPhase::Sealed
        && !restored.is_some_and(|restored| restored.has_backlog_after(position.sequence))
        && unread_since.is_some_and(|date| reader_at(*position).expires_at(date) <= context.expiry_time()))
}

fn note(record: &mut DeliveryRecord, report: &DeliveryReport, from: Position) {
    let has_sent_test = record.test.take_if(|test| Some(*test) == report.test).is_some();
    let has_sent_gap = record.gap.take_if(|gap| Some(*gap) == report.gap).is_some();
    // A report that only shows that its claimant is alive says nothing about the target.
    if report.error.is_some() || has_sent_test || has_sent_gap || report.position != from {
        record.error.clone_from(&report.error);
    }
    record.delivered = record.delivered.saturating_add(report.delivered);
    if report.releases {
        record.state = DeliveryState::Idle;
    }
}

/// Lets the next attempt begin at once.
pub(super) fn interrupt(record: &mut DeliveryRecord) {
    record.error = None;
    if record.state == DeliveryState::Claimed {
        record.state = DeliveryState::Idle;
    }
}

fn reader_at(position: Position) -> ReaderRecord {
    let lag_seconds_max = ReaderRecord::LAG_SECONDS_DEFAULT;
    ReaderRecord {
        owner: String::new(),
        position,
        lag_seconds_max,
        state: ReaderState::Active,
        mirrored_at: None,
    }
}

impl Delivery<'_> {
    fn move_to(&self, context: &mut Context<'_>, position: Position) -> Result<(), RowsError> {
        context.save(keys::delivery_reader(self.bucket, self.target), &reader_at(position));
        let mut rules = delivery::rules(context.rows, self.bucket, self.target)?;
        if rules.forget(position.sequence) {
            context.save(keys::delivery_rules(self.bucket, self.target), &rules);
        }
        Ok(())
    }

    pub(super) fn move_to_end(&self, context: &mut Context<'_>) -> Result<(), RowsError> {
        let bucket = delivery::bucket(context.rows, self.bucket)?;
        let end = feed::open(context, self.bucket, bucket)?.end(context.rows)?;
        self.move_to(context, end)
    }

    /// Gives up the backlog. A target that gets no further events is not told.
    fn skip_all(&mut self, context: &mut Context<'_>, bucket: &BucketRecord) -> Result<(), RowsError> {
        if self.record.ends_at.is_some() || bucket.phase == BucketPhase::Sealed {
            self.record.ends_at.get_or_insert(bucket.sequence);
            self.abandon(context);
            return Ok(());
        }
        if let Some(progress) = &mut self.record.replication {
            progress.owe_scan(bucket.sequence);
            // The missed changes may have uncovered any version.
            progress.widen_doubts(Sequence(0));
            return self.move_to_end(context);
        }
        self.record.gap = Some(context.time());
        // A repair may have lowered the bucket's sequence below that of the latest rules.
        let mut rules = delivery::rules(context.rows, self.bucket, self.target)?;
        rules.0 = rules.0.pop().map(|(_, latest)| (bucket.sequence, latest)).into_iter().collect();
        context.save(keys::delivery_rules(self.bucket, self.target), &rules);
        self.move_to_end(context)
    }

    /// Takes the reader of a delivery that is ending, so that saving it removes it.
    fn abandon(&self, context: &mut Context<'_>) {
        context.rows.delete(keys::delivery_reader(self.bucket, self.target));
    }

    /// Lets it deliver the changes up to `last`, and no others.
    fn end(mut self, context: &mut Context<'_>, last: Sequence) -> Result<(), RowsError> {
        let mut rules = delivery::rules(context.rows, self.bucket, self.target)?;
        rules.set(last, None);
        context.save(keys::delivery_rules(self.bucket, self.target), &rules);
        self.record.ends_at.get_or_insert(last);
        self.record.test = None;
        self.save(context)
    }

    /// Saves it, or removes it if it is ending and has nothing left to send.
    pub(super) fn save(self, context: &mut Context<'_>) -> Result<(), RowsError> {
        let reader: Option<ReaderRecord> =
            load(context.rows, &keys::delivery_reader(self.bucket, self.target))?;
        let is_done = |last| reader.is_none_or(|reader| reader.position.sequence >= last);
        if self.record.ends_at.is_some_and(is_done) {
            self.remove(context);
        } else {
            context.save(keys::delivery(self.bucket, self.target), &self.record);
        }
        Ok(())
    }

    pub(super) fn remove(self, context: &mut Context<'_>) {
        for key in [keys::delivery, keys::delivery_rules, keys::delivery_reader] {
            context.rows.delete(key(self.bucket, self.target));
        }
    }
}
