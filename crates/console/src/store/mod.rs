//! The console's S3 client: requests to the gateway in the name of whoever is signed in.

mod buckets;
mod iam;
mod objects;
pub(crate) mod past;

pub(crate) use buckets::{Bucket, Versioning};
pub(crate) use objects::{Entry, Kind, Listing, PAGE_ENTRIES};

use crate::failure::{Failure, Result};
use crate::security::{Session, header_text};
use crate::url::Url;
use bytes::Bytes;
use esker_gateway::{Actor, Identity, LocalClient, Reply, Visitor};
use esker_s3::checksum::{self, ChecksumState};
use esker_s3::request::view::AT;
use esker_s3::xml::Element;
use esker_types::ChecksumAlgorithm;
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::http::{Extensions, Method, Request, StatusCode};
use serde::de::DeserializeOwned;

/// Longest reply that is read into memory.
const REPLY_BYTES_MAX: usize = 8 << 20;
/// Most requests that one page has under way at a time.
pub(crate) const CONCURRENCY: usize = 8;

/// A request to the gateway.
pub(crate) struct Call {
    method: Method,
    url: Url,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
}

impl Call {
    pub(crate) fn new(method: Method, url: &Url) -> Call {
        Call { method, url: url.clone(), headers: Vec::new(), body: Bytes::new() }
    }

    pub(crate) fn get(url: &Url) -> Call {
        Call::new(Method::GET, url)
    }

    pub(crate) fn post(url: &Url) -> Call {
        Call::new(Method::POST, url)
    }

    pub(crate) fn delete(url: &Url) -> Call {
        Call::new(Method::DELETE, url)
    }

    /// A PUT with the checksum that S3 demands of most documents.
    pub(crate) fn put(url: &Url, document: String) -> Call {
        let checksum = checksum::to_text(&ChecksumState::of(ChecksumAlgorithm::Crc32, document.as_bytes()));
        Call { body: document.into(), ..Call::new(Method::PUT, url) }
            .header("x-amz-checksum-crc32", &checksum)
    }

    /// Adds a header, unless its value is empty.
    pub(crate) fn header(mut self, name: &'static str, value: &str) -> Call {
        if !value.is_empty() {
            self.headers.push((name, value.to_owned()));
        }
        self
    }

    /// Reads the bucket as it was at a moment.
    pub(crate) fn at(self, moment: Option<&str>) -> Call {
        self.header(AT, moment.unwrap_or_default())
    }
}

/// The gateway, as one session sees it.
pub(crate) struct Store {
    gateway: LocalClient,
    actor: Actor,
    /// What the gateway noted of the browser's connection, such as its TLS version. Conditions may ask for it.
    connection: Extensions,
    user_agent: String,
}

impl Store {
    pub(crate) fn new(gateway: LocalClient, session: &Session, visitor: Visitor, head: &Parts) -> Store {
        let identity = Identity::AccessKey(session.access_key.clone());
        let actor = Actor { identity, address: visitor.address, scheme: visitor.scheme };
        Store {
            gateway,
            actor,
            connection: head.extensions.clone(),
            user_agent: header_text(&head.headers, "user-agent").to_owned(),
        }
    }

    fn request(&self, call: Call) -> Result<Request<Bytes>> {
        let Call { method, url, headers, body } = call.header("user-agent", &self.user_agent);
        let mut request = Request::builder().method(method).uri(url.as_str());
        if let Some(extensions) = request.extensions_mut() {
            extensions.extend(self.connection.clone());
        }
        for (name, value) in headers {
            request = request.header(name, value);
        }
        request.body(body).map_err(|error| Failure::invalid(format!("The request is not valid: {error}.")))
    }

    /// Sends a request with the browser's body, and returns the reply whatever its status.
    pub(crate) async fn forward(&self, call: Call, body: Incoming) -> Result<Reply> {
        let request = self.request(call)?.map(|_| body);
        Ok(self.gateway.forward(self.actor.clone(), request).await)
    }

    /// Returns a successful reply without reading its body.
    pub(crate) async fn open(&self, call: Call) -> Result<Reply> {
        let request = self.request(call)?;
        let reply = self.gateway.send(self.actor.clone(), request).await;
        match reply.status() {
            status if status.is_success() => Ok(reply),
            status => Err(Failure::from_reply(status, &read(reply).await?)),
        }
    }

    pub(crate) async fn send(&self, call: Call) -> Result<Bytes> {
        read(self.open(call).await?).await
    }

    pub(crate) async fn xml(&self, call: Call, root: &str) -> Result<Element> {
        Element::parse_reply(&self.send(call).await?, root).map_err(|error| Failure::internal(error.message))
    }

    pub(crate) async fn json<T: DeserializeOwned>(&self, call: Call) -> Result<T> {
        serde_json::from_slice(&self.send(call).await?).map_err(Failure::internal)
    }

    /// A configuration of a bucket, such as its `policy`; `None` if it has none.
    pub(crate) async fn configuration(&self, bucket: &str, name: &str) -> Result<Option<String>> {
        match self.send(Call::get(&Url::s3(bucket).flag(name))).await {
            Err(failure) if failure.status == StatusCode::NOT_FOUND && failure.code != "NoSuchBucket" => {
                Ok(None)
            }
            document => Ok(Some(String::from_utf8_lossy(&document?).into_owned())),
        }
    }
}

async fn read(reply: Reply) -> Result<Bytes> {
    Ok(Limited::new(reply.into_body(), REPLY_BYTES_MAX)
        .collect()
        .await
        .map_err(Failure::internal)?
        .to_bytes())
}

/// Reads the children of an XML element.
pub(crate) trait Fields {
    /// The children with this name.
    fn all(&self, name: &'static str) -> impl Iterator<Item = &Element>;

    /// The text of a child; empty if there is none.
    fn field(&self, name: &'static str) -> &str {
        self.all(name).next().map_or("", |child| &child.text)
    }

    /// The text of a child, unless it is missing or empty.
    fn optional(&self, name: &'static str) -> Option<String> {
        Some(self.field(name)).filter(|text| !text.is_empty()).map(str::to_owned)
    }

    /// Takes a child; an empty element if there is none.
    fn into_child(self, name: &str) -> Element;
}

impl Fields for Element {
    fn all(&self, name: &'static str) -> impl Iterator<Item = &Element> {
        self.children.iter().filter(move |child| child.name == name)
    }

    fn into_child(self, name: &str) -> Element {
        self.children.into_iter().find(|child| child.name == name).unwrap_or_default()
    }
}
