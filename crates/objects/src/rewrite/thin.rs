//! Gives versions another form of the same bytes: compressed, a delta against a base, or whole again (thin 1 to 4).
//!
//! The old data is the only copy. So it is released only after it has matched its digests, and the new data is on all its nodes,
//! and has been decoded to the same digests.

use super::KnownDigests;
use super::encode::{FrameWriter, NewBytes, Windows};
use crate::data::{
    BaseReader, CopyDigests, DataKey, Pipeline, ReadVersion, Source as _, StoreTarget, Stored, VersionReader,
    store,
};
use crate::handle::Objects;
use crate::metadata::{Pending, ProposeError};
use crate::refusal::s3_error;
use crate::route::Route;
use crate::write::DEFAULT_CHECKSUM;
use bytes::BytesMut;
use esker_index::command::{NewBase, NewForm, RewriteVersions, Target};
use esker_index::outcome::Refusal;
use esker_index::query::GetStoredVersion;
use esker_index::records::{Base, ManifestRecord, ObjectRecord};
use esker_s3::body::BodySummary;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{Place, Salt, seal_base_key};
use esker_thin::{BaseIndex, FRAME_BYTES};
use esker_types::{BucketName, ByteRange, ManifestId, ObjectKey, Sequence};
use std::sync::Arc;

/// How many frames a sample has.
const SAMPLED_FRAMES: u64 = 4;

/// A version, and the manifest that it was seen with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seen {
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    /// The manifest.
    pub manifest: ManifestId,
}

/// A version that is about to be read.
pub struct Original {
    seen: Seen,
    version: ReadVersion,
    record: ObjectRecord,
    manifest: ManifestRecord,
    key: Option<DataKey>,
}

/// A version that has been read and checked, so that deltas can refer to it.
pub struct IndexedBase {
    original: Original,
    index: Arc<BaseIndex>,
}

impl IndexedBase {
    /// Whether the index will let a version refer to it (thin 12).
    pub fn suits(&self, version: &Original) -> bool {
        let [own, other] = [&self.original, version]
            .map(|it| it.record.envelope.as_deref().map(|it| (it.mode, &it.key_name, &it.context)));
        own == other
    }
}

/// The form that data is to get.
#[derive(Clone, Copy)]
pub enum Shape<'a> {
    /// The content itself.
    Whole,
    /// Frames that stand alone.
    Compressed,
    /// Frames that refer to this base.
    Delta(&'a IndexedBase),
}

/// How a rewrite ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rewrite {
    /// The versions have this manifest now, which stores so many bytes.
    Done(ManifestId, u64),
    /// The new data was too long, and was discarded.
    TooLong,
    /// A version or the base has changed meanwhile.
    Outdated,
}

/// Rewrites versions of one key.
#[derive(Clone, Copy)]
pub struct Rewriter<'a> {
    /// The handle.
    pub objects: &'a Objects,
    /// The bucket's name, for the log.
    pub bucket: &'a BucketName,
    /// Its incarnation.
    pub route: Route,
    /// The key.
    pub key: &'a ObjectKey,
}

