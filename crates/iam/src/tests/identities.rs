//! Users, groups, policies and keys, as administrators change them.

use super::samples::trust;
use super::world::{ACCOUNT, ALL, World, element};
use crate::seal::Purpose;
use crate::totp::Code;
use crate::{Caller, ErrorCode, session};
use esker_access::{Action, Context, EntityKind, Resource, decide};

fn may(caller: &Caller, action: Action) -> bool {
    let account = caller.principal.account().expect("signed");
    let request = esker_access::Request {
        principal: &caller.principal,
        action,
        resource: Resource::Object { bucket: "b", key: "k" },
        owner: &account.canonical,
        context: &&Context::default(),
        removes_version: None,
    };
    decide(&request, &caller.policies(None)).is_allowed()
}

// access 6, 9
#[test]
fn a_change_of_policies_counts_at_once() {
    let mut world = World::new();
    let anna = world.user("anna", None);
    let key = world.rows.keys().find_map(|name| name.strip_prefix("key/")).expect("a key").to_owned();
    assert!(!may(&anna, Action::GetObject));
    let read = "PolicyArn=arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess";
    for (text, reads, writes) in [
        (&*format!("AttachUserPolicy UserName=anna {read}"), true, false),
        ("CreateGroup GroupName=staff", true, false),
        (&format!("PutGroupPolicy GroupName=staff PolicyName=all PolicyDocument={ALL}"), true, false),
        ("AddUserToGroup GroupName=staff UserName=anna", true, true),
        (
            &format!(
                "PutUserPermissionsBoundary UserName=anna {}",
                read.replace("PolicyArn", "PermissionsBoundary")
            ),
            true,
            false,
        ),
        ("DeleteUserPermissionsBoundary UserName=anna", true, true),
        ("RemoveUserFromGroup GroupName=staff UserName=anna", true, false),
        (&format!("DetachUserPolicy UserName=anna {read}"), false, false),
    ] {
        world.by_root(text);
        let anna = world.caller(&key);
        assert_eq!((may(&anna, Action::GetObject), may(&anna, Action::PutObject)), (reads, writes), "{text}");
    }
}

// access 4
#[test]
fn names_are_unique_ignoring_case_and_keep_it() {
    let mut world = World::new();
    world.by_root("CreateUser UserName=Anna Path=/a/");
    assert_eq!(world.refused("CreateUser UserName=ANNA Path=/b/"), ErrorCode::EntityAlreadyExists);
    assert_eq!(
        element(&world.by_root("GetUser UserName=anna"), "Arn"),
        "arn:aws:iam::111111111111:user/a/Anna"
    );
    world.by_root("CreateUser UserName=bob");
    assert_eq!(world.refused("UpdateUser UserName=bob NewUserName=anna"), ErrorCode::EntityAlreadyExists);
    let id = world.id_of(EntityKind::User, "anna");
    world.by_root("UpdateUser UserName=anna NewUserName=ANNA");
    world.by_root("UpdateUser UserName=anna NewUserName=carla NewPath=/");
    world.by_root("UpdateUser UserName=bob NewUserName=anna");
    assert_eq!(world.id_of(EntityKind::User, "carla"), id);
    assert_ne!(world.id_of(EntityKind::User, "anna"), id);
}

// access 4
#[test]
fn a_role_trusts_a_person_and_not_a_name() {
    let mut world = World::new();
    let create = format!("CreateRole RoleName=r AssumeRolePolicyDocument={}", trust("user/anna"));
    assert_eq!(world.refused(&create), ErrorCode::MalformedPolicyDocument);
    world.by_root("CreateUser UserName=anna");
    world.by_root(&create);
    let id = world.id_of(EntityKind::User, "anna");
    let shown = |world: &mut World| element(&world.by_root("GetRole RoleName=r"), "AssumeRolePolicyDocument");
    assert!(shown(&mut world).contains("user%2Fanna"));
    world.by_root("UpdateUser UserName=anna NewUserName=ann");
    assert!(shown(&mut world).contains("user%2Fann%22"));
    world.by_root("DeleteUser UserName=ann");
    world.by_root("CreateUser UserName=ann");
    assert!(shown(&mut world).contains(&id));
}

