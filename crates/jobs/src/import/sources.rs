//! How an import reaches its source. The simulator has no HTTP, and supplies its own way.

use esker_client::api::import::{ImportRequest, ImportStatus};
use esker_client::source::{Product, S3Bucket, SourceBucket, SourceError};
use esker_client::{Client, Endpoint, Keys, Policy};
use esker_env::Backoff;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

/// Few retries, since the job repeats what failed before it pauses.
const POLICY: Policy = Policy {
    idle: Duration::from_secs(60),
    total: Duration::from_secs(90),
    backoff: Backoff::millis(&[100, 400, 1_500]),
};

/// Opens the sources of imports.
pub trait Sources: Send + Sync {
    /// Checks that the source accepts the request's keys and has the bucket.
    fn open<'a>(
        &'a self,
        request: &'a ImportRequest,
        bucket: &'a str,
    ) -> BoxFuture<'a, Result<ImportSource, SourceError>>;
}

/// A bucket that was opened.
pub struct ImportSource {
    /// Its contents.
    pub bucket: Arc<dyn SourceBucket>,
    /// Its store, which decides what its policy means.
    pub product: Product,
    /// Its own import, if the store is an Esker and reports that. This exposes an address that leads back to this cluster.
    pub status: Option<ImportStatus>,
}

/// Reaches sources over the network, through the proxies of the environment.
#[derive(Clone, Copy, Debug)]
pub struct HttpSources;

impl Sources for HttpSources {
    fn open<'a>(
        &'a self,
        request: &'a ImportRequest,
        bucket: &'a str,
    ) -> BoxFuture<'a, Result<ImportSource, SourceError>> {
        Box::pin(async move {
            let keys = Keys {
                access_key: request.access_key.clone(),
                secret_key: request.secret_key.clone(),
                session_token: request.session_token.clone(),
            };
            let client = Client::connect_with_pem(
                Endpoint::parse(&request.source)?,
                request.ca.as_deref(),
                "--source-ca",
            )?;
            let client = client.signed(keys.into(), &request.region).with_policy(POLICY);
            let opened = S3Bucket::connect(client.clone(), bucket).await?;
            let product = opened.product();
            let status = match product {
                // The keys may lack the permission, and earlier releases the request.
                Product::Esker => match client.import_status(bucket).await {
                    Err(error) if error.is_transient() => return Err(error.into()),
                    status => status.ok(),
                },
                _ => None,
            };
            Ok(ImportSource { bucket: Arc::new(opened), product, status })
        })
    }
}
