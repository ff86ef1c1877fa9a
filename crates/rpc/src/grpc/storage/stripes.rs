//! The tasks and outcomes of stripe workers as messages. Reading gives none for a malformed one.

use crate::grpc::proto::storage::{self as proto, stripe_outcome::Kind, stripe_task::Purpose};
use crate::grpc::storage::convert;
use crate::stripe_worker::{StripeOutcome, StripePurpose, StripeTask};
use esker_index::records::{Record as _, StripeRecord};
use esker_types::{Code, FormatLevel, NodeId};

/// Reasons are truncated to this many characters, so that a reply always fits in a message.
const REASON_CHARS_MAX: usize = 1000;

pub(super) fn task(task: StripeTask) -> proto::StripeTask {
    let purpose = match task.purpose {
        StripePurpose::Repair => Purpose::Repair,
        StripePurpose::Move => Purpose::Move,
        StripePurpose::Recode => Purpose::Recode,
    };
    let count = |shards| u32::try_from(shards).unwrap_or(u32::MAX);
    proto::StripeTask {
        blob: Some(convert::blob(task.blob)),
        seen: task.seen.encode(FormatLevel::Five).into(),
        data_shards: count(task.code.data()),
        parity_shards: count(task.code.parity()),
        nodes: task.nodes.iter().map(|node| node.0).collect(),
        replace: task.replace.into(),
        purpose: purpose.into(),
    }
}

pub(super) fn read_task(task: proto::StripeTask) -> Option<StripeTask> {
    let purpose = match task.purpose() {
        Purpose::Repair => StripePurpose::Repair,
        Purpose::Move => StripePurpose::Move,
        Purpose::Recode => StripePurpose::Recode,
        Purpose::Unspecified => return None,
    };
    let code = Code::new(task.data_shards.try_into().ok()?, task.parity_shards.try_into().ok()?).ok()?;
    let width = code.width();
    let is_shard = |number: &u8| usize::from(*number) < width;
    if task.nodes.len() != width || task.replace.len() > width || !task.replace.iter().all(is_shard) {
        return None;
    }
    Some(StripeTask {
        blob: convert::read_blob(&task.blob?)?,
        seen: StripeRecord::decode(task.seen).ok()?,
        code,
        nodes: task.nodes.into_iter().map(NodeId).collect(),
        replace: task.replace.into(),
        purpose,
    })
}

pub(super) fn outcome(outcome: StripeOutcome) -> proto::StripeOutcome {
    let (kind, message) = match outcome {
        StripeOutcome::Done => (Kind::Done, String::new()),
        StripeOutcome::Superseded => (Kind::Superseded, String::new()),
        StripeOutcome::Unreadable => (Kind::Unreadable, String::new()),
        StripeOutcome::Failed(why) => (Kind::Failed, why.chars().take(REASON_CHARS_MAX).collect()),
    };
    proto::StripeOutcome { kind: kind.into(), message }
}

pub(super) fn read_outcome(outcome: proto::StripeOutcome) -> StripeOutcome {
    match outcome.kind() {
        Kind::Done => StripeOutcome::Done,
        Kind::Superseded => StripeOutcome::Superseded,
        Kind::Unreadable => StripeOutcome::Unreadable,
        // An outcome of a later release counts as a failure, so the task is retried.
        Kind::Failed | Kind::Unspecified => StripeOutcome::Failed(outcome.message),
    }
}
