//! Giving users policies and taking them away, for all buckets or for single ones.

use super::policies::{Chosen, choose};
use crate::report::Report;
use crate::{Error, terminal};
use esker_access::BucketGrant;
use esker_access::canned;
use esker_client::{Client, Fields as _, grant_in};
use esker_s3::printable::printable;
use serde_json::{Value, json};

/// Gives a user a policy. Buckets are added to those that the user has it for.
pub(super) async fn give(client: &Client, user: &str, policy: &Chosen) -> Result<(), Error> {
    let added = match policy {
        Chosen::Whole(arn) => {
            client.iam("AttachUserPolicy", &[("UserName", user), ("PolicyArn", arn)]).await?;
            return Ok(());
        }
        Chosen::Limited(grant) => grant,
    };
    warn_of_missing_buckets(client, added).await;
    Ok(client.grant(user, added).await?)
}

/// A grant may be made before its bucket, but more often the name is mistyped.
pub(super) async fn warn_of_missing_buckets(client: &Client, grant: &BucketGrant) {
    // Patterns and policy variables name no single bucket.
    for bucket in grant.buckets.iter().filter(|bucket| !bucket.contains(['*', '?', '$', '/'])) {
        let reply = client.configuration(bucket, "location").await;
        if reply.is_err_and(|error| error.is("NoSuchBucket") || error.is("InvalidBucketName")) {
            terminal::note(&format!("esker: warning: the bucket {} does not exist", printable(bucket)));
        }
    }
}

/// A grant in JSON output.
pub(super) fn document(user: &str, grant: &BucketGrant) -> Value {
    json!({ "user": user, "policy": grant.policy.alias.unwrap_or(grant.policy.name), "buckets": grant.buckets })
}

pub(super) async fn attach(
    client: &Client,
    user: &str,
    policy: &str,
    buckets: &[String],
) -> Result<Report, Error> {
    let chosen = choose(client, policy, buckets).await?;
    give(client, user, &chosen).await?;
    let text = match chosen {
        Chosen::Whole(_) => format!("{user} has the policy {policy}\n"),
        Chosen::Limited(grant) => format!("{user} has the policy {grant}\n"),
    };
    Ok(Report::new(text, &json!({ "user": user, "policy": policy, "buckets": buckets })))
}

/// Takes a policy away in some buckets or everywhere, and says how the user still has it.
pub(super) async fn detach(
    client: &Client,
    user: &str,
    policy: &str,
    buckets: &[String],
) -> Result<Report, Error> {
    // `remaining` is null if it could not be checked.
    let report = |text: String, remaining: Option<&[String]>| {
        Report::new(
            text,
            &json!({ "user": user, "policy": policy, "buckets": buckets, "remaining": remaining }),
        )
    };
    let (arn, told) = match choose(client, policy, buckets).await {
        Ok(Chosen::Limited(grant)) => (grant.policy.arn(), revoke(client, user, &grant).await?),
        Ok(Chosen::Whole(arn)) => match detach_everywhere(client, user, policy, &arn).await {
            Err(error) if error.is("NoSuchEntity") => {
                return Err(not_attached(client, user, policy, &arn).await.unwrap_or(error));
            }
            told => (arn, told?),
        },
        // No managed policy has the name, but an inline one may.
        Err(Error::Usage(_)) if buckets.is_empty() => {
            delete_inline(client, user, policy).await?;
            return Ok(report(format!("{user} no longer has the policy {policy}\n"), Some(&[])));
        }
        Err(error) => return Err(error),
    };
    Ok(match remaining(client, user, &arn).await {
        Ok(ways) => {
            let text = ways.iter().fold(told, |told, way| format!("{told}{user} still has {policy} {way}\n"));
            report(text, Some(&ways))
        }
        Err(error) => {
            report(format!("{told}{user} may still have it in another way; checking failed: {error}\n"), None)
        }
    })
}

/// Removes both the managed policy and the inline one of its name, which holds the grants for single buckets.
async fn detach_everywhere(client: &Client, user: &str, policy: &str, arn: &str) -> Result<String, Error> {
    let was_attached = match client.iam("DetachUserPolicy", &[("UserName", user), ("PolicyArn", arn)]).await {
        Ok(_) => true,
        Err(error) if error.is("NoSuchEntity") => false,
        Err(error) => return Err(error.into()),
    };
    let canned = canned::by_arn(arn);
    // An inline policy that merely shares the name of one's own managed policy is another policy.
    if canned.is_some() || !was_attached {
        match delete_inline(client, user, canned.map_or(policy, |canned| canned.name)).await {
            Err(error) if was_attached && error.is("AccessDenied") => {
                return Ok(format!(
                    "{policy} is detached, but {user} may still have it in single buckets: {error}\n"
                ));
            }
            Err(error) if !(was_attached && error.is("NoSuchEntity")) => return Err(error),
            _ => {}
        }
    }
    Ok(format!("{user} no longer has the policy {policy}\n"))
}

