//! From a request's head to one operation of the closed list.

use crate::error::{ErrorCode, S3Error};
use crate::form::Delimiter;
use crate::lifecycle::{TRANSITION_MINIMUM, TransitionMinimum};
use crate::request::acl::AclHeaders;
use crate::request::headers::{header_single, header_text, header_trimmed};
use crate::request::hoisted::effective_headers;
use crate::request::lock::{GovernanceBypass, bucket_lock};
use crate::request::operation::{
    BucketConfiguration, ConfigurationOperation, CreateBucket, DeleteBucket, DeleteObjects, GetBucketAcl,
    GetBucketLocation, GetBucketVersioning, HeadBucket, LockAction, Operation, PostObject, PutBucketAcl,
    PutBucketLifecycleConfiguration, PutBucketVersioning,
};
use crate::request::query::Query;
use crate::request::target::{Hosting, RequestHead, Resource};
use crate::request::{
    attributes, conditions, control, copy, feed, list_inputs, minio, multipart, object, snapshots,
    subresource, undo, unsupported, view,
};
use esker_types::{BucketName, Moment, ObjectKey};
use http::{HeaderMap, HeaderValue, Method, header};

/// Whether a request was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// By a known access key.
    Signed,
    /// Not at all.
    Anonymous,
}

/// A request whose head has been understood.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// What is asked for.
    pub operation: Operation,
    /// The account that the client believes to own the bucket; another owner is 403 `AccessDenied`.
    pub expected_bucket_owner: Option<String>,
    /// The same for the source bucket of a copy.
    pub expected_source_owner: Option<String>,
    /// The moment as of which the bucket is read; none: now.
    pub at: Option<Moment>,
}

/// What the inputs of operations are read from.
#[derive(Clone, Copy)]
pub(super) struct HeadParts<'a> {
    pub(super) query: &'a Query,
    pub(super) headers: &'a HeaderMap,
    pub(super) caller: Caller,
}

impl Request {
    /// Understands a request's head.
    ///
    /// # Errors
    /// `NotImplemented` for operations and headers of S3 that Esker does not have, `MethodNotAllowed` for what
    /// is no operation at all, and the errors of malformed names, parameters and headers.
    pub fn parse(head: &RequestHead<'_>, hosting: &Hosting, caller: Caller) -> Result<Request, S3Error> {
        let query = Query::parse(head.query)?;
        if let Some(operation) = control::parse(head, &query)? {
            // The account that such a request names is the bucket's.
            let expected_bucket_owner = header_text(head.headers, control::ACCOUNT);
            return Ok(Request { operation, expected_bucket_owner, expected_source_owner: None, at: None });
        }
        let (resource, named) = hosting.locate(head)?;
        let headers = effective_headers(head)?;
        let parts = HeadParts { query: &query, headers: &headers, caller };
        let operation = match resource {
            Resource::Service => service(head.method, parts)?,
            Resource::Bucket(bucket) => in_bucket(head.method, bucket, parts)?,
            Resource::Object(bucket, key) => on_object(head.method, bucket, key, parts)?,
        };
        unsupported::refuse(&operation, &headers)?;
        minio::refuse_headers(&operation, &headers)?;
        let at = view::of_request(named, &operation, head.method, &headers)?;
        let owner = |name: &str| header_text(&headers, name);
        Ok(Request {
            at,
            operation,
            expected_bucket_owner: owner("x-amz-expected-bucket-owner"),
            expected_source_owner: owner("x-amz-source-expected-bucket-owner"),
        })
    }
}

fn service(method: &Method, parts: HeadParts<'_>) -> Result<Operation, S3Error> {
    subresource::refuse_unimplemented(parts.query, |_| false)?;
    match *method {
        Method::GET => list_inputs::list_buckets(parts.query).map(Operation::ListBuckets),
        _ => Err(method_not_allowed(method, "SERVICE", "GET")),
    }
}

