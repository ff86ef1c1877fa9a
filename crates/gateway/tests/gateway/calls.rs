//! Calls of IAM and STS: each needs its permission, and concurrent changes all succeed.

use super::permissions::Scene;
use super::support::people::{account, call, put_policy, user};
use super::support::{Keys, World};
use esker_access::Action;
use esker_iam::Call;
use esker_index::command::CommandBody;
use esker_s3::auth::Service;
use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt};

/// Values of all parameters that name what a call is about.
fn subjects(key: &str) -> Vec<(&'static str, String)> {
    let arn = |name: &str| format!("arn:aws:iam::{}:{name}", account());
    let text = str::to_owned;
    vec![
        ("UserName", text("victim")),
        ("GroupName", text("group")),
        ("RoleName", text("role")),
        ("PolicyName", text("policy")),
        ("VirtualMFADeviceName", text("device")),
        ("Url", text("https://example.com")),
        ("AccessKeyId", text(key)),
        ("PolicyArn", arn("policy/policy")),
        ("PolicySourceArn", arn("user/victim")),
        ("SerialNumber", arn("mfa/device")),
        ("OpenIDConnectProviderArn", arn("oidc-provider/example.com")),
        ("RoleArn", arn("role/role")),
        ("RoleSessionName", text("session")),
        ("Name", text("guest")),
    ]
}

/// Calls that need no permission and can't be forbidden.
const FREE: [Action; 2] = [Action::GetCallerIdentity, Action::GetSessionToken];

// access 8, 24, 52, 53
#[tokio::test]
async fn every_call_of_iam_and_sts_needs_a_permission() {
    let scene = Scene::new().await;
    let victim = user(&scene.world, "victim").await;
    let trust = format!(
        r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Principal":{{"AWS":"arn:aws:iam::{}:user/victim"}},"Action":"sts:AssumeRole"}}]}}"#,
        account()
    );
    let role = format!("Action=CreateRole&RoleName=role&AssumeRolePolicyDocument={trust}");
    call(&scene.world, &role, Some(&Keys::root())).await.expect(200);

    let subjects = subjects(&victim.access_key);
    let before = scene.stored();
    let mut count = 0;
    for action in Action::ALL {
        let name = action.text().split_once(':').unwrap().1;
        let mut form = format!("Action={name}");
        if !["iam", "sts"].contains(&action.service()) || Call::parse(form.as_bytes()).is_err() {
            continue;
        }
        count += 1;
        // STS asks for the code of an MFA device if one is named, before it decides.
        let is_subject = |name: &str| action.service() == "iam" || name.starts_with("Role") || name == "Name";
        for (parameter, value) in subjects.iter().filter(|(name, _)| is_subject(name)) {
            let longer = format!("{form}&{parameter}={value}");
            if Call::parse(longer.as_bytes()).is_ok() {
                form = longer;
            }
        }
        for (who, keys) in scene.callers() {
            let reply = call(&scene.world, &form, keys).await;
            let expected = match keys {
                // Keys are neither needed nor of any use for it: it lacks its token.
                _ if *action == Action::AssumeRoleWithWebIdentity => (400, "ValidationError"),
                // Nor for this one, whose password needs HTTPS.
                _ if *action == Action::AssumeRoleWithLDAPIdentity => (400, "InvalidInput"),
                None => (403, "MissingAuthenticationToken"),
                Some(_) if FREE.contains(action) => (200, ""),
                Some(_) => (403, "AccessDenied"),
            };
            assert_eq!(reply.error(), expected, "{who}: {form}: {}", reply.text());
        }
    }
    assert!(count > 80, "{count} calls");
    assert_eq!(scene.stored(), before, "what is refused changes nothing");
}

// access 6
#[tokio::test]
async fn a_call_is_not_refused_for_what_another_gateway_has_just_changed() {
    let (first, root) = (World::newest().await, Keys::root());
    let second = first.second().await;
    let anna = user(&first, "anna").await;
    call(&second, "Action=ListUsers", Some(&anna)).await.expect(403);
    put_policy(&first, "anna", "Allow", "iam:ListUsers").await;
    call(&second, "Action=ListUsers", Some(&anna)).await.expect(200);

    call(&first, "Action=CreateUser&UserName=ben", Some(&root)).await.expect(200);
    call(&second, "Action=CreateAccessKey&UserName=ben", Some(&root)).await.expect(200);
}

