//! Removes old backups, and then the files that no remaining backup uses.
//!
//! Nothing is deleted before the remaining backups have been read, and no other file before the catalogs are durably gone. So
//! an interrupted prune leaves only unused files, which the next one finds.

mod plan;
#[cfg(test)]
mod tests;

use crate::catalog::SALVAGED;
use crate::piece::PieceId;
use crate::store::is_temporary;
use crate::{Catalog, Deletion, Error, Lease, Repository, TRANSFERS, file};
use esker_types::{ClusterId, DataId};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use plan::{Listed, Plan};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// The ids in so many pieces take about 170 MiB. With more, the folders of blobs are swept in several passes.
const PIECES_PER_PASS: usize = if cfg!(test) { 1 } else { 1024 };

const SALVAGES: &str = "salvages";

/// What a prune did.
#[derive(Debug, Default)]
pub struct Pruned {
    /// The file of the lease that kept it from doing anything.
    pub rival: Option<String>,
    /// The backups that it removed.
    pub removed: Vec<String>,
    /// The backups that it never removes: salvaged ones, and those of other clusters.
    pub exempt: Vec<String>,
    /// The backups that it left because they may be of another store with the same cluster id.
    pub unrecognized: Vec<String>,
    /// The marks of salvages. If there are any, it deleted no blobs.
    pub salvages: Vec<String>,
    /// How many files of coded data it kept although no backup names them, because a salvaged index may have lost their rows.
    pub nameless: u64,
    /// How many pieces and blobs it deleted.
    pub files: u64,
    /// What became of them.
    pub deletion: Deletion,
}

/// The pieces that the remaining backups use.
#[derive(Default)]
struct Used {
    pieces: BTreeSet<PieceId>,
    /// Those among them that list data.
    data: BTreeSet<PieceId>,
}

impl Lease<'_> {
    /// Keeps prunes from deleting blobs until the operator removes the mark. A survivor's blobs may be needed by an index that
    /// another survivor adds much later.
    pub async fn mark_salvage(&self, cluster: ClusterId) -> Result<(), Error> {
        self.repository().write(&format!("{SALVAGES}/{cluster}"), b"").await?;
        self.repository().sync().await
    }

    /// Keeps the newest `keep` backups of the cluster of `fresh`, a backup that has just succeeded. Only those count that
    /// `is_own` knows to be of the same store. `lost` is the data that `fresh` lacks, whose loss was accepted.
    pub async fn prune(
        &self,
        fresh: &Catalog,
        is_own: &dyn Fn(&Catalog) -> bool,
        lost: &BTreeSet<DataId>,
        keep: NonZeroUsize,
    ) -> Result<Pruned, Error> {
        let (repository, others) = (self.repository(), self.others().await?);
        if others.rival.is_some() {
            return Ok(Pruned { rival: others.rival, ..Pruned::default() });
        }
        // First, so that a holder whose lease only looks spent by this clock is either in the plan or fails to commit.
        self.delete(&others.spent).await?;
        let plan = repository.plan(&fresh.name(), is_own, keep).await?;
        let used = repository.read_remaining(&plan).await?;
        repository.refuse_missing_blobs(&plan, &used, lost).await?;

        let catalogs: Vec<_> = plan.removed.iter().map(|name| format!("backups/{name}")).collect();
        let deletion = self.delete(&catalogs).await?;
        // Also for catalogs that somebody else has deleted: none may return after a power cut, without its files.
        repository.sync().await?;
        let Plan { removed, exempt, unrecognized, .. } = plan;
        let mut pruned = Pruned { removed, exempt, unrecognized, deletion, ..Pruned::default() };

        let folders: Vec<u8> = (0..=u8::MAX).collect();
        self.sweep("pieces", &folders, |name| plan::is_unused_piece(name, &used.pieces), &mut pruned).await?;
        let salvages = repository.store.list(SALVAGES).await?;
        pruned.salvages = salvages.iter().map(|name| format!("{SALVAGES}/{name}")).collect();
        if !pruned.salvages.is_empty() {
            return Ok(pruned);
        }
        let passes = used.data.len().div_ceil(PIECES_PER_PASS).max(1);
        for folders in folders.chunks(folders.len().div_ceil(passes)) {
            let data = repository.data_in(folders, &used.data).await?;
            self.sweep("blobs", folders, |name| plan::is_unused_blob(name, &data), &mut pruned).await?;
        }
        Ok(pruned)
    }

    async fn sweep(
        &self,
        parent: &str,
        folders: &[u8],
        is_unused: impl Fn(&str) -> bool,
        pruned: &mut Pruned,
    ) -> Result<(), Error> {
        for folder in folders.iter().map(|folder| format!("{parent}/{folder:02x}")) {
            let names = self.repository().store.list(&folder).await?;
            let names = names.into_iter().map(|name| format!("{folder}/{name}"));
            let (mut unused, used): (Vec<String>, Vec<String>) =
                names.partition(|name| is_unused(name) || is_temporary(name));
            if pruned.exempt.iter().any(|backup| backup.ends_with(SALVAGED)) {
                pruned.nameless += plan::spare_coded_data(&mut unused);
            }
            unused.extend(self.repository().redundant_shards(&used).await?);
            pruned.deletion = pruned.deletion.max(self.delete(&unused).await?);
            pruned.files += unused.len() as u64;
        }
        Ok(())
    }
}

