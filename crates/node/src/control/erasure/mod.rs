//! What operators ask and command about erasure coding.

mod margin;
mod plan;
mod status;

pub(super) use margin::stripe_margin;
pub(super) use status::{problems, status, warnings};

use super::agreed;
use super::changes::Intent;
use super::node::{Member, json};
use crate::settings::check_parity;
use esker_client::api::cluster::erasure::Erasure;
use esker_client::api::cluster::upgrade::COMMAND;
use esker_cluster::ClusterView;
use esker_index::command::SetErasure;
use esker_index::query::ErasureStatus;
use esker_rpc::{ControlError, ErasureChange, ErasureRequest, SettingsChange};
use esker_types::{ErasureMode, FormatLevel, Timestamp};
use std::num::NonZeroU64;

/// `view` must be fresh, so that the member's format level is, too.
pub(super) async fn answer(
    member: &Member,
    view: &ClusterView,
    request: ErasureRequest,
) -> Result<String, ControlError> {
    let is_supported = member.proposals.level() >= FormatLevel::Five;
    let unfinished = format!("erasure coding needs format level 5; finish the upgrade with {COMMAND}");
    match request {
        ErasureRequest::Status => {}
        ErasureRequest::Plan(mode) => {
            let rows = rows(member).await?;
            let plan = plan::plan(view, &rows, &member.report.nodes(view), mode);
            let mut plan = plan.map_err(ControlError::Refused)?;
            let fit = Intent::Convert { replicas: None, mode }
                .check_room(view, &rows, &|node| member.census.liveness.of(node));
            plan.notes.extend(fit.err().map(|refusal| refusal.to_string()));
            plan.notes.extend((!is_supported).then_some(unfinished));
            return json(&plan);
        }
        _ if !is_supported => return Err(ControlError::Refused(unfinished)),
        ErasureRequest::Change(change) => set(member, view, change).await?,
        ErasureRequest::Run => run(member, view).await?,
    }
    json(&current(member).await?)
}

async fn current(member: &Member) -> Result<Erasure, ControlError> {
    let view = member.views.refresh().await.map_err(|error| ControlError::Unavailable(error.to_string()))?;
    let (rows, liveness) = (rows(member).await?, |node| member.census.liveness.of(node));
    Ok(status(&view, &rows, &member.report.nodes(&view), &liveness, member.report.now()))
}

async fn rows(member: &Member) -> Result<ErasureStatus, ControlError> {
    member.census.status().await.map_err(|error| ControlError::Unavailable(error.to_string()))
}

/// Checks all settings before it changes any. They still take two commands, so an error says how far it came.
async fn set(member: &Member, view: &ClusterView, change: ErasureChange) -> Result<(), ControlError> {
    let command = checked(view, change).map_err(ControlError::Refused)?;
    let has_others = change.others != SettingsChange::default();
    let others = if has_others { agreed::changed(view.settings(), change.others)? } else { None };
    let (replicas, mode) = (change.others.replicas, change.mode);
    if replicas > Some(view.settings().replicas) || mode.is_some_and(|mode| mode != ErasureMode::Off) {
        let rows = rows(member).await?;
        Intent::Convert { replicas, mode }
            .check_room(view, &rows, &|node| member.census.liveness.of(node))?;
    }
    member.proposals.set_erasure(command).await?;
    let Some(settings) = others else { return Ok(()) };
    member.proposals.set_settings(settings).await.map_err(|error| {
        ControlError::Unavailable(format!(
            "the erasure settings were changed, but replicas and voters may not have been ({error}); repeat the command"
        ))
    })
}

fn checked(view: &ClusterView, change: ErasureChange) -> Result<SetErasure, String> {
    let ErasureChange { mode, accepts_single_parity, after, bytes_per_second, .. } = change;
    if mode.is_none() && after.is_none() && bytes_per_second.is_none() {
        return Err("no erasure setting is given".to_owned());
    }
    if let Some(mode @ ErasureMode::Code(code)) = mode {
        view.stripe_topology(|_| false).shares(code).map_err(|misfit| misfit.to_string())?;
        check_parity(mode, accepts_single_parity)?;
    }
    let bytes_per_second = bytes_per_second.map(NonZeroU64::get);
    Ok(SetErasure { mode, after, bytes_per_second, ..SetErasure::default() })
}

async fn run(member: &Member, view: &ClusterView) -> Result<(), ControlError> {
    if let Some(why) = status::blocked(view) {
        return Err(ControlError::Refused(why));
    }
    // Reports of the last run must not count for this one, even if the clock was ahead then.
    let run_at = member.report.now().max(Timestamp(view.erasure().settings.run_at.0 + 1));
    member.proposals.set_erasure(SetErasure { run_at: Some(run_at), ..SetErasure::default() }).await
}

#[cfg(test)]
mod testing {
    use crate::control::status::{Disk, Node};
    use esker_cluster::ClusterView;
    use esker_cluster::topology::NodeRecord;
    use esker_index::records::ErasureRecord;
    use esker_rpc::testing::sample;
    use esker_types::{ErasureSettings, NodeId, NodeInfo, NodeState};

    pub(super) fn settings(mode: &str) -> ErasureSettings {
        ErasureSettings { mode: mode.parse().unwrap(), ..ErasureSettings::default() }
    }

    /// Node `n` has the `n`th host and weight, and 1,000 empty bytes for each unit of weight. All answer.
    pub(super) fn cluster(hosts: &[(&str, u32)], settings: ErasureSettings) -> (ClusterView, Vec<Node>) {
        let numbered = (0..).map(NodeId).zip(hosts);
        let records = numbered.clone().map(|(id, &(host, weight))| {
            let info = NodeInfo { weight, ..sample::node_info("", host) };
            (id, NodeRecord { info, state: NodeState::Active })
        });
        let nodes = numbered.map(|(id, &(host, weight))| {
            let bytes = u64::from(weight) * 1000;
            Node {
                id: id.to_string(),
                state: "active".to_owned(),
                host: host.to_owned(),
                reachable: Some(true),
                placement_groups: 1,
                disk: Some(Disk { capacity_bytes: bytes, free_bytes: bytes, ..Disk::default() }),
                ..Node::default()
            }
        });
        let topology = sample::topology(records, []);
        (ClusterView::with_erasure(topology, ErasureRecord { settings, ever_on: true }), nodes.collect())
    }
}
