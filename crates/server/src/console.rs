//! Serves the console's ports: probes and metrics from the start, and web pages once there is a gateway.

use crate::settings::Settings;
use esker_console::{Components, Console, S3Address};
use esker_gateway::{ConsoleContent, Limits, LocalClient, PageSlot, Ports, Probe, Scheme, serve_console};
use esker_node::open_stores::World;
use esker_tls::ServerTls;
use esker_types::NodeRole;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// The console's sockets.
pub(crate) struct ConsoleSockets {
    pub(crate) console: TcpListener,
    /// None: probes and metrics are on the console's port.
    pub(crate) metrics: Option<TcpListener>,
}

/// What the console's ports serve, and until when.
pub(crate) struct ConsolePorts {
    probe: Arc<dyn Probe>,
    /// None: this node has no pages.
    pages: Option<Arc<PageSlot>>,
    end: CancellationToken,
}

impl ConsolePorts {
    pub(crate) fn new(settings: &Settings, probe: Arc<dyn Probe>, end: CancellationToken) -> ConsolePorts {
        let has_pages = settings.pages.is_some() && settings.node.cluster.roles.has(NodeRole::Gateway);
        let pages = has_pages.then(|| Arc::new(PageSlot::new(settings.trusted_proxies.clone())));
        ConsolePorts { probe, pages, end }
    }

    /// Starts to answer.
    pub(crate) fn serve(
        &self,
        sockets: ConsoleSockets,
        limits: &Limits,
        tls: Option<&ServerTls>,
    ) -> JoinHandle<()> {
        let serve = |listener, probe, pages| {
            serve_console(listener, ConsoleContent { probe, pages }, limits, tls.cloned(), self.end.clone())
        };
        let mut probe = Some(Arc::clone(&self.probe));
        let metrics = sockets.metrics.map(|listener| serve(listener, probe.take(), None));
        let console = serve(sockets.console, probe, self.pages.clone());
        let all = futures::future::join_all(metrics.into_iter().chain([console]));
        tokio::spawn(async move { drop(all.await) })
    }

    /// Adds the pages, unless they are turned off.
    pub(crate) fn open_pages(
        &self,
        gateway: LocalClient,
        (s3_port, website_port): (u16, Option<u16>),
        settings: &Settings,
        world: &World,
    ) {
        let (Some(slot), Some(pages)) = (&self.pages, &settings.pages) else { return };
        let scheme = if settings.tls.is_some() { Scheme::Https } else { Scheme::Http };
        let console = Console::new(
            Components { gateway, clock: world.clock.clone(), random: world.random.clone() },
            esker_console::Settings {
                plain_sign_in: pages.plain_sign_in,
                s3_address: pages
                    .public_url
                    .clone()
                    .map_or(S3Address::SameHost(scheme, s3_port), S3Address::Public),
                single_sign_on: pages.single_sign_on.clone(),
                website_domain: settings.websites.domains.first().cloned(),
                website_port: website_port.map(|port| (scheme, port)),
                region: settings.region.clone(),
                calendar: esker_node::clock::calendar(),
            },
        );
        slot.fill(Arc::new(console));
    }
}

/// Both ports, if whoever reaches S3 also reaches the web console.
pub(crate) fn ports(settings: &Settings, s3: SocketAddr, console: SocketAddr) -> Option<Ports> {
    let is_beside = console.ip() == s3.ip() || console.ip().is_unspecified();
    (settings.pages.is_some() && is_beside).then(|| Ports { s3: s3.port(), console: console.port() })
}
