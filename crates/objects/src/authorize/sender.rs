//! Who sent a request, and under which circumstances.

use super::existing::Seen;
use super::{Authenticated, Scheme, SignedBy, surface};
use crate::handle::Objects;
use esker_access::{Principal, Surface};
use esker_iam::Caller;
use esker_s3::request::RequestHead;
use esker_types::Timestamp;
use http::request::Parts;
use std::net::IpAddr;
use std::sync::Arc;

/// What is known of buckets when a request is decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Knowledge {
    /// As of now.
    Current,
    /// As of some earlier request. Whoever goes on by it learns from the first answer of the index whether it is current.
    Presumed,
}

/// Who sent a request, and under which circumstances.
pub struct Sender<'a> {
    pub(super) objects: &'a Objects,
    /// The principal and its policies.
    pub caller: Arc<Caller>,
    pub(super) head: &'a Parts,
    pub(super) arrived_at: Timestamp,
    /// The value of `aws:CurrentTime`. It is later than the arrival if the request is decided again after its body.
    pub decided_at: Timestamp,
    /// The same moment as an [`Objects::access_time`]. If they differ, either may be wrong, so policies must allow both.
    pub access_time: Timestamp,
    pub(super) source_ip: IpAddr,
    pub(super) is_secure: bool,
    /// None: nobody signed.
    pub(super) signature: Option<SignedBy>,
    pub(super) surface: Surface,
    /// Whether the decision may rest on a cached bucket configuration.
    pub knowledge: Knowledge,
    /// The id that the reply carries; none for jobs.
    pub request_id: Option<u64>,
    /// Whether the request is about an upload that the sender began.
    pub(super) has_begun_upload: bool,
    /// The versions that decisions depended on.
    pub(super) seen: Seen,
}

impl<'a> Sender<'a> {
    /// The sender of a request whose signature was verified, or who is anonymous without `signed`.
    pub fn new(
        objects: &'a Objects,
        head: &'a Parts,
        arrived_at: Timestamp,
        source_ip: IpAddr,
        scheme: Scheme,
        signed: Option<&Authenticated>,
    ) -> Sender<'a> {
        let anonymous = || Arc::new(Caller::new(Principal::Anonymous));
        Sender {
            objects,
            caller: signed.map_or_else(anonymous, |signed| Arc::clone(&signed.caller)),
            head,
            arrived_at,
            decided_at: arrived_at,
            access_time: arrived_at,
            source_ip,
            is_secure: scheme == Scheme::Https,
            signature: signed.map(|signed| signed.signed),
            surface: surface::of_origin(head),
            knowledge: Knowledge::Current,
            request_id: None,
            has_begun_upload: false,
            seen: Seen::default(),
        }
    }

    /// The same sender, for a further decision that starts afresh.
    pub fn again(&self) -> Sender<'a> {
        let (caller, knowledge) = (Arc::clone(&self.caller), Knowledge::Current);
        Sender { caller, knowledge, has_begun_upload: false, seen: Seen::default(), ..*self }
    }

    /// The head as the S3 protocol reads it.
    pub(super) fn request_head(&self) -> RequestHead<'_> {
        RequestHead::new(&self.head.method, &self.head.uri, &self.head.headers)
    }
}
