//! GetBucketVersioning and PutBucketVersioning.

use super::OpContext;
use super::mfa_delete::{self, MfaCode};
use crate::reply::{Reply, empty, xml};
use esker_index::command::PutVersioning;
use esker_objects::route::BucketRef;
use esker_s3::request::operation::PutBucketVersioning;
use esker_s3::xml::read;
use esker_s3::xml::results::VersioningResult;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, MfaDelete, VersioningState};
use hyper::http::StatusCode;

pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let (_, summary) = cx.core.bucket(bucket).await?;
    Ok(xml(VersioningResult { state: summary.versioning, mfa_delete: summary.mfa_delete }.to_xml()))
}

pub(super) async fn put(
    cx: OpContext<'_>,
    input: &PutBucketVersioning,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let PutBucketVersioning { mfa, .. } = input;
    let bucket = cx.bucket()?;
    let (state, mfa_delete) = read::versioning_configuration(document)?;
    let (route, summary) = cx.core.bucket(bucket).await?;
    if summary.lock.is_some() && state != VersioningState::Enabled {
        // lock-lifecycle 2. Terraform looks for these words, and leaves such a bucket as it is.
        let message = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";
        return Err(S3Error::message(ErrorCode::InvalidBucketState, message));
    }
    // Until an upgrade is finished, MFA delete can only be off, and nothing remembers that somebody said so.
    let knows_mfa = cx.core.metadata.level(route.group) >= FormatLevel::Three;
    let mfa_delete = mfa_delete.filter(|wanted| knows_mfa || *wanted == MfaDelete::Enabled);
    let mfa_code = match [mfa_delete, summary.mfa_delete].contains(&Some(MfaDelete::Enabled)) {
        true => {
            cx.core.metadata.needs_level(route.group, FormatLevel::Three)?;
            let purpose = [&b"versioning "[..], bucket.as_str().as_bytes(), b" ", document].concat();
            mfa_delete::accept(cx, mfa.as_deref(), &purpose).await?
        }
        false => MfaCode::Unused,
    };
    let command =
        |bucket| cx.allowed.attributed(mfa_code.attach(PutVersioning { bucket, state, mfa_delete }));
    cx.core.command(bucket, command).await?;
    Ok(empty(StatusCode::OK))
}
