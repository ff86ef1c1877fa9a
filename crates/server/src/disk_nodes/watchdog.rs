//! Notices a disk that fails, hangs or vanishes, even while nothing else uses it.
//!
//! A thread of its own keeps touching the disk and reports each success. Whoever listens takes silence for a hang.

use super::known_disks;
use esker_env::{Disk, DiskFile, DiskResult, OpenMode, Permissions};
use esker_storage::DataDir;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A disk that is silent for so long has failed.
pub(super) const HANG_SECONDS: u64 = 30;
const PAUSE: Duration = Duration::from_millis(500);
/// One round in so many writes and syncs; the others only look at the directory.
const ROUNDS_PER_WRITE: u64 = 2;
const FILE: &str = "heartbeat";

/// Watches one disk.
pub(super) struct Watchdog {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Stays open, so that a process that runs out of descriptors does not lose all its disks.
    file: Option<Arc<dyn DiskFile>>,
    rounds: u64,
    known: watch::Receiver<BTreeSet<PathBuf>>,
    /// What the disk lists of them.
    listed: BTreeSet<PathBuf>,
}

impl Watchdog {
    /// For a directory that has its marker. It also keeps the disk's copy of the `known` paths up to date.
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        known: watch::Receiver<BTreeSet<PathBuf>>,
    ) -> Watchdog {
        let listed = known_disks::read(&*disk, &dir);
        Watchdog { disk, dir, file: None, rounds: 0, known, listed }
    }

    /// Reports each round, until `report` returns false.
    pub(super) fn run(mut self, report: impl Fn(Result<(), String>) -> bool) {
        while report(self.round()) {
            std::thread::park_timeout(PAUSE);
        }
    }

    fn round(&mut self) -> Result<(), String> {
        // Open files outlive their directory, so the node itself would go on writing where no restart finds it.
        if !DataDir::has_data(&*self.disk, &self.dir).map_err(|error| error.to_string())? {
            return Err("its files are gone: the directory was deleted or unmounted".to_owned());
        }
        let is_due = self.rounds.is_multiple_of(ROUNDS_PER_WRITE);
        self.rounds += 1;
        match if is_due { self.write() } else { Ok(()) } {
            // A full disk is sound.
            Err(error) if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
                Err(error.to_string())
            }
            _ => Ok(()),
        }
    }

    fn write(&mut self) -> DiskResult<()> {
        let known = self.known.borrow().clone();
        if known != self.listed {
            known_disks::write(&*self.disk, &self.dir, &known)?;
            self.listed = known;
        }
        let file = match self.file.clone() {
            Some(file) => file,
            None => self.disk.open(&self.dir.join(FILE), OpenMode::OpenOrCreate(Permissions::Default))?,
        };
        let file = self.file.insert(file);
        file.write_at(&self.rounds.to_be_bytes(), 0)?;
        file.sync_data()
    }
}
