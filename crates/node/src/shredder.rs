//! Removes deleted data from this node's files, for the jobs that erase keys.
//!
//! Nothing of it is stored. A job keeps asking until the node is done, so after a restart the node simply begins again.

use crate::replica_host::ReplicaHost;
use crate::unfinished::{BEFORE_RECOVERY, RECOVERING};
use esker_client::api::Second;
use esker_cluster::background::{Background, Stray, StraySearch};
use esker_env::{DirEntry, DiskError};
use esker_metadata::shred_index;
use esker_rpc::ShredTicket;
use esker_storage::NodeStore;
use esker_storage::datadir::{DataDir, REPLACED};
use futures::FutureExt;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// A run that no job has asked about for this long is dropped.
const IDLE_MAX: Duration = Duration::from_secs(600);
const RUNS_MAX: usize = 256;
const STOPPING: &str = "it is stopping";

/// How far a run has come. Other nodes read this as JSON.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) enum Progress {
    Working,
    /// The next question starts another attempt.
    Failed(String),
    Done,
}

/// What is to be done next.
#[derive(Clone, Copy)]
enum Stage {
    Log,
    Rows,
    /// The search for strays continues there.
    Segments(Option<StraySearch>),
    SetAside,
    Done,
}

/// The stage that an attempt has reached, and why it stopped there.
type Attempt = AbortOnDropHandle<(Stage, Option<String>)>;

struct Run {
    stage: Stage,
    attempt: Option<Attempt>,
    asked_at: Instant,
}

/// What holds the node's files. None of it is kept open for a run's sake.
#[derive(Clone)]
pub(crate) struct Files {
    pub(crate) host: Weak<ReplicaHost>,
    /// None without the storage role.
    pub(crate) storage: Option<Weak<NodeStore>>,
    pub(crate) background: Arc<Background>,
}

pub(crate) struct Shredder {
    files: Files,
    /// The node's own, since a hanging disk must not hold up its caller's threads.
    runtime: Handle,
    stop: CancellationToken,
    runs: Mutex<BTreeMap<ShredTicket, Run>>,
}

impl Shredder {
    pub(crate) fn new(files: Files, stop: CancellationToken) -> Shredder {
        Shredder { files, runtime: Handle::current(), stop, runs: Mutex::default() }
    }

    /// Starts or continues the run for a job.
    pub(crate) fn poll(&self, ticket: ShredTicket) -> Progress {
        let (mut runs, now) = (self.runs.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        runs.retain(|_, run| now < run.asked_at + IDLE_MAX);
        if runs.len() >= RUNS_MAX && !runs.contains_key(&ticket) {
            return Progress::Failed("it serves too many other erasures".to_owned());
        }
        let run = runs.entry(ticket).or_insert(Run { stage: Stage::Log, attempt: None, asked_at: now });
        run.asked_at = now;
        if let Some(ended) = run.attempt.as_mut().and_then(FutureExt::now_or_never) {
            let (stage, obstacle) = ended.unwrap_or_else(|error| (run.stage, Some(error.to_string())));
            (run.stage, run.attempt) = (stage, None);
            if let Some(obstacle) = obstacle {
                return Progress::Failed(obstacle);
            }
        }
        if matches!(run.stage, Stage::Done) {
            return Progress::Done;
        }
        let (files, stop, mut stage) = (self.files.clone(), self.stop.clone(), run.stage);
        run.attempt.get_or_insert_with(|| {
            AbortOnDropHandle::new(self.runtime.spawn(async move {
                let ended = stop.run_until_cancelled(files.shred(ticket, &mut stage)).await;
                (stage, ended.map_or_else(|| Some(STOPPING.to_owned()), Result::err))
            }))
        });
        Progress::Working
    }
}

impl Files {
    /// An error names the obstacle.
    async fn shred(&self, ticket: ShredTicket, stage: &mut Stage) -> Result<(), String> {
        let host = || self.host.upgrade().ok_or(STOPPING);
        loop {
            *stage = match *stage {
                Stage::Log => {
                    let replica = host()?.replica();
                    match replica {
                        Some(replica) => replica.handle.shred_log().await?,
                        None => check_no_log(host()?).await?,
                    }
                    Stage::Rows
                }
                Stage::Rows => {
                    let (replica, engine) =
                        host().map(|host| (host.replica(), host.shared_engine.clone()))?;
                    match (replica, engine) {
                        (Some(replica), _) => replica.handle.shred_rows().await?,
                        (None, engine) => {
                            check_no_log(host()?).await?;
                            // Its journals may be from a time when it had a replica.
                            if let Some(engine) = engine {
                                shred_index(engine, Vec::new()).await?;
                            }
                        }
                    }
                    Stage::Segments(None)
                }
                Stage::Segments(resume) => {
                    if let Some(stray) = self.shred_segments(ticket, resume).await? {
                        *stage = Stage::Segments(Some(stray.resume));
                        return Err(format!(
                            "it has uncommitted data of an upload, a repair or erasure coding that began at {}; resume when \
                             that has ended, or after {}",
                            Second(stray.began),
                            Second(stray.expires.plus_millis(1000))
                        ));
                    }
                    Stage::SetAside
                }
                Stage::SetAside => match inspect(host()?, set_aside).await? {
                    Some(path) => {
                        return Err(format!(
                            "{} has earlier files; delete it if it is not needed",
                            path.display()
                        ));
                    }
                    None => Stage::Done,
                },
                Stage::Done => return Ok(()),
            };
        }
    }

