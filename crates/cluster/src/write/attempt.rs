//! One write under way. Bytes go to every replica; their answers go to the put session, which decides.

use super::{Writer, explain, linger};
use crate::replay_body::ReplayBody;
use crate::stall::{Backlog, StallClock};
use crate::tee::{Item, Tee};
use crate::view::ClusterView;
use esker_durability::{Placement, PutDecision, PutEvent, PutSession};
use esker_rpc::{StorageError, StoredBlob};
use esker_types::{BlobId, Fence, NodeId};
use futures::future::{AbortHandle, BoxFuture, abortable};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A replica's answer: how many bytes it stored.
pub(crate) type Reply = (NodeId, Result<u64, StorageError>);
pub(crate) type Puts = FuturesUnordered<BoxFuture<'static, Reply>>;

/// A write under way.
pub(crate) struct WriteAttempt<'a> {
    writer: &'a Writer,
    placement: Placement,
    session: PutSession,
    tee: Tee,
    puts: Puts,
    /// The replicas that are still writing.
    writing: Vec<(NodeId, AbortHandle)>,
    /// Nodes that had failed shortly before the write began. It waits for them only if it needs them.
    unhealthy: Vec<NodeId>,
    durable: Vec<NodeId>,
    errors: Vec<StorageError>,
    /// How many bytes were sent to the replicas.
    length: u64,
    phase: Phase,
    stall_clock: StallClock,
    late_at: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// There may be more pieces in the body.
    Sending,
    /// The end of the body was sent.
    Ended,
}

