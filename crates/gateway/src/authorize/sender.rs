//! Who sent a request, and under which circumstances.

use super::context::SignedBy;
use super::existing::Seen;
use crate::auth::Authenticated;
use crate::core::Core;
use crate::net::{Peer, Scheme, client_address};
use crate::service::Actor;
use esker_access::Principal;
use esker_iam::Caller;
use esker_s3::request::RequestHead;
use esker_s3::request::encryption::brings_key;
use esker_s3::{ErrorCode, S3Error};
use esker_types::Timestamp;
use hyper::http::request::Parts;
use hyper::http::{HeaderMap, header};
use std::net::IpAddr;
use std::sync::Arc;

/// What is known of buckets when a request is decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Knowledge {
    /// As of now.
    Current,
    /// As of some earlier request. Whoever goes on by it learns from the first answer of the index whether it is current.
    Presumed,
}

/// A request as it arrived, before anybody knows who sent it.
#[derive(Clone, Copy)]
pub(crate) struct Arrival<'a> {
    pub(crate) core: &'a Core,
    pub(crate) head: &'a Parts,
    pub(crate) at: Timestamp,
    pub(crate) peer: Peer,
    pub(crate) scheme: Scheme,
    pub(crate) knowledge: Knowledge,
}

/// Who sent a request, and under which circumstances.
pub(crate) struct Sender<'a> {
    pub(super) core: &'a Core,
    pub(crate) caller: Arc<Caller>,
    pub(super) head: &'a Parts,
    pub(super) arrived_at: Timestamp,
    pub(super) source_ip: IpAddr,
    pub(super) is_secure: bool,
    /// None: nobody signed.
    pub(super) signature: Option<SignedBy>,
    pub(crate) knowledge: Knowledge,
    /// Whether the request is about an upload that the sender began.
    pub(super) has_begun_upload: bool,
    /// The versions that decisions depended on.
    pub(super) seen: Seen,
}

impl Sender<'_> {
    /// The head as the S3 protocol reads it.
    pub(super) fn request_head(&self) -> RequestHead<'_> {
        RequestHead::new(&self.head.method, &self.head.uri, &self.head.headers)
    }
}

impl<'a> Arrival<'a> {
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
                       connection.";
        Err(S3Error::message(ErrorCode::InvalidRequest, message))
    }

    /// Who sent it, once the signature is known to be right.
    pub(crate) fn sender(self, signed: Option<&Authenticated>) -> Sender<'a> {
        let anonymous = || Arc::new(Caller::new(Principal::Anonymous));
        Sender {
            core: self.core,
            caller: signed.map_or_else(anonymous, |signed| Arc::clone(&signed.caller)),
            head: self.head,
            arrived_at: self.at,
            source_ip: self.address(),
            is_secure: self.scheme == Scheme::Https,
            signature: signed.map(|signed| signed.signed),
            knowledge: self.knowledge,
            has_begun_upload: false,
            seen: Seen::default(),
        }
    }
}
