//! Scrubs the index in the background, and tells the operator what to do once it is found corrupt.

use crate::damaged_index::advice;
use esker_env::RateLimit;
use esker_kv::Engine;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// How often to look whether a read has met corruption.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Between two passes: a week, as for segments.
const LOOKS_BETWEEN_PASSES: u32 = 7 * 24 * 3600 * 4;

/// The scrubbing thread, which ends when this is dropped.
pub(crate) struct IndexScrub {
    _stop: Sender<()>,
}

impl IndexScrub {
    /// Begins with a pass. `has_others` says whether the node knows of other nodes.
    pub(crate) fn start(
        engine: Arc<dyn Engine>,
        bytes_per_second: u64,
        has_others: bool,
    ) -> std::io::Result<IndexScrub> {
        let (stop, stopped) = channel();
        let scrubber = Scrubber { engine, bytes_per_second, has_others, stopped };
        std::thread::Builder::new().name("index-scrub".to_owned()).spawn(move || scrubber.run())?;
        Ok(IndexScrub { _stop: stop })
    }
}

struct Scrubber {
    engine: Arc<dyn Engine>,
    bytes_per_second: u64,
    has_others: bool,
    stopped: Receiver<()>,
}

impl Scrubber {
    fn run(self) -> ControlFlow<()> {
        loop {
            let rate = RateLimit::new(self.bytes_per_second);
            let scrubbed = self.engine.scrub(&mut |bytes| self.pause(rate.charge(bytes)));
            // A pass that was told to stop proves nothing.
            self.pause(Duration::ZERO)?;
            let known = self.engine.damage();
            match scrubbed {
                Err(error) => tracing::warn!(%error, "can't scrub the index"),
                Ok(()) if known.is_none() => tracing::info!("scrubbed the index"),
                Ok(()) => {}
            }
            if let Some(damage) = &known {
                tracing::error!("the index is corrupt: {}. {}", damage.description, advice(self.has_others));
            }
            // A read only knows that some table is corrupt, so a pass follows at once to name the file.
            for _ in 0..LOOKS_BETWEEN_PASSES {
                self.pause(LOOK_INTERVAL)?;
                if known.is_none() && self.engine.damage().is_some() {
                    break;
                }
            }
        }
    }

    fn pause(&self, time: Duration) -> ControlFlow<()> {
        match self.stopped.recv_timeout(time) {
            Err(RecvTimeoutError::Timeout) => ControlFlow::Continue(()),
            Ok(()) | Err(RecvTimeoutError::Disconnected) => ControlFlow::Break(()),
        }
    }
}
