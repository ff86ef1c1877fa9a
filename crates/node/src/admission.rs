//! A starting node's admission to its cluster, and the settings, format level and code that a founder gives a new one.

use crate::control::level;
use crate::first_code;
use crate::forming::{Answer, Settled, ask};
use crate::open_stores::World;
use crate::register::Registrar;
use crate::settings::{Settings, UpgradeEnd};
use crate::start_error::StartError;
use crate::unjoined_node::UnjoinedNode;
use esker_client::api::cluster::upgrade::COMMAND;
use esker_cluster::ClusterView;
use esker_index::command::{CommandBody, SetClusterSettings};
use esker_rpc::transport::NodeAddress;
use esker_storage::Affiliation;
use esker_types::{ClusterSettings, ErasureMode, FormatLevel};
use std::sync::Arc;
use std::time::Duration;

/// Between two attempts to write down what a new cluster agrees on.
const PAUSE: Duration = Duration::from_millis(300);
/// For one attempt to read the topology.
const TOPOLOGY_TIMEOUT: Duration = Duration::from_secs(3);

/// Waits until the cluster knows the node, if it does not yet; a member need not wait for the others.
pub(crate) async fn take_in(
    unjoined_node: &UnjoinedNode,
    settled: &Settled,
    settings: &Settings,
    world: &World,
    registrar: &Registrar,
) -> Result<(), StartError> {
    let alone = settings.cluster.address().is_empty();
    let member = matches!(unjoined_node.dir.affiliation(), Affiliation::Member(_));
    if member && !alone && settled.begins.is_none() {
        return Ok(());
    }
    let given = settings.cluster.new_cluster;
    // The other founders serve without this one, so it may resume after any time, and after operators have acted.
    let found = if member && settled.begins.is_some() { Some(await_view(registrar).await?) } else { None };
    let mut has_other_settings = false;
    if let Some(founders) = &settled.begins {
        let agreed = given.agreed(founders.iter().map(|(_, address)| address.as_str()));
        has_other_settings = found.as_ref().is_some_and(|view| !may_replace_settings(view, agreed));
        if has_other_settings {
            tracing::warn!(
                "the cluster went into service without this founder, and keeps its settings: esker admin cluster set changes them"
            );
        } else {
            let agreed = CommandBody::from(SetClusterSettings { settings: agreed });
            loop {
                let error = match registrar.proposals.propose(agreed.clone()).await {
                    Ok(Ok(())) => break,
                    Ok(Err(refusal)) if refusal.is_untimely() => refusal.to_string(),
                    Ok(Err(refusal)) => {
                        tracing::warn!(%refusal, "the cluster keeps its settings: esker admin cluster set changes them");
                        break;
                    }
                    Err(error) => error.to_string(),
                };
                tracing::info!(%error, "waiting for the cluster's first group");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    registrar.register().await?;
    // Before the mark, after which no restart would repeat this.
    if settled.begins.is_some() {
        let end_upgrade =
            || end_upgrade(unjoined_node, settled, found.as_deref(), settings, world, registrar);
        let is_finished = || registrar.proposals.level() >= FormatLevel::NEWEST;
        // A store of the first release begins its cluster now, but is an upgraded one.
        let is_upgraded = unjoined_node.dir.predates_clusters();
        let mode = match (has_other_settings, is_upgraded) {
            (true, _) => ErasureMode::Off,
            (false, true) => given.erasure.unwrap_or(ErasureMode::Off),
            (false, false) => given.mode(),
        };
        let is_needed = settings.upgrade != UpgradeEnd::Held;
        first_code::reach_level(end_upgrade, || is_needed && !is_finished()).await;
        first_code::commit(mode, &registrar.proposals, &registrar.views).await;
    }
    unjoined_node.founding.mark_member().await.map_err(crate::forming::SettleError::from)?;
    Ok(())
}

/// The current topology. A node that was removed gets none, and learns of that by registering.
async fn await_view(registrar: &Registrar) -> Result<Arc<ClusterView>, StartError> {
    loop {
        if let Ok(Ok(view)) = tokio::time::timeout(TOPOLOGY_TIMEOUT, registrar.views.refresh()).await {
            return Ok(view);
        }
        // Only now, since the last founder's registration lets the leader place data by the default settings.
        registrar.register().await?;
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether a founder that resumes may still propose its settings: they override no operator's, and no data loses redundancy.
fn may_replace_settings(view: &ClusterView, agreed: ClusterSettings) -> bool {
    let current = view.settings();
    let is_lower = agreed.replicas < current.replicas || agreed.voters < current.voters;
    current == agreed || current == ClusterSettings::default() && (!is_lower || view.placements().is_empty())
}

/// Raises the format level to the newest where nobody needs an older one: on a node alone, and in a cluster that has just been
/// formed by nodes that all know it. For a founder that resumes, so must the nodes that it has `found`.
pub(crate) async fn end_upgrade(
    unjoined_node: &UnjoinedNode,
    settled: &Settled,
    found: Option<&ClusterView>,
    settings: &Settings,
    world: &World,
    registrar: &Registrar,
) {
    let newest = FormatLevel::NEWEST;
    let alone = settings.cluster.endpoint.is_none();
    let is_finished = registrar.proposals.level() >= newest;
    if is_finished || !(alone || settled.begins.is_some()) {
        return;
    }
    if settings.upgrade == UpgradeEnd::Held {
        tracing::info!("the upgrade is held: an older release can still use this data directory");
        return;
    }
    let founders = settled.begins.iter().flatten().map(|(node, address)| (*node, address));
    let joined = found.into_iter().flat_map(ClusterView::nodes).filter(|(_, record)| record.takes_part());
    let members = founders.chain(joined.map(|(node, record)| (*node, &record.info.address)));
    let members = members.filter(|(node, _)| *node != registrar.node);
    let answers = ask(&*registrar.peers, members.map(|(_, address)| address)).await;
    let knows = |answer: &Answer| matches!(answer, Answer::Said(hello) if hello.levels.newest >= newest);
    if !answers.values().all(knows) {
        tracing::info!("not all nodes are known to run this release: {COMMAND} ends the upgrade");
        return;
    }
    if alone && unjoined_node.dir.level() < newest {
        if settings.cluster.disk_node.is_some() && has_other_processes(registrar).await {
            tracing::warn!(
                "the upgrade is not finished: this disk's cluster has other servers, and needs --cluster-address"
            );
            return;
        }
        // First, so that an older release never meets what it can't read.
        level::mark(&unjoined_node.dir, &world.disk, newest).await;
        if unjoined_node.dir.level() < newest {
            return;
        }
    }
    if let Err(error) = registrar.proposals.raise_level(newest).await {
        tracing::warn!(%error, "the format level can't be raised: {COMMAND} does it, or the next start");
        return;
    }
    // The rest of the start depends on the local level, and a follower applies late unless it reads. It catches up either way.
    let _ = registrar.views.refresh().await;
}

/// Whether the cluster has nodes in other processes, which may run an older release. A disk's node starts without its
/// cluster, so the lack of a cluster address does not prove that there are none.
async fn has_other_processes(registrar: &Registrar) -> bool {
    let view = loop {
        if let Ok(Ok(view)) = tokio::time::timeout(TOPOLOGY_TIMEOUT, registrar.views.refresh()).await {
            break view;
        }
        registrar.waiting.tell(
            "a majority of the voters; if some are on other servers, give --cluster-address".to_owned(),
        );
        tokio::time::sleep(PAUSE).await;
    };
    registrar.waiting.end();
    view.nodes().iter().any(|(node, record)| {
        let address = NodeAddress::parse(&record.info.address);
        let is_sibling = address.process().is_none() && address.disk().is_some();
        *node != registrar.node && record.takes_part() && !is_sibling
    })
}
