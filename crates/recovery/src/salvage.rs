//! `esker salvage`: makes a backup of what one stopped server has, for a cluster that lost its majority for good.
//!
//! The survivors are not forced into a smaller majority. They stay as they are, and a new cluster is restored from what
//! they had. So the operator sees what is missing before deciding, and a lost node that turns up can do no harm.

use super::lineage::is_catalog_row;
use super::location::Location;
use super::recover::{Evidence, Rebuilt, RecoveryReport};
use super::report::Report;
use super::stopped::{StoppedNode, skip};
use super::{BackupError, Host, NodeSettings, lease};
use async_trait::async_trait;
use clap::Args;
use esker_backup::{
    BlobSource, Check, Copied, Error, Extent, IndexWriter, Lease, Origin, Purpose, Repository, Shard,
    TRANSFERS,
};
use esker_cli::FormatArgs;
use esker_cli::format::bytes;
use esker_metadata::RowBatches;
use esker_node::backup_service::read_whole;
use esker_node::open_stores::{Opened, World};
use esker_node::start_error::StartError;
use esker_rpc::Storage;
use esker_storage::NodeStore;
use esker_types::{BlobId, ByteRange, ClusterId, GroupId};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use hyper::body::Bytes;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

const BLOBS_PER_PAGE: usize = 1000;
const NEXT_IF_DIVERGED: &str = "This node has writes that its cluster lacks, so leave the other nodes running. Check this very \
    backup, with `esker restore`, --check and --backup, before you restore it to a spare server. The steps are under \
    \"After restoring a machine\" in docs/operations.md.\n";

const NEXT_WITHOUT_INDEX: &str = "No disk had the index, so this backup has data without names, and `esker restore` prefers any \
    other. If a skipped disk may have the index, mount it and salvage again. Salvage all other servers into the same repository. \
    If none has the index, restore the last salvage to a second store, by giving its name with --backup.\n";

const NEXT: &str = "Salvage all other surviving nodes into the same repository. `esker restore` then says what is missing.\n";

const HELP: &str = "\
For a cluster that has lost most of its voters for good. Stop the surviving nodes, run this on each of them with its \
settings and the same repository, and make a new cluster with `esker restore`. Use the repository of your regular \
backups if you can: less has to be copied, and it may have data that no survivor has.

With --disk and --index-disk, it saves all disks of the server that are left. If none has the index, their data is saved \
without its names.

For a node that stopped because its history contradicts the leader's, follow \"After restoring a machine\" in \
docs/operations.md instead.

Example:
  esker salvage /mnt/backups/esker --config /etc/esker/esker.toml";

#[derive(Args)]
#[command(after_help = HELP)]
#[group(skip)]
#[expect(missing_docs, reason = "clap would show them as the command's help")]
pub struct Salvage {
    #[command(flatten)]
    location: Location,
    #[command(flatten)]
    output: FormatArgs,
}

impl Salvage {
    pub(crate) async fn run(self, node: NodeSettings, host: &Host) -> Result<String, BackupError> {
        let (settings, world, format) = (node.load()?, &host.world, self.output.format());
        // This may be the last chance to replace a damaged file.
        let repository = self.location.open(Check::Content, host).await?;
        let nodes = StoppedNode::all(&settings, world)?;
        let mut run = Run { repository: &repository, world, stores: Vec::new(), rebuilt: Vec::new() };
        let (mut saved, mut corrupt, mut skipped_index) = (Vec::new(), Vec::new(), None);
        for node in &nodes {
            match open_if_sound(node, &nodes, world) {
                Ok(Some(opened)) => saved.push((node, run.copy(node, opened).await?)),
                Ok(None) => corrupt.push(node),
                Err(error) if settings.disks.is_some() => {
                    skip(node.dir.path(), &error);
                    skipped_index = skipped_index.or(node.has_replica.then(|| node.dir.path().display()));
                }
                Err(error) => return Err(error),
            }
        }
        let lacks_index =
            settings.disks.is_some() && corrupt.is_empty() && saved.iter().all(|(_, it)| it.backup.is_none());
        if lacks_index {
            if let Some(path) = skipped_index {
                run.close().await?;
                return Err(BackupError::Refused(format!(
                    "no index was saved, because {path} was skipped. Mend that, or leave it out to do without the names"
                )));
            }
            corrupt.extend(saved.iter().map(|(node, _)| *node).find(|node| !node.has_replica));
        }
        // Last, so that a repair can give a name to the data of all other disks.
        for node in corrupt {
            saved.push((node, run.repair(node).await?));
        }
        run.close().await?;
        let has_diverged = |node: &StoppedNode| {
            matches!(esker_node::diverged::check(&*world.disk, &node.dir), Err(StartError::Diverged { .. }))
        };
        let next = if nodes.iter().any(has_diverged) {
            NEXT_IF_DIVERGED
        } else if lacks_index {
            NEXT_WITHOUT_INDEX
        } else {
            NEXT
        };
        let (text, document) = match &saved[..] {
            [] => return Err(BackupError::Refused("none of the disks can be read".to_owned())),
            [(_, only)] if settings.disks.is_none() => only.describe(),
            disks => describe_disks(disks, settings.disks.as_ref().map_or(&[][..], |given| &given.paths[..])),
        };
        Ok(esker_cli::Report::indented(text + next, &document).output(format))
    }
}

