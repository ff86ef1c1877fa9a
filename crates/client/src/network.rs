//! The transport over sockets: hyper-util's connection pool, with our TLS and the proxies.

use crate::transport::root_cause;
use crate::{Body, Proxies, Transport, TransportError};
use esker_tls::ClientTls;
use futures::future::BoxFuture;
use http::header::PROXY_AUTHORIZATION;
use http::{Request, Response, Uri};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::legacy::{self, Client};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use std::error::Error as _;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tower::{Service, ServiceExt as _};

/// For the name lookup, TCP, a proxy's tunnel and TLS together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Shorter than servers keep an idle connection, so that a request rarely meets one that is being closed.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(15);
const POOL_IDLE_MAX: usize = 64;

/// Pooled connections to any server. Use it without a [`Client`](crate::Client) only for servers that are not S3.
pub struct Network {
    pool: Client<Connector, Body>,
    proxies: Proxies,
}

impl Network {
    /// An empty pool. Without `tls`, HTTPS fails.
    pub fn new(tls: Option<ClientTls>, proxies: Proxies) -> Network {
        let pool = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(POOL_IDLE_TIMEOUT)
            .pool_max_idle_per_host(POOL_IDLE_MAX)
            .build(Connector { tls, proxies: proxies.clone() });
        Network { pool, proxies }
    }
}

impl Transport for Network {
    fn send(&self, mut request: Request<Body>) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        // With HTTPS the password goes into CONNECT, and must not reach the server.
        let proxy = self.proxies.of(request.uri()).filter(|_| !is_https(request.uri()));
        if let Some(password) = proxy.as_ref().and_then(Intercept::basic_auth) {
            request.headers_mut().insert(PROXY_AUTHORIZATION, password.clone());
        }
        let reply = self.pool.request(request);
        Box::pin(async move { Ok(reply.await.map_err(|error| classify(&error))?.map(Body::stream)) })
    }
}

fn classify(error: &legacy::Error) -> TransportError {
    let source = error.source();
    if let Some(error) = source.and_then(|source| source.downcast_ref::<TransportError>()) {
        return error.clone();
    }
    match source.and_then(|source| source.downcast_ref::<hyper::Error>()) {
        Some(error) if error.is_parse() => TransportError::Permanent(error.to_string()),
        _ => TransportError::Interrupted(root_cause(error)),
    }
}

fn is_https(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

#[derive(Clone)]
struct Connector {
    tls: Option<ClientTls>,
    proxies: Proxies,
}

impl Connector {
    async fn connect(self, server: Uri) -> Result<Socket, TransportError> {
        let proxy = self.proxies.of(&server);
        let stream = dial(&server, proxy.as_ref()).await?;
        if !is_https(&server) {
            return Ok(Socket { stream: Box::new(stream), is_proxy: proxy.is_some() });
        }
        let tls = self.tls.ok_or_else(|| TransportError::Permanent("no CA is trusted".to_owned()))?;
        match tls.connect(server.host().unwrap_or_default().trim_matches(['[', ']']), stream).await {
            Ok(stream) => Ok(Socket { stream: Box::new(stream), is_proxy: false }),
            Err(error)
                if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput) =>
            {
                Err(TransportError::Permanent(error.to_string()))
            }
            Err(error) => Err(TransportError::NotSent(error.to_string())),
        }
    }
}

/// Opens a connection to the server, to its proxy, or for HTTPS through its proxy.
async fn dial(server: &Uri, proxy: Option<&Intercept>) -> Result<TcpStream, TransportError> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    let Some(proxy) = proxy else {
        let stream = tcp.oneshot(server.clone()).await;
        return stream.map(TokioIo::into_inner).map_err(|error| {
            let kind = error.source().and_then(|it| it.downcast_ref::<io::Error>()).map(io::Error::kind);
            match kind {
                Some(io::ErrorKind::ConnectionReset) => TransportError::NotSent(root_cause(&error)),
                _ => TransportError::NoServer(root_cause(&error)),
            }
        });
    };
    let address = proxy.uri().clone();
    if address.scheme_str() != Some("http") {
        return Err(TransportError::Permanent(format!(
            "the proxy {address} is not supported; use an http:// proxy, or add the host to NO_PROXY"
        )));
    }
    let stream = if is_https(server) {
        let mut tunnel = Tunnel::new(address.clone(), tcp);
        if let Some(password) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(password.clone());
        }
        tunnel.oneshot(server.clone()).await.map_err(|error| root_cause(&error))
    } else {
        tcp.oneshot(address.clone()).await.map_err(|error| root_cause(&error))
    };
    stream
        .map(TokioIo::into_inner)
        .map_err(|cause| TransportError::NoServer(format!("proxy {address}: {cause}")))
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Socket>;
    type Error = TransportError;
    type Future = BoxFuture<'static, Result<TokioIo<Socket>, TransportError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, server: Uri) -> Self::Future {
        let socket = timeout(CONNECT_TIMEOUT, self.clone().connect(server));
        let late = |_| TransportError::NotSent("timed out while connecting".to_owned());
        Box::pin(async move { socket.await.map_err(late)?.map(TokioIo::new) })
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// A connection, with or without TLS.
struct Socket {
    stream: Box<dyn Stream>,
    /// Whether requests on it name the whole URL.
    is_proxy: bool,
}

impl Connection for Socket {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_proxy)
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, to)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
