//! What the reply documents say, in domain types. `to_xml` of each is in `xml::write`.

pub use super::delete_result::{DeleteMarkerEffect, DeleteOutcome, DeleteResult};

use crate::request::ObjectHeaders;
use crate::request::operation::{
    GetObjectAttributes, ListMultipartUploads, ListObjectVersions, ListObjects, ListObjectsV2, ListParts,
    UploadsMarker, VersionsMarker,
};
use crate::tags::TagSet;
use esker_types::{
    BucketName, Checksum, ChecksumAlgorithm, ChecksumType, ETag, MfaDelete, ObjectChecksum, ObjectKey,
    StorageClass, Timestamp, UploadId, VersionId, VersioningState,
};

/// Who owns a bucket, object or upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The opaque id.
    pub id: String,
    /// The name shown to people.
    pub display_name: String,
}

/// `ListAllMyBucketsResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListBucketsResult {
    /// The caller.
    pub owner: Owner,
    /// The buckets of this page, in order.
    pub buckets: Vec<BucketEntry>,
    /// The last bucket of this page, if there are more.
    pub next: Option<BucketName>,
    /// The prefix that the client gave, if any.
    pub prefix: String,
}

/// One bucket of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketEntry {
    /// The name.
    pub name: BucketName,
    /// When it was created.
    pub created: Timestamp,
    /// Its region.
    pub region: String,
}

/// A bucket's ARN.
pub fn bucket_arn(name: &BucketName) -> String {
    format!("arn:aws:s3:::{name}")
}

/// `LocationConstraint` (s3-rules 30: the location of us-east-1 is empty).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocationResult<'a> {
    /// The server's region.
    pub region: &'a str,
}

/// `VersioningConfiguration` (s3-rules 22)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersioningResult {
    /// The bucket's state.
    pub state: VersioningState,
    /// Its MFA delete, if that was ever set.
    pub mfa_delete: Option<MfaDelete>,
}

/// `PublicAccessBlockConfiguration` (access 44)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "named for the elements")]
pub struct PublicAccessBlockConfiguration {
    pub block_public_acls: bool,
    pub ignore_public_acls: bool,
    pub block_public_policy: bool,
    pub restrict_public_buckets: bool,
}

/// `PolicyStatus` (access 45)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PolicyStatus {
    /// Whether the policy lets the public in.
    pub is_public: bool,
}

/// What lists say about an object's checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChecksumKind {
    /// The algorithm.
    pub algorithm: ChecksumAlgorithm,
    /// What it was computed over.
    pub checksum_type: ChecksumType,
}

/// The storage class that lists and reads report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportedClass {
    /// The one that the object was written with.
    Stored(StorageClass),
    /// In a view of the past, the object's data is gone. Clients know that they can't read GLACIER, and skip it.
    Gone,
}

/// What `metadata=true` adds to an entry of a list (s3-rules 42).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryDetails {
    /// Its stored headers; `None` if the caller may not see them.
    pub headers: Option<ObjectHeaders>,
    /// Its tags; empty if the caller may not see them.
    pub tags: TagSet,
}

/// One object of a list of current versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectEntry {
    /// The key.
    pub key: ObjectKey,
    /// When it was written.
    pub last_modified: Timestamp,
    /// Its tag.
    pub etag: ETag,
    /// Its checksum.
    pub checksum: Option<ChecksumKind>,
    /// Its length in bytes.
    pub size: u64,
    /// Its storage class.
    pub storage_class: ReportedClass,
    /// Its owner; `None` leaves the element out.
    pub owner: Option<Owner>,
    /// Its metadata and tags, if they were asked for.
    pub details: Option<Box<EntryDetails>>,
}

/// `ListBucketResult` of ListObjects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListObjectsResult<'a> {
    /// What was asked, to be echoed.
    pub request: &'a ListObjects,
    /// The keys of this page.
    pub contents: Vec<ObjectEntry>,
    /// The common prefixes of this page.
    pub common_prefixes: Vec<String>,
    /// The last key or common prefix of this page, if there are more. Written only with a delimiter
    /// (s3-rules 27); `IsTruncated` says whether it is there.
    pub next: Option<String>,
}

/// `ListBucketResult` of ListObjectsV2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListObjectsV2Result<'a> {
    /// What was asked, to be echoed.
    pub request: &'a ListObjectsV2,
    /// The keys of this page.
    pub contents: Vec<ObjectEntry>,
    /// The common prefixes of this page.
    pub common_prefixes: Vec<String>,
    /// The last key or common prefix of this page, if there are more; written as a token.
    pub next: Option<String>,
    /// The sequence of the snapshot that is listed, which the token carries.
    pub snapshot: Option<esker_types::Sequence>,
}

/// `ListVersionsResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListVersionsResult<'a> {
    /// What was asked, to be echoed.
    pub request: &'a ListObjectVersions,
    /// Versions and delete markers in one order.
    pub versions: Vec<VersionEntry>,
    /// The common prefixes of this page.
    pub common_prefixes: Vec<String>,
    /// Where the next page resumes, if there are more. `version: None` after a common prefix (s3-rules 25).
    pub next: Option<VersionsMarker>,
}

