//! Why commands are refused, and how outcomes store that.

use super::read_bucket_and_group;
use crate::codec::{Malformed, Reader, Writer};
use crate::feed::PositionError;
use esker_types::{BucketId, GroupId, NodeId};

/// Why a command changed nothing that its sender asked for. Data that it named is settled all the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It came after its deadline.
    #[error("the command came after its deadline")]
    Expired,
    /// Its deadline is further ahead than a command's may be: whoever made it has a clock that is ahead.
    #[error("the command's deadline is too far ahead")]
    DeadlineTooLate,
    /// No such incarnation, or it is sealed.
    #[error("the bucket does not exist")]
    NoSuchBucket,
    /// The account owns a bucket of this name; its incarnation may still be opening.
    #[error("the account owns this bucket already")]
    BucketAlreadyOwnedByYou {
        /// The incarnation.
        bucket: BucketId,
        /// Its group.
        group: GroupId,
    },
    /// Another account owns a bucket of this name.
    #[error("the bucket name is taken")]
    BucketAlreadyExists,
    /// The bucket holds versions or markers.
    #[error("the bucket is not empty")]
    BucketNotEmpty,
    /// The key has no current object.
    #[error("the key does not exist")]
    NoSuchKey,
    /// The named version does not exist.
    #[error("the version does not exist")]
    NoSuchVersion,
    /// The named source version is a delete marker.
    #[error("the source is a delete marker")]
    SourceIsDeleteMarker,
    /// Its retention or a legal hold keeps the version as it is.
    #[error("the version is locked")]
    VersionLocked,
    /// The bucket has no Object Lock.
    #[error("the bucket has no Object Lock")]
    NoObjectLock,
    /// Object Lock needs a bucket that keeps versions, and goes on needing it.
    #[error("Object Lock needs versioning")]
    InvalidBucketState,
    /// The bucket is being imported, and takes only the import's changes (import 2).
    #[error("the bucket is being imported")]
    BucketFilling,
    /// The command is an import's, and the bucket is open.
    #[error("the bucket is not being imported")]
    BucketNotFilling,
    /// An import can't finish while it has unfinished uploads.
    #[error("the bucket has unfinished uploads")]
    UploadsInProgress,
    /// Another version of the key has the date of an imported one.
    #[error("another version of the key has this date")]
    DateTaken,
    /// The date of an imported version is 0, or after the group's time.
    #[error("the date is not between 1970 and now")]
    DateOutOfRange,
    /// MFA delete is on, and no code was given.
    #[error("it takes a code of an MFA device")]
    NeedsMfaCode,
    /// A bucket has either MFA delete or lifecycle rules, which remove versions without a code.
    #[error("a bucket can't have both MFA delete and lifecycle rules")]
    MfaDeleteOrLifecycle,
    /// The bucket's configuration was changed after the command was decided.
    #[error("the bucket's configuration was changed meanwhile")]
    SettingsMoved,
    /// The version is a delete marker, which keeps nothing that the command could change.
    #[error("the version is a delete marker")]
    IsDeleteMarker,
    /// A condition does not hold.
    #[error("a condition does not hold")]
    PreconditionFailed,
    /// A condition on the copy source does not hold.
    #[error("a condition on the source does not hold")]
    SourcePreconditionFailed {
        /// Which one; groups of level 1 do not tell.
        condition: Option<SourceCondition>,
    },
    /// The source's data is not encrypted as it was when the copy was decided.
    #[error("the source is encrypted in another way")]
    SourceEncryption,
    /// The loss of the source's data was accepted, so a copy can't share it.
    #[error("the source's data is lost")]
    SourceDataLost,
    /// The upload does not exist, was completed or aborted, or is of another key.
    #[error("the upload does not exist")]
    NoSuchUpload,
    /// A named part does not exist or differs.
    #[error("part {number} does not exist or differs")]
    InvalidPart {
        /// Its number.
        number: u16,
    },
    /// A part that is not the last is too small.
    #[error("part {number} of {size} bytes is too small")]
    EntityTooSmall {
        /// Its number.
        number: u16,
        /// Its length in bytes.
        size: u64,
    },
    /// The parts are not in ascending order.
    #[error("the parts are not in ascending order")]
    InvalidPartOrder,
    /// The object would be larger than an object may be.
    #[error("the object is too large")]
    EntityTooLarge,
    /// The object's size is not the one that the client stated.
    #[error("the object's size is {actual} bytes")]
    SizeMismatch {
        /// The size in bytes.
        actual: u64,
    },
    /// The data that the command names was settled by an earlier command.
    #[error("the data was settled before")]
    DataSettled,
    /// A command may still be under way that names this data.
    #[error("it is too early to forget this data")]
    TooEarly,
    /// The blob's data is neither held nor staged.
    #[error("the data is not held")]
    DataNotHeld,
    /// The blob's stripe row, or the number of staged stripes, is not what the command expects.
    #[error("the stripes have changed")]
    StripesMoved,
    /// The data to reclaim has a stripe, which `DropStripes` must drop first.
    #[error("the data still has stripes")]
    HasStripes,
    /// The command is not one that this state machine can apply.
    #[error("the command is malformed")]
    Malformed,
    /// The node was declared lost or removed, which is final.
    #[error("the node is gone for good")]
    NodeGone,
    /// The cluster does not know the node.
    #[error("the cluster does not know the node")]
    NoSuchNode,
    /// A placement group names the node, or a stripe does and it is not lost.
    #[error("the node has data that is to be moved first")]
    NodeInUse,
    /// A placement or a new shard names a node that takes no data: unknown, gone, or without the storage role.
    #[error("node {node} takes no data")]
    UnfitNode {
        /// The node.
        node: NodeId,
    },
    /// The cluster has as many nodes as it can have.
    #[error("the cluster has too many nodes")]
    TooManyNodes,
    /// It would remove a version for good, which its sender may not.
    #[error("it would remove a version for good")]
    RemovesVersion,
    /// The bucket's account would hold more bytes than its quota.
    #[error("the account's quota is exceeded")]
    AccountQuotaExceeded,
    /// The account to remove has a bucket or an unfinished batch job.
    #[error("the account is not empty")]
    AccountNotEmpty,
    /// The account was removed after the command was decided.
    #[error("the account was removed")]
    AccountRemoved,
    /// The batch job does not exist.
    #[error("the batch job does not exist")]
    NoSuchBatchJob,
    /// A batch job has this id and another definition.
    #[error("another batch job has this id")]
    BatchTokenReused,
    /// The batch job's status, or another gateway's lease, does not allow it.
    #[error("the batch job's status does not allow it")]
    WrongBatchStatus,
    /// The task has already succeeded or failed.
    #[error("the task is settled")]
    BatchTaskSettled,
    /// The bucket would hold more bytes than its quota.
    #[error("the bucket's quota is exceeded")]
    QuotaExceeded,
    /// The job is not in the state or at the revision that the command expects.
    #[error("the job has changed")]
    JobChanged,
    /// The bucket never had the position.
    #[error("the position is not in the bucket's history")]
    HistoryDiverged,
    /// The reader has expired, or changes after the position are gone.
    #[error("the changes have expired")]
    ChangesExpired,
    /// The bucket has no reader with this name.
    #[error("the reader does not exist")]
    NoSuchReader,
    /// Another principal added the reader.
    #[error("the reader belongs to somebody else")]
    ForeignReader,
    /// The bucket has as many readers as it can have.
    #[error("the bucket has too many readers")]
    TooManyReaders,
    /// There is no target of that kind with this id.
    #[error("the target does not exist")]
    NoSuchTarget,
    /// The target's id is taken.
    #[error("the target exists already")]
    TargetExists,
    /// There would be more targets or deliveries than the limits allow.
    #[error("there are too many targets")]
    TooManyTargets,
    /// A bucket with replication rules must have versioning enabled (changes 28).
    #[error("replication needs versioning")]
    ReplicationNeedsVersioning,
    /// The queue has no room for these messages.
    #[error("the queue is full")]
    QueueFull,
    /// A delivery's backlog already spans as many sets of rules as it can.
    #[error("the rules have changed too often during a backlog")]
    TooManyRuleChanges,
    /// Too many messages of purged and deleted queues are still waiting to be swept.
    #[error("earlier purges are still in progress")]
    PurgesInProgress,
    /// The bucket has no snapshot with this name.
    #[error("the snapshot does not exist")]
    NoSuchSnapshot,
    /// The bucket has a snapshot with this name.
    #[error("the snapshot exists already")]
    SnapshotExists,
    /// A snapshot's lock forbids it.
    #[error("the snapshot is locked")]
    SnapshotLocked,
    /// An unfinished undo job returns to the snapshot.
    #[error("the snapshot is in use")]
    SnapshotInUse,
    /// The bucket has as many snapshots or schedules as it can have.
    #[error("the bucket has too many snapshots or schedules")]
    TooManySnapshots,
    /// A version that was current at the moment may be gone.
    #[error("the moment is no longer whole")]
    MomentNotWhole,
    /// The bucket has snapshots, or a fork is filling from it.
    #[error("the bucket has snapshots")]
    BucketHasSnapshots,
    /// The bucket is a mirror, and takes only its source's changes (changes 15).
    #[error("the bucket is a mirror")]
    BucketIsMirror,
    /// The command is about a mirror, and the bucket is none.
    #[error("the bucket is not a mirror")]
    NotAMirror,
    /// The bucket is a mirror that has yet to open.
    #[error("the mirror is filling")]
    MirrorFilling,
    /// The group has as many mirrors as it may.
    #[error("there are too many mirrors")]
    TooManyMirrors,
    /// A mirror has yet to fetch the kept version.
    #[error("a mirror needs the version")]
    KeptForMirror,
    /// The bucket was a mirror, and still keeps versions that were removed (changes 22).
    #[error("the bucket keeps removed versions")]
    BucketKeepsRemoved,
    /// The bucket has no schedule with this name.
    #[error("the schedule does not exist")]
    NoSuchSchedule,
    /// The schedule exists or has left snapshots, and the sender may not drop snapshots.
    #[error("the schedule exists already")]
    ScheduleExists,
    /// The bucket is a fork that expires, so nothing in it can be protected.
    #[error("the fork expires")]
    ForkExpires,
    /// As many forks are filling from the bucket as it allows.
    #[error("too many forks are filling from the bucket")]
    TooManyForks,
    /// A version is not what it was when somebody decided by it that the command is allowed.
    #[error("a version has changed since the command was allowed")]
    VersionMoved,
    /// Identities changed after the version that the command was decided on.
    #[error("the identities are at version {version} already")]
    IdentitiesMoved {
        /// The version that they have.
        version: u64,
    },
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

