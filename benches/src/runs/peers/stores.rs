//! The stores that take turns, each with a bucket, and what they occupy.

use super::others::{self, Peer, Sockets};
use super::setup::{Certificate, Layout, Scheme, Setup};
use super::spinning::SpinningDisks;
use crate::client::connection::{CallError, Connection, Reply};
use crate::client::drive::{Until, Work};
use crate::client::setup::enable_versioning;
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::runs::compare::Subject;
use crate::runs::context::{Context, RunError, output};
use crate::runs::erasure::{CODED, CODED_ON_ARRIVAL, FALLEN_BACK, REPLICATED};
use crate::runs::watch::{becomes_idle, metric, occupied_bytes, until};
use esker_env::{Disk as _, EntryKind, OsDisk};
use esker_tls::ClientTls;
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
    /// [`Store::codable_and_uncoded`] of the probes at its start.
    probed: (f64, f64),
    /// Whom its clients trust; none for plain HTTP.
    tls: Option<ClientTls>,
    _sockets: Sockets,
    /// Dropped after the processes have ended.
    drives: Drives,
}

/// The directories of a node with several disks, which are removed with this.
#[derive(Debug, Default)]
struct Drives {
    dirs: Vec<PathBuf>,
    _mounts: Option<Rc<SpinningDisks>>,
}

impl Drop for Drives {
    fn drop(&mut self) {
        // What stays is removed with the scratch directory.
        self.dirs.iter().for_each(|dir| drop(OsDisk.remove_dir_all(dir)));
    }
}

/// Starts the stores for objects of a size.
pub(super) async fn start(
    cx: &Context,
    setup: Setup,
    size: usize,
    peers: &[Peer],
) -> Result<Vec<Store>, RunError> {
    let launcher = Launcher {
        layout: setup.layout,
        tls: (setup.scheme == Scheme::Https).then(|| Certificate::create(cx)).transpose()?,
        spinning: (setup.layout == Layout::Spinning)
            .then(|| SpinningDisks::create(cx).map(Rc::new))
            .transpose()?,
    };
    let mut stores = vec![launcher.esker(cx, "Esker", Role::Esker).await?];
    if let Some(baseline) = cx.of_baseline() {
        stores.push(launcher.esker(&baseline, "baseline", Role::Baseline).await?);
    } else if setup == Setup::http(Layout::ThreeNodes) && size as u64 >= Code::BLOB_BYTES_MIN {
        stores.push(launcher.esker(cx, "Esker, replicas", Role::Replicas).await?);
    }
    for &peer in peers.iter().filter(|peer| **peer == Peer::Minio || setup == Setup::http(Layout::OneNode)) {
        stores.push(launcher.peer(cx, peer).await?);
    }
    if let Some(disks) = &launcher.spinning {
        stores.iter().flat_map(|store| &store.processes).try_for_each(|process| disks.throttle(process))?;
    }
    Ok(stores)
}

/// Starts the stores of one setup.
struct Launcher {
    layout: Layout,
    tls: Option<Certificate>,
    spinning: Option<Rc<SpinningDisks>>,
}

impl Launcher {
    /// A store that has no processes yet.
    fn store(&self, cx: &Context, name: &'static str, role: Role) -> Result<Store, RunError> {
        let directory = |_| Ok(std::path::absolute(cx.directory()?)?);
        let dirs = match (&self.spinning, self.layout) {
            (Some(disks), _) => disks.directories(name)?,
            (None, Layout::SixDisks) => (0..6).map(directory).collect::<Result<_, RunError>>()?,
            (None, _) => Vec::new(),
        };
        let drives = Drives { dirs, _mounts: self.spinning.clone() };
        let tls = self.tls.as_ref().map(|tls| tls.trust.clone());
        let (processes, bodies, is_filled, probed, _sockets) = Default::default();
        Ok(Store { name, role, processes, bodies, is_filled, probed, tls, _sockets, drives })
    }

    async fn esker(&self, cx: &Context, name: &'static str, role: Role) -> Result<Store, RunError> {
        let mut store = self.store(cx, name, role)?;
        let flags: Vec<&str> =
            self.tls.iter().flat_map(|tls| ["--tls-cert", &tls.chain, "--tls-key", &tls.key]).collect();
        let code = if role == Role::Replicas { REPLICATED } else { CODED };
        store.processes = match self.layout {
            Layout::OneNode => vec![cx.esker_with(cx.directory()?, &flags)?],
            Layout::SixDisks => vec![cx.esker_on_disks(&store.drives.dirs, 0, &flags)?],
            Layout::Spinning => vec![cx.esker_on_disks(&store.drives.dirs, 3, &flags)?],
            Layout::ThreeNodes => cx.cluster(3, &[code, &flags].concat())?,
        };
        store.await_service(None).await?;
        store.await_coding(self.layout).await?;
        store.probed = store.codable_and_uncoded().await?;
        Ok(store)
    }

