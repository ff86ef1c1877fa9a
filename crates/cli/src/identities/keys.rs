//! `esker key`

use super::WantedPolicy;
use super::policies::{self, Chosen};
use crate::format::table;
use crate::iam::{Iam, IamError, child, text_of};
use esker_s3::xml::Element;
use std::time::Duration;

/// Whether requests with a key are accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Active,
    Inactive,
}

/// A user's keys.
pub(super) async fn of(iam: &Iam, user: &str) -> Result<Vec<Element>, IamError> {
    iam.list("ListAccessKeys", &[("UserName", user)], "AccessKeyMetadata").await
}

pub(super) async fn add(
    iam: &Iam,
    user: &str,
    wanted: &WantedPolicy,
    expires: Option<Duration>,
) -> Result<String, IamError> {
    let mut parameters = vec![("UserName", user.to_owned())];
    if let Some(policy) = &wanted.policy {
        let document = match policies::choose(iam, policy, &wanted.bucket).await? {
            Chosen::Limited(grant) => grant.document(),
            Chosen::Whole(arn) => policies::document(iam, &arn).await?,
        };
        parameters.push(("Policy", document));
    }
    parameters.extend(expires.map(|time| ("DurationSeconds", time.as_secs().to_string())));
    let parameters: Vec<_> = parameters.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let reply = iam.call("CreateAccessKey", &parameters).await?;
    let key = child(&reply, "AccessKey").unwrap_or(&reply);
    let until = match text_of(key, "ExpirationDate") {
        end if end.is_empty() => String::new(),
        end => format!("The key ends at {end}. "),
    };
    Ok(until + &iam.usage(key))
}

pub(super) async fn list(iam: &Iam, user: &str) -> Result<String, IamError> {
    let mut rows = table(&["KEY", "STATUS", "CREATED", "ENDS", "LIMITED"]);
    for key in of(iam, user).await? {
        let [id, status, created, ends] =
            ["AccessKeyId", "Status", "CreateDate", "ExpirationDate"].map(|name| text_of(&key, name));
        let ends = if ends.is_empty() { "-".to_owned() } else { ends };
        let is_limited = if child(&key, "Policy").is_some() { "yes" } else { "no" };
        rows.add_row([id, status, created, ends, is_limited.to_owned()]);
    }
    Ok(format!("{rows}\n"))
}

/// The name of a key's user, which calls about a key need.
async fn user_of(iam: &Iam, key: &str) -> Result<String, IamError> {
    Ok(text_of(&iam.call("GetAccessKeyLastUsed", &[("AccessKeyId", key)]).await?, "UserName"))
}

pub(super) async fn set_status(iam: &Iam, key: &str, status: Status) -> Result<String, IamError> {
    let (user, status, told) = match status {
        Status::Active => (user_of(iam, key).await?, "Active", "enabled"),
        Status::Inactive => (user_of(iam, key).await?, "Inactive", "disabled"),
    };
    iam.call("UpdateAccessKey", &[("UserName", &user), ("AccessKeyId", key), ("Status", status)]).await?;
    Ok(format!("key {key} of {user} is {told}\n"))
}

pub(super) async fn remove(iam: &Iam, key: &str) -> Result<String, IamError> {
    let user = user_of(iam, key).await?;
    iam.call("DeleteAccessKey", &[("UserName", &user), ("AccessKeyId", key)]).await?;
    Ok(format!("key {key} of {user} is removed\n"))
}
