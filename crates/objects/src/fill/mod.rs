//! Writes versions into a filling bucket as another store had them (import 8, 9, 34, 35).
//!
//! **Architecture Invariant:** bytes that contradict their size, checksum or expected MD5 are never committed as a version.

mod digests;
mod upload;

pub use digests::{Digests, WRONG_ETAG};
pub use upload::{FillUpload, StagedUpload};

use crate::data::{Source, VersionReader};
use crate::encryption::NewEncryption;
use crate::find_version::{Naming, found};
use crate::handle::Objects;
use crate::refusal::s3_error;
use crate::route::{Route, no_such_bucket};
use crate::write::{Content, DEFAULT_CHECKSUM, Destination};
use digests::Checker;
use esker_index::command::{CommandBody, NewObject, Target, VersionContent, WriteVersion};
use esker_index::outcome::Done;
use esker_index::query::{Detail, GetVersion, TypedQuery, VersionAnswer};
use esker_index::records::Attachments;
use esker_s3::S3Error;
use esker_s3::bucket_encryption::BucketEncryption;
use esker_s3::request::Encryption;
use esker_types::{BucketName, ByteRange, ETag, ObjectChecksum, ObjectKey, Timestamp, VersionId};

/// Adds the guards of whoever fills the bucket to a command that changes so many items: `Guard::Filler` for an import, and
/// `Guard::Mirroring` for the uploads of a mirror.
pub type FillGuard<'a> = &'a (dyn Fn(CommandBody, u64) -> CommandBody + Sync);

/// Access to one incarnation of an imported bucket. Its commands are refused once that is open; reading works in either phase.
#[derive(Clone, Copy)]
pub struct Filler<'a> {
    /// The handle.
    pub objects: &'a Objects,
    /// The bucket's name.
    pub bucket: &'a BucketName,
    /// The incarnation.
    pub route: Route,
    /// Applied to every command.
    pub guard: FillGuard<'a>,
}

/// The identity and the place of a version. Writing it replaces the key's version with the same id.
#[derive(Clone, Debug)]
pub struct GivenVersion {
    /// The key.
    pub key: ObjectKey,
    /// The id that clients see.
    pub id: VersionId,
    /// Its date, which no other version of the key has.
    pub date: Timestamp,
}

/// Everything about an object except its bytes.
#[derive(Clone, Debug)]
pub struct GivenObject {
    /// In bytes.
    pub size: u64,
    /// Kept as given.
    pub etag: ETag,
    /// The ETag that the MD5 of the body or of the parts must yield: the given one, or that of an earlier read.
    pub expected: Option<ETag>,
    /// Kept as given, and checked unless it depends on unknown parts.
    pub checksum: Option<ObjectChecksum>,
    /// Stored headers.
    pub headers: Vec<(String, String)>,
    /// Tags and lock.
    pub attachments: Attachments,
    /// How to encrypt it. The bucket's default does not apply, but a key ring encrypts everything.
    pub encryption: Encryption,
}

impl Filler<'_> {
    /// Commits a command that names no data, and changes so many items.
    pub async fn commit(&self, command: CommandBody, changed: u64) -> Result<Done, S3Error> {
        let command = self.guarded(command, changed);
        self.objects.metadata.propose(self.route.group, command, None).await.map_err(s3_error)
    }

    /// Asks a query whose answer is none if the incarnation is gone.
    pub async fn ask<T, Q: TypedQuery<Answer = Option<T>>>(&self, query: Q) -> Result<T, S3Error> {
        self.objects.metadata.ask(self.route.group, query).await?.ok_or_else(|| no_such_bucket(self.bucket))
    }

    /// A key of this incarnation.
    pub fn target(&self, key: &ObjectKey) -> Target {
        Target { bucket: self.route.bucket, key: key.clone() }
    }

    /// Looks a version up.
    pub async fn version(
        &self,
        key: &ObjectKey,
        id: &VersionId,
        detail: Detail,
    ) -> Result<VersionAnswer, S3Error> {
        self.ask(GetVersion {
            bucket: self.route.bucket,
            key: key.clone(),
            version: Some(id.clone()),
            detail,
        })
        .await
    }

    /// Opens all bytes of an object that was looked up with `Detail::Manifest`; none if it is empty.
    ///
    /// # Errors
    /// Those of [`Objects::read`].
    pub async fn read(
        &self,
        key: &ObjectKey,
        answer: VersionAnswer,
    ) -> Result<Option<VersionReader>, S3Error> {
        let mut object = found(self.route.bucket, answer, Naming::ById).for_read(key)?;
        let data_key = self.objects.object_key(&object, None)?;
        let range = ByteRange::whole(object.record.size);
        self.objects.read(&mut object, data_key.as_ref(), range).await
    }

    /// The command, without guards, that writes a delete marker.
    pub fn marker(&self, version: &GivenVersion) -> CommandBody {
        self.command(version, VersionContent::DeleteMarker, Attachments::default())
    }

    /// Writes an object as one body, of any size.
    ///
    /// # Errors
    /// `BadDigest` if the bytes are not what `object` describes; those of [`Objects::write`].
    pub async fn write_body(
        &self,
        version: &GivenVersion,
        object: &GivenObject,
        body: impl Source,
    ) -> Result<(), S3Error> {
        let encryption = self.encryption(object).await?;
        let to = Destination {
            bucket: self.bucket,
            route: self.route,
            inline_bytes_max: self.objects.settings.inline_bytes_max,
            key: encryption.as_ref().map(|new| &new.data),
        };
        // Encrypting or copying it later checks its bytes, and without a checksum would take its ETag for their MD5.
        let needs_checksum = object.expected.as_ref() != Some(&object.etag) && object.etag.parts().is_none();
        let command = |content: &Content, _, data| {
            let computed = content.checksum.clone().map(|value| ObjectChecksum { value, composite_of: None });
            let new = NewObject {
                size: object.size,
                etag: object.etag.clone(),
                checksum: object.checksum.clone().or(computed),
                headers: object.headers.clone(),
                data,
            };
            let sealed =
                encryption.as_ref().map(|new| new.of_body(self.route.bucket, &version.key, content.salt));
            let attachments = Attachments { encryption: sealed, ..object.attachments.clone() };
            self.guarded(self.command(version, VersionContent::Object(new), attachments), 1)
        };
        let checker = Checker::of_body(object).or_computing(needs_checksum.then_some(DEFAULT_CHECKSUM));
        let mut body = self.objects.pipeline(body, checker);
        self.objects.write(to, &mut body, command).await.map(drop)
    }

    async fn encryption(&self, object: &GivenObject) -> Result<Option<NewEncryption>, S3Error> {
        self.objects.new_encryption(self.route, &object.encryption, &BucketEncryption::default()).await
    }

    fn command(
        &self,
        version: &GivenVersion,
        content: VersionContent,
        attachments: Attachments,
    ) -> CommandBody {
        let GivenVersion { key, id, date } = version;
        WriteVersion { target: self.target(key), id: id.clone(), date: *date, content, attachments }.into()
    }

    /// Adds the guards to a command that changes so many items.
    pub fn guarded(&self, command: CommandBody, changed: u64) -> CommandBody {
        (self.guard)(command, changed)
    }
}
