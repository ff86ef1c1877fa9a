//! What a bucket holds, and how much it may: `?esker-usage` and `?esker-quota`, ours and not S3's.

use super::super::{OpBody, OpContext};
use crate::bucket_usage::{BucketQuota, BucketUsage, HeldOnDay};
use crate::reply::{Reply, empty, json};
use esker_index::command::PutBucketQuota;
use esker_index::query::{Answer, Query};
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel};
use hyper::http::StatusCode;

/// More than a bucket counts one by one.
const PREFIXES_MAX: usize = 1_000;

pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketName) -> Result<Reply, S3Error> {
    needs_level(cx, bucket).await?;
    let pick = |answer| match answer {
        Answer::Usage(report) => Some(report),
        _ => None,
    };
    let question = |bucket| Query::Usage { bucket, limit: PREFIXES_MAX };
    let (route, report) = cx.core.ask(bucket, question, pick).await?;
    let mut usage = BucketUsage::from(report);
    if cx.core.metadata.level(route.group) >= FormatLevel::Four {
        usage.history = history(cx, bucket).await?;
    }
    let text = serde_json::to_string(&usage);
    text.map(|text| json(StatusCode::OK, text)).map_err(|_| ErrorCode::InternalError.into())
}

async fn history(cx: OpContext<'_>, bucket: &BucketName) -> Result<Vec<HeldOnDay>, S3Error> {
    let pick = |answer| match answer {
        Answer::UsageHistory(history) => Some(Some(history.0)),
        _ => None,
    };
    let (_, samples) = cx.core.ask(bucket, |bucket| Query::UsageHistory { bucket }, pick).await?;
    Ok(samples.into_iter().map(|(day, bytes)| HeldOnDay { day: format_iso8601(day), bytes }).collect())
}

pub(super) async fn put_quota(
    cx: OpContext<'_>,
    bucket: &BucketName,
    body: OpBody,
) -> Result<Reply, S3Error> {
    let quota = serde_json::from_slice::<BucketQuota>(&body.document(cx).await?).map_err(|error| {
        let message = format!("The body must be like {{\"bytes\":1000000}}: {error}");
        S3Error::message(ErrorCode::InvalidRequest, message)
    })?;
    set(cx, bucket, Some(quota.bytes)).await
}

pub(super) async fn delete_quota(cx: OpContext<'_>, bucket: &BucketName) -> Result<Reply, S3Error> {
    set(cx, bucket, None).await
}

async fn set(cx: OpContext<'_>, bucket: &BucketName, quota: Option<u64>) -> Result<Reply, S3Error> {
    needs_level(cx, bucket).await?;
    cx.core.command(bucket, |bucket| PutBucketQuota { bucket, quota }.into()).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

/// Until an upgrade is finished nothing is counted.
async fn needs_level(cx: OpContext<'_>, bucket: &BucketName) -> Result<(), S3Error> {
    let (route, _) = cx.core.route(bucket).await?;
    cx.core.metadata.needs_level(route.group, FormatLevel::Three)
}
