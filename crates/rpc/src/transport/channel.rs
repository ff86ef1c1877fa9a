//! A client's way to one node: a connection that others may share, and what each call gets: the credential, its priority, and
//! its place in the trace of the request that it is made for.

use crate::trace::{self, TRACEPARENT};
use crate::transport::Identity;
use crate::transport::credential::Credential;
use crate::transport::priority::Priority;
use crate::transport::traced::calling;
use esker_types::NodeId;
use http::{Request, Response};
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::transport::Channel;
use tonic::transport::channel::ResponseFuture;
use tower::Service;
use tracing::Instrument as _;
use tracing::instrument::Instrumented;

/// Carries calls to one node and signs them. Cheap to clone; tonic's clients are made of it.
#[derive(Clone, Debug)]
pub struct AuthChannel {
    channel: Channel,
    /// Keeps the connection in the pool.
    _pooled: Arc<Channel>,
    identity: Identity,
    to: NodeId,
}

impl AuthChannel {
    pub(super) fn new(pooled: Arc<Channel>, identity: Identity, to: NodeId) -> AuthChannel {
        AuthChannel { channel: Channel::clone(&pooled), _pooled: pooled, identity, to }
    }
}

impl Service<Request<Body>> for AuthChannel {
    type Response = Response<Body>;
    type Error = tonic::transport::Error;
    type Future = Instrumented<ResponseFuture>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Service::poll_ready(&mut self.channel, cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let own = &self.identity;
        let credential = Credential {
            cluster: own.cluster.get(),
            from: own.node,
            to: self.to,
            millis: own.clock.now().micros() / 1000,
        };
        let path = request.uri().path().to_owned();
        credential.write(&own.secret, &path, request.headers_mut());
        Priority::current().write(request.headers_mut());
        let span = calling(&path, self.to);
        if let Some(place) = span.in_scope(trace::current) {
            request.headers_mut().insert(TRACEPARENT, place.to_header());
        }
        self.channel.call(request).instrument(span)
    }
}
