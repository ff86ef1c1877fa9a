//! Looks for the jobs of a kind in all groups, without asking each of them every time (scale 10).

use crate::job::{Found, SharedKind};
use esker_cluster::Turns;
use esker_types::GroupId;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// How long a further group may delay the jobs of the others.
const DEADLINE: Duration = Duration::from_secs(2);

/// A process that leads no group asks each at least once in so many searches.
const ROUNDS_WITHOUT_LEAD: usize = 8;

/// What a node remembers between two searches.
#[derive(Default)]
pub(super) struct Search {
    turns: Turns,
    /// The groups that had jobs last time.
    busy: BTreeSet<GroupId>,
}

impl Search {
    /// Asks the groups that this process leads, those that had jobs, and others in turn; after a handover, all.
    pub(super) async fn find<K: SharedKind>(&mut self, kind: &K, is_handed_over: bool) -> Vec<Found<K::Id>> {
        let Some(metadata) = kind.groups() else { return kind.find(GroupId::DIRECTORY).await };
        let is_urgent = |group| is_handed_over || self.busy.contains(&group) || metadata.leads(group);
        let all = metadata.recent_groups().await;
        // Where gateways lead groups, each group is searched by its leader. Otherwise only the turns find its jobs.
        let groups = match all.iter().any(|group| metadata.leads(*group)) {
            true => self.turns.next(&all, is_urgent),
            false => self.turns.next_within(ROUNDS_WITHOUT_LEAD, &all, is_urgent),
        };
        let ask = |group| async move {
            match group {
                GroupId::DIRECTORY => kind.find(group).await,
                _ => timeout(DEADLINE, kind.find(group)).await.unwrap_or_default(),
            }
        };
        let found: Vec<_> = join_all(groups.into_iter().map(ask)).await.into_iter().flatten().collect();
        self.busy = found.iter().map(|job| job.group).collect();
        found
    }
}
