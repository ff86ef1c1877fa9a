//! `rewrap`: seals the data keys of all buckets with the active key.

use super::{Kind, Prepared, Progress, Start, StepInput, Stored};
use crate::job::S3Future;
use esker_access::Action;
use esker_index::command::ChangeJob;
use esker_objects::authorize::Sender;

pub(super) struct Rewrap;

impl Kind for Rewrap {
    fn prepare<'a>(&'a self, Start { jobs, given, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let objects = &*jobs.objects;
            let from = given.get("from");
            objects.rewrap_target(from).await?;
            Ok(Prepared::new(None, from.map(|key| ("from", key.to_owned()))))
        })
    }

    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, _job: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(async move { sender.may_operate(Action::RewrapEnvelopes) })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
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
        })
    }
}
