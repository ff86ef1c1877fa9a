//! One read under way: which replicas were asked, which one is sending, and how far the read has come.
//!
//! Any replica can continue from the next byte that is needed. If one fails, the next one takes over. A slow replica is
//! hedged: a second one is asked, and the first to answer continues.

use super::ReadContext;
use crate::damage::Damage;
use crate::telemetry::{READS_HEDGED_TOTAL, REPLICAS_FAILED_TOTAL};
use crate::view::ClusterView;
use bytes::Bytes;
use esker_durability::{Health, read_order};
use esker_rpc::{BlobReader, Storage, StorageError};
use esker_types::{BlobId, ByteRange, NodeId};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

/// How many replicas are read from at a time.
const ASKED_MAX: usize = 2;

/// A read under way.
pub(crate) struct ReadAttempt {
    context: Arc<ReadContext>,
    view: Arc<ClusterView>,
    blob: BlobId,
    /// The next byte to return.
    next_byte: u64,
    /// The last byte to return.
    last_byte: u64,
    /// Nodes that can still be asked, in order.
    candidates: VecDeque<NodeId>,
    /// The replica that is sending.
    current: Option<(NodeId, BlobReader)>,
    /// Replicas that were asked and have sent nothing yet.
    asked: Vec<(NodeId, BoxFuture<'static, FirstPiece>)>,
    /// Nodes that don't have the blob. This is damage if another node has it.
    missing: Vec<NodeId>,
    errors: Vec<StorageError>,
    placement: PlacementLookup,
}

/// Where the blob's placement comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlacementLookup {
    /// The view that was there when the read began.
    Cached,
    /// A view that was read again because no replica could serve the read.
    Refreshed,
}

/// A replica's first piece, and the reader for the rest.
struct FirstPiece {
    node: NodeId,
    took: Duration,
    result: Result<(Bytes, BlobReader), StorageError>,
}

enum Event {
    Piece(Option<Result<Bytes, StorageError>>),
    FirstPiece(FirstPiece),
    Slow,
    Stalled,
}

impl ReadAttempt {
    pub(crate) fn new(
        context: Arc<ReadContext>,
        view: Arc<ClusterView>,
        blob: BlobId,
        range: ByteRange,
    ) -> ReadAttempt {
        let mut attempt = ReadAttempt {
            context,
            view,
            blob,
            next_byte: range.first,
            last_byte: range.last,
            candidates: VecDeque::new(),
            current: None,
            asked: Vec::new(),
            missing: Vec::new(),
            errors: Vec::new(),
            placement: PlacementLookup::Cached,
        };
        attempt.candidates = attempt.candidate_order();
        attempt
    }

