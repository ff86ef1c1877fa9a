//! `empty`: removes the versions and unfinished uploads that a prefix had when the job was started.
//!
//! Each removal is decided like a DeleteObject by the job's creator, and the index checks Object Lock and MFA delete. A command
//! names the incarnation and the sequence of each version, so nothing written later can go.
//!
//! Noncurrent versions go in a pass of their own, first. Otherwise a job that stops within a key would leave an old version
//! as the current one.

use super::{Kind, Parameters, Progress, Stored, StoredJobs, name};
use crate::request::{authorize, authorize_prefix, bucket_name, required};
use async_trait::async_trait;
use esker_access::{Action, Operation as Row, Removal};
use esker_index::command::{
    AbortUpload, CommandBody, Expected, KeyRemovals, RemoveVersions, StepEnd, Target, VersionRemoval,
};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{UploadEntry, VersionEntry};
use esker_objects::Objects;
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::jobs::JobRemoval;
use esker_objects::refusal::{needs_mfa_code, refused, s3_error};
use esker_objects::route::Route;
use esker_objects::walk::{List, Position, Walk};
use esker_s3::request::Operation;
use esker_s3::request::operation::AbortMultipartUpload;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, MfaDelete, ObjectKey, Sequence};
use futures::future::join_all;

/// Ten commands, which are in flight together.
const VERSIONS_PER_STEP: usize = 10 * CommandBody::REMOVALS_PROPOSED_MAX;
const UPLOADS_PER_STEP: usize = 100;

pub(super) struct Empty;

/// The keys that a step had to leave, each with the reason.
type Failures = Vec<(String, String)>;

#[async_trait]
impl Kind for Empty {
    async fn prepare(
        &self,
        objects: &Objects,
        sender: &Sender<'_>,
        given: &Query,
    ) -> Result<(Option<Route>, Parameters), S3Error> {
        let (bucket, prefix) =
            (bucket_name(required(given, "bucket")?)?, given.get("prefix").unwrap_or_default());
        if !prefix.is_empty() && ObjectKey::parse(prefix.to_owned()).is_err() {
            return Err(S3Error::message(ErrorCode::InvalidArgument, "The prefix is longer than any key."));
        }
        let allowed = authorize_prefix(sender, &bucket, prefix).await?;
        // For other accounts, each removal can depend on the version's ACL, which a command for many can't check again.
        if allowed.account().map(|account| account.id) != allowed.owner().map(|account| account.id) {
            return Err(S3Error::message(
                ErrorCode::AccessDenied,
                "Only users of the bucket's account can start this job.",
            ));
        }
        // Even a job that removes nothing takes a place.
        allowed.may_under(Action::DeleteObjectVersion, prefix)?;
        allowed.may_on_bucket(Row::ListMultipartUploads)?;
        let (route, summary) = objects.bucket(&bucket).await?;
        if summary.mfa_delete == Some(MfaDelete::Enabled) {
            return Err(needs_mfa_code());
        }
        let parameters = [
            ("bucket", bucket.to_string()),
            ("prefix", prefix.to_owned()),
            ("sequence", summary.sequence.0.to_string()),
        ];
        Ok((Some(route), parameters.map(|(name, value)| (name.to_owned(), value)).into()))
    }

    async fn may_see(&self, sender: &Sender<'_>, job: &Stored) -> Result<(), S3Error> {
        admit(sender, job).await.map(drop)
    }

    async fn may_steer(&self, sender: &Sender<'_>, job: &Stored) -> Result<(), S3Error> {
        admit(sender, job).await?.may_steer(&job.creator).map(drop)
    }

    async fn step(&self, jobs: &StoredJobs, creator: &Sender<'_>, job: &Stored) -> Result<Progress, S3Error> {
        let position =
            job.position()?.unwrap_or_else(|| Position::start(job.parameter("bucket"), List::Noncurrent));
        let (allowed, bucket) = (admit(creator, job).await?, position.bucket_name()?);
        let step = Emptying { jobs, job, allowed: &allowed, bucket: &bucket, route: job.route()? };
        let walk = |limit| Walk { route: step.route, prefix: job.parameter("prefix"), limit };
        let ((commands, mut failures), next) = if position.list == List::Uploads {
            allowed.may_on_bucket(Row::ListMultipartUploads)?;
            let (uploads, next) = walk(UPLOADS_PER_STEP).uploads(&jobs.objects, &position).await?;
            (step.abort(creator, uploads).await?, next)
        } else {
            let (versions, next) = walk(VERSIONS_PER_STEP).versions(&jobs.objects, &position).await?;
            (step.remove(versions).await?, next)
        };
        let following = match position.list {
            List::Noncurrent => {
                // The next pass meets them again.
                failures.clear();
                Some(List::Versions)
            }
            List::Versions => Some(List::Uploads),
            List::Uploads => None,
        };
        let next = next.or_else(|| following.map(|list| Position::start(&position.bucket, list)));
        Ok(Progress {
            commands,
            last: None,
            end: StepEnd { next: next.as_ref().map(Position::to_text), failures },
        })
    }
}

