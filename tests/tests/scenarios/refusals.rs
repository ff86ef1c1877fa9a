//! A refusal tells the client and the operator what was refused, and what to do about it.

use e2e::bucket::{Bucket, State};
use e2e::http::{metrics, send, send_unsigned};
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::server::{Options, Server};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use std::time::Duration;

fn in_region(server: &Server, region: &str) -> Signer {
    Signer { region: region.to_owned(), ..Signer::root(server) }
}

// s3-rules 43
#[test]
fn a_refusal_is_explained_logged_and_counted_under_its_operation() {
    let server = Server::start_with(Options::default().args(&["--access-log"]));
    let (root, put) = (Signer::root(&server), || Request::new("PUT", "/photos/k"));
    send(&server, Request::new("PUT", "/photos")).expect_status(200);
    send(&server, put()).expect_status(200);
    let copy = put().header("x-amz-copy-source", "photos/a").header("x-amz-copy-source-range", "bytes=0-0");
    for (operation, status, request, named) in [
        ("CopyObject", 501, root.sign(copy), "x-amz-copy-source-range"),
        ("PutObject", 400, in_region(&server, "auto").sign(put()), "--any-region"),
        ("PutObject", 501, root.sign(put().header("x-amz-server-side-encryption", "AES256")), "--key-ring"),
        ("RestoreObject", 501, root.sign(Request::new("POST", "/photos/k?restore")), "?restore"),
        (
            "DeleteBucket",
            409,
            root.sign(Request::new("DELETE", "/photos")),
            "esker bucket remove photos --with-all-versions",
        ),
    ] {
        let reply = send_unsigned(&server, &request).expect_status(status);
        assert!(reply.element("Message").is_some_and(|text| text.contains(named)), "{}", reply.text());
        let id = reply.header("x-amz-request-id").expect("an id");
        let subject = format!("operation=\"{operation}\" bucket=photos ");
        let logged = eventually("the request is logged", Duration::from_secs(30), || {
            let logs = server.logs();
            let is_its = |line: &str| [id, &subject, named].iter().all(|part| line.contains(part));
            logs.lines().any(is_its).then_some(()).ok_or(logs)
        });
        logged.expect("operation, bucket and reason are in one line");
        let series = format!("requests_total{{operation=\"{operation}\",status=\"{status}\"}} 1\n");
        assert!(metrics(&server).contains(&series), "{series}");
    }
    let shown = esker_aws(&server, &["bucket", "remove", "photos"]).failure();
    assert!(shown.contains("photos holds versions or delete markers"), "{shown}");
    let shown = esker_aws(&server, &["snapshot", "list", "fotos"]).failure();
    assert!(shown.contains("does not exist: fotos"), "{shown}");
}

// s3-rules 35
#[tokio::test]
async fn a_signature_for_an_empty_region_is_checked_and_accepted() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let put = Request::new("PUT", &format!("/{}/k", bucket.name)).body("one");
    let signer = in_region(&server, "");
    send_unsigned(&server, &signer.sign(put.clone())).expect_status(200);
    let wrong = Signer { secret_key: "another".to_owned(), ..signer };
    send_unsigned(&server, &wrong.sign(put)).expect_error(403, "SignatureDoesNotMatch");
}
