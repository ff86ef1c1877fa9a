//! `esker server --temporary`: a store for tests, in a directory that ends with the process.

use clap::{Arg, Command};
use esker_env::{Disk as _, OsDisk, OsRandom, Random as _};
use esker_node::hooks::Hooks;
use esker_node::start_error::StartError;
use esker_wal::WalOptions;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The settings that lead to a lasting store or only suit one, beside those of clusters.
const EXCLUDED: [&str; 14] = [
    "config",
    "data_dir",
    "disk",
    "index_disk",
    "spin_down",
    "allow_shared_device",
    "state_dir",
    "require_data",
    "forbid_new_store",
    "audit_log",
    "hold_upgrade",
    "rebuild_blob_index",
    "replace_data_dir",
    "rejoin_as_new",
];

/// Three quarters of a segment must hold the largest entry, which has about 5 MiB. An empty log has two segments.
const LOG_SEGMENT_BYTES: u64 = 7 << 20;
/// The threads of a node that has failed may still create a file.
const REMOVAL_ATTEMPTS: usize = 5;

fn is_excluded(arg: &Arg) -> bool {
    EXCLUDED.contains(&arg.get_id().as_str()) || arg.get_help_heading() == Some(crate::settings::CLUSTER)
}

/// Refuses the flags that don't go with `--temporary`. Their variables are not read, since images and shells set them for the
/// lasting store.
pub(crate) fn with_exclusions(server: Command) -> Command {
    let is_temporary = std::env::args_os().any(|arg| arg == "--temporary");
    server.mut_args(|arg| match is_excluded(&arg) {
        true if is_temporary => arg.conflicts_with("temporary").env(None),
        // The lasting store's file may replicate to real buckets, and notify real targets.
        false if is_temporary && arg.get_id() == "apply" => arg.env(None),
        // Its root keys would be printed, perhaps into the log of a CI job.
        false if is_temporary && arg.get_id().as_str().starts_with("root_") => arg.env(None),
        _ => arg,
    })
}

/// The store's directory, which the node creates. Dropping this removes it.
pub(crate) struct Directory(PathBuf);

impl Directory {
    /// A name that nobody can guess, and so nobody can prepare.
    pub(crate) fn choose() -> Result<Directory, StartError> {
        let parent = std::env::temp_dir();
        match parent.canonicalize().ok().filter(|parent| parent.is_dir()) {
            Some(parent) => Ok(Directory(parent.join(format!("esker-{}", OsRandom.uuid_v4().simple())))),
            None => Err(StartError::Temporary(format!(
                "there is no directory {parent:?}: set TMPDIR to one that this user can write to",
                parent = parent.to_string_lossy()
            ))),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        for attempt in 1..=REMOVAL_ATTEMPTS {
            match OsDisk.remove_dir_all(&self.0) {
                Err(error) if error.kind() == ErrorKind::NotFound => return,
                Err(error) if attempt == REMOVAL_ATTEMPTS => {
                    tracing::error!(%error, "can't remove the temporary store; remove it by hand");
                }
                Err(_) => {}
                Ok(()) => return,
            }
        }
    }
}

/// Keeps an empty store small. A lasting one needs its large segments as a reserve for a full disk.
pub(crate) struct SmallLog;

impl Hooks for SmallLog {
    fn tune_log(&self, options: &mut WalOptions) {
        options.segment_bytes = LOG_SEGMENT_BYTES;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_that_names_a_directory_is_excluded() {
        let esker = crate::command();
        let args = Vec::from_iter(esker.find_subcommand("server").unwrap().get_arguments());
        for arg in args.iter().filter(|arg| arg.get_value_names().is_some_and(|names| names[0] == "DIR")) {
            assert!(is_excluded(arg), "{}", arg.get_id());
        }
        for name in EXCLUDED {
            assert!(args.iter().any(|arg| arg.get_id() == name), "{name}");
        }
    }
}
