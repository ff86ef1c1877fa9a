//! A node's side of a backup. It keeps no session, so each request may go to another node.

use crate::backup_suspects::Suspects;
use crate::directory::metadata_nodes;
use esker_backup::wire;
use esker_cluster::background::report_unreadable;
use esker_cluster::{ClusterView, LossCheck, Undecided, ViewHandle};
use esker_env::{Disk as _, OpenMode, OsDisk, spawn_blocking};
use esker_erasure::Digest;
use esker_iam::LineageMark;
use esker_index::backup::Inventory;
use esker_index::command::{
    ChangeIdentities, CommandBody, HoldGarbage, RecordLoss, ReleaseGarbage, RenewGarbageHold,
};
use esker_index::outcome::Refusal;
use esker_index::query::{GetGroupLoad, GetLoss, ListIdentities};
use esker_index::records::{LossState, StripeRecord};
use esker_metadata::{GroupBatches, RowBatches, export_moment};
use esker_rpc::transport::Network;
use esker_rpc::{
    BackupReply, BackupRequest, BlobInfo, BlobReader, BlobStore, ControlError, LossStep, Proposer,
    StorageError, UNREADABLE_BLOBS_TOTAL,
};
use esker_types::{BlobId, ClusterId, Code, FormatLevel, GroupId, NodeId, Timestamp, blobs_of};
use futures::future::join_all;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use hyper::body::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::timeout;
use tracing::Instrument as _;

/// Longer than an election.
const GROUP_DEADLINE: Duration = Duration::from_secs(10);

/// Answers `esker backup` and `esker accept-loss`.
pub(crate) struct BackupService {
    pub(crate) cluster: ClusterId,
    pub(crate) proposer: Proposer,
    /// None without the metadata role.
    pub(crate) replicas: crate::replica::ReplicaSlot,
    pub(crate) views: ViewHandle,
    pub(crate) network: Network,
    pub(crate) blobs: Arc<dyn BlobStore>,
    pub(crate) loss_check: LossCheck,
    pub(crate) suspects: Suspects,
    /// The [`creation_time`] of the data directory.
    pub(crate) directory_created: Option<Timestamp>,
    /// Its [`mount`].
    pub(crate) directory_mount: String,
}

/// The kernel's boot id and a directory's device, as far as they are known. A clone of a disk differs in one of them.
pub(crate) fn mount(directory: &Path) -> String {
    let (Ok(metadata), mut boot) = (directory.metadata(), [b'0'; 8]) else { return String::new() };
    if let Ok(file) = OsDisk.open(Path::new("/proc/sys/kernel/random/boot_id"), OpenMode::Read) {
        let _ = file.read_exact_at(&mut boot, 0);
    }
    format!("{}-{:x}", String::from_utf8_lossy(&boot), metadata.dev())
}

/// When a directory was created, if its file system records that. Renaming and remounting keep this time; copying does not.
pub(crate) fn creation_time(directory: &Path) -> Option<Timestamp> {
    let age = directory.metadata().ok()?.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
    age.as_micros().try_into().ok().map(Timestamp)
}

impl BackupService {
    pub(crate) async fn answer(
        self: &Arc<Self>,
        request: BackupRequest,
    ) -> Result<BackupReply, ControlError> {
        let reply = match request {
            // Earlier releases would prune the files of a partial backup.
            BackupRequest::Probe if self.proposer.level(GroupId::DIRECTORY) < FormatLevel::Six => {
                Bytes::new()
            }
            BackupRequest::Probe => {
                self.silent_groups(&[]).await?.into_iter().flat_map(|group| group.0.to_be_bytes()).collect()
            }
            BackupRequest::Hold(holder, skipped) => {
                // The hold of a backup that can't finish would keep garbage and new groups waiting for ten minutes.
                if let Some(GroupId(group)) = self.silent_groups(&skipped).await?.first() {
                    return Err(ControlError::Refused(format!(
                        "Raft group {group} does not answer, and a complete backup needs all groups. See esker admin groups"
                    )));
                }
                self.mark_lineage().await?;
                self.propose(HoldGarbage { holder }.into(), &skipped).await?
            }
            BackupRequest::Renew(holder, skipped) => {
                self.propose(RenewGarbageHold { holder }.into(), &skipped).await?
            }
            BackupRequest::Release(holder, skipped) => {
                self.propose(ReleaseGarbage { holder }.into(), &skipped).await?
            }
            BackupRequest::Rows(skipped) => return self.rows(&skipped).await.map(frames),
            BackupRequest::Blob(blob, range) => {
                // A backup reads whole blobs.
                let info = BlobInfo { blob, length: range.last.saturating_add(1) };
                let read = match read_all(self.blobs.get(info, range).await).await {
                    Ok(bytes) => checked(&*self.blobs, blob, bytes, self.stripe_row(info).await?).await,
                    failed => failed,
                };
                let may_be_beyond_end = blob.chunk > 0 && read == Err(StorageError::NotFound);
                let bytes = unless_lost(read).map_err(unavailable)?;
                // The backup's hold rules out that it was just deleted.
                if may_be_beyond_end && !self.has_loss_record(blob).await {
                    self.verify_later(blob);
                } else if bytes.is_none() {
                    self.report(blob).await;
                }
                wire::encode_blob(blob, &bytes.unwrap_or_default())
            }
            BackupRequest::Lost(step, blobs) => self.lost(step, blobs).await?,
        };
        Ok(stream::iter([Ok(reply)]).boxed())
    }

