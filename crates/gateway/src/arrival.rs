//! A request before it is authenticated.

use crate::core::{Core, Times};
use crate::net::{Peer, client_address};
use esker_objects::authorize::{Actor, Authenticated, Knowledge, Scheme, Sender};
use esker_s3::request::RequestHead;
use esker_s3::request::encryption::brings_key;
use esker_s3::{ErrorCode, S3Error};
use esker_types::Timestamp;
use hyper::http::request::Parts;
use hyper::http::{HeaderMap, header};
use std::net::IpAddr;

/// A request as it arrived, before anybody knows who sent it.
#[derive(Clone, Copy)]
pub(crate) struct Arrival<'a> {
    pub(crate) core: &'a Core,
    pub(crate) head: &'a Parts,
    /// The `x-amz-request-id` of its reply.
    pub(crate) id: u64,
    /// When it arrived. Its signature must be valid then.
    pub(crate) at: Times,
    /// When it is decided. Its key must be valid then.
    pub(crate) decided_at: Times,
    /// How long after its expiry a session that was valid on arrival still counts.
    pub(crate) session_grace_millis: u32,
    pub(crate) peer: Peer,
    pub(crate) scheme: Scheme,
    pub(crate) knowledge: Knowledge,
}

impl<'a> Arrival<'a> {
    /// The same request, to be decided now that its body has arrived.
    pub(crate) fn after_body(self) -> Arrival<'a> {
        Arrival { decided_at: self.core.present(), ..self }
    }

    /// The time at which a key with this session token, or without one, must not have expired.
    pub(crate) fn key_time(self, token: Option<&str>) -> Timestamp {
        match token {
            None => self.decided_at.access_time,
            Some(_) => self.at.access_time.max(Timestamp::from_millis(
                self.decided_at.access_time.millis().saturating_sub(self.session_grace_millis.into()),
            )),
        }
    }

    /// The head as the S3 protocol reads it.
    pub(crate) fn request_head(self) -> RequestHead<'a> {
        RequestHead::new(&self.head.method, &self.head.uri, &self.head.headers)
    }

    /// Where it came from: the peer's address, or what trusted proxies say.
    pub(crate) fn address(self) -> IpAddr {
        client_address(&self.head.headers, self.peer.address, &self.core.settings.trusted_proxies)
    }

    /// Whom the request is made for, if it comes from inside the process.
    pub(crate) fn actor(self) -> Option<&'a Actor> {
        self.head.extensions.get()
    }

    /// Whether the request has something that should be a signature, or that stands for one.
    pub(crate) fn claims_signature(self) -> bool {
        let query = self.head.uri.query().unwrap_or_default();
        self.head.headers.contains_key(header::AUTHORIZATION)
            || query.contains("Signature=")
            || self.actor().is_some()
    }

    /// Refuses a request with a key that everybody on the way could read. `headers` are those that it means.
    ///
    /// # Errors
    /// `InvalidRequest`
    pub(crate) fn refuse_key_in_clear(self, headers: &HeaderMap) -> Result<(), S3Error> {
        if self.scheme == Scheme::Https || !brings_key(headers) {
            return Ok(());
        }
        let message = "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure \
                       connection. Use HTTPS: the server needs --tls-cert, or a proxy in --trusted-proxies.";
        Err(S3Error::message(ErrorCode::InvalidRequest, message))
    }

    /// Who sent it, once the signature is known to be right.
    pub(crate) fn sender(self, signed: Option<&Authenticated>) -> Sender<'a> {
        let mut sender =
            Sender::new(self.core, self.head, self.at.time_of_day, self.address(), self.scheme, signed);
        sender.decided_at = self.decided_at.time_of_day;
        sender.access_time = self.decided_at.access_time;
        sender.knowledge = self.knowledge;
        sender.request_id = Some(self.id);
        sender
    }
}
