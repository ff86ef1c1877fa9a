//! Runs a node: from its settings to its end.

use crate::audit_log::AuditWriter;
use crate::banner::{self, Ready};
use crate::console::{ConsolePorts, ConsoleSockets};
use crate::forming::Waiting;
use crate::key_ring::{RingState, RingWatch};
use crate::metadata_client::RemoteParts;
use crate::node::Node;
use crate::node_network;
use crate::open_stores::{Words, World};
use crate::probe::{ConsoleProbe, NodeProbe};
use crate::restart::IndexAtStart;
use crate::root::{self, Agreement, OwnKeys};
use crate::settings::Settings;
use crate::stand_in::StandIn;
use crate::start_error::StartError;
use crate::stop::{self, Ends, Signals};
use crate::telemetry;
use crate::unjoined_node::UnjoinedNode;
use esker_gateway::{AuditSink, Components, Gateway, Limits, Listeners, RootCredentials, SecretKey};
use esker_kv::EngineKind;
use esker_rpc::transport::Listener;
use esker_tls::ServerTls;
use esker_types::{ClusterId, FormatLevel, GroupId, NodeRole};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// How long the runtime's last tasks may take once the node has stopped.
const RUNTIME_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node waits for the rest of its cluster before it says that it is ready to be asked: whoever comes then
/// is told to try again.
const READY_TIMEOUT: Duration = Duration::from_secs(40);
const READY_PAUSE: Duration = Duration::from_millis(20);
/// How long a node that is ready waits to say whose root keys are in force.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs a node until it is told to stop.
pub(crate) fn server(settings: &Settings, words: &Words) -> Result<(), StartError> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().build().map_err(StartError::Runtime)?;
    let spans = {
        let _on_runtime = runtime.enter();
        telemetry::start_log(settings)?
    };
    let index = IndexAtStart::read(settings);
    let result = runtime.block_on(run(settings, words));
    if let Some(spans) = spans {
        spans.end();
    }
    // A disk that hangs must not keep a process that has failed.
    runtime.shutdown_timeout(RUNTIME_TIMEOUT);
    result.map_err(|error| index.restart_or_explain(error))
}

/// The sockets of the process.
struct Sockets {
    /// None without the gateway role.
    s3: Option<TcpListener>,
    console: ConsoleSockets,
    /// None for a node without peers.
    cluster: Option<Listener>,
}

impl Sockets {
    async fn bind(settings: &Settings) -> Result<Sockets, StartError> {
        let s3 = match settings.cluster.roles.has(NodeRole::Gateway) {
            true => Some(listen("address", &settings.address).await?),
            false => None,
        };
        let console = listen("console_address", &settings.console_address).await?;
        let metrics = match &settings.metrics_address {
            Some(address) => Some(listen("metrics_address", address).await?),
            None => None,
        };
        let console = ConsoleSockets { console, metrics };
        let cluster = match &settings.cluster.endpoint {
            Some(endpoint) => Some(node_network::bind(endpoint).await?),
            None => None,
        };
        Ok(Sockets { s3, console, cluster })
    }
}

/// A node that serves.
struct Running {
    node: Node,
    ends: Ends,
    /// None without the gateway role.
    serving: Option<JoinHandle<()>>,
    console: JoinHandle<()>,
    ways: Ways,
}

/// How the parts of a process are told that it ends, in the order in which they are.
#[derive(Default)]
struct Ways {
    /// What answers clients until there is a gateway.
    started: CancellationToken,
    /// The report to systemd, which may now say that the node is ready.
    announced: CancellationToken,
    /// The probe, which from then on says that the node is not ready.
    leaving: CancellationToken,
    /// The gateway.
    stop: CancellationToken,
    /// The console, which answers to the last.
    console_end: CancellationToken,
}

async fn run(settings: &Settings, words: &Words) -> Result<(), StartError> {
    // Before anything else: the first process of a container gets no signal that it has not asked for.
    let mut signals = Signals::new().map_err(StartError::Signals)?;
    stop::ignore_reload_signals().map_err(StartError::Signals)?;
    let running = tokio::select! {
        running = start(settings, words) => running?,
        // The rest is dropped as in a crash, which is safe at any moment.
        () = signals.next() => {
            tracing::info!("told to stop while it was starting");
            return Ok(());
        }
    };
    end(running, settings, &mut signals).await
}

