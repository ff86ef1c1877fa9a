//! A bucket of an S3 store as a [`SourceBucket`], and the capabilities that are detected when connecting to it.

use super::folder_walk::FolderWalk;
use super::walk::Walk;
use super::{
    Attachments, Configuration, DataStream, Description, KeyStream, KeyVersions, NULL_ID, OpenUploads,
    Product, SourceBucket, SourceError, SourceKey, SourceVersion, buckets, probe_product, product,
};
use crate::{Client, Error, Fields as _, ListKind, Listing, Method, Request, StatusCode};
use async_trait::async_trait;
use bytes::Bytes;
use esker_s3::xml::Element;
use esker_types::{ByteRange, Timestamp};
use futures::stream::{self, Stream, StreamExt as _, TryStreamExt as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// How the store lists a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListStyle {
    /// ListObjectVersions as specified.
    Versions,
    /// ListObjectVersions as SeaweedFS implements it; see [`FolderWalk`].
    Folders,
    /// Only ListObjectsV2. Each object is a null version.
    Objects,
}

/// A bucket that is read through a [`Client`].
#[derive(Clone, Debug)]
pub struct S3Bucket {
    pub(super) client: Client,
    pub(super) name: String,
    pub(super) product: Product,
    pub(super) style: ListStyle,
    /// Object Lock can be enabled at any time, so this follows each request for its configuration. A pass begins with one.
    pub(super) has_lock: Arc<AtomicBool>,
    pub(super) has_acls: bool,
    /// Whether explicit requests for a version's tags and lock have succeeded. Until then, their absence from a list or from
    /// headers may be due to a missing permission.
    pub(super) may_read_attachments: Arc<AtomicBool>,
}

impl S3Bucket {
    /// Checks that the bucket can be listed, and detects what the store supports, in at most six requests.
    pub async fn connect(client: Client, name: &str) -> Result<S3Bucket, SourceError> {
        let mut product = product(&client).await?;
        let style = list_style(&client, name, product).await?;
        if product == Product::Other {
            let (kind, marker) = match style {
                ListStyle::Objects => (ListKind::Objects, "start-after"),
                _ => (ListKind::Versions, "key-marker"),
            };
            let listing = Listing { page_entries: Some(1), ..Listing::new(kind, name, "") };
            product = probe_product(&client, listing.request(), marker).await?;
        }
        let mut bucket = S3Bucket {
            client,
            name: name.to_owned(),
            product,
            style,
            has_lock: Arc::default(),
            has_acls: product != Product::Minio,
            may_read_attachments: Arc::default(),
        };
        if !bucket.lists_versions() && bucket.document(Configuration::Versioning).await?.is_some() {
            return Err(SourceError::Listing(
                "the bucket has versioning, but its versions are not listed, so its history would be lost; check the store \
                 and any proxy before it"
                    .to_owned(),
            ));
        }
        bucket.configuration(Configuration::ObjectLock).await?;
        // This only saves requests, so a failure does no harm.
        if bucket.has_acls
            && let Ok(Some(document)) = bucket.document(Configuration::OwnershipControls).await
        {
            let controls = Element::parse_reply(&document, "OwnershipControls").unwrap_or_default();
            bucket.has_acls = controls.field("Rule/ObjectOwnership") != "BucketOwnerEnforced";
        }
        Ok(bucket)
    }

    /// The store's product.
    pub fn product(&self) -> Product {
        self.product
    }

    /// False if the store lacks ListObjectVersions, so that only current objects are found.
    pub fn lists_versions(&self) -> bool {
        self.style != ListStyle::Objects
    }

    /// A request for a version. A store without versions may not understand `versionId=null`.
    pub(super) fn request(&self, method: Method, key: &str, id: &str) -> Request {
        let id = (self.lists_versions() || id != NULL_ID).then_some(id);
        Request::object(method, &self.name, key).query_some("versionId", id)
    }
}

