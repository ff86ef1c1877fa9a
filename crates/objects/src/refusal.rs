//! One table from the state machine's refusals to S3 errors.

use crate::metadata::{ProposeError, unfinished_upgrade};
use crate::observer;
use esker_index::outcome::{Refusal, SourceCondition};
use esker_index::records::{ForkRecord, MirrorRecord, ReaderRecord, Schedule, SnapshotRecord};
use esker_s3::{ErrorCode, S3Error};
use esker_types::limits::PART_BYTES_MIN;

/// What the client is told of a command that did not do what was asked.
pub fn s3_error(error: ProposeError) -> S3Error {
    match error {
        ProposeError::Refused(refusal) => refused(refusal),
        ProposeError::NotApplied(ErrorCode::NotImplemented) => unfinished_upgrade(),
        ProposeError::NotApplied(ErrorCode::SlowDown) => S3Error::message(
            ErrorCode::SlowDown,
            "The disk is too full for this deletion. Retry once earlier ones have freed their space, or add space.",
        ),
        ProposeError::NotApplied(code) => code.into(),
        ProposeError::Unknown => S3Error::message(
            ErrorCode::ServiceUnavailable,
            "The request may or may not have been carried out: the outcome did not arrive in time.",
        ),
    }
}

/// What is answered to who gives no code of an MFA device, or one that does not count (object-api 15).
pub fn needs_mfa_code() -> S3Error {
    S3Error::message(ErrorCode::AccessDenied, "Mfa Authentication must be used for this request")
}

/// The error for a request that was authorized just before its account was removed.
pub fn account_removed() -> S3Error {
    S3Error::message(ErrorCode::AccessDenied, "The account was removed.")
}

/// The error for a write, a view or an undo in a filling bucket (import 2).
pub fn bucket_filling() -> S3Error {
    let message =
        "The bucket is being imported. Until `esker import finish` it can't be changed, and has no past.";
    S3Error::message(ErrorCode::InvalidBucketState, message)
}

/// The error for a read or a write of a fork that is not complete (snapshots 14).
pub fn fork_filling() -> S3Error {
    let message = "The bucket is a fork that is not complete yet. `esker job list` shows its job; cancelling that removes the fork.";
    S3Error::message(ErrorCode::InvalidBucketState, message)
}

/// The error for a write to a mirror, which names its source if that is known (changes 15).
pub fn bucket_is_mirror(source: Option<&str>) -> S3Error {
    let of = source.map(|source| format!(" of {source}")).unwrap_or_default();
    let message = format!(
        "The bucket is a mirror{of}, and can't be changed here. Write to its source, or use `esker mirror promote`."
    );
    S3Error::message(ErrorCode::AccessDenied, message)
}

/// The error for a read of a mirror that is not complete (changes 18).
pub fn mirror_filling() -> S3Error {
    let message = "The bucket is a mirror that is still filling. `esker mirror status` shows its progress.";
    S3Error::message(ErrorCode::InvalidBucketState, message)
}

