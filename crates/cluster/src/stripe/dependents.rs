//! Whether stripes need a node, judged by the walk's report instead of their rows (erasure 21). Pure.

use super::{NodeReport, WalkReport};
use crate::background::NodeLiveness;
use crate::planning::LivenessOf;
use crate::view::ClusterView;
use esker_index::query::ErasureStatus;
use esker_index::records::ReportSource;
use esker_types::{GroupId, NodeId, NodeRole, NodeState, Timestamp};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// The stripes that would be unreadable without a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dependents {
    /// There are none.
    None,
    /// There are at least so many.
    AtLeast(usize),
    /// There may be some: other nodes or shards are missing too.
    Possible,
    /// There may be some in this group, which does not answer: other nodes or shards may be missing too.
    Unseen(GroupId),
    /// That is not known until the walk has counted the stripes without the node.
    Unchecked,
}

/// Covers what makes a count of shards out of date: the storage nodes, which of them are down or lack data, and the damage
/// that they have announced. Never 0. Another release may hash differently, which only makes a count seem out of date.
pub fn health_digest(view: &ClusterView, status: &ErasureStatus, liveness: &LivenessOf<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for node in view.storage_nodes() {
        let liveness = liveness(node).unwrap_or_default();
        // Processes remember different last words of a node that is down.
        (node.0, liveness.is_down(), !liveness.is_down() && liveness.lacks_data()).hash(&mut hasher);
    }
    for (source, record) in &status.reports {
        if let ReportSource::Node(node) = source {
            let wanted_at = NodeReport::from_record(record).walk_wanted_at;
            if wanted_at != Timestamp(0) {
                (node.0, wanted_at.0).hash(&mut hasher);
            }
        }
    }
    hasher.finish() | 1
}

/// The walk's report, if it counted all stripes with the nodes as they are now.
pub fn current_report(
    view: &ClusterView,
    status: &ErasureStatus,
    liveness: &LivenessOf<'_>,
) -> Option<WalkReport> {
    Some(WalkReport::of(status)).filter(|it| it.counted_digest == health_digest(view, status, liveness))
}

/// No stripe needs a node if the walk found all of them readable while it was down. Those that were committed behind the
/// walk were complete, so it is enough that their codes survive the loss of all absent nodes.
pub fn estimate_dependents(
    view: &ClusterView,
    status: &ErasureStatus,
    liveness: &LivenessOf<'_>,
    node: NodeId,
) -> Dependents {
    if status.codes.is_empty() {
        return Dependents::None;
    }
    let is_down = liveness(node).is_some_and(|liveness| liveness.is_down());
    let Some(report) = current_report(view, status, liveness).filter(|_| is_down) else {
        return Dependents::Unchecked;
    };
    // The walk has counted the shards of nodes that are gone as missing, and group 0 takes no new ones there. A further group does
    // not know the nodes, so it may have committed a late one behind the walk.
    let takes_late_shards = !view.raft_groups().further.is_empty();
    let is_absent = |other: NodeId| match view.present(other) {
        Some(_) => !liveness(other).as_ref().is_some_and(has_all),
        None => takes_late_shards,
    };
    let absent = status.nodes.iter().filter(|(other, _)| is_absent(*other)).count();
    if report.unavailable == 0 && status.codes.iter().all(|(code, _)| absent <= code.parity()) {
        Dependents::None
    } else {
        Dependents::Possible
    }
}

/// The same while a group does not answer, so that neither its stripes nor their codes are known. Every code survives the loss
/// of one shard, so none may be missing elsewhere.
pub(super) fn unseen_dependents(
    view: &ClusterView,
    status: &ErasureStatus,
    liveness: &LivenessOf<'_>,
    node: NodeId,
    group: GroupId,
) -> Dependents {
    let walk = WalkReport::of(status);
    let has_new_damage = status.reports.iter().any(|(source, record)| {
        matches!(source, ReportSource::Node(other) if *other != node)
            && NodeReport::from_record(record).walk_wanted_at > walk.whole_at
    });
    // A lost node is removed once its shards are rebuilt.
    let is_rebuilding = view
        .nodes()
        .iter()
        .any(|(_, it)| it.state == NodeState::Lost && it.info.roles.has(NodeRole::Storage));
    let is_absent = |other: NodeId| other != node && !liveness(other).as_ref().is_some_and(has_all);
    if walk.whole_at == Timestamp(0)
        || has_new_damage
        || is_rebuilding
        || walk.unavailable > 0
        || view.storage_nodes().into_iter().any(is_absent)
    {
        Dependents::Unseen(group)
    } else {
        Dependents::None
    }
}

