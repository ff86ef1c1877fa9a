//! Erasure coding: three nodes at 2+1 on one machine, against three nodes with three replicas.

pub(super) mod cost;
pub(super) mod speed;
pub(super) mod upkeep;

use super::compare::Subject;
use super::context::{Context, RunError};
use super::watch::{metric, until};
use crate::client::connection::Connection;
use crate::client::drive::{Until, Work};
use crate::client::setup::{make_bucket, spread};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use tokio::time::Instant;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// The size of a large object: two full blobs.
const LARGE: usize = 16 * MIB;
/// Clients of large objects, three for each node.
const CLIENTS: usize = 9;
pub(super) const CODED: &[&str] = &["--erasure", "2+1", "--accept-single-parity", "true"];
pub(super) const REPLICATED: &[&str] = &["--erasure", "off"];
pub(super) const CODED_ON_ARRIVAL: &str = "esker_erasure_arrival_coded_bytes_total";
const CODED_LATER: &str = "esker_erasure_coded_bytes_total";
pub(super) const FALLEN_BACK: &str = "esker_erasure_arrival_fallback_bytes_total";

/// The nodes of a cluster that serve requests, with a bucket.
struct Store(Vec<Process>);

impl Store {
    async fn new(cx: &Context, flags: &[&str]) -> Result<Store, RunError> {
        let store = Store(cx.cluster(3, flags)?);
        make_bucket(store.0[0].s3(), "bench").await?;
        store.await_service().await?;
        if flags.starts_with(CODED) {
            store.await_coding().await?;
        }
        Ok(store)
    }

    /// Waits until each node stores a blob, which it can't during an election.
    async fn await_service(&self) -> Result<(), RunError> {
        for node in &self.0 {
            until("a node to store a blob", async || probe(node).await).await?;
        }
        Ok(())
    }

    /// Waits until each node codes uploads, which needs an answer from all others first.
    async fn await_coding(&self) -> Result<(), RunError> {
        for node in &self.0 {
            let codes = async || Ok(probe(node).await? && metric(node, CODED_ON_ARRIVAL).await? > 0.0);
            until("a node to code uploads", codes).await?;
        }
        Ok(())
    }

    /// Has all replicas coded and deleted. Without `--detach`, the command would wait without a deadline.
    async fn convert(&self, cx: &Context) -> Result<(), RunError> {
        cx.command(&self.0[0], "admin erasure run --detach")?;
        let status = || cx.command(&self.0[0], "admin erasure status --json");
        let finished = async || Ok(status()?.replace(' ', "").contains(r#""finished":true"#));
        until("the end of the run", finished).await.map(drop)
    }

    fn subject<'a>(&'a self, call: &'a dyn Fn(u64) -> Call) -> Subject<'a> {
        Subject { processes: self.0.iter().collect(), work: Work::new(call) }
    }

    /// Stores the objects that [`get`] reads. Returns their number per second.
    async fn fill(&self, clients: usize, count: u64, size: usize) -> Result<f64, RunError> {
        let body = Payload::of_size(size);
        let call = |number| Call::put(format!("/bench/{size}/{number}"), &body);
        let begun = Instant::now();
        self.subject(&call).run(clients, Until::Requests(count)).await?;
        Ok(count as f64 / begun.elapsed().as_secs_f64())
    }

    /// A metric's sum over all nodes.
    async fn total(&self, name: &str) -> Result<f64, RunError> {
        let mut total = 0.0;
        for node in &self.0 {
            total += metric(node, name).await?;
        }
        Ok(total)
    }

    /// How much of the uploads was coded on arrival, in words.
    async fn coded_share(&self) -> Result<String, RunError> {
        let (coded, other) = (self.total(CODED_ON_ARRIVAL).await?, self.total(FALLEN_BACK).await?);
        Ok(format!("{:.0} % coded on arrival", 100.0 * coded / (coded + other)))
    }
}

/// PUTs of new objects.
fn put(size: usize) -> impl Fn(u64) -> Call {
    let body = Payload::of_size(size);
    move |number| Call::put(format!("/bench/{:016x}", spread(number)), &body)
}

/// GETs of the `count` objects of a size that [`Store::fill`] has stored.
fn get(count: u64, size: usize) -> impl Fn(u64) -> Call {
    move |number| Call::get(format!("/bench/{size}/{}", spread(number) % count))
}

/// Whether a node stores the smallest object that can be coded.
async fn probe(node: &Process) -> Result<bool, RunError> {
    let call = Call::put("/bench/probe", &Payload::of_size(256 * KIB));
    Ok(Connection::open(node.s3()).await?.call(&call, &[200, 503]).await?.status == 200)
}
