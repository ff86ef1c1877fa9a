//! What requests cost: everything that all machines do meanwhile, less what they do in the same time when idle.

use super::NODES_MIN;
use super::cluster::LargeCluster;
use super::node::{Access, VOTERS};
use crate::clients::content::INLINE_BYTES_MAX;
use crate::clients::{Portion, Session, key};
use crate::world::machine::Machine;
use esker_checker::ReadOutcome;
use esker_index::query::GetGroupSummary;
use futures::future::try_join_all;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A multiple of the periods of all frequent timers, so that each window has the same idle work.
const WINDOW: Duration = Duration::from_secs(10);
/// The period of the slowest polls that ask every group.
const POLLS_WINDOW: Duration = Duration::from_secs(30);
/// The part of a window over which a client spreads its requests.
const SENDING_MILLIS: u64 = 8000;
/// Garbage is due and collected well within this.
pub(super) const GARBAGE_LIMIT: Duration = Duration::from_secs(120);

/// Messages, bytes, syncs, rows written, and keep-alive probes.
pub(super) type Counts = [f64; 5];

/// What a node's client does to each of its keys.
#[derive(Clone, Copy, Debug)]
pub(super) enum Request {
    PutInline,
    PutBlob,
    PutLarge,
    GetBlob,
    DeleteBlob,
}

/// The cost of one kind of work.
#[derive(Debug)]
pub(super) struct Cost {
    pub(super) name: &'static str,
    /// For each request, in the whole cluster.
    pub(super) each: Counts,
    /// The messages of the busiest node over the mean.
    pub(super) busiest: f64,
    /// The same without the voters of group 0, whose idle traffic varies by more than a node's requests cost in a large cluster.
    pub(super) busiest_other: f64,
}

#[derive(Debug)]
pub(super) struct Costs {
    /// For each second, the mean of the nodes that have no vote.
    pub(super) idle: Counts,
    /// The same for the busiest node.
    pub(super) idle_busiest: Counts,
    pub(super) requests: Vec<Cost>,
}

pub(super) fn count(cluster: &mut LargeCluster) -> Result<Costs, String> {
    let shape = cluster.shape;
    cluster.on_all(async |_, access: Access| {
        for session in &access.sessions {
            session.create(None).await.map_err(|error| error.to_string())?;
        }
        Ok(())
    })?;
    cluster.show_progress("the buckets are created");
    // Caches that are filled once are no cost of a request.
    send(cluster, Request::PutInline, 0)?;
    let idle = window(cluster, WINDOW, |_| Ok(()))?;
    let (mut requests, each_node) = (Vec::new(), shape.buckets() * shape.requests());
    for (name, request, keys) in [
        ("PUT, inline", Request::PutInline, 1),
        ("PUT, one blob", Request::PutBlob, 2),
        ("GET", Request::GetBlob, 2),
        ("DELETE", Request::DeleteBlob, 2),
    ] {
        cluster.show_progress(name);
        let busy = window(cluster, WINDOW, |cluster| send(cluster, request, keys))?;
        requests.push(cost(name, &difference(&busy, &idle), each_node));
    }
    // Garbage is due after a minute, which takes too long to simulate with the heartbeats of many groups.
    if shape.groups.is_none() {
        requests.push(cost("collecting its garbage", &collect_garbage(cluster, &idle)?, each_node));
    }
    // So many bytes would slow down a larger simulation.
    if shape.groups.is_none() && shape.nodes == NODES_MIN {
        let busy = window(cluster, WINDOW, |cluster| send(cluster, Request::PutLarge, 9))?;
        requests.push(cost("PUT, up to 256 KiB", &difference(&busy, &idle), each_node));
        // Healing begins without blobs.
        send(cluster, Request::DeleteBlob, 9)?;
        cluster.until(GARBAGE_LIMIT, "the large blobs are collected", |cluster| garbage(cluster) == 0)?;
    }
    // Now that the requests have opened connections.
    cluster.show_progress("idle");
    let length = if shape.groups.is_some() { POLLS_WINDOW } else { WINDOW };
    let idle = window(cluster, length, send_polls)?;
    let each_second =
        |counts: Counts, nodes: usize| counts.map(|count| count / nodes as f64 / length.as_secs_f64());
    let busiest = idle.iter().copied().max_by(|a, b| a[0].total_cmp(&b[0])).unwrap_or_default();
    let others = &idle[VOTERS..];
    Ok(Costs {
        idle: each_second(sum(others), others.len()),
        idle_busiest: each_second(busiest, 1),
        requests,
    })
}

/// Lets the nodes poll the further groups from now on.
fn send_polls(cluster: &mut LargeCluster) -> Result<(), String> {
    cluster
        .on_all(async |_, access: Access| {
            access.sends_polls.store(true, Ordering::Relaxed);
            Ok(())
        })
        .map(drop)
}