    /// The blob's stripe row. Costs no query for a small blob, or if coding has never been on.
    async fn stripe_row(&self, info: BlobInfo) -> Result<Option<StripeRecord>, ControlError> {
        let was_never_on = self.views.latest().is_some_and(|view| !view.erasure().ever_on);
        if was_never_on || info.length < Code::BLOB_BYTES_MIN {
            return Ok(None);
        }
        self.loss_check.rows.row(info.blob).await.map_err(unavailable)
    }

    /// Notes a backup in the store's mark, which it draws first if necessary. If identities change meanwhile, the client retries.
    async fn mark_lineage(&self) -> Result<(), ControlError> {
        let group = GroupId::DIRECTORY;
        if self.proposer.level(group) < FormatLevel::Five {
            return Ok(());
        }
        let query = ListIdentities { after: Some(LineageMark::BEFORE.to_owned()) };
        let page = self.proposer.ask(group, query).await.map_err(unavailable)?;
        let row = page.entries.iter().find(|(name, _)| name == LineageMark::ROW);
        let stored = row.and_then(|(_, value)| LineageMark::read(value, self.cluster));
        let mut mark =
            stored.clone().unwrap_or_else(|| LineageMark::new(self.cluster, self.proposer.entropy()));
        if self.proposer.level(group) >= FormatLevel::Six {
            let directory = self.directory_created.map(|created| (self.network.identity().node, created));
            mark = mark.replacing(row.map(|(_, value)| &value[..]));
            mark = mark.advance(self.proposer.now(), directory, self.proposer.entropy());
            let expiry_time = self.proposer.expiry_time(group).await.map_err(unavailable)?;
            mark = mark.mounted(self.proposer.now(), expiry_time, &self.directory_mount);
        }
        if stored.as_ref() != Some(&mark) {
            let changes = vec![mark.row()];
            let outcome =
                self.proposer.propose(group, ChangeIdentities { known: page.version, changes }.into()).await;
            let _ = outcome.map_err(unavailable)?.map_err(unavailable)?;
        }
        Ok(())
    }

    async fn report(&self, blob: BlobId) {
        if report_unreadable(&self.proposer, blob).await {
            metrics::counter!(UNREADABLE_BLOBS_TOTAL).increment(1);
        }
    }

    async fn has_loss_record(&self, blob: BlobId) -> bool {
        let group = blob.data.group();
        self.proposer.level(group) >= FormatLevel::Five
            && self
                .proposer
                .ask(group, GetLoss { data: blob.data })
                .await
                .is_ok_and(|it| it != LossState::None)
    }

    /// Reports an absent chunk if it lies within its data: a record of any other would never be cleared. The index has no
    /// lengths by data id, so that takes a scan, which the backup does not wait for.
    fn verify_later(self: &Arc<Self>, blob: BlobId) {
        if self.suspects.add(blob, self.proposer.level(blob.data.group())) {
            let service = self.clone();
            let scans = async move { service.suspects.drain(|batch| service.verify_suspects(batch)).await };
            tokio::spawn(scans.in_current_span());
        }
    }

    async fn verify_suspects(&self, suspects: BTreeSet<BlobId>) {
        match self.in_use(&suspects).await {
            Ok(lost) => stream::iter(lost).for_each(|blob| self.report(blob)).await,
            Err(error) => tracing::warn!(%error, "could not check the chunks that a backup found missing"),
        }
    }

