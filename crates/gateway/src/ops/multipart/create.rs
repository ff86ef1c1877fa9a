//! CreateMultipartUpload.

use super::super::OpContext;
use super::super::attach::attachments;
use crate::reply::{CHECKSUM_TYPE, Reply, ReplyExt as _, xml};
use esker_index::records::UploadChecksum;
use esker_objects::upload::NewUpload;
use esker_s3::S3Error;
use esker_s3::request::operation::CreateMultipartUpload;
use esker_s3::xml::results::InitiateMultipartUploadResult;
use hyper::http::HeaderName;

const CHECKSUM_ALGORITHM: HeaderName = HeaderName::from_static("x-amz-checksum-algorithm");

pub(in crate::ops) async fn run(cx: OpContext<'_>, input: &CreateMultipartUpload) -> Result<Reply, S3Error> {
    let CreateMultipartUpload {
        key,
        headers,
        tags,
        lock,
        acl,
        checksum,
        encryption: asked,
        storage_class,
        ..
    } = input;
    let bucket = cx.bucket()?;
    let route = cx.route()?;
    let attachments = attachments(cx, route, tags, *lock, acl.as_ref(), *storage_class)?;
    let encryption = cx.new_encryption(route, asked).await?;
    let new = NewUpload {
        bucket,
        key,
        headers,
        checksum: checksum.map(|(algorithm, kind)| UploadChecksum { algorithm, kind }),
        attachments: &attachments,
        encryption: encryption.as_ref(),
        condition_headers: cx.allowed.condition_headers(route),
    };
    let upload = cx.core.create_upload(new).await?;
    let shown = cx.shown_new(asked, encryption.as_ref());
    let reply = shown.on(xml(InitiateMultipartUploadResult { bucket, key, upload }.to_xml()));
    let reply = cx.announce_abort(reply, key, cx.core.now());
    Ok(match checksum {
        Some((algorithm, kind)) => {
            reply.with(CHECKSUM_ALGORITHM, algorithm.name()).with(CHECKSUM_TYPE, kind.name())
        }
        None => reply,
    })
}
