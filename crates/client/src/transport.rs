//! What carries one request and its reply.

use crate::Body;
use futures::future::BoxFuture;
use http::{Request, Response};

/// Carries one request. The [`Client`](crate::Client) adds signatures, deadlines and retries.
pub trait Transport: Send + Sync {
    /// Returns the reply, whatever its status, as soon as its head has arrived.
    fn send(&self, request: Request<Body>) -> BoxFuture<'static, Result<Response<Body>, TransportError>>;
}

/// Why there is no reply. The variants differ in whether a retry is safe, and whether it can help.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TransportError {
    /// Nothing listens there, or the name is unknown. The request was not sent.
    #[error("{0}")]
    NoServer(String),
    /// The connection broke or timed out while it was being set up. The request was not sent.
    #[error("{0}")]
    NotSent(String),
    /// The connection broke or timed out later. The request may have taken effect.
    #[error("{0}")]
    Interrupted(String),
    /// A retry would fail in the same way: an untrusted certificate, another protocol, an oversized reply.
    #[error("{0}")]
    Permanent(String),
}

/// The innermost cause of an error. hyper's own messages only name the stage that failed.
pub(crate) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
