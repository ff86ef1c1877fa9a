//! The data directory of a node: a marker that says whose it is, and a lock that keeps a second process out.
//!
//! ```text
//! esker.marker   whose directory this is, as text
//! formed         there once the node's log has begun: from then on, an empty log is a lost one
//! lock           held by the process that uses the directory
//! disks          the node's other disks, if it ever had any, as text
//! wal/ kv/ segments/
//! ```

use esker_env::{
    DirEntry, Disk, DiskError, DiskLock, DiskResult, Permissions, Random, read_file, write_atomically,
};
use esker_types::{ClusterId, FormatLevel, NodeId};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::disks;
use crate::marker::{self, Marker, MarkerError, MarkerFormat};

/// The name of the marker.
pub const MARKER: &str = "esker.marker";
pub(crate) const MARKER_BYTES_MAX: u64 = 4096;
/// The name of the lock file, in every data directory.
pub const LOCK: &str = "lock";
/// How the name of a folder begins that keeps the files of a replaced node. A directory with nothing else counts as empty.
pub const REPLACED: &str = "replaced-";
pub(crate) const DISKS: &str = "disks";
const FORMED: &str = "formed";
/// What may lie in a directory that counts as empty: what this module leaves when a start is cut short, and
/// what `mkfs` makes.
const IGNORED: [&str; 3] = [LOCK, ".esker.marker.tmp", "lost+found"];

/// A node and its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node, never reused: a directory that was deleted comes back as a new node.
    pub node: NodeId,
}

/// The cluster that a directory is to belong to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterChoice {
    /// The one that the marker names, or a new one if there is no marker.
    FoundOrNew,
    /// This one.
    Exactly(ClusterId),
}

/// Why a data directory can't be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Another process holds the lock.
    #[error("the data directory {} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// There is no marker, but there are other files: it is not ours to fill.
    #[error("the directory {} has no marker but holds {found:?}; use an empty directory, or restore {MARKER}", path.display())]
    NotEmpty {
        /// The directory.
        path: PathBuf,
        /// A file in it.
        found: String,
    },
    /// It is a drive of MinIO.
    #[error(
        "{} holds MinIO's data, which Esker can't read; use an empty directory, and copy the objects with an S3 client",
        .0.display()
    )]
    Minio(PathBuf),
    /// It is the place of one of a node's other disks.
    #[error(
        "{} is on a data disk of a node, not on its system disk: the data directory with the file {MARKER} must be named first",
        .0.display()
    )]
    DataDisk(PathBuf),
    /// The directory belongs to another cluster.
    #[error("the data directory {} belongs to cluster {found}, not {wanted}", path.display())]
    OtherCluster {
        /// The directory.
        path: PathBuf,
        /// The cluster of its marker.
        found: ClusterId,
        /// The cluster that was asked for.
        wanted: ClusterId,
    },
    /// The marker can't be read.
    #[error("the marker {} can't be used: {reason}", path.display())]
    Marker {
        /// The marker.
        path: PathBuf,
        /// What is wrong with it.
        reason: MarkerError,
    },
}

/// What a data directory belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Affiliation {
    /// To no cluster yet.
    Empty,
    /// To a cluster, for good, but it is not certain that the cluster knows the node.
    Adopted(ClusterId),
    /// To a cluster that was formed and knows the node.
    Member(ClusterId),
}

impl Affiliation {
    /// The cluster, if there is one.
    pub fn cluster(self) -> Option<ClusterId> {
        match self {
            Affiliation::Empty => None,
            Affiliation::Adopted(cluster) | Affiliation::Member(cluster) => Some(cluster),
        }
    }
}

/// An open data directory. The lock is held until it is dropped.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    node: NodeId,
    /// What the marker says, or will when it is written next.
    marker: Mutex<Marker>,
    origin: Origin,
    /// The format in which the marker was found.
    format: MarkerFormat,
    _lock: DiskLock,
}

/// Whether this start made the marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// The directory was empty: the node is new.
    Created,
    /// The marker was there.
    Found,
}

impl DataDir {
    /// Whether a directory has the data of a node. Changes nothing.
    pub fn has_data(disk: &dyn Disk, path: &Path) -> Result<bool, DataDirError> {
        Ok(disk.metadata(&path.join(MARKER))?.is_some())
    }

    /// Locks the directory and reads its marker. An empty or missing directory is made one of a new node, which
    /// belongs to no cluster.
    pub fn open(disk: &dyn Disk, path: &Path, random: &dyn Random) -> Result<DataDir, DataDirError> {
        DataDir::open_as(disk, path, || NodeId(random.u64()))
    }

