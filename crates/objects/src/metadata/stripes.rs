//! An upload's stripes on their way into the index: early if the upload is long, otherwise with its version or part
//! (erasure 35 to 37, 39).
//!
//! A stripe reaches the log in one command, under one deadline. If that command does not succeed, the upload fails.

use super::{LIFETIME_MILLIS, MetadataClient, ProposeError};
use esker_index::clock::is_far_ahead;
use esker_index::command::{CommandBody, NewStripes, StageStripes};
use esker_index::outcome::Refusal;
use esker_index::query::GetErasure;
use esker_rpc::{BlobStore, WrittenStripe};
use esker_s3::ErrorCode;
use esker_types::{BlobId, CHUNK_BYTES, DataId, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

/// A shard is read back if its command may be applied later than this after it was sent.
const UNCHECKED_MILLIS_MAX: u64 = 60_000;
/// The lifetime of a command whose shards are read back, which includes the reading.
const CHECKED_LIFETIME_MILLIS: u64 = 30_000;
/// The pause after a staging command that did not reach the index.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long a body may be held up by an unavailable index. S3 clients usually give up after a minute.
const BLOCKED_MAX: Duration = Duration::from_secs(30);

/// The stripes of one upload. The shards of those that no command has settled are discarded when this is dropped.
pub(crate) struct UploadStripes {
    metadata: Arc<MetadataClient>,
    storage: Arc<dyn BlobStore>,
    data: DataId,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    /// How many stripes are staged.
    staged: u32,
    /// The offset at which the last of their blobs ends.
    staged_end: u64,
    /// Written but not staged, oldest first.
    unstaged: Vec<Unstaged>,
    /// Whether all blobs are stored.
    complete: bool,
}

struct Unstaged {
    chunk: u32,
    stripe: WrittenStripe,
    since: Instant,
}

/// What the staging of an upload does next.
enum Next {
    Stage,
    /// Waits for a change, and stages at this time if there is none.
    Wait(Option<Instant>),
    /// Leaves the rest to the upload's last command.
    Finish,
}

/// The end of an attempt to stage, unless it fails the upload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Attempt {
    Done,
    /// No command reached the log, so no refusal has discarded its shards, and they can be proposed again.
    Unavailable,
}

impl State {
    fn has_room(&self) -> bool {
        self.shards() < 2 * CommandBody::SHARDS_MAX
    }

    fn shards(&self) -> usize {
        self.unstaged.iter().map(|next| next.stripe.record.shards.len()).sum()
    }

    /// The oldest stripes, as many as one command takes.
    fn batch(&self) -> impl Iterator<Item = &Unstaged> {
        let mut shards = 0;
        self.unstaged.iter().take_while(move |next| {
            shards += next.stripe.record.shards.len();
            shards <= CommandBody::SHARDS_MAX
        })
    }

    fn new_stripes(&self) -> NewStripes {
        let stripes = self.batch().map(|next| (next.chunk, next.stripe.record.clone())).collect();
        NewStripes { staged_before: self.staged, stripes }
    }

    fn next(&self, stage_after: Duration, last_command: Instant) -> Next {
        let shards = self.shards();
        if self.complete {
            return if shards > CommandBody::SHARDS_MAX { Next::Stage } else { Next::Finish };
        }
        match self.unstaged.first() {
            Some(oldest) if shards + oldest.stripe.record.shards.len() > CommandBody::SHARDS_MAX => {
                Next::Stage
            }
            Some(oldest) => Next::Wait(Some(oldest.since + stage_after)),
            // A command without stripes renews the date of staged data, so that the collector spares it.
            None => Next::Wait((self.staged > 0).then(|| last_command + 2 * stage_after)),
        }
    }
}

impl UploadStripes {
    pub(super) fn new(
        metadata: Arc<MetadataClient>,
        storage: Arc<dyn BlobStore>,
        data: DataId,
    ) -> UploadStripes {
        UploadStripes { metadata, storage, data, state: watch::Sender::default() }
    }

