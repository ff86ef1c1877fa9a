//! `esker policy`, and how commands name a policy.

use super::grants;
use crate::Error;
use crate::format::table;
use crate::report::Report;
use esker_access::{BucketGrant, canned};
use esker_client::{Client, Fields as _};
use esker_s3::encoding::{Plus, decode};
use esker_s3::printable::printable;
use serde_json::json;

/// What a command asks for.
pub(super) enum Chosen {
    /// The policy with this ARN.
    Whole(String),
    /// A canned policy for these buckets.
    Limited(BucketGrant),
}

/// Finds a policy by its ARN or name, which may be a short one.
pub(super) async fn choose(client: &Client, name: &str, buckets: &[String]) -> Result<Chosen, Error> {
    let canned = canned::named(name).or_else(|| canned::by_arn(name));
    match canned {
        Some(policy) if !buckets.is_empty() => {
            return Ok(Chosen::Limited(BucketGrant { policy, buckets: buckets.to_vec() }));
        }
        Some(policy) => return Ok(Chosen::Whole(policy.arn())),
        None if !buckets.is_empty() => {
            let why = format!("{name} says itself which buckets it is for; leave out --bucket");
            return Err(Error::Usage(why));
        }
        None if name.starts_with("arn:") => return Ok(Chosen::Whole(name.to_owned())),
        None => {}
    }
    let own = client.iam_list("ListPolicies", &[("Scope", "Local")], "Policies").await?;
    let found = own.iter().find(|policy| policy.field("PolicyName").eq_ignore_ascii_case(name));
    let missing = || Error::Usage(format!("there is no policy {name}; esker policy list shows all"));
    found.map(|policy| Chosen::Whole(policy.field("Arn").to_owned())).ok_or_else(missing)
}

pub(super) fn decoded(document: &str) -> Result<String, Error> {
    decode(document, Plus::Literal).map_err(|_| Error::unreadable(document))
}

/// What a managed policy says now.
pub(super) async fn document(client: &Client, arn: &str) -> Result<String, Error> {
    let reply = client.iam("GetPolicy", &[("PolicyArn", arn)]).await?;
    let version = ("VersionId", reply.field("Policy/DefaultVersionId"));
    decoded(
        client.iam("GetPolicyVersion", &[("PolicyArn", arn), version]).await?.field("PolicyVersion/Document"),
    )
}

pub(super) async fn list(client: &Client) -> Result<Report, Error> {
    let (mut rows, mut policies) = (table(&["POLICY", "USED BY", "ARN"]), Vec::new());
    let holders = grants::all(client).await;
    for policy in client.iam_list("ListPolicies", &[], "Policies").await? {
        let [name, attached, arn] = ["PolicyName", "AttachmentCount", "Arn"].map(|name| policy.field(name));
        let name = canned::by_arn(arn).and_then(|policy| policy.alias).unwrap_or(name);
        let limited =
            holders.iter().flatten().filter(|one| !one.is_attached && one.grant.policy.arn() == arn);
        let used = attached.parse().unwrap_or(0) + limited.count();
        rows.add_row([name, &used.to_string(), arn]);
        policies.push(json!({ "policy": name, "usedBy": used, "arn": arn }));
    }
    let text = match &holders {
        Ok(holders) if holders.is_empty() => format!("{rows}\n"),
        Ok(holders) => {
            let mut limited = table(&["USER", "GRANT FOR SINGLE BUCKETS"]);
            for holder in holders {
                limited.add_row([holder.user.as_str(), &printable(&holder.grant.to_string())]);
            }
            format!("{rows}\n\n{limited}\n")
        }
        Err(error) => format!("{rows}\n\nGrants for single buckets are not included: {error}\n"),
    };
    let grants: Option<Vec<_>> = holders
        .ok()
        .map(|holders| holders.iter().map(|one| grants::document(&one.user, &one.grant)).collect());
    Ok(Report::new(text, &json!({ "policies": policies, "grants": grants })))
}

/// Says whether a user may do something, by the user's policies and the bucket's.
pub(super) async fn explain(
    client: &Client,
    user: &str,
    action: &str,
    resource: &str,
) -> Result<Report, Error> {
    let reply = client.iam("GetUser", &[("UserName", user)]).await?;
    let action = if action.contains(':') { action.to_owned() } else { format!("s3:{action}") };
    let resource = match resource {
        whole if whole == "*" || whole.starts_with("arn:") => whole.to_owned(),
        of_s3 => format!("arn:aws:s3:::{}", of_s3.strip_prefix("s3://").unwrap_or(of_s3)),
    };
    let mut parameters = vec![
        ("PolicySourceArn", reply.field("User/Arn")),
        ("ActionNames.member.1", &action),
        ("ResourceArns.member.1", &resource),
    ];
    let bucket = resource.strip_prefix("arn:aws:s3:::").and_then(|name| name.split('/').next());
    let (policy, is_hidden) = match bucket {
        None => (None, false),
        Some(bucket) => match client.configuration(bucket, "policy").await.map_err(Error::from) {
            Err(error @ Error::Refused(_)) => (None, !error.is("NoSuchBucket")),
            policy => (policy?, false),
        },
    };
    parameters.extend(policy.as_deref().map(|text| ("ResourcePolicy", text)));
    let results = client.iam_list("SimulatePrincipalPolicy", &parameters, "EvaluationResults").await?;
    let result = results.first().ok_or_else(|| Error::unreadable("a simulation without a result"))?;
    let (decision, source) =
        (result.field("EvalDecision"), result.optional("MatchedStatements/member/SourcePolicyId"));
    let policy = match source.as_deref() {
        Some("ResourcePolicy") => "the bucket's policy",
        other => other.unwrap_or_default(),
    };
    let mut text = match decision {
        "allowed" => format!("{user} may do {action} on {resource}: {policy} allows it\n"),
        "explicitDeny" => format!("{user} may not do {action} on {resource}: {policy} denies it\n"),
        _ => format!("{user} may not do {action} on {resource}: no policy allows it\n"),
    };
    if is_hidden {
        text += "The bucket's own policy can't be read, and may say otherwise.\n";
    }
    let document = json!({
        "user": user, "action": action, "resource": resource, "allowed": decision == "allowed", "decision": decision,
        "policy": source, "bucketPolicyHidden": is_hidden,
    });
    Ok(Report::new(text, &document))
}
