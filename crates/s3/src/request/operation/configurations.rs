//! The operations on a bucket's configurations. Their heads say little but which one is meant, so that one table has them
//! all.

use crate::body::BodyKind;
use crate::request::query::Query;
use esker_types::BucketName;

/// `METHOD /bucket?SUBRESOURCE`, as the table of [`ConfigurationOperation`] says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketConfiguration {
    /// The bucket.
    pub bucket: BucketName,
    /// What is done with which configuration.
    pub operation: ConfigurationOperation,
    /// Whether the targets of notification or replication rules are not checked, and get no test event (changes 7, 28).
    pub skips_validation: bool,
}

/// Which of the configurations of one kind an operation is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Which {
    /// A bucket has only one.
    Only,
    /// The one that the query names by its `id`.
    Named,
    /// All, as a list.
    Every,
}

macro_rules! operations {
    ($($name:ident $method:ident $subresource:literal $which:ident $body:expr;)*) => {
        /// What is done with which configuration of a bucket.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum ConfigurationOperation { $(#[doc = concat!("`", stringify!($method), " ?", $subresource, "`")] $name,)* }

        impl ConfigurationOperation {
            /// All of them.
            pub const ALL: &[ConfigurationOperation] = &[$(ConfigurationOperation::$name,)*];

            /// Its name in the S3 API reference.
            pub const fn name(self) -> &'static str {
                match self { $(ConfigurationOperation::$name => stringify!($name),)* }
            }

            /// The kind of its body.
            pub(super) const fn body(self) -> Option<BodyKind> {
                match self { $(ConfigurationOperation::$name => $body,)* }
            }

            const fn target(self) -> (&'static str, &'static str, Which) {
                match self {
                    $(ConfigurationOperation::$name => (stringify!($method), $subresource, Which::$which),)*
                }
            }
        }
    };
}

/// A body that needs a digest.
const CHECKED: Option<BodyKind> = Some(BodyKind::Configuration);
/// A body that needs none (object-api 1): S3 takes it without, and s3cmd and minio-go send it so.
const PLAIN: Option<BodyKind> = Some(BodyKind::Document);

/// Calls the given macro with the table of operations on configurations, so that other crates derive their tables from it.
#[macro_export]
macro_rules! with_configuration_operations {
    ($callback:ident) => {
        $callback! {
            GetBucketAbac GET "abac" Only None;
            PutBucketAbac PUT "abac" Only PLAIN;
            GetBucketAccelerateConfiguration GET "accelerate" Only None;
            PutBucketAccelerateConfiguration PUT "accelerate" Only PLAIN;
            GetBucketAnalyticsConfiguration GET "analytics" Named None;
            ListBucketAnalyticsConfigurations GET "analytics" Every None;
            DeleteBucketAnalyticsConfiguration DELETE "analytics" Named None;
            GetBucketCors GET "cors" Only None;
            PutBucketCors PUT "cors" Only CHECKED;
            DeleteBucketCors DELETE "cors" Only None;
            GetBucketDefaultStorageClass GET "default-storage-class" Only None;
            PutBucketDefaultStorageClass PUT "default-storage-class" Only CHECKED;
            GetBucketEncryption GET "encryption" Only None;
            PutBucketEncryption PUT "encryption" Only CHECKED;
            DeleteBucketEncryption DELETE "encryption" Only None;
            PutBucketQuota PUT "esker-quota" Only CHECKED;
            DeleteBucketQuota DELETE "esker-quota" Only None;
            GetBucketUsage GET "esker-usage" Only None;
            GetBucketIntelligentTieringConfiguration GET "intelligent-tiering" Named None;
            ListBucketIntelligentTieringConfigurations GET "intelligent-tiering" Every None;
            DeleteBucketIntelligentTieringConfiguration DELETE "intelligent-tiering" Named None;
            GetBucketInventoryConfiguration GET "inventory" Named None;
            ListBucketInventoryConfigurations GET "inventory" Every None;
            DeleteBucketInventoryConfiguration DELETE "inventory" Named None;
            GetBucketLifecycleConfiguration GET "lifecycle" Only None;
            DeleteBucketLifecycle DELETE "lifecycle" Only None;
            GetBucketLogging GET "logging" Only None;
            PutBucketLogging PUT "logging" Only PLAIN;
            GetBucketMetadataConfiguration GET "metadataConfiguration" Only None;
            DeleteBucketMetadataConfiguration DELETE "metadataConfiguration" Only None;
            GetBucketMetadataTableConfiguration GET "metadataTable" Only None;
            DeleteBucketMetadataTableConfiguration DELETE "metadataTable" Only None;
            GetBucketMetricsConfiguration GET "metrics" Named None;
            ListBucketMetricsConfigurations GET "metrics" Every None;
            DeleteBucketMetricsConfiguration DELETE "metrics" Named None;
            GetBucketNotificationConfiguration GET "notification" Only None;
            PutBucketNotificationConfiguration PUT "notification" Only PLAIN;
            GetObjectLockConfiguration GET "object-lock" Only None;
            PutObjectLockConfiguration PUT "object-lock" Only CHECKED;
            GetBucketOwnershipControls GET "ownershipControls" Only None;
            PutBucketOwnershipControls PUT "ownershipControls" Only CHECKED;
            DeleteBucketOwnershipControls DELETE "ownershipControls" Only None;
            GetBucketPolicy GET "policy" Only None;
            PutBucketPolicy PUT "policy" Only PLAIN;
            DeleteBucketPolicy DELETE "policy" Only None;
            GetBucketPolicyStatus GET "policyStatus" Only None;
            GetPublicAccessBlock GET "publicAccessBlock" Only None;
            PutPublicAccessBlock PUT "publicAccessBlock" Only CHECKED;
            DeletePublicAccessBlock DELETE "publicAccessBlock" Only None;
            GetBucketReplication GET "replication" Only None;
            PutBucketReplication PUT "replication" Only CHECKED;
            DeleteBucketReplication DELETE "replication" Only None;
            GetBucketRequestPayment GET "requestPayment" Only None;
            PutBucketRequestPayment PUT "requestPayment" Only CHECKED;
            GetBucketTagging GET "tagging" Only None;
            PutBucketTagging PUT "tagging" Only CHECKED;
            DeleteBucketTagging DELETE "tagging" Only None;
            GetBucketWebsite GET "website" Only None;
            PutBucketWebsite PUT "website" Only PLAIN;
            DeleteBucketWebsite DELETE "website" Only None;
        }
    };
}

with_configuration_operations!(operations);

impl ConfigurationOperation {
    /// The operation that a method and a sub-resource name.
    pub(in crate::request) fn find(
        method: &str,
        subresource: &str,
        query: &Query,
    ) -> Option<ConfigurationOperation> {
        let is_meant = |which| match which {
            Which::Only => true,
            // Only a list can do without the id.
            Which::Named => method != "GET" || query.has("id"),
            Which::Every => !query.has("id"),
        };
        ConfigurationOperation::ALL.iter().copied().find(|operation| {
            let (its_method, its_subresource, which) = operation.target();
            its_method == method && its_subresource == subresource && is_meant(which)
        })
    }
}
