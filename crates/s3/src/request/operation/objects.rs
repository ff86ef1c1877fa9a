//! Inputs of the operations on one object.

use crate::request::acl::AclHeaders;
use crate::request::conditions::{IfRange, ReadConditions};
use crate::request::copy_source::CopySource;
use crate::request::encryption::{CustomerKey, Encryption};
use crate::request::lock::GovernanceBypass;
use crate::request::object_headers::ObjectHeaders;
use crate::tags::TagSet;
use esker_types::{
    BucketName, ChecksumAlgorithm, ETagCondition, ObjectKey, RangeSpec, StorageClass, VersionId, VersionLock,
    WriteCondition,
};
use http::{HeaderName, HeaderValue};

/// `GET /bucket/key`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetObject {
    /// What both GET and HEAD say.
    pub read: ReadObject,
}

/// `HEAD /bucket/key`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeadObject {
    /// What both GET and HEAD say.
    pub read: ReadObject,
}

/// What GET and HEAD of an object have in common: everything but the reply's body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadObject {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
    /// Which of the object's bytes.
    pub selection: Selection,
    /// RFC 9110 conditions, see `evaluate_read`.
    pub conditions: ReadConditions,
    /// Whether the reply carries checksums (never on a ranged reply, s3-rules 6).
    pub checksum_mode: ChecksumMode,
    /// Headers of the reply that the client wants replaced (`response-*`). Only in signed requests.
    pub overrides: Vec<(HeaderName, HeaderValue)>,
    /// The object's key, if the client has it.
    pub customer_key: Option<CustomerKey>,
}

/// Which bytes of an object are wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    /// All.
    Whole,
    /// One range: 206, or 416 if it is not satisfiable. Whole if `if_range` is given and does not hold.
    Range {
        /// The range.
        range: RangeSpec,
        /// The condition under which it counts.
        if_range: Option<IfRange>,
    },
    /// One part of a multipart object, 1–10000 (1 is the whole of any other object): 206.
    Part(u16),
}

/// Whether a client wants the stored checksum (`x-amz-checksum-mode`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChecksumMode {
    /// It does.
    Enabled,
    /// It did not ask.
    Disabled,
}

/// `PUT /bucket/key`; `BodyPlan` says how the body arrives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutObject {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// What to store beside the bytes.
    pub headers: ObjectHeaders,
    /// Its tags.
    pub tags: TagSet,
    /// What keeps it from being removed.
    pub lock: VersionLock,
    /// Who else may use it.
    pub acl: Option<AclHeaders>,
    /// Decided inside `apply`.
    pub condition: WriteCondition,
    /// How it is stored.
    pub encryption: Encryption,
    /// Its storage class.
    pub storage_class: StorageClass,
}

/// `POST /bucket` with a form, whose fields say everything else.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostObject {
    /// The bucket.
    pub bucket: BucketName,
}

/// `PUT /bucket/key` with `x-amz-copy-source`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyObject {
    /// The destination bucket.
    pub bucket: BucketName,
    /// The destination key.
    pub key: ObjectKey,
    /// What to copy.
    pub source: CopySource,
    /// Conditions on the source, see `evaluate_copy_source`.
    pub source_conditions: ReadConditions,
    /// Conditions on the destination.
    pub condition: WriteCondition,
    /// Where the copy's headers come from.
    pub metadata: MetadataDirective,
    /// The copy's own redirect, whatever the directive. It never has the source's.
    pub website_redirect: Option<String>,
    /// Where the copy's tags come from.
    pub tags: TaggingDirective,
    /// What keeps the copy from being removed.
    pub lock: VersionLock,
    /// Who else may use the copy.
    pub acl: Option<AclHeaders>,
    /// The checksum algorithm that the client wants the copy to have.
    pub checksum_algorithm: Option<ChecksumAlgorithm>,
    /// How the copy is stored.
    pub encryption: Encryption,
    /// The copy's storage class: STANDARD unless the request names another, whatever the source has.
    pub storage_class: StorageClass,
    /// The source's key, if the client has it.
    pub source_key: Option<CustomerKey>,
    /// Whether it copies a key's current version onto that key, and asks for no change.
    pub is_plain_self_copy: bool,
}

/// Where a copy's headers and metadata come from (`x-amz-metadata-directive`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetadataDirective {
    /// From the source.
    Copy,
    /// From this request.
    Replace(ObjectHeaders),
}

/// Where a copy's tags come from (`x-amz-tagging-directive`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaggingDirective {
    /// From the source.
    Copy,
    /// From this request.
    Replace(TagSet),
}

/// `DELETE /bucket/key`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteObject {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version to remove for good; `None`: a delete without version id.
    pub version: Option<VersionId>,
    /// `If-Match`, evaluated against the named version if there is one (s3-rules 8).
    pub if_match: Option<ETagCondition>,
    /// Whether it goes past retention in mode GOVERNANCE.
    pub bypass: GovernanceBypass,
    /// `x-amz-mfa`: an MFA device's serial number, a space, and a code.
    pub mfa: Option<String>,
}

/// `GET /bucket/key?tagging`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetObjectTagging {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
}

/// What is done with a version's annotations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnnotationAction {
    /// GET without `annotationName`
    List,
    /// GET with it
    Get,
    /// DELETE
    Delete,
}

/// `/bucket/key?annotation`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectAnnotations {
    /// What is done.
    pub action: AnnotationAction,
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
}

/// `GET /bucket/key?acl`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetObjectAcl {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
}

/// `PUT /bucket/key?acl`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutObjectAcl {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
    /// The list; `None`: it is the body, which is `xml::read::access_control_policy`.
    pub acl: Option<AclHeaders>,
}

/// `GET /bucket/key?attributes`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetObjectAttributes {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
    /// What the reply says, at least one.
    pub attributes: Vec<ObjectAttribute>,
    /// At most so many parts, 0–1000.
    pub max_parts: u16,
    /// Only parts with a higher number; 0 means all.
    pub part_number_marker: u16,
    /// The object's key, if the client has it.
    pub customer_key: Option<CustomerKey>,
}

/// What GetObjectAttributes can say of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "named for the elements")]
pub enum ObjectAttribute {
    ETag,
    Checksum,
    ObjectParts,
    StorageClass,
    ObjectSize,
}

/// `PUT /bucket/key?tagging`; the body is `xml::read::tagging`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutObjectTagging {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
}

/// `DELETE /bucket/key?tagging`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteObjectTagging {
    /// The bucket.
    pub bucket: BucketName,
    /// The key.
    pub key: ObjectKey,
    /// The version; `None`: the current one.
    pub version: Option<VersionId>,
}
