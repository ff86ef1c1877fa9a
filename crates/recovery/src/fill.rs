//! Writes a backup into the data directories of this machine's nodes.
//!
//! A directory has the file [`RESTORING`] from before the first byte is restored until the last one is durable, and no
//! server starts on it meanwhile.

use super::founders::{OwnNode, not_a_founder};
use super::new_cluster::{Form, NewCluster};
use super::recover::{join_groups, line};
use super::{BackupError, room};
use esker_backup::{BlobReader, Error, Repository, TRANSFERS};
use esker_cluster::stripe::{coder_of, record_of};
use esker_env::{Disk, Permissions, spawn_blocking, write_atomically};
use esker_erasure::{Layout, Stripe, Trailer, encode};
use esker_index::backup::is_accepted_loss;
use esker_index::keys::{self, RowKind};
use esker_index::records::{ShardRef, StripeRecord};
use esker_index::repair::FurtherGroup;
use esker_index::restore::{Suspended, suspend};
use esker_index::rows::{MemoryRows, Overlay, ReadRows as _, Rows as _};
use esker_kv::Engine;
use esker_metadata::Seed;
use esker_node::backup_service::read_whole;
use esker_node::disks::known_disks;
use esker_node::identity_key;
use esker_node::open_stores::{self, Opened, Words, World};
use esker_node::start_error::StartError;
use esker_node::unfinished::{RESTORING, is_half_restored};
use esker_rpc::{DataLoss, Headroom, Storage as _, StorageError};
use esker_storage::{DataDir, IndexStart, NodeStore};
use esker_types::{
    BlobId, ByteRange, Code, DataId, Fence, FormatLevel, GroupId, NodeId, PlacementEpoch, PlacementGroup,
};
use esker_wal::Wal;
use futures::future::try_join_all;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use hyper::body::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The restore of one machine.
pub(super) struct Restoring<'a> {
    pub(super) repository: &'a Repository,
    pub(super) cluster: &'a NewCluster<'a>,
    pub(super) own: &'a [OwnNode],
    pub(super) identity_key: Option<[u8; 32]>,
    pub(super) loss: DataLoss,
}

/// A node that is being filled.
struct Target {
    dir: Arc<DataDir>,
    engine: Arc<dyn Engine>,
    wal: Wal,
    storage: Arc<NodeStore>,
    /// Of the groups in which it votes.
    seeds: BTreeMap<GroupId, Seed>,
}

/// What the operator has to know of a restore.
#[derive(Default)]
pub(super) struct Filled {
    /// The data that turned out to be damaged.
    pub(super) damaged: BTreeSet<DataId>,
    /// Of the groups in which this machine votes.
    pub(super) suspended: Suspended,
}