// access 52
#[test]
fn nothing_is_deleted_while_something_is_attached() {
    let mut world = World::new();
    let policy = format!("PolicyArn=arn:aws:iam::{ACCOUNT}:policy/p");
    world.by_root(&format!("CreatePolicy PolicyName=p PolicyDocument={ALL}"));
    world.user("anna", Some(ALL));
    world.by_root("CreateGroup GroupName=staff");
    world.by_root("AddUserToGroup GroupName=staff UserName=anna");
    world.by_root(&format!("AttachUserPolicy UserName=anna {policy}"));
    world.by_root(&format!("CreatePolicyVersion {policy} PolicyDocument={ALL}"));
    let key = world.rows.keys().find_map(|name| name.strip_prefix("key/")).expect("a key").to_owned();
    assert_eq!(world.refused("DeleteGroup GroupName=staff"), ErrorCode::DeleteConflict);
    for step in [
        &*format!("DetachUserPolicy UserName=anna {policy}"),
        "DeleteUserPolicy UserName=anna PolicyName=own",
        &format!("DeleteAccessKey UserName=anna AccessKeyId={key}"),
        "RemoveUserFromGroup GroupName=staff UserName=anna",
    ] {
        assert_eq!(world.refused("DeleteUser UserName=anna"), ErrorCode::DeleteConflict, "before {step}");
        assert_eq!(world.refused(&format!("DeletePolicy {policy}")), ErrorCode::DeleteConflict);
        world.by_root(step);
    }
    assert_eq!(
        world.refused(&format!("DeletePolicyVersion {policy} VersionId=v1")),
        ErrorCode::DeleteConflict
    );
    for step in [
        &*format!("DeletePolicyVersion {policy} VersionId=v2"),
        &format!("DeletePolicy {policy}"),
        "DeleteUser UserName=anna",
        "DeleteGroup GroupName=staff",
    ] {
        world.by_root(step);
    }
    assert!(world.rows.keys().eq(["revocations/866"]), "{:?}", world.rows);
}

// access 5, 52
#[test]
fn keys_are_shown_once_and_counted() {
    let mut world = World::new();
    world.by_root("CreateUser UserName=anna");
    let reply = world.by_root("CreateAccessKey UserName=anna");
    let (id, secret) = (element(&reply, "AccessKeyId"), element(&reply, "SecretAccessKey"));
    assert_eq!((id.len(), secret.len()), (20, 40));
    let key = world.directory.access_key(&id).expect("a key");
    assert_eq!(key.secret(&world.key).as_deref(), Some(&*secret));
    assert!(!format!("{:?}{:?}", world.rows, world.directory).contains(&secret));
    world.by_root("CreateAccessKey UserName=anna");
    assert_eq!(world.refused("CreateAccessKey UserName=anna"), ErrorCode::LimitExceeded);
    world.by_root(&format!("UpdateAccessKey UserName=anna AccessKeyId={id} Status=Inactive"));
    assert!(!world.directory.access_key(&id).expect("a key").is_valid_at(world.now));
    world.by_root("CreateUser UserName=bob");
    assert_eq!(
        world.refused(&format!("DeleteAccessKey UserName=bob AccessKeyId={id}")),
        ErrorCode::NoSuchEntity
    );
}

// access 5
#[test]
fn the_key_of_a_service_never_does_more_than_its_policy() {
    let mut world = World::new();
    world.user("anna", Some(ALL));
    let read = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["s3:Get*","iam:*"],"Resource":"*"}}"#;
    let reply = world.by_root(&format!("CreateAccessKey UserName=anna Policy={read} DurationSeconds=900"));
    let id = element(&reply, "AccessKeyId");
    let service = world.caller(&id);
    assert!(may(&service, Action::GetObject) && !may(&service, Action::PutObject));
    world.call(&service, "GetUser").expect("its policy lets it read");
    let code = world.call(&service, "CreateUser UserName=eve").expect_err("it makes nobody").code;
    assert_eq!(code, ErrorCode::AccessDenied);
    let key = world.directory.access_key(&id).expect("a key");
    assert!(
        key.is_valid_at(world.now.plus_millis(899_999)) && !key.is_valid_at(world.now.plus_millis(900_000))
    );
    assert_eq!(
        world.refused("CreateAccessKey UserName=anna DurationSeconds=900"),
        ErrorCode::ValidationError
    );
}

