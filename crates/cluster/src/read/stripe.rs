//! Reads a range of a coded blob from the shards that one row names (erasure 18).
//!
//! The range is cut into runs, one for each data shard. A run is streamed from that shard, or decoded from the same range
//! of k others, whose streams advance in lockstep. It can change from one way to the other at any byte.
//!
//! A process that has a parity shard *derives* the last run from that and the earlier runs, which costs less than fetching it.

use super::ReadContext;
use super::shard_stream::ShardStream;
use crate::damage::Damage;
use crate::stripe::{is_gone, is_miss, layout_of, too_few_shards};
use crate::telemetry::{DECODED_BYTES_TOTAL, READS_DEGRADED_TOTAL, READS_HEDGED_TOTAL, SHARDS_FAILED_TOTAL};
use crate::view::ClusterView;
use bytes::Bytes;
use esker_env::Buffer;
use esker_erasure::{Coder, Piece};
use esker_index::records::StripeRecord;
use esker_rpc::StorageError;
use esker_types::{BlobId, ByteRange};
use futures::channel::mpsc::UnboundedSender;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

/// The next run is opened when the current one has at most this left, one stream's window. Any earlier, a slow client would
/// keep its streams full for long, also in the blob that its reader has opened ahead.
const OPEN_AHEAD_BYTES: u64 = 512 << 10;
/// The most that a stream holds while its client pauses: its window, and two pieces. A local disk's read-ahead has its own bound.
const STREAM_BYTES_MAX: u32 = 1 << 20;
/// A block of storage. Up to 15 streams of this length hold no more than one of any length.
const STEP_BYTES: u64 = 64 << 10;
/// Deriving a run reads k times its length from memory, and keeps most of that for a while. That pays only for narrow codes.
const DERIVING_DATA_MAX: usize = 4;

/// A read of shards under way.
pub(super) struct StripeRead {
    shards: Shards,
    /// The runs that are left. The first is being read, and the second is opened shortly before it ends, at the latest.
    runs: VecDeque<Run>,
    is_degraded: bool,
    /// The memory for deriving the last run, if that is planned.
    deriving: Option<OwnedSemaphorePermit>,
}

/// A stripe's shards, and this read's experience with them.
struct Shards {
    context: Arc<ReadContext>,
    view: Arc<ClusterView>,
    blob: BlobId,
    record: Arc<StripeRecord>,
    coder: Coder,
    /// By shard number.
    states: Vec<ShardState>,
}

#[derive(Clone, PartialEq, Eq)]
enum ShardState {
    Usable,
    /// It was hedged, so it is chosen last.
    Slow,
    Failed(StorageError),
}

/// The part of the range that one data shard holds.
struct Run {
    /// That shard's number.
    shard: usize,
    /// The bytes of the shard that are left to return. Every stream is at the first of them.
    range: ByteRange,
    streams: Vec<ShardStream>,
    /// Keeps the returned bytes for the run that is derived.
    replay: Option<UnboundedSender<Bytes>>,
}

impl StripeRead {
    pub(super) fn new(
        context: Arc<ReadContext>,
        view: Arc<ClusterView>,
        blob: BlobId,
        record: Arc<StripeRecord>,
        range: ByteRange,
    ) -> Result<StripeRead, StorageError> {
        let layout = layout_of(&record)?;
        let pieces = layout.pieces(range).ok_or(StorageError::OutOfRange)?;
        let mut runs: VecDeque<Run> = pieces
            .map(|Piece { shard, range }| Run { shard, range, streams: Vec::new(), replay: None })
            .collect();
        let states = vec![ShardState::Usable; record.shards.len()];
        let shards = Shards { context, view, blob, record, coder: layout.coder(), states };
        let deriving = shards.derive_last(runs.make_contiguous());
        for run in runs.iter_mut().skip(1).filter(|run| run.streams.is_empty()) {
            run.streams.extend(shards.open_early(run, run.shard));
        }
        Ok(StripeRead { shards, runs, is_degraded: false, deriving })
    }

