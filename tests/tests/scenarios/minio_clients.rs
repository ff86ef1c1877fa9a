//! Clients and probes that were set up for MinIO. The requests are those that `mc --debug` shows.

use e2e::http::{send, send_unsigned};
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::server::{Options, Server};
use e2e::sigv4::Signer;

#[test]
fn rule_35_with_any_region_every_signature_may_name_another_region() {
    let server = Server::start_with(Options::default().args(&["--any-region"]));
    let signer = |region: &str| Signer { region: region.to_owned(), ..Signer::root(&server) };
    let answer = |request: Request| send_unsigned(&server, &request);
    let location =
        "<CreateBucketConfiguration><LocationConstraint>EU</LocationConstraint></CreateBucketConfiguration>";
    answer(signer("eu-west-1").sign(Request::new("PUT", "/bucket").body(location))).expect_status(200);

    let auto = signer("auto");
    answer(auto.sign_chunked(Request::new("PUT", "/bucket/k").body("content"), 8192)).expect_status(200);
    let read = answer(auto.presign(Request::new("GET", "/bucket/k"), "60")).expect_status(200);
    assert_eq!(read.text(), "content");
    let head = answer(auto.sign(Request::new("HEAD", "/bucket"))).expect_status(200);
    assert_eq!(head.header("x-amz-bucket-region"), Some("us-east-1"));
    for (service, form) in [("iam", "Action=ListUsers"), ("sts", "Action=GetCallerIdentity")] {
        let call = Request::new("POST", "/").header("content-type", "application/x-www-form-urlencoded");
        answer(Signer { service, ..signer("auto") }.sign(call.body(form))).expect_status(200);
    }

    let list = || Request::new("GET", "/bucket");
    let wrong = Signer { secret_key: "wrong".to_owned(), ..signer("auto") };
    answer(wrong.sign(list())).expect_error(403, "SignatureDoesNotMatch");
    answer(signer(&"r".repeat(65)).sign(list())).expect_error(400, "AuthorizationHeaderMalformed");
}

#[test]
fn commands_find_the_region_of_the_server() {
    let server = Server::start_with(Options::default().args(&["--region", "eu-west-1"]));
    esker_aws(&server, &["bucket", "add", "photos"]).success();
    assert!(esker_aws(&server, &["usage"]).success().contains("photos"));
}

#[test]
fn rule_39_a_node_that_serves_passes_every_health_check() {
    let server = Server::start();
    for check in ["live", "ready", "cluster", "cluster/read"] {
        send_unsigned(&server, &Request::new("GET", &format!("/minio/health/{check}"))).expect_status(200);
    }
}

#[test]
fn rule_40_admin_calls_and_subscriptions_are_refused_whatever_their_signature() {
    let server = Server::shared();
    // `mc admin` signs for the empty region.
    let signer = Signer { region: String::new(), ..Signer::root(&*server) };
    for (method, target, command) in [
        ("GET", "/minio/admin/v3/info?metrics=false", "esker admin status"),
        ("PUT", "/minio/admin/v3/set-bucket-quota?bucket=bucket", "esker bucket quota"),
        ("GET", "/?events=s3:ObjectCreated:*", "esker diff"),
    ] {
        let reply = send_unsigned(&*server, &signer.sign(Request::new(method, target)));
        let message = reply.expect_error(501, "NotImplemented").element("Message").expect("a message");
        assert!(message.contains(command), "{target}: {message}");
    }
}

#[test]
fn rule_41_a_forced_delete_names_the_remedy_and_deletes_nothing() {
    let server = Server::start();
    let forced =
        |target: &str| send(&server, Request::new("DELETE", target).header("x-minio-force-delete", "true"));
    send(&server, Request::new("PUT", "/bucket")).expect_status(200);
    send(&server, Request::new("PUT", "/bucket/k").body("content")).expect_status(200);
    assert!(forced("/bucket/k").expect_error(501, "NotImplemented").text().contains("mc rm --versions"));
    assert!(forced("/bucket").expect_error(409, "BucketNotEmpty").text().contains("esker bucket remove"));
    let replica = Request::new("PUT", "/bucket/k").body("other");
    send(&server, replica.clone().header("x-minio-source-etag", "0")).expect_error(501, "NotImplemented");
    send(&server, replica.query("versionId", "null")).expect_error(400, "InvalidArgument");
    assert_eq!(send(&server, Request::new("GET", "/bucket/k")).expect_status(200).text(), "content");

    send(&server, Request::new("DELETE", "/bucket/k")).expect_status(204);
    forced("/bucket").expect_status(204);
}
