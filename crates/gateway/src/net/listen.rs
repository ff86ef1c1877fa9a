//! The accept loop, and how it ends.

use super::connection::Connection;
use super::crowd::Crowd;
use super::port::{Peer, Port};
use crate::reply::Reply;
use crate::settings::Limits;
use crate::telemetry::Meter;
use hyper::body::Incoming;
use hyper::http::Request;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// What answers the requests of a listener.
pub(crate) trait Handler: Send + Sync + 'static {
    /// Answers one request of `peer`. Dropped when the client goes away.
    fn handle(self: Arc<Self>, request: Request<Incoming>, peer: Peer) -> impl Future<Output = Reply> + Send;

    /// The handler of a new connection, for those that keep something for each.
    fn for_connection(self: Arc<Self>) -> Arc<Self> {
        self
    }

    /// What counts the connections.
    fn meter(&self) -> Meter;
}

/// How long the loop rests after an error that only time or other connections' ends can cure, such as having
/// no descriptor left. There is no event to await for it.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How long a displaced connection may take to end before the next one is displaced, too.
const DISPLACEMENT_PAUSE: Duration = Duration::from_millis(20);

/// Accepts connections until `shutdown`, then lets requests in flight finish within the drain limit and cuts
/// off the rest.
pub(crate) async fn serve<H: Handler>(
    listener: TcpListener,
    handler: Arc<H>,
    limits: &Limits,
    port: Port,
    shutdown: CancellationToken,
) {
    let port = Arc::new(port);
    let permits = Arc::new(Semaphore::new(limits.connections_max));
    let connections = TaskTracker::new();
    let abort = CancellationToken::new();
    let meter = handler.meter();
    let mut crowd = Crowd::default();
    loop {
        let accepted = tokio::select! {
            // Looked at first: a connection that comes after the end may be another listener's, on the same socket.
            biased;
            () = shutdown.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => {
                // Further connections wait in the kernel's backlog, where they cost nothing here.
                let permit = tokio::select! {
                    biased;
                    permit = admit(&permits, &mut crowd) => permit,
                    () = shutdown.cancelled() => break,
                };
                let activity = crowd.join(Instant::now());
                let connection =
                    Connection::new(stream, peer, limits.clone(), meter.clone(), Arc::clone(&port));
                let (handler, shutdown, abort) = (Arc::clone(&handler), shutdown.clone(), abort.clone());
                connections.spawn(async move {
                    connection.run(handler.for_connection(), activity, shutdown, abort).await;
                    drop(permit);
                });
            }
            Err(error) if is_of_one_connection(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot accept connections");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    // From here on new connections are refused by the kernel rather than left unanswered.
    drop(listener);
    connections.close();
    if tokio::time::timeout(limits.drain, connections.wait()).await.is_err() {
        tracing::warn!(connections = connections.len(), "cut off connections that outlived the drain");
        abort.cancel();
        connections.wait().await;
    }
}

/// Waits until there is room for a connection, and makes some if there is none.
async fn admit(permits: &Arc<Semaphore>, crowd: &mut Crowd) -> OwnedSemaphorePermit {
    if let Ok(permit) = Arc::clone(permits).try_acquire_owned() {
        return permit;
    }
    loop {
        crowd.make_room(Instant::now());
        if let Ok(permit) =
            tokio::time::timeout(DISPLACEMENT_PAUSE, Arc::clone(permits).acquire_owned()).await
        {
            return permit.expect("the semaphore is never closed");
        }
    }
}

/// Whether the error concerns a connection that ended before it was accepted, and not the listener.
fn is_of_one_connection(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset | io::ErrorKind::Interrupted
    )
}