/// Removes buckets from a grant: all of these, or none.
async fn revoke(client: &Client, user: &str, revoked: &BucketGrant) -> Result<String, Error> {
    let held = client.stored_grant(user, revoked.policy).await?;
    let covers = |held: &&BucketGrant| revoked.buckets.iter().all(|bucket| held.buckets.contains(bucket));
    let Some(grant) = held.as_ref().filter(covers) else {
        let hint = match &held {
            Some(held) => format!("only {}", printable(&held.to_string())),
            None => "and a policy for all buckets can only be detached without --bucket".to_owned(),
        };
        let error = Error::Failed(format!("{user} has no grant of {revoked}, {hint} (NoSuchEntity)"));
        let groups = groups_with(client, user, &revoked.policy.arn()).await.unwrap_or_default();
        return Err(groups.iter().fold(error, |error, group| {
            error.with_hint(format!("{user} has the policy through the group {group}"))
        }));
    };
    let told = format!("the grant of {revoked} is revoked from {user}\n");
    let Some(rest) = grant.clone().without(&revoked.buckets) else {
        return delete_inline(client, user, revoked.policy.name).await.map(|()| told);
    };
    client.store_grant(user, &rest).await?;
    Ok(format!("{told}{user} still has {}\n", printable(&rest.to_string())))
}

/// Explains why there is nothing to detach. `None` if the user does not exist, or the caller may not look.
async fn not_attached(client: &Client, user: &str, policy: &str, arn: &str) -> Option<Error> {
    let error = Error::Failed(format!("{policy} is not attached to the user {user} (NoSuchEntity)"));
    Some(groups_with(client, user, arn).await.ok()?.iter().fold(error, |error, group| {
        error.with_hint(format!(
            "{user} has it through the group {group}; to end that: esker group remove-user {group} {user}, or for all its \
             users: esker group detach {group} {policy}"
        ))
    }))
}

/// The ways in which a user has a managed policy.
async fn remaining(client: &Client, user: &str, arn: &str) -> Result<Vec<String>, Error> {
    let mut ways = Vec::new();
    if has_attached(client, "ListAttachedUserPolicies", ("UserName", user), arn).await? {
        ways.push("in all buckets; to end that, detach it without --bucket".to_owned());
    }
    ways.extend(
        groups_with(client, user, arn).await?.iter().map(|group| format!("through the group {group}")),
    );
    Ok(ways)
}

/// Those of a user's groups that have a managed policy.
async fn groups_with(client: &Client, user: &str, arn: &str) -> Result<Vec<String>, Error> {
    let mut groups = Vec::new();
    for group in client.iam_list("ListGroupsForUser", &[("UserName", user)], "Groups").await? {
        let group = group.field("GroupName");
        if has_attached(client, "ListAttachedGroupPolicies", ("GroupName", group), arn).await? {
            groups.push(group.to_owned());
        }
    }
    Ok(groups)
}

async fn has_attached(client: &Client, call: &str, holder: (&str, &str), arn: &str) -> Result<bool, Error> {
    let policies = client.iam_list(call, &[holder], "AttachedPolicies").await?;
    Ok(policies.iter().any(|policy| policy.field("PolicyArn") == arn))
}

async fn delete_inline(client: &Client, user: &str, name: &str) -> Result<(), Error> {
    client.iam("DeleteUserPolicy", &[("UserName", user), ("PolicyName", name)]).await?;
    Ok(())
}

/// A grant and its user.
pub(super) struct Holder {
    pub(super) user: String,
    pub(super) grant: BucketGrant,
    /// Whether the user also has the policy for all buckets.
    pub(super) is_attached: bool,
}

/// The grants of all users of the account.
pub(super) async fn all(client: &Client) -> Result<Vec<Holder>, Error> {
    let users =
        client.iam_list("GetAccountAuthorizationDetails", &[("Filter.member.1", "User")], "UserDetailList");
    let mut holders = Vec::new();
    for user in users.await? {
        let members = |list: &'static str| user.find(list).into_iter().flat_map(|list| &list.children);
        for grant in members("UserPolicyList").filter_map(grant_in) {
            let arn = grant.policy.arn();
            let is_attached = members("AttachedManagedPolicies").any(|one| one.field("PolicyArn") == arn);
            holders.push(Holder { user: user.field("UserName").to_owned(), grant, is_attached });
        }
    }
    holders.sort_by(|one, other| one.user.cmp(&other.user));
    Ok(holders)
}