// access 6
#[tokio::test]
async fn a_key_that_another_gateway_has_just_deleted_is_imported_again() {
    let (first, root) = (World::newest().await, Keys::root());
    let second = first.second().await;
    call(&first, "Action=CreateUser&UserName=anna", Some(&root)).await.expect(200);
    let import = "Action=ImportAccessKey&UserName=anna&AccessKeyId=annas-key&SecretAccessKey=12345678";
    for _ in 0..2 {
        let imported = call(&second, import, Some(&root)).await.expect(200);
        assert_eq!(imported.elements("Created"), ["true"]);
        let delete = "Action=DeleteAccessKey&UserName=anna&AccessKeyId=annas-key";
        call(&first, delete, Some(&root)).await.expect(200);
    }
}

/// Creates 100 users, ten at a time and spread over these gateways. Returns how many proposals that took.
async fn create_users(gateways: &[&World]) -> usize {
    gateways[0].metadata.raise_level();
    let clients = (0..10).map(|client| async move {
        for number in 0..10 {
            let form = format!("Action=CreateUser&UserName=u{client}-{number}");
            call(gateways[client % gateways.len()], &form, Some(&Keys::root())).await.expect(200);
        }
    });
    join_all(clients).await;
    gateways[0].objects.identities.look_now().await;
    let listed = call(gateways[0], "Action=ListUsers", Some(&Keys::root())).await.expect(200);
    assert_eq!(listed.elements("UserName").len(), 100);
    let applied = gateways[0].metadata.applied();
    applied.iter().filter(|(_, body)| matches!(body, CommandBody::Identity(_))).count()
}

// access 49
#[tokio::test]
async fn concurrent_changes_on_one_gateway_take_one_proposal_each() {
    assert_eq!(create_users(&[&World::start().await]).await, 100);
}

// access 49
#[tokio::test]
async fn concurrent_changes_on_several_gateways_all_succeed() {
    let first = World::start().await;
    let (second, third) = (first.second().await, first.second().await);
    // Each commit can defeat one proposal of each other gateway.
    assert!(create_users(&[&first, &second, &third]).await <= 300);
}

// access 49
#[tokio::test]
async fn waiting_changes_are_bounded_and_leave_room_for_other_calls() {
    let (world, root) = (&World::start().await, &Keys::root());
    world.metadata.raise_level();
    let held = world.metadata.proposals.lock().await;
    let create = |number| async move {
        loop {
            let reply = call(world, &format!("Action=CreateUser&UserName=u{number}"), Some(root)).await;
            // They may all be read at the same moment.
            if !reply.text().contains("Too many calls") {
                return reply;
            }
        }
    };
    let mut changes: FuturesUnordered<_> = (0..65).map(create).collect();
    let refused = changes.next().await.unwrap().expect(503);
    assert!(refused.text().contains("Too many changes"), "{}", refused.text());
    for form in ["Action=ListUsers", "Action=GetSessionToken"] {
        call(world, form, Some(root)).await.expect(200);
    }
    drop(held);
    while let Some(reply) = changes.next().await {
        reply.expect(200);
    }
}

// access 49
#[tokio::test]
async fn parameters_come_in_the_query_in_the_body_or_in_both() {
    let world = World::newest().await;
    let send = |method, query: &str, body: &str| {
        world.request(method, &format!("/?{query}")).body(body).to(Service::Iam)
    };
    for (method, query, body, name) in [
        ("GET", "Action=CreateUser&UserName=a%2Bb", "", "a+b"),
        ("POST", "Action=CreateUser&UserName=c", "", "c"),
        ("POST", "Action=CreateUser", "UserName=d", "d"),
        ("POST", "Action=CreateUser&UserName=e", "Action=CreateUser&UserName=e", "e"),
    ] {
        let reply = send(method, query, body).send().await.expect(200);
        assert_eq!(
            (reply.element("UserName"), reply.header("cache-control")),
            (Some(name), Some("no-store"))
        );
    }
    let contradicting = send("POST", "Action=GetUser&UserName=c", "UserName=d").send().await;
    assert_eq!(contradicting.error(), (400, "MalformedQueryString"));

    let exchange = format!(
        "Action=AssumeRoleWithWebIdentity&RoleSessionName=job&WebIdentityToken=no&RoleArn=arn:aws:iam::{}:role/r",
        account()
    );
    for (query, body, expected) in [
        (&*exchange, "", (400, "InvalidIdentityToken")),
        ("Action=ListUsers", "", (403, "MissingAuthenticationToken")),
        ("Action=ListUsers", &*exchange, (400, "MalformedQueryString")),
    ] {
        assert_eq!(send("POST", query, body).send_anonymously().await.error(), expected, "{query} {body}");
    }
}
