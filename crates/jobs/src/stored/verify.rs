//! `verify`: reads all shards of the versions in one bucket or in all. It counts stripes, and lists the versions that had
//! damage as its failures.

use super::{Kind, Prepared, Progress, Start, StepInput, Stored};
use crate::job::S3Future;
use crate::request::bucket_name;
use esker_access::Action;
use esker_client::api::cluster::erasure::REPAIRED;
use esker_index::command::{ChangeJob, StepEnd};
use esker_objects::authorize::Sender;
use esker_objects::route::Route;
use esker_objects::walk::{List, Position, Walk};
use esker_objects::{Objects, VerifiedBases};
use esker_rpc::StripeCondition;
use esker_s3::{ErrorCode, S3Error};

const VERSIONS_PER_STEP: usize = 100;
/// A step that fails is repeated and forgets what it has repaired, so it ends with the version that reaches this size.
const BYTES_PER_STEP: u64 = 1 << 30;

pub(super) struct Verify;

/// The result of one page of versions.
#[derive(Default)]
struct Page {
    stripes: u64,
    failures: Vec<(String, String)>,
    next: Option<Position>,
}

impl Kind for Verify {
    fn prepare<'a>(&'a self, Start { jobs, given, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let objects = &*jobs.objects;
            let Some(bucket) = given.get("bucket").map(bucket_name).transpose()? else {
                return Ok(Prepared::new(None, []));
            };
            Ok(Prepared::new(Some(objects.fresh_route(&bucket).await?), [("bucket", bucket.to_string())]))
        })
    }

    // It names keys of all accounts, which the rights to see the status and change settings don't cover.
    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, _job: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(async move { sender.may_operate(Action::VerifyData) })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
            creator.may_operate(Action::VerifyData)?;
            let objects = &*jobs.objects;
            let Page { stripes, failures, next } = match job.parameter("bucket") {
                "" => page_of_all(objects, job.position()?).await?,
                bucket => {
                    let at = job.position()?.unwrap_or_else(|| Position::start(bucket, List::Versions));
                    page(objects, job.route()?, &at).await?
                }
            };
            if stripes > 0 {
                jobs.commit(job.group, ChangeJob::Step(job.step(stripes, None)).into()).await?;
            }
            let end = StepEnd { next: next.as_ref().map(Position::to_text), failures };
            Ok(Progress { commands: u64::from(stripes > 0), last: None, end })
        })
    }
}

async fn page_of_all(objects: &Objects, at: Option<Position>) -> Result<Page, S3Error> {
    let at = match at {
        None => objects.bucket_after(None, List::Versions).await?,
        given => given,
    };
    let Some(at) = at else { return Ok(Page::default()) };
    let verified = async { page(objects, objects.fresh_route(&at.bucket_name()?).await?, &at).await };
    let mut page = match verified.await {
        Err(error) if error.code == ErrorCode::NoSuchBucket => Page::default(),
        page => page?,
    };
    if page.next.is_none() {
        page.next = objects.bucket_after(Some(at.bucket), List::Versions).await?;
    }
    Ok(page)
}

async fn page(objects: &Objects, route: Route, at: &Position) -> Result<Page, S3Error> {
    let list = |limit| Walk { route, prefix: "", limit }.stored_versions(objects, at);
    let (mut entries, mut next) = list(VERSIONS_PER_STEP).await?;
    let sizes = entries.iter().map(|entry| entry.record.object().map_or(0, |object| object.size));
    let limit = versions_in_step(sizes);
    if limit < entries.len() {
        (entries, next) = list(limit).await?;
    }
    let (mut page, mut bases) = (Page { next, ..Page::default() }, VerifiedBases::new());
    for entry in &entries {
        let (stripes, condition) = objects.verify_version(route, entry, &mut bases).await?;
        page.stripes += stripes;
        let reason = match condition {
            StripeCondition::Intact => continue,
            StripeCondition::Repaired => REPAIRED,
            StripeCondition::Degraded => "readable, but shards are unreachable or could not be rebuilt",
            StripeCondition::Unreadable => "too few shards are intact and reachable, or the manifest is lost",
        };
        let version = format!("{}/{} (version {})", at.bucket, entry.key, entry.record.id);
        // The job's row has room for only the first few.
        tracing::warn!(?version, reason, "verification found a version with damaged or unreachable shards");
        page.failures.push((version, reason.to_owned()));
    }
    Ok(page)
}

/// How many versions of these sizes a step takes.
fn versions_in_step(sizes: impl Iterator<Item = u64>) -> usize {
    let bytes_before = sizes.scan(0u64, |sum, size| Some(std::mem::replace(sum, sum.saturating_add(size))));
    bytes_before.take_while(|bytes| *bytes < BYTES_PER_STEP).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_ends_with_the_version_that_fills_it() {
        let taken = |sizes: &[u64]| versions_in_step(sizes.iter().copied());
        assert_eq!(taken(&[1, 0, 1]), 3);
        assert_eq!(taken(&[BYTES_PER_STEP / 2; 5]), 2);
        assert_eq!(taken(&[5 << 40, 1]), 1);
    }
}
