//! The loads of one kind of request, with their targets.

use super::bodies::Bodies;
use super::limits::Limit;
use super::report::{Comparison, Figures};
use super::setup::{Layout, Scheme, Setup};
use super::stores::{Role, Store};
use crate::client::drive::{Until, Work};
use crate::client::setup::spread;
use crate::client::sign::Call;
use crate::runs::context::{Context, RunError};
use crate::runs::texts;
use crate::sample::{Sample, Series};
use std::fmt;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// The most objects that GETs read.
const OBJECTS_MAX: usize = 4096;
/// The most keys on a page of a list.
const PAGE_KEYS: u64 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    /// Of a new key.
    Put,
    /// Of an object that was read before.
    Get,
    /// Of each object once, after the store's files were dropped from the page cache.
    UncachedGet,
    /// Of the first page of those objects, up to 1,000.
    List,
    /// The same once, after the store's files were dropped from the page cache.
    UncachedList,
}

#[derive(Debug)]
pub(super) struct Load {
    request: Request,
    pub(super) size: usize,
    clients: usize,
    /// Esker's rate over the best peer's by HTTP: on one node, on six disks, on three nodes, and on three with replicas.
    targets: [Option<f64>; 4],
}

/// In the order of their sizes. GETs come first, while the stores are idle.
const LOADS: [Load; 12] = {
    const fn load(request: Request, size: usize, clients: usize, targets: [Option<f64>; 4]) -> Load {
        Load { request, size, clients, targets }
    }
    [
        load(Request::Get, 4 * KIB, 16, [Some(6.0), Some(5.0), Some(10.0), None]),
        load(Request::Put, 4 * KIB, 1, [Some(2.5), None, Some(2.0), None]),
        load(Request::Put, 4 * KIB, 16, [Some(6.0), Some(8.0), Some(7.0), None]),
        load(Request::UncachedGet, 64 * KIB, 16, [None; 4]),
        load(Request::Put, 64 * KIB, 16, [Some(3.5), Some(3.5), Some(3.0), None]),
        load(Request::Get, MIB, 8, [Some(2.0), Some(1.6), Some(1.6), None]),
        load(Request::UncachedGet, MIB, 8, [None; 4]),
        load(Request::Put, MIB, 8, [Some(2.0), Some(2.0), Some(1.5), None]),
        load(Request::Get, 16 * MIB, 4, [Some(1.5), Some(1.2), Some(1.2), None]),
        load(Request::UncachedGet, 16 * MIB, 4, [None; 4]),
        load(Request::Put, 16 * MIB, 1, [Some(1.3), None, Some(1.2), None]),
        load(Request::Put, 16 * MIB, 4, [Some(1.5), Some(1.6), Some(1.2), Some(0.7)]),
    ]
};

/// On spinning disks, in the same order.
const SPINNING_LOADS: [Load; 5] = {
    const fn load(request: Request, size: usize, clients: usize, target: f64) -> Load {
        Load { request, size, clients, targets: [Some(target), None, None, None] }
    }
    [
        load(Request::List, 4 * KIB, 4, 10.0),
        load(Request::UncachedList, 4 * KIB, 1, 10.0),
        load(Request::Put, 4 * KIB, 16, 10.0),
        load(Request::UncachedGet, 16 * MIB, 4, 1.0),
        load(Request::Put, 16 * MIB, 4, 1.0),
    ]
};

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let request = match self.request {
            Request::Put => "PUT",
            Request::Get => "GET",
            Request::UncachedGet => "uncached GET",
            Request::List => "list of objects of",
            Request::UncachedList => "uncached list of objects of",
        };
        let plural = if self.clients == 1 { "" } else { "s" };
        write!(f, "{request} {}, {} client{plural}", texts::size(self.size), self.clients)
    }
}

