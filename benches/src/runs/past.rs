//! The past of a bucket: what reading it costs against the present, and what keeping it costs a write.

use super::compare::{Subject, take_short_turns};
use super::context::{Context, RunError};
use super::texts;
use crate::client::connection::Connection;
use crate::client::drive::Work;
use crate::client::setup::{add_markers, fill, make_bucket, spread};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::row::{Row, Target, Unit, grouped};
use crate::sample::{median, millis};
use esker_env::{Clock, SystemClock};

const SIZE: usize = 4 << 10;
const CLIENTS: usize = 16;
/// Keys of a page.
const PAGE: u64 = 1000;
/// Clients that add versions to one key: each adds one at a time.
const WRITERS: usize = 128;

pub(super) async fn views(cx: &Context) -> Result<Vec<Row>, RunError> {
    let esker = cx.esker()?;
    let mut rows = vec![page(cx, &esker).await?];
    make_bucket(esker.s3(), "long").await?;
    let (body, half) = (Payload::of_size(SIZE), cx.scale.versions_of_a_key / 2);
    // Three objects with delete markers between them, which fill a history in the fewest requests.
    for markers in [half, half, 0] {
        fill(esker.s3(), 1, &body, |_| "/long/key".to_owned()).await?;
        add_markers(esker.s3(), "long", markers, WRITERS, |_| "key".to_owned()).await?;
    }
    // Change 1 enabled versioning.
    for (which, change) in [("first", 2), ("middle", half + 3)] {
        let what = format!("GET as of the {which} of {} versions", grouped(2.0 * half as f64));
        let calls = [Call::get("/long/key"), Call::get(format!("/long--at-{change}/key"))];
        rows.push(against_present(&esker, what, &calls, cx.scale.pairs * 20, 1.5).await?);
    }
    Ok(rows)
}

/// Every key was overwritten once since the moment.
async fn page(cx: &Context, esker: &Process) -> Result<Row, RunError> {
    make_bucket(esker.s3(), "wide").await?;
    let keys = cx.scale.list_keys.min(2 * PAGE);
    for _ in 0..2 {
        fill(esker.s3(), keys, &Payload::none(), |number| format!("/wide/{number:08}")).await?;
    }
    let calls = ["/wide".to_owned(), format!("/wide--at-{}", keys + 1)]
        .map(|path| Call::get(path).query("list-type=2"));
    let what = format!("page of {} keys as of a moment", grouped(keys.min(PAGE) as f64));
    against_present(esker, what, &calls, cx.scale.pairs, 3.0).await
}

/// Times a call to the present and one to the past in turns.
pub(super) async fn against_present(
    esker: &Process,
    what: String,
    calls: &[Call; 2],
    pairs: usize,
    bound: f64,
) -> Result<Row, RunError> {
    let (mut connection, clock) = (Connection::open(esker.s3()).await?, SystemClock::new());
    let (mut times, mut keys) = ([Vec::new(), Vec::new()], [0, 0]);
    for turn in (0..2).cycle().take(2 * pairs) {
        let begun = clock.monotonic();
        let reply = connection.call(&calls[turn], &[200]).await?;
        times[turn].push(millis(clock.monotonic() - begun));
        keys[turn] = reply.elements("Key").len();
    }
    if keys[0] != keys[1] {
        return Err(RunError::Wrong(format!("present and past list {keys:?} keys")));
    }
    let [present, past] = times.map(median);
    Ok(Row::new(what, past / present, Unit::Times, Target::AtMost(bound))
        .measured(format!("{past:.3} ms"))
        .floor(format!("of the present: {present:.3} ms")))
}

/// A node that holds its upgrade keeps no past. Nor does it count usage or note authors, so the past costs at most this.
pub(super) async fn writes(cx: &Context) -> Result<Vec<Row>, RunError> {
    let nodes = [cx.esker()?, cx.esker_with(cx.directory()?, &["--hold-upgrade"])?];
    for node in &nodes {
        make_bucket(node.s3(), "bench").await?;
    }
    let body = Payload::of_size(SIZE);
    let put = |number: u64| Call::put(format!("/bench/{:016x}", spread(number)), &body);
    let [with, without] = nodes.each_ref().map(|node| Subject::new(node, Work::new(&put)));
    let series = take_short_turns(cx, CLIENTS, &[&with, &without]).await?;
    let ratio = series[0].ratio(&series[1], |sample| sample.rate);
    let row = Row::new("PUT 4 KiB into a bucket with a past", ratio, Unit::Times, Target::AtLeast(0.97));
    Ok(vec![
        row.measured(texts::server(&series[0], SIZE))
            .floor(format!("at format level 1: {}", texts::server(&series[1], SIZE))),
    ])
}