/// What the client is told of a refusal.
pub fn refused(refusal: Refusal) -> S3Error {
    let code = match refusal {
        // It was not applied: the group was busy for the whole life of the command.
        Refusal::Expired | Refusal::DeadlineTooLate => ErrorCode::ServiceUnavailable,
        Refusal::NoSuchBucket => ErrorCode::NoSuchBucket,
        Refusal::BucketAlreadyOwnedByYou { .. } => ErrorCode::BucketAlreadyOwnedByYou,
        Refusal::BucketAlreadyExists => ErrorCode::BucketAlreadyExists,
        Refusal::BucketNotEmpty => ErrorCode::BucketNotEmpty,
        Refusal::NoSuchKey => ErrorCode::NoSuchKey,
        Refusal::NoSuchVersion => ErrorCode::NoSuchVersion,
        Refusal::SourceIsDeleteMarker => {
            return S3Error::message(
                ErrorCode::InvalidRequest,
                "The source of a copy request may not specifically refer to a delete marker by version id.",
            );
        }
        Refusal::IsDeleteMarker => ErrorCode::MethodNotAllowed,
        Refusal::PreconditionFailed | Refusal::SourcePreconditionFailed { condition: None } => {
            ErrorCode::PreconditionFailed
        }
        Refusal::SourcePreconditionFailed { condition: Some(condition) } => {
            return S3Error::precondition_failed(match condition {
                SourceCondition::IfMatch => "x-amz-copy-source-If-Match",
                SourceCondition::IfNoneMatch => "x-amz-copy-source-If-None-Match",
                SourceCondition::IfModifiedSince => "x-amz-copy-source-If-Modified-Since",
                SourceCondition::IfUnmodifiedSince => "x-amz-copy-source-If-Unmodified-Since",
            });
        }
        Refusal::NoSuchUpload => ErrorCode::NoSuchUpload,
        Refusal::RemovesVersion => {
            // It was allowed if it removed nothing, which only `apply` could know.
            let why = "It would remove a version for good, which the policies of its user deny";
            observer::audited(|notes| notes.decision = Some(why.to_owned()));
            return S3Error::message(ErrorCode::AccessDenied, why);
        }
        Refusal::VersionMoved => {
            let message = "The object has changed since the request was allowed. Please try again.";
            return S3Error::message(ErrorCode::ServiceUnavailable, message);
        }
        Refusal::VersionLocked => {
            let message = "Access Denied because object protected by object lock.";
            return S3Error::message(ErrorCode::AccessDenied, message);
        }
        Refusal::NeedsMfaCode => return needs_mfa_code(),
        Refusal::MfaDeleteOrLifecycle => {
            // object-api 17
            let message = "A bucket can't have both MFA delete and lifecycle rules.";
            return S3Error::message(ErrorCode::InvalidBucketState, message);
        }
        Refusal::SettingsMoved => ErrorCode::OperationAborted,
        Refusal::NoObjectLock => {
            let message = "Bucket is missing Object Lock Configuration. Enable it with PutObjectLockConfiguration before \
                           setting a retention (x-amz-object-lock-mode, x-amz-object-lock-retain-until-date) or a legal \
                           hold (x-amz-object-lock-legal-hold).";
            return S3Error::message(ErrorCode::InvalidRequest, message);
        }
        Refusal::InvalidBucketState => {
            let message = "Object Lock needs a bucket whose versioning is enabled, and keeps it so.";
            return S3Error::message(ErrorCode::InvalidBucketState, message);
        }
        Refusal::ReplicationNeedsVersioning => {
            let message = "A bucket with a replication configuration must have versioning enabled. Delete the configuration \
                           before you suspend versioning.";
            return S3Error::message(ErrorCode::InvalidBucketState, message);
        }
        Refusal::BucketFilling => return bucket_filling(),
        Refusal::BucketNotFilling => {
            return S3Error::message(ErrorCode::InvalidBucketState, "The bucket is not being imported.");
        }
        Refusal::QuotaExceeded => ErrorCode::QuotaExceeded,
        Refusal::AccountQuotaExceeded => {
            let message = "The quota of the bucket's account has no room for this write.";
            return S3Error::message(ErrorCode::QuotaExceeded, message);
        }
        Refusal::AccountNotEmpty => {
            return S3Error::message(
                ErrorCode::BucketNotEmpty,
                "The account still has buckets, batch jobs, queues or targets.",
            );
        }
        Refusal::AccountRemoved => return account_removed(),
        Refusal::JobChanged => {
            return S3Error::message(ErrorCode::OperationAborted, "The job has changed meanwhile.");
        }
        Refusal::HistoryDiverged => ErrorCode::HistoryDiverged,
        Refusal::ChangesExpired => ErrorCode::ChangesExpired,
        Refusal::NoSuchReader => ErrorCode::NoSuchReader,
        Refusal::ForeignReader => {
            let message =
                "The reader belongs to another user. Choose another name, or ask for esker:ManageReaders.";
            return S3Error::message(ErrorCode::AccessDenied, message);
        }
        Refusal::TooManyReaders => {
            let most = ReaderRecord::PER_BUCKET_MAX;
            let message = format!("A bucket can have {most} readers. Remove one with `esker reader remove`.");
            return S3Error::message(ErrorCode::InvalidRequest, message);
        }
        Refusal::NoSuchTarget => {
            return S3Error::message(
                ErrorCode::NoSuchResource,
                "There is no such target. See `esker target list`.",
            );
        }
        Refusal::TargetExists => {
            return S3Error::message(ErrorCode::InvalidRequest, "A target or a queue already has this name.");
        }
        Refusal::TooManyTargets => {
            let message = "The limit on targets, or on the targets of buckets, is reached. Remove unused targets or notification \
                           rules, or cancel deliveries that are ending.";
            return S3Error::message(ErrorCode::InvalidRequest, message);
        }
        Refusal::QueueFull => {
            let message = "The queue, or its account's queues together, are full. Events wait until messages are deleted or expire.";
            return S3Error::message(ErrorCode::QuotaExceeded, message);
        }
        Refusal::PurgesInProgress => {
            let message = "The messages of queues that were purged or deleted earlier are still being removed. Retry in a minute.";
            return S3Error::message(ErrorCode::SlowDown, message);
        }
        Refusal::TooManyRuleChanges => {
            let message = "The rules of a target have changed too often while its events were waiting. Let it catch up, or use \
                           `esker target skip`.";
            return S3Error::message(ErrorCode::OperationAborted, message);
        }
        Refusal::NoSuchSnapshot => ErrorCode::NoSuchSnapshot,
        Refusal::SnapshotExists => ErrorCode::SnapshotExists,
        Refusal::SnapshotLocked => ErrorCode::SnapshotLocked,
        Refusal::MomentNotWhole => ErrorCode::MomentNotWhole,
        Refusal::SnapshotInUse => {
            let message = "An unfinished undo job returns to this snapshot. Wait for it, or cancel it; see `esker job list`.";
            return S3Error::message(ErrorCode::OperationAborted, message);
        }
        Refusal::TooManySnapshots => {
            let (snapshots, schedules) = (SnapshotRecord::PER_BUCKET_MAX, Schedule::PER_BUCKET_MAX);
            let message = format!(
                "A bucket can have {snapshots} snapshots and {schedules} schedules. Drop or remove one first."
            );
            return S3Error::message(ErrorCode::InvalidRequest, message);
        }
        Refusal::TooManyForks => {
            let message = format!(
                "{} forks are filling from this bucket already. Wait for one, or cancel it; see `esker job list --bucket`.",
                ForkRecord::PINS_PER_SOURCE_MAX
            );
            return S3Error::message(ErrorCode::InvalidRequest, message);
        }
        Refusal::BucketHasSnapshots => {
            let message = "The bucket has snapshots, or is being forked. `esker snapshot list` shows them.";
            return S3Error::message(ErrorCode::BucketNotEmpty, message);
        }
        Refusal::BucketIsMirror => return bucket_is_mirror(None),
        Refusal::MirrorFilling => return mirror_filling(),
        Refusal::NotAMirror => {
            let message = "The bucket is not a mirror. `esker mirror status` lists the mirrors.";
            return S3Error::message(ErrorCode::InvalidBucketState, message);
        }
        Refusal::TooManyMirrors => {
            let message = format!("A cluster can have {} mirrors.", MirrorRecord::PER_GROUP_MAX);
            return S3Error::message(ErrorCode::InvalidRequest, message);
        }
        Refusal::KeptForMirror => {
            let message = "A mirror has yet to pass the removal of a version of this key. Wait for it, or remove its reader; see \
                           `esker reader list`.";
            return S3Error::message(ErrorCode::OperationAborted, message);
        }
        Refusal::BucketKeepsRemoved => {
            let message = "The bucket was a mirror, and still keeps removed versions. `esker mirror set BUCKET --keep-removed 0` \
                           gives them up.";
            return S3Error::message(ErrorCode::BucketNotEmpty, message);
        }
        Refusal::NoSuchSchedule => {
            let message =
                "The bucket has no schedule with this name. `esker snapshot list` shows its schedules.";
            return S3Error::message(ErrorCode::NoSuchResource, message);
        }
        Refusal::ScheduleExists => {
            let message = "A schedule has or had this name, and changing it needs esker:DropSnapshot.";
            return S3Error::message(ErrorCode::AccessDenied, message);
        }
        Refusal::ForkExpires => {
            let message = "The bucket is a fork that expires, so it can't have snapshots, Object Lock or MFA delete, or become a mirror. Fork it again without --keep.";
            return S3Error::message(ErrorCode::InvalidBucketState, message);
        }
        Refusal::NoSuchBatchJob => ErrorCode::JobNotFound,
        Refusal::BatchTokenReused => ErrorCode::Idempotency,
        Refusal::WrongBatchStatus | Refusal::BatchTaskSettled => ErrorCode::JobStatus,
        Refusal::InvalidPart { number } => {
            return S3Error::new(ErrorCode::InvalidPart).with_extra("PartNumber", number.to_string());
        }
        Refusal::EntityTooSmall { number, size } => {
            return S3Error::new(ErrorCode::EntityTooSmall)
                .with_extra("ProposedSize", size.to_string())
                .with_extra("MinSizeAllowed", PART_BYTES_MIN.to_string())
                .with_extra("PartNumber", number.to_string());
        }
        Refusal::InvalidPartOrder => ErrorCode::InvalidPartOrder,
        Refusal::EntityTooLarge => ErrorCode::EntityTooLarge,
        Refusal::SizeMismatch { actual } => {
            return S3Error::message(
                ErrorCode::InvalidRequest,
                format!(
                    "The provided x-amz-mp-object-size does not match the object's size of {actual} bytes"
                ),
            );
        }
        // Somebody changed the version's encryption after it was read.
        Refusal::SourceEncryption => ErrorCode::OperationAborted,
        Refusal::SourceDataLost => ErrorCode::DataLost,
        // The data was given up, by a sweep that found it orphaned, before the command came.
        Refusal::DataSettled => ErrorCode::ServiceUnavailable,
        // A shard's node left the cluster during the upload, or a stripe was not staged (erasure 36, 38).
        Refusal::UnfitNode { .. } | Refusal::StripesMoved => ErrorCode::ServiceUnavailable,
        // The others answer commands that no client's request leads to.
        Refusal::TooEarly
        | Refusal::Malformed
        | Refusal::NodeGone
        | Refusal::NoSuchNode
        | Refusal::NodeInUse
        | Refusal::DataNotHeld
        | Refusal::HasStripes
        | Refusal::TooManyNodes
        | Refusal::UploadsInProgress
        | Refusal::DateTaken
        | Refusal::DateOutOfRange
        | Refusal::IdentitiesMoved { .. } => ErrorCode::InternalError,
    };
    code.into()
}
