//! The metrics of the jobs. Their names say to which layer the numbers belong, and stay as they were released.

use esker_cluster::stripe::WalkReport;
use esker_metric::{Label, label, label_of};
use esker_rpc::StripePurpose;

const BY_KIND: &[Label] = &[label("kind")];
const BY_STATE: &[Label] = &[label_of("state", &["active", "lagging", "expired"])];
const BY_DELIVERY_STATE: &[Label] = &[label_of("state", &["active", "failing", "paused"])];
const BY_TARGET_KIND: &[Label] =
    &[label_of("kind", &["webhook", "nats", "amqp", "kafka", "s3", "queue", "missing"])];
const BY_SCHEDULE_STATE: &[Label] = &[label_of("state", &["active", "failing", "paused"])];
const BY_MIRROR_STATE: &[Label] =
    &[label_of("state", &["filling", "following", "failing", "paused", "split"])];
const BY_FORM: &[Label] = &[label_of("form", &["whole", "compressed", "delta"])];
const BY_PURPOSE: &[Label] = &[label_of("purpose", &["repair", "move", "recode"])];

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

esker_metric::catalogue! {
    /// The metrics of the jobs.
    pub const METRICS;

    pub(crate) GARBAGE_RECLAIMED_BYTES = counter("esker_metadata_garbage_reclaimed_bytes_total",
        "Bytes of unreferenced data that this node deleted as the leader");
    pub(crate) GARBAGE_DEFERRED_BLOBS = counter("esker_metadata_garbage_deferred_blobs_total",
        "Blobs of garbage that this node, as the leader, left to a node that was down to delete later");
    pub(crate) THIN_REWRITES = counter("esker_thin_versions_rewritten_total",
        "Versions that this node has stored in another form").by(BY_FORM);
    pub(crate) THIN_FAILURES = counter("esker_thin_versions_failed_total",
        "Versions that this node could not rewrite, because they are unreadable or damaged");
    pub(crate) THIN_LOGICAL_BYTES = gauge("esker_thin_logical_bytes",
        "Size of thin versions as clients see them, as of each bucket's last pass; 0 except on the leader");
    pub(crate) THIN_STORED_BYTES = gauge("esker_thin_stored_bytes",
        "Bytes that those versions take, before replicas and parity; 0 except on the leader");
    pub(crate) LIFECYCLE_SEEN = counter("esker_lifecycle_versions_seen_total",
        "Versions that this node compared with lifecycle rules, as the leader");
    pub(crate) LIFECYCLE_REMOVED = counter("esker_lifecycle_versions_removed_total",
        "Noncurrent versions and delete markers that lifecycle rules removed for good");
    pub(crate) LIFECYCLE_EXPIRED = counter("esker_lifecycle_objects_expired_total",
        "Current objects that lifecycle rules deleted, as a DELETE does");
    pub(crate) LIFECYCLE_ABORTED = counter("esker_lifecycle_uploads_aborted_total",
        "Unfinished uploads that lifecycle rules aborted");
    pub(crate) FEED_READERS = gauge("esker_feed_readers",
        "Readers of change feeds, lagging from half of their longest lag or with an unknown one; 0 except on the leader")
        .by(BY_STATE);
    pub(crate) FEED_CHANGES = gauge("esker_feed_changes",
        "Changes that the feeds of all buckets keep; 0 except on the leader");
    pub(crate) DELIVERIES = gauge("esker_delivery_jobs",
        "Deliveries of a bucket's events or objects to a target; 0 except on the leader")
        .by(BY_DELIVERY_STATE);
    pub(crate) DELIVERY_LAG_SECONDS = gauge("esker_delivery_lag_seconds",
        "Age of the oldest change that awaits delivery, or the time since 1970 if that is unknown; 0 except on the leader");
    pub(crate) DELIVERY_EVENTS_TOTAL = counter("esker_delivery_events_total",
        "Events, and changes to replicate, that this node has settled").by(BY_TARGET_KIND);
    pub(crate) DELIVERY_FAILURES_TOTAL = counter("esker_delivery_failures_total",
        "Sends of this node that failed and will be retried").by(BY_TARGET_KIND);
    pub(crate) DELIVERY_GAPS_TOTAL = counter("esker_delivery_gaps_total",
        "Backlogs of deliveries that were dropped, because they expired or were skipped");
    pub(crate) REPLICATION_FAILED_TOTAL = counter("esker_replication_failed_objects_total",
        "Objects that this node could not replicate, and will not retry");
    pub(crate) QUEUE_MESSAGES = gauge("esker_queue_messages",
        "Messages in all built-in queues; 0 except on the leader");
    pub(crate) MIRRORS = gauge("esker_mirror_buckets",
        "Buckets that mirror a bucket of another cluster; 0 except on the leader").by(BY_MIRROR_STATE);
    pub(crate) MIRROR_LAG_SECONDS = gauge("esker_mirror_lag_seconds",
        "Age of the state that the slowest open mirror shows; 0 except on the leader");
    pub(crate) SNAPSHOT_PINS = gauge("esker_snapshot_pins",
        "Snapshots, and forks that are filling; 0 except on the leader");
    pub(crate) SNAPSHOT_KEPT_BYTES = gauge("esker_snapshot_kept_bytes",
        "Bytes of removed versions that are kept for snapshots and mirrors; 0 except on the leader");
    pub(crate) SNAPSHOT_SCHEDULES = gauge("esker_snapshot_schedules",
        "Schedules of snapshots; 0 except on the leader").by(BY_SCHEDULE_STATE);
    pub(crate) MOVES_BEGUN_TOTAL = counter("esker_cluster_moves_begun_total",
        "Moves of placement groups that this node started as the leader");
    pub(crate) GROUPS_WITHOUT_QUORUM = gauge("esker_cluster_groups_without_quorum",
        "Further Raft groups with too few voters up; 0 except on the leader");
    pub(crate) NODES_LOST_TOTAL = counter("esker_cluster_nodes_lost_total",
        "Nodes that this node declared lost as the leader");
    STRIPES_DAMAGED = gauge("esker_erasure_stripes_damaged",
        "Stripes with a shard that is missing, corrupt or unreachable; 0 except on the leader");
    STRIPES_WITHOUT_SPARE = gauge("esker_erasure_stripes_without_spare",
        "Stripes that have no reachable shard to spare; 0 except on the leader");
    STRIPES_UNREADABLE = gauge("esker_erasure_stripes_unreadable",
        "Stripes that have lost too many shards to be read; 0 except on the leader");
    STRIPES_MISPLACED = gauge("esker_erasure_stripes_misplaced",
        "Stripes with too many shards in one host or zone; 0 except on the leader");
    BYTES_TO_MOVE = gauge("esker_erasure_bytes_to_move",
        "Bytes of shards that are still to be moved; 0 except on the leader");
    BYTES_TO_RECODE = gauge("esker_erasure_bytes_to_recode",
        "Bytes of blobs that do not have the present code yet; 0 except on the leader");
    pub(crate) WALKS_TOTAL = counter("esker_erasure_walks_total",
        "Walks over all stripes that this node finished as the leader");
    pub(crate) STRIPE_CHANGES_TOTAL = counter("esker_erasure_stripe_changes_total",
        "Stripes that this node had changed as the leader").by(BY_PURPOSE);
    pub(crate) STRIPE_CHANGE_FAILURES_TOTAL = counter("esker_erasure_stripe_change_failures_total",
        "Changes of stripes that failed and will be retried").by(BY_PURPOSE);
    pub(crate) RUNNING = gauge("esker_jobs_running", "Jobs that this node is working on").by(BY_KIND);
    pub(crate) STEPS_TOTAL = counter("esker_jobs_steps_total",
        "Steps of jobs that succeeded on this node").by(BY_KIND);
    pub(crate) FAILURES_TOTAL = counter("esker_jobs_failures_total",
        "Steps of jobs that failed on this node and will be retried").by(BY_KIND);
    pub(crate) PAUSES_TOTAL = counter("esker_jobs_pauses_total",
        "Jobs that this node paused because of a permanent error").by(BY_KIND);
}
