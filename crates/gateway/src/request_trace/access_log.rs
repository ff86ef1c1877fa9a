//! The access log: a line for each request when it has ended.

use super::Notes;
use crate::net::client_address;
use crate::settings::{AccessLog, Settings};
use hyper::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The target of the access log's lines. It begins as the names of Esker's crates do.
pub const ACCESS_LOG: &str = "esker_access";

/// Who sent a request. Only known if it is logged.
#[derive(Debug)]
pub(crate) struct Client {
    address: IpAddr,
    received: u64,
    agent: Option<HeaderValue>,
}

impl Client {
    /// Who sent a request with these headers. None if requests aren't logged.
    pub(crate) fn of(headers: &HeaderMap, peer: SocketAddr, settings: &Settings) -> Option<Client> {
        (settings.access_log == AccessLog::On).then(|| Client {
            address: client_address(headers, peer, &settings.trusted_proxies),
            received: super::announced_bytes(headers),
            agent: headers.get(header::USER_AGENT).cloned(),
        })
    }

    /// Writes the line. Method, request id and trace are those of the request's span; a query may hold a signature.
    pub(super) fn log(&self, uri: &Uri, notes: &Notes, took: Duration) {
        let Notes { account, principal, operation, bucket, status, error, sent, .. } = notes;
        tracing::info!(
            target: ACCESS_LOG,
            client = %self.address,
            account = account.as_deref(),
            principal = principal.as_deref(),
            operation = operation.unwrap_or("Unknown"),
            bucket = bucket.as_ref().map(tracing::field::display),
            path = uri.path(),
            status = status.as_ref().map_or("none, the client went away", StatusCode::as_str),
            error,
            reason = notes.reason.as_deref(),
            received = self.received,
            sent,
            seconds = super::rounded(took),
            agent = self.agent.as_ref().map(tracing::field::debug),
            "request"
        );
    }
}
