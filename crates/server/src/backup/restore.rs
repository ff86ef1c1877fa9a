//! `esker restore`: fills the data directory of one node of a new cluster.
//!
//! The directory has the file [`RESTORING`] from before the first byte is restored until the last one is durable, and no
//! server starts on it meanwhile.

use super::location::Location;
use super::new_cluster::{NewCluster, Secrets};
use super::report::Report;
use super::{BackupError, NodeArgs, keys};
use crate::identity_key;
use crate::open_stores::{self, Opened, Words, World};
use crate::settings::{Beginning, Settings};
use crate::unfinished::{RESTORING, is_half_restored};
use clap::Args;
use esker_backup::{Catalog, Check, Error, Origin, Repository, TRANSFERS};
use esker_cli::{FormatArgs, terminal};
use esker_env::{Disk, Permissions, write_atomically};
use esker_index::backup::is_accepted_loss;
use esker_index::keys::RowKind;
use esker_metadata::Seed;
use esker_rpc::{DataLoss, Storage};
use esker_storage::{DataDir, IndexStart};
use esker_types::{BlobId, DataId, Fence, FormatLevel, GroupId, NodeId, NodeRole, PlacementEpoch};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How long it may take to find out whether a peer is running.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

const HELP: &str = "\
Takes the same settings as `esker server`. For a cluster, run it on every node that --peers names, with the same backup, \
and start the nodes once all are done. An interrupted restore continues where it stopped.

Examples:
  esker restore /mnt/backups/esker --check
  esker restore /mnt/backups/esker --identity-key identity.key --data-dir /var/lib/esker
  esker restore /mnt/backups/esker --identity-key identity.key --config /etc/esker/esker.toml";

#[derive(Args)]
#[command(after_help = HELP)]
pub(crate) struct Restore {
    #[command(flatten)]
    location: Location,
    /// Which backup [default: the newest]
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    /// Only lists the backups, oldest first
    #[arg(long, conflicts_with_all = ["backup", "check"])]
    list: bool,
    /// Only reads the whole backup, and fails if anything is missing or damaged
    #[arg(long)]
    check: bool,
    /// A copy of identity.key from the cluster that was backed up
    #[arg(long, value_name = "FILE")]
    identity_key: Option<PathBuf>,
    /// Restores without that key: users then need new access keys and MFA devices
    #[arg(long, conflicts_with = "identity_key")]
    without_identity_key: bool,
    /// Restores a backup that was salvaged, or that lacks data, and records the loss as accepted
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    output: FormatArgs,
    #[command(flatten)]
    node: NodeArgs,
}

impl Restore {
    pub(crate) async fn run(self) -> Result<String, BackupError> {
        let repository =
            self.location.open_existing(if self.check { Check::Content } else { Check::Length }).await?;
        let format = self.output.format();
        let output =
            |text: String, document: Value| esker_cli::Report::indented(text, &document).output(format);
        if self.list {
            let names = repository.names().await?;
            let backups: Vec<_> = names.iter().map(|name| json!({ "name": name })).collect();
            return Ok(output(
                names.into_iter().map(|name| name + "\n").collect(),
                json!({ "backups": backups }),
            ));
        }
        let catalog = choose(&repository, self.backup).await?;
        let report = async |missing| Report::new(&catalog).with_missing(&repository, &catalog, missing).await;
        let render =
            |report: &Report, conclusion: &str| output(format!("{report}{conclusion}"), json!(report));
        let key = match self.identity_key.as_deref() {
            None if self.check || self.without_identity_key => None,
            path => keys::read_identity_key(&catalog, path)?,
        };
        if self.check {
            let report = report(repository.missing(&catalog).await?).await?;
            if report.has_new_losses() {
                return Err(refuse(&render(&report, ""), "the backup is incomplete"));
            }
            repository.rows(&catalog).try_for_each(async |_| Ok(())).await?;
            return Ok(render(&report, "All of its files are intact.\n"));
        }

        let settings = self.node.load()?;
        let loss = if self.accept_data_loss { DataLoss::Accepted } else { DataLoss::Refused };
        let plan = |missing| Restoring::plan(&repository, &catalog, &settings, key, loss, missing);
        // Looking for missing data takes long, so wrong settings are refused first.
        plan(BTreeSet::new())?.refuse_running_peers().await?;
        let mut missing = repository.missing(&catalog).await?;
        if loss == DataLoss::Refused {
            let report = report(missing.clone()).await?;
            if catalog.origin != Origin::Live || report.has_new_losses() {
                let why =
                    "nothing was restored, because data may be lost. To go ahead, give --accept-data-loss";
                return Err(refuse(&render(&report, ""), why));
            }
        }
        let restoring = plan(missing.clone())?;
        let damaged = restoring.fill(&World::real()).await?;
        let mut conclusion = restoring.conclusion();
        if !damaged.is_subset(&missing) {
            conclusion += "Damaged files were skipped. Once the cluster runs, record their loss with `esker accept-loss`.\n";
        }
        missing.extend(damaged);
        Ok(render(&report(missing).await?, &conclusion))
    }
}

