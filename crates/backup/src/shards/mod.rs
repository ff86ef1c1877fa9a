//! Shards in a repository: a salvage saves them, and a restore joins them (erasure 29).
//!
//! Only their trailers identify them. The salvaged index may be older than the stripes, and a backup has no stripe rows anyway.

mod compare;
mod survey;
#[cfg(test)]
mod tests;

use crate::{Copied, Error, Repository, file};
use bytes::Bytes;
use esker_env::spawn_blocking;
use esker_erasure::{Digest, JoinError, ShardError, Stripe, Trailer};
use esker_types::BlobId;
use futures::lock::Mutex;
use std::collections::BTreeMap;

/// A shard that matches its own trailer.
pub struct Shard {
    stripe: Stripe,
    number: usize,
    bytes: Bytes,
}

impl Shard {
    /// Identifies and verifies a whole shard.
    pub fn parse(bytes: Bytes) -> Result<Shard, ShardError> {
        let Trailer { stripe, number, .. } = Trailer::decode(&bytes)?;
        stripe.verify(number, &bytes)?;
        Ok(Shard { stripe, number, bytes })
    }

    /// Whether these are the bytes that it was coded from.
    fn is_part_of(&self, whole: &[u8]) -> bool {
        whole.len() == self.stripe.layout.length() && Digest::of(whole) == self.stripe.digest
    }
}

impl Repository {
    /// Saves a shard, unless the repository has it or the whole blob that it was coded from. Returns what that took.
    pub async fn copy_shard(&self, shard: &Shard) -> Result<Copied, Error> {
        let (blob, bytes) = (shard.stripe.blob, shard.bytes.len() as u64);
        let name = file::shard_name(blob, Digest::of(&shard.bytes).0);
        let whole = self.read_if_intact(&file::blob_name(blob)).await?;
        if whole.is_some_and(|whole| shard.is_part_of(&whole)) || self.has(&name, bytes).await? {
            return Ok(Copied { bytes, ..Copied::default() });
        }
        self.write(&name, &shard.bytes).await?;
        Ok(Copied { bytes, new_bytes: bytes, ..Copied::default() })
    }

    /// A reader for the blobs that the repository has now.
    pub fn blob_reader(&self) -> BlobReader<'_> {
        BlobReader { repository: self, listed: Mutex::default() }
    }
}

/// Reads blobs, and joins those that only have shards. It remembers the shards of one folder, so it is fastest in the order of
/// [`Repository::blobs_by_folder`].
pub struct BlobReader<'a> {
    repository: &'a Repository,
    listed: Mutex<Listing>,
}

/// The shards in a folder.
#[derive(Default)]
struct Listing {
    folder: Option<u8>,
    /// The blob and the digest of each, sorted.
    shards: Vec<(BlobId, [u8; 16])>,
}

impl BlobReader<'_> {
    /// A blob's bytes, verified.
    ///
    /// # Errors
    /// [`Error::Damaged`] if its file is missing or damaged, and too few intact shards are left.
    pub async fn read(&self, blob: BlobId, length: u64) -> Result<Bytes, Error> {
        let name = file::blob_name(blob);
        let damage = match self.repository.read(&name).await {
            Ok(bytes) if bytes.len() as u64 == length => return Ok(bytes),
            Ok(_) => Error::damaged(&name, "has the wrong length"),
            Err(damage @ (Error::Damaged { .. } | Error::Archived(_))) => damage,
            Err(error) => return Err(error),
        };
        self.join(blob, length).await?.ok_or(damage)
    }

    /// Reads a blob's shards until those of one stripe give its bytes. It has several stripes if it was being recoded.
    pub(crate) async fn join(&self, blob: BlobId, length: u64) -> Result<Option<Bytes>, Error> {
        let failed = |why: String| Error::Join { file: file::blob_name(blob), why };
        let mut stripes: BTreeMap<Stripe, Vec<(usize, Bytes)>> = BTreeMap::new();
        for name in self.shard_names(blob).await? {
            let bytes = match self.repository.read(&name).await {
                Err(Error::Damaged { .. }) => continue,
                read => read?,
            };
            let Ok(Shard { stripe, number, bytes }) = Shard::parse(bytes) else { continue };
            if stripe.blob != blob || stripe.layout.length() as u64 != length {
                continue;
            }
            let shards = stripes.entry(stripe).or_default();
            shards.push((number, bytes));
            if shards.len() < stripe.layout.coder().data() {
                continue;
            }
            let shards = shards.clone();
            let joined = spawn_blocking(move || decode(&stripe, &shards)).await;
            match joined.map_err(|error| failed(error.to_string()))? {
                Ok(bytes) => return Ok(Some(bytes)),
                Err(JoinError::TooFewShards(_) | JoinError::WrongDigest) => {}
                Err(JoinError::CheckFailed(error)) => return Err(failed(error.to_string())),
            }
        }
        Ok(None)
    }

    async fn shard_names(&self, blob: BlobId) -> Result<Vec<String>, Error> {
        let (mut listed, folder) = (self.listed.lock().await, file::folder_of(blob.data));
        if listed.folder != Some(folder) {
            let names = self.repository.blob_files(folder).await?;
            let mut shards: Vec<_> = names.iter().filter_map(|name| file::parse_shard_name(name)).collect();
            shards.sort_unstable();
            *listed = Listing { folder: Some(folder), shards };
        }
        let from_first = &listed.shards[listed.shards.partition_point(|(of, _)| *of < blob)..];
        let own = from_first.iter().take_while(|(of, _)| *of == blob);
        Ok(own.map(|(_, digest)| file::shard_name(blob, *digest)).collect())
    }
}

fn decode(stripe: &Stripe, shards: &[(usize, Bytes)]) -> Result<Bytes, JoinError> {
    let shards: Vec<_> = shards.iter().map(|(number, bytes)| (*number, &bytes[..])).collect();
    let mut buffer = vec![0; stripe.layout.buffer_length()];
    esker_erasure::join(stripe, &shards, &mut buffer)?;
    buffer.truncate(stripe.layout.length());
    Ok(buffer.into())
}
