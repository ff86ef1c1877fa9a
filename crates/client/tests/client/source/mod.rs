//! Reading a source, against replies captured from MinIO and SeaweedFS.

mod bucket;
mod read;
mod walk;

use bytes::Bytes;
use esker_client::source::{KeyVersions, S3Bucket, SourceBucket as _, SourceVersion};
use esker_client::{Body, Client, Policy, Transport, TransportError};
use futures::future::BoxFuture;
use http::{HeaderValue, Response};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Each request that contains the first text gets the captured reply that the second names.
type Rules<'a> = &'a [(&'static str, &'static str)];
type Answer = Box<dyn Fn(&str) -> Response<Bytes> + Send>;

/// Answers by a request's line: its method, target and selecting headers.
struct Store {
    answer: Mutex<Answer>,
    requests: Mutex<Vec<String>>,
}

impl Transport for Store {
    fn send(
        &self,
        request: http::Request<Body>,
    ) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        assert!(matches!(request.method().as_str(), "GET" | "HEAD"));
        assert!(!request.headers().contains_key("accept-encoding"));
        let mut line = format!("{} {}", request.method(), request.uri());
        for name in ["if-match", "range"] {
            if let Some(value) = request.headers().get(name) {
                line += &format!(" {name}={}", value.to_str().unwrap());
            }
        }
        let reply = {
            let answer = self.answer.lock().unwrap();
            (*answer)(&line)
        };
        self.requests.lock().unwrap().push(line);
        Box::pin(async move { Ok(reply.map(Body::from)) })
    }
}

impl Store {
    fn new(rules: Rules<'_>) -> (Arc<Store>, Client) {
        let store = Arc::new(Store { answer: Mutex::new(by_rules(rules)), requests: Mutex::default() });
        let client = Client::over(store.clone()).with_policy(Policy::once(Duration::from_secs(10)));
        (store, client)
    }

    fn follow(&self, rules: Rules<'_>) {
        self.answer_with(by_rules(rules));
    }

    fn answer_with(&self, answer: impl Fn(&str) -> Response<Bytes> + Send + 'static) {
        *self.answer.lock().unwrap() = Box::new(answer);
        self.requests.lock().unwrap().clear();
    }

    /// The requests since the answers were last set.
    fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

fn by_rules(rules: Rules<'_>) -> Answer {
    let rules = rules.to_vec();
    Box::new(move |line: &str| match rules.iter().find(|(part, _)| line.contains(*part)) {
        Some((_, name)) => captured(name),
        None => panic!("unexpected request: {line}"),
    })
}

/// A reply from `replies.txt`. A name such as `503` or `403 InvalidObjectState` makes up an error instead.
fn captured(name: &str) -> Response<Bytes> {
    if let Ok(status) = name[..3].parse::<u16>() {
        let document = format!("<Error><Code>{}</Code></Error>", name[3..].trim());
        return Response::builder().status(status).body(Bytes::from(document)).unwrap();
    }
    let (_, rest) = include_str!("replies.txt").split_once(format!("\n== {name}\n").as_str()).unwrap();
    let text = rest.split("\n== ").next().unwrap().trim_end();
    let (head, body) = text.split_once("\n\n").unwrap_or((text, ""));
    let mut lines = head.lines();
    let mut reply = Response::builder().status(lines.next().unwrap());
    for line in lines {
        let (name, value) = line.split_once(':').unwrap();
        reply = reply.header(name, HeaderValue::from_bytes(value.trim().as_bytes()).unwrap());
    }
    reply.body(Bytes::from_static(body.as_bytes())).unwrap()
}

async fn connect(rules: Rules<'_>) -> (Arc<Store>, S3Bucket) {
    let (store, client) = Store::new(rules);
    (store, S3Bucket::connect(client, "b").await.unwrap())
}

/// A bucket with Object Lock.
async fn minio() -> (Arc<Store>, S3Bucket) {
    connect(&[("max-buckets", "minio buckets"), ("?versions", "minio empty"), ("?object-lock", "minio lock")])
        .await
}

async fn seaweed() -> (Arc<Store>, S3Bucket) {
    connect(&[("?object-lock", "minio no object-lock"), ("?ownership", "weed ownership"), ("", "weed empty")])
        .await
}

fn listed(versions: KeyVersions) -> Vec<SourceVersion> {
    match versions {
        KeyVersions::Listed(versions) => versions,
        other => panic!("not listed: {other:?}"),
    }
}

/// The newest version of a key in a captured list.
async fn version(store: &Store, bucket: &S3Bucket, key: &str, list: &'static str) -> SourceVersion {
    store.follow(&[("?versions", list)]);
    listed(bucket.versions(key).await.unwrap()).remove(0)
}
