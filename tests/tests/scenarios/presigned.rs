//! Presigned requests: what a link allows, for how long, and nothing more.

use e2e::bucket::{Bucket, State};
use e2e::digest::etag;
use e2e::http::{send, send_unsigned};
use e2e::request::Request;
use e2e::server::{Options, Server};
use e2e::sigv4::Signer;
use time::Duration;

use crate::multipart::Upload;

#[tokio::test]
async fn presigned_links_read_and_write_without_any_header() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let target = format!("/{}/k", bucket.name);
    let root = Signer::root(&server);
    let put = root.presign(Request::new("PUT", &target), "60").body("one");
    let put = send_unsigned(&server, &put).expect_status(200);
    let id = put.header("x-amz-version-id").expect("an id").to_owned();
    bucket.put("k", b"two").await;
    let get = root.presign(Request::new("GET", &target), "60");
    assert_eq!(send_unsigned(&server, &get).expect_status(200).body, b"two");
    let old = root.presign(Request::new("GET", &target).query("versionId", &id), "604800");
    assert_eq!(send_unsigned(&server, &old).expect_status(200).body, b"one");
}

#[tokio::test]
async fn rule_34_an_expired_link_is_refused() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("k", b"x").await;
    let root = Signer::root(&server);
    let target = format!("/{}/k", bucket.name);
    let at = |minutes: i64| Signer { time: root.time - Duration::minutes(minutes), ..root.clone() };
    let expired = at(2).presign(Request::new("GET", &target), "60");
    send_unsigned(&server, &expired).expect_error(403, "AccessDenied");
    // An old link that is still valid works: its age is no clock skew.
    let valid = at(120).presign(Request::new("GET", &target), "86400");
    send_unsigned(&server, &valid).expect_status(200);
    let from_the_future = at(-60).presign(Request::new("GET", &target), "60");
    assert_eq!(send_unsigned(&server, &from_the_future).status, 403);
}

#[tokio::test]
async fn rule_34_lifetimes_are_1_second_to_7_days() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let root = Signer::root(&server);
    for seconds in ["0", "604801", "-1", "x", ""] {
        let request = root.presign(Request::new("GET", &format!("/{}/k", bucket.name)), seconds);
        send_unsigned(&server, &request).expect_error(400, "AuthorizationQueryParametersError");
    }
}

#[tokio::test]
async fn presigned_links_allow_what_was_signed_and_nothing_else() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let one = bucket.put_id("k", b"one").await;
    bucket.put("k", b"two").await;
    bucket.put("other", b"x").await;
    let link = Signer::root(&server).presign(Request::new("GET", &format!("/{}/k", bucket.name)), "60");
    let others = [
        Request { method: "DELETE".to_owned(), ..link.clone() },
        Request { method: "PUT".to_owned(), ..link.clone() },
        Request { path: format!("/{}/other", bucket.name), ..link.clone() },
        link.clone().query("versionId", &one),
        link.clone().query("response-content-type", "text/html"),
    ];
    for request in others {
        let reply = send_unsigned(&server, &request);
        assert_eq!(
            reply.failure(),
            (403, "SignatureDoesNotMatch".to_owned()),
            "{} {}",
            request.method,
            request.path
        );
    }
    let mut longer = link;
    for (name, value) in &mut longer.query {
        if name == "X-Amz-Expires" {
            *value = Some("600".to_owned());
        }
    }
    send_unsigned(&server, &longer).expect_error(403, "SignatureDoesNotMatch");
    assert_eq!(bucket.rows().await.len(), 3);
}

#[tokio::test]
async fn presigned_links_keep_the_conditions_that_were_signed_into_them() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("k", b"one").await;
    let root = Signer::root(&server);
    let link = |method: &str, name: &str, value: &str| {
        let request = Request::new(method, &format!("/{}/k", bucket.name)).query(name, value);
        root.presign(request, "60").body(if method == "PUT" { "two" } else { "" })
    };
    let (one, other) = (etag(b"one"), etag(b"other"));
    for (method, name, value, status) in [
        ("PUT", "If-None-Match", "*", 412),
        ("PUT", "if-match", &other, 412),
        ("DELETE", "If-Match", &other, 412),
        ("DELETE", "If-None-Match", "*", 501),
        ("GET", "If-None-Match", &one, 304),
        ("GET", "If-Match", &other, 412),
        ("GET", "Range", "bytes=1-1", 206),
    ] {
        let link = link(method, name, value);
        assert_eq!(send_unsigned(&server, &link).status, status, "{method} {name}: {value}");
        // Nor does a header undo it, which whoever has the link can add.
        let undone = link.header(&name.to_ascii_lowercase(), "\"x\"");
        assert_eq!(send_unsigned(&server, &undone).status, status, "{method} {name}: {value}, undone");
    }
    assert_eq!(bucket.rows().await.len(), 1);
    send_unsigned(&server, &link("PUT", "If-Match", &one)).expect_status(200);
    let stored = link("PUT", "Content-Type", "text/x-signed");
    send_unsigned(&server, &stored).expect_status(200);
    let head = send(&server, Request::new("HEAD", &format!("/{}/k", bucket.name)));
    assert_eq!(head.header("content-type"), Some("text/x-signed"));
}

