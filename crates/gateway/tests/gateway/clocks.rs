//! Clocks that are set back revive no access.

use crate::forms::Form;
use crate::support::people::{call, put_document, user_with};
use crate::support::{Keys, Reply, World};
use esker_iam::ConsoleSession;
use esker_index::command::AdjustTime;
use esker_types::FormatLevel;
use serde_json::json;
use std::time::Duration;

async fn with_user() -> (World, Keys) {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    let anna = user_with(&world, "anna", "*").await;
    (world, anna)
}

/// Lets a day pass, and sets the machines' clocks back by as much.
async fn repeat_the_day(world: &World) {
    let day = Duration::from_secs(86_400);
    world.clock.advance(day);
    world.clock.set_local_lag(day);
    world.objects.identities.look_now().await;
}

async fn list_with(world: &World, issued: &Reply) -> u16 {
    let mut request = world.get("/bucket").signed_by(&issued.keys());
    if let Some(token) = issued.element("SessionToken") {
        request = request.header("x-amz-security-token", token);
    }
    request.send().await.status
}

#[tokio::test]
async fn expired_sessions_keys_and_forms_stay_expired_while_other_keys_work() {
    let (world, anna) = with_user().await;
    let session = call(&world, "Action=GetSessionToken&DurationSeconds=900", Some(&anna)).await.expect(200);
    let create = "Action=CreateAccessKey&UserName=anna&Service=true&DurationSeconds=3600";
    let key = call(&world, create, Some(&Keys::root())).await.expect(200);
    for expected in [[200, 200, 204], [400, 403, 403]] {
        let form = Form { conditions: r#"{"key": "k"}"#, fields: vec![("key", "k")], file: vec![1] };
        let posted = form.send_signed(&world, &anna).await.status;
        assert_eq!([list_with(&world, &session).await, list_with(&world, &key).await, posted], expected);
        world.put("/bucket/k", "x").signed_by(&anna).send().await.expect(200);
        repeat_the_day(&world).await;
    }
}

#[tokio::test]
async fn a_date_condition_must_hold_by_both_times() {
    let (world, anna) = with_user().await;
    repeat_the_day(&world).await;
    for (operator, date, status) in [
        ("DateLessThan", "2026-01-03T00:00:00Z", 403),
        ("DateGreaterThan", "2026-01-03T00:00:00Z", 403),
        ("DateLessThan", "2026-01-04T00:00:00Z", 200),
    ] {
        let condition = json!({ operator: { "aws:CurrentTime": date } });
        let allow = json!({ "Effect": "Allow", "Action": "*", "Resource": "*", "Condition": condition });
        let policy = json!({ "Version": "2012-10-17", "Statement": [allow] });
        put_document(&world, "anna", policy).await;
        world.get("/bucket").signed_by(&anna).send().await.expect(status);
        call(&world, "Action=ListUsers", Some(&anna)).await.expect(status);
    }
}

#[tokio::test]
async fn a_sign_out_during_a_jump_forgets_no_earlier_one() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    world.metadata.apply(AdjustTime::Tick);
    let session = |holder| ConsoleSession { holder, id: 1, began: world.objects.now() };
    let anna = session("anna");
    world.local.sign_out(&anna).await.unwrap();
    world.clock.advance(Duration::from_secs(3 * 86_400));
    world.local.sign_out(&session("bob")).await.unwrap();
    assert!(world.local.is_signed_out(&anna));
}
