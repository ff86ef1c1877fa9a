//! Finds the physical devices below a directory, since separate file systems may still fail together.
//!
//! It reads only `mountinfo` and sysfs: containers and the systemd unit have both, but no block devices in `/dev`.

use crate::settings::{DataDirs, SpaceSharing};
use esker_env::os::device_number;
use esker_env::{Disk, DiskSpace, OpenMode};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const MOUNTS_BYTES_MAX: usize = 8 << 20;
const ATTRIBUTE_BYTES_MAX: usize = 4096;
/// The models of NVMe controllers on which a hypervisor presents unrelated volumes as namespaces.
const VIRTUAL_CONTROLLERS: [&str; 4] = ["nvme_card", "MSFT NVMe Accelerator", "VMware Virtual", "QEMU"];

/// What a directory is stored on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backing {
    /// The kernel's names of the physical devices, such as `sda` or `nvme0`. Empty if they are unknown.
    pub devices: BTreeSet<String>,
    /// The file system or ZFS pool that its free space comes from.
    pub space_pool: Option<String>,
    /// How far below the top of its file system or subvolume the mounted directory is. Zero except for bind mounts.
    pub bind_depth: usize,
}

impl Backing {
    /// Looks up a path without links, which has the device number `file_system`.
    pub(super) fn of(disk: &dyn Disk, path: &Path, file_system: u64) -> Backing {
        let number = device_number(file_system);
        let mounts = read_text(disk, "/proc/self/mountinfo", MOUNTS_BYTES_MAX).unwrap_or_default();
        let mount =
            Mount::find(&mounts, path, &number).unwrap_or(Mount { number: &number, ..Mount::default() });
        let sysfs = Sysfs(disk);
        let volumes = match mount.kind {
            "btrfs" => sysfs.btrfs_members(mount.source),
            "bcachefs" => mount.source.split(':').map(|source| sysfs.name_of_source(source)).collect(),
            _ => sysfs.name_of_number(&number).into_iter().collect(),
        };
        Backing {
            devices: sysfs.physical(volumes),
            space_pool: Some(mount.space_pool()),
            bind_depth: mount.bind_depth,
        }
    }

    /// Names a device or pool that both depend on.
    pub(super) fn shared_with<'a>(&'a self, other: &'a Backing) -> Option<&'a str> {
        let pool = self.space_pool.as_ref().filter(|_| self.space_pool == other.space_pool);
        self.devices.intersection(&other.devices).next().or(pool).map(String::as_str)
    }
}

/// Names a device or pool for each pair that shares one.
pub(super) fn shared_devices<'a>(all: &[&'a Backing]) -> BTreeSet<&'a str> {
    let mut shared = BTreeSet::new();
    for (at, &one) in all.iter().enumerate() {
        shared.extend(all[..at].iter().filter_map(|&other| one.shared_with(other)));
    }
    shared
}

/// Identifies where a node's free space comes from, so that all nodes which draw on it can divide it.
///
/// The kernel's boot id names the machine: its containers have the same one, and its clones have not, whatever their host names and
/// the ids of their file systems are. `host` stands in where there is none.
pub(crate) fn space_pools(disk: &dyn Disk, dirs: &DataDirs, host: &str, sharing: &SpaceSharing) -> Vec<u64> {
    let declared = match sharing {
        SpaceSharing::Detected => None,
        SpaceSharing::Separate => return Vec::new(),
        SpaceSharing::Pool(name) => Some(format!("declared {name}")),
    };
    let detected = dirs.others.iter().chain([&dirs.system]).filter_map(|dir| {
        let space = disk.space(dir).ok().filter(|space| space.file_system != 0)?;
        let boot = read_text(disk, "/proc/sys/kernel/random/boot_id", ATTRIBUTE_BYTES_MAX);
        let mounts = read_text(disk, "/proc/self/mountinfo", MOUNTS_BYTES_MAX).unwrap_or_default();
        Some(pool_name(boot.as_deref().unwrap_or(host), &mounts, &dir.canonicalize().ok()?, space))
    });
    let id = |name: String| Sha256::digest(name).first_chunk().copied().map(u64::from_le_bytes);
    detected.chain(declared).filter_map(id).collect::<BTreeSet<_>>().into_iter().collect()
}

fn pool_name(machine: &str, mounts: &str, path: &Path, space: DiskSpace) -> String {
    let number = device_number(space.file_system);
    let mount = Mount::find(mounts, path, &number).unwrap_or(Mount { number: &number, ..Mount::default() });
    match mount.kind {
        // Each container has its own, which shows only the size of the file system below.
        "overlay" => format!("{machine} overlay {}", space.total_bytes),
        "nfs" | "nfs4" => mount.source.to_owned(),
        _ => format!("{machine} {}", mount.space_pool()),
    }
}

