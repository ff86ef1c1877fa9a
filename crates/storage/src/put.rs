//! Storing a blob: its body is cut into fragments, which are written in runs, so that concurrent blobs interleave only
//! in pieces that are worth a seek.

use crate::commit::{Committer, Phase, PutOutcome, Request, SmallBlob, Write};
use crate::core::Core;
use crate::format::{FRAGMENT_BYTES, FragmentKind};
use crate::get;
use crate::options::StorageOptions;
use crate::pieces::Pieces;
use esker_rpc::transport::Priority;
use esker_rpc::{BlobBody, PutKind, StorageError};
use esker_types::BlobId;
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};

/// A blob of at most this size is written by the committer, together with others. That saves a thread hand-over, but delays the
/// next sync. The shards of an object of 1 MiB fit.
const SMALL_BYTES_MAX: u64 = 576 << 10;
/// The most fragments that wait for the next one. With it, a run holds a shard of 2 MiB and its trailer.
const HELD_MAX: usize = 8;
/// So many puts may gather a run at once, in 32 MiB. Others write their fragments one by one.
const RUNS_MAX: usize = 16;
/// How long a slow body may keep the memory of a run.
const GATHER_TIME: Duration = Duration::from_millis(500);

/// Bounds the memory and the threads of one store's puts.
#[derive(Debug)]
pub(crate) struct PutLimits {
    /// One permit for each put that may have a fragment in memory.
    buffers: Arc<Semaphore>,
    /// One permit for each put that may hold further ones.
    runs: Arc<Semaphore>,
    runs_max: usize,
    /// One permit for each thread that may write.
    writes: Arc<Semaphore>,
}

impl PutLimits {
    pub(crate) fn new(options: &StorageOptions) -> PutLimits {
        let buffers = permits(usize::try_from(options.buffer_bytes).unwrap_or(usize::MAX) / FRAGMENT_BYTES);
        let runs = permits((buffers.available_permits() / HELD_MAX).min(RUNS_MAX));
        PutLimits { buffers, runs_max: runs.available_permits(), runs, writes: permits(options.writes_max) }
    }

    /// Memory for a run, and when to stop waiting for it to fill.
    fn lease(&self) -> Option<(OwnedSemaphorePermit, Instant)> {
        Some((self.runs.clone().try_acquire_owned().ok()?, Instant::now() + GATHER_TIME))
    }
}

/// Fragments that will be written side by side.
#[derive(Default)]
struct Run {
    fragments: Vec<Pieces>,
    lease: Option<(OwnedSemaphorePermit, Instant)>,
}

/// A put's write. One run may be on its way to the disk while the next one arrives.
enum Writer {
    Idle(Box<Write>),
    /// The job owns the write: if the put is dropped, the write is cleaned up after the job, not during.
    Busy(JoinHandle<Result<Box<Write>, StorageError>>),
}

impl Writer {
    async fn wait(self) -> Result<Box<Write>, StorageError> {
        match self {
            Writer::Idle(write) => Ok(write),
            Writer::Busy(job) => job.await?,
        }
    }
}

/// What a put needs of its store.
#[derive(Clone, Copy)]
pub(crate) struct Putter<'a> {
    pub(crate) core: &'a Arc<Core>,
    pub(crate) committer: &'a Committer,
    pub(crate) limits: &'a PutLimits,
}

/// Runs `job` where blocking is fine.
pub(crate) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, StorageError> {
    Ok(esker_env::spawn_blocking(job).await?)
}

pub(crate) fn permits(count: usize) -> Arc<Semaphore> {
    Arc::new(Semaphore::new(count.clamp(1, Semaphore::MAX_PERMITS)))
}