async fn start(settings: &Settings, words: &Words) -> Result<Running, StartError> {
    if settings.key_ring.is_some()
        && let Err(error) = esker_env::forbid_core_dumps()
    {
        tracing::warn!(%error, "a core dump of this process would contain the key ring");
    }
    if settings.engine == EngineKind::Sled {
        tracing::warn!(
            "--engine sled is for comparison only: a power cut may damage even synced rows; \
             keep real data on the default engine, fjall"
        );
    }
    let metrics = telemetry::start_metrics(settings)?;
    tokio::spawn(metrics.clone().keep());
    let world = World::real();
    let tls = serve_tls(settings, &world)?;
    // Bound first: a second server on the same address is told so before it touches any data.
    let Sockets { s3, console, cluster } = Sockets::bind(settings).await?;
    let addresses = (s3.as_ref().map(local_address).transpose()?, local_address(&console.console)?);
    let metrics_address = console.metrics.as_ref().map(local_address).transpose()?;
    let waiting = Arc::<Waiting>::default();
    let probe = Arc::new(ConsoleProbe::new(metrics.clone(), waiting.clone()));
    let ways = Ways::default();
    tokio::spawn(crate::systemd::report_start(probe.clone(), ways.announced.clone()));
    let starting = ways.started.child_token();
    if let Some(s3) = &s3 {
        tokio::spawn(esker_gateway::serve_starting(
            twin(s3, settings)?,
            limits(settings),
            tls.clone(),
            starting.clone(),
        ));
    }
    // From now on a supervisor sees that the process lives, however long it waits for other nodes.
    let console_ports = ConsolePorts::new(settings, probe.clone(), ways.console_end.clone());
    let console = console_ports.serve(console, &limits(settings), tls.as_ref());
    let unjoined_node = UnjoinedNode::open(settings, &world, cluster, waiting).await?;
    let history = Arc::clone(&unjoined_node.control.metrics);
    tokio::spawn(history.record(move || metrics.render(), world.clock.clone()));
    let settled = unjoined_node.settle(settings, &world).await?;
    let audit = audit_log(settings, &world)?;
    if let Some(s3) = s3.as_ref().filter(|_| settings.cluster.endpoint.is_some()) {
        let stand_in = StandIn {
            remote: RemoteParts::of(&unjoined_node, &settled),
            plain_calls: unjoined_node.plain_calls.clone(),
            control: unjoined_node.control.clone(),
            settings: settings.clone(),
            gateway: gateway_settings(settings, settled.cluster, tls.clone()),
            world: world.clone(),
            audit: audit.clone(),
            probe: probe.clone(),
            listener: twin(s3, settings)?,
            starting,
            started: ways.started.clone(),
        };
        tokio::spawn(stand_in.run());
    }
    let mut node = Node::start(unjoined_node, &settled, settings, &world, words).await?;

    let own_keys = own_root_keys(settings, &node, &world).await?;
    let mut agreement = None;
    if s3.is_some() {
        agreement = Some(node.agree_on_root_keys(own_keys.clone(), &settled, &world));
    }
    let ring = node.watch_key_ring(settings, &world);
    probe.open(node_probe(&node, &ways.leaving, ring.clone()));
    let scheme = if tls.is_some() { "https" } else { "http" };
    let gateway = gateway_settings(settings, settled.cluster, tls);
    ways.started.cancel();
    let components = components(&world, &node, own_keys.as_ref(), audit, probe.clone());
    let serving = s3.zip(addresses.0).map(|(s3, address)| {
        let gateway = Gateway::new(components, gateway);
        crate::background::start_user_jobs(&gateway, node.access().pacer(), &ways.stop);
        console_ports.open_pages(gateway.local_client(), address.port(), settings, &world);
        // The console has its own listener, which was there before the gateway and stays longer.
        tokio::spawn(gateway.run(Listeners { s3, console: None }, ways.stop.clone()))
    });

    let mut ends = node.ends();
    if addresses.0.is_some() {
        // A node that the cluster has given up is never ready.
        tokio::select! {
            () = await_ready(&probe) => {}
            end = stop::failure(&mut ends) => {
                leave(node);
                return Err(end);
            }
        }
    }
    let ring = await_ring(&node, ring).await;
    if let Some(why) = ring.as_ref().and_then(|ring| ring.refusal.clone()) {
        leave(node);
        return Err(StartError::KeyRing(why));
    }
    if settings.key_ring.is_some() && addresses.0.is_some() {
        banner::key_ring(ring.as_ref());
    }
    let endpoint = settings.cluster.endpoint.as_ref();
    banner::ready(&Ready {
        scheme,
        s3: addresses.0,
        console: addresses.1,
        metrics: metrics_address,
        cluster: endpoint.map(|endpoint| endpoint.address.as_str()),
        first: node.origin(),
        secret_changes: endpoint.is_some_and(|endpoint| endpoint.old_secret.is_some()),
        region: &settings.region,
        own: own_keys.as_ref(),
        agreement: await_agreement(&node, agreement).await,
        key_file: &root::path(&settings.data_dirs.system),
    });
    ways.announced.cancel();
    Ok(Running { node, ends, serving, console, ways })
}

