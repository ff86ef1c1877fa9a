//! The status's warnings about wrong clocks, and about what they left behind (`docs/clocks.md`).

use super::report::{SUMMARY_TIMEOUT, Sources};
use super::status::Group;
use esker_index::query::ListFutureBuckets;
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{FormatLevel, GroupId};
use futures::future::join_all;
use tokio::time::timeout;

/// The smallest lead of the store's time over the clock that is reported.
const LEAD_MINUTES_MIN: u64 = 10;
/// How many buckets a warning names.
const NAMES_MAX: usize = 100;

pub(super) async fn warnings(sources: &Sources, groups: &[Group]) -> Vec<String> {
    if !groups.first().is_some_and(|group| group.quorum) {
        return Vec::new();
    }
    let (time, buckets) = tokio::join!(wrong_time(sources), future_buckets(&*sources.metadata, groups));
    time.into_iter().chain(buckets).collect()
}

/// What is wrong with the time of group 0, which the other groups follow.
async fn wrong_time(Sources { metadata, clock, .. }: &Sources) -> Option<String> {
    let logged = timeout(SUMMARY_TIMEOUT, metadata.logged_clock(GroupId::DIRECTORY)).await.ok()?.ok()?;
    let (store, reading) = (logged.advanced(clock.now()), clock.local_now());
    if let Some(doubt) = store.doubt(reading) {
        return Some(doubt.to_string());
    }
    let lead = store.time.seconds().saturating_sub(reading.seconds()) / 60;
    (lead >= LEAD_MINUTES_MIN).then(|| {
        format!(
            "the store's time is {lead} minutes ahead of the clock, so new sessions and presigned URLs expire that much \
             early, and aws s3 sync may skip changed files. If the clock is wrong, correct it. Otherwise it catches up in {} minutes",
            2 * lead
        )
    })
}

async fn future_buckets(metadata: &dyn Metadata, groups: &[Group]) -> Option<String> {
    let mut queries = Vec::new();
    for group in groups.iter().filter(|group| group.quorum).map(|group| GroupId(group.group)) {
        if metadata.level(group) >= FormatLevel::Six {
            queries.push(timeout(
                SUMMARY_TIMEOUT,
                metadata.ask(group, ListFutureBuckets { limit: NAMES_MAX + 1 }),
            ));
        }
    }
    let answers = join_all(queries).await.into_iter().filter_map(|answer| answer.ok()?.ok());
    let mut names: Vec<String> = answers.flatten().map(|name| name.to_string()).collect();
    let more = if names.len() > NAMES_MAX { " and others" } else { "" };
    names.truncate(NAMES_MAX);
    (!names.is_empty()).then(|| {
        format!(
            "buckets that were written while the clock was ahead still date new versions in the future: {}{more}. \
             Tools that compare dates, such as aws s3 sync, may skip changed files. Write to new buckets instead, \
             not to forks; see docs/clocks.md",
            names.join(", ")
        )
    })
}
