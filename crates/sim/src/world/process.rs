//! Starts the product's node on a simulated machine.

use super::link::{Others, secret};
use super::machine::{DIR, Machine};
use super::net::{self, SimConnect};
use crate::mutants::Mutant;
use esker_node::hooks::Hooks;
use esker_node::open_stores::{Words, World};
use esker_node::settings::{Endpoint, Settings};
use esker_node::start_error::StartError;
use esker_node::started_node::StartedNode;
use esker_node::unjoined_node::{Attachment, UnjoinedNode};
use esker_storage::{IndexStart, StorageOptions};
use esker_types::{ClusterId, ErasureMode};
use std::num::NonZeroU32;
use std::sync::Arc;

/// Segments just large enough for the longest entry.
pub const WAL_SEGMENT_BYTES: u64 = 8 << 20;
const SEGMENT_BYTES: u64 = 1 << 20;

/// The settings that every simulated node has.
pub fn settings(machine: &Machine) -> Settings {
    let mut settings = Settings::default();
    settings.data_dirs.system = DIR.into();
    let (cluster, address, secret) =
        (&mut settings.cluster, machine.process_address(), super::link::SECRET.to_owned());
    cluster.endpoint =
        Some(Endpoint { listen: address.clone(), address, secret, old_secret: None, pki: None });
    cluster.beginning = machine.beginning();
    cluster.host = Some(machine.name.clone());
    cluster.weight = NonZeroU32::new(100);
    cluster.new_cluster.erasure = Some(ErasureMode::Off);
    settings
}

/// Makes segments so small that a short run fills several.
pub fn shrink_segments(options: &mut StorageOptions) {
    options.segment_bytes = SEGMENT_BYTES;
    options.allocate_bytes = SEGMENT_BYTES / 4;
    options.delete_reserve_bytes = 64 << 10;
}

/// What a process finds on the machine.
pub fn world(machine: &Machine, hooks: Arc<dyn Hooks>) -> World {
    World {
        disk: Arc::new(machine.disk()),
        clock: machine.clock.clone(),
        random: Arc::new(machine.random()),
        engine: Some(Arc::new(machine.engine())),
        hooks,
        ..World::real()
    }
}

/// Takes the steps that `esker server` takes. `settled_in` learns the cluster before the roles start.
///
/// # Errors
/// Those with which a server would exit.
pub async fn start(
    machine: &Machine,
    settings: &Settings,
    hooks: Arc<dyn Hooks>,
    mutant: Option<Mutant>,
    settled_in: &dyn Fn(ClusterId),
) -> Result<StartedNode, StartError> {
    let world = world(machine, hooks);
    let (connect, accepted, listener) = match &machine.server {
        Some(server) => server.attach(machine),
        None => {
            let (accepted, listener) = net::listener(machine.traffic.clone());
            (Arc::new(SimConnect(machine.traffic.clone())) as _, accepted, Box::pin(listener) as _)
        }
    };
    let is_deaf = mutant == Some(Mutant::DeafFounder) && settings.cluster.seeds().is_empty();
    let mut listener = Some(listener);
    if let Some(listener) = listener.take_if(|_| !is_deaf) {
        tokio::spawn(listener);
    }
    let attachment = Attachment::Simulated(secret(), connect, accepted);
    let mut node = UnjoinedNode::open(settings, &world, attachment, Arc::default()).await?;
    if mutant.is_some() {
        node.dial = Arc::new(Others { network: node.network.clone(), mutant, has_siblings: false });
    }
    node.check_join(&machine.beginning()).await?;
    let settled = node.settle(settings, &world).await?;
    settled_in(settled.cluster);
    if let Some(listener) = listener {
        tokio::spawn(listener);
    }
    let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
    let new_keys = esker_node::root::random_keys(&*world.random);
    StartedNode::start(node, &settled, settings, &world, &words, &new_keys).await
}
