//! Builds a new index beside a corrupt one.

use super::report::RecoveryReport;
use super::swap::NEW;
use crate::BackupError;
use crate::stopped::StoppedNode;
use esker_erasure::Trailer;
use esker_gateway::{BUCKET_SETTINGS, POLICY_SETTING, closed_policy};
use esker_iam::Directory;
use esker_index::command::{ChangeIdentities, Command, CommandBody, RaiseLevel, SetClusterSettings};
use esker_index::keys::{self, RowKind};
use esker_index::query::{ListDirectory, QuerySpec as _};
use esker_index::records::DirectoryEntry;
use esker_index::records::{ErasureRecord, GroupRecord, IdentitiesRecord, Record as _};
use esker_index::repair::{self, Finding, FurtherGroup, Rules};
use esker_index::rows::{ReadRows, RowsError};
use esker_kv::{Engine, EngineKind, KvError, Options};
use esker_metadata::{Layout, Recovery, Remains, Seed};
use esker_node::backup_service::read_whole;
use esker_node::open_stores::{self, Words, World};
use esker_node::start_error::StartError;
use esker_node::unfinished::RECOVERING;
use esker_rpc::Storage as _;
use esker_storage::{DataDir, IndexStart, NodeStore};
use esker_types::{
    BlobId, BucketId, BucketName, ByteRange, FormatLevel, GroupId, NodeId, NodeRole, RequestId,
};
use esker_wal::{Wal, WalError};
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::runtime::Handle;

const BLOBS_PER_PAGE: usize = 1000;

/// A new index that is not in use yet.
pub(crate) struct Rebuilt {
    /// Group 0, and the further groups of which the node had anything.
    pub(crate) seeds: BTreeMap<GroupId, Seed>,
    /// The term and index of the last log entry in each.
    pub(crate) last: BTreeMap<GroupId, (u64, u64)>,
    /// Of all groups together.
    pub(crate) recovery: Recovery,
    /// The node's blobs, listed in the new index. None without the storage role.
    pub(crate) storage: Option<Arc<NodeStore>>,
    findings: Vec<Finding>,
    engine: Arc<dyn Engine>,
    folder: PathBuf,
}

/// What is known beside the node's own files.
pub(crate) struct Evidence {
    /// For buckets that have lost their names.
    pub(crate) names: BTreeMap<BucketId, BucketName>,
    /// Those of [`Remains`].
    pub(crate) coded_ends: Vec<(BlobId, u64)>,
    /// The blobs of the server's disks that are open already.
    pub(crate) siblings: Vec<Arc<NodeStore>>,
}

impl Rebuilt {
    /// A node without a replica only lends its room: the index is then made of the evidence alone.
    pub(crate) async fn make(
        node: &StoppedNode,
        world: &World,
        evidence: Evidence,
    ) -> Result<Rebuilt, BackupError> {
        let StoppedNode { settings, dir, has_replica } = node;
        if settings.engine != EngineKind::Fjall || esker_kv::made_by(&dir.kv())? == Some(EngineKind::Sled) {
            return Err(BackupError::Refused(
                "only an index of the engine fjall can be recovered".to_owned(),
            ));
        }
        if *has_replica && !dir.is_formed(&*world.disk)? {
            return Err(BackupError::Usage(format!("{} has never had an index", dir.path().display())));
        }
        let folder = dir.path().join(RECOVERING);
        if world.disk.metadata(&folder)?.is_some() {
            world.disk.remove_dir_all(&folder)?;
        }
        let (node, world, runtime) = (node.clone(), world.clone(), Handle::current());
        let build = move || {
            let built = Rebuilt::build(&node, &world, &evidence, folder.clone(), &runtime);
            // It may have failed because the disk is full. The error that says so matters more than this one.
            built.inspect_err(|_| drop(world.disk.remove_dir_all(&folder)))
        };
        tokio::task::spawn_blocking(build).await.map_err(StartError::from)?
    }

