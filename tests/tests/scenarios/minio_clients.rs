//! Clients and probes that were set up for MinIO. The requests are those that `mc --debug` shows.

use e2e::http::send_unsigned;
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
