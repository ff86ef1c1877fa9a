//! The parts of undo that requests and jobs share: what a user may take back, and who may steer a job.

use crate::authorize::{Allowed, Creator};
use crate::handle::Objects;
pub use crate::handle::UndoId;
use crate::metadata::ProposeError;
use crate::refusal::s3_error;
use crate::route::Route;
use bytes::Bytes;
use esker_access::Action;
use esker_index::command::{SetUndoState, UndoneKey};
use esker_index::outcome::Refusal;
use esker_index::query::{PlannedKey, UndoSource};
use esker_index::records::{UndoEffect, UndoJob, UndoState};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel, GroupId, ObjectKey};

impl Allowed<'_> {
    /// The keys as a command names them, with what the sender's permissions leave of the plan (undo 15).
    pub async fn permitted_undo(
        &self,
        bucket: &BucketName,
        planned: Vec<PlannedKey>,
    ) -> Result<Vec<(UndoneKey, UndoEffect)>, S3Error> {
        let mut keys = Vec::with_capacity(planned.len());
        for PlannedKey { key, mut effect, expected, source } in planned {
            if effect.adds_version() {
                match self.may_undo(bucket, &key, source.as_ref()).await {
                    Err(error) if error.code == ErrorCode::AccessDenied => effect = UndoEffect::Denied,
                    // A lookup that failed is no denial: the batch has to be tried again.
                    decided => decided?,
                }
            }
            keys.push((UndoneKey { key, expected, restored: source.map(|source| source.sequence) }, effect));
        }
        Ok(keys)
    }

    /// Whether the sender may do the same by S3: copy an older version, or delete the key.
    async fn may_undo(
        &self,
        bucket: &BucketName,
        key: &ObjectKey,
        restored: Option<&UndoSource>,
    ) -> Result<(), S3Error> {
        let Some(source) = restored else {
            return self.may(Action::DeleteObject, bucket, key, None).await.map(drop);
        };
        let of_tags = source.has_tags.then_some((Action::GetObjectVersionTagging, Action::PutObjectTagging));
        for (read, write) in [(Action::GetObjectVersion, Action::PutObject)].into_iter().chain(of_tags) {
            self.may_restore(read, bucket, key, source).await?;
            self.may(write, bucket, key, None).await?;
        }
        Ok(())
    }
}

impl Objects {
    /// The sender, as the row of an undo job in this group stores its creator.
    pub fn undo_creator(&self, allowed: &Allowed<'_>, group: GroupId) -> Result<Bytes, S3Error> {
        let (creator, has_owners) = (allowed.creator()?, self.metadata.level(group) >= FormatLevel::Five);
        Ok(if has_owners { creator.encode_with_owner() } else { creator.encode() })
    }

    /// Has this node's runner take a running job without waiting for it to stand still.
    pub fn hand_over_undo(&self, id: UndoId) {
        // Without a runner here, another node takes it.
        let _ = self.undo_handovers.send(id);
    }

    /// Pauses, resumes or cancels a job of the bucket for which the sender was allowed.
    ///
    /// # Errors
    /// `AccessDenied` for another user's job without the permission for that, `OperationAborted` if it has ended.
    pub async fn set_undo_state(
        &self,
        allowed: &Allowed<'_>,
        Route { bucket, group }: Route,
        job: &UndoJob,
        state: UndoState,
    ) -> Result<(), S3Error> {
        let is_creator = allowed.may_steer(&Creator::decode(&job.spec.creator)?)?;
        let (id, resumes) = (job.id, state == UndoState::Running);
        // The key that created the job may have been replaced since.
        let creator = if is_creator && resumes { Some(self.undo_creator(allowed, group)?) } else { None };
        let command = SetUndoState { bucket, job: id, revision: None, state, creator };
        self.metadata.propose(group, command.into(), None).await.map_err(|error| match error {
            ProposeError::Refused(Refusal::PreconditionFailed) => {
                S3Error::message(ErrorCode::OperationAborted, format!("Job {id} has already ended."))
            }
            error => undo_error(error),
        })?;
        if resumes {
            self.hand_over_undo(UndoId { bucket, job: id, name: allowed.bucket()?.name.clone() });
        }
        Ok(())
    }
}

/// The error for a command of an undo that did not succeed.
pub fn undo_error(error: ProposeError) -> S3Error {
    match error {
        ProposeError::Refused(Refusal::InvalidBucketState) => {
            let message = "Versioning must be enabled, since an undo adds versions.";
            S3Error::message(ErrorCode::InvalidBucketState, message)
        }
        error => s3_error(error),
    }
}
