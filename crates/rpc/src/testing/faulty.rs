//! The decorator that injects faults into a storage node or the metadata layer, and counts its calls.

use super::{MemoryMetadata, MemoryStorage};
use crate::metadata::{Metadata, MetadataError, Proposal};
use crate::shards::{BlobDigest, Headroom, PutKind};
use crate::storage::{BlobBody, BlobReader, BodyAborted, Storage, StorageError};
use async_trait::async_trait;
use bytes::Bytes;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_types::{BlobId, ByteRange, Fence, GroupId};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// A storage node in memory that takes faults.
pub type FaultyStorage = Faulty<MemoryStorage, StorageError>;
/// The metadata layer in memory that takes faults.
pub type FaultyMetadata = Faulty<MemoryMetadata, MetadataError>;

/// A kind of call. `PutShard` is counted apart, but meets the faults of `Put`. A digest is a `Get`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the variants are named after the methods")]
pub enum Call {
    Put,
    PutShard,
    Get,
    Delete,
    Propose,
    Query,
}

/// What happens to a call. Positions are in bytes of its blob; one beyond the end of a put is just before the commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault<E = StorageError> {
    /// It fails at once.
    Refuse(E),
    /// It fails at a position.
    Fail(usize, E),
    /// A call without a blob takes effect, and then fails.
    LoseReply(E),
    /// It waits at a position until it is [released](Faulty::release).
    Stall(usize),
    /// A put gives its first piece and the rest of its body to a thread that never returns.
    Stuck,
    /// Each piece takes so long.
    Trickle(Duration),
    /// A read ends at a position as if that were all; a put says that it stored so many bytes.
    Short(usize),
    /// A read's last piece has one byte too many.
    Long,
    /// A read has one piece too many.
    ExtraPiece,
}

/// What became of the calls of one kind.
#[derive(Clone, Copy, Debug, Default)]
pub struct Seen {
    /// All calls.
    pub begun: usize,
    /// Those that are over in any way. A read is over when its reader has ended or was dropped.
    pub ended: usize,
    /// Those whose bytes came to their proper end.
    pub complete: usize,
    /// The pieces that passed.
    pub pieces: usize,
    /// Their bytes.
    pub bytes: usize,
}

/// Passes calls to a `T`, which it dereferences to, unless it is told otherwise.
pub struct Faulty<T, E> {
    inner: Arc<T>,
    script: Mutex<Script<E>>,
    released: watch::Sender<bool>,
    seen: [watch::Sender<Seen>; 6],
}

struct Script<E> {
    lasting: BTreeMap<Call, Fault<E>>,
    next: BTreeMap<Call, VecDeque<Option<Fault<E>>>>,
    stuck: Vec<(Option<Bytes>, BlobBody)>,
}

impl<T, E: Clone> Faulty<T, E> {
    /// Starts without faults.
    pub fn new(inner: Arc<T>) -> Faulty<T, E> {
        let script =
            Mutex::new(Script { lasting: BTreeMap::new(), next: BTreeMap::new(), stuck: Vec::new() });
        Faulty { inner, script, released: watch::Sender::new(false), seen: Default::default() }
    }

    /// All calls of a kind meet this fault from now on.
    pub fn set(&self, call: Call, fault: Fault<E>) {
        if matches!(fault, Fault::Stall(_)) {
            self.released.send_replace(false);
        }
        self.script().lasting.insert(call, fault);
    }

    /// All calls meet this fault from now on.
    pub fn set_all(&self, fault: &Fault<E>) {
        for call in [Call::Put, Call::Get, Call::Delete, Call::Propose, Call::Query] {
            self.set(call, fault.clone());
        }
    }

    /// Each of the next calls of a kind meets one of these instead.
    pub fn queue(&self, call: Call, faults: impl IntoIterator<Item = Option<Fault<E>>>) {
        self.script().next.entry(call).or_default().extend(faults);
    }

    /// Takes back the faults that were set. Calls that have begun keep theirs.
    pub fn heal(&self) {
        self.script().lasting.clear();
    }

    /// Ends all stalls, until another one is set.
    pub fn release(&self) {
        self.released.send_replace(true);
    }

    /// The calls of a kind so far.
    pub fn seen(&self, call: Call) -> Seen {
        *self.seen[call as usize].borrow()
    }

    /// Waits until the calls of a kind meet a condition.
    pub async fn until_seen(&self, call: Call, holds: impl FnMut(&Seen) -> bool) -> Seen {
        *self.seen[call as usize].subscribe().wait_for(holds).await.expect("the sender is borrowed")
    }

    fn script(&self) -> MutexGuard<'_, Script<E>> {
        self.script.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn begin(&self, call: Call) -> Result<Arc<Attempt<E>>, E> {
        let (mut script, seen) = (self.script(), self.seen[call as usize].clone());
        seen.send_modify(|seen| seen.begun += 1);
        let call = if call == Call::PutShard { Call::Put } else { call };
        let queued = script.next.get_mut(&call).and_then(VecDeque::pop_front).flatten();
        let fault = queued.or_else(|| script.lasting.get(&call).cloned());
        let attempt = Attempt { call, fault, released: self.released.clone(), seen };
        match &attempt.fault {
            Some(Fault::Refuse(error)) => Err(error.clone()),
            _ => Ok(Arc::new(attempt)),
        }
    }

