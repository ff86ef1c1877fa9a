//! DeleteObject.

use super::OpContext;
use super::attach::{author, effective_bypass, governance};
use super::mfa_delete::{self, MfaCode};
use crate::reply::{Reply, ReplyExt as _, empty};
use esker_access::Removal;
use esker_index::command::Governance;
use esker_index::outcome::Marker;
use esker_objects::delete;
use esker_objects::headers::DELETE_MARKER;
use esker_objects::route::BucketRef;
use esker_s3::S3Error;
use esker_s3::request::GovernanceBypass;
use esker_s3::request::operation::DeleteObject;
use esker_types::{ETagCondition, MfaDelete, ObjectKey, VersionId};
use hyper::http::StatusCode;

pub(super) async fn run(cx: OpContext<'_>, input: &DeleteObject) -> Result<Reply, S3Error> {
    let DeleteObject { key, version, if_match, bypass, mfa, .. } = input;
    let bucket = cx.bucket()?;
    let bypass = match bypass {
        // In a box, since few clients ask for this and every deletion would be larger for it.
        GovernanceBypass::Yes => effective_bypass(*bypass, Box::pin(cx.core.bucket(bucket)).await?.1.lock),
        GovernanceBypass::No => *bypass,
    };
    let how = Deletion {
        removal: cx.allowed.removal(),
        governance: governance(cx, bucket, key, version.as_ref(), bypass),
        mfa_code: match (version, mfa) {
            // In a box, since few clients do this and every deletion would be larger for it.
            (Some(version), Some(proof)) => Box::pin(use_code(cx, bucket, key, version, proof)).await?,
            _ => MfaCode::Unused,
        },
    };
    let (version, marker) = delete(cx, how, bucket, key, version.clone(), if_match.as_ref()).await?;
    let reply = empty(StatusCode::NO_CONTENT).with_version(version);
    Ok(match marker {
        Marker::None => reply,
        Marker::Added | Marker::Removed => reply.with(DELETE_MARKER, "true"),
    })
}

/// Uses up the code that a request brings, if the bucket wants one.
async fn use_code(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    key: &ObjectKey,
    version: &VersionId,
    proof: &str,
) -> Result<MfaCode, S3Error> {
    if cx.core.bucket(bucket).await?.1.mfa_delete != Some(MfaDelete::Enabled) {
        return Ok(MfaCode::Unused);
    }
    let purpose = format!("delete {bucket}/{key}?versionId={version}");
    mfa_delete::accept(cx, Some(proof), purpose.as_bytes()).await
}

/// What a deletion may remove.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deletion {
    /// Whether it may remove a version for good.
    pub(super) removal: Removal,
    /// Whether retention in mode GOVERNANCE binds it.
    pub(super) governance: Governance,
    /// Whether it came with a code of an MFA device.
    pub(super) mfa_code: MfaCode,
}

/// Deletes a key or one version of it, as the bucket's state says (versioning.md, "DELETE").
pub(super) async fn delete(
    cx: OpContext<'_>,
    how: Deletion,
    bucket: &BucketRef,
    key: &ObjectKey,
    version: Option<VersionId>,
    condition: Option<&ETagCondition>,
) -> Result<(Option<VersionId>, Marker), S3Error> {
    let route = cx.route()?;
    let (author, governance) = (author(cx, route.group), how.governance);
    let deletion =
        delete::Deletion { bucket, key, version, condition, author: author.as_deref(), governance };
    cx.core.delete(deletion, |delete| cx.allowed.guarded_by(how.removal, how.mfa_code.attach(delete))).await
}
