//! Signature Version 2, in a header or in a presigned URL. boto3 presigns with it unless it is told otherwise.
//!
//! It covers less than version 4: of the query only what selects the operation and its version, and of the headers only
//! `Content-MD5`, `Content-Type` and `x-amz-*`. A request whose target depends on anything else is refused (s3-rules 38).
//!
//! Source: S3 user guide, "Signing and authenticating REST requests (AWS signature version 2)".

use super::{Payload, SignaturePlace, Verified, date, presigned, several_mechanisms, spaced_hex};
use crate::encoding::{Plus, decode};
use crate::error::{ErrorCode, S3Error};
use crate::request::feed::EVENTS;
use crate::request::headers::latin1;
use crate::request::hoisted::{effective_headers, is_hoistable};
use crate::request::query::Query;
use crate::request::target::{Hosting, RequestHead, Resource};
use crate::request::view::AT;
use crate::request::{is_control, subresource};
use crate::times::format_iso8601;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use esker_types::Timestamp;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue, Method};
use sha1::Sha1;
use subtle::ConstantTimeEq as _;

/// Parameters that are signed although they name no sub-resource.
const SIGNED: [&str; 4] = ["defaultObjectAcl", "partNumber", "storageClass", "versionId"];
/// The parameters that a presigned URL must have.
const REQUIRED: [&str; 3] = ["AWSAccessKeyId", "Signature", "Expires"];
const SESSION_TOKEN: &str = "x-amz-security-token";

/// A request that claims such a signature. Everything that needs no secret has been checked.
#[derive(Clone, Debug)]
pub struct SignedV2 {
    claim: Claim,
    session_token: Option<String>,
    string_to_sign: String,
    /// Another text that means the same request.
    alternative: Option<String>,
    /// The sub-resource that the request names, which some clients fail to sign.
    subresource: Option<&'static str>,
    payload: Payload,
}

/// What the header or the query says.
#[derive(Clone, Debug)]
struct Claim {
    access_key: String,
    signature: String,
    place: SignaturePlace,
    /// When it was signed; a URL says only when it expires.
    time: Option<u64>,
    /// The line of the string to sign that limits its lifetime.
    date: String,
}

impl SignedV2 {
    /// Whether a request carries a signature of this version, valid or not.
    pub fn is_claimed(head: &RequestHead<'_>) -> bool {
        credentials(head).is_some()
            || Query::parse(head.query).is_ok_and(|query| presigned::is_version_2(&query))
    }

    /// Parses and checks a request's signature data. `None`: the request has no signature of this version.
    ///
    /// # Errors
    /// `AccessDenied` for a URL that lacks a parameter or has expired, or a header without a date; `RequestTimeTooSkewed`;
    /// `InvalidArgument` for a malformed header or a second signature; `InvalidRequest` for what this version can't protect.
    pub fn parse(
        head: &RequestHead<'_>,
        hosting: &Hosting,
        now: Timestamp,
    ) -> Result<Option<SignedV2>, S3Error> {
        let query = Query::parse(head.query)?;
        let claim = match (credentials(head), query.has("AWSAccessKeyId")) {
            (None, false) => return Ok(None),
            // The parameters of version 4 would also turn unsigned ones into headers.
            _ if presigned::is_presigned(&query) => return Err(several_mechanisms()),
            (Some(credentials), false) => Claim::of_header(head, credentials, now)?,
            (None, true) if !head.headers.contains_key(AUTHORIZATION) => Claim::of_query(&query, now)?,
            (_, true) => return Err(several_mechanisms()),
        };
        let (mut headers, session_token) = (effective_headers(head)?, super::session_token(head, &query));
        if let Some(token) = session_token.as_deref().and_then(|token| HeaderValue::from_str(token).ok()) {
            // It is signed as the header that it was before somebody made a URL of it.
            headers.to_mut().insert(SESSION_TOKEN, token);
        }
        require_signed(head, hosting, &query, &headers)?;
        let text = |head: &RequestHead<'_>| string_to_sign(head, hosting, &headers, &claim.date);
        // botocore sends `/bucket` and signs `/bucket/`.
        let is_bucket =
            hosting.bucket_of(head.host).is_none() && head.path.len() > 1 && head.path.rfind('/') == Some(0);
        let alternative = is_bucket.then(|| text(&RequestHead { path: &format!("{}/", head.path), ..*head }));
        Ok(Some(SignedV2 {
            session_token,
            string_to_sign: text(head),
            alternative,
            subresource: subresource::KNOWN.into_iter().find(|name| query.has(name)),
            payload: Payload::of_headers(&headers)?,
            claim,
        }))
    }

    /// The access key that the request names.
    pub fn access_key(&self) -> &str {
        &self.claim.access_key
    }