pub(crate) fn closed(_: AcquireError) -> StorageError {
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
        let (write, small, body_ended) = tokio::select! {
            biased;
            () = closing.cancelled() => Err(StorageError::Failed("the store is closed".into())),
            write = self.receive(blob, kind, body) => write,
            () = tokio::time::sleep(self.core.options.put_time_max) => Err(StorageError::Aborted),
        }?;
        let unwritten = small.as_ref().map_or(&[][..], |small| &small.fragments);
        let length = write.length + unwritten.iter().map(|data| data.len() as u64).sum::<u64>();
        let priority = Priority::current();
        self.core.clients.attribute(write.fragments().len() + unwritten.len(), priority);
        self.commit(write, small).await?;
        self.core.clients.hold_back(body_ended, priority).await;
        Ok(length)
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
    /// to be the last. Also returns when the body ended: from then on, the put waits only for the disk.
    async fn receive(
        self,
        blob: BlobId,
        kind: PutKind,
        mut body: BlobBody,
    ) -> Result<(Box<Write>, Option<SmallBlob>, Instant), StorageError> {
        let permit = self.limits.buffers.clone().acquire_owned().await.map_err(closed)?;
        let id = self.core.random.u64();
        let requests = self.committer.requests().clone();
        let mut write = Writer::Idle(Box::new(Write::new(blob, kind, id, requests, &self.core.writes)));
        let (mut run, mut buffer) = (Run::default(), Pieces::default());
        let mut total = 0_u64;
        loop {
            let next = match &run.lease {
                Some((_, deadline)) => timeout_at(*deadline, body.next()).await,
                None => Ok(body.next().await),
            };
            let Ok(next) = next else {
                write = self.flush(write, std::mem::take(&mut run), FragmentKind::Inner).await?;
                continue;
            };
            let Some(piece) = next else { break };
            let mut piece = piece.map_err(|_| StorageError::Aborted)?;
            total += piece.len() as u64;
            if total > kind.bytes_max() {
                return Err(StorageError::TooLong);
            }
            while !piece.is_empty() {
                if buffer.len() == FRAGMENT_BYTES {
                    run.fragments.push(std::mem::take(&mut buffer));
                    if run.lease.is_none() {
                        // A second lease must not cost another put its first.
                        if self.limits.runs.available_permits() <= self.limits.runs_max / 2 {
                            write = Writer::Idle(write.wait().await?);
                        }
                        run.lease = self.limits.lease();
                    }
                    if run.lease.is_none() || run.fragments.len() > HELD_MAX {
                        write = self.flush(write, std::mem::take(&mut run), FragmentKind::Inner).await?;
                    }
                }
                let count = piece.len().min(FRAGMENT_BYTES - buffer.len());
                buffer.push(piece.split_to(count));
            }
        }
        run.fragments.push(buffer);
        let ended = Instant::now();
        let write = write.wait().await?;
        if total <= SMALL_BYTES_MAX && write.length == 0 {
            let memory = (permit, run.lease.map(|(lease, _)| lease));
            return Ok((write, Some(SmallBlob { fragments: run.fragments, _memory: memory }), ended));
        }
        let write = self.flush(Writer::Idle(write), run, FragmentKind::Last).await?.wait().await?;
        debug_assert_eq!(write.phase, Phase::Complete);
        Ok((write, None, ended))
    }

    /// Starts writing a run, whose final fragment is of the kind `end`.
    async fn flush(self, writer: Writer, run: Run, end: FragmentKind) -> Result<Writer, StorageError> {
        let (core, mut write) = (self.core.clone(), writer.wait().await?);
        let permit = self.limits.writes.clone().acquire_owned().await.map_err(closed)?;
        let has_lease = run.lease.is_some();
        let writer = Writer::Busy(esker_env::spawn_blocking(move || {
            let _permits = (permit, run.lease);
            write.append_run(&core, &run.fragments, end)?;
            Ok(write)
        }));
        // Without a lease, the run occupies the memory that the next fragment needs.
        Ok(if has_lease { writer } else { Writer::Idle(writer.wait().await?) })
    }
}
