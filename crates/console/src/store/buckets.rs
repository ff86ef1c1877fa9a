//! Requests about buckets.

use super::{CONCURRENCY, Call, Fields as _, PAGE_ENTRIES, Store};
use crate::failure::Result;
use crate::url::Url;
use esker_gateway::{BucketUsage, HeldByKind};
use esker_s3::xml::Writer;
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
        let url = Url::s3("").with("max-buckets", PAGE_ENTRIES).with_some("continuation-token", token);
        let page = self.xml(Call::get(&url), "ListAllMyBucketsResult").await?;
        let next = page.optional("ContinuationToken");
        let names =
            page.into_child("Buckets").all("Bucket").filter_map(|bucket| bucket.optional("Name")).collect();
        Ok((names, next))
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
        self.json(Call::get(&Url::s3(bucket).flag("esker-usage"))).await
    }

    pub(crate) async fn versioning(&self, bucket: &str) -> Versioning {
        let reply = self.xml(Call::get(&Url::s3(bucket).flag("versioning")), "VersioningConfiguration").await;
        match reply.as_ref().map(|configuration| configuration.field("Status")) {
            Ok("Enabled") => Versioning::Enabled,
            Ok("Suspended") => Versioning::Suspended,
            Ok(_) => Versioning::Off,
            Err(_) => Versioning::Unknown,
        }
    }

    pub(crate) async fn set_versioning(&self, bucket: &str, status: &str) -> Result<()> {
        let document = Writer::document("VersioningConfiguration", None, |w| w.text("Status", status));
        self.send(Call::put(&Url::s3(bucket).flag("versioning"), document)).await.map(drop)
    }
}
