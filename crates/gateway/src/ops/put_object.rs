//! PutObject.

use super::attach::{attachments, check_digest};
use super::encryption::Shown;
use super::{OpContext, Rechecked, UploadBody};
use crate::reply::{Reply, ReplyExt as _, empty, unless_null};
use esker_index::outcome::Written;
use esker_objects::data::Source;
use esker_objects::write::{DEFAULT_CHECKSUM, NewVersion};
use esker_s3::S3Error;
use esker_s3::body::{BodyPlan, BodyReader};
use esker_s3::request::operation::PutObject;
use hyper::http::StatusCode;

pub(super) async fn run(cx: OpContext<'_>, input: PutObject, body: UploadBody<'_>) -> Result<Reply, S3Error> {
    let expiring = cx.expiring(&input.key);
    let (written, encryption) = write(cx, input, body.body, body.plan).await?;
    let reply = empty(StatusCode::OK)
        .with_etag(&written.etag)
        .with_version(unless_null(written.shown_id.as_ref()))
        .with_checksum(written.checksum.as_ref());
    Ok(cx.announce_written(encryption.on(reply), expiring, &written).await)
}

/// Stores a body and makes it a version. Returns what replies tell of it.
pub(super) async fn write(
    cx: OpContext<'_>,
    input: PutObject,
    body: Rechecked<'_, impl Source>,
    plan: BodyPlan,
) -> Result<(Written, Shown), S3Error> {
    let PutObject { key, headers, tags, lock, acl, condition, encryption: asked, storage_class, .. } = input;
    let bucket = cx.bucket()?;
    let core = cx.core;
    // Before the body is read: a client that waits for permission is refused before it sends anything.
    let route = cx.route()?;
    let attachments = attachments(cx, route, &tags, lock, acl.as_ref(), storage_class)?;
    check_digest(cx, attachments.lock, &plan)?;
    let encryption = cx.new_encryption(route, &asked).await?;
    let encryption = encryption.as_ref();

    let mut body = core.pipeline(body, BodyReader::new(plan.or_compute(DEFAULT_CHECKSUM)));
    let new = NewVersion {
        bucket,
        route,
        key: &key,
        headers: &headers,
        condition: &condition,
        attachments: &attachments,
        encryption,
    };
    let written = core.put(new, &mut body, |put| cx.allowed.guarded(put)).await?;
    Ok((written, cx.shown_new(&asked, encryption)))
}
