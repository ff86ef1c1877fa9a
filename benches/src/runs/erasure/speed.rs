//! The rates of requests, with both clusters taking turns.

use super::{CLIENTS, CODED, KIB, LARGE, MIB, REPLICATED, Store, get, put};
use crate::row::{Row, Target, Unit};
use crate::runs::compare::{take_short_turns, take_turns};
use crate::runs::context::{Context, RunError};
use crate::runs::texts;
use crate::sample::Series;
use rustix::process::Signal;

/// As many for each node, so that it does not matter which one leads.
pub(super) const SMALL_CLIENTS: usize = 15;
pub(super) const SMALL_OBJECTS: u64 = 200;
pub(super) const SMALL_SIZES: [usize; 2] = [4 * KIB, 64 * KIB];

pub(in crate::runs) async fn rate(cx: &Context) -> Result<Vec<Row>, RunError> {
    Ok(vec![puts(cx, &both(cx).await?, CLIENTS, LARGE, "", 1.6).await?])
}

/// Each load has clusters of its own, which keeps the data of a run small.
pub(in crate::runs) async fn writes(cx: &Context) -> Result<Vec<Row>, RunError> {
    let mut rows = Vec::new();
    for (clients, size, bound) in [(CLIENTS, MIB, 1.3), (1, LARGE, 1.2)] {
        rows.push(puts(cx, &both(cx).await?, clients, size, "", bound).await?);
    }
    for (signal, state) in [(Signal::KILL, ", a node down"), (Signal::STOP, ", a node hanging")] {
        let (mut stores, mut failed) = (both(cx).await?, Vec::new());
        for store in &mut stores {
            store.0[2].signal(signal)?;
            failed.push(store.0.pop());
            store.await_service().await?;
        }
        rows.push(puts(cx, &stores, CLIENTS, LARGE, state, 0.9).await?);
    }
    Ok(rows)
}

/// Clients ask a gateway without storage, so that replicas cross the network as shards do.
pub(in crate::runs) async fn reads(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (mut stores, size, count) = (both(cx).await?, cx.scale.large_bytes, 9);
    let mut gateways = Vec::new();
    for store in &stores {
        store.fill(3, count, size).await?;
        gateways.push(Store(vec![cx.join(&store.0[0], &["--roles", "gateway"])?]));
    }
    let (call, mut rows) = (get(count, size), Vec::new());
    for (nodes, state, bound) in [(3, "", 0.9), (2, ", a node down", 0.6)] {
        stores[0].0.truncate(nodes);
        gateways[0].await_service().await?;
        let mut subjects = [gateways[0].subject(&call), gateways[1].subject(&call)];
        subjects.iter_mut().for_each(|subject| subject.work.length = Some(size as u64));
        let series = take_turns(cx, CLIENTS, &[&subjects[0], &subjects[1]]).await?;
        rows.push(row("GET", CLIENTS, size, state, &series, bound));
    }
    Ok(rows)
}

pub(in crate::runs) async fn small(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (stores, mut rows) = (both(cx).await?, Vec::new());
    for size in SMALL_SIZES {
        for store in &stores {
            store.fill(SMALL_CLIENTS, SMALL_OBJECTS, size).await?;
        }
        for (method, call) in [("GET", &get(SMALL_OBJECTS, size) as &dyn Fn(_) -> _), ("PUT", &put(size))] {
            let subjects = [&stores[0].subject(call), &stores[1].subject(call)];
            let series = take_short_turns(cx, SMALL_CLIENTS, &subjects).await?;
            rows.push(row(method, SMALL_CLIENTS, size, "", &series, 0.97));
        }
    }
    Ok(rows)
}

async fn both(cx: &Context) -> Result<[Store; 2], RunError> {
    Ok([Store::new(cx, CODED).await?, Store::new(cx, REPLICATED).await?])
}

async fn puts(
    cx: &Context,
    [coded, replicated]: &[Store; 2],
    clients: usize,
    size: usize,
    state: &str,
    bound: f64,
) -> Result<Row, RunError> {
    let call = put(size);
    let series = take_turns(cx, clients, &[&coded.subject(&call), &replicated.subject(&call)]).await?;
    let row = row("PUT", clients, size, state, &series, bound);
    let measured = format!("{}; {}", row.measured, coded.coded_share().await?);
    Ok(row.measured(measured))
}

/// Compares the first series with the second, which is that of replicas.
pub(super) fn row(
    method: &str,
    clients: usize,
    size: usize,
    state: &str,
    series: &[Series],
    bound: f64,
) -> Row {
    let plural = if clients == 1 { "" } else { "s" };
    let what = format!("2+1, {method} {}, {clients} client{plural}{state}", texts::size(size));
    Row::new(what, series[0].ratio(&series[1], |sample| sample.rate), Unit::Times, Target::AtLeast(bound))
        .measured(texts::server(&series[0], size))
        .floor(format!("replicas {}", texts::server(&series[1], size)))
}
