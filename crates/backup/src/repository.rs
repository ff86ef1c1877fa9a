//! The files of a repository, and the backups in it.

use crate::catalog::SALVAGED;
use crate::{Catalog, Error, FileState, Origin, Store, file};
use bytes::Bytes;
use esker_types::BlobId;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};

/// What it takes for a file to count as present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// It has the right length.
    Length,
    /// It is read, and its checksum is right.
    Content,
}

/// A place with backups.
pub struct Repository {
    pub(crate) store: Box<dyn Store>,
    pub(crate) check: Check,
}

impl Repository {
    /// The repository in a store, which may be empty.
    pub fn new(store: Box<dyn Store>, check: Check) -> Repository {
        Repository { store, check }
    }

    /// Where it is, for people.
    pub fn location(&self) -> String {
        self.store.location()
    }

    /// The names of the finished backups, oldest first.
    pub async fn names(&self) -> Result<Vec<String>, Error> {
        let mut names = self.store.list("backups").await?;
        // File managers and sync tools leave files of their own.
        names.retain(|name| Catalog::is_name(name));
        names.sort_unstable();
        Ok(names)
    }

    /// The backup with this name.
    pub async fn catalog(&self, name: &str) -> Result<Catalog, Error> {
        let name = format!("backups/{name}");
        // Its checksum is right, so what can't be read was written that way.
        Catalog::decode(self.read(&name).await?).map_err(|_| Error::Newer(name))
    }

    /// The newest backup, [merged](Self::merged). If that is damaged, no older one silently takes its place.
    pub async fn newest(&self) -> Result<Catalog, Error> {
        self.merged(&self.names().await?.pop().ok_or_else(|| Error::NoBackup(self.location()))?).await
    }

    /// The backup with this name. If it was salvaged, each group is the best of its cluster's backups up to it.
    ///
    /// The log decides, as in an election: a deposed leader may have later entries that nobody acknowledged.
    ///
    /// # Errors
    /// Also for an unreadable catalog that may be the best survivor's: a salvaged one that follows the last complete backup.
    pub async fn merged(&self, name: &str) -> Result<Catalog, Error> {
        let base = self.catalog(name).await?;
        if base.origin == Origin::Live {
            return if base.skipped().is_empty() { Ok(base) } else { self.completed(base).await };
        }
        let mut names = self.names().await?;
        names.retain(|older| older.as_str() < name);
        let (mut best, mut regular) = (base.clone(), None::<Catalog>);
        self.read_sources(&base, &names, |mut other| {
            if other.origin == Origin::Live {
                if let Some(earlier) = regular.take() {
                    other.carry_over(earlier);
                }
                regular = Some(other);
            } else {
                best.merge(other);
            }
        })
        .await?;
        if let Some(regular) = regular {
            best.fill_from(regular);
        }
        Ok(best)
    }

    /// A partial backup with each skipped group from the best salvage, unless it has a later state of that group.
    pub async fn completed(&self, partial: Catalog) -> Result<Catalog, Error> {
        let mut best = partial.clone();
        best.further.clear();
        let names = self.names().await?;
        self.read_sources(&partial, &names, |other| {
            if other.origin != Origin::Live {
                best.merge(other);
            }
        })
        .await?;
        best.further.retain(|group, _| partial.skipped().contains(group));
        best.fill_from(partial.clone());
        Ok(Catalog { further: best.further, ..partial })
    }

    /// Passes to `take` the backups among `names` that may have better groups than `base`. Any group of a salvage can be
    /// replaced, but of a partial backup only the skipped ones, and only from a salvage.
    ///
    /// # Errors
    /// Also for an unreadable salvage, unless all those groups still answered for a later backup.
    async fn read_sources(
        &self,
        base: &Catalog,
        names: &[String],
        mut take: impl FnMut(Catalog),
    ) -> Result<(), Error> {
        let is_partial = base.origin == Origin::Live;
        let mut unreadable = None;
        for name in names {
            let is_salvage = name.ends_with(SALVAGED);
            if is_partial && !is_salvage && unreadable.is_none() {
                continue;
            }
            match self.catalog(name).await {
                Ok(other) if other.cluster != base.cluster => {}
                Ok(other) => {
                    let lacks_group =
                        other.skipped().iter().any(|group| !is_partial || base.skipped().contains(group));
                    if other.origin == Origin::Live && !lacks_group {
                        unreadable = None;
                    }
                    take(other);
                }
                Err(error) if !error.is_unreadable_file() => return Err(error),
                Err(error) if is_salvage => unreadable = Some(error),
                Err(_) => {}
            }
        }
        unreadable.map_or(Ok(()), Err)
    }

    /// Makes everything durable that was copied so far.
    pub async fn sync(&self) -> Result<(), Error> {
        self.store.sync().await
    }

    pub(crate) async fn write(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        self.store.put(name, file::encode(name, content)).await
    }

    pub(crate) async fn read(&self, name: &str) -> Result<Bytes, Error> {
        file::decode(name, &self.store.get(name).await?.ok_or_else(|| Error::damaged(name, "is missing"))?)
    }

    /// None if the file is missing, damaged or archived.
    pub(crate) async fn read_if_intact(&self, name: &str) -> Result<Option<Bytes>, Error> {
        match self.read(name).await {
            Err(Error::Damaged { .. } | Error::Archived(_)) => Ok(None),
            read => read.map(Some),
        }
    }

    /// Whether a file with so much content is present.
    pub(crate) async fn has(&self, name: &str, length: u64) -> Result<bool, Error> {
        let state = match self.check {
            Check::Length => self.store.state(name).await?,
            Check::Content => self.verify(name).await?,
        };
        Ok(state == file::state_with(length))
    }

    /// What the repository has of each of these blobs.
    pub(crate) async fn states(
        &self,
        blobs: &[(BlobId, u64)],
        check: Check,
    ) -> Result<Vec<FileState>, Error> {
        if check == Check::Content {
            let reads = blobs.iter().map(|(blob, _)| async { self.verify(&file::blob_name(*blob)).await });
            return stream::iter(reads).buffered(crate::TRANSFERS).try_collect().await;
        }
        let mut order: Vec<usize> = (0..blobs.len()).collect();
        order.sort_unstable_by(|a, b| file::by_name(blobs[*a].0, blobs[*b].0));
        let found = self.store.states(&mut order.iter().map(|at| file::blob_name(blobs[*at].0))).await?;
        let mut states = vec![FileState::Missing; blobs.len()];
        order.into_iter().zip(found).for_each(|(at, state)| states[at] = state);
        Ok(states)
    }

    /// Reads a file. A damaged one is as good as missing.
    async fn verify(&self, name: &str) -> Result<FileState, Error> {
        match self.read(name).await {
            Err(Error::Damaged { .. }) => Ok(FileState::Missing),
            Err(Error::Archived(_)) => Ok(FileState::Archived),
            read => Ok(file::state_with(read?.len() as u64)),
        }
    }
}