/// Has every running node send its requests for one set of keys, to all its buckets at once.
pub(super) fn send(cluster: &mut LargeCluster, request: Request, keys: u32) -> Result<(), String> {
    let count = cluster.shape.requests();
    let clients = async move |_, access: Access| {
        try_join_all(access.sessions.into_iter().map(|session| client(session, request, keys, count))).await
    };
    cluster.on_all(clients).map(drop)
}

async fn client(session: Session, request: Request, keys: u32, count: u32) -> Result<(), String> {
    let slot_millis = SENDING_MILLIS / u64::from(count);
    let began = Instant::now() + Duration::from_millis(session.objects.random.below(slot_millis));
    for number in 0..count {
        sleep_until(began + Duration::from_millis(slot_millis) * number).await;
        let sent = send_one(&session, request, u64::from(keys * count + number)).await;
        sent.map_err(|error| format!("{request:?} failed: {error}"))?;
    }
    Ok(())
}

async fn send_one(session: &Session, request: Request, number: u64) -> Result<(), String> {
    let (key, options, inline_max) = (key(number), session.options(0), INLINE_BYTES_MAX as u64);
    let lengths = match request {
        Request::PutInline => inline_max / 2..=inline_max,
        Request::PutBlob => 4 * inline_max..=5 * inline_max,
        Request::PutLarge => 200 << 10..=256 << 10,
        // It compares the bytes with those that were written.
        Request::GetBlob => match session.get(&key, None, Portion::Whole).await {
            Ok(ReadOutcome::NotFound) => return Err("the object is missing".to_owned()),
            read => return read.map(drop).map_err(|unread| format!("{unread:?}")),
        },
        Request::DeleteBlob => {
            return session.delete(&key, None, &options).await.map(drop).map_err(|error| error.to_string());
        }
    };
    session
        .put(&key, session.value_of_length(lengths), &options)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

/// The entries of garbage that are left.
pub(super) fn garbage(cluster: &LargeCluster) -> u64 {
    cluster.ask(&GetGroupSummary).unwrap_or_default().garbage_entries
}

/// Adds up the windows in which garbage was reclaimed.
fn collect_garbage(cluster: &mut LargeCluster, idle: &[Counts]) -> Result<Vec<Counts>, String> {
    let end = cluster.elapsed() + GARBAGE_LIMIT;
    let mut work = vec![Counts::default(); cluster.len()];
    while let before @ 1.. = garbage(cluster) {
        if cluster.elapsed() > end {
            return Err(format!("{before} entries of garbage were not collected"));
        }
        let busy = window(cluster, WINDOW, |_| Ok(()))?;
        if garbage(cluster) < before {
            work.iter_mut().zip(difference(&busy, idle)).for_each(|(all, more)| *all = sum(&[*all, more]));
        }
    }
    Ok(work)
}

/// What each machine does in a window that begins with `work`.
fn window(
    cluster: &mut LargeCluster,
    length: Duration,
    work: impl FnOnce(&mut LargeCluster) -> Result<(), String>,
) -> Result<Vec<Counts>, String> {
    let (before, end) = (cluster.machines().map(counts).collect::<Vec<_>>(), cluster.elapsed() + length);
    work(cluster)?;
    cluster.pass(end.checked_sub(cluster.elapsed()).ok_or("the requests took longer than their window")?)?;
    Ok(difference(&cluster.machines().map(counts).collect::<Vec<_>>(), &before))
}

fn counts(machine: &Machine) -> Counts {
    let (disk, (rows, row_syncs)) = (machine.disk().counters(), machine.engine().rows_and_syncs());
    let syncs = disk.syncs + disk.dir_syncs + row_syncs;
    let sent = machine.traffic.sent();
    [sent.messages, sent.bytes, syncs, rows, sent.probes].map(|count| count as f64)
}

fn cost(name: &'static str, work: &[Counts], requests_each_node: u32) -> Cost {
    let each = sum(work).map(|count| count.max(0.0) / work.len() as f64 / f64::from(requests_each_node));
    Cost { name, each, busiest: busiest_over_mean(work), busiest_other: busiest_over_mean(&work[VOTERS..]) }
}

fn busiest_over_mean(work: &[Counts]) -> f64 {
    work.iter().map(|counts| counts[0]).fold(0.0, f64::max) / (sum(work)[0] / work.len() as f64)
}

fn difference(more: &[Counts], less: &[Counts]) -> Vec<Counts> {
    more.iter().zip(less).map(|(more, less)| std::array::from_fn(|at| more[at] - less[at])).collect()
}

fn sum(all: &[Counts]) -> Counts {
    std::array::from_fn(|at| all.iter().map(|counts| counts[at]).sum())
}
