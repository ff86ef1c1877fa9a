//! The inputs of the operations on single objects, from query and headers.

use crate::error::{ErrorCode, S3Error};
use crate::request::acl::AclHeaders;
use crate::request::conditions::{IfRange, ReadConditions, write_condition};
use crate::request::encryption::{Encryption, read_key, refuse_on_read};
use crate::request::headers::{header_single, header_text};
use crate::request::lock::{GovernanceBypass, version_lock};
use crate::request::object_headers::ObjectHeaders;
use crate::request::operation::{
    AnnotationAction, ChecksumMode, DeleteObject, DeleteObjectTagging, GetObject, GetObjectAcl,
    GetObjectTagging, HeadObject, LockAction, ObjectAnnotations, ObjectLock, PutObject, PutObjectAcl,
    PutObjectTagging, ReadObject, Selection,
};
use crate::request::parse::{Caller, HeadParts, mfa};
use crate::request::query::Query;
use crate::request::range::parse_range;
use crate::request::storage_class::storage_class;
use crate::request::version::parse_version_id;
use crate::tags::{TagSet, Tagged};
use esker_types::limits::PART_NUMBER_MAX;
use esker_types::{BucketName, ObjectKey, VersionId};
use http::{HeaderMap, HeaderName, HeaderValue, header};

/// Query parameters that replace headers of the reply. An empty one leaves the stored header.
const OVERRIDES: [(&str, HeaderName); 6] = [
    ("response-cache-control", header::CACHE_CONTROL),
    ("response-content-disposition", header::CONTENT_DISPOSITION),
    ("response-content-encoding", header::CONTENT_ENCODING),
    ("response-content-language", header::CONTENT_LANGUAGE),
    ("response-content-type", header::CONTENT_TYPE),
    ("response-expires", header::EXPIRES),
];

pub(super) fn get(bucket: BucketName, key: ObjectKey, parts: HeadParts<'_>) -> Result<GetObject, S3Error> {
    read(bucket, key, parts).map(|read| GetObject { read })
}

pub(super) fn head(bucket: BucketName, key: ObjectKey, parts: HeadParts<'_>) -> Result<HeadObject, S3Error> {
    read(bucket, key, parts).map(|read| HeadObject { read })
}