    /// Those of these blobs that the index refers to.
    async fn in_use(&self, blobs: &BTreeSet<BlobId>) -> Result<BTreeSet<BlobId>, ControlError> {
        let (mut batches, mut inventories, mut used) =
            (self.rows(&[]).await?, BTreeMap::<GroupId, Inventory>::new(), BTreeSet::new());
        while let Some((group, rows)) = batches.try_next().await.map_err(unavailable)? {
            let inventory = inventories.entry(group).or_default();
            for (key, value) in rows {
                for (data, length) in inventory.add(&key, &value).map_err(unavailable)? {
                    used.extend(
                        blobs_of(data, length).map(|(blob, _)| blob).filter(|blob| blobs.contains(blob)),
                    );
                }
            }
        }
        Ok(used)
    }

    async fn lost(&self, step: LossStep, blobs: Vec<BlobInfo>) -> Result<Bytes, ControlError> {
        let lost = self.loss_check.lost(step, blobs.clone()).await.map_err(|error| match error {
            Undecided::View(error) => unavailable(error),
            Undecided::Rows(error) => unavailable(error),
            error => ControlError::Refused(error.to_string()),
        })?;
        let reply = blobs.iter().map(|info| u8::from(lost.contains(&info.blob))).collect();
        let groups: BTreeSet<GroupId> = lost.iter().map(|blob| blob.data.group()).collect();
        for group in groups.into_iter().filter(|_| step == LossStep::Accept) {
            let blobs = lost.iter().copied().filter(|blob| blob.data.group() == group).collect();
            let outcome =
                self.proposer.propose(group, RecordLoss { state: LossState::Accepted, blobs }.into()).await;
            let _ = outcome.map_err(unavailable)?.map_err(unavailable)?;
        }
        Ok(reply)
    }

    /// Takes, renews or releases a hold in all groups. Group 0 comes first, since no group opens while that has one (scale 11).
    async fn propose(&self, command: CommandBody, skipped: &[GroupId]) -> Result<Bytes, ControlError> {
        self.propose_to(GroupId::DIRECTORY, command.clone()).await?;
        let further = self.further_groups(skipped).await?;
        join_all(further.into_iter().map(|group| self.propose_to(group, command.clone())))
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
        Ok(Bytes::copy_from_slice(self.cluster.as_bytes()))
    }

    async fn further_groups(&self, skipped: &[GroupId]) -> Result<Vec<GroupId>, ControlError> {
        let open = self.proposer.groups().await.map_err(unavailable)?.open();
        Ok(open.into_iter().skip(1).filter(|group| !skipped.contains(group)).collect())
    }

    async fn silent_groups(&self, skipped: &[GroupId]) -> Result<Vec<GroupId>, ControlError> {
        let further = self.further_groups(skipped).await?;
        let ask = |group| timeout(GROUP_DEADLINE, self.proposer.ask(group, GetGroupLoad));
        let answers = join_all(further.iter().copied().map(ask)).await;
        let silent = further.into_iter().zip(answers).filter(|(_, answer)| !matches!(answer, Ok(Ok(_))));
        Ok(silent.map(|(group, _)| group).collect())
    }

    async fn propose_to(&self, group: GroupId, command: CommandBody) -> Result<(), ControlError> {
        let outcome = self.proposer.propose(group, command).await;
        match outcome.map_err(|error| unavailable(format_args!("group {}: {error}", group.0)))? {
            Ok(_) => Ok(()),
            Err(Refusal::Malformed) => Err(ControlError::Refused(
                "too many backups are running, or were interrupted in the last ten minutes".to_owned(),
            )),
            Err(Refusal::PreconditionFailed) => Err(ControlError::Refused(
                "the backup paused for ten minutes, so data that it needs may be gone. Run it again"
                    .to_owned(),
            )),
            Err(refusal) => Err(unavailable(refusal)),
        }
    }

    /// The rows of all groups as of one moment.
    async fn rows(&self, skipped: &[GroupId]) -> Result<GroupBatches, ControlError> {
        let view = self.views.refresh().await.map_err(unavailable)?;
        let groups = view.raft_groups();
        if groups.open().len() == 1 {
            return Ok(self.directory_rows(&view).await?.map_ok(|rows| (GroupId::DIRECTORY, rows)).boxed());
        }
        let (all, own) = (metadata_nodes(&view), self.network.identity().node);
        let others = |group| {
            let may_lead = |node: &NodeId| {
                *node != own && groups.get(group).is_none_or(|entry| entry.holders.contains(node))
            };
            (group, all.iter().filter(|(node, _)| may_lead(node)).cloned().collect())
        };
        let others = groups.open().into_iter().filter(|group| !skipped.contains(group)).map(others).collect();
        export_moment(self.replicas.get().as_ref(), self.network.clone(), &others).await.map_err(unavailable)
    }

