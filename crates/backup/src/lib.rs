//! Backups of a whole cluster: their format, and how they are written and read.
//!
//! A [`Repository`] holds any number of backups, which share their files:
//!
//! ```text
//! backups/NAME                 a catalog: what one backup is of, and its pieces
//! pieces/XX/SHA256             a run of the index's rows, or of the list of the data that they use
//! blobs/XX/DATA-CHUNK          a blob, as storage nodes keep it
//! blobs/XX/DATA-CHUNK.DIGEST   a shard of that blob, which a salvage saved
//! leases/HOLDER-STATE          who is changing the repository
//! salvages/CLUSTER             a mark that keeps prunes from deleting blobs
//! ```
//!
//! **Architecture Invariant:** a file's name decides its content, so backups don't exclude one another, and a file that
//! exists is not written again. Only a prune excludes them, by a [`Lease`].
//!
//! **Architecture Invariant:** a backup exists once its catalog does, and that is written after all else is durable.

mod catalog;
mod file;
mod lease;
mod piece;
mod prune;
mod read;
mod repository;
mod shards;
mod store;
#[cfg(test)]
mod tests;
pub mod wire;
mod write;

pub use catalog::{Catalog, Extent, Origin};
pub use lease::{Lease, Purpose};
pub use prune::Pruned;
pub use repository::{Check, Repository};
pub use shards::{BlobReader, Shard};
pub use store::{Deletion, DirectoryStore, FILE_BYTES_MAX, FileState, Names, Store};
pub use write::{BlobSource, Copied, IndexWriter};

use bytes::Bytes;
use esker_index::rows::RowsError;

/// A row of the index: key and value.
pub type Row = (Bytes, Bytes);

/// How many blobs are copied at a time. Each is held in memory.
pub const TRANSFERS: usize = 8;

/// Why a backup can't be written or read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The directory or bucket failed.
    #[error("can't use the backup repository: {0}")]
    Store(String),
    /// What is being backed up failed.
    #[error("can't read what is to be backed up: {0}")]
    Source(String),
    /// A file is gone, or is not what was written.
    #[error("the backup is damaged: {file} {what}")]
    Damaged {
        /// Its name in the repository.
        file: String,
        /// What is wrong with it.
        what: &'static str,
    },
    /// A file is in a storage class that can't be read.
    #[error(
        "{0} is in an archive storage class, such as Glacier. Restore the repository's files from the archive, then try again"
    )]
    Archived(String),
    /// A file has a format that this release does not know.
    #[error("{0} was written by a later release of Esker: use that release")]
    Newer(String),
    /// No backup was finished at this location.
    #[error(
        "there is no finished backup in {0}. Give the location that `esker backup` printed, which has the folder backups/; \
         if that command was interrupted, run it again"
    )]
    NoBackup(String),
    /// A prune met a backup that is damaged.
    #[error(
        "nothing was pruned, because the backup {backup} is damaged: {file} {what}. Check it with `esker restore --check \
         --backup {backup}`. `esker backup --repair` replaces damaged files that the cluster still has; otherwise delete \
         backups/{backup} to give it up"
    )]
    Unprunable {
        /// Its name.
        backup: String,
        /// What is damaged.
        file: String,
        /// What is wrong with it.
        what: &'static str,
    },
    /// The store refused to delete a file.
    #[error("can't delete {file}: {why}")]
    Undeletable {
        /// Its name in the repository.
        file: String,
        /// The store's reason, and the remedy.
        why: String,
    },
    /// Others may no longer respect a [`Lease`].
    #[error(
        "the lease on the repository was not renewed for 20 minutes, because the command was suspended or the repository did \
         not answer. Run the command again"
    )]
    LeaseLapsed,
    /// A conflicting lease could be in the way for any length of time.
    #[error(
        "the lease {0} expires more than 75 minutes from now, so this machine's clock or its holder's is wrong. Correct the \
         clock. If the holder no longer runs, delete the files in leases/ that begin with the same 16 digits"
    )]
    LeaseAhead(String),
    /// A prune may have run during a backup.
    #[error(
        "this command's lease was removed from the repository, so a prune may have deleted files that the backup needs. Check \
         the clocks of the machines that use the repository, delete backups/{backup} if it exists, and run the command again"
    )]
    LeaseRemoved {
        /// Its name.
        backup: String,
    },
    /// Shards could not be joined, through no fault of theirs.
    #[error("can't join the shards of {file}: {why}")]
    Join {
        /// The name of their blob in the repository.
        file: String,
        /// What failed.
        why: String,
    },
    /// A row can't be understood.
    #[error("{0}. If the cluster runs a later release of Esker, use that release")]
    Row(#[from] RowsError),
}

impl Error {
    /// Whether it concerns one file only, and trying again would not help.
    pub fn is_unreadable_file(&self) -> bool {
        matches!(self, Error::Damaged { .. } | Error::Archived(_) | Error::Newer(_))
    }

    fn damaged(file: &str, what: &'static str) -> Error {
        Error::Damaged { file: file.to_owned(), what }
    }
}
