//! Snapshots and forks of a large bucket, and what many snapshots cost writes and removals.
//!
//! The buckets have no versioning, so every overwrite and every expiry removes a version.

use super::compare::{Subject, take_short_turns};
use super::context::{Context, RunError};
use super::past::against_present;
use super::texts;
use super::watch::{occupied_bytes, settle, until};
use crate::client::connection::Connection;
use crate::client::drive::Work;
use crate::client::setup::{configure, fill, spread};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::row::{Row, Target, Unit, grouped};
use crate::sample::{median, millis};
use http::Method;
use tokio::time::Instant;

/// The size of the objects that fill a bucket.
const TINY: usize = 100;
const SIZE: usize = 4 << 10;
const CLIENTS: usize = 16;
/// Keys of a page.
const PAGE: u64 = 1000;
const RULES: &str = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>old/</Prefix></Filter>\
    <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";

pub(super) async fn run(cx: &Context) -> Result<Vec<Row>, RunError> {
    let mut rows = large_bucket(cx).await?;
    rows.extend(many_snapshots(cx).await?);
    Ok(rows)
}

async fn with_bucket(esker: Process) -> Result<Process, RunError> {
    Connection::open(esker.s3()).await?.call(&Call::new(Method::PUT, "/bench"), &[200]).await?;
    Ok(esker)
}

fn snapshot(action: &str, name: &str) -> Call {
    Call::new(Method::POST, "/bench").query(format!("action={action}&esker-snapshots=&name={name}"))
}

async fn large_bucket(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (esker, keys, body) = (with_bucket(cx.esker()?).await?, cx.scale.forked_keys, Payload::of_size(TINY));
    let path = |number| format!("/bench/photos/{number:016}.jpg");
    fill(esker.s3(), keys, &body, path).await?;
    settle(&esker).await?;
    let mut rows = vec![take(cx, &esker).await?];
    // The first page of the snapshot then has only kept versions, and later pages none.
    fill(esker.s3(), PAGE, &body, path).await?;
    for (state, first) in [("kept", 0), ("unchanged", keys / 2)] {
        let buckets = ["/bench", "/bench--at-s0"];
        let gets = buckets.map(|bucket| Call::get(format!("{bucket}/photos/{:016}.jpg", first + 1)));
        let what = format!("GET from a snapshot, {state} object");
        rows.push(against_present(&esker, what, &gets, cx.scale.pairs * 20, 1.5).await?);
        let query = format!("list-type=2&start-after=photos%2F{first:016}");
        let lists = buckets.map(|bucket| Call::get(bucket).query(&query));
        let what = format!("page of a snapshot, {} {state} objects", grouped(PAGE as f64));
        rows.push(against_present(&esker, what, &lists, cx.scale.pairs, 1.5).await?);
    }
    rows.extend(fork(cx, &esker).await?);
    Ok(rows)
}

/// Takes the snapshots `s0`, `s1` and so on, each after one small PUT.
async fn take(cx: &Context, esker: &Process) -> Result<Row, RunError> {
    let (mut connection, body) = (Connection::open(esker.s3()).await?, Payload::of_size(SIZE));
    let mut times = [Vec::new(), Vec::new()];
    for number in 0..cx.scale.pairs {
        let calls =
            [Call::put(format!("/bench/small/{number}"), &body), snapshot("take", &format!("s{number}"))];
        for (call, times) in calls.iter().zip(&mut times) {
            let begun = Instant::now();
            connection.call(call, &[200]).await?;
            times.push(millis(begun.elapsed()));
        }
    }
    let [put, take] = times.map(median);
    let what = format!("taking a snapshot of {} keys", grouped(cx.scale.forked_keys as f64));
    Ok(Row::new(what, take / put, Unit::Times, Target::AtMost(2.0))
        .measured(format!("{take:.3} ms"))
        .floor(format!("PUT 4 KiB: {put:.3} ms")))
}

async fn fork(cx: &Context, esker: &Process) -> Result<[Row; 2], RunError> {
    let tables = esker.dir().map(|dir| dir.join("kv/keyspaces")).unwrap_or_default();
    let (keys, before) = (cx.scale.forked_keys as f64, occupied_bytes(&[&tables])?);
    let begun = Instant::now();
    cx.command(esker, "fork bench/photos/ fork --at s0")?;
    let seconds = begun.elapsed().as_secs_f64();
    settle(esker).await?;
    let bytes = (occupied_bytes(&[&tables])? - before) / keys;
    Ok([
        Row::new(format!("fork of {} keys", grouped(keys)), seconds, Unit::Seconds, Target::AtMost(60.0)),
        Row::new(
            "bytes of the index's tables for each key of a fork",
            bytes,
            Unit::Count,
            Target::AtMost(400.0),
        ),
    ])
}

