//! When nothing fails any more, every further group is open and has its voters, and every bucket is in a group that may have it.

use super::{End, text};
use crate::scenarios::groups::{BUCKET, shared};
use crate::world::gateway::Reach;
use crate::world::plan::Scale;
use esker_index::records::GroupPhase;
use esker_types::{GroupId, NodeId, NodeState};

/// A group that is missing, or whose members have yet to change, if there is any (scale 1, 2).
pub(super) async fn unsettled(reach: &Reach, scale: &Scale) -> Result<Option<String>, String> {
    let Some(grouping) = scale.features.grouping else { return Ok(None) };
    let view = reach.views.refresh().await.map_err(text)?;
    let groups = view.raft_groups();
    if shared(groups).len() != usize::from(grouping.count.get()) {
        return Ok(Some(format!("{} groups are wanted: {groups:?}", grouping.count)));
    }
    let is_active = |node: &NodeId| view.node(*node).is_some_and(|record| record.state == NodeState::Active);
    let superseded = esker_rpc::index_disks::superseded(view.nodes());
    let eligible =
        view.nodes().iter().filter(|(node, _)| is_active(node) && !superseded.contains(node)).count();
    // Of four nodes, one has no vote.
    let voters = (eligible - usize::from(eligible == 4)).min(view.settings().voters.get().into());
    let mut existing = groups.further.iter().filter(|(_, entry)| entry.phase != GroupPhase::Abandoned);
    let unsettled = existing.find(|(_, entry)| {
        let has_voters =
            entry.has_wanted_voters() && entry.voters.len() == voters && entry.voters.iter().all(is_active);
        !(entry.is_open() && has_voters && entry.holders == entry.voters)
    });
    Ok(unsettled.map(|(group, entry)| format!("{group:?} needs {voters} active voters: {entry:?}")))
}

/// New buckets avoid group 0, and a reserved group has only the bucket that was assigned to it (scale 1, 25).
pub(super) async fn check_buckets(reach: &Reach, end: &End<'_>) -> Result<(), String> {
    let scale = end.scale;
    let Some(grouping) = scale.features.grouping else { return Ok(()) };
    let groups = reach.session.objects.metadata.groups().await.map_err(text)?;
    for name in end.buckets() {
        let group = reach.session.in_bucket(name).group().await.map_err(text)?;
        let is_right = match groups.get(group) {
            Some(entry) => entry.is_open() && entry.is_reserved == (name == BUCKET && grouping.reserves),
            None => group == GroupId::DIRECTORY && name != BUCKET && !scale.begins_with_groups(),
        };
        if !is_right {
            return Err(format!("{name} is in {group:?} of {groups:?}"));
        }
    }
    for (_, entry) in &groups.further {
        reach.session.oracle.saw(match (entry.is_open(), entry.is_reserved) {
            (true, false) => "group opened",
            (true, true) => "reserved group opened",
            (false, _) => "group abandoned",
        });
    }
    Ok(())
}
