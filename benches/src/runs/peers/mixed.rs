//! A long, mixed load at a fixed rate: it shows the pauses that a store's background work causes.

use super::bodies::Bodies;
use super::stores::Store;
use crate::client::connection::Connection;
use crate::client::drive::{Until, Work};
use crate::client::setup::spread;
use crate::client::sign::Call;
use crate::process::cpu_of;
use crate::runs::context::{Context, RunError};
use crate::sample::Latencies;
use futures::future::try_join_all;
use http::Method;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Requests a second. All stores sustain it on two cores.
pub(super) const RATE: u32 = 300;
const CLIENTS: u32 = 30;
/// Objects that are read.
const OBJECTS: u64 = 1000;

/// What a store did under the load.
#[derive(Debug)]
pub(super) struct Mixed {
    pub(super) store: &'static str,
    /// By HTTP method.
    pub(super) latencies: BTreeMap<String, Latencies>,
    /// The cores that it kept busy, on average.
    pub(super) cores: f64,
    pub(super) memory_bytes: u64,
}

struct Run<'a> {
    store: &'a Store,
    /// Of 4 KiB, 256 KiB and 4 MiB.
    bodies: [Bodies; 3],
    /// The versions that were written and can be deleted, oldest first: paths and ids.
    written: RefCell<VecDeque<(String, String)>>,
    latencies: RefCell<BTreeMap<String, Latencies>>,
}

pub(super) async fn measure(cx: &Context, store: &Store) -> Result<Mixed, RunError> {
    let bodies = [4 << 10, 256 << 10, 4 << 20].map(Bodies::new);
    let run = Run { store, bodies, written: RefCell::default(), latencies: RefCell::default() };
    let fill = |number| run.put(format!("/bench/read-{number}"));
    let filler = store.subject(Work::new(&fill));
    filler.run(8, Until::Requests(OBJECTS)).await?;
    store.settle().await?;
    store.reset_memory_peak()?;

    let (cpu, begun) = (cpu_of(&filler.processes)?, Instant::now());
    try_join_all((0..CLIENTS).map(|client| run.client(client, begun, begun + cx.scale.mixed))).await?;
    Ok(Mixed {
        store: store.name,
        cores: (cpu_of(&filler.processes)? - cpu).div_duration_f64(begun.elapsed()),
        memory_bytes: store.memory_peak_bytes()?,
        latencies: run.latencies.take(),
    })
}

impl Run<'_> {
    /// Of a hundred objects, 80 are small, 19 of medium size, and one is large.
    fn put(&self, path: String) -> Call {
        let number = self.store.next_body();
        let size = match number % 100 {
            0 => 2,
            rest if rest % 5 == 0 => 1,
            _ => 0,
        };
        Call::put(path, &self.bodies[size].nth(number))
    }

    /// Half of the requests are GETs, a fifth each HEADs and PUTs, and a tenth delete a version for good.
    fn call(&self, number: u32) -> Call {
        let random = spread(number.into()) >> 32;
        let read = format!("/bench/read-{}", random / 10 % OBJECTS);
        let deleted = || self.written.borrow_mut().pop_front();
        let put = || self.put(format!("/bench/{:016x}", spread(number.into())));
        match random % 10 {
            0..5 => Call::get(read),
            5..7 => Call::new(Method::HEAD, read),
            7 => deleted().map_or_else(put, |(path, id)| {
                Call::new(Method::DELETE, path).query(format!("versionId={id}"))
            }),
            _ => put(),
        }
    }

    async fn client(&self, client: u32, begun: Instant, end: Instant) -> Result<(), RunError> {
        let nodes = &self.store.processes;
        let mut connection = Connection::open(nodes[client as usize % nodes.len()].s3()).await?;
        for number in (client..).step_by(CLIENTS as usize) {
            let mut due = begun + Duration::from_secs(number.into()) / RATE;
            if due >= end {
                break;
            }
            // A request that had to wait for the one before it counts from when it was due; the timer's lateness doesn't.
            if due > Instant::now() {
                sleep_until(due).await;
                due = Instant::now();
            }
            let call = self.call(number);
            let reply = connection.call(&call, &[200, 204]).await?;
            self.latencies.borrow_mut().entry(call.method.to_string()).or_default().add(due.elapsed());
            if call.method == Method::PUT {
                let id = reply.headers.get("x-amz-version-id").and_then(|id| id.to_str().ok());
                let id = id.ok_or_else(|| RunError::Wrong(format!("{} has no version", call.path)))?;
                self.written.borrow_mut().push_back((call.path, id.to_owned()));
            }
        }
        Ok(())
    }
}
