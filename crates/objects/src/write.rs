//! The write path: digest, encrypt, store, commit. Every new body or part goes through [`Objects::write`].

use crate::data::{DataKey, Pipeline, Source, StoreTarget, Stored, Transform, store};
use crate::encryption::NewEncryption;
use crate::handle::Objects;
use crate::metadata::{ProposeError, unexpected};
use crate::refusal;
use crate::route::{Route, no_such_bucket};
use esker_index::command::{CommandBody, NewData, NewObject, PutObject, Target};
use esker_index::outcome::{Done, Refusal, Written};
use esker_index::records::{Attachments, ObjectRecord, PartSummary};
use esker_s3::request::ObjectHeaders;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Salt;
use esker_types::{
    BucketId, BucketName, Checksum, ChecksumAlgorithm, ETag, ObjectChecksum, ObjectKey, WriteCondition,
};

/// The checksum of objects whose writers chose none, as in S3.
pub const DEFAULT_CHECKSUM: ChecksumAlgorithm = ChecksumAlgorithm::Crc64Nvme;

/// Where and how a body is stored.
#[derive(Clone, Copy)]
pub struct Destination<'a> {
    /// The bucket.
    pub bucket: &'a BucketName,
    /// Its incarnation. If that is deleted before the commit, the write fails.
    pub route: Route,
    /// A body of at most this many bytes is kept in the index.
    pub inline_bytes_max: usize,
    /// The key that encrypts the body; none to store it in clear.
    pub key: Option<&'a DataKey>,
}

/// The digests of a body that is stored.
#[derive(Debug)]
pub struct Content {
    /// Its length in bytes, before encryption.
    pub size: u64,
    /// Its MD5, or random bytes under SSE-C.
    pub etag: ETag,
    /// The checksum that the transform computed.
    pub checksum: Option<Checksum>,
    /// The salt that it was encrypted with; none if it is empty or in clear.
    pub salt: Option<Salt>,
    /// The further checksums of a part.
    pub(crate) further: Vec<Checksum>,
}

/// Everything about a new version except its bytes.
pub struct NewVersion<'a> {
    /// The bucket.
    pub bucket: &'a BucketName,
    /// Its route, see [`Destination::route`].
    pub route: Route,
    /// The key.
    pub key: &'a ObjectKey,
    /// The content headers and user metadata.
    pub headers: &'a ObjectHeaders,
    /// The condition on the key's current version.
    pub condition: &'a WriteCondition,
    /// Author, tags, lock and ACL. The envelope is derived from `encryption`.
    pub attachments: &'a Attachments,
    /// The result of [`Objects::new_encryption`].
    pub encryption: Option<&'a NewEncryption>,
}

impl Objects {
    /// A pipeline that decodes and digests the bytes of `source`. Use `CopyDigests` for bytes that need no decoding.
    pub fn pipeline<S: Source, T: Transform>(&self, source: S, transform: T) -> Pipeline<S, T> {
        Pipeline::new(source, transform, &self.data.digesters)
    }

    /// Encrypts and stores a body, then commits the command that names it.
    /// If the body fails, or the command is certainly not applied, the stored data is discarded.
    ///
    /// # Errors
    /// Those of the body's source and transform, of the blob store, and the command's refusals.
    pub async fn write<S: Source, T: Transform>(
        &self,
        to: Destination<'_>,
        body: &mut Pipeline<S, T>,
        command: impl FnOnce(&Content, BucketId, NewData) -> CommandBody,
    ) -> Result<(Done, Content), S3Error> {
        let Destination { bucket, route, inline_bytes_max, key } = to;
        let (sealer, salt) = key.map(|key| key.stream(&*self.random)).unzip();
        body.seal_with(sealer);
        let target = StoreTarget { group: route.group, inline_bytes_max, awaits_all: false };
        let stored = store(&self.data, target, body).await?;
        let further = body.take_further();
        let summary = body.summary()?;
        let content = Content {
            size: summary.size,
            etag: key.map_or_else(|| summary.etag(), |key| key.etag(&*self.random, summary.etag())),
            salt: salt.filter(|_| summary.size > 0),
            checksum: summary.checksum,
            further,
        };
        let done = self.commit(bucket, route, stored, |id, data| command(&content, id, data)).await?;
        Ok((done, content))
    }

