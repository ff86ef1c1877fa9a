//! Names the buckets and jobs that keep an account from being removed. `esker_iam` knows only identities, and the index
//! refuses without names.

use crate::core::Core;
use esker_access::AccountId;
use esker_iam::{ApiError, Call, ErrorCode, NAMED_MAX, name_some};
use esker_index::query::ListBatchJobs;
use esker_s3::S3Error;
use esker_s3::batch::JobId;
use esker_types::GroupId;
use futures::TryStreamExt as _;

/// Adds what is left to a refusal of DeleteAccount. Other errors pass unchanged.
pub(crate) async fn explain(core: &Core, call: &Call, mut error: ApiError) -> ApiError {
    // Only a caller who may remove the account gets this code.
    if error.code == ErrorCode::DeleteConflict
        && let Some(account) = call.account_to_remove(&core.identities.latest())
        && let Ok(left) = left(core, account).await
    {
        error.message.extend(left.iter().map(|names| format!(" {names}")));
    }
    error
}

async fn left(core: &Core, account: AccountId) -> Result<Vec<String>, S3Error> {
    let (owner, mut all, mut buckets) = (account.to_string(), core.metadata.buckets("", None), Vec::new());
    while buckets.len() <= NAMED_MAX
        && let Some((name, entry)) = all.try_next().await?
    {
        buckets.extend((entry.owner == owner).then_some(name));
    }
    let unfinished = ListBatchJobs::unfinished(owner.parse().unwrap_or_default(), NAMED_MAX + 1);
    let jobs = core.metadata.ask(GroupId::DIRECTORY, unfinished).await?;
    let jobs = name_some("Unfinished batch jobs", jobs.iter().map(|job| JobId(job.id.number)));
    Ok(name_some("Buckets", buckets.iter()).into_iter().chain(jobs).collect())
}
