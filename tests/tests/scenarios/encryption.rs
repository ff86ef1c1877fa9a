//! A node with a key ring, as its operator meets it.

use crate::status::admin;
use e2e::digest::{base64, etag, md5_base64};
use e2e::http::{Response, metric, metrics, send};
use e2e::payload::bytes;
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::server::{Options, Server};
use std::path::Path;

const CLASS: &str = "x-amz-storage-class";
const MODE: &str = "x-amz-server-side-encryption";

fn line(name: &str, seed: u64) -> String {
    format!("{name} = {}\n", base64(&bytes(seed, 32)))
}

fn with_ring(lines: &str) -> Options {
    Options::default().env("ESKER_KEY_RING", lines)
}

fn restart(mut server: Server, options: Options) -> Server {
    server.kill9();
    Server::start_on(&server.data(), options).unwrap_or_else(|why| panic!("{why}"))
}

#[track_caller]
fn ok(server: &Server, request: Request) -> Response {
    let reply = send(server, request);
    assert!(reply.status < 300, "{}", reply.text());
    reply
}

fn put(target: &str, body: &[u8]) -> Request {
    Request::new("PUT", target).body(body)
}

#[track_caller]
fn get(server: &Server, target: &str) -> Response {
    ok(server, Request::new("GET", target))
}

/// Uploads parts of an object in the class `GLACIER_IR`, and returns the request that completes the upload.
fn upload(server: &Server, target: &str, parts: &[&[u8]]) -> Request {
    let begin = Request::new("POST", &format!("{target}?uploads")).header(CLASS, "GLACIER_IR");
    let id = ok(server, begin).element("UploadId").expect("an id");
    let mut named = String::new();
    for (number, part) in (1..).zip(parts) {
        ok(server, put(&format!("{target}?partNumber={number}&uploadId={id}"), part));
        named += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", etag(part));
    }
    Request::new("POST", &format!("{target}?uploadId={id}"))
        .body(format!("<CompleteMultipartUpload>{named}</CompleteMultipartUpload>"))
}