fn in_bucket(method: &Method, bucket: BucketName, parts: HeadParts<'_>) -> Result<Operation, S3Error> {
    let query = parts.query;
    let implemented: &[&str] = match *method {
        Method::GET => &[
            "acl",
            "esker-changes",
            "esker-diff",
            "esker-history",
            "esker-jobs",
            "esker-readers",
            "esker-snapshots",
            "esker-timeline",
            "location",
            "versioning",
            "versions",
            "uploads",
        ],
        Method::PUT => &["acl", "lifecycle", "versioning"],
        Method::POST => {
            &["delete", "esker-history", "esker-jobs", "esker-readers", "esker-snapshots", "esker-undo"]
        }
        _ => &[],
    };
    let configuration = |name: &str| ConfigurationOperation::find(method.as_str(), name, query);
    let is_implemented = |name: &str| implemented.contains(&name) || configuration(name).is_some();
    let named = subresource::refuse_unimplemented(query, is_implemented)?;
    if let Some(operation) = named.and_then(configuration) {
        let skips = header_trimmed(parts.headers, "x-amz-skip-destination-validation");
        let skips_validation = skips.is_some_and(|value| value.eq_ignore_ascii_case("true"));
        return Ok(Operation::BucketConfiguration(BucketConfiguration {
            bucket,
            operation,
            skips_validation,
        }));
    }
    Ok(match (method.as_str(), named) {
        ("GET", Some("acl")) => Operation::GetBucketAcl(GetBucketAcl { bucket }),
        ("PUT", Some("acl")) => {
            Operation::PutBucketAcl(PutBucketAcl { bucket, acl: AclHeaders::parse(parts.headers)? })
        }
        ("GET", Some("location")) => Operation::GetBucketLocation(GetBucketLocation { bucket }),
        ("GET", Some("versioning")) => Operation::GetBucketVersioning(GetBucketVersioning { bucket }),
        (method, Some(name)) if undo::SUBRESOURCES.contains(&name) => {
            undo::parse(method, name, bucket, query)?
        }
        ("GET", Some("esker-changes")) => Operation::ListChanges(feed::changes(bucket, query)?),
        (method, Some("esker-readers")) => Operation::FeedReaders(feed::readers(method, bucket, query)?),
        (method, Some(snapshots::SUBRESOURCE)) => {
            Operation::BucketSnapshots(snapshots::parse(method, bucket, query, mfa(parts.headers))?)
        }
        ("GET", None) if query.has(feed::EVENTS) => {
            Operation::ListenBucketNotification(feed::listen(bucket, query)?)
        }
        ("GET", Some("versions")) => {
            Operation::ListObjectVersions(list_inputs::list_object_versions(bucket, query)?)
        }
        ("GET", Some("uploads")) => {
            Operation::ListMultipartUploads(list_inputs::list_multipart_uploads(bucket, query)?)
        }
        ("GET", _) => match query.get("list-type") {
            Some("2") => Operation::ListObjectsV2(list_inputs::list_objects_v2(bucket, query)?),
            None | Some("" | "1") => Operation::ListObjects(list_inputs::list_objects(bucket, query)?),
            Some(other) => {
                return Err(S3Error::invalid_argument("list-type", other, "Invalid list type specified"));
            }
        },
        ("PUT", Some("lifecycle")) => {
            let minimum =
                TransitionMinimum::parse(header_single(parts.headers, TRANSITION_MINIMUM).as_deref())?;
            Operation::PutBucketLifecycleConfiguration(PutBucketLifecycleConfiguration {
                bucket,
                transition_minimum: minimum,
            })
        }
        ("PUT", Some("versioning")) => {
            Operation::PutBucketVersioning(PutBucketVersioning { bucket, mfa: mfa(parts.headers) })
        }
        ("PUT", _) => {
            let (lock, refused) = match bucket_lock(parts.headers) {
                Ok(lock) => (lock, unsupported::refuse_of_bucket(parts.headers).err()),
                Err(error) => (None, Some(error)),
            };
            let ownership = header_trimmed(parts.headers, "x-amz-object-ownership");
            Operation::CreateBucket(CreateBucket {
                bucket,
                lock,
                acl: AclHeaders::parse(parts.headers)?,
                ownership: ownership.filter(|name| !name.is_empty()),
                refused,
            })
        }
        ("HEAD", _) => Operation::HeadBucket(HeadBucket { bucket }),
        ("DELETE", _) => {
            Operation::DeleteBucket(DeleteBucket { bucket, is_forced: minio::is_forced(parts.headers) })
        }
        ("POST", Some("delete")) => {
            let bypass = GovernanceBypass::parse(parts.headers);
            Operation::DeleteObjects(DeleteObjects { bucket, bypass, mfa: mfa(parts.headers) })
        }
        ("POST", _) => {
            Delimiter::parse(parts.headers)?;
            Operation::PostObject(PostObject { bucket })
        }
        _ => return Err(method_not_allowed(method, "BUCKET", "GET, HEAD, PUT, DELETE, POST")),
    })
}

