//! Notices a disk that fails, hangs or vanishes, even while nothing else uses it.
//!
//! A thread of its own keeps touching the disk and reports each success. Whoever listens takes silence for a hang.

use esker_env::{Disk, DiskError, DiskFile, DiskResult, OpenMode, Permissions};
use esker_node::disks::known_disks::KnownDisks;
use esker_storage::{DataDir, DataDirError};
use rustix::io::Errno;
use std::error::Error as _;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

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
    known: watch::Receiver<KnownDisks>,
    /// What the disk lists of them.
    listed: KnownDisks,
}

impl Watchdog {
    /// For a directory that has its marker. It also keeps the disk's copy of the `known` disks up to date.
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf, known: watch::Receiver<KnownDisks>) -> Watchdog {
        let listed = KnownDisks::read(&*disk, &dir);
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
        match DataDir::has_data(&*self.disk, &self.dir) {
            Ok(true) => {}
            Ok(false) => return Err("its files are gone: the directory was deleted or unmounted".to_owned()),
            Err(DataDirError::Disk(error)) if is_shortage(&error) => return Ok(()),
            Err(error) => return Err(error.to_string()),
        }
        let is_due = self.rounds.is_multiple_of(ROUNDS_PER_WRITE);
        self.rounds += 1;
        match if is_due { self.write() } else { Ok(()) } {
            Err(error) if !is_shortage(&error) => Err(error.to_string()),
            _ => Ok(()),
        }
    }

    fn write(&mut self) -> DiskResult<()> {
        let known = self.known.borrow().clone();
        if known != self.listed {
            known.write(&*self.disk, &self.dir)?;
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

/// Whether space, file descriptors or memory have run out, which says nothing against the disk.
fn is_shortage(error: &DiskError) -> bool {
    let cause = error.source().and_then(|source| source.downcast_ref::<Arc<io::Error>>());
    let errno = cause.and_then(|cause| Errno::from_io_error(cause));
    error.is_full() || matches!(errno, Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::DiskOperation;

    #[test]
    fn a_shortage_is_not_the_fault_of_the_disk() {
        let error = |errno: Errno| DiskError::new(DiskOperation::Space, "/d".as_ref(), errno.into());
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOSPC] {
            assert!(is_shortage(&error(errno)), "{errno}");
        }
        assert!(!is_shortage(&error(Errno::IO)) && !is_shortage(&error(Errno::ROFS)));
    }
}