pub(super) fn write_refusal(w: &mut Writer, refusal: &Refusal) {
    match *refusal {
        Refusal::Expired => w.u8(100),
        Refusal::NoSuchBucket => w.u8(101),
        Refusal::BucketAlreadyOwnedByYou { bucket, group } => w.u8(102).u64(bucket.0).u16(group.0),
        Refusal::BucketAlreadyExists => w.u8(103),
        Refusal::BucketNotEmpty => w.u8(104),
        Refusal::NoSuchKey => w.u8(105),
        Refusal::NoSuchVersion => w.u8(106),
        Refusal::SourceIsDeleteMarker => w.u8(107),
        Refusal::PreconditionFailed => w.u8(108),
        Refusal::SourcePreconditionFailed { condition: None } => w.u8(109),
        Refusal::SourcePreconditionFailed { condition: Some(condition) } => w.u8(125).u8(match condition {
            SourceCondition::IfMatch => 0,
            SourceCondition::IfNoneMatch => 1,
            SourceCondition::IfModifiedSince => 2,
            SourceCondition::IfUnmodifiedSince => 3,
        }),
        Refusal::NoSuchUpload => w.u8(110),
        Refusal::InvalidPart { number } => w.u8(111).u16(number),
        Refusal::EntityTooSmall { number, size } => w.u8(112).u16(number).u64(size),
        Refusal::InvalidPartOrder => w.u8(113),
        Refusal::EntityTooLarge => w.u8(114),
        Refusal::SizeMismatch { actual } => w.u8(115).u64(actual),
        Refusal::DataSettled => w.u8(116),
        Refusal::Malformed => w.u8(117),
        Refusal::TooEarly => w.u8(118),
        Refusal::NodeGone => w.u8(119),
        Refusal::NoSuchNode => w.u8(120),
        Refusal::NodeInUse => w.u8(121),
        Refusal::UnfitNode { node } => w.u8(122).u64(node.0),
        Refusal::TooManyNodes => w.u8(123),
        Refusal::DeadlineTooLate => w.u8(124),
        Refusal::IdentitiesMoved { version } => w.u8(126).u64(version),
        Refusal::RemovesVersion => w.u8(127),
        Refusal::IsDeleteMarker => w.u8(128),
        Refusal::VersionLocked => w.u8(129),
        Refusal::NoObjectLock => w.u8(130),
        Refusal::InvalidBucketState => w.u8(131),
        Refusal::NeedsMfaCode => w.u8(132),
        Refusal::MfaDeleteOrLifecycle => w.u8(133),
        Refusal::SettingsMoved => w.u8(134),
        Refusal::QuotaExceeded => w.u8(135),
        Refusal::VersionMoved => w.u8(136),
        Refusal::SourceEncryption => w.u8(160),
        Refusal::AccountQuotaExceeded => w.u8(180),
        Refusal::NoSuchBatchJob => w.u8(181),
        Refusal::BatchTokenReused => w.u8(182),
        Refusal::WrongBatchStatus => w.u8(183),
        Refusal::BatchTaskSettled => w.u8(184),
        Refusal::NoSuchSnapshot => w.u8(190),
        Refusal::SnapshotExists => w.u8(191),
        Refusal::SnapshotLocked => w.u8(192),
        Refusal::SnapshotInUse => w.u8(193),
        Refusal::TooManySnapshots => w.u8(194),
        Refusal::MomentNotWhole => w.u8(195),
        Refusal::BucketHasSnapshots => w.u8(196),
        Refusal::BucketIsMirror => w.u8(170),
        Refusal::NotAMirror => w.u8(171),
        Refusal::MirrorFilling => w.u8(172),
        Refusal::TooManyMirrors => w.u8(173),
        Refusal::KeptForMirror => w.u8(174),
        Refusal::BucketKeepsRemoved => w.u8(175),
        Refusal::NoSuchSchedule => w.u8(197),
        Refusal::ScheduleExists => w.u8(198),
        Refusal::ForkExpires => w.u8(199),
        Refusal::TooManyForks => w.u8(189),
        Refusal::SourceDataLost => w.u8(200),
        Refusal::JobChanged => w.u8(210),
        Refusal::BucketFilling => w.u8(220),
        Refusal::BucketNotFilling => w.u8(221),
        Refusal::UploadsInProgress => w.u8(222),
        Refusal::DateTaken => w.u8(223),
        Refusal::DateOutOfRange => w.u8(224),
        Refusal::AccountNotEmpty => w.u8(230),
        Refusal::AccountRemoved => w.u8(231),
        Refusal::DataNotHeld => w.u8(240),
        Refusal::StripesMoved => w.u8(241),
        Refusal::HasStripes => w.u8(242),
        Refusal::NoSuchTarget => w.u8(243),
        Refusal::TargetExists => w.u8(244),
        Refusal::TooManyTargets => w.u8(245),
        Refusal::QueueFull => w.u8(246),
        Refusal::TooManyRuleChanges => w.u8(247),
        Refusal::PurgesInProgress => w.u8(248),
        Refusal::ReplicationNeedsVersioning => w.u8(249),
        Refusal::HistoryDiverged => w.u8(250),
        Refusal::ChangesExpired => w.u8(251),
        Refusal::NoSuchReader => w.u8(252),
        Refusal::ForeignReader => w.u8(253),
        Refusal::TooManyReaders => w.u8(254),
    };
}

