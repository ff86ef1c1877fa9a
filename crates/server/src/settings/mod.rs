//! The server's settings: where they come from, and what they default to.
//!
//! A setting is given by a flag, by an environment variable, or in the configuration file, and the first of these
//! wins. The file is TOML with the flags' names, dashes as underscores; a key that is not a setting is an error.

mod addresses;
mod clock;
mod cluster;
mod complete;
mod console;
mod data_dirs;
mod disks;
mod key_ring;
mod log;
mod names;
mod new_cluster;
mod oidc;
mod pages;
mod requests;
mod secrets;
mod signatures;
mod source;
mod tls;
mod values;
mod websites;

pub(crate) use cluster::{Beginning, ClusterSettings, Endpoint, Reached, check_agreed, check_parity};
pub(crate) use console::ConsoleReached;
pub(crate) use data_dirs::DataDirs;
pub(crate) use disks::{DiskNode, Disks, SharedDevice};
#[cfg(test)]
pub(crate) use names::{FORMER, flag};
pub(crate) use names::{former_names, with_former_variables};
pub(crate) use pages::PageSettings;
pub(crate) use requests::Collector;
pub(crate) use source::SettingsSource;

use crate::audit_log::AuditTarget;
use clap::ValueEnum;
use esker_client::text_file::TextFileError;
use esker_gateway::{AccessLog, Acls, IpRange, PrivateIssuer, RequestLimits, SignatureV2, Transitions};
use esker_kv::EngineKind;
use esker_s3::bucket_encryption::CustomerKeys;
use esker_seal::KeyRing;
use esker_storage::FreeSpace;
use esker_tls::CertificateFiles;
use esker_types::{Timestamp, VersioningState};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use websites::WebsiteSettings;

/// How log lines are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

/// What new buckets do with versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NewBuckets {
    /// They keep none until a client asks for them.
    #[default]
    Unversioned,
    /// They keep all.
    Versioned,
}

/// What becomes of lifecycle rules that change the storage class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LifecycleTransitions {
    /// They are refused.
    #[default]
    Refuse,
    /// They are kept, and do nothing.
    Keep,
}

/// Whether new buckets allow SSE-C.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SseC {
    /// They refuse it, as in S3.
    #[default]
    Block,
    /// They allow it.
    Allow,
}

impl From<SseC> for CustomerKeys {
    fn from(setting: SseC) -> CustomerKeys {
        match setting {
            SseC::Block => CustomerKeys::Blocked,
            SseC::Allow => CustomerKeys::Allowed,
        }
    }
}

/// Whether a gateway serves without keys that objects need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MissingKeys {
    Refused,
    Allowed,
}

/// What a start without data makes of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WithoutData {
    /// A new store.
    Create,
    /// An error: a disk may not be mounted.
    Refuse,
}

/// Whether empty nodes may found a store. They may join one either way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NewStore {
    Allowed,
    Forbidden,
}

/// The root account's keys as they were given.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct RootKeys {
    pub(crate) access_key: String,
    pub(crate) secret_key: String,
}

/// How an upgrade ends where no other node has a say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UpgradeEnd {
    /// With the node's first start.
    ByItself,
    /// Not yet: the operator may go back to the release before.
    Held,
}

