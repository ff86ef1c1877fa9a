//! Receives and deletes the messages of built-in queues (changes 12, 13). The caller has authorized that.

use crate::handle::Objects;
use crate::metadata::unexpected;
use crate::refusal::{refused, s3_error};
use esker_env::Backoff;
use esker_index::command::{ChangeQueue, QueueChange};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{CountInFlight, GetMessages, PeekQueue};
use esker_index::records::{MessageRecord, QueueRecord, Receipt, TargetRecord};
use esker_s3::S3Error;
use esker_types::{FormatLevel, GroupId};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

/// The least time between two rounds of a long poll, and its first pause after a command that received nothing.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const BACKOFF: Backoff = Backoff::doubling(PAUSE_MIN, Duration::from_millis(640));

/// How to receive.
#[derive(Clone, Copy, Debug)]
pub struct ReceiveRequest {
    /// At most so many messages, from 1 to 10.
    pub max: u32,
    /// How long they stay hidden; none for the queue's default.
    pub visibility_seconds: Option<u32>,
    /// How long to wait for the first one; none for the queue's default.
    pub wait: Option<Duration>,
}

/// A receive in progress. Waiting and taking are separate steps, so that the caller can check its permission between them.
pub struct QueuePoll<'a> {
    objects: &'a Objects,
    target: &'a str,
    request: ReceiveRequest,
    deadline: Instant,
    /// The queue at the last query.
    queue: QueueRecord,
    is_visible: bool,
    /// Grows while queries find messages that commands don't, as when this node's clock is ahead of the group's.
    fruitless: u32,
}

impl QueuePoll<'_> {
    /// Receives the visible messages. It proposes no command unless the last query found some.
    ///
    /// # Errors
    /// As [`Objects::poll_queue`].
    pub async fn take(&mut self) -> Result<Vec<(Receipt, MessageRecord)>, S3Error> {
        if !std::mem::take(&mut self.is_visible) {
            return Ok(Vec::new());
        }
        let ReceiveRequest { max, visibility_seconds, .. } = self.request;
        self.fruitless += 1;
        match self.objects.change_queue(self.target, QueueChange::Receive { max, visibility_seconds }).await?
        {
            Done::Received(receipts) if receipts.is_empty() => Ok(Vec::new()),
            Done::Received(receipts) => {
                self.objects.metadata.ask(GroupId::DIRECTORY, GetMessages { receipts }).await
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Whether the time to wait has passed.
    pub fn is_over(&self) -> bool {
        Instant::now() >= self.deadline
    }

    /// Waits until there may be something to take, or the time has passed. It changes nothing, so it can be cancelled.
    ///
    /// # Errors
    /// As [`Objects::poll_queue`].
    pub async fn wait(&mut self) -> Result<(), S3Error> {
        timeout_at(self.deadline, self.until_visible()).await.unwrap_or(Ok(()))
    }

    async fn until_visible(&mut self) -> Result<(), S3Error> {
        sleep(self.fruitless.checked_sub(1).map_or(Duration::ZERO, |retries| BACKOFF.pause(retries))).await;
        loop {
            let began = Instant::now();
            // Only a new message ends a held query early, so the present ones are checked first.
            if self.queue.messages > 0 {
                (self.queue, self.is_visible) = self.objects.peek_queue(self.target, None).await?;
                if self.is_visible {
                    return Ok(());
                }
            }
            self.fruitless = 0;
            let awaits = Some((self.queue.id, self.queue.next));
            (self.queue, self.is_visible) = self.objects.peek_queue(self.target, awaits).await?;
            if self.is_visible {
                return Ok(());
            }
            sleep_until(began + PAUSE_MIN).await;
        }
    }
}

impl Objects {
    /// Begins to receive from a queue.
    ///
    /// # Errors
    /// `NoSuchResource` if there is no such queue; `NotImplemented` below format level 5; those of the metadata layer.
    pub async fn poll_queue<'a>(
        &'a self,
        target: &'a str,
        request: ReceiveRequest,
    ) -> Result<QueuePoll<'a>, S3Error> {
        let began = Instant::now();
        let (queue, is_visible) = self.peek_queue(target, None).await?;
        let deadline =
            began + request.wait.unwrap_or(Duration::from_secs(queue.attributes.wait_seconds.into()));
        Ok(QueuePoll { objects: self, target, request, deadline, queue, is_visible, fruitless: 0 })
    }

    /// Receives messages, for a caller that has nothing to check after a wait.
    ///
    /// # Errors
    /// As [`Objects::poll_queue`].
    pub async fn receive_messages(
        &self,
        target: &str,
        request: ReceiveRequest,
    ) -> Result<Vec<(Receipt, MessageRecord)>, S3Error> {
        let mut poll = self.poll_queue(target, request).await?;
        loop {
            let messages = poll.take().await?;
            if !messages.is_empty() || poll.is_over() {
                return Ok(messages);
            }
            poll.wait().await?;
        }
    }

    /// Deletes up to 10 messages. One that is gone already is no error.
    ///
    /// # Errors
    /// As [`Objects::poll_queue`].
    pub async fn delete_messages(&self, target: &str, receipts: Vec<Receipt>) -> Result<(), S3Error> {
        self.change_queue(target, QueueChange::Delete(receipts)).await.map(drop)
    }

    /// Hides up to 10 messages for so many seconds from now. Says for each whether its receipt is the latest, and below
    /// format level 6 whether it was still in flight. The others are unchanged.
    ///
    /// # Errors
    /// As [`Objects::poll_queue`].
    pub async fn set_visibility(
        &self,
        target: &str,
        changes: Vec<(Receipt, u32)>,
    ) -> Result<Vec<bool>, S3Error> {
        let change = match self.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Six {
            true => QueueChange::Hide(changes),
            false => QueueChange::SetVisibility(changes),
        };
        match self.change_queue(target, change).await? {
            Done::Batch { outcomes } => Ok(outcomes.iter().map(Result::is_ok).collect()),
            other => Err(unexpected(&other)),
        }
    }

    /// A queue, and how many of its messages are hidden.
    ///
    /// # Errors
    /// As [`Objects::poll_queue`].
    pub async fn count_in_flight(&self, target: &str) -> Result<(TargetRecord, u64), S3Error> {
        self.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        let query = CountInFlight { target: target.to_owned(), now: self.now() };
        self.metadata.ask(GroupId::DIRECTORY, query).await?.ok_or_else(|| refused(Refusal::NoSuchTarget))
    }

    async fn peek_queue(
        &self,
        target: &str,
        awaits: Option<(u64, u64)>,
    ) -> Result<(QueueRecord, bool), S3Error> {
        self.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        let query = PeekQueue { target: target.to_owned(), now: self.now(), awaits };
        self.metadata.ask(GroupId::DIRECTORY, query).await?.ok_or_else(|| refused(Refusal::NoSuchTarget))
    }

    async fn change_queue(&self, target: &str, change: QueueChange) -> Result<Done, S3Error> {
        let command = ChangeQueue { target: target.to_owned(), change };
        self.metadata.propose(GroupId::DIRECTORY, command.into(), None).await.map_err(s3_error)
    }
}