    /// Shredding waits for the puts that are under way, so the search after it sees them. The last pass searches first instead, since
    /// that deletes orphans.
    async fn shred_segments(
        &self,
        ticket: ShredTicket,
        resume: Option<StraySearch>,
    ) -> Result<Option<Stray>, String> {
        let Some(storage) = &self.storage else { return Ok(None) };
        let shred = async || storage.upgrade().ok_or(STOPPING)?.shred().await;
        if !ticket.is_last {
            shred().await?;
        }
        let stray =
            self.background.find_stray(ticket.began, resume).await.map_err(|error| error.to_string())?;
        if ticket.is_last {
            shred().await?;
        }
        Ok(stray)
    }
}

async fn inspect<T: Send + 'static>(
    host: Arc<ReplicaHost>,
    read: fn(&ReplicaHost) -> Result<T, DiskError>,
) -> Result<T, String> {
    let found = esker_env::spawn_blocking(move || read(&host)).await;
    found.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

/// A replica that has stopped may be started again on its files.
async fn check_no_log(host: Arc<ReplicaHost>) -> Result<(), String> {
    match inspect(host, |host| entries(host, &host.dir.wal())).await?.is_empty() {
        true => Ok(()),
        false => Err("it has a log, but no replica runs on it; see esker admin status".to_owned()),
    }
}

fn entries(host: &ReplicaHost, dir: &Path) -> Result<Vec<DirEntry>, DiskError> {
    let disk = &*host.world.disk;
    if disk.metadata(dir)?.is_some() { disk.list(dir) } else { Ok(Vec::new()) }
}

/// A folder with files that the node no longer uses, and leaves to its operator.
fn set_aside(host: &ReplicaHost) -> Result<Option<PathBuf>, DiskError> {
    let (dirs, entries) = (&host.settings.data_dirs, |dir: &Path| entries(host, dir));
    let indexes = [esker_kv::aside, esker_kv::discarded].map(|of| of(&DataDir::kv_in(Path::new(""))));
    let prefixes =
        || indexes.iter().filter_map(|path| path.to_str()).chain([REPLACED, BEFORE_RECOVERY, RECOVERING]);
    let is_set_aside = |name: &str| prefixes().any(|prefix| name.starts_with(prefix));
    for dir in dirs.others.iter().chain([&dirs.system]) {
        if let Some(entry) = entries(dir)?.iter().find(|entry| is_set_aside(&entry.name.to_string_lossy())) {
            return Ok(Some(dir.join(&entry.name)));
        }
    }
    let log = crate::damaged_log::aside(&host.dir);
    Ok((!entries(&log)?.is_empty()).then_some(log))
}
