//! What is retried and when a call gives up, on a scripted transport with simulated time.

use bytes::Bytes;
use esker_client::{Body, BodyError, Client, Error, Method, Policy, Request, Transport, TransportError};
use futures::future::{BoxFuture, pending};
use futures::stream::{self, StreamExt as _};
use http::Response;
use http_body::Frame;
use http_body_util::StreamBody;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::{Instant, advance};

/// Answers each request by the next word of a script, and with 200 after the last.
struct Script {
    words: Vec<&'static str>,
    requests: AtomicUsize,
}

impl Transport for Script {
    fn send(
        &self,
        request: http::Request<Body>,
    ) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        let word = *self.words.get(self.requests.fetch_add(1, Ordering::Relaxed)).unwrap_or(&"200");
        Box::pin(async move {
            match word {
                "no-server" => Err(TransportError::NoServer(word.into())),
                "not-sent" => Err(TransportError::NotSent(word.into())),
                "reset" => Err(TransportError::Interrupted(word.into())),
                "untrusted" => Err(TransportError::Permanent(word.into())),
                "stall" => pending().await,
                "stall-body" => {
                    let first = stream::iter([Ok::<_, BodyError>(Frame::data(Bytes::from("first")))]);
                    Ok(Response::new(Body::stream(StreamBody::new(first.chain(stream::pending())))))
                }
                "slow-line" => {
                    let mut body = request.into_body();
                    while body.chunk().await.unwrap().is_some() {
                        // sleep: time is simulated, and is the event.
                        tokio::time::sleep(Duration::from_secs(30)).await;
                    }
                    Ok(Response::default())
                }
                _ => {
                    let (status, code) = word.split_at(3);
                    let body = if code.is_empty() {
                        String::new()
                    } else {
                        format!("\n<Error><Code>{code}</Code></Error>")
                    };
                    let reply = Response::builder().status(status).header("retry-after", "7");
                    Ok(reply.body(Bytes::from(body).into()).unwrap())
                }
            }
        })
    }
}

fn scripted(words: &'static str) -> (Client, Arc<Script>) {
    let script = Arc::new(Script { words: words.split(' ').collect(), requests: AtomicUsize::new(0) });
    (Client::over(script.clone()).with_policy(Policy::BULK), script)
}

fn request(kind: &str) -> Request {
    let put = Request::new(Method::PUT, "/");
    match kind {
        "conditional PUT" => put.header("if-none-match", "*"),
        "streamed PUT" => put.stream(Body::stream(Body::from(Bytes::from("once")))),
        "repeatable POST" => Request::new(Method::POST, "/").repeatable(),
        "DELETE once" => Request::new(Method::DELETE, "/").done_if_retry_gets("NoSuchBucket"),
        method => Request::new(method.parse().unwrap(), "/"),
    }
}

#[tokio::test(start_paused = true)]
async fn only_what_is_safe_and_can_help_is_retried() {
    for (kind, words, requests, succeeds) in [
        ("PUT", "reset 400RequestTimeout stall 200InternalError 503 stall-body", 7, true),
        ("GET", "500 500 500 500 500 500 500", 7, false),
        ("GET", "400InvalidArgument", 1, false),
        ("GET", "untrusted", 1, false),
        ("GET", "no-server", 1, false),
        ("GET", "503 no-server", 3, true),
        ("GET", "200InternalError", 1, true),
        ("PUT", "200AccessDenied", 1, false),
        ("POST", "not-sent", 2, true),
        ("POST", "reset", 1, false),
        ("POST", "stall", 1, false),
        ("POST", "503ServiceUnavailable", 1, false),
        ("repeatable POST", "reset", 2, true),
        ("conditional PUT", "reset", 1, false),
        ("streamed PUT", "not-sent", 1, false),
        ("DELETE once", "reset 404NoSuchBucket", 2, true),
        ("DELETE once", "503ServiceUnavailable not-sent 404NoSuchBucket", 3, true),
        ("DELETE once", "404NoSuchBucket", 1, false),
        ("DELETE once", "not-sent 503SlowDown 404NoSuchBucket", 3, false),
        ("DELETE once", "reset 409BucketNotEmpty", 2, false),
    ] {
        let (client, script) = scripted(words);
        let outcome = client.send(request(kind)).await;
        let seen = (script.requests.load(Ordering::Relaxed), outcome.is_ok());
        assert_eq!(seen, (requests, succeeds), "{kind}, {words}: {outcome:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_creates_a_key_is_not_repeated_but_one_that_reads_is() {
    for (action, requests) in [("CreateAccessKey", 1), ("GetUser", 2)] {
        let (client, script) = scripted("reset 404NoSuchEntity");
        client.iam(action, &[]).await.unwrap_err();
        assert_eq!(script.requests.load(Ordering::Relaxed), requests, "{action}");
    }
}

#[tokio::test(start_paused = true)]
async fn pauses_follow_the_server_and_end_with_the_deadline() {
    let start = Instant::now();
    scripted("503").0.send(request("GET")).await.unwrap();
    assert_eq!(start.elapsed().as_secs(), 7);
    let client = scripted("503 503SlowDown").0.with_policy(Policy::INTERACTIVE);
    assert!(client.send(request("GET")).await.unwrap_err().is("SlowDown"));
    assert_eq!(start.elapsed().as_secs(), 14);
}

#[tokio::test(start_paused = true)]
async fn a_slow_upload_is_not_idle_but_has_an_overall_deadline() {
    let upload = |bytes| request("PUT").body(vec![0; bytes]);
    let (client, script) = scripted("slow-line");
    client.send(upload(1 << 20)).await.unwrap();
    assert_eq!(script.requests.load(Ordering::Relaxed), 1);
    assert!(matches!(scripted("slow-line").0.send(upload(4 << 20)).await, Err(Error::Unreachable { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_download_times_out_only_while_its_reader_waits() {
    let mut body = scripted("stall-body").0.open(request("GET")).await.unwrap().into_body();
    advance(Policy::BULK.total * 2).await;
    assert_eq!(body.chunk().await.unwrap().unwrap(), "first");
    let start = Instant::now();
    body.chunk().await.unwrap_err();
    assert_eq!(start.elapsed(), Policy::BULK.idle);
}

#[tokio::test(start_paused = true)]
async fn an_upload_without_an_etag_is_not_stored() {
    assert!(matches!(scripted("200").0.put_object("b", "k", "x".into()).await, Err(Error::Unreadable(_))));
}
