//! Adds, changes and removes targets (changes 11, 12).

use super::{Applied, Context, accounts, done, feed, refuse};
use crate::command::{ChangeTarget, TargetChange};
use crate::keys::{self, RowKind};
use crate::outcome::Refusal;
use crate::records::{QueueAttributes, QueueRecord, TargetKind, TargetRecord};
use crate::rows::RowsError;
use crate::store::{load, records_under, rows_under};

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeTarget) -> Applied {
    let Some(account) = TargetRecord::account_of(&command.target) else { refuse!(Refusal::Malformed) };
    let (row, now) = (keys::target(&command.target), context.time());
    let before: Option<TargetRecord> = load(context.rows, &row)?;
    let kind = match (&command.change, before.as_ref().map(|target| &target.kind)) {
        (TargetChange::Add(external), None)
        | (TargetChange::Replace(external), None | Some(TargetKind::External(_))) => {
            Some(TargetKind::External(external.clone()))
        }
        (TargetChange::CreateQueue(attributes), None) => {
            Some(TargetKind::Queue(QueueRecord::empty(unused_id(context)?, *attributes)))
        }
        (TargetChange::Add(_) | TargetChange::Replace(_) | TargetChange::CreateQueue(_), Some(_)) => {
            refuse!(Refusal::TargetExists)
        }
        (TargetChange::Remove, Some(TargetKind::External(_))) => None,
        (
            TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds },
            Some(TargetKind::Queue(queue)),
        ) => {
            let attributes = QueueAttributes {
                visibility_seconds: visibility_seconds.unwrap_or(queue.attributes.visibility_seconds),
                retention_seconds: retention_seconds.unwrap_or(queue.attributes.retention_seconds),
                wait_seconds: wait_seconds.unwrap_or(queue.attributes.wait_seconds),
            };
            Some(TargetKind::Queue(QueueRecord { attributes, ..*queue }))
        }
        (TargetChange::PurgeQueue | TargetChange::DeleteQueue, Some(TargetKind::Queue(queue)))
            if queue.messages > 0 && is_sweep_behind(context)? =>
        {
            refuse!(Refusal::PurgesInProgress)
        }
        (TargetChange::PurgeQueue, Some(TargetKind::Queue(queue))) => {
            drop_messages(context, queue);
            Some(TargetKind::Queue(QueueRecord::empty(unused_id(context)?, queue.attributes)))
        }
        (TargetChange::DeleteQueue, Some(TargetKind::Queue(queue))) => {
            drop_messages(context, queue);
            None
        }
        _ => refuse!(Refusal::NoSuchTarget),
    };
    let Some(kind) = kind else {
        context.rows.delete(row);
        return done();
    };
    match &kind {
        _ if !command.options.are_valid_for(&kind) => refuse!(Refusal::Malformed),
        TargetKind::External(external) if !external.is_bounded() => refuse!(Refusal::Malformed),
        TargetKind::Queue(queue) if !queue.attributes.is_valid() => refuse!(Refusal::Malformed),
        _ if before.is_some() => {}
        _ if accounts::is_removed(context, account)? => refuse!(Refusal::AccountRemoved),
        _ if !has_room(context, account)? => refuse!(Refusal::TooManyTargets),
        _ => {}
    }
    let created = before.as_ref().map_or(now, |target| target.created);
    let options = command.options.clone().over(before.and_then(|target| target.options));
    context.save(row, &TargetRecord { created, modified: now, kind, options });
    done()
}

/// Leaves a queue's messages to `SweepQueues`, since one command can't delete them all.
fn drop_messages(context: &mut Context<'_>, queue: &QueueRecord) {
    if queue.messages > 0 {
        context.save(keys::of_queue(RowKind::DroppedQueue, queue.id), queue);
    }
}

/// Dropped messages count against no account, so filling and purging queues could otherwise outrun the sweep without bound.
fn is_sweep_behind(context: &Context<'_>) -> Result<bool, RowsError> {
    let dropped: Vec<((), QueueRecord)> =
        records_under(context.rows, RowKind::DroppedQueue.tag(), |_| Some(()))?;
    let messages: u64 = dropped.iter().map(|((), queue)| queue.messages).sum();
    Ok(dropped.len() >= TargetRecord::COUNT_MAX || messages >= QueueRecord::ACCOUNT_MESSAGES_MAX)
}

/// Random, so that the receipts of a deleted or purged queue mean nothing to its successor.
fn unused_id(context: &Context<'_>) -> Result<u64, RowsError> {
    let targets: Vec<((), TargetRecord)> = records_under(context.rows, RowKind::Target.tag(), |_| Some(()))?;
    let mut id = feed::mark(context);
    while targets.iter().any(|((), target)| target.queue().is_some_and(|queue| queue.id == id))
        || context.rows.get(&keys::of_queue(RowKind::DroppedQueue, id))?.is_some()
    {
        id = id.wrapping_add(1);
    }
    Ok(id)
}

fn has_room(context: &Context<'_>, account: &str) -> Result<bool, RowsError> {
    let all = rows_under(context.rows, RowKind::Target.tag(), usize::MAX)?;
    let prefix = keys::target(&format!("{account}:"));
    let own = all.iter().filter(|(row, _)| row.starts_with(&prefix)).count();
    Ok(own < TargetRecord::PER_ACCOUNT_MAX && all.len() < TargetRecord::COUNT_MAX)
}
