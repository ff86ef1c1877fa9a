//! GetObjectTagging, PutObjectTagging, DeleteObjectTagging. They make no version, and leave its date and ETag alone.

use super::OpContext;
use crate::reply::{Reply, ReplyExt as _, empty, xml};
use esker_index::command::{PutTags, Target};
use esker_index::outcome::Done;
use esker_index::query::Detail;
use esker_objects::authorize::Given;
use esker_objects::find_version::Wanted;
use esker_objects::metadata::unexpected;
use esker_objects::route::BucketRef;
use esker_objects::write::explain;
use esker_s3::request::operation::{DeleteObjectTagging, GetObjectTagging, PutObjectTagging};
use esker_s3::tags::{TagSet, Tagged};
use esker_s3::xml::{read, write};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, ObjectKey, VersionId, WriteCondition};
use hyper::http::StatusCode;

pub(super) async fn get(cx: OpContext<'_>, input: &GetObjectTagging) -> Result<Reply, S3Error> {
    let GetObjectTagging { key, version, .. } = input;
    let bucket = cx.bucket()?;
    let route = cx.route()?;
    // Before level 3 there are no tags, and not everybody knows the question.
    let has_tags = cx.core.metadata.level(route.group) >= FormatLevel::Three;
    let detail = if has_tags { Detail::Attachments } else { Detail::Record };
    let wanted = Wanted { bucket, key, version: version.clone(), detail };
    let object = cx.find(wanted).await?.for_tagging(key)?;
    let tags = TagSet::new(object.tags, Tagged::Object)?;
    Ok(xml(write::tagging(&tags)).with_version(object.shown_version))
}

pub(super) async fn put(
    cx: OpContext<'_>,
    input: &PutObjectTagging,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let PutObjectTagging { key, version, .. } = input;
    let bucket = cx.bucket()?;
    let tags = read::tagging(document, Tagged::Object)?;
    let given = Given { tags: tags.tags(), ..Given::default() };
    cx.allowed.may_give(given, Some((key, version.as_ref()))).await?;
    let version = replace(cx, bucket, key, version.as_ref(), &tags, "PUT").await?;
    Ok(empty(StatusCode::OK).with_version(version))
}

pub(super) async fn delete(cx: OpContext<'_>, input: &DeleteObjectTagging) -> Result<Reply, S3Error> {
    let DeleteObjectTagging { key, version, .. } = input;
    let bucket = cx.bucket()?;
    let version = replace(cx, bucket, key, version.as_ref(), &TagSet::default(), "DELETE").await?;
    Ok(empty(StatusCode::NO_CONTENT).with_version(version))
}

/// Gives a version these tags and no others. Returns the id that the reply shows.
async fn replace(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    key: &ObjectKey,
    version: Option<&VersionId>,
    tags: &TagSet,
    method: &'static str,
) -> Result<Option<VersionId>, S3Error> {
    let route = cx.route()?;
    cx.core.metadata.needs_level(route.group, FormatLevel::Three)?;
    let command = |bucket| {
        let target = Target { bucket, key: key.clone() };
        cx.allowed.guarded(PutTags { target, version: version.cloned(), tags: tags.tags().to_vec() }.into())
    };
    changed(cx.core.command(bucket, command).await, key, method)
}

/// The version that a command changed, or the error that names what it was about.
pub(super) fn changed(
    done: Result<Done, S3Error>,
    key: &ObjectKey,
    method: &'static str,
) -> Result<Option<VersionId>, S3Error> {
    match done {
        Ok(Done::VersionChanged { version }) => Ok(version),
        Ok(other) => Err(unexpected(&other)),
        // object-api 4
        Err(error) if error.code == ErrorCode::MethodNotAllowed => {
            Err(error.with_extra("Method", method).with_extra("ResourceType", "DeleteMarker"))
        }
        Err(error) => Err(explain(error, &WriteCondition::default(), key)),
    }
}