/// Two nodes get the same objects. The first has as many snapshots as it can, of which only the last shows the expiring ones.
async fn many_snapshots(cx: &Context) -> Result<[Row; 3], RunError> {
    let nodes =
        [with_bucket(cx.esker_with_short_days()?).await?, with_bucket(cx.esker_with_short_days()?).await?];
    let (snapshots, objects) = (cx.scale.forked_keys / 1000, cx.scale.forked_keys / 10);
    let (mut connection, tiny) = (Connection::open(nodes[0].s3()).await?, Payload::of_size(TINY));
    for number in 1..snapshots {
        connection.call(&Call::put(format!("/bench/between/{number}"), &tiny), &[200]).await?;
        connection.call(&snapshot("take", &format!("s{number}")), &[200]).await?;
    }
    for node in &nodes {
        fill(node.s3(), objects, &tiny, |number| format!("/bench/old/{:016x}", spread(number))).await?;
    }
    Connection::open(nodes[0].s3()).await?.call(&snapshot("take", "last"), &[200]).await?;
    let with = format!("with {} snapshots", grouped(snapshots as f64));

    let [kept, removed] = [expire(&nodes[0], objects).await?, expire(&nodes[1], objects).await?];
    let lifecycle = Row::new(format!("lifecycle {with}"), kept / removed, Unit::Times, Target::AtLeast(0.7))
        .measured(format!("{} objects/s", grouped(kept)))
        .floor(format!("without: {} objects/s", grouped(removed)));
    let rate = release(&nodes[0], objects).await?;
    let release = Row::new(
        format!("versions released {with}, per second"),
        rate,
        Unit::Count,
        Target::AtLeast(10_000.0),
    );

    Connection::open(nodes[0].s3()).await?.call(&snapshot("take", "last"), &[200]).await?;
    let body = Payload::of_size(SIZE);
    let put = |number: u64| Call::put(format!("/bench/{:016x}", spread(number)), &body);
    let [many, none] = nodes.each_ref().map(|node| Subject::new(node, Work::new(&put)));
    let series = take_short_turns(cx, CLIENTS, &[&many, &none]).await?;
    let ratio = series[0].ratio(&series[1], |sample| sample.rate);
    let writes = Row::new(format!("PUT 4 KiB {with}"), ratio, Unit::Times, Target::AtLeast(0.98))
        .measured(texts::server(&series[0], SIZE))
        .floor(format!("without: {}", texts::server(&series[1], SIZE)));
    Ok([writes, lifecycle, release])
}

/// Has a lifecycle rule remove the objects below `old/`. Returns their number per second.
async fn expire(esker: &Process, objects: u64) -> Result<f64, RunError> {
    settle(esker).await?;
    let before = counted(esker, "current").await?;
    let rules = configure("bench", "lifecycle=", RULES.to_owned());
    Connection::open(esker.s3()).await?.call(&rules, &[200]).await?;
    // The job's own counter moves only at the end of a turn.
    let rate = rate_of(objects, async || Ok(before - counted(esker, "current").await?)).await?;
    Connection::open(esker.s3())
        .await?
        .call(&Call { method: Method::DELETE, ..Call::get("/bench").query("lifecycle=") }, &[204])
        .await?;
    Ok(rate)
}

/// Drops the snapshot that keeps those objects. Returns how many are released per second.
async fn release(esker: &Process, objects: u64) -> Result<f64, RunError> {
    settle(esker).await?;
    Connection::open(esker.s3()).await?.call(&snapshot("drop", "last"), &[200]).await?;
    rate_of(objects, async || Ok(objects as f64 - counted(esker, "snapshots").await?)).await
}

/// The count of a member of the bucket's usage. That of `snapshots` is left out once nothing is kept.
async fn counted(esker: &Process, member: &str) -> Result<f64, RunError> {
    let call = Call::get("/bench").query("esker-usage=");
    let usage = Connection::open(esker.s3()).await?.call(&call, &[200]).await?;
    let text = String::from_utf8_lossy(&usage.body);
    let rest = text.split_once(&format!(r#""{member}":{{"count":"#)).map(|(_, rest)| rest);
    Ok(rest.and_then(|rest| rest.split_once(',')?.0.parse().ok()).unwrap_or(0.0))
}

/// How fast `done` grows, from when it is first above 0 until it reaches `total`.
async fn rate_of(total: u64, done: impl AsyncFn() -> Result<f64, RunError>) -> Result<f64, RunError> {
    until("the job to start", async || Ok(done().await? > 0.0)).await?;
    let (first, begun) = (done().await?, Instant::now());
    let ended = until("the job to end", async || Ok(done().await? >= total as f64)).await?;
    Ok((total as f64 - first) / (ended - begun).as_secs_f64())
}
