//! `esker backup`: holds garbage, copies the rows, copies the blobs that they use, and commits.

use super::lineage::{Lineage, is_catalog_row, survey};
use super::location::Location;
use super::outcome::Outcome;
use super::read_ahead::ReadAhead;
use super::report::Report;
use super::{BackupError, Host, describe, lease};
use async_trait::async_trait;
use clap::Args;
use esker_backup::wire::{self, FrameReader};
use esker_backup::{
    BlobSource, Catalog, Check, Copied, Error, Extent, FILE_BYTES_MAX, IndexWriter, Lease, Origin, Pruned,
    Purpose, Repository, Row,
};
use esker_cli::{ConnectionArgs, FormatArgs};
use esker_client::api::Call;
use esker_client::{Client, Policy, Request};
use esker_index::clock::is_far_ahead;
use esker_index::command::HoldGarbage;
use esker_s3::times::parse_amz_date;
use esker_types::{BlobId, ClusterId, GroupId, Timestamp};
use futures::TryStreamExt as _;
use hyper::body::Bytes;
use std::num::NonZeroUsize;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const RENEWAL_INTERVAL: Duration = Duration::from_millis(HoldGarbage::LIFETIME_MILLIS / 10);
/// A hold that can't be released in this time is left to expire.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// A node may read many blobs before it answers.
const NODE_POLICY: Policy = Policy { idle: Duration::from_secs(300), ..Policy::BULK };

const HELP: &str = "\
Reaches the store as the aws command does, with root's keys or the permission esker:CreateBackup. Only what the \
repository lacks is copied, so an interrupted backup continues where it stopped.

Examples:
  esker backup /mnt/backups/esker --keep 14
  esker backup s3://backups/esker --backup-endpoint https://s3.example.net";

#[derive(Args)]
#[command(after_help = HELP)]
#[expect(missing_docs, reason = "clap would show them as the command's help")]
pub struct Backup {
    #[command(flatten)]
    location: Location,
    /// Reads back the files that earlier backups wrote, and replaces damaged ones
    #[arg(long)]
    repair: bool,
    /// After a successful backup, deletes all but the newest N backups of this cluster, and the files that only they used
    #[arg(long, value_name = "N", value_parser = backups_to_keep)]
    keep: Option<NonZeroUsize>,
    #[command(flatten)]
    output: FormatArgs,
    #[command(flatten)]
    connection: ConnectionArgs,
}

fn backups_to_keep(text: &str) -> Result<NonZeroUsize, &'static str> {
    text.parse().map_err(|_| "expected a number of backups, at least 1; leave out --keep to keep all")
}

impl Backup {
    pub(crate) async fn run(self, host: &Host) -> Result<String, BackupError> {
        let mut cluster = Cluster::new(self.connection, host).map_err(BackupError::Usage)?;
        let repository =
            self.location.open(if self.repair { Check::Content } else { Check::Length }, host).await?;
        let mut is_holding = false;
        // Garbage is held only once the wait for a prune is over, since the cluster frees no space meanwhile.
        let saved = lease::hold(&repository, Purpose::Backup, async |lease| {
            let id = cluster.take_hold().await?;
            is_holding = true;
            tokio::select! {
                saved = cluster.copy(id, lease) => saved,
                error = cluster.keep_holding() => Err(error),
            }
        })
        .await;
        if is_holding {
            let _ = timeout(RELEASE_TIMEOUT, cluster.hold("release")).await;
        }
        let (catalog, copied, report) = saved?;
        let mut outcome = Outcome { report, repository: repository.location(), pruned: None };
        let format = self.output.format();
        let render = |outcome: &Outcome| outcome.to_report().output(format);
        if outcome.report.has_new_losses() {
            let _ = esker_cli::terminal::answer(&render(&outcome));
            return Err(BackupError::Refused(
                "the backup is incomplete: the cluster no longer has the data of what is listed. All else was saved. If the data is gone for good, run `esker accept-loss`".to_owned(),
            ));
        }
        if !catalog.skipped().is_empty() {
            let _ = esker_cli::terminal::answer(&render(&outcome));
            return Err(BackupError::Refused(
                "only a partial backup was saved, and nothing was pruned: a complete backup needs all groups. See esker admin groups".to_owned(),
            ));
        }
        if let Err(error) = refuse_misdated(&repository, &catalog).await {
            let _ = esker_cli::terminal::answer(&render(&outcome));
            return Err(error);
        }
        if let Some(keep) = self.keep {
            match prune(&repository, &catalog, &copied, keep).await {
                Ok(pruned) => outcome.pruned = Some(pruned),
                Err(error) => {
                    let _ = esker_cli::terminal::answer(&render(&outcome));
                    return Err(BackupError::Refused(format!(
                        "the backup was saved, but --keep failed: {error}"
                    )));
                }
            }
        }
        Ok(render(&outcome))
    }
}

