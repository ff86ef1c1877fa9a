//! When a walk is due (erasure 20, 39). Pure.
//!
//! The schedule is part of the stored report, so a new leader continues it.

use super::situation::Situation;
use crate::settings::WalkTiming;
use esker_cluster::background::NodeLiveness;
use esker_cluster::stripe::{NodeReport, WalkReport};
use esker_index::records::ReportSource;
use esker_types::Timestamp;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

const RETRY_MIN: Duration = Duration::from_secs(2);
/// In a report, the time of something that is not scheduled.
pub(super) const NEVER: Timestamp = Timestamp(0);

/// Whether a walk should begin now.
pub(super) fn is_due(report: &WalkReport, situation: &Situation, now: Timestamp) -> bool {
    let was_interrupted = report.started_at > report.finished_at;
    let has_passed = |at: Timestamp| report.started_at < at && at <= now;
    was_interrupted
        || is_outdated(report, situation, now)
        || has_passed(later(report.started_at, situation.timing.interval))
        || report.to_recode_bytes > 0 && has_passed(later(report.nodes_changed_at, situation.timing.recode_after))
        // An upload that had not heard of a drain may have committed a shard since.
        || situation.stranded_shards() > report.stranded_shards
}

/// Whether stripes that the latest walk has passed may need repair by now.
pub(super) fn is_outdated(report: &WalkReport, situation: &Situation, now: Timestamp) -> bool {
    let has_come = |at: Timestamp| at != NEVER && at <= now;
    report.causes_digest != causes_digest(situation)
        || has_come(report.repeat_at)
        || has_come(report.retry_at)
}

/// The report of a walk that begins now. It keeps the old findings until there are new ones.
pub(super) fn begin(old: &WalkReport, situation: &Situation, now: Timestamp) -> WalkReport {
    let (causes_digest, nodes_digest) = (causes_digest(situation), situation.view.nodes_digest());
    let repeat_at = match old.repeat_at {
        _ if causes_digest != old.causes_digest => later(now, situation.timing.repeat_after),
        at if at > now => at,
        _ => NEVER,
    };
    WalkReport {
        // Clocks of different leaders may disagree, and the order of these times says how far a walk has come.
        started_at: now.max(Timestamp(old.finished_at.max(old.surveyed_at).0 + 1)),
        topology_version: situation.view.version(),
        nodes_changed_at: if nodes_digest == old.nodes_digest { old.nodes_changed_at } else { now },
        causes_digest,
        nodes_digest,
        repeat_at,
        retry_at: NEVER,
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
    let delay = RETRY_MIN.saturating_mul(2u32.saturating_pow(retries)).min(timing.retry_max).max(survey_time);
    later(now, delay)
}

/// Whether old stripes take the present code now. Waiting saves recoding everything for each of several new nodes.
pub(super) fn is_recoding_due(report: &WalkReport, situation: &Situation, now: Timestamp) -> bool {
    let is_settled = report.nodes_digest == situation.view.nodes_digest()
        && now >= later(report.nodes_changed_at, situation.timing.recode_after);
    is_settled || situation.view.erasure().settings.run_at > report.finished_run_at
}

/// Covers everything whose change calls for a walk. The topology's version would not do: it also changes with each move
/// of a placement group.
fn causes_digest(situation: &Situation) -> u64 {
    let Situation { view, status, liveness, .. } = situation;
    let (settings, mut hasher) = (view.erasure().settings, DefaultHasher::new());
    (situation.view.nodes_digest(), status.codes.is_empty()).hash(&mut hasher);
    (settings.mode.to_string(), settings.paused, settings.run_at.0).hash(&mut hasher);
    for node in view.storage_nodes() {
        let lacks_data = liveness.get(&node).is_some_and(NodeLiveness::lacks_data);
        (node.0, situation.answers(node), situation.has_failed(node), lacks_data).hash(&mut hasher);
    }
    for (source, record) in &status.reports {
        if let ReportSource::Node(node) = source {
            let wanted_at = NodeReport::from_record(record).walk_wanted_at;
            if wanted_at != NEVER {
                (node.0, wanted_at.0).hash(&mut hasher);
            }
        }
    }
    hasher.finish()
}