/// A line of `mountinfo`; see proc(5).
#[derive(Default)]
struct Mount<'a> {
    /// `MAJOR:MINOR` of the whole file system. In `stat`, each btrfs subvolume has another.
    number: &'a str,
    point: PathBuf,
    kind: &'a str,
    source: &'a str,
    bind_depth: usize,
}

impl<'a> Mount<'a> {
    /// The number rules out mounts that a later one hides. That of a subvolume is on no line, and has the major 0.
    fn find(mounts: &'a str, path: &Path, number: &str) -> Option<Mount<'a>> {
        let above = mounts.lines().filter_map(Mount::parse).filter(|mount| path.starts_with(&mount.point));
        above
            .filter(|mount| mount.number == number || (mount.kind == "btrfs" && number.starts_with("0:")))
            .max_by_key(|mount| (mount.number == number, mount.point.as_os_str().len()))
    }

    fn space_pool(&self) -> String {
        match self.kind {
            // Only ZFS's own tools can list the devices of a pool.
            "zfs" => format!("ZFS pool {}", self.source.split('/').next().unwrap_or_default()),
            _ => format!("file system {}", self.number),
        }
    }

    fn parse(line: &'a str) -> Option<Mount<'a>> {
        let (mount, file_system) = line.split_once(" - ")?;
        let (mut mount, mut file_system) = (mount.split(' ').skip(2), file_system.split(' '));
        let (number, root, point) = (mount.next()?, mount.next()?, mount.next()?);
        let (kind, source, options) = (file_system.next()?, file_system.next()?, file_system.next()?);
        let subvolume = options.split(',').find_map(|option| option.strip_prefix("subvol=")).unwrap_or("/");
        let depth = |path: &str| Path::new(path).components().count();
        let point =
            point.replace(r"\040", " ").replace(r"\011", "\t").replace(r"\012", "\n").replace(r"\134", r"\");
        Some(Mount {
            number,
            point: point.into(),
            kind,
            source,
            bind_depth: depth(root).saturating_sub(depth(subvolume)),
        })
    }
}

/// The block devices in `/sys`. Whatever can't be read is unknown.
struct Sysfs<'a>(&'a dyn Disk);

impl Sysfs<'_> {
    fn name_of_number(&self, number: &str) -> Option<String> {
        let event = self.attribute(&format!("/sys/dev/block/{number}/uevent"))?;
        Some(event.lines().find_map(|line| line.strip_prefix("DEVNAME="))?.replace('/', "!"))
    }

    fn name_of_source(&self, source: &str) -> String {
        let mapped = source.strip_prefix("/dev/mapper/").and_then(|wanted| {
            let is_wanted = |name: &String| {
                self.attribute(&format!("/sys/block/{name}/dm/name")).as_deref() == Some(wanted)
            };
            self.list("/sys/block").into_iter().find(is_wanted)
        });
        mapped.unwrap_or_else(|| source.trim_start_matches("/dev/").to_owned())
    }

    /// A mount names only one device of its btrfs.
    fn btrfs_members(&self, source: &str) -> Vec<String> {
        let member = self.name_of_source(source);
        let members = |id: String| self.list(&format!("/sys/fs/btrfs/{id}/devices"));
        self.list("/sys/fs/btrfs")
            .into_iter()
            .map(members)
            .find(|all| all.contains(&member))
            .unwrap_or_default()
    }

    /// Follows partitions, device mapper and md down to the hardware.
    fn physical(&self, mut pending: Vec<String>) -> BTreeSet<String> {
        let whole_devices = self.list("/sys/block");
        let (mut seen, mut found) = (BTreeSet::new(), BTreeSet::new());
        while let Some(name) = pending.pop() {
            let holds_it = |whole: &&String| {
                **whole == name || self.exists(&format!("/sys/block/{whole}/{name}/partition"))
            };
            let Some(whole) = whole_devices.iter().find(holds_it) else { continue };
            if seen.insert(whole) {
                let lower = self.list(&format!("/sys/block/{whole}/slaves"));
                if lower.is_empty() {
                    found.extend(self.hardware(whole));
                }
                pending.extend(lower);
            }
        }
        found
    }

    /// None for a device that hides what it is stored on, such as a ZFS volume. A loop device counts as hardware, because it
    /// is how disks are emulated.
    fn hardware(&self, name: &str) -> Option<String> {
        if let Some((drive, _namespace)) = name.strip_prefix("nvme").and_then(|rest| rest.split_once('n')) {
            let model = self.attribute(&format!("/sys/block/{name}/device/model")).unwrap_or_default();
            if !VIRTUAL_CONTROLLERS.iter().any(|prefix| model.starts_with(prefix)) {
                return Some(format!("nvme{drive}"));
            }
        }
        (name.starts_with("loop") || self.exists(&format!("/sys/block/{name}/device")))
            .then(|| name.to_owned())
    }

    fn attribute(&self, path: &str) -> Option<String> {
        read_text(self.0, path, ATTRIBUTE_BYTES_MAX)
    }

    fn exists(&self, path: &str) -> bool {
        matches!(self.0.metadata(Path::new(path)), Ok(Some(_)))
    }

    fn list(&self, dir: &str) -> Vec<String> {
        let entries = self.0.list(Path::new(dir)).unwrap_or_default();
        entries.into_iter().filter_map(|entry| entry.name.into_string().ok()).collect()
    }
}

/// The kernel's files don't report their true length, which `read_file` relies on.
fn read_text(disk: &dyn Disk, path: &str, bytes_max: usize) -> Option<String> {
    let (file, mut bytes) = (disk.open(Path::new(path), OpenMode::Read).ok()?, Vec::new());
    let mut page = [0; 4096];
    while bytes.len() < bytes_max {
        match file.read_at(&mut page, bytes.len() as u64).ok()? {
            0 => break,
            count => bytes.extend_from_slice(&page[..count]),
        }
    }
    Some(String::from_utf8_lossy(&bytes).trim_end().to_owned())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use esker_env::{Permissions, SimDisk, write_atomically};
    use rustix::fs::makedev;

    const MOUNTS: &str = r"
20 1 0:20 /@ / rw shared:1 - btrfs /dev/sda2 rw,subvolid=256,subvol=/@
21 20 0:21 /one /b1 rw shared:2 master:1 - btrfs /dev/mapper/vg-lv rw,subvol=/one
22 20 0:21 / /b\0402 rw - btrfs /dev/mapper/vg-lv rw,subvol=/
23 20 0:23 / /z1 rw - zfs tank rw
24 20 0:24 / /z2 rw - zfs tank/esker/two rw
25 20 0:25 / /z3 rw - zfs tank2/esker rw
26 20 0:21 / /t1/hidden rw - btrfs /dev/mapper/vg-lv rw,subvol=/
27 20 0:27 / /t1 rw - tmpfs tmpfs rw
28 20 0:28 / /t2 rw - tmpfs tmpfs rw
29 20 8:1 /mnt/d3 /data-3 rw - ext4 /dev/root rw
30 20 0:20 /@/mnt/d4 /data-4 rw - btrfs /dev/sda2 rw,subvol=/@
31 20 65:160 / /c rw - bcachefs /dev/sdaa:/dev/sdb1 rw
32 20 0:32 / /truncated rw - tmpfs";

    /// A file below `/sys` on each line, with its content if that matters.
    const SYSFS: &str = "\
block/sda/device
block/sda/sda1/partition
block/sda/sda2/partition
block/sdaa/device
block/sdb/device
block/sdb/sdb1/partition
block/sdc/device
block/md0/slaves/sdb1
block/md0/slaves/sdc
block/md0/md0p1/partition
block/dm-0/slaves/md0p1
block/dm-0/dm/name vg-lv
block/nvme1n2/device/model Samsung SSD 990
block/nvme1n2/nvme1n2p1/partition
block/nvme2n2/device/model nvme_card-pd
block/loop1/loop1p1/partition
block/zd0/size
dev/block/8:1/uevent DEVNAME=sda1
dev/block/65:160/uevent DEVNAME=sdaa
dev/block/253:0/uevent DEVNAME=dm-0
dev/block/259:1/uevent DEVNAME=nvme1n2p1
dev/block/259:2/uevent DEVNAME=nvme2n2
dev/block/259:300/uevent DEVNAME=loop1p1
dev/block/230:0/uevent DEVNAME=zd0
fs/btrfs/0a/devices/sda2
fs/btrfs/0b/devices/dm-0
fs/btrfs/0b/devices/sdaa
fs/btrfs/features/raid56";

    fn look(path: &str, major: u32, minor: u32) -> Backing {
        let disk = SimDisk::new();
        let write = |path: &Path, text: &str| {
            disk.create_dir_all(path.parent().unwrap()).unwrap();
            write_atomically(&disk, path, format!("{text}\n").as_bytes(), Permissions::Default).unwrap();
        };
        let several_pages = "2 20 0:2 / /proc rw - proc proc rw\n".repeat(300);
        write(Path::new("/proc/self/mountinfo"), &(several_pages + MOUNTS));
        for line in SYSFS.lines() {
            let (file, text) = line.split_once(' ').unwrap_or((line, ""));
            write(&Path::new("/sys").join(file), text);
        }
        Backing::of(&disk, Path::new(path), makedev(major, minor))
    }

    #[test]
    fn volumes_are_followed_down_to_their_hardware() {
        for (what, backing, devices) in [
            ("a bind mount of a partition", look("/data-3", 8, 1), "sda"),
            ("a whole disk", look("/d", 65, 160), "sdaa"),
            ("LVM on a partition of md", look("/d", 253, 0), "sdb sdc"),
            ("an NVMe namespace", look("/d", 259, 1), "nvme1"),
            ("a cloud volume", look("/d", 259, 2), "nvme2n2"),
            ("a partition of a loop device", look("/d", 259, 300), "loop1"),
            ("btrfs on two volumes", look("/b1", 0, 90), "sdaa sdb sdc"),
            ("a subvolume of the root", look("/b10", 0, 91), "sda"),
            ("bcachefs", look("/c", 65, 160), "sdaa sdb"),
            ("a ZFS volume", look("/d", 230, 0), ""),
            ("a ZFS dataset", look("/z2", 0, 24), ""),
            ("tmpfs over another mount", look("/t1/hidden", 0, 27), ""),
        ] {
            assert_eq!(Vec::from_iter(backing.devices).join(" "), devices, "{what}");
        }
    }

    #[test]
    fn subvolumes_and_datasets_share_their_space_but_partitions_only_their_device() {
        assert_eq!(look("/b1", 0, 90).space_pool, look("/b 2/nested", 0, 92).space_pool);
        assert_eq!(look("/z1", 0, 23).shared_with(&look("/z2", 0, 24)), Some("ZFS pool tank"));
        assert_eq!(look("/z3", 0, 25).shared_with(&look("/z2", 0, 24)), None);
        assert_eq!(look("/t1", 0, 27).shared_with(&look("/t2", 0, 28)), None);
        let (first, second) = (look("/data-3", 8, 1), look("/data-4", 0, 91));
        assert_eq!(first.shared_with(&second), Some("sda"));
        assert_ne!(first.space_pool, second.space_pool);
    }

    #[test]
    fn a_mounted_subvolume_is_not_a_bind_mount() {
        let mounts = [look("/b1/esker", 0, 90), look("/data-3", 8, 1), look("/data-4", 0, 91)];
        assert_eq!(mounts.map(|backing| backing.bind_depth), [0, 2, 2]);
    }

    #[test]
    fn without_proc_and_sysfs_only_the_file_system_is_known() {
        let blind = |minor| Backing::of(&SimDisk::new(), Path::new("/d"), makedev(8, minor));
        assert_eq!(blind(1).shared_with(&blind(1)), Some("file system 8:1"));
        assert_eq!(blind(1).shared_with(&blind(2)), None);
        assert_eq!(Backing::default().shared_with(&Backing::default()), None);
    }

    #[test]
    fn containers_share_their_space_but_cloned_machines_only_that_of_a_file_server() {
        let name = |machine, minor, mount: &str, total_bytes| {
            let space =
                DiskSpace { total_bytes, available_bytes: 0, margin: None, file_system: makedev(0, minor) };
            pool_name(machine, &format!("2 1 0:{minor} {mount} rw"), Path::new("/data"), space)
        };
        let (volume, layer) = ("/one /data rw - ext4 /dev/sda", "/ / rw - overlay overlay");
        assert_eq!(name("a", 1, volume, 9), name("a", 1, "/two /data rw - ext4 /dev/sda", 9));
        assert_ne!(name("a", 1, volume, 9), name("a", 2, volume, 9));
        assert_ne!(name("a", 1, volume, 9), name("clone", 1, volume, 9));
        assert_eq!(name("a", 1, layer, 9), name("a", 2, layer, 9));
        assert_ne!(name("a", 1, layer, 9), name("a", 2, layer, 8));
        assert_ne!(name("a", 1, layer, 9), name("clone", 1, layer, 9));
        assert_eq!(name("a", 1, "/ /data rw - nfs4 nas:/a", 9), name("b", 2, "/ /data rw - nfs4 nas:/a", 9));
    }
}