fn has_all(node: &NodeLiveness) -> bool {
    node.silent_for.is_zero() && !node.is_down() && !node.lacks_data()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::small_clusters::view;
    use esker_index::query::Groups;
    use esker_index::records::{GroupEntry, ReportRecord, Tally};
    use esker_types::GroupId;
    use esker_types::NodeState::{Active, Lost};
    use std::time::Duration;

    fn down(nodes: &[u64]) -> impl Fn(NodeId) -> Option<NodeLiveness> {
        move |node| {
            let silent_for = Duration::from_secs(if nodes.contains(&node.0) { 60 } else { 0 });
            Some(NodeLiveness { silent_for, ..NodeLiveness::default() })
        }
    }

    /// Four active nodes and a lost one, all with shards.
    fn five() -> ClusterView {
        view(&[Active, Active, Active, Active, Lost], &[])
    }

    /// After a walk that ran while these nodes were down.
    fn counted(code: &str, nodes: &[u64], unavailable: u64) -> ErasureStatus {
        let mut status = ErasureStatus {
            nodes: (1..=5).map(|node| (NodeId(node), Tally::default())).collect(),
            codes: vec![(code.parse().unwrap(), Tally::default())],
            ..ErasureStatus::default()
        };
        let counted_digest = health_digest(&five(), &status, &down(nodes));
        let report = WalkReport { counted_digest, unavailable, without_spare: 1, ..WalkReport::default() };
        status
            .reports
            .push((ReportSource::Walk, ReportRecord { at: Timestamp(9), figures: report.figures() }));
        status
    }

    fn of_first(status: &ErasureStatus, nodes: &[u64]) -> Dependents {
        estimate_dependents(&five(), status, &down(nodes), NodeId(1))
    }

    #[test]
    fn only_a_count_that_is_newer_than_every_absence_and_all_damage_is_evidence() {
        assert_eq!(of_first(&counted("2+1", &[1], 0), &[1]), Dependents::None);
        assert_eq!(of_first(&counted("2+1", &[], 0), &[1]), Dependents::Unchecked);
        assert_eq!(of_first(&counted("2+1", &[], 0), &[]), Dependents::Unchecked, "its shards were counted");
        assert_eq!(of_first(&counted("2+2", &[1], 0), &[1, 2]), Dependents::Unchecked);

        let mut damaged = counted("2+1", &[1], 0);
        let figures = NodeReport { walk_wanted_at: Timestamp(8), ..NodeReport::default() }.figures();
        damaged.reports.push((ReportSource::Node(NodeId(2)), ReportRecord { at: Timestamp(9), figures }));
        assert_eq!(of_first(&damaged, &[1]), Dependents::Unchecked);
    }

    #[test]
    fn every_stripe_must_be_readable_and_every_code_survive_the_absent_nodes() {
        assert_eq!(of_first(&counted("2+2", &[1, 2], 0), &[1, 2]), Dependents::None);
        assert_eq!(of_first(&counted("2+1", &[1, 2], 0), &[1, 2]), Dependents::Possible);
        assert_eq!(of_first(&counted("2+2", &[1], 1), &[1]), Dependents::Possible);
    }

    // scale 9
    #[test]
    fn with_further_groups_a_lost_node_counts_as_absent_while_stripes_name_it() {
        let groups = Groups { further: vec![(GroupId(1), GroupEntry::default())], ..Groups::default() };
        let (view, mut status) = (five().with_raft_groups(groups), counted("2+1", &[1], 0));
        assert_eq!(estimate_dependents(&view, &status, &down(&[1]), NodeId(1)), Dependents::Possible);
        status.nodes.pop();
        assert_eq!(estimate_dependents(&view, &status, &down(&[1]), NodeId(1)), Dependents::None);
    }

    #[test]
    fn unseen_stripes_can_spare_a_node_only_if_they_lack_nothing_else() {
        let unseen = |view: &ClusterView, absent: &[u64], damaged_at| {
            let walk = WalkReport { whole_at: Timestamp(5), ..WalkReport::default() };
            let node = NodeReport { walk_wanted_at: Timestamp(damaged_at), ..NodeReport::default() };
            let reports =
                [(ReportSource::Walk, walk.figures()), (ReportSource::Node(NodeId(2)), node.figures())];
            let reports =
                reports.map(|(source, figures)| (source, ReportRecord { at: Timestamp(9), figures })).into();
            unseen_dependents(
                view,
                &ErasureStatus { reports, ..ErasureStatus::default() },
                &down(absent),
                NodeId(1),
                GroupId(1),
            )
        };
        let four = view(&[Active; 4], &[]);
        assert_eq!(unseen(&four, &[1], 4), Dependents::None);
        let never_whole =
            unseen_dependents(&four, &ErasureStatus::default(), &down(&[1]), NodeId(1), GroupId(1));
        assert_eq!(never_whole, Dependents::Unseen(GroupId(1)));
        assert_eq!(unseen(&four, &[1], 6), Dependents::Unseen(GroupId(1)), "the damage may not be repaired");
        assert_eq!(unseen(&four, &[1, 2], 4), Dependents::Unseen(GroupId(1)));
        assert_eq!(unseen(&five(), &[1], 4), Dependents::Unseen(GroupId(1)), "one node was given up already");
    }
}
