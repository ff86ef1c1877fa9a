//! How web pages share the console's port with probes.

use crate::net::{Peer, Wire, client_address, client_scheme};
use crate::reply::{Reply, ReplyExt as _, text};
use crate::throttle::neighbours;
use async_trait::async_trait;
use esker_access::IpRange;
use esker_objects::authorize::Scheme;
use hyper::body::Incoming;
use hyper::http::{Request, StatusCode, header};
use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Most connections that are served pages. They come on top of those of probes, so browsers can't crowd probes out.
pub(super) const CONNECTIONS_MAX: usize = 512;

/// Answers the requests under `/ui/`.
#[async_trait]
pub trait Pages: Send + Sync + 'static {
    /// Answers one request.
    async fn answer(&self, request: Request<Incoming>, visitor: Visitor) -> Reply;
}

/// Where a request for a page came from, according to the connection or to trusted proxies.
#[derive(Clone, Copy, Debug)]
pub struct Visitor {
    /// The browser's address.
    pub address: IpAddr,
    /// How the browser connected.
    pub scheme: Scheme,
}

impl Visitor {
    /// What limits count as one address: in IPv6, a whole /64.
    pub fn network(self) -> IpAddr {
        neighbours(self.address)
    }
}

/// Holds the pages of a port. It starts empty, because the port answers probes before there is a gateway.
pub struct PageSlot {
    pages: OnceLock<Arc<dyn Pages>>,
    trusted_proxies: Vec<IpRange>,
    connections: Arc<Semaphore>,
}

impl fmt::Debug for PageSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PageSlot")
    }
}

impl PageSlot {
    /// An empty slot.
    pub fn new(trusted_proxies: Vec<IpRange>) -> PageSlot {
        let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        PageSlot { pages: OnceLock::new(), trusted_proxies, connections }
    }

    /// Serves these pages from now on. Only the first call has an effect.
    pub fn fill(&self, pages: Arc<dyn Pages>) {
        self.pages.get_or_init(|| pages);
    }

    /// Answers a request. Its connection keeps `permit` until it closes.
    pub(super) async fn answer(
        &self,
        request: Request<Incoming>,
        peer: Peer,
        permit: &OnceLock<OwnedSemaphorePermit>,
    ) -> Reply {
        if peer.wire == Wire::PlainToTls {
            return text(StatusCode::BAD_REQUEST, format!("{}\n", Wire::REFUSAL));
        }
        let Some(pages) = self.pages.get() else {
            return unavailable("Esker is starting. Try again in a moment.\n");
        };
        if permit.get().is_none() {
            let Ok(acquired) = Arc::clone(&self.connections).try_acquire_owned() else {
                return unavailable("Too many browsers are connected. Try again in a moment.\n");
            };
            let _ = permit.set(acquired);
        }
        let visitor = Visitor {
            address: client_address(request.headers(), peer.address, &self.trusted_proxies),
            scheme: client_scheme(request.headers(), peer, &self.trusted_proxies),
        };
        pages.answer(request, visitor).await
    }
}

/// Whether a request is for the pages. `/` is if a browser asks: a load balancer that checks it still gets its 200.
pub(super) fn is_for_pages(request: &Request<Incoming>) -> bool {
    let accepted = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
    match request.uri().path() {
        "/" => accepted.is_some_and(|types| types.contains("text/html")),
        path => path == "/ui" || path.starts_with("/ui/"),
    }
}

fn unavailable(why: &'static str) -> Reply {
    text(StatusCode::SERVICE_UNAVAILABLE, why)
        .with(header::CONNECTION, "close")
        .with(header::RETRY_AFTER, "2")
}
