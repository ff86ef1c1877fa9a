//! Requests about buckets.

use super::{CONCURRENCY, PAGE_ENTRIES, Store, call};
use crate::failure::Result;
use crate::url::Url;
use esker_client::api::{BucketUsage, HeldByKind};
use futures::future::join_all;

/// Whether a bucket keeps versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Versioning {
    Enabled,
    Suspended,
    Off,
    /// The session may not ask. Pages then promise nothing about versions.
    Unknown,
}

/// A bucket in the list of all.
pub(crate) struct Bucket {
    pub(crate) name: String,
    pub(crate) versioning: Versioning,
    /// None: the session can't read it.
    pub(crate) held: Option<HeldByKind>,
}

impl Store {
    /// A page of bucket names, and the token of the next.
    pub(crate) async fn bucket_names(&self, token: Option<&str>) -> Result<(Vec<String>, Option<String>)> {
        let (buckets, next) = self.client.bucket_page(PAGE_ENTRIES, token).await?;
        Ok((buckets.into_iter().map(|bucket| bucket.name).collect(), next))
    }

    /// A page of buckets, and the token of the next.
    pub(crate) async fn buckets(&self, token: Option<&str>) -> Result<(Vec<Bucket>, Option<String>)> {
        let (names, next) = self.bucket_names(token).await?;
        let mut buckets = Vec::new();
        for names in names.chunks(CONCURRENCY) {
            buckets.extend(join_all(names.iter().map(|name| self.bucket(name))).await);
        }
        Ok((buckets, next))
    }

    async fn bucket(&self, name: &str) -> Bucket {
        let held = self.usage(name).await.ok().map(|usage| usage.total);
        Bucket { name: name.to_owned(), versioning: self.versioning(name).await, held }
    }

    pub(crate) async fn usage(&self, bucket: &str) -> Result<BucketUsage> {
        self.json(call::get(&Url::s3(bucket).flag("esker-usage"))).await
    }

    pub(crate) async fn versioning(&self, bucket: &str) -> Versioning {
        match self.client.versioning(bucket).await {
            Ok(esker_client::Versioning::Enabled) => Versioning::Enabled,
            Ok(esker_client::Versioning::Suspended) => Versioning::Suspended,
            Ok(esker_client::Versioning::Off) => Versioning::Off,
            Err(_) => Versioning::Unknown,
        }
    }

    pub(crate) async fn set_versioning(&self, bucket: &str, status: &str) -> Result<()> {
        Ok(self.client.set_versioning(bucket, status).await?)
    }
}
