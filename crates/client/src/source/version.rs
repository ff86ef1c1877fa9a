//! What a source reports about keys and versions.

use esker_s3::request::ObjectHeaders;
use esker_types::{ObjectChecksum, Timestamp, VersionLock};

/// The id of a version that was written without versioning.
pub const NULL_ID: &str = "null";

/// A key with all its versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceKey {
    /// Decoded, but not validated: it may be too long for Esker.
    pub key: String,
    /// In a walk, never empty and never [`KeyVersions::Hidden`].
    pub versions: KeyVersions,
    /// Whether the next key needs another page of the same list.
    pub ends_page: bool,
}

/// The versions and delete markers of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyVersions {
    /// All of them, newest first, each id once. Dates may repeat, or contradict this order (import 19, 20).
    Listed(Vec<SourceVersion>),
    /// More than [`KEY_VERSIONS_MAX`](super::KEY_VERSIONS_MAX), or more than 64 MiB of ids and tags.
    TooLarge,
    /// The key exists but no list shows it, so its noncurrent versions can't be found (import 25). This is its current version,
    /// dated to the second; `None` if that is a delete marker, whose date the store does not report.
    Hidden(Option<SourceVersion>),
}

/// A version or delete marker as a list shows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceVersion {
    /// Opaque, and unique only within its key (import 18).
    pub id: String,
    /// With the precision of the list, which is finer than that of headers.
    pub modified: Timestamp,
    /// A delete marker has none of the fields below.
    pub is_delete_marker: bool,
    /// In bytes.
    pub size: u64,
    /// Without quotation marks. It need not be an MD5 (import 9).
    pub etag: String,
    /// Such as `STANDARD` or `GLACIER`; empty if the store names none.
    pub storage_class: String,
    /// `None` unless the list has metadata (import 21).
    pub encryption: Option<SourceEncryption>,
    /// `None` unless the list has metadata. Lists omit tags that may not be read, so use
    /// [`SourceBucket::attachments`](super::SourceBucket::attachments), which checks the permissions.
    pub attachments: Option<Attachments>,
}

impl SourceVersion {
    /// Whether its storage class needs a restore before reading. Only a read shows whether it has been restored.
    pub fn has_archive_class(&self) -> bool {
        matches!(self.storage_class.as_str(), "GLACIER" | "DEEP_ARCHIVE")
    }
}

/// The properties of a version that can change after it was written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attachments {
    /// Sorted by key, but not validated: other stores allow tags that `TagSet::new` refuses.
    pub tags: Vec<(String, String)>,
    /// Its retention, even if expired, and its legal hold.
    pub lock: VersionLock,
}

/// How the source encrypts a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SourceEncryption {
    /// It does not.
    #[default]
    None,
    /// SSE-S3.
    S3,
    /// SSE-KMS, whose ETags are not MD5s (import 24).
    Kms,
    /// SSE-C. The version can't be read.
    CustomerKey,
}

impl SourceEncryption {
    /// `header` returns the value of a header, or an empty text.
    pub(super) fn parse<'a>(header: impl Fn(&'static str) -> &'a str) -> SourceEncryption {
        match header("x-amz-server-side-encryption") {
            _ if !header("x-amz-server-side-encryption-customer-algorithm").is_empty() => {
                SourceEncryption::CustomerKey
            }
            "" => SourceEncryption::None,
            algorithm if algorithm.starts_with("aws:kms") => SourceEncryption::Kms,
            _ => SourceEncryption::S3,
        }
    }
}

/// How an object was uploaded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Parts {
    /// In one request.
    #[default]
    Single,
    /// In parts of these sizes, which add up to the object's size.
    Sizes(Vec<u64>),
    /// In parts, according to its ETag, but the store reports no sizes that add up (import 23).
    Unknown,
}

/// The properties of an object that its [`SourceVersion`] lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Description {
    /// Stored headers and user metadata, byte for byte.
    pub headers: ObjectHeaders,
    /// Tags and lock.
    pub attachments: Attachments,
    /// Its additional checksum.
    pub checksum: Option<ObjectChecksum>,
    /// Its parts.
    pub parts: Parts,
    /// Never [`SourceEncryption::CustomerKey`].
    pub encryption: SourceEncryption,
    /// The names of headers that show a property which can't be kept, such as an event hold.
    pub unsupported: Vec<&'static str>,
    /// What to report if it has annotations, or may have.
    pub annotations: Option<String>,
}
