//! Carries a new node into its cluster: asks, decides, acts, until the node belongs to one.

use super::expand::expanded;
use super::founding::FoundingError;
use super::plan::{Plan, PlanStage};
use super::seeds::check_one_cluster;
use super::{Answer, Clearance, Decision, Founding, Waiting, decide};
use crate::settings::Beginning;
use esker_env::Random;
use esker_rpc::transport::{NodeAddress, WRONG_DATE};
use esker_rpc::{Control, ControlError, Formation, Hello, JoinStage};
use esker_storage::Affiliation;
use esker_types::{ClusterId, FormatLevel, NodeId};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a peer may take to say who it is: its name may have to be looked up first.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a peer may take to write down its cluster.
const FORM_TIMEOUT: Duration = Duration::from_secs(10);
/// Between two rounds of questions.
const PAUSE: Duration = Duration::from_millis(300);
const TO_UPGRADE: &str =
    "to reach format level 5, which --disk needs: upgrade all its nodes, and run esker admin upgrade finish";

/// Reaches the control of other nodes by address.
pub(crate) trait Peers: Send + Sync + 'static {
    /// The control of whoever is there. Returns at once.
    ///
    /// # Errors
    /// The address is of no use, and why.
    fn control(&self, address: &str) -> Result<Arc<dyn Control>, String>;
}

/// Whether so many founders suffice for the settings, or else why not.
type Suffice<'a> = dyn Fn(usize) -> Result<(), String> + Sync + 'a;

/// What to do about a peer that denies this node's calls for this reason.
pub(crate) fn remedy(denial: &str) -> &'static str {
    if denial.contains(WRONG_DATE) {
        "Correct the clock that is wrong"
    } else {
        "The nodes of a cluster need the same secret (--cluster-secret-file, ESKER_CLUSTER_SECRET)"
    }
}

/// Why a node got no cluster.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum SettleError {
    #[error("the cluster: {0}")]
    Founding(#[from] FoundingError),
    #[error("{seed} does not let this node join: {why}. {}", remedy(.why))]
    Denied { seed: String, why: String },
    #[error(
        "--join names {seed}, which is in cluster {other}, but this node's data belongs to cluster {own}. Stores can't be merged. \
         To keep this one, correct or remove --join. To join the other, copy out what you need, and start with empty directories"
    )]
    OtherCluster { seed: String, other: ClusterId, own: ClusterId },
    #[error("--join names {0} and {1}, which are in different clusters: name members of only one")]
    TwoClusters(String, String),
    #[error("erasure: {0}")]
    TooFew(String),
    #[error("the node is stopping")]
    Stopped,
}

/// A node that belongs to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settled {
    /// The cluster that it formed, joined, or already had.
    pub cluster: ClusterId,
    /// The members of the first group, if this node is the one that begins it, and has yet to set the cluster up.
    pub(crate) begins: Option<Vec<(NodeId, String)>>,
}

/// Waits until the node belongs to a cluster, and does what it takes.
pub(crate) async fn settle(
    founding: &Arc<Founding>,
    beginning: &Beginning,
    clearance: &Clearance,
    suffice: &Suffice<'_>,
    peers: &dyn Peers,
    random: &dyn Random,
    waiting: &Waiting,
) -> Result<Settled, SettleError> {
    loop {
        let own = founding.own();
        if let Some(cluster) = own.affiliation.cluster() {
            // A node counts as a member once its log has begun, which is before a founder has set the cluster up.
            let adopted = own.affiliation == Affiliation::Adopted(cluster);
            let is_unfinished =
                |plan: &Plan| plan.stage == PlanStage::Starting || adopted && plan.has_begun();
            waiting.end();
            let begun = own.plan.filter(|plan| is_unfinished(plan) && plan.formation.cluster == cluster);
            return Ok(Settled { cluster, begins: begun.map(|plan| plan.formation.members) });
        }
        let reason = match beginning {
            Beginning::Alone => {
                let objection = clearance.objection();
                if objection.is_none() {
                    // Only now: the code may be that of a cluster which is about to invite this node.
                    suffice(1).map_err(SettleError::TooFew)?;
                    let members = vec![(own.node, own.address)];
                    founding.plan(Formation { cluster: new_cluster(random), members }).await?;
                    founding.begin().await?;
                }
                objection
            }
            Beginning::Peers(_) => form(founding, clearance, suffice, peers, random, waiting).await?,
            Beginning::Join(seeds) => join(founding, seeds, peers).await?,
            Beginning::AwaitJoin => Some("an operator to add this node (esker admin node add)".to_owned()),
        };
        if let Some(reason) = reason {
            waiting.tell(reason);
            pause(founding).await?;
        }
    }
}

