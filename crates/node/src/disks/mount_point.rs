//! Tells an empty disk from the bare mount point of a disk that is not mounted, which must get no node. Pure.

use super::survey::{Content, Survey};
use crate::settings::SharedDevice;

/// Where a directory is among the mounts, as far as that is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// It is on the file system of its parent.
    pub(super) is_on_parent: bool,
    /// It is on the root file system of the process, or of its container's host.
    pub(super) is_on_root: bool,
}

/// Refuses a directory for a new node that, unlike its siblings, has no file system of its own. The siblings are the disks of
/// the same kind, since index disks are often mounted in another way than data disks.
pub fn check_mounted(disk: &Survey, siblings: &[&Survey], shared: SharedDevice) -> Result<(), String> {
    let is_checked =
        shared == SharedDevice::Refused && matches!(disk.content, Content::Empty | Content::Missing);
    match borrowed_file_system(disk, siblings).filter(|_| is_checked) {
        None => Ok(()),
        Some(whose) => Err(format!(
            "no disk seems to be mounted there: unlike the other disks, it is on {whose}. Mount the old disk or a new one, and \
             try again. To use the directory as it is, give --allow-shared-device until it is in use"
        )),
    }
}

/// The same for a path that was never in use. Without a sibling there is no sign that it is meant to be a mount point.
pub(super) fn check_new_path(
    disks: &[Survey],
    at: usize,
    index_disks: usize,
    shared: SharedDevice,
) -> Result<(), String> {
    let (disk, (data_disks, index_disks)) = (&disks[at], disks.split_at(disks.len() - index_disks));
    let kind = if at < data_disks.len() { data_disks } else { index_disks };
    // Beside disks with nodes, other empty directories may be bare mount points, too.
    let has_nodes = kind.iter().any(|other| other.node().is_some());
    let siblings: Vec<&Survey> =
        kind.iter().filter(|other| other.path != disk.path && other.node().is_some() == has_nodes).collect();
    if siblings.is_empty() { Ok(()) } else { check_mounted(disk, &siblings, shared) }
}

/// Checks all disks of a new store.
pub(super) fn check_all_mounted(
    disks: &[Survey],
    index_disks: usize,
    shared: SharedDevice,
) -> Result<(), String> {
    (0..disks.len()).try_for_each(|at| {
        check_new_path(disks, at, index_disks, shared)
            .map_err(|why| format!("{} can't be used: {why}", disks[at].path.display()))
    })
}

/// The file system that a directory is on, if that suggests that its own is not mounted.
fn borrowed_file_system(disk: &Survey, siblings: &[&Survey]) -> Option<&'static str> {
    if disk.position.is_on_parent
        && !siblings.is_empty()
        && siblings.iter().all(|sibling| !sibling.position.is_on_parent)
    {
        return Some("the file system of its parent directory");
    }
    // In a container every disk is a mount. The host's `/mnt/d3` is the top of a disk, or two levels into another file system.
    if siblings
        .iter()
        .map(|sibling| sibling.backing.bind_depth)
        .max()
        .is_some_and(|deepest| disk.backing.bind_depth > deepest)
    {
        return Some("a bind mount of a directory inside another file system");
    }
    (disk.position.is_on_root && siblings.iter().all(|sibling| sibling.device != disk.device))
        .then_some("the root file system")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Device 0 is the root.
    fn on(own: u64, parent: u64, bind_depth: usize) -> Survey {
        let mut disk = Survey::unusable("/d".as_ref(), String::new());
        (disk.device, disk.backing.bind_depth) = (Some(own), bind_depth);
        Survey { position: Position { is_on_parent: own == parent, is_on_root: own == 0 }, ..disk }
    }

    #[test]
    fn a_directory_is_suspect_if_it_lacks_the_file_system_that_its_siblings_have() {
        let check = |disk, siblings: &[Survey; 2]| borrowed_file_system(&disk, &siblings.each_ref());
        let (mount_points, subdirectories) = ([on(1, 9, 0), on(2, 9, 0)], [on(1, 1, 0), on(2, 2, 0)]);
        assert_eq!(check(on(3, 9, 0), &mount_points), None);
        assert_eq!(check(on(9, 9, 0), &mount_points), Some("the file system of its parent directory"));
        assert_eq!(check(on(3, 3, 0), &subdirectories), None);
        assert_eq!(check(on(0, 0, 0), &subdirectories), Some("the root file system"));
        assert_eq!(check(Survey::unusable("/d".as_ref(), String::new()), &mount_points), None);
    }

    #[test]
    fn the_only_disk_of_its_kind_is_suspect_only_on_the_root_file_system() {
        let is_suspect = |disk| borrowed_file_system(&disk, &[]).is_some();
        assert_eq!([on(1, 1, 0), on(1, 9, 1), on(0, 0, 0)].map(is_suspect), [false, false, true]);
    }

    #[test]
    fn in_a_container_a_directory_is_suspect_if_it_is_bound_from_deeper_or_from_the_hosts_root() {
        let is_suspect = |disk, sibling| borrowed_file_system(&disk, &[&sibling]).is_some();
        for depth in [0, 1] {
            assert!(!is_suspect(on(2, 9, depth), on(1, 9, depth)));
            assert!(is_suspect(on(2, 9, depth + 1), on(1, 9, depth)));
        }
        assert!(is_suspect(on(0, 9, 2), on(1, 9, 3)));
    }
}
