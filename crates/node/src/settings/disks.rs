//! Where the nodes of a process keep their data.

use esker_types::NodeId;
use std::path::PathBuf;

/// The data directories of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataDirs {
    /// On the system disk, which has the log, the index, and data.
    pub system: PathBuf,
    /// On the other disks, which have data alone.
    pub others: Vec<PathBuf>,
}

impl DataDirs {
    /// The further directories of the node on a `--disk`. Only the first can have any.
    pub fn others_of_disk(&self, disk: usize) -> &[PathBuf] {
        if disk == 0 { &self.others } else { &[] }
    }
}

/// The disks of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disks {
    /// Absolute, and valid UTF-8. If there are several data directories too, the first of those comes first.
    pub paths: Vec<PathBuf>,
    /// `--allow-shared-device`.
    pub shared_device: SharedDevice,
    /// How many of the paths, at their end, are index disks.
    pub index_disks: usize,
    /// `--spin-down`.
    pub idle: IdleDisks,
}

impl Disks {
    /// What a server that is alone risks with so many index disks, and the remedy.
    pub fn index_risk(index_disks: usize) -> Option<&'static str> {
        match index_disks {
            1 => Some(
                "the only copy of the index is on one index disk, and the store is lost if that fails: give three --index-disk, \
                 or use a mirror (RAID 1) and take backups",
            ),
            2 => Some("all requests fail if either of the two index disks does: give a third --index-disk"),
            _ => None,
        }
    }

    /// These data disks, with the default settings.
    pub fn new(paths: Vec<PathBuf>) -> Disks {
        Disks { paths, shared_device: SharedDevice::Refused, index_disks: 0, idle: IdleDisks::Probed }
    }

    /// The paths of `--disk`.
    pub fn data_disks(&self) -> &[PathBuf] {
        &self.paths[..self.paths.len() - self.index_disks]
    }
}

/// What happens to an idle disk that holds no index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdleDisks {
    /// It is read now and then, so that a failure is noticed.
    Probed,
    /// It is left alone.
    MaySpinDown,
}

/// An index disk whose node has opened it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexDisk {
    /// As `--index-disk` names it.
    pub path: PathBuf,
    /// Identifies the disk, wherever it is mounted.
    pub node: NodeId,
}

/// Whether two disks may be on one device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SharedDevice {
    /// Each needs its own.
    Refused,
    /// They may share one, and then fail together.
    Allowed,
}

/// What the node on one disk has beyond the settings of its process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskNode {
    /// The address of the process, followed by the disk's path.
    pub address: String,
    /// Its siblings, and the nodes that the settings name.
    pub others: Vec<String>,
    /// How many disks share the memory of the process.
    pub disks: usize,
    /// Whether it was restarted because it found its index corrupt.
    pub is_restarted: bool,
    /// Where its blob index is; none if it is in its own directory.
    pub index_disk: Option<IndexDisk>,
}
