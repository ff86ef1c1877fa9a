//! What a gateway and the job runner offer each other, so that neither depends on the other.

use crate::authorize::{Creator, Sender};
use esker_client::api::Call;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, ObjectKey, Timestamp, VersionId};
use futures::future::BoxFuture;

/// Answers `/_esker/Jobs`, `/_esker/Targets` and `/_esker/Mirrors`.
pub trait JobApi: Send + Sync {
    /// Returns the JSON reply. The dispatcher has checked everything that the call's row declares. `body` is covered by the
    /// signature; it may hold another store's keys, and must never be logged.
    fn answer<'a>(
        &'a self,
        sender: &'a Sender<'a>,
        call: Call,
        given: &'a Query,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<String, S3Error>>;

    /// Checks that the target with this id accepts objects for a bucket. The caller has authorized that.
    fn check_destination<'a>(
        &'a self,
        target: &'a str,
        bucket: &'a BucketName,
    ) -> BoxFuture<'a, Result<(), S3Error>>;
}

/// The audit log, which has a line for each version that a user removes for good.
pub trait RemovalLog: Send + Sync {
    /// Writes that line.
    fn write_removal(&self, removal: &JobRemoval<'_>);
}

/// A version that a job removed, or tried to.
pub struct JobRemoval<'a> {
    /// When.
    pub at: Timestamp,
    /// The job's id.
    pub job: &'a str,
    /// The user that it acts as.
    pub creator: &'a Creator,
    /// The bucket.
    pub bucket: &'a BucketName,
    /// The key.
    pub key: &'a ObjectKey,
    /// The version.
    pub version: VersionId,
    /// Why it was refused.
    pub error: Option<ErrorCode>,
}
