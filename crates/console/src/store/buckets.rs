//! Requests about buckets.

use super::{Fields as _, Store, call};
use crate::failure::Result;
use crate::url::Url;
use esker_access::Action;
use esker_client::api::BucketUsage;
use esker_gateway::BucketRights;

/// Whether a bucket keeps versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Versioning {
    Enabled,
    Suspended,
    Off,
    /// The session may not ask. Pages then promise nothing about versions.
    Unknown,
}

/// What sets a bucket apart. What the session may not ask counts as absent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Traits {
    /// Its policy lets the public in, and its own block does not prevent that.
    pub(crate) is_public: bool,
    /// Its policy would, if the block were lifted.
    pub(crate) has_public_policy: bool,
    pub(crate) has_lock: bool,
    /// New objects are encrypted.
    pub(crate) is_encrypted: bool,
    pub(crate) is_importing: bool,
}

impl Store {
    pub(crate) async fn traits(&self, bucket: &str, may: &BucketRights<'_>) -> Traits {
        let field = |action, name, root, path| {
            self.field(bucket, may.on_bucket(action).then_some((name, root, path)))
        };
        let is_true = |text: Option<String>| text.is_some_and(|text| text.eq_ignore_ascii_case("true"));
        let (block, restricts) = ("PublicAccessBlockConfiguration", "RestrictPublicBuckets");
        let (encryption, algorithm) =
            ("ServerSideEncryptionConfiguration", "Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm");
        let lock = Action::GetBucketObjectLockConfiguration;
        let has_public_policy =
            is_true(field(Action::GetBucketPolicyStatus, "policyStatus", "PolicyStatus", "IsPublic").await);
        Traits {
            has_public_policy,
            is_importing: may.is_importing(),
            is_public: has_public_policy
                && !is_true(
                    field(Action::GetBucketPublicAccessBlock, "publicAccessBlock", block, restricts).await,
                ),
            has_lock: field(lock, "object-lock", "ObjectLockConfiguration", "ObjectLockEnabled")
                .await
                .is_some(),
            is_encrypted: field(Action::GetEncryptionConfiguration, "encryption", encryption, algorithm)
                .await
                .is_some(),
        }
    }

    /// One field of a configuration, given by subresource, root element and path.
    async fn field(&self, bucket: &str, which: Option<(&str, &str, &str)>) -> Option<String> {
        let (name, root, path) = which?;
        self.xml(call::get(&Url::s3(bucket).flag(name)), root).await.ok()?.optional(path)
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
