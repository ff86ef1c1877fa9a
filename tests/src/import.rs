//! What tests of imports share: a source with history, and a description of a bucket that both stores must agree on.

use crate::digest::{crc32_base64, md5_base64, sha256_base64, sha256_hex};
use crate::http::{Response, send};
use crate::payload::bytes;
use crate::request::{Request, path_of};
use crate::server::{Options, Server};

/// The header of a legal hold.
pub const HOLD: &str = "x-amz-object-lock-legal-hold";
const KEPT_HEADERS: [&str; 7] = [
    "etag",
    "last-modified",
    "content-",
    "cache-control",
    "x-amz-meta-",
    "x-amz-checksum-",
    "x-amz-object-lock-",
];

/// Sends a request that must succeed.
#[track_caller]
pub fn ok(server: &Server, request: Request) -> Response {
    successful(send(server, request))
}

#[track_caller]
fn successful(reply: Response) -> Response {
    assert!(reply.status < 300, "{}", reply.text());
    reply
}

/// A PUT with `Content-MD5`.
pub fn put(target: &str, body: &str) -> Request {
    Request::new("PUT", target).header("content-md5", &md5_base64(body.as_bytes())).body(body)
}

/// Returns the id of the version or delete marker that a request adds.
#[track_caller]
pub fn write(server: &Server, request: Request) -> String {
    ok(server, request).header("x-amz-version-id").unwrap_or("null").to_owned()
}

/// The request that sets a bucket's versioning.
pub fn versioning(bucket: &str, status: &str) -> Request {
    let document = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
    put(&format!("/{bucket}?versioning"), &document)
}

/// Enables versioning and Object Lock.
pub fn enable_lock(server: &Server, bucket: &str) {
    ok(server, versioning(bucket, "Enabled"));
    let document =
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
    ok(server, put(&format!("/{bucket}?object-lock"), document));
}

fn upload_in_parts(server: &Server, target: &str) {
    let begin =
        Request::new("POST", &format!("{target}?uploads")).header("x-amz-checksum-algorithm", "CRC32");
    let id = ok(server, begin).element("UploadId").expect("an id");
    let mut parts = String::new();
    for (number, body) in [(1, bytes(1, (5 << 20) + 3)), (2, bytes(2, 70_000))] {
        let checksum = crc32_base64(&body);
        let part = Request::new("PUT", &format!("{target}?partNumber={number}&uploadId={id}"));
        let stored = ok(server, part.header("x-amz-checksum-crc32", &checksum).body(body));
        let etag = stored.header("etag").expect("an ETag");
        parts += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag>");
        parts += &format!("<ChecksumCRC32>{checksum}</ChecksumCRC32></Part>");
    }
    let complete = Request::new("POST", &format!("{target}?uploadId={id}"));
    ok(server, complete.body(format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")));
}

/// The bucket `docs`. Until ten minutes ago `plan` said "first" and `gone` existed. Returns the id of that "first".
pub fn source_with_history() -> (Server, String) {
    let mut early = Server::start_with(Options::default().env("ESKER_TEST_CLOCK_OFFSET_SECONDS", "-600"));
    ok(&early, Request::new("PUT", "/docs"));
    ok(&early, versioning("docs", "Enabled"));
    let first = write(&early, put("/docs/plan", "first"));
    ok(&early, put("/docs/gone", "for a while"));
    early.sigterm_and_wait();

    let source = Server::start_on(&early.data(), Options::default()).expect("it starts");
    for key in ["plan", "gone"] {
        ok(&source, Request::new("DELETE", &format!("/docs/{key}")));
    }
    ok(&source, versioning("docs", "Suspended"));
    ok(&source, put("/docs/plan", "null"));
    enable_lock(&source, "docs");
    let described =
        put("/docs/plan", "last").header("content-type", "text/plain").header("cache-control", "no-cache");
    let described = described.header("x-amz-meta-colour", "red").header("x-amz-tagging", "a%20b=c&team=red");
    ok(&source, described.header("x-amz-checksum-sha256", &sha256_base64(b"last")));
    let retained = put(&path_of("docs", "locked é+%"), "x").header("x-amz-object-lock-mode", "COMPLIANCE");
    ok(
        &source,
        retained.header("x-amz-object-lock-retain-until-date", "2099-01-02T03:04:05Z").header(HOLD, "ON"),
    );
    upload_in_parts(&source, "/docs/parts");
    (source, first)
}

/// A line for each version, in the order of the list, with everything that import 8 names.
pub fn everything(server: &Server, bucket: &str) -> Vec<String> {
    everything_through(bucket, |request| Ok(send(server, request))).expect("every request is answered")
}

/// The same from a store that may not answer.
pub(crate) fn everything_through(
    bucket: &str,
    mut exchange: impl FnMut(Request) -> Result<Response, String>,
) -> Result<Vec<String>, String> {
    let list = successful(exchange(Request::new("GET", &format!("/{bucket}?versions")))?);
    assert_eq!(list.element("IsTruncated").as_deref(), Some("false"));
    let [keys, ids, dates] = ["Key", "VersionId", "LastModified"].map(|name| list.elements(name));
    assert!(!keys.is_empty() && keys.len() == ids.len() && keys.len() == dates.len(), "{}", list.text());
    let mut lines = Vec::new();
    for ((key, id), date) in keys.iter().zip(&ids).zip(&dates) {
        let request = |method: &str| Request::new(method, &path_of(bucket, key)).query("versionId", id);
        let mut reply = exchange(request("GET").header("x-amz-checksum-mode", "ENABLED"))?;
        let mut line = format!("{key} {id} {date} {}", reply.status);
        if reply.status == 200 {
            reply.headers.retain(|(name, _)| KEPT_HEADERS.iter().any(|kept| name.starts_with(kept)));
            reply.headers.sort();
            let tags = successful(exchange(request("GET").query("tagging", ""))?).text();
            let part = successful(exchange(request("HEAD").query("partNumber", "1"))?);
            let (headers, digest, part) =
                (&reply.headers, sha256_hex(&reply.body), part.header("content-length"));
            line += &format!(" {headers:?} {digest} {part:?} {tags}");
        }
        lines.push(line);
    }
    Ok(lines)
}
