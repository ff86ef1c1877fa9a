//! What new versions keep beside their bytes and headers: tags, and what keeps them from being removed.

use super::{OpContext, acls};
use esker_access::Action;
use esker_index::command::Governance;
use esker_index::records::Attachments;
use esker_objects::route::Route;
use esker_s3::body::BodyPlan;
use esker_s3::request::{AclHeaders, GovernanceBypass};
use esker_s3::tags::TagSet;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{
    BucketLock, BucketName, FormatLevel, GroupId, LegalHold, ObjectKey, StorageClass, VersionId, VersionLock,
};

/// What a new version in this bucket gets.
///
/// # Errors
/// `InvalidArgument` for a retention that has ended already; `NotImplemented` until an upgrade is finished; those of
/// [`acls::of_upload`].
pub(super) fn attachments(
    cx: OpContext<'_>,
    route: Route,
    tags: &TagSet,
    mut lock: VersionLock,
    acl: Option<&AclHeaders>,
    storage_class: StorageClass,
) -> Result<Attachments, S3Error> {
    if lock.retention.is_some_and(|retention| retention.until <= cx.core.now()) {
        // lock-lifecycle 6
        let message = "The retain until date must be in the future!";
        return Err(S3Error::message(ErrorCode::InvalidArgument, message)
            .naming("x-amz-object-lock-retain-until-date"));
    }
    if lock.legal_hold == Some(LegalHold::Off) && !cx.allowed.bucket()?.has_object_lock {
        // It asks for what is the case anyway (lock-lifecycle 5).
        lock.legal_hold = None;
    }
    let (owner, acl) = acls::of_upload(cx, acl)?;
    let attachments =
        Attachments { tags: tags.tags().to_vec(), lock, owner, acl, storage_class, ..Attachments::default() };
    if storage_class != StorageClass::Standard {
        cx.core.metadata.needs_level(route.group, FormatLevel::Five)?;
    }
    if attachments != Attachments::default() {
        cx.core.metadata.needs_level(route.group, FormatLevel::Three)?;
    }
    Ok(Attachments { author: author(cx, route.group), ..attachments })
}

/// The id of who makes a version, which is kept with it; none until an upgrade is finished.
pub(super) fn author(cx: OpContext<'_>, group: GroupId) -> Option<String> {
    cx.allowed.author().filter(|_| cx.core.metadata.level(group) >= FormatLevel::Three)
}

/// Checks that a body which will be locked is known to be what its client meant: nobody could remove a damaged one
/// (lock-lifecycle 12).
///
/// # Errors
/// `InvalidRequest`
pub(super) fn check_digest(cx: OpContext<'_>, lock: VersionLock, plan: &BodyPlan) -> Result<(), S3Error> {
    if !plan.is_verified() && (lock != VersionLock::default() || cx.allowed.bucket()?.has_default_retention) {
        let message = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object \
                       Lock parameters";
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    }
    Ok(())
}

/// The bypass that counts for a deletion: none in a bucket without Object Lock (lock-lifecycle 9).
pub(super) fn effective_bypass(asked: GovernanceBypass, lock: Option<BucketLock>) -> GovernanceBypass {
    lock.map_or(GovernanceBypass::No, |_| asked)
}

/// Whether retention in mode GOVERNANCE binds a request about this version. To go past it takes a permission, without which
/// the header that asks for it means nothing.
pub(super) fn governance(
    cx: OpContext<'_>,
    bucket: &BucketName,
    key: &ObjectKey,
    version: Option<&VersionId>,
    bypass: GovernanceBypass,
) -> Governance {
    let may_bypass = || cx.allowed.also(Action::BypassGovernanceRetention, bucket, key, version);
    match bypass {
        GovernanceBypass::Yes if may_bypass() => Governance::Bypassed,
        _ => Governance::Respected,
    }
}
