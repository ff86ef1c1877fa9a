//! Deferred deletions: garbage that a node did not confirm to have deleted. The rows outlive the garbage entry (scale 18).

use super::{Applied, Context, data, done, refuse};
use crate::command::{CommandBody, DeferDeletions, ForgetDeletions};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::RepairRecord;
use std::collections::BTreeSet;

pub(crate) fn defer(context: &mut Context<'_>, command: &DeferDeletions) -> Applied {
    let DeferDeletions { steps, node, data } = command;
    if steps.len() > CommandBody::RECLAIM_STEPS_MAX || data.len() > CommandBody::DATA_IDS_MAX {
        refuse!(Refusal::Malformed);
    }
    let wanted = BTreeSet::from_iter(data);
    for (id, length) in data::due_in(context.rows, steps)? {
        if wanted.contains(&id) {
            context.save(keys::deletion(*node, id), &RepairRecord { length });
        }
    }
    done()
}

pub(crate) fn forget(context: &mut Context<'_>, command: &ForgetDeletions) -> Applied {
    if command.data.len() > CommandBody::DATA_IDS_MAX {
        refuse!(Refusal::Malformed);
    }
    for id in &command.data {
        context.rows.delete(keys::deletion(command.node, *id));
    }
    done()
}