    /// The next piece; none after the last byte. An error ends the read.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, StorageError> {
        let options = self.context.options;
        let slow_after = self.context.latency.slow_after(options.hedge_min, options.hedge_max);
        let mut slow_at = Instant::now() + slow_after;
        let mut stalled_at = Instant::now() + options.stall;
        while self.next_byte <= self.last_byte {
            if self.asked_count() == 0 && !self.ask_next(None) {
                self.refresh_placement().await?;
                continue;
            }
            match self.event(slow_at, stalled_at).await {
                Event::Piece(Some(Ok(piece))) if piece.is_empty() => {}
                Event::Piece(piece) => {
                    if let Some(piece) = self.on_piece(piece) {
                        return Ok(Some(piece));
                    }
                }
                Event::FirstPiece(first) => {
                    if let Some(piece) = self.on_first_piece(first) {
                        return Ok(Some(piece));
                    }
                }
                Event::Slow => {
                    slow_at = Instant::now() + slow_after;
                    if let Ok(permit) = Arc::clone(&self.context.hedges).try_acquire_owned()
                        && self.ask_next(Some(permit))
                    {
                        metrics::counter!(READS_HEDGED_TOTAL).increment(1);
                    }
                }
                Event::Stalled => {
                    self.give_up_silent();
                    stalled_at = Instant::now() + options.stall;
                }
            }
        }
        Ok(None)
    }

    async fn event(&mut self, slow_at: Instant, stalled_at: Instant) -> Event {
        let may_hedge = !self.candidates.is_empty() && self.asked_count() < ASKED_MAX;
        let current = async {
            match &mut self.current {
                Some((_, reader)) => reader.next().await,
                None => std::future::pending().await,
            }
        };
        let first = poll_fn(|cx| {
            let mut answers = self.asked.iter_mut().map(|(_, first)| first.as_mut().poll(cx));
            answers.find(Poll::is_ready).unwrap_or(Poll::Pending)
        });
        tokio::select! {
            biased;
            piece = current => Event::Piece(piece),
            first = first => Event::FirstPiece(first),
            () = sleep_until(slow_at), if may_hedge => Event::Slow,
            () = sleep_until(stalled_at) => Event::Stalled,
        }
    }

    fn asked_count(&self) -> usize {
        self.asked.len() + usize::from(self.current.is_some())
    }

    /// Asks the next candidate for the rest of the range; false if there is none.
    fn ask_next(&mut self, hedge: Option<OwnedSemaphorePermit>) -> bool {
        while let Some(node) = self.candidates.pop_front() {
            match self.context.nodes.get(&self.view, node) {
                Ok(storage) => {
                    let range = ByteRange { first: self.next_byte, last: self.last_byte };
                    self.asked.push((node, Box::pin(first_piece(node, storage, self.blob, range, hedge))));
                    return true;
                }
                Err(error) => self.errors.push(error),
            }
        }
        false
    }

    /// Handles what the current replica sent; none if it failed.
    fn on_piece(&mut self, piece: Option<Result<Bytes, StorageError>>) -> Option<Bytes> {
        let ended = || StorageError::Unavailable("the replica sent too few bytes".to_owned());
        let (node, reader) = self.current.take()?;
        match piece.unwrap_or_else(|| Err(ended())) {
            Ok(piece) => self.accept(node, reader, piece),
            Err(error) => {
                self.on_failure(node, error);
                None
            }
        }
    }

    fn on_first_piece(&mut self, first: FirstPiece) -> Option<Bytes> {
        self.asked.retain(|(node, _)| *node != first.node);
        match first.result {
            Ok((piece, reader)) => {
                self.context.nodes.health().answered(first.node);
                self.context.latency.record(first.took);
                self.accept(first.node, reader, piece)
            }
            Err(error) => {
                self.on_failure(first.node, error);
                None
            }
        }
    }

    /// Accepts a piece. The replica that sent it continues, and the others become candidates again.
    fn accept(&mut self, node: NodeId, reader: BlobReader, piece: Bytes) -> Option<Bytes> {
        if piece.len() as u64 > self.last_byte - self.next_byte + 1 {
            self.on_failure(
                node,
                StorageError::Failed("the replica sent more bytes than requested".to_owned()),
            );
            return None;
        }
        self.next_byte += piece.len() as u64;
        // The others were slow, not wrong, but they would send bytes that are no longer needed.
        let slower = self.current.take().map(|(node, _)| node);
        self.candidates.extend(slower.into_iter().chain(self.asked.drain(..).map(|(node, _)| node)));
        self.current = (self.next_byte <= self.last_byte).then_some((node, reader));
        for node in self.missing.drain(..) {
            self.context.damage.report(Damage { node, blob: self.blob });
        }
        Some(piece)
    }

    fn on_failure(&mut self, node: NodeId, error: StorageError) {
        tracing::debug!(%node, blob = ?self.blob, %error, "could not read a replica");
        metrics::counter!(REPLICAS_FAILED_TOTAL).increment(1);
        match &error {
            StorageError::NotFound => self.missing.push(node),
            StorageError::Corrupt(_) => self.context.damage.report(Damage { node, blob: self.blob }),
            _ => {}
        }
        let result: Result<(), _> = Err(error);
        self.context.nodes.health().note(node, &result);
        self.errors.extend(result.err());
    }

    /// Gives up the replicas that were asked and have sent nothing for too long.
    fn give_up_silent(&mut self) {
        let current = self.current.take().map(|(node, _)| node);
        let silent: Vec<NodeId> =
            current.into_iter().chain(self.asked.drain(..).map(|(node, _)| node)).collect();
        for node in silent {
            self.on_failure(node, StorageError::Unavailable(format!("node {node} sent nothing in time")));
        }
    }

    /// Looks up once more where the blob is, when no candidate is left and it may have moved.
    async fn refresh_placement(&mut self) -> Result<(), StorageError> {
        let errors = std::mem::take(&mut self.errors);
        let known = self.view.fence_of(self.blob);
        let is_absent = errors.contains(&StorageError::NotFound);
        if self.placement == PlacementLookup::Cached
            && let Ok(view) = self.context.views.refresh().await
            && (is_absent || view.fence_of(self.blob) != known)
        {
            self.placement = PlacementLookup::Refreshed;
            self.missing.clear();
            self.view = view;
            self.candidates = self.candidate_order();
            return Ok(());
        }
        Err(explain(errors))
    }

    fn candidate_order(&self) -> VecDeque<NodeId> {
        let Some(state) = self.view.placement_of(self.blob) else { return VecDeque::new() };
        let nodes = &self.context.nodes;
        let health = |node| if nodes.health().is_healthy(node) { Health::Healthy } else { Health::Failing };
        read_order(&state.replicas, &state.target, nodes.nearest(&state.replicas), health).into()
    }
}

/// Asks a replica for a range and waits for its first piece.
async fn first_piece(
    node: NodeId,
    storage: Arc<dyn Storage>,
    blob: BlobId,
    range: ByteRange,
    _hedge: Option<OwnedSemaphorePermit>,
) -> FirstPiece {
    let started = Instant::now();
    let first = async {
        let mut reader = storage.get(blob, range).await?;
        loop {
            match reader.next().await {
                Some(Ok(piece)) if piece.is_empty() => {}
                Some(piece) => return piece.map(|piece| (piece, reader)),
                None => return Err(StorageError::Unavailable("the replica sent nothing".to_owned())),
            }
        }
    };
    let result = first.await;
    FirstPiece { node, took: started.elapsed(), result }
}

/// The error of a read that no replica could serve. It says that the blob does not exist only if every replica said so.
fn explain(errors: Vec<StorageError>) -> StorageError {
    let rank = |error: &StorageError| match error {
        StorageError::NotFound => 3,
        StorageError::OutOfRange => 2,
        StorageError::Corrupt(_) => 1,
        _ => 0,
    };
    errors
        .into_iter()
        .min_by_key(rank)
        .unwrap_or_else(|| StorageError::Unavailable("the blob is not placed yet".to_owned()))
}
