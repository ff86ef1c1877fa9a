//! Listing, reading and deleting annotations. Objects have none, but clients ask before they copy one in parts.

use super::OpContext;
use crate::reply::{Reply, empty, xml};
use esker_index::query::Detail;
use esker_objects::find_version::Wanted;
use esker_s3::request::operation::{AnnotationAction, ObjectAnnotations};
use esker_s3::xml::write;
use esker_s3::{ErrorCode, S3Error};
use hyper::http::{HeaderValue, StatusCode};

pub(super) async fn run(cx: OpContext<'_>, input: &ObjectAnnotations) -> Result<Reply, S3Error> {
    let ObjectAnnotations { action, key, version, .. } = input;
    let bucket = cx.bucket()?;
    let wanted = Wanted { bucket, key, version: version.clone(), detail: Detail::Record };
    let object = cx.find(wanted).await?.for_read(key)?;
    let mut reply = match action {
        AnnotationAction::List => xml(write::empty_annotations(bucket, key)),
        AnnotationAction::Get => return Err(ErrorCode::NoSuchAnnotation.into()),
        AnnotationAction::Delete => empty(StatusCode::NO_CONTENT),
    };
    if let Some(version) = object.shown_version.and_then(|id| HeaderValue::try_from(id.to_string()).ok()) {
        reply.headers_mut().insert("x-amz-object-version-id", version);
    }
    Ok(reply)
}
