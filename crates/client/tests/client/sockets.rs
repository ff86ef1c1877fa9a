//! What goes over the wire: pooling, signatures, redirects, proxies and roles, against servers on loopback.

use bytes::Bytes;
use esker_client::{Body, Client, Endpoint, Keys, Method, Overrides, Proxies, Request};
use esker_env::{Clock as _, OsDisk, Permissions, SystemClock, write_atomically};
use esker_s3::auth::SignedRequest;
use esker_s3::request::RequestHead;
use esker_tls::ClientTls;
use http::Response;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;

/// Each request, with the number of its connection.
type Seen = Arc<Mutex<Vec<(usize, http::Request<Bytes>)>>>;

/// Starts a server that gives these replies in turn and then 200, and returns its URL.
async fn serve(replies: Vec<Response<String>>) -> (String, Seen) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, seen) = (format!("http://{}", listener.local_addr().unwrap()), Seen::default());
    let shared = (Arc::clone(&seen), Arc::new(replies));
    tokio::spawn(async move {
        for connection in 0..usize::MAX {
            let (stream, shared) = (listener.accept().await.unwrap().0, shared.clone());
            let service = service_fn(move |request: http::Request<Incoming>| {
                let (seen, replies) = shared.clone();
                async move {
                    let (head, body) = request.into_parts();
                    let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
                    let mut seen = seen.lock().unwrap();
                    let reply = replies.get(seen.len()).cloned().unwrap_or_default();
                    seen.push((connection, request));
                    Ok::<_, hyper::Error>(reply.map(Full::<Bytes>::from))
                }
            });
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    (url, seen)
}

fn reply(status: u16, headers: &[(&str, &str)], body: &str) -> Response<String> {
    let reply = headers.iter().fold(Response::builder(), |reply, (name, value)| reply.header(*name, *value));
    reply.status(status).body(body.to_owned()).unwrap()
}

fn signing(url: &str, proxies: Proxies) -> Client {
    let keys = Keys { access_key: "key".into(), secret_key: "secret".into(), session_token: None };
    let tls = ClientTls::trusting_thumbprints(Vec::new());
    Client::new(Endpoint::parse(url).unwrap(), Some(tls), proxies).signed(keys.into(), "eu")
}

/// The access key of a valid signature.
fn signer(request: &http::Request<Bytes>, region: &str) -> String {
    let head = RequestHead::new(request.method(), request.uri(), request.headers());
    let signed = SignedRequest::parse(&head, SystemClock::new().now(), region).unwrap().unwrap();
    let key = signed.access_key().to_owned();
    signed.verify("secret").map(|_| key).unwrap()
}

fn get() -> Request {
    Request::object(Method::GET, "bucket", "a b").query("versionId", "+/=")
}

#[tokio::test]
async fn requests_are_signed_and_share_a_connection() {
    let (url, seen) = serve(Vec::new()).await;
    let (client, put) = (signing(&url, Proxies::default()), || Request::bucket(Method::PUT, "bucket"));
    for request in [get(), put(), put().stream(Body::stream(Full::<Bytes>::from("streamed"))), get(), get()] {
        client.send(request).await.unwrap();
    }
    let seen = seen.lock().unwrap();
    assert!(seen.iter().all(|(_, request)| signer(request, "eu") == "key"));
    assert!(seen.windows(2).any(|pair| pair[0].0 == pair[1].0));
    assert_eq!(seen[1].1.headers()["content-length"], "0");
    assert_eq!(
        (seen[2].1.body(), seen[2].1.headers()["content-length"].as_bytes()),
        (&"streamed".into(), &b"8"[..])
    );
}

#[tokio::test]
async fn a_temporary_redirect_is_signed_again_and_others_are_explained() {
    let (other, seen) = serve(Vec::new()).await;
    let region = ("x-amz-bucket-region", "ap");
    let elsewhere = other.replace("127.0.0.1", "localhost");
    let (url, _) = serve(vec![
        reply(307, &[("location", &format!("{other}/k")), region], ""),
        reply(307, &[("location", &elsewhere)], ""),
        reply(301, &[region], "<Error><Code>PermanentRedirect</Code><Endpoint>s3.ap</Endpoint></Error>"),
    ])
    .await;
    let client = signing(&url, Proxies::default());
    client.send(Request::object(Method::PUT, "bucket", "k").body("content")).await.unwrap();
    assert!(client.send(get()).await.unwrap_err().to_string().contains(&elsewhere));
    let moved = client.send(get()).await.unwrap_err().to_string();
    assert!(moved.contains("redirects to s3.ap") && moved.contains("region ap"), "{moved}");
    let [(_, request)] = &seen.lock().unwrap()[..] else { panic!("one redirect is followed") };
    assert_eq!(
        (&*signer(request, "ap"), request.uri().path(), &request.body()[..]),
        ("key", "/k", &b"content"[..])
    );
}

#[tokio::test]
async fn a_call_is_retried_once_with_the_region_that_an_error_names() {
    let wrong = |region: &str| reply(400, &[], &format!("<Error><Region>{region}</Region></Error>"));
    let of_head = reply(400, &[("x-amz-bucket-region", "sa")], "");
    let (url, seen) = serve(vec![wrong("ap"), reply(200, &[], ""), of_head, wrong("af"), wrong("a/b")]).await;
    let client = signing(&url, Proxies::default());
    client.send(Request::bucket(Method::POST, "bucket")).await.unwrap();
    assert_eq!(client.region(), "ap");
    client.send(get()).await.expect_err("a second correction is not followed");
    client.send(get()).await.expect_err("that is no region");
    let seen = seen.lock().unwrap();
    assert_eq!(seen.len(), 5);
    for ((_, request), region) in seen.iter().zip(["eu", "ap", "ap", "sa", "ap"]) {
        assert_eq!(signer(request, region), "key");
    }
}

#[tokio::test]
async fn a_proxy_gets_whole_urls_for_http_and_connect_for_https() {
    let (proxy, seen) = serve(vec![reply(200, &[], ""), reply(407, &[], "")]).await;
    let with_password = proxy.replace("//", "//user:password@");
    let proxies = Proxies::new(&with_password, &with_password, "");
    signing("http://s3.example.invalid:80", proxies.clone()).send(get()).await.unwrap();
    let refused = signing("https://s3.example.invalid", proxies).send(get()).await.unwrap_err().to_string();
    assert!(refused.contains(&proxy) && !refused.contains("password"), "{refused}");
    let [(_, plain), (_, tunnel)] = &seen.lock().unwrap()[..] else { panic!("two requests") };
    assert_eq!(plain.uri(), "http://s3.example.invalid/bucket/a%20b?versionId=%2B%2F%3D");
    assert_eq!(
        (plain.headers()["host"].as_bytes(), &*signer(plain, "eu")),
        (&b"s3.example.invalid"[..], "key")
    );
    assert_eq!((tunnel.method(), &*tunnel.uri().to_string()), (&Method::CONNECT, "s3.example.invalid:443"));
    assert!([plain, tunnel].iter().all(|request| request.headers().contains_key("proxy-authorization")));
}

#[tokio::test]
async fn a_role_is_assumed_again_with_the_current_token_when_its_keys_have_expired() {
    let issued = |key: &str| {
        let keys = format!(
            "<AccessKeyId>{key}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>\
             <SessionToken>token</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration>"
        );
        let wrap = |text: String, name: &str| format!("<{name}>{text}</{name}>");
        let names = ["Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse"];
        reply(200, &[], &names.into_iter().fold(keys, wrap))
    };
    let expired = reply(400, &[], "<Error><Code>ExpiredToken</Code></Error>");
    let (url, seen) = serve(vec![issued("first"), reply(200, &[], ""), expired, issued("second")]).await;
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = dir.path().join(name);
        write_atomically(&OsDisk, &path, text.as_bytes(), Permissions::OwnerOnly).map(|()| path).unwrap()
    };
    let token = write("token", "old\n");
    let config =
        format!("[profile pod]\nendpoint_url={url}\nrole_arn=R\nweb_identity_token_file={}", token.display());
    let (config_file, credentials_file) = (Some(write("config", &config)), Some(write("credentials", "")));
    let flags =
        Overrides { profile: Some("pod".into()), config_file, credentials_file, ..Overrides::default() };
    let client = flags.resolve_other("--profile").unwrap().client().unwrap();

    client.send(get()).await.unwrap();
    write("token", "new\n");
    client.send(Request::bucket(Method::POST, "bucket")).await.unwrap();
    let seen = seen.lock().unwrap();
    assert!(
        seen[0].1.body().ends_with(b"WebIdentityToken=old")
            && seen[3].1.body().ends_with(b"WebIdentityToken=new")
    );
    assert_eq!([1, 2, 4].map(|number| signer(&seen[number].1, "us-east-1")), ["first", "first", "second"]);
}
