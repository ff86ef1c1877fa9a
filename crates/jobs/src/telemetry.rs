//! The metrics of the jobs. Their names say to which layer the numbers belong, and stay as they were released.

use esker_metric::{Label, Metric, label};

const BY_KIND: &[Label] = &[label("kind")];

pub(crate) const RUNNING: &str = "esker_jobs_running";
pub(crate) const STEPS_TOTAL: &str = "esker_jobs_steps_total";
pub(crate) const FAILURES_TOTAL: &str = "esker_jobs_failures_total";
pub(crate) const PAUSES_TOTAL: &str = "esker_jobs_pauses_total";

/// Bytes of data that were deleted after their last user went.
pub(crate) const GARBAGE_RECLAIMED_BYTES: &str = "esker_metadata_garbage_reclaimed_bytes_total";
/// Placement groups whose move this node began, as the leader.
pub(crate) const MOVES_BEGUN_TOTAL: &str = "esker_cluster_moves_begun_total";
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

/// The metrics of the jobs.
pub const METRICS: &[Metric] = &[
    Metric::counter(
        GARBAGE_RECLAIMED_BYTES,
        "Bytes of unreferenced data that this node deleted as the leader",
    ),
    Metric::counter(LIFECYCLE_SEEN, "Versions that this node compared with lifecycle rules, as the leader"),
    Metric::counter(
        LIFECYCLE_REMOVED,
        "Noncurrent versions and delete markers that lifecycle rules removed for good",
    ),
    Metric::counter(LIFECYCLE_EXPIRED, "Current objects that lifecycle rules deleted, as a DELETE does"),
    Metric::counter(LIFECYCLE_ABORTED, "Unfinished uploads that lifecycle rules aborted"),
    Metric::counter(MOVES_BEGUN_TOTAL, "Moves of placement groups that this node started as the leader"),
    Metric::counter(NODES_LOST_TOTAL, "Nodes that this node declared lost as the leader"),
    Metric::gauge(RUNNING, "Jobs that this node is working on").by(BY_KIND),
    Metric::counter(STEPS_TOTAL, "Steps of jobs that succeeded on this node").by(BY_KIND),
    Metric::counter(FAILURES_TOTAL, "Steps of jobs that failed on this node and will be retried").by(BY_KIND),
    Metric::counter(PAUSES_TOTAL, "Jobs that this node paused because of a permanent error").by(BY_KIND),
];
