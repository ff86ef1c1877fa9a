//! The metrics of this crate. Their names say `gateway`, the role of the nodes that have them.

use esker_metric::Metric;

/// Moved by `breaker`.
pub(crate) const SILENT_GROUPS: &str = "esker_gateway_silent_groups";

const UNOPENED_BLOCKS_TOTAL: &str = "esker_gateway_unopened_blocks_total";

/// The metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::gauge(
        SILENT_GROUPS,
        "Metadata groups that don't answer this gateway, so that it refuses requests for them at once",
    ),
    Metric::counter(
        UNOPENED_BLOCKS_TOTAL,
        "Reads that failed because a block of encrypted data decrypts on no replica",
    ),
];

/// A block of an encrypted object decrypts on no replica.
pub(crate) fn count_unopened_block() {
    metrics::counter!(UNOPENED_BLOCKS_TOTAL).increment(1);
}
