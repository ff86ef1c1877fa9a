//! ListBuckets, CreateBucket, HeadBucket, DeleteBucket, GetBucketLocation.

use super::OpContext;
use super::new_bucket::NewBucket;
use crate::reply::{Reply, ReplyExt as _, empty, xml};
use esker_index::command::{CommandBody, Guard, PurgeBucket, SealBucket};
use esker_index::outcome::{Done, Refusal, Step};
use esker_objects::headers::BUCKET_REGION;
use esker_objects::metadata::ProposeError;
use esker_objects::new_bucket::{self, Creation};
use esker_objects::refusal::s3_error;
use esker_objects::route::{BucketRef, Route, no_such_bucket};
use esker_s3::request::operation::{self, ListBuckets};
use esker_s3::tags::TagSet;
use esker_s3::xml::read;
use esker_s3::xml::results::{BucketEntry, ListBucketsResult, LocationResult, bucket_arn};
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use esker_types::limits::LIST_BUCKETS_MAX;
use futures::TryStreamExt as _;
use hyper::http::{HeaderName, StatusCode, header};
use tracing::Instrument as _;

const BUCKET_ARN: HeaderName = HeaderName::from_static("x-amz-bucket-arn");

/// The region in which S3 takes the creation of a bucket that its caller has already as a success.
const LENIENT_REGION: &str = "us-east-1";

pub(super) async fn list(cx: OpContext<'_>, input: &ListBuckets) -> Result<Reply, S3Error> {
    let region = &cx.core.settings.region;
    let elsewhere = input.bucket_region.as_ref().is_some_and(|wanted| wanted != region);
    let limit = input.max_buckets.map_or(LIST_BUCKETS_MAX, usize::from);
    let (account, shows_all) = (cx.owner_name()?, cx.allowed.lists_all_buckets());
    let (mut all, mut buckets) =
        (cx.core.metadata.buckets(&input.prefix, input.resume_after.clone()), Vec::new());
    // The continuation token names a bucket, so a page must end with one that the sender may see.
    while !elsewhere
        && buckets.len() <= limit
        && let Some((name, entry)) = all.try_next().await?
    {
        if entry.owner == account && (shows_all || cx.allowed.may_use_bucket(&name)) {
            buckets.push(BucketEntry { name, created: entry.created, region: region.clone() });
        }
    }
    let is_truncated = buckets.len() > limit;
    buckets.truncate(limit);
    let next = buckets.last().filter(|_| is_truncated).map(|bucket| bucket.name.clone());
    let result = ListBucketsResult { owner: cx.owner()?, buckets, next, prefix: input.prefix.clone() };
    Ok(xml(result.to_xml()))
}

pub(super) async fn head(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    cx.core.bucket(bucket).await?;
    Ok(empty(StatusCode::OK)
        .with(BUCKET_REGION, &cx.core.settings.region)
        .with(BUCKET_ARN, bucket_arn(bucket)))
}

pub(super) async fn location(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    cx.core.bucket(bucket).await?;
    Ok(xml(LocationResult { region: &cx.core.settings.region }.to_xml()))
}

pub(super) async fn create(
    cx: OpContext<'_>,
    input: &operation::CreateBucket,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let (name, region) = (&input.bucket, &cx.core.settings.region);
    let configuration = read::create_bucket_configuration(document, cx.core.settings.regions());
    let location = read::location_constraint(document);
    let tags = configuration.as_ref().map_or_else(|_| TagSet::default(), TagSet::clone);
    cx.allowed.may_create(name, &tags, location.as_deref())?;
    let refused = input.refused.clone().map_or(Ok(()), Err);
    let new = refused.and(configuration).and_then(|tags| NewBucket::new(cx, input, &tags));
    let new = match new {
        Ok(new) => new,
        Err(error) => return Err(refuse_to_create(cx, name, error).await),
    };
    let (owner, versioning) = (&cx.owner_name()?, cx.core.settings.new_buckets);
    let bucket = new_bucket::NewBucket { name, owner, beginnings: &new.beginnings, versioning };
    match cx.core.create_bucket(bucket).await? {
        Creation::Created(_) => Ok(created(name)),
        // s3-rules 29: it has all that was asked for, since every bucket has.
        Creation::Existed if region == LENIENT_REGION && !new.is_special => Ok(created(name)),
        Creation::Existed => Err(already_owned(name)),
    }
}