    fn build(
        node: &StoppedNode,
        world: &World,
        evidence: &Evidence,
        folder: PathBuf,
        runtime: &Handle,
    ) -> Result<Rebuilt, BackupError> {
        let (StoppedNode { settings, dir, .. }, Evidence { names, coded_ends, siblings }) = (node, evidence);
        let store = match node.has_replica {
            // An index that was put aside has more than the one that was to replace it.
            true if esker_kv::is_aside(&dir.kv())? => esker_kv::aside(&dir.kv()),
            true => dir.kv(),
            false => folder.join("empty"),
        };
        world.disk.create_dir_all(&store)?;
        let engine = esker_kv::open(EngineKind::Fjall, &folder.join(NEW).join("kv"), &Options::default())?;
        let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
        let storage = match node.has_replica && settings.cluster.roles.has(NodeRole::Storage) {
            true => Some(Arc::new(open_stores::disks(settings, &words, world, dir, &engine)?)),
            false => None,
        };
        let wal = if node.has_replica { old_log(world, dir)? } else { None };
        let layout = Layout::survey(&store, wal.as_ref())?;
        let all_blobs = || union(storage.iter().chain(siblings).map(|storage| blobs_of(storage, runtime)));
        let mut further = layout.further.clone();
        if wal.is_none() && !siblings.is_empty() {
            // Its blobs may be all that is left of a group.
            all_blobs().try_for_each(|blob| blob.map(|(blob, _)| _ = further.insert(blob.data.group())))?;
            further.extend(coded_ends.iter().map(|(blob, _)| blob.data.group()));
            further.remove(&GroupId::DIRECTORY);
        }
        let trailer = |shard, length| runtime.block_on(blob_of_shard(storage.as_ref()?, shard, length));
        let mut rules = rules(dir.level(), names.clone());
        let (mut seeds, mut last, mut findings) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        let mut recovery = Recovery::default();
        for group in [GroupId::DIRECTORY].into_iter().chain(further.iter().copied()) {
            let commands = |rows: &dyn ReadRows| {
                let mut commands: Vec<CommandBody> = vec![RaiseLevel { level: FormatLevel::NEWEST }.into()];
                if group == GroupId::DIRECTORY && rows.get(&keys::topology())?.is_none() {
                    commands.push(
                        SetClusterSettings { settings: settings.cluster.new_cluster.agreed([]) }.into(),
                    );
                }
                Ok::<_, RowsError>(commands)
            };
            let mut blobs =
                all_blobs().filter(|blob| blob.as_ref().map_or(true, |(blob, _)| blob.data.group() == group));
            let remains = Remains {
                store: &store,
                layout: &layout,
                wal: wal.as_ref(),
                blobs: &mut blobs,
                trailer: &trailer,
                coded_ends,
                commands: &commands,
            };
            rules.group = group;
            if !further.is_empty() {
                // No count of buckets reaches the time in microseconds, so these ids are in no other group.
                rules.last_bucket = BucketId(world.clock.now().micros().max(rules.last_bucket.0 + 1));
            }
            let (seed, mut found) = (Seed::begin(engine.clone(), group)?, Vec::new());
            let recovered =
                esker_metadata::recover(remains, &rules, &seed, &mut |finding| found.push(finding))?;
            if group == GroupId::DIRECTORY {
                rules.directory = buckets_in_directory(&seed)?;
                if recovered.may_lack_changes() || found.iter().any(is_about_identities) {
                    doubt_revocations(&seed)?;
                }
            } else if recovered.last == (0, 0) && found.is_empty() {
                // The empty keyspaces of a replica that was deleted.
                continue;
            }
            seeds.insert(group, seed);
            last.insert(group, recovered.last);
            findings.extend(found);
            recovery.include(recovered);
        }
        // Also a file whose rows were not needed.
        if recovery.corrupt_files.is_empty()
            && let Some(KvError::CorruptFile { path, .. }) = esker_kv::find_corrupt_file(&store)
        {
            recovery.corrupt_files.push(path);
        }
        Ok(Rebuilt { seeds, last, recovery, storage, findings, engine, folder })
    }

    /// Makes the groups those of a node on its own.
    pub(super) fn join_alone(&mut self, node: NodeId) -> Result<(), BackupError> {
        let further = self.seeds.iter().skip(1).map(|(group, seed)| Ok((*group, seed.rows()?)));
        let rows = further.collect::<io::Result<Vec<_>>>()?;
        let further =
            rows.iter().map(|(group, rows)| (*group, FurtherGroup { rows, voters: vec![node] })).collect();
        self.findings.extend(join_groups(&self.seeds, &further)?);
        Ok(())
    }

    pub(crate) fn report(&self) -> RecoveryReport {
        RecoveryReport::new(&self.recovery, &self.findings)
    }

    pub(super) fn has_named(&self, id: BucketId, name: &BucketName) -> bool {
        self.findings.contains(&Finding::BucketName { id, name: name.clone() })
    }

    pub(super) fn has_nameless_shards(&self) -> bool {
        self.findings.iter().any(|finding| matches!(finding, Finding::Shards { .. }))
    }

    /// Whether other nodes may have shards, which the orphan sweep would delete if the new index lacks their rows (erasure 29).
    pub(super) fn may_have_shards_elsewhere(&self) -> Result<bool, BackupError> {
        self.seeds.values().try_fold(self.has_nameless_shards(), |may_have, seed| {
            Ok(may_have || may_be_coded(&seed.rows()?).map_err(io::Error::other)?)
        })
    }

    /// Makes the index durable with a new log, and closes both. Returns the directory that has them.
    pub(super) async fn install(
        self,
        world: &World,
        dir: &DataDir,
        address: String,
    ) -> Result<PathBuf, BackupError> {
        let Rebuilt { seeds, storage, engine, folder, .. } = self;
        let (wal, _) =
            open_stores::open_log(world, dir, &folder.join(NEW).join("wal")).map_err(StartError::from)?;
        for seed in seeds.into_values() {
            seed.install(&wal, &[(dir.node(), address.clone())]).await?;
        }
        if let Some(storage) = storage {
            storage.close().await?;
        }
        engine.sync()?;
        Ok(folder)
    }

