//! The closed list of what a client can ask for, with one input struct per operation.
//!
//! A request that is none of these never becomes an `Operation`: parsing answers it with an error. What everybody needs
//! to know of an operation is in one table, [`Operation::facts`].

mod batch;
mod buckets;
mod configurations;
mod control;
mod facts;
mod feed;
mod lists;
mod multipart;
mod object_lock;
mod objects;
mod snapshots;
mod undo;

pub use batch::{BatchCall, BatchJobs};
pub use buckets::*;
pub use configurations::{BucketConfiguration, ConfigurationOperation};
pub use control::{AccountBlock, BlockAction, ResourceTags, TagsChange};
pub use facts::Facts;
pub use feed::{FeedReaders, ListChanges, ListenBucketNotification, ReaderAction};
pub use lists::*;
pub use multipart::*;
pub use object_lock::{LockAction, ObjectLock};
pub use objects::*;
pub use snapshots::{BucketSnapshots, SnapshotAction};
pub use undo::{
    DiffBucket, GetBucketHistory, GetBucketTimeline, PutBucketHistory, UndoAction, UndoBucket, UndoJobs,
};

/// One S3 operation and everything that the request's head says about it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is named for its input struct, which is documented")]
#[allow(clippy::large_enum_variant, reason = "there is one for each request, and no collection of them")]
pub enum Operation {
    ListBuckets(ListBuckets),
    CreateBucket(CreateBucket),
    HeadBucket(HeadBucket),
    DeleteBucket(DeleteBucket),
    GetBucketLocation(GetBucketLocation),
    GetBucketVersioning(GetBucketVersioning),
    PutBucketVersioning(PutBucketVersioning),
    GetBucketAcl(GetBucketAcl),
    PutBucketAcl(PutBucketAcl),
    PutBucketLifecycleConfiguration(PutBucketLifecycleConfiguration),
    BucketConfiguration(BucketConfiguration),
    ResourceTags(ResourceTags),
    AccountBlock(AccountBlock),
    BatchJobs(BatchJobs),
    ListObjects(ListObjects),
    ListObjectsV2(ListObjectsV2),
    ListObjectVersions(ListObjectVersions),
    ListMultipartUploads(ListMultipartUploads),
    DeleteObjects(DeleteObjects),
    GetObject(GetObject),
    HeadObject(HeadObject),
    PutObject(PutObject),
    PostObject(PostObject),
    CopyObject(CopyObject),
    DeleteObject(DeleteObject),
    GetObjectTagging(GetObjectTagging),
    ObjectAnnotations(ObjectAnnotations),
    PutObjectTagging(PutObjectTagging),
    DeleteObjectTagging(DeleteObjectTagging),
    ObjectLock(ObjectLock),
    GetObjectAttributes(GetObjectAttributes),
    GetObjectAcl(GetObjectAcl),
    PutObjectAcl(PutObjectAcl),
    CreateMultipartUpload(CreateMultipartUpload),
    UploadPart(UploadPart),
    UploadPartCopy(UploadPartCopy),
    CompleteMultipartUpload(CompleteMultipartUpload),
    AbortMultipartUpload(AbortMultipartUpload),
    ListParts(ListParts),
    DiffBucket(DiffBucket),
    GetBucketTimeline(GetBucketTimeline),
    GetBucketHistory(GetBucketHistory),
    PutBucketHistory(PutBucketHistory),
    UndoJobs(UndoJobs),
    UndoBucket(UndoBucket),
    ListChanges(ListChanges),
    FeedReaders(FeedReaders),
    BucketSnapshots(BucketSnapshots),
    ListenBucketNotification(ListenBucketNotification),
}