/// The settings of a server, complete and checked.
#[derive(Clone, PartialEq)]
pub(crate) struct Settings {
    pub(crate) data_dirs: DataDirs,
    /// None: the process is one node, which keeps its data in `data_dirs`.
    pub(crate) disks: Option<Disks>,
    pub(crate) without_data: WithoutData,
    pub(crate) new_store: NewStore,
    /// None: nothing outside the data directories remembers the store.
    pub(crate) state_dir: Option<PathBuf>,
    pub(crate) address: String,
    pub(crate) console_address: String,
    /// None: probes and metrics are at the console's address.
    pub(crate) metrics_address: Option<String>,
    /// None: the web console is turned off.
    pub(crate) pages: Option<PageSettings>,
    /// None: clients speak HTTP.
    pub(crate) tls: Option<CertificateFiles>,
    pub(crate) region: String,
    pub(crate) any_region: bool,
    pub(crate) domains: Vec<String>,
    pub(crate) websites: WebsiteSettings,
    pub(crate) signature_v2: SignatureV2,
    pub(crate) new_buckets: VersioningState,
    pub(crate) transitions: Transitions,
    pub(crate) acls: Acls,
    pub(crate) customer_keys: CustomerKeys,
    pub(crate) trusted_proxies: Vec<IpRange>,
    pub(crate) private_issuer: Option<PrivateIssuer>,
    /// None: nothing is encrypted but with keys of clients.
    pub(crate) key_ring: Option<Arc<KeyRing>>,
    pub(crate) missing_keys: MissingKeys,
    /// None: generated at the first start.
    pub(crate) root_keys: Option<RootKeys>,
    pub(crate) engine: EngineKind,
    pub(crate) inline_bytes: usize,
    /// None: in proportion to the disk.
    pub(crate) disk_reserve_bytes: Option<u64>,
    pub(crate) erasure_memory_bytes: u64,
    pub(crate) garbage_grace: Duration,
    pub(crate) orphan_age: Duration,
    pub(crate) upkeep_interval: Duration,
    pub(crate) stop_notice: Duration,
    pub(crate) drain: Duration,
    pub(crate) maintenance_bytes_per_second: u64,
    pub(crate) cluster: ClusterSettings,
    pub(crate) upgrade: UpgradeEnd,
    pub(crate) confirmed_time: Option<Timestamp>,
    pub(crate) expected_downtime: Duration,
    /// In the syntax of tracing-subscriber.
    pub(crate) log: String,
    pub(crate) log_format: LogFormat,
    pub(crate) access_log: AccessLog,
    /// None: there is none.
    pub(crate) audit_log: Option<AuditTarget>,
    pub(crate) request_limits: RequestLimits,
    /// None: no request is slow.
    pub(crate) slow_after: Option<Duration>,
    /// None: spans go nowhere.
    pub(crate) collector: Option<Collector>,
    /// What the operator should know of the settings, although they can be used.
    pub(crate) remarks: Vec<String>,
}

/// Why the settings can't be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsError {
    #[error("can't read the configuration file: {0}")]
    File(TextFileError),
    #[error("the configuration file {}: {what}", path.display())]
    Syntax { path: PathBuf, what: String },
    #[error("{setting}: {what}")]
    Value { setting: &'static str, what: String },
}

fn invalid(setting: &'static str, what: impl std::fmt::Display) -> SettingsError {
    SettingsError::Value { setting, what: what.to_string() }
}

impl Settings {
    /// How much of a disk is left alone.
    pub(crate) fn free_space(&self) -> FreeSpace {
        self.disk_reserve_bytes.map_or(FreeSpace::Proportional, FreeSpace::Bytes)
    }

    /// This node's share of memory that is meant for the whole process; at least an eighth.
    pub(crate) fn share_of(&self, bytes: u64) -> u64 {
        bytes / self.cluster.disk_node.as_ref().map_or(1, |node| node.disks.min(8) as u64)
    }

    /// What is given, with the defaults.
    #[cfg(test)]
    pub(crate) fn complete_from(given: SettingsSource) -> Result<Settings, SettingsError> {
        given.complete()
    }

    /// The settings from flags and environment (`given`), then the file, then the defaults.
    pub(crate) fn load(given: SettingsSource, file: Option<&Path>) -> Result<Settings, SettingsError> {
        let from_file = file.map(SettingsSource::from_file).transpose()?.unwrap_or_default();
        let given = given.or(from_file.clone());
        let mut remarks = secrets::remarks(&given, file.map(|path| (path, &from_file)));
        let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        remarks.extend(names::misspelt_variables(variables));
        let settings = given.complete()?;
        data_dirs::check_state_dir(&settings)?;
        if let Some(endpoint) = &settings.cluster.endpoint {
            remarks.extend(secrets::marks(Some(&endpoint.secret), endpoint.old_secret.as_deref()));
        }
        remarks
            .extend(settings.root_keys.as_ref().and_then(|keys| secrets::root_key_padding(&keys.secret_key)));
        Ok(Settings { remarks, ..settings })
    }
}
