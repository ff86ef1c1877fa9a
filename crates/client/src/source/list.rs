//! One page of a source's list, checked and grouped by key, and the versions of a single key.

use super::attachments::listed_header;
use super::bucket::ListStyle;
use super::history::Listed;
use super::read::unquoted;
use super::store::header;
use super::walk::Walk;
use super::{
    Attachments, KeyVersions, NULL_ID, Product, S3Bucket, SourceEncryption, SourceError, SourceVersion,
};
use crate::{
    Cursor, Entry, EntryKind, Error, Fields as _, ListKind, Listing, Method, Page, Refusal, Request,
    StatusCode,
};
use esker_s3::printable::printable;
use esker_s3::times::parse_http_date;
use esker_s3::xml::Element;
use esker_types::Timestamp;
use std::sync::atomic::Ordering;

/// A page of this size stays within the XML parser's limit on elements, however much metadata its versions have.
const SMALL_PAGE_ENTRIES: usize = 100;

/// A page whose keys ascend.
pub(super) struct KeyPage {
    /// The first and the last key may have further entries on other pages.
    pub(super) keys: Vec<(String, Vec<Listed>)>,
    /// The store's markers, unchanged (import 22).
    pub(super) next: Option<Cursor>,
    is_url_encoded: bool,
}

impl S3Bucket {
    /// The list of the keys with a prefix that follow `after`, which may be empty.
    pub(super) fn listing(&self, prefix: &str, after: &str) -> Listing {
        let after = (!after.is_empty()).then(|| after.to_owned());
        match self.lists_versions() {
            true => Listing {
                cursor: after.map(|marker| Cursor { marker, id: None }),
                ..Listing::new(ListKind::Versions, &self.name, prefix)
            },
            false => Listing { start_after: after, ..Listing::new(ListKind::Objects, &self.name, prefix) },
        }
    }

    pub(super) async fn page(&self, listing: &Listing) -> Result<KeyPage, SourceError> {
        let page = self.unchecked_page(listing).await?;
        for (key, _) in &page.keys {
            // Without URL encoding, a character that XML can't carry arrives as U+FFFD.
            if page.is_url_encoded || !key.contains(char::REPLACEMENT_CHARACTER) {
                continue;
            }
            let by_name = self.unchecked_page(&self.listing(key, "")).await?;
            if !by_name.keys.iter().any(|(other, _)| other == key) {
                return Err(SourceError::Listing(format!(
                    "it garbles a control character in the key {}; rename that key at the source",
                    printable(key)
                )));
            }
        }
        match page.keys.windows(2).find(|pair| pair[0].0 > pair[1].0) {
            Some(pair) => Err(out_of_order(&pair[0].0, &pair[1].0)),
            None => Ok(page),
        }
    }

    async fn unchecked_page(&self, listing: &Listing) -> Result<KeyPage, SourceError> {
        let (root, permission) = match self.lists_versions() {
            true => ("ListVersionsResult", "s3:ListBucketVersions"),
            false => ("ListBucketResult", "s3:ListBucket"),
        };
        // Esker's list metadata has no locks, so a locked version would look unlocked.
        let is_complete = self.product == Product::Minio
            || (self.product == Product::Esker && !self.has_lock.load(Ordering::Relaxed));
        let metadata = is_complete.then_some("true");
        let mut document = self.client.xml(listing.request().query_some("metadata", metadata), root).await;
        if metadata.is_some() && matches!(document, Err(Error::Unreadable(_))) {
            let small = Listing { page_entries: Some(SMALL_PAGE_ENTRIES), ..listing.clone() };
            document = self.client.xml(small.request().query_some("metadata", metadata), root).await;
        }
        parse_page(listing.kind, &document.map_err(|error| SourceError::of(permission, error))?)
    }