fn read(bucket: BucketName, key: ObjectKey, parts: HeadParts<'_>) -> Result<ReadObject, S3Error> {
    refuse_on_read(parts.headers)?;
    let checksum_mode = match header_single(parts.headers, "x-amz-checksum-mode").as_deref() {
        None | Some("") => ChecksumMode::Disabled,
        Some(mode) if mode.eq_ignore_ascii_case("enabled") => ChecksumMode::Enabled,
        Some(_) => {
            let message = "Value for x-amz-checksum-mode header is invalid.";
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
    };
    Ok(ReadObject {
        bucket,
        key,
        version: version(parts.query)?,
        selection: selection(parts)?,
        conditions: ReadConditions::of_read(parts.headers),
        checksum_mode,
        overrides: overrides(parts)?,
        customer_key: read_key(parts.headers)?,
    })
}

fn selection(parts: HeadParts<'_>) -> Result<Selection, S3Error> {
    let range = header_text(parts.headers, "range");
    if let Some(number) = parts.query.get("partNumber") {
        if range.is_some() {
            // s3-rules 5
            let message = "Cannot specify both Range header and partNumber query parameter";
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
        return part_number(number).map(Selection::Part);
    }
    Ok(match range.as_deref().and_then(parse_range) {
        None => Selection::Whole,
        Some(range) => {
            let if_range = header_text(parts.headers, "if-range").map(|text| IfRange::parse(&text));
            Selection::Range { range, if_range }
        }
    })
}

fn overrides(parts: HeadParts<'_>) -> Result<Vec<(HeaderName, HeaderValue)>, S3Error> {
    let mut overrides = Vec::new();
    for (parameter, text) in parts.query.pairs().filter(|(name, _)| name.starts_with("response-")) {
        if parts.caller == Caller::Anonymous {
            let message = "Request specific response headers cannot be used for anonymous GET requests.";
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
        let invalid = |message| {
            S3Error::message(ErrorCode::InvalidArgument, message)
                .with_extra("ArgumentName", parameter)
                .with_extra("ArgumentValue", text)
        };
        // A misspelt one must not be ignored: it may be there to keep a browser from running what it gets.
        let known = OVERRIDES.into_iter().find(|(name, _)| *name == parameter);
        let (_, header) = known.ok_or_else(|| invalid("This response header cannot be overridden"))?;
        if text.is_empty() {
            continue;
        }
        let value = HeaderValue::from_bytes(text.as_bytes())
            .map_err(|_| invalid("Header value cannot be represented"))?;
        overrides.push((header, value));
    }
    Ok(overrides)
}

pub(super) fn put(bucket: BucketName, key: ObjectKey, parts: HeadParts<'_>) -> Result<PutObject, S3Error> {
    refuse_version(parts.query)?;
    let (headers, tags) = (ObjectHeaders::parse(parts.headers)?, tags(parts.headers)?);
    let (lock, condition) = (version_lock(parts.headers)?, write_condition(parts.headers));
    let (acl, encryption) = (AclHeaders::parse(parts.headers)?, Encryption::parse(parts.headers)?);
    let storage_class = storage_class(parts.headers)?.unwrap_or_default();
    Ok(PutObject { bucket, key, headers, tags, lock, acl, condition, encryption, storage_class })
}

pub(super) fn delete(
    bucket: BucketName,
    key: ObjectKey,
    parts: HeadParts<'_>,
) -> Result<DeleteObject, S3Error> {
    let if_match = ReadConditions::of_read(parts.headers).if_match;
    let bypass = GovernanceBypass::parse(parts.headers);
    let (version, mfa) = (version(parts.query)?, mfa(parts.headers));
    Ok(DeleteObject { bucket, key, version, if_match, bypass, mfa })
}

pub(super) fn get_tagging(
    bucket: BucketName,
    key: ObjectKey,
    query: &Query,
) -> Result<GetObjectTagging, S3Error> {
    Ok(GetObjectTagging { bucket, key, version: version(query)? })
}

pub(super) fn annotations(
    method: &str,
    bucket: BucketName,
    key: ObjectKey,
    query: &Query,
) -> Result<ObjectAnnotations, S3Error> {
    let action = match (method, query.has("annotationName")) {
        ("GET", false) => AnnotationAction::List,
        ("GET", true) => AnnotationAction::Get,
        (_, true) => AnnotationAction::Delete,
        (_, false) => return Err(super::undo::missing("annotationName")),
    };
    Ok(ObjectAnnotations { bucket, key, version: version(query)?, action })
}

pub(super) fn put_tagging(
    bucket: BucketName,
    key: ObjectKey,
    query: &Query,
) -> Result<PutObjectTagging, S3Error> {
    Ok(PutObjectTagging { bucket, key, version: version(query)? })
}

pub(super) fn delete_tagging(
    bucket: BucketName,
    key: ObjectKey,
    query: &Query,
) -> Result<DeleteObjectTagging, S3Error> {
    Ok(DeleteObjectTagging { bucket, key, version: version(query)? })
}

/// The tags that a new object brings (object-api 6).
pub(super) fn tags(headers: &HeaderMap) -> Result<TagSet, S3Error> {
    TagSet::parse(&header_text(headers, "x-amz-tagging").unwrap_or_default(), Tagged::Object)
}

pub(super) fn lock(
    bucket: BucketName,
    key: ObjectKey,
    query: &Query,
    action: LockAction,
) -> Result<ObjectLock, S3Error> {
    Ok(ObjectLock { bucket, key, version: version(query)?, action })
}

pub(super) fn get_acl(bucket: BucketName, key: ObjectKey, query: &Query) -> Result<GetObjectAcl, S3Error> {
    Ok(GetObjectAcl { bucket, key, version: version(query)? })
}

pub(super) fn put_acl(
    bucket: BucketName,
    key: ObjectKey,
    parts: HeadParts<'_>,
) -> Result<PutObjectAcl, S3Error> {
    let acl = AclHeaders::parse(parts.headers)?;
    Ok(PutObjectAcl { bucket, key, version: version(parts.query)?, acl })
}

pub(super) fn version(query: &Query) -> Result<Option<VersionId>, S3Error> {
    query.get("versionId").map(parse_version_id).transpose()
}

/// Versions are immutable: a write that names one was meant otherwise.
pub(super) fn refuse_version(query: &Query) -> Result<(), S3Error> {
    match query.get("versionId") {
        None => Ok(()),
        Some(id) => {
            Err(S3Error::invalid_argument("versionId", id, "This operation does not accept a version-id."))
        }
    }
}

/// Parses `partNumber` (s3-rules 15).
pub(crate) fn part_number(text: &str) -> Result<u16, S3Error> {
    let digits = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let number = digits.then(|| text.parse().ok()).flatten();
    number.filter(|number| (1..=PART_NUMBER_MAX).contains(number)).ok_or_else(|| {
        let message = "Part number must be an integer between 1 and 10000, inclusive";
        S3Error::invalid_argument("partNumber", text, message)
    })
}

/// A header that holds a number of bytes.
pub(super) fn byte_count(headers: &HeaderMap, name: &'static str) -> Result<Option<u64>, S3Error> {
    let Some(text) = header_text(headers, name) else { return Ok(None) };
    let digits = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let number = digits.then(|| text.parse().ok()).flatten();
    number.map(Some).ok_or_else(|| {
        S3Error::message(ErrorCode::InvalidRequest, format!("Value for {name} header is invalid."))
    })
}
