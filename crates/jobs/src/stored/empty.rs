//! `empty`: removes the versions and unfinished uploads that a prefix had when the job was started.
//!
//! Each removal is decided like a DeleteObject by the job's creator, and the index checks Object Lock and MFA delete. A command
//! names the incarnation and the sequence of each version, so nothing written later can go.
//!
//! Noncurrent versions go in a pass of their own, first. Otherwise a job that stops within a key would leave an old version
//! as the current one.
//!
//! In a filling bucket the job acts as its import: `esker:Import` decides, and neither the locks nor the policy that were copied
//! from the source bind, since nobody could change them (import 2). The guard `Filler` refuses its commands if the bucket has
//! been opened meanwhile.

use super::fillers::FILLING;
use super::{Kind, Prepared, Progress, Start, StepInput, Stored, StoredJobs};
use crate::job::S3Future;
use crate::remover::{Remover, VersionRef};
use crate::request::{Steer, authorize, authorize_prefix, bucket_name, required};
use esker_access::{Action, Operation as Row, Removal};
use esker_index::command::{AbortUpload, CommandBody, Guard, StepEnd, Target};
use esker_index::outcome::Refusal;
use esker_index::query::{UploadEntry, VersionEntry};
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::refusal::{bucket_is_mirror, fork_filling, needs_mfa_code, refused};
use esker_objects::route::Route;
use esker_objects::walk::{List, Position, Walk};
use esker_s3::request::Operation;
use esker_s3::request::operation::AbortMultipartUpload;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, MfaDelete, ObjectKey, Sequence};
use futures::future::join_all;
use std::sync::Arc;

/// Ten commands, which are in flight together.
const VERSIONS_PER_STEP: usize = 10 * CommandBody::REMOVALS_PROPOSED_MAX;
const UPLOADS_PER_STEP: usize = 100;

/// The parameter that says that a job was started with a code for MFA delete.
pub(super) const MFA: &str = "_mfa";

pub(super) struct Empty;

/// The keys that a step had to leave, each with the reason.
type Failures = Vec<(String, String)>;

impl Kind for Empty {
    fn prepare<'a>(&'a self, Start { jobs, sender, given, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let objects = &*jobs.objects;
            let (bucket, prefix) =
                (bucket_name(required(given, "bucket")?)?, given.get("prefix").unwrap_or_default());
            if !prefix.is_empty() && ObjectKey::parse(prefix).is_err() {
                return Err(S3Error::message(
                    ErrorCode::InvalidArgument,
                    "The prefix is longer than any key.",
                ));
            }
            let access = objects.bucket_access(&bucket).await?;
            if access.is_filling_fork() {
                authorize_prefix(sender, &bucket, prefix).await?;
                return Err(fork_filling());
            }
            if let Some(source) = access.mirrored() {
                authorize_prefix(sender, &bucket, prefix).await?;
                return Err(bucket_is_mirror(Some(&source)));
            }
            let is_filling = access.is_filling();
            if !is_filling {
                may_start(
                    &authorize_prefix(sender, &bucket, prefix).await?.for_incarnation(access.id)?,
                    prefix,
                )?;
            } else if let Err(error) = may_empty_filling(sender) {
                // That the bucket is being imported is for those to know who may list it.
                authorize_prefix(sender, &bucket, prefix).await?;
                return Err(error);
            }
            let (route, summary) = objects.bucket(&access.bound).await?;
            if summary.mfa_delete == Some(MfaDelete::Enabled) {
                return Err(needs_mfa_code());
            }
            let parameters = [
                ("bucket", bucket.to_string()),
                ("prefix", prefix.to_owned()),
                ("sequence", summary.sequence.0.to_string()),
            ];
            let filling = is_filling.then(|| (FILLING, "true".to_owned()));
            Ok(Prepared::new(Some(route), parameters.into_iter().chain(filling)))
        })
    }

    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, job: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(async move {
            if is_filling(job) && may_empty_filling(sender).is_ok() {
                return Ok(());
            }
            admit(sender, job).await.map(drop)
        })
    }

    fn may_steer<'a>(&'a self, sender: &'a Sender<'a>, job: &'a Stored, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            if is_filling(job) {
                return may_empty_filling(sender);
            }
            let allowed = admit(sender, job).await?;
            allowed.may_steer(&job.creator)?;
            if steer == Steer::Resume { may_start(&allowed, job.parameter("prefix")) } else { Ok(()) }
        })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
            let allowed = if is_filling(job) {
                may_empty_filling(creator)?;
                jobs.become_sole_filler(job).await?;
                None
            } else {
                Some(admit(creator, job).await?)
            };
            let position =
                job.position()?.unwrap_or_else(|| Position::start(job.parameter("bucket"), List::Noncurrent));
            let step =
                Emptying::new(jobs, job, creator, allowed.as_ref(), position.list == List::Noncurrent)?;
            let walk = |limit| Walk { route: step.route, prefix: job.parameter("prefix"), limit };
            let ((commands, failures), next) = if position.list == List::Uploads {
                if let Some(allowed) = &allowed {
                    allowed.may_on_bucket(Row::ListMultipartUploads)?;
                }
                let (uploads, next) = walk(UPLOADS_PER_STEP).uploads(&jobs.objects, &position).await?;
                (step.abort(creator, uploads).await?, next)
            } else {
                let (versions, next) = walk(VERSIONS_PER_STEP).versions(&jobs.objects, &position).await?;
                (step.remove(versions).await?, next)
            };
            let following = match position.list {
                List::Noncurrent => Some(List::Versions),
                List::Versions => Some(List::Uploads),
                List::Uploads | List::Kept => None,
            };
            let next = next.or_else(|| following.map(|list| Position::start(&position.bucket, list)));
            Ok(Progress {
                commands,
                last: None,
                end: StepEnd { next: next.as_ref().map(Position::to_text), failures },
            })
        })
    }
}

