//! Sends random requests as any user or none, whether or not they are allowed. Most bodies stall.

use super::judge::Visit;
use super::model::{Caller, Need, Right, Route};
use super::{SNAPSHOT, bucket_name};
use crate::clients::Session;
use crate::clients::content::{HEADER, INLINE_BYTES_MAX, bytes, length};
use crate::clients::s3::{Failure, Reply, S3Client};
use crate::scenarios::wait;
use crate::world::deal::pick;
use crate::world::gateway::Gateway;
use bytes::Bytes;
use esker_checker::Value;
use esker_client::{Method, Request};
use esker_env::Random as _;
use futures::future::join_all;
use http::{HeaderMap, HeaderName, HeaderValue};
use std::sync::Arc;
use std::time::Duration;

/// At each gateway.
const VISITORS: usize = 3;
const PAUSE_MILLIS_MAX: u64 = 400;
/// The longest outlasts a gateway's knowledge of users.
const STALLS_MILLIS: [u64; 8] = [0, 0, 0, 150, 1_500, 3_000, 3_000, 8_000];
/// Visitors are among so many of the newest users.
pub(super) const USERS: usize = 4;
/// A key's name says how its objects are encrypted.
pub(super) const KEYS: [&str; 4] = ["hr/plain", "open/kms", "hr/sse-c", "open/plain"];
const CUSTOMER_KEY: [(&str, &str); 3] = [
    ("algorithm", "AES256"),
    ("key", "a2tra2tra2tra2tra2tra2tra2tra2tra2tra2tra2s="),
    ("key-md5", "mT2HRsMGJ5IX5C+0rreZ8Q=="),
];
const VALUE_BYTES_MAX: u64 = 32 << 10;
const TAGGING: &str = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";

/// Runs a gateway's visitors until clients are told to stop.
pub async fn run(s3: &S3Client, session: &Session) {
    let visitor = async |_| {
        while wait(&s3.host, PAUSE_MILLIS_MAX).await {
            visit(s3, session).await;
        }
    };
    join_all((0..VISITORS).map(visitor)).await;
}

async fn visit(s3: &S3Client, session: &Session) {
    let (host, tenants) = (&*s3.host, &s3.host.plan.tenants);
    let Some(name) = tenants.state().names.len().checked_sub(1) else { return };
    let user = draw_user(host, name);
    let s3 = s3.signing_with(user.map(|user| tenants.state().users[user].0.clone()));
    let value = new_value(session);
    let (mut request, needs, body) = draw(host, &bucket_name(name), value);
    let is_bound_late = needs[0].right == Right::Write && length(value) <= INLINE_BYTES_MAX;
    let visit = Visit { user, name, needs, is_bound_late, sent: host.time.elapsed(), body: Arc::default() };
    if let Some(body) = body {
        let stall = Duration::from_millis(pick(&host.random, &STALLS_MILLIS));
        request = request.checked_body(body.clone()).stream(s3.stalling(body, stall, &visit.body));
    }
    let reply = s3.send(request).await;
    let verdict = visit.judge(&tenants.state(), reply.as_ref().err(), host.time.elapsed());
    host.note(format_args!("user {user:?} needs {:?}: {verdict:?}", visit.needs));
    match check_data(host, &visit, value, &reply).and(verdict) {
        Ok(event) => host.oracle.saw(event),
        Err(what) => host.oracle.wrong(what),
    }
}

/// Favours those who may read the bucket, since only a request that was let in can be overtaken by a change.
fn draw_user(host: &Gateway, name: usize) -> Option<usize> {
    let state = host.plan.tenants.state();
    let users: Vec<_> = (0..state.users.len()).rev().take(USERS).map(Some).chain([None]).collect();
    let may_read = |user: &Option<usize>| {
        let caller = user.map_or(Some(Caller::STRANGER), |user| state.users[user].1.latest());
        let read = Need { right: Right::Read, route: Route::Plain, key: "" };
        caller.zip(state.names[name].latest()).is_some_and(|(caller, bucket)| caller.may(bucket, read))
    };
    let any = || pick(&host.random, &users);
    std::iter::repeat_with(any).take(3).find(may_read).unwrap_or_else(any)
}

pub(super) fn new_value(session: &Session) -> Value {
    session.value_of_length(1..=VALUE_BYTES_MAX)
}

