//! Why commands are refused, and how outcomes store that.

use crate::codec::{Wire, encoding, wire};
use crate::feed::PositionError;
use esker_types::{BucketId, GroupId, NodeId};

/// Declares each refusal with its stored number, which is never given out again, its fields and its text.
macro_rules! refusals {
    ($(
        $(#[$doc:meta])*
        $number:literal => $name:ident
            $({ $($(#[$field_doc:meta])* $field:ident: $type:ty $(as $by:ty)?,)+ })?: $text:tt,
    )+) => {
        /// Why a command changed nothing that its sender asked for. Data that it named is settled all the same.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
        pub enum Refusal {
            $($(#[$doc])* #[error($text)] $name $({ $($(#[$field_doc])* $field: $type,)+ })?,)+
        }
        wire! { base enum Refusal { $($number => $name $({ $($field $(as $by)?),+ })?),+ } }

        const _: () = { $(assert!($number >= super::FIRST_REFUSAL && $number != UNNAMED_SOURCE_CONDITION);)+ };
    };
}

refusals! {
    /// It came after its deadline.
    100 => Expired: "the command came after its deadline",
    /// Its deadline is further ahead than a command's may be: whoever made it has a clock that is ahead.
    124 => DeadlineTooLate: "the command's deadline is too far ahead",
    /// No such incarnation, or it is sealed.
    101 => NoSuchBucket: "the bucket does not exist",
    /// The account owns a bucket of this name; its incarnation may still be opening.
    102 => BucketAlreadyOwnedByYou {
        /// The incarnation.
        bucket: BucketId,
        /// Its group.
        group: GroupId,
    }: "the account owns this bucket already",
    /// Another account owns a bucket of this name.
    103 => BucketAlreadyExists: "the bucket name is taken",
    /// The bucket holds versions or markers.
    104 => BucketNotEmpty: "the bucket is not empty",
    /// The key has no current object.
    105 => NoSuchKey: "the key does not exist",
    /// The named version does not exist.
    106 => NoSuchVersion: "the version does not exist",
    /// The named source version is a delete marker.
    107 => SourceIsDeleteMarker: "the source is a delete marker",
    /// Its retention or a legal hold keeps the version as it is.
    129 => VersionLocked: "the version is locked",
    /// The bucket has no Object Lock.
    130 => NoObjectLock: "the bucket has no Object Lock",
    /// Object Lock needs a bucket that keeps versions, and goes on needing it.
    131 => InvalidBucketState: "Object Lock needs versioning",
    /// The bucket is being imported, and takes only the import's changes (import 2).
    220 => BucketFilling: "the bucket is being imported",
    /// The command is an import's, and the bucket is open.
    221 => BucketNotFilling: "the bucket is not being imported",
    /// An import can't finish while it has unfinished uploads.
    222 => UploadsInProgress: "the bucket has unfinished uploads",
    /// Another version of the key has the date of an imported one.
    223 => DateTaken: "another version of the key has this date",
    /// The date of an imported version is 0, or after the group's time.
    224 => DateOutOfRange: "the date is not between 1970 and now",
    /// MFA delete is on, and no code was given.
    132 => NeedsMfaCode: "it takes a code of an MFA device",
    /// A bucket has either MFA delete or lifecycle rules, which remove versions without a code.
    133 => MfaDeleteOrLifecycle: "a bucket can't have both MFA delete and lifecycle rules",
    /// The bucket's configuration was changed after the command was decided.
    134 => SettingsMoved: "the bucket's configuration was changed meanwhile",
    /// The version is a delete marker, which keeps nothing that the command could change.
    128 => IsDeleteMarker: "the version is a delete marker",
    /// A condition does not hold.
    108 => PreconditionFailed: "a condition does not hold",
    /// A condition on the copy source does not hold.
    125 => SourcePreconditionFailed {
        /// Which one; groups of level 1 do not tell.
        condition: Option<SourceCondition> as Present,
    }: "a condition on the source does not hold",
    /// The source's data is not encrypted as it was when the copy was decided.
    160 => SourceEncryption: "the source is encrypted in another way",
    /// The loss of the source's data was accepted, so a copy can't share it.
    200 => SourceDataLost: "the source's data is lost",
    /// The upload does not exist, was completed or aborted, or is of another key.
    110 => NoSuchUpload: "the upload does not exist",
    /// A named part does not exist or differs.
    111 => InvalidPart {
        /// Its number.
        number: u16,
    }: "part {number} does not exist or differs",
    /// A part that is not the last is too small.
    112 => EntityTooSmall {
        /// Its number.
        number: u16,
        /// Its length in bytes.
        size: u64,
    }: "part {number} of {size} bytes is too small",
    /// The parts are not in ascending order.
    113 => InvalidPartOrder: "the parts are not in ascending order",
    /// The object would be larger than an object may be.
    114 => EntityTooLarge: "the object is too large",
    /// The object's size is not the one that the client stated.
    115 => SizeMismatch {
        /// The size in bytes.
        actual: u64,
    }: "the object's size is {actual} bytes",
    /// The data that the command names was settled by an earlier command.
    116 => DataSettled: "the data was settled before",
    /// A command may still be under way that names this data.
    118 => TooEarly: "it is too early to forget this data",
    /// The blob's data is neither held nor staged.
    240 => DataNotHeld: "the data is not held",
    /// The blob's stripe row, or the number of staged stripes, is not what the command expects.
    241 => StripesMoved: "the stripes have changed",
    /// The data to reclaim has a stripe, which `DropStripes` must drop first.
    242 => HasStripes: "the data still has stripes",
    /// The command is not one that this state machine can apply.
    117 => Malformed: "the command is malformed",
    /// The node was declared lost or removed, which is final.
    119 => NodeGone: "the node is gone for good",
    /// The cluster does not know the node.
    120 => NoSuchNode: "the cluster does not know the node",
    /// A placement group names the node, or a stripe does and it is not lost.
    121 => NodeInUse: "the node has data that is to be moved first",
    /// A placement or a new shard names a node that takes no data: unknown, gone, or without the storage role.
    122 => UnfitNode {
        /// The node.
        node: NodeId,
    }: "node {node} takes no data",
    /// The cluster has as many nodes as it can have.
    123 => TooManyNodes: "the cluster has too many nodes",
    /// It would remove a version for good, which its sender may not.
    127 => RemovesVersion: "it would remove a version for good",
    /// The bucket's account would hold more bytes than its quota.
    180 => AccountQuotaExceeded: "the account's quota is exceeded",
    /// The account to remove has a bucket or an unfinished batch job.
    230 => AccountNotEmpty: "the account is not empty",
    /// The account was removed after the command was decided.
    231 => AccountRemoved: "the account was removed",
    /// The batch job does not exist.
    181 => NoSuchBatchJob: "the batch job does not exist",
    /// A batch job has this id and another definition.
    182 => BatchTokenReused: "another batch job has this id",
    /// The batch job's status, or another gateway's lease, does not allow it.
    183 => WrongBatchStatus: "the batch job's status does not allow it",
    /// The task has already succeeded or failed.
    184 => BatchTaskSettled: "the task is settled",
    /// The bucket would hold more bytes than its quota.
    135 => QuotaExceeded: "the bucket's quota is exceeded",
    /// The job is not in the state or at the revision that the command expects.
    210 => JobChanged: "the job has changed",
    /// The bucket never had the position.
    250 => HistoryDiverged: "the position is not in the bucket's history",
    /// The reader has expired, or changes after the position are gone.
    251 => ChangesExpired: "the changes have expired",
    /// The bucket has no reader with this name.
    252 => NoSuchReader: "the reader does not exist",
    /// Another principal added the reader.
    253 => ForeignReader: "the reader belongs to somebody else",
    /// The bucket has as many readers as it can have.
    254 => TooManyReaders: "the bucket has too many readers",
    /// There is no target of that kind with this id.
    243 => NoSuchTarget: "the target does not exist",
    /// The target's id is taken.
    244 => TargetExists: "the target exists already",
    /// There would be more targets or deliveries than the limits allow.
    245 => TooManyTargets: "there are too many targets",
    /// A bucket with replication rules must have versioning enabled (changes 28).
    249 => ReplicationNeedsVersioning: "replication needs versioning",
    /// The queue has no room for these messages.
    246 => QueueFull: "the queue is full",
    /// A delivery's backlog already spans as many sets of rules as it can.
    247 => TooManyRuleChanges: "the rules have changed too often during a backlog",
    /// Too many messages of purged and deleted queues are still waiting to be swept.
    248 => PurgesInProgress: "earlier purges are still in progress",
    /// The bucket has no snapshot with this name.
    190 => NoSuchSnapshot: "the snapshot does not exist",
    /// The bucket has a snapshot with this name.
    191 => SnapshotExists: "the snapshot exists already",
    /// A snapshot's lock forbids it.
    192 => SnapshotLocked: "the snapshot is locked",
    /// An unfinished undo job returns to the snapshot.
    193 => SnapshotInUse: "the snapshot is in use",
    /// The bucket has as many snapshots or schedules as it can have.
    194 => TooManySnapshots: "the bucket has too many snapshots or schedules",
    /// A version that was current at the moment may be gone.
    195 => MomentNotWhole: "the moment is no longer whole",
    /// The bucket has snapshots, or a fork is filling from it.
    196 => BucketHasSnapshots: "the bucket has snapshots",
    /// The bucket is a mirror, and takes only its source's changes (changes 15).
    170 => BucketIsMirror: "the bucket is a mirror",
    /// The command is about a mirror, and the bucket is none.
    171 => NotAMirror: "the bucket is not a mirror",
    /// The bucket is a mirror that has yet to open.
    172 => MirrorFilling: "the mirror is filling",
    /// The group has as many mirrors as it may.
    173 => TooManyMirrors: "there are too many mirrors",
    /// A mirror has yet to fetch the kept version.
    174 => KeptForMirror: "a mirror needs the version",
    /// The bucket was a mirror, and still keeps versions that were removed (changes 22).
    175 => BucketKeepsRemoved: "the bucket keeps removed versions",
    /// The bucket has no schedule with this name.
    197 => NoSuchSchedule: "the schedule does not exist",
    /// The schedule exists or has left snapshots, and the sender may not drop snapshots.
    198 => ScheduleExists: "the schedule exists already",
    /// The bucket is a fork that expires, so nothing in it can be protected.
    199 => ForkExpires: "the fork expires",
    /// As many forks are filling from the bucket as it allows.
    189 => TooManyForks: "too many forks are filling from the bucket",
    /// A version is not what it was when somebody decided by it that the command is allowed.
    136 => VersionMoved: "a version has changed since the command was allowed",
    /// Identities changed after the version that the command was decided on.
    126 => IdentitiesMoved {
        /// The version that they have.
        version: u64,
    }: "the identities are at version {version} already",
}

/// The number of `SourcePreconditionFailed` without a condition, as level 1 stores it.
const UNNAMED_SOURCE_CONDITION: u8 = 109;

wire! {
    Refusal: |refusal, w| match refusal {
        Refusal::SourcePreconditionFailed { condition: None } => _ = w.u8(UNNAMED_SOURCE_CONDITION),
        _ => refusal.write_base(w),
    }, |r| match r.peek()? {
        UNNAMED_SOURCE_CONDITION => r.u8().map(|_| Refusal::SourcePreconditionFailed { condition: None }),
        _ => Refusal::read_base(r),
    };
}

impl Refusal {
    /// Whether it was refused for its deadline. That is not remembered, so another copy of the command may have another outcome.
    pub fn is_untimely(self) -> bool {
        matches!(self, Refusal::Expired | Refusal::DeadlineTooLate)
    }
}

impl From<PositionError> for Refusal {
    fn from(error: PositionError) -> Refusal {
        match error {
            PositionError::Diverged => Refusal::HistoryDiverged,
            PositionError::Expired => Refusal::ChangesExpired,
        }
    }
}

/// A condition of a copy on its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceCondition {
    /// `x-amz-copy-source-if-match`.
    IfMatch,
    /// `x-amz-copy-source-if-none-match`.
    IfNoneMatch,
    /// `x-amz-copy-source-if-modified-since`.
    IfModifiedSince,
    /// `x-amz-copy-source-if-unmodified-since`.
    IfUnmodifiedSince,
}
wire! { enum SourceCondition { 0 => IfMatch, 1 => IfNoneMatch, 2 => IfModifiedSince, 3 => IfUnmodifiedSince } }

encoding! {
    /// A condition whose presence follows from the refusal's number.
    Present for Option<SourceCondition>:
        |condition, w| condition.iter().for_each(|condition| condition.write_to(w)),
        |r| r.get().map(Some)
}
