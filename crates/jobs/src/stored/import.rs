//! `import-copy`, `import-verify` and `import-finish` (import 1–3). Their steps are in `crate::import`.

use super::{Kind, Parameters, Prepared, Progress, Start, StepInput, Stored, StoredJobs};
use crate::import::{self, Goal, ImportSource, StepContext};
use crate::job::S3Future;
use crate::request::{Steer, bucket_name, required};
use esker_access::Action;
use esker_client::api::import::ImportRequest;
use esker_index::command::{CommandBody, Guard};
use esker_objects::authorize::Sender;
use esker_objects::fill::Filler;
use esker_objects::observer::audited;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel, GroupId};
use std::sync::atomic::Ordering;

/// The request, without the source's keys.
const REQUEST: &str = "_request";
/// A CA and a list of keys need more room than other kinds' parameters. With everything else at its limit too, a row has 56 KiB,
/// or 51 KiB once the job has ended. All unfinished jobs fit into one message; for ended ones see `docs/internals/import.md`.
const PARAMETERS_BYTES_MAX: usize = 15 * 1024;

pub(super) struct Import(pub(super) Goal);

impl Kind for Import {
    fn prepare<'a>(&'a self, Start { jobs, given, body, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let (objects, bucket) = (&*jobs.objects, bucket_name(required(given, "bucket")?)?);
            let request = import::parse_request(body, self.0)?;
            if request.skip_read_back || request.accept_etags {
                objects.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Six)?;
            }
            // Even a start that fails has made this node call the address.
            audited(|notes| {
                notes.resource =
                    notes.resource.take().map(|start| format!("{start} {bucket} from {}", request.source));
            });
            let mut stored = request.clone();
            let secret = import::seal_keys(objects, &mut stored)?;
            let parameters = [
                ("bucket", bucket.to_string()),
                ("source", request.source.clone()),
                (REQUEST, serde_json::json!(stored).to_string()),
            ];
            let parameters: Parameters = parameters.map(|(name, value)| (name.to_owned(), value)).into();
            if serde_json::json!(parameters).to_string().len() > PARAMETERS_BYTES_MAX {
                let message = "The CA certificates are too long to store with a job. Give --source-ca a file with only the source's CA.";
                return Err(S3Error::message(ErrorCode::InvalidArgument, message));
            }
            let route = import::prepare_bucket(objects, &*jobs.sources, &bucket, &request, self.0).await?;
            Ok(Prepared { route: Some(route), parameters, secret: Some(secret) })
        })
    }

    fn parameters_bytes_max(&self) -> usize {
        PARAMETERS_BYTES_MAX
    }

    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, _job: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(async move { sender.may_operate(Action::Import) })
    }

    fn may_steer<'a>(&'a self, _sender: &'a Sender<'a>, _job: &'a Stored, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            if self.0 == Goal::Finish && steer == Steer::Resume {
                let message = "The source may have changed during the pause. Repeat `esker import finish`.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
            Ok(())
        })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
            creator.may_operate(Action::Import)?;
            let proposed_before = jobs.proposed.load(Ordering::Relaxed);
            jobs.become_sole_filler(job).await?;
            let (objects, bucket) = (&*jobs.objects, &bucket_name(job.parameter("bucket"))?);
            let request: ImportRequest = serde_json::from_str(job.parameter(REQUEST)).map_err(|_| {
                S3Error::message(ErrorCode::InternalError, "This release can't read the job.")
            })?;
            let source = source(jobs, job, bucket, &request).await?;
            let guard = |command: CommandBody, changed: u64| {
                jobs.proposed.fetch_add(1, Ordering::Relaxed);
                job.guarded(command.with(Guard::Filler), changed)
            };
            let remover = jobs.remover(job)?;
            let filler = Filler { objects, bucket, route: job.route()?, guard: &guard };
            let cx = StepContext {
                goal: self.0,
                job: &job.record,
                request: &request,
                source,
                filler,
                remover: &remover,
            };
            let (end, last) = Box::pin(import::step(cx)).await?;
            if last.is_some() {
                // The bucket is about to open. If the source's address was switched to this cluster during the job, the bucket
                // has been compared with itself.
                connect(jobs, job, bucket, &request).await?;
            }
            // One command imports many buckets at once, so this node's other jobs are no clients either. Twice their commands
            // covers those in flight and those that the write path adds for stripes.
            let commands = 2 * (jobs.proposed.load(Ordering::Relaxed) - proposed_before + 1);
            Ok(Progress { commands, last: last.map(|command| (command, 0)), end })
        })
    }
}

/// The job's connection, which lasts as long as this node's claim.
async fn source<'a>(
    jobs: &StoredJobs,
    job: &'a Stored,
    bucket: &BucketName,
    request: &ImportRequest,
) -> Result<&'a ImportSource, S3Error> {
    if let Some(source) = job.source.get() {
        return Ok(source);
    }
    let source = connect(jobs, job, bucket, request).await?;
    Ok(job.source.get_or_init(|| source))
}

/// Fails if the source's address leads to this cluster.
async fn connect(
    jobs: &StoredJobs,
    job: &Stored,
    bucket: &BucketName,
    request: &ImportRequest,
) -> Result<ImportSource, S3Error> {
    let request =
        import::open_keys(&jobs.objects, request, job.record.secret.as_deref().unwrap_or_default())?;
    import::reconnect(&jobs.objects, &*jobs.sources, bucket, &request).await
}
