//! Temporary keys.

use super::samples::trust;
use super::world::{ACCOUNT, ALL, World, element};
use crate::{ApiError, Caller, ErrorCode, IdentityKey, Session, SessionError, Signer, session};
use esker_access::{
    Action, BucketAccess, Context, EntityKind, Policy, PolicyKind, Request, Resource, Verdict, decide,
};
use esker_types::FormatLevel;
use std::sync::Arc;

/// Signs with the temporary key of a reply.
fn open(world: &World, reply: &str) -> Result<Session, SessionError> {
    let [key, token] = ["AccessKeyId", "SessionToken"].map(|name| element(reply, name));
    session(&world.directory, &world.key, &key, &token, world.now)
}

fn caller(world: &World, reply: &str) -> Arc<Caller> {
    open(world, reply).expect("a session").caller
}

fn code(result: Result<String, ApiError>) -> Option<ErrorCode> {
    result.err().map(|error| error.code)
}

// access 46, 57
#[test]
fn a_token_opens_for_its_key_until_it_expires() {
    let mut world = World::new();
    let anna = world.user("anna", Some(ALL));
    let reply = world.call(&anna, "GetSessionToken DurationSeconds=900").expect("needs no permission");
    let opened = open(&world, &reply).expect("a session");
    assert_eq!(opened.secret, element(&reply, "SecretAccessKey"));
    assert_eq!(opened.caller.principal, anna.principal);

    let [key, token] = ["AccessKeyId", "SessionToken"].map(|name| element(&reply, name));
    let try_open = |world: &World, key: &str, token: &str| {
        session(&world.directory, &world.key, key, token, world.now).map(|_| ())
    };
    assert_eq!(try_open(&world, "ASIAANOTHER", &token), Err(SessionError::Invalid));
    assert_eq!(try_open(&world, &key, &token[4..]), Err(SessionError::Invalid));
    assert_eq!(try_open(&world, &key, "?"), Err(SessionError::Invalid));
    let other = World { key: IdentityKey::new([9; 32]), ..world.clone() };
    assert_eq!(try_open(&other, &key, &token), Err(SessionError::Invalid));
    let later = World { now: world.now.plus_millis(900_000), ..world.clone() };
    assert_eq!(try_open(&later, &key, &token), Err(SessionError::Expired));
}

// undo 15
#[test]
fn a_stored_signer_has_no_secret_outlives_its_token_and_ends_with_its_user() {
    let mut world = World::new();
    let without_anna = world.directory.clone();
    let anna = world.user("anna", Some(ALL));
    let reply = world.call(&anna, "GetSessionToken DurationSeconds=900").expect("needs no permission");
    let signer = Signer::of(&caller(&world, &reply)).expect("somebody signed");
    let stored = serde_json::to_string(&signer).expect("JSON");
    assert!(!stored.contains(&element(&reply, "SecretAccessKey")));
    let later = world.now.plus_millis(1_000_000);
    let found = signer.caller(&world.directory, later).expect("anna is still there");
    assert!(found.principal == anna.principal && found.temporary.is_some());
    assert!(signer.caller(&without_anna, later).is_none());
}

// access 53
#[test]
fn keys_of_get_session_token_can_t_call_iam() {
    let mut world = World::new();
    let anna = world.user("anna", Some(ALL));
    let reply = world.call(&anna, "GetSessionToken").expect("needs no permission");
    let session = caller(&world, &reply);
    for text in ["ListUsers", "GetSessionToken"] {
        assert_eq!(code(world.call(&session, text)), Some(ErrorCode::AccessDenied), "{text}");
    }
    let identity = world.call(&session, "GetCallerIdentity").expect("can't be forbidden");
    assert_eq!(element(&identity, "Arn"), "arn:aws:iam::111111111111:user/anna");
    // Root's end after an hour, whatever it asks for.
    let reply = world.by_root("GetSessionToken DurationSeconds=129600");
    assert_eq!(element(&reply, "Expiration"), "2026-06-01T13:00:00.000Z");
}

