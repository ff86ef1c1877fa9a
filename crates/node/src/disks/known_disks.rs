//! The disks that this machine has had, kept on each of them.
//!
//! The topology can't tell an unmounted disk from a new one: it forgets a node once that is removed.

use esker_env::{Disk, DiskResult, Permissions, read_file, write_atomically};
use esker_types::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const FILE: &str = "known-disks";
const FILE_BYTES_MAX: u64 = 1 << 20;
const TITLE: &str = "esker known disks, format 1\n";
/// Earlier releases take this line for a path, which no disk has.
const SEPARATE_DEVICES: &str = "separate devices";

/// The file has a line `PATH` for each path, which is absolute, and a line `node ID PATH` for each node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownDisks {
    /// The paths that are or were in use.
    pub paths: BTreeSet<PathBuf>,
    /// The nodes that were neither removed nor replaced, and where each was last seen.
    pub nodes: BTreeMap<NodeId, PathBuf>,
    /// Whether no two disks share a device. Once one has failed, nothing else tells what it was on.
    pub has_separate_devices: bool,
}

impl KnownDisks {
    /// What a directory lists; nothing if the file is missing or corrupt, since the other disks have the same list.
    pub fn read(disk: &dyn Disk, dir: &Path) -> KnownDisks {
        let bytes = read_file(disk, &dir.join(FILE), FILE_BYTES_MAX).ok().flatten().unwrap_or_default();
        let mut known = KnownDisks::default();
        for line in String::from_utf8_lossy(&bytes).strip_prefix(TITLE).unwrap_or_default().lines() {
            match line.strip_prefix("node ").and_then(|rest| rest.split_once(' ')) {
                Some((id, path)) => {
                    known.nodes.extend(u64::from_str_radix(id, 16).map(|id| (NodeId(id), path.into())));
                }
                None if line == SEPARATE_DEVICES => known.has_separate_devices = true,
                None => _ = known.paths.insert(line.into()),
            }
        }
        known
    }

    /// Replaces the list, durably.
    pub fn write(&self, disk: &dyn Disk, dir: &Path) -> DiskResult<()> {
        let paths = self.paths.iter().map(|path| format!("{}\n", path.display()));
        let nodes = self.nodes.iter().map(|(node, path)| format!("node {node} {}\n", path.display()));
        let separate = self.has_separate_devices.then(|| format!("{SEPARATE_DEVICES}\n"));
        let text = paths.chain(nodes).chain(separate).fold(TITLE.to_owned(), |text, line| text + &line);
        write_atomically(disk, &dir.join(FILE), text.as_bytes(), Permissions::Default)
    }

    /// Records where a node is. A new one replaces those that were last seen there.
    pub fn note(&mut self, node: NodeId, path: &Path) {
        if !self.nodes.contains_key(&node) {
            self.nodes.retain(|_, last| last != path);
        }
        self.nodes.insert(node, path.to_owned());
    }
}

/// Lists restored disks on each of them, so that one that is not mounted at the first start is not taken for a new one.
pub fn note_restored(disk: &dyn Disk, nodes: BTreeMap<NodeId, PathBuf>) -> DiskResult<()> {
    let known = KnownDisks { paths: nodes.values().cloned().collect(), nodes, has_separate_devices: false };
    known.paths.iter().try_for_each(|path| known.write(disk, path))
}
