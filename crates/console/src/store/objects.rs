//! Requests about objects and their versions.

use super::{Call, Fields as _, Store};
use crate::failure::{Failure, Result};
use crate::security::header_text;
use crate::url::Url;
use bytes::Bytes;
use esker_s3::times::parse_iso8601;
use esker_s3::xml::Element;
use esker_types::Timestamp;
use hyper::http::{HeaderMap, Method, StatusCode};

/// Entries on one page of a list.
pub(crate) const PAGE_ENTRIES: usize = 200;

/// What CopyObject takes from the request, and not from its source.
const NOT_COPIED: [&str; 3] = [
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-website-redirect-location",
];

/// What a list shows under a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Folder,
    Object,
    DeleteMarker,
}

/// An entry of a list of objects or of versions.
pub(crate) struct Entry {
    pub(crate) kind: Kind,
    pub(crate) key: String,
    /// Empty in a list of objects.
    pub(crate) version: String,
    pub(crate) is_current: bool,
    pub(crate) size: u64,
    pub(crate) modified: Timestamp,
}

/// A page of a list.
pub(crate) struct Listing {
    pub(crate) entries: Vec<Entry>,
    /// The continuation token or key marker of the next page.
    pub(crate) next: Option<String>,
    pub(crate) next_version: Option<String>,
}

impl Listing {
    fn read(page: &Element) -> Listing {
        let entry = |element: &Element| {
            let (kind, key) = match element.name.as_str() {
                "CommonPrefixes" => (Kind::Folder, "Prefix"),
                "Contents" | "Version" => (Kind::Object, "Key"),
                "DeleteMarker" => (Kind::DeleteMarker, "Key"),
                _ => return None,
            };
            Some(Entry {
                kind,
                key: element.field(key).to_owned(),
                version: element.field("VersionId").to_owned(),
                is_current: element.field("IsLatest") != "false",
                size: element.field("Size").parse().unwrap_or(0),
                modified: parse_iso8601(element.field("LastModified")).unwrap_or(Timestamp(0)),
            })
        };
        Listing {
            entries: page.children.iter().filter_map(entry).collect(),
            next: page.optional("NextContinuationToken").or_else(|| page.optional("NextKeyMarker")),
            next_version: page.optional("NextVersionIdMarker"),
        }
    }
}

impl Store {
    /// ListObjectsV2 with the parameters of `url`.
    pub(crate) async fn list_objects(&self, url: &Url, at: Option<&str>) -> Result<Listing> {
        Ok(Listing::read(&self.xml(Call::get(&url.with("list-type", 2)).at(at), "ListBucketResult").await?))
    }

    /// ListObjectVersions with the parameters of `url`.
    pub(crate) async fn list_versions(&self, url: &Url) -> Result<Listing> {
        Ok(Listing::read(&self.xml(Call::get(&url.flag("versions")), "ListVersionsResult").await?))
    }

    /// A page of one key's versions, newest first.
    pub(crate) async fn versions(&self, bucket: &str, key: &str, after: Option<&str>) -> Result<Listing> {
        let url = Url::s3(bucket).with("prefix", key).with("max-keys", PAGE_ENTRIES);
        let url = url.with_some("key-marker", after.and(Some(key))).with_some("version-id-marker", after);
        let mut listing = self.list_versions(&url).await?;
        listing.entries.retain(|entry| entry.key == key);
        if listing.next.as_deref() != Some(key) {
            (listing.next, listing.next_version) = (None, None);
        }
        Ok(listing)
    }

    pub(crate) async fn head(&self, object: &Url, at: Option<&str>) -> Result<HeaderMap> {
        let call = Call::new(Method::HEAD, object).at(at).header("x-amz-checksum-mode", "ENABLED");
        Ok(self.open(call).await?.into_parts().0.headers)
    }

    /// The first bytes of an object.
    pub(crate) async fn beginning(&self, object: &Url, bytes: u64) -> Result<Bytes> {
        match self.send(Call::get(object).header("range", &format!("bytes=0-{}", bytes - 1))).await {
            // An empty object has no first byte.
            Err(Failure { status: StatusCode::RANGE_NOT_SATISFIABLE, .. }) => Ok(Bytes::new()),
            beginning => beginning,
        }
    }

    /// Makes a version current again by copying it onto its key.
    pub(crate) async fn restore(&self, bucket: &str, key: &str, version: &str) -> Result<()> {
        if self.versioning(bucket).await == super::Versioning::Suspended {
            return Err(Failure::invalid(
                "Turn versioning on first: restoring could now replace the current version for good.",
            ));
        }
        let object = Url::s3_object(bucket, key);
        let source = object.with("versionId", version);
        let stored = self.head(&source, None).await?;
        let mut copy = Call::new(Method::PUT, &object).header("x-amz-copy-source", source.as_str());
        for name in NOT_COPIED {
            copy = copy.header(name, header_text(&stored, name));
        }
        self.send(copy).await.map(drop)
    }

    /// Brings back a deleted object. One that was written again meanwhile stays as it is.
    pub(crate) async fn undelete(&self, bucket: &str, key: &str) -> Result<()> {
        let versions = self.versions(bucket, key, None).await?.entries;
        let Some(markers) = versions.iter().position(|entry| entry.kind == Kind::Object) else {
            return Err(Failure::new(
                StatusCode::NOT_FOUND,
                format!("No version of {key} is left to bring back."),
            ));
        };
        for marker in &versions[..markers] {
            match self
                .send(Call::delete(&Url::s3_object(bucket, key).with("versionId", &marker.version)))
                .await
            {
                // Append-only users may not remove markers, but they may add a copy.
                Err(failure) if failure.is_denied() => {
                    return self.restore(bucket, key, &versions[markers].version).await;
                }
                removed => drop(removed?),
            }
        }
        Ok(())
    }
}
