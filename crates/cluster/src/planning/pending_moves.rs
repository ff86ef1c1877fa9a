//! How many moves are still to begin. Moves begin a few at a time, so between two batches nothing moves although more is
//! to come.

use super::{LivenessOf, moves};
use crate::topology::PlacementState;
use crate::view::ClusterView;

/// How many placement groups are to move and wait for their turn.
pub fn pending_moves(view: &ClusterView, liveness: &LivenessOf<'_>) -> usize {
    let planned = moves(view, usize::MAX, liveness);
    // A move under way that is sent to other nodes is planned again, but waits for nothing.
    let is_moving = |group| view.placement(group).is_some_and(PlacementState::moves);
    planned.iter().filter(|planned| !is_moving(planned.group)).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::background::NodeLiveness;
    use crate::small_clusters;
    use esker_types::{NodeId, NodeState};
    use std::time::Duration;

    const NONE: &[u64] = &[];

    /// So many nodes, and groups on the first of them that are to move to these.
    fn view(nodes: usize, targets: &[&[u64]]) -> ClusterView {
        let groups: Vec<(&[u64], &[u64])> = targets.iter().map(|target| (&[1][..], *target)).collect();
        small_clusters::view(&vec![NodeState::Active; nodes], &groups)
    }

    #[test]
    fn what_moves_does_not_wait_and_what_waits_for_its_turn_does() {
        let liveness = |silent_for| Some(NodeLiveness { silent_for, ..NodeLiveness::default() });
        let awake = |_: NodeId| liveness(Duration::ZERO);
        assert_eq!(pending_moves(&view(1, &[NONE; 40]), &awake), 0, "there is nowhere to go");
        assert_eq!(pending_moves(&view(3, &[NONE; 40]), &awake), 40, "more than move at a time");
        assert_eq!(pending_moves(&view(3, &[&[1, 2, 3], NONE]), &awake), 1);
        let asleep = |node: NodeId| liveness(Duration::from_secs(if node.0 == 1 { 0 } else { 60 }));
        assert_eq!(
            pending_moves(&view(3, &[NONE; 40]), &asleep),
            0,
            "nothing is moved to nodes that are silent"
        );
    }
}
