//! The canonical request: what a signature is computed over.

use crate::encoding::{Plus, decode_bytes, encode_path_bytes};
use crate::error::{ErrorCode, S3Error};
use crate::request::target::RequestHead;
use crate::request::view::AT;
use crate::sha256::{Sha256, to_hex};
use std::borrow::Cow;

/// More headers than a request may have.
const SIGNED_MAX: usize = 256;

/// The bytes of a canonical request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CanonicalRequest(Vec<u8>);

impl CanonicalRequest {
    /// Builds it as S3 does: the path encoded once and never normalised, the canonical query, the signed
    /// headers in the order that the client lists them.
    pub(super) fn new(
        head: &RequestHead<'_>,
        query: &str,
        signed_headers: &str,
        hash: &str,
    ) -> CanonicalRequest {
        let mut bytes = Vec::with_capacity(512);
        for line in [head.method.as_str(), &canonical_path(head.path), query] {
            bytes.extend_from_slice(line.as_bytes());
            bytes.push(b'\n');
        }
        for name in signed_headers.split(';') {
            bytes.extend_from_slice(name.as_bytes());
            bytes.push(b':');
            push_values(&mut bytes, head, name);
            bytes.push(b'\n');
        }
        bytes.push(b'\n');
        bytes.extend_from_slice(signed_headers.as_bytes());
        bytes.push(b'\n');
        bytes.extend_from_slice(hash.as_bytes());
        CanonicalRequest(bytes)
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub(super) fn sha256_hex(&self) -> [u8; 64] {
        to_hex(Sha256::digest(&self.0))
    }
}

/// Decoded and encoded again, since clients disagree about which characters need encoding on the wire. A path
/// that cannot be decoded stays as it is; it is refused when it is resolved.
fn canonical_path(raw: &str) -> Cow<'_, str> {
    if raw.is_empty() {
        return "/".into();
    }
    if !raw.contains('%') {
        return encode_path_bytes(raw.as_bytes());
    }
    decode_bytes(raw, Plus::Literal).map_or(raw.into(), |path| encode_path_bytes(&path).into_owned().into())
}

/// A header's values joined with `,`; each trimmed, runs of white space made one space.
fn push_values(bytes: &mut Vec<u8>, head: &RequestHead<'_>, name: &str) {
    if name == "host" {
        bytes.extend_from_slice(head.host.as_bytes());
        return;
    }
    for (index, value) in head.headers.get_all(name).iter().enumerate() {
        if index > 0 {
            bytes.push(b',');
        }
        let words =
            value.as_bytes().split(|byte| matches!(byte, b' ' | b'\t')).filter(|word| !word.is_empty());
        for (index, word) in words.enumerate() {
            if index > 0 {
                bytes.push(b' ');
            }
            bytes.extend_from_slice(word);
        }
    }
}

/// The host and every `x-amz-` header must be signed, or a man in the middle could add what changes the
/// request's meaning. Only the payload hash need not: it ends the canonical request anyway.
///
/// No name may come twice, in whatever case: each puts the header's value into the canonical request, which a few kilobytes
/// of names would make as large as one likes, before anybody is known to ask.
pub(super) fn require_signed(head: &RequestHead<'_>, signed: &str) -> Result<(), S3Error> {
    let mut names = Vec::with_capacity(16);
    names.extend(signed.split(';').take(SIGNED_MAX + 1));
    let is_repeated =
        |(at, name): (usize, &&str)| names[..at].iter().any(|other| other.eq_ignore_ascii_case(name));
    if names.len() > SIGNED_MAX || names.iter().enumerate().any(is_repeated) {
        let message = "Too many signed headers, or one is named twice";
        return Err(S3Error::message(ErrorCode::AccessDenied, message));
    }
    let is_signed = |name: &str| names.contains(&name);
    let amz = head
        .headers
        .keys()
        .map(http::HeaderName::as_str)
        .filter(|name| name.starts_with("x-amz-") && *name != "x-amz-content-sha256" || *name == AT);
    let mut unsigned: Vec<&str> = amz.chain(["host"]).filter(|name| !is_signed(name)).collect();
    if unsigned.is_empty() {
        return Ok(());
    }
    unsigned.sort_unstable();
    let message = "There were headers present in the request which were not signed";
    Err(S3Error::message(ErrorCode::AccessDenied, message)
        .with_extra("HeadersNotSigned", unsigned.join(", ")))
}
