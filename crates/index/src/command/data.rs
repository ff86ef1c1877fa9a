//! Stored data: giving it up, reclaiming it, and repairing replicas of it.

use super::family::{Payload, family};
use super::{CommandBody, ReclaimStep};
use crate::apply::{Applied, Context, data, deletions, holds, losses, repairs};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::LossState;
use crate::rows::Rows;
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

impl Payload for Discard {
    const NUMBER: u8 = 8;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.list(&self.data, |w, (data, length)| {
            w.raw(data.as_bytes()).u64(*length);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(Discard { data: r.list(|r| Ok((read_data(r)?, r.u64()?)))? })
    }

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

impl Payload for Condemn {
    const NUMBER: u8 = 9;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.list(&self.data, write_data);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(Condemn { data: r.list(read_data)? })
    }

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

impl Payload for Reclaim {
    const NUMBER: u8 = 10;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.entry).u32(self.reclaimed);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(Reclaim { entry: r.u64()?, reclaimed: r.u32()? })
    }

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

impl Payload for ReclaimSteps {
    const NUMBER: u8 = 13;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_steps(w, &self.steps);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ReclaimSteps { steps: read_steps(r)? })
    }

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

impl Payload for DeferDeletions {
    const NUMBER: u8 = 201;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_steps(w, &self.steps).u64(self.node.0).list(&self.data, write_data);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(DeferDeletions { steps: read_steps(r)?, node: NodeId(r.u64()?), data: r.list(read_data)? })
    }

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

impl Payload for ForgetDeletions {
    const NUMBER: u8 = 202;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.node.0).list(&self.data, write_data);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ForgetDeletions { node: NodeId(r.u64()?), data: r.list(read_data)? })
    }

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

impl Payload for Repaired {
    const NUMBER: u8 = 11;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.node.0).list(&self.data, write_data);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(Repaired { node: NodeId(r.u64()?), data: r.list(read_data)? })
    }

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

impl Payload for ForgetRepairs {
    const NUMBER: u8 = 12;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.node.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ForgetRepairs { node: NodeId(r.u64()?) })
    }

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

impl HoldGarbage {
    /// How long a hold lasts after it was taken or renewed.
    pub const LIFETIME_MILLIS: u64 = 600_000;
    /// Most holds at a time.
    pub const HOLDS_MAX: usize = 64;
}

impl Payload for HoldGarbage {
    const NUMBER: u8 = 160;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.holder);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(HoldGarbage { holder: r.u64()? })
    }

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

impl Payload for ReleaseGarbage {
    const NUMBER: u8 = 161;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.holder);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ReleaseGarbage { holder: r.u64()? })
    }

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

impl Payload for RenewGarbageHold {
    const NUMBER: u8 = 162;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.holder);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(RenewGarbageHold { holder: r.u64()? })
    }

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

impl RecordLoss {
    /// Most blobs of one command. Each can change two rows.
    pub const BLOBS_MAX: usize = CommandBody::DATA_IDS_MAX / 2;
}

impl Payload for RecordLoss {
    const NUMBER: u8 = 200;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_blobs(self.state.write(w), &self.blobs);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(RecordLoss { state: LossState::read(r)?, blobs: read_blobs(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        losses::record(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

fn write_steps<'w>(w: &'w mut Writer, steps: &[ReclaimStep]) -> &'w mut Writer {
    w.list(steps, |w, step| {
        w.u64(step.entry).u32(step.reclaimed);
    })
}

fn read_steps(r: &mut Reader) -> Result<Vec<ReclaimStep>, Malformed> {
    r.list(|r| Ok(ReclaimStep { entry: r.u64()?, reclaimed: r.u32()? }))
}

fn write_blobs<'w>(w: &'w mut Writer, blobs: &[BlobId]) -> &'w mut Writer {
    w.list(blobs, |w, blob| {
        w.raw(blob.data.as_bytes()).u32(blob.chunk);
    })
}

fn read_blobs(r: &mut Reader) -> Result<Vec<BlobId>, Malformed> {
    r.list(|r| Ok(BlobId { data: read_data(r)?, chunk: r.u32()? }))
}

fn write_data(w: &mut Writer, data: &DataId) {
    w.raw(data.as_bytes());
}

fn read_data(r: &mut Reader) -> Result<DataId, Malformed> {
    Ok(DataId::from_bytes(r.array()?))
}
