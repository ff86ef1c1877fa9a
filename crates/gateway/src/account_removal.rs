//! Names the buckets and jobs that keep an account from being removed. `esker_iam` knows only identities, and the index
//! refuses without names.

use crate::core::Core;
use esker_access::AccountId;
use esker_iam::{ApiError, Call, ErrorCode, NAMED_MAX, name_some};
use esker_index::query::{ListBatchJobs, ListDirectory};
use esker_s3::S3Error;
use esker_s3::batch::JobId;
use esker_types::GroupId;

const DIRECTORY_PAGE: usize = 1_000;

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
    let (owner, mut buckets, mut after) = (account.to_string(), Vec::new(), None);
    while buckets.len() <= NAMED_MAX {
        let query = ListDirectory { prefix: String::new(), after: after.take(), limit: DIRECTORY_PAGE };
        let page = core.metadata.ask(GroupId::DIRECTORY, query).await?;
        after = page.entries.last().map(|(name, _)| name.to_string());
        buckets
            .extend(page.entries.into_iter().filter(|(_, entry)| entry.owner == owner).map(|(name, _)| name));
        if !page.more {
            break;
        }
    }
    let unfinished = ListBatchJobs::unfinished(owner.parse().unwrap_or_default(), NAMED_MAX + 1);
    let jobs = core.metadata.ask(GroupId::DIRECTORY, unfinished).await?;
    let jobs = name_some("Unfinished batch jobs", jobs.iter().map(|job| JobId(job.id.number)));
    Ok(name_some("Buckets", buckets.iter()).into_iter().chain(jobs).collect())
}
