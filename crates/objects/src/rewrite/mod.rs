//! Encrypts or [thins](thin) an existing version in place: its id, date, ETag, parts and lock stay as they are.

mod convert;
mod encode;
mod rewrap;
pub mod thin;
mod transfer;

use crate::data::{CopyDigests, DataKey, Transform};
use crate::find_version::{Found, FoundObject, Naming, found};
use crate::handle::Objects;
use crate::key_ring::MasterKey;
use crate::route::Route;
use crate::write::{Content, DEFAULT_CHECKSUM, Destination};
use bytes::Bytes;
use esker_index::command::{CommandBody, EncryptVersion, Target};
use esker_index::query::VersionEntry;
use esker_index::records::ObjectRecord;
use esker_s3::body::BodySummary;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Place;
use esker_types::{BucketName, ByteRange, Checksum, ETag, FormatLevel, ObjectKey};
use std::collections::VecDeque;

impl Objects {
    /// Encrypts a version that was listed along `route`.
    ///
    /// # Errors
    /// `NoSuchVersion` or `OperationAborted` if it was removed or encrypted meanwhile; `InternalError` or `DataLost` if its data
    /// is unreadable or does not match its digests.
    pub async fn encrypt_version(
        &self,
        bucket: &BucketName,
        route: Route,
        entry: &VersionEntry,
        master: &MasterKey,
        guard: &(dyn Fn(CommandBody) -> CommandBody + Sync),
    ) -> Result<(), S3Error> {
        let mut object = self.unencrypted(route, entry).await?;
        // An import can put other bytes at the same sequence.
        let plain = object.record.manifest.filter(|_| self.metadata.level(route.group) >= FormatLevel::Five);
        let whole = ByteRange::whole(object.record.size);
        let reader = self.read(&mut object, None, whole).await?;
        let mut body = self.pipeline(reader, KnownDigests::of(bucket, &object.key, &object.record));
        let key = DataKey::draw(&*self.random, master.mode);
        let inline_bytes_max = self.settings.inline_bytes_max;
        // Always the incarnation that was read: a later one counts its sequences anew.
        let place = Place { bucket: route.bucket, key: &entry.key };
        let command = |content: &Content, _, data| {
            let target = Target { bucket: route.bucket, key: entry.key.clone() };
            let encryption = master.seal_body(&*self.random, &key, place, content.salt);
            let (sequence, size) = (entry.sequence, content.size);
            guard(EncryptVersion { target, sequence, size, data, encryption, plain }.into())
        };
        let to = Destination { bucket, route, inline_bytes_max, key: Some(&key) };
        self.write(to, &mut body, command).await.map(drop)
    }

    /// The version with its manifest, if it still exists and is unencrypted.
    async fn unencrypted(&self, route: Route, entry: &VersionEntry) -> Result<Box<FoundObject>, S3Error> {
        let version = (&entry.record.id, entry.sequence);
        let answer = self.metadata.stored_version((route.group, route.bucket), &entry.key, version).await?;
        let is_plain = |found: &VersionEntry| found.record.envelope().is_none();
        let answer = answer.filter(|answer| answer.found.as_ref().is_some_and(is_plain));
        match answer.map(|answer| found(route.bucket, answer, Naming::ById)) {
            Some(Found::Object(object)) => Ok(object),
            _ => Err(ErrorCode::NoSuchVersion.into()),
        }
    }
}

/// Fails unless the bytes match the digests in their version's record. The old replicas are about to go, and another one of them
/// may be right.
struct KnownDigests {
    bucket: BucketName,
    key: ObjectKey,
    computed: CopyDigests,
    /// None if it is not known to be the MD5 of the bytes.
    etag: Option<ETag>,
    checksum: Option<Checksum>,
}

impl KnownDigests {
    fn of(bucket: &BucketName, key: &ObjectKey, record: &ObjectRecord) -> KnownDigests {
        let checksum = record.checksum.as_ref().filter(|checksum| checksum.composite_of.is_none());
        // The ETag of an imported version, or of its copy, may only look like an MD5 (import 9). It then has a checksum.
        let is_md5 = record.parts.is_none() && record.etag.parts().is_none() && checksum.is_none();
        KnownDigests {
            bucket: bucket.clone(),
            key: key.clone(),
            computed: CopyDigests::new(checksum.map_or(DEFAULT_CHECKSUM, |known| known.value.algorithm())),
            etag: is_md5.then(|| record.etag.clone()),
            checksum: checksum.map(|known| known.value.clone()),
        }
    }
}

impl Transform for KnownDigests {
    fn work(&mut self, input: Bytes, output: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        self.computed.work(input, output)
    }

    fn finish(self, md5: [u8; 16]) -> Result<BodySummary, S3Error> {
        let KnownDigests { bucket, key, computed, etag, checksum } = self;
        let summary = computed.finish(md5)?;
        if etag.is_some_and(|etag| etag != summary.etag())
            || (checksum.is_some() && checksum != summary.checksum)
        {
            tracing::error!(%bucket, %key, "an object's data does not match its digests");
            return Err(ErrorCode::InternalError.into());
        }
        Ok(summary)
    }
}
