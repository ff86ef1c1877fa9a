//! `esker policy`, and how commands name a policy.

use super::{grants, spelling};
use crate::format::table;
use crate::report::Report;
use crate::{Error, terminal};
use esker_access::{Action, BucketGrant, Policy, PolicyKind, canned};
use esker_client::{Client, Fields as _, text_file};
use esker_s3::encoding::{Plus, decode};
use esker_s3::printable::printable;
use esker_s3::request::view::SEPARATOR;
use serde_json::{Value, json};
use std::path::Path;

/// IAM takes no longer document, white space included.
const FILE_BYTES_MAX: u64 = 128 << 10;
/// Most resources that one warning names.
const RESOURCES_SHOWN: usize = 5;

/// What a command asks for.
pub(super) enum Chosen {
    /// The policy with this ARN.
    Whole(String),
    /// A canned policy for these buckets.
    Limited(BucketGrant),
}

/// Finds a policy by its ARN or name, which may be a short one.
pub(super) async fn choose(client: &Client, name: &str, buckets: &[String]) -> Result<Chosen, Error> {
    match canned::named(name).or_else(|| canned::by_arn(name)) {
        Some(policy) if buckets.is_empty() => Ok(Chosen::Whole(policy.arn())),
        Some(policy) => Ok(Chosen::Limited(BucketGrant { policy, buckets: buckets.to_vec() })),
        None => {
            // First, because whoever has mistyped a canned policy must not be told to grant it for all buckets.
            let arn = other_arn(client, name).await?;
            let why =
                || Error::Usage(format!("{name} says itself which buckets it is for; leave out --bucket"));
            buckets.is_empty().then_some(Chosen::Whole(arn)).ok_or_else(why)
        }
    }
}

/// The ARN of a policy that is not a canned one.
async fn other_arn(client: &Client, name: &str) -> Result<String, Error> {
    if name.starts_with("arn:") {
        return Ok(name.to_owned());
    }
    let own = client.iam_list("ListPolicies", &[("Scope", "Local")], "Policies").await?;
    let found = own.iter().find(|policy| policy.field("PolicyName").eq_ignore_ascii_case(name));
    let missing = || Error::Usage(format!("there is no policy {name}; esker policy list shows all"));
    let well_known = || Some(canned::WELL_KNOWN.iter().find(|policy| policy.name == name)?.arn());
    found.map(|policy| policy.field("Arn").to_owned()).or_else(well_known).ok_or_else(missing)
}

/// The ARN of a managed policy.
pub(super) async fn arn(client: &Client, name: &str) -> Result<String, Error> {
    Ok(match choose(client, name, &[]).await? {
        Chosen::Whole(arn) => arn,
        Chosen::Limited(grant) => grant.policy.arn(),
    })
}

fn refuse_built_in(name: &str) -> Result<(), Error> {
    match canned::named(name).or_else(|| canned::by_arn(name)) {
        Some(_) => {
            Err(Error::Usage(format!("{name} is a built-in policy, which can't be changed or removed")))
        }
        None => Ok(()),
    }
}

/// Refuses an empty file, which IAM would take for no policy. `if_empty` gives the exit code that the command was released with.
pub(super) fn read_file(file: &Path, if_empty: fn(String) -> Error) -> Result<String, Error> {
    let text = text_file::read(file, FILE_BYTES_MAX).map_err(|error| Error::Usage(error.to_string()))?;
    if text.trim().is_empty() {
        return Err(if_empty(format!(
            "{} is empty; it must hold a policy in JSON, such as esker policy show read-only prints",
            file.display()
        )));
    }
    Ok(text)
}

/// Creates a policy, or gives an existing one a new document if `may_replace`.
pub(super) async fn add(
    client: &Client,
    name: &str,
    file: &Path,
    may_replace: bool,
) -> Result<Report, Error> {
    refuse_built_in(name)?;
    let text = read_file(file, Error::Failed)?;
    let document = ("PolicyDocument", text.as_str());
    let (arn, is_new) = match client.iam("CreatePolicy", &[("PolicyName", name), document]).await {
        Ok(reply) => (reply.field("Policy/Arn").to_owned(), true),
        Err(error) if error.is("EntityAlreadyExists") && may_replace => {
            let arn = arn(client, name).await?;
            replace(client, &arn, &text).await?;
            (arn, false)
        }
        Err(error) if error.is("EntityAlreadyExists") => {
            return Err(Error::Failed(format!(
                "the policy {name} exists; pass --replace to change it (EntityAlreadyExists)"
            )));
        }
        Err(error) => return Err(error.into()),
    };
    for warning in warnings(&text) {
        terminal::note(&format!("esker: warning: {}", printable(&warning)));
    }
    let text = format!("policy {name} is {}\n", if is_new { "added" } else { "replaced" });
    Ok(Report::new(text, &json!({ "policy": name, "arn": arn, "added": is_new })))
}

