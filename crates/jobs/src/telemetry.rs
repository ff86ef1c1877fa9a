//! The metrics of the jobs. Their names say to which layer the numbers belong, and stay as they were released.

use esker_cluster::stripe::WalkReport;
use esker_metric::{Label, Metric, label, label_of};
use esker_rpc::StripePurpose;

const BY_KIND: &[Label] = &[label("kind")];
const BY_STATE: &[Label] = &[label_of("state", &["active", "lagging", "expired"])];
const BY_DELIVERY_STATE: &[Label] = &[label_of("state", &["active", "failing", "paused"])];
const BY_TARGET_KIND: &[Label] =
    &[label_of("kind", &["webhook", "nats", "amqp", "kafka", "s3", "queue", "missing"])];
const BY_SCHEDULE_STATE: &[Label] = &[label_of("state", &["active", "failing", "paused"])];
const BY_MIRROR_STATE: &[Label] =
    &[label_of("state", &["filling", "following", "failing", "paused", "split"])];
const BY_PURPOSE: &[Label] = &[label_of("purpose", &["repair", "move", "recode"])];

pub(crate) const RUNNING: &str = "esker_jobs_running";
pub(crate) const STEPS_TOTAL: &str = "esker_jobs_steps_total";
pub(crate) const FAILURES_TOTAL: &str = "esker_jobs_failures_total";
pub(crate) const PAUSES_TOTAL: &str = "esker_jobs_pauses_total";

/// Bytes of data that were deleted after their last user went.
pub(crate) const GARBAGE_RECLAIMED_BYTES: &str = "esker_metadata_garbage_reclaimed_bytes_total";
/// Blobs whose deletion was left to a node that did not confirm it.
pub(crate) const GARBAGE_DEFERRED_BLOBS: &str = "esker_metadata_garbage_deferred_blobs_total";
/// Placement groups whose move this node began, as the leader.
pub(crate) const MOVES_BEGUN_TOTAL: &str = "esker_cluster_moves_begun_total";
pub(crate) const GROUPS_WITHOUT_QUORUM: &str = "esker_cluster_groups_without_quorum";
/// Nodes that this node declared lost, as the leader.
pub(crate) const NODES_LOST_TOTAL: &str = "esker_cluster_nodes_lost_total";

/// Versions that lifecycle rules were applied to.
pub(crate) const LIFECYCLE_SEEN: &str = "esker_lifecycle_versions_seen_total";
/// Versions that they removed for good.
pub(crate) const LIFECYCLE_REMOVED: &str = "esker_lifecycle_versions_removed_total";
/// Current objects that they deleted.
pub(crate) const LIFECYCLE_EXPIRED: &str = "esker_lifecycle_objects_expired_total";
/// Uploads that they aborted.
pub(crate) const LIFECYCLE_ABORTED: &str = "esker_lifecycle_uploads_aborted_total";

pub(crate) const FEED_READERS: &str = "esker_feed_readers";
pub(crate) const FEED_CHANGES: &str = "esker_feed_changes";

pub(crate) const DELIVERIES: &str = "esker_delivery_jobs";
pub(crate) const DELIVERY_LAG_SECONDS: &str = "esker_delivery_lag_seconds";
pub(crate) const DELIVERY_EVENTS_TOTAL: &str = "esker_delivery_events_total";
pub(crate) const DELIVERY_FAILURES_TOTAL: &str = "esker_delivery_failures_total";
pub(crate) const DELIVERY_GAPS_TOTAL: &str = "esker_delivery_gaps_total";
pub(crate) const REPLICATION_FAILED_TOTAL: &str = "esker_replication_failed_objects_total";
pub(crate) const QUEUE_MESSAGES: &str = "esker_queue_messages";

pub(crate) const MIRRORS: &str = "esker_mirror_buckets";
pub(crate) const MIRROR_LAG_SECONDS: &str = "esker_mirror_lag_seconds";

pub(crate) const SNAPSHOT_PINS: &str = "esker_snapshot_pins";
pub(crate) const SNAPSHOT_KEPT_BYTES: &str = "esker_snapshot_kept_bytes";
pub(crate) const SNAPSHOT_SCHEDULES: &str = "esker_snapshot_schedules";

const STRIPES_DAMAGED: &str = "esker_erasure_stripes_damaged";
const STRIPES_WITHOUT_SPARE: &str = "esker_erasure_stripes_without_spare";
const STRIPES_UNREADABLE: &str = "esker_erasure_stripes_unreadable";
const STRIPES_MISPLACED: &str = "esker_erasure_stripes_misplaced";
const BYTES_TO_MOVE: &str = "esker_erasure_bytes_to_move";
const BYTES_TO_RECODE: &str = "esker_erasure_bytes_to_recode";
pub(crate) const WALKS_TOTAL: &str = "esker_erasure_walks_total";
pub(crate) const STRIPE_CHANGES_TOTAL: &str = "esker_erasure_stripe_changes_total";
pub(crate) const STRIPE_CHANGE_FAILURES_TOTAL: &str = "esker_erasure_stripe_change_failures_total";

/// Sets the gauges that show the findings of the walk over the stripes.
pub(crate) fn show_walk(report: &WalkReport) {
    metrics::gauge!(STRIPES_DAMAGED).set(report.damaged as f64);
    metrics::gauge!(STRIPES_WITHOUT_SPARE).set(report.without_spare as f64);
    metrics::gauge!(STRIPES_UNREADABLE).set(report.unreadable as f64);
    metrics::gauge!(STRIPES_MISPLACED).set(report.misplaced as f64);
    metrics::gauge!(BYTES_TO_MOVE).set(report.to_move_bytes as f64);
    metrics::gauge!(BYTES_TO_RECODE).set(report.to_recode_bytes as f64);
}

