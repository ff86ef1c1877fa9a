//! The progress of erasure coding, as nodes and the walk record it in report rows.
//!
//! The numbers of the figures are part of the stored format, and are never reused. A missing figure is 0, and an unknown
//! one is ignored, so releases can add figures.

use esker_index::query::ErasureStatus;
use esker_index::records::{ReportRecord, ReportSource};
use esker_types::{NodeId, Timestamp};

/// The number of the first figure of [`WalkReport::overdue`].
const OVERDUE_FIRST: u8 = 27;

/// A storage node's background coding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeReport {
    /// Blobs that this node is to code and has not coded yet.
    pub uncoded_blobs: u64,
    /// Their bytes.
    pub uncoded_bytes: u64,
    /// Bytes of its replicas of coded blobs that it has not deleted yet.
    pub surplus_bytes: u64,
    /// Blobs whose replicas have no majority for one digest (erasure 10).
    pub disputed_blobs: u64,
    /// When it last found damage that only a walk of the stripes can repair.
    pub walk_wanted_at: Timestamp,
    /// The `run_at` for which it completed a pass with nothing left to do.
    pub finished_run_at: Timestamp,
}

impl NodeReport {
    /// The report in a row.
    pub fn from_record(record: &ReportRecord) -> NodeReport {
        NodeReport {
            uncoded_blobs: figure(record, 1),
            uncoded_bytes: figure(record, 2),
            surplus_bytes: figure(record, 3),
            disputed_blobs: figure(record, 4),
            walk_wanted_at: Timestamp(figure(record, 5)),
            finished_run_at: Timestamp(figure(record, 6)),
        }
    }

    /// The figures of its row, for `PutReport`.
    pub fn figures(&self) -> Vec<(u8, u64)> {
        vec![
            (1, self.uncoded_blobs),
            (2, self.uncoded_bytes),
            (3, self.surplus_bytes),
            (4, self.disputed_blobs),
            (5, self.walk_wanted_at.0),
            (6, self.finished_run_at.0),
        ]
    }
}

/// The findings of the walk over all stripe rows (erasure 20).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WalkReport {
    /// When the latest walk began.
    pub started_at: Timestamp,
    /// When a walk last ended.
    pub finished_at: Timestamp,
    /// The version of the topology that the walk worked from.
    pub topology_version: u64,
    /// The `run_at` for which a walk ended with nothing left to do.
    pub finished_run_at: Timestamp,
    /// Stripes that it saw.
    pub stripes: u64,
    /// Those with a shard that is missing, damaged, or on a node that does not answer.
    pub damaged: u64,
    /// Those that are not lost, but have no shard to spare.
    pub without_spare: u64,
    /// Those that are lost, whichever nodes return, unless an operator has accepted that.
    pub unreadable: u64,
    /// Those that exceed a limit for nodes, hosts or zones (erasure 1).
    pub misplaced: u64,
    /// Bytes of shards that are still to be moved.
    pub to_move_bytes: u64,
    /// Bytes of blobs that are still to be recoded.
    pub to_recode_bytes: u64,
    /// How many more nodes the weakest stripe can lose. Meaningless without stripes.
    pub node_tolerance: u64,
    /// How many more hosts the weakest stripe can lose. Meaningless without stripes.
    pub host_tolerance: u64,
    /// When a walk last completed its first count of all stripes.
    pub surveyed_at: Timestamp,
    /// Stripes that can't be read now, but can once nodes or disks return.
    pub unavailable: u64,
    /// Shards that are still on draining, failed or lost nodes.
    pub stranded_shards: u64,
    /// Stripes that the restart of one process would leave below k shards, until they are repaired or moved (erasure 30).
    pub restart_blockers: u64,
    /// Stripes for which that is so although they are complete and well placed: the cluster has too few machines.
    pub on_one_server: u64,
    /// A digest of the nodes, settings and requests that the latest walk began with. A change of them starts a walk.
    pub causes_digest: u64,
    /// A digest of the active storage nodes.
    pub nodes_digest: u64,
    /// When a walk first saw that digest.
    pub nodes_changed_at: Timestamp,
    /// When to walk again because of recent damage (erasure 39); 0 for never.
    pub repeat_at: Timestamp,
    /// When to retry the work that is left; 0 for never.
    pub retry_at: Timestamp,
    /// The [`health_digest`](super::health_digest) that held for all of the pass that made the counts; 0 once they are
    /// out of date.
    pub counted_digest: u64,
    /// Shards that lost stripes have on lost or removed nodes. They are never rebuilt.
    pub abandoned_shards: u64,
    /// Shards that lost stripes have on draining nodes. Those that a finished walk has left there can't be moved.
    pub stuck_shards: u64,
    /// The nodes that were overdue when the latest walk began, so that a restart does not forget them (erasure 21).
    pub overdue: [Option<NodeId>; 8],
    /// When the last walk began that counted the stripes of all groups; 0 if any was damaged.
    pub whole_at: Timestamp,
    /// Stripes that are lost, and whose loss an operator has accepted.
    pub accepted_losses: u64,
}

