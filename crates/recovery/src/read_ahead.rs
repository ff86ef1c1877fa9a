//! Keeps the download of the index alive while the repository is slow.
//!
//! A node drops a download that takes no bytes for a minute, and the index of one moment can't be resumed. Spooling all of it
//! would need a disk of its size, and leave its rows there. So the download continues at a low rate into a bounded queue.

use esker_client::{Body, BodyError};
use hyper::body::Bytes;
use std::collections::VecDeque;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// 15 MiB a minute, which is more than the sockets' buffers hide from the node.
const BYTES_PER_SECOND: u64 = 256 << 10;
/// Enough for 17 minutes, which outlasts a request to the repository with all its retries.
const QUEUED_BYTES_MAX: usize = 256 << 20;

pub(super) struct ReadAhead {
    body: Body,
    queue: VecDeque<Bytes>,
    queued_bytes: usize,
    /// How the body ended, behind the queue.
    end: Option<Result<(), BodyError>>,
    /// When more has to be read to keep up the rate.
    due: Instant,
}

impl ReadAhead {
    pub(super) fn new(body: Body) -> ReadAhead {
        ReadAhead { body, queue: VecDeque::new(), queued_bytes: 0, end: None, due: Instant::now() }
    }

    /// The next bytes; `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        if self.queue.is_empty() && self.end.is_none() {
            self.receive().await;
        }
        let Some(bytes) = self.queue.pop_front() else {
            return self.end.replace(Ok(())).transpose().map(|_| None);
        };
        self.queued_bytes -= bytes.len();
        Ok(Some(bytes))
    }

    /// Reads ahead for as long as the work takes.
    pub(super) async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        while self.end.is_none() && self.queued_bytes < QUEUED_BYTES_MAX {
            let read = async {
                sleep_until(self.due).await;
                self.receive().await;
            };
            tokio::select! {
                biased;
                done = &mut work => return done,
                () = read => {}
            }
        }
        work.await
    }

    async fn receive(&mut self) {
        match self.body.chunk().await {
            Ok(Some(bytes)) => {
                let share = Duration::from_micros(bytes.len() as u64 * 1_000_000 / BYTES_PER_SECOND);
                self.due = Instant::now() + share;
                self.queued_bytes += bytes.len();
                self.queue.push_back(bytes);
            }
            end => self.end = Some(end.map(drop)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::Policy;
    use futures::StreamExt as _;
    use hyper::body::Frame;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn a_download_continues_through_the_longest_stall_in_bounded_memory() {
        let chunk = Bytes::from(vec![0; 1 << 20]);
        let frames = futures::stream::repeat(chunk).take(300).map(|it| Ok::<_, BodyError>(Frame::data(it)));
        let mut download = ReadAhead::new(Body::stream(http_body_util::StreamBody::new(frames)));
        for minute in 1..=Policy::BULK.total.as_secs() / 60 {
            let before = download.queued_bytes;
            // sleep: time is simulated, and is the event.
            download.during(sleep(Duration::from_secs(60))).await;
            assert_eq!(download.queued_bytes - before, 15 << 20, "minute {minute}");
        }
        // sleep: time is simulated, and is the event.
        download.during(sleep(Duration::from_secs(3600))).await;
        assert_eq!(download.queued_bytes, QUEUED_BYTES_MAX);
        let mut chunks = 0;
        while download.next().await.unwrap().is_some() {
            chunks += 1;
        }
        assert_eq!(chunks, 300);
    }
}
