//! The status's warnings about wrong clocks, and about what they left behind (`docs/clocks.md`).

use super::checks::{Unanswered, in_time};
use esker_env::Clock;
use esker_index::query::ListFutureBuckets;
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{FormatLevel, GroupId};
use futures::future::try_join_all;

/// The smallest lead of the store's time over the clock that is reported.
const LEAD_MINUTES_MIN: u64 = 10;
/// How many buckets a warning names.
const NAMES_MAX: usize = 100;

/// What is wrong with the time of group 0, which the other groups follow.
pub(super) async fn wrong_time(
    metadata: &dyn Metadata,
    clock: &dyn Clock,
) -> Result<Option<String>, Unanswered> {
    let logged = in_time(metadata.logged_clock(GroupId::DIRECTORY)).await?;
    let (store, reading) = (logged.advanced(clock.now()), clock.local_now());
    // A lead comes first: it is what fails requests, and the clock can't be confirmed until it is over.
    let lead = store.short_lead(store.time, reading).map(|seconds| seconds / 60);
    let lead = lead.filter(|minutes| *minutes >= LEAD_MINUTES_MIN).map(|lead| {
        format!(
            "the store's time is {lead} minutes ahead of the clock, so new sessions and presigned URLs expire that much \
             early, and aws s3 sync may skip changed files. If the clock is wrong, correct it. Otherwise it catches up in {} minutes",
            2 * lead
        )
    });
    Ok(lead.or_else(|| store.doubt(reading).map(|doubt| doubt.to_string())))
}

pub(super) async fn future_buckets(
    metadata: &dyn Metadata,
    groups: &[GroupId],
) -> Result<Option<String>, Unanswered> {
    let mut queries = Vec::new();
    for &group in groups {
        if metadata.level(group) >= FormatLevel::Six {
            queries.push(metadata.ask(group, ListFutureBuckets { limit: NAMES_MAX + 1 }));
        }
    }
    let answers = in_time(try_join_all(queries)).await?;
    let mut names: Vec<String> = answers.iter().flatten().map(ToString::to_string).collect();
    let more = if names.len() > NAMES_MAX { " and others" } else { "" };
    names.truncate(NAMES_MAX);
    Ok((!names.is_empty()).then(|| {
        format!(
            "buckets that were written while the clock was ahead still date new versions in the future: {}{more}. \
             Their feed readers, notifications and replication have an unknown lag while they are behind. \
             Their mirrors stop at the first such version that they lack, until its date. \
             Tools that compare dates, such as aws s3 sync, may skip changed files. Write to new buckets instead, \
             not to forks; see docs/clocks.md",
            names.join(", ")
        )
    }))
}
