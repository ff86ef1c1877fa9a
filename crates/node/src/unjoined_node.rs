//! A process before its roles start: it has a data directory and an id, can be asked who it is, and gets its cluster.

use crate::address_book::AddressBook;
use crate::control::{FindingShare, NodeControl};
use crate::disks::DiskSet;
use crate::forming::{Clearance, Founding, Invitations, Settled, Waiting, check_seeds, founds_alone, settle};
use crate::node_network::{self, Credentials, Offers, Others};
use crate::open_stores::{self, World};
use crate::pending_services::{LateClock, LateMetadata, LateStorage};
use crate::settings::{Beginning, Settings};
use crate::start_error::StartError;
use esker_cluster::Dial;
use esker_rpc::transport::{
    Accepted, ClusterSecret, Connect, Incoming, Listener, Network, NodeTls, PlainCalls, Switchboard,
};
use esker_storage::{DataDir, DataDirError};
use esker_types::{FormatLevel, NodeRole};
use futures::future::LocalBoxFuture;
use std::sync::Arc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

const STARTING: &str = "the node is starting";

/// What a process has before it knows its cluster.
pub struct UnjoinedNode {
    /// The locked data directory.
    pub dir: Arc<DataDir>,
    pub(crate) founding: Arc<Founding>,
    pub(crate) address_book: Arc<AddressBook>,
    /// Connections to other nodes.
    pub network: Network,
    /// Makes the clients of other storage nodes.
    pub dial: Arc<dyn Dial>,
    /// Ended once the cluster has no node that needs them.
    pub plain_calls: PlainCalls,
    /// Answers other nodes and operators.
    pub control: Arc<NodeControl>,
    pub(crate) metadata: Arc<LateMetadata>,
    pub(crate) clock: Arc<LateClock>,
    /// The storage role, which is unavailable until it starts.
    pub storage: Arc<LateStorage>,
    pub(crate) services: Option<Services>,
    pub(crate) waiting: Arc<Waiting>,
}

/// How a node and others reach one another.
pub enum Attachment {
    /// It is the only node of its process, and has the socket, if there is one.
    Process(Option<Listener>),
    /// It is the node of one `--disk`.
    Disk(DiskAttachment),
    /// It is on a simulated network, which has no TLS.
    Simulated(ClusterSecret, Arc<dyn Connect>, Accepted),
}

/// What a disk's node shares with its siblings.
pub struct DiskAttachment {
    /// The secret and certificates of the process.
    pub credentials: Credentials,
    /// Connects siblings without a socket.
    pub switchboard: Switchboard,
    /// Ends the node's connections.
    pub cut_off: CancellationToken,
    /// All disks of the process.
    pub disks: DiskSet,
}

/// What serves other nodes.
pub(crate) struct Services {
    /// For the metadata role, which takes it.
    pub(crate) raft: Option<Incoming>,
    pub(crate) serving: JoinHandle<()>,
    pub(crate) stop: CancellationToken,
}