    /// Takes responsibility for the stripe of a chunk.
    pub(crate) fn add(&self, chunk: u32, stripe: WrittenStripe) {
        self.state
            .send_modify(|state| state.unstaged.push(Unstaged { chunk, stripe, since: Instant::now() }));
    }

    /// Waits while two commands' worth of stripes are unstaged, so that a body can't outrun a slow index.
    pub(crate) async fn room(&self) {
        // The sender is `self`'s.
        let _ = self.state.subscribe().wait_for(State::has_room).await;
    }

    /// Notes that no further stripe will be added.
    pub(crate) fn complete(&self) {
        self.state.send_modify(|state| state.complete = true);
    }

    /// Stages stripes as they become due, until the upload is [complete](Self::complete) and the rest fits one command.
    ///
    /// This may be dropped in mid-command. The upload's data is then discarded, which is right whichever comes first.
    pub(crate) async fn keep_staging(&self, stage_after: Duration) -> Result<(), ProposeError> {
        let (mut changes, mut last_command) = (self.state.subscribe(), Instant::now());
        loop {
            let next = changes.borrow_and_update().next(stage_after, last_command);
            let is_due = match next {
                Next::Finish => return Ok(()),
                Next::Stage => true,
                Next::Wait(Some(time)) => timeout_at(time, changes.changed()).await.is_err(),
                Next::Wait(None) => changes.changed().await.is_err(),
            };
            if is_due {
                // In a box, since few uploads get here.
                Box::pin(self.stage_patiently()).await?;
                last_command = Instant::now();
            }
        }
    }

    /// Stages the last stripes of a complete upload, so that its blobs can be read before it is committed (thin 4).
    pub(crate) async fn stage_rest(&self) -> Result<(), ProposeError> {
        let is_done = self.state.borrow().unstaged.is_empty();
        if is_done { Ok(()) } else { self.stage_patiently().await }
    }

    /// Stages once, and outlasts an outage of the index for as long as the client has a body to send.
    async fn stage_patiently(&self) -> Result<(), ProposeError> {
        let unavailable = Err(ProposeError::NotApplied(ErrorCode::ServiceUnavailable));
        let was_complete = self.state.borrow().complete;
        let (mut attempt, mut blocked_since) = (self.stage().await?, None);
        while attempt == Attempt::Unavailable {
            let is_blocked = !self.state.borrow().has_room();
            if was_complete
                || is_blocked && blocked_since.get_or_insert_with(Instant::now).elapsed() >= BLOCKED_MAX
            {
                return unavailable;
            }
            if timeout(RETRY_PAUSE, self.state.subscribe().wait_for(|state| state.complete)).await.is_ok() {
                // The remaining commands get one attempt each, like that of any upload.
                return Ok(());
            }
            // A query goes first, since each attempt may have to read its shards back.
            if self.metadata.ask(self.data.group(), GetErasure).await.is_ok() {
                attempt = self.stage().await?;
            }
        }
        Ok(())
    }

    async fn stage(&self) -> Result<Attempt, ProposeError> {
        let (stripes, staged_end) = {
            let state = self.state.borrow();
            (state.new_stripes(), state.staged_end)
        };
        let count = stripes.stripes.len();
        let ends =
            stripes.stripes.iter().map(|(chunk, stripe)| u64::from(*chunk) * CHUNK_BYTES + stripe.length);
        let length = ends.fold(staged_end, u64::max);
        let deadline = self.deadline(count).await?;
        let command = StageStripes { data: self.data, length, stripes }.into();
        match self.metadata.settle(self.data.group(), command, deadline).await {
            Ok(_) => {
                self.state.send_modify(|state| {
                    state.unstaged.drain(..count).for_each(|_| state.staged += 1);
                    state.staged_end = length;
                });
                Ok(Attempt::Done)
            }
            // A renewal changes no count, so the upload can continue without knowing its fate.
            Err(
                ProposeError::NotApplied(_) | ProposeError::Unknown | ProposeError::Refused(Refusal::Expired),
            ) if count == 0 => Ok(Attempt::Done),
            Err(ProposeError::NotApplied(ErrorCode::ServiceUnavailable)) => Ok(Attempt::Unavailable),
            // Whatever became of this command, the version's will not be applied.
            Err(ProposeError::Unknown) => Err(ProposeError::NotApplied(ErrorCode::ServiceUnavailable)),
            Err(error) => Err(error),
        }
    }