fn created(name: &BucketName) -> Reply {
    empty(StatusCode::OK).with(header::LOCATION, format!("/{name}")).with(BUCKET_ARN, bucket_arn(name))
}

fn already_owned(name: &BucketName) -> S3Error {
    S3Error::new(ErrorCode::BucketAlreadyOwnedByYou).with_extra("BucketName", name.as_str())
}

/// The error for a creation that asks for what no bucket here has. If the bucket exists, it differs from what was
/// asked for, and S3 says that it exists.
async fn refuse_to_create(cx: OpContext<'_>, name: &BucketName, error: S3Error) -> S3Error {
    let asks_for_more = matches!(
        error.code,
        ErrorCode::NotImplemented | ErrorCode::InvalidBucketAclWithObjectOwnership | ErrorCode::AccessDenied
    );
    if !asks_for_more {
        return error;
    }
    match (cx.core.owner_of_name(name).await, cx.owner_name()) {
        (Ok(Some(owner)), Ok(account)) if owner == account => already_owned(name),
        _ => error,
    }
}

/// Seals the incarnation, which is when the bucket is gone; then gives back the name, and cleans up behind.
pub(super) async fn delete(cx: OpContext<'_>, input: &operation::DeleteBucket) -> Result<Reply, S3Error> {
    let (name, route) = (cx.bucket()?, cx.route()?);
    let seal = CommandBody::from(SealBucket { bucket: route.bucket });
    // `esker:Import` may have allowed this, which counts only until the bucket opens.
    let seal = if cx.allowed.bucket()?.is_filling() { seal.with(Guard::Filler) } else { seal };
    cx.core.metadata.propose(route.group, seal, None).await.map_err(|error| match error {
        ProposeError::Refused(Refusal::NoSuchBucket) => no_such_bucket(name),
        ProposeError::Refused(Refusal::BucketNotEmpty) => not_empty(input),
        error => s3_error(error),
    })?;
    if let Err(error) = cx.core.free_bucket_name(name, route).await {
        // A sealed bucket is gone for every client; creating it again, or a background job, frees the name.
        tracing::warn!(bucket = %name, ?error, "a deleted bucket's name is not free yet");
    }
    purge(cx, route);
    Ok(empty(StatusCode::NO_CONTENT))
}

fn not_empty(input: &operation::DeleteBucket) -> S3Error {
    let forced = "The bucket is not empty, and MinIO's forced delete is not implemented. Use \
                  `esker bucket remove BUCKET --with-all-versions`.";
    // Without backticks, by which `esker bucket remove` recognizes the obstacles that this flag does not remove.
    let plain = format!(
        "{} To remove them with it, run: esker bucket remove {} --with-all-versions",
        ErrorCode::BucketNotEmpty.default_message(),
        input.bucket
    );
    let message = if input.is_forced { forced.to_owned() } else { plain };
    S3Error::message(ErrorCode::BucketNotEmpty, message).with_extra("BucketName", input.bucket.as_str())
}

/// Aborts what uploads are left and removes the incarnation, in the background. A background job finishes it if
/// this does not.
fn purge(cx: OpContext<'_>, route: Route) {
    let metadata = std::sync::Arc::clone(&cx.core.metadata);
    let task = async move {
        loop {
            let command = PurgeBucket { bucket: route.bucket }.into();
            match metadata.propose(route.group, command, None).await {
                Ok(Done::Step(Step::More)) => {}
                Ok(_) => return,
                Err(error) => {
                    tracing::info!(
                        bucket = route.bucket.0,
                        ?error,
                        "left the cleanup of a deleted bucket to a background job"
                    );
                    return;
                }
            }
        }
    };
    cx.core.tasks.spawn(task.in_current_span());
}
