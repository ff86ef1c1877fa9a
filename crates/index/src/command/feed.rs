//! Commands about change feeds and their readers (changes 2, 4).

use super::family::{Payload, command, family};
use super::{CommandBody, Expected, Governance, ObjectCommand, UndoCommand, UploadCommand, VersionCommand};
use crate::apply::{feed, readers};
use crate::codec::wire;
use crate::records::{Cause, Position};
use esker_types::BucketId;

family! {
    /// Commands about change feeds.
    Feed(FeedCommand): ChangeReader, LeaseFeed, TrimFeed,
}

/// Adds, moves or removes a named reader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeReader {
    /// The incarnation.
    pub bucket: BucketId,
    /// The reader.
    pub name: String,
    /// The unique id of the principal that asks.
    pub caller: String,
    /// Whether it may change others' readers; else these refuse with `ForeignReader`.
    pub may_change_others: bool,
    /// What to do.
    pub change: ReaderChange,
}
command! {
    ChangeReader { bucket, name, caller, may_change_others, change } = 241, level: Five, adds_data: false
        => readers::change
}

/// What to do with a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderChange {
    /// Adds it at the feed's end, and opens the feed if need be. An existing reader keeps its position and its state.
    Add {
        /// Its longest lag; none for the default, or to leave an existing reader's as it is.
        lag_seconds_max: Option<u32>,
    },
    /// The same for a mirror: the bucket also keeps the versions that are removed after the reader's position (changes 6).
    AddMirror,
    /// Moves it to this position, unless it is further already. `ChangesExpired` if it has expired.
    Advance(Position),
    /// Moves it to the feed's end, also if it has expired.
    Skip,
    /// Removes it.
    Remove,
}
wire! { enum ReaderChange {
    0 => Add { lag_seconds_max },
    1 => Advance(position),
    2 => Skip,
    3 => Remove,
    4 => AddMirror,
} }

/// Opens a feed if need be, and keeps it open for a while. Clients that follow it without a reader share this one lease, so
/// they leave nothing behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseFeed {
    /// The incarnation.
    pub bucket: BucketId,
    /// For how long from now. A lease that ends later stays as it is.
    pub seconds: u32,
}
command! { LeaseFeed { bucket, seconds } = 242, level: Five, adds_data: false => feed::lease }

/// One step of a feed's upkeep: expires the readers that lag too long, and deletes old changes that all others have passed. A
/// feed with neither an active reader nor a lease loses all its changes, and then closes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrimFeed {
    /// The incarnation.
    pub bucket: BucketId,
    /// The age from which a change is old. On a nearly full disk, no reader may lag longer than this.
    pub keep_seconds: u32,
}
command! { TrimFeed { bucket, keep_seconds } = 243, level: Five, adds_data: false => feed::trim }

impl TrimFeed {
    /// Most changes that one command deletes.
    pub const CHANGES_MAX: usize = 800;
}

impl CommandBody {
    /// The cause of its changes, as far as the command tells.
    pub(crate) fn cause(&self) -> Option<Cause> {
        match self.unguarded() {
            CommandBody::Object(ObjectCommand::PutObject(_)) => Some(Cause::Put),
            CommandBody::Object(ObjectCommand::CopyObject(_)) => Some(Cause::Copy),
            CommandBody::Upload(UploadCommand::CompleteUpload(_)) => Some(Cause::CompleteUpload),
            CommandBody::Object(ObjectCommand::UndoKeys(_))
            | CommandBody::Undo(UndoCommand::UndoBatch(_)) => Some(Cause::Undo),
            CommandBody::Version(VersionCommand::ExpireObjects(_)) => Some(Cause::Lifecycle),
            CommandBody::Version(VersionCommand::RemoveVersions(removals)) => {
                let mut named = removals.keys.iter().flat_map(|key| &key.versions);
                // Clients name versions by id.
                named.any(|version| !matches!(version.expected, Expected::Id(_))).then_some(Cause::Lifecycle)
            }
            _ => None,
        }
    }

    /// Whether it asks to bypass governance retention.
    pub(crate) fn bypasses_governance(&self) -> bool {
        match self.unguarded() {
            CommandBody::Object(ObjectCommand::DeleteObject(delete)) => {
                delete.governance == Governance::Bypassed
            }
            CommandBody::Version(VersionCommand::PutRetention(put)) => put.governance == Governance::Bypassed,
            _ => false,
        }
    }
}