pub(crate) fn purpose_label(purpose: StripePurpose) -> &'static str {
    match purpose {
        StripePurpose::Repair => "repair",
        StripePurpose::Move => "move",
        StripePurpose::Recode => "recode",
    }
}

/// The metrics of the jobs.
pub const METRICS: &[Metric] = &[
    Metric::counter(
        GARBAGE_RECLAIMED_BYTES,
        "Bytes of unreferenced data that this node deleted as the leader",
    ),
    Metric::counter(
        GARBAGE_DEFERRED_BLOBS,
        "Blobs of garbage that this node, as the leader, left to a node that was down to delete later",
    ),
    Metric::counter(LIFECYCLE_SEEN, "Versions that this node compared with lifecycle rules, as the leader"),
    Metric::counter(
        LIFECYCLE_REMOVED,
        "Noncurrent versions and delete markers that lifecycle rules removed for good",
    ),
    Metric::counter(LIFECYCLE_EXPIRED, "Current objects that lifecycle rules deleted, as a DELETE does"),
    Metric::counter(LIFECYCLE_ABORTED, "Unfinished uploads that lifecycle rules aborted"),
    Metric::gauge(
        FEED_READERS,
        "Readers of change feeds, lagging from half of their longest lag; 0 except on the leader",
    )
    .by(BY_STATE),
    Metric::gauge(FEED_CHANGES, "Changes that the feeds of all buckets keep; 0 except on the leader"),
    Metric::gauge(
        DELIVERIES,
        "Deliveries of a bucket's events or objects to a target; 0 except on the leader",
    )
    .by(BY_DELIVERY_STATE),
    Metric::gauge(
        DELIVERY_LAG_SECONDS,
        "Age of the oldest change that awaits delivery; 0 except on the leader",
    ),
    Metric::counter(DELIVERY_EVENTS_TOTAL, "Events, and changes to replicate, that this node has settled")
        .by(BY_TARGET_KIND),
    Metric::counter(DELIVERY_FAILURES_TOTAL, "Sends of this node that failed and will be retried")
        .by(BY_TARGET_KIND),
    Metric::counter(
        DELIVERY_GAPS_TOTAL,
        "Backlogs of deliveries that were dropped, because they expired or were skipped",
    ),
    Metric::counter(
        REPLICATION_FAILED_TOTAL,
        "Objects that this node could not replicate, and will not retry",
    ),
    Metric::gauge(QUEUE_MESSAGES, "Messages in all built-in queues; 0 except on the leader"),
    Metric::gauge(MIRRORS, "Buckets that mirror a bucket of another cluster; 0 except on the leader")
        .by(BY_MIRROR_STATE),
    Metric::gauge(
        MIRROR_LAG_SECONDS,
        "Age of the state that the slowest open mirror shows; 0 except on the leader",
    ),
    Metric::gauge(SNAPSHOT_PINS, "Snapshots, and forks that are filling; 0 except on the leader"),
    Metric::gauge(
        SNAPSHOT_KEPT_BYTES,
        "Bytes of removed versions that are kept for snapshots and mirrors; 0 except on the leader",
    ),
    Metric::gauge(SNAPSHOT_SCHEDULES, "Schedules of snapshots; 0 except on the leader").by(BY_SCHEDULE_STATE),
    Metric::counter(MOVES_BEGUN_TOTAL, "Moves of placement groups that this node started as the leader"),
    Metric::gauge(
        GROUPS_WITHOUT_QUORUM,
        "Further Raft groups with too few voters up; 0 except on the leader",
    ),
    Metric::counter(NODES_LOST_TOTAL, "Nodes that this node declared lost as the leader"),
    Metric::gauge(
        STRIPES_DAMAGED,
        "Stripes with a shard that is missing, corrupt or unreachable; 0 except on the leader",
    ),
    Metric::gauge(
        STRIPES_WITHOUT_SPARE,
        "Stripes that have no reachable shard to spare; 0 except on the leader",
    ),
    Metric::gauge(
        STRIPES_UNREADABLE,
        "Stripes that have lost too many shards to be read; 0 except on the leader",
    ),
    Metric::gauge(
        STRIPES_MISPLACED,
        "Stripes with too many shards in one host or zone; 0 except on the leader",
    ),
    Metric::gauge(BYTES_TO_MOVE, "Bytes of shards that are still to be moved; 0 except on the leader"),
    Metric::gauge(
        BYTES_TO_RECODE,
        "Bytes of blobs that do not have the present code yet; 0 except on the leader",
    ),
    Metric::counter(WALKS_TOTAL, "Walks over all stripes that this node finished as the leader"),
    Metric::counter(STRIPE_CHANGES_TOTAL, "Stripes that this node had changed as the leader").by(BY_PURPOSE),
    Metric::counter(STRIPE_CHANGE_FAILURES_TOTAL, "Changes of stripes that failed and will be retried")
        .by(BY_PURPOSE),
    Metric::gauge(RUNNING, "Jobs that this node is working on").by(BY_KIND),
    Metric::counter(STEPS_TOTAL, "Steps of jobs that succeeded on this node").by(BY_KIND),
    Metric::counter(FAILURES_TOTAL, "Steps of jobs that failed on this node and will be retried").by(BY_KIND),
    Metric::counter(PAUSES_TOTAL, "Jobs that this node paused because of a permanent error").by(BY_KIND),
];