pub(super) fn read_refusal(r: &mut Reader, number: u8) -> Result<Refusal, Malformed> {
    Ok(match number {
        100 => Refusal::Expired,
        101 => Refusal::NoSuchBucket,
        102 => {
            let (bucket, group) = read_bucket_and_group(r)?;
            Refusal::BucketAlreadyOwnedByYou { bucket, group }
        }
        103 => Refusal::BucketAlreadyExists,
        104 => Refusal::BucketNotEmpty,
        105 => Refusal::NoSuchKey,
        106 => Refusal::NoSuchVersion,
        107 => Refusal::SourceIsDeleteMarker,
        108 => Refusal::PreconditionFailed,
        109 => Refusal::SourcePreconditionFailed { condition: None },
        110 => Refusal::NoSuchUpload,
        111 => Refusal::InvalidPart { number: r.u16()? },
        112 => Refusal::EntityTooSmall { number: r.u16()?, size: r.u64()? },
        113 => Refusal::InvalidPartOrder,
        114 => Refusal::EntityTooLarge,
        115 => Refusal::SizeMismatch { actual: r.u64()? },
        116 => Refusal::DataSettled,
        117 => Refusal::Malformed,
        118 => Refusal::TooEarly,
        119 => Refusal::NodeGone,
        120 => Refusal::NoSuchNode,
        121 => Refusal::NodeInUse,
        122 => Refusal::UnfitNode { node: NodeId(r.u64()?) },
        123 => Refusal::TooManyNodes,
        124 => Refusal::DeadlineTooLate,
        125 => Refusal::SourcePreconditionFailed {
            condition: Some(match r.u8()? {
                0 => SourceCondition::IfMatch,
                1 => SourceCondition::IfNoneMatch,
                2 => SourceCondition::IfModifiedSince,
                3 => SourceCondition::IfUnmodifiedSince,
                _ => return Err(r.malformed()),
            }),
        },
        126 => Refusal::IdentitiesMoved { version: r.u64()? },
        127 => Refusal::RemovesVersion,
        128 => Refusal::IsDeleteMarker,
        129 => Refusal::VersionLocked,
        130 => Refusal::NoObjectLock,
        131 => Refusal::InvalidBucketState,
        132 => Refusal::NeedsMfaCode,
        133 => Refusal::MfaDeleteOrLifecycle,
        134 => Refusal::SettingsMoved,
        135 => Refusal::QuotaExceeded,
        136 => Refusal::VersionMoved,
        160 => Refusal::SourceEncryption,
        180 => Refusal::AccountQuotaExceeded,
        181 => Refusal::NoSuchBatchJob,
        182 => Refusal::BatchTokenReused,
        183 => Refusal::WrongBatchStatus,
        184 => Refusal::BatchTaskSettled,
        190 => Refusal::NoSuchSnapshot,
        191 => Refusal::SnapshotExists,
        192 => Refusal::SnapshotLocked,
        193 => Refusal::SnapshotInUse,
        194 => Refusal::TooManySnapshots,
        195 => Refusal::MomentNotWhole,
        196 => Refusal::BucketHasSnapshots,
        170 => Refusal::BucketIsMirror,
        171 => Refusal::NotAMirror,
        172 => Refusal::MirrorFilling,
        173 => Refusal::TooManyMirrors,
        174 => Refusal::KeptForMirror,
        175 => Refusal::BucketKeepsRemoved,
        197 => Refusal::NoSuchSchedule,
        198 => Refusal::ScheduleExists,
        199 => Refusal::ForkExpires,
        189 => Refusal::TooManyForks,
        200 => Refusal::SourceDataLost,
        210 => Refusal::JobChanged,
        220 => Refusal::BucketFilling,
        221 => Refusal::BucketNotFilling,
        222 => Refusal::UploadsInProgress,
        223 => Refusal::DateTaken,
        224 => Refusal::DateOutOfRange,
        230 => Refusal::AccountNotEmpty,
        231 => Refusal::AccountRemoved,
        240 => Refusal::DataNotHeld,
        241 => Refusal::StripesMoved,
        242 => Refusal::HasStripes,
        243 => Refusal::NoSuchTarget,
        244 => Refusal::TargetExists,
        245 => Refusal::TooManyTargets,
        246 => Refusal::QueueFull,
        247 => Refusal::TooManyRuleChanges,
        248 => Refusal::PurgesInProgress,
        249 => Refusal::ReplicationNeedsVersioning,
        250 => Refusal::HistoryDiverged,
        251 => Refusal::ChangesExpired,
        252 => Refusal::NoSuchReader,
        253 => Refusal::ForeignReader,
        254 => Refusal::TooManyReaders,
        _ => return Err(r.malformed()),
    })
}
