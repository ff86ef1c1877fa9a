//! What all brokers share: one connection, opened by the first send and dropped after any failure.

use crate::{DEADLINE, Message, Sink, SinkError};
use async_trait::async_trait;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Shorter than a send's deadline, so that the error can say which step was late.
pub(crate) const CONNECT_DEADLINE: Duration = Duration::from_secs(8);
/// Most unconfirmed messages of all buckets together. More would only spend their deadlines in the broker's input.
const IN_FLIGHT_MAX: usize = 1024;

/// One protocol.
#[async_trait]
pub(crate) trait Broker: Send + Sync + 'static {
    /// Closes when it is dropped.
    type Connection: Send + Sync;

    /// Appended to the error if the broker accepts a connection, and then says nothing about a message.
    const SILENCE_HINT: &'static str = "";

    async fn connect(&self) -> Result<Self::Connection, String>;

    /// False if it is known to be broken, so that no send has to fail to find that out.
    fn is_open(connection: &Self::Connection) -> bool;

    /// Returns once the broker has confirmed the message.
    async fn publish(&self, connection: &Self::Connection, message: &Message) -> Result<(), String>;
}

pub(crate) fn sink(broker: impl Broker, secret: Option<&str>) -> Arc<dyn Sink> {
    let password = secret.map(|secret| secret.split_once(':').map_or(secret, |(_, rest)| rest).to_owned());
    Arc::new(BrokerSink {
        broker: Arc::new(broker),
        password,
        current: Mutex::default(),
        in_flight: Semaphore::new(IN_FLIGHT_MAX),
    })
}

/// An attempt to connect, whose outcome all concurrent sends share.
type Attempt<B> = Arc<Shared<BoxFuture<'static, Result<Arc<<B as Broker>::Connection>, String>>>>;

struct BrokerSink<B: Broker> {
    broker: Arc<B>,
    /// Removed from errors, in case a broker quotes it.
    password: Option<String>,
    current: Mutex<Option<Attempt<B>>>,
    in_flight: Semaphore,
}

impl<B: Broker> BrokerSink<B> {
    fn current(&self) -> MutexGuard<'_, Option<Attempt<B>>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn attempt(&self) -> Attempt<B> {
        let mut current = self.current();
        current.take_if(|attempt| {
            attempt.peek().is_some_and(|outcome| !outcome.as_ref().is_ok_and(|it| B::is_open(it)))
        });
        Arc::clone(current.get_or_insert_with(|| {
            // A task of its own, because amqprs panics if its handshake is cancelled or meets another protocol.
            let broker = Arc::clone(&self.broker);
            let task = tokio::spawn(async move { timeout(CONNECT_DEADLINE, broker.connect()).await });
            let outcome = task.map(|ended| match ended {
                Ok(Ok(outcome)) => outcome.map(Arc::new),
                Ok(Err(_)) => Err(format!("no answer within {} s", CONNECT_DEADLINE.as_secs())),
                Err(_) => Err("the handshake failed; check the URL's scheme and port".to_owned()),
            });
            Arc::new(outcome.boxed().shared())
        }))
    }
}

/// Retires the connection of a send that failed or was cancelled. Other sends that use it finish first.
struct Unconfirmed<'a, B: Broker> {
    sink: &'a BrokerSink<B>,
    attempt: Option<Attempt<B>>,
}

impl<B: Broker> Drop for Unconfirmed<'_, B> {
    fn drop(&mut self) {
        if let Some(attempt) = &self.attempt {
            self.sink.current().take_if(|current| Arc::ptr_eq(current, attempt));
        }
    }
}

#[async_trait]
impl<B: Broker> Sink for BrokerSink<B> {
    async fn send(&self, message: &Message) -> Result<(), SinkError> {
        let _permit = self.in_flight.acquire().await;
        let attempt = self.attempt();
        let connecting = Shared::clone(&attempt);
        let mut unconfirmed = Unconfirmed { sink: self, attempt: Some(attempt) };
        let sending = async {
            let connection = connecting.await.map_err(|why| format!("can't connect to the broker: {why}"))?;
            self.broker.publish(&connection, message).await
        };
        let late = |_| SinkError(SinkError::late().0 + B::SILENCE_HINT);
        timeout(DEADLINE, sending).await.map_err(late)?.map_err(|why| {
            SinkError(self.password.iter().fold(why, |why, password| why.replace(password, "***"))).tidied()
        })?;
        unconfirmed.attempt = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::{join_all, pending};
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// Counts its connections, of which the first fails. A message's id says what happens to it.
    struct Scripted(Arc<AtomicUsize>);

    #[async_trait]
    impl Broker for Scripted {
        type Connection = ();

        async fn connect(&self) -> Result<(), String> {
            if self.0.fetch_add(1, Relaxed) == 0 { Err("down".into()) } else { Ok(()) }
        }

        fn is_open((): &()) -> bool {
            true
        }

        async fn publish(&self, (): &(), message: &Message) -> Result<(), String> {
            match &*message.id {
                "confirm" => Ok(()),
                "hang" => pending().await,
                _ => Err(format!("bad hunter2\x1b{}", "x".repeat(9999))),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn sends_share_a_connection_until_one_fails() {
        let connections = Arc::new(AtomicUsize::new(0));
        let sink = &sink(Scripted(Arc::clone(&connections)), Some("user:hunter2"));
        let send = |id: &'static str| async move {
            sink.send(&Message { id: id.into(), key: String::new(), body: "{}".into() }).await
        };
        let many = || join_all((0..64).map(|_| send("confirm")));
        assert!(many().await.iter().all(Result::is_err));
        assert!(many().await.iter().all(Result::is_ok));
        assert_eq!(connections.load(Relaxed), 2);

        let refused = send("refuse").await.unwrap_err().0;
        assert!(refused.starts_with(r#""bad ***\u001b"#) && refused.len() < 400, "{refused}");
        assert_eq!(send("hang").await, Err(SinkError::late()));
        assert!(timeout(Duration::from_secs(1), send("hang")).await.is_err());
        send("confirm").await.unwrap();
        assert_eq!(connections.load(Relaxed), 5);

        // The deadline of a send begins with its turn.
        let began = tokio::time::Instant::now();
        join_all((0..=IN_FLIGHT_MAX).map(|_| send("hang"))).await;
        assert_eq!(began.elapsed().as_secs(), 2 * DEADLINE.as_secs());
    }
}