/// One round of forming a cluster. Returns what it waits for, if it does.
async fn form(
    founding: &Arc<Founding>,
    clearance: &Clearance,
    suffice: &Suffice<'_>,
    peers: &dyn Peers,
    random: &dyn Random,
    waiting: &Waiting,
) -> Result<Option<String>, SettleError> {
    let mut own = founding.own();
    let others = own.peers.iter().filter(|peer| **peer != own.address);
    let answers = ask(peers, others).await;
    for (peer, answer) in &answers {
        // Either may be the one that is wrong, so neither ends.
        if let Answer::Denied(why) = answer {
            waiting.warn(&format!("{peer} does not let this node in: {why}. {}", remedy(why)));
        }
    }
    own.peers = expanded(&own, &answers);
    founding.set_peers(own.peers.clone());
    match decide(&own, &answers) {
        Decision::Wait(reason) => return Ok(Some(reason)),
        Decision::Proceed => {}
        Decision::Plan { cluster, members } => {
            if let (None, Some(objection)) = (cluster, clearance.objection()) {
                return Ok(Some(objection));
            }
            // It does not end, since a peer may come back with more disks.
            if let Err(why) = suffice(members.len()) {
                waiting.warn(&format!("the cluster is not formed, because the erasure code {why}"));
                return Ok(Some(format!("a restart with an --erasure that fits: {why}")));
            }
            let cluster = cluster.unwrap_or_else(|| new_cluster(random));
            founding.plan(Formation { cluster, members }).await?;
        }
        Decision::Tell(untold) => return Ok(tell(founding, peers, &untold).await),
        Decision::Begin => founding.begin().await?,
        Decision::Join { cluster, seed } => {
            if let Some(Answer::Said(hello)) = answers.get(&seed)
                && is_too_old(founding, hello)
            {
                return Ok(Some(format!("{seed} {TO_UPGRADE}")));
            }
            tracing::info!(%cluster, %seed, "a peer is a member of a cluster: joining that");
            founding.adopt(cluster).await?;
        }
    }
    Ok(None)
}

/// Tells the planned cluster to peers. Returns what one of them had against it.
async fn tell(founding: &Founding, peers: &dyn Peers, untold: &[String]) -> Option<String> {
    let formation = founding.own().plan?.formation;
    let calls = untold.iter().map(|address| {
        let (control, formation) = (peers.control(address), formation.clone());
        async move {
            let control = match control {
                Ok(control) => control,
                Err(why) => return Some(why),
            };
            match timeout(FORM_TIMEOUT, control.form(formation)).await {
                Ok(Ok(())) => None,
                Ok(Err(error)) => Some(format!("{address} to take part: {error}")),
                Err(_) => Some(format!("{address} to take part: no answer")),
            }
        }
    });
    join_all(calls).await.into_iter().flatten().next()
}

async fn join(
    founding: &Arc<Founding>,
    seeds: &[String],
    peers: &dyn Peers,
) -> Result<Option<String>, SettleError> {
    let (mut reasons, mut denied) = (Vec::new(), None);
    let answers = ask(peers, seeds.iter()).await;
    check_one_cluster(&answers)?;
    for (seed, answer) in answers {
        match answer {
            Answer::Said(hello) if hello.stage == JoinStage::Member && is_too_old(founding, &hello) => {
                reasons.push(format!("{seed} {TO_UPGRADE}"));
            }
            Answer::Said(Hello { stage: JoinStage::Member, cluster: Some(cluster), .. }) => {
                tracing::info!(%cluster, %seed, "joining a cluster");
                founding.adopt(cluster).await?;
                return Ok(None);
            }
            Answer::Said(_) => reasons.push(format!("{seed} to be a member of a cluster")),
            Answer::Silent(why) => reasons.push(format!("{seed}, which does not answer ({why})")),
            // Unlike a secret, a clock may be corrected while both nodes run.
            Answer::Denied(why) if why.contains(WRONG_DATE) => {
                reasons.push(format!(
                    "{seed}, whose clock is over a day from this node's: correct the wrong one"
                ));
            }
            Answer::Denied(why) => denied = Some(SettleError::Denied { seed, why }),
        }
    }
    // It would wait for ever: the cluster does not change its secret while it runs.
    denied.map_or_else(|| Ok(Some(reasons.join("; "))), Err)
}

/// Whether this is a disk's node, whose address the member's cluster may be unable to call.
fn is_too_old(founding: &Founding, member: &Hello) -> bool {
    NodeAddress::parse(&founding.hello().address).disk().is_some() && member.levels.marked < FormatLevel::Five
}

/// The address of the node that answered: that of a process reaches any of its disks' nodes.
pub(crate) fn exact_address(asked: String, hello: &Hello) -> String {
    match (NodeAddress::parse(&asked).disk(), NodeAddress::parse(&hello.address).disk()) {
        (None, Some(disk)) => asked + disk,
        _ => asked,
    }
}

/// Asks others who they are, all at once.
pub(crate) async fn ask(
    peers: &dyn Peers,
    addresses: impl Iterator<Item = &String>,
) -> BTreeMap<String, Answer> {
    let calls = addresses.map(|address| {
        let control = peers.control(address);
        async move { (address.clone(), hello(control).await) }
    });
    join_all(calls).await.into_iter().collect()
}

async fn hello(control: Result<Arc<dyn Control>, String>) -> Answer {
    let control = match control {
        Ok(control) => control,
        Err(why) => return Answer::Silent(why),
    };
    match timeout(HELLO_TIMEOUT, control.hello()).await {
        Ok(Ok(hello)) => Answer::Said(hello),
        Ok(Err(ControlError::Denied(why))) => Answer::Denied(why),
        Ok(Err(error)) => Answer::Silent(error.to_string()),
        Err(_) => Answer::Silent("nothing came in time".to_owned()),
    }
}

/// Waits a while, or until another node changed what this one belongs to.
async fn pause(founding: &Founding) -> Result<(), SettleError> {
    let mut affiliation = founding.affiliation();
    let changed = affiliation.wait_for(|affiliation| *affiliation != Affiliation::Empty);
    match timeout(PAUSE, changed).await {
        Ok(Err(_)) => Err(SettleError::Stopped),
        Ok(Ok(_)) | Err(_) => Ok(()),
    }
}

fn new_cluster(random: &dyn Random) -> ClusterId {
    ClusterId(random.uuid_v4())
}
