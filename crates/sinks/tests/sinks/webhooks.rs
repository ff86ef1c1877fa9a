//! Webhooks over loopback sockets (changes 11).

use crate::{AUTHORITY, open};
use esker_env::{OsDisk, SystemClock};
use esker_sinks::{Message, SinkError};
use esker_tls::{CertificateFiles, ServerTls};
use futures::future::join_all;
use std::path::Path;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;

const BODY: &str = r#"{"a":1}"#;
const NO_CONTENT: &str = "HTTP/1.1 204 No Content\r\n\r\n";

fn message() -> Message {
    Message { id: "id-1".into(), key: "bucket/key".into(), body: BODY.into() }
}

async fn listen(scheme: &str) -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("{scheme}://{}/hook?token=hunter2", listener.local_addr().unwrap());
    (listener, url)
}

/// Reads a request, writes the reply, and returns the request.
async fn answer(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), reply: &str) -> String {
    let mut request = Vec::new();
    while !request.ends_with(BODY.as_bytes()) {
        assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0, "the request is complete");
    }
    stream.write_all(reply.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    String::from_utf8(request).unwrap()
}

/// The outcome of one send to a server with this reply, and the request. The server keeps the connection open.
async fn exchange(secret: &str, message: &Message, reply: &str) -> (Result<(), SinkError>, String) {
    let (listener, url) = listen("http").await;
    let sink = open(&url, Some(secret), None).unwrap();
    let server = async {
        let mut stream = listener.accept().await.unwrap().0;
        (answer(&mut stream, reply).await, stream)
    };
    let (outcome, (request, _stream)) = tokio::join!(sink.send(message), server);
    (outcome, request)
}

#[tokio::test]
async fn a_request_has_the_event_its_id_and_the_token() {
    let (outcome, request) = exchange("bearer:hunter2", &message(), NO_CONTENT).await;
    assert_eq!(outcome, Ok(()));
    for line in [
        "POST /hook?token=hunter2 HTTP/1.1",
        "content-type: application/json",
        "content-length: 7",
        "x-esker-event-id: id-1",
        "authorization: Bearer hunter2",
    ] {
        assert!(request.lines().any(|found| found == line), "{line}: {request}");
    }
    let odd = Message { id: "a\r\nb: c".into(), ..message() };
    let (outcome, request) = exchange("bearer:hunter2", &odd, NO_CONTENT).await;
    assert!(outcome.is_ok() && !request.contains("b: c"), "{request}");
}

#[tokio::test]
async fn a_secret_can_have_any_scheme_of_authorization() {
    // The first is the example of RFC 7617.
    for (secret, value) in [
        ("basic:Aladdin:open sesame", "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="),
        ("authorization:Splunk a:b", "Splunk a:b"),
    ] {
        let (_, request) = exchange(secret, &message(), NO_CONTENT).await;
        assert!(request.contains(&format!("authorization: {value}\r\n")), "{request}");
    }
}

#[tokio::test]
async fn the_signature_covers_the_time_and_the_body() {
    let (_, request) = exchange("hmac:hunter2", &message(), NO_CONTENT).await;
    // printf '1700000000.{"a":1}' | openssl dgst -sha256 -hmac hunter2
    let signature =
        "x-esker-signature: sha256=56b25cbf563812b38800e5f4dd1febfde087d36841155e70b3aa285517e1570a\r\n";
    assert!(
        request.contains(signature) && request.contains("x-esker-timestamp: 1700000000\r\n"),
        "{request}"
    );
    assert!(!request.contains("authorization"), "{request}");
}

