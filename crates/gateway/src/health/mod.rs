//! The console's listener: health and metrics, for probes and scrapers that sign nothing, and the way to the web pages.

mod contents;
mod pages;
mod report;

pub use pages::{PageSlot, Pages, Visitor};
pub use report::{Check, Health, HealthReport, HealthStatus};

use crate::net::{Handler, Peer, Port, Wire, serve};
use crate::reply::{Reply, ReplyBody, json, metrics_text, text};
use crate::settings::Limits;
use crate::telemetry::Meter;
use async_trait::async_trait;
use esker_tls::ServerTls;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::http::{Method, Request, StatusCode, Uri};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::CancellationToken;

/// Connections of the console: a few scrapers, not clients.
const CONNECTIONS_MAX: usize = 64;
/// A draining node can serve, so only a probe that asks for it takes the node out of service before its removal ends the process.
const FAIL_IF_DRAINING: &str = "draining=fail";

/// What the console asks of the process around it. Answers come within seconds, whatever has failed.
#[async_trait]
pub trait Probe: Send + Sync + 'static {
    /// Whether this node can serve requests now.
    async fn ready(&self) -> Health;

    /// Whether every node of this process is being drained, or has left the cluster.
    fn is_draining(&self) -> bool {
        false
    }

    /// What an operator should know although requests may be served, one line each: a failed disk, say.
    fn remarks(&self) -> Vec<String> {
        Vec::new()
    }

    /// Why this store must answer nobody but operators, if so. Asked for each request, so it must be cheap.
    fn refusal(&self) -> Option<String> {
        None
    }

    /// Whether the cluster can take writes now: every Raft group has a majority of its voters, data has its
    /// places, and of each place a majority answers.
    async fn cluster(&self) -> Health;

    /// All metrics in Prometheus' text format.
    async fn metrics(&self) -> String;
}

/// What a console port serves.
#[derive(Clone)]
pub struct ConsoleContent {
    /// None: probes and metrics have another port.
    pub probe: Option<Arc<dyn Probe>>,
    /// None: there are no web pages.
    pub pages: Option<Arc<PageSlot>>,
}

pub(crate) struct HealthService {
    content: ConsoleContent,
    /// Held by a connection once it has asked for a page.
    page_permit: OnceLock<OwnedSemaphorePermit>,
}

/// Serves a console port until `shutdown`, also in a process that has no gateway, or none yet. With `tls` it speaks both
/// HTTP and HTTPS.
pub fn serve_console(
    listener: TcpListener,
    content: ConsoleContent,
    limits: &Limits,
    tls: Option<ServerTls>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, ()> {
    let mut limits = health_limits(limits);
    if content.pages.is_some() {
        limits.connections_max += pages::CONNECTIONS_MAX;
    }
    let (service, port) = (Arc::new(HealthService::new(content)), Port::new(tls, &limits));
    Box::pin(async move { serve(listener, service, &limits, port, shutdown).await })
}

/// What scrapers can take, of what clients can.
pub(crate) fn health_limits(limits: &Limits) -> Limits {
    Limits { connections_max: CONNECTIONS_MAX, drain: Duration::from_secs(1), ..limits.clone() }
}

impl Handler for HealthService {
    async fn handle(self: Arc<Self>, request: Request<Incoming>, peer: Peer) -> Reply {
        if let Some(slot) = self.content.pages.as_ref().filter(|_| pages::is_for_pages(&request)) {
            return slot.answer(request, peer, &self.page_permit).await;
        }
        let mut reply = self.answer(peer.wire, request.method(), request.uri()).await;
        if request.method() == Method::HEAD {
            *reply.body_mut() = ReplyBody::Empty;
        }
        reply
    }

    fn for_connection(self: Arc<Self>) -> Arc<Self> {
        Arc::new(HealthService::new(self.content.clone()))
    }

    /// Probes and scrapers are no clients.
    fn meter(&self) -> Meter {
        Meter::none()
    }
}

impl HealthService {
    pub(crate) fn new(content: ConsoleContent) -> HealthService {
        HealthService { content, page_permit: OnceLock::new() }
    }

    /// Probes and scrapers are answered however they come. All else needs TLS, if the port has it.
    async fn answer(&self, wire: Wire, method: &Method, uri: &Uri) -> Reply {
        let path = uri.path();
        if !matches!(*method, Method::GET | Method::HEAD) {
            return text(StatusCode::METHOD_NOT_ALLOWED, "GET and HEAD only\n");
        }
        let Some(probe) = &self.content.probe else {
            return text(StatusCode::NOT_FOUND, "not found; probes and metrics are at --metrics-address\n");
        };
        match path {
            "/" if wire != Wire::PlainToTls => return contents::page(),
            "/metrics" => return metrics_text(probe.metrics().await),
            _ => {}
        }
        let Some(check) = Check::ALL.into_iter().find(|check| check.path() == path) else {
            return match wire {
                Wire::PlainToTls => text(StatusCode::BAD_REQUEST, format!("{}\n", Wire::REFUSAL)),
                Wire::Plain | Wire::Tls => text(StatusCode::NOT_FOUND, "not found; / lists what is here\n"),
            };
        };
        let is_strict =
            uri.query().is_some_and(|query| query.split('&').any(|pair| pair == FAIL_IF_DRAINING));
        let (health, remarks) = match check {
            // That this is answered is the answer.
            Check::Live => (Health::Ok, Vec::new()),
            Check::Ready if is_strict && probe.is_draining() => {
                (Health::Failing(vec!["the node is being drained".to_owned()]), probe.remarks())
            }
            Check::Ready => (probe.ready().await, probe.remarks()),
            Check::Cluster => (probe.cluster().await, Vec::new()),
        };
        let status = match health {
            Health::Ok => StatusCode::OK,
            Health::Failing(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        json(status, HealthReport::new(check, health, remarks).to_json())
    }
}
