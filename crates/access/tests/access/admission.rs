//! Statements that are refused in new bucket and trust policies, and still load from stored ones.

use esker_access::*;
use serde_json::{Value, json};

/// The refusal of a policy with this statement, or an empty text.
fn refusal(statement: &Value, kind: PolicyKind<'_>) -> String {
    let text = json!({ "Version": "2012-10-17", "Statement": statement }).to_string();
    let stored = Policy::parse(&text, kind).expect("a stored policy loads");
    stored.check_new(kind, None).err().map(|error| error.to_string()).unwrap_or_default()
}

fn assert_refusal(statement: &Value, kind: PolicyKind<'_>, expected: &str) {
    let refusal = refusal(statement, kind);
    assert!(
        refusal.contains(expected) && refusal.is_empty() == expected.is_empty(),
        "{statement}: {refusal}"
    );
}

// access 33
#[test]
fn a_bucket_policy_that_can_never_match_is_refused() {
    let (objects, bucket, invalid) =
        ("needs objects", "needs the bucket itself", "Policy has invalid action");
    for (effect, element, actions, resource, expected) in [
        ("Deny", "Action", "s3:DeleteObject", "b/*", ""),
        ("Deny", "Action", "s3:DeleteObject", "b*", ""),
        ("Deny", "Action", "s3:DeleteObject", "b/${aws:username}", ""),
        ("Deny", "Action", "s3:ListBucket", "${aws:username}", ""),
        ("Deny", "Action", "s3:Delete* *", "b", ""),
        (
            "Deny",
            "Action",
            "s3:ReplicateObject s3:ObjectOwnerOverrideToBucketOwner s3:GetAccessPoint*",
            "b/*",
            "",
        ),
        ("Deny", "Action", "s3:DeleteObject", "b", objects),
        ("Deny", "Action", "s3:DeleteObject", "b/", objects),
        ("Deny", "Action", "s3:DeleteObject*", "b", objects),
        ("Deny", "Action", "s3:DeleteBucket s3:DeleteObject", "b", objects),
        ("Deny", "Action", "s3:DeleteBucket", "b/*", bucket),
        ("Deny", "Action", "s3:ListBucket", "b/${aws:username}", bucket),
        ("Deny", "Action", "s3:ListAllMyBuckets", "*", "is about the account"),
        ("Allow", "Action", "s3:GetObject", "b", objects),
        ("Allow", "Action", "s3:GetObject s3:ListBucket", "b/*", ""),
        ("Deny", "Action", "s3:DeleteObjects", "b/*", invalid),
        ("Deny", "Action", "s3:GetObject s3:Remove*", "b/*", invalid),
        ("Allow", "NotAction", "s3:DeleteObjects", "b/*", invalid),
        ("Deny", "NotAction", "s3:GetObject", "b", ""),
        ("Deny", "NotAction", "s3:*", "b/*", "leaves no action"),
    ] {
        let (actions, resource) = (Vec::from_iter(actions.split(' ')), format!("arn:aws:s3:::{resource}"));
        let mut statement = json!({ "Effect": effect, element: actions, "Resource": resource });
        assert_refusal(&statement, PolicyKind::Managed, "");
        statement["Principal"] = "*".into();
        assert_refusal(&statement, PolicyKind::Bucket("b"), expected);
    }
    let slip =
        json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::b" });
    assert_eq!(
        refusal(&slip, PolicyKind::Bucket("b")),
        "Statement[0].Action: Action does not apply to any resource(s) in statement: `s3:PutObject` needs objects, such as \
         `arn:aws:s3:::b/*`"
    );
}

// access 33
#[test]
fn a_stored_mistake_may_stay_but_no_other_may_be_added() {
    let kind = PolicyKind::Bucket("b");
    let policy = |actions: &[&str]| {
        let deny = |action: &&str| json!({ "Effect": "Deny", "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::b" });
        let statements: Vec<Value> = actions.iter().map(deny).collect();
        Policy::parse(&json!({ "Statement": statements }).to_string(), kind).expect("a policy")
    };
    let stored = policy(&["s3:DeleteBucket", "s3:PutObject"]);
    assert!(policy(&["s3:PutObject"]).check_new(kind, None).is_err());
    assert!(policy(&["s3:PutObject"]).check_new(kind, Some(&stored)).is_ok());
    assert!(policy(&["s3:PutObject", "s3:GetObject"]).check_new(kind, Some(&stored)).is_err());
}

fn trusting(provider: &str, condition: &Value) -> Value {
    let principal = json!({ "Federated": format!("arn:aws:iam::111111111111:oidc-provider/{provider}") });
    json!({ "Effect": "Allow", "Action": "sts:*", "Principal": principal, "Condition": condition })
}

