//! The spans of a request, and what they say of it: names and attributes of OpenTelemetry's semantic conventions for HTTP
//! servers and for S3. Paths are told, queries never: they may hold signatures.

use esker_rpc::trace::{self, TraceParent};
use esker_types::{BucketName, Timestamp};
use hyper::http::{Request, StatusCode};
use tracing::{Level, Span, field};

/// The span of a request that came `now` and got the `id`. It is below the span that the client names, if it does.
pub(crate) fn request_span<B>(request: &Request<B>, id: u64, now: Timestamp) -> Span {
    let parent = TraceParent::of(request.headers());
    let place = trace::place(parent, || TraceParent::unrecorded(now.micros(), id));
    let span = tracing::span!(
        target: trace::TARGET,
        Level::ERROR,
        "request",
        id = %RequestId(id),
        method = %request.method(),
        trace = place.map(|place| field::display(place.trace)),
        otel.kind = trace::exporting().then_some("server"),
    );
    trace::begin(&span, place);
    if !trace::exporting() {
        return span;
    }
    span.in_scope(|| {
        trace::describe(|about| {
            about.name(request.method().to_string());
            about.say("http.request.method", request.method().to_string());
            about.say("url.path", request.uri().path().to_owned());
            about.say("url.scheme", "http");
            about.say("aws.request_id", RequestId(id).to_string());
        });
    });
    span
}

/// A request's id, as clients and logs see it.
pub(crate) struct RequestId(pub(crate) u64);

impl std::fmt::Display for RequestId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:016X}", self.0)
    }
}

pub(super) fn understood(operation: &'static str, bucket: Option<&BucketName>) {
    trace::describe(|about| {
        about.name(operation);
        if let Some(bucket) = bucket {
            about.say("aws.s3.bucket", bucket.as_str().to_owned());
        }
    });
}

pub(super) fn answered(status: StatusCode) {
    trace::describe(|about| {
        about.say("http.response.status_code", i64::from(status.as_u16()));
        if status.is_server_error() {
            about.say("error.type", status.as_str().to_owned());
            about.failed();
        }
    });
}
