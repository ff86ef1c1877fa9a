//! Reads the stored bytes of a version: to send them to a mirror, or to check a mirror's own (changes 21, 27).

use super::Served;
use super::exchange::{CHECKSUM, CHECKSUM_BYTES};
use crate::data::{CopyDigests, DataKey, ReadVersion, Source as _, VersionReader};
use crate::handle::Objects;
use crate::route::{BucketRef, Route};
use crate::write::DEFAULT_CHECKSUM;
use bytes::Bytes;
use esker_index::query::GetStoredVersion;
use esker_index::records::{ManifestBody, ManifestRecord, VersionRecord};
use esker_s3::checksum::ChecksumState;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{Place, Sealer};
use esker_types::{BucketId, ByteRange, Checksum, ManifestId, ObjectKey, Sequence};
use futures::{StreamExt as _, stream};
use std::collections::VecDeque;

/// A version, by its key and its sequence.
type Placed<'a> = (&'a ObjectKey, Sequence);

/// The bytes of a reader, encrypted if there is a sealer.
struct Resealed {
    reader: Option<VersionReader>,
    sealer: Option<Sealer>,
    ready: VecDeque<Bytes>,
}

impl Resealed {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        while self.ready.is_empty() {
            match (self.reader.next().await?, &mut self.sealer) {
                (Some(piece), Some(sealer)) => sealer.seal(&piece, |sealed| self.ready.push_back(sealed)),
                (None, sealer) => return Ok(sealer.take().and_then(Sealer::finish)),
                (piece, None) => return Ok(piece),
            }
        }
        Ok(self.ready.pop_front())
    }
}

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
        let real = stored.manifest.filter(|_| is_same).ok_or_else(changed)?;
        let presented = real.clone().presented_whole();
        let extent = *presented.extents().get(usize::from(number)).ok_or_else(changed)?;
        let (length, at) = (extent.length, (key, sequence));
        let (reader, sealer) = match real.thin().map(|thin| thin.size) {
            None => {
                let alone = ManifestRecord::plain(ManifestBody::Extents(vec![extent]));
                (self.open_whole(route.bucket, at, &stored.record, (alone, length), None).await?, None)
            }
            // Frames and bases may hold content that the mirror is not to have (thin 18).
            Some(size) => {
                let place = Place { bucket: route.bucket, key };
                let key = stored.record.envelope().map(|it| self.data_key(it, place)).transpose()?;
                let salt = presented.encryption.as_ref().and_then(|it| it.salts.first());
                let sealer = key.as_ref().zip(salt).map(|(key, salt)| key.sealer(salt));
                (self.open_whole(route.bucket, at, &stored.record, (real, size), key.as_ref()).await?, sealer)
            }
        };
        let pieces = stream::try_unfold(
            (Resealed { reader, sealer, ready: VecDeque::new() }, Some(ChecksumState::new(CHECKSUM))),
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

    /// Reads all bytes of a version, unless it is gone. Returns whether they match its checksum, or else its ETag, as far as those can be computed
    /// without its parts or a client's key.
    ///
    /// # Errors
    /// As [`Objects::read`].
    pub async fn has_right_bytes(&self, route: Route, at: Placed<'_>) -> Result<bool, S3Error> {
        let Route { bucket, group } = route;
        let query = GetStoredVersion { bucket, key: at.0.clone(), sequence: at.1 };
        let Some(version) = self.metadata.ask(group, query).await? else { return Ok(true) };
        let Some((object, mut manifest)) = version.record.object().zip(version.manifest.clone()) else {
            return Ok(true);
        };
        let envelope = object.envelope.as_deref();
        let key = envelope
            .filter(|it| it.ring_key().is_some())
            .map(|it| self.data_key(it, Place { bucket, key: at.0 }));
        let key = key.transpose()?;
        let is_opaque = envelope.is_some() && key.is_none();
        let length = if is_opaque { manifest.stored_length() } else { object.size };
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
            Ok(reader) => Ok(Some(reader.pinned())),
            Err(error) => Err(self.data.losses.explain(&version, error).await),
        }
    }
}
