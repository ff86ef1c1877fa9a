//! The source of CopyObject and UploadPartCopy.

use super::{OpContext, Recheck, Rechecked};
use esker_index::query::Detail;
use esker_objects::data::{CopyDigests, Pipeline, VersionReader};
use esker_objects::find_version::{Found, FoundObject, Wanted};
use esker_objects::route::BucketRef;
use esker_s3::request::operation::{CopyObject, TaggingDirective};
use esker_s3::request::{CopySource, CustomerKey, ReadConditions, embedded_version, evaluate_copy_source};
use esker_s3::tags::{TagSet, Tagged};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ByteRange, ChecksumAlgorithm};

/// The source with a version id that is embedded in its key taken out (s3-rules 37). Which of the two is meant
/// depends on what versions there are, so it is asked only where the key looks like it.
pub(super) async fn literal(cx: OpContext<'_>, source: CopySource) -> Result<CopySource, S3Error> {
    if source.version.is_some() || embedded_version(&source.key).is_none() {
        return Ok(source);
    }
    let object = cx.find(wanted(cx.source()?, &source, Detail::Record)).await?.for_copy(&source.key)?;
    if object.key == source.key {
        return Ok(source);
    }
    Ok(CopySource { key: object.key, version: Some(object.version), ..source })
}

/// Finds the source's version, and checks the conditions on it.
pub(super) async fn find(
    cx: OpContext<'_>,
    source: &CopySource,
    conditions: &ReadConditions,
    detail: Detail,
) -> Result<Box<FoundObject>, S3Error> {
    let object = look_up(cx, source, wanted(cx.source()?, source, detail)).await?.for_copy(&source.key)?;
    evaluate_copy_source(conditions, &object.record.etag, object.last_modified, cx.core.now())
        .map_err(S3Error::precondition_failed)?;
    Ok(object)
}

/// The tags that a copy takes from its source, as far as the requester may read and write them: with a source that has some
/// it takes permissions of its own (access 19).
///
/// # Errors
/// `AccessDenied`
pub(super) async fn allowed_tags(cx: OpContext<'_>, input: &CopyObject) -> Result<TaggingDirective, S3Error> {
    let CopyObject { bucket, key, source, source_conditions, tags, .. } = input;
    if *tags != TaggingDirective::Copy {
        return Ok(tags.clone());
    }
    match cx.allowed.may_copy_tags(source, bucket, key).await {
        Ok(()) => Ok(TaggingDirective::Copy),
        Err(_) if find(cx, source, source_conditions, Detail::Record).await?.record.tags == 0 => {
            // Should it get some meanwhile, the copy has none of them.
            Ok(TaggingDirective::Replace(TagSet::default()))
        }
        Err(denied) => Err(denied),
    }
}

/// The tags of a version that was found.
pub(super) async fn tags(
    cx: OpContext<'_>,
    source: &CopySource,
    object: &FoundObject,
) -> Result<TagSet, S3Error> {
    if object.record.tags == 0 {
        return Ok(TagSet::default());
    }
    let (bucket, key) = (cx.source()?, &source.key);
    let wanted = Wanted { bucket, key, version: Some(object.version.clone()), detail: Detail::Attachments };
    TagSet::new(look_up(cx, source, wanted).await?.for_copy(key)?.tags, Tagged::Object)
}

/// The error for conditions that did not hold when a copy was ordered. Which of them failed follows from the source
/// as it is now, unless it has changed since.
pub(super) async fn failed_condition(
    cx: OpContext<'_>,
    source: &CopySource,
    conditions: &ReadConditions,
) -> S3Error {
    match find(cx, source, conditions, Detail::Record).await {
        Err(error) if error.code == ErrorCode::PreconditionFailed => error,
        _ => ErrorCode::PreconditionFailed.into(),
    }
}

/// The bytes of a found version, to be stored again; `None` means no bytes. If its data was deleted meanwhile
/// the client may try again: the copy has changed nothing.
pub(super) async fn read<'a>(
    cx: OpContext<'_>,
    object: &mut FoundObject,
    key: Option<&CustomerKey>,
    range: Option<ByteRange>,
    algorithm: ChecksumAlgorithm,
    recheck: &'a dyn Recheck,
) -> Result<Pipeline<Rechecked<'a, Option<VersionReader>>, CopyDigests>, S3Error> {
    let key = cx.core.object_key(object, key)?;
    let reader = cx.core.read(object, key.as_ref(), range).await?;
    Ok(cx.core.pipeline(Rechecked::new(reader, recheck), CopyDigests::new(algorithm)))
}

/// Looks in the source's view, if it has one.
async fn look_up(cx: OpContext<'_>, source: &CopySource, wanted: Wanted<'_>) -> Result<Found, S3Error> {
    let at = match source.at {
        Some(moment) => Some(Box::pin(cx.allowed.view(wanted.bucket, moment)).await?),
        None => None,
    };
    OpContext { at, ..cx }.find(wanted).await
}

fn wanted<'a>(bucket: &'a BucketRef, source: &'a CopySource, detail: Detail) -> Wanted<'a> {
    Wanted { bucket, key: &source.key, version: source.version.clone(), detail }
}