    /// The session token of a temporary access key.
    pub fn session_token(&self) -> Option<&str> {
        self.session_token.as_deref()
    }

    /// Where the signature is.
    pub fn place(&self) -> SignaturePlace {
        self.claim.place
    }

    /// When it was signed, in seconds since 1970. A URL does not say.
    pub fn time(&self) -> Option<u64> {
        self.claim.time
    }

    /// Verifies the signature with the access key's secret.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch`, with what a client needs to find its mistake (s3-rules 36).
    pub fn verify(self, secret_key: &str) -> Result<Verified, S3Error> {
        let Claim { access_key, signature, .. } = self.claim;
        let mut texts = std::iter::once(&self.string_to_sign).chain(&self.alternative);
        if texts.any(|text| verifies(secret_key, text, &signature)) {
            return Ok(Verified { access_key, payload: self.payload });
        }
        let mut error = S3Error::new(ErrorCode::SignatureDoesNotMatch);
        if let Some(name) = self.subresource {
            let hint = format!("If your client does not sign ?{name}, use Signature Version 4.");
            error.message = format!("{} {hint}", error.message).into();
        }
        let bytes = spaced_hex(self.string_to_sign.as_bytes());
        Err(error
            .with_extra("AWSAccessKeyId", access_key)
            .with_extra("StringToSign", self.string_to_sign)
            .with_extra("SignatureProvided", signature)
            .with_extra("StringToSignBytes", bytes))
    }
}

impl Claim {
    fn of_header(head: &RequestHead<'_>, credentials: &str, now: Timestamp) -> Result<Claim, S3Error> {
        // A key of root may contain colons.
        let (access_key, signature) = credentials.trim().rsplit_once(':').ok_or_else(|| {
            let message = "The Authorization header is invalid. Expected AWS ACCESS_KEY:SIGNATURE.";
            S3Error::message(ErrorCode::InvalidArgument, message).with_extra("ArgumentName", "Authorization")
        })?;
        let time = date::of_header(head)?;
        date::check_skew(time, now)?;
        Ok(Claim {
            access_key: access_key.to_owned(),
            signature: signature.to_owned(),
            place: SignaturePlace::Header,
            time: Some(time),
            // That header is signed among the others, and overrides `Date`.
            date: if head.headers.contains_key("x-amz-date") {
                String::new()
            } else {
                values(head.headers, "date")
            },
        })
    }

    fn of_query(query: &Query, now: Timestamp) -> Result<Claim, S3Error> {
        let denied = |message: &'static str| S3Error::message(ErrorCode::AccessDenied, message);
        if REQUIRED.iter().any(|name| query.count(name) != 1) {
            return Err(denied(
                "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters",
            ));
        }
        let [access_key, signature, expires] =
            REQUIRED.map(|name| query.get(name).unwrap_or_default().to_owned());
        let end: u64 = expires.parse().map_err(|_| {
            denied("Invalid date (should be seconds since epoch)").with_extra("Expires", expires.as_str())
        })?;
        if now.seconds() > end {
            return Err(denied("Request has expired")
                .with_extra("Expires", format_iso8601(Timestamp(end.saturating_mul(1_000_000))))
                .with_extra("ServerTime", format_iso8601(now)));
        }
        Ok(Claim { access_key, signature, place: SignaturePlace::Query, time: None, date: expires })
    }
}

/// What follows the scheme in `Authorization: AWS ACCESS_KEY:SIGNATURE`.
fn credentials<'a>(head: &RequestHead<'a>) -> Option<&'a str> {
    head.headers.get(AUTHORIZATION)?.to_str().ok()?.strip_prefix("AWS ")
}

