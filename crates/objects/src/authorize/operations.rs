//! The table that ties operations to permissions: a new operation has no way around it.

use super::given::Given;
use super::is_read;
use esker_access::{Action, Asked, Operation as Row};
use esker_s3::request::Operation;
use esker_s3::request::operation::{
    AnnotationAction, BatchCall, BlockAction, ConfigurationOperation as Op, LockAction, ReaderAction,
    SnapshotAction, TagsChange,
};
use esker_types::Moment;
use http::HeaderMap;

/// The operation's row in the table of permissions.
pub(super) fn row(operation: &Operation) -> Row {
    match operation {
        Operation::ListBuckets(_) => Row::ListBuckets,
        Operation::CreateBucket(_) => Row::CreateBucket,
        Operation::HeadBucket(_) => Row::HeadBucket,
        Operation::DeleteBucket(_) => Row::DeleteBucket,
        Operation::GetBucketLocation(_) => Row::GetBucketLocation,
        Operation::GetBucketVersioning(_) => Row::GetBucketVersioning,
        Operation::PutBucketVersioning(_) => Row::PutBucketVersioning,
        Operation::GetBucketAcl(_) => Row::GetBucketAcl,
        Operation::PutBucketAcl(_) => Row::PutBucketAcl,
        Operation::PutBucketLifecycleConfiguration(_) => Row::PutBucketLifecycleConfiguration,
        Operation::BucketConfiguration(of) => configuration(of.operation),
        Operation::ResourceTags(of) => match of.change {
            TagsChange::None => Row::ListTagsForResource,
            TagsChange::Merge => Row::TagResource,
            TagsChange::Remove(_) => Row::UntagResource,
        },
        Operation::AccountBlock(of) => match of.action {
            BlockAction::Get => Row::GetAccountPublicAccessBlock,
            BlockAction::Put => Row::PutAccountPublicAccessBlock,
            BlockAction::Delete => Row::DeleteAccountPublicAccessBlock,
        },
        Operation::BatchJobs(of) => batch(&of.call),
        Operation::ListObjects(_) => Row::ListObjects,
        Operation::ListObjectsV2(_) => Row::ListObjectsV2,
        Operation::ListObjectVersions(_) => Row::ListObjectVersions,
        Operation::ListMultipartUploads(_) => Row::ListMultipartUploads,
        Operation::DeleteObjects(_) => Row::DeleteObjects,
        Operation::GetObject(_) => Row::GetObject,
        Operation::HeadObject(_) => Row::HeadObject,
        Operation::PutObject(_) => Row::PutObject,
        Operation::PostObject(_) => Row::PostObject,
        Operation::CopyObject(_) => Row::CopyObject,
        Operation::DeleteObject(_) => Row::DeleteObject,
        Operation::GetObjectTagging(_) => Row::GetObjectTagging,
        Operation::PutObjectTagging(_) => Row::PutObjectTagging,
        Operation::DeleteObjectTagging(_) => Row::DeleteObjectTagging,
        Operation::ObjectLock(of) => match of.action {
            LockAction::GetRetention => Row::GetObjectRetention,
            LockAction::PutRetention(_) => Row::PutObjectRetention,
            LockAction::GetLegalHold => Row::GetObjectLegalHold,
            LockAction::PutLegalHold => Row::PutObjectLegalHold,
        },
        Operation::GetObjectAttributes(_) => Row::GetObjectAttributes,
        Operation::ObjectAnnotations(of) => match of.action {
            AnnotationAction::List => Row::ListObjectAnnotations,
            AnnotationAction::Get => Row::GetObjectAnnotation,
            AnnotationAction::Delete => Row::DeleteObjectAnnotation,
        },
        Operation::GetObjectAcl(_) => Row::GetObjectAcl,
        Operation::PutObjectAcl(_) => Row::PutObjectAcl,
        Operation::CreateMultipartUpload(_) => Row::CreateMultipartUpload,
        Operation::UploadPart(_) => Row::UploadPart,
        Operation::UploadPartCopy(_) => Row::UploadPartCopy,
        Operation::CompleteMultipartUpload(_) => Row::CompleteMultipartUpload,
        Operation::AbortMultipartUpload(_) => Row::AbortMultipartUpload,
        Operation::ListParts(_) => Row::ListParts,
        Operation::DiffBucket(_) => Row::DiffBucket,
        Operation::GetBucketTimeline(_) | Operation::GetBucketHistory(_) => Row::GetBucketTimeline,
        Operation::PutBucketHistory(_) => Row::PutBucketHistory,
        Operation::UndoJobs(of) if of.action.is_read() => Row::ListBucketJobs,
        // Whether it takes `ControlBucketJob` too depends on who created the job.
        Operation::UndoJobs(_) => Row::UndoBucket,
        Operation::UndoBucket(_) => Row::UndoBucket,
        Operation::ListChanges(_) => Row::ListChanges,
        Operation::FeedReaders(of) if of.action == ReaderAction::List => Row::ListReaders,
        Operation::FeedReaders(_) => Row::ChangeReaders,
        Operation::BucketSnapshots(of) => match of.action {
            SnapshotAction::List(_) | SnapshotAction::Measure(..) => Row::ListSnapshots,
            SnapshotAction::Take { .. } | SnapshotAction::Schedule { .. } => Row::TakeSnapshot,
            SnapshotAction::Lock(..) => Row::LockSnapshot,
            SnapshotAction::Drop(_) | SnapshotAction::Erase(_) | SnapshotAction::Unschedule(_) => {
                Row::DropSnapshot
            }
        },
        Operation::ListenBucketNotification(_) => Row::ListenBucketNotification,
    }
}

