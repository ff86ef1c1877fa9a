//! Reads the stored bytes of a version: to send them to a mirror, or to check a mirror's own (changes 21, 27).

use super::Served;
use super::exchange::{CHECKSUM, CHECKSUM_BYTES};
use crate::data::{CopyDigests, DataKey, ReadVersion, Source as _, VersionReader};
use crate::handle::Objects;
use crate::route::BucketRef;
use crate::write::DEFAULT_CHECKSUM;
use bytes::Bytes;
use esker_index::query::GetStoredVersion;
use esker_index::records::{ManifestBody, ManifestRecord, MirroredVersion, VersionRecord};
use esker_s3::checksum::ChecksumState;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Place;
use esker_types::{BucketId, ByteRange, Checksum, ManifestId, ObjectKey, Sequence};
use futures::{StreamExt as _, stream};

/// A version, by its key and its sequence.
type Placed<'a> = (&'a ObjectKey, Sequence);

impl Objects {
    pub(super) async fn serve_extent(
        &self,
        name: &BucketRef,
        (key, sequence): Placed<'_>,
        manifest: ManifestId,
        number: u16,
    ) -> Result<Served, S3Error> {
        let changed = || {
            S3Error::message(ErrorCode::OperationAborted, "The version was encrypted or released meanwhile.")
        };
        let (route, _) = self.bucket(name).await?;
        let query = GetStoredVersion { bucket: route.bucket, key: key.clone(), sequence };
        let stored = self.metadata.ask(route.group, query).await?.ok_or_else(changed)?;
        let is_same = stored.record.object().is_some_and(|object| object.manifest == Some(manifest));
        let Some(ManifestBody::Extents(extents)) = stored.manifest.filter(|_| is_same).map(|it| it.body)
        else {
            return Err(changed());
        };
        let extent = extents.into_iter().nth(usize::from(number)).ok_or_else(changed)?;
        let (length, body) = (extent.length, ManifestBody::Extents(vec![extent]));
        let alone = ManifestRecord { body, parts: Vec::new(), encryption: None };
        let reader =
            self.open_whole(route.bucket, (key, sequence), &stored.record, (alone, length), None).await?;
        let pieces = stream::try_unfold(
            (reader, Some(ChecksumState::new(CHECKSUM))),
            |(mut reader, state)| async move {
                let Some(mut state) = state else { return Ok(None) };
                Ok(Some(match reader.next().await? {
                    Some(piece) => {
                        state.update(&piece);
                        (piece, (reader, Some(state)))
                    }
                    None => (Bytes::copy_from_slice(state.finish().digest()), (reader, None)),
                }))
            },
        );
        Ok(Served::Stream(length + CHECKSUM_BYTES as u64, pieces.boxed()))
    }

    /// Reads all bytes of a version. Returns whether they match its checksum, or else its ETag, as far as those can be computed
    /// without its parts or a client's key.
    ///
    /// # Errors
    /// As [`Objects::read`].
    pub async fn has_right_bytes(
        &self,
        bucket: BucketId,
        at: Placed<'_>,
        version: &MirroredVersion,
    ) -> Result<bool, S3Error> {
        let Some((object, mut manifest)) = version.record.object().zip(version.manifest.clone()) else {
            return Ok(true);
        };
        let envelope = object.envelope.as_deref();
        let key = envelope
            .filter(|it| it.ring_key().is_some())
            .map(|it| self.data_key(it, Place { bucket, key: at.0 }));
        let key = key.transpose()?;
        let is_opaque = envelope.is_some() && key.is_none();
        let length = match &manifest.body {
            ManifestBody::Inline(bytes) if is_opaque => bytes.len() as u64,
            ManifestBody::Extents(extents) if is_opaque => extents.iter().map(|extent| extent.length).sum(),
            _ => object.size,
        };
        manifest.encryption.take_if(|_| is_opaque);
        let reader = self.open_whole(bucket, at, &version.record, (manifest, length), key.as_ref()).await?;
        let checksum = object.checksum.as_ref().filter(|it| it.composite_of.is_none()).map(|it| &it.value);
        let mut body =
            self.pipeline(reader, CopyDigests::new(checksum.map_or(DEFAULT_CHECKSUM, Checksum::algorithm)));
        while body.next().await?.is_some() {}
        let read = body.summary()?;
        Ok(match (checksum, &object.checksum) {
            _ if is_opaque => true,
            (Some(expected), _) => read.checksum.as_ref() == Some(expected),
            // An import of an encrypted object may have kept an ETag that only looks like an MD5.
            (None, None)
                if envelope.is_none() && object.etag.parts().is_none() && !object.etag.is_opaque() =>
            {
                read.md5 == object.etag.md5()
            }
            (None, _) => true,
        })
    }

    /// None if there are no bytes.
    async fn open_whole(
        &self,
        bucket: BucketId,
        (key, sequence): Placed<'_>,
        record: &VersionRecord,
        (manifest, length): (ManifestRecord, u64),
        data_key: Option<&DataKey>,
    ) -> Result<Option<VersionReader>, S3Error> {
        let Some((object, range)) = record.object().zip(ByteRange::whole(length)) else { return Ok(None) };
        let version = ReadVersion::new(bucket, key, (record.id.clone(), sequence), object);
        match VersionReader::open(&self.data, version.clone(), manifest, data_key, range).await {
            Ok(reader) => Ok(Some(reader)),
            Err(error) => Err(self.data.losses.explain(&version, error).await),
        }
    }
}
