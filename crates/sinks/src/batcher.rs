//! Sends the records that arrive during one request together in the next. Kafka handles a connection's requests one at a time,
//! so a request for each record would limit a partition to one event per round trip.

use crate::DEADLINE;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// So many usual events fit well into Kafka's default limit of 1 MB for a batch.
const RECORDS_MAX: usize = 500;
const STOPPED: &str = "the broker stopped answering";

/// Why a batch was not stored.
pub(crate) struct BatchError {
    pub(crate) reason: String,
    /// Whether smaller batches may succeed.
    pub(crate) is_too_large: bool,
}

type Waiting<R> = (R, oneshot::Sender<Result<(), String>>);

/// The way to a task that sends batches, so that a cancelled sender fails nobody else. The task ends when this is dropped.
pub(crate) struct Batcher<R>(mpsc::Sender<Waiting<R>>);

impl<R: Clone + Send + 'static> Batcher<R> {
    pub(crate) fn start<F>(produce: impl Fn(Vec<R>) -> F + Send + 'static) -> Batcher<R>
    where
        F: Future<Output = Result<(), BatchError>> + Send + 'static,
    {
        let (sender, receiver) = mpsc::channel(RECORDS_MAX);
        tokio::spawn(run(receiver, produce));
        Batcher(sender)
    }

    /// Returns the outcome of the record's batch.
    pub(crate) async fn send(&self, record: R) -> Result<(), String> {
        let (sender, outcome) = oneshot::channel();
        self.0.send((record, sender)).await.map_err(|_| STOPPED)?;
        outcome.await.map_err(|_| STOPPED)?
    }
}

async fn run<R: Clone, F>(mut receiver: mpsc::Receiver<Waiting<R>>, produce: impl Fn(Vec<R>) -> F)
where
    F: Future<Output = Result<(), BatchError>>,
{
    let (mut waiting, mut limit) = (Vec::new(), RECORDS_MAX);
    while !waiting.is_empty() || receiver.recv_many(&mut waiting, limit).await > 0 {
        // Whoever has given up will send the record again.
        waiting.retain(|(_, sender)| !sender.is_closed());
        let batch: Vec<R> = waiting.iter().take(limit).map(|(record, _)| record.clone()).collect();
        let count = batch.len();
        if count == 0 {
            continue;
        }
        let request = produce(batch);
        match timeout(DEADLINE, request).await {
            Err(_) => return,
            Ok(Err(error)) if error.is_too_large && count > 1 => limit = count / 2,
            Ok(outcome) => {
                let outcome = outcome.map_err(|error| error.reason);
                for (_, sender) in waiting.drain(..count) {
                    sender.send(outcome.clone()).ok();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use futures::future::join_all;
    use std::sync::{Arc, Mutex};

    #[tokio::test]
    async fn records_go_once_and_in_order_in_batches_that_the_broker_takes() {
        let stored = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&stored);
        let batcher = Batcher::start(move |sizes: Vec<u32>| {
            if sizes.iter().sum::<u32>() > 30 {
                return std::future::ready(Err(BatchError { reason: "large".into(), is_too_large: true }));
            }
            log.lock().unwrap().push(sizes);
            std::future::ready(Ok(()))
        });
        assert_eq!(batcher.send(9).now_or_never(), None);
        assert!(join_all((1..=8).map(|size| batcher.send(size))).await.iter().all(Result::is_ok));
        assert_eq!(*stored.lock().unwrap(), [[1, 2, 3, 4], [5, 6, 7, 8]]);
        assert_eq!(join_all([31, 1].map(|size| batcher.send(size))).await, [Err("large".into()), Ok(())]);
    }
}
