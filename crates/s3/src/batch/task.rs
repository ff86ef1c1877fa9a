//! From a job's operation and a row of its manifest to an ordinary S3 request (jobs-events 22).

use super::spec::{repeat, tags};
use super::{Row, bad_request, boolean, bucket_arn, copy, folder, required};
use crate::encoding::{encode, encode_path};
use crate::error::{ErrorCode, S3Error};
use crate::md5::Md5;
use crate::request::{self, Caller, Hosting, RequestHead};
use crate::tags::Tagged;
use crate::xml::{Element, Writer, read, write};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use esker_types::{BucketName, StorageClass};
use http::{Method, Request};

pub(super) type Headers = Vec<(String, String)>;

/// What the requests of all of a job's tasks have in common.
#[derive(Debug)]
pub struct TaskTemplate {
    /// The operation's name, such as `S3PutObjectCopy`.
    pub name: String,
    /// The storage class of its copies; STANDARD if it makes none.
    pub storage_class: StorageClass,
    action: Action,
    headers: Headers,
}

#[derive(Debug)]
enum Action {
    /// Copies the object, to its own bucket unless another is named.
    Copy {
        bucket: Option<BucketName>,
        prefix: String,
    },
    /// Puts a document to a subresource of the object.
    Put(&'static str, Bytes),
    DeleteTags,
}

impl TaskTemplate {
    pub(super) fn parse(operation: &Element) -> Result<TaskTemplate, S3Error> {
        let [given] = operation.children.as_slice() else {
            return Err(bad_request("Operation must contain exactly one operation."));
        };
        let document =
            |name| required(given, name).map(|part| Writer::document(name, None, |w| repeat(w, part)));
        let mut headers = Headers::new();
        let action = match given.name.as_str() {
            "S3PutObjectCopy" => {
                headers = copy::headers(given)?;
                let bucket = given.child("TargetResource")?.map(bucket_arn).transpose()?;
                Action::Copy {
                    bucket,
                    prefix: folder(given.child_text("TargetKeyPrefix")?.unwrap_or_default()),
                }
            }
            "S3PutObjectTagging" => {
                given.only(&["TagSet"])?;
                Action::Put("tagging", write::tagging(&tags(given.child("TagSet")?, Tagged::Object)?).into())
            }
            "S3DeleteObjectTagging" => Action::DeleteTags,
            "S3PutObjectRetention" => {
                if given.child("BypassGovernanceRetention")?.map_or(Ok(false), boolean)? {
                    headers.push(("x-amz-bypass-governance-retention".to_owned(), "true".to_owned()));
                }
                let body = document("Retention")?;
                read::retention(body.as_bytes())?;
                Action::Put("retention", body.into())
            }
            "S3PutObjectLegalHold" => {
                let body = document("LegalHold")?;
                read::legal_hold(body.as_bytes())?;
                Action::Put("legal-hold", body.into())
            }
            other => return Err(bad_request(format!("The operation {other} is not supported."))),
        };
        let mut template =
            TaskTemplate { name: given.name.clone(), storage_class: StorageClass::Standard, action, headers };
        // What every task would be refused for is refused now.
        let row = Row {
            bucket: BucketName::parse("sample")?,
            key: "k".to_owned(),
            version: Some("null".to_owned()),
        };
        let sample = template.request(&row)?;
        let head = RequestHead::new(sample.method(), sample.uri(), sample.headers());
        let parsed = request::Request::parse(&head, &Hosting::default(), Caller::Signed)?;
        if let request::Operation::CopyObject(copy) = parsed.operation {
            template.storage_class = copy.storage_class;
        }
        Ok(template)
    }

    /// The request of one task, in path style.
    ///
    /// # Errors
    /// `InvalidRequest` for an empty version id, which must not be taken for the current version (jobs-events 21).
    pub fn request(&self, row: &Row) -> Result<Request<Bytes>, S3Error> {
        if row.has_empty_version() {
            return Err(S3Error::message(
                ErrorCode::InvalidRequest,
                "The manifest's row has an empty version id.",
            ));
        }
        let path = format!("/{}/{}", row.bucket.as_str(), encode_path(&row.key));
        let version = |separator: char| {
            row.version.as_ref().map_or_else(String::new, |id| format!("{separator}versionId={}", encode(id)))
        };
        let subresource = |name: &str| format!("{path}?{name}{}", version('&'));
        match &self.action {
            Action::Copy { prefix, .. } => {
                let bucket = self.target(row).as_str();
                let target = encode_path(&format!("/{bucket}/{prefix}{}", row.key));
                let mut headers = self.headers.clone();
                headers.push(("x-amz-copy-source".to_owned(), format!("{path}{}", version('?'))));
                request(Method::PUT, &target, &headers, Bytes::new())
            }
            Action::Put(name, body) => request(Method::PUT, &subresource(name), &self.headers, body.clone()),
            Action::DeleteTags => request(Method::DELETE, &subresource("tagging"), &[], Bytes::new()),
        }
    }

    /// The bucket that a row's request writes to.
    pub fn target<'a>(&'a self, row: &'a Row) -> &'a BucketName {
        match &self.action {
            Action::Copy { bucket: Some(bucket), .. } => bucket,
            _ => &row.bucket,
        }
    }
}

/// A request with its body's length and digest.
pub(super) fn request(
    method: Method,
    target: &str,
    headers: &[(String, String)],
    body: Bytes,
) -> Result<Request<Bytes>, S3Error> {
    let mut request = Request::builder().method(method).uri(target);
    for (name, value) in headers {
        request = request.header(name, value);
    }
    if !body.is_empty() {
        let digest = BASE64_STANDARD.encode(Md5::of(&body));
        request = request.header("content-length", body.len()).header("content-md5", digest);
    }
    request
        .body(body)
        .map_err(|error| bad_request(format!("A value does not fit into an HTTP request: {error}.")))
}