/// A request, what it needs, and its body.
fn draw(host: &Gateway, bucket: &str, value: Value) -> (Request, Vec<Need>, Option<Bytes>) {
    let (random, key) = (&host.random, pick(&host.random, &KEYS));
    let past = if host.plan.scale.features.snapshots { Route::Snapshot } else { Route::View };
    let route = pick(random, &[Route::Plain, Route::Plain, Route::Version, Route::View, past, past]);
    let (view, names_version) = match route {
        Route::View => (format!("{bucket}--at-{}", 2 + random.below(4)), false),
        Route::Snapshot => (format!("{bucket}--at-{SNAPSHOT}"), false),
        Route::Plain | Route::Version => (bucket.to_owned(), route == Route::Version),
    };
    let plain = |right| Need { right, route: Route::Plain, key };
    match random.below(14) {
        0..6 => {
            let get = Request::object(Method::GET, &view, key).headers(customer_key("x-amz", key));
            (
                get.query_some("versionId", names_version.then_some("null")),
                vec![Need { route, ..plain(Right::Read) }],
                None,
            )
        }
        6 => {
            let list = Request::bucket(Method::GET, &view).flag(if names_version {
                "versions"
            } else {
                "list-type=2"
            });
            (list, vec![Need { route, ..plain(Right::List) }], None)
        }
        7 => {
            let source = pick(random, &KEYS.into_iter().filter(|other| *other != key).collect::<Vec<_>>());
            let copy = put(host, bucket, key, value).header("x-amz-copy-source", &format!("{view}/{source}"));
            let read = Need {
                right: Right::Read,
                route: if names_version { Route::Plain } else { route },
                key: source,
            };
            (copy.headers(customer_key("x-amz-copy-source", source)), vec![read, plain(Right::Write)], None)
        }
        8..11 => (put(host, bucket, key, value), vec![plain(Right::Write)], Some(bytes(value))),
        11 | 12 => {
            let body = format!("<Delete><Object><Key>{key}</Key></Object></Delete>");
            (
                Request::bucket(Method::POST, bucket).flag("delete"),
                vec![plain(Right::Delete)],
                Some(body.into()),
            )
        }
        _ => (
            Request::bucket(Method::PUT, bucket).flag("tagging"),
            vec![plain(Right::Configure)],
            Some(TAGGING.into()),
        ),
    }
}

/// The head of a write.
pub(super) fn put(host: &Gateway, bucket: &str, key: &str, value: Value) -> Request {
    let mode = if key.ends_with("kms") && host.oracle.must_be_encrypted(value) { "aws:kms" } else { "" };
    let put = Request::object(Method::PUT, bucket, key).header(HEADER, &value.0.to_string());
    put.header("x-amz-server-side-encryption", mode).headers(customer_key("x-amz", key))
}

fn customer_key(prefix: &str, key: &str) -> HeaderMap {
    let header = |(name, value)| {
        let name = HeaderName::try_from(format!("{prefix}-server-side-encryption-customer-{name}"));
        (name.expect("a good name"), HeaderValue::from_static(value))
    };
    CUSTOMER_KEY.into_iter().filter(|_| key.ends_with("sse-c")).map(header).collect()
}

/// A read returns the bytes of a write that was not refused.
fn check_data(
    host: &Gateway,
    visit: &Visit,
    sent: Value,
    reply: &Result<Reply, Failure>,
) -> Result<(), String> {
    let mut state = host.plan.tenants.state();
    match (&visit.needs[..], reply) {
        ([Need { right: Right::Write, .. }], Err(failure)) if !failure.is_in_doubt() => {
            state.refused.insert(sent);
        }
        ([Need { right: Right::Read, route, key }], Ok(reply)) => {
            state.read.insert(reply.value(usize::MAX)?);
            let events = [
                (*route == Route::View, "view read"),
                (*route == Route::Snapshot, "snapshot read by a visitor"),
                (key.ends_with("sse-c"), "SSE-C read"),
                (reply.header("x-amz-server-side-encryption") == "aws:kms", "SSE-KMS read"),
            ];
            events.iter().filter(|(is, _)| *is).for_each(|(_, event)| host.oracle.saw(event));
        }
        _ => {}
    }
    let both = state.read.intersection(&state.refused).next();
    both.map_or(Ok(()), |value| Err(format!("{value} was read, although its write was refused")))
}