impl Restoring<'_> {
    /// Fills the directories. None if an earlier run had, whose findings are lost.
    pub(super) async fn fill(&self, world: &World) -> Result<Option<Filled>, BackupError> {
        let disk = &*world.disk;
        if let Some(dirs) = self.filled_and_partly_marked(disk)? {
            dirs.iter().try_for_each(|dir| unmark(dir, disk))?;
            return Ok(None);
        }
        let mut is_resumed = false;
        for own in self.own {
            if DataDir::has_data(disk, &own.settings.data_dirs.system)? {
                self.open_directory(own, disk)?;
                is_resumed = true;
            }
        }
        if !is_resumed {
            room::check(self.repository, self.cluster, self.own, disk).await?;
        }
        let targets: Vec<Target> =
            self.own.iter().map(|own| self.claim(own, world)).collect::<Result<_, _>>()?;
        // Rows first: without them the backup is of no use, and blobs take much longer.
        self.write_rows(&targets).await?;
        let suspended = suspend_buckets(&targets)?;
        let damaged = self.write_blobs(&targets).await?;
        let mut dirs = Vec::new();
        for target in targets {
            dirs.push(self.finish(target, disk).await?);
        }
        if self.own.iter().any(|own| own.settings.disks.is_some()) {
            known_disks::note_restored(
                disk,
                dirs.iter().map(|dir| (dir.node(), dir.path().to_owned())).collect(),
            )?;
        }
        dirs.iter().try_for_each(|dir| unmark(dir, disk))?;
        Ok(Some(Filled { damaged, suspended }))
    }

    /// The directories that are still marked, if this very restore stopped while it removed its marks. Nothing else may be
    /// written then: the others may have run since.
    fn filled_and_partly_marked(&self, disk: &dyn Disk) -> Result<Option<Vec<DataDir>>, BackupError> {
        let mut marked = Vec::new();
        for own in self.own {
            let (path, node) = (&own.settings.data_dirs.system, self.cluster.members[own.position].0);
            if !DataDir::has_data(disk, path)? {
                return Ok(None);
            }
            let dir = DataDir::open_as(disk, path, || node)?;
            if dir.node() != node
                || dir.affiliation().cluster() != Some(self.cluster.id)
                || !dir.is_formed(disk)?
            {
                return Ok(None);
            }
            if is_half_restored(disk, path)? {
                marked.push(dir);
            }
        }
        Ok((1..self.own.len()).contains(&marked.len()).then_some(marked))
    }

    /// Opens a directory that is empty, or that an earlier attempt of this very restore left.
    fn open_directory(&self, own: &OwnNode, disk: &dyn Disk) -> Result<DataDir, BackupError> {
        let (path, node) = (&own.settings.data_dirs.system, self.cluster.members[own.position].0);
        let dir = DataDir::open_as(disk, path, || node)?;
        let is_unfinished = is_half_restored(disk, path)?;
        if dir.node() != node || (dir.affiliation().cluster().is_some() && !is_unfinished) {
            let what = if is_unfinished { "a part of another restore" } else { "a node's data" };
            return Err(BackupError::Refused(format!(
                "{} holds {what}: restore into an empty directory",
                path.display()
            )));
        }
        Ok(dir)
    }

    fn claim(&self, own: &OwnNode, world: &World) -> Result<Target, BackupError> {
        let disk = &*world.disk;
        let dir = Arc::new(self.open_directory(own, disk)?);
        write_atomically(disk, &dir.path().join(RESTORING), b"", Permissions::Default)?;
        dir.adopt(disk, self.cluster.id)?;
        dir.mark_level(disk, FormatLevel::NEWEST)?;
        let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
        let opened = open_stores::roles(&own.settings, &words, world, &dir, &[])?;
        let Opened { engine: Some(engine), wal: Some(wal), storage: Some(storage), .. } = opened else {
            return Err(not_a_founder());
        };
        let mut seeds = BTreeMap::new();
        for (group, _) in self.cluster.catalog.groups() {
            if self.cluster.voters(group).iter().any(|(node, _)| *node == dir.node()) {
                seeds.insert(group, Seed::begin(engine.clone(), group)?);
            }
        }
        Ok(Target { dir, engine, wal, storage, seeds })
    }

    /// Makes all of a node durable.
    async fn finish(&self, target: Target, disk: &dyn Disk) -> Result<Arc<DataDir>, BackupError> {
        let Target { dir, engine, wal, storage, seeds } = target;
        for (group, seed) in seeds {
            seed.install(&wal, &self.cluster.voters(group)).await?;
        }
        storage.close().await?;
        engine.sync().map_err(std::io::Error::other)?;
        if let Some(key) = &self.identity_key {
            write_atomically(disk, &identity_key::path(dir.path()), key, Permissions::OwnerOnly)?;
        }
        dir.mark_member(disk)?;
        dir.mark_formed(disk)?;
        Ok(dir)
    }

    async fn write_rows(&self, targets: &[Target]) -> Result<(), BackupError> {
        // The directory must come out the same on every machine, so each reads the buckets of all groups.
        let mut buckets = BTreeMap::<GroupId, MemoryRows>::new();
        for (group, part) in self.cluster.catalog.groups() {
            let mut pieces = self.repository.rows(part);
            while let Some(mut rows) = pieces.try_next().await? {
                for (key, value) in &rows {
                    if FurtherGroup::KINDS.contains(&RowKind::of(key).map_err(Error::Row)?) {
                        buckets.entry(group).or_default().put(key.to_vec(), value.to_vec());
                    }
                }
                rows.retain(|(key, value)| !is_accepted_loss(key, value));
                seeds_of(targets, group).try_for_each(|seed| seed.put(rows.clone()))?;
            }
            for seed in seeds_of(targets, group) {
                let commands = self.cluster.commands(group, &seed.rows()?).map_err(Error::Row)?;
                commands.iter().try_for_each(|command| seed.apply(command))?;
            }
        }
        let none = MemoryRows::default();
        let further = self.cluster.catalog.further.keys().map(|&group| {
            let voters = self.cluster.voters(group).into_iter().map(|(node, _)| node).collect();
            (group, FurtherGroup { rows: buckets.get(&group).unwrap_or(&none), voters })
        });
        let further = further.collect();
        for (number, target) in targets.iter().enumerate() {
            let findings = join_groups(&target.seeds, &further)?;
            if number == 0 {
                findings
                    .iter()
                    .for_each(|finding| esker_cli::terminal::note(&format!("esker: {}", line(finding))));
            }
        }
        Ok(())
    }

    /// Writes blobs and their stripe rows. Every machine does the latter for all blobs, and in the same order.
    async fn write_blobs(&self, targets: &[Target]) -> Result<BTreeSet<DataId>, BackupError> {
        let (reader, mut batches) =
            (&self.repository.blob_reader(), self.repository.blobs_by_folder(self.cluster.catalog));
        let (mut damaged, mut stripes, mut commands) =
            (BTreeSet::new(), BTreeMap::<GroupId, Vec<_>>::new(), 0);
        while let Some(blobs) = batches.try_next().await? {
            let writes = stream::iter(blobs).map(|(blob, length)| async move {
                (blob, self.write_blob(targets, reader, blob, length).await)
            });
            let mut writes = writes.buffered(TRANSFERS);
            while let Some((blob, written)) = writes.next().await {
                let group = blob.data.group();
                match written {
                    Ok(Written::Replicas) => {}
                    Ok(Written::Stripe(stripe)) => stripes.entry(group).or_default().push((blob, stripe)),
                    Ok(Written::Nothing) => damaged.extend([blob.data]),
                    Err(error) => return Err(self.explain(error)),
                }
                if let Some(full) =
                    stripes.get_mut(&group).filter(|it| it.len() == self.cluster.stripes_per_command())
                {
                    self.write_stripe_rows(targets, group, commands, &std::mem::take(full))?;
                    commands += 1;
                }
            }
        }
        for (group, rest) in stripes.into_iter().filter(|(_, rest)| !rest.is_empty()) {
            self.write_stripe_rows(targets, group, commands, &rest)?;
        }
        Ok(damaged)
    }

    fn explain(&self, error: BackupError) -> BackupError {
        match error {
            BackupError::Backup(damage @ Error::Damaged { .. }) => {
                let then = if self.cluster.code.is_some() {
                    ". Empty the directories of all nodes first"
                } else {
                    ""
                };
                BackupError::Refused(format!(
                    "{damage}. --check lists the objects that are affected, and --accept-data-loss restores the rest{then}"
                ))
            }
            BackupError::Storage(StorageError::Full) => {
                BackupError::Refused(format!("a disk is full. {}", room::remedy(self.cluster)))
            }
            error => error,
        }
    }

    async fn write_blob(
        &self,
        targets: &[Target],
        reader: &BlobReader<'_>,
        blob: BlobId,
        length: u64,
    ) -> Result<Written, BackupError> {
        let may_skip = self.loss == DataLoss::Accepted || self.cluster.lost.contains(&blob.data);
        match self.cluster.form_of(blob, length) {
            None => Err(BackupError::Refused(format!("the backup lists the shard {blob:?} as a whole blob"))),
            Some(Form::Replicas(group)) => {
                match self.write_replicas(targets, reader, blob, length, group).await {
                    Err(BackupError::Backup(Error::Damaged { .. })) if may_skip => Ok(Written::Nothing),
                    written => written.map(|()| Written::Replicas),
                }
            }
            // Never skipped: another machine may have read this blob, and the two would begin with different rows.
            Some(Form::Stripe(code, shards)) => {
                let stripe = write_shards(targets, reader, blob, layout(code, length), &shards).await?;
                Ok(Written::Stripe(record_of(&stripe, code, shards)))
            }
        }
    }

    /// Writes the replicas that belong on this machine and are not there yet.
    async fn write_replicas(
        &self,
        targets: &[Target],
        reader: &BlobReader<'_>,
        blob: BlobId,
        length: u64,
        group: PlacementGroup,
    ) -> Result<(), BackupError> {
        let mut lacking = Vec::new();
        for storage in self.cluster.replicas(group).into_iter().filter_map(|node| storage_of(targets, node)) {
            if storage.stat(&[blob]).await?.contains(&None) {
                lacking.push(storage);
            }
        }
        if !lacking.is_empty() {
            let (bytes, fence) =
                (reader.read(blob, length).await?, Fence { group, epoch: PlacementEpoch(1) });
            let puts = lacking
                .iter()
                .map(|storage| storage.put(blob, fence, stream::iter([Ok(bytes.clone())]).boxed()));
            try_join_all(puts).await?;
        }
        Ok(())
    }

    fn write_stripe_rows(
        &self,
        targets: &[Target],
        group: GroupId,
        number: u64,
        stripes: &[(BlobId, StripeRecord)],
    ) -> Result<(), BackupError> {
        let command = self.cluster.set_stripes(group, number, stripes);
        for seed in seeds_of(targets, group) {
            seed.apply(&command)?;
            // The command succeeds even if it refuses some of its changes, whose shards would then be garbage.
            let rows = seed.rows()?;
            for (blob, _) in stripes {
                if rows.get(&keys::stripe(*blob)).map_err(Error::Row)?.is_none() {
                    return Err(BackupError::Refused(format!(
                        "the backup's index refuses a stripe for the data {}; restore it with --erasure off",
                        blob.data
                    )));
                }
            }
        }
        Ok(())
    }
}