    /// Writes a body as a new version. `guard` wraps the command: `Allowed::guarded` for a user, the identity for the cluster.
    ///
    /// # Errors
    /// As [`Objects::write`].
    pub async fn put<S: Source, T: Transform>(
        &self,
        new: NewVersion<'_>,
        body: &mut Pipeline<S, T>,
        guard: impl Fn(CommandBody) -> CommandBody,
    ) -> Result<Written, S3Error> {
        self.put_like(new, body, None, guard).await
    }

    /// The same. With `original`, the version gets that one's ETag, checksum and parts instead of the body's digests.
    pub(crate) async fn put_like<S: Source, T: Transform>(
        &self,
        new: NewVersion<'_>,
        body: &mut Pipeline<S, T>,
        original: Option<(&ObjectRecord, &[PartSummary])>,
        guard: impl Fn(CommandBody) -> CommandBody,
    ) -> Result<Written, S3Error> {
        let NewVersion { bucket, route, key, headers, condition, attachments, encryption } = new;
        let inline_bytes_max = self.settings.inline_bytes_max;
        let to = Destination { bucket, route, inline_bytes_max, key: encryption.map(|new| &new.data) };
        let entropy = self.random.u64();
        let command = |content: &Content, bucket, data| {
            let mut put = PutObject {
                target: Target { bucket, key: key.clone() },
                object: NewObject {
                    size: content.size,
                    etag: content.etag.clone(),
                    checksum: content
                        .checksum
                        .clone()
                        .map(|value| ObjectChecksum { value, composite_of: None }),
                    headers: headers.to_pairs(),
                    data,
                },
                condition: condition.clone(),
                entropy,
                attachments: Attachments {
                    encryption: encryption.map(|new| new.of_body(bucket, key, content.salt)),
                    ..attachments.clone()
                },
                parts: Vec::new(),
            };
            if let Some((record, parts)) = original {
                (put.object.etag, put.object.checksum) = (record.etag.clone(), record.checksum.clone());
                put.parts = parts.to_vec();
            }
            guard(put.into())
        };
        let (done, _) =
            self.write(to, body, command).await.map_err(|error| explain(error, condition, key))?;
        written(done)
    }

    /// Commits a command that names a body's data. `route` is the one along which blobs were stored.
    async fn commit(
        &self,
        name: &BucketName,
        route: Route,
        stored: Stored,
        command: impl FnOnce(BucketId, NewData) -> CommandBody,
    ) -> Result<Done, S3Error> {
        let (data, pending) = match stored {
            Stored::Blobs(pending) => (NewData::Stored(pending.data()), Some(pending)),
            Stored::Empty => (NewData::Empty, None),
            Stored::Inline(bytes) => (NewData::Inline(bytes), None),
        };
        match self.metadata.propose(route.group, command(route.bucket, data), pending).await {
            Err(ProposeError::Refused(Refusal::NoSuchBucket)) => {
                self.routes.forget(name, route);
                Err(no_such_bucket(name))
            }
            other => other.map_err(refusal::s3_error),
        }
    }
}

/// The version that a command made.
pub fn written(done: Done) -> Result<Written, S3Error> {
    match done {
        Done::Written(written) => Ok(written),
        other => Err(unexpected(&other)),
    }
}

/// Names the condition and the key in a refusal, as S3 does.
pub fn explain(error: S3Error, condition: &WriteCondition, key: &ObjectKey) -> S3Error {
    match error.code {
        ErrorCode::PreconditionFailed if condition.if_match.is_none() => {
            error.with_extra("Condition", "If-None-Match")
        }
        ErrorCode::PreconditionFailed if condition.if_none_match.is_none() => {
            error.with_extra("Condition", "If-Match")
        }
        ErrorCode::NoSuchKey => error.with_extra("Key", key.as_str()),
        _ => error,
    }
}
