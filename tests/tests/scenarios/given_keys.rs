//! Key pairs that come from another store, service keys, and the list of the buckets that a key may use.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::http::{Response, send, send_unsigned, try_exchange};
use e2e::output::Output;
use e2e::program::{Finished, esker_aws, run};
use e2e::request::{Request, encode};
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, binary, scratch_dir};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use serde_json::{Value, json};
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
const SECRET: &str = "8 ch&r+%";

fn signer(server: &Server, access_key: &str) -> Signer {
    Signer { access_key: access_key.to_owned(), secret_key: SECRET.to_owned(), ..Signer::root(server) }
}

fn send_as(server: &Server, access_key: &str, request: Request) -> Response {
    send_unsigned(server, &signer(server, access_key).sign(request))
}

fn call(server: &Server, signer: Signer, request: Request) -> Response {
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    send_unsigned(server, &Signer { service: "iam", ..signer }.sign(request))
}

/// A shell command with root's keys, in which `$BINARY` is `esker`.
fn shell(server: &Server, line: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", line]).env_clear().env("BINARY", binary()).env("AWS_ENDPOINT_URL", server.endpoint());
    shell.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
    shell
}

/// Runs `esker key add` with [`SECRET`] on standard input.
fn add_key(server: &Server, arguments: &str) -> Finished {
    run(&mut shell(server, &format!(r#"echo '{SECRET}' | "$BINARY" key add {arguments}"#)))
}

/// A server with the user `anna`, who may do everything, and the bucket `photos`.
fn start(options: Options) -> Server {
    let server = Server::start_with(options);
    esker_aws(&server, &["user", "add", "anna", "--policy", "admin"]).success();
    send(&server, Request::new("PUT", "/photos")).expect_status(200);
    server
}

/// An upload to `photos` by an HTML form.
fn form(signer: &Signer) -> Request {
    let credential = format!("{}/{}", signer.access_key, signer.scope());
    let mut fields = vec![
        ("key", "form".to_owned()),
        ("x-amz-algorithm", "AWS4-HMAC-SHA256".to_owned()),
        ("x-amz-credential", credential),
        ("x-amz-date", signer.date_time()),
    ];
    let mut conditions = vec![json!({ "bucket": "photos" })];
    conditions.extend(fields.iter().map(|(name, value)| json!(["eq", format!("${name}"), value])));
    let policy = json!({ "expiration": "2100-01-01T00:00:00Z", "conditions": conditions });
    let policy = STANDARD.encode(policy.to_string());
    fields.push(("x-amz-signature", signer.signature(&policy)));
    fields.extend([("policy", policy), ("file", "data".to_owned())]);
    let mut body = String::new();
    for (name, value) in fields {
        body += &format!("--line\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
    }
    let request = Request::new("POST", "/photos").body(format!("{body}--line--\r\n"));
    request.header("content-type", "multipart/form-data; boundary=line")
}

// access 67
#[test]
fn imported_keys_sign_in_every_way_and_no_log_has_their_secret() {
    let mut server = start(Options::default().args(&["--audit-log", "-", "--access-log"]));
    let mut printed = String::new();
    for id in ["app", "ci@example.com", "a/b c+d:e=f%"] {
        printed += &add_key(&server, &format!("anna --service --access-key-id '{id}'")).success();
        let signer = signer(&server, id);
        let put = || Request::new("PUT", "/photos/a").body("data");
        for request in [signer.sign(put()), signer.presign(put(), "60"), signer.sign_chunked(put(), 8_192)] {
            send_unsigned(&server, &request).expect_status(200);
        }
        send_unsigned(&server, &form(&signer)).expect_status(204);
        let user = call(&server, signer, Request::new("POST", "/").body("Action=GetUser"));
        assert_eq!(user.element("UserName").as_deref(), Some("anna"), "{}", user.text());
    }
    send_as(&server, "APP", Request::new("GET", "/")).expect_error(403, "InvalidAccessKeyId");
    let in_url = Request::new("POST", "/?Action=ImportAccessKey&UserName=anna&AccessKeyId=url");
    call(&server, Signer::root(&server), in_url.query("SecretAccessKey", SECRET))
        .expect_error(400, "InvalidInput");
    server.sigterm_and_wait();
    printed += &server.logs();
    assert!(printed.contains("UserName=anna AccessKeyId=ci@example.com"), "the audit log has it: {printed}");
    assert!(!printed.contains(SECRET) && !printed.contains(&encode(SECRET)), "{printed}");
}

#[test]
fn no_log_has_a_secret_that_was_given_as_an_access_key_id() {
    let mut server = start(Options::default().args(&["--audit-log", "-", "--access-log", "--log", "debug"]));
    add_key(&server, "anna --access-key-id app").success();
    let iam =
        |form: &str| call(&server, Signer::root(&server), Request::new("POST", "/").body(form.to_owned()));
    for (action, status) in [
        ("DeleteAccessKey&UserName=anna", 404),
        ("UpdateAccessKey&UserName=anna&Status=Inactive", 404),
        ("GetAccessKeyLastUsed", 404),
        ("ImportAccessKey&UserName=anna&SecretAccessKey=app", 400),
    ] {
        iam(&format!("Action={action}&AccessKeyId=a-pasted-secret")).expect_status(status);
    }
    iam("Action=DeleteAccessKey&UserName=nobody&AccessKeyId=app").expect_status(404);
    server.sigterm_and_wait();
    let logs = server.logs();
    assert!(logs.contains("UserName=nobody AccessKeyId=app"), "a refusal names a key that exists: {logs}");
    assert!(!logs.contains("a-pasted-secret"), "{logs}");
}

// access 5, 67
#[test]
fn a_key_arrives_disabled_and_limited_and_a_repetition_changes_nothing() {
    let (server, folder) = (start(Options::default()), scratch_dir());
    let file = folder.path().join("policy.json").display().to_string();
    let limited =
        format!("anna --access-key-id app --policy-file '{file}' --name wiki --expires 1d --disabled");
    std::fs::write(&file, "").expect("the directory is ours");
    assert!(add_key(&server, &limited).failure().contains("is empty"));
    let policy = json!({ "Statement": { "Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*" } });
    std::fs::write(&file, policy.to_string()).expect("the directory is ours");
    assert_eq!(add_key(&server, &limited).success(), "key app of anna is added\n");
    assert!(add_key(&server, "anna --access-key-id app").success().contains("nothing was changed"));
    send_as(&server, "app", Request::new("GET", "/photos")).expect_error(403, "InvalidAccessKeyId");

    esker_aws(&server, &["key", "enable", "app"]).success();
    send_as(&server, "app", Request::new("GET", "/photos")).expect_status(200);
    for (method, path) in [("PUT", "/photos/a"), ("GET", "/")] {
        send_as(&server, "app", Request::new(method, path)).expect_error(403, "AccessDenied");
    }
    let operated = run(shell(&server, r#""$BINARY" admin status --endpoint-url "$AWS_ENDPOINT_URL""#)
        .envs([("AWS_ACCESS_KEY_ID", "app"), ("AWS_SECRET_ACCESS_KEY", SECRET)]));
    assert!(operated.failure().contains("service key policy"));
    let listed = esker_aws(&server, &["key", "list", "anna", "--json"]).success();
    let listed: Value = serde_json::from_str(&listed).expect("JSON");
    let key = &listed["keys"][1];
    assert!(key["name"] == "wiki" && key["service"] == true && key["expires"].is_string(), "{listed}");

    let of_root = add_key(&server, &format!("anna --access-key-id {ACCESS_KEY}")).failure();
    assert!(of_root.contains("EntityAlreadyExists"), "{of_root}");
    let without_secret = esker_aws(&server, &["key", "add", "anna", "--access-key-id", "other"]).failure();
    assert!(without_secret.contains("standard input must hold the secret key"), "{without_secret}");
}

#[test]
fn a_terminal_does_not_echo_the_secret() {
    let server = start(Options::default());
    let line =
        r#"exec /usr/bin/script --quiet --command '"$BINARY" key add anna --access-key-id app' /dev/null"#;
    let spawned = shell(&server, line).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let (mut terminal, output) = (spawned.expect("util-linux has script"), Output::default());
    output.collect(terminal.stdout.take().expect("piped"));
    let shown = |text: &str| output.await_text(text, Duration::from_secs(60)).is_ok();
    assert!(shown("Enter the secret key"), "{:?}", output.lines());
    writeln!(terminal.stdin.as_mut().expect("piped"), "{SECRET}").expect("it reads");
    assert!(shown("is added"), "{:?}", output.lines());
    terminal.wait().expect("it was not waited for yet");
    assert!(!output.lines().concat().contains(SECRET), "{:?}", output.lines());
    send_as(&server, "app", Request::new("GET", "/")).expect_status(200);
}

// access 67
#[test]
fn new_root_keys_wait_until_no_user_has_their_access_key() {
    let mut server = start(Options::default());
    add_key(&server, "anna --access-key-id app").success();
    server.sigterm_and_wait();
    let options = Options::default().env("ESKER_ROOT_ACCESS_KEY", "app");
    let mut server = Server::start_on(&server.data(), options).unwrap_or_else(|failure| panic!("{failure}"));
    let list = || Request::new("GET", "/");
    let as_new_root = |server: &Server| {
        send_unsigned(server, &Signer { access_key: "app".to_owned(), ..Signer::root(server) }.sign(list()))
    };
    assert!(server.logs().contains("IGNORED"), "{}", server.logs());
    as_new_root(&server).expect_error(403, "SignatureDoesNotMatch");
    send_as(&server, "app", list()).expect_status(200);
    esker_aws(&server, &["key", "remove", "app"]).success();
    server.restart();
    as_new_root(&server).expect_status(200);
}

#[test]
fn a_server_is_ready_only_once_its_new_root_keys_have_replaced_the_old() {
    let mut server = start(Options::default());
    server.sigterm_and_wait();
    let options = Options::default().at(server.s3()).env("ESKER_ROOT_SECRET_KEY", "another secret key");
    let data = server.data();
    let restarting = std::thread::spawn(move || Server::start_on(&data, options));
    let ask = b"GET /minio/health/ready HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    let ready = eventually("it is ready", PATIENCE, || match try_exchange(server.s3(), ask, PATIENCE) {
        Ok(response) if response.status == 200 => Ok(()),
        other => Err(format!("{other:?}")),
    });
    ready.unwrap_or_else(|why| panic!("{why}"));
    send(&server, Request::new("GET", "/")).expect_error(403, "SignatureDoesNotMatch");
    let new = Signer { secret_key: "another secret key".to_owned(), ..Signer::root(&server) };
    send_unsigned(&server, &new.sign(Request::new("GET", "/"))).expect_status(200);
    restarting.join().expect("it does not panic").expect("it starts");
}

// access 68
#[test]
fn a_user_may_list_only_the_permitted_buckets() {
    let server = start(Options::default());
    for bucket in ["/hidden", "/home", "/logs", "/private"] {
        send(&server, Request::new("PUT", bucket)).expect_status(200);
    }
    esker_aws(&server, &["user", "add", "bob"]).success();
    add_key(&server, "bob --access-key-id bob").success();
    let list = |query: &str| send_as(&server, "bob", Request::new("GET", &format!("/?{query}")));
    let put_policy = |name: &str, statement: Value| {
        let document = encode(&json!({ "Statement": statement }).to_string());
        let form = format!("Action=PutUserPolicy&UserName=bob&PolicyName={name}&PolicyDocument={document}");
        call(&server, Signer::root(&server), Request::new("POST", "/").body(form)).expect_status(200);
    };
    let on = |effect: &str, action: &str, bucket: &str| json!({ "Effect": effect, "Action": action, "Resource": format!("arn:aws:s3:::{bucket}") });
    let mut home = on("Allow", "s3:ListBucket", "home");
    home["Condition"] = json!({ "StringEquals": { "s3:prefix": ["", "bob/"] } });
    put_policy(
        "own",
        json!([home, on("Allow", "s3:*", "photos"), on("Allow", "s3:GetBucketLocation", "logs")]),
    );
    list("").expect_error(403, "AccessDenied");

    put_policy("list", json!({ "Effect": "Allow", "Action": "esker:ListPermittedBuckets", "Resource": "*" }));
    assert_eq!(list("").elements("Name"), ["home", "logs", "photos"]);
    let first = list("max-buckets=2");
    assert_eq!(first.elements("Name"), ["home", "logs"]);
    let token = first.element("ContinuationToken").expect("there is more");
    let last = list(&format!("max-buckets=1&continuation-token={token}"));
    assert_eq!(last.elements("Name"), ["photos"]);
    assert_eq!(last.element("ContinuationToken"), None, "only hidden buckets follow");

    put_policy("all", on("Allow", "s3:ListAllMyBuckets", "*"));
    assert_eq!(list("").elements("Name").len(), 5);
    put_policy("all", on("Deny", "s3:ListAllMyBuckets", "*"));
    list("").expect_error(403, "AccessDenied");
}