/// None if the node's index or log is corrupt.
fn open_if_sound(
    node: &StoppedNode,
    server: &[StoppedNode],
    world: &World,
) -> Result<Option<Opened>, BackupError> {
    let store = node.dir.kv();
    let is_corrupt = world.engine.is_none()
        && (esker_kv::is_aside(&store)? || esker_kv::find_corrupt_file(&store).is_some());
    if is_corrupt && node.has_replica {
        return Ok(None);
    }
    match node.open(server, world) {
        Err(StartError::IndexDamaged { .. } | StartError::LogDamaged { .. } | StartError::LogGone { .. }) => {
            Ok(None)
        }
        opened => Ok(Some(opened?)),
    }
}

/// A salvage under way. The blobs of the nodes that it has saved stay open for later repairs.
struct Run<'a> {
    repository: &'a Repository,
    world: &'a World,
    stores: Vec<Arc<NodeStore>>,
    rebuilt: Vec<Rebuilt>,
}

impl Run<'_> {
    async fn copy(&mut self, node: &StoppedNode, opened: Opened) -> Result<Salvaged, BackupError> {
        let Opened { engine, wal, storage, .. } = opened;
        let (repository, cluster, mut saved) =
            (self.repository, node.dir.identity().cluster, Salvaged::default());
        self.stores.extend(storage.clone());
        lease::hold(repository, Purpose::Backup, async |lease| {
            lease.mark_salvage(cluster).await?;
            if let Some(storage) = storage {
                saved.data = Some(copy_blobs(&*storage, repository).await?.0);
            }
            if let Some((engine, wal)) = engine.zip(wal) {
                let groups = wal.groups().into_iter().map(GroupId).chain([GroupId::DIRECTORY]).collect();
                let wal = Arc::new(wal);
                let read = |group| esker_metadata::salvage(engine.clone(), wal.clone(), group);
                // A node that had just joined may have data, and no index yet.
                let error = wal.groups().is_empty().then(|| read(GroupId::DIRECTORY).err()).flatten();
                match error.filter(|error| error.kind() == io::ErrorKind::NotFound) {
                    Some(why) => esker_cli::terminal::note(&format!("esker: no index was saved: {why}")),
                    None => {
                        saved.backup = Some(copy_index(groups, read, Extent::Whole, cluster, lease).await?);
                    }
                }
            }
            Ok(saved)
        })
        .await
    }

    async fn repair(&mut self, node: &StoppedNode) -> Result<Salvaged, BackupError> {
        let (repository, cluster, mut saved) =
            (self.repository, node.dir.identity().cluster, Salvaged::default());
        let mut shards = repository.count_shards().await?;
        let coded_ends =
            if node.has_replica { repository.coded_ends().await? } else { repository.all_ends().await? };
        if !node.has_replica {
            // A restore takes one index, so the last run names what all runs have saved, and must outrank them.
            shards += coded_ends.iter().map(|(blob, _)| u64::from(blob.chunk) + 1).sum::<u64>();
        }
        let repaired = self.rebuilt.iter().filter_map(|rebuilt| rebuilt.storage.as_ref());
        let siblings = self.stores.iter().chain(repaired).cloned().collect();
        let rebuilt =
            Rebuilt::make(node, self.world, Evidence { names: BTreeMap::new(), coded_ends, siblings })
                .await?;
        // Only now: the rebuild blocks the thread that would renew the lease.
        lease::hold(repository, Purpose::Backup, async |lease| {
            lease.mark_salvage(cluster).await?;
            if let Some(storage) = &rebuilt.storage {
                let (copied, own) = copy_blobs(&**storage, repository).await?;
                (saved.data, shards) = (Some(copied), shards + own);
            }
            let read = |group| {
                Ok((rebuilt.last[&group], esker_metadata::export_rows(rebuilt.seeds[&group].rows()?)))
            };
            let has_losses = saved.recovery.insert(rebuilt.report()).has_losses;
            let extent = if has_losses { Extent::Repaired { shards } } else { Extent::Whole };
            saved.backup = Some(
                copy_index(rebuilt.seeds.keys().copied().collect(), read, extent, cluster, lease).await?,
            );
            Ok::<_, BackupError>(())
        })
        .await?;
        self.rebuilt.push(rebuilt);
        Ok(saved)
    }

    async fn close(self) -> Result<(), BackupError> {
        for rebuilt in self.rebuilt {
            rebuilt.discard(self.world).await?;
        }
        for storage in self.stores {
            storage.close().await?;
        }
        Ok(())
    }
}

