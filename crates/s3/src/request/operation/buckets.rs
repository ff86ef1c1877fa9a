//! Inputs of the operations on a bucket as a whole.

use crate::error::S3Error;
use crate::lifecycle::TransitionMinimum;
use crate::request::acl::AclHeaders;
use crate::request::lock::GovernanceBypass;
use esker_types::{BucketLock, BucketName};

/// `PUT /bucket`; the body is `xml::read::create_bucket_configuration`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBucket {
    /// The bucket.
    pub bucket: BucketName,
    /// The Object Lock that it has from its first moment.
    pub lock: Option<BucketLock>,
    /// Who else may use it.
    pub acl: Option<AclHeaders>,
    /// Who owns what others upload to it, as `x-amz-object-ownership` says.
    pub ownership: Option<String>,
    /// The error if a header asks for what no bucket of Esker has. A bucket that exists already is told first
    /// (s3-rules 29).
    pub refused: Option<S3Error>,
}

/// `HEAD /bucket`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeadBucket {
    /// The bucket.
    pub bucket: BucketName,
}

/// `DELETE /bucket`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteBucket {
    /// The bucket.
    pub bucket: BucketName,
    /// Whether a client of MinIO asks to delete its contents too, which is refused (s3-rules 41).
    pub is_forced: bool,
}

/// `GET /bucket?location`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucketLocation {
    /// The bucket.
    pub bucket: BucketName,
}

/// `GET /bucket?versioning`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucketVersioning {
    /// The bucket.
    pub bucket: BucketName,
}

/// `PUT /bucket?versioning`; the body is `xml::read::versioning_configuration`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketVersioning {
    /// The bucket.
    pub bucket: BucketName,
    /// `x-amz-mfa`: an MFA device's serial number, a space, and a code.
    pub mfa: Option<String>,
}

/// `GET /bucket?acl`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucketAcl {
    /// The bucket.
    pub bucket: BucketName,
}

/// `PUT /bucket?acl`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketAcl {
    /// The bucket.
    pub bucket: BucketName,
    /// The list; `None`: it is the body, which is `xml::read::access_control_policy`.
    pub acl: Option<AclHeaders>,
}

/// `PUT /bucket?lifecycle`; the body is `xml::read::lifecycle_rules`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketLifecycleConfiguration {
    /// The bucket.
    pub bucket: BucketName,
    /// What clients are to be told of transitions.
    pub transition_minimum: TransitionMinimum,
}

/// `POST /bucket?delete`; the body is `xml::read::delete_objects`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteObjects {
    /// The bucket.
    pub bucket: BucketName,
    /// Whether it goes past retention in mode GOVERNANCE.
    pub bypass: GovernanceBypass,
    /// As of [`PutBucketVersioning`].
    pub mfa: Option<String>,
}