    pub(crate) async fn discard(self, world: &World) -> Result<(), BackupError> {
        let Rebuilt { seeds, storage, engine, folder, .. } = self;
        if let Some(storage) = storage {
            storage.close().await?;
        }
        drop((seeds, engine));
        Ok(world.disk.remove_dir_all(&folder)?)
    }
}

/// Makes a node's seeds agree with one another and with the further groups of its cluster (scale 11).
pub(crate) fn join_groups(
    seeds: &BTreeMap<GroupId, Seed>,
    further: &BTreeMap<GroupId, FurtherGroup<'_>>,
) -> io::Result<Vec<Finding>> {
    let (directory, mut findings) = (seeds[&GroupId::DIRECTORY].rows()?, Vec::new());
    let rules = rules(FormatLevel::NEWEST, BTreeMap::new());
    let changes = repair::join(&directory, further, &rules, &mut |finding| findings.push(finding));
    for (group, changes) in changes.map_err(io::Error::other)? {
        let changes = changes.into_iter().map(|(key, value)| (key.into(), value));
        seeds.get(&group).map(|seed| seed.change(changes)).transpose()?;
    }
    Ok(findings)
}

fn is_about_identities(finding: &Finding) -> bool {
    matches!(finding, Finding::Identities { .. } | Finding::StaleIdentity { .. })
}

/// Keeps `esker server --apply` from creating users and keys whose revocation may be lost.
fn doubt_revocations(seed: &Seed) -> io::Result<()> {
    // The repair may have advanced the group's time.
    let row = seed.rows()?.get(&keys::group()).map_err(io::Error::other)?;
    let GroupRecord { time, .. } =
        row.map(GroupRecord::decode).transpose().map_err(io::Error::other)?.unwrap_or_default();
    let row = seed.rows()?.get(&keys::identities_record()).map_err(io::Error::other)?;
    let record = row.map(IdentitiesRecord::decode).transpose().map_err(io::Error::other)?;
    let known = record.map_or(0, |record| record.version);
    let body = ChangeIdentities { known, changes: vec![Directory::doubt_all_names()] }.into();
    // The same remains must give the same rows, from which a salvage takes its name. Bit 63 sets the id apart from
    // those of the recovery's other commands.
    let request =
        RequestId::from_bytes((u128::from(time.micros()) << 64 | 1 << 63 | u128::from(known)).to_be_bytes());
    seed.apply(&Command { request, deadline: time, proposed_at: time, body })
}

/// The names of the buckets in further groups, for those that have lost their own row.
fn buckets_in_directory(seed: &Seed) -> io::Result<BTreeMap<BucketId, (BucketName, DirectoryEntry)>> {
    let all = ListDirectory { prefix: String::new(), after: None, limit: usize::MAX - 1 };
    let entries = all.answer(&seed.rows()?).map_err(io::Error::other)?.entries.into_iter();
    Ok(entries.map(|(name, entry)| (entry.id, (name, entry))).collect())
}

/// The node's log; none if it is gone, or corrupt before its end.
fn old_log(world: &World, dir: &DataDir) -> Result<Option<Wal>, BackupError> {
    // The empty log that a node of a cluster put in the place of a corrupt one says nothing.
    let is_replaced = esker_node::damaged_log::is_lost(&*world.disk, dir)?;
    if is_replaced || !esker_node::damaged_log::has_files(&*world.disk, &dir.wal(), "wal")? {
        return Ok(None);
    }
    match open_stores::open_log(world, dir, &dir.wal()) {
        Ok((wal, _)) => Ok(Some(wal)),
        Err(WalError::Corrupt { .. }) => {
            let remains = Wal::open_remains(&*world.disk, &dir.wal(), &open_stores::log_options(dir));
            Ok(remains.map_err(StartError::from)?)
        }
        Err(WalError::UnsupportedFormat { .. }) => Ok(None),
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

/// The blob that a shard's trailer names, and its length. A salvage reports unreadable shards when it copies them.
async fn blob_of_shard(storage: &NodeStore, shard: BlobId, length: u64) -> Option<(BlobId, u64)> {
    let bytes = read_whole(storage.get(shard, ByteRange::whole(length)?).await).await.ok()??;
    let stripe = Trailer::decode(&bytes).ok()?.stripe;
    Some((stripe.blob, stripe.layout.length() as u64))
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

/// Merges sorted lists, so that a blob counts once however many replicas it has.
fn union<L: Iterator<Item = io::Result<(BlobId, u64)>>>(
    lists: impl Iterator<Item = L>,
) -> impl Iterator<Item = L::Item> {
    let mut lists: Vec<_> = lists.map(Iterator::peekable).collect();
    // An error has no name, and so comes first.
    let name = |item: &io::Result<(BlobId, u64)>| item.as_ref().ok().map(|(blob, _)| *blob);
    std::iter::from_fn(move || {
        let first = lists.iter_mut().filter_map(|list| list.peek().map(name)).min()?;
        lists.iter_mut().filter_map(|list| list.next_if(|item| name(item) == first)).reduce(|one, _| one)
    })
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
        directory: BTreeMap::new(),
        level,
        group: GroupId::DIRECTORY,
        last_bucket: BucketId(0),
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
