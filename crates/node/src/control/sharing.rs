//! Disks of a server that share a physical device or their free space. Pure.

use super::status::{ServerDisk, ServerDiskState};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_rpc::index_disks::server_of;
use std::collections::BTreeSet;

/// Whether two disks draw on the same free space.
fn share_space(one: &ServerDisk, other: &ServerDisk) -> bool {
    one.space_pool.is_some() && one.space_pool == other.space_pool && are_siblings(one, other)
}

/// Names of devices and pools mean nothing beyond their server.
fn are_siblings(one: &ServerDisk, other: &ServerDisk) -> bool {
    server_of(&one.address) == server_of(&other.address)
}

/// The sets of several disks that fail together. A disk that spans devices joins their sets.
pub(super) fn on_one_device(disks: &[ServerDisk]) -> Vec<Vec<&ServerDisk>> {
    let mut sets: Vec<Vec<&ServerDisk>> = Vec::new();
    // The directory of a disk that is not mounted is on the system's device.
    for disk in
        disks.iter().filter(|disk| matches!(disk.state, ServerDiskState::Running | ServerDiskState::Starting))
    {
        let is_tied = |other: &&ServerDisk| {
            share_space(disk, other)
                || disk.devices.iter().any(|device| other.devices.contains(device))
                    && are_siblings(disk, other)
        };
        let (tied, others): (Vec<_>, Vec<_>) = sets.into_iter().partition(|set| set.iter().any(is_tied));
        sets = others;
        sets.push(tied.into_iter().flatten().chain([disk]).collect());
    }
    sets.retain(|set| set.len() > 1);
    sets
}

/// Whether the operator has asked to treat these disks as separate.
pub(super) fn is_allowed(disks: &[&ServerDisk]) -> bool {
    disks.iter().all(|disk| disk.shared_device_allowed)
}

pub(super) fn warnings(disks: &[ServerDisk]) -> Vec<Finding> {
    let sets = on_one_device(disks).into_iter().filter(|set| !is_allowed(set));
    sets.map(|set| {
        kinds::SHARED_DEVICE.finding(format!(
            "{}, so they fail together and count as one disk: give each a device of its own",
            describe(&set)
        ))
    })
    .collect()
}

/// What the margins assume.
pub(super) fn notes(disks: &[ServerDisk]) -> Vec<String> {
    let (allowed, counted): (Vec<_>, Vec<_>) =
        on_one_device(disks).into_iter().partition(|set| is_allowed(set));
    let mut notes: Vec<String> = allowed
        .iter()
        .map(|set| format!("{}, but count as separate because of --allow-shared-device", describe(set)))
        .collect();
    let is_named = |disk: &ServerDisk| allowed.iter().chain(&counted).any(|set| set.contains(&disk));
    let unknown = disks
        .iter()
        .filter(|disk| disk.state == ServerDiskState::Running && disk.devices.is_empty() && !is_named(disk));
    let unknown: Vec<&ServerDisk> = unknown.collect();
    if !unknown.is_empty() {
        notes.push(format!(
            "the physical devices of {} are unknown, and are assumed to be separate",
            addresses(&unknown)
        ));
    }
    notes
}

fn addresses(disks: &[&ServerDisk]) -> String {
    disks.iter().map(|disk| disk.address.as_str()).collect::<Vec<_>>().join(", ")
}

fn describe(set: &[&ServerDisk]) -> String {
    let is_shared = |device: &&String| set.iter().filter(|disk| disk.devices.contains(device)).count() > 1;
    let devices: BTreeSet<&str> =
        set.iter().flat_map(|disk| &disk.devices).filter(is_shared).map(String::as_str).collect();
    match Vec::from_iter(devices).join(", ") {
        names if names.is_empty() => format!("disks {} share a file system or pool", addresses(set)),
        names => format!("disks {} share a device ({names})", addresses(set)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(address: &str, devices: &str) -> ServerDisk {
        let devices = devices.split_whitespace().map(str::to_owned).collect();
        ServerDisk {
            address: address.to_owned(),
            devices,
            state: ServerDiskState::Running,
            ..ServerDisk::default()
        }
    }

    #[test]
    fn devices_tie_the_disks_of_one_server_unless_that_is_allowed_or_unknown() {
        let mut disks = [
            ("a:1/1", "sda"),
            ("a:1/2", "sdb"),
            ("a:1/3", "sda sdb sdc"),
            ("a:1/4", ""),
            ("a:1/5", ""),
            ("b:1/1", "sda"),
        ]
        .map(|(address, devices)| disk(address, devices));
        let shared = "disks a:1/1, a:1/2, a:1/3 share a device (sda, sdb),";
        assert!(matches!(&warnings(&disks)[..], [only] if only.text.starts_with(shared)));
        assert!(matches!(&notes(&disks)[..], [only] if only.contains("of a:1/4, a:1/5 are unknown")));
        disks.iter_mut().for_each(|disk| disk.shared_device_allowed = true);
        assert!(warnings(&disks).is_empty() && notes(&disks)[0].starts_with(shared));
    }

    #[test]
    fn a_pool_ties_disks_whose_devices_are_unknown() {
        let disks =
            ["/1", "/2"].map(|path| ServerDisk { space_pool: Some("tank".to_owned()), ..disk(path, "") });
        assert!(
            warnings(&disks)[0].text.starts_with("disks /1, /2 share a file system")
                && notes(&disks).is_empty()
        );
    }
}
