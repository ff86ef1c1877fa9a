//! When the format level of a cluster's data may be raised: once every node that takes part knows it, gateways included.
//!
//! Until then an operator can go back to the release that ran before. Afterwards that one can't read what is written, so the
//! marker of each data directory keeps it out.

use super::status::Status;
use crate::forming::{Answer, Peers, ask};
use esker_client::api::cluster::upgrade::{Upgrade, Upgraded};
use esker_cluster::ClusterView;
use esker_rpc::{ControlError, Hello};
use esker_types::{FormatLevel, NodeId};
use futures::future::join_all;

/// How far the upgrade has come.
pub(super) fn progress(level: FormatLevel, told: &[Told]) -> Upgrade {
    let newest = FormatLevel::NEWEST;
    let upgraded = |told: &Told| Upgraded {
        id: told.node.to_string(),
        address: told.address.clone(),
        newest_level: told.hello.as_ref().ok().map(|hello| hello.levels.newest.number()),
        serves: false,
    };
    Upgrade {
        level: level.number(),
        newest_level: newest.number(),
        hindrances: hindrances(told, newest),
        nodes: told.iter().map(upgraded).collect(),
    }
}

/// Asks every other node whether it serves.
pub(super) async fn find_serving(upgrade: &mut Upgrade, own: NodeId, peers: &dyn Peers) {
    let own = &own.to_string();
    let asked = upgrade.nodes.iter_mut().map(|node| async move {
        node.serves = node.id == *own || node.newest_level.is_some() && serves(peers, &node.address).await;
    });
    join_all(asked).await;
}

/// Whether a node answers as a member: one that starts knows no nodes yet.
async fn serves(peers: &dyn Peers, address: &str) -> bool {
    let Ok(control) = peers.control(address) else { return false };
    let status = control.status().await.ok().and_then(|json| serde_json::from_str::<Status>(&json).ok());
    status.is_some_and(|status| !status.lacks_topology())
}

/// A node that takes part, and what it says of itself; an error says why it does not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Told {
    pub(super) node: NodeId,
    pub(super) address: String,
    pub(super) hello: Result<Hello, String>,
}

/// Asks every node that takes part, but for the one that asks.
pub(super) async fn ask_all(view: &ClusterView, own: &Hello, peers: &dyn Peers) -> Vec<Told> {
    let nodes = || view.nodes().iter().filter(|(_, record)| record.takes_part());
    let others = nodes().filter(|(node, _)| *node != own.node).map(|(_, record)| &record.info.address);
    let answers = ask(peers, others).await;
    let told = nodes().map(|(node, record)| {
        let address = record.info.address.clone();
        let hello = match answers.get(&address) {
            _ if *node == own.node => Ok(own.clone()),
            Some(Answer::Said(hello)) if hello.node == *node => Ok(hello.clone()),
            Some(Answer::Said(hello)) => Err(format!("another node, {}, is at its address", hello.node)),
            Some(Answer::Silent(why) | Answer::Denied(why)) => Err(why.clone()),
            None => Err("it was not asked".to_owned()),
        };
        Told { node: *node, address, hello }
    });
    told.collect()
}

/// What is in the way of raising the level, for people: nodes that don't know it, or are down.
pub(super) fn hindrances(told: &[Told], level: FormatLevel) -> Vec<String> {
    let hindrance = |told: &Told| {
        let Told { node, address, hello } = told;
        match hello {
            Ok(hello) if hello.levels.newest >= level => None,
            Ok(_) => Some(format!("node {node} ({address}) runs an older release: upgrade it")),
            Err(why) => Some(format!(
                "node {node} ({address}) does not answer: start it, or give it up (esker admin node replace {node}): {why}"
            )),
        }
    };
    told.iter().filter_map(hindrance).collect()
}

/// The nodes whose data directories releases without this level could still open.
pub(super) fn unmarked(told: &[Told], level: FormatLevel) -> Vec<NodeId> {
    let marked = |told: &Told| told.hello.as_ref().is_ok_and(|hello| hello.levels.marked >= level);
    told.iter().filter(|told| !marked(told)).map(|told| told.node).collect()
}

