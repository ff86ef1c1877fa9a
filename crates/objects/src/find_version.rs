//! Finding the version that a read names.

use crate::data::ReadVersion;
use crate::handle::Objects;
use crate::headers::{DELETE_MARKER, VERSION_ID, ascii, http_date};
use crate::route::BucketRef;
use bytes::Bytes;
use esker_index::query::{Detail, GetVersion, VersionAnswer, VersionEntry};
use esker_index::records::{ManifestRecord, ObjectRecord, VersionBody};
use esker_s3::request::Permanence;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, FormatLevel, ObjectKey, Sequence, Timestamp, VersionId, VersioningState};
use http::{HeaderValue, header};

/// What a read names: a key, and the version or the current one.
#[derive(Clone, Debug)]
pub struct Wanted<'a> {
    /// The bucket.
    pub bucket: &'a BucketRef,
    /// The key.
    pub key: &'a ObjectKey,
    /// The version; none for the current one.
    pub version: Option<VersionId>,
    /// What to load besides the record.
    pub detail: Detail,
}

/// What was found.
pub enum Found {
    /// An object.
    Object(Box<FoundObject>),
    /// A delete marker.
    Marker(FoundMarker),
    /// Nothing.
    Nothing(Naming),
}

/// An object, as of one moment.
pub struct FoundObject {
    /// The bucket.
    pub bucket: BucketId,
    /// The key, which differs from the one asked for if that had a version id embedded.
    pub key: ObjectKey,
    /// Its version id.
    pub version: VersionId,
    /// The id that replies show; none in a bucket that never kept versions.
    pub shown_version: Option<VersionId>,
    /// When it was written.
    pub last_modified: Timestamp,
    /// Its size, ETag, checksum, headers and envelope.
    pub record: ObjectRecord,
    /// The id of who made it, if that is known.
    pub author: Option<String>,
    /// Where its bytes are, if that was asked for, it has any, and the manifest is not lost.
    pub manifest: Option<ManifestRecord>,
    /// Its tags, if they were asked for.
    pub tags: Vec<(String, String)>,
    /// Whether its data is gone, so that only a view of the past shows it.
    pub is_gone: bool,
    /// The canonical id of the account that it belongs to, if that is not the bucket's.
    pub owner: Option<String>,
    /// Its access control list, if that was asked for and it has one.
    pub acl: Option<Bytes>,
    /// The buckets that its bucket was forked from, if it has a client's key.
    pub(crate) ancestors: Vec<BucketId>,
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    naming: Naming,
}

impl FoundObject {
    /// Whether the request asked for the key's current version.
    pub fn was_asked_as_current(&self) -> bool {
        self.naming == Naming::AsCurrent
    }

    /// The version, for a reader of its data.
    pub(crate) fn read_version(&self) -> ReadVersion {
        ReadVersion::new(self.bucket, &self.key, (self.version.clone(), self.sequence), &self.record)
    }

    /// Whether the same request can find other bytes later.
    pub fn permanence(&self) -> Permanence {
        match (self.naming, &self.version) {
            (Naming::ById, VersionId::Id(_) | VersionId::Foreign(_)) => Permanence::Permanent,
            (Naming::ById, VersionId::Null) | (Naming::AsCurrent, _) => Permanence::Replaceable,
        }
    }
}

/// A delete marker.
pub struct FoundMarker {
    version: VersionId,
    last_modified: Timestamp,
    naming: Naming,
}

/// How a request named the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// By its id.
    ById,
    /// As the current one.
    AsCurrent,
}

impl Naming {
    pub(crate) fn of(version: Option<&VersionId>) -> Naming {
        if version.is_some() { Naming::ById } else { Naming::AsCurrent }
    }
}

impl Found {
    /// The object, or what a GET or HEAD answers instead (versioning.md, "GET / HEAD").
    pub fn for_read(self, key: &ObjectKey) -> Result<Box<FoundObject>, S3Error> {
        match self {
            Found::Object(object) => Ok(object),
            Found::Marker(marker) => Err(marker.error("GET", key)),
            Found::Nothing(naming) => Err(absent(naming, key)),
        }
    }

    /// The object, or what GetObjectTagging answers instead: to S3 a marker has no tags, however it is named.
    pub fn for_tagging(self, key: &ObjectKey) -> Result<Box<FoundObject>, S3Error> {
        self.unless_marker("GET", key)
    }

    /// The object, or what PutObjectAcl answers instead: a marker takes no list, however it is named.
    pub fn for_put_acl(self, key: &ObjectKey) -> Result<Box<FoundObject>, S3Error> {
        self.unless_marker("PUT", key)
    }