    /// Like [`open`](Self::open), but the caller chooses the id of a new node.
    pub fn open_as(
        disk: &dyn Disk,
        path: &Path,
        new_node: impl FnOnce() -> NodeId,
    ) -> Result<DataDir, DataDirError> {
        disk.create_dir_all(path)?;
        // Before the lock, whose file would stay behind in a directory that is not ours.
        if !DataDir::has_data(disk, path)? {
            refuse_foreign_files(disk, path)?;
        }
        let lock = lock(disk, path)?;
        let marker_path = path.join(MARKER);
        let (marker, origin) = match read_file(disk, &marker_path, MARKER_BYTES_MAX)? {
            Some(bytes) => {
                let found = marker::decode(&bytes)
                    .map_err(|reason| DataDirError::Marker { path: marker_path, reason })?;
                (found, Origin::Found)
            }
            None => {
                refuse_foreign_files(disk, path)?;
                let node = new_node();
                let (affiliation, level) = (Affiliation::Empty, FormatLevel::One);
                let marker = Marker { node, affiliation, format: MarkerFormat::OneDisk, level };
                write_marker(disk, path, &marker)?;
                (marker, Origin::Created)
            }
        };
        let affiliation = match marker.affiliation {
            // What markers of format 1 don't say; a log begins only in a node that takes part.
            Affiliation::Adopted(cluster) if disk.metadata(&path.join(FORMED))?.is_some() => {
                Affiliation::Member(cluster)
            }
            affiliation => affiliation,
        };
        let dir = DataDir {
            path: path.to_owned(),
            node: marker.node,
            marker: Mutex::new(Marker { affiliation, ..marker }),
            origin,
            format: marker.format,
            _lock: lock,
        };
        for sub in [dir.wal(), dir.kv(), dir.segments()] {
            disk.create_dir_all(&sub)?;
        }
        Ok(dir)
    }

    /// [Opens](Self::open) a directory that is to belong to a cluster at once.
    pub fn open_or_create(
        disk: &dyn Disk,
        path: &Path,
        cluster: ClusterChoice,
        random: &dyn Random,
    ) -> Result<DataDir, DataDirError> {
        let dir = DataDir::open(disk, path, random)?;
        match cluster {
            ClusterChoice::Exactly(wanted) => dir.adopt(disk, wanted)?,
            ClusterChoice::FoundOrNew if dir.affiliation() == Affiliation::Empty => {
                dir.adopt(disk, new_cluster(random))?;
            }
            ClusterChoice::FoundOrNew => {}
        }
        Ok(dir)
    }

    /// The node, never reused: a directory that was deleted comes back as a new node.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// What the directory belongs to.
    pub fn affiliation(&self) -> Affiliation {
        self.lock_marker().affiliation
    }

    /// Whose directory this is.
    ///
    /// # Panics
    /// If it belongs to no cluster yet: what is kept in it names one.
    pub fn identity(&self) -> Identity {
        let cluster = self.affiliation().cluster().expect("the directory belongs to a cluster");
        Identity { cluster, node: self.node }
    }

    /// Makes the directory belong to a cluster, durably. It can't be undone.
    ///
    /// # Errors
    /// It belongs to another one, or the disk failed.
    pub fn adopt(&self, disk: &dyn Disk, cluster: ClusterId) -> Result<(), DataDirError> {
        let mut marker = self.lock_marker();
        match marker.affiliation.cluster() {
            None => self.stand(disk, &mut marker, Affiliation::Adopted(cluster)),
            Some(found) if found == cluster => Ok(()),
            Some(found) => {
                Err(DataDirError::OtherCluster { path: self.path.clone(), found, wanted: cluster })
            }
        }
    }

    /// Remembers, durably, that the cluster knows the node.
    ///
    /// # Panics
    /// If the directory belongs to no cluster.
    pub fn mark_member(&self, disk: &dyn Disk) -> Result<(), DataDirError> {
        let mut marker = self.lock_marker();
        match marker.affiliation {
            Affiliation::Empty => panic!("a node without a cluster is no member"),
            Affiliation::Adopted(cluster) => self.stand(disk, &mut marker, Affiliation::Member(cluster)),
            Affiliation::Member(_) => Ok(()),
        }
    }

    /// Lets builds that know one disk use the directory, or keeps them out, durably.
    pub(crate) fn mark_format(&self, disk: &dyn Disk, format: MarkerFormat) -> DiskResult<()> {
        let mut marker = self.lock_marker();
        let next = Marker { format, ..*marker };
        let is_same = marker::encode(&next) == marker::encode(&marker);
        if !is_same {
            write_marker(disk, &self.path, &next)?;
            *marker = next;
        }
        Ok(())
    }

