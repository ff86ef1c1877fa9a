//! Reads a range of one version, and explains a failure.

use super::DataStore;
use super::cipher::DataKey;
use super::errors::ReadError;
use super::losses::{Losses, ReadVersion};
use super::pipeline::Source;
use super::read::ObjectReader;
use bytes::Bytes;
use esker_index::records::{ManifestBody, ManifestRecord};
use esker_rpc::BlobStore;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ByteRange, ManifestId};
use std::sync::Arc;

/// A range of a version as it is read.
pub struct VersionReader {
    reader: ObjectReader,
    losses: Arc<Losses>,
    version: ReadVersion,
    /// The offset of the next byte in the object.
    position: u64,
    /// The offset at which the range ends.
    end: u64,
    /// None if it must not continue with another manifest.
    resumption: Option<Resumption>,
}

/// What a reader needs to continue after its version was rewritten (thin 5).
struct Resumption {
    storage: Arc<dyn BlobStore>,
    key: Option<DataKey>,
    origin: ManifestId,
}

impl VersionReader {
    /// Opens a range, which must lie within the object. [`Losses::explain`] turns an error into the client's.
    pub(crate) async fn open(
        data: &DataStore,
        version: ReadVersion,
        manifest: ManifestRecord,
        key: Option<&DataKey>,
        range: ByteRange,
    ) -> Result<VersionReader, ReadError> {
        // A reply that has begun can only be cut off, and clients retry that. So the retry tries the lost place first.
        if matches!(manifest.body, ManifestBody::Extents(_))
            && let Some(first) = data.losses.gap(&version)
            && (range.first + 1..=range.last).contains(&first)
        {
            let rest = ByteRange { first, ..range };
            Box::pin(ObjectReader::open(&data.storage, manifest.clone(), key, rest)).await?;
            data.losses.set_gap(&version, None);
        }
        let resumption = version.manifest.filter(|_| !manifest.extents().is_empty()).map(|id| Resumption {
            storage: Arc::clone(&data.storage),
            key: key.cloned(),
            origin: manifest.origin(id),
        });
        let reader = ObjectReader::open(&data.storage, manifest, key, range).await?;
        Ok(VersionReader {
            reader,
            losses: Arc::clone(&data.losses),
            version,
            position: range.first,
            end: range.last + 1,
            resumption,
        })
    }

    /// Ties it to its manifest, for a caller that reads or checks the stored form and not just the content.
    pub(crate) fn pinned(self) -> VersionReader {
        VersionReader { resumption: None, ..self }
    }

    /// All bytes of the range, if the object is kept in the index. Nothing is left to read then.
    pub fn take_inline(&mut self) -> Option<Bytes> {
        self.reader.take_inline()
    }

    /// The next piece, or the storage layer's own error, which is neither explained nor recorded.
    pub async fn try_next(&mut self) -> Result<Option<Bytes>, ReadError> {
        loop {
            match self.reader.next().await {
                Ok(piece) => {
                    self.position += piece.as_ref().map_or(0, |piece| piece.len() as u64);
                    return Ok(piece);
                }
                Err(error) => Box::pin(self.resume(error)).await?,
            }
        }
    }

    /// Continues at the same offset if the version has a new manifest with the same content. Otherwise returns the error.
    async fn resume(&mut self, mut error: ReadError) -> Result<(), ReadError> {
        while let (Some(resumption), Some(blob)) = (&self.resumption, error.blob)
            && self.position < self.end
            && let Ok(Some((id, manifest))) =
                self.losses.present_manifest(blob.data.group(), &self.version).await
            && Some(id) != self.version.manifest
            && manifest.origin(id) == resumption.origin
        {
            self.version.manifest = Some(id);
            let rest = ByteRange { first: self.position, last: self.end - 1 };
            match ObjectReader::open(&resumption.storage, manifest, resumption.key.as_ref(), rest).await {
                Ok(reader) => {
                    self.reader = reader;
                    return Ok(());
                }
                Err(again) => error = again,
            }
        }
        Err(error)
    }
}

impl Source for VersionReader {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        match self.try_next().await {
            Ok(piece) => Ok(piece),
            Err(error) => {
                let error = self.losses.explain(&self.version, error).await;
                if error.code == ErrorCode::DataLost {
                    self.losses.set_gap(&self.version, Some(self.position));
                }
                Err(error)
            }
        }
    }

    fn remaining(&self) -> Option<u64> {
        self.end.checked_sub(self.position)
    }
}
