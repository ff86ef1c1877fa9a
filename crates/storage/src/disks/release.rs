//! Takes data disks away from a stopped node, after their blobs have moved to the disks that stay.
//!
//! 1. The leaving disks are retired and emptied like failed ones ([`rescue`](super::rescue)). Their files stay as they are.
//! 2. When no row names them any more, they leave the roster.
//! 3. Each one's marker is renamed, so that no node uses what is left of it. Then its rows and segments are removed, and the
//!    renamed marker last.
//!
//! After a crash, a second run finds the step from the markers. Before step 3 the node may also start as it used to.

use super::data_disk::{Look, MARKER, MARKER_BYTES_MAX, SEGMENTS, Unusable, look};
use super::marker::{self, DiskMarker};
use super::open::{NodeOpenError, Opened, Opening};
use super::roster::{RosterError, RosterFile};
use super::unit::{FileSystems, Unit, UnitState};
use super::{DiskId, NodeStore};
use crate::index::Index;
use crate::options::Components;
use crate::place::Keyspaces;
use crate::segment_path;
use esker_env::{Disk, DiskError, read_file};
use esker_kv::KvError;
use esker_rpc::StorageError;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The marker of a disk that is being erased.
const RELEASED: &str = "esker.released";

/// Why disks were not released. The node has all the blobs that it had.
#[derive(Debug, thiserror::Error)]
pub enum ReleaseError {
    /// A directory is not a working data disk of the node.
    #[error("{} is not a usable data directory of this node: {why}", path.display())]
    Unusable {
        /// The directory.
        path: PathBuf,
        /// Why not.
        why: String,
    },
    /// The node has a disk that is in none of the given directories.
    #[error(
        "the node's disk that was last at {} is in none of the given directories: mount it and give it with --data-dir. If it \
         is gone for good, run the server without it until the status no longer lists it",
        .0.display()
    )]
    Missing(PathBuf),
    /// Opening found that segments are gone. The index no longer names their blobs, so a second run does not find this again.
    #[error("segment files are missing or can't be read: {}", .0.join(", "))]
    LostSegments(Vec<String>),
    /// Nothing says which disks the node has.
    #[error("the node's list of disks is corrupt or missing: start the server once, which writes it again")]
    NoRoster,
    /// The disks that stay are too small.
    #[error("{needed_bytes} bytes must move, and the disks that stay have room for {room_bytes}")]
    NoRoom {
        /// What the blobs would take.
        needed_bytes: u64,
        /// What is free above the reserves.
        room_bytes: u64,
    },
    /// Blobs are corrupt, so they have no copy.
    #[error("{blobs} blobs in {path} can't be read")]
    Unreadable {
        /// The directory.
        path: String,
        /// How many.
        blobs: u64,
    },
    /// The store can't be opened.
    #[error(transparent)]
    Open(#[from] NodeOpenError),
    /// The list of disks.
    #[error(transparent)]
    Roster(#[from] RosterError),
    /// A copy failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The engine failed.
    #[error("index: {0}")]
    Index(#[from] KvError),
    /// A disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// A release that was checked, and has moved nothing yet.
#[derive(Debug)]
pub struct Release {
    components: Components,
    store: NodeStore,
    /// The positions of the leaving disks in the store.
    emptied: Vec<usize>,
    /// The same disks, and those that an earlier run began to erase.
    erased: Vec<(PathBuf, DiskId)>,
}

impl Release {
    /// Opens the node's store, and checks that `leaving`, which are among its data directories, can be emptied. Blocks.
    pub async fn prepare(opening: &Opening, leaving: &[PathBuf]) -> Result<Release, ReleaseError> {
        let components = opening.components.clone();
        let (data_dirs, erased) = find(opening, leaving)?;
        let Opened { store, reports } =
            NodeStore::open(&Opening { data_dirs: data_dirs.clone(), ..opening.clone() })?;
        let mut lost = Vec::new();
        for (path, report) in reports.iter().filter(|(_, report)| report.may_have_lost()) {
            let numbers = report.missing_segments.iter().chain(&report.damaged_segments);
            lost.extend(
                numbers.map(|number| segment_path(&path.join(SEGMENTS), *number).display().to_string()),
            );
        }
        if !lost.is_empty() {
            return Err(ReleaseError::LostSegments(lost));
        }
        // The system disk comes first, and the others in the given order.
        let positions = (1..).zip(&data_dirs).filter(|(_, path)| leaving.contains(path));
        let release = Release { components, store, emptied: positions.map(|(at, _)| at).collect(), erased };
        check_sound(release.store.units().0.iter())?;
        for store in release.leaving().filter_map(Unit::store) {
            if let Some(number) = store.core().damaged.first() {
                let why =
                    "its header can't be read, so it may hold anything: move it off the disk".to_owned();
                return Err(ReleaseError::Unusable { path: store.core().segment_path(*number), why });
            }
            drop(store.core().retire("it is being released"));
        }
        release.check_room().await?;
        Ok(release)
    }

    /// The bytes of the blobs that are still on the leaving disks.
    pub fn bytes_left(&self) -> u64 {
        self.leaving().map(|unit| unit.index().totals().bytes).sum()
    }

    /// Moves the blobs, and erases the disks once all copies are durable. Blocks.
    pub async fn run(&self) -> Result<(), ReleaseError> {
        for at in &self.emptied {
            self.store.empty(*at, self.store.unit(*at)).await?;
        }
        // The rows decide, not the outcome of the copies: a row goes only when another disk has its blob.
        for at in &self.emptied {
            if !self.store.page(*at, None).await?.is_empty() {
                let unit = self.store.unit(*at);
                return Err(ReleaseError::Unreadable {
                    path: unit.path.clone(),
                    blobs: unit.index().totals().blobs,
                });
            }
        }
        let units = self.store.units().0.iter().enumerate();
        check_sound(units.filter(|(at, _)| !self.emptied.contains(at)).map(|(_, unit)| unit))?;
        self.store.close().await?;

        let Components { disk, dir, .. } = &self.components;
        let file = RosterFile::load(Arc::clone(disk), Arc::clone(dir))?;
        let mut roster = file.get();
        roster.disks.retain(|entry| self.erased.iter().all(|(_, id)| *id != entry.id));
        file.set(roster)?;
        self.erased.iter().try_for_each(|(path, id)| erase(&self.components, path, *id))
    }

    fn leaving(&self) -> impl Iterator<Item = &Unit> {
        self.emptied.iter().map(|at| self.store.unit(*at))
    }

    async fn check_room(&self) -> Result<(), ReleaseError> {
        let (units, mut needed_bytes) = (self.store.units(), 0);
        for at in &self.emptied {
            let mut page = self.store.page(*at, None).await?;
            while let Some(last) = page.last().map(|info| info.blob) {
                for info in page {
                    // An interrupted run may have copied it, and lost the removal of its row.
                    if units.claimed(info.blob)?.is_none() {
                        // With room for the headers, checksums and row.
                        needed_bytes += info.length + info.length / 256 + 512;
                    }
                }
                page = self.store.page(*at, Some(last)).await?;
            }
        }
        let mut counted = FileSystems::default();
        let staying = units.0.iter().enumerate().filter_map(|(at, unit)| Some((unit, unit.candidate(at)?)));
        let room_bytes =
            staying.filter(|(unit, _)| counted.is_new(unit)).map(|(_, disk)| disk.room_bytes).sum();
        if needed_bytes > room_bytes {
            Err(ReleaseError::NoRoom { needed_bytes, room_bytes })
        } else {
            Ok(())
        }
    }
}

fn check_sound<'a>(units: impl Iterator<Item = &'a Unit>) -> Result<(), ReleaseError> {
    for unit in units {
        let why = match &unit.state {
            UnitState::Out(out) => Some(out.why.clone()),
            UnitState::In(store) => store.health().err().map(|error| error.to_string()),
        };
        if let Some(why) = why {
            return Err(ReleaseError::Unusable { path: unit.path.clone().into(), why });
        }
    }
    Ok(())
}

/// The directories to open, and the disks to erase.
type Found = (Vec<PathBuf>, Vec<(PathBuf, DiskId)>);

/// Looks at the directories without changing anything. Opening would take an empty one into use, and give up on a missing disk.
fn find(opening: &Opening, leaving: &[PathBuf]) -> Result<Found, ReleaseError> {
    let Components { disk, dir, .. } = &opening.components;
    let file = RosterFile::load(Arc::clone(disk), Arc::clone(dir))?;
    if file.was_lost {
        return Err(ReleaseError::NoRoster);
    }
    let (roster, mut opened, mut erased) = (file.get(), Vec::new(), Vec::new());
    let mut missing = roster.disks.clone();
    for path in &opening.data_dirs {
        let unusable =
            |why: &dyn ToString| ReleaseError::Unusable { path: path.clone(), why: why.to_string() };
        let is_leaving = leaving.contains(path);
        let marker = match released(&**disk, path).map_err(|why| unusable(&why))? {
            Some(marker) if is_leaving && roster.get(marker.disk).is_none() => marker,
            _ => match look(&**disk, path).map_err(|why| unusable(&why))? {
                Look::Marked(marker) => {
                    opened.push(path.clone());
                    missing.retain(|entry| entry.id != marker.disk);
                    marker
                }
                // An earlier run has finished it. If it is a disk that is not mounted instead, that one is missing.
                Look::Empty if is_leaving => continue,
                Look::Empty => return Err(unusable(&"it is empty")),
                Look::Missing => return Err(unusable(&"it does not exist")),
            },
        };
        if marker.identity != dir.identity() {
            let (node, cluster) = (marker.identity.node, marker.identity.cluster);
            return Err(unusable(&Unusable::OtherNode { node, cluster }));
        }
        erased.extend(is_leaving.then(|| (path.clone(), marker.disk)));
    }
    missing.into_iter().next().map_or(Ok((opened, erased)), |entry| Err(ReleaseError::Missing(entry.path)))
}

fn released(disk: &dyn Disk, path: &Path) -> Result<Option<DiskMarker>, Unusable> {
    let bytes = read_file(disk, &path.join(RELEASED), MARKER_BYTES_MAX)?;
    bytes.map(|bytes| marker::decode(&bytes).map_err(Unusable::Marker)).transpose()
}

/// Leaves a directory that counts as empty.
fn erase(components: &Components, path: &Path, id: DiskId) -> Result<(), ReleaseError> {
    let Components { disk, engine, .. } = components;
    if disk.metadata(&path.join(MARKER))?.is_some() {
        disk.rename(&path.join(MARKER), &path.join(RELEASED))?;
    }
    disk.sync_dir(path)?;
    Index::open(Arc::clone(engine), Keyspaces::of(id.0))?.destroy()?;
    disk.remove_dir_all(&path.join(SEGMENTS))?;
    disk.remove_file(&path.join(RELEASED))?;
    Ok(disk.sync_dir(path)?)
}
