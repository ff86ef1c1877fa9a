//! Commands about forks (snapshots 12 to 15). All but the last need [`Guard::Filler`](super::Guard::Filler).

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::{Applied, Context, forks};
use crate::codec::wire;
use esker_types::{BucketId, FormatLevel, ObjectKey, Sequence};

family! {
    /// Commands about forks.
    Fork(ForkCommand): StartFork, ShareVersions, DiscardFork,
}

/// Ties a new bucket with a fork's origin to its source: copies the versioning state, and pins the moment if it is whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartFork {
    /// The fork. `BucketAlreadyExists` if it was started before.
    pub bucket: BucketId,
    /// Its source, in the same group.
    pub source: BucketId,
    /// The source's sequence; none for its last.
    pub at: Option<Sequence>,
    /// When the fork expires, from now.
    pub keep_seconds: Option<u32>,
}
wire! { StartFork { bucket, source, at, keep_seconds } }

impl Payload for StartFork {
    const NUMBER: u8 = 182;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        forks::start(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Gives a fork objects of its source, which share their data. Each has its own outcome: `DateTaken` if the fork has it
/// already, `NoSuchVersion` if it is gone, or `AccountQuotaExceeded`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareVersions {
    /// The fork.
    pub bucket: BucketId,
    /// At most [`ShareVersions::VERSIONS_MAX`].
    pub versions: Vec<SharedVersion>,
    /// The unique id of the fork's creator.
    pub author: Option<String>,
}
wire! { ShareVersions { bucket, versions, author } }

/// A present or kept version of a fork's source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedVersion {
    /// Its key.
    pub key: ObjectKey,
    /// The sequence that made it.
    pub sequence: Sequence,
    /// Whether it had tags when it was authorized. Tags that it got later are not copied.
    pub has_tags: bool,
}
wire! { SharedVersion { key, sequence, has_tags } }

impl ShareVersions {
    /// Most versions in one command.
    pub const VERSIONS_MAX: usize = 80;
}

impl Payload for ShareVersions {
    const NUMBER: u8 = 183;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        forks::share(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Deletes a fork with all that it holds. `PreconditionFailed` unless it has expired, or its job was cancelled, is missing or has
/// stood still for a day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscardFork {
    /// The fork.
    pub bucket: BucketId,
}
wire! { DiscardFork { bucket } }

impl Payload for DiscardFork {
    const NUMBER: u8 = 184;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        forks::discard(context, self.bucket)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
