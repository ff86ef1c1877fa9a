//! Checks that `--join` names the node's own cluster, and only one.

use super::expand::{process, processes};
use super::{Answer, Peers, SettleError, ask};
use esker_rpc::Hello;
use esker_types::ClusterId;
use std::collections::BTreeMap;

/// Checks the seeds of a node that already has a cluster. Its calls must not name that cluster yet, or another one would refuse them.
///
/// If some of the `members` that it last knew are on other servers, a mismatch is only logged. They may all have the same seed, and
/// another store at that address must not keep a whole cluster from starting.
pub(crate) async fn check_seeds(
    own: ClusterId,
    address: &str,
    seeds: &[String],
    members: &[String],
    peers: &dyn Peers,
) -> Result<(), SettleError> {
    let members = processes(members);
    let is_alone = members.iter().all(|server| server.is_empty() || *server == process(address));
    let unknown: Vec<String> =
        seeds.iter().filter(|seed| !members.contains(process(seed))).cloned().collect();
    for (seed, answer) in ask(peers, unknown.iter()).await {
        let mismatch = match answer {
            Answer::Said(Hello { cluster: Some(other), .. }) if other != own => {
                SettleError::OtherCluster { seed, other, own }
            }
            Answer::Said(_) => continue,
            Answer::Denied(why) => SettleError::Denied { seed, why },
            Answer::Silent(why) => {
                tracing::warn!(
                    "--join {seed} can't be checked ({why}); this node stays in its cluster, {own}"
                );
                continue;
            }
        };
        if is_alone {
            return Err(mismatch);
        }
        tracing::error!("{mismatch}. This node stays in its cluster");
    }
    Ok(())
}

/// Checks that an empty node's seeds leave no choice between clusters.
pub(super) fn check_one_cluster(answers: &BTreeMap<String, Answer>) -> Result<(), SettleError> {
    let mut clusters = answers.iter().filter_map(|(seed, answer)| match answer {
        Answer::Said(hello) => Some((seed, hello.cluster?)),
        Answer::Silent(_) | Answer::Denied(_) => None,
    });
    let Some((one, cluster)) = clusters.next() else { return Ok(()) };
    match clusters.find(|(_, other)| *other != cluster) {
        Some((other, _)) => Err(SettleError::TwoClusters(one.clone(), other.clone())),
        None => Ok(()),
    }
}
