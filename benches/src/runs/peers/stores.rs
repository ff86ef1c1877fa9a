//! The stores that take turns, each with a bucket, and what they occupy.

use super::others::{self, Peer, Sockets};
use super::spinning::SpinningDisks;
use crate::client::connection::Connection;
use crate::client::drive::{Until, Work};
use crate::client::setup::{enable_versioning, make_bucket};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::runs::compare::Subject;
use crate::runs::context::{Context, RunError, output};
use crate::runs::erasure::{self, CODED, REPLICATED};
use crate::runs::watch::{becomes_idle, occupied_bytes, until};
use esker_env::{Disk as _, EntryKind, OsDisk};
use esker_types::Code;
use http::Method;
use rustix::fs::{Advice, Mode, OFlags};
use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

/// A store has settled once it is nearly idle for so long. Some never are, so the wait is bounded.
const SETTLE_STEP: Duration = Duration::from_millis(100);
const SETTLE_STEPS_MAX: u32 = 20;

/// The nodes and disks of each store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setup {
    OneNode,
    /// At 2+1, beside MinIO only.
    ThreeNodes,
    /// One node on emulated spinning disks, beside MinIO only.
    Spinning,
}

impl Setup {
    pub(super) const ALL: [Setup; 3] = [Setup::OneNode, Setup::ThreeNodes, Setup::Spinning];

    pub(super) fn name(self) -> &'static str {
        match self {
            Setup::OneNode => "one node",
            Setup::ThreeNodes => "three nodes",
            Setup::Spinning => "spinning disks",
        }
    }
}

/// Why a store is in the comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Esker,
    /// Esker with three replicas instead of a code.
    Replicas,
    /// An earlier binary of Esker.
    Baseline,
    Peer,
}

/// A running store.
#[derive(Debug)]
pub(super) struct Store {
    pub(super) name: &'static str,
    pub(super) role: Role,
    pub(super) processes: Vec<Process>,
    /// How many bodies it was sent: none is sent twice.
    pub(super) bodies: Cell<u64>,
    /// Whether it has the objects that GETs read.
    pub(super) is_filled: Cell<bool>,
    _sockets: Sockets,
    /// Its directories on spinning disks, which are unmounted after the processes have ended.
    spinning: Option<(Vec<PathBuf>, Rc<SpinningDisks>)>,
}

/// Starts the stores for objects of a size.
pub(super) async fn start(
    cx: &Context,
    setup: Setup,
    size: usize,
    peers: &[Peer],
) -> Result<Vec<Store>, RunError> {
    if setup == Setup::Spinning {
        return start_spinning(cx, peers).await;
    }
    let mut stores = vec![Store::new("Esker", Role::Esker, esker(cx, setup, CODED).await?)];
    if setup == Setup::ThreeNodes && size as u64 >= Code::BLOB_BYTES_MIN {
        stores.push(Store::new("Esker, replicas", Role::Replicas, esker(cx, setup, REPLICATED).await?));
    }
    if let Some(baseline) = cx.of_baseline() {
        stores.push(Store::new("baseline", Role::Baseline, esker(&baseline, setup, CODED).await?));
    }
    for &peer in peers {
        let mut store = Store::new(peer.name(), Role::Peer, Vec::new());
        store.processes = match (peer, setup) {
            (Peer::Minio, Setup::OneNode) => others::minio(cx, 1)?,
            (Peer::Minio, Setup::ThreeNodes) => others::minio(cx, 3)?,
            (_, Setup::ThreeNodes | Setup::Spinning) => continue,
            (Peer::Garage, _) => vec![others::garage(cx).await?],
            (Peer::Seaweedfs, _) => {
                let process;
                (process, store._sockets) = others::seaweedfs(cx)?;
                vec![process]
            }
        };
        store.await_service(peer).await?;
        stores.push(store);
    }
    Ok(stores)
}

async fn start_spinning(cx: &Context, peers: &[Peer]) -> Result<Vec<Store>, RunError> {
    let disks = Rc::new(SpinningDisks::create(cx)?);
    let dirs = disks.directories("esker")?;
    let esker = erasure::Store(vec![cx.esker_on_disks(&dirs)?]);
    make_bucket(esker.0[0].s3(), "bench").await?;
    esker.await_coding().await?;
    let mut stores =
        vec![Store { spinning: Some((dirs, disks.clone())), ..Store::new("Esker", Role::Esker, esker.0) }];
    if peers.contains(&Peer::Minio) {
        let dirs = disks.directories("minio")?;
        let minio = Store::new(Peer::Minio.name(), Role::Peer, vec![others::minio_on_disks(cx, &dirs)?]);
        minio.await_service(Peer::Minio).await?;
        stores.push(Store { spinning: Some((dirs, disks.clone())), ..minio });
    }
    stores.iter().flat_map(|store| &store.processes).try_for_each(|process| disks.throttle(process))?;
    Ok(stores)
}

