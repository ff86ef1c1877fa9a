//! `?esker-history` and `?esker-timeline`: how far a bucket's past reaches, and when it changed how much.

use super::reply;
use crate::core::Core;
use crate::ops::OpContext;
use crate::reply::Reply;
use esker_client::api::{self, LifecycleState, Second, Timeline, TimelineStep, sorted};
use esker_index::command::PutHistory;
use esker_index::query::{CountChanges, GetGroupClock, GetHistory, GetSequences, History, LocateVersion};
use esker_objects::route::BucketRef;
use esker_s3::request::operation::{GetBucketTimeline, PutBucketHistory};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, ObjectKey, Timestamp, VersionId};

pub(super) async fn read(core: &Core, bucket: &BucketRef) -> Result<History, S3Error> {
    Ok(core.ask(bucket, |bucket| GetHistory { bucket }).await?.1)
}

pub(in crate::ops) async fn get(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    version: Option<&(ObjectKey, VersionId)>,
) -> Result<Reply, S3Error> {
    let History { settings, past, sequence, last_modified } = read(cx.core, bucket).await?;
    let located = match version {
        Some((key, id)) => {
            cx.core
                .ask(bucket, |bucket| LocateVersion { bucket, key: key.clone(), version: id.clone() })
                .await?
                .1
        }
        None => None,
    };
    let (group, mut unconfirmed_seconds) = (cx.route()?.group, None);
    if cx.core.metadata.level(group) >= FormatLevel::Six {
        let clock = cx.core.metadata.ask(group, GetGroupClock).await?;
        unconfirmed_seconds = Some(clock.time.seconds() - clock.expiry_time().seconds()).filter(|it| *it > 0);
    }
    let access = cx.allowed.bucket()?;
    reply(&sorted(&api::History {
        days: settings.days,
        lifecycle: if settings.is_lifecycle_paused {
            LifecycleState::Paused
        } else {
            LifecycleState::Running
        },
        exact_from: past.map(|past| past.exact_from.0),
        exact_since: past.map(|past| moment(past.exact_since.seconds() + 1)),
        sequence: sequence.0,
        seconds_ahead: last_modified.seconds().saturating_sub(cx.core.clock.local_now().seconds()),
        unconfirmed_seconds,
        filling: access.is_filling(),
        boundary: access.boundary().map(|boundary| boundary.0),
        version_sequence: located.map(|sequence| sequence.0),
    }))
}

pub(in crate::ops) async fn put(cx: OpContext<'_>, input: &PutBucketHistory) -> Result<Reply, S3Error> {
    let PutBucketHistory { days, is_lifecycle_paused, .. } = *input;
    let bucket = cx.bucket()?;
    cx.core.metadata.needs_level(cx.route()?.group, FormatLevel::Four)?;
    cx.core.command(bucket, |bucket| PutHistory { bucket, days, is_lifecycle_paused }.into()).await?;
    get(cx, bucket, None).await
}

pub(in crate::ops) async fn timeline(cx: OpContext<'_>, input: &GetBucketTimeline) -> Result<Reply, S3Error> {
    if input.from.zip(input.to).is_some_and(|(from, to)| from > to) {
        return Err(S3Error::message(ErrorCode::InvalidArgument, "The timeline ends before it begins."));
    }
    let history = read(cx.core, cx.bucket()?).await?;
    let Some(past) = history.past else { return Err(cx.core.no_past(cx.bucket()?).await) };
    let first = past.exact_since.seconds() + 1;
    let end = cx.core.now().max(history.last_modified).seconds() + 1;
    let seconds =
        edges(input.from.unwrap_or(first).max(first), input.to.unwrap_or(end).min(end), input.steps);
    let (_, sequences) =
        cx.core.ask(cx.bucket()?, |bucket| GetSequences { bucket, seconds: seconds.clone() }).await?;
    let counts = match cx.allowed.bucket()?.is_imported() {
        // Below the boundary a difference of sequences is no count (import 17).
        true => {
            cx.core.ask(cx.bucket()?, |bucket| CountChanges { bucket, seconds: seconds.clone() }).await?.1
        }
        false => sequences.windows(2).map(|pair| pair[1].0.saturating_sub(pair[0].0)).collect(),
    };
    let steps =
        seconds.windows(2).zip(sequences.windows(2)).zip(counts).map(|((seconds, sequences), changes)| {
            TimelineStep {
                from: moment(seconds[0]),
                to: moment(seconds[1]),
                changes,
                sequence: sequences[1].0,
            }
        });
    reply(&sorted(&Timeline { steps: steps.collect() }))
}

/// Where at most so many steps begin and end. All but the last are equally long, so that their counts can be compared.
fn edges(from: u64, to: u64, steps: u64) -> Vec<u64> {
    let width = to.saturating_sub(from).div_ceil(steps);
    (0..steps).map(|step| from + step * width).take_while(|edge| *edge < to).chain([to]).collect()
}

fn moment(second: u64) -> Second {
    Second(Timestamp::from_millis(second * 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_whole_seconds_and_cover_the_span() {
        assert_eq!(edges(10, 20, 3), [10, 14, 18, 20]);
        assert_eq!(edges(10, 12, 200), [10, 11, 12]);
        assert_eq!((edges(10, 10, 5), edges(11, 10, 5)), (vec![10], vec![10]), "no steps");
    }
}
