//! AbortMultipartUpload.

use super::super::OpContext;
use crate::reply::{Reply, empty};
use esker_objects::upload::Upload;
use esker_s3::S3Error;
use esker_s3::request::operation::AbortMultipartUpload;
use hyper::http::StatusCode;

pub(in crate::ops) async fn run(cx: OpContext<'_>, input: &AbortMultipartUpload) -> Result<Reply, S3Error> {
    let AbortMultipartUpload { key, upload, .. } = input;
    let bucket = cx.bucket()?;
    cx.core.abort_upload(Upload { bucket, key, id: *upload }).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
