//! Undo jobs and their permissions (undo 13 to 15), history settings and the timeline.

use crate::support::people::{call, put_document, put_policy, user, user_with};
use crate::support::{Fault, Keys, Reply, World, ask_until, parsed};
use esker_index::command::{CommandBody, SetUndoState, UndoCommand};
use esker_index::records::UndoState;
use esker_types::FormatLevel;
use serde_json::{Value, json};
use std::time::Duration;

/// A bucket that was empty at change 1, and has these keys now.
async fn world(keys: impl IntoIterator<Item = impl std::fmt::Display>) -> World {
    let world = World::with_bucket_at(FormatLevel::NEWEST, Some("Enabled")).await;
    for key in keys {
        world.put(&format!("/bucket/{key}"), "new").send().await.expect(200);
    }
    world
}

async fn act(world: &World, keys: &Keys, action: &str) -> Reply {
    world.request("POST", &format!("/bucket?esker-jobs=&action={action}")).signed_by(keys).send().await
}

/// A job, once it has stopped running.
async fn stopped(world: &World, id: u64) -> Value {
    let show = || async { parsed(world.get(&format!("/bucket?esker-jobs=&id={id}")).send().await) };
    ask_until(show, |job| job["state"] != "running").await
}

/// Lets a user list everything, and delete the keys that match a pattern.
async fn allow_deletes(world: &World, name: &str, keys: &str) {
    let policy = json!({ "Statement": [
        { "Effect": "Allow", "Action": "s3:List*", "Resource": "*" },
        { "Effect": "Allow", "Action": "s3:DeleteObject", "Resource": format!("arn:aws:s3:::bucket/{keys}") },
    ]});
    put_document(world, name, policy).await;
}

/// Starts job 1, which a full disk pauses after so many batches.
async fn start_paused(world: &World, keys: &Keys, batches: usize) {
    world.metadata.after(1 + batches, Fault::Full);
    act(world, keys, "start&to=1").await.expect(200);
    let job = stopped(world, 1).await;
    assert!(job["state"] == "paused" && job["reason"].is_string(), "{job}");
}

#[tokio::test]
async fn each_batch_needs_the_permissions_that_the_creator_has_then() {
    let world = world(100..202).await;
    let anna = user_with(&world, "anna", "s3:*").await;
    start_paused(&world, &anna, 1).await;
    put_policy(&world, "anna", "Allow", "s3:ListBucketVersions").await;
    act(&world, &Keys::root(), "resume&id=1").await.expect(200);
    let job = stopped(&world, 1).await;
    assert!(job["state"] == "done" && job["deleted"] == 100 && job["denied"] == 2, "{job}");
    world.get("/bucket/199").send().await.expect(404);
    world.get("/bucket/200").send().await.expect(200);
    let skipped = parsed(world.get("/bucket?esker-jobs=&id=1&skipped=&after=200").send().await);
    assert_eq!(skipped, json!({ "skipped": [{ "key": "201", "why": "denied" }], "next": null }));

    assert_eq!(act(&world, &anna, "reverse&id=1").await.error(), (403, "AccessDenied"));
    allow_deletes(&world, "anna", "*").await;
    act(&world, &anna, "reverse&id=1").await.expect(200);
    assert_eq!(stopped(&world, 2).await["denied"], 100, "a reversal needs permissions like any job");
}

#[tokio::test]
async fn a_job_stops_with_its_creators_key_and_goes_on_with_a_new_one() {
    let (world, root) = (world(["a"]).await, Keys::root());
    let (anna, ben) = (user(&world, "anna").await, user(&world, "ben").await);
    allow_deletes(&world, "anna", "*").await;
    put_policy(&world, "ben", "Allow", "s3:ListBucketVersions").await;
    start_paused(&world, &anna, 0).await;
    assert_eq!(act(&world, &ben, "cancel&id=1").await.error(), (403, "AccessDenied"));
    act(&world, &anna, "pause&id=1").await.expect(200);

    put_policy(&world, "anna", "Allow", "s3:*").await;
    let disable =
        format!("Action=UpdateAccessKey&UserName=anna&Status=Inactive&AccessKeyId={}", anna.access_key);
    call(&world, &disable, Some(&root)).await.expect(200);
    act(&world, &root, "resume&id=1").await.expect(200);
    assert!(stopped(&world, 1).await["reason"].as_str().unwrap().contains("no longer valid"));
    world.get("/bucket/a").send().await.expect(200);

    let key = call(&world, "Action=CreateAccessKey&UserName=anna", Some(&root)).await.expect(200);
    act(&world, &key.keys(), "resume&id=1").await.expect(200);
    assert_eq!(stopped(&world, 1).await["deleted"], 1);
}

