//! Blobs that a repository has both whole and as shards. The digest in a shard's trailer tells whether the whole one is right.

use super::Shard;
use crate::{Error, Repository, TRANSFERS, file};
use bytes::Bytes;
use esker_types::BlobId;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use std::collections::BTreeMap;

/// What a blob's shards say about its file.
enum Verdict {
    Right,
    Wrong(Bytes),
    /// The file can't be read, or no shard of its length can.
    Unknown,
}

impl Repository {
    /// Sets aside the blobs that their shards contradict: a replica can pass its node's checksums and be wrong (erasure 10).
    /// Returns the files that now have their bytes.
    ///
    /// An empty file takes the place of each, since a bucket may refuse deletions. Like any file of the wrong length, it makes
    /// a restore join the shards, and a backup copy the blob again.
    pub async fn set_aside_wrong_blobs(&self) -> Result<Vec<String>, Error> {
        let mut kept = Vec::new();
        for folder in 0..=u8::MAX {
            let names = self.blob_files(folder).await?;
            let verdicts = stream::iter(shards_beside_blobs(&names))
                .map(|(blob, shards)| async move { self.compare(blob, &shards).await.map(|it| (blob, it)) });
            let mut verdicts = verdicts.buffer_unordered(TRANSFERS);
            while let Some((blob, verdict)) = verdicts.try_next().await? {
                let Verdict::Wrong(bytes) = verdict else { continue };
                let name = file::blob_name(blob);
                let aside = format!("{name}.wrong");
                self.write(&aside, &bytes).await?;
                self.sync().await?;
                self.write(&name, b"").await?;
                kept.push(aside);
            }
        }
        self.sync().await.map(|()| kept)
    }

    /// The shards among a folder's files whose whole blob is there too, intact and right.
    pub(crate) async fn redundant_shards(&self, names: &[String]) -> Result<Vec<String>, Error> {
        let redundant = stream::iter(shards_beside_blobs(names)).map(|(blob, shards)| async move {
            let is_right = matches!(self.compare(blob, &shards).await?, Verdict::Right);
            Ok::<_, Error>(if is_right { shards } else { Vec::new() })
        });
        redundant.buffer_unordered(TRANSFERS).try_concat().await
    }

    async fn compare(&self, blob: BlobId, shards: &[String]) -> Result<Verdict, Error> {
        let whole = self.read_if_intact(&file::blob_name(blob)).await?;
        let Some(whole) = whole.filter(|whole| !whole.is_empty()) else { return Ok(Verdict::Unknown) };
        let mut verdict = Verdict::Unknown;
        for name in shards {
            match self.read_if_intact(name).await?.map(Shard::parse) {
                Some(Ok(shard)) if shard.is_part_of(&whole) => return Ok(Verdict::Right),
                // With another length, either may be the wrong one. A restore knows the right length, and picks by it.
                Some(Ok(shard))
                    if shard.stripe.blob == blob && shard.stripe.layout.length() == whole.len() =>
                {
                    verdict = Verdict::Wrong(whole.clone());
                }
                _ => {}
            }
        }
        Ok(verdict)
    }
}

/// The blobs that have both a file and shards among these, with the names of the shards.
fn shards_beside_blobs(names: &[String]) -> Vec<(BlobId, Vec<String>)> {
    let mut shards: BTreeMap<BlobId, Vec<String>> = BTreeMap::new();
    for name in names {
        if let Some((blob, _)) = file::parse_shard_name(name) {
            shards.entry(blob).or_default().push(name.clone());
        }
    }
    names.iter().filter_map(|name| shards.remove_entry(&file::parse_blob_name(name)?)).collect()
}
