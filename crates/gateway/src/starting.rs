//! What clients are told while a node can't serve yet: it may wait long for its data or for other nodes, and whoever hears
//! nothing waits with it.

use crate::net::{Handler, Peer, Port, Wire, serve};
use crate::reply::{Reply, ReplyBody, empty, xml};
use crate::request_body::RequestBody;
use crate::settings::Limits;
use crate::telemetry::Meter;
use esker_s3::request::minio::{HealthCheck, MinioRequest};
use esker_s3::request::{Hosting, RequestHead};
use esker_s3::{ErrorCode, S3Error};
use esker_tls::ServerTls;
use http_body_util::Either;
use hyper::body::Incoming;
use hyper::http::{HeaderValue, Method, Request, StatusCode, Version, header};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// How long replies may go on once there is a gateway.
const DRAIN: Duration = Duration::from_secs(1);
/// When a client may try again.
const RETRY_AFTER_SECONDS: u64 = 1;

struct Starting {
    limits: Limits,
    hosting: Hosting,
}

/// Answers every request but MinIO's liveness check with 503 until `shutdown`, when a gateway takes over the address.
/// `domains` are those of the gateway's settings.
pub async fn serve_starting(
    listener: TcpListener,
    limits: Limits,
    domains: Vec<String>,
    tls: Option<ServerTls>,
    shutdown: CancellationToken,
) {
    let limits = Limits { drain: DRAIN, ..limits };
    let starting = Arc::new(Starting { limits: limits.clone(), hosting: Hosting { domains } });
    serve(listener, starting, &limits, Port::new(tls, &limits), shutdown).await;
}

impl Handler for Starting {
    async fn handle(self: Arc<Self>, request: Request<Incoming>, peer: Peer) -> Reply {
        let (head, incoming) = request.into_parts();
        // Read to its end when it is dropped: many clients take no reply before that.
        let _body = RequestBody::new(Either::Left(incoming), &head.headers, &self.limits);
        // Strangers ask, too, and are not told of other nodes.
        let error = match peer.wire {
            Wire::PlainToTls => S3Error::message(ErrorCode::InvalidRequest, Wire::REFUSAL),
            Wire::Plain | Wire::Tls => S3Error::message(
                ErrorCode::ServiceUnavailable,
                "This node is starting and can't serve yet. Try again, or ask another node.",
            ),
        };
        let mut reply = xml(esker_s3::xml::write::error_document(&error, head.uri.path(), ""));
        *reply.status_mut() = error.status();
        if head.method == Method::HEAD {
            *reply.body_mut() = ReplyBody::Empty;
        }
        let minio =
            MinioRequest::of(&RequestHead::new(&head.method, &head.uri, &head.headers), &self.hosting);
        // A supervisor must not restart a node whose recovery takes long.
        if minio == Some(MinioRequest::Health(HealthCheck::Live)) && peer.wire != Wire::PlainToTls {
            reply = empty(StatusCode::OK);
        }
        let headers = reply.headers_mut();
        headers.insert(header::SERVER, HeaderValue::from_static("Esker"));
        headers.insert(header::RETRY_AFTER, HeaderValue::from(RETRY_AFTER_SECONDS));
        if head.version < Version::HTTP_2 {
            // The next request is for the gateway.
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        reply
    }

    /// They are counted by the gateway, which sees them again.
    fn meter(&self) -> Meter {
        Meter::none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener as StdListener, TcpStream};

    #[tokio::test]
    async fn a_connection_that_comes_once_there_is_a_gateway_is_left_to_it() {
        for _ in 0..32 {
            let gateway = StdListener::bind("127.0.0.1:0").unwrap();
            gateway.set_nonblocking(true).unwrap();
            let twin = TcpListener::from_std(gateway.try_clone().unwrap()).unwrap();
            let _client = TcpStream::connect(gateway.local_addr().unwrap()).unwrap();
            let started = CancellationToken::new();
            started.cancel();
            serve_starting(twin, Limits::default(), Vec::new(), None, started).await;
            gateway.accept().expect("the connection still waits");
        }
    }
}
