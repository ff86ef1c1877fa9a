//! Counts what the background work does, for metrics and for `esker admin status`.

use esker_rpc::UNREADABLE_BLOBS_TOTAL;
use std::sync::atomic::{AtomicU64, Ordering};

/// Blobs copied from other nodes to this one.
pub(crate) const PULLED_BLOBS_TOTAL: &str = "esker_cluster_pulled_blobs_total";
/// Their bytes.
pub(crate) const PULLED_BYTES_TOTAL: &str = "esker_cluster_pulled_bytes_total";
/// Late replicas that were repaired.
pub(crate) const REPAIRS_DONE_TOTAL: &str = "esker_cluster_repairs_done_total";
/// Late replicas that the last round could not repair.
pub(crate) const REPAIRS_PENDING: &str = "esker_cluster_repairs_pending";
/// Damaged blobs that were replaced with another node's replica.
pub(crate) const DAMAGE_REPAIRED_TOTAL: &str = "esker_cluster_damage_repaired_total";
/// Reports of damage that wait to be examined.
pub(crate) const DAMAGE_PENDING: &str = "esker_cluster_damage_pending";
/// Blobs deleted because nobody committed them.
pub(crate) const ORPHANS_DELETED_TOTAL: &str = "esker_cluster_orphans_deleted_total";
/// Blobs deleted because their placement group has moved away.
pub(crate) const STRAYS_DELETED_TOTAL: &str = "esker_cluster_strays_deleted_total";
/// How often this node compared itself with its peers.
pub(crate) const AUDITS_TOTAL: &str = "esker_cluster_audits_total";
/// Replicated blobs that this node has coded.
pub(crate) const CODED_BLOBS_TOTAL: &str = "esker_erasure_coded_blobs_total";
/// Bytes of replicated blobs that this node has coded.
pub(crate) const CODED_BYTES_TOTAL: &str = "esker_erasure_coded_bytes_total";
/// Attempts to code a replicated blob that failed and will be retried.
pub(crate) const CODING_FAILURES_TOTAL: &str = "esker_erasure_coding_failures_total";
/// Shards that this node has written to repair stripes.
pub(crate) const SHARDS_REBUILT_TOTAL: &str = "esker_erasure_shards_rebuilt_total";
/// Replicas deleted because their blobs are coded.
pub(crate) const REPLICAS_DELETED_TOTAL: &str = "esker_erasure_replicas_deleted_total";
/// Replicated blobs that this node is to code, including those that are not due yet.
pub(crate) const BACKLOG_BLOBS: &str = "esker_erasure_backlog_blobs";
/// Bytes of replicated blobs that this node is to code.
pub(crate) const BACKLOG_BYTES: &str = "esker_erasure_backlog_bytes";
/// Bytes of replicas that this node still keeps although their blobs are coded.
pub(crate) const SURPLUS_BYTES: &str = "esker_erasure_surplus_bytes";
/// Blobs that this node does not code because their replicas disagree.
pub(crate) const DISPUTED_BLOBS: &str = "esker_erasure_disputed_blobs";

/// A number that only grows, and the metric that shows it.
#[derive(Debug)]
pub(super) struct Counter {
    name: &'static str,
    value: AtomicU64,
}

impl Counter {
    const fn new(name: &'static str) -> Counter {
        Counter { name, value: AtomicU64::new(0) }
    }

    pub(super) fn add(&self, by: u64) {
        self.value.fetch_add(by, Ordering::Relaxed);
        metrics::counter!(self.name).increment(by);
    }

    pub(super) fn get(&self) -> u64 {
        self.value.load(Ordering::Relaxed)
    }
}

/// A number that goes up and down. Its metric is the sum over the nodes of the process.
#[derive(Debug)]
pub(super) struct Gauge {
    name: &'static str,
    value: AtomicU64,
}

impl Gauge {
    const fn new(name: &'static str) -> Gauge {
        Gauge { name, value: AtomicU64::new(0) }
    }

    pub(super) fn set(&self, value: u64) {
        let before = self.value.swap(value, Ordering::Relaxed);
        #[allow(
            clippy::cast_precision_loss,
            reason = "metrics are doubles; counts of work are far below 2^53"
        )]
        metrics::gauge!(self.name).increment(value as f64 - before as f64);
    }

    pub(super) fn get(&self) -> u64 {
        self.value.load(Ordering::Relaxed)
    }
}

impl Drop for Gauge {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// The counters of one node.
#[derive(Debug)]
pub(super) struct Counters {
    pub(super) pulled_blobs: Counter,
    pub(super) pulled_bytes: Counter,
    pub(super) unreadable: Counter,
    pub(super) repairs_done: Counter,
    pub(super) repairs_pending: Gauge,
    pub(super) damage_repaired: Counter,
    pub(super) damage_pending: Gauge,
    pub(super) orphans_deleted: Counter,
    pub(super) strays_deleted: Counter,
    pub(super) audits: Counter,
    pub(super) coded_blobs: Counter,
    pub(super) coded_bytes: Counter,
    pub(super) coding_failures: Counter,
    pub(super) shards_rebuilt: Counter,
    pub(super) replicas_deleted: Counter,
    pub(super) backlog_blobs: Gauge,
    pub(super) backlog_bytes: Gauge,
    pub(super) surplus_bytes: Gauge,
    pub(super) disputed_blobs: Gauge,
}

impl Default for Counters {
    fn default() -> Counters {
        Counters {
            pulled_blobs: Counter::new(PULLED_BLOBS_TOTAL),
            pulled_bytes: Counter::new(PULLED_BYTES_TOTAL),
            unreadable: Counter::new(UNREADABLE_BLOBS_TOTAL),
            repairs_done: Counter::new(REPAIRS_DONE_TOTAL),
            repairs_pending: Gauge::new(REPAIRS_PENDING),
            damage_repaired: Counter::new(DAMAGE_REPAIRED_TOTAL),
            damage_pending: Gauge::new(DAMAGE_PENDING),
            orphans_deleted: Counter::new(ORPHANS_DELETED_TOTAL),
            strays_deleted: Counter::new(STRAYS_DELETED_TOTAL),
            audits: Counter::new(AUDITS_TOTAL),
            coded_blobs: Counter::new(CODED_BLOBS_TOTAL),
            coded_bytes: Counter::new(CODED_BYTES_TOTAL),
            coding_failures: Counter::new(CODING_FAILURES_TOTAL),
            shards_rebuilt: Counter::new(SHARDS_REBUILT_TOTAL),
            replicas_deleted: Counter::new(REPLICAS_DELETED_TOTAL),
            backlog_blobs: Gauge::new(BACKLOG_BLOBS),
            backlog_bytes: Gauge::new(BACKLOG_BYTES),
            surplus_bytes: Gauge::new(SURPLUS_BYTES),
            disputed_blobs: Gauge::new(DISPUTED_BLOBS),
        }
    }
}
