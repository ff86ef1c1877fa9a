//! How commands are told where a repository is.

use super::BackupError;
use super::bucket::BucketStore;
use super::http::Http;
use clap::Args;
use esker_backup::{Check, DirectoryStore, Repository, Store};
use esker_cli::s3_client::{Keys, S3Client};
use esker_env::{OsDisk, OsRandom};
use std::path::PathBuf;
use std::sync::Arc;

const BUCKET: &str = "Repository in a bucket";

#[derive(Args)]
pub(super) struct Location {
    /// Where the backups are: a directory, or s3://BUCKET/PREFIX
    repository: String,
    /// The bucket's endpoint. Its keys are taken from ESKER_BACKUP_ACCESS_KEY and ESKER_BACKUP_SECRET_KEY
    #[arg(long, env = "ESKER_BACKUP_ENDPOINT", value_name = "URL", help_heading = BUCKET)]
    backup_endpoint: Option<String>,
    /// The bucket's region
    #[arg(long, env = "ESKER_BACKUP_REGION", value_name = "NAME", default_value = "us-east-1", help_heading = BUCKET)]
    backup_region: String,
    /// Certificate authorities to trust at that endpoint
    #[arg(long, env = "ESKER_BACKUP_CA_FILE", value_name = "FILE", help_heading = BUCKET)]
    backup_ca_file: Option<PathBuf>,
    #[arg(long, env = "ESKER_BACKUP_ACCESS_KEY", hide = true)]
    backup_access_key: Option<String>,
    #[arg(long, env = "ESKER_BACKUP_SECRET_KEY", hide = true, hide_env_values = true)]
    backup_secret_key: Option<String>,
    #[arg(long, env = "ESKER_BACKUP_SESSION_TOKEN", hide = true, hide_env_values = true)]
    backup_session_token: Option<String>,
}

impl Location {
    /// Opens the repository, and makes sure that it can be read.
    pub(super) async fn open(self, check: Check) -> Result<Repository, BackupError> {
        esker_env::write_privately();
        let repository = Repository::new(self.store().map_err(BackupError::Usage)?, check);
        repository.names().await?;
        Ok(repository)
    }

    fn store(self) -> Result<Box<dyn Store>, String> {
        let unknown = || format!("{:?} is neither a directory nor s3://BUCKET/PREFIX", self.repository);
        let Some((scheme, path)) = self.repository.split_once("://") else {
            let root = std::path::absolute(&self.repository).map_err(|_| unknown())?;
            return Ok(Box::new(DirectoryStore { disk: Arc::new(OsDisk), root, random: Arc::new(OsRandom) }));
        };
        let mut folders = path.split('/').filter(|folder| !folder.is_empty());
        let bucket = folders.next().filter(|_| scheme == "s3").ok_or_else(unknown)?.to_owned();
        let prefix = folders.flat_map(|folder| [folder, "/"]).collect();

        let endpoint = self.backup_endpoint.ok_or("say where the bucket is with --backup-endpoint URL")?;
        let keys = self.backup_access_key.zip(self.backup_secret_key);
        let (access_key, secret_key) =
            keys.ok_or("set ESKER_BACKUP_ACCESS_KEY and ESKER_BACKUP_SECRET_KEY to the bucket's keys")?;
        let keys = Keys {
            access_key,
            secret_key,
            session_token: self.backup_session_token,
            region: self.backup_region,
        };
        if esker_cli::s3_client::authority(&endpoint).is_none() {
            return Err(format!(
                "--backup-endpoint is {endpoint:?}, and has to be a URL such as https://HOST:PORT"
            ));
        }
        let client = S3Client::new(&endpoint, self.backup_ca_file.as_deref(), keys)?;
        Ok(Box::new(BucketStore { http: Http::new(client), bucket, prefix }))
    }
}
