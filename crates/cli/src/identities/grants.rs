//! Giving users policies and taking them away, for all buckets or for single ones.

use super::policies::{Chosen, choose, decoded};
use crate::iam::{Iam, IamError, child, text_of};
use esker_access::BucketGrant;
use esker_access::canned::{self, CannedPolicy};
use esker_s3::printable::printable;
use esker_s3::xml::Element;

/// Gives a user a policy. Buckets are added to those that the user has it for.
pub(super) async fn give(iam: &Iam, user: &str, policy: &Chosen) -> Result<(), IamError> {
    let added = match policy {
        Chosen::Whole(arn) => {
            return iam.call("AttachUserPolicy", &[("UserName", user), ("PolicyArn", arn)]).await.map(drop);
        }
        Chosen::Limited(grant) => grant,
    };
    let policy = added.policy;
    let mut buckets = stored(iam, user, policy).await?.map(|grant| grant.buckets).unwrap_or_default();
    for bucket in &added.buckets {
        if !buckets.contains(bucket) {
            buckets.push(bucket.clone());
        }
    }
    store(iam, user, &BucketGrant { policy, buckets }).await
}

pub(super) async fn attach(
    iam: &Iam,
    user: &str,
    policy: &str,
    buckets: &[String],
) -> Result<String, IamError> {
    let chosen = choose(iam, policy, buckets).await?;
    give(iam, user, &chosen).await?;
    Ok(match chosen {
        Chosen::Whole(_) => format!("{user} has the policy {policy}\n"),
        Chosen::Limited(grant) => format!("{user} has the policy {grant}\n"),
    })
}

/// Takes a policy away in some buckets or everywhere, and says how the user still has it.
pub(super) async fn detach(
    iam: &Iam,
    user: &str,
    policy: &str,
    buckets: &[String],
) -> Result<String, IamError> {
    let (arn, told) = match choose(iam, policy, buckets).await {
        Ok(Chosen::Limited(grant)) => (grant.policy.arn(), revoke(iam, user, &grant).await?),
        Ok(Chosen::Whole(arn)) => {
            let told = detach_everywhere(iam, user, policy, &arn).await?;
            (arn, told)
        }
        // No managed policy has the name, but an inline one may.
        Err(IamError::Usage(_)) if buckets.is_empty() => {
            delete_inline(iam, user, policy).await?;
            return Ok(format!("{user} no longer has the policy {policy}\n"));
        }
        Err(error) => return Err(error),
    };
    Ok(match remaining(iam, user, &arn).await {
        Ok(ways) => ways.iter().fold(told, |told, way| format!("{told}{user} still has {policy} {way}\n")),
        Err(error) => format!("{told}{user} may still have it in another way; checking failed: {error}\n"),
    })
}

