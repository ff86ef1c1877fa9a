//! Keeps a group's stored time in step with the clock, and holds back what a wrong time would destroy.

use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use esker_env::Clock as _;
use esker_index::DryRun;
use esker_index::clock::{ClockDoubt, agree};
use esker_index::command::{AdjustTime, Command};
use esker_index::outcome::Outcome;
use esker_rpc::MetadataError;
use esker_types::{FormatLevel, GroupId, Timestamp};

use crate::node::{Group, NotDone, Trace};

impl Group {
    /// What is wrong with the time of this replica's rows.
    pub(super) fn clock_doubt(&self) -> Option<ClockDoubt> {
        self.rows().clock().doubt(self.time().local_now())
    }

    /// What this group must commit before a command dated `date`. `directory` can confirm a further group's time.
    pub(super) fn due_adjustment(&self, date: Timestamp, directory: Option<&Group>) -> Option<AdjustTime> {
        if self.rows().level() < FormatLevel::Six {
            return None;
        }
        self.time().unlogged_jump().or_else(|| match directory {
            _ if self.id() == GroupId::DIRECTORY => {
                let reading = self.time().local_now();
                self.rows().clock().due(date, reading, self.witness(reading))
            }
            Some(directory) => {
                let (own, theirs) = (self.rows().clock(), directory.rows().clock());
                own.due_to_follow(date, theirs, directory.time().now(), directory.time().local_now())
            }
            None => self.rows().clock().due(date, date, None),
        })
    }

    /// The time that the operator vouches for, through this node's settings.
    fn witness(&self, reading: Timestamp) -> Option<Timestamp> {
        let clock = self.rows().clock();
        match clock.advanced(reading).doubt(reading)? {
            ClockDoubt::Jumped(seconds) if seconds <= self.settings().expected_downtime.as_secs() => {
                Some(clock.time)
            }
            _ => self.settings().confirmed_time,
        }
    }

    /// Warns if a lead of the store's time keeps the operator's confirmation from taking effect. Returns whether it did.
    pub(crate) fn warn_of_delayed_confirmation(&self) -> bool {
        let Some(confirmed) = self.settings().confirmed_time else { return false };
        // Only a leader knows how far the time has gone on since the last command.
        if self.id() != GroupId::DIRECTORY || self.leader().is_none() {
            return false;
        }
        let (now, reading) = (self.time().now(), self.time().local_now());
        let lead = self.rows().clock().short_lead(now, reading).filter(|_| agree(confirmed, reading));
        let Some(minutes) = lead.map(|seconds| seconds / 60) else { return false };
        tracing::warn!(
            "--confirm-time has no effect yet: the store's time is {minutes} minutes ahead of the clock, which is too little to \
             set it back. The clock catches up in {} minutes. If `esker admin status` then asks for a confirmation, repeat it",
            2 * minutes
        );
        true
    }

    /// One round of upkeep. `logged` is the doubt of the last round.
    pub(crate) async fn keep_time(&self, directory: &Group, logged: &mut Option<ClockDoubt>) {
        let time = self.time().leader_time();
        let (group, leads) = (self.id().0, time.is_some());
        if let Some(time) = time
            && self.id() != GroupId::DIRECTORY
            && let Some(adjustment) = directory.rows().clock().due_to_catch_up(
                directory.time().now(),
                directory.time().local_now(),
                time,
            )
            && directory.leader().is_some()
        {
            directory.propose_adjustment(adjustment).await;
        }
        // The operator's confirmation may have been given to a follower.
        let is_own = |due: &AdjustTime| {
            leads
                || self.id() == GroupId::DIRECTORY
                    && matches!(due, AdjustTime::Confirm(_))
                    && self.leader().is_some()
        };
        if let Some(adjustment) = self.due_adjustment(self.time().now(), Some(directory)).filter(is_own) {
            self.propose_adjustment(adjustment).await;
        }
        let doubt = self.clock_doubt().filter(|_| leads);
        if let Some(doubt) = doubt
            && logged.as_ref().map(discriminant) != Some(discriminant(&doubt))
        {
            tracing::warn!(group, "{doubt}");
        }
        *logged = doubt;
    }

