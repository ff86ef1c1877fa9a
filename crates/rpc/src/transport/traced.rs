//! The spans of calls between nodes: one where a call is made, if spans are exported, and one where it arrives.

use crate::trace::{self, TraceParent};
use esker_types::NodeId;
use http::{Request, Response};
use std::task::{Context, Poll};
use tonic::body::Body;
use tower::{Layer, Service};
use tracing::instrument::{Instrument as _, Instrumented};
use tracing::{Level, Span};

/// The span of a call that is made now; a disabled one unless spans are exported and it is made for a request. Calls
/// that a node makes for itself would each be a trace of their own.
pub(super) fn calling(path: &str, to: NodeId) -> Span {
    if !trace::exporting() || trace::current().is_none() {
        return Span::none();
    }
    let span = tracing::span!(target: trace::TARGET, Level::TRACE, "call", otel.kind = "client");
    span.in_scope(|| describe(path, |about| about.say("esker.node", to.to_string())));
    span
}

/// The span of a call that has arrived, if it was made for a request.
pub(crate) fn answering(parent: Option<TraceParent>, path: &str) -> Span {
    let Some(parent) = parent else { return Span::none() };
    let kind = trace::exporting().then_some("server");
    let id = tracing::field::display(parent.trace);
    let span = tracing::span!(target: trace::TARGET, Level::ERROR, "answer", trace = id, otel.kind = kind);
    trace::begin(&span, Some(parent));
    span.in_scope(|| describe(path, |_| {}));
    span
}

fn describe(path: &str, more: impl FnOnce(&trace::Description<'_>)) {
    trace::describe(|about| {
        let method = path.trim_start_matches('/');
        about.name(method.to_owned());
        about.say("rpc.system.name", "grpc");
        about.say("rpc.method", method.to_owned());
        more(&about);
    });
}

/// Puts the calls that arrive into the traces of the requests that they are made for.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Traces;

impl<S> Layer<S> for Traces {
    type Service = Traced<S>;

    fn layer(&self, inner: S) -> Traced<S> {
        Traced { inner }
    }
}

/// A service whose calls are in traces.
#[derive(Clone, Debug)]
pub(super) struct Traced<S> {
    inner: S,
}

impl<S, B> Service<Request<B>> for Traced<S>
where
    S: Service<Request<B>, Response = Response<Body>>,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Instrumented<S::Future>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let span = answering(TraceParent::of(request.headers()), request.uri().path());
        self.inner.call(request).instrument(span)
    }
}
