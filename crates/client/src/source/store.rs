//! The store as a whole: which product it is, and its buckets.

use super::SourceError;
use crate::{Client, Fields as _, ListedBucket, Method, Request};
use esker_s3::times::parse_iso8601;
use esker_s3::xml::Element;
use esker_types::Timestamp;
use http::HeaderMap;

/// The products whose peculiarities are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// MinIO.
    Minio,
    /// Amazon S3.
    Amazon,
    /// Another Esker.
    Esker,
    /// SeaweedFS.
    SeaweedFs,
    /// Any other, or one behind a proxy that replaces the `Server` header.
    Other,
}

impl Product {
    /// The known product that the headers of any reply reveal, or else the store's list of buckets.
    pub fn of(headers: &HeaderMap, list: &Element) -> Option<Product> {
        match header(headers, "server").split([' ', '/']).next() {
            Some("MinIO") => Some(Product::Minio),
            Some("AmazonS3") => Some(Product::Amazon),
            Some("Esker") => Some(Product::Esker),
            Some("SeaweedFS") => Some(Product::SeaweedFs),
            // MinIO names this owner whoever asks, also through a proxy.
            _ => (list.field("Owner/DisplayName") == "minio").then_some(Product::Minio),
        }
    }
}

/// Whether a reply has ids like MinIO's, which proxies pass on: a time in nanoseconds for the request, and a SHA-256 for the host.
pub fn resembles_minio(headers: &HeaderMap) -> bool {
    [("x-amz-request-id", 16), ("x-amz-id-2", 64)].into_iter().all(|(name, digits)| {
        let id = header(headers, name);
        id.len() == digits && id.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

/// A bucket in the store's list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreBucket {
    /// Its name, not validated.
    pub name: String,
    /// `None` if the store reports no valid date.
    pub created: Option<Timestamp>,
}

/// Identifies the store. This needs no permission.
pub async fn product(client: &Client) -> Result<Product, SourceError> {
    let reply = client.exchange(Request::new(Method::GET, "/").query("max-buckets", 1)).await?;
    let list = Element::parse_reply(reply.body(), "ListAllMyBucketsResult").unwrap_or_default();
    Ok(Product::of(reply.headers(), &list).unwrap_or(Product::Other))
}

/// Identifies a store that resembles MinIO. Its policies differ from Amazon's, so either wrong guess could grant access.
pub(super) async fn product_by_list(client: &Client) -> Result<Product, SourceError> {
    let request = Request::new(Method::GET, "/").query("max-buckets", 1);
    let listed = client.xml(request, "ListAllMyBucketsResult").await;
    let list = listed.map_err(|error| SourceError::of("s3:ListAllMyBuckets", error))?;
    Ok(Product::of(&HeaderMap::new(), &list).unwrap_or(Product::Other))
}

/// The buckets that the store lists for the client's credentials.
pub async fn buckets(client: &Client) -> Result<Vec<StoreBucket>, SourceError> {
    let listed = client.buckets().await.map_err(|error| SourceError::of("s3:ListAllMyBuckets", error))?;
    let dated = |it: ListedBucket| StoreBucket { created: parse_iso8601(&it.created), name: it.name };
    Ok(listed.into_iter().map(dated).collect())
}

/// The value of a header; empty if it is missing or not ASCII.
pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
