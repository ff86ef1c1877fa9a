//! Stripes: staging them during an upload, changing them, and dropping them with their data.

use super::BanShards;
use super::family::{Payload, command, family};
use super::{CommandBody, Fields, PutReport, ReclaimStep, SetErasure, StoredData};
use crate::apply::{Applied, Context, staging, stripes};
use crate::codec::{Malformed, Reader, encoding, wire};
use crate::records::{Bare, StripeRecord};
use esker_types::{BlobId, DataId, FormatLevel, Timestamp};

family! {
    /// Commands about erasure coding.
    Erasure(ErasureCommand): SetStripes, StageStripes, DiscardStaged, DropStripes, SetErasure, PutReport, BanShards,
}

/// The stripes that one command of an upload adds (erasure 35, 36).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewStripes {
    /// How many stripes the upload's earlier commands staged. Zero requires that the data has no row.
    pub staged_before: u32,
    /// Each stripe with its blob's chunk number, in any order. At most [`CommandBody::SHARDS_MAX`] shards in all.
    pub stripes: Vec<(u32, StripeRecord)>,
}
wire! { NewStripes { staged_before, stripes as Vec<NumberedStripe> } }

impl NewStripes {
    /// Whether the upload has no stripe at all, here or staged.
    pub fn is_empty(&self) -> bool {
        self.staged_before == 0 && self.stripes.is_empty()
    }

    /// The shards that a refusal lists as garbage. Any other id that a malformed stripe names is somebody's upload.
    pub(super) fn new_shards(&self) -> impl Iterator<Item = (DataId, u64)> {
        self.stripes.iter().flat_map(|(_, stripe)| stripe.shard_data()).filter(|(id, _)| id.is_shard())
    }
}

/// The tag of the stripes among the optional fields of commands with stored data.
pub(super) const STRIPES: u8 = 3;

/// Adds the optional field that a command's stored data needs.
pub(super) fn with_stripes(fields: Fields, stored: Option<&StoredData>) -> Fields {
    let stripes = stored.map(|stored| &stored.stripes).filter(|stripes| !stripes.is_empty());
    fields.with(STRIPES, stripes)
}

pub(super) fn read_stripes_field(
    stored: Option<&mut StoredData>,
    tag: u8,
    r: &mut Reader,
) -> Result<(), Malformed> {
    match (tag, stored) {
        (STRIPES, Some(stored)) => r.get().map(|stripes| stored.stripes = stripes),
        _ => Err(r.malformed()),
    }
}

/// A new row for one blob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StripeChange {
    /// The blob.
    pub blob: BlobId,
    /// Its row as the worker saw it; none if it had only replicas.
    pub seen: Option<StripeRecord>,
    /// Its row from now on. A shard that stays keeps its number and its node, and the code with them.
    pub new: StripeRecord,
}
wire! { StripeChange { blob, seen as Option<Bare>, new as Bare } }

impl StripeChange {
    /// How many shards it adds and removes, which counts against [`CommandBody::SHARDS_MAX`].
    pub fn shards_changed(&self) -> usize {
        self.added().count() + self.removed().count()
    }

    pub(crate) fn added(&self) -> impl Iterator<Item = (DataId, u64)> {
        self.new.shard_data().filter(|(id, _)| !self.seen.as_ref().is_some_and(|seen| seen.names(*id)))
    }

    pub(crate) fn removed(&self) -> impl Iterator<Item = (DataId, u64)> {
        self.seen.iter().flat_map(StripeRecord::shard_data).filter(|(id, _)| !self.new.names(*id))
    }
}

/// Codes blobs, or replaces shards of their stripes (erasure 13). Each change applies or is refused on its own; see
/// [`Done::StripesSet`](crate::outcome::Done::StripesSet).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetStripes {
    /// Together they add and remove at most [`CommandBody::SHARDS_MAX`] shards.
    pub changes: Vec<StripeChange>,
}
wire! { SetStripes { changes } }

impl Payload for SetStripes {
    const NUMBER: u8 = 220;
    const LEVEL: FormatLevel = FormatLevel::Five;

    // Repairs must continue on a full disk, and coding frees space.
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        stripes::set(context, self)
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.changes.iter().flat_map(StripeChange::added).filter(|(id, _)| id.is_shard()).collect()
    }
}

/// Commits finished stripes of an upload that is still running (erasure 36).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StageStripes {
    /// The upload's data.
    pub data: DataId,
    /// How many of its bytes are stored so far. Each stripe must be as long as its chunk is in data of this length.
    pub length: u64,
    /// At least one stripe in an upload's first command. A later one without any only renews the date (erasure 37).
    pub stripes: NewStripes,
}
wire! { StageStripes { data, length, stripes } }

impl Payload for StageStripes {
    const NUMBER: u8 = 221;
    const LEVEL: FormatLevel = FormatLevel::Five;

    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        staging::stage(context, self)
    }

    // Not the data itself: the refused command may be a late copy, of an upload that is still running.
    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.stripes.new_shards().collect()
    }
}

/// Turns abandoned staged data into garbage (erasure 37). Skips data that is not staged, or has made progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscardStaged {
    /// At most [`CommandBody::STAGED_MAX`].
    pub data: Vec<DataId>,
    /// Only data whose last stripes were staged before this, by the group's logical time.
    pub before: Timestamp,
}
command! { DiscardStaged { data, before } = 222, level: Five, adds_data: false => staging::discard_abandoned }

/// Drops stripes of the data that a [`ReclaimSteps`](super::ReclaimSteps) with the same steps would reclaim, up to
/// [`CommandBody::SHARDS_MAX`] shards at a time (erasure 16). See
/// [`Done::StripesDropped`](crate::outcome::Done::StripesDropped).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropStripes {
    /// Steps of garbage that is due and that no backup holds, at most [`CommandBody::RECLAIM_STEPS_MAX`].
    pub steps: Vec<ReclaimStep>,
    /// Where the previous command with these steps stopped, so that no scan steps over the rows that it deleted.
    pub from: Option<BlobId>,
}
command! { DropStripes { steps, from } = 223, level: Five, adds_data: false => stripes::drop_garbage }

encoding! {
    /// A chunk's number and the bare fields of its stripe.
    NumberedStripe for (u32, StripeRecord):
        |(chunk, stripe), w| Bare::write(stripe, w.u32(*chunk)),
        |r| Ok((r.u32()?, Bare::read(r)?))
}