impl Rewriter<'_> {
    /// None if the version is gone, or has another manifest.
    pub async fn original(self, seen: Seen) -> Result<Option<Original>, S3Error> {
        let Route { bucket, group } = self.route;
        let query = GetStoredVersion { bucket, key: self.key.clone(), sequence: seen.sequence };
        let Some(stored) = self.objects.metadata.ask(group, query).await? else { return Ok(None) };
        let record = stored.record.object().filter(|object| object.manifest == Some(seen.manifest));
        let Some((record, manifest)) = record.cloned().zip(stored.manifest) else { return Ok(None) };
        let place = Place { bucket, key: self.key };
        let key = record.envelope.as_deref().map(|it| self.objects.data_key(it, place)).transpose()?;
        let version = ReadVersion::new(bucket, self.key, (stored.record.id, seen.sequence), &record);
        Ok(Some(Original { seen, version, record, manifest, key }))
    }

    /// Reads all of a version that is no delta.
    ///
    /// # Errors
    /// As [`Objects::read`]; `InternalError` if it does not match its digests.
    pub async fn index(self, original: Original) -> Result<IndexedBase, S3Error> {
        let (mut index, mut content) = (BaseIndex::new(original.record.size), self.checked(&original).await?);
        while let Some(piece) = content.next().await? {
            index.add(&piece);
        }
        content.summary()?;
        Ok(IndexedBase { original, index: Arc::new(index) })
    }

    /// About how many bytes the version would take in this shape, judged by a few frames.
    pub async fn sample(self, original: &Original, shape: Shape<'_>) -> Result<u64, S3Error> {
        let size = original.record.size;
        let Some(mut writer) = self.writer(shape, 0).await? else { return Ok(size) };
        let frames = size.div_ceil(FRAME_BYTES);
        let (count, mut read, mut written) = (frames.min(SAMPLED_FRAMES), 0, 0);
        // The middle frame of each equal share.
        for first in (0..count).map(|share| (2 * share + 1) * frames / (2 * count) * FRAME_BYTES) {
            let range = ByteRange { first, last: size.min(first + FRAME_BYTES) - 1 };
            let (mut reader, mut plain) = (self.open(original, range).await?, BytesMut::new());
            while let Some(piece) = reader.next().await? {
                plain.extend_from_slice(&piece);
            }
            read += range.length();
            written += writer.frame(first, plain.freeze()).await?.len() as u64;
        }
        Ok((written + writer.finish().len() as u64) * size / read.max(1))
    }

    /// Gives these versions, which share the original's manifest, new data of a length that `fits`.
    ///
    /// # Errors
    /// `InternalError` or `DataLost` if the old data is unreadable or wrong; `ServiceUnavailable` while any node that should store
    /// the new data is away; `OperationAborted` if the bucket's setting forbids the shape.
    pub async fn rewrite(
        self,
        original: &Original,
        sequences: &[Sequence],
        shape: Shape<'_>,
        fits: &(dyn Fn(u64) -> bool + Sync),
    ) -> Result<Rewrite, S3Error> {
        let (pending, salt, content) = self.store(original, shape).await?;
        let (length, size) = (pending.length, original.record.size);
        if !matches!(shape, Shape::Whole) && (length >= size || !fits(length)) {
            return Ok(Rewrite::TooLong);
        }
        pending.stripes.stage_rest().await.map_err(s3_error)?;
        let (form, base) = match shape {
            Shape::Whole => (NewForm::Whole, None),
            Shape::Compressed => (NewForm::Compressed, None),
            Shape::Delta(IndexedBase { original: base, .. }) => {
                let keys = base.key.as_ref().zip(original.key.as_ref()).zip(salt);
                let key = keys.map(|((base, own), salt)| seal_base_key(&base.key, &own.key, &salt));
                let Seen { sequence, manifest: seen } = base.seen;
                let described = Base::of((seen, &base.manifest), sequence, base.record.size, key);
                (NewForm::Delta(NewBase { sequence, seen, key }), Some(described))
            }
        };
        let command = RewriteVersions {
            target: Target { bucket: self.route.bucket, key: self.key.clone() },
            sequences: sequences.to_vec(),
            seen: original.seen.manifest,
            form,
            data: pending.data(),
            length,
            salt,
        };
        self.read_back(original, command.manifest(original.manifest.clone(), size, base), &content).await?;
        let done = Rewrite::Done(pending.data.manifest(), length);
        match self.objects.metadata.propose(self.route.group, command.into(), Some(pending)).await {
            Ok(_) => Ok(done),
            Err(ProposeError::Refused(Refusal::VersionMoved)) => Ok(Rewrite::Outdated),
            Err(error) => Err(s3_error(error)),
        }
    }

    /// Returns the new data, its salt, and the digests of the content.
    async fn store(
        self,
        original: &Original,
        shape: Shape<'_>,
    ) -> Result<(Pending, Option<Salt>, BodySummary), S3Error> {
        let objects = self.objects;
        let mut bytes = NewBytes::new(self.checked(original).await?, self.writer(shape, u64::MAX).await?);
        let (sealer, salt) = original.key.as_ref().map(|key| key.stream(&*objects.random)).unzip();
        let mut body = objects.pipeline(&mut bytes, CopyDigests::new(DEFAULT_CHECKSUM));
        body.seal_with(sealer);
        let target = StoreTarget { group: self.route.group, inline_bytes_max: 0, awaits_all: true };
        let Stored::Blobs(pending) = Box::pin(store(&objects.data, target, &mut body)).await? else {
            return Err(ErrorCode::InternalError.into());
        };
        drop(body);
        Ok((pending, salt, bytes.content.summary()?))
    }

    /// Reads the new data as any reader will. A failure says nothing about the version, so no loss is recorded.
    async fn read_back(
        self,
        original: &Original,
        manifest: ManifestRecord,
        expected: &BodySummary,
    ) -> Result<(), S3Error> {
        let Original { record, key, .. } = original;
        let data = &self.objects.data;
        let range = ByteRange::whole(record.size).ok_or(ErrorCode::InternalError)?;
        let version = original.version.clone().uncommitted();
        let reader = match VersionReader::open(data, version.clone(), manifest, key.as_ref(), range).await {
            Ok(reader) => reader,
            Err(error) => return Err(data.losses.explain(&version, error).await),
        };
        let mut content = self.objects.pipeline(reader, KnownDigests::of(self.bucket, self.key, record));
        while content.next().await?.is_some() {}
        let read = content.summary()?;
        if (read.size, read.md5, &read.checksum) != (expected.size, expected.md5, &expected.checksum) {
            tracing::error!(bucket = %self.bucket, key = %self.key, "rewritten data differs from its original");
            return Err(ErrorCode::InternalError.into());
        }
        Ok(())
    }

    /// All of the content, to be checked against the version's digests.
    async fn checked(self, original: &Original) -> Result<Pipeline<VersionReader, KnownDigests>, S3Error> {
        let range = ByteRange::whole(original.record.size).ok_or(ErrorCode::InternalError)?;
        let digests = KnownDigests::of(self.bucket, self.key, &original.record);
        Ok(self.objects.pipeline(self.open(original, range).await?, digests))
    }

    async fn open(self, original: &Original, range: ByteRange) -> Result<VersionReader, S3Error> {
        let (Original { version, manifest, key, .. }, data) = (original, &self.objects.data);
        match VersionReader::open(data, version.clone(), manifest.clone(), key.as_ref(), range).await {
            Ok(reader) => Ok(reader.pinned()),
            Err(error) => Err(data.losses.explain(version, error).await),
        }
    }

    /// None for whole data. A base is read ahead up to `needed_to`.
    async fn writer(self, shape: Shape<'_>, needed_to: u64) -> Result<Option<FrameWriter>, S3Error> {
        let IndexedBase { original: base, index } = match shape {
            Shape::Whole => return Ok(None),
            Shape::Compressed => return Ok(Some(FrameWriter::new(None))),
            Shape::Delta(base) => base,
        };
        let (data, size) = (&self.objects.data, base.record.size);
        let reader = match BaseReader::new(&data.storage, base.manifest.clone(), base.key.clone(), size) {
            Ok(reader) => reader,
            Err(error) => return Err(data.losses.explain(&base.version, error).await),
        };
        Ok(Some(FrameWriter::new(Some(Windows {
            index: Arc::clone(index),
            reader,
            needed_to: needed_to.min(size),
            losses: Arc::clone(&data.losses),
            version: base.version.clone(),
        }))))
    }
}
