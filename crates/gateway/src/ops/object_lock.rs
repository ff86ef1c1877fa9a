//! GetObjectRetention, PutObjectRetention, GetObjectLegalHold, PutObjectLegalHold.

use super::OpContext;
use super::attach::governance;
use super::object_tagging::changed;
use crate::reply::{Reply, ReplyExt as _, empty, xml};
use esker_index::command::{CommandBody, PutLegalHold, PutRetention, Target};
use esker_index::query::Detail;
use esker_objects::authorize::Given;
use esker_objects::find_version::Wanted;
use esker_s3::request::operation::{LockAction, ObjectLock};
use esker_s3::xml::{read, write};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, FormatLevel, VersionLock};
use hyper::http::StatusCode;

pub(super) async fn run(cx: OpContext<'_>, input: &ObjectLock, document: &[u8]) -> Result<Reply, S3Error> {
    match input.action {
        LockAction::GetRetention => {
            let retention =
                lock(cx, input).await?.retention.ok_or(ErrorCode::NoSuchObjectLockConfiguration)?;
            Ok(xml(write::retention(retention)))
        }
        LockAction::GetLegalHold => {
            let hold = lock(cx, input).await?.legal_hold.ok_or(ErrorCode::NoSuchObjectLockConfiguration)?;
            Ok(xml(write::legal_hold(hold)))
        }
        LockAction::PutRetention(bypass) => {
            let retention = read::retention(document)?;
            if retention.is_some_and(|retention| retention.until <= cx.core.now()) {
                let message = "The retain until date must be in the future!";
                return Err(S3Error::message(ErrorCode::InvalidArgument, message));
            }
            let ObjectLock { key, version, .. } = input;
            let bucket = cx.bucket()?;
            may_give(cx, input, VersionLock { retention, legal_hold: None }).await?;
            let governance = governance(cx, bucket, key, version.as_ref(), bypass);
            change(cx, input, |target| {
                PutRetention { target, version: version.clone(), retention, governance }.into()
            })
            .await
        }
        LockAction::PutLegalHold => {
            let hold = read::legal_hold(document)?;
            let version = &input.version;
            may_give(cx, input, VersionLock { retention: None, legal_hold: Some(hold) }).await?;
            change(cx, input, |target| PutLegalHold { target, version: version.clone(), hold }.into()).await
        }
    }
}

/// Whether the sender may lock a version like this.
async fn may_give(cx: OpContext<'_>, input: &ObjectLock, lock: VersionLock) -> Result<(), S3Error> {
    let given = Given { lock, ..Given::default() };
    cx.allowed.may_give(given, Some((&input.key, input.version.as_ref()))).await
}

/// What keeps a version from being removed.
async fn lock(cx: OpContext<'_>, input: &ObjectLock) -> Result<VersionLock, S3Error> {
    let ObjectLock { key, version, .. } = input;
    let bucket = cx.bucket()?;
    let (_, summary) = cx.core.bucket(bucket).await?;
    if summary.lock.is_none() {
        // lock-lifecycle 5
        return Err(S3Error::message(
            ErrorCode::InvalidRequest,
            "Bucket is missing Object Lock Configuration",
        ));
    }
    let wanted = Wanted { bucket, key, version: version.clone(), detail: Detail::Record };
    Ok(cx.find(wanted).await?.for_tagging(key)?.record.lock)
}

async fn change(
    cx: OpContext<'_>,
    input: &ObjectLock,
    command: impl Fn(Target) -> CommandBody,
) -> Result<Reply, S3Error> {
    let route = cx.route()?;
    cx.core.metadata.needs_level(route.group, FormatLevel::Three)?;
    let command = |bucket: BucketId| cx.allowed.guarded(command(Target { bucket, key: input.key.clone() }));
    let version = changed(cx.core.command(cx.bucket()?, command).await, &input.key, "PUT")?;
    Ok(empty(StatusCode::OK).with_version(version))
}