// access 34
#[test]
fn inline_policies_share_one_limit() {
    let mut world = World::new();
    world.by_root("CreateUser UserName=anna");
    let names: String = (0..70).map(|number| format!("\"s3:GetObject{number}\",")).collect();
    let policy = ALL.replace("\"*\",\"Resource", &format!("[{names}\"*\"],\"Resource"));
    let put = |name: &str| format!("PutUserPolicy UserName=anna PolicyName={name} PolicyDocument={policy}");
    world.by_root(&put("a"));
    world.by_root(&put("A"));
    assert_eq!(world.refused(&put("b")), ErrorCode::LimitExceeded);
    world.by_root("DeleteUserPolicy UserName=anna PolicyName=a");
    world.by_root(&put("b"));
}

// access 50, 51
#[test]
fn what_is_wrong_is_named() {
    let mut world = World::new();
    world.by_root("CreateUser UserName=anna");
    for (text, code) in [
        ("GetUser UserName=nobody", ErrorCode::NoSuchEntity),
        ("CreateUser", ErrorCode::ValidationError),
        ("CreateUser UserName=a/b", ErrorCode::ValidationError),
        ("CreateUser UserName=b Path=team", ErrorCode::ValidationError),
        ("CreateUser UserName=b PermissionsBoundary=arn:aws:iam::aws:policy/x", ErrorCode::NoSuchEntity),
        ("ListUsers MaxItems=0", ErrorCode::ValidationError),
        ("PutUserPolicy UserName=anna PolicyName=p PolicyDocument={}", ErrorCode::MalformedPolicyDocument),
        ("GetPolicy PolicyArn=p", ErrorCode::InvalidInput),
        ("GetPolicy PolicyArn=arn:aws:iam::222222222222:policy/p", ErrorCode::AccessDenied),
        ("GetLoginProfile UserName=anna", ErrorCode::NoSuchEntity),
        ("DeleteVirtualMFADevice SerialNumber=arn:aws:iam::111111111111:mfa/phone", ErrorCode::NoSuchEntity),
        ("CreateAccessKey", ErrorCode::ValidationError),
    ] {
        assert_eq!(world.refused(text), code, "{text}");
    }
}

// access 52, 53; object-api 13
#[test]
fn a_device_proves_who_calls_once_for_each_code() {
    let mut world = World::new();
    let anna = world.user("anna", Some(ALL));
    let reply = world.by_root("CreateVirtualMFADevice VirtualMFADeviceName=phone");
    let device = element(&reply, "SerialNumber");
    let id = world.id_of(EntityKind::MfaDevice, "phone");
    let code = |world: &World, step: u64| {
        let device =
            world.directory.entity(&id).and_then(|entity| entity.device()).expect("a device").clone();
        let seed = world.key.open(Purpose::Device, &id, &device.seed).expect("sealed with the key");
        Code::of(&seed, world.now.seconds() / 30 + step).to_string()
    };
    let enable = |first: &str, second: &str| {
        format!(
            "EnableMFADevice UserName=anna SerialNumber={device} AuthenticationCode1={first} AuthenticationCode2={second}"
        )
    };
    let (now, next) = (code(&world, 0), code(&world, 1));
    assert_eq!(world.refused(&enable(&next, &now)), ErrorCode::InvalidAuthenticationCode);
    world.by_root(&enable(&now, &next));
    assert_eq!(world.refused(&enable(&now, &next)), ErrorCode::EntityAlreadyExists);
    assert_eq!(
        world.refused(&format!("DeleteVirtualMFADevice SerialNumber={device}")),
        ErrorCode::DeleteConflict
    );

    world.now = world.now.plus_millis(60_000);
    let prove = format!("GetSessionToken SerialNumber={device} TokenCode={}", code(&world, 0));
    let reply = world.call(&anna, &prove).expect("the right code");
    assert_eq!(world.call(&anna, &prove).expect_err("it was used").code, ErrorCode::AccessDenied);
    let [key, token] = ["AccessKeyId", "SessionToken"].map(|name| element(&reply, name));
    let session = session(&world.directory, &world.key, &key, &token, world.now).expect("a session");
    world.call(&session.caller, "ListUsers").expect("keys that were made with MFA may call IAM");
    is_deleted_whole_or_not_at_all(world);
}

