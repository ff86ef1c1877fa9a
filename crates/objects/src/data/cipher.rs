//! Encrypted data: the keys of its streams, and reading it.
//!
//! Everything that reads an object goes through [`ObjectReader`](super::read::ObjectReader), and so through here. No block crosses the
//! end of a blob, so each blob is decrypted, and recovered if it has to be, on its own.

use crate::telemetry::count_unopened_block;
use bytes::Bytes;
use esker_env::Random;
use esker_index::records::DataEncryption;
use esker_rpc::{BlobInfo, BlobReader, BlobStore, StorageError};
use esker_seal::{
    BLOCK_BYTES, CipherKey, DataIdentity, EncryptionMode, Opener, SEALED_BLOCK_BYTES, Salt, Sealer,
    StreamKey, opened_length, stored_range,
};
use esker_types::{BlobId, ByteRange, CHUNK_BYTES, DataId, ETag, Extent};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use std::collections::HashMap;
use std::sync::Arc;

/// Bytes of plaintext in a full blob of encrypted data.
pub(super) const PLAIN_CHUNK_BYTES: u64 = CHUNK_BYTES / SEALED_BLOCK_BYTES as u64 * BLOCK_BYTES as u64;

/// The key of an object's data, out of its envelope.
#[derive(Clone, Debug)]
pub struct DataKey {
    pub(crate) key: CipherKey,
    pub(crate) identity: DataIdentity,
    /// The kind of key that sealed it.
    pub mode: EncryptionMode,
}

impl DataKey {
    /// A key for new data.
    pub(crate) fn draw(random: &dyn Random, mode: EncryptionMode) -> DataKey {
        DataKey { key: CipherKey::new(draw(random)), identity: DataIdentity(draw(random)), mode }
    }

    /// A sealer for one more stream of the data, and the salt that must be stored with it.
    pub(crate) fn stream(&self, random: &dyn Random) -> (Sealer, Salt) {
        let salt = Salt(draw(random));
        (self.sealer(&salt), salt)
    }

    /// A sealer for the stream with this salt. It must be given the same bytes every time.
    pub(crate) fn sealer(&self, salt: &Salt) -> Sealer {
        Sealer::new(StreamKey::new(&self.key, salt))
    }

    /// The entity tag of data with this MD5. With a client's key it is random, since lists show it without the key.
    pub(crate) fn etag(&self, random: &dyn Random, of_bytes: ETag) -> ETag {
        match self.mode {
            EncryptionMode::Customer => ETag::of_body(draw(random)),
            EncryptionMode::Managed | EncryptionMode::Named => of_bytes,
        }
    }
}

/// Random bytes.
pub(crate) fn draw<const N: usize>(random: &dyn Random) -> [u8; N] {
    let mut bytes = [0; N];
    random.fill(&mut bytes);
    bytes
}

/// An object's key, together with the salts of its data.
pub(super) struct Decryption<'a> {
    key: &'a CipherKey,
    salts: &'a [Salt],
}

impl<'a> Decryption<'a> {
    /// None if the data is not encrypted. The key must be there if, and only if, it is.
    pub(super) fn of(
        data: Option<&'a DataEncryption>,
        key: Option<&'a DataKey>,
    ) -> Result<Option<Decryption<'a>>, StorageError> {
        match (data, key) {
            (None, None) => Ok(None),
            (Some(data), Some(key)) if data.identity == key.identity => {
                Ok(Some(Decryption { key: &key.key, salts: &data.salts }))
            }
            _ => Err(corrupt("the object's envelope does not belong to its data")),
        }
    }

    /// The plaintext of an object that is stored in the index.
    pub(super) fn inline(&self, stored: Bytes) -> Result<Bytes, StorageError> {
        let stream = self.stream(0, stored.len() as u64)?;
        let whole = ByteRange::whole(stream.length).ok_or(StorageError::OutOfRange)?;
        stream.opener(whole).open(stored).map_err(|damaged| {
            count_unopened_block();
            StorageError::Corrupt(damaged.to_string())
        })
    }

    /// The stream of each extent. Changes the extents' lengths to those of their plaintext.
    pub(super) fn streams(&self, extents: &mut [Extent]) -> Result<HashMap<DataId, Stream>, StorageError> {
        let stream = |(number, extent): (usize, &mut Extent)| {
            let stream = self.stream(number, extent.length)?;
            extent.length = stream.length;
            Ok((extent.data, stream))
        };
        extents.iter_mut().enumerate().map(stream).collect()
    }

    fn stream(&self, number: usize, stored: u64) -> Result<Stream, StorageError> {
        let salt = *self.salts.get(number).ok_or_else(|| corrupt("a part of encrypted data has no salt"))?;
        let length = opened_length(stored).ok_or_else(|| corrupt("no encrypted data has this length"))?;
        Ok(Stream { key: self.key.clone(), salt, length })
    }
}

