//! The input of CopyObject.

use crate::checksum::header::algorithm;
use crate::error::S3Error;
use crate::request::acl::AclHeaders;
use crate::request::conditions::{ReadConditions, write_condition};
use crate::request::copy_source::CopySource;
use crate::request::encryption::{Encryption, source_key};
use crate::request::headers::{header_single, header_text, header_trimmed};
use crate::request::lock::version_lock;
use crate::request::object::{refuse_version, tags};
use crate::request::object_headers::{ObjectHeaders, website_redirect};
use crate::request::operation::{CopyObject, MetadataDirective, TaggingDirective};
use crate::request::parse::HeadParts;
use crate::request::storage_class::storage_class;
use esker_types::{BucketName, ObjectKey};
use http::{HeaderMap, HeaderValue};

pub(super) fn copy_object(
    bucket: BucketName,
    key: ObjectKey,
    parts: HeadParts<'_>,
) -> Result<CopyObject, S3Error> {
    refuse_version(parts.query)?;
    let source = source(parts.headers)?;
    // It is a condition key, so it may not be repeated.
    let metadata = match directive(parts.headers, "x-amz-metadata-directive", header_trimmed)? {
        Directive::Copy => MetadataDirective::Copy,
        Directive::Replace => MetadataDirective::Replace(ObjectHeaders::parse(parts.headers)?),
    };
    // object-api 8
    let single = |headers: &HeaderMap, name: &str| header_single(headers, name).map(String::from);
    let tags = match directive(parts.headers, "x-amz-tagging-directive", single)? {
        Directive::Copy => TaggingDirective::Copy,
        Directive::Replace => TaggingDirective::Replace(tags(parts.headers)?),
    };
    let to_itself = source.bucket == bucket && source.key == key;
    // Any storage class counts as a change, even the one that it has.
    let class = storage_class(parts.headers)?;
    // versioning.md, "Copy": naming a version is how it is restored.
    let encryption = Encryption::parse(parts.headers)?;
    let website_redirect = website_redirect(parts.headers)?;
    let is_change = metadata != MetadataDirective::Copy
        || class.is_some()
        || encryption != Encryption::Unsaid
        || website_redirect.is_some();
    let is_plain_self_copy = to_itself && source.version.is_none() && !is_change;
    Ok(CopyObject {
        bucket,
        key,
        source,
        source_conditions: ReadConditions::of_copy_source(parts.headers),
        condition: write_condition(parts.headers),
        metadata,
        website_redirect,
        tags,
        lock: version_lock(parts.headers)?,
        acl: AclHeaders::parse(parts.headers)?,
        checksum_algorithm: algorithm(parts.headers, "x-amz-checksum-algorithm")?,
        encryption,
        storage_class: class.unwrap_or_default(),
        source_key: source_key(parts.headers)?,
        is_plain_self_copy,
    })
}

/// Parses `x-amz-copy-source`. Several headers are one with commas, as they are to the signature: if the first of them
/// counted alone, whoever holds a signed `b/k,l` could copy `b/k`.
pub(super) fn source(headers: &HeaderMap) -> Result<CopySource, S3Error> {
    let values: Vec<&[u8]> = headers.get_all("x-amz-copy-source").iter().map(HeaderValue::as_bytes).collect();
    let raw = values.join(&b',');
    // Some clients send the key as UTF-8 without encoding it.
    let text = String::from_utf8(raw).map_err(|_| {
        let latin1 = header_text(headers, "x-amz-copy-source").unwrap_or_default();
        S3Error::invalid_argument("x-amz-copy-source", latin1, "The copy source is not UTF-8")
    })?;
    CopySource::parse(text.trim_ascii())
}

#[derive(Clone, Copy)]
enum Directive {
    Copy,
    Replace,
}

fn directive(
    headers: &HeaderMap,
    name: &'static str,
    read: fn(&HeaderMap, &str) -> Option<String>,
) -> Result<Directive, S3Error> {
    match read(headers, name).as_deref() {
        None | Some("" | "COPY") => Ok(Directive::Copy),
        Some("REPLACE") => Ok(Directive::Replace),
        Some(other) => {
            let what = if name == "x-amz-tagging-directive" { "tagging" } else { "metadata" };
            Err(S3Error::invalid_argument(name, other, format!("Unknown {what} directive.")))
        }
    }
}
