//! Deletes the messages of built-in queues that are past their retention period, or whose queue is gone (changes 13).

use crate::job::{LeaderJob, Pause};
use crate::telemetry::QUEUE_MESSAGES;
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::{ChangeQueue, CommandBody, QueueChange, SweepQueues};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{HasDroppedQueues, ListTargets};
use esker_rpc::Proposer;
use esker_types::{FormatLevel, GroupId};
use futures::future::BoxFuture;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// Keeps the queues of the cluster.
pub(crate) struct Queues {
    proposer: Proposer,
    interval: Duration,
    /// This job's share of the gauge.
    messages: u64,
    /// The last round left messages that are due.
    is_behind: bool,
}

impl LeaderJob for Queues {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(if self.is_behind { Duration::ZERO } else { self.interval })
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            self.is_behind = false;
            if self.proposer.level(GroupId::DIRECTORY) < FormatLevel::Five {
                return Ok(());
            }
            let (mut due, deadline) = (self.survey().await?, Instant::now() + self.interval);
            // The queues take turns, and a long backlog is interrupted to look at the others again.
            while Instant::now() < deadline
                && let Some(command) = due.pop_front()
            {
                match self.proposer.propose(GroupId::DIRECTORY, command.clone()).await? {
                    Ok(Done::Step(Step::More)) => due.push_back(command),
                    Ok(_) | Err(Refusal::NoSuchTarget) => {}
                    Err(refusal) => return Err(refusal.into()),
                }
            }
            self.is_behind = !due.is_empty();
            Ok(())
        })
    }

    fn stand_by(&mut self) {
        self.is_behind = false;
        self.show(0);
    }
}

impl Queues {
    pub(crate) fn new(proposer: Proposer, interval: Duration) -> Queues {
        Queues { proposer, interval, messages: 0, is_behind: false }
    }

    /// Counts all messages, and returns the commands that have something to do.
    async fn survey(&mut self) -> Result<VecDeque<CommandBody>, Interrupted> {
        let (mut due, mut messages, mut next) = (VecDeque::new(), 0, Some(String::new()));
        while let Some(after) = next {
            let page =
                self.proposer.ask(GroupId::DIRECTORY, ListTargets { prefix: String::new(), after }).await?;
            next = page.get(ListTargets::PAGE_MAX - 1).map(|(last, _)| last.clone());
            for (target, queue) in page.into_iter().filter_map(|(id, record)| Some((id, record.queue()?))) {
                messages += queue.messages;
                if queue.messages > 0 && queue.has_expired(queue.oldest.0, self.proposer.now()) {
                    due.push_back(ChangeQueue { target, change: QueueChange::Trim }.into());
                }
            }
        }
        self.show(messages);
        if self.proposer.ask(GroupId::DIRECTORY, HasDroppedQueues).await? {
            due.push_back(SweepQueues.into());
        }
        Ok(due)
    }

    /// Moves the gauge by the difference, since the jobs of all disks of a process share it.
    fn show(&mut self, messages: u64) {
        metrics::gauge!(QUEUE_MESSAGES).increment(messages as f64 - self.messages as f64);
        self.messages = messages;
    }
}
