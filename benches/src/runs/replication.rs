//! Replication to a second node: how fast existing objects are sent, and how fast a scan finds them equal.

use super::context::{Context, RunError};
use super::watch::{settle, until};
use crate::client::connection::Connection;
use crate::client::setup::{configure, fill, make_bucket};
use crate::client::sign::{ACCESS_KEY, Call, Payload, SECRET_KEY};
use crate::process::Process;
use crate::row::{Row, Target, Unit, grouped};
use std::net::SocketAddr;
use tokio::time::Instant;

const LARGE_OBJECTS: u64 = 16;

pub(super) async fn run(cx: &Context) -> Result<Vec<Row>, RunError> {
    let row = |what: &str, amount: f64, seconds: f64| {
        Row::new(what, amount / seconds, Unit::Count, Target::Told)
            .measured(format!("{} in {seconds:.2} s", grouped(amount)))
    };
    let (count, large) = (cx.scale.events / 2, cx.scale.large_bytes);
    let [sent, compared] = scans(cx, count, 4 << 10).await?;
    let [streamed, _] = scans(cx, LARGE_OBJECTS, large).await?;
    Ok(vec![
        row("objects of 4 KiB replicated, per second", count as f64, sent),
        row("equal objects compared, per second", count as f64, compared),
        row(
            "MiB of large objects replicated, per second",
            (LARGE_OBJECTS * (large >> 20) as u64) as f64,
            streamed,
        ),
    ])
}

/// The seconds of the scan that sends so many objects, and of the next one.
async fn scans(cx: &Context, count: u64, size: usize) -> Result<[f64; 2], RunError> {
    let (source, far) = (cx.esker()?, cx.esker()?);
    for node in [&source, &far] {
        make_bucket(node.s3(), "bench").await?;
    }
    fill(source.s3(), count, &Payload::of_size(size), |number| format!("/bench/{number:016}")).await?;
    settle(&source).await?;
    let rules = format!(
        "<ReplicationConfiguration><Role>{}</Role><Rule><Prefix/><Status>Enabled</Status>\
         <ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>\
         <Destination><Bucket>arn:aws:s3:::bench</Bucket></Destination></Rule></ReplicationConfiguration>",
        add_target(cx, &source, far.s3()).await?
    );
    let mut seconds = [0.0; 2];
    for taken in &mut seconds {
        let start = Instant::now();
        Connection::open(source.s3())
            .await?
            .call(&configure("bench", "replication=", rules.clone()), &[200])
            .await?;
        *taken = (until("the scan", async || has_sent(&source, count).await).await? - start).as_secs_f64();
    }
    Ok(seconds)
}

/// Returns its ARN.
pub(super) async fn add_target(cx: &Context, source: &Process, far: SocketAddr) -> Result<String, RunError> {
    let body = format!(r#"{{"url":"s3+http://{far}","secret":"{ACCESS_KEY}:{SECRET_KEY}"}}"#);
    let add = Call { body: Payload::new(body), ..Call::new(http::Method::POST, "/_esker/Targets") };
    Connection::open(source.s3()).await?.call(&add.query("action=add&name=far"), &[200]).await?;
    let listed = cx.command(source, "target list")?;
    let arn = listed.split_whitespace().find(|word| word.starts_with("arn:"));
    arn.map(str::to_owned).ok_or_else(|| RunError::Wrong(format!("there is no target in {listed}")))
}

async fn has_sent(source: &Process, count: u64) -> Result<bool, RunError> {
    let list = Call::get("/_esker/Targets").query("action=list");
    let reply = Connection::open(source.s3()).await?.call(&list, &[200]).await?;
    let text = String::from_utf8_lossy(&reply.body);
    Ok(!text.contains("scanning") && text.contains(&format!(r#""delivered":{count},"#)))
}
