//! Storing a blob: its body is cut into fragments, which are written as they come; memory holds one of them.

use crate::commit::{Committer, Phase, PutOutcome, Request, SmallBlob, Write};
use crate::core::Core;
use crate::format::{FRAGMENT_BYTES, FragmentKind};
use crate::get;
use crate::pieces::Pieces;
use esker_rpc::{BlobBody, PutKind, StorageError};
use esker_types::BlobId;
use futures::StreamExt as _;
use std::sync::Arc;
use tokio::sync::{AcquireError, Semaphore};

/// A blob of at most this size is written by the committer: a thread hand-over would cost more than the write.
const SMALL_BYTES_MAX: u64 = 128 << 10;

/// What a put needs of its store.
#[derive(Clone, Copy)]
pub(crate) struct Putter<'a> {
    pub(crate) core: &'a Arc<Core>,
    pub(crate) committer: &'a Committer,
    /// One permit for each fragment that may be in memory.
    pub(crate) buffers: &'a Arc<Semaphore>,
    /// One permit for each fragment that may be written at a time.
    pub(crate) writes: &'a Arc<Semaphore>,
}

/// Runs `job` where blocking is fine.
pub(crate) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, StorageError> {
    Ok(esker_env::spawn_blocking(job).await?)
}

fn closed(_: AcquireError) -> StorageError {
    StorageError::Failed("the store is closed".into())
}

impl Putter<'_> {
    /// Stores the blob. If this ends before the committer has the write, the blob won't exist; after that the
    /// committer decides, whether or not anybody still waits for it.
    pub(crate) async fn put(self, blob: BlobId, kind: PutKind, body: BlobBody) -> Result<u64, StorageError> {
        kind.check(blob)?;
        self.core.check_writable()?;
        // Only the committer's check counts. This one spares the sender a body, so that it can try again.
        self.core.fences.check(blob, kind)?;
        let closing = self.core.closing.clone();
        let (write, small) = tokio::select! {
            biased;
            () = closing.cancelled() => Err(StorageError::Failed("the store is closed".into())),
            write = self.receive(blob, kind, body) => write,
            () = tokio::time::sleep(self.core.options.put_time_max) => Err(StorageError::Aborted),
        }?;
        let length = small.as_ref().map_or(write.length, |small| small.bytes.len() as u64);
        self.commit(write, small).await.map(|()| length)
    }

    async fn commit(self, write: Box<Write>, small: Option<SmallBlob>) -> Result<(), StorageError> {
        let ask = |write, replaces| self.committer.ask(move |reply| Request::Put { write, replaces, reply });
        let outcome = match small {
            Some(data) => self.committer.ask(move |reply| Request::PutSmall { write, data, reply }).await?,
            None => ask(write, None).await?,
        };
        match outcome {
            PutOutcome::Stored => Ok(()),
            PutOutcome::Duplicate(write, row) => {
                // A repair stores what is there already but damaged; answering "it is there" would not help it.
                let (core, blob) = (self.core.clone(), write.blob);
                let existing = row.clone();
                let verified = blocking(move || get::verify(&core, blob, &existing)).await?;
                match verified {
                    Ok(()) => {
                        self.core.suspects.clear(blob);
                        Ok(())
                    }
                    // A sector that can't be read is damage like any other.
                    Err(_) => match ask(write, Some(row.write)).await? {
                        PutOutcome::Stored => Ok(()),
                        // Another put replaced it meanwhile, with the same bytes: names are never reused.
                        PutOutcome::Duplicate(..) => Ok(()),
                    },
                }
            }
        }
    }

    /// Writes the body, or returns it if it is small. A full buffer waits for the next byte, because only then it is known not
    /// to be the last.
    async fn receive(
        self,
        blob: BlobId,
        kind: PutKind,
        mut body: BlobBody,
    ) -> Result<(Box<Write>, Option<SmallBlob>), StorageError> {
        let permit = self.buffers.clone().acquire_owned().await.map_err(closed)?;
        let id = self.core.random.u64();
        let requests = self.committer.requests().clone();
        let mut write = Box::new(Write::new(blob, kind, id, requests, &self.core.writes));
        let mut buffer = Pieces::default();
        let mut total = 0_u64;
        while let Some(piece) = body.next().await {
            let mut piece = piece.map_err(|_| StorageError::Aborted)?;
            total += piece.len() as u64;
            if total > kind.bytes_max() {
                return Err(StorageError::TooLong);
            }
            while !piece.is_empty() {
                if buffer.len() == FRAGMENT_BYTES {
                    (write, buffer) = self.flush(write, FragmentKind::Inner, buffer).await?;
                }
                let count = piece.len().min(FRAGMENT_BYTES - buffer.len());
                buffer.push(piece.split_to(count));
            }
        }
        if total <= SMALL_BYTES_MAX {
            return Ok((write, Some(SmallBlob { bytes: buffer, _buffer: permit })));
        }
        (write, _) = self.flush(write, FragmentKind::Last, buffer).await?;
        debug_assert_eq!(write.phase, Phase::Complete);
        Ok((write, None))
    }

    /// Writes the buffer as the next fragment, and returns an empty one.
    async fn flush(
        self,
        mut write: Box<Write>,
        kind: FragmentKind,
        buffer: Pieces,
    ) -> Result<(Box<Write>, Pieces), StorageError> {
        let core = self.core.clone();
        let permit = self.writes.clone().acquire_owned().await.map_err(closed)?;
        // The job owns the write: if this future is dropped, the write is cleaned up after the job, not during.
        blocking(move || {
            let _permit = permit;
            write.append(&core, kind, &buffer.slices())?;
            Ok((write, Pieces::default()))
        })
        .await?
    }
}
