//! Removes versions for good on behalf of a job's creator, with a line in the audit log for each.

use esker_index::command::{CommandBody, Expected, KeyRemovals, RemoveVersions, VersionRemoval};
use esker_index::outcome::{Done, Refusal};
use esker_objects::Objects;
use esker_objects::authorize::Creator;
use esker_objects::jobs::{JobRemoval, RemovalLog};
use esker_objects::refusal::s3_error;
use esker_objects::route::Route;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, ObjectKey, Sequence, VersionId};
use std::sync::Arc;

/// One version of a bucket.
#[derive(Clone)]
pub(crate) struct VersionRef {
    pub(crate) key: ObjectKey,
    pub(crate) id: VersionId,
    pub(crate) sequence: Sequence,
}

/// The versions that stay, each with the reason.
pub(crate) type Refused = Vec<(VersionRef, Refusal)>;

/// Acts for one job in one incarnation of a bucket. It can outlive its step.
pub(crate) struct Remover {
    pub(crate) objects: Arc<Objects>,
    pub(crate) audit: Option<Arc<dyn RemovalLog>>,
    pub(crate) job: String,
    pub(crate) creator: Creator,
    pub(crate) bucket: BucketName,
    pub(crate) route: Route,
}

impl Remover {
    /// The command, without guards, that removes these versions. Those of a key must be adjacent, and oldest first.
    pub(crate) fn command(&self, versions: &[VersionRef]) -> CommandBody {
        let removal = |version: &VersionRef| VersionRemoval {
            sequence: version.sequence,
            expected: Expected::Id(version.id.clone()),
        };
        let keys = versions.chunk_by(|one, next| one.key == next.key).map(|versions| KeyRemovals {
            key: versions[0].key.clone(),
            retained: Vec::new(),
            versions: versions.iter().map(removal).collect(),
        });
        RemoveVersions { bucket: self.route.bucket, keys: keys.collect() }.into()
    }

    /// Commits a command that removes or replaces these versions. Logging those that it returns is left to the caller, which may
    /// meet them again.
    pub(crate) async fn commit(
        self: &Arc<Self>,
        command: CommandBody,
        versions: Vec<VersionRef>,
    ) -> Result<Refused, S3Error> {
        let remover = Arc::clone(self);
        // The command commits even if the step is dropped, and its removals still belong in the audit log.
        let task = self.objects.tasks.spawn(async move {
            let done = remover.objects.metadata.propose(remover.route.group, command, None).await;
            remover.report(versions, done.map_err(s3_error))
        });
        task.await.map_err(|_| ErrorCode::InternalError)?
    }

    fn report(&self, versions: Vec<VersionRef>, done: Result<Done, S3Error>) -> Result<Refused, S3Error> {
        let Ok(Done::Batch { outcomes }) = done else {
            // One outcome for all. If it is unknown, these lines are the only trace of the versions.
            let error = done.as_ref().err().map(|error| error.code);
            for version in &versions {
                self.log(version, error);
            }
            return done.map(|_| Vec::new());
        };
        let mut refused = Vec::new();
        for (version, outcome) in versions.into_iter().zip(outcomes) {
            match outcome {
                Ok(_) => self.log(&version, None),
                // Somebody else was faster.
                Err(Refusal::NoSuchVersion) => {}
                Err(refusal) => refused.push((version, refusal)),
            }
        }
        Ok(refused)
    }

    /// Writes a version's line, if there is an audit log.
    pub(crate) fn log(&self, version: &VersionRef, error: Option<ErrorCode>) {
        if let Some(audit) = &self.audit {
            audit.write_removal(&JobRemoval {
                at: self.objects.now(),
                job: &self.job,
                creator: &self.creator,
                bucket: &self.bucket,
                key: &version.key,
                version: version.id.clone(),
                error,
            });
        }
    }
}
