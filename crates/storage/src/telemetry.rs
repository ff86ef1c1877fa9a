//! The metrics of a storage node.

use esker_metric::{Label, Metric, label};
use esker_rpc::{DiskCondition, DiskUsage};

pub(crate) const SEGMENTS: &str = "esker_storage_segments";
pub(crate) const LIVE_BYTES: &str = "esker_storage_live_bytes";
pub(crate) const DEAD_BYTES: &str = "esker_storage_dead_bytes";
pub(crate) const PUTS: &str = "esker_storage_puts_total";
pub(crate) const PUT_BYTES: &str = "esker_storage_put_bytes_total";
pub(crate) const DELETES: &str = "esker_storage_deletes_total";
pub(crate) const READ_BYTES: &str = "esker_storage_read_bytes_total";
pub(crate) const REFUSED_FULL: &str = "esker_storage_refused_full_total";
pub(crate) const FSYNC_SECONDS: &str = "esker_storage_fsync_duration_seconds";
pub(crate) const BATCH_REQUESTS: &str = "esker_storage_commit_batch_requests";
pub(crate) const SCRUB_BYTES: &str = "esker_storage_scrub_bytes_total";
pub(crate) const SCRUB_CORRUPT: &str = "esker_storage_scrub_corrupt_total";
pub(crate) const SCRUB_ROUNDS: &str = "esker_storage_scrub_rounds_total";
pub(crate) const CORRUPT: &str = "esker_storage_corrupt_total";
pub(crate) const COMPACTED_BYTES: &str = "esker_storage_compacted_bytes_total";
pub(crate) const PUNCHED_BYTES: &str = "esker_storage_punched_bytes_total";
pub(crate) const RETIRED: &str = "esker_storage_retired";
const BLOBS: &str = "esker_storage_blobs";
const CAPACITY_BYTES: &str = "esker_storage_capacity_bytes";
const FREE_BYTES: &str = "esker_storage_free_bytes";
/// The gauge that is 0 for a failed disk. Where the disk is a node that has stopped, its process sets it.
pub const DISK_IN_USE: &str = "esker_storage_disk_in_use";
const FULL: &str = "esker_storage_disk_full";
const UNSAVED_BLOBS: &str = "esker_storage_disk_unsaved_blobs";
pub(crate) const LACKING: &str = "esker_storage_lacking";
pub(crate) const RESCUED_BLOBS: &str = "esker_storage_rescued_blobs_total";
pub(crate) const RESCUED_BYTES: &str = "esker_storage_rescued_bytes_total";

/// The data directory's path, as it was given.
const DISK: &[Label] = &[label("disk")];

/// The metrics of a storage node.
pub const METRICS: &[Metric] = &[
    Metric::gauge(CAPACITY_BYTES, "Size of the data directory's file system; 0 if unknown").by(DISK),
    Metric::gauge(FREE_BYTES, "Free space on the data directory's file system").by(DISK),
    Metric::gauge(DISK_IN_USE, "1 while the disk is in use, even if it is full; 0 once it has failed").by(DISK),
    Metric::gauge(FULL, "1 while the disk takes no new data because it is full").by(DISK),
    Metric::gauge(
        RETIRED,
        "1 once the disk is retired: a write could not be made durable, or several in a row failed, so it takes no data until the node restarts",
    )
    .by(DISK),
    Metric::gauge(UNSAVED_BLOBS, "Blobs of a failed disk that are on no other disk of the node").by(DISK),
    Metric::gauge(LACKING, "1 while the node is recovering data that it had on a failed disk"),
    Metric::counter(RESCUED_BLOBS, "Blobs copied from a retired disk to another disk of the node"),
    Metric::counter(RESCUED_BYTES, "Bytes copied from a retired disk to another disk of the node"),
    Metric::gauge(BLOBS, "Stored blobs").by(DISK),
    Metric::gauge(SEGMENTS, "Segment files").by(DISK),
    Metric::gauge(LIVE_BYTES, "Bytes of segment files that belong to stored blobs").by(DISK),
    Metric::gauge(DEAD_BYTES, "Bytes of full segment files that no longer belong to a blob; compaction frees them").by(DISK),
    Metric::counter(PUTS, "Blobs stored"),
    Metric::counter(PUT_BYTES, "Bytes of blobs stored"),
    Metric::counter(DELETES, "Blobs whose deletion was requested"),
    Metric::counter(READ_BYTES, "Bytes read and verified for clients and other nodes"),
    Metric::counter(REFUSED_FULL, "Puts refused because the disks were full"),
    Metric::seconds(FSYNC_SECONDS, "Duration of an fdatasync of a segment").by(DISK),
    Metric::counts(BATCH_REQUESTS, "Requests that shared one commit and its fdatasyncs"),
    Metric::counter(SCRUB_BYTES, "Bytes read by scrubbing"),
    Metric::counter(SCRUB_CORRUPT, "Damaged blobs found by scrubbing"),
    Metric::counter(SCRUB_ROUNDS, "Completed rounds of scrubbing through all blobs"),
    Metric::counter(CORRUPT, "Times that a read or scrubbing found a damaged blob"),
    Metric::counter(COMPACTED_BYTES, "Bytes copied by compaction"),
    Metric::counter(PUNCHED_BYTES, "Bytes returned to the file system by punching holes"),
];

/// Shows what other nodes are told, which they ask for every other second.
#[expect(clippy::cast_precision_loss, reason = "gauges are floating point")]
pub(crate) fn show(disk: &DiskUsage) {
    let in_use = matches!(disk.condition, DiskCondition::Sound | DiskCondition::Full);
    let gauges = [
        (CAPACITY_BYTES, disk.capacity_bytes),
        (FREE_BYTES, disk.free_bytes),
        (BLOBS, disk.blobs),
        (DISK_IN_USE, u64::from(in_use)),
        (FULL, u64::from(disk.condition == DiskCondition::Full)),
        (RETIRED, u64::from(disk.condition == DiskCondition::Retired)),
        (UNSAVED_BLOBS, if in_use { 0 } else { disk.blobs }),
    ];
    for (name, value) in gauges {
        metrics::gauge!(name, "disk" => disk.path.clone()).set(value as f64);
    }
}