/// The root keys that the node has by itself. One on its own makes some at its first start. `None`: it was given some then, which
/// are in a row.
async fn own_root_keys(
    settings: &Settings,
    node: &Node,
    world: &World,
) -> Result<Option<OwnKeys>, StartError> {
    let secret = settings.cluster.endpoint.as_ref().map(|endpoint| endpoint.secret.as_str());
    let (disk, data_dir) = (&*world.disk, &settings.data_dirs.system);
    let corrupt = match root::own(settings.root_keys.clone(), secret, disk, data_dir) {
        Ok(None) => None,
        Err(error @ root::RootError::Corrupt { .. }) => Some(error),
        own => return Ok(own?),
    };
    let has_row = loop {
        match node.root_keys().exists().await {
            Ok(has_row) => break has_row,
            Err(error) => tracing::info!(%error, "waiting to read which root keys there are"),
        }
        tokio::time::sleep(READY_PAUSE).await;
    };
    match corrupt {
        None if has_row => Ok(None),
        None => Ok(Some(root::generate(disk, data_dir, &*world.random)?)),
        Some(error) if has_row => {
            tracing::error!(%error, "ignoring the file of root keys: the keys in force stay valid");
            Ok(None)
        }
        // The file may be the only trace of the keys.
        Some(error) => Err(error.into()),
    }
}

/// What the cluster makes of the node's root keys. The upgrade may have yet to be finished, and until then nobody says.
async fn await_agreement(
    node: &Node,
    agreement: Option<watch::Receiver<Option<Agreement>>>,
) -> Option<Agreement> {
    let mut agreement = agreement?;
    if node.access().metadata.level(GroupId::DIRECTORY) >= FormatLevel::Three {
        let _ = tokio::time::timeout(AGREEMENT_TIMEOUT, agreement.wait_for(Option::is_some)).await;
    }
    agreement.borrow().clone()
}

/// How the node's key ring fits the cluster, if that can be known soon.
async fn await_ring(node: &Node, mut ring: RingWatch) -> Option<RingState> {
    if node.access().metadata.level(GroupId::DIRECTORY) >= FormatLevel::Four {
        let _ = tokio::time::timeout(AGREEMENT_TIMEOUT, ring.wait_for(Option::is_some)).await;
    }
    ring.borrow().clone()
}

/// Waits until the node is told to stop, and stops it well.
async fn end(running: Running, settings: &Settings, signals: &mut Signals) -> Result<(), StartError> {
    let Running { node, mut ends, serving, console, ways } = running;
    let afterwards = tokio::select! {
        stopped = stop::wait(signals, &mut ends) => stopped.map(Ok),
        () = node.rebuild_due() => Ok(Err(StartError::Rebuild)),
    };
    let afterwards = match afterwards {
        Ok(afterwards) => afterwards,
        Err(end) => {
            leave(node);
            return Err(end);
        }
    };
    ways.leaving.cancel();
    let drained = async {
        if let Some(serving) = serving {
            // Whoever sends clients here learns of it by asking, so they are served on for as long as that takes.
            tokio::time::sleep(settings.stop_notice).await;
            ways.stop.cancel();
            serving.await?;
        }
        node.stop_background().await;
        ways.console_end.cancel();
        console.await?;
        Ok::<(), StartError>(())
    };
    tokio::select! {
        drained = drained => drained?,
        cut_off = stop::wait(signals, &mut ends) => {
            leave(node);
            return Err(cut_off.err().unwrap_or(StartError::CutOff));
        }
    }
    let mut closing = Box::pin(node.close());
    tokio::select! {
        closed = &mut closing => closed.and(afterwards),
        () = signals.next() => {
            leave(closing);
            Err(StartError::CutOff)
        }
    }
}

/// Leaves a node, or what closes it, as in a crash. Dropping it would wait for a disk that hangs.
fn leave<T>(node: T) {
    std::mem::forget(node);
}

