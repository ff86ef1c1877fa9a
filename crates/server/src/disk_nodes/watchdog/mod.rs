//! Notices a disk that fails, hangs or vanishes, even while nothing else uses it.
//!
//! A thread of its own keeps checking the disk and reports each success. Whoever listens takes silence for a hang.
//!
//! Only a synced write proves that a disk works. A disk with a replica of the index gets one every second, since commits may
//! wait for it. Any other gets one only after a sign of trouble.

mod watched_disk;

pub(super) use watched_disk::{Calls, Watched};

use esker_env::{Disk, DiskFile, DiskResult, OpenMode, Permissions};
use esker_node::disks::known_disks::KnownDisks;
use esker_node::replica;
use esker_node::settings::IdleDisks;
use esker_storage::{DataDir, DataDirError};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use watched_disk::is_shortage;

const PAUSE: Duration = Duration::from_millis(500);
/// One round in so many may touch the disk; the others only look at the directory, which is cached.
const ROUNDS_PER_PROBE: u64 = 2;
const ROUNDS_PER_READ: u64 = 5 * ROUNDS_PER_PROBE;
/// Only whole pages are evicted.
const PAGE_BYTES_MAX: u64 = 64 << 10;
pub(super) const VANISHED: &str = "its files are gone: the directory was deleted or unmounted";
const FILE: &str = "heartbeat";

/// Watches one disk.
pub(super) struct Watchdog {
    disk: Arc<dyn Disk>,
    /// The node's calls to it.
    calls: Arc<Calls>,
    idle: IdleDisks,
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
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        calls: Arc<Calls>,
        idle: IdleDisks,
        dir: PathBuf,
        known: watch::Receiver<KnownDisks>,
    ) -> Watchdog {
        let listed = KnownDisks::read(&*disk, &dir);
        Watchdog { disk, calls, idle, dir, file: None, rounds: 0, known, listed }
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
            Ok(false) => return Err(VANISHED.to_owned()),
            Err(DataDirError::Disk(error)) if is_shortage(&error) => return Ok(()),
            Err(error) => return Err(error.to_string()),
        }
        let probed = if self.rounds.is_multiple_of(ROUNDS_PER_PROBE) { self.probe() } else { Ok(()) };
        self.rounds += 1;
        match probed {
            Err(error) if !is_shortage(&error) => Err(error.to_string()),
            _ => Ok(()),
        }
    }

    fn probe(&mut self) -> DiskResult<()> {
        let known = self.known.borrow().clone();
        if known != self.listed {
            known.write(&*self.disk, &self.dir)?;
            self.listed = known;
        }
        if self.calls.take_trouble() || self.rounds == 0 || !replica::is_absent(&*self.disk, &self.dir)? {
            return self.write();
        }
        if self.idle == IdleDisks::Probed && self.rounds.is_multiple_of(ROUNDS_PER_READ) {
            // One bad sector is no reason to give up a disk.
            return self.read().or_else(|_| self.write());
        }
        Ok(())
    }

    fn open(&self) -> DiskResult<Arc<dyn DiskFile>> {
        self.disk.open(&self.dir.join(FILE), OpenMode::OpenOrCreate(Permissions::Default))
    }

    /// Opening the file for writing fails on a file system that has become read-only, and writes nothing.
    fn read(&self) -> DiskResult<()> {
        let file = self.open()?;
        file.evict(0..PAGE_BYTES_MAX);
        file.read_at(&mut [0], 0).map(drop)
    }

    fn write(&mut self) -> DiskResult<()> {
        let file = match self.file.clone() {
            Some(file) => file,
            None => self.open()?,
        };
        let file = self.file.insert(file);
        file.write_at(&self.rounds.to_be_bytes(), 0)?;
        file.sync_data()
    }
}
