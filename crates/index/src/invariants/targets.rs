//! What must hold of queues and deliveries.

use super::ensure;
use crate::delivery;
use crate::keys::{self, RowKind};
use crate::records::{DeliveryRecord, MessageRecord, QueueRecord, SettingKind, TargetRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::{group_clock, records_under, rows_under};
use esker_types::BucketId;

/// Every message belongs to one queue, is counted there, lies within its bounds, and has one entry in the order of visibility.
pub(super) fn check_queues(rows: &dyn ReadRows) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    let targets: Vec<(_, TargetRecord)> =
        records_under(rows, RowKind::Target.tag(), keys::split_target).map_err(text)?;
    let dropped: Vec<((), QueueRecord)> =
        records_under(rows, RowKind::DroppedQueue.tag(), |_| Some(())).map_err(text)?;
    let queues = targets.iter().filter_map(|(_, target)| target.queue());
    let was_set_back = group_clock(rows).map_err(text)?.was_set_back();
    let mut entries = Vec::new();
    for queue in queues.chain(dropped.into_iter().map(|((), queue)| queue)) {
        let messages: Vec<(_, MessageRecord)> =
            records_under(rows, &keys::of_queue(RowKind::Message, queue.id), keys::split_message)
                .map_err(text)?;
        ensure(messages.len() as u64 == queue.messages, || {
            format!("{queue:?} has {} messages", messages.len())
        })?;
        for ((_, number), message) in messages {
            let is_within = (queue.oldest.1..queue.next).contains(&number)
                && (message.sent >= queue.oldest.0 || was_set_back)
                && (message.visible_at, number) >= queue.first_visible;
            ensure(is_within, || format!("message {number} is out of the bounds of {queue:?}"))?;
            entries.push(keys::visibility(queue.id, (message.visible_at, number)));
        }
    }
    entries.sort();
    let all = |kind: RowKind| rows_under(rows, kind.tag(), usize::MAX).map_err(text);
    ensure(all(RowKind::Message)?.len() == entries.len(), || "a message has no queue".to_owned())?;
    let agrees = all(RowKind::Visibility)?.into_iter().map(|(row, _)| row).eq(entries);
    ensure(agrees, || "the order of visibility differs from the messages".to_owned())
}

/// Rules and the readers of targets belong to deliveries. A delivery is ending exactly if it has no rules for new changes.
pub(super) fn check_deliveries(rows: &dyn ReadRows, id: BucketId) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    let deliveries = delivery::of_bucket(rows, id).map_err(text)?;
    for (target, DeliveryRecord { ends_at, replication, .. }) in &deliveries {
        let rules = delivery::rules(rows, id, target).map_err(text)?;
        if replication.is_some() {
            let is_configured =
                rows.get(&keys::bucket_setting(id, SettingKind::REPLICATION)).map_err(text)?.is_some();
            ensure(is_configured && rules.0.is_empty() && ends_at.is_none(), || {
                format!("{target} has no setting")
            })?;
            continue;
        }
        let has_rules = rules.0.last().is_some_and(|(_, latest)| latest.is_some());
        let rises = rules.0.is_sorted_by(|one, next| one.0 < next.0);
        ensure(rises && has_rules == ends_at.is_none(), || {
            format!("{target} ends at {ends_at:?}, with {rules:?}")
        })?;
    }
    for key in [keys::delivery_rules, keys::delivery_reader] {
        for (row, _) in rows_under(rows, &key(id, ""), usize::MAX).map_err(text)? {
            let is_owned = deliveries.iter().any(|(target, _)| key(id, target) == row);
            ensure(is_owned, || format!("bucket {} has a row of a delivery that is gone: {row:?}", id.0))?;
        }
    }
    Ok(())
}
