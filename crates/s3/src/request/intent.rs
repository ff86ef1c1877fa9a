//! What a request is for, even if it can't be parsed or its signature is wrong, so that a refusal can name the operation.
//! Nothing is authorized or carried out by it.

use crate::request::operation::ConfigurationOperation;
use crate::request::query::Query;
use crate::request::view::parse_name;
use crate::request::{Caller, Hosting, Request, RequestHead, control, feed, is_control, subresource};
use esker_types::BucketName;
use http::{Method, header};

/// The operation and bucket that a request names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Intent {
    /// One of a fixed set of names, so it can be the label of a metric.
    pub operation: &'static str,
    /// `None` also if the name is invalid.
    pub bucket: Option<BucketName>,
}

impl Intent {
    /// `None` if method and target name no operation.
    pub fn of(head: &RequestHead<'_>, hosting: &Hosting) -> Option<Intent> {
        Intent::of_target(head, hosting).or_else(|| {
            // The names of Esker's own operations, and those of S3 Control, depend on their parameters.
            let Ok(request) = Request::parse(head, hosting, Caller::Signed) else {
                if is_control(head) {
                    return control::intended(head).map(|operation| Intent { operation, bucket: None });
                }
                return Intent::of_subresource(head, hosting);
            };
            let facts = request.operation.facts();
            Some(Intent { operation: facts.name, bucket: facts.bucket.cloned() })
        })
    }

    /// Without an operation, the sub-resource is the best name that there is.
    fn of_subresource(head: &RequestHead<'_>, hosting: &Hosting) -> Option<Intent> {
        let query = Query::parse(head.query).ok()?;
        let operation =
            subresource::KNOWN.into_iter().find(|name| name.starts_with("esker-") && query.has(name))?;
        let (bucket, _) = parse_name(&hosting.split(head).ok()?.0).ok()?;
        Some(Intent { operation, bucket: Some(bucket) })
    }

    /// For the operations of S3 itself, whether or not Esker has them.
    fn of_target(head: &RequestHead<'_>, hosting: &Hosting) -> Option<Intent> {
        let (query, (bucket, key)) = (Query::parse(head.query).ok()?, hosting.split(head).ok()?);
        let named = query.names().find(|name| subresource::KNOWN.contains(name)).unwrap_or_default();
        let operation = match (&*bucket, key) {
            _ if is_control(head) => return None,
            ("_esker", _) => return None,
            ("WriteGetObjectResponse", "") if *head.method == Method::POST => "WriteGetObjectResponse",
            ("", "") => of_service(head, named)?,
            (_, "") => of_bucket(head.method.as_str(), named, &query)?,
            _ => of_object(head, named, &query)?,
        };
        Some(Intent { operation, bucket: parse_name(&bucket).ok().map(|(name, _)| name) })
    }
}

fn of_service(head: &RequestHead<'_>, subresource: &str) -> Option<&'static str> {
    let signature = head.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let is_express = signature.is_some_and(|text| text.contains("/s3express/aws4_request"));
    let name = if is_express { "ListDirectoryBuckets" } else { "ListBuckets" };
    (*head.method == Method::GET && subresource.is_empty()).then_some(name)
}

fn of_bucket(method: &str, subresource: &str, query: &Query) -> Option<&'static str> {
    Some(match (method, subresource) {
        ("GET", "") if query.has(feed::EVENTS) => "ListenBucketNotification",
        ("GET", "") if query.get("list-type") == Some("2") => "ListObjectsV2",
        ("GET", "") => "ListObjects",
        ("GET", "acl") => "GetBucketAcl",
        ("GET", "location") => "GetBucketLocation",
        ("GET", "session") => "CreateSession",
        ("GET", "uploads") => "ListMultipartUploads",
        ("GET", "versioning") => "GetBucketVersioning",
        ("GET", "versions") => "ListObjectVersions",
        ("HEAD", "") => "HeadBucket",
        ("PUT", "") => "CreateBucket",
        ("PUT", "acl") => "PutBucketAcl",
        ("PUT", "analytics") => "PutBucketAnalyticsConfiguration",
        ("PUT", "intelligent-tiering") => "PutBucketIntelligentTieringConfiguration",
        ("PUT", "inventory") => "PutBucketInventoryConfiguration",
        ("PUT", "lifecycle") => "PutBucketLifecycleConfiguration",
        ("PUT", "metadataAnnotationTable") => "UpdateBucketMetadataAnnotationTableConfiguration",
        ("PUT", "metadataInventoryTable") => "UpdateBucketMetadataInventoryTableConfiguration",
        ("PUT", "metadataJournalTable") => "UpdateBucketMetadataJournalTableConfiguration",
        ("PUT", "metrics") => "PutBucketMetricsConfiguration",
        ("PUT", "versioning") => "PutBucketVersioning",
        ("POST", "") => "PostObject",
        ("POST", "delete") => "DeleteObjects",
        ("POST", "metadataConfiguration") => "CreateBucketMetadataConfiguration",
        ("POST", "metadataTable") => "CreateBucketMetadataTableConfiguration",
        ("DELETE", "") => "DeleteBucket",
        _ => ConfigurationOperation::find(method, subresource, query)?.name(),
    })
}

