//! `esker user`

use super::policies::{self, Chosen};
use super::{WantedPolicy, grants, keys};
use crate::format::table;
use crate::iam::{Iam, IamError, child, text_of};
use esker_access::canned;
use esker_s3::printable::printable;
use esker_s3::xml::Element;

/// Adds a user, or gives one that is there another policy. Repeated after a failure, it goes on where it stopped.
pub(super) async fn add(iam: &Iam, name: &str, wanted: &WantedPolicy) -> Result<String, IamError> {
    // First everything that may be wrong with the command.
    let policy = match &wanted.policy {
        Some(policy) => Some(policies::choose(iam, policy, &wanted.bucket).await?),
        None => None,
    };
    let mut told = match iam.call("CreateUser", &[("UserName", name)]).await {
        Ok(_) => format!("user {name} is added\n"),
        Err(error) if error.is("EntityAlreadyExists") && policy.is_some() => String::new(),
        Err(error) => return Err(error),
    };
    if let Some(policy) = policy {
        grants::give(iam, name, &policy).await?;
        told += &match policy {
            Chosen::Whole(arn) => format!("{name} has the policy {arn}\n"),
            Chosen::Limited(grant) => format!("{name} has the policy {grant}\n"),
        };
    }
    if keys::of(iam, name).await?.is_empty() {
        let key = iam.call("CreateAccessKey", &[("UserName", name)]).await?;
        told += &iam.usage(child(&key, "AccessKey").unwrap_or(&key));
    }
    Ok(told)
}

pub(super) async fn list(iam: &Iam) -> Result<String, IamError> {
    let users = iam.list("ListUsers", &[], "Users").await?;
    let mut rows = table(&["USER", "CREATED", "ARN"]);
    for user in users {
        rows.add_row(["UserName", "CreateDate", "Arn"].map(|name| text_of(&user, name)));
    }
    Ok(format!("{rows}\n"))
}

/// The names of a user's groups and policies, by the calls that list them.
async fn names(iam: &Iam, user: &str, call: &str, list: &str, name: &str) -> Result<Vec<String>, IamError> {
    let members = iam.list(call, &[("UserName", user)], list).await?;
    let of = |member: &Element| if name.is_empty() { member.text.clone() } else { text_of(member, name) };
    Ok(members.iter().map(of).collect())
}

async fn attached(iam: &Iam, user: &str) -> Result<Vec<String>, IamError> {
    names(iam, user, "ListAttachedUserPolicies", "AttachedPolicies", "PolicyArn").await
}

async fn inline(iam: &Iam, user: &str) -> Result<Vec<String>, IamError> {
    names(iam, user, "ListUserPolicies", "PolicyNames", "").await
}

async fn groups(iam: &Iam, user: &str) -> Result<Vec<String>, IamError> {
    names(iam, user, "ListGroupsForUser", "Groups", "GroupName").await
}

pub(super) async fn show(iam: &Iam, name: &str) -> Result<String, IamError> {
    let reply = iam.call("GetUser", &[("UserName", name)]).await?;
    let user = child(&reply, "User").unwrap_or(&reply);
    let or_none = |names: Vec<String>| if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let mut policies = attached(iam, name).await?;
    let mut limited = Vec::new();
    for policy in inline(iam, name).await? {
        let grant = match canned::named(&policy) {
            Some(_) => grants::read(iam, name, &policy).await,
            None => Ok(None),
        };
        match grant {
            Ok(Some(grant)) => limited.push(printable(&grant.to_string()).into_owned()),
            Err(error) if !error.is("AccessDenied") => return Err(error),
            _ => policies.push(policy),
        }
    }
    if !limited.is_empty() {
        // A grant has commas of its own.
        let whole = Some(policies.join(", ")).filter(|whole| !whole.is_empty());
        policies = vec![whole.into_iter().chain(limited).collect::<Vec<_>>().join("; ")];
    }
    Ok(format!(
        "user      {}\ncreated   {}\ngroups    {}\npolicies  {}\n\n{}",
        text_of(user, "Arn"),
        text_of(user, "CreateDate"),
        or_none(groups(iam, name).await?),
        or_none(policies),
        keys::list(iam, name).await?
    ))
}

/// Removes a user and all that belongs to it, keys first.
pub(super) async fn remove(iam: &Iam, name: &str) -> Result<String, IamError> {
    let user = ("UserName", name);
    for key in keys::of(iam, name).await? {
        iam.call("DeleteAccessKey", &[user, ("AccessKeyId", &text_of(&key, "AccessKeyId"))]).await?;
    }
    for policy in inline(iam, name).await? {
        iam.call("DeleteUserPolicy", &[user, ("PolicyName", &policy)]).await?;
    }
    for policy in attached(iam, name).await? {
        iam.call("DetachUserPolicy", &[user, ("PolicyArn", &policy)]).await?;
    }
    for group in groups(iam, name).await? {
        iam.call("RemoveUserFromGroup", &[user, ("GroupName", &group)]).await?;
    }
    iam.call("DeleteUser", &[user]).await?;
    Ok(format!("user {name} and all keys are removed\n"))
}