fn batch(call: &BatchCall) -> Row {
    match call {
        BatchCall::Create => Row::CreateJob,
        BatchCall::List { .. } => Row::ListJobs,
        BatchCall::Describe(_) => Row::DescribeJob,
        BatchCall::Confirm(..) | BatchCall::Cancel(..) => Row::UpdateJobStatus,
        BatchCall::Prioritize(..) => Row::UpdateJobPriority,
        BatchCall::GetTags(_) => Row::GetJobTagging,
        BatchCall::PutTags(_) => Row::PutJobTagging,
        BatchCall::DeleteTags(_) => Row::DeleteJobTagging,
    }
}

macro_rules! rows_by_name {
    ($($name:ident $method:ident $subresource:literal $which:ident $body:expr;)*) => {
        /// The row of the same name. An operation without one does not compile.
        fn configuration(operation: Op) -> Row {
            match operation { $(Op::$name => Row::$name,)* }
        }
    };
}

esker_s3::with_configuration_operations!(rows_by_name);

/// What a request asks for besides the operation itself. `headers` are those that it means, see `effective_headers`. As of a
/// moment it is about older versions, so that it needs what these need.
pub(super) fn asked(operation: &Operation, at: Option<Moment>, headers: &HeaderMap) -> Asked {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let is_given = |name: &str| text(name).is_some_and(|value| !value.is_empty());
    let facts = operation.facts();
    let grants = headers.keys().any(|name| name.as_str().starts_with("x-amz-grant-"));
    let Given { tags, lock } = Given::of(operation);
    Asked {
        version: facts.version.is_some() || at.is_some(),
        source_version: facts.source.is_some_and(|source| source.version.is_some() || source.at.is_some()),
        acl: grants || text("x-amz-acl").is_some_and(|acl| !acl.is_empty() && acl != "private"),
        tags: !tags.is_empty(),
        retention: lock.retention.is_some(),
        legal_hold: lock.legal_hold.is_some(),
        ownership: is_given("x-amz-object-ownership"),
        object_lock: matches!(operation, Operation::CreateBucket(create) if create.lock.is_some()),
        ..Asked::default()
    }
}

/// Whether an operation changes something.
pub(super) fn is_change(row: Row, asked: &Asked) -> bool {
    match row {
        Row::DeleteObjects | Row::UndoBucket => true,
        Row::ListReaders => false,
        _ => row.needs(asked).iter().any(|need| !is_read(need.action)),
    }
}

/// Whether an action is about the version that an operation makes, and not about the one that it replaces.
pub(super) fn makes_version(row: Row, action: Action) -> bool {
    let is_upload =
        matches!(row, Row::PutObject | Row::PostObject | Row::CopyObject | Row::CreateMultipartUpload);
    is_upload && action != Action::PutObject
}

/// Whether an operation is about a version that must exist.
pub(super) fn names_version(row: Row) -> bool {
    matches!(
        row,
        Row::GetObject
            | Row::HeadObject
            | Row::GetObjectAttributes
            | Row::GetObjectAcl
            | Row::GetObjectTagging
            | Row::GetObjectRetention
            | Row::GetObjectLegalHold
            | Row::ListObjectAnnotations
            | Row::GetObjectAnnotation
            | Row::DeleteObjectAnnotation
            | Row::PutObjectAcl
            | Row::PutObjectTagging
            | Row::DeleteObjectTagging
            | Row::PutObjectRetention
            | Row::PutObjectLegalHold
    )
}

/// Whether an operation can remove a version, as far as its head tells.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Removes {
    Perhaps,
    Never,
}

pub(super) fn removes_versions(row: Row) -> Removes {
    match row {
        Row::PutObject
        | Row::PostObject
        | Row::CopyObject
        | Row::CompleteMultipartUpload
        | Row::DeleteObject => Removes::Perhaps,
        _ => Removes::Never,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_s3::request::{Caller, Hosting, Request, RequestHead};
    use http::{HeaderName, HeaderValue, Method, Uri};

    fn parsed(
        method: &Method,
        target: &'static str,
        headers: &[(&'static str, &'static str)],
    ) -> (Row, Asked) {
        let pair = |(name, value): &(&'static str, &'static str)| {
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        let headers: HeaderMap = headers.iter().map(pair).collect();
        let uri = Uri::from_static(target);
        let head = RequestHead::new(method, &uri, &headers);
        let request = Request::parse(&head, &Hosting::default(), Caller::Signed).expect("well-formed");
        (row(&request.operation), asked(&request.operation, request.at, &headers))
    }

    // access 19, 20
    #[test]
    fn what_a_request_asks_for_besides_needs_more() {
        let (row, asked) = parsed(&Method::PUT, "/bucket/k", &[("x-amz-acl", "bucket-owner-full-control")]);
        assert_eq!((row, asked), (Row::PutObject, Asked { acl: true, ..Asked::default() }));
        let (_, asked) = parsed(&Method::PUT, "/bucket/k", &[("x-amz-acl", "private")]);
        assert_eq!(asked, Asked::default());
        let (row, asked) = parsed(&Method::DELETE, "/bucket/k?versionId=null", &[]);
        assert_eq!((row, asked), (Row::DeleteObject, Asked { version: true, ..Asked::default() }));
        let (row, asked) =
            parsed(&Method::PUT, "/bucket/k", &[("x-amz-copy-source", "/bucket/s?versionId=null")]);
        assert_eq!((row, asked), (Row::CopyObject, Asked { source_version: true, ..Asked::default() }));
        let (_, asked) = parsed(&Method::PUT, "/bucket/k", &[("x-amz-copy-source", "/bucket--at-7/s")]);
        assert_eq!(asked, Asked { source_version: true, ..Asked::default() });
        let (_, asked) = parsed(&Method::GET, "/bucket--at-7/k", &[]);
        assert_eq!(asked, Asked { version: true, ..Asked::default() });
    }
}
