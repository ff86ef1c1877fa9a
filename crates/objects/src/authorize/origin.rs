//! Who a request is from and how it arrived, as established before it is authorized.

use esker_access::{AuthType, SignatureVersion};
use esker_iam::Caller;
use esker_s3::auth::Payload;
use esker_types::Timestamp;
use std::net::IpAddr;
use std::sync::Arc;

/// A request whose signature was verified.
pub struct Authenticated {
    /// Who signed it, with everything that limits or allows what they do.
    pub caller: Arc<Caller>,
    /// What the signature says about the body.
    pub payload: Payload,
    /// How it was signed.
    pub signed: SignedBy,
    /// The access key that signed, or the label that stands for one.
    pub access_key: String,
}

/// How a request was signed.
#[derive(Clone, Copy, Debug)]
pub struct SignedBy {
    /// The version of the signature.
    pub version: SignatureVersion,
    /// Where the signature is.
    pub auth_type: AuthType,
    /// When; URLs and forms of version 2 don't say.
    pub time: Option<Timestamp>,
}

/// Whom a local request is made for.
#[derive(Clone, Debug)]
pub struct Actor {
    /// Whose permissions count.
    pub identity: Identity,
    /// The value of `aws:SourceIp`, also for limits and logs.
    pub address: IpAddr,
    /// Decides `aws:SecureTransport`.
    pub scheme: Scheme,
}

/// Whose permissions count for a local request.
#[derive(Clone, Debug)]
pub enum Identity {
    /// The holder of a long-term access key, which is looked up for every request.
    AccessKey(String),
    /// The holder of a temporary key, whose token is opened for every request.
    Temporary {
        /// The temporary access key.
        access_key: String,
        /// Its session token.
        token: String,
    },
    /// A principal that the sender has just looked up.
    Caller {
        /// The principal and its policies.
        caller: Arc<Caller>,
        /// Stands for the access key in request limits and in the audit log.
        label: String,
    },
}

/// How a client reached the first server that it talked to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// Without TLS.
    Http,
    /// With TLS.
    Https,
}

impl Scheme {
    /// As URLs begin.
    pub fn name(self) -> &'static str {
        match self {
            Scheme::Http => "http",
            Scheme::Https => "https",
        }
    }
}

/// An extension of requests that came by this node's own TLS: its version, such as `1.3`.
#[derive(Clone, Copy)]
pub struct TlsVersion(pub &'static str);
