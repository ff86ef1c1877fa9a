//! What holds of all policies and requests.

use crate::people::{OWN, account, session, user};
use esker_access::*;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};
use std::sync::Arc;

const OTHER: &str = "222222222222";

fn one_of(values: Vec<Value>) -> impl Strategy<Value = Value> {
    select(values)
}

/// A statement for everybody, or for a bucket policy.
fn statement(of_bucket: bool) -> impl Strategy<Value = Value> {
    let effect = one_of(vec![json!("Allow"), json!("Allow"), json!("Deny")]);
    let action = one_of(vec![
        json!("s3:*"),
        json!("s3:Get*"),
        json!("s3:GetObject"),
        json!(["S3:putobject", "s3:ListBucket"]),
        json!("s3:NothingLikeIt"),
    ]);
    let resource = one_of(vec![
        json!("*"),
        json!("arn:aws:s3:::b"),
        json!("arn:aws:s3:::b/*"),
        json!(["arn:aws:s3:::b", "arn:aws:s3:::b/k?*"]),
        json!("arn:aws:s3:::b/${aws:username}"),
        json!("arn:aws:s3:::b/${aws:PrincipalTag/t, 'k'}"),
    ]);
    let condition = one_of(vec![
        json!({}),
        json!({}),
        json!({ "StringEquals": { "aws:username": "anna" } }),
        json!({ "StringNotLikeIfExists": { "aws:username": ["a*", "${aws:userid}"] }, "Null": { "s3:prefix": true } }),
        json!({ "IpAddress": { "aws:SourceIp": ["203.0.113.0/24", "2001:db8::/32"] } }),
        json!({ "ForAllValues:StringLike": { "aws:TagKeys": "?" }, "NumericLessThan": { "s3:max-keys": 10 } }),
    ]);
    let principal = one_of(vec![
        json!("*"),
        json!({ "AWS": OWN }),
        json!({ "AWS": [OTHER, "arn:aws:iam::111111111111:user/anna"] }),
        json!({ "AWS": "arn:aws:iam::111111111111:role/R" }),
        json!({ "Federated": "x", "AWS": "arn:aws:sts::111111111111:assumed-role/R/s" }),
    ]);
    let negated = (any::<bool>(), any::<bool>(), any::<bool>());
    (effect, action, resource, condition, principal, negated).prop_map(move |parts| {
        let (effect, action, resource, condition, principal, (not_action, not_resource, not_principal)) =
            parts;
        let mut statement = json!({ "Effect": effect, "Condition": condition });
        statement[if not_action { "NotAction" } else { "Action" }] = action;
        statement[if not_resource { "NotResource" } else { "Resource" }] = resource;
        if of_bucket {
            let not_principal = not_principal && effect == "Deny";
            statement[if not_principal { "NotPrincipal" } else { "Principal" }] = principal;
        }
        statement
    })
}

/// The statements of every policy that can have a say. Where there are none, there is no such policy.
#[derive(Clone, Debug)]
struct World {
    identity: Vec<Value>,
    boundary: Vec<Value>,
    session: Vec<Value>,
    service_key: Vec<Value>,
    bucket: Vec<Value>,
}

fn world() -> impl Strategy<Value = World> {
    let some = |of_bucket, most| proptest::collection::vec(statement(of_bucket), 0..=most);
    (some(false, 3), some(false, 2), some(false, 2), some(false, 2), some(true, 3)).prop_map(
        |(identity, boundary, session, service_key, bucket)| World {
            identity,
            boundary,
            session,
            service_key,
            bucket,
        },
    )
}

impl World {
    fn lists(&mut self) -> [&mut Vec<Value>; 5] {
        [&mut self.identity, &mut self.boundary, &mut self.session, &mut self.service_key, &mut self.bucket]
    }

