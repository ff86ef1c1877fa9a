//! The store that an import reads: its address, its credentials, and the buckets that are selected.

use crate::Error;
use crate::location::whole_bucket;
use clap::Args;
use esker_client::api::import::{ImportRequest, ImportStatus};
use esker_client::source::{Product, S3Bucket, SourceError, buckets, product};
use esker_client::{Client, Overrides, Policy, StatusCode, Target};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
const NO_KEYS: &str = "the source's keys are missing; pass --source-profile NAME, or set both ESKER_SOURCE_ACCESS_KEY and \
                       ESKER_SOURCE_SECRET_KEY";

#[derive(Args, Default)]
pub(super) struct SourceArgs {
    /// The source's S3 endpoint, at which Esker's nodes reach it
    #[arg(value_name = "URL")]
    url: String,
    /// The buckets to import [default: all of the source's]
    #[arg(value_name = "BUCKET", value_parser = whole_bucket)]
    buckets: Vec<String>,
    /// The profile in ~/.aws with the source's keys [default: ESKER_SOURCE_ACCESS_KEY and ESKER_SOURCE_SECRET_KEY]
    #[arg(long, value_name = "NAME")]
    source_profile: Option<String>,
    /// The source's region [default: the profile's, or us-east-1]
    #[arg(long, value_name = "NAME")]
    source_region: Option<String>,
    /// CA certificates (PEM) to trust for the source [default: the profile's ca_bundle, or the system's]
    #[arg(long, value_name = "FILE")]
    source_ca: Option<PathBuf>,
    #[arg(long, env = "ESKER_SOURCE_ACCESS_KEY", hide = true)]
    source_access_key: Option<String>,
    #[arg(long, env = "ESKER_SOURCE_SECRET_KEY", hide = true, hide_env_values = true)]
    source_secret_key: Option<String>,
    #[arg(long, env = "ESKER_SOURCE_SESSION_TOKEN", hide = true, hide_env_values = true)]
    source_session_token: Option<String>,
}

impl SourceArgs {
    /// Never has the keys that are meant for Esker: they would sign requests to another store.
    fn target(&self) -> Result<Target, Error> {
        let variable = |value: &Option<String>| {
            value.clone().filter(|text| !text.is_empty() && self.source_profile.is_none())
        };
        let overrides = Overrides {
            endpoint_url: Some(self.url.clone()),
            profile: self.source_profile.clone(),
            region: self.source_region.clone(),
            ca_file: self.source_ca.clone(),
            access_key: variable(&self.source_access_key),
            secret_key: variable(&self.source_secret_key),
            session_token: variable(&self.source_session_token),
            ..Overrides::default()
        };
        if overrides.profile.is_none() && (overrides.access_key.is_none() || overrides.secret_key.is_none()) {
            return Err(Error::Usage(NO_KEYS.to_owned()));
        }
        Ok(Target { ca_setting: "--source-ca", ..overrides.resolve_other("--source-profile")? })
    }

    /// Resolves the flags. Nothing is sent yet.
    pub(super) fn resolve(self) -> Result<Source, Error> {
        let target = self.target()?;
        let ca_file = target.ca_file.as_deref().filter(|_| target.endpoint.is_https());
        let ca = ca_file.map(|path| crate::ca_file::read(path, "--source-ca")).transpose()?;
        let client = target.clone().client()?.with_policy(Policy::BULK);
        Ok(Source { client, target, ca, named: self.buckets })
    }
}

/// The store that an import reads.
pub(super) struct Source {
    pub(super) client: Client,
    target: Target,
    ca: Option<String>,
    named: Vec<String>,
}

impl Source {
    /// Its endpoint, as imported buckets record it.
    pub(super) fn url(&self) -> String {
        self.target.endpoint.to_string()
    }

    /// Whether a bucket with this recorded source is ours. A repair of the index can leave the record empty.
    pub(super) fn is_recorded_as(&self, url: &str) -> bool {
        url.is_empty() || url == self.url()
    }

    /// The status of a bucket in Esker, if it was imported from this source.
    pub(super) async fn status_of(
        &self,
        esker: &Client,
        bucket: &str,
    ) -> Result<Option<ImportStatus>, Error> {
        match esker.import_status(bucket).await {
            Ok(status) if status.source.as_deref().is_some_and(|url| self.is_recorded_as(url)) => {
                Ok(Some(status))
            }
            Err(error) if !error.is("NoSuchBucket") => Err(error.into()),
            _ => Ok(None),
        }
    }

    /// Whether the user named no buckets.
    pub(super) fn selects_all(&self) -> bool {
        self.named.is_empty()
    }