// The SDK for JavaScript and Go's presigner sign the checksum of a body that does not exist yet.
#[tokio::test]
async fn presigned_uploads_are_not_held_to_the_checksum_of_an_empty_body() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let upload = Upload::create(&server, &bucket, "film", &[]);
    let root = Signer::root(&server);
    let put = Request::new("PUT", &format!("/{}/photo", bucket.name));
    for request in [put, upload.request("PUT").query("partNumber", "1")] {
        let request =
            request.query("x-amz-checksum-crc32", "AAAAAA==").query("x-amz-sdk-checksum-algorithm", "CRC32");
        let link = root.presign(request.clone(), "60").body("some bytes");
        send_unsigned(&server, &link).expect_status(200);
        let sent = root.presign(request.header("x-amz-checksum-crc32", "AAAAAA=="), "60").body("some bytes");
        send_unsigned(&server, &sent).expect_error(400, "BadDigest");
    }
    assert_eq!(bucket.get("photo").await.expect("there"), b"some bytes");
    upload.complete(&[(1, &etag(b"some bytes"))]).expect_status(200);
}

#[tokio::test]
async fn presigned_links_override_known_reply_headers_alone() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let target = format!("/{}/k", bucket.name);
    send(&server, Request::new("PUT", &target).header("content-type", "text/stored").body("x"))
        .expect_status(200);
    let get = |name: &str, value: &str| {
        let request = Request::new("GET", &target).query(name, value);
        send_unsigned(&server, &Signer::root(&server).presign(request, "60"))
    };
    get("response-content-dispositon", "attachment").expect_error(400, "InvalidArgument");
    for (value, shown) in [("text/other", "text/other"), ("", "text/stored")] {
        let reply = get("response-content-type", value).expect_status(200);
        assert_eq!(reply.header("content-type"), Some(shown));
    }
}

#[test]
fn rule_38_signature_version_2_can_be_turned_off() {
    let link = Request::new("GET", "/bucket/k?AWSAccessKeyId=nobody&Signature=x&Expires=99999999999");
    let header = Request::new("GET", "/bucket/k").header("authorization", "AWS nobody:x");
    let field = |name| format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\nx\r\n");
    let fields = ["key", "AWSAccessKeyId", "policy", "signature", "file"].map(field).concat() + "--b--\r\n";
    let form = Request::new("POST", "/bucket")
        .header("content-type", "multipart/form-data; boundary=b")
        .body(fields);
    let off = Server::start_with(Options::default().args(&["--signature-v2", "off"]));
    for (request, code) in
        [(link, "InvalidAccessKeyId"), (header, "AccessDenied"), (form, "InvalidAccessKeyId")]
    {
        send_unsigned(&*Server::shared(), &request).expect_error(403, code);
        let refusal = send_unsigned(&off, &request).expect_error(400, "InvalidRequest");
        assert!(refusal.text().contains("--signature-v2"), "{}", refusal.text());
    }
}

#[tokio::test]
async fn presigned_links_with_parts_missing_are_refused() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    bucket.put("k", b"x").await;
    let link = Signer::root(&server).presign(Request::new("GET", &format!("/{}/k", bucket.name)), "60");
    for missing in
        ["X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders", "X-Amz-Signature"]
    {
        let mut request = link.clone();
        request.query.retain(|(name, _)| name != missing);
        let reply = send_unsigned(&server, &request);
        assert!(matches!(reply.status, 400 | 403), "without {missing}: {}", reply.status);
    }
}

#[tokio::test]
async fn rule_36_a_link_with_a_wrong_signature_is_explained() {
    let server = Server::shared();
    let signer = Signer { secret_key: "guess".to_owned(), ..Signer::root(&server) };
    let link = signer.presign(Request::new("GET", "/bucket/k"), "60");
    let reply = send_unsigned(&server, &link).expect_error(403, "SignatureDoesNotMatch");
    let provided =
        link.query.iter().find(|(name, _)| name == "X-Amz-Signature").and_then(|(_, value)| value.clone());
    assert_eq!(reply.element("SignatureProvided"), provided);
    let canonical = reply.element("CanonicalRequest").expect("CanonicalRequest");
    assert!(canonical.starts_with("GET\n/bucket/k\nX-Amz-Algorithm="), "{canonical}");
    assert!(!canonical.contains("X-Amz-Signature="), "the signature does not sign itself: {canonical}");
    for name in ["AWSAccessKeyId", "StringToSign", "StringToSignBytes", "CanonicalRequestBytes"] {
        assert!(reply.element(name).is_some(), "{name}");
    }
}
