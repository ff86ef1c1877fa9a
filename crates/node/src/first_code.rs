//! `--erasure`: the code of a cluster that is being formed.

use crate::proposals::Proposals;
use crate::settings::ClusterSettings;
use esker_client::api::cluster::upgrade::COMMAND;
use esker_cluster::ViewHandle;
use esker_durability::Domain;
use esker_durability::stripe::{NodeStatus, StripeNode, Topology};
use esker_index::command::SetErasure;
use esker_types::{ErasureMode, FormatLevel, NodeId, NodeRole};
use std::time::Duration;

const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// Few, because a founder that is gone for good must not keep the others from serving.
const LEVEL_RETRIES: usize = 3;
/// How long a new node leaves to the one that begins the cluster to set its code.
pub(crate) const FORMING_TIME: Duration = Duration::from_secs(30);

/// Refuses a named code that so many founders can't hold. Their hosts and zones are not known yet, so status reports a breach of
/// those limits. Founders without the storage role expect other nodes to join.
pub fn check(settings: &ClusterSettings, nodes: usize) -> Result<(), String> {
    let stores = settings.roles.has(NodeRole::Storage);
    let (ErasureMode::Code(code), true) = (settings.new_cluster.mode(), stores) else { return Ok(()) };
    let node = |id| {
        let domain = Domain { zone: String::new(), host: String::new() };
        StripeNode { id: NodeId(id), weight: 1, domain, status: NodeStatus::Healthy }
    };
    let topology = Topology::new(&(0..nodes as u64).map(node).collect::<Vec<_>>());
    topology.shares(code).map(drop).map_err(|misfit| {
        format!("{misfit} (each --disk is a node). Without --erasure, the code follows the number of nodes")
    })
}

/// Tries to raise the format level, and again while it `is_too_low`: a founder may miss one call.
pub(crate) async fn reach_level<F: Future<Output = ()>>(
    raise: impl Fn() -> F,
    is_too_low: impl Fn() -> bool,
) {
    raise().await;
    for _ in 0..LEVEL_RETRIES {
        if !is_too_low() {
            return;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
        raise().await;
    }
}

/// Warns, after `delay`, if the cluster has another mode than the flag.
pub(crate) async fn warn_if_ignored(given: ErasureMode, delay: Duration, views: ViewHandle) {
    tokio::time::sleep(delay).await;
    let view = loop {
        match views.refresh().await {
            Ok(view) => break view,
            Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
        }
    };
    let mode = view.erasure().settings.mode;
    if mode != given {
        tracing::warn!(
            "--erasure {given} is ignored, because it applies only while a cluster is formed, and this one has {mode}: remove the setting, or run esker admin cluster set --erasure {given}"
        );
    }
}

/// Commits the mode, unless the cluster has had one.
pub(crate) async fn commit(mode: ErasureMode, proposals: &Proposals, views: &ViewHandle) {
    if mode == ErasureMode::Off {
        return;
    }
    loop {
        let error = match views.refresh().await {
            Ok(view) if view.erasure().ever_on || view.erasure().settings.mode != ErasureMode::Off => return,
            Ok(_) if proposals.level() < FormatLevel::Five => {
                tracing::info!(
                    "erasure coding is off below format level 5. To turn it on, run {COMMAND}, then esker admin cluster set --erasure {mode}"
                );
                return;
            }
            Ok(_) => {
                match proposals.set_erasure(SetErasure { mode: Some(mode), ..SetErasure::default() }).await {
                    // The next view has the code, for this node's first uploads.
                    Ok(()) => continue,
                    Err(error) => error.to_string(),
                }
            }
            Err(error) => error.to_string(),
        };
        tracing::info!(error, "waiting to set the erasure code");
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test(start_paused = true)]
    async fn a_missed_call_is_repeated_but_a_dead_founder_is_not_awaited() {
        for (needed, expected) in [(0, 1), (2, 2), (usize::MAX, 1 + LEVEL_RETRIES)] {
            let attempts = Cell::new(0);
            let raise = || async { attempts.set(attempts.get() + 1) };
            reach_level(raise, || attempts.get() < needed).await;
            assert_eq!(attempts.get(), expected);
        }
    }
}