fn is_filling(job: &Stored) -> bool {
    job.parameters.contains_key(FILLING)
}

/// Not a denial, after which the command would try to do the work itself.
fn may_empty_filling(sender: &Sender<'_>) -> Result<(), S3Error> {
    let message = "The bucket is being imported, so emptying it needs the permission esker:Import.";
    sender.may_operate(Action::Import).map_err(|error| match error.code {
        ErrorCode::AccessDenied => S3Error::message(ErrorCode::InvalidBucketState, message),
        _ => error,
    })
}

/// Refuses a sender who may list the prefix, but not have it emptied.
pub(super) fn may_start(allowed: &Allowed<'_>, prefix: &str) -> Result<(), S3Error> {
    // For other accounts, each removal can depend on the version's ACL, which a command for many can't check again.
    if allowed.account().map(|account| account.id) != allowed.owner().map(|account| account.id) {
        let message = "Only users of the bucket's account can start or resume this job.";
        return Err(S3Error::message(ErrorCode::AccessDenied, message));
    }
    // Even a job that removes nothing takes a place.
    allowed.may_under(Action::DeleteObjectVersion, prefix)?;
    allowed.may_on_bucket(Row::ListMultipartUploads)
}

/// Admits a sender who may list the job's versions, by the policy of the job's own bucket and not of a later namesake.
async fn admit<'a>(sender: &Sender<'a>, job: &Stored) -> Result<Allowed<'a>, S3Error> {
    let allowed =
        authorize_prefix(sender, &bucket_name(job.parameter("bucket"))?, job.parameter("prefix")).await?;
    allowed.for_incarnation(job.route()?.bucket)
}

/// One step of a job. Its methods return how many commands they proposed, and what they had to leave.
pub(super) struct Emptying<'a> {
    jobs: &'a StoredJobs,
    job: &'a Stored,
    /// None in a filling bucket.
    allowed: Option<&'a Allowed<'a>>,
    bucket: BucketName,
    route: Route,
    remover: Arc<Remover>,
    /// Names the job's creator in the change feed.
    requester: Option<Guard>,
    /// The next pass meets again what this one leaves, and reports it.
    is_first_pass: bool,
}

