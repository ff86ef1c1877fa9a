//! The machine on which a backup, a restore or a salvage runs. The simulator has its own.

use esker_client::Client;
use esker_env::{Disk, OsDisk};
use esker_node::open_stores::World;
use std::sync::Arc;

/// What those commands work with.
pub struct Host {
    /// Has the data directories.
    pub world: World,
    /// Has the repository, and the copy of the identity key.
    pub backups: Arc<dyn Disk>,
    /// Reaches running nodes.
    pub network: Network,
}

/// How a command reaches running nodes.
pub enum Network {
    /// As its arguments and settings say.
    Real,
    /// Only through this client, if there is one.
    Simulated(Option<Client>),
}

impl Host {
    pub(crate) fn real() -> Host {
        Host { world: World::real(), backups: Arc::new(OsDisk), network: Network::Real }
    }
}