async fn esker(cx: &Context, setup: Setup, flags: &[&str]) -> Result<Vec<Process>, RunError> {
    if setup == Setup::ThreeNodes {
        return Ok(erasure::Store::new(cx, flags).await?.0);
    }
    let node = cx.esker()?;
    make_bucket(node.s3(), "bench").await?;
    Ok(vec![node])
}

impl Store {
    fn new(name: &'static str, role: Role, processes: Vec<Process>) -> Store {
        let (bodies, is_filled, _sockets) = Default::default();
        Store { name, role, processes, bodies, is_filled, _sockets, spinning: None }
    }

    /// Creates the bucket, and waits until every node stores objects in it.
    async fn await_service(&self, peer: Peer) -> Result<(), RunError> {
        let succeeds = async |call: &Call, expected: &[u16]| {
            let Ok(mut connection) = Connection::open(self.processes[0].s3()).await else { return Ok(false) };
            Ok(connection.call(call, expected).await.is_ok())
        };
        let what = format!("{} to serve requests", self.name);
        let create = Call::new(Method::PUT, "/bench");
        until(&what, async || succeeds(&create, &[200, 409]).await).await?;
        // Garage has no versions.
        if peer != Peer::Garage {
            let enable = enable_versioning("bench");
            until(&what, async || succeeds(&enable, &[200]).await).await?;
        }
        // SeaweedFS fails some of its first writes, while it creates volumes.
        let body = Payload::of_size(64 << 10);
        let probe = |number| Call::put(format!("/bench/probe-{number}"), &body);
        let burst = async || Ok(self.subject(Work::new(&probe)).run(16, Until::Requests(256)).await.is_ok());
        until(&what, burst).await.map(drop)
    }

    /// Names this store in an error.
    pub(super) fn failed(&self, error: &RunError) -> RunError {
        RunError::Wrong(format!("{}: {error}", self.name))
    }

    /// The number of a body that it has not been sent yet.
    pub(super) fn next_body(&self) -> u64 {
        self.bodies.replace(self.bodies.get() + 1)
    }

    pub(super) fn subject<'a>(&'a self, work: Work<'a>) -> Subject<'a> {
        Subject { processes: self.processes.iter().collect(), work }
    }

    fn dirs(&self) -> Vec<&Path> {
        let spinning = self.spinning.iter().flat_map(|(dirs, _)| dirs).map(PathBuf::as_path);
        self.processes.iter().filter_map(Process::dir).chain(spinning).collect()
    }

    /// Lets it finish what it has put off, which would otherwise slow down the next store's turn.
    pub(super) async fn settle(&self) -> Result<(), RunError> {
        let processes: Vec<&Process> = self.processes.iter().collect();
        becomes_idle(&processes, SETTLE_STEP / 5, SETTLE_STEP, SETTLE_STEPS_MAX).await?;
        self.flush()
    }

    fn flush(&self) -> Result<(), RunError> {
        output(Command::new("sync").arg("--file-system").args(self.dirs())).map(drop)
    }

    /// Drops its files from the page cache.
    pub(super) fn evict(&self) -> Result<(), RunError> {
        self.flush()?;
        self.dirs().into_iter().for_each(evict);
        Ok(())
    }

    pub(super) fn disk_bytes(&self) -> Result<f64, RunError> {
        // `du` fails if a file vanishes under it.
        (0..5).fold(occupied_bytes(&self.dirs()), |found, _| found.or_else(|_| occupied_bytes(&self.dirs())))
    }

    pub(super) fn reset_memory_peak(&self) -> Result<(), RunError> {
        Ok(self.processes.iter().try_for_each(Process::reset_rss_peak)?)
    }

    /// The sum of its processes' peaks.
    pub(super) fn memory_peak_bytes(&self) -> Result<u64, RunError> {
        Ok(self.processes.iter().map(Process::rss_peak_bytes).sum::<Result<u64, _>>()?)
    }
}

/// Errors are ignored, because a running store removes files of its own.
fn evict(dir: &Path) {
    for entry in OsDisk.list(dir).unwrap_or_default() {
        let path = dir.join(&entry.name);
        match entry.kind {
            EntryKind::Directory => evict(&path),
            EntryKind::File => {
                let file = rustix::fs::open(&path, OFlags::RDONLY, Mode::empty());
                let _ = file.and_then(|file| rustix::fs::fadvise(file, 0, None, Advice::DontNeed));
            }
            EntryKind::Other => {}
        }
    }
}
