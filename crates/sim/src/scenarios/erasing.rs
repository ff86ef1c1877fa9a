//! A folder that is erased, beside neighbours and locks that must hold. Afterwards no node's disk may have its bytes.
//!
//! The job waits for its garbage until the faults are over, so nodes and gateways are crashed again while they shred.

use super::CLIENT;
use super::job_client::JobClient;
use super::snapshots::{Objects, change, read};
use super::thinning::{ALIKE, is_delta, thin_all, thin_versions};
use crate::clients::content::{INLINE_BYTES_MAX, OWN_BYTES, bytes};
use crate::clients::{Session, WriteOptions};
use crate::faults::below;
use crate::world::gateway::{Gateway, await_level};
use crate::world::machine::DIR;
use crate::world::plan::Plan;
use crate::world::{Cluster, End};
use async_trait::async_trait;
use bytes::Bytes;
use esker_checker::Value;
use esker_env::{Disk, DiskResult, EntryKind, Random as _, SeededRandom, read_file};
use esker_index::command::SnapshotChange;
use esker_index::query::ListKept;
use esker_rpc::{AdminApi, AdminRequest, ControlError};
use esker_s3::ErrorCode;
use esker_types::{BucketId, BucketLock, Code, FormatLevel, LegalHold, ObjectKey, SnapshotName, VersionLock};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// The bucket's name.
pub const BUCKET: &str = "erased";
/// Lower seeds reach the events of the short sweep without it.
pub const FIRST_SEED: u64 = 14;
const FOLDER: &str = "gone/";
/// The start of a value occurs nowhere else, and stays as it is in compressed data.
const MARKER_BYTES: usize = OWN_BYTES;
const INLINE: RangeInclusive<u64> = MARKER_BYTES as u64..=INLINE_BYTES_MAX as u64;
const SMALL: RangeInclusive<u64> = INLINE_BYTES_MAX as u64 + 1..=32 << 10;
const CODABLE: RangeInclusive<u64> = Code::BLOB_BYTES_MIN..=1 << 20;
const CRASHES_MAX: usize = 3;

/// What the scenario shares with the run.
#[derive(Debug, Default)]
pub struct Erased {
    markers: Mutex<Vec<Bytes>>,
    /// How often jobs have asked the nodes to shred.
    polls: AtomicUsize,
    /// How many of these the run has seen, and how many crashes it has made.
    seen: AtomicUsize,
    crashes: AtomicUsize,
    /// The bucket, once it has been thinned.
    thinned: OnceLock<BucketId>,
}

impl Erased {
    /// Whether no pass of thinning may begin in a bucket. They are so frequent here that they would do the work of erasing.
    pub fn forbids_passes(&self, bucket: BucketId) -> bool {
        self.thinned.get() == Some(&bucket) && self.markers().is_empty()
    }

