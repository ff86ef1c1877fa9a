//! Signature Version 4: by `Authorization` header, by presigned query, and for chunked bodies. Version 2 is
//! in [`SignedV2`], and forms of either version in [`SignedForm`].
//!
//! Source: S3 API reference, "Authenticating Requests (AWS Signature Version 4)".

mod authorization;
mod canonical;
mod credential;
mod date;
mod form;
mod payload;
mod presigned;
mod regions;
mod signer;
mod signing;
mod version_2;

pub use credential::{CredentialScope, Service};
pub use form::SignedForm;
pub use payload::{Payload, TrailerMode};
pub use regions::Regions;
pub use signer::Signer;
pub use signing::{ChunkSigner, SigningKey};
pub use version_2::SignedV2;

use crate::error::{ErrorCode, S3Error};
use crate::request::feed::EVENTS;
use crate::request::query::Query;
use crate::request::target::RequestHead;
use crate::sha256::Sha256;
use authorization::Body;
use canonical::CanonicalRequest;
use esker_types::Timestamp;
use std::borrow::Cow;

/// How far a request's time may be from the server's, in seconds.
pub const SKEW_SECONDS_MAX: u64 = 15 * 60;
/// Longest life of a presigned URL, in seconds (a week).
pub const PRESIGNED_SECONDS_MAX: u64 = 7 * 24 * 60 * 60;

/// A request that claims to be signed. Everything that needs no secret has been checked: form, scope, time,
/// and that whatever must be signed is.
#[derive(Clone, Debug)]
pub struct SignedRequest {
    access_key: String,
    scope: CredentialScope,
    session_token: Option<String>,
    signature: String,
    place: SignaturePlace,
    time: u64,
    canonical: CanonicalRequest,
    /// What `mc watch` signs instead, since it does not sort its events.
    alternative: Option<CanonicalRequest>,
    payload: payload::ClaimedPayload,
}

/// Where a request has its signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignaturePlace {
    /// In the header `Authorization`.
    Header,
    /// In the query.
    Query,
}

/// The services whose calls are forms or JSON, and not operations on buckets and objects.
const CALLED: [Service; 3] = [Service::Iam, Service::Sts, Service::Sqs];

/// A request whose signature is right.
#[derive(Clone, Debug)]
pub struct Verified {
    /// The access key that signed it.
    pub access_key: String,
    /// What the signature says about the body.
    pub payload: Payload,
}

/// What a request carries by way of authentication, before any check.
struct Claim<'a> {
    access_key: String,
    scope: CredentialScope,
    /// The names, joined with `;`.
    signed_headers: &'a str,
    /// The text of `payload`.
    hash: Cow<'a, str>,
    signature: String,
    time: u64,
    payload: payload::ClaimedPayload,
    /// The query parameter that is not itself signed.
    unsigned_parameter: Option<&'static str>,
}