/// Admits a sender who may list the job's versions, by the policy of the job's own bucket and not of a later namesake.
async fn admit<'a>(sender: &Sender<'a>, job: &Stored) -> Result<Allowed<'a>, S3Error> {
    let allowed =
        authorize_prefix(sender, &bucket_name(job.parameter("bucket"))?, job.parameter("prefix")).await?;
    let is_same = allowed.bucket()?.id == job.route()?.bucket;
    if is_same { Ok(allowed) } else { Err(ErrorCode::NoSuchBucket.into()) }
}

/// One step of a job. Its methods return how many commands they proposed, and what they had to leave.
struct Emptying<'a> {
    jobs: &'a StoredJobs,
    job: &'a Stored,
    allowed: &'a Allowed<'a>,
    bucket: &'a BucketName,
    route: Route,
}

impl Emptying<'_> {
    async fn remove(&self, versions: Vec<VersionEntry>) -> Result<(u64, Failures), S3Error> {
        let newest = Sequence(self.job.parameter("sequence").parse().map_err(|_| ErrorCode::InternalError)?);
        let (mut permitted, mut failures) = (Vec::new(), Vec::new());
        for entry in versions {
            if entry.sequence > newest {
                continue;
            }
            match self.allowed.may_at_once(
                Action::DeleteObjectVersion,
                self.bucket,
                &entry.key,
                Some(entry.record.id),
            ) {
                Ok(Removal::Allowed) => permitted.push(entry),
                Ok(Removal::Refused) => {
                    failures.extend(self.report(&entry, Some(refused(Refusal::RemovesVersion))));
                }
                Err(error) if error.code == ErrorCode::AccessDenied => {
                    failures.extend(self.report(&entry, Some(error)));
                }
                Err(error) => return Err(error),
            }
        }
        // A command wants a key's versions oldest first.
        permitted.reverse();
        let commands: Vec<_> =
            permitted.chunks(CommandBody::REMOVALS_PROPOSED_MAX).map(|some| self.remove_some(some)).collect();
        let count = commands.len() as u64;
        // None is dropped half-way, so that each removal gets into the audit log.
        for left in join_all(commands).await.into_iter().rev() {
            failures.extend(left?.into_iter().rev());
        }
        Ok((count, failures))
    }

    async fn remove_some(&self, versions: &[VersionEntry]) -> Result<Failures, S3Error> {
        let removal = |entry: &VersionEntry| VersionRemoval {
            sequence: entry.sequence,
            expected: Expected::Id(entry.record.id),
        };
        let keys = versions.chunk_by(|one, next| one.key == next.key).map(|versions| KeyRemovals {
            key: versions[0].key.clone(),
            retained: Vec::new(),
            versions: versions.iter().map(removal).collect(),
        });
        let command = RemoveVersions { bucket: self.route.bucket, keys: keys.collect() }.into();
        let command = self.job.guarded(command, versions.len() as u64);
        let done =
            self.jobs.objects.metadata.propose(self.route.group, command, None).await.map_err(s3_error)?;
        let Done::Batch { outcomes } = done else { return Err(ErrorCode::InternalError.into()) };
        let mut failures = Vec::new();
        for (entry, outcome) in versions.iter().zip(outcomes) {
            match outcome {
                // It was turned on meanwhile, and would refuse every version.
                Err(Refusal::NeedsMfaCode) => return Err(needs_mfa_code()),
                // Somebody else was faster.
                Err(Refusal::NoSuchVersion) => {}
                outcome => failures.extend(self.report(entry, outcome.err().map(refused))),
            }
        }
        Ok(failures)
    }

    /// Writes a version's line of the audit log, and returns its failure if it has one.
    fn report(&self, entry: &VersionEntry, error: Option<S3Error>) -> Option<(String, String)> {
        if let Some(log) = &self.jobs.removal_log {
            log.write_removal(&JobRemoval {
                at: self.jobs.objects.now(),
                job: &name(&self.job.record),
                creator: &self.job.creator,
                bucket: self.bucket,
                key: &entry.key,
                version: entry.record.id,
                error: error.as_ref().map(|error| error.code),
            });
        }
        error.map(|error| (entry.key.to_string(), error.message.into_owned()))
    }

    async fn abort(
        &self,
        creator: &Sender<'_>,
        uploads: Vec<UploadEntry>,
    ) -> Result<(u64, Failures), S3Error> {
        let (mut commands, mut failures) = (0, Vec::new());
        for UploadEntry { key, upload, record } in uploads {
            if record.initiated > self.job.record.created {
                continue;
            }
            let operation = AbortMultipartUpload { bucket: self.bucket.clone(), key: key.clone(), upload };
            let aborted = async {
                authorize(creator, Operation::AbortMultipartUpload(operation)).await?;
                let abort =
                    AbortUpload { target: Target { bucket: self.route.bucket, key: key.clone() }, upload };
                self.jobs.commit(self.route.group, self.job.guarded(abort.into(), 0)).await
            };
            match aborted.await {
                Err(error) if error.code == ErrorCode::AccessDenied => {
                    failures.push((key.to_string(), error.message.into_owned()));
                }
                Err(error) if error.code != ErrorCode::NoSuchUpload => return Err(error),
                _ => commands += 1,
            }
        }
        Ok((commands, failures))
    }
}
