//! The metrics of this crate, and gauges that show the cluster as this node sees it.

use crate::background::{NodeLiveness, under_replicated_groups, unwritable_groups};
use crate::view::ClusterView;
use crate::write::arrival;
use esker_metric::label_of;
use esker_types::{NodeId, NodeState};
use std::time::Duration;

esker_metric::catalogue! {
    /// The metrics of this crate. Its gauges are updated every two seconds, and all nodes show the same cluster, except for
    /// what has not reached them yet.
    pub const METRICS;

    NODES = gauge("esker_cluster_nodes",
        "Nodes by state, without removed ones").by(&[label_of("state", &["active", "draining", "lost"])]);
    NODES_SILENT = gauge("esker_cluster_nodes_silent",
        "Storage nodes that have not answered this node for 10 s, without lost ones");
    METADATA_SILENT_SECONDS = gauge("esker_cluster_metadata_silent_seconds",
        "Time since this node last heard from a metadata leader with a majority");
    PLACEMENT_GROUPS = gauge("esker_cluster_placement_groups",
        "Placement groups; 0 until the cluster has decided where data goes");
    MOVING = gauge("esker_cluster_placement_groups_moving",
        "Placement groups that are moving to other nodes");
    WAITING = gauge("esker_cluster_placement_groups_to_move",
        "Placement groups that wait for their turn to move");
    UNDER_REPLICATED = gauge("esker_cluster_placement_groups_under_replicated",
        "Placement groups with fewer complete replicas than they should have");
    UNWRITABLE = gauge("esker_cluster_placement_groups_unwritable",
        "Placement groups that take no data, because no majority of their nodes answers with a disk that takes data");
    pub(crate) PUTS_STALE_TOTAL = counter("esker_cluster_puts_stale_total",
        "Puts that met a move of their placement group, and were repeated or failed");
    pub(crate) REPLICAS_LATE_TOTAL = counter("esker_cluster_replicas_late_total",
        "Replicas that were not on disk yet when their put was answered");
    pub(crate) ARRIVAL_CODED_BYTES_TOTAL = counter("esker_erasure_arrival_coded_bytes_total",
        "Uploaded bytes that were stored as stripes on arrival");
    pub(crate) ARRIVAL_FALLBACK_BYTES_TOTAL = counter("esker_erasure_arrival_fallback_bytes_total",
        "Uploaded bytes that should have been coded on arrival but were stored as replicas, to be coded later")
        .by(&[label_of("reason", arrival::Fallback::LABELS)]);
    pub(crate) MEMORY_USED_BYTES = gauge("esker_erasure_memory_used_bytes",
        "Bytes of `--erasure-memory` that uploads have reserved");
    pub(crate) MEMORY_SPARE_BYTES = gauge("esker_erasure_memory_spare_bytes",
        "Bytes of `--erasure-memory` that were reserved at the peak, and are not now");
    pub(crate) READS_HEDGED_TOTAL = counter("esker_cluster_reads_hedged_total",
        "Reads that also asked a second replica, or other shards, because the first was slow");
    pub(crate) REPLICAS_FAILED_TOTAL = counter("esker_cluster_replica_reads_failed_total",
        "Reads of a replica that failed");
    pub(crate) SHARDS_FAILED_TOTAL = counter("esker_cluster_shard_reads_failed_total",
        "Reads of a shard that failed");
    pub(crate) READS_DEGRADED_TOTAL = counter("esker_cluster_reads_degraded_total",
        "Reads of a coded blob that decoded because a shard was missing or slow");
    pub(crate) DECODED_BYTES_TOTAL = counter("esker_cluster_read_decoded_bytes_total",
        "Bytes that reads decoded from other shards");
    /// Shards that a reader found wrong or missing, and that a worker then rebuilt.
    pub(crate) SHARDS_REPLACED_TOTAL = counter("esker_cluster_wrong_shards_replaced_total",
        "Shards that were rebuilt because encrypted data did not decrypt");
    pub(crate) REPLICAS_REPLACED_TOTAL = counter("esker_cluster_wrong_replicas_replaced_total",
        "Replicas of encrypted data that did not decrypt and were replaced");
    pub(crate) PULLED_BLOBS_TOTAL = counter("esker_cluster_pulled_blobs_total",
        "Blobs fetched from other nodes because this node lacked them");
    pub(crate) PULLED_BYTES_TOTAL = counter("esker_cluster_pulled_bytes_total",
        "Bytes fetched from other nodes because this node lacked them");
    pub(crate) UNREADABLE_BLOBS_TOTAL = counter(esker_rpc::UNREADABLE_BLOBS_TOTAL,
        "Times that a read or a repair found neither an intact replica of a blob nor enough shards, without accepted losses");
    pub(crate) REPAIRS_DONE_TOTAL = counter("esker_cluster_repairs_done_total",
        "Late replicas repaired on this node");
    pub(crate) REPAIRS_PENDING = gauge("esker_cluster_repairs_pending",
        "Late replicas on this node that the last round could not repair");
    pub(crate) DAMAGE_REPAIRED_TOTAL = counter("esker_cluster_damage_repaired_total",
        "Damaged replicas and shards that were replaced");
    pub(crate) DAMAGE_PENDING = gauge("esker_cluster_damage_pending",
        "Reports of damaged blobs that wait to be checked");
    pub(crate) ORPHANS_DELETED_TOTAL = counter("esker_cluster_orphans_deleted_total",
        "Blobs deleted because no version refers to them");
    pub(crate) STRAYS_DELETED_TOTAL = counter("esker_cluster_strays_deleted_total",
        "Blobs deleted because their placement group has moved to other nodes");
    pub(crate) AUDITS_TOTAL = counter("esker_cluster_audits_total",
        "Times that this node compared all its placement groups with their other replicas");
    pub(crate) CODED_BLOBS_TOTAL = counter("esker_erasure_coded_blobs_total",
        "Replicated blobs that this node has coded");
    pub(crate) CODED_BYTES_TOTAL = counter("esker_erasure_coded_bytes_total",
        "Bytes of replicated blobs that this node has coded");
    pub(crate) CODING_FAILURES_TOTAL = counter("esker_erasure_coding_failures_total",
        "Attempts to code a replicated blob that failed and will be retried");
    pub(crate) SHARDS_REBUILT_TOTAL = counter("esker_erasure_shards_rebuilt_total",
        "Shards that this node has written to repair stripes");
    pub(crate) REPLICAS_DELETED_TOTAL = counter("esker_erasure_replicas_deleted_total",
        "Replicas deleted because their blobs are coded");
    pub(crate) BACKLOG_BLOBS = gauge("esker_erasure_backlog_blobs",
        "Replicated blobs that this node is to code, including those that are not due yet");
    pub(crate) BACKLOG_BYTES = gauge("esker_erasure_backlog_bytes",
        "Bytes of replicated blobs that this node is to code");
    pub(crate) SURPLUS_BYTES = gauge("esker_erasure_surplus_bytes",
        "Bytes of replicas that this node still keeps although their blobs are coded");
    pub(crate) DISPUTED_BLOBS = gauge("esker_erasure_disputed_blobs",
        "Blobs that this node does not code because their replicas disagree");
}

