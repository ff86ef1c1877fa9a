//! Reads a blob from its shards, or from whichever replica answers first with intact data.

mod attempt;
mod blob;
mod shard_stream;
mod stripe;

use crate::damage::DamageSink;
use crate::health::{Health, HealthOptions};
use crate::latency::MedianLatency;
use crate::nodes::StorageNodes;
use crate::stripe::RowCache;
use crate::topology_watch::ViewHandle;
use blob::BlobRead;
use esker_rpc::{BlobInfo, BlobReader, StorageError};
use esker_types::ByteRange;
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// When a read turns to another replica, or to other shards.
#[derive(Clone, Copy, Debug)]
pub struct ReadOptions {
    /// A slow replica is hedged: a second one is asked, and the first to answer continues. What is slow depends on how
    /// fast nodes usually answer, but no replica is slow before this time.
    pub hedge_min: Duration,
    /// Every replica is slow after this time.
    pub hedge_max: Duration,
    /// How many hedges may be under way at a time, so that they don't slow a busy cluster down further.
    pub hedges_max: usize,
    /// A replica that sends nothing for this long is given up.
    pub stall: Duration,
    /// How many bytes all reads together may fetch ahead for decoding. Without that memory, a read decodes block by block.
    /// Reading several local disks at once, and deriving data from local parity, may borrow half of it.
    pub decode_ahead_bytes: usize,
}

impl Default for ReadOptions {
    fn default() -> ReadOptions {
        ReadOptions {
            hedge_min: Duration::from_millis(100),
            hedge_max: Duration::from_secs(2),
            hedges_max: 32,
            stall: Duration::from_secs(10),
            decode_ahead_bytes: 128 << 20,
        }
    }
}

/// Shared by all reads.
pub(crate) struct ReadContext {
    pub(crate) views: ViewHandle,
    pub(crate) nodes: Arc<StorageNodes>,
    pub(crate) rows: RowCache,
    pub(crate) damage: DamageSink,
    pub(crate) options: ReadOptions,
    pub(crate) latency: MedianLatency,
    pub(crate) hedges: Arc<Semaphore>,
    /// One permit for each byte of [`ReadOptions::decode_ahead_bytes`].
    pub(crate) decode_ahead: Arc<Semaphore>,
    /// Nodes whose shards lost to a hedge. Their general health does not show it, since a hanging disk answers pings.
    pub(crate) slow: Health,
}

/// Reads blobs.
pub(crate) struct Reader(Arc<ReadContext>);

impl Reader {
    pub(crate) fn new(
        views: ViewHandle,
        nodes: Arc<StorageNodes>,
        rows: RowCache,
        damage: DamageSink,
        options: ReadOptions,
    ) -> Reader {
        let hedges = Arc::new(Semaphore::new(options.hedges_max));
        Reader(Arc::new(ReadContext {
            views,
            nodes,
            rows,
            damage,
            options,
            latency: MedianLatency::new(),
            hedges,
            decode_ahead: Arc::new(Semaphore::new(options.decode_ahead_bytes)),
            slow: Health::new(HealthOptions::default()),
        }))
    }

    /// Reads a range. Returns once the first piece has arrived.
    pub(crate) async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError> {
        if range.first > range.last {
            return Err(StorageError::OutOfRange);
        }
        let mut attempt = BlobRead::open(Arc::clone(&self.0), blob, range).await?;
        // A reply that has begun can only be cut off, and the first shard may be there although the others are not.
        if let Some(first) = attempt.doubtful_offset() {
            let range = ByteRange { first, last: first };
            Box::pin(async { BlobRead::open(Arc::clone(&self.0), blob, range).await?.next().await }).await?;
        }
        let first = attempt.next().await.transpose();
        let rest = futures::stream::unfold(Some(attempt), |state| async move {
            let mut attempt = state?;
            match attempt.next().await {
                Ok(Some(piece)) => Some((Ok(piece), Some(attempt))),
                Ok(None) => None,
                Err(error) => Some((Err(error), None)),
            }
        });
        match first {
            Some(Err(error)) => Err(error),
            first => Ok(futures::stream::iter(first).chain(rest).boxed()),
        }
    }
}
