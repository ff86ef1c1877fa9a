//! Imported keys, and service keys outside the limit of two.

use super::samples::trust;
use super::world::{ACCOUNT, ALL, World, element};
use crate::{ErrorCode, RootKey, RootKeys, SessionError, Signer, session};
use esker_types::FormatLevel;

const SECRET: &str = "8-chars!";

fn import(user: &str, id: &str, more: &str) -> String {
    format!("ImportAccessKey UserName={user} AccessKeyId={id} SecretAccessKey={SECRET} {more}")
}

fn with_anna() -> World {
    let mut world = World::new();
    world.by_root("CreateUser UserName=anna");
    world.by_root(&format!("PutUserPolicy UserName=anna PolicyName=own PolicyDocument={ALL}"));
    world
}

// access 67
#[test]
fn a_repeated_import_changes_nothing_and_a_taken_id_is_refused() {
    let mut world = with_anna();
    let first = world.by_root(&import("anna", "app", "Status=Inactive"));
    assert_eq!(element(&first, "Created"), "true");
    let key = world.directory.access_key("app").expect("a key");
    assert!(!key.is_valid_at(world.now));
    assert_eq!(key.secret(&world.key).as_deref(), Some(SECRET));
    assert!(!format!("{first}{:?}", world.rows).contains(SECRET));

    world.by_root("CreateUser UserName=bob");
    let shop = element(&world.by_root("CreateAccount AccountName=shop"), "AccessKeyId");
    let root = RootKey::seal("admin", SECRET, "a test", &world.key, [1; 16]).expect("sealed");
    world.directory.apply(99, [RootKeys::new(vec![root]).row()]).expect("a valid row");
    let before = world.rows.clone();
    let again = world.by_root(&import("anna", "app", "Status=Active"));
    assert_eq!(["Created", "Status"].map(|name| element(&again, name)), ["false", "Inactive"]);
    for text in [
        import("anna", "app", "").replace(SECRET, "another-secret"),
        import("bob", "app", ""),
        import("anna", &shop, ""),
        import("anna", "admin", ""),
    ] {
        assert_eq!(world.refused(&text), ErrorCode::EntityAlreadyExists, "{text}");
    }
    assert_eq!(world.rows, before);
}

// access 67
#[test]
fn another_account_can_neither_reserve_an_id_nor_learn_that_it_is_taken() {
    let mut world = with_anna();
    world.by_root(&import("anna", "app", ""));
    let shop = element(&world.by_root("CreateAccount AccountName=shop"), "AccessKeyId");
    let (shop, before) = (world.caller(&shop), world.rows.clone());
    for id in ["free", "app"] {
        let error = world.call(&shop, &import("admin", id, "")).expect_err(id);
        assert!(error.code == ErrorCode::AccessDenied && error.message.contains("first account"), "{error}");
    }
    assert_eq!(world.rows, before);
}

// access 67
#[test]
fn a_bad_import_stores_nothing_and_never_quotes_the_secret() {
    let mut world = with_anna();
    let (before, root) = (world.rows.clone(), world.root());
    let long = "x".repeat(129);
    let ids = ["", "ab", "a,b", "müll", "a\tb", "ASIAABCDEFGHIJKLMNOP", "job/1", long.as_str()];
    let options = [
        "Status=off",
        "Service=yes",
        "Name=a\nb",
        "ExpirationDate=2030-01-01T00:00:00Z",
        "Service=true ExpirationDate=tomorrow",
        "Service=true ExpirationDate=2030-01-01T00:00:00Z DurationSeconds=900",
    ];
    let mut texts = Vec::from(ids.map(|id| import("anna", id, "")));
    texts.extend(options.map(|more| import("anna", "app", more)));
    texts.push(import("anna", "app", "").replace(SECRET, &SECRET[..7]));
    texts.push(import("anna", "app", "").replace(SECRET, &SECRET.repeat(129)));
    for text in texts {
        let error = world.call(&root, &text).expect_err(&text);
        assert!(error.code == ErrorCode::ValidationError && !error.message.contains(&SECRET[..7]), "{error}");
    }
    assert_eq!(world.rows, before);
}

