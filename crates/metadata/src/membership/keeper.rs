//! Carries out the steps of the plan, one at a time, where the group's leader is. Everywhere else it only learns where
//! the other nodes are.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use esker_index::query::{GetGroupSummary, QuerySpec as _};
use esker_index::records::GroupPhase;
use esker_types::{NodeId, Timestamp};
use openraft::ChangeMembers;

use crate::clocks::Trust;
use crate::membership::lead::Lead;
use crate::membership::plan::{Situation, Step, plan};
use crate::membership::refill::refill;
use crate::membership::situation::situation;
use crate::node::telemetry::{CLOCK_HAND_OVERS, STEPS};
use crate::node::{Group, Listing, show, show_summary};
use crate::types::Peer;

/// A step that takes longer is looked at anew: its entry stays in the log, and is committed or not.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// The rows are read for the gauges once in so many rounds, since that wakes another thread.
const ROUNDS_PER_READING: u8 = 3;

/// Keeps the members of a group in step with the topology, whose rows are in `directory`. Ends with the group.
pub(crate) async fn keep(group: Weak<Group>, directory: Weak<Group>, interval: Duration) {
    let (mut known, mut lead) = (Listing::default(), Lead::default());
    let (mut clock, mut doubt, mut has_warned) = (OwnClock::Right, None, false);
    for round in (0..ROUNDS_PER_READING).cycle() {
        tokio::time::sleep(interval).await;
        let (Some(group), Some(directory)) = (group.upgrade(), directory.upgrade()) else { return };
        show(&group);
        if round == 0 {
            show_rows(&group).await;
        }
        group.keep_time(&directory, &mut doubt).await;
        has_warned = has_warned || group.warn_of_delayed_confirmation();
        let keeper = Keeper { group, directory };
        if let Err(error) = keeper.round(&mut known, &mut clock, &mut lead).await {
            tracing::debug!(group = keeper.group.id().0, %error, "the members could not be checked; trying again later");
        }
    }
}

/// Shows what this replica's rows count, which may be behind what the group counts. Often enough to
/// [renew](crate::rows::GroupRows::renew) their view, too, which nobody does while nothing is applied.
async fn show_rows(group: &Arc<Group>) {
    let rows = Arc::clone(group.rows());
    let read = esker_env::spawn_blocking(move || {
        rows.renew().map_err(|error| error.to_string())?;
        GetGroupSummary.answer(&*rows.view()).map_err(|error| error.to_string())
    });
    match read.await {
        Ok(Ok(summary)) => show_summary(group, &summary),
        // A replica that can't read its rows says so where it applies to them.
        failed => tracing::debug!(group = group.id().0, ?failed, "what the rows count can't be shown"),
    }
}

/// Why a round ended early. The next one starts afresh.
#[derive(Debug, thiserror::Error)]
enum Interrupted {
    #[error("the topology can't be read: {0}")]
    Topology(String),
    #[error("{0} failed: {1}")]
    Step(String, String),
}

/// What the last round found, so that a wrong clock is logged once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OwnClock {
    Right,
    Wrong,
}

impl OwnClock {
    fn of(trust: Option<Trust>) -> OwnClock {
        match trust {
            Some(Trust::Ahead { .. } | Trust::Behind { .. }) => OwnClock::Wrong,
            Some(Trust::Trusted | Trust::Unknown) | None => OwnClock::Right,
        }
    }
}

struct Keeper {
    group: Arc<Group>,
    directory: Arc<Group>,
}

impl Keeper {
    async fn round(
        &self,
        known: &mut Listing,
        clock: &mut OwnClock,
        lead: &mut Lead,
    ) -> Result<(), Interrupted> {
        let trust = self.group.time().judge();
        if trust.is_some() || self.group.id() == self.directory.id() {
            self.refresh(known).await?;
        }
        refill(&self.group).await;
        let before = std::mem::replace(clock, OwnClock::of(trust));
        match trust {
            None => {
                *lead = Lead::default();
                return Ok(());
            }
            Some(Trust::Ahead { median } | Trust::Behind { median }) => {
                self.hand_over_to_a_better_clock(median, before).await;
                return Ok(());
            }
            Some(Trust::Trusted | Trust::Unknown) => {}
        }
        if !self.group.has_room_for_data()
            && let Some(roomier) = self.group.roomier()
        {
            tracing::warn!(group = self.group.id().0, to = %roomier, "the disk is full; handing leadership over");
            self.group.hand_over_to(roomier).await;
            return Ok(());
        }
        if let Some(entry) = known.groups.get(self.group.id()) {
            let reported = lead.report(&self.group, &self.directory, entry).await;
            if let Err(error) = reported {
                tracing::debug!(group = self.group.id().0, %error, "the members could not be reported");
            }
            if self.next(known).is_none() {
                lead.hand_back(&self.group, entry).await;
            }
        }
        // A corrupt replica can't fill another one, and may have refused commands that are still in its log.
        if self.next(known).is_none() || self.group.rows().engine().damage().is_some() {
            return Ok(());
        }
        // The rows of this replica may be old; a step is planned from what the cluster agrees about.
        let failed = |error: &dyn std::fmt::Display| Interrupted::Topology(error.to_string());
        self.directory.catch_up().await.map_err(|error| failed(&error))?;
        self.refresh(known).await?;
        match self.next(known) {
            Some(step) => self.take(step).await,
            None => Ok(()),
        }
    }