fn node_probe(node: &Node, leaving: &CancellationToken, ring: RingWatch) -> NodeProbe {
    NodeProbe {
        metadata: node.access().metadata.clone(),
        identity_key: node.identity_key(),
        is_past_key: false.into(),
        views: node.access().views.clone(),
        replicas: node.access().replicas.clone(),
        storage: node.storage.clone(),
        background: node.background(),
        leaving: leaving.clone(),
        ring,
    }
}

/// The certificate that clients are shown, which from now on follows its files.
fn serve_tls(settings: &Settings, world: &World) -> Result<Option<ServerTls>, StartError> {
    let tls = settings.server_tls(world.disk.clone(), world.clock.clone())?;
    if let Some(tls) = tls.clone() {
        crate::certificates::follow(tls, crate::certificates::S3_PORT);
    }
    Ok(tls)
}

/// Where the audit log goes, if there is to be one.
fn audit_log(settings: &Settings, world: &World) -> Result<Option<Arc<dyn AuditSink>>, StartError> {
    let Some(target) = &settings.audit_log else { return Ok(None) };
    let writer = AuditWriter::start(target, world.disk.clone()).map_err(StartError::AuditLog)?;
    Ok(Some(Arc::new(writer)))
}

fn limits(settings: &Settings) -> Limits {
    Limits { drain: settings.drain, ..Limits::default() }
}

fn gateway_settings(
    settings: &Settings,
    cluster: ClusterId,
    tls: Option<ServerTls>,
) -> esker_gateway::Settings {
    esker_gateway::Settings {
        cluster,
        region: settings.region.clone(),
        domains: settings.domains.clone(),
        signature_v2: settings.signature_v2,
        new_buckets: settings.new_buckets,
        transitions: settings.transitions,
        calendar: crate::clock::calendar(),
        acls: settings.acls,
        customer_keys: settings.customer_keys,
        key_ring: settings.key_ring.clone(),
        trusted_proxies: settings.trusted_proxies.clone(),
        private_issuer: settings.private_issuer.clone(),
        tls,
        data_groups: crate::proposals::groups(),
        inline_bytes_max: settings.inline_bytes,
        slow_after: settings.slow_after,
        access_log: settings.access_log,
        request_limits: settings.request_limits,
        limits: limits(settings),
    }
}

/// Another listener on the same queue of connections, so that none is refused when the gateway takes over from what answers
/// until then.
fn twin(s3: &TcpListener, settings: &Settings) -> Result<TcpListener, StartError> {
    let twin = s3.as_fd().try_clone_to_owned().and_then(|socket| TcpListener::from_std(socket.into()));
    twin.map_err(|source| StartError::Listen {
        setting: "address",
        address: settings.address.clone(),
        source,
    })
}

/// What the gateway works with.
fn components(
    world: &World,
    node: &Node,
    own_keys: Option<&OwnKeys>,
    audit: Option<Arc<dyn AuditSink>>,
    probe: Arc<ConsoleProbe>,
) -> Components {
    let credentials = own_keys.map(|OwnKeys { keys, .. }| {
        RootCredentials::new(keys.access_key.clone(), SecretKey::new(keys.secret_key.clone()))
    });
    Components {
        metadata: node.access().metadata.clone(),
        storage: node.blobs.clone(),
        credentials: Arc::new(credentials),
        identity_keys: Arc::new(node.identity_key()),
        audit,
        clock: node.access().clock.clone(),
        random: world.random.clone(),
        probe,
        control: Some(node.control()),
    }
}

/// Waits until requests can be served, for a bounded time.
async fn await_ready(probe: &ConsoleProbe) {
    let ready = async {
        while probe.check().is_err() {
            tokio::time::sleep(READY_PAUSE).await;
        }
    };
    if tokio::time::timeout(READY_TIMEOUT, ready).await.is_err()
        && let Err(reason) = probe.check()
    {
        tracing::warn!(%reason, "not ready yet: clients are told to try again");
    }
}

async fn listen(setting: &'static str, address: &str) -> Result<TcpListener, StartError> {
    let failed = |source| StartError::Listen { setting, address: address.to_owned(), source };
    TcpListener::bind(address).await.map_err(failed)
}

fn local_address(listener: &TcpListener) -> Result<SocketAddr, StartError> {
    let failed = |source| StartError::Listen { setting: "address", address: String::new(), source };
    listener.local_addr().map_err(failed)
}
