//! Whether a restore fits on this machine's disks.

use super::BackupError;
use super::founders::OwnNode;
use super::new_cluster::{Form, NewCluster};
use esker_backup::Repository;
use esker_cli::format::bytes;
use esker_env::{Disk, DiskResult, DiskSpace};
use esker_types::{ErasureMode, NodeId};
use futures::TryStreamExt as _;
use std::collections::BTreeMap;
use std::path::Path;

/// The space of the file system that has this directory, or would have it.
pub(super) fn space_at(disk: &dyn Disk, path: &Path) -> DiskResult<DiskSpace> {
    match (disk.space(path), path.parent()) {
        (Err(error), Some(parent)) if error.is_not_found() => {
            space_at(disk, if parent.as_os_str().is_empty() { Path::new(".") } else { parent })
        }
        (space, _) => space,
    }
}

/// Refuses a restore whose data alone exceeds the free space, rather than fail hours later.
pub(super) async fn check(
    repository: &Repository,
    cluster: &NewCluster<'_>,
    own: &[OwnNode],
    disk: &dyn Disk,
) -> Result<(), BackupError> {
    let shares = shares(repository, cluster).await?;
    // By the file systems that nodes use, since several `--disk`s may share one.
    let mut needs: BTreeMap<Vec<u64>, u64> = BTreeMap::new();
    for OwnNode { position, settings } in own {
        let (dirs, mut free) = (&settings.data_dirs, BTreeMap::new());
        for dir in [&dirs.system].into_iter().chain(&dirs.others) {
            let space = space_at(disk, dir)?;
            // Those with a margin may compress, so only the attempt can tell.
            let usable = match space.margin {
                Some(_) => u64::MAX,
                None => space.available_bytes.saturating_sub(settings.free_space().bytes(space)),
            };
            free.insert(space.file_system, usable);
        }
        let needed = needs.entry(free.keys().copied().collect()).or_default();
        *needed += shares.get(&cluster.members[*position].0).copied().unwrap_or_default();
        let free = free.into_values().fold(0, u64::saturating_add);
        if *needed > free {
            return Err(BackupError::Refused(format!(
                "nothing was restored: {} has room for {}, but needs {}. {}",
                dirs.system.display(),
                bytes(free),
                bytes(*needed),
                remedy(cluster)
            )));
        }
    }
    Ok(())
}

/// What to do about disks that are too small.
pub(super) fn remedy(cluster: &NewCluster<'_>) -> &'static str {
    match cluster.erasure {
        ErasureMode::Off => {
            "Use more or larger disks. On four or more nodes or --disks, --erasure auto takes less room than replicas; a \
             store that was erasure-coded needs it to fit back"
        }
        ErasureMode::Auto | ErasureMode::Code(_) => {
            "Use more or larger disks, or give --erasure a code with more data shards"
        }
    }
}

/// The bytes that each node gets.
async fn shares(
    repository: &Repository,
    cluster: &NewCluster<'_>,
) -> Result<BTreeMap<NodeId, u64>, BackupError> {
    let (mut shares, mut batches) = (BTreeMap::new(), repository.blobs(cluster.catalog));
    while let Some(blobs) = batches.try_next().await? {
        for (blob, length) in blobs.into_iter().filter(|(blob, _)| !cluster.lost.contains(&blob.data)) {
            let (nodes, bytes) = match cluster.form_of(blob, length) {
                Some(Form::Replicas(group)) => (cluster.replicas(group), length),
                Some(Form::Stripe(code, shards)) => {
                    (shards.iter().map(|shard| shard.node).collect(), length.div_ceil(code.data() as u64))
                }
                None => continue,
            };
            nodes.into_iter().for_each(|node| *shares.entry(node).or_default() += bytes);
        }
    }
    Ok(shares)
}
