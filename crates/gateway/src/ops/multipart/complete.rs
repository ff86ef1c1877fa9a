//! CompleteMultipartUpload: moves no byte, so that no white space is needed to keep the connection open
//! (s3-rules 18).

use super::super::{Document, OpContext, SentTo};
use crate::reply::{Reply, ReplyExt as _, unless_null, xml};
use esker_s3::S3Error;
use esker_s3::request::operation::CompleteMultipartUpload;
use esker_s3::xml::read::complete_multipart_upload;
use esker_s3::xml::results::CompleteMultipartUploadResult;

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: &CompleteMultipartUpload,
    document: Document,
    sent_to: SentTo<'_>,
) -> Result<Reply, S3Error> {
    let CompleteMultipartUpload { key, .. } = input;
    let bucket = cx.bucket()?;
    let named = complete_multipart_upload(&document)?;
    drop(document);
    let (written, envelope) =
        cx.core.complete_upload(bucket, input, &named, |complete| cx.allowed.guarded(complete)).await?;
    let location = format!("{}://{}{}", sent_to.scheme.name(), sent_to.host, sent_to.path);
    let result = CompleteMultipartUploadResult {
        location: &location,
        bucket,
        key,
        etag: written.etag.clone(),
        checksum: written.checksum.clone(),
    };
    let reply = xml(result.to_xml()).with_version(unless_null(written.shown_id.as_ref()));
    let shown = cx.shown_of(envelope.as_ref());
    Ok(cx.announce_written(shown.on(reply), cx.expiring(key), &written).await)
}
