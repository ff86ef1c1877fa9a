//! Has the product's planner found further Raft groups, and waits until they are at rest (scale 1 to 3).

use super::cluster::{LargeCluster, SETTLE_LIMIT};
use super::node::Access;
use crate::world::machine::Machine;
use esker_index::command::SetGroupCount;
use esker_index::query::GetGroups;
use esker_index::records::GroupCount;
use esker_types::{GroupId, NodeId};

/// Progress is shown after so many groups.
const SHOWN_EVERY: usize = 16;

pub(super) fn found(cluster: &mut LargeCluster, count: GroupCount) -> Result<(), String> {
    cluster.propose(SetGroupCount { count }.into())?;
    let (wanted, end) = (cluster.shape.further_groups(), cluster.elapsed() + SETTLE_LIMIT);
    let mut shown = 0;
    loop {
        let ready = ready_groups(cluster)?;
        // The planner may still move seats for balance, and a leader with them.
        if ready == wanted && cluster.settle()?.is_zero() {
            return Ok(());
        }
        let state = format!("{ready} of {wanted} groups are ready");
        if cluster.elapsed() > end {
            return Err(format!("only {state} after {} s", SETTLE_LIMIT.as_secs()));
        }
        if ready >= shown + SHOWN_EVERY {
            shown = ready;
            cluster.show_progress(&state);
        }
    }
}

/// Counts the groups that are open and have their wanted voters and leader. Simulated time passes meanwhile.
fn ready_groups(cluster: &mut LargeCluster) -> Result<usize, String> {
    let mut groups = cluster.ask(&GetGroups).unwrap_or_default().further;
    groups.retain(|(_, entry)| entry.is_open() && entry.has_wanted_voters());
    let nodes: Vec<NodeId> = cluster.machines().map(Machine::node).collect();
    let led = cluster.on_all(async move |at: usize, access: Access| {
        // The planner founds eight groups at a time, and would learn that they are open only by its next poll.
        if access.proposer.leads(GroupId::DIRECTORY) {
            let _ = access.views.refresh().await;
        }
        let own = groups.iter().filter(|(_, entry)| entry.wanted.first() == nodes.get(at));
        Ok(own.filter(|(group, _)| access.proposer.leads(*group)).count())
    })?;
    Ok(led.iter().sum())
}