async fn list_style(client: &Client, bucket: &str, product: Product) -> Result<ListStyle, SourceError> {
    let listing = Listing { page_entries: Some(1), ..Listing::new(ListKind::Versions, bucket, "") };
    let body = match client.send(listing.request()).await {
        Ok(reply) => reply.into_body(),
        Err(error) if error.status() == Some(StatusCode::NOT_IMPLEMENTED) => return Ok(ListStyle::Objects),
        Err(error) => return Err(SourceError::of("s3:ListBucketVersions", error)),
    };
    if is_object_list(&body) {
        return Ok(ListStyle::Objects);
    }
    let page = Element::parse_reply(&body, "ListVersionsResult").map_err(|_| Error::unreadable(&body))?;
    Ok(match product {
        Product::SeaweedFs => ListStyle::Folders,
        // Behind a proxy, SeaweedFS can be recognized only by ignoring `encoding-type`. Its walk is right for other stores too.
        Product::Other if page.find("EncodingType").is_none() => ListStyle::Folders,
        _ => ListStyle::Versions,
    })
}

/// Some stores ignore a subresource that they don't know, and list the bucket's objects instead.
pub(super) fn is_object_list(body: &[u8]) -> bool {
    Element::parse_reply(body, "ListBucketResult").is_ok()
}

fn flatten(batches: impl Stream<Item = Result<Vec<SourceKey>, SourceError>> + Send + 'static) -> KeyStream {
    batches
        .map_ok(|keys| stream::iter(keys.into_iter().map(Ok::<SourceKey, SourceError>)))
        .try_flatten()
        .boxed()
}

#[async_trait]
impl SourceBucket for S3Bucket {
    async fn created(&self) -> Result<Option<Timestamp>, SourceError> {
        match buckets(&self.client).await {
            Ok(all) => Ok(all.into_iter().find(|it| it.name == self.name).and_then(|it| it.created)),
            Err(SourceError::Denied { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn configuration(&self, kind: Configuration) -> Result<Option<Bytes>, SourceError> {
        let document = self.document(kind).await?;
        let shows_lock = kind == Configuration::ObjectLock && document.is_some();
        if shows_lock && !self.has_lock.swap(true, Ordering::Relaxed) {
            // So far only the permission for tags has been tried.
            self.may_read_attachments.store(false, Ordering::Relaxed);
        }
        Ok(document)
    }

    async fn open_uploads(&self) -> Result<OpenUploads, SourceError> {
        self.first_uploads().await
    }

    fn keys(&self, after: Option<&str>) -> KeyStream {
        let (bucket, after) = (self.clone(), after.unwrap_or_default());
        match self.style {
            ListStyle::Folders => {
                flatten(stream::try_unfold(FolderWalk::new(bucket, after), FolderWalk::advance))
            }
            ListStyle::Versions | ListStyle::Objects => {
                flatten(stream::try_unfold(Walk::new(bucket, "", after), Walk::advance))
            }
        }
    }

    async fn versions(&self, key: &str) -> Result<KeyVersions, SourceError> {
        match self.listed_versions(key).await? {
            KeyVersions::Listed(versions) if versions.is_empty() => self.unlisted_versions(key).await,
            versions => Ok(versions),
        }
    }

    async fn attachments(&self, key: &str, version: &SourceVersion) -> Result<Attachments, SourceError> {
        match self.listed_attachments(version) {
            _ if version.is_delete_marker => Ok(Attachments::default()),
            Some(listed) => Ok(listed.clone()),
            None => self.request_attachments(key, version).await,
        }
    }

    async fn describe(&self, key: &str, version: &SourceVersion) -> Result<Description, SourceError> {
        self.head(key, version).await
    }

    async fn open(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<(Description, DataStream), SourceError> {
        self.get(key, version).await
    }

    async fn read(
        &self,
        key: &str,
        version: &SourceVersion,
        range: ByteRange,
    ) -> Result<DataStream, SourceError> {
        self.get_range(key, version, range).await
    }

    async fn has_grants(&self, key: &str, version: &SourceVersion) -> Result<bool, SourceError> {
        Ok(self.has_acls && !version.is_delete_marker && self.request_grants(key, version).await?)
    }

    async fn is_gone(&self, key: &str, id: &str) -> Result<bool, SourceError> {
        self.confirm_removal(key, id).await
    }
}