    fn markers(&self) -> MutexGuard<'_, Vec<Bytes>> {
        self.markers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Stands for a gateway's own node, which a simulated gateway lacks.
pub struct NextNode(pub Arc<Plan>);

#[async_trait]
impl AdminApi for NextNode {
    async fn operate(&self, request: AdminRequest) -> Result<String, ControlError> {
        let (machines, turn) = (self.0.watch.machines(), self.0.erased.polls.fetch_add(1, Ordering::Relaxed));
        let down = || ControlError::Unavailable("the node is down".to_owned());
        let (runtime, control) = machines[turn % machines.len()].control().ok_or_else(down)?;
        runtime.spawn(async move { control.operate(request).await }).await.map_err(|_| down())?
    }
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::parse(name).expect("a good key")
}

/// Each attempt has a value of its own, so that one which commits late is no copy of an erased one.
async fn put(
    host: &Gateway,
    session: &Session,
    name: &str,
    lengths: RangeInclusive<u64>,
    lock: VersionLock,
) -> Value {
    host.retry(async || {
        let value = session.value_of_length(lengths.clone());
        session.put(&key(name), value, &WriteOptions { lock, ..session.options(CLIENT) }).await.map(|_| value)
    })
    .await
}

/// Returns its name, and a place for what it must show.
async fn take(
    host: &Gateway,
    session: &Session,
    name: &str,
    lock_seconds: Option<u32>,
) -> (SnapshotName, Objects) {
    let name = SnapshotName::parse(name).expect("a good name");
    let take = SnapshotChange::Take { name, at: None, keep_seconds: None, lock_seconds, author: None };
    change(host, session, &take, ErrorCode::SnapshotExists).await;
    (name, Objects::new())
}

pub(super) async fn run(host: &Gateway, session: &Session) {
    await_level(session, FormatLevel::Six).await;
    let (session, free) = (&session.in_bucket(BUCKET), VersionLock::default());
    host.retry(async || session.create(Some(BucketLock::default())).await).await;
    // A blob that only a snapshot keeps would count as left over.
    let in_locked = put(host, session, "gone/locked", INLINE, free).await;
    let mut locked = take(host, session, "locked", Some(u32::MAX / 2)).await;
    let mut erased = Vec::new();
    for (name, lengths) in [("gone/a", INLINE), ("gone/a", SMALL), ("gone/b/c", CODABLE), ("gone/d", INLINE)]
    {
        erased.push(put(host, session, name, lengths, free).await);
    }
    let on_hold = VersionLock { retention: None, legal_hold: Some(LegalHold::On) };
    let mut staying =
        Objects::from([(key("gone/held"), put(host, session, "gone/held", INLINE, on_hold).await)]);
    for (name, lengths) in [("gone", SMALL), ("gone0", INLINE)] {
        staying.insert(key(name), put(host, session, name, lengths, free).await);
    }
    if session.has_thinning {
        // The held version becomes a delta of the next one, whose bytes must go all the same (thin 16).
        put(host, session, "gone/thin", ALIKE, on_hold).await;
        for _ in 0..2 {
            erased.push(put(host, session, "gone/thin", ALIKE, free).await);
        }
        thin_all(host, session).await;
        let (route, _) = host.retry(async || session.objects.route(&session.bucket).await).await;
        host.plan.erased.thinned.get_or_init(|| route.bucket);
    }
    let deltas = thin_versions(host, session, is_delta).await;
    let mut open = take(host, session, "open", None).await;
    host.retry(async || session.delete(&key("gone/d"), None, &session.options(CLIENT)).await).await;
    let before = host.retry(async || session.versions().await).await;

    let jobs = JobClient::new(host, session);
    let started = jobs.start("erase", &format!("&key={FOLDER}")).await;
    let job = jobs.finish(&started).await;
    host.plan.erased.markers().extend(erased.iter().map(|value| bytes(*value).slice(..MARKER_BYTES)));

    let after = host.retry(async || session.versions().await).await;
    for version in before.iter().filter(|version| version.record.object().is_some()) {
        let is_left = after.iter().any(|other| other.sequence == version.sequence);
        let is_held = version.record.object().is_some_and(|object| object.lock == on_hold);
        if is_left && deltas.iter().any(|delta| delta.sequence == version.sequence) {
            host.oracle.saw("base of a held delta erased");
        }
        if is_left != (is_held || staying.contains_key(&version.key)) {
            host.oracle.wrong(format!("{} {} {version:?}", job.id, if is_left { "left" } else { "removed" }));
        }
    }
    let kept = |bucket| ListKept { bucket, after: None, limit: 1000 };
    let kept = host.retry(async || session.objects.ask(&session.bucket, kept).await).await.1.0;
    if let Some(version) = kept.iter().find(|version| version.key.as_str() != "gone/locked") {
        host.oracle.wrong(format!("{} left the data of {version:?} to a snapshot", job.id));
    }
    let names =
        |holder: &str| job.failures.iter().flat_map(|it| &it.items).any(|item| item.starts_with(holder));
    if !names("legal hold: gone/held") || !names("locked snapshot: locked") {
        host.oracle.wrong(format!("{job:?} does not name all that holds {FOLDER}"));
    }
    // A put whose outcome was unknown may be the current version, so only keys with one version are read.
    let is_single = |key: &ObjectKey| before.iter().filter(|version| version.key == *key).count() == 1;
    locked.1.extend([(key("gone/locked"), in_locked)].into_iter().filter(|(key, _)| is_single(key)));
    open.1.extend(staying.into_iter().filter(|(key, _)| is_single(key)));
    read(host, session, &locked).await;
    read(host, session, &open).await;
}

/// Crashes a node or all gateways after some of the jobs' polls, and starts them again at once.
pub fn interrupt(cluster: &mut Cluster, random: &SeededRandom) {
    let plan = cluster.plan.clone();
    let Erased { polls, seen, crashes, .. } = &plan.erased;
    let polls = polls.load(Ordering::Relaxed);
    // Later than the poll itself, so that the crash meets any stage.
    if polls == seen.load(Ordering::Relaxed)
        || crashes.load(Ordering::Relaxed) == CRASHES_MAX
        || !random.chance(1, 200)
    {
        return;
    }
    seen.store(polls, Ordering::Relaxed);
    crashes.fetch_add(1, Ordering::Relaxed);
    cluster.oracle.saw("crash while shredding");
    if random.chance(1, 4) {
        cluster.note("--- the gateways are killed while nodes shred");
        return (0..cluster.gateways.len()).for_each(|at| cluster.bounce_gateway(at));
    }
    let (at, end) = (below(random, cluster.machines.len()), [End::Kill, End::PowerLoss][below(random, 2)]);
    cluster.note(format_args!("--- {end:?} of {} while nodes shred", cluster.machines[at].name));
    cluster.struck(at, end).for_each(|at| cluster.crash(at, end));
    cluster.struck(at, end).for_each(|at| cluster.restart(at));
}

/// No file of a node that takes part has an erased value. The engines' rows are not in files.
pub fn check_disks(cluster: &Cluster) -> Result<(), String> {
    let markers = cluster.plan.erased.markers();
    if markers.is_empty() {
        return Ok(());
    }
    for machine in cluster.machines.iter().filter(|machine| cluster.takes_part(machine.node())) {
        let found =
            search(&machine.disk().copy(), Path::new(DIR), &markers).map_err(|error| error.to_string())?;
        if let Some(path) = found {
            return Err(format!("{} of {} has erased bytes", path.display(), machine.name));
        }
    }
    cluster.oracle.saw("folder erased");
    Ok(())
}

fn search(disk: &dyn Disk, dir: &Path, markers: &[Bytes]) -> DiskResult<Option<PathBuf>> {
    for entry in disk.list(dir)? {
        let path = dir.join(&entry.name);
        let found = match entry.kind {
            EntryKind::Directory => search(disk, &path, markers)?,
            _ => {
                let content = read_file(disk, &path, u64::MAX)?.unwrap_or_default();
                let has = |marker: &Bytes| memchr::memmem::find(&content, marker).is_some();
                markers.iter().any(has).then_some(path)
            }
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}
