//! Replication rules, and what the deliveries that carry them out record beyond their positions (changes 28 to 31).

use super::deliveries::{Delivery, fresh, has_room, interrupt};
use super::{Applied, Context, changes, done, or_refuse, refuse};
use crate::change::{Change, Configuration};
use crate::command::{CommandBody, CopyReport, DeliveryReport, PutReplication, ScanStep};
use crate::delivery;
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{
    DeliveryRecord, Doubt, Failure, Failures, ReplicationProgress, SettingKind, SettingRecord, TargetRecord,
};
use crate::store::load;
use esker_types::{Sequence, Timestamp, VersioningState};

pub(crate) fn configure(context: &mut Context<'_>, command: &PutReplication) -> Applied {
    let (id, mut names) = (command.bucket, Vec::new());
    let mut bucket = or_refuse!(context.readable_bucket(id)?);
    if let Some(rules) = &command.rules {
        if rules.setting.len() > CommandBody::SETTING_BYTES_MAX
            || rules.destinations.len() > PutReplication::DESTINATIONS_MAX
            || !rules.destinations.is_sorted_by(|one, next| one < next)
            || TargetRecord::account_of(&rules.target).is_none()
            || rules.target.contains('/')
        {
            refuse!(Refusal::Malformed);
        }
        if bucket.versioning != VersioningState::Enabled {
            refuse!(Refusal::ReplicationNeedsVersioning);
        }
        names.extend(
            rules
                .destinations
                .iter()
                .map(|name| DeliveryRecord::replication_name(&rules.target, name.as_str())),
        );
    }
    let (existing, others): (Vec<_>, Vec<_>) = delivery::of_bucket(context.rows, id)?
        .into_iter()
        .partition(|(_, record)| record.replication.is_some());
    let known =
        |name: &str| existing.iter().find(|(known, _)| known == name).map(|(_, record)| record.clone());
    let new: Vec<&str> = names.iter().map(String::as_str).filter(|name| known(name).is_none()).collect();
    if !new.is_empty()
        && (names.len() + others.len() > DeliveryRecord::PER_BUCKET_MAX || !has_room(context, &new)?)
    {
        refuse!(Refusal::TooManyTargets);
    }

    let setting = command.rules.as_ref().map(|rules| &rules.setting);
    let before: Option<SettingRecord> =
        load(context.rows, &keys::bucket_setting(id, SettingKind::REPLICATION))?;
    if before.as_ref().map(|before| &before.value) != setting {
        let setting = Configuration::Setting(SettingKind::REPLICATION, setting);
        changes::commit(context, id, &mut bucket, Change::Configured(setting));
    }
    for (name, record) in existing.iter().filter(|(name, _)| !names.contains(name)) {
        Delivery { bucket: id, target: name, record: record.clone() }.remove(context);
    }
    for name in &names {
        let record = known(name).unwrap_or_else(|| fresh(context));
        let mut delivery = Delivery { bucket: id, target: name, record };
        if new.contains(&name.as_str()) {
            delivery.move_to_end(context)?;
        }
        let place = delivery::position(context.rows, id, &bucket, name)?;
        let record = &mut delivery.record;
        let progress = record.replication.get_or_insert_default();
        progress.owe_scan(place.map_or(bucket.sequence, |(_, position)| position.sequence));
        // The scan tries them again.
        (progress.failures, progress.skipped) = (Failures::default(), None);
        // Its claimant has the old rules.
        interrupt(record);
        record.revision = record.revision.wrapping_add(1);
        delivery.save(context)?;
    }
    done()
}

/// A new claimant begins at `position`. What the last one had in flight may still land.
pub(super) fn note_claim(progress: &mut ReplicationProgress, position: Sequence, now: Timestamp) {
    if let Some(after) = progress.unsettled.replace(position) {
        progress.add_doubt(Doubt { after, at: now });
    }
}

pub(super) fn is_bounded(CopyReport { scan, failures, .. }: &CopyReport) -> bool {
    failures.len() <= CopyReport::FAILURES_MAX
        && failures.iter().all(Failure::is_bounded)
        && !matches!(scan, Some(ScanStep::Reached(cursor)) if cursor.len() > ReplicationProgress::CURSOR_BYTES_MAX)
}

pub(super) fn note_report(
    progress: &mut ReplicationProgress,
    (report, copies): (&DeliveryReport, &CopyReport),
    now: Timestamp,
) {
    match &copies.scan {
        Some(ScanStep::Reached(cursor)) => progress.cursor = Some(cursor.clone()),
        Some(ScanStep::Finished) => progress.finish_scan(),
        None => {}
    }
    if copies.has_doubt {
        progress.add_doubt(Doubt { after: progress.unsettled.unwrap_or_default(), at: now });
    }
    if let Some(uncovered) = copies.uncovered {
        progress.widen_doubts(Sequence(uncovered.0.saturating_sub(1)));
    }
    if report.error.is_some() {
        progress.stuck = copies.stuck;
    }
    // A claimant ends its attempt only when nothing is in flight.
    progress.unsettled = (report.error.is_none() && !report.releases).then_some(report.position.sequence);
    copies.failures.iter().for_each(|failure| progress.failures.add(failure));
}
