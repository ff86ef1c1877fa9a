//! What the status reports about deliveries, replication, mirrors (changes 5), snapshot schedules, lifecycle rules, erasing and thinning.
//!
//! It reads only rows, so any node can answer. Errors can name a target's address, so those of deliveries are left out.

use crate::{mirrors, thin};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds::{self, Kind};
use esker_client::api::erase::ERASE;
use esker_client::api::mirrors::MirrorState;
use esker_client::api::thin::ThinStatus;
use esker_client::format::counted;
use esker_index::clock::age_seconds;
use esker_index::query::{
    DeliveryStatus, ListDeliveries, ListIdentities, ListJobs, ListMirrors, ListPausedByRestore, MirrorStatus,
    SurveySnapshots,
};
use esker_index::records::{JobState, MirrorStage, ScheduleRecord};
use esker_objects::authorize::author_row;
use esker_objects::bucket_access::source_name;
use esker_rpc::{Metadata, MetadataError, MetadataExt as _};
use esker_types::{BucketId, FormatLevel, GroupId, Timestamp};
use futures::future::try_join_all;
use std::collections::BTreeSet;

/// A delivery or a mirror with this many unread changes lags.
const LAGGING_UNREAD: u64 = 10_000;
/// So does one that is this far behind. A mirror stands still while it fetches a large object.
const DELIVERY_LAG_SECONDS: u64 = 3600;
const MIRROR_LAG_SECONDS: u64 = 600;
/// A snapshot that has been owed for this long has failed many times: the leader tries every few seconds.
const OVERDUE_MILLIS: u64 = 5 * 60_000;
/// How many subjects a finding names.
const NAMED_MAX: usize = 3;

const TARGETS: &str = "esker target list";
const JOBS: &str = "esker job list";
const MIRRORS: &str = "esker mirror status";

