//! Decides which backups and files a prune deletes.

use crate::catalog::PARTIAL;
use crate::piece::PieceId;
use crate::{Origin, file};
use esker_types::{ClusterId, DataId};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// A backup, as far as the plan depends on it.
pub(super) struct Listed {
    pub(super) name: String,
    pub(super) cluster: ClusterId,
    pub(super) origin: Origin,
    /// Whether it is known to be of the store that prunes, if it has that store's cluster id.
    pub(super) is_own: bool,
}

/// The names of all backups, by their fate.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// The newest ones of the cluster.
    pub(super) kept: Vec<String>,
    /// Those that were salvaged or are of another cluster. They stay, because each may be all that is left of a lost cluster.
    pub(super) exempt: Vec<String>,
    /// Those with the cluster's id that may be of another store. They stay, too.
    pub(super) unrecognized: Vec<String>,
    pub(super) removed: Vec<String>,
}

/// Keeps the newest backups of the cluster that `fresh` is of, and in any case `fresh`, which is known to be whole.
/// `backups` are in the order of their names. None if they lack `fresh`: such a list may lack others, too.
pub(super) fn plan(backups: &[Listed], fresh: &str, keep: NonZeroUsize) -> Option<Plan> {
    let cluster = backups.iter().find(|backup| backup.name == fresh)?.cluster;
    let is_regular = |backup: &Listed| backup.cluster == cluster && backup.origin == Origin::Live;
    let counts = |backup: &Listed| is_regular(backup) && backup.is_own;
    // However long a group was down, its complete backups are pushed out only by complete ones.
    let displaces = |backup: &&Listed| counts(backup) && !backup.name.ends_with(PARTIAL);
    let mut plan = Plan::default();
    for (at, backup) in backups.iter().enumerate() {
        let is_recent = backups[at + 1..].iter().filter(displaces).nth(keep.get() - 1).is_none();
        let fate = match counts(backup) {
            false if is_regular(backup) => &mut plan.unrecognized,
            false => &mut plan.exempt,
            true if is_recent || backup.name == fresh => &mut plan.kept,
            true => &mut plan.removed,
        };
        fate.push(backup.name.clone());
    }
    Some(plan)
}

/// Whether a file is a piece, and not one of these.
pub(super) fn is_unused_piece(name: &str, used: &BTreeSet<PieceId>) -> bool {
    PieceId::parse(name).is_some_and(|id| !used.contains(&id))
}

/// Whether a file is a blob or a shard, and not of this data, which is sorted.
pub(super) fn is_unused_blob(name: &str, used: &[DataId]) -> bool {
    data_of(name).is_some_and(|data| used.binary_search(&data).is_err())
}

/// Takes the shards out of a folder's unused files, and the whole blobs of the same data. Returns how many they are.
pub(super) fn spare_coded_data(unused: &mut Vec<String>) -> u64 {
    let coded: BTreeSet<DataId> =
        unused.iter().filter_map(|name| Some(file::parse_shard_name(name)?.0.data)).collect();
    unused.extract_if(.., |name| data_of(name).is_some_and(|data| coded.contains(&data))).count() as u64
}

fn data_of(name: &str) -> Option<DataId> {
    file::parse_blob_name(name).or_else(|| Some(file::parse_shard_name(name)?.0)).map(|blob| blob.data)
}
