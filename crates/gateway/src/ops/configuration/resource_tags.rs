//! ListTagsForResource, TagResource, UntagResource: a bucket's tags by the S3 Control API.

use super::super::OpContext;
use crate::reply::{Reply, empty, xml};
use esker_objects::authorize::Given;
use esker_objects::route::BucketRef;
use esker_s3::request::operation::{ResourceTags, TagsChange};
use esker_s3::tags::{TagSet, Tagged};
use esker_s3::xml::{read, write};
use esker_s3::{ErrorCode, S3Error};
use hyper::http::StatusCode;

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: ResourceTags,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let ResourceTags { change, .. } = input;
    let bucket = cx.bucket()?;
    let more = match &change {
        TagsChange::Merge => {
            let more = read::tag_resource(document)?;
            cx.allowed.may_give(Given { tags: more.tags(), ..Given::default() }, None).await?;
            more
        }
        TagsChange::None | TagsChange::Remove(_) => TagSet::default(),
    };
    let result = match change {
        TagsChange::None => {
            let tags = cx.core.bucket_setting::<TagSet>(bucket).await;
            tags.map(|tags| xml(write::resource_tags(&tags.unwrap_or_default())))
        }
        TagsChange::Merge => change_tags(cx, bucket, |tags| tags.merge(&more, Tagged::Bucket)).await,
        TagsChange::Remove(keys) => change_tags(cx, bucket, |tags| Ok(tags.without(&keys))).await,
    };
    result.map_err(|error| match error.code {
        ErrorCode::NoSuchBucket => ErrorCode::NoSuchResource.into(),
        _ => error,
    })
}

async fn change_tags(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    change: impl Fn(TagSet) -> Result<TagSet, S3Error>,
) -> Result<Reply, S3Error> {
    let change = |tags: Option<TagSet>| {
        let changed = change(tags.unwrap_or_default())?;
        Ok(Some(changed).filter(|tags| !tags.is_empty()))
    };
    cx.core.change_bucket_setting(bucket, change).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
