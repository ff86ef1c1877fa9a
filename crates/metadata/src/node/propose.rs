//! Proposals: at the leader, and on their way to it.

use std::time::Duration;

use bytes::Bytes;
use esker_env::Clock;
use esker_index::clock::is_far_ahead;
use esker_index::command::{Command, Guard};
use esker_index::outcome::{Outcome, Refusal};
use esker_rpc::metadata::MetadataError;
use esker_types::{FormatLevel, Timestamp};
use openraft::errors::{ClientWriteError, RaftError};
use tokio::time::Instant;

use crate::node::{Group, NotDone, Trace, forward};
use crate::types::{Applied, CommandBytes};

/// A follower is not waited for once it has been silent for so many times the usual limit.
const LASTING_SILENCES: u32 = 3;

impl Group {
    /// Proposes a command if this replica leads. `encoded` is the command, but for the proposal's time, which is set here.
    pub(crate) async fn propose_here(&self, command: &Command, encoded: Bytes) -> Result<Outcome, NotDone> {
        self.pause().passed().await;
        // Without a clock that the others agree with, another one has to lead; the keeper sees to that.
        let Some(now) = self.proposal_time() else { return Err(NotDone::NotLeader(Trace::None)) };
        let Some(left) = time_between(now, command.deadline) else { return Ok(Err(Refusal::Expired)) };
        if command.body.level() > self.rows().level() && !self.has_reached(command.body.level(), left).await?
        {
            return Ok(Err(Refusal::Malformed));
        }
        if encoded.len() > CommandBytes::BYTES_MAX {
            return Ok(Err(Refusal::Malformed));
        }
        if !self.has_room_for(&command.body, encoded.len() as u64) {
            // The keeper lets another node lead, if there is one that has room; the command waits for it.
            let full = NotDone::Failed(MetadataError::Full);
            return Err(if self.others_have_room() { NotDone::NotLeader(Trace::None) } else { full });
        }
        if command.body.adds_data() && self.depends_on_exhausted(self.silence_max()) {
            // The command waits for a follower with room that may only be slow.
            let is_lasting = self.depends_on_exhausted(self.silence_max() * LASTING_SILENCES);
            return Err(if is_lasting {
                NotDone::Failed(MetadataError::Full)
            } else {
                NotDone::NotLeader(Trace::None)
            });
        }
        self.admit_deletions(&command.body, encoded.len(), self.silence_max() * LASTING_SILENCES)?;
        // What is left of the engine's room is for deletions and the cluster's own commands.
        if command.body.adds_data()
            && self.rows().engine().damage().is_some_and(|damage| damage.stops_compaction)
        {
            return Err(corrupt());
        }
        let encoded = self.without_traces(command).unwrap_or(encoded);
        let dated = Command::date(encoded, now);
        // The rare paths are boxed to keep every proposal's future small.
        if command.body.time_adjustment().is_none() {
            if self.due_adjustment(now, None).is_some() {
                Box::pin(self.adjust_time_first(left)).await?;
            }
            let reading = self.time().local_now();
            if is_far_ahead(now, reading) {
                return Box::pin(self.commit_after_dry_run(dated, reading, left)).await;
            }
        }
        self.commit(dated, left).await
    }

    /// Logs a dated command, and waits for its outcome.
    pub(super) async fn commit(&self, dated: Bytes, left: Duration) -> Result<Outcome, NotDone> {
        let written = tokio::time::timeout(left, self.raft().client_write(CommandBytes(dated))).await;
        let unknown = |why: &str| NotDone::Failed(MetadataError::Unknown(why.to_owned()));
        match written.map_err(|_| unknown("the command was not applied in time"))? {
            Ok(response) => match response.data {
                Applied::Command(outcome) => Ok(outcome),
                Applied::Internal => Err(unknown("the log entry became another one")),
                Applied::Unreadable => Err(corrupt()),
            },
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => {
                Err(NotDone::NotLeader(Trace::None))
            }
            Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_))) => {
                Err(NotDone::NotLeader(Trace::MaybeLogged))
            }
            Err(RaftError::APIError(other)) => Err(NotDone::unknown(&other)),
            Err(RaftError::Fatal(error)) => Err(NotDone::unknown(&error)),
        }
    }

    /// The command as it is logged while the disk is below its reserve, so that deleting frees space (undo 3).
    fn without_traces(&self, command: &Command) -> Option<Bytes> {
        if (self.has_room_for_data() && !self.depends_on_exhausted(self.silence_max() * LASTING_SILENCES))
            || self.rows().level() < FormatLevel::Four
        {
            return None;
        }
        let body = command.body.clone().with(Guard::WithoutTraces);
        Some(Command { body, ..*command }.encode()).filter(|bytes| bytes.len() <= CommandBytes::BYTES_MAX)
    }

    /// Proposes a command wherever the leader is, again and again until it is applied or its deadline has passed.
    /// Repeating is safe: the command has one request id, and the state machine applies it once. `encoded` is the command.
    pub(crate) async fn propose(&self, command: &Command, encoded: Bytes) -> Result<Outcome, MetadataError> {
        let Some(mut left) = time_between(self.time().now(), command.deadline) else {
            return Ok(Err(Refusal::Expired));
        };
        let end = Instant::now() + left;
        let mut trace = Trace::None;
        let mut observer = self.observe();
        // Nearly always the first attempt is the only one, and may have the bytes for itself.
        let mut encoded = Some(encoded);
        loop {
            let encoded = encoded.take().unwrap_or_else(|| command.encode());
            let attempt = match self.leader() {
                Some((leader, peer)) if leader != self.node() => {
                    let call = Box::pin(forward::propose(self, leader, &peer, encoded, left));
                    self.while_leading(leader, call).await
                }
                _ => self.propose_here(command, encoded).await,
            };
            match attempt {
                // An earlier attempt may have been applied before this one was found to be late.
                Ok(Err(refusal)) if refusal.is_untimely() && trace.maybe_logged() => break,
                Ok(outcome) => return Ok(outcome),
                Err(NotDone::Failed(error)) => return Err(after(trace, error)),
                Err(NotDone::NotLeader(now)) => trace = trace.max(now),
            }
            if forward::pause(&mut observer, left).await.is_err() {
                return Err(after(trace, MetadataError::Unavailable("the replica stopped".to_owned())));
            }
            left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
        }
        let why = "no leader applied the command before its deadline".to_owned();
        Err(if trace.maybe_logged() { MetadataError::Unknown(why) } else { MetadataError::Unavailable(why) })
    }
}

fn corrupt() -> NotDone {
    NotDone::Failed(MetadataError::Failed("the index is corrupt".to_owned()))
}

/// The time until `deadline`, or none if it has passed. Bounded by the longest life of a command.
fn time_between(now: Timestamp, deadline: Timestamp) -> Option<Duration> {
    let micros = deadline.micros().checked_sub(now.micros()).filter(|left| *left > 0)?;
    Some(Duration::from_micros(micros).min(Duration::from_millis(Command::LIFETIME_MILLIS_MAX)))
}

/// What the last attempt's error means for the command: an earlier attempt may have logged it.
fn after(trace: Trace, error: MetadataError) -> MetadataError {
    if trace.maybe_logged() { MetadataError::Unknown(error.to_string()) } else { error }
}
