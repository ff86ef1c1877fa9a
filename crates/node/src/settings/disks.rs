//! Where the nodes of a process keep their data.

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
}
