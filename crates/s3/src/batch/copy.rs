//! The options of `S3PutObjectCopy` as headers of CopyObject (jobs-events 23), which then decides what it supports.

use super::spec::tags;
use super::task::Headers;
use super::{bad_request, boolean, required};
use crate::encoding::encode;
use crate::error::S3Error;
use crate::tags::Tagged;
use crate::times::{format_http_date, parse_iso8601};
use crate::xml::Element;

/// Options whose text is their header's value.
const VERBATIM: [(&str, &str); 14] = [
    ("CacheControl", "cache-control"),
    ("CannedAccessControlList", "x-amz-acl"),
    ("ChecksumAlgorithm", "x-amz-checksum-algorithm"),
    ("ContentDisposition", "content-disposition"),
    ("ContentEncoding", "content-encoding"),
    ("ContentLanguage", "content-language"),
    ("ContentType", "content-type"),
    ("MetadataDirective", "x-amz-metadata-directive"),
    ("ObjectLockLegalHoldStatus", "x-amz-object-lock-legal-hold"),
    ("ObjectLockMode", "x-amz-object-lock-mode"),
    ("ObjectLockRetainUntilDate", "x-amz-object-lock-retain-until-date"),
    ("RedirectLocation", "x-amz-website-redirect-location"),
    ("SSEAwsKmsKeyId", "x-amz-server-side-encryption-aws-kms-key-id"),
    ("StorageClass", "x-amz-storage-class"),
];

pub(super) fn headers(copy: &Element) -> Result<Headers, S3Error> {
    let mut headers = Headers::new();
    let mut add = |name: &str, value: &str| headers.push((name.to_owned(), value.to_owned()));
    let metadata = copy.child("NewObjectMetadata")?;
    for option in copy.children.iter().chain(metadata.iter().flat_map(|metadata| &metadata.children)) {
        match option.name.as_str() {
            "NewObjectMetadata" if copy.child("MetadataDirective")?.is_none() => {
                add("x-amz-metadata-directive", "REPLACE");
            }
            "NewObjectMetadata" | "TargetResource" | "TargetKeyPrefix" => {}
            // Nobody is charged, and objects have no annotations.
            "RequesterPays" | "RequesterCharged" | "AnnotationDirective" => {}
            "BucketKeyEnabled" if !boolean(option)? => {}
            "BucketKeyEnabled" => add("x-amz-server-side-encryption-bucket-key-enabled", "true"),
            "SSEAlgorithm" => add("x-amz-server-side-encryption", &option.text.replace("KMS", "aws:kms")),
            "HttpExpiresDate" => add("expires", &http_date(option)?),
            "ModifiedSinceConstraint" => add("x-amz-copy-source-if-modified-since", &http_date(option)?),
            "UnModifiedSinceConstraint" => add("x-amz-copy-source-if-unmodified-since", &http_date(option)?),
            "UserMetadata" => {
                for entry in &option.children {
                    add(
                        &format!("x-amz-meta-{}", required(entry, "key")?.text),
                        &required(entry, "value")?.text,
                    );
                }
            }
            "NewObjectTagging" => {
                let tags = tags(Some(option), Tagged::Object)?;
                let pairs =
                    tags.tags().iter().map(|(key, value)| format!("{}={}", encode(key), encode(value)));
                add("x-amz-tagging-directive", "REPLACE");
                add("x-amz-tagging", &pairs.collect::<Vec<_>>().join("&"));
            }
            "AccessControlGrants" if option.children.is_empty() => {}
            other => match VERBATIM.iter().find(|(name, _)| *name == other) {
                Some((_, header)) => add(header, &option.text),
                None => return Err(S3Error::not_implemented(&format!("{other} in a batch copy"))),
            },
        }
    }
    Ok(headers)
}

fn http_date(option: &Element) -> Result<String, S3Error> {
    let date = parse_iso8601(option.text.trim()).map(format_http_date);
    date.ok_or_else(|| bad_request(format!("{} must be a date in ISO 8601.", option.name)))
}
