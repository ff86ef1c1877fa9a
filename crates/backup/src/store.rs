//! Where a repository's files are kept.

use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use esker_env::{Disk, DiskResult, OpenMode, Permissions, Random, read_file, spawn_blocking};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// No file is longer. The catalog of an index of a terabyte has half of this.
pub const FILE_BYTES_MAX: usize = 256 << 20;

/// How many files are looked for at a time.
const LOOKUPS: usize = 32;

/// What a store has under a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileState {
    /// Nothing.
    Missing,
    /// A file that can't be read until somebody restores it from an archive.
    Archived,
    /// A file of this length.
    Present(u64),
}

/// What became of a deleted file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Deletion {
    /// Its space is free.
    #[default]
    Freed,
    /// It is no longer listed, but the store keeps it as an old version.
    Hidden,
}

/// Names of files of one top-level folder, in ascending order.
pub type Names<'a> = &'a mut (dyn Iterator<Item = String> + Send);

/// Files by name, with `/` between folders.
#[async_trait]
pub trait Store: Send + Sync {
    /// Where it is, for people.
    fn location(&self) -> String;

    /// Writes a file, all of it or nothing.
    async fn put(&self, name: &str, file: Bytes) -> Result<(), Error>;

    /// Deletes a file, if it exists. After [`Error::Store`] that may still happen; after [`Error::Undeletable`] it won't.
    async fn delete(&self, name: &str) -> Result<Deletion, Error>;

    /// Whether a deletion may still take effect although it has returned, because only a retry was answered.
    fn has_stray_deletions(&self) -> bool {
        false
    }

    /// Makes all files and deletions durable, including those that an interrupted writer left.
    async fn sync(&self) -> Result<(), Error>;

    /// Reads a file, if it exists.
    async fn get(&self, name: &str) -> Result<Option<Bytes>, Error>;

    /// Looks for a file.
    async fn state(&self, name: &str) -> Result<FileState, Error>;

    /// Looks for many files. A store where each request is slow or billed lists them instead.
    async fn states(&self, names: Names<'_>) -> Result<Vec<FileState>, Error> {
        let lookups = names.map(|name| async move { self.state(&name).await });
        stream::iter(lookups).buffered(LOOKUPS).boxed().try_collect().await
    }

    /// The names within a folder, in any order.
    async fn list(&self, folder: &str) -> Result<Vec<String>, Error>;
}

/// A directory.
pub struct DirectoryStore {
    /// Its file system.
    pub disk: Arc<dyn Disk>,
    /// Its path. It is made with the first file.
    pub root: PathBuf,
    /// Names temporary files, since several writers may write the same file at once.
    pub random: Arc<dyn Random>,
}

impl DirectoryStore {
    async fn at<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(&dyn Disk, &Path) -> DiskResult<T> + Send + 'static,
    ) -> Result<T, Error> {
        let (disk, path) = (self.disk.clone(), self.root.join(name));
        let done = spawn_blocking(move || work(&*disk, &path)).await;
        done.map_err(|error| Error::Store(error.to_string()))?
            .map_err(|error| Error::Store(error.to_string()))
    }
}

#[async_trait]
impl Store for DirectoryStore {
    fn location(&self) -> String {
        self.root.display().to_string()
    }

    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        let temporary = format!(".{:016x}.tmp", self.random.u64());
        self.at(name, move |disk, path| {
            disk.create_dir_all(path.parent().unwrap_or(path))?;
            let temporary = path.with_file_name(temporary);
            let file = disk.open(&temporary, OpenMode::CreateNew(Permissions::OwnerOnly))?;
            let written = file.write_at(&bytes, 0).and_then(|()| file.sync_data());
            written.and_then(|()| disk.rename(&temporary, path)).inspect_err(|_| {
                // If this fails too, it only wastes space.
                let _ = disk.remove_file(&temporary);
            })
        })
        .await
    }

    async fn delete(&self, name: &str) -> Result<Deletion, Error> {
        let removed = self.at(name, |disk, path| Ok(or_empty(disk.remove_file(path)))).await?;
        removed.map_err(|error| Error::Undeletable { file: name.to_owned(), why: error.to_string() })?;
        Ok(Deletion::Freed)
    }

    async fn sync(&self) -> Result<(), Error> {
        let mut folders = vec![String::new(), "backups".to_owned(), "salvages".to_owned()];
        for parent in ["blobs", "pieces"] {
            folders.push(parent.to_owned());
            folders.extend(self.list(parent).await?.iter().map(|name| format!("{parent}/{name}")));
        }
        for folder in folders {
            self.at(&folder, |disk, path| or_empty(disk.sync_dir(path))).await?;
        }
        Ok(())
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, Error> {
        self.at(name, |disk, path| Ok(read_file(disk, path, FILE_BYTES_MAX as u64)?.map(Bytes::from))).await
    }

    async fn state(&self, name: &str) -> Result<FileState, Error> {
        let file = self.at(name, |disk, path| disk.metadata(path)).await?;
        Ok(file.map_or(FileState::Missing, |file| FileState::Present(file.len)))
    }

    async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        let entries = self.at(folder, |disk, path| or_empty(disk.list(path))).await?;
        let names = entries.into_iter().filter_map(|entry| entry.name.into_string().ok());
        // Temporary files are shown only where a prune sweeps them: in the subfolders of blobs and pieces.
        Ok(names
            .filter(|name| !name.starts_with('.') || (folder.contains('/') && is_temporary(name)))
            .collect())
    }
}

/// Whether this is a file that [`DirectoryStore::put`] has not finished.
pub(crate) fn is_temporary(name: &str) -> bool {
    let digits = name.rsplit('/').next().and_then(|name| name.strip_prefix('.')?.strip_suffix(".tmp"));
    digits.is_some_and(|digits| digits.len() == 16 && digits.bytes().all(|it| it.is_ascii_hexdigit()))
}

/// A folder that does not exist is like an empty one.
fn or_empty<T: Default>(result: DiskResult<T>) -> DiskResult<T> {
    result.or_else(|error| if error.is_not_found() { Ok(T::default()) } else { Err(error) })
}
