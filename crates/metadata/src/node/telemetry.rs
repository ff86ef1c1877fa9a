//! The metrics of the metadata layer.

use std::sync::Arc;
use std::time::Duration;

use esker_env::Clock;
use esker_index::clock::ClockDoubt;
use esker_index::query::GroupSummary;
use esker_metric::{label, label_of, node_gauge};
use esker_rpc::metadata::MetadataError;
use esker_types::GroupId;
use esker_wal::Wal;
use metrics::{Gauge, Label, histogram};

use crate::node::{Group, Role};

/// The results of a request to the metadata layer.
const RESULTS: &[&str] = &["ok", "unavailable", "unknown", "full", "failed"];

esker_metric::catalogue! {
    /// The metrics of a metadata node. Those with the label `group` are looked at every second or so.
    pub const METRICS;

    pub(super) PROPOSAL_DURATION = seconds("esker_metadata_proposal_duration_seconds",
        "Time from a command's arrival until it is committed and applied").by(&[label_of("result", RESULTS)]);
    pub(super) QUERY_DURATION = seconds("esker_metadata_query_duration_seconds",
        "Time from a query's arrival to its linearizable answer").by(&[label_of("result", RESULTS)]);
    pub(crate) APPLY_DURATION = seconds("esker_metadata_apply_duration_seconds",
        "Time to apply a batch of committed entries");
    APPLY_BUSY_RATIO = gauge("esker_metadata_apply_busy_ratio",
        "Share of time spent applying the group's entries, as a moving average over about 20 s").by(GROUP);
    LEADS = gauge("esker_metadata_leads", "1 if this node leads the group, otherwise 0").by(GROUP);
    HAS_LEADER = gauge("esker_metadata_has_leader",
        "1 if this node knows a leader of the group, otherwise 0").by(GROUP);
    TERM = gauge("esker_metadata_term", "Raft term of the group, which rises with every election").by(GROUP);
    VOTERS = gauge("esker_metadata_voters", "Voting members of the group").by(GROUP);
    LOG_ENTRIES = gauge("esker_metadata_log_entries", "Entries in this node's log of the group").by(GROUP);
    LOG_INDEX = gauge("esker_metadata_log_index", "Index of the last entry in this node's log").by(GROUP);
    APPLIED_INDEX = gauge("esker_metadata_applied_index",
        "Index of the last entry that this node has applied").by(GROUP);
    SNAPSHOT_INDEX = gauge("esker_metadata_snapshot_index",
        "Index of the last entry whose effect is synced to disk; the log may be purged up to it").by(GROUP);
    COMMIT_LAG_ENTRIES = gauge("esker_metadata_commit_lag_entries",
        "Entries in this node's log that it does not know to be committed").by(GROUP);
    APPLY_LAG_ENTRIES = gauge("esker_metadata_apply_lag_entries",
        "Committed entries that this node has not applied yet").by(GROUP);
    LAG_ENTRIES = gauge("esker_metadata_lag_entries",
        "Entries that the slowest member lacks, as seen by the leader; 0 on other nodes").by(GROUP);
    INCOMPLETE_MEMBERS = gauge("esker_metadata_incomplete_members",
        "Members that lost log entries they had acknowledged, as seen by the leader; 0 on other nodes")
        .by(GROUP);
    UNCONFIRMED_TIME = gauge("esker_metadata_unconfirmed_time_seconds",
        "How far the group's time has jumped or is ahead of the clock; 0 once the clock is corrected or confirmed with `--confirm-time`")
        .by(GROUP);
    REPAIRS = gauge("esker_metadata_repairs",
        "Late replicas that are waiting for repair, as this node knows").by(GROUP);
    GARBAGE_ENTRIES = gauge("esker_metadata_garbage_entries",
        "Deleted uploads whose data still has to be reclaimed, as this node knows").by(GROUP);
    GARBAGE_BYTES = gauge("esker_metadata_garbage_bytes",
        "Size of the data that still has to be reclaimed, as this node knows").by(GROUP);
    pub(crate) SNAPSHOTS = counter("esker_metadata_snapshots_total",
        "Snapshots that this node built (by making its rows durable), sent to a follower, or installed")
        .by(&[label_of("kind", &["built", "sent", "installed"])]);
    pub(crate) STEPS = counter("esker_metadata_membership_steps_total",
        "Membership changes that this node made as the leader").by(&[label_of("result", &["ok", "failed"])]);
    pub(crate) CLOCK_HAND_OVERS = counter("esker_metadata_clock_hand_overs_total",
        "Times that this node handed leadership over because its clock was wrong");
    pub(crate) REFUSED_APPENDS = counter("esker_metadata_refused_appends_total",
        "Entries and snapshots refused because the disk was full");
}

