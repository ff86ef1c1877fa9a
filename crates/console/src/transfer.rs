//! Streams uploads and downloads between the browser and the gateway.
//!
//! What users store must never run as a page or a script of the console. So only the headers named here pass, in either
//! direction, and every reply is a sandboxed attachment, except a [PDF that is previewed](pdf).

use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::reply;
use crate::security::header_text;
use crate::store::{Store, call};
use crate::url::{Url, split_key};
use crate::view::format::moment;
use esker_gateway::Reply;
use esker_s3::encoding::encode;
use esker_s3::request::view::AT;
use esker_s3::times::parse_http_date;
use esker_types::Timestamp;
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::http::{HeaderValue, Method, StatusCode, header};

pub(crate) const PDF: &str = "application/pdf";
const UPLOAD_PARAMETERS: [&str; 4] = ["uploads", "uploadId", "partNumber", "part-number-marker"];
const UPLOAD_HEADERS: [&str; 3] = ["content-type", "x-amz-checksum-algorithm", "x-amz-checksum-crc32"];
const REPLY_HEADERS: [&str; 7] = [
    "accept-ranges",
    "connection",
    "content-encoding",
    "content-length",
    "content-range",
    "etag",
    "last-modified",
];

/// Passes on one of S3's requests for uploading: HeadObject, PutObject, or a step of a multipart upload.
pub(crate) async fn upload(store: &Store, head: &Parts, body: Incoming) -> Result<Reply> {
    let params = Params::of_query(head)?;
    if matches!(head.method, Method::GET | Method::DELETE) {
        params.required("uploadId")?;
    }
    let mut url = Url::s3_object(params.bucket()?, params.required("key")?);
    for name in UPLOAD_PARAMETERS {
        url = url.with_some(name, params.has(name).then(|| params.text(name)));
    }
    let mut request = call::new(head.method.clone(), &url);
    for name in UPLOAD_HEADERS {
        request = request.header(name, header_text(&head.headers, name));
    }
    Ok(attachment(store.forward(request, body).await?, "reply"))
}

/// Sends an object: the current version, the one named by `version`, or the one that was current `at` a moment.
pub(crate) async fn download(cx: &Context<'_>) -> Result<Reply> {
    let key = cx.params.required("key")?;
    let url = Url::s3_object(cx.params.bucket()?, key).with_some("versionId", cx.params.get("version"));
    let whole = || call::get(&url).header(AT, cx.params.get("at").unwrap_or_default());
    let given = |name| header_text(&cx.head.headers, name);
    // S3 has no If-Range. Without it, a resumed download could join the halves of two versions.
    let resumed = whole().header("range", given("range")).header("if-match", given("if-range"));
    let reply = match cx.store.open(resumed).await {
        Err(Failure { status: StatusCode::PRECONDITION_FAILED, .. }) => cx.store.open(whole()).await?,
        reply => reply?,
    };
    let saved = parse_http_date(header_text(reply.headers(), "last-modified"));
    let name = match saved.filter(|_| cx.params.get("version").or(cx.params.get("at")).is_some()) {
        Some(second) => dated(split_key(key).1, Timestamp::from_millis(second * 1000), ""),
        None => split_key(key).1.to_owned(),
    };
    Ok(attachment(reply, &name))
}

/// Sends an object to the browser's PDF viewer, which refuses sandboxed documents. The viewer has an origin of its own, and with this
/// type and `nosniff` the bytes never become a page, whatever they are.
pub(crate) async fn pdf(cx: &Context<'_>) -> Result<Reply> {
    let mut reply = download(cx).await?;
    for (name, value) in [
        (header::CONTENT_TYPE, PDF),
        (header::CONTENT_DISPOSITION, "inline"),
        (header::CONTENT_SECURITY_POLICY, "script-src 'none'; frame-ancestors 'self'"),
    ] {
        reply.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    Ok(reply)
}

/// The file name of an old version, which must not be taken for the current one's: `notes (2026-11-20 14.10.00 UTC).txt`.
pub(crate) fn dated(name: &str, saved: Timestamp, more: &str) -> String {
    let end = name.rfind('.').filter(|dot| *dot > 0).unwrap_or(name.len());
    let (stem, extension) = name.split_at(name[..end].strip_suffix(".tar").map_or(end, str::len));
    format!(
        "{stem} ({}{more}){extension}",
        moment(saved).replace('T', " ").replace(':', ".").replace('Z', " UTC")
    )
}

/// The types that browsers show in an element of a page, with the extensions that stand for them.
const MEDIA: [(&str, &[&str]); 17] = [
    ("image/avif", &["avif"]),
    ("image/gif", &["gif"]),
    ("image/jpeg", &["jpeg", "jpg"]),
    ("image/png", &["png"]),
    ("image/svg+xml", &["svg"]),
    ("image/webp", &["webp"]),
    ("audio/aac", &["aac"]),
    ("audio/flac", &["flac"]),
    ("audio/mp4", &["m4a"]),
    ("audio/mpeg", &["mp3"]),
    ("audio/ogg", &["oga", "ogg", "opus"]),
    ("audio/wav", &["wav"]),
    ("audio/webm", &["weba"]),
    ("video/mp4", &["m4v", "mp4"]),
    ("video/quicktime", &["mov"]),
    ("video/webm", &["webm"]),
    (PDF, &["pdf"]),
];

/// An object's type among those, by its stored type or else its name.
pub(crate) fn media_type(name: &str, stored_type: &str) -> Option<&'static str> {
    let stored = stored_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    // Such as image/jpg or audio/mp3.
    let subtype = ["image/", "audio/", "video/"].iter().find_map(|family| stored.strip_prefix(family));
    let extension = name.rsplit_once('.').map(|(_, extension)| extension.to_ascii_lowercase());
    let by_extension = |extension: Option<&str>| {
        MEDIA.iter().find(|(_, known)| extension.is_some_and(|it| known.contains(&it)))
    };
    let found = MEDIA
        .iter()
        .find(|(kind, _)| *kind == stored)
        .or(by_extension(subtype))
        .or(by_extension(extension.as_deref()));
    found.map(|(kind, _)| *kind)
}

/// Makes a reply a file to save.
pub(crate) fn attachment(mut reply: Reply, name: &str) -> Reply {
    let stored = std::mem::take(reply.headers_mut());
    for name in REPLY_HEADERS {
        if let Some(value) = stored.get(name) {
            reply.headers_mut().insert(name, value.clone());
        }
    }
    let kind = media_type(name, header_text(&stored, "content-type")).unwrap_or("application/octet-stream");
    let reply = reply::with(reply, header::CONTENT_TYPE, kind);
    let reply = reply::with(reply, header::CONTENT_SECURITY_POLICY, "sandbox");
    reply::with(reply, header::CONTENT_DISPOSITION, &format!("attachment; filename*=UTF-8''{}", encode(name)))
}
