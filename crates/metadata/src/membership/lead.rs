//! What only the leader of a further group does: it reports its members to group 0, and lets the wanted node lead (scale 2, 3).

use std::sync::Arc;
use std::time::Duration;

use esker_env::Clock as _;
use esker_index::command::{ChangeGroup, GroupChange, RaiseLevel};
use esker_index::records::{GroupEntry, GroupPhase};
use esker_rpc::MetadataError;
use esker_types::NodeId;
use tokio::time::Instant;

use crate::node::{Group, is_settled};

/// How long the wanted leader must be fit before it gets the lead. A node that has just started is busy, and may fail again.
const FIT_FOR: Duration = Duration::from_secs(5);
/// A node that lacks more entries would keep commands waiting while it takes over.
const LAG_MAX: u64 = 100;
/// How often a report is repeated that has not opened the group.
const REPEAT: Duration = Duration::from_secs(2);

/// What a leader remembers between two rounds.
#[derive(Default)]
pub(super) struct Lead {
    fit_since: Option<Instant>,
    reported_at: Option<Instant>,
}

impl Lead {
    /// Reports the members if the entry, which may be old, has others. Keeps the group at the format level of group 0.
    pub(super) async fn report(
        &mut self,
        group: &Arc<Group>,
        directory: &Group,
        entry: &GroupEntry,
    ) -> Result<(), MetadataError> {
        let Some((voters, learners)) = members(group) else { return Ok(()) };
        let is_needed =
            |node: &NodeId| [&entry.wanted, &voters, &learners].iter().any(|nodes| nodes.contains(node));
        let has_news = voters != entry.voters || !entry.holders.iter().all(is_needed);
        let may_open = !entry.is_open() && entry.has_wanted_voters();
        let is_repeated = may_open && self.reported_at.is_none_or(|at| at.elapsed() >= REPEAT);
        let level = directory.rows().level();
        let is_behind = group.rows().level() < level;
        // Finishing an upgrade raises the open groups, and so misses one that opens meanwhile.
        let was_missed = is_behind && entry.is_open();
        if entry.phase == GroupPhase::Abandoned || !(has_news || is_repeated || was_missed) {
            return Ok(());
        }
        self.reported_at = Some(Instant::now());
        if is_behind {
            let raised = group.propose_own(RaiseLevel { level }.into()).await?;
            raised.map_err(|refusal| MetadataError::Failed(refusal.to_string()))?;
        }
        // A deposed leader may not know of a voter that was added under an earlier epoch, and would let it delete its replica.
        if group.read_index_here().await.is_err() {
            return Ok(());
        }
        let Some((voters, learners)) = members(group) else { return Ok(()) };
        let report = ChangeGroup {
            group: group.id(),
            epoch: entry.epoch,
            change: GroupChange::Report { voters, learners },
        };
        // It is refused if the plan has changed, which the next round sees.
        directory.propose_own(report.into()).await.map(drop)
    }

    /// Hands the lead to the node that should have it, once that has been fit for a while.
    pub(super) async fn hand_back(&mut self, group: &Group, entry: &GroupEntry) {
        let is_near =
            |node: NodeId| group.status().members.iter().any(|it| it.node == node && it.lag <= LAG_MAX);
        let is_fit = |node: &NodeId| {
            let conditions = group.conditions();
            *node != group.node()
                && conditions.has_room(*node)
                && !conditions.failed_disks().contains(node)
                && group.time().shows(*node, group.time().now())
                && group.best_follower(|other| other == *node).is_some()
        };
        let Some(wanted) = entry.wanted.first().copied().filter(is_fit) else {
            self.fit_since = None;
            return;
        };
        if self.fit_since.get_or_insert_with(Instant::now).elapsed() >= FIT_FOR && is_near(wanted) {
            self.fit_since = None;
            group.hand_over_to(wanted).await;
        }
    }
}

/// The voters and the learners, both sorted. None while they change.
fn members(group: &Group) -> Option<(Vec<NodeId>, Vec<NodeId>)> {
    group.observe().look(|metrics| {
        let membership = metrics.membership_config.membership();
        let ids = |nodes: &mut dyn Iterator<Item = u64>| nodes.map(NodeId).collect();
        (is_settled(metrics) && membership.get_joint_config().len() == 1)
            .then(|| (ids(&mut membership.voter_ids()), ids(&mut membership.non_write_voter_ids())))
    })
}
