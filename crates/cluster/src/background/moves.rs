//! Joins placement groups and cleans up after leaving them.
//!
//! **Architecture Invariant:** one task does both, one after the other. So a blob that a pull counts as present can't be
//! one that is just being deleted because the node had left its group before.

use super::fences::FENCES_PER_COMMAND;
use super::misplaced::Schedule;
use super::placement_tasks;
use super::pull::PullPlan;
use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::wake_up::WakeUp;
use esker_index::command::PlacementProgress;
use esker_types::{Fence, GroupId, PlacementGroup};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Runs until it is dropped. After a restart it resumes from the topology alone.
pub(super) async fn run(context: &TaskContext) {
    let mut wake_up = WakeUp::new(&context.views);
    let mut schedule = Schedule::default();
    // The groups that take room here. The leader must not make the node shed others for those that only await a sweep.
    let mut kept = BTreeSet::new();
    // The groups that it is joining in place of a lost node, and whose bases it has fetched.
    let mut replacing = BTreeSet::new();
    loop {
        let Some(view) = wake_up.view() else {
            wake_up.changed().await;
            continue;
        };
        kept.extend(view.groups_with(context.node).map(|state| state.group));
        report_kept(context, &kept);
        let joins = placement_tasks::joins(&view, context.node);
        let foreign = placement_tasks::foreign_groups(&view, context.node);
        schedule.keep_only(&foreign);
        // What a node has already counts towards a finished copy. So one that lost data gets it back before it copies.
        let is_lacking = context.losses.pending().borrow().is_some();
        if !is_lacking {
            let lacks_node = |group: &PlacementGroup| {
                view.placement(*group)
                    .is_some_and(|state| state.replicas.iter().any(|it| view.present(*it).is_none()))
            };
            let now: BTreeSet<_> = joins.keys().copied().filter(lacks_node).collect();
            context.pull_bases(&view, &(&now - &replacing)).await;
            replacing = now;
        }
        let has_joined = !joins.is_empty()
            && !is_lacking
            && join(context, &joins).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "could not join placement groups; trying again");
                false
            });
        let retry = context.settings.retry;
        // A join that is stuck may be waiting for the room that misplaced blobs take.
        let wait =
            if has_joined { retry } else { sweep_if_due(context, &mut schedule, &mut kept, &foreign).await };
        let wait = if joins.is_empty() { wait } else { wait.min(retry) };
        wake_up.changed_within(wait).await;
    }
}

fn report_kept(context: &TaskContext, kept: &BTreeSet<PlacementGroup>) {
    context.liveness.tenants.send_modify(|tenants| tenants.groups = kept.len() as u64);
}

/// Pulls, and reports which groups are complete. Returns whether all are.
async fn join(context: &TaskContext, joins: &PullPlan) -> Result<bool, Interrupted> {
    let pulled = context.pull(joins).await;
    report_copied(context, &pulled.complete).await?;
    if !pulled.complete.is_empty() {
        tracing::info!(complete = pulled.complete.len(), left = pulled.incomplete, "joined placement groups");
        context.views.refresh().await?;
    }
    Ok(pulled.incomplete == 0)
}

async fn report_copied(context: &TaskContext, complete: &[Fence]) -> Result<(), Interrupted> {
    for copied in complete.chunks(FENCES_PER_COMMAND) {
        let body =
            PlacementProgress { node: context.node, fenced: Vec::new(), copied: copied.to_vec() }.into();
        let _ = context.proposer.propose(GroupId::DIRECTORY, body).await??;
    }
    Ok(())
}

/// Deletes misplaced blobs if it is time to. Returns when to look again if nothing changes.
async fn sweep_if_due(
    context: &TaskContext,
    schedule: &mut Schedule,
    kept: &mut BTreeSet<PlacementGroup>,
    foreign: &BTreeSet<PlacementGroup>,
) -> Duration {
    let settings = &context.settings;
    let now = Instant::now();
    if let Some(wait) = schedule.wait(foreign, now, settings) {
        return wait;
    }
    match context.sweep_misplaced(foreign).await {
        Ok(sweep) => {
            schedule.swept(sweep, now);
            // Even groups that have blobs left: those may be waiting for room that only further moves make.
            kept.retain(|group| !foreign.contains(group));
            report_kept(context, kept);
        }
        Err(error) => {
            tracing::warn!(%error, "could not delete misplaced blobs; trying again");
            schedule.failed(now);
        }
    }
    schedule.wait(foreign, now, settings).unwrap_or(settings.retry)
}
