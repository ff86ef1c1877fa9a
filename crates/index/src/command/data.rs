//! Stored data: giving it up, reclaiming it, and repairing replicas of it.

use super::family::{Payload, command, family};
use super::{CommandBody, ReclaimStep};
use crate::apply::{Applied, Context, data, deletions, holds, losses, repairs};
use crate::codec::wire;
use crate::records::LossState;
use esker_types::{BlobId, DataId, NodeId};

family! {
    /// Commands about stored data.
    Data(DataCommand): Discard, Condemn, Reclaim, ReclaimSteps, Repaired, ForgetRepairs, HoldGarbage, ReleaseGarbage,
        RenewGarbageHold, RecordLoss, DeferDeletions, ForgetDeletions,
}

/// Gives up data that was stored but will not be committed: uploads, staged or not, and shards that no stripe names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Discard {
    /// The data and its length in bytes.
    pub data: Vec<(DataId, u64)>,
}
wire! { Discard { data } }

impl Payload for Discard {
    const NUMBER: u8 = 8;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        data::discard(context, &self.data)
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.data.clone()
    }
}

/// Asks whether data is unreferenced; if so, no later command may commit it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condemn {
    /// The data ids, at most [`CommandBody::DATA_IDS_MAX`].
    pub data: Vec<DataId>,
}
command! {
    Condemn { data } = 9, level: One, adds_data: false
        => |context, command| data::condemn(context, &command.data)
}

/// Reclaims one step of a garbage entry whose data is deleted on every replica. What earlier versions' logs hold; now
/// there is [`ReclaimSteps`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reclaim {
    /// The entry's number.
    pub entry: u64,
    /// How many of its data ids were reclaimed before; another number changes nothing.
    pub reclaimed: u32,
}
command! {
    Reclaim { entry, reclaimed } = 10, level: One, adds_data: false
        => |context, &Self { entry, reclaimed }| data::reclaim(context, &[ReclaimStep { entry, reclaimed }])
}

/// Reclaims one step each of several garbage entries whose deletion is confirmed or deferred on every replica; of the last ones less than
/// that, or nothing, if all together are of more than [`CommandBody::DATA_IDS_MAX`] data ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReclaimSteps {
    /// The steps, at most [`CommandBody::RECLAIM_STEPS_MAX`].
    pub steps: Vec<ReclaimStep>,
}
command! {
    ReclaimSteps { steps } = 13, level: One, adds_data: false
        => |context, command| data::reclaim(context, &command.steps)
}

/// Leaves garbage to a node that has not confirmed its deletion, so that the entries can be reclaimed without it (scale 18).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeferDeletions {
    /// The steps that are about to be reclaimed, at most [`CommandBody::RECLAIM_STEPS_MAX`].
    pub steps: Vec<ReclaimStep>,
    /// The node.
    pub node: NodeId,
    /// The data that it may have. Any that these steps would not reclaim is skipped, so nothing but garbage is ever listed.
    pub data: Vec<DataId>,
}
command! { DeferDeletions { steps, node, data } = 201, level: Five, adds_data: false => deletions::defer }

/// Takes back deferred deletions: the node has carried them out, or has left for good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgetDeletions {
    /// The node.
    pub node: NodeId,
    /// The data ids, at most [`CommandBody::DATA_IDS_MAX`].
    pub data: Vec<DataId>,
}
command! { ForgetDeletions { node, data } = 202, level: Five, adds_data: false => deletions::forget }

/// Takes back repair rows of a node: it has these data now, or nobody needs them any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repaired {
    /// The node.
    pub node: NodeId,
    /// The data ids, at most [`CommandBody::DATA_IDS_MAX`].
    pub data: Vec<DataId>,
}
command! { Repaired { node, data } = 11, level: One, adds_data: false => repairs::repaired }

/// Takes back one step of the repair rows of a node that is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgetRepairs {
    /// The node.
    pub node: NodeId,
}
command! {
    ForgetRepairs { node } = 12, level: One, adds_data: false
        => |context, command| repairs::forget(context, command.node)
}

/// Keeps what becomes garbage from now on from being collected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldGarbage {
    /// A number that the holder chose at random.
    pub holder: u64,
}
command! {
    HoldGarbage { holder } = 160, level: Four, adds_data: false
        => |context, command| holds::hold(context, command.holder)
}

impl HoldGarbage {
    /// How long a hold lasts after it was taken or renewed.
    pub const LIFETIME_MILLIS: u64 = 600_000;
    /// Most holds at a time.
    pub const HOLDS_MAX: usize = 64;
}

/// Ends a hold on garbage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseGarbage {
    /// A number that the holder chose at random.
    pub holder: u64,
}
command! {
    ReleaseGarbage { holder } = 161, level: Four, adds_data: false
        => |context, command| holds::release(context, command.holder)
}

/// Extends a hold on garbage. Refused if it has expired, since data may be gone by then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenewGarbageHold {
    /// A number that the holder chose at random.
    pub holder: u64,
}
command! {
    RenewGarbageHold { holder } = 162, level: Four, adds_data: false
        => |context, command| holds::renew(context, command.holder)
}

/// Records that blobs were found unreadable, that they are readable again, or that the loss of their data is accepted.
/// Skips data that is not held, or whose loss is accepted already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordLoss {
    /// The new state of their data.
    pub state: LossState,
    /// At most [`RecordLoss::BLOBS_MAX`].
    pub blobs: Vec<BlobId>,
}
command! { RecordLoss { state, blobs } = 200, level: Five, adds_data: false => losses::record }

impl RecordLoss {
    /// Most blobs of one command. Each can change two rows.
    pub const BLOBS_MAX: usize = CommandBody::DATA_IDS_MAX / 2;
}
