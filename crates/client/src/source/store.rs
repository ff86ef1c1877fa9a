//! The store as a whole: which product it is, and its buckets.

use super::SourceError;
use crate::{Client, Error, Fields as _, ListedBucket, Method, Request};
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

/// A bucket in the store's list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreBucket {
    /// Its name, not validated.
    pub name: String,
    /// `None` if the store reports no valid date.
    pub created: Option<Timestamp>,
}

/// Identifies the store by what it says of itself. This needs no permission.
pub async fn product(client: &Client) -> Result<Product, SourceError> {
    let reply = client.exchange(first_bucket()).await?;
    let list = Element::parse_reply(reply.body(), "ListAllMyBucketsResult").unwrap_or_default();
    Ok(Product::of(reply.headers(), &list).unwrap_or(Product::Other))
}

/// Tells MinIO from other stores, whatever a proxy does to headers, by adding the parameter `marker` to a permitted list.
///
/// MinIO takes a marker for a path, and refuses `.` with an error code of its own. After an unclear reply, the list of buckets
/// must tell: MinIO reads policies differently from Amazon, so either wrong guess could grant access.
pub async fn probe_product(client: &Client, list: Request, marker: &str) -> Result<Product, Error> {
    let mut refusal = match client.send(list.query(marker, ".")).await {
        Ok(_) => return Ok(Product::Other),
        Err(Error::Refused(refusal)) if !refusal.is_transient() => refusal,
        Err(error) => return Err(error),
    };
    match refusal.code.as_str() {
        "XMinioInvalidResourceName" => return Ok(Product::Minio),
        "InvalidArgument" | "InvalidRequest" | "NotImplemented" => return Ok(Product::Other),
        _ => {}
    }
    match client.xml(first_bucket(), "ListAllMyBucketsResult").await {
        Ok(list) => Ok(Product::of(&HeaderMap::new(), &list).unwrap_or(Product::Other)),
        Err(error) if error.is_transient() => Err(error),
        Err(_) => {
            refusal.message += &format!(
                " Esker identifies the store by a list with `{marker}=.`. Let that request and its reply pass any proxy, or grant \
                 s3:ListAllMyBuckets."
            );
            Err(Error::Refused(refusal))
        }
    }
}

fn first_bucket() -> Request {
    Request::new(Method::GET, "/").query("max-buckets", 1)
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
