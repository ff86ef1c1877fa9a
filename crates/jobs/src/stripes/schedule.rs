//! When a walk is due (erasure 20, 39). Pure.
//!
//! The schedule is part of the stored report, so a new leader continues it.

use super::plan::Recoding;
use super::situation::Situation;
use crate::settings::WalkTiming;
use esker_cluster::stripe::WalkReport;
use esker_env::Backoff;
use esker_index::clock::is_far_ahead;
use esker_types::Timestamp;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

const RETRY_MIN: Duration = Duration::from_secs(2);
/// In a report, the time of something that is not scheduled.
pub(super) const NEVER: Timestamp = Timestamp(0);

/// Whether a report is from before the time was set back. Its schedule would wait for the abandoned time.
pub(super) fn is_misdated(report: &WalkReport, now: Timestamp) -> bool {
    is_far_ahead(report.started_at.max(report.surveyed_at).max(report.finished_at), now)
}

/// Whether a walk should begin now.
pub(super) fn is_due(report: &WalkReport, situation: &Situation, now: Timestamp) -> bool {
    let was_interrupted = report.started_at > report.finished_at;
    let has_passed = |at: Timestamp| report.started_at < at && at <= now;
    was_interrupted
        || is_outdated(report, situation, now)
        || is_retry_due(report, now)
        || has_passed(later(report.started_at, situation.timing.interval))
        || report.to_recode_bytes > 0 && has_passed(later(report.nodes_changed_at, situation.timing.recode_after))
        || report.damaged > 0 && has_passed(later(report.nodes_changed_at, situation.timing.replacement_wait))
        || report.retry_at == NEVER && situation.wants_relief()
        // An upload that had not heard of a drain may have committed a shard since.
        || situation.stranded_shards() > report.stranded_shards
}

/// Whether stripes that the latest walk has passed may need repair by now.
pub(super) fn is_outdated(report: &WalkReport, situation: &Situation, now: Timestamp) -> bool {
    report.causes_digest != causes_digest(situation)
        || !report.is_surveyed()
        || report.repeat_at != NEVER && report.repeat_at <= now
}

pub(super) fn is_retry_due(report: &WalkReport, now: Timestamp) -> bool {
    report.retry_at != NEVER && report.retry_at <= now
}

/// The report of a walk that begins now. It keeps the old findings until there are new ones.
pub(super) fn begin(old: &WalkReport, situation: &Situation, now: Timestamp) -> WalkReport {
    let (causes_digest, nodes_digest) = (causes_digest(situation), situation.view.nodes_digest());
    let repeat_at = match old.repeat_at {
        _ if causes_digest != old.causes_digest => later(now, situation.timing.repeat_after),
        at if at > now => at,
        _ => NEVER,
    };
    // A node that this process has never heard may not have been marked again yet.
    let mut overdue = situation.liveness.iter().filter(|(node, liveness)| {
        liveness.overdue || liveness.usage.is_none() && old.overdue.contains(&Some(**node))
    });
    WalkReport {
        // Clocks of different leaders may disagree, and the order of these times says how far a walk has come.
        started_at: now.max(Timestamp(old.finished_at.max(old.surveyed_at).0 + 1)),
        topology_version: situation.view.version(),
        nodes_changed_at: if nodes_digest == old.nodes_digest { old.nodes_changed_at } else { now },
        causes_digest,
        nodes_digest,
        repeat_at,
        retry_at: NEVER,
        counted_digest: if causes_digest == old.causes_digest { old.counted_digest } else { 0 },
        overdue: std::array::from_fn(|_| overdue.next().map(|(node, _)| *node)),
        ..*old
    }
}

pub(super) fn later(at: Timestamp, delay: Duration) -> Timestamp {
    at.plus_millis(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX))
}

/// When to retry after so many retries in a row. A large cluster rests for at least as long as a survey takes.
pub(super) fn retry_at(
    timing: &WalkTiming,
    now: Timestamp,
    retries: u32,
    survey_time: Duration,
) -> Timestamp {
    later(now, Backoff::doubling(RETRY_MIN, timing.retry_max).pause(retries).max(survey_time))
}

/// Which stripes take the present code now. Waiting saves recoding everything for each of several changes of nodes.
pub(super) fn recoding(report: &WalkReport, situation: &Situation, now: Timestamp) -> Recoding {
    let Situation { view, timing, .. } = situation;
    let is_settled_for =
        |time| report.nodes_digest == view.nodes_digest() && now >= later(report.nodes_changed_at, time);
    if is_settled_for(timing.recode_after) || view.erasure().settings.run_at > report.finished_run_at {
        Recoding::All
    } else if is_settled_for(timing.replacement_wait) {
        Recoding::Damaged
    } else {
        Recoding::Urgent
    }
}

/// Covers everything whose change calls for a walk. The topology's version would not do: it also changes with each move
/// of a placement group.
fn causes_digest(situation: &Situation) -> u64 {
    let Situation { view, status, .. } = situation;
    let (settings, mut hasher) = (view.erasure().settings, DefaultHasher::new());
    (view.nodes_digest(), situation.health_digest(), status.codes.is_empty()).hash(&mut hasher);
    (settings.mode.to_string(), settings.paused, settings.run_at.0).hash(&mut hasher);
    situation.silent_groups.iter().for_each(|group| group.hash(&mut hasher));
    for node in view.storage_nodes() {
        (situation.answers(node), situation.has_failed(node)).hash(&mut hasher);
    }
    hasher.finish()
}