/// The cluster at one moment.
pub(crate) struct Snapshot<'a> {
    /// None before the topology is known.
    pub(crate) view: Option<&'a ClusterView>,
    pub(crate) nodes: &'a [(NodeId, NodeLiveness)],
    /// Placement groups that wait for their turn to move.
    pub(crate) waiting: usize,
    pub(crate) metadata_silent_for: Duration,
}

/// Updates the gauges.
pub(crate) fn update(snapshot: &Snapshot<'_>) {
    metrics::gauge!(METADATA_SILENT_SECONDS).set(snapshot.metadata_silent_for.as_secs_f64());
    let Some(view) = snapshot.view else { return };
    let states =
        [(NodeState::Active, "active"), (NodeState::Draining, "draining"), (NodeState::Lost, "lost")];
    for (state, name) in states {
        let nodes = view.nodes().iter().filter(|(_, record)| record.state == state).count();
        set(metrics::gauge!(NODES, "state" => name), nodes);
    }
    // Only nodes that take part are pinged.
    let silent = snapshot.nodes.iter().filter(|(_, liveness)| liveness.is_silent()).count();
    set(metrics::gauge!(NODES_SILENT), silent);
    set(metrics::gauge!(PLACEMENT_GROUPS), view.placements().len());
    set(metrics::gauge!(MOVING), view.placements().iter().filter(|state| state.moves()).count());
    set(metrics::gauge!(WAITING), snapshot.waiting);
    set(metrics::gauge!(UNDER_REPLICATED), under_replicated_groups(view, snapshot.nodes));
    set(metrics::gauge!(UNWRITABLE), unwritable_groups(view, snapshot.nodes));
}

#[expect(clippy::needless_pass_by_value, reason = "a gauge is a handle, made for this")]
fn set(gauge: metrics::Gauge, count: usize) {
    gauge.set(u32::try_from(count).map_or(f64::INFINITY, f64::from));
}