/// Backups are ordered by the store's time, so those from before it was set back would hide all later ones.
async fn refuse_misdated(repository: &Repository, fresh: &Catalog) -> Result<(), BackupError> {
    let now = fresh.time.max(esker_node::clock::clock().now());
    let mut names = repository.names().await?;
    names.retain(|name| {
        let second = name.split('-').next().and_then(parse_amz_date);
        second.is_some_and(|second| is_far_ahead(Timestamp::from_millis(second * 1000), now))
    });
    if names.is_empty() {
        return Ok(());
    }
    Err(BackupError::Refused(format!(
        "the backup was saved, but a restore would prefer those that are dated in the future: {}. Move these files out of \
         the repository's folder `backups`, or use a new repository",
        names.join(", ")
    )))
}

/// Gives a partial backup each skipped group as it was last saved, so that the newest backup is still the best to restore.
async fn carry_over(repository: &Repository, partial: &mut Catalog) -> Result<(), Error> {
    let ((all, _), lineage) = (survey(repository).await?, Lineage::of(partial));
    for name in lineage.ancestors(&all).into_iter().rev() {
        if partial.carry_over(repository.catalog(name).await?) {
            break;
        }
    }
    Ok(())
}

async fn prune(
    repository: &Repository,
    fresh: &Catalog,
    copied: &Copied,
    keep: NonZeroUsize,
) -> Result<Pruned, BackupError> {
    let lineage = Some(Lineage::of(fresh)).filter(Lineage::is_recognizable).ok_or_else(|| {
        BackupError::Refused(
            "a restored cluster can tell its backups from those of another restore only at format level 5. Run `esker admin \
             upgrade finish` once all nodes run this release"
                .to_owned(),
        )
    })?;
    // The prune itself refuses an unreadable backup, and keeps one that is added meanwhile.
    let (all, _) = survey(repository).await?;
    let own = lineage.exclusive(&all);
    let is_own = |catalog: &Catalog| own.contains(&*catalog.name());
    let prune = async |lease: &Lease<'_>| lease.prune(fresh, &is_own, &copied.missing, keep).await;
    Ok(lease::hold(repository, Purpose::Prune, prune).await?)
}

/// The cluster that is backed up.
pub(super) struct Cluster {
    client: Client,
    holder: u64,
    /// The further groups that are left out, because they don't answer.
    skipped: Vec<GroupId>,
}

impl Cluster {
    pub(super) fn new(connection: ConnectionArgs, host: &Host) -> Result<Cluster, String> {
        let client = (host.client)(connection)?;
        Ok(Cluster {
            client: client.with_policy(NODE_POLICY),
            holder: host.world.random.u64(),
            skipped: Vec::new(),
        })
    }

    async fn copy(&self, id: ClusterId, lease: &Lease<'_>) -> Result<(Catalog, Copied, Report), Error> {
        let repository = lease.repository();
        let mut writer = IndexWriter::new(repository, is_catalog_row);
        self.read_rows(async |group, rows| writer.add(group, rows).await).await?;
        let (mut catalog, mut copied) = writer.finish(id, |_| Origin::Live).await?;
        let mut batches = repository.blobs(&catalog);
        while let Some(blobs) = batches.try_next().await? {
            repository.copy_blobs(&blobs, self, &mut copied).await?;
        }
        drop(batches);
        if !self.skipped.is_empty() {
            catalog.extent = Extent::Partial(self.skipped.clone());
            carry_over(repository, &mut catalog).await?;
        }
        // Only if the hold lasted until now is missing data lost, and not just deleted meanwhile.
        self.hold("renew").await?;
        lease.commit(&catalog).await?;
        let report = Report::new(&catalog).with_copied(&copied);
        let report = report.with_missing(repository, &catalog, copied.missing.clone()).await?;
        Ok((catalog, copied, report))
    }

