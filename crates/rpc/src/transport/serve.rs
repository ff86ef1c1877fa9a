//! Serves the calls of one plane.

use crate::transport::listen::Served;
use crate::transport::network::{FRAME_BYTES_MAX, PUT_WINDOW_BYTES, RESET_STREAMS_MAX, Windows};
use crate::transport::traced::Traces;
use crate::transport::{Guard, Incoming, Plane, Routes};
use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::transport::Server;
use tower::ServiceExt as _;

/// A connection is probed this often, so that what a vanished peer began is given up.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Headers of a call, in bytes.
const HEADERS_MAX: u32 = 16 << 10;
/// How long calls may go on after the server is told to stop.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// In the extensions of each call. A call that would go on for ever must end when this is cancelled.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stopping(pub(crate) CancellationToken);

/// The server of a plane failed.
#[derive(Debug, thiserror::Error)]
#[error("the service for other nodes stopped: {0}")]
pub struct ServeError(#[from] tonic::transport::Error);

/// Serves `routes` to whom `guard` lets in, on the current runtime, until `stop`; then calls under way have a few
/// seconds to end, and the remaining connections are closed.
///
/// Boxed, so that the server is compiled once, here, and not again with every crate that serves.
///
/// # Errors
/// The server can't go on. Broken connections and bad calls are no reason.
pub fn serve(
    incoming: Incoming,
    plane: Plane,
    routes: Routes,
    guard: Guard,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<(), ServeError>> {
    Box::pin(run(incoming, plane, routes, guard, stop))
}

async fn run(
    incoming: Incoming,
    plane: Plane,
    routes: Routes,
    guard: Guard,
    stop: CancellationToken,
) -> Result<(), ServeError> {
    let windows = Windows::of(plane, PUT_WINDOW_BYTES);
    // tonic spawns a task for each connection, which dropping the server does not end.
    let ended = CancellationToken::new();
    let _close_connections = ended.clone().drop_guard();
    // Every read polls the token, so connections don't share one.
    let connections = Served(incoming).map_ok(move |connection| connection.until(ended.child_token()));
    let stopping = Stopping(stop.clone());
    let routes = routes.map_request(move |mut request: http::Request<Body>| {
        request.extensions_mut().insert(stopping.clone());
        request
    });
    let server = Server::builder()
        .layer(guard)
        .layer(Traces)
        .initial_stream_window_size(windows.stream)
        .initial_connection_window_size(windows.connection)
        .max_frame_size(FRAME_BYTES_MAX)
        .max_concurrent_streams(windows.streams)
        // As in `network`: many calls that end at once are no attack.
        .http2_max_pending_accept_reset_streams(Some(RESET_STREAMS_MAX))
        .http2_max_local_error_reset_streams(None)
        .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
        .http2_max_header_list_size(HEADERS_MAX)
        .serve_with_incoming_shutdown(routes, connections, stop.clone().cancelled_owned());
    let cut_off = async {
        stop.cancelled().await;
        tokio::time::sleep(DRAIN_TIMEOUT).await;
    };
    tokio::select! {
        served = server => Ok(served?),
        () = cut_off => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grpc::test_client;
    use crate::testing::identity;
    use crate::transport::{
        BoxedStream, Connect, Connection, IncomingSender, Network, Purpose, read_preface,
    };
    use esker_types::NodeId;
    use std::convert::Infallible;
    use std::sync::Arc;
    use std::task::{Context, Poll};
    use tokio::sync::{mpsc, oneshot};
    use tonic::Code;
    use tonic::body::Body;

    /// Connects in memory, so that the test can skip the time to drain.
    #[derive(Debug)]
    struct Pipes(IncomingSender);

    #[async_trait::async_trait]
    impl Connect for Pipes {
        async fn connect(&self, _: &str, _: Plane) -> std::io::Result<BoxedStream> {
            let ((near, mut far), server) = (tokio::io::duplex(64 << 10), self.0.clone());
            tokio::spawn(async move {
                read_preface(&mut far).await.unwrap();
                server.send(Connection::new(far)).await.unwrap();
            });
            Ok(Box::new(near))
        }
    }

    /// Never answers. For each call it hands out a sender that is closed when the call is dropped.
    #[derive(Clone)]
    struct Stuck(mpsc::Sender<oneshot::Sender<()>>);

    impl tonic::server::NamedService for Stuck {
        const NAME: &'static str = "esker.control.v1.Control";
    }

    impl tower::Service<http::Request<Body>> for Stuck {
        type Response = http::Response<Body>;
        type Error = Infallible;
        type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, _: http::Request<Body>) -> Self::Future {
            let (handle, alive) = oneshot::channel();
            self.0.try_send(handle).unwrap();
            Box::pin(async move {
                let _alive = alive;
                std::future::pending().await
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_does_not_drain_ends_with_its_server() {
        let ((to_server, incoming), (calls, mut called)) = (Incoming::queue(), mpsc::channel(1));
        let (routes, stop) = (Routes::new(Stuck(calls)), CancellationToken::new());
        let server =
            tokio::spawn(serve(incoming, Plane::Data, routes, Guard::new(identity(2, 7)), stop.clone()));
        let network =
            Network::new(identity(1, 7), Arc::new(Pipes(to_server)), tokio::runtime::Handle::current());
        let channel = network.channel(NodeId(2), "server:1", Plane::Data, Purpose("test")).unwrap();
        let client = tokio::spawn(test_client::hello(channel, http::HeaderMap::new()));
        let mut call = called.recv().await.unwrap();

        stop.cancel();
        server.await.unwrap().unwrap();
        let dropped = tokio::time::timeout(Duration::from_millis(100), call.closed()).await;
        dropped.expect("the call does not outlive its server");
        assert_ne!(client.await.unwrap(), Code::Ok);
    }
}
