//! Background work: how fast replicas are converted and shards rebuilt, and what conversion costs requests.

use super::speed::{SMALL_CLIENTS, SMALL_OBJECTS, SMALL_SIZES, row};
use super::{CLIENTS, CODED_LATER, LARGE, MIB, REPLICATED, Store, get, put, until};
use crate::client::drive::Until;
use crate::row::{Row, Target, Unit, Verdict};
use crate::runs::context::{Context, RunError};
use crate::sample::Series;
use std::time::Duration;
use tokio::time::sleep;

const SET_CODE: &str = "admin cluster set --erasure 2+1 --accept-single-parity";
const REBUILT: &str = "esker_erasure_shards_rebuilt_total";
/// A conversion that commits nothing for this long has stopped.
const QUIET: Duration = Duration::from_secs(2);

/// Both are timed from the first blob to the last, and compared with the PUTs that stored the replicas.
pub(in crate::runs) async fn rates(cx: &Context) -> Result<Vec<Row>, RunError> {
    let flags = [REPLICATED, &["--move-rate", "100GiB/s", "--lost-after", "10s"]].concat();
    let (mut store, count) = (Store::new(cx, &flags).await?, cx.scale.stored_objects);
    let stored = store.fill(CLIENTS, count, LARGE).await? * (LARGE / MIB) as f64;
    cx.command(&store.0[0], SET_CODE)?;
    cx.command(&store.0[0], "admin erasure run --detach")?;
    let converted = growth(&store, CODED_LATER, (count * LARGE as u64) as f64).await? / MIB as f64;
    store.convert(cx).await?;

    // Every stripe loses one shard, which only the new node can take.
    store.0.truncate(2);
    store.await_service().await?;
    store.0.push(cx.join(&store.0[0], &flags[REPLICATED.len()..])?);
    let repaired = growth(&store, REBUILT, (count * 2) as f64).await? * (LARGE / 2 / MIB) as f64;
    let row = |(what, rate): (&str, f64)| {
        Row::new(what, rate / stored, Unit::Times, Target::AtLeast(0.7))
            .measured(format!("{rate:.0} MiB/s of blobs"))
            .floor(format!("PUT 16 MiB to replicas {stored:.0} MiB/s"))
    };
    Ok([("2+1, conversion", converted), ("2+1, repair of a node", repaired)].map(row).to_vec())
}

/// How much a counter grows per second, from when it starts until it reaches `end`.
async fn growth(store: &Store, counter: &str, end: f64) -> Result<f64, RunError> {
    let begun = until(counter, async || Ok(store.total(counter).await? > 0.0)).await?;
    let first = store.total(counter).await?;
    let ended = until(counter, async || Ok(store.total(counter).await? >= end)).await?;
    Ok((end - first) / (ended - begun).as_secs_f64())
}

/// Blobs that are under way when conversion is paused are still finished, which takes seconds.
async fn await_quiet(store: &Store) -> Result<(), RunError> {
    let is_quiet = async || {
        let before = store.total(CODED_LATER).await?;
        sleep(QUIET).await;
        Ok(store.total(CODED_LATER).await? <= before)
    };
    until("conversion to pause", is_quiet).await.map(drop)
}

/// One cluster, whose conversion is paused for every other turn: it would slow a second cluster down just as much.
pub(in crate::runs) async fn meanwhile(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (store, count) = (Store::new(cx, REPLICATED).await?, cx.scale.stored_objects);
    store.fill(CLIENTS, count, LARGE).await?;
    for size in SMALL_SIZES {
        store.fill(SMALL_CLIENTS, SMALL_OBJECTS, size).await?;
    }
    let calls = SMALL_SIZES.map(|size| (size, get(SMALL_OBJECTS, size), put(size)));
    let mut loads = Vec::new();
    for (size, get, put) in &calls {
        for (method, subject) in [("GET", store.subject(get)), ("PUT", store.subject(put))] {
            loads.push((method, *size, subject, [Series::default(), Series::default()]));
        }
    }
    // Long enough for a blob and the rest after it.
    let turn = Until::Time { warm_up: cx.scale.warm_up, counted: cx.scale.counted };
    let ended = async || Ok::<_, RunError>(store.total(CODED_LATER).await? >= (count * LARGE as u64) as f64);
    cx.command(&store.0[0], &format!("{SET_CODE} --erasure-after 0s"))?;
    for _ in 0..cx.scale.rounds {
        for (side, command) in ["job resume coding", "job pause coding"].into_iter().enumerate() {
            let before = store.total(CODED_LATER).await?;
            cx.command(&store.0[0], command)?;
            if side == 0 {
                // Under load, as the turns are: the blobs that an idle node begins are finished at full speed.
                let has_begun = async || {
                    loads[0].2.run(SMALL_CLIENTS, turn).await?;
                    Ok(store.total(CODED_LATER).await? > before || ended().await?)
                };
                until("conversion", has_begun).await?;
            } else {
                await_quiet(&store).await?;
            }
            for (_, _, subject, series) in &mut loads {
                series[side].0.push(subject.run(SMALL_CLIENTS, turn).await?.sample);
            }
        }
        if ended().await? {
            loads
                .iter_mut()
                .flat_map(|load| &mut load.3)
                .for_each(|series| series.0.truncate(series.0.len() - 1));
            break;
        }
    }
    let row = |(method, size, _, series): &(&str, usize, _, [Series; 2])| {
        let row = row(method, SMALL_CLIENTS, *size, ", during conversion", series, 0.7);
        match series[0].0.is_empty() {
            true => Row::without(row.what, Verdict::NotRun("the conversion ended too soon".to_owned())),
            false => row,
        }
    };
    Ok(loads.iter().map(row).collect())
}
