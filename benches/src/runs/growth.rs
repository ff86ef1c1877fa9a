//! A node that has grown: rates, memory, a restart and a new replica with ten million versions, against a node with ten thousand.

use super::compare::{Subject, take_turns};
use super::context::{Context, RunError, metrics};
use super::histogram::Buckets;
use super::texts;
use super::watch::{metric, occupied_bytes, settle, until};
use crate::client::connection::Connection;
use crate::client::drive::Work;
use crate::client::setup::{fill, make_bucket, spread};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::row::{Row, Target, Unit, Verdict, grouped};
use crate::sample::Series;
use esker_env::{Clock, SystemClock};

const SIZE: usize = 4 << 10;
const CLIENTS: usize = 16;
/// Objects that both nodes have from the beginning, and that the compared GETs read.
const OBJECTS: u64 = 10_000;
/// The size of the objects that the node grows by.
const FILLER_SIZE: usize = 100;
const APPLIED: &str = "esker_metadata_applied_index";
const MIB: f64 = (1 << 20) as f64;
/// What the node tells of itself: how long applying took, or else from proposal to outcome.
const APPLY_METRICS: [&str; 2] =
    ["esker_metadata_apply_duration_seconds", "esker_metadata_proposal_duration_seconds"];

/// What the grown node does, and the small one in turns with it.
struct Compared {
    put: Vec<Series>,
    get: Vec<Series>,
    apply_p99: [String; 2],
}

pub(super) async fn run(cx: &Context) -> Result<Vec<Row>, RunError> {
    let Some(versions) = cx.scale.grown_versions else {
        let what = ["PUT and GET rates", "memory", "restart", "new replica"]
            .map(|what| format!("10,000,000 versions: {what}"));
        let rows = what.map(|what| Row::without(what, Verdict::NotRun("only with `--long`".to_owned())));
        return Ok(rows.into());
    };
    let objects = OBJECTS.min(versions / 10);
    let esker = small_node(cx, objects).await?;
    let (clock, filler) = (SystemClock::new(), Payload::of_size(FILLER_SIZE));
    let path = |number| format!("/bench/m/{:016x}", spread(number));
    fill(esker.s3(), versions, &filler, path).await?;
    let filled = versions as f64 / clock.monotonic().as_secs_f64();
    settle(&esker).await?;
    let any = |number: u64| Call::get(path(spread(number) % versions));
    let scattered = Subject::new(&esker, Work { length: Some(FILLER_SIZE as u64), ..Work::new(&any) });
    let scattered = take_turns(cx, CLIENTS, &[&scattered]).await?.remove(0);
    let Compared { put, get, apply_p99: [grown_p99, small_p99] } =
        compare(cx, [&esker, &small_node(cx, objects).await?], objects).await?;
    let (rss, peak) = (esker.rss_bytes()? as f64 / MIB, esker.rss_peak_bytes()? as f64 / MIB);
    let (esker, seconds) = restart(cx, esker).await?;
    settle(&esker).await?;
    let replica = add_replica(cx, &esker).await?;
    let count = grouped(versions as f64);
    let few = grouped(objects as f64);
    let rates = |what: &str, series: &[Series]| {
        let (grown, small) = (&series[0], &series[1]);
        let ratio = grown.ratio(small, |sample| sample.rate);
        Row::new(
            format!("{what} 4 KiB with {count} versions stored"),
            ratio,
            Unit::Times,
            Target::AtLeast(0.8),
        )
        .measured(texts::server(grown, SIZE))
        .floor(format!("with {few}: {}", texts::server(small, SIZE)))
    };
    Ok(vec![
        Row::without(format!("PUT {FILLER_SIZE} bytes up to {count} versions"), Verdict::Told)
            .measured(format!("{}/s", grouped(filled))),
        Row::without(format!("GET any of {count} versions"), Verdict::Told)
            .measured(texts::server(&scattered, FILLER_SIZE)),
        rates("PUT", &put),
        rates("GET", &get),
        Row::without(format!("p99 of applying with {count} versions"), Verdict::Told)
            .measured(grown_p99)
            .floor(format!("with {few}: {small_p99}")),
        Row::new(format!("memory with {count} versions"), rss, Unit::Mebibytes, Target::AtMost(1024.0))
            .floor(format!("at most {peak:.0} MiB")),
        Row::new(
            format!("restart after a kill with {count} versions"),
            seconds,
            Unit::Seconds,
            Target::AtMost(5.0),
        ),
        Row::without(format!("new replica of {count} versions"), Verdict::Told).measured(replica),
    ])
}