#[tokio::test]
async fn other_replies_fail_without_a_retry_and_are_not_quoted() {
    for (reply, reason) in [
        ("HTTP/1.1 500 hunter2\r\ncontent-length: 7\r\n\r\nhunter2", "answered 500 Internal Server Error"),
        ("HTTP/1.1 307 Moved\r\nlocation: /hunter2\r\ncontent-length: 0\r\n\r\n", "not followed"),
        ("hunter2\r\n\r\n", "does not answer"),
    ] {
        let error = exchange("bearer:hunter2", &message(), reply).await.0.unwrap_err().0;
        assert!(error.contains(reason) && !error.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn a_reply_that_stalls_or_never_ends_is_a_confirmation() {
    let (head, message) = ("HTTP/1.1 200 OK\r\n\r\n", message());
    assert_eq!(exchange("hmac:k", &message, head).await.0, Ok(()));

    let (listener, url) = listen("http").await;
    let sink = open(&url, None, None).unwrap();
    let flood = async {
        let mut stream = listener.accept().await.unwrap().0;
        answer(&mut stream, head).await;
        let mut kibibytes = 0;
        while stream.write_all(&[0; 1024]).await.is_ok() {
            kibibytes += 1;
        }
        kibibytes
    };
    let (outcome, kibibytes) = tokio::join!(sink.send(&message), flood);
    assert!(outcome.is_ok() && kibibytes < 32 << 10, "{outcome:?} after {kibibytes} KiB");
}

#[tokio::test]
async fn a_silent_server_fails_at_the_deadline() {
    let (listener, url) = listen("http").await;
    let (sink, message) = (open(&url, None, None).unwrap(), message());
    let server = async {
        let mut stream = listener.accept().await.unwrap().0;
        answer(&mut stream, "").await;
        tokio::time::pause();
        stream
    };
    let (outcome, mut stream) = tokio::join!(sink.send(&message), server);
    assert!(outcome.unwrap_err().0.contains("within 10 s"));
    assert_eq!(stream.read(&mut [0]).await.unwrap(), 0, "the connection is closed");
}

#[tokio::test]
async fn the_65th_request_waits_and_reuses_a_connection() {
    let (listener, url) = listen("http").await;
    let (sink, message) = (open(&url, None, None).unwrap(), message());
    let server = async {
        let mut streams = Vec::new();
        for _ in 0..64 {
            let mut stream = listener.accept().await.unwrap().0;
            answer(&mut stream, "").await;
            streams.push(stream);
        }
        // A 65th connection is never accepted, so the last request has to follow on this one.
        streams[0].write_all(NO_CONTENT.as_bytes()).await.unwrap();
        answer(&mut streams[0], "").await;
        for stream in &mut streams {
            stream.write_all(NO_CONTENT.as_bytes()).await.unwrap();
        }
        streams
    };
    let (outcomes, _streams) = tokio::join!(join_all((0..65).map(|_| sink.send(&message))), server);
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
}

#[tokio::test(start_paused = true)]
async fn the_deadline_begins_after_the_wait_for_a_connection() {
    // Nothing is accepted, so each request takes its whole deadline.
    let (_listener, url) = listen("http").await;
    let (sink, message) = (open(&url, None, None).unwrap(), message());
    let start = tokio::time::Instant::now();
    let outcomes = join_all((0..65).map(|_| sink.send(&message))).await;
    assert!(outcomes.iter().all(Result::is_err), "{outcomes:?}");
    assert!(
        start.elapsed().as_secs() >= 20,
        "the last request had less than its 10 s: {:?}",
        start.elapsed()
    );
}

#[tokio::test]
async fn https_needs_the_right_ca() {
    let data = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../tls/testdata"));
    let files = CertificateFiles { chain: data.join("server.pem"), key: data.join("server.key") };
    let tls = ServerTls::open(files, Arc::new(OsDisk), Arc::new(SystemClock::new())).unwrap();
    let (listener, url) = listen("https").await;
    tokio::spawn(async move {
        loop {
            if let Ok(mut stream) = tls.accept(listener.accept().await.unwrap().0).await {
                answer(&mut stream, NO_CONTENT).await;
            }
        }
    });
    assert_eq!(open(&url, None, Some(AUTHORITY)).unwrap().send(&message()).await, Ok(()));
    let other = include_str!("../../../tls/testdata/self-signed.pem");
    let error = open(&url, None, Some(other)).unwrap().send(&message()).await.unwrap_err().0;
    assert!(error.contains("--target-ca") && !error.contains("hunter2"), "{error}");
}
