//! Stored data: giving it up, reclaiming it, and repairing replicas of it.

use super::family::{Payload, family};
use super::{CommandBody, ReclaimStep};
use crate::apply::{Applied, Context, data, deletions, holds, losses, repairs};
use crate::codec::wire;
use crate::records::LossState;
use esker_types::{BlobId, DataId, FormatLevel, NodeId};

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
wire! { Condemn { data } }

impl Payload for Condemn {
    const NUMBER: u8 = 9;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        data::condemn(context, &self.data)
    }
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
wire! { Reclaim { entry, reclaimed } }

impl Payload for Reclaim {
    const NUMBER: u8 = 10;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        data::reclaim(context, &[ReclaimStep { entry: self.entry, reclaimed: self.reclaimed }])
    }
}

/// Reclaims one step each of several garbage entries whose deletion is confirmed or deferred on every replica; of the last ones less than
/// that, or nothing, if all together are of more than [`CommandBody::DATA_IDS_MAX`] data ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReclaimSteps {
    /// The steps, at most [`CommandBody::RECLAIM_STEPS_MAX`].
    pub steps: Vec<ReclaimStep>,
}
wire! { ReclaimSteps { steps } }

impl Payload for ReclaimSteps {
    const NUMBER: u8 = 13;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        data::reclaim(context, &self.steps)
    }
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
wire! { DeferDeletions { steps, node, data } }

impl Payload for DeferDeletions {
    const NUMBER: u8 = 201;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        deletions::defer(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Takes back deferred deletions: the node has carried them out, or has left for good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgetDeletions {
    /// The node.
    pub node: NodeId,
    /// The data ids, at most [`CommandBody::DATA_IDS_MAX`].
    pub data: Vec<DataId>,
}
wire! { ForgetDeletions { node, data } }

impl Payload for ForgetDeletions {
    const NUMBER: u8 = 202;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        deletions::forget(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Takes back repair rows of a node: it has these data now, or nobody needs them any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repaired {
    /// The node.
    pub node: NodeId,
    /// The data ids, at most [`CommandBody::DATA_IDS_MAX`].
    pub data: Vec<DataId>,
}
wire! { Repaired { node, data } }

impl Payload for Repaired {
    const NUMBER: u8 = 11;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        repairs::repaired(context, self)
    }
}

/// Takes back one step of the repair rows of a node that is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgetRepairs {
    /// The node.
    pub node: NodeId,
}
wire! { ForgetRepairs { node } }

impl Payload for ForgetRepairs {
    const NUMBER: u8 = 12;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        repairs::forget(context, self.node)
    }
}

/// Keeps what becomes garbage from now on from being collected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldGarbage {
    /// A number that the holder chose at random.
    pub holder: u64,
}
wire! { HoldGarbage { holder } }

impl HoldGarbage {
    /// How long a hold lasts after it was taken or renewed.
    pub const LIFETIME_MILLIS: u64 = 600_000;
    /// Most holds at a time.
    pub const HOLDS_MAX: usize = 64;
}

impl Payload for HoldGarbage {
    const NUMBER: u8 = 160;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        holds::hold(context, self.holder)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

/// Ends a hold on garbage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseGarbage {
    /// A number that the holder chose at random.
    pub holder: u64,
}
wire! { ReleaseGarbage { holder } }

impl Payload for ReleaseGarbage {
    const NUMBER: u8 = 161;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        holds::release(context, self.holder)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

/// Extends a hold on garbage. Refused if it has expired, since data may be gone by then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenewGarbageHold {
    /// A number that the holder chose at random.
    pub holder: u64,
}
wire! { RenewGarbageHold { holder } }

impl Payload for RenewGarbageHold {
    const NUMBER: u8 = 162;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        holds::renew(context, self.holder)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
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
wire! { RecordLoss { state, blobs } }

impl RecordLoss {
    /// Most blobs of one command. Each can change two rows.
    pub const BLOBS_MAX: usize = CommandBody::DATA_IDS_MAX / 2;
}

impl Payload for RecordLoss {
    const NUMBER: u8 = 200;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        losses::record(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
