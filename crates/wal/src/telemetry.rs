//! The metrics of the log.

esker_metric::catalogue! {
    /// The metrics of the log.
    pub const METRICS;

    /// Moved by the writer, once for each batch.
    pub(crate) FSYNC_DURATION = seconds("esker_wal_fsync_duration_seconds",
        "Duration of a write and fdatasync of the log; every write waits for one");
    pub(crate) BATCH_RECORDS = counts("esker_wal_batch_records",
        "Records that shared one fdatasync of the log");
    pub(crate) WRITTEN_BYTES = counter("esker_wal_written_bytes_total", "Bytes written to the log, in whole pages");
    /// Moved when segments come and go.
    pub(crate) SEGMENTS = gauge("esker_wal_segments", "Segment files of the log in use");
}
