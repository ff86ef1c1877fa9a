//! A node that has started, with the keys that its gateway needs.

use crate::forming::Settled;
use crate::key_ring::{RingState, RingWatch};
use crate::node::Node;
use crate::open_stores::{Words, World};
use crate::probe::NodeProbe;
use crate::root::{self, Agreement, OwnKeys};
use crate::settings::{RootKeys, Settings};
use crate::start_error::StartError;
use crate::unjoined_node::UnjoinedNode;
use esker_rpc::Metadata;
use esker_storage::Origin;
use esker_types::{FormatLevel, GroupId, NodeRole};
use futures::future::LocalBoxFuture;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How long a node that is ready waits to say which keys are in force.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(20);

/// A node whose roles run.
pub struct StartedNode {
    /// Its roles.
    pub node: Node,
    /// How its keys fit the cluster's.
    pub keys: KeyWatch,
}

/// Follows how a node's root keys and key ring fit the cluster.
#[derive(Clone)]
pub struct KeyWatch {
    /// The root keys that the node has by itself.
    pub own: Option<OwnKeys>,
    /// None without the gateway role.
    pub agreement: Option<watch::Receiver<Option<Agreement>>>,
    ring: RingWatch,
    metadata: Arc<dyn Metadata>,
    origin: Origin,
    key_file: PathBuf,
}

/// The same at one moment, for the banner.
pub struct KeyReport {
    /// The root keys that the node has by itself.
    pub own: Option<OwnKeys>,
    /// How they fit the cluster's, if that is known.
    pub agreement: Option<Agreement>,
    /// How the key ring fits, if that is known.
    pub ring: Option<RingState>,
    /// Whether this start created the data directory.
    pub origin: Origin,
    /// Where generated root keys are kept.
    pub key_file: PathBuf,
}

impl StartedNode {
    /// Starts the roles. `new_keys` become the root keys of a store that has none, and was given none.
    pub fn start<'a>(
        unjoined_node: UnjoinedNode,
        settled: &'a Settled,
        settings: &'a Settings,
        world: &'a World,
        words: &'a Words,
        new_keys: &'a RootKeys,
    ) -> LocalBoxFuture<'a, Result<StartedNode, StartError>> {
        Box::pin(async move {
            let mut node = Node::start(unjoined_node, settled, settings, world, words).await?;
            let own = own_root_keys(settings, &node, world, new_keys).await?;
            let is_gateway = settings.cluster.roles.has(NodeRole::Gateway);
            let keys = KeyWatch {
                agreement: is_gateway.then(|| node.agree_on_root_keys(own.clone(), settled, world)),
                own,
                ring: node.watch_key_ring(settings, world),
                metadata: node.access().metadata.clone(),
                origin: node.origin(),
                key_file: root::path(&settings.data_dirs.system),
            };
            Ok(StartedNode { node, keys })
        })
    }

    /// `leaving` is cancelled once the process is told to stop.
    pub fn probe(&self, leaving: &CancellationToken) -> Arc<NodeProbe> {
        let node = &self.node;
        Arc::new(NodeProbe {
            node: node.id(),
            metadata: node.access().metadata.clone(),
            identity_key: node.identity_key(),
            is_past_key: false.into(),
            views: node.access().views.clone(),
            replicas: node.access().replicas.clone(),
            storage: node.storage.clone(),
            background: node.background(),
            rivals: node.rivals.clone(),
            leaving: leaving.clone(),
            ring: self.keys.ring.clone(),
        })
    }
}

impl KeyWatch {
    /// Waits for what can be known soon. The upgrade may have yet to be finished, and until then nobody says.
    pub async fn report(&self) -> KeyReport {
        let KeyWatch { own, mut agreement, mut ring, metadata, origin, key_file } = self.clone();
        if metadata.level(GroupId::DIRECTORY) >= FormatLevel::Four {
            let _ = timeout(AGREEMENT_TIMEOUT, ring.wait_for(Option::is_some)).await;
        }
        let ring = ring.borrow().clone();
        if let Some(agreement) = &mut agreement
            && metadata.level(GroupId::DIRECTORY) >= FormatLevel::Three
        {
            let _ = timeout(AGREEMENT_TIMEOUT, agreement.wait_for(Option::is_some)).await;
        }
        let agreement = agreement.and_then(|agreement| agreement.borrow().clone());
        KeyReport { own, agreement, ring, origin, key_file }
    }
}

/// The root keys that the node has by itself. One on its own makes some at its first start. `None`: it was given some then, which
/// are in a row.
async fn own_root_keys(
    settings: &Settings,
    node: &Node,
    world: &World,
    new_keys: &RootKeys,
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
        sleep(PAUSE).await;
    };
    match corrupt {
        None if has_row => Ok(None),
        None => Ok(Some(root::keep(disk, data_dir, new_keys.clone())?)),
        Some(error) if has_row => {
            tracing::error!(%error, "ignoring the file of root keys: the keys in force stay valid");
            Ok(None)
        }
        // The file may be the only trace of the keys.
        Some(error) => Err(error.into()),
    }
}