    /// If too many nodes seem to be down for decoding, the offset of the first later run that needs one of them.
    pub(super) fn doubtful_offset(&self) -> Option<u64> {
        let Shards { context, view, record, .. } = &self.shards;
        let is_down = |number: usize| context.nodes.seems_down(view, record.shards[number].node);
        let run = self.runs.iter().skip(1).find(|run| is_down(run.shard))?;
        let down = (0..record.shards.len()).filter(|number| is_down(*number)).count();
        (down > record.code.parity()).then(|| run.shard as u64 * record.payload_length() + run.range.first)
    }

    /// The next piece; none after the last byte. An error ends the read, and is a [miss](is_miss) only if the nodes of all
    /// shards have answered or are gone.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, StorageError> {
        let ends_soon = self.runs.front().is_some_and(|run| run.range.length() <= OPEN_AHEAD_BYTES);
        for run in self.runs.iter_mut().take(1 + usize::from(ends_soon)) {
            self.shards.open(run, 1);
        }
        let is_derived = self.deriving.is_some() && self.runs.len() == 1;
        let Some(run) = self.runs.front_mut() else { return Ok(None) };
        self.shards.fill(run).await?;
        // The other streams would send bytes that are no longer needed.
        let piece = if run.is_direct_ready() {
            run.streams.retain(|stream| stream.number == run.shard);
            std::mem::take(&mut run.streams[0].buffered)
        } else {
            run.streams.retain(ShardStream::is_ready);
            run.streams.truncate(self.shards.coder.data());
            let piece = decode(self.shards.coder, run);
            if !is_derived || self.shards.is_impaired(run.shard) {
                metrics::counter!(DECODED_BYTES_TOTAL).increment(piece.len() as u64);
                if !std::mem::replace(&mut self.is_degraded, true) {
                    tracing::trace!(name: "degraded read", "decoding in place of a shard that is slow or failing");
                    metrics::counter!(READS_DEGRADED_TOTAL).increment(1);
                }
            }
            piece
        };
        if let Some(replay) = &run.replay {
            replay.unbounded_send(piece.clone()).expect("the last run keeps its streams until it begins");
        }
        run.range.first += piece.len() as u64;
        run.streams.retain(|stream| stream.last >= run.range.first);
        if run.range.first > run.range.last {
            self.runs.pop_front();
        }
        Ok(Some(piece))
    }
}

impl Shards {
    /// Waits until the run's own shard or k others have bytes. Failed shards are replaced, and slow ones are hedged.
    async fn fill(&mut self, run: &mut Run) -> Result<(), StorageError> {
        let options = self.context.options;
        let slow_after = self.context.latency.slow_after(options.hedge_min, options.hedge_max);
        let mut slow_at = Instant::now() + slow_after;
        let mut hedges = Vec::new();
        while !run.is_direct_ready() && run.ready_count() < self.coder.data() {
            self.open(run, 1 + hedges.len());
            if run.ready_count() == run.streams.len() {
                return Err(self.failure());
            }
            let may_hedge = self.candidates(run).next().is_some();
            tokio::select! {
                biased;
                (at, result) = run.receive() => match result {
                    // A replay says nothing about its shard's node.
                    Ok(()) if matches!(self.states[run.streams[at].number], ShardState::Failed(_)) => {}
                    Ok(()) => self.states[run.streams[at].number] = ShardState::Usable,
                    Err(error) => self.on_failure(run.streams.remove(at).number, error),
                },
                () = sleep_until(slow_at), if may_hedge => {
                    slow_at = Instant::now() + slow_after;
                    if let Ok(permit) = Arc::clone(&self.context.hedges).try_acquire_owned() {
                        hedges.push(permit);
                        metrics::counter!(READS_HEDGED_TOTAL).increment(1);
                        for stream in run.streams.iter().filter(|stream| !stream.is_ready()) {
                            self.states[stream.number] = ShardState::Slow;
                        }
                    }
                }
            }
        }
        if !hedges.is_empty() {
            let waiting = run.streams.iter().filter(|stream| !stream.is_ready());
            for loser in waiting.filter(|stream| self.states[stream.number] == ShardState::Slow) {
                self.context.slow.failed(self.record.shards[loser.number].node);
            }
        }
        Ok(())
    }