impl UnjoinedNode {
    /// Locks the data directory and lets other nodes ask.
    pub fn open<'a>(
        settings: &'a Settings,
        world: &'a World,
        attachment: Attachment,
        waiting: Arc<Waiting>,
    ) -> LocalBoxFuture<'a, Result<UnjoinedNode, StartError>> {
        Box::pin(async move {
            let credentials = match &attachment {
                Attachment::Process(_) => {
                    Credentials::derive(settings.cluster.endpoint.as_ref(), world).await?
                }
                Attachment::Disk(disk) => disk.credentials.clone(),
                Attachment::Simulated(secret, ..) => Credentials::without_tls(secret.clone()),
            };
            let (settings, inner) = (settings.clone(), world.clone());
            let (dir, founding, address_book) =
                esker_env::spawn_blocking(move || on_disk(&settings, &inner)).await??;
            let plain_calls = credentials.tls.as_ref().map(NodeTls::plain_calls).cloned().unwrap_or_default();
            if dir.level() > FormatLevel::One {
                plain_calls.end();
            }
            let path = dir.path().to_string_lossy().into_owned();
            let connect = match &attachment {
                Attachment::Process(_) => credentials.connect(),
                Attachment::Simulated(_, connect, _) => connect.clone(),
                Attachment::Disk(disk) => {
                    disk.switchboard.connector(&path, credentials.connect(), disk.cut_off.clone())
                }
            };
            let network = credentials.network(dir.node(), connect, world);
            let others = Arc::new(Others(network.clone()));
            let mut control = NodeControl::new(
                founding.clone(),
                address_book.clone(),
                others.clone(),
                waiting.clone(),
                world,
            );
            let stop = CancellationToken::new();
            let accepted = match attachment {
                Attachment::Simulated(.., accepted) => Some(accepted),
                Attachment::Process(listener) => {
                    listener.map(|listener| credentials.secure(listener).start(stop.clone()))
                }
                Attachment::Disk(disk) => {
                    control.disks = Some(disk.disks);
                    Some(disk.switchboard.attach(&path, disk.cut_off))
                }
            };
            let control = Arc::new(control);
            let metadata = Arc::new(LateMetadata::closed(STARTING));
            let storage = Arc::new(LateStorage::closed(STARTING));
            let clock = Arc::new(LateClock::own(world.clock.clone()));
            let services = accepted.map(|accepted| {
                let offers = Offers {
                    control: control.clone(),
                    metadata: metadata.clone(),
                    clock: clock.clone(),
                    storage: storage.clone(),
                };
                let (raft, serving) = node_network::offer(accepted, &network, offers, &stop);
                Services { raft: Some(raft), serving, stop }
            });
            Ok(UnjoinedNode {
                dir,
                founding,
                address_book,
                network,
                dial: others,
                plain_calls,
                control,
                metadata,
                clock,
                storage,
                services,
                waiting,
            })
        })
    }

    /// Refuses a `--join` that names another cluster than the node's own. Call it before [`settle`](Self::settle).
    pub async fn check_join(&self, given: &Beginning) -> Result<(), StartError> {
        if let (Beginning::Join(seeds), Some(own)) = (given, self.dir.affiliation().cluster()) {
            let (address, members) = (self.founding.own().address, self.address_book.learned());
            check_seeds(own, &address, seeds, &members, &Others(self.network.clone())).await?;
        }
        Ok(())
    }

    /// Waits until the node belongs to a cluster.
    pub fn settle<'a>(
        &'a self,
        settings: &'a Settings,
        world: &'a World,
    ) -> LocalBoxFuture<'a, Result<Settled, StartError>> {
        Box::pin(async move {
            let _starting = FindingShare::starting();
            let others = Others(self.network.clone());
            let beginning = &settings.cluster.beginning;
            let suffice = |founders| crate::first_code::check(&settings.cluster, founders);
            let claims = self.network.identity().cluster.claims().clone();
            let veto = crate::store_record::veto(settings, &*world.disk);
            let clearance = Clearance::new(&self.founding.own().peers, claims, veto);
            let settled = settle(
                &self.founding,
                beginning,
                &clearance,
                &suffice,
                &others,
                &*world.random,
                &self.waiting,
            )
            .await?;
            if let Err(other) = self.network.identity().cluster.set(settled.cluster) {
                unreachable!("the process belongs to {other}, and nobody else sets its cluster");
            }
            Ok(settled)
        })
    }
}

type Found = (Arc<DataDir>, Arc<Founding>, Arc<AddressBook>);

fn on_disk(settings: &Settings, world: &World) -> Result<Found, StartError> {
    let dir = open_stores::data_dir(settings, world)?;
    crate::diverged::check(&*world.disk, &dir)?;
    let cluster = &settings.cluster;
    if cluster.disk_node.is_some() && dir.affiliation().cluster().is_none() {
        // A data disk that joins gets a replica only if one is needed. Every founder votes at first.
        let is_absent =
            matches!(cluster.beginning, Beginning::Join(_)) && cluster.roles.has(NodeRole::Storage);
        let mark = if is_absent { crate::replica::mark_absent } else { crate::replica::mark_present };
        mark(&*world.disk, dir.path()).map_err(DataDirError::Disk)?;
    }
    let address = cluster.address();
    let peers = match &cluster.beginning {
        Beginning::Peers(peers) => peers.clone(),
        // This is how members tell a would-be founder from a node that waits for an operator.
        Beginning::Alone if !address.is_empty() && dir.affiliation().cluster().is_none() => {
            vec![address.clone()]
        }
        Beginning::Alone | Beginning::Join(_) | Beginning::AwaitJoin => Vec::new(),
    };
    let invitations = match cluster.beginning == Beginning::AwaitJoin || founds_alone(&peers) {
        true => Invitations::Awaited,
        false => Invitations::Declined,
    };
    let founding = Founding::open(world.disk.clone(), dir.clone(), address, peers, invitations)?;
    let address_book = AddressBook::open(world.disk.clone(), dir.path(), cluster.seeds())?;
    Ok((dir, Arc::new(founding), Arc::new(address_book)))
}