fn describe_disks(disks: &[(&StoppedNode, Salvaged)], given: &[PathBuf]) -> (String, Value) {
    let describe = |(node, saved): &(&StoppedNode, Salvaged)| {
        let (path, (text, mut document)) = (node.dir.path().display(), saved.describe());
        document["path"] = path.to_string().into();
        (format!("{path}:\n{text}"), document)
    };
    let (mut text, documents): (String, Vec<Value>) = disks.iter().map(describe).unzip();
    let skipped =
        given.iter().filter(|path| disks.iter().all(|(node, _)| node.settings.data_dirs.system != **path));
    let skipped: Vec<String> = skipped.map(|path| path.display().to_string()).collect();
    text.extend(skipped.iter().map(|path| format!("{path} was skipped.\n")));
    (text, json!({ "disks": documents, "skipped": skipped }))
}

/// What was saved. A node has only the parts of its roles.
#[derive(Default)]
struct Salvaged {
    data: Option<Copied>,
    /// What rebuilding a corrupt index found.
    recovery: Option<RecoveryReport>,
    backup: Option<Report>,
}

impl Salvaged {
    fn describe(&self) -> (String, Value) {
        let Salvaged { data, recovery, backup } = self;
        let mut text = String::new();
        text.extend(data.iter().map(|data| {
            format!("Copied {} of this node's {} of data.\n", bytes(data.new_bytes), bytes(data.bytes))
        }));
        text.extend(recovery.iter().map(ToString::to_string));
        text.extend(backup.iter().map(ToString::to_string));
        let data = data.as_ref().map(|data| json!({ "bytes": data.bytes, "new_bytes": data.new_bytes }));
        (text, json!({ "data": data, "recovery": recovery, "backup": backup }))
    }
}

/// Writes groups as a backup, and describes it. `read` gives a group's rows, and the term and index of their last log entry.
async fn copy_index(
    groups: BTreeSet<GroupId>,
    read: impl Fn(GroupId) -> io::Result<((u64, u64), RowBatches)>,
    extent: Extent,
    cluster: ClusterId,
    lease: &Lease<'_>,
) -> Result<Report, BackupError> {
    let (mut writer, mut origins) = (IndexWriter::new(lease.repository(), is_catalog_row), BTreeMap::new());
    for group in groups {
        let ((term, index), mut batches) = read(group)?;
        origins.insert(group, Origin::Salvaged { term, index });
        while let Some(rows) = batches.try_next().await? {
            writer.add(group, rows).await?;
        }
    }
    let (mut catalog, _) = writer.finish(cluster, |group| origins[&group]).await?;
    catalog.further.values_mut().for_each(|part| part.extent.clone_from(&extent));
    catalog.extent = extent;
    lease.commit(&catalog).await?;
    Ok(Report::new(&catalog))
}

/// Copies all blobs and shards, in use or not: the index that is restored may be another node's. Also counts the new shards.
async fn copy_blobs(storage: &dyn Storage, repository: &Repository) -> Result<(Copied, u64), BackupError> {
    let (mut copied, mut new_shards, mut after) = (Copied::default(), 0, None);
    loop {
        let page = storage.list(None, after, BLOBS_PER_PAGE).await?;
        let (shards, blobs): (Vec<_>, Vec<_>) = page
            .blobs
            .iter()
            .map(|info| (info.blob, info.length))
            .partition(|(blob, _)| blob.data.is_shard());
        repository.copy_blobs(&blobs, &OwnBlobs(storage), &mut copied).await?;
        let copies =
            stream::iter(shards).map(|(shard, length)| copy_shard(storage, repository, shard, length));
        let mut copies = copies.buffer_unordered(TRANSFERS);
        while let Some(shard) = copies.try_next().await? {
            copied.bytes += shard.bytes;
            copied.new_bytes += shard.new_bytes;
            new_shards += u64::from(shard.new_bytes > 0);
        }
        after = page.next;
        if after.is_none() {
            repository.sync().await?;
            for file in repository.set_aside_wrong_blobs().await? {
                let why = format!("set a blob aside as {file}: it is not what its shards were coded from");
                esker_cli::terminal::failure(&BackupError::Refused(why));
            }
            return Ok((copied, new_shards));
        }
    }
}

/// Copies a shard unless it is unreadable or wrong. Other nodes may have enough of its stripe (erasure 29).
async fn copy_shard(
    storage: &dyn Storage,
    repository: &Repository,
    id: BlobId,
    length: u64,
) -> Result<Copied, Error> {
    match OwnBlobs(storage).blob(id, length).await?.map(Shard::parse) {
        Some(Ok(shard)) => return repository.copy_shard(&shard).await,
        Some(Err(why)) => {
            esker_cli::terminal::failure(&BackupError::Refused(format!(
                "skipped the shard {}: {why}",
                id.data
            )));
        }
        None => {}
    }
    Ok(Copied { bytes: length, ..Copied::default() })
}

struct OwnBlobs<'a>(&'a dyn Storage);

#[async_trait]
impl BlobSource for OwnBlobs<'_> {
    async fn blob(&self, blob: BlobId, length: u64) -> Result<Option<Bytes>, Error> {
        let Some(range) = ByteRange::whole(length) else { return Ok(None) };
        // A bad sector must not keep the rest from being saved. The restore lists what it cost.
        let read = read_whole(self.0.get(blob, range).await).await;
        Ok(read.inspect_err(|error| esker_cli::terminal::failure(error)).unwrap_or_default())
    }
}
