//! Commands about mirrors (changes 15 to 25). Periods are in seconds: 0 keeps nothing, and
//! [`Keeping::FOREVER`](crate::records::Keeping::FOREVER) everything.

use super::CommandBody;
use super::family::{Payload, command, family};
use crate::apply::mirrors::{self, steps};
use crate::apply::{Applied, Context};
use crate::clock::agree;
use crate::codec::wire;
use crate::records::{
    CopiedItem, CopyNext, InitialSettings, MirrorSource, MirroredChange, Position, SourceCheck, SourceState,
};
use esker_types::{BucketId, FormatLevel, Sequence, Timestamp};

family! {
    /// Commands about mirrors.
    Mirror(MirrorCommand): StartMirror, ChangeMirror, AdvanceMirror,
}

/// Makes a new bucket a filling mirror. `BucketNotEmpty` if it ever changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartMirror {
    /// The incarnation.
    pub bucket: BucketId,
    /// What it follows.
    pub source: MirrorSource,
    /// The source at or after the position of the mirror's reader.
    pub state: SourceState,
    /// For how long it keeps removed versions.
    pub keep_seconds: u32,
    /// Most bytes that it fetches in a second.
    pub rate: Option<u64>,
}
command! {
    StartMirror { bucket, source, state, keep_seconds, rate } = 190, level: Five, adds_data: true
        => mirrors::start
}

/// Changes a bucket's role, or steers its mirroring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeMirror {
    /// The incarnation.
    pub bucket: BucketId,
    /// What to do.
    pub change: MirrorChange,
}
wire! { ChangeMirror { bucket, change } }

/// What to do with a mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorChange {
    /// Stops the writes to a bucket, which then follows one of its own mirrors (changes 25).
    Demote {
        /// That mirror.
        source: MirrorSource,
        /// That mirror's reader of this bucket. `NoSuchReader` unless it is active.
        successor: String,
        /// That mirror's [`SourceState::ancestors`].
        ancestors: Vec<BucketId>,
        /// For how long it keeps removed versions.
        keep_seconds: u32,
    },
    /// Opens a mirror for writes; without a handover at once.
    Promote {
        /// Where its source stopped.
        handover: Option<Handover>,
        /// Settings that it gets in the same commit. Lifecycle rules among them are paused.
        settings: InitialSettings,
    },
    /// Deletes a filling mirror with all that it has copied.
    Discard,
    /// Changes what is given.
    Set {
        /// For how long removed versions are kept, also those that are kept already.
        keep_seconds: Option<u32>,
        /// Most bytes that it fetches in a second; 0 for no limit.
        rate: Option<u64>,
    },
    /// Pauses or resumes it.
    Pause(bool),
    /// Shuts out all other workers. `JobChanged` if it is paused, or has another heartbeat.
    Claim {
        /// The heartbeat that the worker saw.
        heartbeat: u64,
        /// The worker's number, which is not 0.
        claim: u64,
    },
    /// Opens a mirror for writes at once, and warns about its source from then on. This and the following need level 6.
    Force {
        /// As for [`MirrorChange::Promote`].
        settings: InitialSettings,
        /// Whether the source is to be told.
        must_notify: bool,
    },
    /// Records a check of the former source. `JobChanged` if that has another heartbeat.
    Checked {
        /// The heartbeat that the worker saw.
        heartbeat: u64,
        /// None ends the warning: the former source is gone, or follows this bucket.
        check: Option<SourceCheck>,
    },
    /// At a source: warns that a mirror was promoted by force.
    MirrorPromoted {
        /// That mirror's reader.
        reader: String,
        /// The last change that it had.
        sequence: Sequence,
    },
    /// Warns that the source's policy has new Deny statements.
    NewDenies,
    /// Ends all warnings.
    Dismiss,
}
wire! { enum MirrorChange {
    0 => Demote { source, successor, keep_seconds, ancestors },
    1 => Promote { handover, settings },
    2 => Discard,
    3 => Set { keep_seconds, rate },
    4 => Pause(is_paused),
    5 => Claim { heartbeat, claim },
    6 => Force { must_notify, settings },
    7 => Checked { heartbeat, check },
    8 => MirrorPromoted { reader, sequence },
    9 => NewDenies,
    10 => Dismiss,
} }

