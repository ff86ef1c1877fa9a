//! Codes a blob as it arrives, or hands it back to be stored as replicas (erasure 31 to 34).

use super::WriteOptions;
use super::collect::{Coded, Collected};
use super::pool::{ErasureMemory, Reservation};
use super::targets::Targets;
use crate::nodes::StorageNodes;
use crate::store::no_view;
use crate::stripe::{coder_of, read_shard, record_of, stripe_of, write_pieces};
use crate::telemetry::{ARRIVAL_CODED_BYTES_TOTAL, ARRIVAL_FALLBACK_BYTES_TOTAL};
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use bytes::Bytes;
use esker_erasure::Layout;
use esker_index::command::Discard;
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::{BlobBody, Headroom, Patience, Proposer, PutHint, StorageError, WrittenStripe};
use esker_types::{BlobId, CHUNK_BYTES, Code, DataId, FormatLevel, NodeId};
use futures::stream::{self, Fuse, FuturesUnordered};
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tracing::Instrument as _;

/// Why a blob that is long enough was not coded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fallback {
    /// Too few nodes were healthy and had room.
    Nodes,
    /// The pool had no room for it.
    Memory,
    /// It filled too slowly while others waited for memory.
    SlowClient,
    /// A node refused its shard, or was not reached.
    ShardFailed,
    /// A node did not store its shard in time.
    ShardSlow,
}

impl Fallback {
    /// The values of the metric's label, in the order of the variants.
    pub(crate) const LABELS: &[&str] = &["nodes", "memory", "slow_client", "shard_failed", "shard_slow"];

    /// Counts a blob that was stored as replicas for this reason.
    pub(crate) fn count(self, length: u64) {
        metrics::counter!(ARRIVAL_FALLBACK_BYTES_TOTAL, "reason" => Fallback::LABELS[self as usize])
            .increment(length);
    }
}

/// The form that a blob takes.
pub(crate) enum Form {
    /// All its shards are durable.
    Stripe(WrittenStripe),
    /// It has yet to be written as replicas, from this body. There is no reason if it is too short to be coded.
    Replicas(BlobBody, Option<Fallback>),
}

/// Codes uploads.
pub(crate) struct Arrival {
    pub(crate) memory: ErasureMemory,
    options: WriteOptions,
    proposer: Proposer,
    views: ViewHandle,
    nodes: Arc<StorageNodes>,
    targets: Targets,
}

impl Arrival {
    pub(crate) fn new(
        proposer: Proposer,
        views: ViewHandle,
        nodes: Arc<StorageNodes>,
        options: WriteOptions,
    ) -> Arrival {
        let targets = Targets::new(Arc::clone(&nodes));
        Arrival { memory: ErasureMemory::default(), options, proposer, views, nodes, targets }
    }

    /// The cluster's code, unless this blob is known to stay replicas.
    pub(crate) fn code_for(&self, view: &ClusterView, blob: BlobId, hint: &PutHint) -> Option<Code> {
        let group = blob.data.group();
        view.code().filter(|_| {
            hint.length.is_none_or(|length| length >= Code::BLOB_BYTES_MIN)
                && self.proposer.level(group) >= FormatLevel::Five
        })
    }