    async fn peer(&self, cx: &Context, peer: Peer) -> Result<Store, RunError> {
        let (mut store, tls) = (self.store(cx, peer.name(), Role::Peer)?, self.tls.as_ref());
        store.processes = match (peer, self.layout) {
            (Peer::Minio, Layout::OneNode) => others::minio(cx, 1, tls)?,
            (Peer::Minio, Layout::ThreeNodes) => others::minio(cx, 3, tls)?,
            (Peer::Minio, _) => vec![others::minio_on_disks(cx, &store.drives.dirs, tls)?],
            (Peer::Garage, _) => vec![others::garage(cx).await?],
            (Peer::Seaweedfs, _) => {
                let process;
                (process, store._sockets) = others::seaweedfs(cx)?;
                vec![process]
            }
        };
        store.await_service(Some(peer)).await?;
        store.await_coding(self.layout).await?;
        Ok(store)
    }
}

impl Store {
    pub(super) async fn call(
        &self,
        node: &Process,
        call: &Call,
        expected: &[u16],
    ) -> Result<Reply, CallError> {
        Connection::open_with(node.s3(), self.tls.as_ref()).await?.call(call, expected).await
    }

    /// Creates the bucket, and waits until every node stores objects in it.
    async fn await_service(&self, peer: Option<Peer>) -> Result<(), RunError> {
        let succeeds = async |call: &Call, expected: &[u16]| {
            Ok(self.call(&self.processes[0], call, expected).await.is_ok())
        };
        let what = format!("{} to serve requests", self.name);
        let create = Call::new(Method::PUT, "/bench");
        until(&what, async || succeeds(&create, &[200, 409]).await).await?;
        // Garage has no versions.
        if peer != Some(Peer::Garage) {
            let enable = enable_versioning("bench");
            until(&what, async || succeeds(&enable, &[200]).await).await?;
        }
        // SeaweedFS fails some of its first writes, while it creates volumes.
        let body = Payload::of_size(64 << 10);
        let probe = |number| Call::put(format!("/bench/probe-{number}"), &body);
        let burst = async || Ok(self.subject(Work::new(&probe)).run(16, Until::Requests(256)).await.is_ok());
        until(&what, burst).await.map(drop)
    }

    /// Waits until every node codes uploads as the layout says. Both Esker and MinIO serve before all disks have answered.
    async fn await_coding(&self, layout: Layout) -> Result<(), RunError> {
        let ((data, parity), body) = (layout.shards(), Payload::of_size(1 << 20));
        if parity == 0 || self.role == Role::Replicas {
            return Ok(());
        }
        for node in &self.processes {
            let codes = async || {
                let path = format!("bench/coded-{}", self.next_body());
                self.call(node, &Call::put(format!("/{path}"), &body), &[200, 503]).await?;
                Ok(match self.role {
                    Role::Peer => {
                        self.minio_shards(&path, body.len() as f64 / f64::from(data))
                            == (data + parity) as usize
                    }
                    _ => metric(node, CODED_ON_ARRIVAL).await? > 0.0,
                })
            };
            until(&format!("{} to code uploads at {data}+{parity}", self.name), codes).await?;
        }
        Ok(())
    }

    /// How many of MinIO's drives hold a shard of this size. The margin is for its metadata.
    fn minio_shards(&self, path: &str, bytes: f64) -> usize {
        let drives = self.dirs().into_iter().flat_map(|dir| [dir.to_owned(), dir.join(others::DRIVE)]);
        let sizes = drives.filter_map(|drive| occupied_bytes(&[&drive.join(path)]).ok());
        sizes.filter(|size| (bytes..bytes * 1.25).contains(size)).count()
    }

    /// The bytes so far that Esker should have coded, and those of them that it replicated because it was overloaded.
    pub(super) async fn codable_and_uncoded(&self) -> Result<(f64, f64), RunError> {
        let (mut coded, mut uncoded) = (0.0, 0.0);
        for node in self.processes.iter().filter(|_| self.role != Role::Peer) {
            coded += metric(node, CODED_ON_ARRIVAL).await?;
            uncoded += metric(node, FALLEN_BACK).await?;
        }
        Ok((coded + uncoded - self.probed.0, uncoded - self.probed.1))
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
        Subject { processes: self.processes.iter().collect(), work: Work { tls: self.tls.as_ref(), ..work } }
    }

    fn dirs(&self) -> Vec<&Path> {
        let drives = self.drives.dirs.iter().map(PathBuf::as_path);
        self.processes.iter().filter_map(Process::dir).chain(drives).collect()
    }

    /// Lets it finish what it has put off, which would otherwise slow down the next store's turn.
    pub(super) async fn settle(&self) -> Result<(), RunError> {
        let processes: Vec<&Process> = self.processes.iter().collect();
        becomes_idle(&processes, SETTLE_STEP / 5, SETTLE_STEP, SETTLE_STEPS_MAX).await?;
        self.flush()
    }

    pub(super) fn flush(&self) -> Result<(), RunError> {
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
