//! The store is saved while things fail, and restored on other machines once the run is over, by `docs/backup.md`.
//!
//! The operator's commands are the product's, with the arguments that the manual gives them.

pub mod backup;
mod commands;
mod contents;
pub mod judge;
pub mod restore;
pub mod salvage;

use crate::world::machine::Machine;
use contents::Contents;
use esker_env::SimDisk;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// How a seed saves its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rescue {
    /// With `esker backup`, while it runs.
    Backup,
    /// With `esker salvage`, from the disks that a power cut of all machines leaves.
    Salvage,
}

/// What the operator keeps outside of the cluster.
#[derive(Debug, Default)]
pub struct Vault {
    /// Has the repository, and a copy of the identity key.
    disk: SimDisk,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// What a restored store must have.
    covered: Contents,
    /// The name of the backup that succeeded.
    backup: Option<String>,
    /// The attempts that may still hold garbage.
    holders: BTreeSet<u64>,
    /// The stopped machines that are to be salvaged.
    survivors: Vec<Arc<Machine>>,
}

impl Vault {
    /// Whether there is any version that a restored store must have.
    pub fn covers_anything(&self) -> bool {
        !self.state().covered.is_empty()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