    /// Reads the topology of this node's own rows, if it has changed, and learns the addresses.
    async fn refresh(&self, known: &mut Listing) -> Result<(), Interrupted> {
        let answer = self.directory.listing(known.topology.version).await;
        if let Some(newer) = answer.map_err(|error| Interrupted::Topology(error.to_string()))? {
            // The keeper of group 0 does this for all.
            let nodes = newer.topology.nodes.iter().filter(|_| self.group.id() == self.directory.id());
            for (node, record) in nodes {
                // An unchanged row may be older than what the node itself has said. When all nodes move at once, the first
                // registration would otherwise restore the others' old addresses, and cost the group its quorum.
                let is_unchanged = (known.topology.nodes.iter())
                    .any(|(id, before)| id == node && before.info.address == record.info.address);
                if record.takes_part() && !is_unchanged {
                    self.group.peers().learn(*node, &record.info.address);
                }
            }
            *known = newer;
        }
        Ok(())
    }

    fn next(&self, known: &Listing) -> Option<Step> {
        let silence_max = self.group.silence_max();
        let own = self.group.node();
        let now = self.group.observe().look(|metrics| situation(own, &known.topology, metrics, silence_max));
        let mut now = Situation { incomplete: self.group.followers().incomplete(), ..now? };
        if self.group.id() != self.directory.id() {
            let entry = known.groups.get(self.group.id());
            now = now.limited_to(
                &entry.filter(|it| matches!(it.phase, GroupPhase::Growing | GroupPhase::Open))?.wanted,
            );
        }
        plan(&now.with_failed_disks(&self.group.conditions().failed_disks()))
    }

    async fn take(&self, step: Step) -> Result<(), Interrupted> {
        tracing::info!(group = self.group.id().0, ?step, "changing the members of a group");
        let text = format!("{step:?}");
        let taken = tokio::time::timeout(STEP_TIMEOUT, self.change(step)).await;
        let taken = taken.unwrap_or_else(|_| Err("it takes too long".to_owned()));
        let result = if taken.is_ok() { "ok" } else { "failed" };
        metrics::counter!(STEPS, "result" => result).increment(1);
        taken.map_err(|error| Interrupted::Step(text, error))
    }

    async fn change(&self, step: Step) -> Result<(), String> {
        let raft = self.group.raft();
        let ids = |nodes: BTreeSet<NodeId>| nodes.into_iter().map(|node| node.0).collect::<BTreeSet<u64>>();
        let change = match step {
            Step::HandOver(node) => {
                self.group.hand_over_to(node).await;
                return Ok(());
            }
            Step::AddLearner(node, address) => {
                let added = raft.add_learner(node.0, Peer { address }, false).await;
                return added.map(drop).map_err(|error| error.to_string());
            }
            Step::SetAddresses(addresses) => {
                let peers = addresses.into_iter().map(|(node, address)| (node.0, Peer { address }));
                ChangeMembers::SetNodes(peers.collect())
            }
            Step::SetVoters(voters) => ChangeMembers::ReplaceAllVoters(ids(voters)),
            Step::RemoveLearners(nodes) => ChangeMembers::RemoveNodes(ids(nodes)),
        };
        raft.change_membership(change, true).await.map(drop).map_err(|error| error.to_string())
    }

    async fn hand_over_to_a_better_clock(&self, median: Timestamp, before: OwnClock) {
        let time = self.group.time();
        let better = self.group.best_follower(|node| time.shows(node, median));
        if before == OwnClock::Right {
            let (group, own) = (self.group.id().0, time.own_clock().millis());
            let (median, to) = (median.millis(), better.map(|node| node.to_string()));
            tracing::error!(group, own, median, to, "this node's clock is wrong; handing leadership over");
        }
        if let Some(better) = better {
            metrics::counter!(CLOCK_HAND_OVERS).increment(1);
            self.group.hand_over_to(better).await;
        }
    }
}