/// The rows of one or more groups.
#[derive(Default)]
struct Survey {
    deliveries: Vec<DeliveryStatus>,
    mirrors: Vec<MirrorStatus>,
    /// Each with the name of its bucket.
    schedules: Vec<(String, ScheduleRecord)>,
    /// The first buckets whose lifecycle rules a restore has paused.
    restored: Vec<String>,
    /// The ids of the paused jobs that erase.
    erasing: Vec<String>,
    thin: Vec<ThinStatus>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Trouble {
    Failing,
    Paused,
    Lagging,
    Incomplete,
}

/// The warnings about the jobs of these groups.
///
/// # Errors
/// One of the groups did not answer, or group 0.
pub async fn findings(
    metadata: &dyn Metadata,
    groups: &[GroupId],
    now: Timestamp,
) -> Result<Vec<Finding>, MetadataError> {
    let mut queries = Vec::new();
    for &group in groups {
        queries.push(survey(metadata, group, now));
    }
    let mut all = Survey::default();
    for part in try_join_all(queries).await? {
        all.deliveries.extend(part.deliveries);
        all.mirrors.extend(part.mirrors);
        all.schedules.extend(part.schedules);
        all.restored.extend(part.restored);
        all.erasing.extend(part.erasing);
        all.thin.extend(part.thin);
    }
    all.mirrors.sort_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
    let authors = author_rows(&all.schedules);
    let removed = removed_identities(metadata, authors).await?;
    let mut found = standing_warnings(&all.mirrors);
    found.extend(names(all.restored).map(|names| {
        kinds::LIFECYCLE_PAUSED.finding(format!(
            "A restore paused the lifecycle rules of {names}. Once you have what you need, run esker job resume lifecycle"
        ))
    }));
    found.extend(
        names(all.erasing).map(|ids| kinds::ERASE_PAUSED.finding(format!("erasing is paused: {ids}"))),
    );
    found.extend(of_schedules(&all.schedules, &removed, now));
    found.extend(of_deliveries(&all.deliveries, now));
    found.extend(of_mirrors(&all.mirrors, now));
    found.extend(of_thinning(&all.thin));
    Ok(found)
}

async fn survey(metadata: &dyn Metadata, group: GroupId, now: Timestamp) -> Result<Survey, MetadataError> {
    let mut survey = Survey::default();
    if metadata.level(group) < FormatLevel::Five {
        return Ok(survey);
    }
    survey.deliveries = metadata.ask(group, ListDeliveries { only_due: false }).await?;
    survey.mirrors = metadata.ask(group, ListMirrors {}).await?;
    let mut next = Some(BucketId(0));
    while let Some(from) = next {
        let (page, following) = metadata.ask(group, SurveySnapshots { from, now }).await?;
        for bucket in page {
            let name = bucket.name.to_string();
            survey.schedules.extend(bucket.schedules.into_iter().map(|(_, record)| (name.clone(), record)));
        }
        next = following;
    }
    if metadata.level(group) >= FormatLevel::Six {
        let paused = metadata.ask(group, ListPausedByRestore { limit: NAMED_MAX + 1 }).await?;
        survey.restored = paused.iter().map(|(_, name)| name.to_string()).collect();
        let mut jobs = metadata.ask(group, ListJobs { with_ended: false }).await?;
        jobs.retain(|job| job.spec.kind == ERASE && matches!(job.state, JobState::Paused(_)));
        survey.erasing = jobs.iter().map(crate::stored::name).collect();
        survey.thin = thin::survey::statuses(|query| metadata.ask(group, query)).await?;
    }
    Ok(survey)
}

fn author_of(schedule: &ScheduleRecord) -> Option<String> {
    schedule.author.as_deref().and_then(author_row)
}

fn author_rows(schedules: &[(String, ScheduleRecord)]) -> BTreeSet<String> {
    schedules.iter().filter_map(|(_, schedule)| author_of(schedule)).collect()
}

/// Those of these identity rows that no longer exist.
async fn removed_identities(
    metadata: &dyn Metadata,
    mut rows: BTreeSet<String>,
) -> Result<BTreeSet<String>, MetadataError> {
    // The first page begins just before the first row, whose name is ASCII.
    let mut after = rows.first().map(|row| row[..row.len() - 1].to_owned());
    while after.is_some() && after.as_ref() < rows.last() {
        let page = metadata.ask(GroupId::DIRECTORY, ListIdentities { after }).await?;
        for (name, _) in &page.entries {
            rows.remove(name);
        }
        after = page.entries.last().filter(|_| page.more).map(|(name, _)| name.clone());
    }
    Ok(rows)
}

fn names(mut names: Vec<String>) -> Option<String> {
    let more = if names.len() > NAMED_MAX { " and others" } else { "" };
    names.truncate(NAMED_MAX);
    (!names.is_empty()).then(|| names.join(", ") + more)
}

/// The warnings that stand until an operator dismisses them, those about two primaries first.
fn standing_warnings(all: &[MirrorStatus]) -> Vec<Finding> {
    let (denies, splits): (Vec<_>, Vec<_>) =
        all.iter().flat_map(mirrors::warnings).partition(|warning| warning.kind == "source-denies");
    let mut found: Vec<Finding> =
        splits.into_iter().map(|warning| kinds::TWO_PRIMARIES.finding(warning.message)).collect();
    found.extend(denies.into_iter().map(|warning| kinds::MIRROR_DENIES.finding(warning.message)));
    let count = found.len();
    if count > NAMED_MAX {
        found.truncate(NAMED_MAX + 1);
        found[NAMED_MAX].text = format!("{MIRRORS} shows all {count} warnings about mirrors");
    }
    found
}

/// `removed` are the identity rows of the authors that no longer exist.
fn of_schedules(
    all: &[(String, ScheduleRecord)],
    removed: &BTreeSet<String>,
    now: Timestamp,
) -> Vec<Finding> {
    let (mut paused, mut overdue) = (Vec::new(), Vec::new());
    for (bucket, schedule) in all {
        if schedule.is_paused || author_of(schedule).is_some_and(|row| removed.contains(&row)) {
            paused.push(bucket.clone());
        } else if schedule.due_at().plus_millis(OVERDUE_MILLIS) <= now {
            overdue.push(bucket.clone());
        }
    }
    paused.dedup();
    overdue.dedup();
    let texts = [
        names(paused).map(|names| {
            format!("Snapshot schedules are paused in {names}. Set them again with esker snapshot schedule")
        }),
        names(overdue)
            .map(|names| format!("scheduled snapshots are overdue in {names}. See the leader's log")),
    ];
    texts.into_iter().flatten().map(|text| kinds::SNAPSHOTS_MISSED.finding(text)).collect()
}

fn of_deliveries(all: &[DeliveryStatus], now: Timestamp) -> Vec<Finding> {
    let (mut events, mut objects) = (Vec::new(), Vec::new());
    for delivery in all {
        let progress = delivery.replication.as_ref();
        let trouble = if delivery.is_paused {
            Trouble::Paused
        } else if delivery.error.is_some() {
            Trouble::Failing
        } else if delivery.unread >= LAGGING_UNREAD
            || delivery.lag_seconds(now) >= Some(DELIVERY_LAG_SECONDS)
            || progress.is_some_and(|it| it.is_scan_owed)
        {
            Trouble::Lagging
        } else if progress.is_some_and(|it| it.failures.count > 0) {
            Trouble::Incomplete
        } else {
            continue;
        };
        // A target's id begins with its account.
        let target = delivery.target.split_once(':').map_or(delivery.target.as_str(), |(_, name)| name);
        let troubled = if progress.is_some() { &mut objects } else { &mut events };
        troubled.push((trouble, format!("{} to {target}", delivery.name)));
    }
    let of_events = [
        (Trouble::Failing, kinds::DELIVERY_FAILING, TARGETS),
        (Trouble::Paused, kinds::DELIVERY_PAUSED, JOBS),
        (Trouble::Lagging, kinds::DELIVERY_LAGGING, TARGETS),
    ];
    let of_objects = [
        (Trouble::Failing, kinds::REPLICATION_FAILING, TARGETS),
        (Trouble::Paused, kinds::REPLICATION_PAUSED, JOBS),
        (Trouble::Lagging, kinds::REPLICATION_LAGGING, TARGETS),
        (Trouble::Incomplete, kinds::REPLICATION_INCOMPLETE, JOBS),
    ];
    let mut found = summarize(&events, ["delivery of events is", "deliveries of events are"], &of_events);
    found.extend(summarize(&objects, ["replication is", "replications are"], &of_objects));
    found
}

fn of_mirrors(all: &[MirrorStatus], now: Timestamp) -> Vec<Finding> {
    let mut troubled = Vec::new();
    for mirror in all {
        let Some(link) = &mirror.record.link else { continue };
        let behind = link.source_sequence.0.saturating_sub(mirror.sequence.0);
        let lag_seconds = mirrors::as_of(mirror, now).and_then(|as_of| age_seconds(as_of, now));
        let is_late =
            link.stage == MirrorStage::Open && lag_seconds.is_none_or(|lag| lag > MIRROR_LAG_SECONDS);
        let trouble = match mirrors::state(mirror) {
            MirrorState::Failing => Trouble::Failing,
            MirrorState::Paused => Trouble::Paused,
            MirrorState::Following if behind >= LAGGING_UNREAD || is_late => Trouble::Lagging,
            _ => continue,
        };
        troubled.push((trouble, format!("{} to {}", source_name(&link.source), mirror.name)));
    }
    let reported = [
        (Trouble::Failing, kinds::MIRROR_STOPPED, MIRRORS),
        (Trouble::Paused, kinds::MIRROR_STOPPED, JOBS),
        (Trouble::Lagging, kinds::MIRROR_LAGGING, MIRRORS),
    ];
    summarize(&troubled, ["mirror is", "mirrors are"], &reported)
}

fn of_thinning(all: &[ThinStatus]) -> Vec<Finding> {
    let buckets = |has: fn(&ThinStatus) -> bool| {
        names(all.iter().filter(|status| has(status)).map(|status| status.bucket.clone()).collect())
    };
    let blocked = buckets(|status| status.obstacle.is_some());
    // A bucket without thinning or thin versions gets no further pass, which could end the warning.
    let failed = buckets(|status| {
        (status.setting.is_on() || status.known_thin().is_some())
            && status.last.iter().chain(&status.running).any(|pass| pass.census.failed > 0)
    });
    let found = [
        blocked.map(|names| kinds::THIN_BLOCKED.finding(format!("thinning can't go on in {names}"))),
        failed.map(|names| {
            kinds::THIN_INCOMPLETE
                .finding(format!("thinning found unreadable or damaged versions in {names}"))
        }),
    ];
    found.into_iter().flatten().collect()
}

/// One finding for each trouble that any job has. `reported` gives its kind, and the command that shows details.
fn summarize(
    troubled: &[(Trouble, String)],
    [one, several]: [&str; 2],
    reported: &[(Trouble, Kind, &str)],
) -> Vec<Finding> {
    let found = reported.iter().filter_map(|(trouble, kind, command)| {
        let subjects: Vec<String> =
            troubled.iter().filter(|(other, _)| other == trouble).map(|(_, name)| name.clone()).collect();
        let count = counted(subjects.len() as u64, one, several);
        let state = match trouble {
            Trouble::Failing => "failing",
            Trouble::Paused => "paused",
            Trouble::Lagging => "lagging",
            Trouble::Incomplete => "missing objects",
        };
        Some(kind.finding(format!("{count} {state}: {}. See {command}", names(subjects)?)))
    });
    found.collect()
}

#[cfg(test)]
mod tests;