    /// The stripes for the upload's last command.
    pub(super) fn remaining(&self) -> NewStripes {
        let state = self.state.borrow();
        assert!(state.complete && state.shards() <= CommandBody::SHARDS_MAX, "staging has not finished");
        state.new_stripes()
    }

    /// Whether any blob of the upload was coded.
    pub(super) fn exist(&self) -> bool {
        let state = self.state.borrow();
        state.staged > 0 || !state.unstaged.is_empty()
    }

    /// Fixes the deadline of the upload's last command; see [`deadline`](Self::deadline).
    pub(super) async fn last_deadline(&self) -> Result<Option<Timestamp>, ProposeError> {
        self.deadline(usize::MAX).await
    }

    /// Fixes the deadline of a command with the `count` oldest stripes, and only then reads back those that are too old for
    /// it (erasure 39). None if the command has no stripe, so that any deadline will do.
    async fn deadline(&self, count: usize) -> Result<Option<Timestamp>, ProposeError> {
        let is_old = |next: &Unstaged, deadline| needs_check(next.stripe.sent, deadline);
        let (deadline, old) = {
            let state = self.state.borrow();
            let stripes = &state.unstaged[..count.min(state.unstaged.len())];
            if stripes.is_empty() {
                return Ok(None);
            }
            let now = self.metadata.clock.now();
            let usual = now.plus_millis(LIFETIME_MILLIS);
            if !stripes.iter().any(|next| is_old(next, usual)) {
                return Ok(Some(usual));
            }
            let deadline = now.plus_millis(CHECKED_LIFETIME_MILLIS);
            let old = stripes.iter().filter(|next| is_old(next, deadline));
            (deadline, old.map(|next| (next.chunk, next.stripe.record.clone())).collect::<Vec<_>>())
        };
        for (chunk, record) in old {
            let blob = BlobId { data: self.data, chunk };
            if let Err(error) = self.storage.confirm(blob, &record).await {
                tracing::info!(%error, ?blob, "could not read back a shard of a delayed upload");
                return Err(ProposeError::NotApplied(ErrorCode::ServiceUnavailable));
            }
        }
        Ok(Some(deadline))
    }

    /// The upload's last command settled the remaining stripes, or may still do so.
    pub(super) fn settled(&self) {
        self.state.send_modify(|state| state.unstaged.clear());
    }
}

impl Drop for UploadStripes {
    /// A discard skips shards that are staged, so it is also right for those whose command had an unknown outcome.
    fn drop(&mut self) {
        let state = self.state.borrow();
        let records = state.unstaged.iter().map(|next| &next.stripe.record);
        let shards: Vec<_> = records
            .flat_map(|record| record.shards.iter().map(move |shard| (shard.data, record.payload_length())))
            .collect();
        for shards in shards.chunks(CommandBody::DATA_IDS_MAX) {
            self.metadata.discard(self.data.group(), shards.to_vec());
        }
    }
}

/// Whether a shard must be read back. The age of one that was sent before the time was set back is unknown.
fn needs_check(sent: Timestamp, deadline: Timestamp) -> bool {
    sent.plus_millis(UNCHECKED_MILLIS_MAX) < deadline || is_far_ahead(sent, deadline)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_read_back_if_it_is_old_or_dated_in_the_future() {
        let deadline = Timestamp::from_millis(100_000);
        let sent = [39_999, 40_000, 86_400_000].map(Timestamp::from_millis);
        assert_eq!(sent.map(|sent| needs_check(sent, deadline)), [true, false, true]);
    }
}
