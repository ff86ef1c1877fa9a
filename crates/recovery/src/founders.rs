//! The nodes that a restore founds a cluster with, as one machine's settings name them.

use super::BackupError;
use super::new_cluster::Founder;
use super::room::space_at;
use esker_env::Disk;
use esker_node::settings::{Beginning, DataDirs, DiskNode, Disks, Settings};
use esker_types::NodeRole;

/// The weight of the largest founder. Nodes register their real weights when they start.
const FULL_WEIGHT: u32 = 100;

pub(super) struct Founders {
    /// Neighbours are on different machines, if there are several.
    pub(super) all: Vec<Founder>,
    pub(super) own: Vec<OwnNode>,
}

/// A founder on this machine.
pub(super) struct OwnNode {
    /// Its place among all founders.
    pub(super) position: usize,
    pub(super) settings: Settings,
}

/// A machine knows only its own disks, so it takes every peer to have the same paths. One that has others derives another
/// cluster. Index disks stay empty, and take the index over at the first start.
pub(super) fn of(settings: &Settings, disk: &dyn Disk) -> Result<Founders, BackupError> {
    let (given, own) = (&settings.cluster, settings.cluster.address());
    let has_roles = given.roles.has(NodeRole::Metadata) && given.roles.has(NodeRole::Storage);
    let machines = match &given.beginning {
        Beginning::Alone if has_roles => vec![own.clone()],
        Beginning::Peers(peers) if has_roles => peers.clone(),
        _ => return Err(not_a_founder()),
    };
    let own = machines.iter().position(|address| *address == own).ok_or_else(not_a_founder)?;
    let Some(disks) = &settings.disks else {
        let founder = |(machine, address)| Founder { address, machine, weight: FULL_WEIGHT };
        let own = vec![OwnNode { position: own, settings: settings.clone() }];
        return Ok(Founders { all: machines.into_iter().enumerate().map(founder).collect(), own });
    };
    if !settings.data_dirs.others.is_empty() {
        return Err(BackupError::Usage("restore to either --data-dir or --disk, not both".to_owned()));
    }
    let weights = match (machines.len(), given.weight) {
        (1, None) => weights(&sizes(disks, disk)?),
        _ => vec![FULL_WEIGHT; disks.paths.len()],
    };
    let mut founders = Founders { all: Vec::new(), own: Vec::new() };
    for (path, weight) in disks.data_disks().iter().zip(weights) {
        for (machine, process) in machines.iter().enumerate() {
            let address = format!("{process}{}", path.display());
            if machine == own {
                let (mut settings, address) = (settings.clone(), address.clone());
                settings.data_dirs = DataDirs { system: path.clone(), others: Vec::new() };
                settings.cluster.disk_node = Some(DiskNode {
                    address,
                    others: Vec::new(),
                    disks: disks.paths.len(),
                    is_restarted: false,
                    index_disk: None,
                });
                founders.own.push(OwnNode { position: founders.all.len(), settings });
            }
            founders.all.push(Founder { address, machine, weight });
        }
    }
    Ok(founders)
}

fn sizes(disks: &Disks, disk: &dyn Disk) -> Result<Vec<u64>, BackupError> {
    disks.data_disks().iter().map(|path| Ok(space_at(disk, path)?.total_bytes)).collect()
}

/// Whole percents of the largest size. Some file systems report a size that wavers as they fill, and an interrupted restore
/// continues only with the same weights.
fn weights(sizes: &[u64]) -> Vec<u32> {
    let largest = u128::from(sizes.iter().copied().fold(1, u64::max));
    let weight = |size: &u64| (u128::from(*size) * u128::from(FULL_WEIGHT) + largest / 2) / largest;
    sizes.iter().map(|size| u32::try_from(weight(size)).unwrap_or(FULL_WEIGHT).max(1)).collect()
}

pub(super) fn not_a_founder() -> BackupError {
    BackupError::Usage(
        "only a lone node or one of --peers is restored, and it needs the metadata and storage roles. Other nodes join \
         afterwards with empty data directories"
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::OsDisk;
    use esker_node::settings::Endpoint;

    #[test]
    fn machines_with_the_same_disks_name_the_same_founders() {
        for (own, positions) in [("a", [0, 2]), ("b", [1, 3])] {
            let disks = Disks::new(vec!["/d1".into(), "/d2".into()]);
            let mut settings = Settings { disks: Some(disks), ..Settings::default() };
            let (address, secret) = (format!("{own}:1"), "0123456789abcdef".to_owned());
            settings.cluster.endpoint =
                Some(Endpoint { listen: address.clone(), address, secret, old_secret: None, pki: None });
            settings.cluster.beginning = Beginning::Peers(vec!["a:1".to_owned(), "b:1".to_owned()]);
            let Founders { all, own } = of(&settings, &OsDisk).unwrap();
            let all: Vec<_> = all.iter().map(|founder| (founder.address.as_str(), founder.machine)).collect();
            assert_eq!(all, [("a:1/d1", 0), ("b:1/d1", 1), ("a:1/d2", 0), ("b:1/d2", 1)]);
            assert_eq!(own.iter().map(|node| node.position).collect::<Vec<_>>(), positions);
        }
    }

    #[test]
    fn weights_ignore_small_differences() {
        assert_eq!(weights(&[8000, 7990, 4000, 1]), [100, 100, 50, 1]);
    }
}
