//! The table of operations: what access control, audit and metrics need to know of one that they do not carry out.

use super::{AnnotationAction, BlockAction, LockAction, Operation, TagsChange};
use crate::body::BodyKind;
use crate::request::copy_source::CopySource;
use esker_types::{BucketName, ObjectKey, VersionId};

/// What an operation is called, what it is about, and which body it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Facts<'a> {
    /// Its name in the S3 API reference, for logs and metrics.
    pub name: &'static str,
    /// The bucket that it is about; `None` if it is about the service.
    pub bucket: Option<&'a BucketName>,
    /// The key that it is about; `None` if it is about the whole bucket, or names its keys in the body.
    pub key: Option<&'a ObjectKey>,
    /// The version of that key that the client named.
    pub version: Option<&'a VersionId>,
    /// What it copies.
    pub source: Option<&'a CopySource>,
    /// The kind of its body; `None` if it has none, and one that comes means nothing.
    pub body: Option<BodyKind>,
}

impl Operation {
    /// The operation's row of the table. A new operation needs one to compile.
    pub fn facts(&self) -> Facts<'_> {
        use BodyKind::{
            CompleteMultipartUpload, Configuration, DeleteObjects, Document, LifecycleRules, Object,
        };
        match self {
            Operation::ListBuckets(_) => service("ListBuckets"),
            Operation::CreateBucket(op) => bucket("CreateBucket", &op.bucket, Some(Document)),
            Operation::HeadBucket(op) => bucket("HeadBucket", &op.bucket, None),
            Operation::DeleteBucket(op) => bucket("DeleteBucket", &op.bucket, None),
            Operation::GetBucketLocation(op) => bucket("GetBucketLocation", &op.bucket, None),
            Operation::GetBucketVersioning(op) => bucket("GetBucketVersioning", &op.bucket, None),
            Operation::PutBucketVersioning(op) => bucket("PutBucketVersioning", &op.bucket, Some(Document)),
            Operation::GetBucketAcl(op) => bucket("GetBucketAcl", &op.bucket, None),
            Operation::PutBucketAcl(op) => bucket("PutBucketAcl", &op.bucket, Some(Document)),
            Operation::PutBucketLifecycleConfiguration(op) => {
                bucket("PutBucketLifecycleConfiguration", &op.bucket, Some(LifecycleRules))
            }
            Operation::BucketConfiguration(op) => {
                bucket(op.operation.name(), &op.bucket, op.operation.body())
            }
            Operation::ResourceTags(op) => match op.change {
                TagsChange::None => bucket("ListTagsForResource", &op.bucket, None),
                TagsChange::Merge => bucket("TagResource", &op.bucket, Some(Document)),
                TagsChange::Remove(_) => bucket("UntagResource", &op.bucket, None),
            },
            Operation::DiffBucket(op) => bucket("DiffBucket", &op.bucket, None),
            Operation::GetBucketTimeline(op) => bucket("GetBucketTimeline", &op.bucket, None),
            Operation::GetBucketHistory(op) => bucket("GetBucketHistory", &op.bucket, None),
            Operation::PutBucketHistory(op) => bucket("PutBucketHistory", &op.bucket, None),
            Operation::UndoJobs(op) => bucket(op.action.name(), &op.bucket, None),
            Operation::UndoBucket(op) => bucket("UndoBucket", &op.bucket, None),
            Operation::ListChanges(op) => bucket("ListChanges", &op.bucket, None),
            Operation::FeedReaders(op) => bucket(op.action.name(), &op.bucket, None),
            Operation::BucketSnapshots(op) => bucket(op.action.name(), &op.bucket, None),
            Operation::ListenBucketNotification(op) => bucket("ListenBucketNotification", &op.bucket, None),
            // Their names in the API are those of the operations on a bucket's block.
            Operation::AccountBlock(op) => match op.action {
                BlockAction::Get => service("GetAccountPublicAccessBlock"),
                BlockAction::Put => Facts { body: Some(Document), ..service("PutAccountPublicAccessBlock") },
                BlockAction::Delete => service("DeleteAccountPublicAccessBlock"),
            },
            Operation::BatchJobs(op) => Facts { body: op.call.body(), ..service(op.call.name()) },
            Operation::ListObjects(op) => bucket("ListObjects", &op.bucket, None),
            Operation::ListObjectsV2(op) => bucket("ListObjectsV2", &op.bucket, None),
            Operation::ListObjectVersions(op) => bucket("ListObjectVersions", &op.bucket, None),
            Operation::ListMultipartUploads(op) => bucket("ListMultipartUploads", &op.bucket, None),
            Operation::DeleteObjects(op) => bucket("DeleteObjects", &op.bucket, Some(DeleteObjects)),
            Operation::GetObject(op) => {
                version("GetObject", &op.read.bucket, &op.read.key, op.read.version.as_ref())
            }
            Operation::HeadObject(op) => {
                version("HeadObject", &op.read.bucket, &op.read.key, op.read.version.as_ref())
            }
            Operation::PutObject(op) => object("PutObject", &op.bucket, &op.key, Some(Object)),
            Operation::PostObject(op) => bucket("PostObject", &op.bucket, Some(Object)),
            Operation::CopyObject(op) => copy("CopyObject", &op.bucket, &op.key, &op.source),
            Operation::DeleteObject(op) => version("DeleteObject", &op.bucket, &op.key, op.version.as_ref()),
            Operation::ObjectAnnotations(op) => {
                let name = match op.action {
                    AnnotationAction::List => "ListObjectAnnotations",
                    AnnotationAction::Get => "GetObjectAnnotation",
                    AnnotationAction::Delete => "DeleteObjectAnnotation",
                };
                version(name, &op.bucket, &op.key, op.version.as_ref())
            }
            Operation::GetObjectTagging(op) => {
                version("GetObjectTagging", &op.bucket, &op.key, op.version.as_ref())
            }
            Operation::PutObjectTagging(op) => {
                let facts = version("PutObjectTagging", &op.bucket, &op.key, op.version.as_ref());
                Facts { body: Some(Configuration), ..facts }
            }
            Operation::DeleteObjectTagging(op) => {
                version("DeleteObjectTagging", &op.bucket, &op.key, op.version.as_ref())
            }
            Operation::ObjectLock(op) => {
                let (name, body) = match op.action {
                    LockAction::GetRetention => ("GetObjectRetention", None),
                    LockAction::PutRetention(_) => ("PutObjectRetention", Some(Configuration)),
                    LockAction::GetLegalHold => ("GetObjectLegalHold", None),
                    LockAction::PutLegalHold => ("PutObjectLegalHold", Some(Configuration)),
                };
                Facts { body, ..version(name, &op.bucket, &op.key, op.version.as_ref()) }
            }
            Operation::GetObjectAttributes(op) => {
                version("GetObjectAttributes", &op.bucket, &op.key, op.version.as_ref())
            }
            Operation::GetObjectAcl(op) => version("GetObjectAcl", &op.bucket, &op.key, op.version.as_ref()),
            Operation::PutObjectAcl(op) => {
                let facts = version("PutObjectAcl", &op.bucket, &op.key, op.version.as_ref());
                Facts { body: Some(Document), ..facts }
            }
            Operation::CreateMultipartUpload(op) => {
                object("CreateMultipartUpload", &op.bucket, &op.key, None)
            }
            Operation::UploadPart(op) => object("UploadPart", &op.bucket, &op.key, Some(Object)),
            Operation::UploadPartCopy(op) => copy("UploadPartCopy", &op.bucket, &op.key, &op.source),
            Operation::CompleteMultipartUpload(op) => {
                object("CompleteMultipartUpload", &op.bucket, &op.key, Some(CompleteMultipartUpload))
            }
            Operation::AbortMultipartUpload(op) => object("AbortMultipartUpload", &op.bucket, &op.key, None),
            Operation::ListParts(op) => object("ListParts", &op.bucket, &op.key, None),
        }
    }

    /// The version id that its head names, if that is one which only imported buckets accept, and the bucket that it is of.
    pub fn foreign_id(&self) -> Option<(&BucketName, &VersionId)> {
        let Facts { bucket, version, source, .. } = self.facts();
        let named = match (self, source) {
            (Operation::ListObjectVersions(op), _) => bucket.zip(op.marker.as_ref()?.version.as_ref()),
            (_, Some(source)) => Some((&source.bucket, source.version.as_ref()?)),
            (_, None) => bucket.zip(version),
        };
        named.filter(|(_, id)| matches!(id, VersionId::Foreign(_)))
    }

    /// The operation's name in the S3 API reference.
    pub fn name(&self) -> &'static str {
        self.facts().name
    }
}

fn service(name: &'static str) -> Facts<'static> {
    Facts { name, bucket: None, key: None, version: None, source: None, body: None }
}

fn bucket<'a>(name: &'static str, bucket: &'a BucketName, body: Option<BodyKind>) -> Facts<'a> {
    Facts { bucket: Some(bucket), body, ..service(name) }
}

fn object<'a>(
    name: &'static str,
    of: &'a BucketName,
    key: &'a ObjectKey,
    body: Option<BodyKind>,
) -> Facts<'a> {
    Facts { key: Some(key), ..bucket(name, of, body) }
}

fn version<'a>(
    name: &'static str,
    of: &'a BucketName,
    key: &'a ObjectKey,
    version: Option<&'a VersionId>,
) -> Facts<'a> {
    Facts { version, ..object(name, of, key, None) }
}

fn copy<'a>(name: &'static str, of: &'a BucketName, key: &'a ObjectKey, source: &'a CopySource) -> Facts<'a> {
    Facts { source: Some(source), ..object(name, of, key, None) }
}
