//! What may be lost if a node is given up, told so that an operator can weigh it (erasure 21). Pure.

use super::changes::{HasAll, only_with};
use esker_client::format::counted;
use esker_cluster::ClusterView;
use esker_cluster::stripe::Dependents;
use esker_types::{GroupId, NodeId};

/// Whether a node may be given up without accepting a loss; if not, what is at stake, and the `remedy`.
pub(super) fn check(
    view: &ClusterView,
    old: NodeId,
    has_all: &HasAll<'_>,
    dependents: Dependents,
    remedy: &str,
) -> Result<(), String> {
    let stripes = match dependents {
        Dependents::None => None,
        Dependents::AtLeast(stripes) => Some(format!(
            "Coded objects would be lost: at least {} too few shards on nodes that answer",
            counted(stripes as u64, "stripe has", "stripes have")
        )),
        Dependents::Possible => Some(
            "Coded objects may be lost: some stripes may have too few shards on nodes that answer".to_owned(),
        ),
        Dependents::Unseen(GroupId(group)) => {
            let absent = view.storage_nodes().into_iter().find(|node| *node != old && !has_all(*node));
            let (cause, or_node) = match absent {
                Some(node) => (format!("node {node} is down or lacks data too"), " or that node"),
                None => ("they may lack other shards already".to_owned(), ""),
            };
            Some(format!(
                "Coded objects may be lost: group {group} has no majority, so its stripes can't be checked, and {cause}. \
                 Bring back the group's voters (see esker admin groups){or_node}, and try again"
            ))
        }
        Dependents::Unchecked => {
            return Err(format!(
                "stripes are being checked to see whether any needs node {old}; try again later"
            ));
        }
    };
    let bare = without_replica(view, old, has_all);
    let groups = |count: usize| counted(count as u64, "placement group has", "placement groups have");
    let replicas = match only_with(view, old, has_all) {
        0 => None,
        _ if bare > 0 => Some(format!(
            "Replicated objects of any age may be lost: {} no complete replica on nodes that answer",
            groups(bare)
        )),
        thin => Some(format!(
            "{} too few replicas left to rule out a loss: a write is acknowledged by a majority, so the remaining ones may \
             lack those from just before the failure, or from a time when they were down",
            groups(thin)
        )),
    };
    let stakes = match (stripes, replicas) {
        (None, None) => return Ok(()),
        (None, Some(replicas)) if bare > 0 => replicas,
        (None, Some(replicas)) => {
            let coded = if view.erasure().ever_on { ", and no coded data" } else { "" };
            format!("Only recent writes are at stake{coded}. {replicas}")
        }
        (Some(stripes), None) => stripes,
        (Some(stripes), Some(replicas)) => format!("{stripes}. {replicas}"),
    };
    Err(format!("there may be data that only node {old} has. {stakes}. {remedy}"))
}

/// The node's placement groups of which no other node is known to have a complete replica.
fn without_replica(view: &ClusterView, old: NodeId, has_all: &HasAll<'_>) -> usize {
    let remains = |other: &NodeId| *other != old && view.present(*other).is_some() && has_all(*other);
    view.groups_with(old)
        .filter(|state| state.replicas.contains(&old) && !state.replicas.iter().any(remains))
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::testing::view;
    use esker_types::NodeState::{Active, Lost};

    /// Why node 0 may not be given up; empty if it may. There is one placement group, and node 3 is lost.
    fn refusal(replicas: &[u64], answering: &[u64], dependents: Dependents) -> String {
        let view = view(&[(0, Active), (1, Active), (2, Active), (3, Lost)], replicas);
        check(&view, NodeId(0), &|node| answering.contains(&node.0), dependents, "Accept")
            .err()
            .unwrap_or_default()
    }

    #[test]
    fn recent_writes_are_told_from_whole_replicas() {
        assert_eq!(refusal(&[0, 1, 2], &[1, 2], Dependents::None), "");
        assert_eq!(refusal(&[0, 1], &[1], Dependents::None), "", "each write reached both");
        for thin in
            [refusal(&[0, 1, 2], &[1], Dependents::None), refusal(&[0, 1, 3], &[1, 3], Dependents::None)]
        {
            assert!(thin.contains("Only recent writes") && thin.ends_with("Accept"), "{thin}");
        }
        let bare = refusal(&[0, 3], &[1, 2, 3], Dependents::None);
        assert!(bare.contains("objects of any age") && !bare.contains("Only"), "{bare}");
    }

    // erasure 21
    #[test]
    fn stripes_are_named_whatever_the_replicas_and_must_have_been_checked() {
        for answering in [&[1, 2][..], &[1]] {
            let lost = refusal(&[0, 1, 2], answering, Dependents::AtLeast(7));
            assert!(lost.contains("would be lost: at least 7 stripes") && !lost.contains("Only"), "{lost}");
            assert!(
                refusal(&[0, 1, 2], answering, Dependents::Possible).contains("Coded objects may be lost")
            );
            assert!(refusal(&[0, 1, 2], answering, Dependents::Unchecked).ends_with("try again later"));
        }
    }
}
