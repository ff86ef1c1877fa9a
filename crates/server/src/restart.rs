//! Replaces the process when a running node finds its index corrupt, since only a start can swap the engine.
//!
//! The process keeps its id, so that it needs no supervisor, and no supervisor takes the restart for a failure.

use esker_node::damaged_index::{RESTARTED, advice, is_restarted};
use esker_node::settings::Settings;
use esker_node::start_error::StartError;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

/// What was known about the index when the process began.
pub(crate) struct IndexAtStart {
    store: PathBuf,
    damage: Option<String>,
    has_cluster: bool,
    is_restarted: bool,
}

impl IndexAtStart {
    pub(crate) fn read(settings: &Settings) -> IndexAtStart {
        IndexAtStart::of(settings, esker_storage::DataDir::kv_in(&settings.data_dirs.system))
    }

    pub(crate) fn of(settings: &Settings, store: PathBuf) -> IndexAtStart {
        // Whoever opens the directory reports why it can't be read.
        let damage = esker_kv::recorded_damage(&store).unwrap_or_default();
        IndexAtStart {
            store,
            damage,
            has_cluster: !settings.cluster.address().is_empty(),
            is_restarted: is_restarted(settings),
        }
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.damage_behind(&StartError::Rebuild).is_some()
    }

    /// Restarts if the node ended because of corruption that the next start can act on. Otherwise returns the error, with the
    /// remedy if corruption is its cause.
    pub(crate) fn restart_or_explain(self, error: StartError) -> StartError {
        if self.is_restart_due(&error) {
            tracing::error!(%error, "restarting, because the index is corrupt");
            tracing::error!(error = %restart(), "the process can't restart itself");
        }
        self.explain(error)
    }

    /// Whether the next start can act on what ended the node. A restart that fails at the same corruption is not repeated.
    pub(crate) fn is_restart_due(&self, error: &StartError) -> bool {
        self.damage_behind(error).is_some_and(|damage| {
            matches!(error, StartError::Rebuild) || !self.is_restarted || self.damage != Some(damage)
        })
    }

    /// The error, with the remedy if corruption is its cause.
    pub(crate) fn explain(&self, error: StartError) -> StartError {
        let Some(damage) = self.damage_behind(&error) else { return error };
        let damage = esker_kv::find_corrupt_file(&self.store).map_or(damage, |file| file.to_string());
        StartError::IndexCorrupt { damage, advice: advice(self.has_cluster) }
    }

    fn damage_behind(&self, error: &StartError) -> Option<String> {
        let is_of_index = matches!(
            error,
            StartError::Rebuild
                | StartError::Failed(_)
                | StartError::Metadata(_)
                | StartError::Group(_)
                | StartError::NoLeader
                | StartError::Engine(_)
                | StartError::Segments(_)
                | StartError::Close(_)
        );
        esker_kv::recorded_damage(&self.store).unwrap_or_default().filter(|_| is_of_index)
    }
}

/// Returns only if it fails.
fn restart() -> std::io::Error {
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // By its path, which names the process; by the kernel's link if an upgrade has replaced the file.
    let program = std::env::current_exe().ok().filter(|program| program.exists());
    Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()))
        .arg0(name)
        .args(arguments)
        .env(RESTARTED, "1")
        .exec()
}
