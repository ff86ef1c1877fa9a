//! What Esker's own features obey beyond S3's rules. `tests/python/access_routes.py` shows that every route gets this decision.

use crate::people::{OWN, account, attached, user};
use esker_access::*;
use serde_json::{Value, json};

const BUCKET: Resource<'_> = Resource::Bucket("b");
const SURFACES: [Surface; 3] = [Surface::S3, Surface::Tool, Surface::History];

fn object(key: &str) -> Resource<'_> {
    Resource::Object { bucket: "b", key }
}

fn allows(principal: &Principal, action: Action, resource: Resource<'_>, policies: &Policies<'_>) -> bool {
    let (owner, context) = (&account(OWN).canonical, &&Context::default());
    decide(&Request { principal, action, resource, owner, context, removes_version: None }, policies)
        .is_allowed()
}

/// What an administrator may do on each surface despite a Deny, which is on everything unless it names a resource.
fn despite(denial: &Value, action: Action, resource: Resource<'_>) -> [bool; 3] {
    let mut deny = json!({ "Effect": "Deny", "Resource": "*" });
    deny.as_object_mut().expect("an object").extend(denial.as_object().expect("an object").clone());
    let allow = json!({ "Effect": "Allow", "Action": ["*", "esker:MirrorBucket"], "Resource": "*" });
    let identity = [attached("p", &json!([allow, deny]).to_string())];
    let policies = Policies { identity: &identity, ..Policies::default() };
    SURFACES.map(|surface| allows(&user(OWN, "a"), action, resource, &Policies { surface, ..policies }))
}

fn for_everybody(effect: &str, actions: &[&str]) -> Policy {
    let statement =
        json!({ "Effect": effect, "Principal": "*", "Action": actions, "Resource": "arn:aws:s3:::b/*" });
    Policy::parse(&json!({ "Statement": statement }).to_string(), PolicyKind::Bucket("b")).expect("a policy")
}

// access 70
#[test]
fn every_action_for_a_named_version_obeys_a_deny_of_its_plain_action_except_in_s3() {
    let named = Asked { version: true, source_version: true, ..Asked::default() };
    for operation in Operation::ALL {
        let (plain, named) = (operation.needs(&Asked::default()), operation.needs(&named));
        for (plain, named) in plain.iter().zip(named.iter()).filter(|(plain, named)| plain != named) {
            let answers = despite(&json!({ "Action": plain.action.text() }), named.action, object("k"));
            assert_eq!(answers, [true, false, false], "{operation:?}");
        }
    }
}

// access 70, 71
#[test]
fn a_deny_reaches_only_as_far_as_its_statement() {
    let folder = json!({ "Action": "s3:*", "Resource": "arn:aws:s3:::b/hr/*" });
    let confined =
        json!({ "Action": "s3:ListBucket", "Condition": { "StringNotLike": { "s3:prefix": "a/*" } } });
    let removals = json!({ "Action": "s3:*", "Condition": { "Bool": { "esker:RemovesVersion": "true" } } });
    let by_tag = |operator: &str| json!({ "Action": "s3:*", "Condition": { operator: { "s3:ExistingObjectTag/t": "v" } } });
    let flat =
        json!({ "Action": "s3:ListBucket", "Condition": { "StringNotEquals": { "s3:delimiter": "/" } } });
    let one_version =
        json!({ "Action": "s3:Delete*", "Condition": { "StringEquals": { "s3:VersionId": "v" } } });
    for (denial, action, resource, is_allowed) in [
        (&folder, Action::DropSnapshot, BUCKET, false),
        (&folder, Action::DropSnapshot, object("hr/x"), false),
        (&folder, Action::DropSnapshot, object("other"), true),
        (&folder, Action::DropSnapshot, Resource::Bucket("b2"), true),
        (&folder, Action::TakeSnapshot, BUCKET, true),
        (&confined, Action::FollowBucket, BUCKET, true),
        (&confined, Action::MirrorBucket, BUCKET, false),
        (&flat, Action::TakeSnapshot, BUCKET, true),
        (&one_version, Action::DropSnapshot, object("k"), false),
        (&removals, Action::DropSnapshot, BUCKET, false),
        (&removals, Action::TakeSnapshot, BUCKET, true),
        (&by_tag("StringEquals"), Action::MirrorBucket, BUCKET, false),
        (
            &by_tag("StringNotEquals"),
            Action::GetObjectVersion,
            Resource::Prefix { bucket: "b", prefix: "" },
            true,
        ),
        (&json!({ "NotAction": "esker:MirrorBucket" }), Action::MirrorBucket, BUCKET, true),
        (
            &json!({ "Action": "esker:*", "Resource": "arn:aws:s3:::b" }),
            Action::DropSnapshot,
            object("k"),
            false,
        ),
    ] {
        assert_eq!(despite(denial, action, resource), [is_allowed; 3], "{denial}: {action:?} on {resource}");
    }
}

// access 72
#[test]
fn a_public_grant_covers_history_only_by_name_whoever_signs() {
    for (actions, is_published) in [(["*", "s3:Publish*"], false), (["s3:Get*", "s3:PublishHistory"], true)] {
        let policy = for_everybody("Allow", &actions);
        let bucket = BucketAccess { policy: Some(&policy), ..BucketAccess::default() };
        for principal in [Principal::Anonymous, user(OWN, "a"), Principal::Root(account("222222222222"))] {
            let answers = SURFACES.map(|surface| {
                let policies = Policies { bucket: Some(&bucket), surface, ..Policies::default() };
                allows(&principal, Action::GetObjectVersion, object("k"), &policies)
            });
            assert_eq!(answers, [true, true, is_published], "{actions:?}: {principal:?}");
        }
    }
}

// access 72
#[test]
fn publishing_history_is_refused_where_it_would_have_no_effect() {
    for (effect, action, is_accepted) in [
        ("Allow", "s3:GetObjectVersion", true),
        ("Allow", "s3:GetObject", false),
        ("Allow", "s3:ListBucketVersions", false),
        ("Deny", "s3:GetObjectVersion", false),
    ] {
        let checked =
            for_everybody(effect, &[action, "s3:PublishHistory"]).check_new(PolicyKind::Bucket("b"), None);
        assert_eq!(checked.is_ok(), is_accepted, "{effect} {action}");
    }
}

#[test]
fn a_gap_is_a_plain_deny_without_a_versioned_one_of_the_same_reach() {
    let deny =
        |action: &str, resource: &str| json!({ "Effect": "Deny", "Action": action, "Resource": resource });
    for (resource, gaps) in [("arn:aws:s3:::b/hr/*", 0), ("*", 0), ("arn:aws:s3:::b/other/*", 1)] {
        let statements =
            json!([deny("s3:GetObject", "arn:aws:s3:::b/hr/*"), deny("s3:GetObjectVersion", resource)]);
        assert_eq!(attached("p", &statements.to_string()).policy.version_gaps().count(), gaps, "{resource}");
    }
    assert!(canned::CANNED.iter().all(|canned| canned.policy.version_gaps().next().is_none()));
}