/// Removes both the managed policy and the inline one of its name, which holds the grants for single buckets.
async fn detach_everywhere(iam: &Iam, user: &str, policy: &str, arn: &str) -> Result<String, IamError> {
    let was_attached = match iam.call("DetachUserPolicy", &[("UserName", user), ("PolicyArn", arn)]).await {
        Ok(_) => true,
        Err(error) if error.is("NoSuchEntity") => false,
        Err(error) => return Err(error),
    };
    let canned = canned::by_arn(arn);
    // An inline policy that merely shares the name of one's own managed policy is another policy.
    if canned.is_some() || !was_attached {
        match delete_inline(iam, user, canned.map_or(policy, |canned| canned.name)).await {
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
async fn revoke(iam: &Iam, user: &str, revoked: &BucketGrant) -> Result<String, IamError> {
    let held = stored(iam, user, revoked.policy).await?;
    let covers = |held: &&BucketGrant| revoked.buckets.iter().all(|bucket| held.buckets.contains(bucket));
    let Some(grant) = held.as_ref().filter(covers) else {
        let hint = match &held {
            Some(held) => format!("only {}", printable(&held.to_string())),
            None => "and a policy for all buckets can only be detached without --bucket".to_owned(),
        };
        let message = format!("{user} has no grant of {revoked}, {hint}");
        return Err(IamError::Refused { code: "NoSuchEntity".to_owned(), message });
    };
    let told = format!("the grant of {revoked} is revoked from {user}\n");
    let Some(rest) = grant.clone().without(&revoked.buckets) else {
        return delete_inline(iam, user, revoked.policy.name).await.map(|()| told);
    };
    store(iam, user, &rest).await?;
    Ok(format!("{told}{user} still has {}\n", printable(&rest.to_string())))
}

/// The ways in which a user has a managed policy.
async fn remaining(iam: &Iam, user: &str, arn: &str) -> Result<Vec<String>, IamError> {
    let has = |policies: Vec<Element>| policies.iter().any(|policy| text_of(policy, "PolicyArn") == arn);
    let mut ways = Vec::new();
    if has(iam.list("ListAttachedUserPolicies", &[("UserName", user)], "AttachedPolicies").await?) {
        ways.push("in all buckets; to end that, detach it without --bucket".to_owned());
    }
    for group in iam.list("ListGroupsForUser", &[("UserName", user)], "Groups").await? {
        let group = text_of(&group, "GroupName");
        if has(iam.list("ListAttachedGroupPolicies", &[("GroupName", &group)], "AttachedPolicies").await?) {
            ways.push(format!("through the group {group}"));
        }
    }
    Ok(ways)
}

/// The grant that a user's inline policy is, if it is one.
pub(super) async fn read(iam: &Iam, user: &str, name: &str) -> Result<Option<BucketGrant>, IamError> {
    Ok(parse(&iam.call("GetUserPolicy", &[("UserName", user), ("PolicyName", name)]).await?))
}

fn parse(policy: &Element) -> Option<BucketGrant> {
    BucketGrant::parse(&text_of(policy, "PolicyName"), &decoded(&text_of(policy, "PolicyDocument")).ok()?)
}

/// A user's grant, read in order to change it.
async fn stored(iam: &Iam, user: &str, policy: &CannedPolicy) -> Result<Option<BucketGrant>, IamError> {
    match read(iam, user, policy.name).await {
        Ok(None) => Err(IamError::Usage(format!(
            "the inline policy {} of {user} was edited, and --bucket would overwrite it; change it with \
             aws iam put-user-policy, or detach it first",
            policy.name
        ))),
        Err(error) if error.is("NoSuchEntity") => Ok(None),
        found => found,
    }
}

async fn store(iam: &Iam, user: &str, grant: &BucketGrant) -> Result<(), IamError> {
    let document = grant.document();
    let parameters = [("UserName", user), ("PolicyName", grant.policy.name), ("PolicyDocument", &document)];
    iam.call("PutUserPolicy", &parameters).await.map(drop)
}

async fn delete_inline(iam: &Iam, user: &str, name: &str) -> Result<(), IamError> {
    iam.call("DeleteUserPolicy", &[("UserName", user), ("PolicyName", name)]).await.map(drop)
}

/// A grant and its user.
pub(super) struct Holder {
    pub(super) user: String,
    pub(super) grant: BucketGrant,
    /// Whether the user also has the policy for all buckets.
    pub(super) is_attached: bool,
}

/// The grants of all users of the account.
pub(super) async fn all(iam: &Iam) -> Result<Vec<Holder>, IamError> {
    let users = iam.list("GetAccountAuthorizationDetails", &[("Filter.member.1", "User")], "UserDetailList");
    let mut holders = Vec::new();
    for user in users.await? {
        let members = |list: &'static str| child(&user, list).into_iter().flat_map(|list| &list.children);
        for grant in members("UserPolicyList").filter_map(parse) {
            let arn = grant.policy.arn();
            let is_attached = members("AttachedManagedPolicies").any(|one| text_of(one, "PolicyArn") == arn);
            holders.push(Holder { user: text_of(&user, "UserName"), grant, is_attached });
        }
    }
    holders.sort_by(|one, other| one.user.cmp(&other.user));
    Ok(holders)
}