/// What became of a blob.
enum Written {
    Replicas,
    Stripe(StripeRecord),
    /// It is damaged, and its loss is accepted.
    Nothing,
}

fn suspend_buckets(targets: &[Target]) -> Result<Suspended, BackupError> {
    let mut suspended = Suspended::default();
    for seed in targets.iter().flat_map(|target| target.seeds.values()) {
        let rows = seed.rows()?;
        let mut overlay = Overlay::new(&rows);
        suspend(&mut overlay, &mut suspended).map_err(Error::Row)?;
        seed.change(overlay.into_changes().into_iter().map(|(key, value)| (key.into(), value)))?;
    }
    Ok(suspended)
}

fn unmark(dir: &DataDir, disk: &dyn Disk) -> Result<(), BackupError> {
    disk.remove_file(&dir.path().join(RESTORING))?;
    Ok(disk.sync_dir(dir.path())?)
}

fn seeds_of(targets: &[Target], group: GroupId) -> impl Iterator<Item = &Seed> {
    targets.iter().filter_map(move |target| target.seeds.get(&group))
}

fn storage_of(targets: &[Target], node: NodeId) -> Option<&NodeStore> {
    targets.iter().find(|target| target.dir.node() == node).map(|target| &*target.storage)
}

fn layout(code: Code, length: u64) -> Layout {
    Layout::new(coder_of(code), length).expect("a blob has 1 to CHUNK_BYTES bytes")
}