/// One version or delete marker of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionEntry {
    /// The key.
    pub key: ObjectKey,
    /// The version.
    pub version: VersionId,
    /// Whether it is the key's current version.
    pub is_latest: bool,
    /// When it was written.
    pub last_modified: Timestamp,
    /// Its owner (s3-rules 27: always there).
    pub owner: Owner,
    /// What distinguishes an object from a delete marker.
    pub kind: VersionKind,
    /// Who wrote it, if that was asked for and may be shown.
    pub author: Option<String>,
    /// Its metadata and tags, if they were asked for.
    pub details: Option<Box<EntryDetails>>,
}

/// An object or a delete marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionKind {
    /// An object.
    Object {
        /// Its tag.
        etag: ETag,
        /// Its length in bytes.
        size: u64,
        /// Its checksum.
        checksum: Option<ChecksumKind>,
        /// Its storage class.
        storage_class: ReportedClass,
    },
    /// A delete marker.
    DeleteMarker,
}

/// `InitiateMultipartUploadResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitiateMultipartUploadResult<'a> {
    /// The bucket.
    pub bucket: &'a BucketName,
    /// The key.
    pub key: &'a ObjectKey,
    /// The new upload.
    pub upload: UploadId,
}

/// `CompleteMultipartUploadResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompleteMultipartUploadResult<'a> {
    /// The object's URL.
    pub location: &'a str,
    /// The bucket.
    pub bucket: &'a BucketName,
    /// The key.
    pub key: &'a ObjectKey,
    /// The new object's tag.
    pub etag: ETag,
    /// The new object's checksum.
    pub checksum: Option<ObjectChecksum>,
}

/// `PostResponse` (object-api 28)
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostResponse<'a> {
    /// The object's URL.
    pub location: &'a str,
    /// The bucket.
    pub bucket: &'a BucketName,
    /// The key.
    pub key: &'a ObjectKey,
    /// The object's tag.
    pub etag: ETag,
}

/// `CopyObjectResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyObjectResult {
    /// The copy's tag.
    pub etag: ETag,
    /// When the copy was made.
    pub last_modified: Timestamp,
    /// The copy's checksum.
    pub checksum: Option<ObjectChecksum>,
}

/// `CopyPartResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyPartResult {
    /// The part's tag.
    pub etag: ETag,
    /// When the copy was made.
    pub last_modified: Timestamp,
    /// The part's checksum.
    pub checksum: Option<Checksum>,
}

/// `ListPartsResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListPartsResult<'a> {
    /// What was asked, to be echoed.
    pub request: &'a ListParts,
    /// Who started the upload.
    pub initiator: Owner,
    /// Who will own the object.
    pub owner: Owner,
    /// The checksum that the upload was created with.
    pub checksum: Option<ChecksumKind>,
    /// The object's storage class.
    pub storage_class: StorageClass,
    /// The parts of this page, by number.
    pub parts: Vec<PartEntry>,
    /// The last part number of this page, if there are more.
    pub next: Option<u16>,
}

/// One part of an upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartEntry {
    /// Its number, 1–10000.
    pub number: u16,
    /// When it was uploaded.
    pub last_modified: Timestamp,
    /// Its tag.
    pub etag: ETag,
    /// Its length in bytes.
    pub size: u64,
    /// Its checksum.
    pub checksum: Option<Checksum>,
}

/// `GetObjectAttributesResponse`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectAttributesResult<'a> {
    /// What was asked.
    pub request: &'a GetObjectAttributes,
    /// The object's tag.
    pub etag: ETag,
    /// The object's checksum.
    pub checksum: Option<ObjectChecksum>,
    /// The object's parts, if it was uploaded in parts.
    pub parts: Option<ObjectPartsResult>,
    /// The object's length in bytes.
    pub size: u64,
    /// The object's storage class.
    pub storage_class: ReportedClass,
}

/// `ObjectParts`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectPartsResult {
    /// How many there are in all.
    pub count: usize,
    /// Those of this page, by number.
    pub page: Vec<ObjectPart>,
    /// Whether more follow.
    pub is_truncated: bool,
}

/// One part of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectPart {
    /// Its number, 1–10000.
    pub number: u16,
    /// Its length in bytes.
    pub size: u64,
    /// Its checksum.
    pub checksum: Option<Checksum>,
}

/// `ListMultipartUploadsResult`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListMultipartUploadsResult<'a> {
    /// What was asked, to be echoed.
    pub request: &'a ListMultipartUploads,
    /// The uploads of this page, by key, then by id.
    pub uploads: Vec<UploadEntry>,
    /// The common prefixes of this page.
    pub common_prefixes: Vec<String>,
    /// Where the next page resumes, if there are more. `upload: None` after a common prefix.
    pub next: Option<UploadsMarker>,
}

/// One multipart upload in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadEntry {
    /// The key.
    pub key: ObjectKey,
    /// The upload.
    pub upload: UploadId,
    /// Who started the upload.
    pub initiator: Owner,
    /// Who will own the object.
    pub owner: Owner,
    /// The object's storage class.
    pub storage_class: StorageClass,
    /// When it was started.
    pub initiated: Timestamp,
    /// The checksum that it was created with.
    pub checksum: Option<ChecksumKind>,
}