    /// Opens streams until the run has so many [ways](Run::ways) to continue, or no shard is left.
    fn open(&mut self, run: &mut Run, ways: usize) {
        while run.ways(self.coder) < ways
            && let Some(number) = self.choose(run)
        {
            let shard = self.record.shards[number];
            let (range, memory) = self.next_range(run, number);
            match ShardStream::open(&self.context, &self.view, number, shard, range, memory) {
                Ok(stream) => run.streams.push(stream),
                Err(_) if is_gone(&self.view, shard.node) => {
                    self.states[number] = ShardState::Failed(StorageError::NotFound);
                }
                Err(error) => self.on_failure(number, error),
            }
        }
    }

    /// Gives the last run a local parity shard and replays of all other runs, if that saves fetching it. Returns their memory.
    fn derive_last(&self, runs: &mut [Run]) -> Option<OwnedSemaphorePermit> {
        let (data, (last, earlier)) = (self.coder.data(), runs.split_last_mut()?);
        let has_all_others = earlier.len() + 1 == data && earlier.iter().all(|run| run.range.first == 0);
        let is_worthwhile =
            data <= DERIVING_DATA_MAX && last.range.length() >= self.record.payload_length() / 2;
        if !is_worthwhile || !has_all_others || self.is_local(last.shard) {
            return None;
        }
        let parity = (data..self.coder.width()).find(|number| self.is_local(*number))?;
        let kept = u32::try_from(earlier.iter().map(|run| run.range.length()).sum::<u64>()).ok()?;
        let memory = Arc::clone(&self.context.decode_ahead).try_acquire_many_owned(kept).ok()?;
        last.streams.push(self.open_early(last, parity)?);
        for run in earlier {
            let (sender, stream) = ShardStream::replay(run.shard, last.range.last);
            run.replay = Some(sender);
            last.streams.push(stream);
        }
        tracing::trace!(name: "derived read", "deriving the last run from local parity");
        Some(memory)
    }

    /// Whether the shard is on a sound disk of this process.
    fn is_local(&self, number: usize) -> bool {
        self.context.nodes.is_near(self.record.shards[number].node) && !self.is_impaired(number)
    }

    /// Whether the shard or its node is known to be slow or failing.
    fn is_impaired(&self, number: usize) -> bool {
        let (context, node) = (&self.context, self.record.shards[number].node);
        self.states[number] != ShardState::Usable
            || context.nodes.seems_down(&self.view, node)
            || context.slow.is_failing(node)
    }

    /// Opens a shard for a later run if it is local, so that the disks read side by side. A stream from another process would
    /// occupy its connection's window meanwhile.
    fn open_early(&self, run: &Run, number: usize) -> Option<ShardStream> {
        let (context, shard) = (&self.context, self.record.shards[number]);
        if !self.is_local(number)
            || context.decode_ahead.available_permits() <= context.options.decode_ahead_bytes / 2
        {
            return None;
        }
        ShardStream::open(context, &self.view, number, shard, run.range, Some(self.reserve(run)?)).ok()
    }