    async fn propose_adjustment(&self, adjustment: AdjustTime) {
        match self.propose_own(adjustment.into()).await {
            Ok(outcome) => self.note_adjustment(adjustment, &outcome),
            Err(error) => {
                tracing::debug!(group = self.id().0, %error, "can't adjust the group's time; trying again later");
            }
        }
    }

    /// Commits the adjustment that is due, for a command that can't wait for the next round. The command's own date may be
    /// from before the time was set back, so this takes a new one.
    pub(super) async fn adjust_time_first(&self, left: Duration) -> Result<(), NotDone> {
        let now = self.proposal_time().ok_or(NotDone::NotLeader(Trace::None))?;
        if let Some(adjustment) = self.due_adjustment(now, None) {
            let dated = Command::date(self.own_command(adjustment.into(), now).encode(), now);
            let outcome = self.commit(dated, left).await?;
            self.note_adjustment(adjustment, &outcome);
        }
        Ok(())
    }

    fn note_adjustment(&self, adjustment: AdjustTime, outcome: &Outcome) {
        // This restarts the measurement now, which would otherwise miss a jump before the next command.
        self.time().unlogged_jump();
        let group = self.id().0;
        match (adjustment, outcome) {
            (AdjustTime::Tick | AdjustTime::Doubt(_), _) | (_, Err(_)) => {}
            (AdjustTime::Retract(_), Ok(_)) => {
                tracing::info!(group, "the clock was corrected; the store's time was set back to it");
            }
            (AdjustTime::Confirm(_), Ok(_)) => {
                tracing::info!(group, "the clock was confirmed; the store's time follows it");
            }
            (AdjustTime::CatchUp(_), Ok(_)) => {
                tracing::info!(
                    name: "time caught up with a group",
                    group,
                    "a further group was ahead; the store's time has caught up with it"
                );
            }
        }
    }

    /// Commits a command whose date is far ahead of `reading`, unless that would end a lock or expire data early.
    pub(super) async fn commit_after_dry_run(
        &self,
        dated: Bytes,
        reading: Timestamp,
        left: Duration,
    ) -> Result<Outcome, NotDone> {
        let unavailable = |why: &dyn ToString| NotDone::Failed(MetadataError::Unavailable(why.to_string()));
        let failed = |why: &dyn ToString| NotDone::Failed(MetadataError::Failed(why.to_string()));
        let end = tokio::time::Instant::now() + left;
        let caught_up = async {
            // The dry run must see the rows that the command will meet, so nothing else may be on its way through the log.
            let turn = self.dry_runs.lock().await;
            // Unlike Raft's metrics, its answer includes the commands that were queued before the question.
            let logged = self
                .raft()
                .with_raft_state(|state| state.log_ids.last().map_or(0, |id| id.index + 1))
                .await
                .ok()?;
            let mut applied = self.rows().watch_applied();
            let is_applied = applied.wait_for(|entries| *entries >= logged).await.is_ok();
            is_applied.then_some(turn)
        };
        let Ok(Some(_turn)) = tokio::time::timeout_at(end, caught_up).await else {
            return Err(unavailable(&"earlier commands were not applied in time"));
        };
        let command = Command::decode(dated.clone()).map_err(|error| failed(&error))?;
        let doubt = ClockDoubt::Ahead(command.proposed_at.seconds() - reading.seconds());
        let rows = Arc::clone(self.rows());
        let run = esker_env::spawn_blocking(move || {
            esker_index::dry_run(&*rows.view(), rows.group(), &command, reading)
        });
        let verdict = run.await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
        match verdict {
            DryRun::Safe => {
                self.commit(dated, end.saturating_duration_since(tokio::time::Instant::now())).await
            }
            DryRun::Refused(refusal) => Ok(Err(refusal)),
            DryRun::Premature => Err(unavailable(&doubt)),
        }
    }
}
