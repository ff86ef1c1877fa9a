//! CreateMultipartUpload.

use super::super::OpContext;
use super::super::attach::attachments;
use super::upload_id;
use crate::reply::{CHECKSUM_TYPE, Reply, ReplyExt as _, xml};
use esker_index::command::{CreateUpload, Target};
use esker_index::records::{Attachments, UploadChecksum};
use esker_s3::S3Error;
use esker_s3::request::operation::CreateMultipartUpload;
use esker_s3::xml::results::InitiateMultipartUploadResult;
use hyper::http::HeaderName;

const CHECKSUM_ALGORITHM: HeaderName = HeaderName::from_static("x-amz-checksum-algorithm");

pub(in crate::ops) async fn run(cx: OpContext<'_>, input: &CreateMultipartUpload) -> Result<Reply, S3Error> {
    let CreateMultipartUpload { bucket, key, headers, tags, lock, acl, checksum, encryption } = input;
    let (route, _) = cx.core.route(bucket).await?;
    let attachments = attachments(cx, route, tags, *lock, acl.as_ref())?;
    let encryption = cx.new_encryption(route, encryption).await?;
    let upload = upload_id::new(cx.core, key);
    let command = |bucket| {
        CreateUpload {
            target: Target { bucket, key: key.clone() },
            upload,
            headers: headers.to_pairs(),
            checksum: checksum.map(|(algorithm, kind)| UploadChecksum { algorithm, kind }),
            attachments: Attachments {
                encryption: encryption.as_ref().map(|new| new.of_upload(bucket, key)),
                ..attachments.clone()
            },
        }
        .into()
    };
    cx.core.command(bucket, command).await?;
    let shown = encryption.map(|new| new.shown).unwrap_or_default();
    let reply = shown.on(xml(InitiateMultipartUploadResult { bucket, key, upload }.to_xml()));
    let reply = cx.announce_abort(reply, key, cx.core.now());
    Ok(match checksum {
        Some((algorithm, kind)) => {
            reply.with(CHECKSUM_ALGORITHM, algorithm.name()).with(CHECKSUM_TYPE, kind.name())
        }
        None => reply,
    })
}