    /// Tries to store a blob as a stripe of `code`, or of the narrower code that its length requires.
    pub(crate) async fn write(
        &self,
        blob: BlobId,
        code: Code,
        hint: PutHint,
        body: BlobBody,
    ) -> Result<Form, StorageError> {
        let mut incoming = Incoming { ahead: VecDeque::new(), rest: body.fuse() };
        // A body that turns out short should not have waited for memory.
        if hint.length.is_none() && !incoming.reaches(Code::BLOB_BYTES_MIN).await? {
            return Ok(Form::Replicas(incoming.into_body(), None));
        }
        let Some((planned, layout)) = shape(code, hint.length.unwrap_or(CHUNK_BYTES)) else {
            return Ok(Form::Replicas(incoming.into_body(), None));
        };
        if self.draw(planned).await?.is_none() {
            return Ok(Form::Replicas(incoming.into_body(), Some(Fallback::Nodes)));
        }
        let Some(reservation) = self.reserve(layout, &hint.patience).await else {
            return Ok(Form::Replicas(incoming.into_body(), Some(Fallback::Memory)));
        };

        let mut collected = Collected::new(layout);
        let unfit = self.collect(&mut incoming, &mut collected).await?;
        let replicas = |collected: Collected, reason| {
            // The closure keeps the reservation until the replicas have taken these pieces.
            let kept = stream::iter(collected.into_pieces(blob)?).map(move |piece| {
                let _ = &reservation;
                Ok(piece)
            });
            Ok(Form::Replicas(kept.chain(incoming.into_body()).boxed(), reason))
        };
        if unfit.is_some() {
            return replicas(collected, unfit);
        }
        let Some((code, actual)) = shape(code, collected.length() as u64) else {
            return replicas(collected, None);
        };
        if actual.buffer_length() > layout.buffer_length() {
            return replicas(collected, Some(Fallback::Memory));
        }
        if actual != layout {
            collected = collected.recut(blob, actual).await?;
        }
        let coded = collected.finish(blob)?;

        // The first draw is as old as the blob's first byte.
        let sent = match self.draw(code).await? {
            Some((view, nodes)) => self.send(&view, &nodes, code, coded).await,
            None => Err(Fallback::Nodes),
        };
        sent.map(Form::Stripe).or_else(|reason| replicas(collected, Some(reason)))
    }

    /// Collects the blob to its end, or returns why it must become replicas.
    async fn collect(
        &self,
        incoming: &mut Incoming,
        collected: &mut Collected,
    ) -> Result<Option<Fallback>, StorageError> {
        let mut evicted = pin!(self.memory.wanted_after(Instant::now() + self.options.fill_time));
        loop {
            let piece = tokio::select! {
                biased;
                piece = incoming.next() => piece?,
                () = &mut evicted => return Ok(Some(Fallback::SlowClient)),
            };
            let Some(piece) = piece else { return Ok(None) };
            if piece.len() > collected.layout().length() - collected.length() {
                incoming.ahead.push_front(piece);
                return Ok(Some(Fallback::Memory));
            }
            collected.push(piece).await;
        }
    }

    /// Reads back and verifies every shard of a stripe (erasure 39).
    pub(crate) async fn confirm(&self, blob: BlobId, record: &StripeRecord) -> Result<(), StorageError> {
        let (view, stripe) = (self.views.placed().await.map_err(no_view)?, stripe_of(blob, record)?);
        // One at a time: this memory is not the pool's.
        for (number, shard) in record.shards.iter().enumerate() {
            read_shard(&self.nodes, &view, *shard, &stripe, number).await?;
        }
        Ok(())
    }

    async fn draw(&self, code: Code) -> Result<Option<(Arc<ClusterView>, Vec<NodeId>)>, StorageError> {
        let view = self.views.placed().await.map_err(no_view)?;
        Ok(self.targets.draw(&view, code, self.proposer.entropy()).map(|nodes| (view, nodes)))
    }

    async fn reserve(&self, layout: Layout, patience: &Patience) -> Option<Reservation> {
        let wait = if patience.is_exhausted() { Duration::ZERO } else { self.options.memory_wait };
        let reservation = self.memory.reserve(layout.buffer_length(), wait).await;
        if reservation.is_none() {
            patience.exhaust();
        }
        reservation
    }

