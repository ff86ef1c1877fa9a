//! Replies to browsers, and the headers that protect them.

use crate::view::escapes::with_visible_text;
use bytes::Bytes;
use esker_gateway::{Reply, ReplyBody};
use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::http::{HeaderName, HeaderValue, StatusCode, header};
use maud::Html;
use std::io::Write as _;

const PROTECTION: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         media-src 'self'; frame-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    // With `no-referrer`, forms would send `Origin: null`, and without TLS that header is all that names their origin.
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
];

pub(crate) fn full(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Reply {
    let mut reply = Reply::new(ReplyBody::Full(Some(body.into())));
    *reply.status_mut() = status;
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    reply
}

pub(crate) fn html(status: StatusCode, document: Html) -> Reply {
    full(status, "text/html; charset=utf-8", with_visible_text(&document.into_string()))
}

pub(crate) fn redirect(to: &str) -> Reply {
    let mut reply = Reply::new(ReplyBody::Empty);
    *reply.status_mut() = StatusCode::SEE_OTHER;
    let location = HeaderValue::from_str(to).unwrap_or(HeaderValue::from_static("/ui/"));
    reply.headers_mut().insert(header::LOCATION, location);
    reply
}

/// Adds a header with a text that the console has encoded.
pub(crate) fn with(mut reply: Reply, name: HeaderName, value: &str) -> Reply {
    if let Ok(value) = HeaderValue::from_str(value) {
        reply.headers_mut().append(name, value);
    }
    reply
}

/// Adds the protective headers that a reply has not set itself.
pub(crate) fn protect(reply: &mut Reply) {
    for (name, value) in PROTECTION {
        reply.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
}

/// Compresses pages and assets. Stored objects are never sent with a type of text, and stay as they are.
pub(crate) fn compress(reply: &mut Reply) {
    let is_text =
        reply.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/"));
    let (true, ReplyBody::Full(Some(text))) = (is_text, reply.body()) else { return };
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    let Ok(compressed) = encoder.write_all(text).and_then(|()| encoder.finish()) else { return };
    *reply.body_mut() = ReplyBody::Full(Some(compressed.into()));
    reply.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    reply.headers_mut().insert(header::VARY, HeaderValue::from_static("accept-encoding"));
}
