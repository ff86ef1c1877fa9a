//! `--peers` names processes, and a process may have a node for each disk. Pure.
//!
//! Such a process lists its own nodes in place of its address. The others learn them from its answers, until all have the same
//! list, without which no cluster forms.

use super::{Answer, Own};
use esker_rpc::transport::NodeAddress;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn process(address: &str) -> &str {
    NodeAddress::parse(address).process().unwrap_or_default()
}

/// The processes that a list of peers names.
pub(super) fn processes(peers: &[String]) -> BTreeSet<&str> {
    peers.iter().map(|peer| process(peer)).collect()
}

/// Whether these peers are all in one process, which others can call.
pub(crate) fn founds_alone(peers: &[String]) -> bool {
    let processes = processes(peers);
    processes.len() == 1 && !processes.contains("")
}

/// The list of peers, with the nodes that each other process now says it has; sorted.
pub(super) fn expanded(own: &Own, answers: &BTreeMap<String, Answer>) -> Vec<String> {
    let mut peers = BTreeSet::new();
    for name in processes(&own.peers) {
        let of_process = |peers: &[String]| -> Vec<String> {
            peers.iter().filter(|peer| process(peer) == name).cloned().collect()
        };
        let listed = of_process(&own.peers);
        if name == process(&own.address) {
            peers.extend(listed);
            continue;
        }
        let told = listed.iter().find_map(|peer| match answers.get(peer) {
            Some(Answer::Said(hello)) => Some(of_process(&hello.peers)).filter(|told| !told.is_empty()),
            _ => None,
        });
        // A silent process may come back with other disks.
        peers.extend(told.unwrap_or_else(|| vec![name.to_owned()]));
    }
    peers.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::{Hello, JoinStage, Levels};
    use esker_storage::Affiliation;
    use esker_types::NodeId;

    fn list(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    /// What the first of the peers makes of the lists that others answer with.
    fn expand(peers: &str, answers: &[(&str, &str)]) -> String {
        let (node, peers) = (NodeId(1), list(peers));
        let own = Own { node, address: peers[0].clone(), peers, affiliation: Affiliation::Empty, plan: None };
        let answer = |(asked, peers): &(&str, &str)| {
            let (stage, address, levels) = (JoinStage::Empty, (*asked).to_owned(), Levels::FIRST);
            (
                address.clone(),
                Answer::Said(Hello {
                    node,
                    cluster: None,
                    stage,
                    address,
                    peers: list(peers),
                    levels,
                    metadata_nodes: Vec::new(),
                }),
            )
        };
        expanded(&own, &answers.iter().map(answer).collect()).join(" ")
    }

    #[test]
    fn each_process_is_believed_about_its_own_disks_only() {
        let answers = [("b:1", "a:1/z b:1/x b:1/y c:1/z"), ("c:1", "a:1 b:1 c:1")];
        assert_eq!(expand("a:1/x a:1/y b:1 c:1", &answers), "a:1/x a:1/y b:1/x b:1/y c:1");
        assert_eq!(expand("a:1 b:1 c:1", &answers), "a:1 b:1/x b:1/y c:1");
        assert_eq!(expand("a:1 b:1", &[("b:1", "d:1")]), "a:1 b:1");
    }

    #[test]
    fn a_process_that_comes_back_with_other_disks_is_learned_again() {
        assert_eq!(expand("a:1 b:1/x b:1/y", &[("b:1/y", "a:1 b:1/y b:1/z")]), "a:1 b:1/y b:1/z");
        assert_eq!(expand("a:1 b:1/x b:1/y", &[]), "a:1 b:1");
    }
}