impl SignedRequest {
    /// Parses and checks a request's signature data. `None`: the request is anonymous.
    ///
    /// `regions` are the server's. To look for a bucket's region, clients sign `?location` for us-east-1, so that
    /// one is accepted too (s3-rules 35).
    ///
    /// # Errors
    /// `AuthorizationHeaderMalformed`, `AuthorizationQueryParametersError`, `AccessDenied`,
    /// `RequestTimeTooSkewed`, `InvalidRequest` for other signature versions, `InvalidArgument`.
    pub fn parse<'r>(
        head: &RequestHead<'_>,
        now: Timestamp,
        regions: impl Into<Regions<'r>>,
    ) -> Result<Option<SignedRequest>, S3Error> {
        let query = Query::parse(head.query)?;
        let by_query = presigned::is_presigned(&query);
        let by_header = head.headers.contains_key(http::header::AUTHORIZATION);
        let location = head.method == http::Method::GET && query.has("location");
        let regions: Regions<'_> = regions.into();
        let regions = if location { regions.or_global() } else { regions };
        let claim = match (by_header, by_query) {
            (true, true) => return Err(several_mechanisms()),
            (true, false) => authorization::parse(head, now, regions, &[Service::S3], Body::Unknown)?,
            (false, true) => presigned::parse(head, &query, now, regions)?,
            (false, false) => {
                return if presigned::is_version_2(&query) { Err(unsupported_mechanism()) } else { Ok(None) };
            }
        };
        let place = if by_query { SignaturePlace::Query } else { SignaturePlace::Header };
        SignedRequest::new(head, &query, claim, place).map(Some)
    }

    /// Parses the signature data of a call of IAM, STS or SQS, whose whole body is at hand: clients sign its hash and need not
    /// say so. `None`: the call is anonymous.
    ///
    /// # Errors
    /// As [`SignedRequest::parse`]; `XAmzContentSHA256Mismatch` if the body is not what was signed.
    pub fn parse_call<'r>(
        head: &RequestHead<'_>,
        body: &[u8],
        now: Timestamp,
        regions: impl Into<Regions<'r>>,
    ) -> Result<Option<SignedRequest>, S3Error> {
        if !head.headers.contains_key(http::header::AUTHORIZATION) {
            return Ok(None);
        }
        let query = Query::parse(head.query)?;
        let regions: Regions<'_> = regions.into();
        let hash = hex::encode(Sha256::digest(body));
        let claim = authorization::parse(head, now, regions.or_global(), &CALLED, Body::Hashed(&hash))?;
        SignedRequest::new(head, &query, claim, SignaturePlace::Header).map(Some)
    }

    /// The access key that a call of IAM, STS or SQS names in its head, before its body is read. `None`: the call is anonymous.
    ///
    /// # Errors
    /// `AuthorizationHeaderMalformed`, `InvalidRequest` for other signature versions, `InvalidArgument`.
    pub fn caller(head: &RequestHead<'_>) -> Result<Option<String>, S3Error> {
        match head.headers.contains_key(http::header::AUTHORIZATION) {
            true => authorization::access_key(head, &CALLED).map(Some),
            false => Ok(None),
        }
    }

    fn new(
        head: &RequestHead<'_>,
        query: &Query,
        claim: Claim<'_>,
        place: SignaturePlace,
    ) -> Result<SignedRequest, S3Error> {
        canonical::require_signed(head, claim.signed_headers)?;
        let with_query = |query: &str| CanonicalRequest::new(head, query, claim.signed_headers, &claim.hash);
        let canonical = with_query(&query.canonical(claim.unsigned_parameter));
        let alternative =
            (query.count(EVENTS) > 1).then(|| with_query(&query.canonical_by_name(claim.unsigned_parameter)));
        Ok(SignedRequest {
            access_key: claim.access_key,
            scope: claim.scope,
            session_token: session_token(head, query),
            signature: claim.signature,
            place,
            time: claim.time,
            canonical,
            alternative,
            payload: claim.payload,
        })
    }

    /// The access key that the request names. If there is none such: `InvalidAccessKeyId` (s3-rules 34).
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// The session token of a temporary access key.
    pub fn session_token(&self) -> Option<&str> {
        self.session_token.as_deref()
    }

    /// Where the signature is.
    pub fn place(&self) -> SignaturePlace {
        self.place
    }

    /// When it was signed, in seconds since 1970.
    pub fn time(&self) -> u64 {
        self.time
    }

    /// The scope, which together with the access key identifies a [`SigningKey`] for a cache.
    pub fn scope(&self) -> &CredentialScope {
        &self.scope
    }

    /// Verifies the signature with the access key's secret.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch`, with everything that a client needs to find its mistake (s3-rules 36).
    pub fn verify(self, secret_key: &str) -> Result<Verified, S3Error> {
        let key = SigningKey::derive(secret_key, &self.scope);
        self.verify_with(&key)
    }

    /// Verifies the signature with a key derived earlier for the same access key and scope.
    ///
    /// # Errors
    /// As [`SignedRequest::verify`].
    pub fn verify_with(self, key: &SigningKey) -> Result<Verified, S3Error> {
        let is_signed =
            |canonical: &CanonicalRequest| key.verifies(&self.string_to_sign(canonical), &self.signature);
        if !std::iter::once(&self.canonical).chain(&self.alternative).any(is_signed) {
            return Err(self.mismatch(&self.string_to_sign(&self.canonical)));
        }
        let signer = || ChunkSigner::new(key.clone(), self.time, &self.scope, self.signature.clone());
        let payload = self.payload.with_signer(signer);
        Ok(Verified { access_key: self.access_key, payload })
    }

    fn string_to_sign(&self, canonical: &CanonicalRequest) -> Vec<u8> {
        signing::string_to_sign("AWS4-HMAC-SHA256", self.time, &self.scope, &[&canonical.sha256_hex()])
    }

    fn mismatch(&self, string_to_sign: &[u8]) -> S3Error {
        let canonical = self.canonical.as_bytes();
        S3Error::new(ErrorCode::SignatureDoesNotMatch)
            .with_extra("AWSAccessKeyId", self.access_key.clone())
            .with_extra("StringToSign", String::from_utf8_lossy(string_to_sign))
            .with_extra("SignatureProvided", self.signature.clone())
            .with_extra("StringToSignBytes", spaced_hex(string_to_sign))
            .with_extra("CanonicalRequest", String::from_utf8_lossy(canonical))
            .with_extra("CanonicalRequestBytes", spaced_hex(canonical))
    }
}

fn spaced_hex(bytes: &[u8]) -> String {
    let digits = hex::encode(bytes);
    let mut text = String::with_capacity(digits.len() / 2 * 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && at % 2 == 0 {
            text.push(' ');
        }
        text.push(digit);
    }
    text
}

fn several_mechanisms() -> S3Error {
    S3Error::message(
        ErrorCode::InvalidArgument,
        "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string parameter \
         or the Authorization header should be specified",
    )
}

fn unsupported_mechanism() -> S3Error {
    S3Error::message(
        ErrorCode::InvalidRequest,
        "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.",
    )
}

/// The session token that comes with a temporary access key, in the header or in a presigned query.
fn session_token(head: &RequestHead<'_>, query: &Query) -> Option<String> {
    let in_header = head.headers.get("x-amz-security-token").and_then(|token| token.to_str().ok());
    let is_token = |(name, _): &(&str, &str)| name.eq_ignore_ascii_case("x-amz-security-token");
    let in_query = || query.pairs().find(is_token).map(|(_, token)| token);
    in_header.or_else(in_query).filter(|token| !token.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod presigned_tests;
#[cfg(test)]
mod published_tests;
#[cfg(test)]
mod tests;