    /// The format level that the marker names: releases that don't know it refuse the directory.
    pub fn level(&self) -> FormatLevel {
        self.lock_marker().level
    }

    /// Keeps releases that don't know a format level out of the directory, durably. It can't be undone.
    pub fn mark_level(&self, disk: &dyn Disk, level: FormatLevel) -> DiskResult<()> {
        let mut marker = self.lock_marker();
        if level > marker.level {
            let next = Marker { level, ..*marker };
            write_marker(disk, &self.path, &next)?;
            *marker = next;
        }
        Ok(())
    }

    fn stand(
        &self,
        disk: &dyn Disk,
        marker: &mut Marker,
        affiliation: Affiliation,
    ) -> Result<(), DataDirError> {
        let next = Marker { affiliation, ..*marker };
        write_marker(disk, &self.path, &next)?;
        *marker = next;
        Ok(())
    }

    fn lock_marker(&self) -> MutexGuard<'_, Marker> {
        // It is replaced as a whole.
        self.marker.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this start made the marker.
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// Whether the first release made it, whose nodes were all alone.
    pub fn predates_clusters(&self) -> bool {
        self.format == MarkerFormat::First
    }

    /// Whether the marker said at this start that there is a [list of disks](Self::disks).
    pub(crate) fn had_disks(&self) -> bool {
        self.format == MarkerFormat::Disks
    }

    /// The directory itself.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the node's log has begun, in this process or an earlier one.
    pub fn is_formed(&self, disk: &dyn Disk) -> Result<bool, DataDirError> {
        Ok(disk.metadata(&self.path.join(FORMED))?.is_some())
    }

    /// Remembers, durably, that the node's log has begun.
    pub fn mark_formed(&self, disk: &dyn Disk) -> Result<(), DataDirError> {
        if !self.is_formed(disk)? {
            write_atomically(disk, &self.path.join(FORMED), b"", Permissions::Default)?;
        }
        Ok(())
    }

    /// The file that is locked. It is as old as the directory: nothing replaces it.
    pub fn lock_file(&self) -> PathBuf {
        self.path.join(LOCK)
    }

    /// Where the log goes.
    pub fn wal(&self) -> PathBuf {
        DataDir::wal_in(&self.path)
    }

    /// The same in a directory that is not open.
    pub fn wal_in(path: &Path) -> PathBuf {
        path.join("wal")
    }

    /// Where the key-value engine goes.
    pub fn kv(&self) -> PathBuf {
        DataDir::kv_in(&self.path)
    }

    /// The same in a data directory that is not open.
    pub fn kv_in(path: &Path) -> PathBuf {
        path.join("kv")
    }

    /// The file that says which other disks the node has.
    pub fn disks(&self) -> PathBuf {
        self.path.join(DISKS)
    }

    /// Where the segment files go.
    pub fn segments(&self) -> PathBuf {
        self.path.join("segments")
    }
}

/// Locks a data directory, so that no other process uses it.
pub fn lock(disk: &dyn Disk, path: &Path) -> Result<DiskLock, DataDirError> {
    disk.try_lock(&path.join(LOCK))?.ok_or_else(|| DataDirError::Locked(path.to_owned()))
}

/// Whether an entry keeps a directory from counting as empty.
pub(crate) fn is_foreign(entry: &DirEntry, ignored: &[&str]) -> bool {
    ignored.iter().all(|name| entry.name != *name) && !entry.name.to_string_lossy().starts_with(REPLACED)
}

/// Checks that a directory without a marker counts as empty. Changes nothing.
pub fn refuse_foreign_files(disk: &dyn Disk, path: &Path) -> Result<(), DataDirError> {
    let entries = disk.list(path)?;
    if entries.iter().any(|entry| entry.name == disks::MARKER) {
        return Err(DataDirError::DataDisk(path.to_owned()));
    }
    if entries.iter().any(|entry| entry.name == ".minio.sys") {
        return Err(DataDirError::Minio(path.to_owned()));
    }
    match entries.iter().find(|entry| is_foreign(entry, &IGNORED)) {
        None => Ok(()),
        Some(entry) => {
            let found = entry.name.to_string_lossy().into_owned();
            Err(DataDirError::NotEmpty { path: path.to_owned(), found })
        }
    }
}

pub(crate) fn write_marker(disk: &dyn Disk, path: &Path, marker: &Marker) -> DiskResult<()> {
    write_atomically(disk, &path.join(MARKER), marker::encode(marker).as_bytes(), Permissions::Default)
}

fn new_cluster(random: &dyn Random) -> ClusterId {
    let mut bytes = [0; 16];
    random.fill(&mut bytes);
    ClusterId::from_bytes(bytes)
}