impl<'a> WriteAttempt<'a> {
    pub(crate) fn new(writer: &'a Writer, placement: Placement) -> WriteAttempt<'a> {
        let session = PutSession::new(placement.clone());
        WriteAttempt {
            writer,
            placement,
            session,
            tee: Tee::new(),
            puts: FuturesUnordered::new(),
            writing: Vec::new(),
            unhealthy: Vec::new(),
            durable: Vec::new(),
            errors: Vec::new(),
            length: 0,
            phase: Phase::Sending,
            stall_clock: StallClock::new(writer.options.stall, writer.options.spare_stall, Instant::now()),
            late_at: None,
        }
    }

    /// Begins to write to every replica. Returns the result if too few of them can be reached.
    pub(crate) fn begin(
        &mut self,
        view: &ClusterView,
        blob: BlobId,
        fence: Fence,
    ) -> Option<Result<StoredBlob, StorageError>> {
        let members: Vec<NodeId> = self.placement.members().collect();
        for node in members {
            match self.writer.nodes.get(view, node) {
                Ok(storage) => {
                    if !self.writer.nodes.health().is_healthy(node) {
                        self.unhealthy.push(node);
                    }
                    let body = self.tee.add_lane(node, self.writer.options.lane_capacity);
                    let put = async move { storage.put(blob, fence, body).await };
                    let (put, abort) = abortable(put);
                    self.writing.push((node, abort));
                    let put = put.map(move |reply| (node, reply.unwrap_or(Err(StorageError::Aborted))));
                    self.puts.push(put.boxed());
                }
                Err(error) => {
                    self.errors.push(error);
                    if let Some(result) = self.report(PutEvent::Failed(node)) {
                        return Some(result);
                    }
                }
            }
        }
        None
    }

    /// Sends the body until the write succeeds or fails.
    pub(crate) async fn run(mut self, body: &mut ReplayBody) -> Result<StoredBlob, StorageError> {
        loop {
            self.tee.flush();
            let waits_for_body = self.phase == Phase::Sending && self.tee.is_clear();
            let stalled_at = self.stalled_at();
            let late_at = self.late_at;
            tokio::select! {
                biased;
                Some(reply) = self.puts.next() => {
                    if let Some(result) = self.on_reply(reply) {
                        return self.finish(result);
                    }
                }
                () = self.tee.progressed() => self.stall_clock.progressed(Instant::now()),
                () = sleep_until_some(late_at) => {
                    if let Some(result) = self.report(PutEvent::LateTimerFired) {
                        return self.finish(result);
                    }
                }
                piece = body.next(), if waits_for_body => match piece {
                    Some(Ok(piece)) => self.send(&Item::Piece(piece)),
                    Some(Err(_)) => return Err(StorageError::Aborted),
                    None => self.send(&Item::End),
                },
                () = sleep_until(stalled_at), if !waits_for_body => {
                    if let Some(result) = self.on_stall() {
                        return self.finish(result);
                    }
                }
            }
        }
    }

    fn send(&mut self, item: &Item) {
        self.stall_clock.progressed(Instant::now());
        match item {
            Item::Piece(piece) if piece.is_empty() => return,
            Item::Piece(piece) => self.length += piece.len() as u64,
            Item::End => self.phase = Phase::Ended,
        }
        self.tee.send(item);
    }

    /// When the write stalls unless it makes progress before.
    fn stalled_at(&mut self) -> Instant {
        let lagging = self.tee.lagging();
        let backlog = match () {
            () if lagging.is_empty() => Backlog::Clear,
            () if !self.can_do_without(&lagging) => Backlog::Needed,
            () if lagging.iter().all(|node| self.unhealthy.contains(node)) => Backlog::SpareUnhealthy,
            () => Backlog::Spare,
        };
        self.stall_clock.deadline(backlog, Instant::now())
    }

    /// Gives up the replicas that hold up the others or, if there are none, all that have not answered.
    fn on_stall(&mut self) -> Option<Result<StoredBlob, StorageError>> {
        let lagging = self.tee.lagging();
        let writing: Vec<NodeId> = self.writing.iter().map(|(node, _)| *node).collect();
        let given_up = if self.can_do_without(&lagging) && !lagging.is_empty() { lagging } else { writing };
        for node in given_up {
            self.writer.nodes.health().failed(node);
            let error = format!("node {node} did not store the blob in time");
            self.errors.push(StorageError::Unavailable(error));
            self.abort(node);
            if let Some(result) = self.report(PutEvent::Failed(node)) {
                return Some(result);
            }
        }
        self.stall_clock.progressed(Instant::now());
        None
    }

    /// Whether the write quorum can be reached without these replicas and those that failed.
    fn can_do_without(&self, nodes: &[NodeId]) -> bool {
        let counts = |node: &NodeId| {
            let is_writing = self.writing.iter().any(|(writing, _)| writing == node);
            self.durable.contains(node) || (is_writing && !nodes.contains(node))
        };
        let sets = std::iter::once(self.placement.replicas()).chain(self.placement.target());
        sets.into_iter()
            .all(|set| set.nodes().iter().filter(|node| counts(node)).count() >= set.write_quorum())
    }

    fn on_reply(&mut self, (node, reply): Reply) -> Option<Result<StoredBlob, StorageError>> {
        // None if it was given up before.
        self.abort(node)?;
        self.stall_clock.progressed(Instant::now());
        self.writer.nodes.health().note(node, &reply);
        let reply = reply.and_then(|length| match self.phase {
            Phase::Ended if length == self.length => Ok(()),
            _ => Err(StorageError::Failed(format!("node {node} stored {length} bytes of {}", self.length))),
        });
        match reply {
            Ok(()) => {
                self.durable.push(node);
                self.report(PutEvent::Durable(node))
            }
            Err(error) => {
                tracing::debug!(%node, %error, "could not store a replica");
                self.errors.push(error);
                self.report(PutEvent::Failed(node))
            }
        }
    }

    /// Stops writing to a node; none if that has stopped before. Does nothing to a write that the node has answered.
    fn abort(&mut self, node: NodeId) -> Option<()> {
        self.tee.close(node);
        let at = self.writing.iter().position(|(writing, _)| *writing == node)?;
        self.writing.swap_remove(at).1.abort();
        Some(())
    }

    fn report(&mut self, event: PutEvent) -> Option<Result<StoredBlob, StorageError>> {
        match self.session.on(event) {
            PutDecision::Wait => None,
            PutDecision::WaitForLate => {
                let all_unhealthy = self.writing.iter().all(|(node, _)| self.unhealthy.contains(node));
                let wait = if all_unhealthy { Duration::ZERO } else { self.writer.options.late_after };
                self.late_at = Some(Instant::now() + wait);
                None
            }
            PutDecision::Durable { late } => Some(Ok(StoredBlob { length: self.length, late, stripe: None })),
            PutDecision::Failed => Some(Err(explain(std::mem::take(&mut self.errors)))),
        }
    }

    /// Ends the write. Late replicas that have all bytes in their lanes may continue for a while, which is cheaper than
    /// repairing them. If nobody commits the write, what they store is an orphan like the rest of it.
    fn finish(self, result: Result<StoredBlob, StorageError>) -> Result<StoredBlob, StorageError> {
        let WriteAttempt { writer, mut tee, puts, writing, .. } = self;
        if result.is_err() || puts.is_empty() {
            return result;
        }
        for node in tee.lagging() {
            tee.close(node);
            writing.iter().filter(|(writing, _)| *writing == node).for_each(|(_, abort)| abort.abort());
        }
        let Ok(permit) = Arc::clone(&writer.lingering).try_acquire_owned() else { return result };
        tokio::spawn(linger(Arc::clone(&writer.nodes), puts, writer.options.linger, permit));
        result
    }
}

/// Waits until this time; for ever if there is none.
async fn sleep_until_some(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time).await,
        None => std::future::pending().await,
    }
}
