//! Counts what the background work does, for metrics and for `esker admin status`.

use crate::telemetry;
use std::sync::atomic::{AtomicU64, Ordering};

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
            pulled_blobs: Counter::new(telemetry::PULLED_BLOBS_TOTAL),
            pulled_bytes: Counter::new(telemetry::PULLED_BYTES_TOTAL),
            unreadable: Counter::new(telemetry::UNREADABLE_BLOBS_TOTAL),
            repairs_done: Counter::new(telemetry::REPAIRS_DONE_TOTAL),
            repairs_pending: Gauge::new(telemetry::REPAIRS_PENDING),
            damage_repaired: Counter::new(telemetry::DAMAGE_REPAIRED_TOTAL),
            damage_pending: Gauge::new(telemetry::DAMAGE_PENDING),
            orphans_deleted: Counter::new(telemetry::ORPHANS_DELETED_TOTAL),
            strays_deleted: Counter::new(telemetry::STRAYS_DELETED_TOTAL),
            audits: Counter::new(telemetry::AUDITS_TOTAL),
            coded_blobs: Counter::new(telemetry::CODED_BLOBS_TOTAL),
            coded_bytes: Counter::new(telemetry::CODED_BYTES_TOTAL),
            coding_failures: Counter::new(telemetry::CODING_FAILURES_TOTAL),
            shards_rebuilt: Counter::new(telemetry::SHARDS_REBUILT_TOTAL),
            replicas_deleted: Counter::new(telemetry::REPLICAS_DELETED_TOTAL),
            backlog_blobs: Gauge::new(telemetry::BACKLOG_BLOBS),
            backlog_bytes: Gauge::new(telemetry::BACKLOG_BYTES),
            surplus_bytes: Gauge::new(telemetry::SURPLUS_BYTES),
            disputed_blobs: Gauge::new(telemetry::DISPUTED_BLOBS),
        }
    }
}