// access 55
#[test]
fn a_role_may_not_trust_all_customers_of_a_shared_provider() {
    let (github, open) = ("token.actions.githubusercontent.com", "anybody can get a token");
    assert_refusal(&trusting(github, &json!({})), PolicyKind::Trust, open);
    assert_refusal(&trusting("id.test", &json!({})), PolicyKind::Trust, "");
    for (provider, operator, claim, values, expected) in [
        (github, "StringLike", "sub", "repo:shop/*", ""),
        (github, "ForAllValues:StringLike", "SUB", "repo:shop/site:*", ""),
        (github, "StringEquals", "repository_owner_id", "7", ""),
        (github, "StringLike", "job_workflow_ref", "shop/ci/*", ""),
        (github, "StringEquals", "aud", "sts.amazonaws.com", open),
        (github, "StringEquals", "ref", "refs/heads/main", open),
        (github, "StringLike", "sub", "repo:shop/* *", open),
        (github, "StringLike", "sub", "repo:*:ref:refs/heads/main", open),
        (github, "StringNotLike", "sub", "repo:other/*", open),
        (github, "Null", "sub", "false", open),
        ("gitlab.com", "StringLike", "sub", "project_path:*", open),
        ("gitlab.com", "StringLike", "sub", "project_path:shop/*", ""),
    ] {
        let condition =
            json!({ operator: { format!("{provider}:{claim}"): Vec::from_iter(values.split(' ')) } });
        assert_refusal(&trusting(provider, &condition), PolicyKind::Trust, expected);
    }
}

// access 55
#[test]
fn a_claim_must_be_named_after_its_provider() {
    let never = "never has a value";
    for (key, expected) in [
        ("id.test:8443/realm:actor", ""),
        ("ID.test:8443/realm:cognito:groups", ""),
        ("sts:RoleSessionName", ""),
        ("iam:ResourceTag/team", ""),
        ("https://id.test:8443/realm:actor", never),
        ("id.test:actor", never),
    ] {
        let condition = json!({ "StringNotEquals": { key: "x" } });
        assert_refusal(&trusting("id.test:8443/realm", &condition), PolicyKind::Trust, expected);
    }
}

// access 55
#[test]
fn a_deny_of_all_other_customers_is_a_limit() {
    let (github, open) = ("token.actions.githubusercontent.com", "anybody can get a token");
    let (sub, aud) = (&format!("{github}:sub"), &format!("{github}:aud"));
    let allow = trusting(github, &json!({ "StringEquals": { aud: "esker" } }));
    let others = json!({ "StringNotLike": { sub: "repo:shop/*" } });
    for (action, condition, expected) in [
        ("sts:*", others.clone(), ""),
        ("sts:TagSession", others, open),
        ("sts:*", json!({ "StringNotLike": { sub: "repo:*" } }), open),
        ("sts:*", json!({ "StringLike": { sub: "repo:shop/*" } }), open),
        ("sts:*", json!({ "StringNotLike": { sub: "repo:shop/*", aud: "esker" } }), open),
    ] {
        let mut deny = trusting(github, &condition);
        deny["Effect"] = "Deny".into();
        deny["Action"] = action.into();
        assert_refusal(&json!([allow, deny]), PolicyKind::Trust, expected);
    }
}

// access 33
#[test]
fn a_key_without_values_is_refused_unless_nothing_depends_on_it() {
    let never = "never has a value";
    for (effect, actions, operator, key, expected) in [
        ("Deny", "s3:*", "StringEquals", "aws:SourceVpc", never),
        ("Allow", "s3:*", "StringEquals", "aws:PrincipalOrgID", never),
        ("Allow", "s3:*", "StringNotEquals", "aws:SourceVpc", never),
        ("Deny", "s3:*", "StringEquals", "aws:ResourceTag/team", never),
        ("Deny", "iam:*", "StringEquals", "iam:PolicyName", never),
        ("Deny", "s3:*", "ForAnyValue:StringEquals", "id.test:groups", never),
        ("Deny", "s3:*", "StringEquals", "https://id.test:sub", never),
        ("Deny", "s3:*", "StringEquals", "id.test:8443/realm:sub", ""),
        ("Deny", "*", "StringEquals", "aws:ResourceTag/team", ""),
        ("Deny", "s3:*", "StringNotEquals", "aws:SourceVpce", ""),
        ("Allow", "kms:Decrypt", "StringEquals", "aws:SourceVpc", ""),
        ("Allow", "s3:GetObject kms:Decrypt", "StringEqualsIfExists", "kms:ViaService", ""),
        ("Allow", "iam:PassRole", "StringEquals", "iam:PassedToService", ""),
        ("Allow", "sts:TagSession", "ForAllValues:StringEquals", "sts:TransitiveTagKeys", ""),
    ] {
        let (actions, condition) = (Vec::from_iter(actions.split(' ')), json!({ operator: { key: "x" } }));
        let statement =
            json!({ "Effect": effect, "Action": actions, "Resource": "*", "Condition": condition });
        assert_refusal(&statement, PolicyKind::Managed, expected);
    }
    let variable =
        json!({ "Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::b/${id.test:team}/*" });
    assert_refusal(&variable, PolicyKind::OfRole, "Statement[0].Resource: `id.test:team` never has a value");

    let kind = PolicyKind::Bucket("b");
    let mut statement = json!({
        "Effect": "Allow", "Principal": { "Service": "logging.s3.amazonaws.com" }, "Action": "*", "Resource": "*",
        "Condition": { "StringEquals": { "aws:ResourceTag/team": "red" } },
    });
    assert_refusal(&statement, kind, "");
    statement["Principal"] = "*".into();
    assert_refusal(&statement, kind, never);
    let stored = Policy::parse(&json!({ "Statement": statement }).to_string(), kind).expect("it loads");
    assert_eq!(stored.check_new(kind, Some(&stored)), Ok(()));
}
