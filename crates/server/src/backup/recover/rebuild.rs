//! Builds a new index beside a corrupt one.

use super::report::RecoveryReport;
use super::swap::{BUILDING, NEW};
use crate::backup::BackupError;
use crate::open_stores::{self, Words, World};
use crate::settings::Settings;
use crate::start_error::StartError;
use esker_gateway::{BUCKET_SETTINGS, POLICY_SETTING, closed_policy};
use esker_index::command::{CommandBody, RaiseLevel, SetClusterSettings};
use esker_index::keys::{self, RowKind};
use esker_index::records::{ErasureRecord, Record as _};
use esker_index::repair::{Finding, Rules};
use esker_index::rows::{ReadRows, RowsError};
use esker_kv::{Engine, EngineKind, KvError, Options};
use esker_metadata::{Recovery, Remains, Seed};
use esker_rpc::Storage as _;
use esker_storage::{DataDir, IndexStart, NodeStore};
use esker_types::{BlobId, BucketId, BucketName, FormatLevel, GroupId, NodeRole};
use esker_wal::{Wal, WalError};
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::runtime::Handle;

const BLOBS_PER_PAGE: usize = 1000;

/// A new index that is not in use yet.
pub(in crate::backup) struct Rebuilt {
    pub(in crate::backup) seed: Seed,
    pub(in crate::backup) recovery: Recovery,
    /// The node's blobs, listed in the new index. None without the storage role.
    pub(in crate::backup) storage: Option<Arc<NodeStore>>,
    findings: Vec<Finding>,
    engine: Arc<dyn Engine>,
    folder: PathBuf,
}

impl Rebuilt {
    /// `names` are for buckets that have lost theirs.
    pub(in crate::backup) async fn make(
        settings: &Settings,
        world: &World,
        dir: &Arc<DataDir>,
        names: BTreeMap<BucketId, BucketName>,
    ) -> Result<Rebuilt, BackupError> {
        if settings.engine != EngineKind::Fjall || esker_kv::made_by(&dir.kv())? == Some(EngineKind::Sled) {
            return Err(BackupError::Refused(
                "only an index of the engine fjall can be recovered".to_owned(),
            ));
        }
        if !settings.cluster.roles.has(NodeRole::Metadata) || !dir.is_formed(&*world.disk)? {
            return Err(BackupError::Usage(format!("{} has never had an index", dir.path().display())));
        }
        let folder = dir.path().join(BUILDING);
        if world.disk.metadata(&folder)?.is_some() {
            world.disk.remove_dir_all(&folder)?;
        }
        let (settings, world, dir, runtime) =
            (settings.clone(), world.clone(), dir.clone(), Handle::current());
        let build = move || {
            let built = Rebuilt::build(&settings, &world, &dir, names, folder.clone(), &runtime);
            // It may have failed because the disk is full. The error that says so matters more than this one.
            built.inspect_err(|_| drop(world.disk.remove_dir_all(&folder)))
        };
        tokio::task::spawn_blocking(build).await.map_err(StartError::from)?
    }

    fn build(
        settings: &Settings,
        world: &World,
        dir: &Arc<DataDir>,
        names: BTreeMap<BucketId, BucketName>,
        folder: PathBuf,
        runtime: &Handle,
    ) -> Result<Rebuilt, BackupError> {
        // An index that was put aside has more than the one that was to replace it.
        let store = if esker_kv::is_aside(&dir.kv())? { esker_kv::aside(&dir.kv()) } else { dir.kv() };
        world.disk.create_dir_all(&store)?;
        let engine = esker_kv::open(EngineKind::Fjall, &folder.join(NEW).join("kv"), &Options::default())?;
        let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
        let storage = match settings.cluster.roles.has(NodeRole::Storage) {
            true => Some(Arc::new(open_stores::disks(settings, &words, world, dir, &engine)?)),
            false => None,
        };
        let wal = old_log(world, dir)?;
        let commands = |rows: &dyn ReadRows| {
            let mut commands: Vec<CommandBody> = vec![RaiseLevel { level: FormatLevel::NEWEST }.into()];
            if rows.get(&keys::topology())?.is_none() {
                commands
                    .push(SetClusterSettings { settings: settings.cluster.new_cluster.agreed([]) }.into());
            }
            Ok::<_, RowsError>(commands)
        };
        let mut blobs = storage.iter().flat_map(|storage| blobs_of(storage, runtime));
        let remains = Remains { store: &store, wal: wal.as_ref(), blobs: &mut blobs, commands: &commands };
        let (seed, mut findings) = (Seed::begin(engine.clone(), GroupId::DIRECTORY)?, Vec::new());
        let rules = rules(dir.level(), names);
        let mut recovery =
            esker_metadata::recover(remains, &rules, &seed, &mut |finding| findings.push(finding))?;
        drop(blobs);
        // Also a file whose rows were not needed.
        if recovery.corrupt_files.is_empty()
            && let Some(KvError::CorruptFile { path, .. }) = esker_kv::find_corrupt_file(&store)
        {
            recovery.corrupt_files.push(path);
        }
        Ok(Rebuilt { seed, recovery, storage, findings, engine, folder })
    }

    pub(in crate::backup) fn report(&self) -> RecoveryReport {
        RecoveryReport::new(&self.recovery, &self.findings)
    }

