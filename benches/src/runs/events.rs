//! Events: how fast the feed, a webhook and a queue pass them on, how soon, and what a reader costs a write.

use super::compare::{Subject, take_short_turns};
use super::context::{Context, RunError};
use super::texts;
use super::webhook::Webhook;
use crate::client::connection::{Connection, Reply};
use crate::client::drive::Work;
use crate::client::setup::{add_markers, make_bucket, spread};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::row::{Row, Target, Unit, Verdict, grouped};
use crate::sample::millis;
use esker_env::{Clock, SystemClock};
use futures::future::try_join_all;
use http::Method;
use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use std::time::Duration;

const SIZE: usize = 4 << 10;
const CLIENTS: usize = 16;
/// Between two PUTs of all clients together, while latency is measured.
const PACE: Duration = Duration::from_millis(2);
/// How long a backlog may take.
const PATIENCE: Duration = Duration::from_secs(300);

pub(super) async fn run(cx: &Context) -> Result<Vec<Row>, RunError> {
    let count = cx.scale.events;
    let mut rows = vec![feed(cx, count).await?];
    rows.extend(webhook(cx, count).await?);
    rows.extend([queue(cx, count).await?, writes(cx).await?]);
    Ok(rows)
}

async fn feed(cx: &Context, count: u64) -> Result<Row, RunError> {
    let esker = node(cx).await?;
    cx.command(&esker, "reader add bench reader")?;
    change(&esker, count).await?;
    let (mut connection, clock) = (Connection::open(esker.s3()).await?, SystemClock::new());
    let (mut after, mut read) = ("start".to_owned(), 0);
    while read < count {
        let call = Call::get("/bench").query(format!("after={after}&esker-changes="));
        let page = connection.call(&call, &[200]).await?;
        let changes =
            page.body.split(|byte| *byte == b'\n').filter(|line| line.starts_with(b"{\"position\""));
        match (changes.count(), strings(&page, "next").pop()) {
            (changes @ 1.., Some(next)) => (after, read) = (next, read + changes as u64),
            _ => return Err(RunError::Wrong(format!("the feed ends after {read} of {count} changes"))),
        }
    }
    Ok(rate("changes from the feed", count, clock.monotonic(), 100_000.0))
}

async fn webhook(cx: &Context, count: u64) -> Result<[Row; 2], RunError> {
    let (esker, mut webhook) = (node(cx).await?, Webhook::start().await?);
    cx.command(&esker, &format!("target add bench {}", webhook.url))?;
    backlog(cx, &esker, count).await?;
    webhook.delays(1).await?;
    let clock = SystemClock::new();
    webhook.delays(count - 1).await?;
    let speed = rate("events to a webhook", count - 1, clock.monotonic(), 5_000.0);

    let (body, start, puts) = (&Payload::of_size(SIZE), tokio::time::Instant::now(), count / 20);
    let (address, next) = (esker.s3(), &Cell::new(0_u32));
    let client = |_| async move {
        let mut connection = Connection::open(address).await?;
        while u64::from(next.get()) < puts {
            let number = next.replace(next.get() + 1);
            // sleep: the load has a fixed rate
            tokio::time::sleep_until(start + PACE * number).await;
            connection.call(&Call::put(format!("/bench/new/{number}"), body), &[200]).await?;
        }
        Ok::<_, RunError>(())
    };
    try_join_all((0..CLIENTS).map(client)).await?;
    let achieved = puts as f64 / start.elapsed().as_secs_f64();
    let mut delays = webhook.delays(puts).await?;
    let (p50, p99) = (millis(delays.quantile(0.5)), millis(delays.quantile(0.99)));
    let what = "commit to webhook at 500 PUT/s, p99";
    let latency = match achieved >= 0.95 / PACE.as_secs_f64() {
        true => Row::new(what, p99, Unit::Millis, Target::AtMost(50.0)),
        false => Row::without(what, Verdict::NotRun("the node did not keep up with the PUTs".to_owned())),
    };
    Ok([speed, latency.measured(format!("{achieved:.0} PUT/s, p50 {p50:.1} ms"))])
}

