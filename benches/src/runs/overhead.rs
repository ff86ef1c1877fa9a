//! What a bucket policy, TLS, encryption or a change of the code costs small puts and gets: a node with it takes turns with a
//! node without.

use super::compare::{Subject, take_short_turns};
use super::context::{Context, RunError};
use super::texts;
use crate::client::connection::Connection;
use crate::client::drive::{Until, Work, drive};
use crate::client::setup::spread;
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::row::{Row, Target, Unit};
use esker_env::OsDisk;
use esker_tls::ClientTls;
use http::Method;
use std::path::Path;

const SIZE: usize = 4 << 10;
const CLIENTS: usize = 16;
const OBJECTS: u64 = 500;
const STATEMENTS: usize = 20;
const CERTIFICATES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/tls/testdata");

/// A node with a bucket of objects.
struct Node {
    process: Process,
    tls: Option<ClientTls>,
}

impl Node {
    async fn filled(process: Process, tls: Option<ClientTls>) -> Result<Node, RunError> {
        let (node, body) = (Node { process, tls }, Payload::of_size(SIZE));
        node.call(&Call::new(Method::PUT, "/bench"), 200).await?;
        let put = |number| Call::put(format!("/bench/old/{number}"), &body);
        drive(&[node.process.s3()], CLIENTS, &node.subject(&put).work, Until::Requests(OBJECTS)).await?;
        Ok(node)
    }

    async fn call(&self, call: &Call, status: u16) -> Result<(), RunError> {
        Connection::open_with(self.process.s3(), self.tls.as_ref()).await?.call(call, &[status]).await?;
        Ok(())
    }

    fn subject<'a>(&'a self, call: &'a dyn Fn(u64) -> Call) -> Subject<'a> {
        Subject::new(&self.process, Work { tls: self.tls.as_ref(), ..Work::new(call) })
    }
}

pub(super) async fn policy(cx: &Context) -> Result<Vec<Row>, RunError> {
    let node = Node::filled(cx.esker()?, None).await?;
    let statements: Vec<_> = (0..STATEMENTS).map(statement).collect();
    let policy = format!(r#"{{"Version":"2012-10-17","Statement":[{}]}}"#, statements.join(","));
    node.call(&Call::put("/bench", &Payload::new(policy)).query("policy="), 204).await?;
    // It is in force.
    node.call(&Call::get("/bench/team-1/plan"), 403).await?;
    compare(cx, &node, cx.esker()?, &format!("a policy of {STATEMENTS} statements"), Target::AtLeast(0.95))
        .await
}

/// A denial of the measured actions, so that every request is held against it. One in four comes down to its condition.
fn statement(number: usize) -> String {
    let scope = match number % 4 {
        0 => format!(
            r#""arn:aws:s3:::bench/*","Condition":{{"IpAddress":{{"aws:SourceIp":"192.0.2.{number}/30"}}}}"#
        ),
        _ => format!(r#""arn:aws:s3:::bench/team-{number}/*""#),
    };
    format!(
        r#"{{"Effect":"Deny","Principal":"*","Action":["s3:GetObject","s3:PutObject"],"Resource":{scope}}}"#
    )
}

pub(super) async fn tls(cx: &Context) -> Result<Vec<Row>, RunError> {
    let [chain, key, authority] =
        ["server.pem", "server.key", "authority.pem"].map(|name| format!("{CERTIFICATES}/{name}"));
    let trust = ClientTls::trusting(Some(Path::new(&authority)), &OsDisk);
    let trust = trust.map_err(|error| RunError::Wrong(error.to_string()))?;
    let process = cx.esker_with(cx.directory()?, &["--tls-cert", &chain, "--tls-key", &key])?;
    compare(cx, &Node::filled(process, Some(trust)).await?, cx.esker()?, "TLS", Target::Told).await
}

pub(super) async fn encryption(cx: &Context) -> Result<Vec<Row>, RunError> {
    let node = Node::filled(cx.encrypting_esker()?, None).await?;
    compare(cx, &node, cx.esker()?, "encryption", Target::AtLeast(0.95)).await
}

pub(super) async fn change(cx: &Context) -> Result<Vec<Row>, RunError> {
    let Some(baseline) = cx.baseline()? else { return Ok(Vec::new()) };
    let node = Node::filled(cx.esker()?, None).await?;
    compare(cx, &node, baseline, "the changes since the baseline", Target::Told).await
}

async fn compare(
    cx: &Context,
    node: &Node,
    plain: Process,
    what: &str,
    target: Target,
) -> Result<Vec<Row>, RunError> {
    let (plain, body) = (Node::filled(plain, None).await?, Payload::of_size(SIZE));
    let get: &dyn Fn(u64) -> Call = &|number| Call::get(format!("/bench/old/{}", spread(number) % OBJECTS));
    let put: &dyn Fn(u64) -> Call = &|number| Call::put(format!("/bench/new/{:016x}", spread(number)), &body);
    let mut rows = Vec::new();
    for (method, call) in [("GET", get), ("PUT", put)] {
        let series = take_short_turns(cx, CLIENTS, &[&node.subject(call), &plain.subject(call)]).await?;
        let (with, without) = (&series[0], &series[1]);
        let name = format!("{method} {}, {CLIENTS} clients, with {what}", texts::size(SIZE));
        let row = Row::new(name, with.ratio(without, |sample| sample.rate), Unit::Times, target);
        rows.push(
            row.measured(texts::server(with, SIZE))
                .floor(format!("without {}", texts::server(without, SIZE))),
        );
    }
    Ok(rows)
}
