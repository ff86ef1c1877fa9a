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

// s3-rules 43
#[tokio::test]
async fn a_message_begins_as_amazons_and_names_the_header() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let put = |key| Request::new("PUT", &format!("/{}/{key}", bucket.name));
    send(&server, put("a")).expect_status(200);
    for (header, value, status, start) in [
        ("x-amz-acl", "privat", 400, ""),
        ("x-amz-grant-reed", "id=a", 400, ""),
        ("x-amz-metadata-directive", "KEEP", 400, "Unknown metadata directive."),
        ("x-amz-server-side-encryption", "AES265", 400, "The encryption method specified"),
        ("x-amz-server-side-encryption-customer-algorithm", "AES265", 400, "The encryption request"),
        ("x-amz-website-redirect-location", "x", 400, "The website redirect location"),
        ("x-amz-object-lock-legal-hold", "YES", 400, "Legal Hold must be either of 'ON' or 'OFF'"),
        ("x-amz-object-lock-legal-hold", "ON", 400, "Bucket is missing Object Lock Configuration"),
        ("x-amz-expected-bucket-owner", "me", 400, "The value of the expected bucket owner"),
        ("x-amz-expected-bucket-owner", "100000000000", 403, "Access Denied"),
        ("x-amz-source-expected-bucket-owner", "100000000000", 403, "Access Denied"),
    ] {
        let copy = put("b").header("x-amz-copy-source", &format!("{}/a", bucket.name));
        let reply = send(&server, copy.header(header, value)).expect_status(status);
        let message = reply.element("Message").expect("a message").replace("&apos;", "'");
        assert!(message.starts_with(start) && message.contains(header), "{header}: {message}");
    }
}

// access 17
#[tokio::test]
async fn a_wrong_owner_is_named_only_to_callers_who_are_otherwise_allowed() {
    const HEADER: &str = "x-amz-expected-bucket-owner";
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let root = Signer::root(&server);
    for (method, target) in [("GET", "/k"), ("PUT", "/k"), ("POST", "?delete")] {
        let request = |owner| {
            Request::new(method, &format!("/{}{target}", bucket.name))
                .header("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
                .header(HEADER, owner)
        };
        let told = |request: Request| {
            let reply = send_unsigned(&server, &request).expect_error(403, "AccessDenied");
            (reply.element("Message").expect("a message"), reply.header("x-amz-bucket-region").is_some())
        };
        assert!(told(root.sign(request("100000000000"))).0.contains(HEADER), "{method}");
        assert_eq!(told(request("100000000000")), told(request("root")), "{method}");
    }
}

// lock-lifecycle 5
#[tokio::test]
async fn a_legal_hold_that_is_off_needs_no_object_lock() {
    const HOLD: &str = "x-amz-object-lock-legal-hold";
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let request = |method, target| Request::new(method, &format!("/{}{target}", bucket.name));
    let write = |request: Request| send(&server, request.header(HOLD, "OFF")).expect_status(200);
    let hold = || send(&server, request("HEAD", "/a")).expect_status(200).header(HOLD).map(str::to_owned);
    write(request("PUT", "/a").body("one"));
    write(request("PUT", "/b").header("x-amz-copy-source", &format!("{}/a", bucket.name)));
    write(request("POST", "/c?uploads"));
    assert_eq!(hold(), None);

    let lock =
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
    send(
        &server,
        request("PUT", "?object-lock").header("content-md5", "CJIyG/nMmkjfQ1+FuEdwUA==").body(lock),
    )
    .expect_status(200);
    write(request("PUT", "/a").body("two"));
    assert_eq!(hold().as_deref(), Some("OFF"));
}

// s3-rules 43
#[test]
fn malformed_calls_of_s3_control_and_iam_are_counted_by_name() {
    let server = Server::start_with(Options::default());
    let (root, iam) = (Signer::root(&server), Signer { service: "iam", ..Signer::root(&server) });
    let wrong = Signer { service: "iam", secret_key: "another".to_owned(), ..Signer::root(&server) };
    let control = |method, target| {
        root.sign(
            Request::new(method, &format!("/v20180820/{target}")).header("x-amz-account-id", "100000000000"),
        )
    };
    let form = |body: &str| {
        Request::new("POST", "/").header("content-type", "application/x-www-form-urlencoded").body(body)
    };
    for (operation, status, request) in [
        ("UpdateJobStatus", 400, control("POST", "jobs/x/status")),
        ("ListTagsForResource", 501, control("GET", "tags/x")),
        ("iam:CreateUser", 400, iam.sign(form("Action=CreateUser&Colour=red"))),
        ("iam:ListUsers", 403, wrong.sign(form("Action=ListUsers"))),
        ("iam:ListRoles", 403, form("Action=ListRoles")),
        ("iam:ListGroups", 403, Request::new("GET", "/?Action=ListGroups")),
        ("Unknown", 400, iam.sign(form("Action=Invented"))),
    ] {
        send_unsigned(&server, &request).expect_status(status);
        let series = format!("requests_total{{operation=\"{operation}\",status=\"{status}\"}} 1\n");
        assert!(metrics(&server).contains(&series), "{series}");
    }
}
