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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::storage_contract::{blob, shard};
    use esker_index::records::ShardRef;
    use prost::Message as _;

    #[test]
    fn a_damaged_task_is_refused_or_fits_its_code() {
        let code = Code::new(2, 1).unwrap();
        let shards =
            (1..=3).map(|number| ShardRef { node: NodeId(number), data: shard(number).data }).collect();
        let sent = StripeTask {
            blob: blob(1),
            seen: StripeRecord { length: 1 << 20, code, digest: [7; 16], shards },
            code,
            nodes: vec![NodeId(1), NodeId(4), NodeId(5)],
            replace: vec![1, 2],
            purpose: StripePurpose::Move,
        };
        let read = |bytes: &[u8]| proto::StripeTask::decode(bytes).ok().and_then(read_task);
        let bytes = task(sent.clone()).encode_to_vec();
        assert_eq!(read(&bytes), Some(sent));
        for at in 0..bytes.len() {
            for byte in 0..=u8::MAX {
                let mut damaged = bytes.clone();
                damaged[at] = byte;
                let Some(found) = read(&damaged) else { continue };
                let width = found.code.width();
                assert_eq!(found.nodes.len(), width, "{found:?}");
                assert!(found.replace.iter().all(|number| usize::from(*number) < width), "{found:?}");
                assert_eq!(read_task(task(found.clone())), Some(found));
            }
        }
    }
}
