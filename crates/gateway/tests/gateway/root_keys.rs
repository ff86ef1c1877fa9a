//! Which keys root can sign with: the node's own until the cluster has some, and then the cluster's alone.

use super::support::people::call;
use super::support::{Keys, Reply, World};
use esker_env::Clock as _;
use esker_iam::{IdentityKey, RootKey, RootKeys};
use esker_index::command::ChangeIdentities;
use esker_types::{FormatLevel, Timestamp};

fn keys(secret_key: &str) -> Keys {
    Keys { access_key: "admin".to_owned(), secret_key: secret_key.to_owned() }
}

async fn asked_by(world: &World, keys: &Keys) -> (u16, String) {
    let reply = world.get("/").signed_by(keys).send().await;
    (reply.status, reply.element("Code").unwrap_or_default().to_owned())
}

/// Makes these secrets, which all have the access key `admin`, the cluster's.
async fn agree_on(world: &World, known: u64, secrets: &[(&str, Option<Timestamp>)]) {
    let key = IdentityKey::new([7; 32]);
    let pairs = secrets.iter().enumerate().map(|(at, (secret, until))| {
        // The salt gives the id, which a pair keeps unless it is set a second time.
        let repeats = secrets[..at].iter().filter(|earlier| earlier.0 == *secret).count();
        let salt = secret.bytes().fold(u8::try_from(repeats).unwrap(), u8::wrapping_add);
        let mut pair = RootKey::seal("admin", secret, "a test", &key, [salt; 16]).unwrap();
        until.iter().for_each(|until| pair.end(*until));
        pair
    });
    world.metadata.apply(ChangeIdentities { known, changes: vec![RootKeys::new(pairs.collect()).row()] });
}

#[tokio::test]
async fn the_cluster_s_root_keys_take_the_place_of_a_node_s_own() {
    let world = World::newest().await;
    let (accepted, unknown) = ((200, String::new()), (403, "InvalidAccessKeyId".to_owned()));
    assert_eq!(asked_by(&world, &Keys::root()).await, accepted);
    assert_eq!(asked_by(&world, &keys("one")).await, unknown);

    let soon = world.clock.now().plus_millis(60_000);
    agree_on(&world, 0, &[("one", Some(soon)), ("two", None)]).await;
    for secret in ["one", "two"] {
        assert_eq!(asked_by(&world, &keys(secret)).await, accepted, "{secret}");
    }
    assert_eq!(asked_by(&world, &keys("three")).await, (403, "SignatureDoesNotMatch".to_owned()));
    assert_eq!(asked_by(&world, &Keys::root()).await, unknown);

    agree_on(&world, 1, &[("one", Some(world.clock.now())), ("two", None)]).await;
    assert_eq!(asked_by(&world, &keys("two")).await, accepted);
    assert_eq!(asked_by(&world.second().await, &keys("one")).await.0, 403, "its time is over");
    world.clock.set_local_lag(std::time::Duration::from_secs(3600));
    assert_eq!(asked_by(&world.second().await, &keys("one")).await.0, 403, "whatever the clocks show");
}

#[tokio::test]
async fn replaced_keys_command_nothing_before_a_node_has_reached_its_cluster() {
    let world = World::newest().await;
    agree_on(&world, 0, &[("new", None)]).await;
    world.metadata.cut_off();
    let restarted = world.second().await;
    let status = || restarted.get("/_esker/Status").send();
    let diagnosis = async {
        // Each waits for the cluster as long as the command may have, and is then admitted: this gateway has no node to ask.
        status().await.expect(400);
        status().await.expect(400);
        world.metadata.heal();
    };
    let (reset, ()) = tokio::join!(restarted.request("POST", "/_esker/ResetRootKeys").send(), diagnosis);
    reset.expect(403);
    status().await.expect(403);
}

/// Temporary keys of each kind that root can get.
async fn sessions_of(world: &World, root: &Keys) -> Vec<Reply> {
    let all = "PolicyArns.member.1.arn=arn:aws:iam::aws:policy/AdministratorAccess";
    let mut sessions = Vec::new();
    for action in ["GetSessionToken", &format!("GetFederationToken&Name=guest&{all}")] {
        sessions.push(call(world, &format!("Action={action}"), Some(root)).await.expect(200));
    }
    sessions
}

async fn expect_of(world: &World, sessions: &[Reply], status: u16) {
    world.objects.identities.look_now().await;
    for session in sessions {
        let request = world
            .get("/")
            .signed_by(&session.keys())
            .header("x-amz-security-token", session.element("SessionToken").unwrap());
        request.send().await.expect(status);
    }
}

#[tokio::test]
async fn a_session_of_root_ends_with_the_pair_that_obtained_it() {
    let world = World::newest().await;
    let of_own = sessions_of(&world, &Keys::root()).await;
    expect_of(&world, &of_own, 200).await;

    let soon = world.clock.now().plus_millis(60_000);
    agree_on(&world, 0, &[("replaced", Some(soon)), ("retired", None), ("new", None)]).await;
    expect_of(&world, &of_own, 403).await;
    let of_replaced = sessions_of(&world, &keys("replaced")).await;
    let of_retired = sessions_of(&world, &keys("retired")).await;
    let of_new = sessions_of(&world, &keys("new")).await;
    expect_of(&world, &of_retired, 200).await;

    agree_on(&world, 1, &[("replaced", Some(soon)), ("new", None)]).await;
    expect_of(&world, &of_retired, 403).await;
    expect_of(&world, &of_replaced, 200).await;
    world.clock.advance(std::time::Duration::from_secs(61));
    expect_of(&world, &of_replaced, 403).await;
    expect_of(&world, &of_new, 200).await;
}

#[tokio::test]
async fn keys_that_are_set_again_after_they_ended_revive_no_session() {
    let world = World::newest().await;
    agree_on(&world, 0, &[("first", None)]).await;
    let sessions = sessions_of(&world, &keys("first")).await;
    expect_of(&world, &sessions, 200).await;

    agree_on(&world, 1, &[("first", Some(world.clock.now())), ("first", None)]).await;
    expect_of(&world, &sessions, 403).await;
    expect_of(&world, &sessions_of(&world, &keys("first")).await, 200).await;
}

#[tokio::test]
async fn tokens_that_name_no_pair_end_when_the_upgrade_is_finished() {
    let world = World::start().await;
    world.metadata.raise_level_to(FormatLevel::Five);
    let sessions = sessions_of(&world, &Keys::root()).await;
    expect_of(&world, &sessions, 200).await;
    world.metadata.raise_level();
    expect_of(&world, &sessions, 403).await;
    expect_of(&world, &sessions_of(&world, &Keys::root()).await, 200).await;
}
