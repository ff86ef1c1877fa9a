//! The removal of accounts.

use super::samples::trust;
use super::world::{ALL, World, element};
use crate::{Caller, ErrorCode, SessionError, session};
use esker_access::{AccountId, PublicAccessBlock};
use esker_types::FormatLevel;

const DELETE: &str = "DeleteAccount AccountName=shop";

/// Creates the account `shop`, and returns its root.
fn shop(world: &mut World) -> Caller {
    let id = element(&world.by_root("CreateAccount AccountName=shop"), "AccountId");
    let id = AccountId::parse(&id).expect("12 digits");
    Caller::root(world.directory.account(id).expect("it exists").clone())
}

// access 66
#[test]
fn the_refusal_to_remove_an_account_names_what_is_left() {
    let mut world = World::new();
    let root = shop(&mut world);
    let groups = ('a'..='k').map(|name| format!("CreateGroup GroupName={name}"));
    for text in groups.chain([
        format!("CreateRole RoleName=reader AssumeRolePolicyDocument={}", trust("root")),
        format!("CreatePolicy PolicyName=p PolicyDocument={ALL}"),
        "CreateOpenIDConnectProvider Url=https://id.test".to_owned(),
    ]) {
        world.call(&root, &text).expect(&text);
    }
    assert_eq!(
        world.call(&world.root(), DELETE).expect_err("it is not empty").to_string(),
        "DeleteConflict: The account shop is not empty. Users: admin. Groups: a, b, c, d, e, f, g, h, i, j and more. \
         Roles: reader. Policies: p. Providers: id.test."
    );
    assert_eq!(world.call(&root, DELETE).expect_err("it is not the first").code, ErrorCode::AccessDenied);
    assert_eq!(world.refused("DeleteAccount AccountName=root"), ErrorCode::InvalidInput);
    assert_eq!(world.refused("DeleteAccount AccountName=lab"), ErrorCode::NoSuchEntity);
}

// access 66
#[test]
fn a_removed_account_leaves_only_a_mark_which_retires_its_id() {
    let mut world = World::new();
    let root = shop(&mut world);
    let id = root.principal.account().expect("signed").id;
    for text in
        ["DeleteUser UserName=admin Cascade=true", "CreateVirtualMFADevice VirtualMFADeviceName=phone"]
    {
        world.call(&root, text).expect(text);
    }
    let block = world.directory.public_access_row(id, Some(PublicAccessBlock::default()));
    world.directory.apply(world.directory.version() + 1, [block]).expect("a valid row");
    let keys = world.by_root("RecoverAccount AccountName=shop");
    let [key, token] = ["AccessKeyId", "SessionToken"].map(|name| element(&keys, name));
    let opened = |world: &World| session(&world.directory, &world.key, &key, &token, world.now).map(drop);
    assert_eq!(opened(&world), Ok(()));

    assert_eq!(
        World { level: FormatLevel::Four, ..world.clone() }.refused(DELETE),
        ErrorCode::NotImplemented
    );
    world.by_root(DELETE);
    let rows: Vec<_> = world.rows.iter().map(|(name, value)| (name.clone(), value.to_vec())).collect();
    assert_eq!(rows, [(format!("removed-account/{id}"), br#"{"version":1}"#.to_vec())]);
    assert_eq!(world.directory.public_access(id), None);
    world.call(&root, "CreateUser UserName=late").expect_err("it was authenticated before the removal");

    // The same random bytes as at first.
    assert_eq!(
        World { calls: 0, ..world.clone() }.refused("CreateAccount AccountName=shop"),
        ErrorCode::ServiceFailure
    );
    let namesake = shop(&mut world);
    assert_ne!(namesake.principal.account().expect("signed").id, id);
    assert_eq!(opened(&world), Err(SessionError::Ended));
}