/// Writes the shards that belong on this machine and are not there yet. A machine without any codes the blob too, since its
/// row needs the digest.
async fn write_shards(
    targets: &[Target],
    reader: &BlobReader<'_>,
    blob: BlobId,
    layout: Layout,
    shards: &[ShardRef],
) -> Result<Stripe, BackupError> {
    let (mut lacking, mut present) = (Vec::new(), None);
    for (number, shard) in shards.iter().enumerate() {
        let Some(storage) = storage_of(targets, shard.node) else { continue };
        match storage.stat(&[shard.blob()]).await?.contains(&None) {
            true => lacking.push((number, storage)),
            false => present = Some((shard.blob(), storage)),
        }
    }
    if let Some((shard, storage)) = present.filter(|_| lacking.is_empty()) {
        let end = layout.shard_length() as u64;
        let range = ByteRange { first: layout.payload_length() as u64, last: end - 1 };
        let trailer = read_whole(storage.get(shard, range).await).await?;
        if let Some(trailer) = trailer.and_then(|bytes| Trailer::decode(&bytes).ok()) {
            return Ok(trailer.stripe);
        }
    }
    let mut buffer = Vec::from(reader.read(blob, layout.length() as u64).await?);
    let coding = spawn_blocking(move || {
        buffer.resize(layout.buffer_length(), 0);
        encode(blob, layout, &mut buffer).map(|encoded| (encoded, Bytes::from(buffer)))
    });
    let (encoded, buffer) =
        coding.await.map_err(StartError::from)?.map_err(|error| BackupError::Refused(error.to_string()))?;
    let puts = lacking.into_iter().map(|(number, storage)| {
        let pieces = [buffer.slice(layout.payload(number)), Bytes::from(encoded.trailers[number].clone())];
        storage.put_shard(shards[number].blob(), Headroom::Upload, stream::iter(pieces.map(Ok)).boxed())
    });
    try_join_all(puts).await?;
    Ok(encoded.stripe)
}