#[tokio::test]
async fn a_user_who_may_list_one_folder_undoes_and_sees_only_that() {
    let world = world(["anna/a", "ben/b"]).await;
    let anna = user(&world, "anna").await;
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::bucket/anna/*" },
        { "Effect": "Allow", "Action": "s3:List*", "Resource": "*", "Condition": { "StringLike": { "s3:prefix": "anna/*" } } },
    ]});
    put_document(&world, "anna", policy).await;
    start_paused(&world, &Keys::root(), 0).await;
    act(&world, &anna, "start&to=1").await.expect(403);
    act(&world, &anna, "start&to=1&prefix=anna%2F").await.expect(200);
    assert_eq!(stopped(&world, 2).await["deleted"], 1);
    world.get("/bucket?esker-jobs=&id=1&skipped=&prefix=anna%2F").signed_by(&anna).send().await.expect(404);
}

#[tokio::test]
async fn only_a_user_who_may_change_something_under_the_prefix_starts_a_job() {
    let world = world(["anna/a", "ben/b"]).await;
    let anna = user_with(&world, "anna", "s3:List*").await;
    assert_eq!(act(&world, &anna, "start&to=1").await.error(), (403, "AccessDenied"));
    world.get("/bucket?esker-diff=&from=1").signed_by(&anna).send().await.expect(200);
    allow_deletes(&world, "anna", "anna/*").await;
    assert_eq!(act(&world, &anna, "start&to=1&prefix=ben%2F").await.error(), (403, "AccessDenied"));
    act(&world, &anna, "start&to=1").await.expect(200);
    let job = stopped(&world, 1).await;
    assert!(job["deleted"] == 1 && job["denied"] == 1, "{job}");
}

#[tokio::test]
async fn the_jobs_of_one_user_do_not_push_out_those_of_another() {
    let world = world(["a"]).await;
    let anna = user(&world, "anna").await;
    allow_deletes(&world, "anna", "*").await;
    act(&world, &Keys::root(), "start&to=1").await.expect(200);
    stopped(&world, 1).await;
    for id in 2..=102 {
        act(&world, &anna, "start&to=1&prefix=zz").await.expect(200);
        stopped(&world, id).await;
    }
    world.get("/bucket?esker-jobs=&id=2").send().await.expect(404);
    act(&world, &Keys::root(), "reverse&id=1").await.expect(200);
    assert_eq!(stopped(&world, 103).await["restored"], 1);
}

#[tokio::test]
async fn the_holds_on_a_key_name_their_job_until_a_day_after_its_end() {
    let world = world(["other"]).await;
    let put = world.put("/bucket/a", "a").send().await.expect(200);
    start_paused(&world, &Keys::root(), 0).await;
    world.put("/bucket/a", "later").send().await.expect(200);
    let holds = async |key: &str| {
        parsed(world.get(&format!("/bucket?esker-jobs=&holds=&prefix={key}")).send().await)["holds"].take()
    };
    let versions = [put.header("x-amz-version-id")];
    assert_eq!(
        holds("a").await,
        json!([{ "job": 1, "state": "paused", "until": null, "versions": versions }])
    );
    assert_eq!(holds("b").await, json!([]));
    act(&world, &Keys::root(), "cancel&id=1").await.expect(200);
    assert!(holds("a").await[0]["until"].as_str().unwrap().starts_with("2026-01-03T03:04"));
    world.clock.advance(Duration::from_secs(24 * 3600 + 1));
    assert_eq!(holds("a").await, json!([]));
    world.get("/bucket?esker-jobs=&holds=").send().await.expect(400);
}

#[tokio::test]
async fn a_job_at_level_4_is_stored_as_released_nodes_read_it() {
    let world = World::with_bucket_at(FormatLevel::Four, Some("Enabled")).await;
    act(&world, &Keys::root(), "start&to=1").await.expect(200);
    let start = world.metadata.applied().into_iter().find_map(|(_, command)| match command {
        CommandBody::Undo(UndoCommand::StartUndo(start)) => Some(start),
        _ => None,
    });
    serde_json::from_slice::<Value>(&start.unwrap().spec.creator).unwrap();
    world.get("/bucket?esker-jobs=&holds=&prefix=a").send().await.expect(501);
}

#[tokio::test]
async fn later_writes_win_over_a_job_and_over_its_reversal() {
    let (world, root) = (world(["a", "b", "c"]).await, Keys::root());
    start_paused(&world, &root, 0).await;
    world.put("/bucket/a", "during").send().await.expect(200);
    assert_eq!(act(&world, &root, "reverse&id=1").await.error(), (409, "OperationAborted"));
    act(&world, &root, "resume&id=1").await.expect(200);
    assert_eq!(stopped(&world, 1).await["changed"], 1);
    assert_eq!(act(&world, &root, "pause&id=1").await.error(), (409, "OperationAborted"));
    world.put("/bucket/b", "after").send().await.expect(200);
    act(&world, &root, "reverse&id=1").await.expect(200);
    assert_eq!(stopped(&world, 2).await["changed"], 1);
    for (key, body) in [("a", "during"), ("b", "after"), ("c", "new")] {
        assert_eq!(world.get(&format!("/bucket/{key}")).send().await.text(), body);
    }
}

#[tokio::test]
async fn another_gateway_takes_over_a_job_that_stands_still() {
    let first = world(["a"]).await;
    start_paused(&first, &Keys::root(), 0).await;
    let second = first.second().await;
    first.shutdown.cancel();
    first.running.await.unwrap();
    // As if the first one had resumed it, and died.
    let Some((_, CommandBody::Undo(UndoCommand::SetUndoState(pause)))) = second.metadata.applied().pop()
    else {
        panic!("it was not paused")
    };
    second.metadata.apply(SetUndoState { state: UndoState::Running, revision: None, ..pause });
    assert_eq!(stopped(&second, 1).await["deleted"], 1);
}

#[tokio::test]
async fn the_timeline_counts_the_changes_of_each_step() {
    let world = world(["before"]).await;
    for puts in [2, 0, 3] {
        world.clock.advance(Duration::from_secs(10));
        for _ in 0..puts {
            world.put("/bucket/a", "a").send().await.expect(200);
        }
    }
    let timeline = parsed(world.get("/bucket?esker-timeline=&steps=3").send().await);
    let first =
        json!({ "from": "2026-01-02T03:04:06Z", "to": "2026-01-02T03:04:16Z", "changes": 2, "sequence": 4 });
    assert_eq!(timeline["steps"][0], first);
    assert!(timeline["steps"][1]["changes"] == 0 && timeline["steps"][2]["changes"] == 3, "{timeline}");
}

#[tokio::test]
async fn what_is_wrong_or_too_new_is_refused_and_leaves_no_job() {
    let world = World::with_bucket_at(FormatLevel::Three, Some("Suspended")).await;
    let status =
        async |method, query: &str| world.request(method, &format!("/bucket?{query}")).send().await.error().0;
    let start = "esker-jobs=&action=start&to=1";
    for query in ["esker-jobs=", "esker-history=", "esker-timeline=", "esker-diff=&from=0&incomplete=true"] {
        assert_eq!(status("GET", query).await, 501, "{query}");
    }
    assert_eq!((status("POST", start).await, status("POST", "esker-history=&days=1").await), (501, 501));
    world.metadata.raise_level();
    for (method, query, expected) in [
        ("POST", start, 409),
        ("POST", "esker-jobs=&action=start&to=0", 400),
        ("POST", "esker-jobs=&action=start&to=1&base=9", 400),
        ("POST", "esker-jobs=&action=stop&id=1", 400),
        ("POST", "esker-jobs=&action=pause", 400),
        ("POST", "esker-jobs=&action=start&to=1&id=1", 400),
        ("POST", "esker-jobs=&action=reverse&id=1&to=1", 400),
        ("POST", "esker-jobs=&action=pause&id=1", 404),
        ("POST", "esker-history=", 400),
        ("POST", "esker-history=&days=0", 400),
        ("POST", "esker-history=&rules=off", 400),
        ("GET", "esker-timeline=&steps=0", 400),
        ("GET", "esker-timeline=&from=1", 400),
    ] {
        assert_eq!(status(method, query).await, expected, "{query}");
    }
    assert_eq!(parsed(world.get("/bucket?esker-jobs=").send().await), json!({ "jobs": [] }));
}
