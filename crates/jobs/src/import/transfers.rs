//! Bounds how many bodies a job reads from its source at a time, and how fast (import 33).

use super::fault::Fault;
use bytes::Bytes;
use esker_client::source::{DataStream, SourceError};
use esker_env::RateLimit;
use esker_objects::data::Source;
use esker_s3::{ErrorCode, S3Error};
use futures::TryStreamExt as _;
use std::sync::{Arc, OnceLock};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Versions that a job works on at a time.
pub(super) const VERSIONS_IN_FLIGHT: usize = 16;
/// Larger bodies fill the write path's buffers, and count as several.
const SMALL_BYTES_MAX: u64 = 1 << 20;
const LARGE_WEIGHT: u32 = 4;

/// The transfers of one step.
pub(super) struct Transfers {
    room: Semaphore,
    rate: Option<Arc<RateLimit>>,
}

impl Transfers {
    pub(super) fn new(bytes_per_second: Option<u64>) -> Transfers {
        let rate = bytes_per_second.map(RateLimit::new).map(Arc::new);
        Transfers { room: Semaphore::new(VERSIONS_IN_FLIGHT), rate }
    }

    /// Waits for room for a body of this size. Call it before the request, so that no open reply waits.
    pub(super) async fn room(&self, size: u64) -> SemaphorePermit<'_> {
        let weight = if size > SMALL_BYTES_MAX { LARGE_WEIGHT } else { 1 };
        self.room.acquire_many(weight).await.expect("the semaphore is never closed")
    }

    /// Makes a body of a stream.
    pub(super) fn download(&self, data: DataStream) -> (Download, Interruption) {
        let interruption = Interruption::default();
        (Download { data, rate: self.rate.clone(), interruption: interruption.clone() }, interruption)
    }
}

/// The source's bytes, as a body for the write path.
pub(super) struct Download {
    data: DataStream,
    rate: Option<Arc<RateLimit>>,
    interruption: Interruption,
}

impl Source for Download {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        loop {
            match self.data.try_next().await {
                Ok(Some(bytes)) if bytes.is_empty() => {}
                Ok(Some(bytes)) => {
                    if let Some(rate) = &self.rate {
                        rate.pay(bytes.len() as u64).await;
                    }
                    return Ok(Some(bytes));
                }
                Ok(None) => return Ok(None),
                Err(error) => {
                    let _ = self.interruption.0.set(error);
                    return Err(ErrorCode::IncompleteBody.into());
                }
            }
        }
    }
}

/// Keeps the source's error, for which the write path's errors have no room.
#[derive(Clone, Default)]
pub(super) struct Interruption(Arc<OnceLock<SourceError>>);

impl Interruption {
    /// The fault behind the error of whoever consumed the download.
    pub(super) fn explain(&self, error: S3Error) -> Fault {
        self.0.get().cloned().map_or_else(|| error.into(), Fault::Source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    // import 1
    #[tokio::test(start_paused = true)]
    async fn concurrent_downloads_share_the_rate() {
        let (transfers, began) = (Transfers::new(Some(1_000)), Instant::now());
        let drain = async || {
            let pieces = vec![Ok::<_, SourceError>(Bytes::from(vec![0; 500])); 4];
            let (mut download, _) = transfers.download(Box::pin(futures::stream::iter(pieces)));
            while download.next().await.unwrap().is_some() {}
        };
        tokio::join!(drain(), drain());
        assert_eq!(began.elapsed().as_secs(), 4);
    }
}
