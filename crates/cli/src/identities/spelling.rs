//! Finds misspelt actions and resources. IAM accepts them in identity policies, since published ones name what only AWS has.

use esker_access::{Action, Policy, PolicyKind, names_amazon_only_action};
use esker_types::BucketName;
use std::collections::BTreeSet;

/// The known action that is nearest to an unknown name or pattern. `None` if it belongs to another service of AWS.
pub(super) fn nearest(name: &str) -> Option<&'static str> {
    let name = name.replace('*', "").to_ascii_lowercase();
    // Operations whose action has another name. By spelling, the nearest would grant reading instead of listing.
    match name.as_str() {
        "s3:listobjects" | "s3:listobjectsv2" | "s3:headbucket" => return Some("s3:ListBucket"),
        "s3:listobjectversions" => return Some("s3:ListBucketVersions"),
        "s3:listbuckets" => return Some("s3:ListAllMyBuckets"),
        "s3:copyobject" | "s3:uploadpart" => return Some("s3:PutObject"),
        _ => {}
    }
    let distance = |action: &Action| strsim::damerau_levenshtein(&name, &action.text().to_ascii_lowercase());
    let nearest = Action::ALL.iter().min_by_key(|action| distance(action))?;
    let service = name.split(':').next();
    let is_ours = Action::ALL.iter().any(|action| Some(action.service()) == service);
    (is_ours || distance(nearest) <= 1).then(|| nearest.text())
}

fn resource_warning(resource: &str) -> Option<String> {
    if resource.ends_with(char::is_whitespace) {
        return Some(format!(
            "the resource {resource:?} ends with white space, so it matches only names that do too"
        ));
    }
    let bucket = resource.strip_prefix("arn:aws:s3:::")?.split('/').next()?;
    let can_exist = bucket.contains(['*', '?', '$']) || BucketName::parse(bucket).is_ok();
    (!can_exist)
        .then(|| format!("the resource {resource} matches nothing: no bucket can be named {bucket:?}"))
}

/// A warning for each action or resource in a policy that is probably misspelt.
pub(super) fn warnings(document: &str) -> Vec<String> {
    let Ok(policy) = Policy::parse(document, PolicyKind::Managed) else { return Vec::new() };
    let warning = |name: &str| {
        let nearest = nearest(name)?;
        Some(format!("{name} matches no action that Esker knows; the nearest is {nearest}"))
    };
    let unknown: BTreeSet<_> =
        policy.unknown_actions().filter(|name| !names_amazon_only_action(name)).collect();
    let resources: BTreeSet<_> = policy.resource_texts().collect();
    unknown
        .into_iter()
        .filter_map(warning)
        .chain(resources.into_iter().filter_map(resource_warning))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_impossible_bucket_or_a_trailing_space_is_flagged() {
        for (path, count) in [
            ("s3://files/*", 1),
            ("Files/*", 1),
            ("files/hr/* ", 1),
            ("files/a b", 0),
            ("f*", 0),
            ("${aws:username}/*", 0),
        ] {
            let statement = format!(r#"{{"Effect":"Deny","Action":"*","Resource":"arn:aws:s3:::{path}"}}"#);
            assert_eq!(warnings(&format!(r#"{{"Statement":[{statement}]}}"#)).len(), count, "{path}");
        }
    }

    #[test]
    fn misspelt_actions_are_named_but_not_those_that_only_aws_has() {
        for (action, meant) in [
            ("s3:GetObjet", Some("s3:GetObject")),
            ("S3:listbuckets", Some("s3:ListAllMyBuckets")),
            ("s3:ListObjectsV2", Some("s3:ListBucket")),
            ("s3:PutObjcet*", Some("s3:PutObject")),
            ("s4:GetObject", Some("s3:GetObject")),
            ("iam:CraeteUser", Some("iam:CreateUser")),
            ("s3:getobject", None),
            ("s3:Get*", None),
            ("s3:CreateAccessPoint", None),
            ("kms:Decrypt", None),
            ("sns:TagResource", None),
        ] {
            for element in ["Action", "NotAction"] {
                let statement = format!(r#"{{"Effect":"Deny","{element}":"{action}","Resource":"*"}}"#);
                let found = warnings(&format!(r#"{{"Statement":[{statement},{statement}]}}"#));
                let found: Vec<_> = found.iter().filter_map(|warning| warning.rsplit(' ').next()).collect();
                assert_eq!(found, Vec::from_iter(meant), "{action}");
            }
        }
    }
}
