//! Requests from inside the process, made for somebody who is already authenticated.
//!
//! They take the path of requests from the network and skip only the signature, so limits, permissions, conditions, errors,
//! metrics and the audit log are the same. The [`Actor`] travels in the request's extensions, which no client can set.

use super::S3Service;
use crate::auth::KeyHolder;
use crate::health::Visitor;
use crate::net::{Peer, Wire};
use crate::reply::Reply;
use crate::request_body::BodySource;
use esker_client::{Body, Transport, TransportError};
use esker_objects::authorize::{Actor, Rights, Scheme};
use esker_s3::S3Error;
use esker_types::Timestamp;
use futures::future::BoxFuture;
use http_body::Body as _;
use http_body_util::Either;
use hyper::http::request::Parts;
use hyper::http::{HeaderValue, Method, Request, Response, header};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

/// Sends requests to the gateway of this process: S3 in path style, IAM, STS and operators' actions.
#[derive(Clone)]
pub struct LocalClient {
    pub(crate) service: Arc<S3Service>,
}

impl fmt::Debug for LocalClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LocalClient")
    }
}

impl LocalClient {
    /// The time by which keys and sessions expire. A clock that is set back does not move it.
    pub fn access_time(&self) -> Timestamp {
        self.service.core.present().access_time
    }

    /// Looks up an access key. A temporary one comes with its token.
    ///
    /// # Errors
    /// `InvalidAccessKeyId` if it is unknown, disabled or expired; `InvalidToken`; `ExpiredToken`; `ServiceUnavailable` if this node can't tell.
    pub async fn key_holder(&self, access_key: &str, token: Option<&str>) -> Result<KeyHolder, S3Error> {
        let S3Service { core, authenticator, .. } = &*self.service;
        core.identities.await_first_look().await;
        let known = core.identities.latest().version();
        let holder = authenticator.key_holder(access_key, token, self.access_time());
        if holder.is_err() && core.identities.has_changed_since(known).await? {
            return authenticator.key_holder(access_key, token, self.access_time());
        }
        holder
    }

    /// What the actor could do with requests like this one.
    ///
    /// # Errors
    /// As [`LocalClient::key_holder`].
    pub fn rights(&self, actor: &Actor, head: &Parts) -> Result<Rights, S3Error> {
        let S3Service { core, authenticator, .. } = &*self.service;
        let signed = authenticator.accept(actor, self.access_time())?;
        let (mut own, ()) = Request::new(()).into_parts();
        own.extensions = head.extensions.clone();
        own.headers
            .extend(head.headers.get(header::USER_AGENT).map(|agent| (header::USER_AGENT, agent.clone())));
        Ok(Rights::new(Arc::clone(&core.objects), own, actor.clone(), signed))
    }

    /// Answers a request. Errors are replies, as on the network.
    pub fn send(&self, actor: Actor, mut request: Request<Body>) -> BoxFuture<'static, Reply> {
        let visitor = Visitor { address: actor.address, scheme: actor.scheme };
        request.extensions_mut().insert(actor);
        self.send_from(visitor, request)
    }

    /// Answers a request for nobody in particular, such as AssumeRoleWithWebIdentity.
    pub fn send_from(&self, visitor: Visitor, request: Request<Body>) -> BoxFuture<'static, Reply> {
        let mut request: Request<BodySource> = request.map(Either::Right);
        let has_body = matches!(*request.method(), Method::PUT | Method::POST);
        if let Some(length) = request.body().size_hint().exact().filter(|_| has_body) {
            request.headers_mut().insert(header::CONTENT_LENGTH, length.into());
        }
        // An address is under no domain, so the path names the bucket.
        request.headers_mut().insert(header::HOST, HeaderValue::from_static("127.0.0.1"));
        let wire = match visitor.scheme {
            Scheme::Http => Wire::Plain,
            Scheme::Https => Wire::Tls,
        };
        let peer = Peer { address: SocketAddr::new(visitor.address, 0), wire };
        Box::pin(Arc::clone(&self.service).receive(request, peer))
    }
}

/// For requests that carry their [`Actor`] in their extensions.
impl Transport for LocalClient {
    fn send(&self, mut request: Request<Body>) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        let reply =
            request.extensions_mut().remove::<Actor>().map(|actor| LocalClient::send(self, actor, request));
        Box::pin(async move {
            let reply =
                reply.ok_or_else(|| TransportError::Permanent("the request names no actor".to_owned()))?;
            Ok(reply.await.map(Body::stream))
        })
    }
}
