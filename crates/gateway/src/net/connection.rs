//! One connection: HTTP/1.1 or HTTP/2, its deadlines, its graceful end. The protocol is told by what the client sends, with
//! TLS as without.

use super::crowd::Activity;
use super::listen::Handler;
use super::port::{Peer, Port};
use super::transport::tls_version;
use crate::settings::Limits;
use crate::telemetry::Meter;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use hyper::body::Incoming;
use hyper::http::Request;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Largest read buffer of an HTTP/1.1 connection in bytes: large enough that a fast upload is not cut into
/// small pieces, small enough for thousands of connections.
const READ_BUFFER_BYTES_MAX: usize = 256 << 10;
/// HTTP/2: requests of one connection that are worked on at a time.
const STREAMS_MAX: u32 = 128;
/// HTTP/2: bytes that a client may send of one request before they are taken.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// HTTP/2: the same for all requests of a connection together.
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// HTTP/2: how long a ping may stay unanswered.
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// An accepted connection.
pub(crate) struct Connection {
    stream: TcpStream,
    peer: SocketAddr,
    limits: Limits,
    meter: Meter,
    port: Arc<Port>,
}

/// Counts a request as running until it is dropped, which also happens when the client goes away.
struct Running(Arc<Activity>);

impl Running {
    fn begin(activity: &Arc<Activity>) -> Running {
        activity.begun.fetch_add(1, Ordering::Relaxed);
        activity.running.fetch_add(1, Ordering::Relaxed);
        Running(Arc::clone(activity))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Connection {
    pub(crate) fn new(
        stream: TcpStream,
        peer: SocketAddr,
        limits: Limits,
        meter: Meter,
        port: Arc<Port>,
    ) -> Connection {
        Connection { stream, peer, limits, meter, port }
    }

    /// Serves the connection until either side ends it. On `shutdown` the request in flight is finished first;
    /// `abort` ends it at once.
    pub(crate) async fn run<H: Handler>(
        self,
        handler: Arc<H>,
        activity: Arc<Activity>,
        shutdown: CancellationToken,
        abort: CancellationToken,
    ) {
        let Connection { stream, peer, limits, meter, port } = self;
        let _open = meter.open();
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%peer, %error, "cannot set TCP_NODELAY");
        }
        let opened = tokio::select! {
            biased;
            opened = port.open(stream, &limits, meter) => opened,
            () = shutdown.cancelled() => return,
            () = activity.displaced.cancelled() => return,
        };
        let (transport, wire) = match opened {
            Ok(opened) => opened,
            Err(error) => return tracing::debug!(%peer, %error, "a connection ended before it spoke HTTP"),
        };
        let sender = Peer { address: peer, wire };
        let builder = builder(&limits);
        let tls_version = tls_version(&transport);
        let service = service_fn(|mut request: Request<Incoming>| {
            if let Some(version) = tls_version {
                request.extensions_mut().insert(version);
            }
            let (running, handler) = (Running::begin(&activity), Arc::clone(&handler));
            async move {
                let reply = handler.handle(request, sender).await;
                drop(running);
                Ok::<_, Infallible>(reply)
            }
        });
        let connection = builder.serve_connection(TokioIo::new(transport), service);
        tokio::pin!(connection);
        // In a set, so that they are polled only when they wake: each poll of a token takes locks that all connections share.
        let mut endings = FuturesUnordered::from_iter([
            await_ending(peer, &limits, &activity, &shutdown).left_future(),
            abort.cancelled().map(|()| Ending::Now).right_future(),
        ]);
        loop {
            tokio::select! {
                ended = connection.as_mut() => {
                    if let Err(error) = ended {
                        tracing::debug!(%peer, %error, "a connection ended early");
                    }
                    return;
                }
                ending = endings.next() => match ending {
                    Some(Ending::AfterRequests) => connection.as_mut().graceful_shutdown(),
                    Some(Ending::Now) | None => return,
                },
            }
        }
    }
}

/// When the server closes a connection.
enum Ending {
    AfterRequests,
    Now,
}

/// Waits until the server shuts down, or the connection is displaced or idle.
async fn await_ending(
    peer: SocketAddr,
    limits: &Limits,
    activity: &Activity,
    shutdown: &CancellationToken,
) -> Ending {
    // The protocol is guessed from the first bytes, and no timer of hyper's runs while they are awaited.
    let (mut pause, mut begun) = (limits.header_read, 0);
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return Ending::AfterRequests,
            () = activity.displaced.cancelled() => {
                if activity.begun.load(Ordering::Relaxed) > 0 {
                    return Ending::AfterRequests;
                }
                tracing::debug!(%peer, "a silent connection made room for another");
                return Ending::Now;
            }
            () = sleep(pause) => {}
        }
        let seen = activity.begun.load(Ordering::Relaxed);
        if seen == 0 {
            tracing::debug!(%peer, "a connection sent no request in time");
            return Ending::Now;
        }
        if seen == begun && activity.running.load(Ordering::Relaxed) == 0 {
            return Ending::AfterRequests;
        }
        (pause, begun) = (limits.keep_alive, seen);
    }
}

fn builder(limits: &Limits) -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    // Twice the limits: what lies between is answered with an S3 error, what lies beyond with hyper's own 431.
    let header_bytes_max = u32::try_from(limits.header_bytes_max.saturating_mul(2)).unwrap_or(u32::MAX);
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.header_read)
        .max_headers(limits.headers_max.saturating_mul(2))
        .max_buf_size(READ_BUFFER_BYTES_MAX)
        .auto_date_header(false);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_header_list_size(header_bytes_max)
        .max_concurrent_streams(STREAMS_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .keep_alive_interval(limits.keep_alive / 4)
        .keep_alive_timeout(PING_TIMEOUT)
        .auto_date_header(false);
    builder
}
