//! ListObjectAnnotations. Objects have none, but clients ask before they copy one in parts.

use super::OpContext;
use crate::reply::{Reply, xml};
use esker_index::query::Detail;
use esker_objects::find_version::Wanted;
use esker_s3::S3Error;
use esker_s3::request::operation::ListObjectAnnotations;
use esker_s3::xml::write;
use hyper::http::HeaderValue;

pub(super) async fn list(cx: OpContext<'_>, input: &ListObjectAnnotations) -> Result<Reply, S3Error> {
    let ListObjectAnnotations { key, version, .. } = input;
    let bucket = cx.bucket()?;
    let wanted = Wanted { bucket, key, version: version.clone(), detail: Detail::Record };
    let object = cx.find(wanted).await?.for_read(key)?;
    let mut reply = xml(write::empty_annotations(bucket, key));
    if let Some(version) = object.shown_version.and_then(|id| HeaderValue::try_from(id.to_string()).ok()) {
        reply.headers_mut().insert("x-amz-object-version-id", version);
    }
    Ok(reply)
}