fn of_object(head: &RequestHead<'_>, subresource: &str, query: &Query) -> Option<&'static str> {
    const SOURCE: &str = "x-amz-copy-source";
    let is_copy =
        head.headers.contains_key(SOURCE) || query.names().any(|name| name.eq_ignore_ascii_case(SOURCE));
    Some(match (head.method.as_str(), subresource) {
        ("GET", _) if query.has("part") => "GetPart",
        ("GET", "") => "GetObject",
        ("GET", "acl") => "GetObjectAcl",
        ("GET", "annotation") if query.has("annotationName") => "GetObjectAnnotation",
        ("GET", "annotation") => "ListObjectAnnotations",
        ("GET", "attributes") => "GetObjectAttributes",
        ("GET", "legal-hold") => "GetObjectLegalHold",
        ("GET", "retention") => "GetObjectRetention",
        ("GET", "tagging") => "GetObjectTagging",
        ("GET", "torrent") => "GetObjectTorrent",
        ("GET", "uploadId") => "ListParts",
        ("HEAD", "") => "HeadObject",
        ("PUT", "") if is_copy => "CopyObject",
        ("PUT", "") => "PutObject",
        ("PUT", "acl") => "PutObjectAcl",
        ("PUT", "annotation") => "PutObjectAnnotation",
        ("PUT", "encryption") => "UpdateObjectEncryption",
        ("PUT", "legal-hold") => "PutObjectLegalHold",
        ("PUT", "renameObject") => "RenameObject",
        ("PUT", "retention") => "PutObjectRetention",
        ("PUT", "tagging") => "PutObjectTagging",
        ("PUT", "uploadId") if is_copy => "UploadPartCopy",
        ("PUT", "uploadId") => "UploadPart",
        ("POST", "restore") => "RestoreObject",
        ("POST", "select" | "select-type") => "SelectObjectContent",
        ("POST", "uploadId") => "CompleteMultipartUpload",
        ("POST", "uploads") => "CreateMultipartUpload",
        ("DELETE", "") => "DeleteObject",
        ("DELETE", "annotation") => "DeleteObjectAnnotation",
        ("DELETE", "tagging") => "DeleteObjectTagging",
        ("DELETE", "uploadId") => "AbortMultipartUpload",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderMap;

    // s3-rules 43. `service_model.py` sends every operation of S3.
    #[test]
    fn malformed_requests_keep_their_names() {
        let long = format!("/bucket/{}", "k".repeat(1025));
        for (method, target, expected) in [
            (Method::PUT, long.as_str(), Some("PutObject bucket")),
            (Method::PUT, "/Bad_Name", Some("CreateBucket ")),
            (Method::PUT, "/bucket/k?X-Amz-Copy-Source=x", Some("CopyObject bucket")),
            (Method::POST, "/bucket", Some("PostObject bucket")),
            (Method::GET, "/bucket--at-7?list-type=2&max-keys=x", Some("ListObjectsV2 bucket")),
            (Method::GET, "/bucket?esker-timeline", Some("GetBucketTimeline bucket")),
            (Method::POST, "/bucket?esker-history&days=x", Some("esker-history bucket")),
            (Method::GET, "/_esker/Nothing", None),
            (Method::PATCH, "/bucket/k", None),
        ] {
            let (uri, headers) = (target.parse().expect("a URI"), HeaderMap::new());
            let intent = Intent::of(&RequestHead::new(&method, &uri, &headers), &Hosting::default());
            let shown = intent
                .map(|it| format!("{} {}", it.operation, it.bucket.as_ref().map_or("", BucketName::as_str)));
            assert_eq!(shown.as_deref(), expected, "{method} {target}");
        }
    }
}
