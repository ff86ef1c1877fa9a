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
        let mut best = self.catalog(name).await?;
        if best.origin == Origin::Live {
            return if best.skipped().is_empty() { Ok(best) } else { self.completed(best).await };
        }
        let (mut regular, mut unreadable) = (None, None);
        for older in self.names().await?.iter().filter(|older| older.as_str() < name) {
            match self.catalog(older).await {
                Ok(other) if other.cluster != best.cluster => {}
                Ok(mut other) if other.origin == Origin::Live => {
                    if let Some(earlier) = regular {
                        other.carry_over(earlier);
                    }
                    unreadable = unreadable.filter(|_| !other.skipped().is_empty());
                    regular = Some(other);
                }
                Ok(other) => best.merge(other),
                Err(error) if !error.is_unreadable_file() => return Err(error),
                Err(error) if older.ends_with(SALVAGED) => unreadable = Some(error),
                Err(_) => {}
            }
        }
        if let Some(regular) = regular {
            best.fill_from(regular);
        }
        unreadable.map_or(Ok(best), Err)
    }

    /// A partial backup with each skipped group from the best salvage, unless it has a later state of that group.
    pub async fn completed(&self, partial: Catalog) -> Result<Catalog, Error> {
        let mut best = partial.clone();
        best.further.clear();
        let mut unreadable = None;
        for name in self.names().await? {
            if !name.ends_with(SALVAGED) && unreadable.is_none() {
                continue;
            }
            match self.catalog(&name).await {
                Ok(other) if other.cluster != partial.cluster => {}
                Ok(other) if other.origin != Origin::Live => best.merge(other),
                Ok(other) if other.skipped().iter().any(|group| partial.skipped().contains(group)) => {}
                // The skipped groups still answered after that salvage.
                Ok(_) => unreadable = None,
                Err(error) if !error.is_unreadable_file() => return Err(error),
                Err(error) if name.ends_with(SALVAGED) => unreadable = Some(error),
                Err(_) => {}
            }
        }
        best.further.retain(|group, _| partial.skipped().contains(group));
        best.fill_from(partial.clone());
        unreadable.map_or(Ok(Catalog { further: best.further, ..partial }), Err)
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