/// Where a source stopped taking writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    /// Its last change. `PreconditionFailed` unless the mirror is there.
    pub position: Position,
    /// It has answered views up to this time. `TooEarly` while a change here could be dated before it.
    pub horizon: Timestamp,
}
wire! { Handover { horizon, position } }

impl Payload for ChangeMirror {
    const NUMBER: u8 = 191;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        mirrors::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        use MirrorChange::*;
        match self.change {
            Demote { .. } | Promote { .. } | Discard | Set { .. } | Pause(_) | Claim { .. } => {
                FormatLevel::Five
            }
            Force { .. } | Checked { .. } | MirrorPromoted { .. } | NewDenies | Dismiss => FormatLevel::Six,
        }
    }
}

/// A step of the worker that has claimed a mirror; `JobChanged` for any other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceMirror {
    /// The incarnation.
    pub bucket: BucketId,
    /// The worker's number.
    pub claim: u64,
    /// The step.
    pub step: MirrorStep,
}
wire! { AdvanceMirror { bucket, claim, step } }

impl AdvanceMirror {
    /// Most versions or changes in a step.
    pub const VERSIONS_MAX: usize = 32;
    /// How many changes a proposer puts into a step, so that it stays below 1,000 rows even if each one replaces a delta.
    pub const CHANGES_PROPOSED_MAX: usize = 28;
    /// Most copied items in a step that has no versions.
    pub const ITEMS_MAX: usize = 200;
    /// How far a date may be ahead of the group's time (changes 18).
    pub const AHEAD_MILLIS_MAX: u64 = 5_000;
}

/// A step of a mirror. Items and changes are applied in order up to the first that is refused, which is the last outcome of the
/// batch. `NoSuchVersion` says that the mirror can't share the version's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorStep {
    /// Shows that the worker is alive.
    Renew,
    /// Records why it gives up its claim.
    Fail(String),
    /// Stores the source's settings, with how often they had been changed.
    Settings(u64, InitialSettings),
    /// Copies a part of what the source had.
    Copy {
        /// In the order of [`CopyCursor`](crate::records::CopyCursor).
        items: Vec<CopiedItem>,
        /// What follows, if they end a page.
        next: Option<CopyNext>,
    },
    /// Applies the source's changes.
    Replay {
        /// `HistoryDiverged` unless the mirror is at this position.
        after: Position,
        /// The changes that follow it.
        changes: Vec<MirroredChange>,
        /// The source's last sequence.
        source_sequence: Sequence,
        /// The source's horizon, if these are all of its changes.
        horizon: Option<Timestamp>,
    },
}
wire! { enum MirrorStep {
    0 => Renew,
    1 => Fail(error),
    2 => Settings(count, settings),
    3 => Copy { items, next },
    4 => Replay { after, changes, source_sequence, horizon },
} }

impl MirrorStep {
    /// What a worker proposes at its cluster's time `now`: this step, without a horizon that comes from a jump of the clock.
    ///
    /// The source's time may have been set back since the page was read. Even capped by the mirror's time, such a horizon would
    /// refuse for good what the source has written in between.
    #[must_use]
    pub fn credible_at(mut self, now: Timestamp) -> MirrorStep {
        if let MirrorStep::Replay { horizon: Some(horizon), .. } = &mut self
            && *horizon > now
            && !agree(*horizon, now)
        {
            // Not `None`: reaching the feed's end still clears the mirror's error.
            *horizon = Timestamp(0);
        }
        self
    }
}

impl Payload for AdvanceMirror {
    const NUMBER: u8 = 192;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        steps::advance(context, self)
    }

    /// On a full disk a mirror must still be able to say so.
    fn adds_data(&self) -> bool {
        match &self.step {
            MirrorStep::Renew | MirrorStep::Fail(_) => false,
            MirrorStep::Replay { changes, .. } => changes.iter().any(|change| change.version.is_some()),
            MirrorStep::Settings(..) | MirrorStep::Copy { .. } => true,
        }
    }
}