// access 9, 54
#[test]
fn a_role_is_for_those_whom_it_trusts_and_who_may_take_it() {
    let mut world = World::new();
    let (anna, bob, admin) =
        (world.user("anna", None), world.user("bob", None), world.user("admin", Some(ALL)));
    world.by_root(&format!("CreateRole RoleName=own AssumeRolePolicyDocument={}", trust("user/anna")));
    world.by_root(&format!("CreateRole RoleName=all AssumeRolePolicyDocument={}", trust("root")));
    let assume = |role| format!("AssumeRole RoleSessionName=sam RoleArn=arn:aws:iam::{ACCOUNT}:role/{role}");
    let denied = Some(ErrorCode::AccessDenied);
    for (who, role, refusal) in [
        (&anna, "own", None),
        (&bob, "own", denied),
        (&admin, "own", denied),
        (&anna, "all", denied),
        (&admin, "all", None),
        (&admin, "none", denied),
    ] {
        assert_eq!(code(world.call(who, &assume(role))), refusal, "{role} for {:?}", who.principal);
    }
    assert_eq!(world.refused(&assume("all")), ErrorCode::AccessDenied, "root takes on no role");
    let reply = world.call(&anna, &assume("own")).expect("trusted");
    assert_eq!(
        element(&reply, "AssumedRoleUser><AssumedRoleId").split_once(':').expect("two parts").1,
        "sam"
    );
    let session = caller(&world, &reply);
    assert_eq!(session.principal.arn().as_deref(), Some("arn:aws:sts::111111111111:assumed-role/own/sam"));
}

// access 54, 57, 59
#[test]
fn a_session_has_the_role_s_policies_and_its_own_limits() {
    let mut world = World::new();
    let anna = world.user("anna", None);
    world.by_root(&format!("CreateRole RoleName=r AssumeRolePolicyDocument={}", trust("user/anna")));
    world.by_root(&format!("PutRolePolicy RoleName=r PolicyName=all PolicyDocument={ALL}"));
    let assume = format!("AssumeRole RoleSessionName=sam RoleArn=arn:aws:iam::{ACCOUNT}:role/r");
    let only_users = ALL.replace("\"Action\":\"*\"", "\"Action\":\"iam:ListUsers\"");
    let limited = world.call(&anna, &format!("{assume} Policy={only_users}")).expect("trusted");
    let free = world.call(&anna, &assume).expect("trusted");
    let [limited, free_session] = [&limited, &free].map(|reply| caller(&world, reply));
    assert_eq!(code(world.call(&limited, "ListUsers")), None);
    assert_eq!(code(world.call(&limited, "ListRoles")), Some(ErrorCode::AccessDenied));
    assert_eq!(code(world.call(&free_session, "ListRoles")), None);
    for (parameters, expected) in [
        ("DurationSeconds=3601", ErrorCode::ValidationError),
        ("DurationSeconds=899", ErrorCode::ValidationError),
        ("Policy={}", ErrorCode::MalformedPolicyDocument),
        ("PolicyArns.member.1.arn=arn:aws:iam::aws:policy/x", ErrorCode::InvalidInput),
    ] {
        assert_eq!(
            code(world.call(&anna, &format!("{assume} {parameters}"))),
            Some(expected),
            "{parameters}"
        );
    }

    world.by_root("DeleteRolePolicy RoleName=r PolicyName=all");
    assert_eq!(code(world.call(&caller(&world, &free), "ListRoles")), Some(ErrorCode::AccessDenied));
    world.by_root("DeleteRole RoleName=r");
    world.by_root(&format!("CreateRole RoleName=r AssumeRolePolicyDocument={}", trust("user/anna")));
    assert_eq!(open(&world, &free).expect_err("the role is gone"), SessionError::Ended);
}

// access 59
#[test]
fn a_session_of_a_service_key_ends_with_it() {
    let mut world = World::new();
    world.user("anna", Some(ALL));
    let key = world.by_root(&format!("CreateAccessKey UserName=anna Policy={ALL}"));
    let key = element(&key, "AccessKeyId");
    let service = world.caller(&key);
    let reply = world.call(&service, "GetSessionToken").expect("needs no permission");
    assert!(caller(&world, &reply).service_key.is_some());
    world.by_root(&format!("UpdateAccessKey UserName=anna AccessKeyId={key} Status=Inactive"));
    assert_eq!(open(&world, &reply).expect_err("the key is inactive"), SessionError::Ended);
}

// access 57
#[test]
fn a_token_is_padded_to_the_size_that_is_asked_for() {
    let mut world = World::new();
    for size in [0, 1_001, 4_096] {
        let reply = world.by_root(&format!("GetSessionToken MinimumSessionTokenSize={size}"));
        assert!((size..size + 400).contains(&element(&reply, "SessionToken").len()), "{size}");
        open(&world, &reply).expect("a session");
    }
    assert_eq!(world.refused("GetSessionToken MinimumSessionTokenSize=4097"), ErrorCode::ValidationError);
}

