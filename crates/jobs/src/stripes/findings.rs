//! What is wrong with stripes, counted for the report. Pure.

use esker_cluster::stripe::WalkReport;
use esker_durability::stripe::Tolerance;

/// The findings for one stripe, or their sum. The counts are those of [`WalkReport`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Findings {
    pub(super) stripes: u64,
    pub(super) damaged: u64,
    pub(super) without_spare: u64,
    pub(super) unavailable: u64,
    pub(super) unreadable: u64,
    pub(super) accepted_losses: u64,
    pub(super) misplaced: u64,
    /// Without balancing, whose backlog is a property of the nodes.
    pub(super) to_move_bytes: u64,
    pub(super) to_recode_bytes: u64,
    pub(super) stranded_shards: u64,
    pub(super) abandoned_shards: u64,
    pub(super) stuck_shards: u64,
    pub(super) restart_blockers: u64,
    pub(super) on_one_server: u64,
    /// The weakest stripe's. Lost stripes have none: they have nothing left to lose.
    pub(super) tolerance: Option<Tolerance>,
}

impl Findings {
    pub(super) fn add(&mut self, other: &Findings) {
        self.combine(other, u64::saturating_add);
        let weakest = |a: Tolerance, b: Tolerance| Tolerance {
            nodes: a.nodes.min(b.nodes),
            hosts: a.hosts.min(b.hosts),
        };
        self.tolerance = self.tolerance.into_iter().chain(other.tolerance).reduce(weakest);
    }

    /// Accounts for a changed stripe. The tolerance can only rise with the next complete count.
    pub(super) fn replace(&mut self, before: &Findings, after: &Findings) {
        self.add(after);
        self.combine(before, u64::saturating_sub);
    }

    fn combine(&mut self, other: &Findings, with: fn(u64, u64) -> u64) {
        *self = Findings {
            stripes: with(self.stripes, other.stripes),
            damaged: with(self.damaged, other.damaged),
            without_spare: with(self.without_spare, other.without_spare),
            unavailable: with(self.unavailable, other.unavailable),
            unreadable: with(self.unreadable, other.unreadable),
            accepted_losses: with(self.accepted_losses, other.accepted_losses),
            misplaced: with(self.misplaced, other.misplaced),
            to_move_bytes: with(self.to_move_bytes, other.to_move_bytes),
            to_recode_bytes: with(self.to_recode_bytes, other.to_recode_bytes),
            stranded_shards: with(self.stranded_shards, other.stranded_shards),
            abandoned_shards: with(self.abandoned_shards, other.abandoned_shards),
            stuck_shards: with(self.stuck_shards, other.stuck_shards),
            restart_blockers: with(self.restart_blockers, other.restart_blockers),
            on_one_server: with(self.on_one_server, other.on_one_server),
            tolerance: self.tolerance,
        };
    }

    /// A report with these findings, and with so many bytes that balancing is still to move.
    pub(super) fn report(&self, schedule: &WalkReport, to_balance_bytes: u64) -> WalkReport {
        WalkReport {
            stripes: self.stripes,
            damaged: self.damaged,
            without_spare: self.without_spare,
            unavailable: self.unavailable,
            unreadable: self.unreadable,
            accepted_losses: self.accepted_losses,
            misplaced: self.misplaced,
            to_move_bytes: self.to_move_bytes + to_balance_bytes,
            to_recode_bytes: self.to_recode_bytes,
            stranded_shards: self.stranded_shards,
            abandoned_shards: self.abandoned_shards,
            stuck_shards: self.stuck_shards,
            restart_blockers: self.restart_blockers,
            on_one_server: self.on_one_server,
            node_tolerance: self.tolerance.map_or(0, |tolerance| tolerance.nodes as u64),
            host_tolerance: self.tolerance.map_or(0, |tolerance| tolerance.hosts as u64),
            ..*schedule
        }
    }
}