async fn small_node(cx: &Context, objects: u64) -> Result<Process, RunError> {
    let esker = cx.cluster(1, &[])?.remove(0);
    make_bucket(esker.s3(), "bench").await?;
    fill(esker.s3(), objects, &Payload::of_size(SIZE), |number| format!("/bench/{number:016x}")).await?;
    settle(&esker).await?;
    Ok(esker)
}

/// The nodes take turns, because a shared machine's speed drifts during the time that growing takes.
async fn compare(cx: &Context, nodes: [&Process; 2], objects: u64) -> Result<Compared, RunError> {
    let body = Payload::of_size(SIZE);
    let put = |number: u64| Call::put(format!("/bench/new/{:016x}", spread(number)), &body);
    let get = |number: u64| Call::get(format!("/bench/{:016x}", spread(number) % objects));
    let writers = nodes.map(|node| Subject::new(node, Work::new(&put)));
    let get = nodes.map(|node| Subject::new(node, Work { length: Some(SIZE as u64), ..Work::new(&get) }));
    let get = take_turns(cx, CLIENTS, &get.each_ref()).await?;
    let before = [metrics(nodes[0]).await?, metrics(nodes[1]).await?];
    let mut put = vec![Series::default(); nodes.len()];
    for _ in 0..cx.scale.rounds {
        for ((node, writer), series) in nodes.iter().zip(&writers).zip(&mut put) {
            series.0.push(writer.turn(cx, CLIENTS).await?.sample);
            // Its merges must not slow the other's turn.
            settle(node).await?;
        }
    }
    let after = [metrics(nodes[0]).await?, metrics(nodes[1]).await?];
    Ok(Compared { put, get, apply_p99: [0, 1].map(|node| apply_p99(&before[node], &after[node])) })
}

/// The 99th percentile of what came between two looks at the node's metrics, as far as buckets tell it, and of what.
fn apply_p99(before: &str, after: &str) -> String {
    let found = APPLY_METRICS.into_iter().find_map(|name| {
        let buckets = Buckets::parse(after, name).since(&Buckets::parse(before, name));
        Some((name, buckets.quantile(0.99)?))
    });
    found.map_or("not told".to_owned(), |(name, seconds)| format!("≤ {:.2} ms (`{name}`)", seconds * 1e3))
}

/// Kills the node. Returns its successor, and the seconds from the start of that to its first answer.
async fn restart(cx: &Context, esker: Process) -> Result<(Process, f64), RunError> {
    let host = esker.s3().ip();
    let dir = esker.kill()?.ok_or_else(|| RunError::Wrong("the node has no directory".to_owned()))?;
    let clock = SystemClock::new();
    let esker = cx.member_in(dir, host)?;
    Connection::open(esker.s3()).await?.call(&Call::get("/bench/0000000000000000"), &[200]).await?;
    Ok((esker, clock.monotonic().as_secs_f64()))
}

/// How long an empty node takes to get the whole index, as the replacement of a lost one does, and what it then holds.
async fn add_replica(cx: &Context, esker: &Process) -> Result<String, RunError> {
    let (applied, clock) = (metric(esker, APPLIED).await?, SystemClock::new());
    let new = cx.join(esker, &[])?;
    until("the new replica", async || Ok(metric(&new, APPLIED).await? >= applied)).await?;
    let (seconds, peak) = (clock.monotonic().as_secs_f64(), new.rss_peak_bytes()? as f64 / MIB);
    settle(&new).await?;
    let stored = occupied_bytes(new.dir().as_slice())? / MIB;
    Ok(format!("{seconds:.1} s, in at most {peak:.0} MiB of memory; {} MiB on disk", grouped(stored)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_applying_is_taken_before_that_of_proposals() {
        let proposal = "esker_metadata_proposal_duration_seconds_bucket{le=\"0.0025\"} 1\n";
        let apply = "esker_metadata_apply_duration_seconds_bucket{le=\"0.001\"} 1\n";
        assert!(apply_p99("", proposal).starts_with("≤ 2.50 ms"));
        assert!(apply_p99("", &format!("{proposal}{apply}")).starts_with("≤ 1.00 ms"));
        assert_eq!(apply_p99(apply, apply), "not told");
    }
}
