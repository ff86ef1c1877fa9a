//! The metrics of a storage node.

use esker_metric::{Label, label};
use esker_rpc::{DiskCondition, DiskUsage};

/// The data directory's path, as it was given.
const DISK: &[Label] = &[label("disk")];

esker_metric::catalogue! {
    /// The metrics of a storage node.
    pub const METRICS;

    CAPACITY_BYTES = gauge("esker_storage_capacity_bytes",
        "Size of the data directory's file system; 0 if unknown").by(DISK);
    FREE_BYTES = gauge("esker_storage_free_bytes", "Free space on the data directory's file system").by(DISK);
    /// The gauge that is 0 for a failed disk. Where the disk is a node that has stopped, its process sets it.
    pub DISK_IN_USE = gauge("esker_storage_disk_in_use",
        "1 while the disk is in use, even if it is full; 0 once it has failed").by(DISK);
    FULL = gauge("esker_storage_disk_full", "1 while the disk takes no new data because it is full").by(DISK);
    pub(crate) RETIRED = gauge("esker_storage_retired",
        "1 once the disk is retired: a write could not be made durable, or several in a row failed, so it takes no data until the node restarts")
        .by(DISK);
    UNSAVED_BLOBS = gauge("esker_storage_disk_unsaved_blobs",
        "Blobs of a failed disk that are on no other disk of the node").by(DISK);
    pub(crate) LACKING = gauge("esker_storage_lacking",
        "1 while the node is recovering data that it had on a failed disk");
    pub(crate) RESCUED_BLOBS = counter("esker_storage_rescued_blobs_total",
        "Blobs copied from a retired disk to another disk of the node");
    pub(crate) RESCUED_BYTES = counter("esker_storage_rescued_bytes_total",
        "Bytes copied from a retired disk to another disk of the node");
    BLOBS = gauge("esker_storage_blobs", "Stored blobs").by(DISK);
    pub(crate) SEGMENTS = gauge("esker_storage_segments", "Segment files").by(DISK);
    pub(crate) LIVE_BYTES = gauge("esker_storage_live_bytes",
        "Bytes of segment files that belong to stored blobs").by(DISK);
    pub(crate) DEAD_BYTES = gauge("esker_storage_dead_bytes",
        "Bytes of full segment files that belong to no blob: deleted data, which compaction frees, and padding").by(DISK);
    pub(crate) PUTS = counter("esker_storage_puts_total", "Blobs stored");
    pub(crate) PUT_BYTES = counter("esker_storage_put_bytes_total", "Bytes of blobs stored");
    pub(crate) DELETES = counter("esker_storage_deletes_total", "Blobs whose deletion was requested");
    pub(crate) READ_BYTES = counter("esker_storage_read_bytes_total",
        "Bytes read and verified for clients and other nodes");
    pub(crate) REFUSED_FULL = counter("esker_storage_refused_full_total",
        "Puts refused because the disks were full");
    pub(crate) FSYNC_SECONDS = seconds("esker_storage_fsync_duration_seconds",
        "Duration of an fdatasync of a segment, or of a direct write to it").by(DISK);
    pub(crate) BATCH_REQUESTS = counts("esker_storage_commit_batch_requests",
        "Requests that shared one commit and its fdatasyncs");
    pub(crate) SCRUB_BYTES = counter("esker_storage_scrub_bytes_total", "Bytes read by scrubbing");
    pub(crate) SCRUB_CORRUPT = counter("esker_storage_scrub_corrupt_total",
        "Damaged blobs found by scrubbing");
    pub(crate) SCRUB_ROUNDS = counter("esker_storage_scrub_rounds_total",
        "Completed rounds of scrubbing through all blobs");
    pub(crate) CORRUPT = counter("esker_storage_corrupt_total",
        "Times that a read or scrubbing found a damaged blob");
    pub(crate) COMPACTED_BYTES = counter("esker_storage_compacted_bytes_total", "Bytes copied by compaction");
    pub(crate) PUNCHED_BYTES = counter("esker_storage_punched_bytes_total",
        "Bytes returned to the file system by punching holes");
}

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
