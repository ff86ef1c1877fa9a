//! The messages of built-in queues (changes 13). Each has a row, and an entry in the order in which messages become visible.

use super::{Applied, Context, done, refuse};
use crate::command::{ChangeQueue, QueueChange};
use crate::keys::{self, RowKind};
use crate::outcome::{Done, Marker, Refusal, Step};
use crate::queue;
use crate::records::{
    MessageRecord, QueueAttributes, QueueRecord, Receipt, Record as _, TargetKind, TargetRecord,
};
use crate::rows::{Rows, RowsError};
use crate::store::{load, records_under, rows_under};
use bytes::Bytes;
use esker_types::Timestamp;

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeQueue) -> Applied {
    if !is_bounded(&command.change) {
        refuse!(Refusal::Malformed);
    }
    let (row, now) = (keys::target(&command.target), context.expiry_time());
    let Some(mut target) = load::<TargetRecord>(context.rows, &row)? else { refuse!(Refusal::NoSuchTarget) };
    let TargetKind::Queue(queue) = &mut target.kind else { refuse!(Refusal::NoSuchTarget) };
    let outcome = match &command.change {
        QueueChange::Send(bodies)
            if !has_room(context.rows, &command.target, queue, bodies.len() as u64)? =>
        {
            refuse!(Refusal::QueueFull)
        }
        QueueChange::Send(bodies) => send(context, queue, bodies),
        QueueChange::Receive { max, visibility_seconds } => {
            let seconds = visibility_seconds.unwrap_or(queue.attributes.visibility_seconds);
            receive(context, queue, *max as usize, seconds)
        }
        QueueChange::Delete(receipts) => {
            for receipt in receipts {
                if let Some(message) = queue::received(context.rows, queue, *receipt)? {
                    take(context, queue, receipt.number, &message);
                }
            }
            done()
        }
        QueueChange::SetVisibility(entries) => {
            let time = context.time();
            set_visibility(context, queue, entries, time)
        }
        QueueChange::Hide(entries) => set_visibility(context, queue, entries, Timestamp(0)),
        QueueChange::Trim => {
            let before = *queue;
            let step = delete_oldest(context, queue, |sent| before.has_expired(sent, now))?;
            Ok(Ok(Done::Step(step)))
        }
    }?;
    if outcome.is_ok() {
        context.save(row, &target);
    }
    Ok(outcome)
}

fn is_bounded(change: &QueueChange) -> bool {
    let is_timeout = |seconds: u32| seconds <= QueueAttributes::VISIBILITY_SECONDS_MAX;
    match change {
        QueueChange::Send(bodies) => {
            bodies.len() <= ChangeQueue::SEND_MAX
                && bodies.iter().all(|body| body.len() <= MessageRecord::BODY_BYTES_MAX)
        }
        QueueChange::Receive { max, visibility_seconds } => {
            (1..=ChangeQueue::BATCH_MAX).contains(&(*max as usize))
                && visibility_seconds.is_none_or(is_timeout)
        }
        QueueChange::Delete(receipts) => receipts.len() <= ChangeQueue::BATCH_MAX,
        QueueChange::SetVisibility(entries) | QueueChange::Hide(entries) => {
            entries.len() <= ChangeQueue::BATCH_MAX && entries.iter().all(|(_, seconds)| is_timeout(*seconds))
        }
        QueueChange::Trim => true,
    }
}

fn has_room(rows: &dyn Rows, target: &str, queue: &QueueRecord, more: u64) -> Result<bool, RowsError> {
    let (after, steps) =
        (queue.messages + more, |messages: u64| messages.div_ceil(QueueRecord::ALLOWANCE).max(1));
    if after > QueueRecord::MESSAGES_MAX || steps(after) == steps(queue.messages) {
        return Ok(after <= QueueRecord::MESSAGES_MAX);
    }
    let prefix = keys::target(&format!("{}:", TargetRecord::account_of(target).unwrap_or_default()));
    let own: Vec<((), TargetRecord)> = records_under(rows, &prefix, |_| Some(()))?;
    let held: u64 = own.iter().filter_map(|((), target)| target.queue()).map(|queue| queue.messages).sum();
    Ok(held + more <= QueueRecord::ACCOUNT_MESSAGES_MAX)
}