async fn choose(repository: &Repository, name: Option<String>) -> Result<Catalog, BackupError> {
    let Some(name) = name else { return Ok(repository.newest().await?) };
    if !repository.names().await?.contains(&name) {
        return Err(BackupError::Usage(format!("there is no backup {name:?}: --list shows all")));
    }
    Ok(repository.catalog(&name).await?)
}

fn refuse(report: &str, why: &str) -> BackupError {
    terminal::answer(report);
    BackupError::Refused(why.to_owned())
}

/// The restore of one node.
struct Restoring<'a> {
    repository: &'a Repository,
    catalog: &'a Catalog,
    settings: &'a Settings,
    identity_key: Option<[u8; 32]>,
    loss: DataLoss,
    cluster: NewCluster<'a>,
    node: NodeId,
}

impl<'a> Restoring<'a> {
    fn plan(
        repository: &'a Repository,
        catalog: &'a Catalog,
        settings: &'a Settings,
        identity_key: Option<[u8; 32]>,
        loss: DataLoss,
        missing: BTreeSet<DataId>,
    ) -> Result<Restoring<'a>, BackupError> {
        let given = &settings.cluster;
        let own = given.endpoint.as_ref().map(|endpoint| endpoint.address.clone()).unwrap_or_default();
        let has_roles = given.roles.has(NodeRole::Metadata) && given.roles.has(NodeRole::Storage);
        let addresses = match &given.beginning {
            Beginning::Alone if has_roles => vec![own.clone()],
            Beginning::Peers(peers) if has_roles => peers.clone(),
            _ => return Err(not_a_founder()),
        };
        let secrets = if identity_key.is_some() { Secrets::Kept } else { Secrets::Lost };
        let cluster = NewCluster::new(catalog, &addresses, given.agreed, secrets, missing);
        let node = cluster.members.iter().find(|(_, address)| *address == own).ok_or_else(not_a_founder)?.0;
        Ok(Restoring { repository, catalog, settings, identity_key, loss, cluster, node })
    }

    /// A node that is restored while its cluster has gone on would have forgotten its votes and acknowledged writes.
    async fn refuse_running_peers(&self) -> Result<(), BackupError> {
        for (_, address) in self.cluster.members.iter().filter(|(node, _)| *node != self.node) {
            if let Ok(Ok(_)) =
                tokio::time::timeout(PEER_TIMEOUT, tokio::net::TcpStream::connect(address)).await
            {
                return Err(BackupError::Refused(format!(
                    "the peer {address} is running, but all nodes must be restored before any is started. If its \
                     cluster is serving, start this node with an empty data directory instead"
                )));
            }
        }
        Ok(())
    }

    /// Fills the directory. Returns the data that turned out to be damaged.
    async fn fill(&self, world: &World) -> Result<BTreeSet<DataId>, BackupError> {
        let disk = &*world.disk;
        let dir = Arc::new(self.claim_directory(disk)?);
        let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
        let opened = open_stores::roles(self.settings, &words, world, &dir, &[])?;
        let Opened { engine: Some(engine), wal: Some(wal), storage: Some(storage), .. } = opened else {
            return Err(not_a_founder());
        };
        // Rows first: without them the backup is of no use, and blobs take much longer.
        self.write_rows(Seed::begin(engine.clone(), GroupId::DIRECTORY)?)
            .await?
            .install(&wal, &self.cluster.members)
            .await?;
        let damaged = self.write_blobs(&*storage).await?;
        storage.close().await?;
        engine.sync().map_err(std::io::Error::other)?;
        if let Some(key) = &self.identity_key {
            write_atomically(disk, &identity_key::path(dir.path()), key, Permissions::OwnerOnly)?;
        }
        dir.mark_member(disk)?;
        dir.mark_formed(disk)?;
        disk.remove_file(&dir.path().join(RESTORING))?;
        disk.sync_dir(dir.path())?;
        Ok(damaged)
    }

    /// Opens a directory that is empty, or that an earlier attempt of this very restore left.
    fn claim_directory(&self, disk: &dyn Disk) -> Result<DataDir, BackupError> {
        let path = &self.settings.data_dirs.system;
        let dir = DataDir::open_as(disk, path, || self.node)?;
        let is_unfinished = is_half_restored(disk, path)?;
        if dir.node() != self.node || (dir.affiliation().cluster().is_some() && !is_unfinished) {
            let what = if is_unfinished { "a part of another restore" } else { "a node's data" };
            return Err(BackupError::Refused(format!(
                "{} holds {what}: restore into an empty directory",
                path.display()
            )));
        }
        write_atomically(disk, &path.join(RESTORING), b"", Permissions::Default)?;
        dir.adopt(disk, self.cluster.id)?;
        dir.mark_level(disk, FormatLevel::NEWEST)?;
        Ok(dir)
    }

    async fn write_rows(&self, seed: Seed) -> Result<Seed, BackupError> {
        let mut pieces = self.repository.rows(self.catalog);
        while let Some(mut rows) = pieces.try_next().await? {
            rows.iter().try_for_each(|(key, _)| RowKind::of(key).map(drop)).map_err(Error::Row)?;
            rows.retain(|(key, value)| !is_accepted_loss(key, value));
            seed.put(rows)?;
        }
        let commands = self.cluster.commands(&seed.rows()?).map_err(Error::Row)?;
        commands.iter().try_for_each(|command| seed.apply(command))?;
        Ok(seed)
    }

    async fn write_blobs(&self, storage: &dyn Storage) -> Result<BTreeSet<DataId>, BackupError> {
        let (mut damaged, mut batches) = (BTreeSet::new(), self.repository.blobs(self.catalog));
        while let Some(blobs) = batches.try_next().await? {
            let writes = stream::iter(blobs)
                .map(|(blob, _)| async move { (blob, self.write_blob(storage, blob).await) });
            let mut writes = writes.buffer_unordered(TRANSFERS);
            while let Some((blob, written)) = writes.next().await {
                match written {
                    Err(BackupError::Backup(Error::Damaged { .. }))
                        if self.loss == DataLoss::Accepted || self.cluster.lost.contains(&blob.data) =>
                    {
                        damaged.insert(blob.data);
                    }
                    Err(BackupError::Backup(damage @ Error::Damaged { .. })) => {
                        return Err(BackupError::Refused(format!(
                            "{damage}. --check lists the objects that are affected, and --accept-data-loss restores the rest"
                        )));
                    }
                    written => written?,
                }
            }
        }
        Ok(damaged)
    }

    /// Writes a blob if it belongs on this node and is not there yet.
    async fn write_blob(&self, storage: &dyn Storage, blob: BlobId) -> Result<(), BackupError> {
        let Some(group) = self.cluster.group_of(blob) else {
            return Err(BackupError::Refused(format!("the backup lists the shard {blob:?} as a whole blob")));
        };
        if self.cluster.replicas(group).contains(&self.node) && storage.stat(&[blob]).await?.contains(&None) {
            let body = stream::iter([Ok(self.repository.blob(blob).await?)]).boxed();
            storage.put(blob, Fence { group, epoch: PlacementEpoch(1) }, body).await?;
        }
        Ok(())
    }

    fn conclusion(&self) -> String {
        let next = match self.cluster.members.len() {
            1 => "Start it with `esker server` and the same settings.",
            _ => "Start the nodes once all of them are restored and name this same cluster.",
        };
        let path = self.settings.data_dirs.system.display();
        format!("Restored {path} as a node of the new cluster {}.\n{next}\n", self.cluster.id)
    }
}

fn not_a_founder() -> BackupError {
    BackupError::Usage(
        "only a lone node or one of --peers is restored, and it needs the metadata and storage roles. Other nodes join \
         afterwards with empty data directories"
            .to_owned(),
    )
}