/// Whether a node may join whose release knows levels up to `newest`.
///
/// # Errors
/// `Refused` if it could not read what the cluster writes.
pub(super) fn join(level: FormatLevel, newest: FormatLevel) -> Result<(), ControlError> {
    if newest >= level {
        return Ok(());
    }
    Err(ControlError::Refused(format!(
        "the cluster's data has format level {level}, and this node's release knows levels up to {newest}: start the release \
         that the other nodes run"
    )))
}

/// What people rely on in an emergency, and can't use at this level.
pub(super) fn waiting(level: FormatLevel) -> Vec<String> {
    let features = [
        (FormatLevel::Three, "undo and views (the past of buckets begins when it ends)"),
        (FormatLevel::Four, "undo jobs"),
        (FormatLevel::Four, "pausing lifecycle rules"),
    ];
    features.into_iter().filter(|(needed, _)| level < *needed).map(|(_, name)| name.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::testing::{ScriptedControl, sample};
    use esker_rpc::{Control, Levels};
    use esker_types::NodeState;
    use std::sync::Arc;

    fn told(node: u64, newest: Option<FormatLevel>, marked: FormatLevel) -> Told {
        let address = format!("{node}:1");
        let hello = newest.map(|newest| Hello {
            levels: Levels { newest, marked },
            ..sample::hello(NodeId(node), &address)
        });
        Told { node: NodeId(node), address, hello: hello.ok_or_else(|| "refused".to_owned()) }
    }

    use NodeState::{Active, Draining, Lost, Removed};

    /// Every other node, which knows the newest level.
    struct Others;

    impl Peers for Others {
        fn control(&self, address: &str) -> Result<Arc<dyn Control>, String> {
            let node = address.trim_end_matches(":1").parse().expect("the tests' addresses");
            Ok(Arc::new(ScriptedControl::good(told(node, Some(NEW), OLD).hello?, "")))
        }
    }

    #[tokio::test]
    async fn nodes_that_are_lost_or_removed_are_not_asked() {
        let record = |(node, state): (u64, NodeState)| sample::node(node, state, &format!("{node}:1"), "");
        let nodes = [(1, Active), (2, Lost), (3, Draining), (4, Removed)].map(record);
        let view = ClusterView::new(sample::topology(nodes, []));
        let own = told(1, Some(NEW), OLD).hello.expect("it answers");
        let told = ask_all(&view, &own, &Others).await;
        assert_eq!(told.iter().map(|told| told.node.0).collect::<Vec<_>>(), [1, 3]);
        assert_eq!(hindrances(&told, NEW), Vec::<String>::new());
    }

    const OLD: FormatLevel = FormatLevel::One;
    const NEW: FormatLevel = FormatLevel::NEWEST;

    #[test]
    fn old_nodes_and_silent_ones_are_in_the_way_and_named() {
        let nodes = [told(1, Some(NEW), NEW), told(2, Some(OLD), OLD), told(3, None, OLD)];
        let hindrances = hindrances(&nodes, NEW);
        assert_eq!(hindrances.len(), 2);
        assert!(hindrances[0].contains("0000000000000002 (2:1) runs an older release"), "{hindrances:?}");
        assert!(hindrances[1].contains("0000000000000003 (3:1) does not answer"), "{hindrances:?}");
        assert_eq!(super::hindrances(&nodes[..2], OLD), Vec::<String>::new());
        assert_eq!(unmarked(&nodes, NEW), [NodeId(2), NodeId(3)]);
    }

    #[test]
    fn a_node_that_can_not_read_what_is_written_does_not_join() {
        assert_eq!((join(OLD, OLD), join(OLD, NEW), join(NEW, NEW)), (Ok(()), Ok(()), Ok(())));
        assert!(
            matches!(join(NEW, OLD), Err(ControlError::Refused(why)) if why.contains("start the release"))
        );
    }
}
