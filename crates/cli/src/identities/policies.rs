//! `esker policy`, and how commands name a policy.

use super::grants;
use crate::format::table;
use crate::iam::{BucketPolicy, Iam, IamError, child, text_of};
use esker_access::{BucketGrant, canned};
use esker_s3::encoding::{Plus, decode};
use esker_s3::printable::printable;

/// What a command asks for.
pub(super) enum Chosen {
    /// The policy with this ARN.
    Whole(String),
    /// A canned policy for these buckets.
    Limited(BucketGrant),
}

/// Finds a policy by its ARN or name, which may be a short one.
pub(super) async fn choose(iam: &Iam, name: &str, buckets: &[String]) -> Result<Chosen, IamError> {
    let canned = canned::named(name).or_else(|| canned::by_arn(name));
    match canned {
        Some(policy) if !buckets.is_empty() => {
            return Ok(Chosen::Limited(BucketGrant { policy, buckets: buckets.to_vec() }));
        }
        Some(policy) => return Ok(Chosen::Whole(policy.arn())),
        None if !buckets.is_empty() => {
            let why = format!("{name} says itself which buckets it is for; leave out --bucket");
            return Err(IamError::Usage(why));
        }
        None if name.starts_with("arn:") => return Ok(Chosen::Whole(name.to_owned())),
        None => {}
    }
    let own = iam.list("ListPolicies", &[("Scope", "Local")], "Policies").await?;
    let found = own.iter().find(|policy| text_of(policy, "PolicyName").eq_ignore_ascii_case(name));
    let missing = || IamError::Usage(format!("there is no policy {name}; esker policy list shows all"));
    found.map(|policy| Chosen::Whole(text_of(policy, "Arn"))).ok_or_else(missing)
}

pub(super) fn decoded(document: &str) -> Result<String, IamError> {
    decode(document, Plus::Literal).map_err(|_| IamError::Unreadable(document.to_owned()))
}

/// What a managed policy says now.
pub(super) async fn document(iam: &Iam, arn: &str) -> Result<String, IamError> {
    let reply = iam.call("GetPolicy", &[("PolicyArn", arn)]).await?;
    let version =
        child(&reply, "Policy").map(|policy| text_of(policy, "DefaultVersionId")).unwrap_or_default();
    let reply = iam.call("GetPolicyVersion", &[("PolicyArn", arn), ("VersionId", &version)]).await?;
    decoded(&child(&reply, "PolicyVersion").map(|version| text_of(version, "Document")).unwrap_or_default())
}

pub(super) async fn list(iam: &Iam) -> Result<String, IamError> {
    let (mut rows, holders) = (table(&["POLICY", "USED BY", "ARN"]), grants::all(iam).await);
    for policy in iam.list("ListPolicies", &[], "Policies").await? {
        let [name, attached, arn] =
            ["PolicyName", "AttachmentCount", "Arn"].map(|name| text_of(&policy, name));
        let alias = canned::by_arn(&arn).and_then(|policy| policy.alias).map(str::to_owned);
        let limited =
            holders.iter().flatten().filter(|one| !one.is_attached && one.grant.policy.arn() == arn);
        let used = attached.parse().unwrap_or(0) + limited.count();
        rows.add_row([alias.unwrap_or(name), used.to_string(), arn]);
    }
    let holders = match holders {
        Ok(holders) if holders.is_empty() => return Ok(format!("{rows}\n")),
        Ok(holders) => holders,
        Err(error) => return Ok(format!("{rows}\n\nGrants for single buckets are not included: {error}\n")),
    };
    let mut limited = table(&["USER", "GRANT FOR SINGLE BUCKETS"]);
    for holder in holders {
        limited.add_row([holder.user, printable(&holder.grant.to_string()).into_owned()]);
    }
    Ok(format!("{rows}\n\n{limited}\n"))
}

/// Says whether a user may do something, by the user's policies and the bucket's.
pub(super) async fn explain(iam: &Iam, user: &str, action: &str, resource: &str) -> Result<String, IamError> {
    let reply = iam.call("GetUser", &[("UserName", user)]).await?;
    let arn = child(&reply, "User").map(|user| text_of(user, "Arn")).unwrap_or_default();
    let action = if action.contains(':') { action.to_owned() } else { format!("s3:{action}") };
    let resource = match resource {
        whole if whole == "*" || whole.starts_with("arn:") => whole.to_owned(),
        of_s3 => format!("arn:aws:s3:::{of_s3}"),
    };
    let mut parameters = vec![
        ("PolicySourceArn", &*arn),
        ("ActionNames.member.1", &action),
        ("ResourceArns.member.1", &resource),
    ];
    let bucket = resource.strip_prefix("arn:aws:s3:::").and_then(|name| name.split('/').next());
    let policy = match bucket {
        Some(bucket) => iam.bucket_policy(bucket).await?,
        None => BucketPolicy::None,
    };
    if let BucketPolicy::Text(text) = &policy {
        parameters.push(("ResourcePolicy", text));
    }
    let results = iam.list("SimulatePrincipalPolicy", &parameters, "EvaluationResults").await?;
    let mut told = String::new();
    for result in results {
        let matched = child(&result, "MatchedStatements").and_then(|list| child(list, "member"));
        let policy = matched.map(|statement| text_of(statement, "SourcePolicyId")).unwrap_or_default();
        let policy = if policy == "ResourcePolicy" { "the bucket's policy" } else { &policy };
        told += &match &*text_of(&result, "EvalDecision") {
            "allowed" => format!("{user} may do {action} on {resource}: {policy} allows it\n"),
            "explicitDeny" => format!("{user} may not do {action} on {resource}: {policy} denies it\n"),
            _ => format!("{user} may not do {action} on {resource}: no policy allows it\n"),
        };
    }
    if let BucketPolicy::Hidden = policy {
        told += "The bucket's own policy can't be read, and may say otherwise.\n";
    }
    Ok(told)
}
