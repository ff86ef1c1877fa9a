//! The settings of a node. The server reads them from flags, variables and its file, and checks them.

mod cluster;
mod disks;
mod new_cluster;

pub use cluster::{
    Beginning, ClusterSettings, Endpoint, REPLICAS_MAX, VOTERS_MAX, check_agreed, check_parity, count,
};
pub use disks::{DataDirs, DiskNode, Disks, IdleDisks, IndexDisk, SharedDevice};
pub use new_cluster::NewClusterSettings;

use esker_client::text_file::TextFileError;
use esker_kv::EngineKind;
use esker_seal::KeyRing;
use esker_storage::FreeSpace;
use esker_types::{Timestamp, VersioningState};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Whether a gateway serves without keys that objects need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingKeys {
    /// It does not start.
    Refused,
    /// It serves all other objects.
    Allowed,
}

/// What a start without data makes of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WithoutData {
    /// A new store.
    Create,
    /// An error: a disk may not be mounted.
    Refuse,
}

/// Whether empty nodes may found a store. They may join one either way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewStore {
    /// They may, unless they know of an existing one.
    Allowed,
    /// They wait for the existing one.
    Forbidden,
}

/// The root account's keys as they were given.
#[derive(Clone, PartialEq, Eq)]
pub struct RootKeys {
    /// The public half.
    pub access_key: String,
    /// The half that signs.
    pub secret_key: String,
}

/// How an upgrade ends where no other node has a say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeEnd {
    /// With the node's first start.
    ByItself,
    /// Not yet: the operator may go back to the release before.
    Held,
}

/// The settings of a node, complete and checked.
#[derive(Clone, PartialEq)]
pub struct Settings {
    /// `--data-dir`.
    pub data_dirs: DataDirs,
    /// None: the process is one node, which keeps its data in `data_dirs`.
    pub disks: Option<Disks>,
    /// `--require-data`.
    pub without_data: WithoutData,
    /// `--forbid-new-store`.
    pub new_store: NewStore,
    /// None: nothing outside the data directories remembers the store.
    pub state_dir: Option<PathBuf>,
    /// The versioning of new buckets.
    pub new_buckets: VersioningState,
    /// None: nothing is encrypted but with keys of clients.
    pub key_ring: Option<Arc<KeyRing>>,
    /// `--allow-missing-keys`.
    pub missing_keys: MissingKeys,
    /// None: generated at the first start.
    pub root_keys: Option<RootKeys>,
    /// What stores the index.
    pub engine: EngineKind,
    /// None: in proportion to the disk.
    pub disk_reserve_bytes: Option<u64>,
    /// `--space-sharing`.
    pub space_sharing: SpaceSharing,
    /// How long the data of a removed version stays for its readers.
    pub garbage_grace: Duration,
    /// The age at which data that was never committed is deleted.
    pub orphan_age: Duration,
    /// Between two rounds of a leader's jobs.
    pub upkeep_interval: Duration,
    /// The limit for compaction and scrubbing.
    pub maintenance_bytes_per_second: u64,
    /// The node's place among others.
    pub cluster: ClusterSettings,
    /// `--hold-upgrade`.
    pub upgrade: UpgradeEnd,
    /// `--confirm-time`.
    pub confirmed_time: Option<Timestamp>,
    /// `--expected-downtime`.
    pub expected_downtime: Duration,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            data_dirs: DataDirs { system: PathBuf::from("./esker-data"), others: Vec::new() },
            disks: None,
            without_data: WithoutData::Create,
            new_store: NewStore::Allowed,
            state_dir: None,
            new_buckets: VersioningState::Unversioned,
            key_ring: None,
            missing_keys: MissingKeys::Refused,
            root_keys: None,
            engine: EngineKind::Fjall,
            disk_reserve_bytes: None,
            space_sharing: SpaceSharing::Detected,
            garbage_grace: Duration::from_secs(3600),
            orphan_age: Duration::from_secs(86_400),
            upkeep_interval: Duration::from_secs(60),
            maintenance_bytes_per_second: 16 << 20,
            cluster: ClusterSettings::default(),
            upgrade: UpgradeEnd::ByItself,
            confirmed_time: None,
            expected_downtime: Duration::ZERO,
        }
    }
}

/// Which other nodes draw on a node's free space. Quotas and sandboxes hide that, so the operator can declare it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpaceSharing {
    /// Those on the same file system of the same machine.
    Detected,
    /// None do.
    Separate,
    /// Those that name the same pool, besides those that are detected.
    Pool(String),
}

/// Why the settings can't be used.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum SettingsError {
    #[error("can't read the configuration file: {0}")]
    File(TextFileError),
    #[error("the configuration file {}: {what}", path.display())]
    Syntax { path: PathBuf, what: String },
    #[error("{setting}: {what}")]
    Value { setting: &'static str, what: String },
}

/// The error for a setting whose value can't be used.
pub fn invalid(setting: &'static str, what: impl std::fmt::Display) -> SettingsError {
    SettingsError::Value { setting, what: what.to_string() }
}

impl Settings {
    /// How much of this node's disks is left alone.
    pub fn free_space(&self) -> FreeSpace {
        self.free_space_at(&self.data_dirs.system)
    }

    /// The same for the disk that has this path.
    pub(crate) fn free_space_at(&self, path: &Path) -> FreeSpace {
        match (self.disk_reserve_bytes, &self.disks) {
            (Some(bytes), _) => FreeSpace::Bytes(bytes),
            // It gets all blob indexes when the other index disks fail.
            (None, Some(disks))
                if disks.paths[disks.data_disks().len()..].iter().any(|disk| path.starts_with(disk)) =>
            {
                FreeSpace::Hosting(disks.data_disks().len() as u64)
            }
            (None, _) => FreeSpace::Proportional,
        }
    }

    /// This node's share of memory that is meant for the whole process; at least an eighth.
    pub(crate) fn share_of(&self, bytes: u64) -> u64 {
        bytes / self.cluster.disk_node.as_ref().map_or(1, |node| node.disks.min(8) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_index_disks_keep_a_reserve_for_the_blob_indexes_of_others() {
        let disks = Disks { index_disks: 1, ..Disks::new(["/d10", "/d11", "/d1"].map(PathBuf::from).into()) };
        let settings = Settings { disks: Some(disks), ..Settings::default() };
        assert_eq!(settings.free_space_at(Path::new("/d1/kv")), FreeSpace::Hosting(2));
        assert_eq!(settings.free_space_at(Path::new("/d10/kv")), FreeSpace::Proportional);
    }
}