impl Load {
    pub(super) fn of(setup: Setup) -> &'static [Load] {
        if setup.layout == Layout::Spinning { &SPINNING_LOADS } else { &LOADS }
    }

    /// Lets the stores take turns.
    pub(super) async fn measure(
        &self,
        cx: &Context,
        setup: Setup,
        stores: &[Store],
    ) -> Result<Comparison, RunError> {
        let bodies = Bodies::new(self.size);
        let mut before = Vec::new();
        for store in stores {
            self.prepare(cx, store, &bodies).await.map_err(|error| store.failed(&error))?;
            store.reset_memory_peak()?;
            // GETs read what was stored before them.
            let uploads = if self.request == Request::Put { self.uploads(store).await? } else { (0.0, 0.0) };
            before.push((store.disk_bytes()?, store.bodies.get(), uploads));
        }
        let mut series = vec![Series::default(); stores.len()];
        let mut limits: Vec<_> =
            self.limits(setup.layout).iter().map(|limit| (*limit, Series::default())).collect();
        for round in 0..cx.scale.rounds {
            let mut order: Vec<_> = stores.iter().zip(&mut series).collect();
            // So that no store always inherits the machine from the same other one.
            if round % 2 == 1 {
                order.reverse();
            }
            for (store, series) in order {
                let turn = self.turn(cx, store, &bodies).await;
                series.0.push(turn.map_err(|error| store.failed(&error))?);
            }
            for (limit, series) in &mut limits {
                let rate = limit.measure(cx, setup.layout, self.clients)? / self.size as f64;
                series.0.push(Sample { rate, ..Sample::default() });
            }
            // So that the next store does not pay for removing the limits' files.
            stores[0].flush()?;
        }
        let mut figures = Vec::new();
        for ((store, series), (disk_bytes, sent, earlier)) in stores.iter().zip(series).zip(before) {
            let stored_bytes = (store.bodies.get() - sent) as f64 * self.size as f64;
            let added_bytes = store.disk_bytes()? - disk_bytes;
            let (codable, uncoded) = self.uploads(store).await?;
            figures.push(Figures {
                store: store.name,
                role: store.role,
                series,
                target: self.target(setup, store.role),
                memory_bytes: store.memory_peak_bytes()?,
                disk_per_byte: (self.request == Request::Put).then(|| added_bytes / stored_bytes),
                uncoded_share: (uncoded - earlier.1) / f64::max(codable - earlier.0, 1.0),
            });
        }
        Ok(Comparison { setup, load: self.to_string(), size: self.size, figures, limits })
    }

    async fn uploads(&self, store: &Store) -> Result<(f64, f64), RunError> {
        if self.size >= MIB { store.codable_and_uncoded().await } else { Ok((0.0, 0.0)) }
    }

    fn limits(&self, layout: Layout) -> &'static [Limit] {
        match self.request {
            _ if self.size < MIB || layout == Layout::Spinning => &[],
            Request::Put => &[Limit::DiskWrite, Limit::Md5, Limit::Upload],
            Request::Get => &[Limit::Download],
            Request::UncachedGet => &[Limit::DiskRead, Limit::Download],
            Request::List | Request::UncachedList => &[],
        }
    }

    fn target(&self, setup: Setup, role: Role) -> Option<f64> {
        match (role, setup.layout) {
            _ if setup.scheme == Scheme::Https => None,
            (Role::Esker, Layout::OneNode | Layout::Spinning) => self.targets[0],
            (Role::Esker, Layout::SixDisks) => self.targets[1],
            (Role::Esker, Layout::ThreeNodes) => self.targets[2],
            (Role::Replicas, _) => self.targets[3],
            (Role::Baseline | Role::Peer, _) => None,
        }
    }

    /// How many objects GETs read.
    fn objects(&self, cx: &Context) -> u64 {
        (cx.scale.read_bytes / self.size).clamp(self.clients, OBJECTS_MAX) as u64
    }

    /// Stores the objects of GETs, and reads them into the page cache.
    async fn prepare(&self, cx: &Context, store: &Store, bodies: &Bodies) -> Result<(), RunError> {
        if self.request == Request::Put {
            return Ok(());
        }
        let each_once = Until::Requests(self.objects(cx));
        if !store.is_filled.replace(true) {
            let put = |number| Call::put(read_path(number), &bodies.nth(store.next_body()));
            store.subject(Work::new(&put)).run(self.clients, each_once).await?;
        }
        let get = |number| Call::get(read_path(number));
        store.subject(Work::new(&get)).run(self.clients, each_once).await?;
        if self.request == Request::Get && self.size >= MIB {
            // Each node may prefer other shards or replicas, and may cache only what is read twice.
            for node in store.processes.iter().chain(&store.processes) {
                let mut reader = store.subject(Work::new(&get));
                reader.processes = vec![node];
                reader.run(self.clients, each_once).await?;
            }
        }
        if matches!(self.request, Request::List | Request::UncachedList) {
            let page = store.call(&store.processes[0], &first_page(), &[200]).await?;
            let (keys, expected) = (page.elements("Key").len() as u64, self.objects(cx).min(PAGE_KEYS));
            if keys != expected {
                return Err(RunError::Wrong(format!("a list has {keys} keys instead of {expected}")));
            }
        }
        store.settle().await
    }

    async fn turn(&self, cx: &Context, store: &Store, bodies: &Bodies) -> Result<Sample, RunError> {
        let objects = self.objects(cx);
        let put = |_| {
            let number = store.next_body();
            Call::put(format!("/bench/{:016x}", spread(number)), &bodies.nth(number))
        };
        // The factor is a prime above any number of objects, so each object comes once before any comes again.
        let get = |number: u64| Call::get(read_path(number * 104_729 % objects));
        let reader = store.subject(Work { length: Some(self.size as u64), ..Work::new(&get) });
        let list = |_| first_page();
        let turn = match self.request {
            Request::List => store.subject(Work::new(&list)).turn(cx, self.clients).await?,
            Request::UncachedList => {
                store.evict()?;
                store.subject(Work::new(&list)).run(self.clients, Until::Requests(1)).await?
            }
            Request::Put => store.subject(Work::new(&put)).turn(cx, self.clients).await?,
            Request::Get => reader.turn(cx, self.clients).await?,
            Request::UncachedGet => {
                store.evict()?;
                reader.run(self.clients, Until::Requests(objects)).await?
            }
        };
        store.settle().await?;
        Ok(turn.sample)
    }
}

fn first_page() -> Call {
    Call::get("/bench").query("list-type=2&prefix=read-")
}

fn read_path(number: u64) -> String {
    format!("/bench/read-{number}")
}