/// What `esker admin key ARGS` prints, with single spaces.
#[track_caller]
fn key(server: &Server, args: &[&str]) -> String {
    admin(server, &[&["key"], args].concat()).success().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// All files below a directory, without the zeros of space that is only reserved.
fn contents(path: &Path) -> Vec<u8> {
    if path.is_dir() {
        let entries = std::fs::read_dir(path).expect("it is ours");
        return entries
            .map(|entry| contents(&entry.expect("it is there").path()))
            .collect::<Vec<_>>()
            .concat();
    }
    let all = std::fs::read(path).expect("it is ours");
    all.chunks(4096).filter(|page| **page != [0; 4096]).collect::<Vec<_>>().concat()
}

#[test]
fn neither_plaintext_nor_keys_reach_the_disk_or_the_log() {
    let mut server = Server::start_with(with_ring(&line("first", 1)).args(&[
        "--trusted-proxies",
        "127.0.0.1",
        "--log",
        "trace",
    ]));
    assert!(server.logs().contains("BACK UP THE KEY RING"), "{}", server.logs());
    ok(&server, put("/bucket", b""));
    let allow = b"<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType>\
                  </BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>";
    ok(&server, put("/bucket?encryption", allow).header("content-md5", &md5_base64(allow)));
    let (ring_key, own_key, text, note) = (bytes(1, 32), bytes(2, 32), bytes(3, 32), base64(&bytes(4, 32)));
    for body in [text.repeat(3), text.repeat(1000)] {
        ok(&server, put("/bucket/s3", &body).header("x-amz-meta-note", &note));
        ok(&server, put("/bucket/kms", &body).header(MODE, "aws:kms"));
        ok(&server, upload(&server, "/bucket/parts", &[&body]));
        let own = put("/bucket/own", &body)
            .header("x-forwarded-proto", "https")
            .header(&format!("{MODE}-customer-algorithm"), "AES256")
            .header(&format!("{MODE}-customer-key"), &base64(&own_key))
            .header(&format!("{MODE}-customer-key-md5"), &md5_base64(&own_key));
        ok(&server, own);
    }
    let metrics = metrics(&server);
    server.kill9();
    let all = [contents(server.data_dir()), server.logs().into_bytes(), metrics.into_bytes()].concat();
    let has = |wanted: &[u8]| all.windows(wanted.len()).any(|window| window == wanted);
    assert!(has(note.as_bytes()), "metadata is not encrypted, so a search that works finds it");
    assert!(!has(md5_base64(&own_key).as_bytes()));
    for secret in [ring_key, own_key, text] {
        assert!(!has(&secret) && !has(base64(&secret).as_bytes()), "{secret:?}");
    }
}

#[test]
fn the_logs_name_a_key_only_if_the_call_succeeds() {
    let ring = format!("{}{}", line("old", 1), line("new", 2));
    let mut server = Server::start_with(with_ring(&ring).args(&["--audit-log", "-", "--access-log"]));
    let post = |target: &str| send(&server, Request::new("POST", &format!("/_esker/{target}")));
    for call in [
        "RetireRootKey?key",
        "ActivateEncryptionKey?key",
        "RewrapEnvelopes?from",
        "Jobs?action=start&kind=rewrap&from",
    ] {
        post(&format!("{call}=a-pasted-secret")).expect_status(400);
    }
    post("ActivateEncryptionKey?key=new").expect_status(200);
    post("RewrapEnvelopes?from=old").expect_status(200);
    server.sigterm_and_wait();
    let logs = server.logs();
    assert_eq!(logs.matches(r#""status":400"#).count(), 4, "{logs}");
    assert!(logs.contains(r#""resource":"key=new""#) && logs.contains(r#""resource":"from=old""#), "{logs}");
    assert!(!logs.contains("a-pasted-secret"), "{logs}");
}

#[test]
fn a_key_is_rotated_and_leaves_the_ring_only_when_nothing_needs_it() {
    let old = line("old", 1);
    let server = Server::start_with(with_ring(&old));
    let new = admin(&server, &["key", "new", "new"]).success();
    let body = bytes(3, 70_000);
    for request in [
        put("/one", b""),
        put("/two", b""),
        put("/one/s3", &body).header(CLASS, "GLACIER_IR"),
        put("/two/kms", &body).header(MODE, "aws:kms"),
    ] {
        ok(&server, request);
    }
    let complete = upload(&server, "/two/parts", &[&body]);
    assert!(admin(&server, &["key", "activate", "new"]).failure().contains("no gateway has a key of"));

    let mut server = restart(server, with_ring(&format!("{new}{old}")));
    assert!(key(&server, &["list"]).contains("new unused 0 - old active 3"));
    assert!(key(&server, &["activate", "new"]).contains("new active 0 - old in use 3"));
    assert!(
        key(&server, &["rewrap"]).contains("new active 2 - old in use 1"),
        "a client chose the last one's key"
    );
    server.kill9();
    for (options, because) in [
        (Options::default(), "lacks the key new, which 2 versions need"),
        (with_ring(&new), "lacks the key old, which 1 version needs"),
        (with_ring(&format!("{new}{}", line("old", 2))), "not the one that the cluster knows"),
    ] {
        let refusal = Server::start_on(&server.data(), options).map(drop).expect_err(because);
        assert!(refusal.contains(because), "{refusal}");
    }
    let server = restart(server, with_ring(&new).args(&["--allow-missing-keys"]));
    send(&server, Request::new("GET", "/two/kms")).expect_error(503, "ServiceUnavailable");
    let health = esker_aws(&server, &["health", "--address", &server.console().to_string()]).success();
    assert!(health.contains("lacks the key old"), "{health}");

    let server = restart(server, with_ring(&format!("{new}{old}")));
    assert!(key(&server, &["rewrap", "--from", "old"]).contains("new active 3 - old unused 0"));
    let server = restart(server, with_ring(&new));
    assert!(!server.logs().contains("BACK UP"), "no key is new");
    for attempt in ["first", "repeated"] {
        assert_eq!(ok(&server, complete.clone()).header(MODE), Some("AES256"), "{attempt}");
    }
    for (target, mode) in [("/one/s3", "AES256"), ("/two/kms", "aws:kms"), ("/two/parts", "AES256")] {
        let read = get(&server, target);
        assert!(read.body == body && read.header(MODE) == Some(mode), "{target}");
        assert_eq!(read.header(CLASS), (mode == "AES256").then_some("GLACIER_IR"), "{target}");
    }
}

#[test]
fn a_key_that_a_buckets_default_names_is_in_use() {
    let server = Server::start_with(with_ring(&line("old", 1)));
    ok(&server, put("/bucket", b""));
    let server = restart(server, with_ring(&[line("old", 1), line("new", 2)].concat()));
    assert!(key(&server, &["list"]).contains("new unused 0"));
    let default = b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
        <SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>alias/new</KMSMasterKeyID>\
        </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
    ok(&server, put("/bucket?encryption", default).header("content-md5", &md5_base64(default)));
    let listed = key(&server, &["list"]);
    assert!(listed.contains("new in use 0") && listed.ends_with("names new: bucket"), "{listed}");
}

#[test]
fn a_bucket_is_encrypted_in_place_and_its_versions_stay_the_same() {
    let server = Server::start();
    ok(&server, put("/bucket", b"").header("x-amz-bucket-object-lock-enabled", "true"));
    // More versions of one key than a step takes.
    let versions: Vec<(String, Vec<u8>)> = (0..102)
        .map(|number| {
            let body = bytes(1, number * 200);
            let held = put("/bucket/key", &body)
                .header("x-amz-object-lock-legal-hold", "ON")
                .header("content-md5", &md5_base64(&body));
            let id = ok(&server, held).header("x-amz-version-id").expect("an id").to_owned();
            (format!("/bucket/key?versionId={id}"), body)
        })
        .collect();
    let last = bytes(3, 70_001);
    ok(&server, upload(&server, "/bucket/parts", &[&bytes(2, (5 << 20) + 1), &last]));
    assert!(admin(&server, &["key", "encrypt", "bucket"]).failure().contains("--key-ring"));

    let server = restart(server, with_ring(&line("first", 1)));
    assert_eq!(get(&server, "/bucket/key").header(MODE), None);
    ok(&server, put("/bucket/copy", b"").header("x-amz-copy-source", "/bucket/key"));
    let copy = get(&server, "/bucket/copy");
    assert!(copy.header(MODE) == Some("AES256") && copy.body == versions[101].1);
    let listed = get(&server, "/bucket?versions").text();
    let told = key(&server, &["encrypt", "bucket"]);
    assert!(told.starts_with("103 changed") && told.contains("first active 104"), "{told}");
    assert!(key(&server, &["encrypt", "bucket"]).starts_with("0 changed"));
    assert_eq!(get(&server, "/bucket?versions").text(), listed);
    for (target, body) in versions {
        let read = get(&server, &target);
        assert!(read.body == body, "{target}");
        assert_eq!(
            (read.header(MODE), read.header("x-amz-object-lock-legal-hold")),
            (Some("AES256"), Some("ON"))
        );
    }
    assert!(get(&server, "/bucket/parts?partNumber=2").body == last);
    assert_eq!(get(&server, "/bucket/parts").header(CLASS), Some("GLACIER_IR"));
}

#[test]
fn a_batch_job_restores_encrypted_versions_as_they_were_from_an_encrypted_manifest() {
    let server = Server::start_with(with_ring(&line("first", 1)).args(&["--new-buckets", "versioned"]));
    ok(&server, put("/bucket", b""));
    let objects = [("s3", "AES256", bytes(1, 100)), ("kms", "aws:kms", bytes(2, 200_000))];
    let rows = objects.each_ref().map(|(key, mode, body)| {
        let stored = ok(&server, put(&format!("/bucket/{key}"), body).header(MODE, mode));
        ok(&server, put(&format!("/bucket/{key}"), b"overwritten"));
        format!("bucket,{key},{}", stored.header("x-amz-version-id").expect("an id"))
    });
    ok(&server, put("/bucket/m.csv", rows.join("\n").as_bytes()));
    let stored = metric(&server, "esker_storage_put_bytes_total");
    esker_aws(&server, &["batch", "copy", "s3://bucket/m.csv"]).success();
    assert_eq!(metric(&server, "esker_storage_put_bytes_total"), stored);
    for (key, mode, body) in objects {
        let read = get(&server, &format!("/bucket/{key}"));
        assert!(read.body == body && read.header(MODE) == Some(mode), "{key}");
    }
}