    /// Passes all rows of one moment to `take`, each group's in key order.
    pub(super) async fn read_rows(
        &self,
        mut take: impl AsyncFnMut(GroupId, Vec<Row>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let reply = self.client.open(self.skipping(Call::ReadBackup.request())).await;
        let reply = reply.map_err(|error| Error::Source(describe(&self.client, &error)))?;
        let (mut download, mut frames) = (ReadAhead::new(reply.into_body()), FrameReader::default());
        let stopped = |reason: &str| {
            Error::Source(format!("the download of the index ended early ({reason}). Run the command again"))
        };
        loop {
            while let Some((group, rows)) = frames.frame()? {
                if rows.is_empty() {
                    return Ok(());
                }
                download.during(take(group, rows)).await?;
            }
            let received = download.next().await.map_err(|error| stopped(&error.to_string()))?;
            frames.push(&received.ok_or_else(|| stopped("the node closed it"))?);
        }
    }

    fn skipping(&self, request: Request) -> Request {
        let groups: Vec<_> = self.skipped.iter().map(|group| group.0.to_string()).collect();
        request.query_some("skip", (!groups.is_empty()).then(|| groups.join("_")))
    }

    async fn hold_step(&self, step: &str) -> Result<Bytes, esker_client::Error> {
        let request = Call::HoldBackup.request().query("step", step).query("holder", self.holder);
        Ok(self.client.send(self.skipping(request).repeatable()).await?.into_body())
    }

    /// Takes the hold on garbage in all groups, or else in those that answer.
    async fn take_hold(&mut self) -> Result<ClusterId, Error> {
        let mut taken = self.hold_step("take").await;
        if matches!(taken, Err(esker_client::Error::Refused(_))) {
            // Earlier releases refuse the probe.
            let silent = self.hold_step("probe").await.unwrap_or_default();
            self.skipped = silent.as_chunks().0.iter().map(|id| GroupId(u16::from_be_bytes(*id))).collect();
            if !self.skipped.is_empty() {
                taken = self.hold_step("take").await;
            }
        }
        let id = taken.map_err(|error| Error::Source(describe(&self.client, &error)))?[..].try_into();
        id.map(ClusterId::from_bytes)
            .map_err(|_| Error::Source("the endpoint is not an Esker node".to_owned()))
    }

    /// Renews or releases the hold.
    async fn hold(&self, step: &str) -> Result<(), Error> {
        self.hold_step(step).await.map(drop).map_err(|error| Error::Source(describe(&self.client, &error)))
    }

    async fn keep_holding(&self) -> Error {
        loop {
            sleep(RENEWAL_INTERVAL).await;
            if let Err(error) = self.hold("renew").await {
                return error;
            }
        }
    }

    /// Makes a request that is safe to repeat.
    pub(super) async fn ask(&self, request: Request) -> Result<Bytes, Error> {
        let reply = self.client.send(request.repeatable().reply_limit(FILE_BYTES_MAX)).await;
        Ok(reply.map_err(|error| Error::Source(describe(&self.client, &error)))?.into_body())
    }
}

#[async_trait]
impl BlobSource for Cluster {
    async fn blob(&self, blob: BlobId, length: u64) -> Result<Option<Bytes>, Error> {
        let (data, chunk) = (u128::from_be_bytes(*blob.data.as_bytes()), blob.chunk);
        let request = Call::ReadBackup.request().query("data", data).query("chunk", chunk);
        let sent = self.ask(request.query("length", length)).await?;
        Ok(Some(wire::decode_blob(blob, &sent)?).filter(|bytes| !bytes.is_empty()))
    }
}
