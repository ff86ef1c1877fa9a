//! Emulated spinning disks: loop devices that a cgroup of their own throttles. That limits requests and bytes, but does not
//! tell a seek from a sequential request.

use crate::process::Process;
use crate::runs::context::{Context, RunError, output};
use esker_env::{Disk as _, OpenMode, OsDisk, Permissions};
use std::path::{Path, PathBuf};
use std::process::Command;

const DISKS: usize = 6;
/// Images are sparse.
const IMAGE_BYTES: u64 = 16 << 30;
const REQUESTS_PER_SECOND: u64 = 150;
const BYTES_PER_SECOND: u64 = 180_000_000;
const CGROUPS_V1: &str = "/sys/fs/cgroup/blkio";
const CGROUPS_V2: &str = "/sys/fs/cgroup";

/// What the figures must be read with.
pub(super) fn caveat() -> String {
    let megabytes = BYTES_PER_SECOND / 1_000_000;
    let exempt =
        if is_v1() { " Cgroup v1 throttles neither ext4's journal nor background writeback." } else { "" };
    format!(
        "The spinning disks were emulated: {DISKS} loop devices, each throttled to {REQUESTS_PER_SECOND} IO/s and {megabytes} MB/s, \
         at 4+2. Esker also had three unthrottled index disks; MinIO had no SSD. Uncached loads leave a store's own caches warm, \
         and the listed rows fit into Esker's.{exempt}\n"
    )
}

fn is_v1() -> bool {
    Path::new(CGROUPS_V1).is_dir()
}

/// Mounted disks. They and their cgroup are removed with this, so it must outlive the stores' processes.
#[derive(Debug)]
pub(super) struct SpinningDisks {
    cgroup: PathBuf,
    mounts: Vec<PathBuf>,
}

impl SpinningDisks {
    pub(super) fn create(cx: &Context) -> Result<SpinningDisks, RunError> {
        let dir = std::path::absolute(cx.directory()?)?;
        let root = if is_v1() { CGROUPS_V1 } else { CGROUPS_V2 };
        let cgroup = Path::new(root).join(format!("esker-bench-{}", std::process::id()));
        std::fs::create_dir(&cgroup).map_err(|error| refused(&cgroup, &error))?;
        let mut disks = SpinningDisks { cgroup, mounts: Vec::new() };
        for number in 1..=DISKS {
            disks.add(&dir.join(format!("hdd{number}")))?;
        }
        Ok(disks)
    }

    fn add(&mut self, mount: &Path) -> Result<(), RunError> {
        let image = mount.with_extension("image");
        OsDisk.create_dir_all(mount)?;
        OsDisk.open(&image, OpenMode::CreateNew(Permissions::Default))?.truncate(IMAGE_BYTES)?;
        // Otherwise the kernel would finish formatting during the measurement.
        output(Command::new("mkfs.ext4").args(["-q", "-E", "lazy_itable_init=0"]).arg(&image))?;
        output(Command::new("mount").args(["-o", "loop,noatime"]).arg(&image).arg(mount))?;
        self.mounts.push(mount.to_owned());
        // Its space comes back when it is unmounted.
        OsDisk.remove_file(&image)?;

        let device = OsDisk.space(mount)?.file_system;
        let device = format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
        for (unit, limit) in [("iops", REQUESTS_PER_SECOND), ("bps", BYTES_PER_SECOND)] {
            if is_v1() {
                self.set(&format!("blkio.throttle.read_{unit}_device"), &format!("{device} {limit}"))?;
                self.set(&format!("blkio.throttle.write_{unit}_device"), &format!("{device} {limit}"))?;
            } else {
                self.set("io.max", &format!("{device} r{unit}={limit} w{unit}={limit}"))?;
            }
        }
        Ok(())
    }

    /// A new directory of this name on each disk.
    pub(super) fn directories(&self, name: &str) -> Result<Vec<PathBuf>, RunError> {
        let dirs: Vec<PathBuf> = self.mounts.iter().map(|mount| mount.join(name)).collect();
        dirs.iter().try_for_each(|dir| OsDisk.create_dir_all(dir))?;
        Ok(dirs)
    }

    /// Holds a process to the disks' limits.
    pub(super) fn throttle(&self, process: &Process) -> Result<(), RunError> {
        self.set("cgroup.procs", &process.id().to_string())
    }

    #[expect(clippy::disallowed_methods, reason = "this is no file of a disk")]
    fn set(&self, name: &str, value: &str) -> Result<(), RunError> {
        let path = self.cgroup.join(name);
        std::fs::write(&path, value).map_err(|error| refused(&path, &error))
    }
}

fn refused(path: &Path, error: &std::io::Error) -> RunError {
    let remedy = "Throttling needs root, and cgroups with the io or blkio controller enabled";
    RunError::Wrong(format!("can't write {}: {error}. {remedy}", path.display()))
}

impl Drop for SpinningDisks {
    fn drop(&mut self) {
        // Mounts that stay end with the run's namespace, and an empty cgroup limits nothing.
        drop(output(Command::new("umount").args(&self.mounts)));
        drop(std::fs::remove_dir(&self.cgroup));
    }
}