impl WalkReport {
    /// The report among the others; all zero before the first walk.
    pub fn of(status: &ErasureStatus) -> WalkReport {
        let found = status.reports.iter().find(|(source, _)| *source == ReportSource::Walk);
        found.map(|(_, record)| WalkReport::from_record(record)).unwrap_or_default()
    }

    /// Whether the counts still hold, as far as the leader has noticed. A walk that only repeats another keeps them valid.
    pub fn is_surveyed(&self) -> bool {
        self.counted_digest != 0
    }

    /// The report in a row.
    pub fn from_record(record: &ReportRecord) -> WalkReport {
        let mut overdue = (OVERDUE_FIRST..).map(|number| figure(record, number));
        WalkReport {
            started_at: Timestamp(figure(record, 1)),
            finished_at: Timestamp(figure(record, 2)),
            topology_version: figure(record, 3),
            finished_run_at: Timestamp(figure(record, 4)),
            stripes: figure(record, 5),
            damaged: figure(record, 6),
            without_spare: figure(record, 7),
            unreadable: figure(record, 8),
            misplaced: figure(record, 9),
            to_move_bytes: figure(record, 10),
            to_recode_bytes: figure(record, 11),
            node_tolerance: figure(record, 12),
            host_tolerance: figure(record, 13),
            surveyed_at: Timestamp(figure(record, 14)),
            unavailable: figure(record, 15),
            stranded_shards: figure(record, 16),
            restart_blockers: figure(record, 17),
            on_one_server: figure(record, 18),
            causes_digest: figure(record, 19),
            nodes_digest: figure(record, 20),
            nodes_changed_at: Timestamp(figure(record, 21)),
            repeat_at: Timestamp(figure(record, 22)),
            retry_at: Timestamp(figure(record, 23)),
            counted_digest: figure(record, 24),
            abandoned_shards: figure(record, 25),
            stuck_shards: figure(record, 26),
            whole_at: Timestamp(figure(record, 35)),
            accepted_losses: figure(record, 36),
            overdue: std::array::from_fn(|_| overdue.next().filter(|id| *id != 0).map(NodeId)),
        }
    }

    /// The figures of its row, for `PutReport`.
    pub fn figures(&self) -> Vec<(u8, u64)> {
        let mut figures = vec![
            (1, self.started_at.0),
            (2, self.finished_at.0),
            (3, self.topology_version),
            (4, self.finished_run_at.0),
            (5, self.stripes),
            (6, self.damaged),
            (7, self.without_spare),
            (8, self.unreadable),
            (9, self.misplaced),
            (10, self.to_move_bytes),
            (11, self.to_recode_bytes),
            (12, self.node_tolerance),
            (13, self.host_tolerance),
            (14, self.surveyed_at.0),
            (15, self.unavailable),
            (16, self.stranded_shards),
            (17, self.restart_blockers),
            (18, self.on_one_server),
            (19, self.causes_digest),
            (20, self.nodes_digest),
            (21, self.nodes_changed_at.0),
            (22, self.repeat_at.0),
            (23, self.retry_at.0),
            (24, self.counted_digest),
            (25, self.abandoned_shards),
            (26, self.stuck_shards),
        ];
        figures.extend((OVERDUE_FIRST..).zip(self.overdue.into_iter().flatten().map(|node| node.0)));
        figures.extend([(35, self.whole_at.0), (36, self.accepted_losses)]);
        figures
    }
}

fn figure(record: &ReportRecord, number: u8) -> u64 {
    record.figures.iter().find(|(known, _)| *known == number).map_or(0, |(_, value)| *value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(count: u8) -> ReportRecord {
        ReportRecord {
            at: Timestamp(0),
            figures: (1..=count).map(|number| (number, 100 + u64::from(number))).collect(),
        }
    }

    #[test]
    fn figures_keep_their_numbers_and_unknown_ones_are_ignored() {
        assert_eq!(NodeReport::from_record(&record(20)).figures(), record(6).figures);
        assert_eq!(WalkReport::from_record(&record(40)).figures(), record(36).figures);
    }

    #[test]
    fn missing_figures_are_zero() {
        assert_eq!(
            NodeReport::from_record(&record(1)),
            NodeReport { uncoded_blobs: 101, ..NodeReport::default() }
        );
        assert_eq!(WalkReport::from_record(&record(0)), WalkReport::default());
    }
}