const GROUP: &[esker_metric::Label] = &[label("group")];

/// Shows the state of a replica.
pub(crate) fn show(group: &Group) {
    let status = group.status();
    let applied = status.applied_index.map_or(0, |applied| applied + 1);
    let committed = status.committed_index.map_or(0, |committed| committed + 1);
    let last = status.last_log_index.map_or(0, |last| last + 1);
    gauge(&group.parts.wal, group.id(), APPLY_BUSY_RATIO).set(group.apply_busy());
    set(group, LEADS, u64::from(status.role == Role::Leader));
    set(group, HAS_LEADER, u64::from(status.leader.is_some()));
    set(group, UNCONFIRMED_TIME, group.clock_doubt().map_or(0, ClockDoubt::seconds));
    set(group, TERM, status.term);
    set(group, VOTERS, status.voters.len() as u64);
    set(group, LOG_ENTRIES, status.log_entries());
    set(group, LOG_INDEX, status.last_log_index.unwrap_or(0));
    set(group, APPLIED_INDEX, status.applied_index.unwrap_or(0));
    set(group, SNAPSHOT_INDEX, status.snapshot_index.unwrap_or(0));
    set(group, COMMIT_LAG_ENTRIES, last.saturating_sub(committed));
    set(group, APPLY_LAG_ENTRIES, committed.saturating_sub(applied));
    let incomplete = status.members.iter().filter(|member| member.lost_entries).count();
    set(group, INCOMPLETE_MEMBERS, incomplete as u64);
    set(group, LAG_ENTRIES, status.members.iter().map(|member| member.lag).max().unwrap_or(0));
}

/// Shows what the rows of a replica count.
pub(crate) fn show_summary(group: &Group, summary: &GroupSummary) {
    set(group, REPAIRS, summary.repairs);
    set(group, GARBAGE_ENTRIES, summary.garbage_entries);
    set(group, GARBAGE_BYTES, summary.garbage_bytes);
}

/// Zeroes the gauges of a replica that has stopped for good. They can't be removed, and their last values could raise alerts.
pub(super) fn clear(directory: &Group, id: GroupId) {
    let by_group = METRICS.iter().filter(|metric| metric.labels.iter().any(|label| label.name == "group"));
    by_group.for_each(|metric| gauge(&directory.parts.wal, id, metric.name).set(0.0));
}

fn gauge(wal: &Wal, id: GroupId, metric: &'static str) -> Gauge {
    node_gauge(metric, wal.dir(), [Label::new("group", id.0.to_string())])
}

fn set(group: &Group, metric: &'static str, value: u64) {
    // A gauge is a float; counts are far below where it is inexact.
    #[allow(clippy::cast_precision_loss, reason = "see above")]
    gauge(&group.parts.wal, group.id(), metric).set(value as f64);
}

/// Measures one request.
#[derive(Debug)]
pub(super) struct Timer {
    clock: Arc<dyn Clock>,
    started: Duration,
    metric: &'static str,
}

impl Timer {
    pub(super) fn start(group: &Group, metric: &'static str) -> Timer {
        let clock = Arc::clone(&group.parts.clock);
        Timer { started: clock.monotonic(), clock, metric }
    }

    /// Records how long it took, and passes its result on.
    pub(super) fn finish<T>(self, result: Result<T, MetadataError>) -> Result<T, MetadataError> {
        // With literal labels the macro allocates nothing.
        let histogram = match &result {
            Ok(_) => histogram!(self.metric, "result" => "ok"),
            Err(MetadataError::Unavailable(_)) => histogram!(self.metric, "result" => "unavailable"),
            Err(MetadataError::Unknown(_)) => histogram!(self.metric, "result" => "unknown"),
            Err(MetadataError::Full | MetadataError::Rationed) => histogram!(self.metric, "result" => "full"),
            Err(MetadataError::Failed(_)) => histogram!(self.metric, "result" => "failed"),
        };
        histogram.record(self.clock.monotonic().saturating_sub(self.started).as_secs_f64());
        result
    }
}
