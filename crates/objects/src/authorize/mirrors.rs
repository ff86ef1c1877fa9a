//! Who may mirror a bucket or turn it into a mirror, and what a mirror refuses (changes 15, 16, 18, 34).

use super::operations::{Removes, names_version};
use super::{Allowed, Need, Owner, Sender};
use crate::bucket_access::BucketAccess;
use crate::refusal::{bucket_is_mirror, mirror_filling};
use esker_access::{Action, Operation as Row, Resource, Surface};
use esker_index::records::Role;
use esker_s3::S3Error;
use esker_types::BucketName;

impl Sender<'_> {
    /// Decides whether the sender may read all of a bucket for a mirror. Only the first account's own policies count.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_mirror(&self, bucket: &BucketName) -> Result<(), S3Error> {
        let need = Need::new(Action::MirrorBucket, Resource::Bucket(bucket.as_str()), Owner::Cluster);
        self.decide(&need, Removes::Never, &|context| context).map(drop)
    }

    /// Decides whether the sender may let another cluster add, lock, share and remove a bucket's versions.
    ///
    /// # Errors
    /// `AccessDenied` unless the sender may do that to every key.
    pub fn may_demote(&self, bucket: &BucketAccess, has_lock: bool) -> Result<(), S3Error> {
        let always = [Action::DeleteObjectVersion, Action::PutObject, Action::PutObjectAcl];
        let under_lock =
            [Action::BypassGovernanceRetention, Action::PutObjectRetention, Action::PutObjectLegalHold];
        let sender = self.again().on(Surface::Tool);
        for action in always.into_iter().chain(under_lock.into_iter().filter(|_| has_lock)) {
            let need = Need::new(action, Resource::AllObjects(bucket.name.as_str()), Owner::Bucket(bucket));
            sender.decide(&need, Removes::Never, &|context| context)?;
        }
        Ok(())
    }
}

impl Allowed<'_> {
    /// Refuses a request that is no read, if it would change what a mirror has from its source.
    pub(super) fn check_not_mirrored(&self) -> Result<(), S3Error> {
        let Some(bucket) = self.bucket.as_deref().filter(|bucket| bucket.role() != Role::Primary) else {
            return Ok(());
        };
        let changes_versions = names_version(self.row)
            || matches!(
                self.row,
                Row::PutObject
                    | Row::PostObject
                    | Row::CopyObject
                    | Row::DeleteObject
                    | Row::DeleteObjects
                    | Row::CreateMultipartUpload
                    | Row::UploadPart
                    | Row::UploadPartCopy
                    | Row::CompleteMultipartUpload
                    | Row::AbortMultipartUpload
                    | Row::PutBucketVersioning
                    | Row::PutObjectLockConfiguration
                    | Row::DeleteBucket
            );
        if changes_versions { Err(bucket_is_mirror(bucket.mirrored().as_deref())) } else { Ok(()) }
    }
}

/// Refuses to read or list the objects of a mirror that is not yet a state of its source.
pub(super) fn check_readable(
    row: Row,
    bucket: Option<&BucketAccess>,
    source: Option<&BucketAccess>,
) -> Result<(), S3Error> {
    let lists = matches!(
        row,
        Row::ListObjects
            | Row::ListObjectsV2
            | Row::ListObjectVersions
            | Row::DiffBucket
            | Row::GetBucketTimeline
    );
    let mut read = bucket.filter(|_| lists || names_version(row)).into_iter().chain(source);
    if read.any(|bucket| bucket.role() == Role::FillingMirror) { Err(mirror_filling()) } else { Ok(()) }
}