    async fn around<R>(&self, call: Call, effect: impl Future<Output = Result<R, E>>) -> Result<R, E> {
        let attempt = self.begin(call)?;
        attempt.reach(0).await?;
        let reply = effect.await?;
        if let Some(Fault::LoseReply(error)) = &attempt.fault { Err(error.clone()) } else { Ok(reply) }
    }
}

impl<T, E> std::ops::Deref for Faulty<T, E> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner
    }
}

/// One call, which is over when this is dropped.
struct Attempt<E> {
    call: Call,
    fault: Option<Fault<E>>,
    released: watch::Sender<bool>,
    seen: watch::Sender<Seen>,
}

impl<E: Clone> Attempt<E> {
    async fn reach(&self, position: usize) -> Result<(), E> {
        match &self.fault {
            Some(Fault::Fail(at, error)) if position >= *at => return Err(error.clone()),
            Some(Fault::Stall(at)) if position >= *at => {
                let _ = self.released.subscribe().wait_for(|released| *released).await;
            }
            // sleep: the delay is the fault
            Some(Fault::Trickle(pause)) => tokio::time::sleep(*pause).await,
            _ => {}
        }
        Ok(())
    }
}

impl<E> Drop for Attempt<E> {
    fn drop(&mut self) {
        self.seen.send_modify(|seen| seen.ended += 1);
    }
}

/// Lets each piece of a blob meet the call's fault.
fn relay(attempt: Arc<Attempt<StorageError>>, pieces: BlobReader) -> BlobReader {
    let relayed =
        stream::try_unfold((attempt, pieces, 0usize), |(attempt, mut pieces, position)| async move {
            attempt.reach(position).await?;
            let Some(piece) = pieces.next().await.transpose()? else {
                attempt.seen.send_modify(|seen| seen.complete += 1);
                if attempt.call == Call::Put {
                    attempt.reach(usize::MAX).await?;
                }
                return Ok::<_, StorageError>(None);
            };
            let length = piece.len();
            attempt
                .seen
                .send_modify(|seen| (seen.pieces, seen.bytes) = (seen.pieces + 1, seen.bytes + length));
            Ok(Some((piece, (attempt, pieces, position + length))))
        });
    relayed.boxed()
}

impl<T: Storage> Faulty<T, StorageError> {
    async fn store(&self, blob: BlobId, kind: PutKind, mut body: BlobBody) -> Result<u64, StorageError> {
        let attempt = self.begin(if blob.data.is_shard() { Call::PutShard } else { Call::Put })?;
        if attempt.fault == Some(Fault::Stuck) {
            let piece = body.next().await.and_then(Result::ok);
            self.script().stuck.push((piece, body));
            return std::future::pending().await;
        }
        // A body can only say that it was aborted, so the reason is kept beside it.
        let reason = Arc::new(OnceLock::new());
        let kept = Arc::clone(&reason);
        let body = relay(Arc::clone(&attempt), body.map_err(|_| StorageError::Aborted).boxed());
        let body: BlobBody = Box::pin(body.map_err(move |error| {
            let _ = kept.set(error);
            BodyAborted
        }));
        let stored = match kind {
            PutKind::Replica(fence) => self.inner.put(blob, fence, body).await,
            PutKind::Shard(headroom) => self.inner.put_shard(blob, headroom, body).await,
        };
        let length = stored.map_err(|error| reason.get().cloned().unwrap_or(error))?;
        Ok(if let Some(Fault::Short(short)) = attempt.fault { length.min(short as u64) } else { length })
    }
}

#[async_trait]
impl<T: Storage> super::Delegate for Faulty<T, StorageError> {
    fn inner(&self) -> Result<&dyn Storage, StorageError> {
        Ok(&*self.inner)
    }

    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        self.store(blob, PutKind::Replica(fence), body).await
    }

    async fn put_shard(&self, shard: BlobId, room: Headroom, body: BlobBody) -> Result<u64, StorageError> {
        self.store(shard, PutKind::Shard(room), body).await
    }

    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        let last = self.inner.stat(&[blob]).await?[0].unwrap_or(0).saturating_sub(1);
        BlobDigest::read(Storage::get(self, blob, ByteRange { first: 0, last }).await?).await
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        let attempt = self.begin(Call::Get)?;
        let mut pieces: Vec<Bytes> = self.inner.get(blob, range).await?.try_collect().await?;
        match attempt.fault {
            Some(Fault::Short(mut left)) => pieces.retain_mut(|piece| {
                piece.truncate(left);
                left -= piece.len();
                !piece.is_empty()
            }),
            Some(Fault::Long) => {
                let last = pieces.pop().unwrap_or_default();
                pieces.push([&last[..], b"!"].concat().into());
            }
            Some(Fault::ExtraPiece) => pieces.push(Bytes::from_static(b"more")),
            _ => {}
        }
        Ok(relay(attempt, stream::iter(pieces).map(Ok).boxed()))
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        self.around(Call::Delete, self.inner.delete(blobs)).await
    }
}

#[async_trait]
impl<T: Metadata> super::MetadataDelegate for Faulty<T, MetadataError> {
    fn inner(&self) -> &dyn Metadata {
        &*self.inner
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.around(Call::Propose, self.inner.propose(group, proposal)).await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        self.around(Call::Query, self.inner.query(group, query)).await
    }
}