/// What an identity policy probably does not mean.
pub(crate) fn warnings(document: &str) -> Vec<String> {
    [spelling::warnings(document), gap_warnings(document)].concat()
}

/// A warning for each action that the policy's Deny statements leave open.
fn gap_warnings(document: &str) -> Vec<String> {
    let Ok(policy) = Policy::parse(document, PolicyKind::Managed) else { return Vec::new() };
    let warning = |(plain, versioned, resources): (Action, Action, Vec<String>)| {
        let on = match resources.len().saturating_sub(RESOURCES_SHOWN) {
            0 => resources.join(", "),
            more => format!("{} and {more} more", resources[..RESOURCES_SHOWN].join(", ")),
        };
        let (plain, versioned) = (plain.text(), versioned.text());
        format!(
            "the Deny of {plain} on {on} does not stop S3 requests for versions; to stop those, deny {versioned} too"
        )
    };
    let inert = policy.inert_denials().into_iter().map(|(action, needed)| {
        format!("the Deny of {action} matches nothing: that action needs a resource like {needed}")
    });
    let shallow = policy.shallow_denials().into_iter().map(|(resource, needed)| {
        format!("the Deny on {resource} does not cover the objects in it; to cover them, add {needed}")
    });
    inert.chain(shallow).chain(policy.version_gaps().map(warning)).collect()
}

/// Adds a version and makes it the default. The oldest other version goes only if there is no room.
pub(crate) async fn replace(client: &Client, arn: &str, document: &str) -> Result<(), esker_client::Error> {
    let policy = ("PolicyArn", arn);
    let version = [policy, ("PolicyDocument", document), ("SetAsDefault", "true")];
    let refusal = match client.iam("CreatePolicyVersion", &version).await {
        Ok(_) => return Ok(()),
        // A document that is too long gets the same code.
        Err(error) if error.is("LimitExceeded") && error.to_string().contains("versions") => error,
        Err(error) => return Err(error),
    };
    let versions = client.iam_list("ListPolicyVersions", &[policy], "Versions").await?;
    let spare = versions.iter().filter(|version| version.field("IsDefaultVersion") != "true");
    // The ids are v1, v2 and so on.
    let oldest = spare.map(|version| version.field("VersionId")).min_by_key(|id| (id.len(), *id));
    let oldest = oldest.ok_or(refusal)?;
    client.iam("DeletePolicyVersion", &[policy, ("VersionId", oldest)]).await?;
    client.iam("CreatePolicyVersion", &version).await?;
    Ok(())
}

/// Prints the document alone, so that it can be saved, edited and added again.
pub(super) async fn show(client: &Client, name: &str) -> Result<Report, Error> {
    let arn = arn(client, name).await?;
    let text = document(client, &arn).await?;
    let parsed: Value = serde_json::from_str(&text).map_err(|_| Error::unreadable(&text))?;
    Ok(Report::new(format!("{parsed:#}\n"), &json!({ "policy": name, "arn": arn, "document": parsed })))
}

/// Removes a policy with all its versions, unless it is in use.
pub(super) async fn remove(client: &Client, name: &str) -> Result<Report, Error> {
    refuse_built_in(name)?;
    let arn = arn(client, name).await?;
    let policy = ("PolicyArn", arn.as_str());
    let (uses, mut holders) = (client.iam("ListEntitiesForPolicy", &[policy]).await?, Vec::new());
    for kind in ["User", "Group", "Role"] {
        let members = uses.find(&format!("Policy{kind}s")).map_or(&[][..], |list| &list.children);
        holders.extend(
            members
                .iter()
                .map(|one| format!("{} {}", kind.to_lowercase(), one.field(&format!("{kind}Name")))),
        );
    }
    if !holders.is_empty() {
        let holders = holders.join(", ");
        return Err(Error::Failed(format!("{name} is used by {holders}; detach it first (DeleteConflict)")));
    }
    delete(client, &arn).await?;
    Ok(Report::new(format!("policy {name} is removed\n"), &json!({ "policy": name, "removed": true })))
}

