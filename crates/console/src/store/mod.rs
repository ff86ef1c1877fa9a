//! The console's requests to the gateway, in the name of whoever is signed in.

mod buckets;
pub(crate) mod call;
mod objects;
pub(crate) mod past;

pub(crate) use buckets::{Traits, Versioning};
pub(crate) use esker_client::{Entry, EntryKind as Kind, Fields, Page as ListPage};
pub(crate) use objects::PAGE_ENTRIES;

use crate::failure::{Failure, Result};
use crate::security::Session;
use bytes::Bytes;
use esker_client::{Body, Client, Error, Policy, Refusal, Request, Transport, TransportError};
use esker_gateway::{Actor, LocalClient, Reply, Rights, Visitor};
use esker_s3::xml::Element;
use futures::future::{BoxFuture, join_all};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::http::header::USER_AGENT;
use hyper::http::request::Parts;
use hyper::http::{self, Extensions, HeaderValue};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;

/// Most requests that one page has under way at a time.
pub(crate) const CONCURRENCY: usize = 8;
/// The person at the browser decides whether to try again. Restoring a large version may copy its data.
const POLICY: Policy = Policy::once(Duration::from_secs(3600));

/// Applies `read` to all items, a few at a time.
pub(crate) async fn for_each<'a, I, T, F: Future<Output = T>>(
    items: &'a [I],
    read: impl Fn(&'a I) -> F,
) -> Vec<T> {
    let mut results = Vec::new();
    for items in items.chunks(CONCURRENCY) {
        let reads: Vec<F> = items.iter().map(&read).collect();
        results.extend(join_all(reads).await);
    }
    results
}

/// The gateway, as one session sees it.
#[derive(Clone)]
pub(crate) struct Store {
    transport: Arc<SessionTransport>,
    pub(crate) client: Client,
}

struct SessionTransport {
    gateway: LocalClient,
    actor: Actor,
    /// What the gateway noted of the browser's connection, such as its TLS version. Conditions may ask for it.
    connection: Extensions,
    user_agent: Option<HeaderValue>,
}

impl SessionTransport {
    fn answer(&self, mut request: http::Request<Body>) -> BoxFuture<'static, Reply> {
        request.extensions_mut().extend(self.connection.clone());
        request.headers_mut().extend(self.user_agent.clone().map(|agent| (USER_AGENT, agent)));
        self.gateway.send(self.actor.clone(), request)
    }
}

impl Transport for SessionTransport {
    fn send(
        &self,
        request: http::Request<Body>,
    ) -> BoxFuture<'static, std::result::Result<http::Response<Body>, TransportError>> {
        let reply = self.answer(request);
        Box::pin(async move { Ok(reply.await.map(Body::stream)) })
    }
}

impl Store {
    pub(crate) fn new(gateway: LocalClient, session: &Session, visitor: Visitor, head: &Parts) -> Store {
        let identity = session.key.identity();
        let mut connection = head.extensions.clone();
        connection.insert(session.check(&gateway));
        let transport = Arc::new(SessionTransport {
            gateway,
            actor: Actor { identity, address: visitor.address, scheme: visitor.scheme },
            connection,
            user_agent: head.headers.get(USER_AGENT).cloned(),
        });
        Store { client: Client::over(transport.clone()).with_policy(POLICY), transport }
    }

    pub(crate) fn rights(&self, head: &Parts) -> Result<Rights> {
        Ok(self.transport.gateway.rights(&self.transport.actor, head)?)
    }

    /// Sends a request with the browser's body, and returns the reply whatever its status.
    pub(crate) async fn forward(&self, request: Request, body: Incoming) -> Result<Reply> {
        Ok(self.transport.answer(request.stream(Body::stream(body)).into_http()?).await)
    }

    /// Returns the gateway's own successful reply, to be passed on to the browser.
    pub(crate) async fn open(&self, request: Request) -> Result<Reply> {
        let reply = self.transport.answer(request.into_http()?).await;
        if reply.status().is_success() {
            return Ok(reply);
        }
        let (head, body) = reply.into_parts();
        let body = body.collect().await.map_err(Failure::internal)?.to_bytes();
        Err(Error::Refused(Refusal::parse(head.status, &head.headers, &body)).into())
    }

    pub(crate) async fn send(&self, request: Request) -> Result<Bytes> {
        Ok(self.client.send(request).await?.into_body())
    }

    pub(crate) async fn xml(&self, request: Request, root: &str) -> Result<Element> {
        Ok(self.client.xml(request, root).await?)
    }

    pub(crate) async fn json<T: DeserializeOwned>(&self, request: Request) -> Result<T> {
        Ok(self.client.json(request).await?)
    }

    /// A configuration of a bucket, such as its `policy`; `None` if it has none.
    pub(crate) async fn configuration(&self, bucket: &str, name: &str) -> Result<Option<String>> {
        Ok(self.client.configuration(bucket, name).await?)
    }

    pub(crate) async fn iam(&self, action: &str, parameters: &[(&str, &str)]) -> Result<Element> {
        Ok(self.client.iam(action, parameters).await?)
    }

    pub(crate) async fn iam_list(
        &self,
        action: &str,
        parameters: &[(&str, &str)],
        list: &str,
    ) -> Result<Vec<Element>> {
        Ok(self.client.iam_list(action, parameters, list).await?)
    }
}
