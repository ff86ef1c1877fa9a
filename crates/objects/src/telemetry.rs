//! The metrics of this crate. Their names say `gateway`, the role of the nodes that have them.

esker_metric::catalogue! {
    /// The metrics of this crate.
    pub const METRICS;

    /// Moved by `breaker`.
    pub(crate) SILENT_GROUPS = gauge("esker_gateway_silent_groups",
        "Metadata groups that don't answer this gateway, so that it refuses requests for them at once");
    UNOPENED_BLOCKS_TOTAL = counter("esker_gateway_unopened_blocks_total",
        "Reads that failed because a block of encrypted data decrypts on no replica");
}

/// A block of an encrypted object decrypts on no replica.
pub(crate) fn count_unopened_block() {
    metrics::counter!(UNOPENED_BLOCKS_TOTAL).increment(1);
}
