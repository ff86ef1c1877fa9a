//! Tells an empty replacement disk from the bare mount point of a disk that is not mounted, whose node it would replace for good.

use super::machine::Machine;
use esker_env::{Disk, OsDisk};
use esker_node::disks::survey::{Content, Survey};
use esker_node::settings::SharedDevice;
use std::path::Path;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

const LOOK_TIMEOUT: Duration = Duration::from_secs(5);

/// The devices of a directory and of its parent, as far as they are known.
#[derive(Clone, Copy)]
struct Devices {
    own: Option<u64>,
    parent: Option<u64>,
    bind_depth: usize,
}

/// Refuses an empty directory that, unlike its running siblings, has no file system of its own.
pub(super) async fn check_mounted(machine: &Machine, disk: &Survey) -> Result<(), String> {
    if machine.shared_device == SharedDevice::Allowed || disk.content != Content::Empty {
        return Ok(());
    }
    let states = machine.states.borrow().clone();
    let (disk, surveys) = (disk.clone(), machine.surveys.borrow().clone());
    let look = spawn_blocking(move || {
        let device = |path: &Path| OsDisk.space(path).ok().map(|space| space.file_system);
        let devices = |disk: &Survey| Devices {
            own: disk.device,
            parent: disk.real_path.parent().and_then(device),
            bind_depth: disk.backing.bind_depth,
        };
        // Index disks are often mounted in another way than data disks.
        let is_index_disk = states.iter().any(|status| status.path == disk.path && status.is_index_disk);
        let running = surveys
            .iter()
            .zip(states)
            .filter(|(_, status)| status.state.is_active() && status.is_index_disk == is_index_disk);
        let siblings: Vec<Devices> = running.map(|(sibling, _)| devices(sibling)).collect();
        // A container has a root of its own, but gets `/etc/hosts` from its host.
        let roots = ["/", "/etc/hosts"].map(|path| device(Path::new(path)));
        borrowed_file_system(devices(&disk), &siblings, &roots)
    });
    match timeout(LOOK_TIMEOUT, look).await {
        Ok(Ok(None)) => Ok(()),
        Ok(Ok(Some(whose))) => Err(format!(
            "no disk seems to be mounted there: unlike the other disks, it is on {whose}. Mount the old disk or a new one, and \
             try again. To use the directory as it is, restart the server with --allow-shared-device"
        )),
        Ok(Err(_)) | Err(_) => Err("its parent directory, or another disk's, does not answer".to_owned()),
    }
}

/// The file system that a directory is on, if that suggests that its own is not mounted.
fn borrowed_file_system(disk: Devices, siblings: &[Devices], roots: &[Option<u64>]) -> Option<&'static str> {
    let own = Some(disk.own?);
    if own == disk.parent && siblings.iter().all(|sibling| sibling.own != sibling.parent) {
        return Some("the file system of its parent directory");
    }
    // In a container every disk is a mount. The host's `/mnt/d3` is the top of a disk, or two levels into another file system.
    if disk.bind_depth > siblings.iter().map(|sibling| sibling.bind_depth).max().unwrap_or(0) {
        return Some("a bind mount of a directory inside another file system");
    }
    (roots.contains(&own) && siblings.iter().all(|sibling| sibling.own != own))
        .then_some("the root file system")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_suspect_if_it_lacks_the_file_system_that_its_siblings_have() {
        let on = |own, parent| Devices { own: Some(own), parent: Some(parent), bind_depth: 0 };
        let check = |disk, siblings: &[Devices]| borrowed_file_system(disk, siblings, &[Some(0)]);
        let (mount_points, subdirectories) = ([on(1, 9), on(2, 9)], [on(1, 1), on(2, 2)]);
        assert_eq!(check(on(3, 9), &mount_points), None);
        assert_eq!(check(on(9, 9), &mount_points), Some("the file system of its parent directory"));
        assert_eq!(check(on(3, 3), &subdirectories), None);
        assert_eq!(check(on(0, 0), &subdirectories), Some("the root file system"));
        assert_eq!(check(Devices { own: None, parent: None, bind_depth: 0 }, &mount_points), None);
    }

    #[test]
    fn in_a_container_a_directory_is_suspect_if_it_is_bound_from_deeper_than_its_siblings_or_from_the_hosts_root()
     {
        let bound = |own, bind_depth| Devices { own: Some(own), parent: Some(0), bind_depth };
        let is_suspect =
            |disk, sibling| borrowed_file_system(disk, &[sibling], &[Some(0), Some(9)]).is_some();
        for depth in [0, 1] {
            assert!(!is_suspect(bound(2, depth), bound(1, depth)));
            assert!(is_suspect(bound(2, depth + 1), bound(1, depth)));
        }
        assert!(is_suspect(bound(9, 2), bound(1, 3)));
    }
}
