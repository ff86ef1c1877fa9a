//! `esker backup`: holds garbage, copies the rows, copies the blobs that they use, and commits.

use super::http::{Http, TIMEOUT};
use super::location::Location;
use super::report::Report;
use super::{BackupError, keys};
use async_trait::async_trait;
use clap::Args;
use esker_backup::wire::{self, FrameReader};
use esker_backup::{BlobSource, Check, Error, IndexWriter, Origin, Repository, Row};
use esker_cli::profile::{Found, Reach};
use esker_cli::s3_client::{Keys, S3Client};
use esker_env::{OsRandom, Random as _};
use esker_index::command::HoldGarbage;
use esker_types::{BlobId, ClusterId};
use futures::TryStreamExt as _;
use http_body_util::BodyExt as _;
use hyper::Method;
use hyper::body::Bytes;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const RENEWAL_INTERVAL: Duration = Duration::from_millis(HoldGarbage::LIFETIME_MILLIS / 10);
/// A hold that can't be released in this time is left to expire.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

const HELP: &str = "\
Reaches the store as the aws command does, and needs root's keys. Only what the repository lacks is copied, so an \
interrupted backup continues where it stopped.

Examples:
  esker backup /mnt/backups/esker
  esker backup s3://backups/esker --backup-endpoint https://s3.example.net";

#[derive(Args)]
#[command(after_help = HELP)]
pub(crate) struct Backup {
    #[command(flatten)]
    location: Location,
    /// Reads back the files that earlier backups wrote, and replaces damaged ones
    #[arg(long)]
    repair: bool,
    /// Prints JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    reach: Reach,
}

impl Backup {
    pub(crate) async fn run(self) -> Result<String, BackupError> {
        let cluster = Cluster::new(self.reach).map_err(BackupError::Usage)?;
        let repository = self.location.open(if self.repair { Check::Content } else { Check::Length }).await?;
        let id = cluster.hold("take").await?;
        let report = tokio::select! {
            report = cluster.copy(id, &repository) => report,
            error = cluster.keep_holding() => Err(error),
        };
        let _ = timeout(RELEASE_TIMEOUT, cluster.hold("release")).await;
        let report = report?;
        let text = report.render(self.json);
        if report.has_new_losses() {
            crate::banner::answer(&text);
            return Err(BackupError::Refused(
                "the backup is incomplete: the cluster no longer has the data of what is listed. All else was saved. If the data is gone for good, run `esker accept-loss`".to_owned(),
            ));
        }
        Ok(text)
    }
}

/// The cluster that is backed up.
pub(super) struct Cluster {
    http: Http,
    holder: u64,
}

impl Cluster {
    pub(super) fn new(reach: Reach) -> Result<Cluster, String> {
        let Found { endpoint, region, ca_file, access_key, secret_key, session_token } = reach.find()?;
        let keys = Keys { access_key, secret_key, session_token, region };
        let client = S3Client::new(&endpoint, ca_file.as_deref(), keys)?;
        Ok(Cluster { http: Http::new(client), holder: OsRandom.u64() })
    }

    async fn copy(&self, id: ClusterId, repository: &Repository) -> Result<Report, Error> {
        let mut writer = IndexWriter::new(repository, keys::is_key_row);
        self.read_rows(async |rows| writer.add(rows).await).await?;
        let (catalog, mut copied) = writer.finish(id, Origin::Live).await?;
        let mut batches = repository.blobs(&catalog);
        while let Some(blobs) = batches.try_next().await? {
            repository.copy_blobs(&blobs, self, &mut copied).await?;
        }
        // Only if the hold lasted until now is missing data lost, and not just deleted meanwhile.
        self.hold("renew").await?;
        repository.commit(&catalog).await?;
        Report::new(&catalog).with_copied(&copied).with_missing(repository, &catalog, copied.missing).await
    }

    /// Passes all rows of one moment to `take`, in key order.
    pub(super) async fn read_rows(
        &self,
        mut take: impl AsyncFnMut(Vec<Row>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut body = self.http.download("/_esker/ReadBackup").await.map_err(Error::Source)?;
        let mut frames = FrameReader::default();
        loop {
            while let Some(rows) = frames.frame()? {
                if rows.is_empty() {
                    return Ok(());
                }
                take(rows).await?;
            }
            let Ok(Some(Ok(received))) = timeout(TIMEOUT, body.frame()).await else {
                return Err(Error::Source(
                    "the node stopped sending the index. Run the command again".to_owned(),
                ));
            };
            frames.push(&received.into_data().unwrap_or_default());
        }
    }

    /// Takes, renews or releases the hold on garbage.
    async fn hold(&self, step: &str) -> Result<ClusterId, Error> {
        let reply = self.ask(Method::POST, &format!("HoldBackup?step={step}&holder={}", self.holder)).await?;
        let id = reply[..]
            .try_into()
            .map_err(|_| Error::Source("the endpoint is not an Esker node".to_owned()))?;
        Ok(ClusterId::from_bytes(id))
    }

    async fn keep_holding(&self) -> Error {
        loop {
            sleep(RENEWAL_INTERVAL).await;
            if let Err(error) = self.hold("renew").await {
                return error;
            }
        }
    }

    pub(super) async fn ask(&self, method: Method, action: &str) -> Result<Bytes, Error> {
        let reply = self.http.call(method, &format!("/_esker/{action}"), Bytes::new()).await;
        Ok(reply.and_then(|reply| self.http.success(reply)).map_err(Error::Source)?.into_body())
    }
}

#[async_trait]
impl BlobSource for Cluster {
    async fn blob(&self, blob: BlobId, length: u64) -> Result<Option<Bytes>, Error> {
        let (data, chunk) = (u128::from_be_bytes(*blob.data.as_bytes()), blob.chunk);
        let sent =
            self.ask(Method::GET, &format!("ReadBackup?data={data}&chunk={chunk}&length={length}")).await?;
        Ok(Some(wire::decode_blob(blob, &sent)?).filter(|bytes| !bytes.is_empty()))
    }
}
