//! What `helm test` runs: an object is stored, overwritten and restored, as a client would.

use super::secret::random;
use super::{KubernetesError, Test};
use esker_client::{Client, Endpoint, Error, Keys, ListKind, Listing, Method, Request};
use esker_env::OsRandom;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the store may take to become ready.
const PATIENCE: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_secs(1);
const KEY: &str = "greeting";

pub(super) async fn run(given: &Test) -> Result<String, KubernetesError> {
    let (access_key, secret_key) = (given.access_key.clone(), given.secret_key.clone());
    let keys = Keys { access_key, secret_key, session_token: None };
    let client =
        Client::connect(Endpoint::parse(&given.endpoint_url)?, given.ca_file.as_deref(), "--ca-file")?;
    let client = client.signed(keys.into(), &given.region);
    let bucket = Bucket { client, name: format!("esker-test-{}", random::<8>(&OsRandom)) };
    bucket.create().await?;
    let outcome = bucket.restore().await;
    // What can't be removed is no reason to hide why the test failed.
    let removed = bucket.remove().await;
    outcome.and(removed)?;
    Ok(format!("{} stored, overwrote and restored an object\n", bucket.client.endpoint()))
}

struct Bucket {
    client: Client,
    name: String,
}

impl Bucket {
    /// Creates it with versioning, once the store is ready.
    async fn create(&self) -> Result<(), KubernetesError> {
        let begun = Instant::now();
        loop {
            match self.client.send(Request::bucket(Method::PUT, &self.name)).await {
                Err(error) if error.is_transient() && begun.elapsed() < PATIENCE => sleep(PAUSE).await,
                Err(error @ Error::Refused(_)) if error.is_transient() => {
                    return Err(KubernetesError::Unreachable {
                        who: self.client.endpoint(),
                        why: error.to_string(),
                    });
                }
                // The name is random, so it is taken only by an attempt whose reply was lost.
                Err(error) if !error.is("BucketAlreadyOwnedByYou") => return Err(error.into()),
                _ => return Ok(self.client.set_versioning(&self.name, "Enabled").await?),
            }
        }
    }

    async fn restore(&self) -> Result<(), KubernetesError> {
        self.client.put_object(&self.name, KEY, "first".into()).await?;
        self.client.put_object(&self.name, KEY, "second".into()).await?;
        self.expect("second").await?;
        // The newest comes first. A retried PUT may have left one more.
        let versions = self.versions().await?;
        let [_, .., (_, first)] = &versions[..] else {
            let listed = versions.len();
            return Err(KubernetesError::Failed(format!("two versions were stored, and {listed} listed")));
        };
        let source = format!("/{}/{KEY}?versionId={first}", self.name);
        self.client
            .send(Request::object(Method::PUT, &self.name, KEY).header("x-amz-copy-source", &source))
            .await?;
        self.expect("first").await
    }

    async fn remove(&self) -> Result<(), KubernetesError> {
        self.client.delete_versions(&self.name, &self.versions().await?).await?;
        self.client.send(Request::bucket(Method::DELETE, &self.name)).await?;
        Ok(())
    }

    async fn expect(&self, body: &str) -> Result<(), KubernetesError> {
        let found = self.client.text(Request::object(Method::GET, &self.name, KEY)).await?;
        if found == body {
            return Ok(());
        }
        Err(KubernetesError::Failed(format!("the object is {found:?} and was to be {body:?}")))
    }

    async fn versions(&self) -> Result<Vec<(String, String)>, Error> {
        let page = self.client.list_page(&Listing::new(ListKind::Versions, &self.name, "")).await?;
        Ok(page.entries.into_iter().map(|entry| (entry.key, entry.id)).collect())
    }
}
