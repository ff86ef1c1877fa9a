//! A small disk, which tests fill.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A file system in memory. Dropping it unmounts it.
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Mounts one of this size on a directory. None where the user may not.
    pub fn mount(at: &Path, mebibytes: u32) -> Option<SmallDisk> {
        let size = format!("size={mebibytes}m");
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "none"]).arg(at).status();
        mounted.is_ok_and(|status| status.success()).then(|| SmallDisk(at.to_owned()))
    }

    /// One of 400 MiB, on a directory that it makes.
    ///
    /// # Panics
    /// If it can't be mounted: that needs root on Linux.
    pub fn at(path: &Path) -> SmallDisk {
        std::fs::create_dir_all(path).expect("it is ours");
        SmallDisk::mount(path, 400).expect("mounting a file system needs root on Linux")
    }

    /// The same for a node of a cluster that is yet to start, and whose nodes' directories are to be in `root`
    /// ([`Options::data`](crate::cluster::Options::data)).
    pub fn of_node(root: &Path, index: usize) -> SmallDisk {
        SmallDisk::at(&root.join(format!("node-{}", index + 1)))
    }

    /// Takes all space but so many bytes, and never more: a write that found none would end the node. What an earlier call
    /// took is given back as far as needed.
    pub fn fill(&self, left: u64) {
        let mut file =
            std::fs::File::options().create(true).append(true).open(self.filler()).expect("it is ours");
        let taken = file.metadata().expect("it is open").len();
        file.set_len(taken.saturating_sub(left.saturating_sub(self.free_bytes()))).expect("it shrinks");
        let piece = [7; 64 << 10];
        loop {
            let surplus = usize::try_from(self.free_bytes().saturating_sub(left)).expect("it is small");
            // Where nothing is to be left, the node may take the last of it first.
            if surplus == 0 || file.write_all(&piece[..surplus.min(piece.len())]).is_err() {
                return;
            }
        }
    }

    /// What is free on it.
    pub fn free_bytes(&self) -> u64 {
        let disk = rustix::fs::statvfs(&self.0).expect("it is mounted");
        disk.f_bavail * disk.f_frsize
    }

    /// Gives back what [`fill`](Self::fill) took.
    pub fn empty(&self) {
        std::fs::remove_file(self.filler()).expect("it is there");
    }

    fn filler(&self) -> PathBuf {
        self.0.join("filler")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily: a server may be on its way out.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}