fn on_object(
    method: &Method,
    bucket: BucketName,
    key: ObjectKey,
    parts: HeadParts<'_>,
) -> Result<Operation, S3Error> {
    let query = parts.query;
    let implemented: &[&str] = match *method {
        Method::GET => &["acl", "annotation", "attributes", "legal-hold", "retention", "tagging", "uploadId"],
        Method::PUT => &["acl", "legal-hold", "retention", "tagging", "uploadId"],
        Method::DELETE => &["annotation", "tagging", "uploadId"],
        Method::POST => &["uploads", "uploadId"],
        _ => &[],
    };
    let named = subresource::refuse_unimplemented(query, |name| implemented.contains(&name))?;
    if matches!(*method, Method::PUT | Method::POST) {
        conditions::refuse_garbled(parts.headers)?;
    }
    let is_copy = parts.headers.contains_key("x-amz-copy-source");
    Ok(match (method.as_str(), named) {
        ("GET", Some("tagging")) => Operation::GetObjectTagging(object::get_tagging(bucket, key, query)?),
        ("GET" | "PUT", Some("legal-hold" | "retention")) => {
            let action = match (method.as_str(), named) {
                ("GET", Some("retention")) => LockAction::GetRetention,
                ("GET", _) => LockAction::GetLegalHold,
                (_, Some("retention")) => LockAction::PutRetention(GovernanceBypass::parse(parts.headers)),
                _ => LockAction::PutLegalHold,
            };
            Operation::ObjectLock(object::lock(bucket, key, query, action)?)
        }
        ("PUT", Some("tagging")) => Operation::PutObjectTagging(object::put_tagging(bucket, key, query)?),
        ("DELETE", Some("tagging")) => {
            Operation::DeleteObjectTagging(object::delete_tagging(bucket, key, query)?)
        }
        (method, Some("annotation")) => {
            Operation::ObjectAnnotations(object::annotations(method, bucket, key, query)?)
        }
        ("GET", Some("attributes")) => Operation::GetObjectAttributes(attributes::get(bucket, key, parts)?),
        ("GET", Some("acl")) => Operation::GetObjectAcl(object::get_acl(bucket, key, query)?),
        ("PUT", Some("acl")) => Operation::PutObjectAcl(object::put_acl(bucket, key, parts)?),
        ("GET", Some("uploadId")) => Operation::ListParts(multipart::list_parts(bucket, key, query)?),
        ("GET", _) => Operation::GetObject(object::get(bucket, key, parts)?),
        ("HEAD", _) => Operation::HeadObject(object::head(bucket, key, parts)?),
        ("PUT", Some("uploadId")) if is_copy => {
            Operation::UploadPartCopy(multipart::upload_part_copy(bucket, key, parts)?)
        }
        ("PUT", Some("uploadId")) => Operation::UploadPart(multipart::upload_part(bucket, key, parts)?),
        ("PUT", _) if query.has("partNumber") => {
            return Err(S3Error::message(ErrorCode::InvalidArgument, "This operation needs an uploadId"));
        }
        ("PUT", _) if is_copy => Operation::CopyObject(copy::copy_object(bucket, key, parts)?),
        ("PUT", _) => Operation::PutObject(object::put(bucket, key, parts)?),
        ("DELETE", Some("uploadId")) => {
            Operation::AbortMultipartUpload(multipart::abort(bucket, key, query)?)
        }
        ("DELETE", _) => Operation::DeleteObject(object::delete(bucket, key, parts)?),
        ("POST", Some("uploads")) => Operation::CreateMultipartUpload(multipart::create(bucket, key, parts)?),
        ("POST", Some("uploadId")) => {
            Operation::CompleteMultipartUpload(multipart::complete(bucket, key, parts)?)
        }
        ("POST", _) => return Err(method_not_allowed(method, "OBJECT", "GET, HEAD, PUT, DELETE")),
        _ => return Err(method_not_allowed(method, "OBJECT", "GET, HEAD, PUT, DELETE, POST")),
    })
}

/// The code of an MFA device that a request brings (object-api 13).
pub(super) fn mfa(headers: &HeaderMap) -> Option<String> {
    header_text(headers, "x-amz-mfa")
}

fn method_not_allowed(method: &Method, resource: &'static str, allow: &'static str) -> S3Error {
    S3Error::new(ErrorCode::MethodNotAllowed)
        .with_extra("Method", method.as_str())
        .with_extra("ResourceType", resource)
        .with_header(header::ALLOW, HeaderValue::from_static(allow))
}

#[cfg(test)]
#[path = "parse_tests.rs"]
pub(super) mod tests;
