//! Codes a blob as it arrives, or hands it back to be stored as replicas (erasure 31 to 34).

use super::WriteOptions;
use super::collect::{Coded, Incoming};
use super::pool::{Buffer, ErasureMemory};
use super::targets::Targets;
use crate::nodes::StorageNodes;
use crate::store::no_view;
use crate::stripe::{coder_of, read_shard, record_of, stripe_of, write_shard};
use crate::telemetry::{ARRIVAL_CODED_BYTES_TOTAL, ARRIVAL_FALLBACK_BYTES_TOTAL};
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use bytes::Bytes;
use esker_erasure::Layout;
use esker_index::command::Discard;
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::{BlobBody, Headroom, Patience, Proposer, PutHint, StorageError, WrittenStripe};
use esker_types::{BlobId, CHUNK_BYTES, Code, DataId, FormatLevel, NodeId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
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
        let mut incoming = Incoming::new(body);
        let replicas = |incoming: Incoming, reason| Ok(Form::Replicas(incoming.into_body(), reason));
        if hint.length.is_none() {
            // A body that turns out short should not have waited for memory.
            incoming.read_ahead(usize::try_from(Code::BLOB_BYTES_MIN).unwrap_or(usize::MAX)).await?;
        }
        let expected = incoming.length().or(hint.length).unwrap_or(CHUNK_BYTES);
        let Some((planned, layout)) = shape(code, expected) else { return replicas(incoming, None) };
        if self.draw(planned).await?.is_none() {
            return replicas(incoming, Some(Fallback::Nodes));
        }
        let Some(buffer) = self.reserve(layout, &hint.patience).await else {
            return replicas(incoming, Some(Fallback::Memory));
        };

        let (room, evictable_at) = (buffer.len(), Instant::now() + self.options.fill_time);
        incoming.collect(buffer, self.memory.wanted_after(evictable_at)).await?;
        let Some(length) = incoming.length() else { return replicas(incoming, Some(Fallback::SlowClient)) };
        let Some((code, layout)) = shape(code, length) else { return replicas(incoming, None) };
        if layout.buffer_length() > room {
            return replicas(incoming, Some(Fallback::Memory));
        }
        let coded = incoming.encode(blob, layout).await?;

        // The first draw is as old as the blob's first byte.
        let sent = match self.draw(code).await? {
            Some((view, nodes)) => self.send(&view, &nodes, code, &coded).await,
            None => Err(Fallback::Nodes),
        };
        Ok(match sent {
            Ok(stripe) => Form::Stripe(stripe),
            Err(reason) => Form::Replicas(coded.into_body(), Some(reason)),
        })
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

    async fn reserve(&self, layout: Layout, patience: &Patience) -> Option<Buffer> {
        let wait = if patience.is_exhausted() { Duration::ZERO } else { self.options.memory_wait };
        let buffer = self.memory.reserve(layout.buffer_length(), wait).await;
        if buffer.is_none() {
            patience.exhaust();
        }
        buffer
    }

    /// Sends all shards at once. Unless all become durable, their ids are discarded.
    async fn send(
        &self,
        view: &ClusterView,
        nodes: &[NodeId],
        code: Code,
        coded: &Coded,
    ) -> Result<WrittenStripe, Fallback> {
        let (stripe, sent) = (&coded.encoded.stripe, self.proposer.now());
        let id = || DataId::shard(sent.millis(), stripe.blob.data.group(), self.proposer.entropy());
        let shards = nodes.iter().map(|node| ShardRef { node: *node, data: id().on(*node) }).collect();
        let record = record_of(stripe, code, shards);
        let mut unfinished = Unfinished { proposer: &self.proposer, record: Some(&record) };

        let mut puts = FuturesUnordered::new();
        for (number, &shard) in record.shards.iter().enumerate() {
            let payload = coded.buffer.slice(stripe.layout.payload(number));
            let trailer = Bytes::copy_from_slice(&coded.encoded.trailers[number]);
            let put = write_shard(&self.nodes, view, shard, Headroom::Upload, payload, trailer);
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