    /// Sends all shards at once. Unless all become durable, their ids are discarded.
    async fn send(
        &self,
        view: &ClusterView,
        nodes: &[NodeId],
        code: Code,
        coded: Coded,
    ) -> Result<WrittenStripe, Fallback> {
        let (stripe, sent) = (&coded.stripe, self.proposer.now());
        let id = || DataId::shard(sent.millis(), stripe.blob.data.group(), self.proposer.entropy());
        let shards = nodes.iter().map(|node| ShardRef { node: *node, data: id().on(*node) }).collect();
        let record = record_of(stripe, code, shards);
        let mut unfinished = Unfinished { proposer: &self.proposer, record: Some(&record) };

        let mut puts = FuturesUnordered::new();
        for (&shard, pieces) in record.shards.iter().zip(coded.shards) {
            let put = write_pieces(&self.nodes, view, shard, Headroom::Upload, pieces.into(), Bytes::clone);
            puts.push(async move { (shard.node, put.await) });
        }
        let (mut writing, mut deadline) = (nodes.to_vec(), Instant::now() + self.options.stall);
        while let Ok(Some((node, answer))) = timeout_at(deadline, puts.next()).await {
            self.targets.note(node, &answer);
            if let Err(error) = answer {
                tracing::debug!(%node, %error, "could not store a shard");
                return Err(Fallback::ShardFailed);
            }
            writing.retain(|other| *other != node);
            if writing.len() > code.parity() {
                deadline = Instant::now() + self.options.stall;
            } else if writing.len() == code.parity() {
                deadline = Instant::now() + self.options.shard_lag;
            }
        }
        if !writing.is_empty() {
            tracing::debug!(nodes = ?writing, "shards were not stored in time");
            writing.into_iter().for_each(|node| self.targets.note_slow(node));
            return Err(Fallback::ShardSlow);
        }
        unfinished.record = None;
        metrics::counter!(ARRIVAL_CODED_BYTES_TOTAL).increment(record.length);
        Ok(WrittenStripe { record: record.clone(), sent })
    }
}

/// The code and layout of a blob of this length; none if it is too short to be coded (erasure 3), or too long for a blob.
fn shape(code: Code, length: u64) -> Option<(Code, Layout)> {
    let code = code.for_length(length)?;
    Some((code, Layout::new(coder_of(code), length).ok()?))
}

/// Discards the shards of a stripe that will never be proposed. Any that this misses are orphans, which a sweep finds.
struct Unfinished<'a> {
    proposer: &'a Proposer,
    record: Option<&'a StripeRecord>,
}

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        // There is no runtime while the process ends.
        let (Some(record), Ok(runtime)) = (self.record, tokio::runtime::Handle::try_current()) else {
            return;
        };
        let data = record.shards.iter().map(|shard| (shard.data, record.payload_length())).collect();
        let (proposer, group) = (self.proposer.clone(), record.shards[0].data.group());
        let discard = async move {
            if let Err(error) = proposer.propose(group, Discard { data }.into()).await {
                tracing::debug!(%error, "shards were not discarded; a sweep will find them");
            }
        };
        runtime.spawn(discard.in_current_span());
    }
}

/// The part of a body that is not collected yet.
struct Incoming {
    ahead: VecDeque<Bytes>,
    rest: Fuse<BlobBody>,
}

impl Incoming {
    /// Reads ahead to find out whether the body has at least `length` bytes.
    async fn reaches(&mut self, mut length: u64) -> Result<bool, StorageError> {
        while length > 0
            && let Some(piece) = self.rest.try_next().await.map_err(|_| StorageError::Aborted)?
        {
            length = length.saturating_sub(piece.len() as u64);
            self.ahead.push_back(piece);
        }
        Ok(length == 0)
    }

    /// No bytes are lost if the future is dropped.
    async fn next(&mut self) -> Result<Option<Bytes>, StorageError> {
        match self.ahead.pop_front() {
            None => self.rest.try_next().await.map_err(|_| StorageError::Aborted),
            piece => Ok(piece),
        }
    }

    fn into_body(self) -> BlobBody {
        stream::iter(self.ahead).map(Ok).chain(self.rest).boxed()
    }
}
