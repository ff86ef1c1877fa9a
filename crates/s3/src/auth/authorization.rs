//! Signatures in the `Authorization` header.

use super::credential::{Place, Service};
use super::payload::ClaimedPayload;
use super::{Claim, Regions, date, unsupported_mechanism};
use crate::error::{ErrorCode, S3Error};
use crate::request::headers::header_single;
use crate::request::target::RequestHead;
use esker_types::Timestamp;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// What a request says of its body's hash if it does not say so in `x-amz-content-sha256`.
#[derive(Clone, Copy)]
pub(super) enum Body<'a> {
    /// Nothing: S3 wants the header.
    Unknown,
    /// The body is at hand, and this is its SHA-256 in hex. The header is not needed then, and must be right.
    Hashed(&'a str),
}

/// The fields of `AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`.
struct Fields<'a>(&'a str);

impl<'a> Fields<'a> {
    fn of(head: &RequestHead<'a>) -> Result<Fields<'a>, S3Error> {
        let value = head.headers.get(http::header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let value = value.ok_or_else(|| Place::Header.malformed("it is not ASCII text."))?.trim();
        let (scheme, fields) = value.split_once(' ').unwrap_or((value, ""));
        match scheme {
            ALGORITHM => Ok(Fields(fields)),
            // Version 2, and version 4a, which signs with elliptic curves.
            "AWS" | "AWS4-ECDSA-P256-SHA256" => Err(unsupported_mechanism()),
            other => Err(S3Error::invalid_argument("Authorization", other, "Unsupported Authorization Type")),
        }
    }

    fn get(&self, name: &str) -> Result<&'a str, S3Error> {
        let missing = || Place::Header.malformed(&format!("missing {name}."));
        let mut values =
            self.0.split(',').filter_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='));
        values.next().filter(|value| !value.is_empty()).ok_or_else(missing)
    }
}

/// The access key that the header names, for one of these services.
pub(super) fn access_key(head: &RequestHead<'_>, services: &[Service]) -> Result<String, S3Error> {
    let (access_key, _) = Place::Header.parse_credential(Fields::of(head)?.get("Credential")?, services)?;
    Ok(access_key)
}

/// Parses the header of a request to one of these services.
pub(super) fn parse<'a>(
    head: &RequestHead<'a>,
    now: Timestamp,
    regions: Regions<'_>,
    services: &[Service],
    body: Body<'a>,
) -> Result<Claim<'a>, S3Error> {
    let (place, fields) = (Place::Header, Fields::of(head)?);
    let (access_key, scope) = place.parse_credential(fields.get("Credential")?, services)?;
    let signed_headers = fields.get("SignedHeaders")?;
    let signature = fields.get("Signature")?.to_owned();
    let time = date::of_header(head)?;
    place.check_scope(&scope, time, regions)?;
    date::check_skew(time, now)?;
    let claimed = header_single(head.headers, "x-amz-content-sha256");
    let hash = match (claimed, body) {
        (Some(hash), Body::Unknown) => hash,
        (None, Body::Hashed(hash)) => hash.into(),
        (Some(hash), Body::Hashed(actual)) if hash.eq_ignore_ascii_case(actual) => hash,
        (Some(_), Body::Hashed(_)) => return Err(ErrorCode::XAmzContentSha256Mismatch.into()),
        (None, Body::Unknown) => {
            let message = "Missing required header for this request: x-amz-content-sha256";
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
    };
    let payload = ClaimedPayload::parse(&hash)?;
    Ok(Claim { access_key, scope, signed_headers, hash, signature, time, payload, unsigned_parameter: None })
}