fn send(context: &mut Context<'_>, queue: &mut QueueRecord, bodies: &[Bytes]) -> Applied {
    let now = context.time();
    if queue.messages == 0 {
        (queue.oldest, queue.first_visible) = ((now, queue.next), (now, queue.next));
    }
    for body in bodies {
        let message = MessageRecord {
            body: body.clone(),
            sent: now,
            visible_at: now,
            receives: 0,
            first_received: None,
        };
        put(context, queue, queue.next, &message);
        queue.next += 1;
    }
    done()
}

fn receive(context: &mut Context<'_>, queue: &mut QueueRecord, max: usize, seconds: u32) -> Applied {
    let now = context.time();
    let visible = queue::by_visibility(context.rows, queue, Timestamp(0)..=now, max + 1)?;
    queue.first_visible = visible.get(max).copied().unwrap_or((now, u64::MAX));
    let mut receipts = Vec::new();
    for (_, number) in visible.into_iter().take(max) {
        let mut message = queue::message(context.rows, queue.id, number)?;
        message.receives = message.receives.saturating_add(1);
        message.first_received.get_or_insert(now);
        receipts.push(Receipt { queue: queue.id, number, receives: message.receives });
        hide(context, queue, number, message, seconds);
    }
    Ok(Ok(Done::Received(receipts)))
}

/// Changes the messages whose timeouts end after `ends_after`.
fn set_visibility(
    context: &mut Context<'_>,
    queue: &mut QueueRecord,
    entries: &[(Receipt, u32)],
    ends_after: Timestamp,
) -> Applied {
    let mut outcomes = Vec::new();
    for (receipt, seconds) in entries {
        outcomes.push(match queue::received(context.rows, queue, *receipt)? {
            Some(message) if message.receives == receipt.receives && message.visible_at > ends_after => {
                hide(context, queue, receipt.number, message, *seconds);
                Ok(Marker::None)
            }
            _ => Err(Refusal::PreconditionFailed),
        });
    }
    Ok(Ok(Done::Batch { outcomes }))
}

pub(crate) fn sweep(context: &mut Context<'_>) -> Applied {
    let Some((row, value)) = rows_under(context.rows, RowKind::DroppedQueue.tag(), 1)?.pop() else {
        return Ok(Ok(Done::Step(Step::Finished)));
    };
    let mut queue =
        QueueRecord::decode(value).map_err(|error| RowsError::corrupt(&row, error.to_string()))?;
    match delete_oldest(context, &mut queue, |_| true)? {
        Step::More => context.save(row, &queue),
        Step::Finished => context.rows.delete(row),
    }
    Ok(Ok(Done::Step(Step::More)))
}

/// Deletes messages from the oldest on, while the time at which they were sent is due.
fn delete_oldest(
    context: &mut Context<'_>,
    queue: &mut QueueRecord,
    is_due: impl Fn(Timestamp) -> bool,
) -> Result<Step, RowsError> {
    for number in queue::by_age(context.rows, queue, ChangeQueue::TRIM_MAX)? {
        let message = queue::message(context.rows, queue.id, number)?;
        queue.oldest = (message.sent, number);
        if !is_due(message.sent) {
            return Ok(Step::Finished);
        }
        take(context, queue, number, &message);
    }
    Ok(if queue::by_age(context.rows, queue, 1)?.is_empty() { Step::Finished } else { Step::More })
}

fn hide(
    context: &mut Context<'_>,
    queue: &mut QueueRecord,
    number: u64,
    message: MessageRecord,
    seconds: u32,
) {
    take(context, queue, number, &message);
    let visible_at = context.time().plus_millis(u64::from(seconds) * 1000);
    put(context, queue, number, &MessageRecord { visible_at, ..message });
}

fn put(context: &mut Context<'_>, queue: &mut QueueRecord, number: u64, message: &MessageRecord) {
    let place = (message.visible_at, number);
    context.save(keys::message(queue.id, number), message);
    context.rows.put(keys::visibility(queue.id, place), Vec::new());
    (queue.messages, queue.first_visible) = (queue.messages + 1, queue.first_visible.min(place));
}

fn take(context: &mut Context<'_>, queue: &mut QueueRecord, number: u64, message: &MessageRecord) {
    context.rows.delete(keys::message(queue.id, number));
    context.rows.delete(keys::visibility(queue.id, (message.visible_at, number)));
    queue.messages = queue.messages.saturating_sub(1);
}