    /// The versions that the store lists for exactly this key.
    pub(super) async fn listed_versions(&self, key: &str) -> Result<KeyVersions, SourceError> {
        if self.style == ListStyle::Folders {
            return self.versions_in_folder(key).await;
        }
        // A key precedes all others that it is a prefix of.
        let mut walk = Walk::new(self.clone(), key, "");
        while let Some((keys, rest)) = walk.advance().await? {
            match keys.into_iter().find(|found| found.key.as_str() >= key) {
                Some(found) if found.key == key => return Ok(found.versions),
                Some(_) => break,
                None => walk = rest,
            }
        }
        Ok(KeyVersions::Listed(Vec::new()))
    }

    /// Looks for a key that its own list does not show (import 25).
    pub(super) async fn unlisted_versions(&self, key: &str) -> Result<KeyVersions, SourceError> {
        let reply = self.client.exchange(Request::object(Method::HEAD, &self.name, key)).await?;
        let (status, headers) = (reply.status(), reply.headers());
        if status == StatusCode::NOT_FOUND {
            return Ok(match header(headers, "x-amz-delete-marker") {
                "true" => KeyVersions::Hidden(None),
                _ => KeyVersions::Listed(Vec::new()),
            });
        }
        if !status.is_success() {
            return Err(Error::Refused(Refusal::parse(status, headers, &[])).into());
        }
        let size = header(headers, "content-length").parse::<u64>().ok();
        let (Some(size), Some(seconds)) = (size, parse_http_date(header(headers, "last-modified"))) else {
            return Err(Error::unreadable("an object without a valid size or time").into());
        };
        Ok(KeyVersions::Hidden(Some(SourceVersion {
            id: id_or_null(header(headers, "x-amz-version-id")),
            modified: Timestamp::from_millis(seconds.saturating_mul(1000)),
            size,
            etag: unquoted(header(headers, "etag")).to_owned(),
            storage_class: header(headers, "x-amz-storage-class").to_owned(),
            ..SourceVersion::default()
        })))
    }
}

fn parse_page(kind: ListKind, document: &Element) -> Result<KeyPage, SourceError> {
    let Page { entries, next } = Page::parse(kind, document)?;
    let is_version =
        |element: &&Element| matches!(element.name.as_str(), "Version" | "DeleteMarker" | "Contents");
    let mut keys: Vec<(String, Vec<Listed>)> = Vec::new();
    for (entry, element) in entries.into_iter().zip(document.children.iter().filter(is_version)) {
        let listed = Listed { version: version(&entry, element), is_current: entry.is_current };
        match keys.last_mut() {
            Some((key, versions)) if *key == entry.key => versions.push(listed),
            _ => keys.push((entry.key, vec![listed])),
        }
    }
    if document.find("CommonPrefixes").is_some() {
        return Err(SourceError::Listing(
            "it groups keys into folders although no delimiter was given".to_owned(),
        ));
    }
    Ok(KeyPage { keys, next, is_url_encoded: document.field("EncodingType") == "url" })
}

fn version(entry: &Entry, element: &Element) -> SourceVersion {
    let (id, modified) = (id_or_null(&entry.id), entry.modified);
    if entry.kind == EntryKind::DeleteMarker {
        return SourceVersion { id, modified, is_delete_marker: true, ..SourceVersion::default() };
    }
    let metadata = element.find("UserMetadata");
    SourceVersion {
        id,
        modified,
        is_delete_marker: false,
        size: entry.size,
        etag: unquoted(&entry.etag).to_owned(),
        storage_class: entry.storage_class.clone(),
        encryption: metadata.map(|metadata| SourceEncryption::parse(|name| listed_header(metadata, name))),
        attachments: metadata.and_then(|metadata| Attachments::of_entry(element, metadata)),
    }
}

fn id_or_null(id: &str) -> String {
    String::from(if id.is_empty() { NULL_ID } else { id })
}

pub(super) fn out_of_order(earlier: &str, later: &str) -> SourceError {
    SourceError::Listing(format!(
        "{} follows {}, so it is not sorted and may omit keys; copy this bucket with another tool",
        printable(later),
        printable(earlier)
    ))
}

pub(super) fn no_progress(after: &str) -> SourceError {
    SourceError::Listing(format!(
        "it makes no progress after {after:?}; check the store and any proxy before it"
    ))
}
