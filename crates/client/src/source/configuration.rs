//! A bucket's configuration documents (import 11, 26).

use super::bucket::is_object_list;
use super::error::means_none;
use super::{S3Bucket, SourceError};
use crate::{Fields as _, Method, Request};
use bytes::Bytes;
use esker_s3::xml::Element;

/// A configuration of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[allow(missing_docs, reason = "named as in S3")]
pub enum Configuration {
    Versioning,
    ObjectLock,
    Lifecycle,
    Policy,
    Tagging,
    Cors,
    Encryption,
    Acl,
    OwnershipControls,
    PublicAccessBlock,
    Notification,
    Replication,
    Website,
    Logging,
    RequestPayment,
}

impl Configuration {
    /// All of them.
    pub const ALL: [Configuration; 15] = [
        Self::Versioning,
        Self::ObjectLock,
        Self::Lifecycle,
        Self::Policy,
        Self::Tagging,
        Self::Cors,
        Self::Encryption,
        Self::Acl,
        Self::OwnershipControls,
        Self::PublicAccessBlock,
        Self::Notification,
        Self::Replication,
        Self::Website,
        Self::Logging,
        Self::RequestPayment,
    ];

    /// Its query parameter, such as `object-lock`.
    pub fn subresource(self) -> &'static str {
        self.names().0
    }

    /// What to report about a configuration that imports never copy.
    pub fn why_not_copied(self) -> &'static str {
        match self {
            Self::Notification => {
                "it is not copied; add its targets with `esker target add`, and set the rules after finish"
            }
            _ => "it has no equivalent here",
        }
    }

    /// Its query parameter, and the permission to read it.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Versioning => ("versioning", "s3:GetBucketVersioning"),
            Self::ObjectLock => ("object-lock", "s3:GetBucketObjectLockConfiguration"),
            Self::Lifecycle => ("lifecycle", "s3:GetLifecycleConfiguration"),
            Self::Policy => ("policy", "s3:GetBucketPolicy"),
            Self::Tagging => ("tagging", "s3:GetBucketTagging"),
            Self::Cors => ("cors", "s3:GetBucketCORS"),
            Self::Encryption => ("encryption", "s3:GetEncryptionConfiguration"),
            Self::Acl => ("acl", "s3:GetBucketAcl"),
            Self::OwnershipControls => ("ownershipControls", "s3:GetBucketOwnershipControls"),
            Self::PublicAccessBlock => ("publicAccessBlock", "s3:GetBucketPublicAccessBlock"),
            Self::Notification => ("notification", "s3:GetBucketNotification"),
            Self::Replication => ("replication", "s3:GetReplicationConfiguration"),
            Self::Website => ("website", "s3:GetBucketWebsite"),
            Self::Logging => ("logging", "s3:GetBucketLogging"),
            Self::RequestPayment => ("requestPayment", "s3:GetBucketRequestPayment"),
        }
    }

    /// Whether this is the document of a bucket that was never configured. One that can't be parsed is left to the caller.
    fn is_default(self, document: &[u8]) -> bool {
        let parse = |root: &str| Element::parse_reply(document, root).ok();
        let is_empty = |root: &str| parse(root).is_some_and(|it| it.children.is_empty());
        let says = |root: &str, path: &str, text: &str| parse(root).is_some_and(|it| it.field(path) == text);
        match self {
            Self::Versioning => is_empty("VersioningConfiguration"),
            Self::ObjectLock => is_empty("ObjectLockConfiguration"),
            Self::Notification => is_empty("NotificationConfiguration"),
            Self::Logging => is_empty("BucketLoggingStatus"),
            Self::Acl => parse("AccessControlPolicy").is_some_and(|it| !grants_to_others(&it)),
            Self::OwnershipControls => says("OwnershipControls", "Rule/ObjectOwnership", ""),
            Self::RequestPayment => says("RequestPaymentConfiguration", "Payer", "BucketOwner"),
            _ => false,
        }
    }
}

impl S3Bucket {
    pub(super) async fn document(&self, kind: Configuration) -> Result<Option<Bytes>, SourceError> {
        let (subresource, permission) = kind.names();
        let document =
            match self.client.send(Request::bucket(Method::GET, &self.name).flag(subresource)).await {
                Ok(reply) => reply.into_body(),
                Err(error) if means_none(&error) => return Ok(None),
                Err(error) => return Err(SourceError::of(permission, error)),
            };
        let is_none = document.is_empty() || is_object_list(&document) || kind.is_default(&document);
        Ok((!is_none).then_some(document))
    }
}

/// Whether an `AccessControlPolicy` has a grant for anyone but its owner.
pub(super) fn grants_to_others(policy: &Element) -> bool {
    let is_for_other = |grant: &Element| {
        let names = |field: &str| !grant.field(field).is_empty();
        names("Grantee/URI")
            || names("Grantee/EmailAddress")
            || grant.field("Grantee/ID") != policy.field("Owner/ID")
    };
    policy.find("AccessControlList").is_some_and(|list| list.children.iter().any(is_for_other))
}