    fn decide(&self, (principal, action): (&Principal, Action)) -> Verdict {
        let policy = |statements: &[Value], kind| {
            let text = json!({ "Version": "2012-10-17", "Statement": statements }).to_string();
            let policy = Policy::parse(&text, kind).unwrap_or_else(|error| panic!("{text}: {error}"));
            Attached { name: "p".into(), policy: Arc::new(policy) }
        };
        let attached = |statements: &Vec<Value>, kind| {
            (!statements.is_empty()).then(|| policy(statements, kind)).into_iter().collect::<Vec<_>>()
        };
        let [identity, boundary, session, service_key] =
            [&self.identity, &self.boundary, &self.session, &self.service_key]
                .map(|statements| attached(statements, PolicyKind::Managed));
        let bucket_policy = attached(&self.bucket, PolicyKind::Bucket("b"));
        let bucket = BucketAccess {
            policy: bucket_policy.first().map(|attached| &*attached.policy),
            ..BucketAccess::default()
        };
        let context = Context::default().with(KeyName::SourceIp, "203.0.113.9").with(KeyName::MaxKeys, "7");
        let context = match principal {
            Principal::User(user) => context.with(KeyName::UserName, &*user.arn.name),
            _ => context,
        };
        let request = Request {
            principal,
            action,
            resource: match action {
                Action::GetObject | Action::PutObject => Resource::Object { bucket: "b", key: "k" },
                _ => Resource::Bucket("b"),
            },
            owner: &account(OWN).canonical,
            context: &&context,
            removes_version: None,
        };
        let policies = Policies {
            identity: &identity,
            boundary: boundary.first(),
            session: &session,
            service_key: service_key.first(),
            surface: Surface::S3,
            bucket: Some(&bucket),
        };
        decide(&request, &policies).verdict
    }
}

fn principals() -> [Principal; 6] {
    [
        Principal::Root(account(OWN)),
        user(OWN, "anna"),
        session(OWN, "R", "s"),
        Principal::Anonymous,
        Principal::Root(account(OTHER)),
        user(OTHER, "anna"),
    ]
}

const ACTIONS: [Action; 4] =
    [Action::GetObject, Action::PutObject, Action::ListBucket, Action::GetBucketPolicy];

fn requests(check: impl Fn((&Principal, Action)) -> Result<(), TestCaseError>) -> Result<(), TestCaseError> {
    let principals = principals();
    principals.iter().flat_map(|principal| ACTIONS.map(|action| (principal, action))).try_for_each(check)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn an_explicit_deny_always_wins(world in world(), place in 0..5usize) {
        let mut denied = world;
        let mut deny = json!({ "Effect": "Deny", "Action": "s3:*", "Resource": "*" });
        if place == 4 {
            deny["Principal"] = json!("*");
        }
        denied.lists()[place].push(deny);
        requests(|(principal, action)| {
            let is_way_out = *principal == Principal::Root(account(OWN)) && action == Action::GetBucketPolicy;
            let expected = if is_way_out { Verdict::Allow } else { Verdict::ExplicitDeny };
            prop_assert_eq!(denied.decide((principal, action)), expected, "{:?} {:?}", principal, action);
            Ok(())
        })?;
    }

    /// Where `RestrictPublicBuckets` is on this does not hold, since a policy without its public statement is none of the public.
    #[test]
    fn without_an_allow_nobody_may_do_more(mut world in world(), place in 0..5usize) {
        // A policy that allows nothing is something else than no policy.
        let mut nothing = json!({ "Effect": "Allow", "Action": "s3:NothingLikeIt", "Resource": "*" });
        if place == 4 {
            nothing["Principal"] = json!("*");
        }
        world.lists()[place].push(nothing);
        let count = world.lists()[place].len() - 1;
        for at in 0..count {
            let mut less = world.clone();
            if less.lists()[place].remove(at)["Effect"] != "Allow" {
                continue;
            }
            requests(|request| {
                let (before, after) = (world.decide(request), less.decide(request));
                prop_assert!(before == Verdict::Allow || after != Verdict::Allow, "{:?}", request);
                Ok(())
            })?;
        }
    }

    #[test]
    fn a_policy_that_was_printed_reads_the_same(
        statements in proptest::collection::vec(statement(true), 1..4),
        texts in proptest::collection::vec(any::<String>(), 3),
    ) {
        let mut document = json!({ "Id": texts[0], "Statement": statements });
        document["Statement"][0]["Sid"] = json!(texts[1]);
        document["Statement"][0]["Condition"] = json!({ "StringEquals": { "aws:Referer": texts[2] } });
        for version in [None, Some("2012-10-17")] {
            if let Some(version) = version {
                document["Version"] = json!(version);
            }
            if let Ok(policy) = Policy::parse(&document.to_string(), PolicyKind::Bucket("b")) {
                let printed = policy.to_string();
                prop_assert_eq!(Policy::parse(&printed, PolicyKind::Bucket("b")), Ok(policy), "{}", printed);
            } else {
                prop_assert!(version.is_some() && texts[2].contains("${"), "{}", document);
            }
        }
    }
}