    /// The selected buckets, each once. If they are named, the source is not asked, so only the nodes need to reach it.
    pub(super) async fn buckets(&self) -> Result<Vec<String>, Error> {
        let mut names = self.named.clone();
        if self.selects_all() {
            let listed = buckets(&self.client).await.map_err(|error| self.error(error))?;
            names.extend(listed.into_iter().map(|bucket| bucket.name));
        }
        let mut seen = BTreeSet::new();
        names.retain(|name| seen.insert(name.clone()));
        Ok(names)
    }

    /// The error of a command that has found no bucket to work on.
    pub(super) fn no_buckets(&self) -> Error {
        Error::Failed(format!(
            "{} lists no buckets for these keys; check their permissions, or name the buckets",
            self.url()
        ))
    }

    /// The error that a simple request for a bucket gets.
    pub(super) async fn probe(&self, bucket: &str) -> Option<esker_client::Error> {
        let client = self.client.clone().with_policy(Policy::once(PROBE_TIMEOUT));
        client.versioning(bucket).await.err()
    }

    /// True also if the source does not answer at once, since only the nodes need to reach it.
    pub(super) async fn may_be_minio(&self, bucket: &str) -> bool {
        let client = self.client.clone().with_policy(Policy::once(PROBE_TIMEOUT));
        let found = match product(&client).await {
            Ok(Product::Other) => S3Bucket::connect(client, bucket).await.map(|it| it.product()),
            found => found,
        };
        matches!(found, Ok(Product::Minio) | Err(_))
    }

    /// A request with these options, and with keys that are valid now.
    pub(super) async fn request(&self, options: ImportRequest) -> Result<ImportRequest, Error> {
        let keys = self.target.credentials.keys().await?;
        Ok(ImportRequest {
            source: self.url(),
            region: self.client.region().to_owned(),
            access_key: keys.access_key,
            secret_key: keys.secret_key,
            session_token: keys.session_token,
            ca: self.ca.clone(),
            ..options
        })
    }

    /// A TLS port answers plain HTTP with a 400 that has no S3 error code.
    pub(super) fn may_need_https(&self, error: &esker_client::Error) -> bool {
        !self.target.endpoint.is_https() && error.status() == Some(StatusCode::BAD_REQUEST) && error.is("")
    }

    /// A failure of the source, worded so that it is not taken for Esker's.
    pub(super) fn error(&self, error: SourceError) -> Error {
        match error {
            SourceError::Request(error @ esker_client::Error::Unreachable { .. }) => error.into(),
            SourceError::Request(error) if self.may_need_https(&error) => {
                let url = self.url();
                let secure = url.replacen("http://", "https://", 1);
                Error::Failed(format!("the source {url}: {error} If it uses TLS, write {secure}"))
            }
            SourceError::Request(error) => Error::Failed(format!("the source {}: {error}", self.url())),
            error => Error::Failed(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(access_key: &str, secret_key: &str) -> SourceArgs {
        SourceArgs {
            url: "http://MinIO.example:80/".to_owned(),
            buckets: ["b", "a", "b"].map(str::to_owned).to_vec(),
            source_access_key: Some(access_key.to_owned()),
            source_secret_key: Some(secret_key.to_owned()),
            ..SourceArgs::default()
        }
    }

    #[test]
    fn half_a_key_pair_is_refused() {
        for (access_key, secret_key) in [("", ""), ("app", ""), ("", "secret")] {
            assert_eq!(args(access_key, secret_key).target().unwrap_err().to_string(), NO_KEYS);
        }
    }

    #[test]
    fn only_a_bare_400_over_http_suggests_https() {
        let source = args("app", "secret").resolve().unwrap();
        let suggests = |code: &str| {
            let refusal = esker_client::Refusal {
                status: StatusCode::BAD_REQUEST,
                code: code.to_owned(),
                message: String::new(),
            };
            let error = SourceError::Request(esker_client::Error::Refused(refusal));
            source.error(error).to_string().contains("https://minio.example")
        };
        assert_eq!([suggests(""), suggests("InvalidArgument")], [true, false]);
    }

    #[tokio::test]
    async fn named_buckets_and_fixed_keys_need_no_request() {
        let source = args("app", "secret").resolve().unwrap();
        assert_eq!(source.buckets().await.unwrap(), ["b", "a"]);
        let request = source.request(ImportRequest { yes: true, ..ImportRequest::default() }).await.unwrap();
        let sent = [request.source, request.region, request.access_key, request.secret_key];
        assert_eq!(sent, ["http://minio.example", "us-east-1", "app", "secret"]);
        assert!(request.yes);
    }
}