    pub(super) fn has_named(&self, id: BucketId, name: &BucketName) -> bool {
        self.findings.contains(&Finding::BucketName { id, name: name.clone() })
    }

    /// Whether other nodes may have shards, which the orphan sweep would delete if the new index lacks their rows (erasure 29).
    pub(super) fn may_have_shards_elsewhere(&self) -> Result<bool, BackupError> {
        let has_nameless = self.findings.iter().any(|finding| matches!(finding, Finding::Shards { .. }));
        Ok(has_nameless || may_be_coded(&self.seed.rows()?).map_err(io::Error::other)?)
    }

    /// Makes the index durable with a new log, and closes both. Returns the directory that has them.
    pub(super) async fn install(
        self,
        world: &World,
        dir: &DataDir,
        address: String,
    ) -> Result<PathBuf, BackupError> {
        let Rebuilt { seed, storage, engine, folder, .. } = self;
        let (wal, _) =
            open_stores::open_log(world, dir, &folder.join(NEW).join("wal")).map_err(StartError::from)?;
        seed.install(&wal, &[(dir.node(), address)]).await?;
        if let Some(storage) = storage {
            storage.close().await?;
        }
        engine.sync()?;
        Ok(folder)
    }

    pub(in crate::backup) async fn discard(self, world: &World) -> Result<(), BackupError> {
        let Rebuilt { seed, storage, engine, folder, .. } = self;
        if let Some(storage) = storage {
            storage.close().await?;
        }
        drop((seed, engine));
        Ok(world.disk.remove_dir_all(&folder)?)
    }
}

/// The node's log; none if it is corrupt or gone.
fn old_log(world: &World, dir: &DataDir) -> Result<Option<Wal>, BackupError> {
    // The empty log that a node of a cluster put in the place of a corrupt one says nothing.
    let is_replaced = crate::damaged_log::is_lost(&*world.disk, dir)?;
    if is_replaced || !crate::damaged_log::has_files(&*world.disk, &dir.wal(), "wal")? {
        return Ok(None);
    }
    match open_stores::open_log(world, dir, &dir.wal()) {
        Ok((wal, _)) => Ok(Some(wal)),
        Err(WalError::Corrupt { .. } | WalError::UnsupportedFormat { .. }) => Ok(None),
        Err(error) => Err(StartError::from(error).into()),
    }
}

/// Whether there is a stripe, or coding has been on and there are several nodes.
fn may_be_coded(rows: &dyn ReadRows) -> Result<bool, RowsError> {
    let has_at_least = |wanted: usize, kind: RowKind| {
        let mut count = 0;
        rows.scan(kind.tag(), &keys::prefix_end(kind.tag()), &mut |_, _| {
            count += 1;
            if count < wanted { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok::<_, RowsError>(count >= wanted)
    };
    let record = rows.get(&keys::erasure())?.map(ErasureRecord::decode);
    let was_on = record.is_some_and(|record| record.map_or(true, |record| record.ever_on));
    Ok(has_at_least(1, RowKind::Stripe)? || (was_on && has_at_least(2, RowKind::Node)?))
}

fn blobs_of<'a>(
    storage: &'a NodeStore,
    runtime: &'a Handle,
) -> impl Iterator<Item = io::Result<(BlobId, u64)>> + 'a {
    let mut next = Some(None);
    let pages = std::iter::from_fn(move || {
        Some(match runtime.block_on(storage.list(None, next.take()?, BLOBS_PER_PAGE)) {
            Ok(page) => {
                next = page.next.map(Some);
                page.blobs.iter().map(|info| Ok((info.blob, info.length))).collect()
            }
            Err(error) => vec![Err(io::Error::other(error))],
        })
    });
    pages.flatten()
}

fn rules(level: FormatLevel, names: BTreeMap<BucketId, BucketName>) -> Rules {
    let kinds = |controls_access: bool| {
        let settings = BUCKET_SETTINGS.iter().filter(|setting| setting.controls_access == controls_access);
        settings.map(|setting| setting.kind).collect()
    };
    Rules {
        root: esker_iam::FIRST_ACCOUNT.to_owned(),
        policy: POLICY_SETTING,
        closed_policy,
        access_settings: kinds(true),
        other_settings: kinds(false),
        grants_access: esker_iam::is_credential_row,
        names,
        level,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::rows::{MemoryRows, Rows as _};
    use esker_types::{DataId, NodeId};

    #[test]
    fn a_stripe_or_coding_on_several_nodes_rules_out_a_lone_node() {
        let on = (
            keys::erasure(),
            ErasureRecord { ever_on: true, ..ErasureRecord::default() }.encode(FormatLevel::Five),
        );
        let [one, two] = [1, 2].map(|node| (keys::node(NodeId(node)), Vec::new()));
        let stripe = (keys::stripe(BlobId { data: DataId::from_bytes([1; 16]), chunk: 0 }), Vec::new());
        for (present, is_coded) in [
            (vec![&on, &one], false),
            (vec![&one, &two], false),
            (vec![&on, &one, &two], true),
            (vec![&stripe], true),
        ] {
            let mut rows = MemoryRows::default();
            for (key, value) in present {
                rows.put(key.clone(), value.clone());
            }
            assert_eq!(may_be_coded(&rows).unwrap(), is_coded);
        }
    }
}