/// Deletes a policy's versions, and then the policy.
pub(crate) async fn delete(client: &Client, arn: &str) -> Result<(), esker_client::Error> {
    let policy = ("PolicyArn", arn);
    for version in client.iam_list("ListPolicyVersions", &[policy], "Versions").await? {
        if version.field("IsDefaultVersion") != "true" {
            client.iam("DeletePolicyVersion", &[policy, ("VersionId", version.field("VersionId"))]).await?;
        }
    }
    client.iam("DeletePolicy", &[policy]).await.map(drop)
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
    let bucket = resource
        .strip_prefix("arn:aws:s3:::")
        .and_then(|name| name.split('/').next()?.split(SEPARATOR).next());
    let (policy, is_hidden) = match bucket {
        None => (None, false),
        Some(bucket) => match client.configuration(bucket, "policy").await.map_err(Error::from) {
            Err(error @ Error::Refused(_)) => (None, !error.is("NoSuchBucket")),
            policy => (policy?, false),
        },
    };
    parameters.extend(policy.as_deref().map(|text| ("ResourcePolicy", text)));
    let results = client.iam_list("SimulatePrincipalPolicy", &parameters, "EvaluationResults").await;
    let results = results.map_err(|error| match spelling::nearest(&action) {
        Some(nearest) if error.is("InvalidInput") && Action::parse(&action).is_none() => {
            Error::from(error).with_hint(format!("the nearest action is {nearest}"))
        }
        _ => error.into(),
    })?;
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
    let still_allowed = result.optional("EskerStillAllowed");
    if let Some(open) = &still_allowed {
        text += &format!(
            "{open} is still allowed: S3 requests for versions succeed, also for the current one.\n"
        );
    }
    if is_hidden {
        text += "The bucket's own policy can't be read, and may say otherwise.\n";
    }
    let document = json!({
        "user": user, "action": action, "resource": resource, "allowed": decision == "allowed", "decision": decision,
        "policy": source, "bucketPolicyHidden": is_hidden, "stillAllowed": still_allowed,
    });
    Ok(Report::new(text, &document))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deny_that_stops_short_of_the_objects_is_flagged() {
        for (action, resources, needed) in [
            ("s3:*", "b", Some("b/*")),
            ("*", "b other/*", Some("b/*")),
            ("s3:GetObject", "b/hr/", Some("b/hr/*")),
            ("s3:*", "b b/*", None),
            ("s3:*", "b b/hr/*", None),
            ("s3:*", "b/hr/ b/*", None),
            ("s3:*", "b* c/file", None),
            ("s3:DeleteBucket", "b", None),
        ] {
            let resources: Vec<_> = resources.split(' ').map(|path| format!("arn:aws:s3:::{path}")).collect();
            let statement = json!({ "Effect": "Deny", "Action": action, "Resource": resources });
            let warnings = gap_warnings(&json!({ "Statement": [statement] }).to_string());
            let advised = warnings.iter().find_map(|warning| warning.split("add arn:aws:s3:::").nth(1));
            assert_eq!(advised, needed, "{statement}");
        }
    }

    fn warnings_of(denials: &[(&str, &str)]) -> Vec<String> {
        let mut statements = Vec::new();
        for (action, paths) in denials {
            let resources: Vec<_> = paths.split(' ').map(|path| format!("arn:aws:s3:::{path}")).collect();
            statements.push(json!({ "Effect": "Deny", "Action": action, "Resource": resources }));
        }
        gap_warnings(&json!({ "Statement": statements }).to_string())
    }

    #[test]
    fn only_resources_whose_versions_stay_open_are_named() {
        let told =
            |paths: &str| warnings_of(&[("s3:GetObject", paths), ("s3:GetObjectVersion", "b/*")]).concat();
        assert_eq!(told("b/hr/*"), "");
        assert!(told("b/hr/* c/*").contains("on arn:aws:s3:::c/* does not"));
        assert!(told("c/* d/* e/* f/* g/* h/* i/*").contains("g/* and 2 more does not"));
    }

    #[test]
    fn a_bucket_in_place_of_its_objects_gets_one_warning() {
        let alone = warnings_of(&[("s3:DeleteObject*", "b")]);
        assert!(alone.len() == 1 && alone[0].ends_with("add arn:aws:s3:::b/*"), "{alone:?}");
        let beside = warnings_of(&[("s3:DeleteObject*", "b"), ("s3:GetObject*", "b/*")]);
        assert!(beside.len() == 1 && beside[0].contains("matches nothing"), "{beside:?}");
    }

    #[test]
    fn a_deny_on_the_wrong_kind_of_resource_is_flagged() {
        for (effect, action, resource, is_flagged) in [
            ("Deny", "s3:ListBucket", "b/hr/*", true),
            ("Deny", "s3:GetObject", "b*", false),
            ("Deny", "s3:GetObject", "b/hr/*", false),
            ("Deny", "s3:ListBucket", "b", false),
            ("Deny", "s3:*", "b", false),
            ("Deny", "kms:Decrypt", "b", false),
            ("Allow", "s3:GetObject", "b", false),
        ] {
            let statement =
                json!({ "Effect": effect, "Action": action, "Resource": format!("arn:aws:s3:::{resource}") });
            let warnings = gap_warnings(&json!({ "Statement": [statement] }).to_string());
            assert_eq!(warnings.concat().contains("matches nothing"), is_flagged, "{statement}");
        }
    }
}
