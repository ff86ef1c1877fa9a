//! A cluster in one process: the real state machine, storage nodes in memory, time that passes when nobody works.

mod client;
mod disk;
mod erasure;
mod gateway;
mod index;
mod world;

pub use client::Client;
pub use disk::Disk;
pub use gateway::{Gateway, Upload};
pub use index::Index;
pub use world::{Options, World};

use esker_env::{Clock, Random as _, SeededRandom};
use esker_types::{BlobId, Timestamp};
use std::time::Duration;
use tokio::time::Instant;

/// Whether there is time for everything (`ESKER_LONG`), and not only for a part that covers each kind of event.
pub fn is_long() -> bool {
    std::env::var_os("ESKER_LONG").is_some()
}

/// Shows the time of tokio's clock, which tests let stand still while anybody works.
#[derive(Debug)]
pub struct TokioClock {
    origin: Instant,
}

impl TokioClock {
    pub fn new() -> TokioClock {
        TokioClock { origin: Instant::now() }
    }
}

impl Clock for TokioClock {
    fn now(&self) -> Timestamp {
        let since = u64::try_from(self.monotonic().as_millis()).unwrap();
        Timestamp::from_millis(1_767_323_045_678 + since)
    }

    fn monotonic(&self) -> Duration {
        self.origin.elapsed()
    }
}

/// What a blob's bytes are: they follow from its name.
pub fn bytes_of(blob: BlobId, length: u64) -> bytes::Bytes {
    let seed = blob
        .data
        .as_bytes()
        .iter()
        .fold(u64::from(blob.chunk), |hash, byte| hash.wrapping_mul(0x100_0000_01b3) ^ u64::from(*byte));
    let mut bytes = vec![0; usize::try_from(length).unwrap()];
    SeededRandom::new(seed).fill(&mut bytes);
    bytes.into()
}
