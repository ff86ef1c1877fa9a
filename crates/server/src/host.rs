//! What the operators' commands need of the server: its clock, and the files of a node on this machine.

use crate::settings::{Reached, key_service};
use esker_cli::{ClusterCredentials, Host, SecretArgs};
use esker_client::api::cluster::root_keys::MadeKeys;
use esker_env::{OsDisk, OsRandom};
use esker_node::{clock, node_network, root};
use esker_storage::DataDir;
use std::path::{Path, PathBuf};

pub(crate) fn host() -> Host {
    Host {
        version: env!("CARGO_PKG_VERSION"),
        clock: clock::clock(),
        calendar: clock::calendar(),
        cluster_credentials,
        reset_root_keys,
        key_service: |args, file| key_service::of_command(args, file).map_err(|error| error.to_string()),
        key_ring: |given, file| key_service::ring_of_command(given, file).map_err(|error| error.to_string()),
    }
}

fn cluster_credentials(args: SecretArgs) -> Result<ClusterCredentials, String> {
    let Reached { address, secret, old_secret, pki, warnings } =
        Reached::load(args).map_err(|error| error.to_string())?;
    let secret = secret.map(|secret| node_network::secret(&secret, old_secret.as_deref())).transpose();
    Ok(ClusterCredentials { address, secret: secret.map_err(|error| error.to_string())?, pki, warnings })
}

fn reset_root_keys(data_dir: &Path) -> Result<(MadeKeys, PathBuf), String> {
    if !DataDir::has_data(&OsDisk, data_dir).map_err(|error| error.to_string())? {
        return Err(format!("{} has no data of a node", data_dir.display()));
    }
    // Held until the end, so that the node can't start meanwhile.
    let _lock = DataDir::open(&OsDisk, data_dir, &OsRandom).map_err(|error| error.to_string())?;
    let keys = root::generate(&OsDisk, data_dir, &OsRandom).map_err(|error| error.to_string())?.keys;
    root::clear_corrupt_record(&OsDisk, data_dir).map_err(|error| error.to_string())?;
    Ok((MadeKeys { access_key: keys.access_key, secret_key: keys.secret_key }, root::path(data_dir)))
}