    fn unless_marker(self, method: &'static str, key: &ObjectKey) -> Result<Box<FoundObject>, S3Error> {
        match self {
            Found::Marker(marker) => Err(FoundMarker { naming: Naming::ById, ..marker }.error(method, key)),
            Found::Object(_) | Found::Nothing(_) => self.for_read(key),
        }
    }

    /// The object, or what a copy that names it as its source answers instead (versioning.md, "Copy").
    pub fn for_copy(self, key: &ObjectKey) -> Result<Box<FoundObject>, S3Error> {
        match self {
            Found::Object(object) => Ok(object),
            Found::Marker(FoundMarker { naming: Naming::ById, .. }) => Err(S3Error::message(
                ErrorCode::InvalidRequest,
                "The source of a copy request may not specifically refer to a delete marker by version id.",
            )),
            Found::Marker(_) => Err(absent(Naming::AsCurrent, key)),
            Found::Nothing(naming) => Err(absent(naming, key)),
        }
    }
}

impl FoundMarker {
    fn error(&self, method: &'static str, key: &ObjectKey) -> S3Error {
        let error = match self.naming {
            Naming::AsCurrent => S3Error::new(ErrorCode::NoSuchKey).with_extra("Key", key.as_str()),
            Naming::ById => S3Error::new(ErrorCode::MethodNotAllowed)
                .with_extra("Method", method)
                .with_extra("ResourceType", "DeleteMarker")
                .with_header(header::ALLOW, HeaderValue::from_static("DELETE"))
                .with_header(header::LAST_MODIFIED, http_date(self.last_modified)),
        };
        error
            .with_header(DELETE_MARKER, HeaderValue::from_static("true"))
            .with_header(VERSION_ID, ascii(&self.version.to_string()))
    }
}

fn absent(naming: Naming, key: &ObjectKey) -> S3Error {
    let code = match naming {
        Naming::ById => ErrorCode::NoSuchVersion,
        Naming::AsCurrent => ErrorCode::NoSuchKey,
    };
    S3Error::new(code).with_extra("Key", key.as_str())
}

impl Objects {
    /// Finds a version, or the current one, without checking any permission.
    pub async fn find_unchecked(&self, wanted: Wanted<'_>) -> Result<Found, S3Error> {
        let (bucket, answer) = self.version(&wanted, wanted.key, wanted.version.as_ref()).await?;
        Ok(found(bucket, answer, Naming::of(wanted.version.as_ref())))
    }

    /// A version, or the current one, with its tags and its access control list. None before level 3, where no version has any.
    pub async fn attached(
        &self,
        bucket: &BucketRef,
        key: &ObjectKey,
        version: Option<&VersionId>,
    ) -> Result<Option<(BucketId, VersionAnswer)>, S3Error> {
        let (route, _) = self.route(bucket).await?;
        if self.metadata.level(route.group) < FormatLevel::Three {
            return Ok(None);
        }
        let wanted = Wanted { bucket, key, version: version.cloned(), detail: Detail::Attachments };
        self.version(&wanted, key, version).await.map(Some)
    }

    pub(crate) async fn version(
        &self,
        wanted: &Wanted<'_>,
        key: &ObjectKey,
        version: Option<&VersionId>,
    ) -> Result<(BucketId, VersionAnswer), S3Error> {
        let question = |bucket| GetVersion {
            bucket,
            key: key.clone(),
            version: version.cloned(),
            detail: wanted.detail,
        };
        let (route, answer) = self.ask(wanted.bucket, question).await?;
        Ok((route.bucket, answer))
    }
}

/// What an answer says of a version in this bucket.
pub(crate) fn found(bucket: BucketId, answer: VersionAnswer, naming: Naming) -> Found {
    let Some(VersionEntry { key, sequence, record, .. }) = answer.found else {
        return Found::Nothing(naming);
    };
    let (version, last_modified, author) = (record.id, record.last_modified, record.author);
    let owner = record.access.owner;
    match record.body {
        VersionBody::DeleteMarker => Found::Marker(FoundMarker { version, last_modified, naming }),
        VersionBody::Object(record) => Found::Object(Box::new(FoundObject {
            bucket,
            key,
            shown_version: (answer.versioning != VersioningState::Unversioned).then(|| version.clone()),
            version,
            last_modified,
            record,
            author,
            manifest: answer.manifest,
            tags: answer.tags,
            is_gone: false,
            owner,
            acl: answer.acl,
            ancestors: Vec::new(),
            sequence,
            naming,
        })),
    }
}
