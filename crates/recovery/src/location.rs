//! How commands are told where a repository is.

use super::bucket::BucketStore;
use super::{BackupError, Host};
use clap::Args;
use esker_backup::{Check, DirectoryStore, Repository, Store};
use esker_client::{Overrides, Policy, Target};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const BUCKET: &str = "Repository in a bucket";

#[derive(Args)]
pub(super) struct Location {
    /// Where the backups are: a directory, or s3://BUCKET/PREFIX
    repository: String,
    /// The bucket's endpoint. Its keys are taken from ESKER_BACKUP_ACCESS_KEY and ESKER_BACKUP_SECRET_KEY
    #[arg(long, env = "ESKER_BACKUP_ENDPOINT", value_name = "URL", help_heading = BUCKET)]
    backup_endpoint: Option<String>,
    /// The bucket's region [default: us-east-1]
    #[arg(long, env = "ESKER_BACKUP_REGION", value_name = "NAME", help_heading = BUCKET)]
    backup_region: Option<String>,
    /// The profile in ~/.aws with the bucket's credentials, which may be a role, and its endpoint and region
    #[arg(long, env = "ESKER_BACKUP_PROFILE", value_name = "NAME", help_heading = BUCKET)]
    backup_profile: Option<String>,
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
    pub(super) async fn open(self, check: Check, host: &Host) -> Result<Repository, BackupError> {
        esker_env::write_privately();
        let repository = Repository::new(self.store(host).map_err(BackupError::Usage)?, check);
        repository.names().await?;
        Ok(repository)
    }

    /// Opens a repository that is only read, so its directory must exist.
    pub(super) async fn open_existing(self, check: Check, host: &Host) -> Result<Repository, BackupError> {
        let directory = (!self.repository.contains("://")).then(|| PathBuf::from(&self.repository));
        let repository = self.open(check, host).await?;
        if let Some(directory) = directory
            && host.backups.metadata(&directory)?.is_none()
        {
            return Err(BackupError::Refused(format!(
                "the repository {} does not exist. Give the directory that `esker backup` wrote to, and check that its disk \
                 is mounted",
                repository.location()
            )));
        }
        Ok(repository)
    }

    fn store(self, host: &Host) -> Result<Box<dyn Store>, String> {
        let unknown = || format!("{:?} is neither a directory nor s3://BUCKET/PREFIX", self.repository);
        let Some((scheme, path)) = self.repository.split_once("://") else {
            // A backup that silently stays on this machine is worse than none.
            if self.repository.starts_with("s3:") {
                return Err(unknown());
            }
            let is_plainly_local =
                self.repository.starts_with(['/', '.']) || Path::new(&self.repository).is_dir();
            if self.backup_profile.is_some() || (self.backup_endpoint.is_some() && !is_plainly_local) {
                return Err(format!(
                    "{:?} is a directory, but a bucket's profile or endpoint is set by a flag or by ESKER_BACKUP_…; \
                     write s3://BUCKET/PREFIX, or remove that setting",
                    self.repository
                ));
            }
            let root = std::path::absolute(&self.repository).map_err(|_| unknown())?;
            return Ok(Box::new(DirectoryStore {
                disk: host.backups.clone(),
                root,
                random: host.world.random.clone(),
            }));
        };
        let mut folders = path.split('/').filter(|folder| !folder.is_empty());
        let bucket = folders.next().filter(|_| scheme == "s3").ok_or_else(unknown)?.to_owned();
        let prefix = folders.flat_map(|folder| [folder, "/"]).collect();

        if self.backup_profile.is_none() && self.backup_endpoint.is_none() {
            return Err("say where the bucket is with --backup-endpoint URL".to_owned());
        }
        let has_keys = self.backup_access_key.is_some();
        if has_keys != self.backup_secret_key.is_some() || (!has_keys && self.backup_profile.is_none()) {
            return Err(
                "set ESKER_BACKUP_ACCESS_KEY and ESKER_BACKUP_SECRET_KEY to the bucket's keys, or name a \
                        profile with --backup-profile"
                    .to_owned(),
            );
        }
        if has_keys && self.backup_profile.is_some() {
            return Err(
                "both --backup-profile and ESKER_BACKUP_ACCESS_KEY name the bucket's keys; remove one"
                    .to_owned(),
            );
        }
        let given = Overrides {
            endpoint_url: self.backup_endpoint,
            profile: self.backup_profile,
            region: self.backup_region,
            ca_file: self.backup_ca_file,
            access_key: self.backup_access_key,
            secret_key: self.backup_secret_key,
            session_token: self.backup_session_token,
            ..Overrides::default()
        };
        let client = given
            .resolve_other("--backup-profile")
            .and_then(|target| Target { ca_setting: "--backup-ca-file", ..target }.client());
        let client = client.map_err(|error| format!("the repository's bucket: {error}"))?;
        Ok(Box::new(BucketStore {
            client: client.with_policy(Policy::BULK),
            bucket,
            prefix,
            has_stray_deletions: Arc::default(),
        }))
    }
}
