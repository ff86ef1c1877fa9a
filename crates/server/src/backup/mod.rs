//! `esker backup`, `esker restore`, `esker salvage`, `esker recover`, `esker accept-loss` and `esker split-disks`.
//! The format is in `esker_backup`.

mod accept_loss;
mod bucket;
mod choice;
mod fill;
mod founders;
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
mod take;

pub(crate) use accept_loss::AcceptLoss;
pub(crate) use recover::Recover;
pub(crate) use restore::Restore;
pub(crate) use salvage::Salvage;
pub(crate) use split::SplitDisks;
pub(crate) use take::Backup;

use crate::settings::{Settings, SettingsError, SettingsSource};
use crate::start_error::StartError;
use clap::Args;
use esker_rpc::StorageError;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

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

// A stopped node, described as for `esker server`.
#[derive(Args)]
struct NodeArgs {
    /// The node's configuration file
    #[arg(long, env = "ESKER_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    given: SettingsSource,
}

impl NodeArgs {
    fn load(self) -> Result<Settings, SettingsError> {
        Settings::load(self.given, self.config.as_deref())
    }

    /// For a command that works on the files of a single node.
    fn load_one(self) -> Result<Settings, SettingsError> {
        let settings = self.load()?;
        if settings.disks.is_some() {
            let what =
                "this command works on one directory at a time: name it with --data-dir, and leave disk out";
            return Err(SettingsError::Value { setting: "disk", what: what.to_owned() });
        }
        Ok(settings)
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

/// Hides the server's settings from a command's help, except those that it is about. All are still accepted.
pub(crate) fn with_short_help(command: clap::Command) -> clap::Command {
    let shown: &[&str] = match command.get_name() {
        "restore" => &["data_dir", "disk", "erasure", "accept_single_parity"],
        "split-disks" => &["data_dir", "disk", "move_rate"],
        _ => &["data_dir"],
    };
    let settings = SettingsSource::augment_args(clap::Command::new("settings"));
    command.mut_args(|arg| {
        let is_setting = settings.get_arguments().any(|setting| setting.get_id() == arg.get_id());
        if is_setting && !shown.contains(&arg.get_id().as_str()) { arg.hide(true) } else { arg }
    })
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
