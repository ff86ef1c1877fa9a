//! The metrics of this crate, and gauges that show the cluster as this node sees it.

use crate::background::counters as background;
use crate::background::{NodeLiveness, under_replicated_groups, unwritable_groups};
use crate::read::{
    DECODED_BYTES_TOTAL, READS_DEGRADED_TOTAL, READS_HEDGED_TOTAL, REPLICAS_FAILED_TOTAL, SHARDS_FAILED_TOTAL,
};
use crate::recover::REPLICAS_REPLACED_TOTAL;
use crate::store::{PUTS_STALE_TOTAL, REPLICAS_LATE_TOTAL};
use crate::stripe::SHARDS_REPLACED_TOTAL;
use crate::view::ClusterView;
use crate::write::{arrival, pool};
use esker_metric::{Metric, label_of};
use esker_types::{NodeId, NodeState};
use std::time::Duration;

const NODES: &str = "esker_cluster_nodes";
const NODES_SILENT: &str = "esker_cluster_nodes_silent";
const METADATA_SILENT_SECONDS: &str = "esker_cluster_metadata_silent_seconds";
const PLACEMENT_GROUPS: &str = "esker_cluster_placement_groups";
const MOVING: &str = "esker_cluster_placement_groups_moving";
const WAITING: &str = "esker_cluster_placement_groups_to_move";
const UNDER_REPLICATED: &str = "esker_cluster_placement_groups_under_replicated";
const UNWRITABLE: &str = "esker_cluster_placement_groups_unwritable";

/// The metrics of this crate. Its gauges are updated every two seconds, and all nodes show the same cluster, except for
/// what has not reached them yet.
pub const METRICS: &[Metric] = &[
    Metric::gauge(NODES, "Nodes by state, without removed ones")
        .by(&[label_of("state", &["active", "draining", "lost"])]),
    Metric::gauge(NODES_SILENT, "Storage nodes that have not answered this node for 10 s, without lost ones"),
    Metric::gauge(
        METADATA_SILENT_SECONDS,
        "Time since this node last heard from a metadata leader with a majority",
    ),
    Metric::gauge(PLACEMENT_GROUPS, "Placement groups; 0 until the cluster has decided where data goes"),
    Metric::gauge(MOVING, "Placement groups that are moving to other nodes"),
    Metric::gauge(WAITING, "Placement groups that wait for their turn to move"),
    Metric::gauge(UNDER_REPLICATED, "Placement groups with fewer complete replicas than they should have"),
    Metric::gauge(
        UNWRITABLE,
        "Placement groups that take no data, because no majority of their nodes answers with a disk that takes data",
    ),
    Metric::counter(
        PUTS_STALE_TOTAL,
        "Puts that met a move of their placement group, and were repeated or failed",
    ),
    Metric::counter(REPLICAS_LATE_TOTAL, "Replicas that were not on disk yet when their put was answered"),
    Metric::counter(arrival::CODED_BYTES_TOTAL, "Uploaded bytes that were stored as stripes on arrival"),
    Metric::counter(
        arrival::FALLBACK_BYTES_TOTAL,
        "Uploaded bytes that should have been coded on arrival but were stored as replicas, to be coded later",
    )
    .by(&[label_of("reason", arrival::Fallback::LABELS)]),
    Metric::gauge(pool::MEMORY_USED_BYTES, "Bytes of `--erasure-memory` that uploads have reserved"),
    Metric::gauge(pool::MEMORY_SPARE_BYTES, "Bytes of `--erasure-memory` in buffers that are kept for reuse"),
    Metric::counter(
        READS_HEDGED_TOTAL,
        "Reads that also asked a second replica, or other shards, because the first was slow",
    ),
    Metric::counter(REPLICAS_FAILED_TOTAL, "Reads of a replica that failed"),
    Metric::counter(SHARDS_FAILED_TOTAL, "Reads of a shard that failed"),
    Metric::counter(
        READS_DEGRADED_TOTAL,
        "Reads of a coded blob that decoded because a shard was missing or slow",
    ),
    Metric::counter(DECODED_BYTES_TOTAL, "Bytes that reads decoded from other shards"),
    Metric::counter(SHARDS_REPLACED_TOTAL, "Shards that were rebuilt because encrypted data did not decrypt"),
    Metric::counter(
        REPLICAS_REPLACED_TOTAL,
        "Replicas of encrypted data that did not decrypt and were replaced",
    ),
    Metric::counter(
        background::PULLED_BLOBS_TOTAL,
        "Blobs fetched from other nodes because this node lacked them",
    ),
    Metric::counter(
        background::PULLED_BYTES_TOTAL,
        "Bytes fetched from other nodes because this node lacked them",
    ),
    Metric::counter(
        esker_rpc::UNREADABLE_BLOBS_TOTAL,
        "Times that a read or a repair found neither an intact replica of a blob nor enough shards, without accepted losses",
    ),
    Metric::counter(background::REPAIRS_DONE_TOTAL, "Late replicas repaired on this node"),
    Metric::gauge(
        background::REPAIRS_PENDING,
        "Late replicas on this node that the last round could not repair",
    ),
    Metric::counter(background::DAMAGE_REPAIRED_TOTAL, "Damaged replicas and shards that were replaced"),
    Metric::gauge(background::DAMAGE_PENDING, "Reports of damaged blobs that wait to be checked"),
    Metric::counter(background::ORPHANS_DELETED_TOTAL, "Blobs deleted because no version refers to them"),
    Metric::counter(
        background::STRAYS_DELETED_TOTAL,
        "Blobs deleted because their placement group has moved to other nodes",
    ),
    Metric::counter(
        background::AUDITS_TOTAL,
        "Times that this node compared all its placement groups with their other replicas",
    ),
    Metric::counter(background::CODED_BLOBS_TOTAL, "Replicated blobs that this node has coded"),
    Metric::counter(background::CODED_BYTES_TOTAL, "Bytes of replicated blobs that this node has coded"),
    Metric::counter(
        background::CODING_FAILURES_TOTAL,
        "Attempts to code a replicated blob that failed and will be retried",
    ),
    Metric::counter(background::SHARDS_REBUILT_TOTAL, "Shards that this node has written to repair stripes"),
    Metric::counter(background::REPLICAS_DELETED_TOTAL, "Replicas deleted because their blobs are coded"),
    Metric::gauge(
        background::BACKLOG_BLOBS,
        "Replicated blobs that this node is to code, including those that are not due yet",
    ),
    Metric::gauge(background::BACKLOG_BYTES, "Bytes of replicated blobs that this node is to code"),
    Metric::gauge(
        background::SURPLUS_BYTES,
        "Bytes of replicas that this node still keeps although their blobs are coded",
    ),
    Metric::gauge(
        background::DISPUTED_BLOBS,
        "Blobs that this node does not code because their replicas disagree",
    ),
];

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
