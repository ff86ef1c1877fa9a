//! Which coded data the survivors have saved, for the repair of an index that has lost its stripe rows.

use super::Shard;
use crate::{Error, Repository, TRANSFERS, file};
use esker_types::{BlobId, DataId};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use std::collections::BTreeMap;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Coded,
    All,
}

impl Repository {
    /// How many shards it has.
    pub async fn count_shards(&self) -> Result<u64, Error> {
        let mut count = 0;
        for folder in 0..=u8::MAX {
            count +=
                self.blob_files(folder).await?.iter().filter_map(|name| file::parse_shard_name(name)).count()
                    as u64;
        }
        Ok(count)
    }

    /// For all data that has a shard: its last blob, with that blob's length.
    pub async fn coded_ends(&self) -> Result<Vec<(BlobId, u64)>, Error> {
        self.ends(Scope::Coded).await
    }

    /// The same for all data.
    pub async fn all_ends(&self) -> Result<Vec<(BlobId, u64)>, Error> {
        self.ends(Scope::All).await
    }

    async fn ends(&self, scope: Scope) -> Result<Vec<(BlobId, u64)>, Error> {
        let mut ends = Vec::new();
        for folder in 0..=u8::MAX {
            let (names, mut coded) =
                (self.blob_files(folder).await?, BTreeMap::<DataId, Vec<(BlobId, &str)>>::new());
            for name in &names {
                if let Some((blob, _)) = file::parse_shard_name(name) {
                    coded.entry(blob.data).or_default().push((blob, name));
                }
            }
            // A last blob may be too short to be coded.
            for name in &names {
                if let Some(blob) = file::parse_blob_name(name)
                    && (scope == Scope::All || coded.contains_key(&blob.data))
                {
                    coded.entry(blob.data).or_default().push((blob, name));
                }
            }
            let mut found =
                stream::iter(coded.into_values()).map(|files| self.end_of(files)).buffered(TRANSFERS);
            while let Some(end) = found.try_next().await? {
                ends.extend(end);
            }
        }
        Ok(ends)
    }

    async fn end_of(&self, mut files: Vec<(BlobId, &str)>) -> Result<Option<(BlobId, u64)>, Error> {
        files.sort_unstable();
        for (blob, name) in files.into_iter().rev() {
            let length = match self.read_if_intact(name).await? {
                Some(whole) if name == file::blob_name(blob) => whole.len(),
                Some(shard) => Shard::parse(shard).map_or(0, |shard| shard.stripe.layout.length()),
                None => 0,
            };
            if length > 0 {
                return Ok(Some((blob, length as u64)));
            }
        }
        Ok(None)
    }

    pub(super) async fn blob_files(&self, folder: u8) -> Result<Vec<String>, Error> {
        let folder = file::blob_folder(folder);
        Ok(self.store.list(&folder).await?.into_iter().map(|name| format!("{folder}/{name}")).collect())
    }
}
