//! Object Lock: which versions are locked, and who may change that (lock-lifecycle 1-16).
//!
//! The group's expiry time decides what has ended, so that a jump of the clock can't end a lock early.

use super::attachments::{Found, find, save};
use super::{Applied, Context, changes, done, feed, forks, or_refuse, refuse};
use crate::change::{Attribute, Change, Configuration};
use crate::command::{Governance, PutBucketLock, PutLegalHold, PutRetention, Target};
use crate::outcome::Refusal;
use crate::records::{BucketPhase, Role};
use crate::rows::RowsError;
use esker_types::{
    BucketLock, LegalHold, Retention, RetentionMode, RetentionPeriod, Timestamp, VersionId, VersionLock,
    VersioningState,
};

/// Whether a retention that has not ended binds a command.
fn binds(retention: Retention, governance: Governance, now: Timestamp) -> bool {
    let is_bypassed = retention.mode == RetentionMode::Governance && governance == Governance::Bypassed;
    retention.until > now && !is_bypassed
}

/// Whether a version must stay.
pub(super) fn keeps(lock: VersionLock, governance: Governance, now: Timestamp) -> bool {
    lock.legal_hold == Some(LegalHold::On) || lock.retention.is_some_and(|r| binds(r, governance, now))
}

/// Whether a bucket can have this.
pub(super) fn check(lock: Option<BucketLock>) -> Result<(), Refusal> {
    let period = lock.and_then(|lock| lock.default).map(|default| default.period);
    if period.is_none_or(RetentionPeriod::is_allowed) { Ok(()) } else { Err(Refusal::Malformed) }
}

pub(crate) fn put_bucket_lock(context: &mut Context<'_>, command: &PutBucketLock) -> Applied {
    let PutBucketLock { bucket, lock } = *command;
    or_refuse!(check(Some(lock)));
    let mut record = or_refuse!(context.bucket(bucket)?);
    if record.versioning != VersioningState::Enabled {
        refuse!(Refusal::InvalidBucketState);
    }
    or_refuse!(forks::check_lasting(context, (bucket, &record))?);
    if record.lock != Some(lock) {
        feed::order(context, bucket, &mut record);
        changes::commit(context, bucket, &mut record, Change::Configured(Configuration::Lock(lock)));
    }
    done()
}

/// A version whose lock can be changed.
fn find_lockable(
    context: &Context<'_>,
    target: &Target,
    named: Option<&VersionId>,
) -> Result<Result<Found, Refusal>, RowsError> {
    // Whatever the key holds, a bucket without Object Lock is told so.
    match context.bucket(target.bucket)? {
        Ok(bucket) if bucket.lock.is_none() => Ok(Err(Refusal::NoObjectLock)),
        _ => find(context, target, named),
    }
}

/// A retention that binds can be prolonged, and nothing else. None binds while its bucket is filling.
pub(crate) fn put_retention(context: &mut Context<'_>, command: &PutRetention) -> Applied {
    let PutRetention { target, version, retention, governance } = command;
    let mut found = or_refuse!(find_lockable(context, target, version.as_ref())?);
    let prolongs =
        |old: Retention| retention.is_some_and(|new| new.mode == old.mode && new.until >= old.until);
    let now = context.expiry_time();
    let are_binding =
        found.bucket.phase != BucketPhase::Filling && found.bucket.mirror.role != Role::FillingMirror;
    if are_binding
        && found.object.lock.retention.is_some_and(|old| binds(old, *governance, now) && !prolongs(old))
    {
        refuse!(Refusal::VersionLocked);
    }
    found.object.lock.retention = *retention;
    save(context, target, found, Attribute::Retention)
}

pub(crate) fn put_legal_hold(context: &mut Context<'_>, command: &PutLegalHold) -> Applied {
    let PutLegalHold { target, version, hold } = command;
    let mut found = or_refuse!(find_lockable(context, target, version.as_ref())?);
    found.object.lock.legal_hold = Some(*hold);
    save(context, target, found, Attribute::LegalHold)
}
