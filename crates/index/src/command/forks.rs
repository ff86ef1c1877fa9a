//! Commands about forks (snapshots 12 to 15). All but the last need [`Guard::Filler`](super::Guard::Filler).

use super::CommandBody;
use super::family::{Payload, command, family};
use crate::apply::forks;
use crate::codec::wire;
use esker_types::{BucketId, ObjectKey, Sequence};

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
command! {
    StartFork { bucket, source, at, keep_seconds } = 182, level: Five, adds_data: true => forks::start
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
command! { ShareVersions { bucket, versions, author } = 183, level: Five, adds_data: true => forks::share }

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

/// Deletes a fork with all that it holds. `PreconditionFailed` unless it has expired, or its job was cancelled, is missing or has
/// stood still for a day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscardFork {
    /// The fork.
    pub bucket: BucketId,
}
command! {
    DiscardFork { bucket } = 184, level: Five, adds_data: false
        => |context, command| forks::discard(context, command.bucket)
}