    /// Memory for one stream of the run, if the budget has it.
    fn reserve(&self, run: &Run) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(run.range.length()).unwrap_or(u32::MAX).min(STREAM_BYTES_MAX);
        Arc::clone(&self.context.decode_ahead).try_acquire_many_owned(bytes).ok()
    }

    /// What to ask a shard for. The k streams of a decoded run can hold a whole blob for as long as their client takes, so
    /// they share a budget. Without it they advance a step at a time, since waiting would let slow clients stop all others.
    fn next_range(&self, run: &Run, number: usize) -> (ByteRange, Option<OwnedSemaphorePermit>) {
        let ByteRange { first, last } = run.range;
        if number == run.shard || run.range.length() <= STEP_BYTES {
            return (run.range, None);
        }
        let memory = self.reserve(run);
        let last = if memory.is_some() { last } else { (first + 1).next_multiple_of(STEP_BYTES) - 1 };
        (ByteRange { first, last }, memory)
    }

    /// The shards that have not failed, and that the run does not read yet.
    fn candidates(&self, run: &Run) -> impl Iterator<Item = usize> {
        (0..self.states.len()).filter(move |number| {
            !matches!(self.states[*number], ShardState::Failed(_))
                && run.streams.iter().all(|stream| stream.number != *number)
        })
    }

    /// The best shard to open next: the run's own, then a local one. Slow nodes come next, and unhealthy ones last.
    fn choose(&self, run: &Run) -> Option<usize> {
        let (nodes, node) = (&self.context.nodes, |number: usize| self.record.shards[number].node);
        let mut candidates: Vec<usize> = self.candidates(run).collect();
        candidates.sort_by_key(|&number| {
            (self.states[number] == ShardState::Slow, number != run.shard, !nodes.is_near(node(number)))
        });
        // Lazily, because a node that is due for a probe counts as healthy only once.
        let is_healthy = |number: &&usize| nodes.health().is_healthy(node(**number));
        let mut prompt = candidates.iter().filter(|number| self.context.slow.is_healthy(node(**number)));
        prompt.find(is_healthy).or_else(|| candidates.iter().find(is_healthy)).or(candidates.first()).copied()
    }

    fn on_failure(&mut self, number: usize, error: StorageError) {
        let shard = self.record.shards[number];
        tracing::debug!(node = %shard.node, blob = ?self.blob, number, %error, "could not read a shard");
        metrics::counter!(SHARDS_FAILED_TOTAL).increment(1);
        if is_miss(&error) {
            // The shard is damaged, or it was replaced and the row is stale. Its node checks which.
            self.context.damage.report(Damage { node: shard.node, blob: shard.blob() });
            self.context.rows.expire(self.blob);
        }
        self.states[number] = ShardState::Failed(error);
    }

    fn failure(&self) -> StorageError {
        let errors = self.states.iter().filter_map(|state| match state {
            ShardState::Failed(error) => Some(error),
            _ => None,
        });
        too_few_shards(&self.record, &errors.cloned().collect::<Vec<_>>())
    }
}

impl Run {
    fn is_direct_ready(&self) -> bool {
        self.streams.iter().any(|stream| stream.number == self.shard && stream.is_ready())
    }

    fn ready_count(&self) -> usize {
        self.streams.iter().filter(|stream| stream.is_ready()).count()
    }

    /// How many streams would have to stall to stall the run.
    fn ways(&self, coder: Coder) -> usize {
        let direct = self.streams.iter().filter(|stream| stream.number == self.shard).count();
        direct + (self.streams.len() - direct + 1).saturating_sub(coder.data())
    }

    /// Waits until a stream without bytes has some, or fails. Returns its position.
    async fn receive(&mut self) -> (usize, Result<(), StorageError>) {
        poll_fn(|cx| {
            for (at, stream) in self.streams.iter_mut().enumerate().filter(|(_, stream)| !stream.is_ready()) {
                if let Poll::Ready(result) = stream.poll_fill(cx) {
                    return Poll::Ready((at, result));
                }
            }
            Poll::Pending
        })
        .await
    }
}

/// Decodes as many bytes as all of the run's k streams have. For one piece, that is cheaper than a hand-over to another thread.
fn decode(coder: Coder, run: &mut Run) -> Bytes {
    let length = run.streams.iter().map(|stream| stream.buffered.len()).min().unwrap_or(0);
    let inputs: Vec<(usize, Bytes)> =
        run.streams.iter_mut().map(|stream| (stream.number, stream.buffered.split_to(length))).collect();
    let sources: Vec<_> = inputs.iter().map(|(number, bytes)| (*number, &bytes[..])).collect();
    let mut bytes = Buffer::take(length);
    coder.reconstruct(&sources, &mut [(run.shard, &mut bytes[..])]).expect("k distinct shards of one length");
    bytes.freeze()
}
