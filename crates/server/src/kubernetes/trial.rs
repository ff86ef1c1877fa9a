//! What `helm test` runs: an object is stored, overwritten and restored, as a client would.

use super::secret::random;
use super::{KubernetesError, Test};
use esker_cli::s3_client::{Keys, S3Client};
use esker_env::OsRandom;
use hyper::{Method, StatusCode};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the store may take to become ready.
const PATIENCE: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_secs(1);
const VERSIONED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

pub(super) async fn run(given: &Test) -> Result<String, KubernetesError> {
    let keys = Keys {
        access_key: given.access_key.clone(),
        secret_key: given.secret_key.clone(),
        session_token: None,
        region: given.region.clone(),
    };
    let client = S3Client::new(&given.endpoint_url, given.ca_file.as_deref(), keys);
    let store = Store { client: client.map_err(KubernetesError::Usage)? };
    let bucket = format!("/esker-test-{}", random::<8>(&OsRandom));
    store.create(&bucket).await?;
    let outcome = store.restore(&bucket).await;
    // What can't be removed is no reason to hide why the test failed.
    let removed = store.remove(&bucket).await;
    outcome.and(removed)?;
    Ok(format!("{} stored, overwrote and restored an object\n", store.client.endpoint()))
}

struct Store {
    client: S3Client,
}

impl Store {
    /// Creates a bucket with versioning, once the store is ready.
    async fn create(&self, bucket: &str) -> Result<(), KubernetesError> {
        let begun = Instant::now();
        loop {
            let why = match self.client.request(Method::PUT, bucket, Some(String::new())).await {
                Ok((StatusCode::OK, _)) => break,
                Ok((StatusCode::SERVICE_UNAVAILABLE, answer)) | Err(answer) => answer,
                Ok((status, answer)) => return Err(self.refused("CreateBucket", status, &answer)),
            };
            if begun.elapsed() >= PATIENCE {
                return Err(KubernetesError::Unreachable { who: self.client.endpoint(), why });
            }
            sleep(PAUSE).await;
        }
        self.put(&format!("{bucket}?versioning"), VERSIONED).await
    }

    async fn restore(&self, bucket: &str) -> Result<(), KubernetesError> {
        let object = format!("{bucket}/greeting");
        self.put(&object, "first").await?;
        self.put(&object, "second").await?;
        self.expect(&object, "second").await?;
        // The newest comes first.
        let versions = self.versions(bucket).await?;
        let [_, first] = &versions[..] else {
            return Err(KubernetesError::Failed(format!(
                "two versions were stored, and {} listed",
                versions.len()
            )));
        };
        let answer = self.client.copy(&object, &format!("{object}?versionId={first}")).await;
        self.check("CopyObject", answer)?;
        self.expect(&object, "first").await
    }

    async fn remove(&self, bucket: &str) -> Result<(), KubernetesError> {
        for version in self.versions(bucket).await? {
            let path = format!("{bucket}/greeting?versionId={version}");
            self.check("DeleteObject", self.client.request(Method::DELETE, &path, None).await)?;
        }
        self.check("DeleteBucket", self.client.request(Method::DELETE, bucket, None).await).map(drop)
    }

    async fn put(&self, path: &str, body: &str) -> Result<(), KubernetesError> {
        self.check("PUT", self.client.request(Method::PUT, path, Some(body.to_owned())).await).map(drop)
    }

    async fn expect(&self, object: &str, body: &str) -> Result<(), KubernetesError> {
        let found = self.check("GetObject", self.client.get(object).await)?;
        if found == body {
            return Ok(());
        }
        Err(KubernetesError::Failed(format!("the object is {found:?} and was to be {body:?}")))
    }

    async fn versions(&self, bucket: &str) -> Result<Vec<String>, KubernetesError> {
        let list = self.client.get(&format!("{bucket}?versions")).await;
        Ok(version_ids(&self.check("ListObjectVersions", list)?))
    }

    fn check(
        &self,
        what: &str,
        answer: Result<(StatusCode, String), String>,
    ) -> Result<String, KubernetesError> {
        match answer {
            Ok((status, body)) if status.is_success() => Ok(body),
            Ok((status, body)) => Err(self.refused(what, status, &body)),
            Err(why) => Err(KubernetesError::Unreachable { who: self.client.endpoint(), why }),
        }
    }

    fn refused(&self, what: &str, status: StatusCode, answer: &str) -> KubernetesError {
        KubernetesError::Failed(format!("{} answers {what} with {status}: {answer}", self.client.endpoint()))
    }
}

fn version_ids(list: &str) -> Vec<String> {
    let found = list.split("<VersionId>").skip(1);
    found.filter_map(|rest| rest.split_once("</VersionId>")).map(|(id, _)| id.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_ids_are_read_in_their_order() {
        let list = "<R><VersionIdMarker/><Version><VersionId>b</VersionId></Version><Version><VersionId>a</VersionId>";
        assert_eq!(version_ids(list), ["b", "a"]);
        assert_eq!(version_ids("<R></R>"), Vec::<String>::new());
    }
}