/// An encrypted body or part.
#[derive(Clone)]
pub(super) struct Stream {
    key: CipherKey,
    salt: Salt,
    /// Of its plaintext, in bytes.
    length: u64,
}

impl Stream {
    /// Reads a range of the plaintext that one of its blobs holds. The first piece is verified when this returns.
    pub(super) async fn get(
        self,
        storage: Arc<dyn BlobStore>,
        blob: BlobId,
        range: ByteRange,
    ) -> Result<BlobReader, StorageError> {
        let base = u64::from(blob.chunk) * PLAIN_CHUNK_BYTES;
        let range = ByteRange { first: base + range.first, last: base + range.last };
        let length = self.within_blob(self.held_by(blob)).length();
        let stored = storage.get(BlobInfo { blob, length }, self.within_blob(range)).await?;
        let opener = self.opener(range);
        let mut read = Box::new(BlobRead { storage, blob, stream: self, last: range.last, stored, opener });
        let first = read.next().await?;
        let rest =
            stream::try_unfold(
                read,
                |mut read| async move { Ok(read.next().await?.map(|piece| (piece, read))) },
            );
        Ok(stream::iter(first.map(Ok)).chain(rest).boxed())
    }

    fn opener(&self, range: ByteRange) -> Opener {
        Opener::new(StreamKey::new(&self.key, &self.salt), self.length, range)
    }

    /// The range of the stream that one of its blobs holds.
    fn held_by(&self, blob: BlobId) -> ByteRange {
        let first = u64::from(blob.chunk) * PLAIN_CHUNK_BYTES;
        ByteRange { first, last: self.length.min(first + PLAIN_CHUNK_BYTES) - 1 }
    }

    /// The bytes of a blob that hold a range of the stream, which must lie within one blob.
    fn within_blob(&self, range: ByteRange) -> ByteRange {
        let stored = stored_range(self.length, range);
        ByteRange { first: stored.first % CHUNK_BYTES, last: stored.last % CHUNK_BYTES }
    }
}

/// A read of one blob under way.
struct BlobRead {
    storage: Arc<dyn BlobStore>,
    blob: BlobId,
    stream: Stream,
    /// The last byte to return, as a position in the stream.
    last: u64,
    stored: BlobReader,
    opener: Opener,
}

impl BlobRead {
    async fn next(&mut self) -> Result<Option<Bytes>, StorageError> {
        while self.opener.remaining() > 0 {
            let stored =
                self.stored.try_next().await?.ok_or_else(|| corrupt("encrypted data ends too early"))?;
            match self.opener.open(stored) {
                Ok(plain) if plain.is_empty() => {}
                Ok(plain) => return Ok(Some(plain)),
                Err(damaged) => {
                    tracing::warn!(blob = ?self.blob, %damaged, "trying the other replicas");
                    self.recover().await?;
                }
            }
        }
        Ok(None)
    }

    /// Continues from a replica of which every block opens.
    async fn recover(&mut self) -> Result<(), StorageError> {
        let whole = self.stream.held_by(self.blob);
        let (stream, length) = (self.stream.clone(), self.stream.within_blob(whole).length());
        let opens = move |stored| {
            stream.opener(whole).open(stored).is_ok_and(|plain| plain.len() as u64 == whole.length())
        };
        let right = self.storage.recover(self.blob, length, Box::new(opens)).await;
        let right = right.inspect_err(|_| count_unopened_block())?;

        let rest = ByteRange { first: self.last + 1 - self.opener.remaining(), last: self.last };
        let stored = super::read::slice(&right, self.stream.within_blob(rest))?;
        let blocks: Vec<_> =
            stored.chunks(SEALED_BLOCK_BYTES).map(|block| Ok(stored.slice_ref(block))).collect();
        self.stored = stream::iter(blocks).boxed();
        self.opener = self.stream.opener(rest);
        Ok(())
    }
}

pub(super) fn corrupt(what: &str) -> StorageError {
    StorageError::Corrupt(what.to_owned())
}
