//! `esker backup`, `esker restore`, `esker salvage`, `esker recover`, `esker accept-loss` and `esker split-disks`.
//! The format is in `esker_backup`.

mod accept_loss;
mod bucket;
mod choice;
mod fill;
mod founders;
mod host;
mod keys;
mod lease;
mod lineage;
mod location;
mod new_cluster;
mod outcome;
mod read_ahead;
mod recover;
mod report;
mod restore;
mod room;
mod salvage;
mod split;
mod stopped;
mod take;

pub use accept_loss::AcceptLoss;
pub use host::Host;
pub use recover::Recover;
pub use restore::Restore;
pub use salvage::Salvage;
pub use split::SplitDisks;
pub use take::Backup;

use esker_cli::terminal::run_brief;
use esker_node::settings::{Settings, SettingsError};
use esker_node::start_error::StartError;
use esker_rpc::StorageError;
use futures::future::LocalBoxFuture;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::ExitCode;

/// A command with its arguments.
pub enum Command {
    /// `esker backup`.
    Backup(Box<Backup>),
    /// `esker restore`.
    Restore(Box<Restore>, NodeSettings),
    /// `esker salvage`.
    Salvage(Box<Salvage>, NodeSettings),
    /// `esker accept-loss`.
    AcceptLoss(Box<AcceptLoss>),
    /// `esker recover`.
    Recover(Box<Recover>, NodeSettings),
    /// `esker split-disks`.
    SplitDisks(Box<SplitDisks>, NodeSettings),
}

impl Command {
    /// Runs the command, and prints its outcome.
    pub fn run(self) -> ExitCode {
        run_brief(self.outcome(&Host::real()), BackupError::exit_code)
    }

    /// Runs a backup, a restore or a salvage on another machine than the process's, and returns what it would print.
    pub async fn run_on(self, host: &Host) -> Result<String, String> {
        assert!(matches!(self, Command::Backup(_) | Command::Restore(..) | Command::Salvage(..)));
        self.outcome(host).await.map_err(|error| error.to_string())
    }

    fn outcome(self, host: &Host) -> LocalBoxFuture<'_, Result<String, BackupError>> {
        match self {
            Command::Backup(given) => Box::pin(given.run(host)),
            Command::Restore(given, node) => Box::pin(given.run(node, host)),
            Command::Salvage(given, node) => Box::pin(given.run(node, host)),
            Command::AcceptLoss(given) => Box::pin(given.run()),
            Command::Recover(given, node) => Box::pin(given.run(node)),
            Command::SplitDisks(given, node) => Box::pin(given.run(node)),
        }
    }
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BackupError {
    #[error("{0}")]
    Usage(String),
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error(transparent)]
    Backup(#[from] esker_backup::Error),
    #[error(transparent)]
    Open(#[from] StartError),
    #[error(transparent)]
    DataDir(#[from] esker_storage::DataDirError),
    #[error(transparent)]
    Disk(#[from] esker_env::DiskError),
    #[error("the segments: {0}")]
    Storage(#[from] StorageError),
    #[error("the index: {0}")]
    Engine(#[from] esker_kv::KvError),
    #[error("the index: {0}")]
    Index(#[from] std::io::Error),
}

impl BackupError {
    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            BackupError::Usage(_) | BackupError::Settings(_) => ExitCode::from(2),
            _ => ExitCode::FAILURE,
        }
    }
}

/// Reads the settings of a stopped node, if the command needs them.
pub struct NodeSettings(pub Box<dyn FnOnce() -> Result<Settings, SettingsError>>);

impl NodeSettings {
    fn load(self) -> Result<Settings, SettingsError> {
        (self.0)()
    }
}

/// Refuses to make files that the server could not read, as `sudo esker recover` would.
fn check_owner(data_dir: &Path, command: &str) -> Result<(), BackupError> {
    // The node itself made this file, whereas the directory may be a mount point of root's.
    let Ok(owner) = data_dir.join("lock").metadata().map(|found| found.uid()) else { return Ok(()) };
    if owner == rustix::process::geteuid().as_raw() {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "the files in {} belong to user {owner}; run this as that user: sudo -u '#{owner}' esker {command} …",
        data_dir.display()
    )))
}

/// A client's error, with the server that it came from: a backup talks to two.
fn describe(client: &esker_client::Client, error: &esker_client::Error) -> String {
    match error {
        esker_client::Error::Refused(refusal) if !refusal.code.is_empty() => {
            format!("{} answers {}: {refusal}", client.endpoint(), refusal.status)
        }
        esker_client::Error::Unreachable { .. } => error.to_string(),
        _ => format!("{}: {error}", client.endpoint()),
    }
}