// access 67
#[test]
fn an_import_needs_its_own_permission_and_that_for_new_keys() {
    for (actions, is_allowed) in [
        (r#""iam:*""#, false),
        (r#""esker:ImportAccessKey""#, false),
        (r#"["esker:ImportAccessKey","iam:CreateAccessKey"]"#, true),
    ] {
        let mut world = World::new();
        let own = format!("arn:aws:iam::{ACCOUNT}:user/anna");
        let policy = format!(r#"{{"Statement":{{"Effect":"Allow","Action":{actions},"Resource":"{own}"}}}}"#);
        let anna = world.user("anna", Some(&policy));
        world.by_root("CreateUser UserName=bob");
        let mut code = |user: &str| world.call(&anna, &import(user, "app", "")).err().map(|error| error.code);
        assert_eq!(code("bob"), Some(ErrorCode::AccessDenied), "{actions}");
        assert_eq!(code("anna"), (!is_allowed).then_some(ErrorCode::AccessDenied), "{actions}");
    }
}

// access 5
#[test]
fn service_keys_have_a_limit_of_their_own_and_go_with_their_user() {
    let mut world = World::new();
    world.user("anna", None);
    for _ in 0..99 {
        world.by_root("CreateAccessKey UserName=anna Service=true");
    }
    world.by_root(&format!("CreateAccessKey UserName=anna Policy={ALL}"));
    world.by_root(&import("anna", "app", ""));
    for more in ["", "Service=true"] {
        assert_eq!(world.refused(&format!("CreateAccessKey UserName=anna {more}")), ErrorCode::LimitExceeded);
        assert_eq!(world.refused(&import("anna", "other", more)), ErrorCode::LimitExceeded);
    }
    assert_eq!(element(&world.by_root(&import("anna", "app", "")), "Created"), "false");
    // As many inline policies as fit.
    let shortest = r#"{"Statement":{"Effect":"Deny","Action":"*","Resource":"*"}}"#;
    for number in 0..2_048 / shortest.len() {
        world.by_root(&format!("PutUserPolicy UserName=anna PolicyName=p{number} PolicyDocument={shortest}"));
    }
    world.by_root("DeleteUser UserName=anna Cascade=true");
    assert!(world.rows.keys().eq(["revocations/866"]), "{:?}", world.rows.keys());
}

// access 5, 59
#[test]
fn a_service_key_without_a_policy_and_its_sessions_change_no_identity() {
    let mut world = with_anna();
    world.by_root(&format!("CreateRole RoleName=r AssumeRolePolicyDocument={}", trust("root")));
    world.by_root(&format!("PutRolePolicy RoleName=r PolicyName=own PolicyDocument={ALL}"));
    world.by_root(&import("anna", "app", "Service=true"));
    let service = world.caller("app");
    let assume = format!("AssumeRole RoleSessionName=sam RoleArn=arn:aws:iam::{ACCOUNT}:role/r");
    let reply = world.call(&service, &assume).expect("anna may");
    let [key, token] = ["AccessKeyId", "SessionToken"].map(|name| element(&reply, name));
    let role = session(&world.directory, &world.key, &key, &token, world.now).expect("a session").caller;
    for caller in [service, role] {
        world.call(&caller, "ListUsers").expect("it reads what anna reads");
        for text in [
            "CreateAccessKey UserName=anna",
            "UpdateAccessKey UserName=anna AccessKeyId=app Status=Active",
            import("anna", "other", "").as_str(),
        ] {
            assert_eq!(world.call(&caller, text).expect_err(text).code, ErrorCode::AccessDenied, "{text}");
        }
    }
}

// access 59, 67
#[test]
fn importing_an_id_again_revives_no_session_or_job_of_the_deleted_key() {
    let mut world = with_anna();
    world.by_root(&import("anna", "app", "Service=true"));
    let service = world.caller("app");
    let reply = world.call(&service, "GetSessionToken").expect("needs no permission");
    let [key, token] = ["AccessKeyId", "SessionToken"].map(|name| element(&reply, name));
    let job = Signer::of(&service).expect("somebody signed");
    let state = |world: &World| {
        let opened = session(&world.directory, &world.key, &key, &token, world.now);
        (opened.err(), job.caller(&world.directory, world.now).is_some())
    };
    assert_eq!(state(&world), (None, true));
    world.by_root("DeleteAccessKey UserName=anna AccessKeyId=app");
    world.by_root(&import("anna", "app", "Service=true"));
    assert_eq!(state(&world), (Some(SessionError::Ended), false));
}

// access 5, 67
#[test]
fn level_4_gets_no_key_that_its_nodes_can_t_read() {
    let mut world = World { level: FormatLevel::Four, ..with_anna() };
    for more in ["Service=true", "Name=n", "Description=d"] {
        assert_eq!(
            world.refused(&format!("CreateAccessKey UserName=anna {more}")),
            ErrorCode::NotImplemented
        );
    }
    assert_eq!(world.refused(&import("anna", "app", "")), ErrorCode::NotImplemented);
    let long =
        ALL.replace(r#""Resource":"*""#, &format!(r#""Resource":"arn:aws:s3:::b/{}""#, "k".repeat(3_000)));
    let long = format!("CreateAccessKey UserName=anna Policy={long}");
    assert_eq!(world.refused(&long), ErrorCode::MalformedPolicyDocument);
    let limited = format!("CreateAccessKey UserName=anna Policy={ALL}");
    world.by_root(&limited);
    world.by_root(&limited);
    assert_eq!(world.refused(&limited), ErrorCode::LimitExceeded);
    world.level = FormatLevel::Five;
    world.by_root(&long);
}

/// Golden texts of format level 5.
#[test]
fn an_imported_key_is_stored_with_its_options_even_if_it_has_expired() {
    let mut world = with_anna();
    let options = "Service=true Name=n Description=d ExpirationDate=2026-06-01T12:00:00Z";
    world.by_root(&import("anna", "ci@example.com", options));
    let row = String::from_utf8_lossy(&world.rows["key/ci@example.com"]);
    let end = r#"","expires":1780315200,"service":true,"name":"n","description":"d","incarnation":"DBCDEGGHIJJLMNOM"}"#;
    assert!(row.ends_with(end), "{row}");
    assert!(!world.directory.access_key("ci@example.com").expect("a key").is_valid_at(world.now));
    let signer = serde_json::to_string(&Signer::of(&world.caller("ci@example.com"))).expect("JSON");
    assert_eq!(signer, r#"{"key":"ci@example.com,DBCDEGGHIJJLMNOM"}"#);
}