/// The user `anna` has a key, an inline policy and an MFA device.
fn is_deleted_whole_or_not_at_all(mut world: World) {
    const DELETE: &str = "DeleteUser UserName=anna Cascade=true";
    world.by_root("AttachUserPolicy UserName=anna PolicyArn=arn:aws:iam::aws:policy/read-only");
    world.by_root("CreateGroup GroupName=staff");
    world.by_root("AddUserToGroup UserName=anna GroupName=staff");
    for lacked in [
        "DeleteUser",
        "DeleteAccessKey",
        "DeleteUserPolicy",
        "DetachUserPolicy",
        "RemoveUserFromGroup",
        "DeactivateMFADevice",
    ] {
        let policy =
            format!(r#"{{"Statement":{{"Effect":"Allow","NotAction":"iam:{lacked}","Resource":"*"}}}}"#);
        let caller = world.user(lacked, Some(&policy));
        let error = world.call(&caller, DELETE).expect_err(lacked);
        assert!(error.code == ErrorCode::AccessDenied && error.message.contains(lacked), "{error}");
    }
    let id = world.id_of(EntityKind::User, "anna");
    world.by_root(DELETE);
    let names_her = |(name, value): &(&String, &bytes::Bytes)| {
        name.contains(&id) || String::from_utf8_lossy(value).contains(&id)
    };
    assert_eq!(world.rows.iter().find(names_her), None);
}

// object-api 13, 15, 18
#[test]
fn a_code_is_used_for_one_thing() {
    let mut world = World::new();
    let device = element(&world.by_root("CreateVirtualMFADevice VirtualMFADeviceName=phone"), "SerialNumber");
    let id = world.id_of(EntityKind::MfaDevice, "phone");
    let seed = world.directory.entity(&id).and_then(|entity| entity.device()).expect("a device").seed.clone();
    let seed = world.key.open(Purpose::Device, &id, &seed).expect("sealed with the key");
    let code = |world: &World, step: u64| Code::of(&seed, world.now.seconds() / 30 + step).to_string();
    let (first, second) = (code(&world, 0), code(&world, 1));
    world.by_root(&format!(
        "EnableMFADevice SerialNumber={device} AuthenticationCode1={first} AuthenticationCode2={second}"
    ));
    // How many rows change.
    let uses = |world: &mut World, proof: &str, purpose: &str| {
        let (root, now) = (world.root().principal, world.now);
        let changes = world.directory.use_mfa_code(&world.key, &root, proof, purpose.as_bytes(), now)?;
        let (count, version) = (changes.len(), world.directory.version() + 1);
        world.directory.apply(version, changes).expect("they fit");
        Some(count)
    };
    world.now = world.now.plus_millis(60_000);
    let proof = format!("{device} {}", code(&world, 0));
    assert_eq!(uses(&mut world, &format!("{device} 12345"), "a"), None);
    assert_eq!(uses(&mut world, &proof.replace("phone", "other"), "a"), None);
    assert_eq!(uses(&mut world, &proof, "a"), Some(1));
    assert_eq!(uses(&mut world, &proof, "b"), None, "it is used up");
    let next = format!("{device} {}", code(&world, 1));
    assert_eq!(uses(&mut world, &next, "b"), Some(1));
    world.now = world.now.plus_millis(90_000);
    assert_eq!(uses(&mut world, &proof, "a"), Some(0), "its reply was lost");
    world.now = world.now.plus_millis(1_000);
    assert_eq!(uses(&mut world, &proof, "a"), None, "it is too late");
    let anna = world.user("anna", Some(ALL)).principal.clone();
    let theirs = format!("{device} {}", code(&world, 0));
    let stolen = world.directory.use_mfa_code(&world.key, &anna, &theirs, b"a", world.now);
    assert_eq!(stolen, None, "the device is root's");
}

// access 9, 18
#[test]
fn a_simulation_decides_as_requests_are_decided() {
    let mut world = World::new();
    world.user("anna", Some(&ALL.replace("\"*\",\"Resource", "\"s3:Get*\",\"Resource")));
    world.user("bob", None);
    let mut decided = |action: &str, more: &str| {
        let text = format!(
            "SimulatePrincipalPolicy PolicySourceArn=arn:aws:iam::{ACCOUNT}:user/anna ActionNames.member.1={action} \
             ResourceArns.member.1=arn:aws:s3:::b/k{more}"
        );
        let reply = world.by_root(&text);
        let policy = reply.contains("SourcePolicyId").then(|| element(&reply, "SourcePolicyId"));
        (element(&reply, "EvalDecision"), policy.unwrap_or_default())
    };
    let mut check = |action: &str, more: &str, decision: &str, policy: &str| {
        assert_eq!(decided(action, more), (decision.to_owned(), policy.to_owned()), "{action}{more}");
    };
    check("s3:GetObject", "", "allowed", "own");
    check("s3:PutObject", "", "implicitDeny", "");
    let bucket = r#" ResourcePolicy={"Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111111111111:user/anna"},"Action":"s3:PutObject","Resource":"arn:aws:s3:::b/*"},{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::b/*"}]}"#;
    check("s3:PutObject", bucket, "allowed", "ResourcePolicy");
    check("s3:GetObject", bucket, "explicitDeny", "ResourcePolicy");
    let as_bob = format!("{bucket} CallerArn=arn:aws:iam::{ACCOUNT}:user/bob");
    check("s3:PutObject", &as_bob, "implicitDeny", "");
    check("s3:GetObjectAcl", &as_bob, "allowed", "own");
    check("s3:GetObject", &format!(" ResourceOwner=arn:aws:iam::{ACCOUNT}:root"), "allowed", "own");
    check("s3:GetObject", " ResourceOwner=arn:aws:iam::222222222222:root", "implicitDeny", "");
    let boundary = format!(
        " PermissionsBoundaryPolicyInputList.member.1={}",
        ALL.replace("\"*\",\"Resource", "\"s3:List*\",\"Resource")
    );
    check("s3:GetObject", &boundary, "implicitDeny", "");
}

// access 6
#[test]
fn versions_that_share_a_key_each_have_their_own_caller() {
    let mut world = World::new();
    world.user("anna", Some(ALL));
    let key = element(&world.by_root("ListAccessKeys UserName=anna"), "AccessKeyId");
    let before = world.clone();
    world.by_root("DeleteUserPolicy UserName=anna PolicyName=own");
    let policies = [&before, &world, &before, &world].map(|world| world.caller(&key).identity.len());
    assert_eq!(policies, [1, 0, 1, 0]);
}

// access 33
#[test]
fn a_grant_can_be_removed_from_an_old_policy_that_has_a_key_without_a_value() {
    let put_inline = "PutUserPolicy UserName=anna PolicyName=p PolicyDocument";
    let put_version =
        &*format!("CreatePolicyVersion PolicyArn=arn:aws:iam::{ACCOUNT}:policy/p PolicyDocument");
    let (on_all, to_root) = (r#""Resource":"*""#, &*format!(r#""Principal":{{"AWS":"{ACCOUNT}"}}"#));
    for (create, replace, target) in [
        (put_inline, put_inline, on_all),
        ("CreatePolicy PolicyName=p PolicyDocument", put_version, on_all),
        (
            "CreateRole RoleName=r AssumeRolePolicyDocument",
            "UpdateAssumeRolePolicy RoleName=r PolicyDocument",
            to_root,
        ),
    ] {
        let allow = format!(r#""Effect":"Allow","Action":"sts:AssumeRole",{target}"#);
        let only = |key: &str| format!(r#"{{{allow},"Condition":{{"StringEquals":{{"{key}":"x"}}}}}}"#);
        let policy = |statements: String| format!(r#"{{"Version":"2012-10-17","Statement":[{statements}]}}"#);
        let mut world = World::new();
        world.by_root("CreateUser UserName=anna");
        world.by_root(&format!("{create}={}", policy(format!("{},{{{allow}}}", only("aws:UserAgent")))));
        // As an earlier release would have stored it.
        let rows = world.rows.iter().filter_map(|(name, row)| {
            let row = std::str::from_utf8(row).ok().filter(|row| row.contains("aws:UserAgent"))?;
            Some((name.clone(), Some(bytes::Bytes::from(row.replace("aws:UserAgent", "aws:SourceVpc")))))
        });
        let (version, rows) = (world.directory.version() + 1, rows.collect::<Vec<_>>());
        world.directory.apply(version, rows).expect("it loads");

        let another_mistake = format!("{replace}={}", policy(only("aws:SourceVpce")));
        assert_eq!(world.refused(&another_mistake), ErrorCode::MalformedPolicyDocument);
        world.by_root(&format!("{replace}={}", policy(only("aws:SourceVpc"))));
    }
}