impl Repository {
    async fn plan(
        &self,
        fresh: &str,
        is_own: &dyn Fn(&Catalog) -> bool,
        keep: NonZeroUsize,
    ) -> Result<Plan, Error> {
        let mut backups = Vec::new();
        for name in self.names().await? {
            let catalog = self.catalog(&name).await.map_err(unreadable(&name))?;
            backups.push(Listed {
                name,
                cluster: catalog.cluster,
                origin: catalog.origin,
                is_own: is_own(&catalog),
            });
        }
        plan::plan(&backups, fresh, keep).ok_or_else(|| {
            Error::Store(format!("it does not list the backup {fresh}, which was just written"))
        })
    }

    /// Reads each piece of the remaining backups once.
    async fn read_remaining(&self, plan: &Plan) -> Result<Used, Error> {
        let mut used = Used::default();
        for name in plan.kept.iter().chain(&plan.exempt).chain(&plan.unrecognized) {
            let catalog = self.catalog(name).await.map_err(unreadable(name))?;
            used.data.extend(catalog.all_data());
            let pieces = catalog.groups().flat_map(|(_, part)| part.rows.iter().chain(&part.data));
            let unread = pieces.filter(|id| used.pieces.insert(**id));
            let reads = stream::iter(unread).map(|id| self.piece(*id)).buffer_unordered(TRANSFERS);
            reads.try_for_each(async |_| Ok(())).await.map_err(unreadable(name))?;
        }
        Ok(used)
    }

    /// A backup that lacks data must not take the place of an older one. Exempt backups take nobody's place.
    async fn refuse_missing_blobs(
        &self,
        plan: &Plan,
        used: &Used,
        lost: &BTreeSet<DataId>,
    ) -> Result<(), Error> {
        let pieces: Vec<_> = used.data.iter().copied().collect();
        let missing = &self.missing_from(&pieces).await? - lost;
        if missing.is_empty() {
            return Ok(());
        }
        for name in &plan.kept {
            let losses = self.losses(&self.catalog(name).await?, missing.clone()).await?;
            if losses.iter().any(|loss| !loss.is_accepted) {
                return Err(unreadable(name)(Error::damaged("the data of some objects", "is missing")));
            }
        }
        Ok(())
    }

    /// The data that these pieces list and that belongs into these folders, sorted. `folders` is sorted, too.
    async fn data_in(&self, folders: &[u8], pieces: &BTreeSet<PieceId>) -> Result<Vec<DataId>, Error> {
        let mut lists = stream::iter(pieces).map(|id| self.blobs_in(*id)).buffer_unordered(TRANSFERS);
        let mut data = Vec::new();
        while let Some(blobs) = lists.try_next().await? {
            let firsts = blobs.into_iter().filter(|(blob, _)| blob.chunk == 0).map(|(blob, _)| blob.data);
            data.extend(firsts.filter(|data| folders.binary_search(&file::folder_of(*data)).is_ok()));
        }
        data.sort_unstable();
        Ok(data)
    }
}

/// Blames a backup for damage to its files. Other errors have other remedies.
fn unreadable(backup: &str) -> impl Fn(Error) -> Error {
    move |error| match error {
        Error::Damaged { file, what } => Error::Unprunable { backup: backup.to_owned(), file, what },
        error => error,
    }
}