/// Whether somebody may read and write in a bucket that allows or denies everything to anna, or has no policy.
fn reads_and_writes(caller: &Caller, effect: Option<&str>) -> [bool; 2] {
    let policy = effect.map(|effect| {
        let text =
            trust("user/anna").replace("Allow", effect).replace(r#""sts:*""#, r#""s3:*","Resource":"*""#);
        Policy::parse(&text, PolicyKind::Bucket("b")).expect("a policy")
    });
    reads_and_writes_under(caller, policy.as_ref())
}

fn reads_and_writes_under(caller: &Caller, policy: Option<&Policy>) -> [bool; 2] {
    verdicts_under(caller, policy).map(|verdict| verdict == Verdict::Allow)
}

fn verdicts_under(caller: &Caller, policy: Option<&Policy>) -> [Verdict; 2] {
    let bucket = BucketAccess { policy, ..BucketAccess::default() };
    let policies = caller.policies(Some(&bucket));
    let context = Context::for_policies(&World::new().circumstances(caller), &policies);
    [Action::GetObject, Action::PutObject].map(|action| {
        let request = Request {
            principal: &caller.principal,
            action,
            resource: Resource::Object { bucket: "b", key: "k" },
            owner: &caller.principal.account().expect("signed").canonical,
            context: &&context,
            removes_version: None,
        };
        decide(&request, &policies).verdict
    })
}

// access 64
#[test]
fn a_federated_user_may_do_only_what_both_its_issuer_and_its_policy_allow() {
    let mut world = World::new();
    let federates = ALL.replace(r#""Action":"*""#, r#""Action":"sts:GetFederationToken""#);
    let (anna, admin, root) =
        (world.user("anna", Some(&federates)), world.user("admin", Some(ALL)), world.root());
    let (read, all) =
        ("PolicyArns.member.1.arn=arn:aws:iam::aws:policy/read-only", &*format!("Policy={ALL}"));
    for (issuer, policy, bucket, expected) in [
        (&*admin, read, None, [true, false]),
        (&root, read, None, [true, false]),
        (&*admin, "", None, [false, false]),
        (&root, "", None, [false, false]),
        (&*anna, all, None, [false, false]),
        (&*anna, read, Some("Allow"), [true, false]),
        (&*anna, "", Some("Allow"), [false, false]),
    ] {
        let reply = world.call(issuer, &format!("GetFederationToken Name=guest {policy}")).expect("allowed");
        assert_eq!(reads_and_writes(&caller(&world, &reply), bucket), expected, "{policy} {bucket:?}");
    }
    let tagged = "GetFederationToken Name=guest Tags.member.1.Key=team Tags.member.1.Value=red";
    assert_eq!(code(world.call(&anna, tagged)), Some(ErrorCode::AccessDenied));

    let reply = world.call(&anna, &format!("GetFederationToken Name=guest {all}")).expect("allowed");
    world.by_root(&format!("PutUserPolicy UserName=anna PolicyName=own PolicyDocument={ALL}"));
    let guest = caller(&world, &reply);
    assert_eq!([None, Some("Deny")].map(|bucket| reads_and_writes(&guest, bucket)), [[true; 2], [false; 2]]);
    world.by_root(&format!("CreateRole RoleName=r AssumeRolePolicyDocument={}", trust("root")));
    let assume = format!("AssumeRole RoleSessionName=sam RoleArn=arn:aws:iam::{ACCOUNT}:role/r");
    for text in ["ListUsers", "GetSessionToken", "GetFederationToken Name=other", &assume] {
        assert_eq!(code(world.call(&guest, text)), Some(ErrorCode::AccessDenied), "{text}");
    }
    let identity = world.call(&guest, "GetCallerIdentity").expect("can't be forbidden");
    assert_eq!(element(&identity, "Arn"), "arn:aws:sts::111111111111:federated-user/guest");
    assert_eq!(world.directory.name_of(&guest.principal.author_id()), element(&identity, "Arn"));
    let namesake = world.call(&admin, tagged).expect("allowed");
    assert_ne!(caller(&world, &namesake).principal.author_id(), guest.principal.author_id());

    world.level = FormatLevel::Four;
    assert_eq!(world.refused("GetFederationToken Name=guest"), ErrorCode::NotImplemented);
}

/// A bucket policy about everybody who meets a condition.
fn for_everybody(effect: &str, operator: &str, key: &str, value: &str) -> Policy {
    let statement = serde_json::json!({
        "Effect": effect, "Principal": "*", "Action": "s3:*", "Resource": "*",
        "Condition": { operator: { key: value } },
    });
    let text = serde_json::json!({ "Statement": statement }).to_string();
    Policy::parse(&text, PolicyKind::Bucket("b")).expect("a policy")
}

fn federate(world: &mut World, issuer: &Caller, parameters: &str) -> Arc<Caller> {
    let reply = world.call(issuer, &format!("GetFederationToken Name=guest {parameters}")).expect("allowed");
    caller(world, &reply)
}

// access 11, 64
#[test]
fn a_grant_to_everybody_does_not_lift_the_limits_of_a_federated_user() {
    let mut world = World::new();
    let anna = world.user("anna", Some(&ALL.replace(r#""Action":"*""#, r#""Action":"sts:*""#)));
    let grant = for_everybody("Allow", "StringEquals", "aws:PrincipalAccount", ACCOUNT);
    let (read, all) = ("arn:aws:iam::aws:policy/read-only", &*format!("Policy={ALL}"));
    for (policy, expected) in [
        (all, [true, true]),
        (&*format!("PolicyArns.member.1.arn={read}"), [true, false]),
        ("", [false, false]),
    ] {
        let guest = federate(&mut world, &anna, policy);
        assert_eq!(reads_and_writes_under(&guest, Some(&grant)), expected, "{policy}");
    }
    let reply = world.call(&anna, &format!("GetFederationToken Name=guest {all}")).expect("allowed");
    world.by_root(&format!("PutUserPermissionsBoundary UserName=anna PermissionsBoundary={read}"));
    assert_eq!(reads_and_writes_under(&caller(&world, &reply), Some(&grant)), [true, false]);
}

// access 64
#[test]
fn a_federated_user_meets_conditions_as_its_issuer_too() {
    let mut world = World::new();
    let (anna, root) = (world.user("anna", Some(ALL)), world.root());
    let ben = world.user("ben", Some(&ALL.replace(r#""Action":"*""#, r#""Action":"sts:*""#)));
    world.by_root("TagUser UserName=anna Tags.member.1.Key=team Tags.member.1.Value=red");
    let parameters = format!("Policy={ALL} Tags.member.1.Key=team Tags.member.1.Value=blue");
    let [of_anna, of_ben, of_root] =
        [&*anna, &*ben, &root].map(|issuer| federate(&mut world, issuer, &parameters));
    for (key, value, expected) in [
        ("aws:PrincipalArn", "*:user/anna", [false, true]),
        ("aws:userid", &*world.id_of(EntityKind::User, "anna"), [false, true]),
        ("aws:username", "anna", [false, true]),
        ("aws:PrincipalTag/team", "red", [false, true]),
        ("aws:PrincipalType", "User", [false, true]),
        ("aws:PrincipalArn", "*:root", [true, false]),
        ("aws:PrincipalArn", "*:federated-user/guest", [false, false]),
    ] {
        let denial = for_everybody("Deny", "StringLike", key, value);
        let reads = [&of_anna, &of_root].map(|guest| reads_and_writes_under(guest, Some(&denial))[0]);
        assert_eq!(reads, expected, "{key} {value}");
    }
    // Own uploads need no permission, so a Deny on the issuer must show even where nothing is allowed.
    let (powerless, denial) =
        (federate(&mut world, &anna, ""), for_everybody("Deny", "StringLike", "aws:username", "anna"));
    assert_eq!(verdicts_under(&powerless, Some(&denial))[0], Verdict::ExplicitDeny);
    let to_others = for_everybody("Allow", "StringNotEquals", "aws:username", "ben");
    assert_eq!(reads_and_writes_under(&of_ben, Some(&to_others)), [false; 2]);

    // The session's policy is about the federated user alone.
    let only_guests = ALL.replace("}}", r#","Condition":{"StringLike":{"aws:userid":"*:guest"}}}}"#);
    let guest = federate(&mut world, &anna, &format!("Policy={only_guests}"));
    assert_eq!(reads_and_writes_under(&guest, None), [true; 2]);
}