    async fn directory_rows(&self, view: &ClusterView) -> Result<RowBatches, ControlError> {
        if let Some(replicas) = self.replicas.get() {
            return replicas.export(GroupId::DIRECTORY).await.map_err(unavailable);
        }
        let mut failure = unavailable("no metadata node is known");
        for (node, address) in metadata_nodes(view) {
            match esker_metadata::export_from(self.network.clone(), GroupId::DIRECTORY, node, address).await {
                Ok(rows) => return Ok(rows),
                Err(error) => failure = unavailable(error),
            }
        }
        Err(failure)
    }
}

fn frames(rows: GroupBatches) -> BackupReply {
    let batches = rows.chain(stream::iter([Ok((GroupId::DIRECTORY, Vec::new()))])).enumerate();
    batches
        .map(|(number, rows)| {
            rows.map(|(group, rows)| wire::encode_frame(number, group, rows)).map_err(unavailable)
        })
        .boxed()
}

fn unavailable(error: impl std::fmt::Display) -> ControlError {
    ControlError::Unavailable(error.to_string())
}

/// The bytes that were read, or the right ones if they don't match the stripe's digest. A read trusts the nodes' checksums, and
/// no later backup would replace a wrong file.
async fn checked(
    blobs: &dyn BlobStore,
    blob: BlobId,
    bytes: Bytes,
    row: Option<StripeRecord>,
) -> Result<Bytes, StorageError> {
    let Some(StripeRecord { length, digest, .. }) = row.filter(|row| row.length == bytes.len() as u64) else {
        return Ok(bytes);
    };
    let (is_right, read) = (move |bytes: Bytes| Digest::of(&bytes).0 == digest, bytes.clone());
    match spawn_blocking(move || is_right(read)).await {
        Ok(true) => Ok(bytes),
        Ok(false) => blobs.recover(blob, length, Box::new(is_right)).await,
        Err(error) => Err(error.into()),
    }
}

/// All bytes of a blob; none if it is lost or damaged.
pub async fn read_whole(reader: Result<BlobReader, StorageError>) -> Result<Option<Bytes>, StorageError> {
    unless_lost(read_all(reader).await)
}

async fn read_all(reader: Result<BlobReader, StorageError>) -> Result<Bytes, StorageError> {
    let pieces: Vec<Bytes> = reader?.try_collect().await?;
    Ok(pieces.concat().into())
}

fn unless_lost(read: Result<Bytes, StorageError>) -> Result<Option<Bytes>, StorageError> {
    match read {
        Ok(bytes) => Ok(Some(bytes)),
        Err(StorageError::NotFound | StorageError::Corrupt(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::{BlobBody, BlobCheck, PutHint, StoredBlob, Unconfirmed};
    use esker_types::{ByteRange, DataId};

    /// Has only these bytes to recover.
    struct Spare(&'static str);

    #[async_trait::async_trait]
    impl BlobStore for Spare {
        async fn put(&self, _: BlobId, _: PutHint, _: BlobBody) -> Result<StoredBlob, StorageError> {
            unreachable!()
        }

        async fn get(&self, _: BlobInfo, _: ByteRange) -> Result<BlobReader, StorageError> {
            unreachable!()
        }

        async fn recover(&self, _: BlobId, _: u64, check: BlobCheck) -> Result<Bytes, StorageError> {
            check(self.0.into()).then(|| self.0.into()).ok_or(StorageError::Corrupt(String::new()))
        }

        async fn delete(&self, _: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError> {
            unreachable!()
        }
    }

    #[tokio::test]
    async fn a_coded_blob_is_backed_up_only_with_the_digest_of_its_row() {
        let blob = BlobId { data: DataId::from_bytes([1; 16]), chunk: 0 };
        let (code, digest) = (Code::new(1, 1).unwrap(), Digest::of(b"right").0);
        let row = StripeRecord { length: 5, code, digest, shards: Vec::new() };
        for (read, spare, saved) in
            [("right", "wrong", Some("right")), ("wrong", "right", Some("right")), ("wrong", "wrong", None)]
        {
            let bytes = checked(&Spare(spare), blob, read.into(), Some(row.clone())).await;
            assert_eq!(unless_lost(bytes), Ok(saved.map(Bytes::from)));
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_mount_names_the_boot_and_the_device() {
        let [root, other] = ["/", "/proc"].map(|path| mount(Path::new(path)));
        assert!(root != other && root[..8] == other[..8] && !root.starts_with("00000000"), "{root} {other}");
    }
}
