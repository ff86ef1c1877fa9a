//! What a bucket holds, and how much it may: `?esker-usage` and `?esker-quota`, ours and not S3's.

use super::super::OpContext;
use crate::reply::{Reply, empty, json};
use esker_client::api::{BucketQuota, BucketUsage, Held, HeldByKind, HeldByPrefix, HeldOnDay};
use esker_index::clock::is_far_ahead;
use esker_index::command::PutBucketQuota;
use esker_index::query::{Amount, GetMirror, GetUsage, GetUsageHistory, ListSnapshots, Usage, UsageReport};
use esker_objects::route::BucketRef;
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::FormatLevel;
use hyper::http::StatusCode;

/// More than a bucket counts one by one.
const PREFIXES_MAX: usize = 1_000;

pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let (route, report) = cx.core.ask(bucket, |bucket| GetUsage { bucket, limit: PREFIXES_MAX }).await?;
    let mut usage = shown(report);
    if cx.core.metadata.level(route.group) >= FormatLevel::Four {
        let samples = cx.core.metadata.ask(route.group, GetUsageHistory { bucket: route.bucket }).await?.0;
        // A sample from a jump of the clock keeps its date.
        let samples = samples.into_iter().filter(|(day, _)| !is_far_ahead(*day, cx.core.now()));
        usage.history = samples.map(|(day, bytes)| HeldOnDay { day: format_iso8601(day), bytes }).collect();
    }
    if cx.core.metadata.level(route.group) >= FormatLevel::Five {
        let listed =
            cx.core.metadata.ask(route.group, ListSnapshots { bucket: route.bucket, key: None }).await?;
        let summary = listed.map(|listed| listed.summary).filter(|it| it.pins > 0 || it.kept.count > 0);
        usage.snapshots = summary.map(|it| Held { count: it.kept.count, bytes: it.kept.bytes });
        if summary.is_some_and(|it| it.pins == 0) {
            let (_, (status, _)) =
                cx.core.ask(bucket, |bucket| GetMirror { bucket, with_settings: false }).await?;
            usage.mirrors = usage.snapshots.take_if(|_| status.keeps_removed);
        }
    }
    let text = serde_json::to_string(&usage);
    text.map(|text| json(StatusCode::OK, text)).map_err(|_| ErrorCode::InternalError.into())
}

fn shown(report: UsageReport) -> BucketUsage {
    let UsageReport { total, is_complete, quota, prefixes } = report;
    let others = prefixes.iter().fold(total, |rest, (_, usage)| rest - *usage);
    let prefixes = prefixes.into_iter().map(|(prefix, usage)| HeldByPrefix { prefix, held: by_kind(usage) });
    BucketUsage {
        counting: !is_complete,
        quota,
        total: by_kind(total),
        prefixes: prefixes.collect(),
        other_prefixes: by_kind(others),
        history: Vec::new(),
        snapshots: None,
        mirrors: None,
    }
}

fn by_kind(usage: Usage) -> HeldByKind {
    let held = |amount: Amount| Held { count: amount.count, bytes: amount.bytes };
    HeldByKind {
        bytes: usage.bytes(),
        current: held(usage.current),
        noncurrent: held(usage.noncurrent),
        delete_markers: usage.markers,
        uploads: held(usage.uploads),
    }
}

pub(super) async fn put_quota(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let quota = serde_json::from_slice::<BucketQuota>(document).map_err(|error| {
        let message = format!("The body must be like {{\"bytes\":1000000}}: {error}");
        S3Error::message(ErrorCode::InvalidRequest, message)
    })?;
    set(cx, bucket, Some(quota.bytes)).await
}

pub(super) async fn delete_quota(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    set(cx, bucket, None).await
}

async fn set(cx: OpContext<'_>, bucket: &BucketRef, quota: Option<u64>) -> Result<Reply, S3Error> {
    // Until an upgrade is finished nothing is counted.
    cx.core.metadata.needs_level(cx.route()?.group, FormatLevel::Three)?;
    cx.core.command(bucket, |bucket| PutBucketQuota { bucket, quota }.into()).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