/// Each message is delivered, received and deleted.
async fn queue(cx: &Context, count: u64) -> Result<Row, RunError> {
    let esker = node(cx).await?;
    let create = sqs("CreateQueue", r#"{"QueueName":"bench"}"#.to_owned());
    let created = Connection::open(esker.s3()).await?.call(&create, &[200]).await?;
    let url = &strings(&created, "QueueUrl").concat();
    backlog(cx, &esker, count).await?;
    let (address, clock, deleted) = (esker.s3(), &SystemClock::new(), &RefCell::new(HashSet::new()));
    let done = || deleted.borrow().len() as u64;
    let (first, last) = (&Cell::new(None), &Cell::new(Duration::ZERO));
    let consumer = |_| async move {
        let mut connection = Connection::open(address).await?;
        let receive = format!(r#"{{"QueueUrl":"{url}","MaxNumberOfMessages":10,"WaitTimeSeconds":1}}"#);
        let receive = sqs("ReceiveMessage", receive);
        while done() < count {
            if clock.monotonic() > PATIENCE {
                return Err(RunError::Wrong(format!("{} of {count} messages have come", done())));
            }
            let received = connection.call(&receive, &[200]).await?;
            let handles = strings(&received, "ReceiptHandle");
            if handles.is_empty() {
                continue;
            }
            first.set(first.get().or(Some(clock.monotonic())));
            let entry = |(id, handle)| format!(r#"{{"Id":"{id}","ReceiptHandle":"{handle}"}}"#);
            let entries = handles.iter().enumerate().map(entry).collect::<Vec<_>>().join(",");
            let delete = format!(r#"{{"QueueUrl":"{url}","Entries":[{entries}]}}"#);
            let reply = connection.call(&sqs("DeleteMessageBatch", delete), &[200]).await?;
            if let Some(code) = strings(&reply, "Code").pop() {
                return Err(RunError::Wrong(format!("a message was not deleted: {code}")));
            }
            // The keys differ, so equal bodies are repeats.
            deleted.borrow_mut().extend(strings(&received, "MD5OfBody"));
            last.set(clock.monotonic());
        }
        Ok(())
    };
    try_join_all((0..CLIENTS).map(consumer)).await?;
    Ok(rate("messages through a queue", count, last.get() - first.get().unwrap_or_default(), 3_000.0))
}

async fn writes(cx: &Context) -> Result<Row, RunError> {
    let nodes = [node(cx).await?, node(cx).await?];
    cx.command(&nodes[0], "reader add bench reader")?;
    let body = Payload::of_size(SIZE);
    let put = |number: u64| Call::put(format!("/bench/{:016x}", spread(number)), &body);
    let [with, without] = nodes.each_ref().map(|node| Subject::new(node, Work::new(&put)));
    let series = take_short_turns(cx, CLIENTS, &[&with, &without]).await?;
    let ratio = series[0].ratio(&series[1], |sample| sample.rate);
    Ok(Row::new("PUT 4 KiB into a bucket with a reader", ratio, Unit::Times, Target::AtLeast(0.93))
        .measured(texts::server(&series[0], SIZE))
        .floor(format!("without {}", texts::server(&series[1], SIZE))))
}

async fn node(cx: &Context) -> Result<Process, RunError> {
    let esker = cx.esker()?;
    make_bucket(esker.s3(), "bench").await?;
    Ok(esker)
}

async fn change(esker: &Process, count: u64) -> Result<(), RunError> {
    Ok(add_markers(esker.s3(), "bench", count, 4, |number| format!("{:016x}", spread(number))).await?)
}

/// Makes changes while their delivery to the target `bench` is paused, and resumes it.
async fn backlog(cx: &Context, esker: &Process, count: u64) -> Result<(), RunError> {
    let rules = "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::bench:webhook</Queue>\
        <Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event></QueueConfiguration></NotificationConfiguration>";
    let put = Call::put("/bench", &Payload::new(rules)).query("notification=");
    // Without validation there is no test event.
    let put = put.header("x-amz-skip-destination-validation", "true");
    Connection::open(esker.s3()).await?.call(&put, &[200]).await?;
    let jobs = cx.command(esker, "job list")?;
    let id = jobs.split_whitespace().find(|word| word.starts_with("delivery:"));
    let id = id.ok_or_else(|| RunError::Wrong(format!("there is no delivery in {jobs}")))?;
    cx.command(esker, &format!("job pause {id}"))?;
    change(esker, count).await?;
    cx.command(esker, &format!("job resume {id}")).map(drop)
}

fn sqs(action: &str, arguments: String) -> Call {
    Call { body: Payload::new(arguments), ..Call::new(Method::POST, "/") }
        .header("content-type", "application/x-amz-json-1.0")
        .header("x-amz-target", format!("AmazonSQS.{action}"))
}

/// The values of all members of this name in compact JSON, as they are written there.
pub(super) fn strings(reply: &Reply, name: &str) -> Vec<String> {
    let (text, start) = (String::from_utf8_lossy(&reply.body), format!("\"{name}\":\""));
    text.split(&start).skip(1).filter_map(|rest| Some(rest.split_once('"')?.0.to_owned())).collect()
}

pub(super) fn rate(what: &str, count: u64, time: Duration, bound: f64) -> Row {
    Row::new(
        format!("{what}, per second"),
        count as f64 / time.as_secs_f64(),
        Unit::Count,
        Target::AtLeast(bound),
    )
    .measured(format!("{} in {:.2} s", grouped(count as f64), time.as_secs_f64()))
}
