//! `rewrap`: seals the data keys of all buckets with the active key.

use super::{Kind, Prepared, Progress, Stored, StoredJobs};
use async_trait::async_trait;
use esker_access::Action;
use esker_index::command::ChangeJob;
use esker_objects::authorize::Sender;
use esker_s3::S3Error;
use esker_s3::request::query::Query;

pub(super) struct Rewrap;

#[async_trait]
impl Kind for Rewrap {
    async fn prepare(
        &self,
        jobs: &StoredJobs,
        _sender: &Sender<'_>,
        given: &Query,
        _body: &[u8],
    ) -> Result<Prepared, S3Error> {
        let objects = &*jobs.objects;
        let from = given.get("from");
        objects.rewrap_target(from).await?;
        Ok(Prepared::new(None, from.map(|key| ("from".to_owned(), key.to_owned())).into_iter().collect()))
    }

    async fn may_see(&self, sender: &Sender<'_>, _job: &Stored) -> Result<(), S3Error> {
        sender.may_operate(Action::RewrapEnvelopes)
    }

    async fn step(&self, jobs: &StoredJobs, creator: &Sender<'_>, job: &Stored) -> Result<Progress, S3Error> {
        creator.may_operate(Action::RewrapEnvelopes)?;
        let from = job.parameters.get("from").map(String::as_str);
        let (planned, end) = jobs.objects.plan_rewrap(from, job.position()?).await?;
        let last = match planned {
            None => None,
            Some((group, rewrap)) if group == job.group => {
                let changed = rewrap.envelopes.len() as u64;
                Some((rewrap.into(), changed))
            }
            // A guard can't reach into another group. Repeating a rewrap changes nothing, so it comes before the cursor.
            Some((group, rewrap)) => {
                let changed = rewrap.envelopes.len() as u64;
                jobs.commit(group, rewrap.into()).await?;
                jobs.commit(job.group, ChangeJob::Step(job.step(changed, None)).into()).await?;
                None
            }
        };
        Ok(Progress { commands: 0, last, end })
    }
}
