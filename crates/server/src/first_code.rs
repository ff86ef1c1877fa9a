//! `--erasure`: the code of a cluster that is being formed.

use crate::proposals::Proposals;
use crate::settings::ClusterSettings;
use esker_client::api::cluster::upgrade::COMMAND;
use esker_cluster::ViewHandle;
use esker_durability::Domain;
use esker_durability::stripe::{NodeStatus, StripeNode, Topology};
use esker_index::command::SetErasure;
use esker_types::{ErasureMode, FormatLevel, NodeId};
use std::time::Duration;

const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// Few, because a founder that is gone for good must not keep the others from serving.
const LEVEL_RETRIES: usize = 3;

/// Refuses a code that a new store of so many nodes can't hold. A cluster with an address may be waiting for nodes that
/// join, so its status reports the misfit instead.
pub(crate) fn check(settings: &ClusterSettings, nodes: usize) -> Result<(), String> {
    let (ErasureMode::Code(code), None) = (settings.erasure, &settings.endpoint) else { return Ok(()) };
    let node = |id| {
        let domain = Domain { zone: String::new(), host: String::new() };
        StripeNode { id: NodeId(id), weight: 1, domain, status: NodeStatus::Healthy }
    };
    let topology = Topology::new(&(0..nodes as u64).map(node).collect::<Vec<_>>());
    topology.shares(code).map(drop).map_err(|misfit| format!("{misfit} (each --disk is a node)"))
}

/// Tries to raise the format level, and again while the code `is_blocked`: a founder may miss one call.
pub(crate) async fn reach_level<F: Future<Output = ()>>(
    raise: impl Fn() -> F,
    is_blocked: impl Fn() -> bool,
) {
    raise().await;
    for _ in 0..LEVEL_RETRIES {
        if !is_blocked() {
            return;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
        raise().await;
    }
}

/// Warns if the flag names a code and the cluster has never had one.
pub(crate) async fn warn_if_unused(mode: ErasureMode, views: ViewHandle) {
    if mode == ErasureMode::Off {
        return;
    }
    let view = loop {
        match views.refresh().await {
            Ok(view) => break view,
            Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
        }
    };
    if !view.erasure().ever_on {
        tracing::warn!(
            "erasure coding is off, because --erasure applies only while a cluster is formed: run esker admin cluster set --erasure {mode}"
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
            Ok(view) if view.erasure().ever_on => return,
            Ok(_) if proposals.level() < FormatLevel::Five => {
                tracing::warn!(
                    "--erasure has no effect before the upgrade is finished: run {COMMAND}, then esker admin cluster set --erasure {mode}"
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
