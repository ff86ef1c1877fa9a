//! What the commands need of the binary that they are part of.

use crate::admin::{ClusterCredentials, SecretArgs};
use crate::replies::root_keys::MadeKeys;
use esker_env::Clock;
use esker_s3::lifecycle::Calendar;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Supplied by the server, which alone knows a node's settings and files.
pub struct Host {
    /// The product's version.
    pub version: &'static str,
    /// The process's clock.
    pub clock: Arc<dyn Clock>,
    /// The days that lifecycle rules count.
    pub calendar: Calendar,
    /// Completes the flags from the node's configuration file, and reads the secrets.
    pub cluster_credentials: fn(SecretArgs) -> Result<ClusterCredentials, String>,
    /// Makes new root keys in the data directory of a stopped node. Returns them, and their file.
    pub reset_root_keys: ResetRootKeys,
}

type ResetRootKeys = fn(&Path) -> Result<(MadeKeys, PathBuf), String>;
