//! Requests about objects and their versions.

use super::{Kind, ListPage, Store, call};
use crate::failure::{Failure, Result};
use crate::url::Url;
use bytes::Bytes;
use esker_client::{Cursor, ListKind, Listing};
use esker_s3::request::view::{AT, SEPARATOR};
use hyper::http::{HeaderMap, Method, StatusCode};

/// Entries on one page of a list.
pub(crate) const PAGE_ENTRIES: usize = 200;

/// What CopyObject takes from the request, and not from its source.
const NOT_COPIED: [&str; 4] = [
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

impl Store {
    pub(crate) async fn list(&self, listing: &Listing) -> Result<ListPage> {
        Ok(self.client.list_page(listing).await?)
    }

    /// A page of one key's versions, newest first.
    pub(crate) async fn versions(&self, bucket: &str, key: &str, after: Option<&str>) -> Result<ListPage> {
        let cursor = after.map(|id| Cursor { marker: key.to_owned(), id: Some(id.to_owned()) });
        let all = Listing::new(ListKind::Versions, bucket, key);
        let mut page = self
            .list(&Listing { page_entries: Some(PAGE_ENTRIES), cursor, with_authors: true, ..all })
            .await?;
        page.entries.retain(|entry| entry.key == key);
        page.next = page.next.filter(|next| next.marker == key);
        Ok(page)
    }

    pub(crate) async fn head(&self, object: &Url, at: Option<&str>) -> Result<HeaderMap> {
        let head = call::new(Method::HEAD, object)
            .header(AT, at.unwrap_or_default())
            .header("x-amz-checksum-mode", "ENABLED");
        Ok(self.client.send(head).await?.into_parts().0.headers)
    }

    /// The first bytes of an object.
    pub(crate) async fn beginning(&self, object: &Url, bytes: u64) -> Result<Bytes> {
        match self.send(call::get(object).header("range", &format!("bytes=0-{}", bytes - 1))).await {
            // An empty object has no first byte.
            Err(Failure { status: StatusCode::RANGE_NOT_SATISFIABLE, .. }) => Ok(Bytes::new()),
            beginning => beginning,
        }
    }

    /// Makes a version current again by copying it onto its key.
    pub(crate) async fn restore(&self, bucket: &str, key: &str, version: &str) -> Result<()> {
        self.restore_from(bucket, key, version, None).await
    }

    /// The same through the view at a moment, which also has the versions that only snapshots keep.
    pub(crate) async fn restore_from(
        &self,
        bucket: &str,
        key: &str,
        version: &str,
        at: Option<&str>,
    ) -> Result<()> {
        if matches!(self.versioning(bucket).await, super::Versioning::Suspended | super::Versioning::Off) {
            return Err(Failure::invalid(
                "Turn versioning on first: restoring could now replace the current version for good.",
            ));
        }
        let object = Url::s3_object(bucket, key);
        let view = at.map_or_else(|| bucket.to_owned(), |at| format!("{bucket}{SEPARATOR}{at}"));
        let source = Url::s3_object(&view, key).with("versionId", version);
        let stored = self.head(&source, None).await?;
        let mut copy = call::new(Method::PUT, &object).header("x-amz-copy-source", source.as_str());
        for name in NOT_COPIED {
            copy = copy.header(
                name,
                &String::from_utf8_lossy(stored.get(name).map_or(&[], |value| value.as_bytes())),
            );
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
            match self.send(call::delete(&Url::s3_object(bucket, key).with("versionId", &marker.id))).await {
                // Append-only users may not remove markers, but they may add a copy.
                Err(failure) if failure.is_denied() => {
                    return self.restore(bucket, key, &versions[markers].id).await;
                }
                removed => drop(removed?),
            }
        }
        Ok(())
    }
}
