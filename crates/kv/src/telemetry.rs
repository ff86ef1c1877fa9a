//! The metrics of the engines.

use std::path::Path;

use esker_metric::node_gauge;

esker_metric::catalogue! {
    /// The metrics of the engines.
    pub const METRICS;

    CORRUPT = gauge("esker_kv_corrupt",
        "1 from when the node finds its index corrupt until that is rebuilt or recovered");
    /// Moved by fjall's upkeep.
    DEAD_BYTES = gauge("esker_kv_dead_bytes",
        "Estimated bytes of deleted rows, such as small objects, that are still in the index's tables");
    RECLAIMED_BYTES = counter("esker_kv_reclaimed_bytes_total",
        "Bytes freed by rewriting tables of the index without their deleted rows");
    /// Moved by fjall's chores.
    WAITING_JOURNALS = gauge("esker_kv_waiting_journals",
        "Full journals of the index (64 MB each) that wait for their rows to be written out as tables");
}

pub(crate) fn corrupt(store: &Path, is_corrupt: bool) {
    node_gauge(CORRUPT, store, []).set(f64::from(is_corrupt));
}

#[expect(clippy::cast_precision_loss, reason = "nobody has so many")]
pub(crate) fn waiting_journals(store: &Path, count: usize) {
    node_gauge(WAITING_JOURNALS, store, []).set(count as f64);
}

#[expect(clippy::cast_precision_loss, reason = "it is an estimate")]
pub(crate) fn dead_bytes(store: &Path, bytes: u64) {
    node_gauge(DEAD_BYTES, store, []).set(bytes as f64);
}

pub(crate) fn reclaimed(bytes: u64) {
    metrics::counter!(RECLAIMED_BYTES).increment(bytes);
}