/// Refuses a request that somebody without the secret could have made out of another one.
fn require_signed(
    head: &RequestHead<'_>,
    hosting: &Hosting,
    query: &Query,
    headers: &HeaderMap,
) -> Result<(), S3Error> {
    let refuse = |what: &str| {
        let message = format!("Signature Version 2 can't protect {what}. Use Signature Version 4.");
        Err(S3Error::message(ErrorCode::InvalidRequest, message))
    };
    if headers.contains_key(AT) {
        return refuse("the header x-esker-at");
    }
    // Host and path are signed as one text. With the host `BUCKET/folder`, a URL for the key `folder/_esker/Status` would
    // be one for an operator's action.
    let is_hosted = hosting.bucket_of(head.host).is_some();
    if is_hosted {
        hosting.resolve(head)?;
    }
    // botocore does not sign newer sub-resources, so this may be a URL for DeleteBucketEncryption without its `?encryption`.
    if head.method == Method::DELETE
        && query.has("AWSAccessKeyId")
        && !subresource::KNOWN.iter().any(|name| query.has(name))
        && matches!(hosting.resolve(head), Ok(Resource::Bucket(_)))
    {
        return refuse("a presigned URL that deletes a bucket");
    }
    // It would make a URL for a list reveal the metadata and tags of the objects, too.
    if query.has("AWSAccessKeyId")
        && query.get("metadata") == Some("true")
        && matches!(hosting.resolve(head), Ok(Resource::Bucket(_)))
    {
        return refuse("metadata=true in a presigned URL");
    }
    // Or the changes that follow.
    if query.has("AWSAccessKeyId")
        && query.has(EVENTS)
        && matches!(hosting.resolve(head), Ok(Resource::Bucket(_)))
    {
        return refuse("events in a presigned URL");
    }
    // These operations take their arguments in parameters that no client of this version signs.
    let has_arguments = is_control(head)
        || !is_hosted && head.path.starts_with("/_esker/")
        || query.names().any(|name| name.starts_with("esker-"));
    for (name, value) in query.pairs() {
        let is_inert = || REQUIRED.contains(&name) || name == SESSION_TOKEN || is_hoistable(name);
        // Values are signed decoded, so `a=1%26versionId%3D2` has the signature of `a=1&versionId=2`, but names no version.
        let hides_another = || {
            let pair = format!("{name}={value}");
            pair.split('&').skip(1).any(|rest| is_signed(rest.split_once('=').map_or(rest, |(name, _)| name)))
        };
        let is_unprotected = if is_signed(name) { hides_another() } else { has_arguments && !is_inert() };
        if is_unprotected {
            return refuse(&format!("the parameter {name} of this request"));
        }
    }
    Ok(())
}

fn is_signed(parameter: &str) -> bool {
    subresource::KNOWN.contains(&parameter)
        || SIGNED.contains(&parameter)
        || parameter.starts_with("response-")
}

/// Whether `signature` is that of `text`; takes the same time wherever they differ.
pub(super) fn verifies(secret_key: &str, text: &str, signature: &str) -> bool {
    sign(secret_key, text).as_bytes().ct_eq(signature.as_bytes()).into()
}

fn sign(secret_key: &str, text: &str) -> String {
    let mut mac = Hmac::<Sha1>::new_from_slice(secret_key.as_bytes()).expect("HMAC takes keys of any length");
    mac.update(text.as_bytes());
    BASE64_STANDARD.encode(mac.finalize().into_bytes())
}

/// A header's values, joined with `,`. Clients sign UTF-8, whether they send that or Latin-1.
fn values(headers: &HeaderMap, name: &str) -> String {
    let text = |value: &HeaderValue| {
        let text = std::str::from_utf8(value.as_bytes()).map_or_else(|_| latin1(value), str::to_owned);
        // Operations don't ignore other white space, so adding it must change the signature.
        text.trim_ascii().to_owned()
    };
    headers.get_all(name).iter().map(text).collect::<Vec<_>>().join(",")
}

fn string_to_sign(head: &RequestHead<'_>, hosting: &Hosting, headers: &HeaderMap, date: &str) -> String {
    let mut amz: Vec<&str> =
        headers.keys().map(http::HeaderName::as_str).filter(|name| name.starts_with("x-amz-")).collect();
    amz.sort_unstable();
    let amz: String = amz.into_iter().map(|name| format!("{name}:{}\n", values(headers, name))).collect();
    let (md5, content_type) = (values(headers, "content-md5"), values(headers, "content-type"));
    let resource = canonical_resource(head, hosting);
    format!("{}\n{md5}\n{content_type}\n{date}\n{amz}{resource}", head.method)
}

/// The bucket, if the host names it, the path as it was sent, and the parameters that decide what is asked for: sorted,
/// decoded, and without `=` where there was none.
fn canonical_resource(head: &RequestHead<'_>, hosting: &Hosting) -> String {
    let bucket = hosting.bucket_of(head.host).map(|bucket| format!("/{bucket}")).unwrap_or_default();
    let decoded = |text: &str| decode(text, Plus::Space).unwrap_or_default();
    let mut parameters: Vec<(String, String)> = head
        .query
        .split('&')
        .map(|pair| pair.split_once('=').map_or((pair, None), |(name, value)| (name, Some(value))))
        .map(|(name, value)| (decoded(name), value))
        .filter(|(name, _)| is_signed(name))
        .map(|(name, value)| {
            let pair = value.map_or_else(|| name.clone(), |value| format!("{name}={}", decoded(value)));
            (name, pair)
        })
        .collect();
    parameters.sort_by(|(a, _), (b, _)| a.cmp(b));
    let parameters: Vec<String> = parameters.into_iter().map(|(_, pair)| pair).collect();
    let separator = if parameters.is_empty() { "" } else { "?" };
    format!("{bucket}{}{separator}{}", head.path, parameters.join("&"))
}

#[cfg(test)]
#[path = "version_2_tests.rs"]
mod tests;