impl<'a> Emptying<'a> {
    pub(super) fn new(
        jobs: &'a StoredJobs,
        job: &'a Stored,
        creator: &Sender<'_>,
        allowed: Option<&'a Allowed<'a>>,
        is_first_pass: bool,
    ) -> Result<Emptying<'a>, S3Error> {
        let (bucket, route, remover) =
            (bucket_name(job.parameter("bucket"))?, job.route()?, jobs.remover(job)?);
        Ok(Emptying {
            jobs,
            job,
            allowed,
            bucket,
            route,
            remover,
            requester: creator.requester(None),
            is_first_pass,
        })
    }

    pub(super) fn guarded(&self, command: CommandBody, changed: u64) -> CommandBody {
        let mut command = self.job.guarded(command, changed);
        if self.job.parameters.contains_key(MFA) {
            command = command.with(Guard::MfaVerified);
        }
        if is_filling(self.job) { command.with(Guard::Filler) } else { command }
    }

    pub(super) async fn remove(&self, versions: Vec<VersionEntry>) -> Result<(u64, Failures), S3Error> {
        let newest = Sequence(self.job.parameter("sequence").parse().map_err(|_| ErrorCode::InternalError)?);
        let (mut permitted, mut failures) = (Vec::new(), Vec::new());
        for VersionEntry { key, sequence, record, .. } in versions {
            let version = VersionRef { key, id: record.id, sequence };
            // An import may have added versions with any sequence until this job replaced it.
            let Some(allowed) = self.allowed else {
                permitted.push(version);
                continue;
            };
            if sequence > newest {
                continue;
            }
            match allowed.may_at_once(
                Action::DeleteObjectVersion,
                &self.bucket,
                &version.key,
                Some(&version.id),
            ) {
                Ok(Removal::Allowed) => permitted.push(version),
                Ok(Removal::Refused) => {
                    failures.extend(self.leave(&version, refused(Refusal::RemovesVersion)));
                }
                Err(error) if error.code == ErrorCode::AccessDenied => {
                    failures.extend(self.leave(&version, self.denial(Action::DeleteObjectVersion)));
                }
                Err(error) => return Err(error),
            }
        }
        // A command wants a key's versions oldest first.
        permitted.reverse();
        let commands: Vec<_> =
            permitted.chunks(CommandBody::REMOVALS_PROPOSED_MAX).map(|some| self.remove_some(some)).collect();
        let count = commands.len() as u64;
        for left in join_all(commands).await.into_iter().rev() {
            failures.extend(left?.into_iter().rev());
        }
        Ok((count, failures))
    }

    async fn remove_some(&self, versions: &[VersionRef]) -> Result<Failures, S3Error> {
        let command = self.guarded(self.remover.command(versions), versions.len() as u64);
        let command = self.requester.clone().into_iter().fold(command, CommandBody::with);
        let mut failures = Vec::new();
        for (version, refusal) in self.remover.commit(command, versions.to_vec()).await? {
            // It was turned on meanwhile, and would refuse every version.
            if refusal == Refusal::NeedsMfaCode {
                return Err(needs_mfa_code());
            }
            failures.extend(self.leave(&version, refused(refusal)));
        }
        Ok(failures)
    }

    fn leave(&self, version: &VersionRef, error: S3Error) -> Option<(String, String)> {
        if self.is_first_pass {
            return None;
        }
        self.remover.log(version, Some(error.code));
        Some((version.key.to_string(), error.message.into_owned()))
    }

    /// A denial without its resource, which would make each key a reason of its own and crowd out the other reasons.
    fn denial(&self, action: Action) -> S3Error {
        let message =
            format!("User: {} is not authorized to perform: {}", self.job.creator.arn, action.text());
        S3Error::message(ErrorCode::AccessDenied, message)
    }

    pub(super) async fn abort(
        &self,
        creator: &Sender<'_>,
        uploads: Vec<UploadEntry>,
    ) -> Result<(u64, Failures), S3Error> {
        let (mut commands, mut failures) = (0, Vec::new());
        for UploadEntry { key, upload, record } in uploads {
            if record.initiated > self.job.record.created && !is_filling(self.job) {
                continue;
            }
            let operation = AbortMultipartUpload { bucket: self.bucket.clone(), key: key.clone(), upload };
            let aborted = async {
                if !is_filling(self.job) {
                    authorize(creator, Operation::AbortMultipartUpload(operation)).await?;
                }
                let abort =
                    AbortUpload { target: Target { bucket: self.route.bucket, key: key.clone() }, upload };
                self.jobs.commit(self.route.group, self.guarded(abort.into(), 0)).await
            };
            match aborted.await {
                Err(error) if error.code == ErrorCode::AccessDenied => {
                    // Not its key: seeing the job does not need the permission to list uploads.
                    let reason = self.denial(Action::AbortMultipartUpload).message.into_owned();
                    failures.push(("unfinished uploads".to_owned(), reason));
                }
                Err(error) if error.code != ErrorCode::NoSuchUpload => return Err(error),
                _ => commands += 1,
            }
        }
        Ok((commands, failures))
    }
}
