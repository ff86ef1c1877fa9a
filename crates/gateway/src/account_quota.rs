//! An account's quota. It is an operator's to set, so that an account's own administrator can't raise it.

use crate::core::Core;
use esker_client::api;
use esker_index::command::PutAccountQuota;
use esker_index::query::GetAccountUsage;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_types::GroupId;
use futures::future::join_all;

/// Sets the quota if `bytes` is given, and returns what the account holds and may hold.
pub(crate) async fn answer(
    core: &Core,
    account: &str,
    bytes: Option<&str>,
) -> Result<api::AccountUsage, S3Error> {
    let (group, owner) = (GroupId::DIRECTORY, owner(core, account).await?);
    let further = core.metadata.groups().await?.open().split_off(1);
    if let Some(text) = bytes {
        let quota = (text != "none").then(|| text.parse()).transpose();
        let quota =
            quota.map_err(|_| S3Error::invalid_argument("bytes", text, "It must be a number, or none."))?;
        core.metadata
            .propose(group, PutAccountQuota { owner: owner.clone(), quota }.into(), None)
            .await
            .map_err(s3_error)?;
    }
    let mut usage = core.metadata.ask(group, GetAccountUsage { owner: owner.clone() }).await?;
    let shares =
        further.iter().map(|group| core.metadata.ask(*group, GetAccountUsage { owner: owner.clone() }));
    for share in join_all(shares).await {
        // A change that was made is not reported as failed because some group is silent.
        usage.bytes += share.map(|share| share.bytes).or_else(|error| bytes.map(|_| 0).ok_or(error))?;
    }
    Ok(api::AccountUsage { bytes: usage.bytes, quota: usage.quota })
}

/// What buckets call the account with this id or name.
async fn owner(core: &Core, name: &str) -> Result<String, S3Error> {
    // Another gateway may have added it a moment ago.
    let directory = core.identities.newest().await?;
    let by_id = directory.accounts().find(|account| account.id.to_string() == name);
    match by_id.or_else(|| directory.accounts().find(|account| account.display_name == name)) {
        Some(account) => Ok(directory.owner_name(account)),
        None => Err(S3Error::message(ErrorCode::NoSuchResource, format!("There is no account {name:?}."))),
    }
}
