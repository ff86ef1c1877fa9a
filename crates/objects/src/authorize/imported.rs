//! Decides by a request's head what depends on an import: foreign ids, changes during one, and abandoning it (import 2, 15).

use super::operations::names_version;
use super::{Allowed, Sender};
use crate::bucket_access::BucketAccess;
use crate::handle::Objects;
use crate::refusal::{bucket_filling, fork_filling};
use esker_access::{Action, Operation as Row};
use esker_s3::request::version::invalid_version_id;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, VersionId};

impl Objects {
    /// Refuses a foreign id as malformed, unless the bucket was imported. Other ids cost no query.
    ///
    /// # Errors
    /// `InvalidArgument`, also if there is no such bucket.
    pub async fn check_version_id(&self, bucket: &BucketName, id: &VersionId) -> Result<(), S3Error> {
        let VersionId::Foreign(id) = id else { return Ok(()) };
        match self.bucket_access(bucket).await {
            Ok(access) if access.is_imported() => Ok(()),
            Err(error) if error.code != ErrorCode::NoSuchBucket => Err(error),
            _ => Err(invalid_version_id(id.as_str())),
        }
    }
}

impl Sender<'_> {
    /// Whether an importer deletes a filling bucket. Its policy has no say in that, since nobody could change it.
    pub(super) fn abandons_import(&self, row: Row, bucket: Option<&BucketAccess>) -> bool {
        row == Row::DeleteBucket
            && bucket.is_some_and(|bucket| bucket.is_filling() && !bucket.is_filling_fork())
            && self.may_operate(Action::Import).is_ok()
    }
}

impl Allowed<'_> {
    /// Refuses a request that is no read if its bucket is filling or a mirror. The index would too, but only after the body is stored.
    ///
    /// # Errors
    /// `InvalidBucketState`; `AccessDenied` for a mirror.
    pub fn check_writable(&self) -> Result<(), S3Error> {
        match self.bucket.as_deref().filter(|_| self.row != Row::DeleteBucket) {
            Some(bucket) if bucket.is_filling_fork() => Err(fork_filling()),
            Some(bucket) if bucket.is_filling() => Err(bucket_filling()),
            _ => self.check_not_mirrored(),
        }
    }
}

/// Refuses to read or list the objects of a fork that has only some of them (snapshots 14).
pub(super) fn check_readable(
    row: Row,
    bucket: Option<&BucketAccess>,
    source: Option<&BucketAccess>,
) -> Result<(), S3Error> {
    let reads =
        names_version(row) || matches!(row, Row::ListObjects | Row::ListObjectsV2 | Row::ListObjectVersions);
    let mut read = bucket.filter(|_| reads).into_iter().chain(source);
    if read.any(BucketAccess::is_filling_fork) { Err(fork_filling()) } else { Ok(()) }
}
