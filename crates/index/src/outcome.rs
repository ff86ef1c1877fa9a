//! What applying a command gave. Stored until the command's deadline has passed, so that a retry gets it again.

mod refusal;

pub use refusal::{Refusal, SourceCondition};

use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::records::{Receipt, record};
use esker_types::{BlobId, BucketId, DataId, ETag, GroupId, ObjectChecksum, Sequence, Timestamp, VersionId};

/// What applying a command gave.
pub type Outcome = Result<Done, Refusal>;

/// A version that a command made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// Its id, if its bucket ever kept versions. In groups of level 1 there is none while versioning is suspended.
    pub shown_id: Option<VersionId>,
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    /// When it was ordered.
    pub last_modified: Timestamp,
    /// Its entity tag.
    pub etag: ETag,
    /// Its checksum.
    pub checksum: Option<ObjectChecksum>,
    /// For a copy: the id of the version that was copied, if its bucket shows ids.
    pub source_id: Option<VersionId>,
    /// Its length in bytes.
    pub size: u64,
}
wire! { Written { shown_id, sequence, last_modified, etag, checksum, source_id, size } }

/// What a command did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// `CreateBucket`: the name is taken for this incarnation.
    BucketCreating {
        /// The incarnation.
        bucket: BucketId,
        /// The group that will order it.
        group: GroupId,
    },
    /// It is done, and there is nothing to tell.
    Nothing,
    /// `PutObject`, `CopyObject`, `CompleteUpload`: a version was added.
    Written(Written),
    /// `DeleteObject`.
    Deleted {
        /// The id that the reply names: that of the new marker, or of the version removed.
        version: Option<VersionId>,
        /// Whether a marker was added, or the version removed was one.
        marker: Marker,
    },
    /// `PutPart`.
    PartWritten {
        /// When it was ordered.
        last_modified: Timestamp,
    },
    /// `Condemn`: these are in use, the others are condemned.
    Condemned {
        /// Positions, within the command's list, of the data ids that are in use.
        held: Vec<u32>,
    },
    /// `PurgeBucket`, `Reclaim`, `ForgetRepairs`, `CountUsage`: whether there is more to do.
    Step(Step),
    /// `PutTags`, `PutRetention`, `PutLegalHold`.
    VersionChanged {
        /// The version that was changed, if its bucket ever kept versions.
        version: Option<VersionId>,
    },
    /// `StartUndo`.
    UndoStarted {
        /// The job's number.
        job: u64,
    },
    /// `UndoKeys`.
    Undone {
        /// Positions, within the command's list, of the keys that were left alone.
        skipped: Vec<u32>,
    },
    /// `RemoveVersions`, `ExpireObjects`.
    Batch {
        /// What became of each version or key, in the order in which the command names them.
        outcomes: Vec<Result<Marker, Refusal>>,
    },
    /// `ChangeIdentities`.
    IdentitiesChanged {
        /// The version that all identities together have now.
        version: u64,
    },
    /// `SetStripes`.
    StripesSet {
        /// The changes that did not apply, by their position in the command's list. Their new shards are garbage.
        refused: Vec<(u32, Refusal)>,
    },
    /// `DropStripes`.
    StripesDropped {
        /// The shards that became garbage, with their payload's length. Nobody reads them, so they may be deleted at once.
        shards: Vec<(DataId, u64)>,
        /// The blob at which the next command continues; none if this one reached the end.
        next: Option<BlobId>,
    },
    /// `ChangeQueue`: these messages were received.
    Received(Vec<Receipt>),
    /// `ChangeDelivery`: the claim found that changes were missed.
    Gap,
}
wire! { enum Done {
    1 => BucketCreating { bucket, group },
    2 => Nothing,
    3 => Written(written),
    4 => Deleted { version, marker },
    5 => PartWritten { last_modified },
    6 => Condemned { held },
    7 => Step(step),
    8 => IdentitiesChanged { version },
    9 => VersionChanged { version },
    10 => Batch { outcomes },
    40 => Undone { skipped },
    67 => UndoStarted { job },
    80 => StripesSet { refused },
    81 => StripesDropped { next, shards },
    82 => Received(receipts),
    83 => Gap,
} }

/// What a deletion has to do with delete markers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// Nothing.
    None,
    /// It added one.
    Added,
    /// It removed one.
    Removed,
}
wire! { enum Marker { 0 => None, 1 => Added, 2 => Removed } }

/// Progress of a job that is done in bounded steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Another step is needed.
    More,
    /// The job is done.
    Finished,
}
wire! { enum Step { 0 => More, 1 => Finished } }

/// The stored form of an outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutcomeRecord(pub Outcome);
record! { "outcome", OutcomeRecord(outcome) }

/// The tags of refusals start here; those of results are below.
const FIRST_REFUSAL: u8 = 100;

impl<T: Wire> Wire for Result<T, Refusal> {
    fn write_to(&self, w: &mut Writer) {
        match self {
            Ok(result) => result.write_to(w),
            Err(refusal) => refusal.write_to(w),
        }
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        if r.peek()? < FIRST_REFUSAL { r.get().map(Ok) } else { r.get().map(Err) }
    }
}
