//! What changes between a request's head and the end of its body counts for the request.

mod calls;
mod copies;
mod table;

use crate::bytes;
use crate::permissions::operations_with_body;
use crate::support::people::{account, call, put_document, put_policy, user};
use crate::support::{FakeStorage, Keys, World, is_discard};
use serde_json::json;
use std::time::Duration;
use table::{ROWS, Row, Scope};

/// What happens while the body is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Nothing,
    BucketReplaced,
    BucketTakenByAnotherAccount,
    DenyInBucketPolicy,
    DenyInUserPolicy,
    UserRemoved,
}

impl Event {
    const ALL: [Event; 6] = [
        Event::Nothing,
        Event::BucketReplaced,
        Event::BucketTakenByAnotherAccount,
        Event::DenyInBucketPolicy,
        Event::DenyInUserPolicy,
        Event::UserRemoved,
    ];

    /// The codes with which a request may be refused afterwards; none if it must succeed.
    fn refusals(self, scope: Scope) -> &'static [&'static str] {
        match (self, scope) {
            (Event::UserRemoved, _) => &["InvalidAccessKeyId", "InvalidClientTokenId"],
            (Event::DenyInUserPolicy, _) => &["AccessDenied"],
            (Event::Nothing, _) | (_, Scope::Account) | (Event::BucketReplaced, Scope::BoundLate) => &[],
            (Event::BucketReplaced, Scope::Bound) => &["NoSuchBucket"],
            (Event::BucketTakenByAnotherAccount, _) => &["AccessDenied", "NoSuchBucket"],
            (Event::DenyInBucketPolicy, _) => &["AccessDenied"],
        }
    }
}

/// A bucket with an object and an upload, a batch job, and a user who may do everything.
pub struct Scene {
    world: World,
    anna: Keys,
    version: String,
    upload: String,
    job: String,
}

/// Creates the bucket with its object, and returns that one's version id.
async fn create_bucket(world: &World, owner: &Keys) -> String {
    let create = world.put("/bucket", "").header("x-amz-bucket-object-lock-enabled", "true");
    create.signed_by(owner).send().await.expect(200);
    let put = world.put("/bucket/key", "x").signed_by(owner).send().await.expect(200);
    put.header("x-amz-version-id").unwrap().to_owned()
}

impl Scene {
    async fn new() -> Scene {
        let world = World::newest().await;
        let version = create_bucket(&world, &Keys::root()).await;
        let anna = user(&world, "anna").await;
        // No wildcard includes the permission to mirror.
        let allow = json!({ "Effect": "Allow", "Action": ["*", "esker:MirrorBucket"], "Resource": "*" });
        let policy = json!({ "Version": "2012-10-17", "Statement": [allow] });
        put_document(&world, "anna", policy).await;
        let upload = world.begin_upload("key").await;
        world.put(&format!("/bucket/key?partNumber=1&uploadId={upload}"), "x").send().await.expect(200);
        let create = world.request("POST", "/v20180820/jobs").header("x-amz-account-id", account());
        let created = create.body(table::xml(table::JOB).replace("token", "first")).send().await.expect(200);
        let job = created.element("JobId").unwrap().to_owned();
        Scene { world, anna, version, upload, job }
    }

    /// Makes it happen through another gateway, so that the first one's caches stay as they are.
    async fn cause(&self, event: Event) {
        let (other, root) = (&self.world.second().await, Keys::root());
        match event {
            Event::Nothing => {}
            Event::BucketReplaced => self.replace_bucket(other, &root).await,
            Event::BucketTakenByAnotherAccount => {
                let shop =
                    call(other, "Action=CreateAccount&AccountName=shop", Some(&root)).await.expect(200);
                self.replace_bucket(other, &shop.keys()).await;
            }
            Event::DenyInBucketPolicy => {
                deny(other, "bucket", &json!({ "Action": "*" })).await;
            }
            Event::DenyInUserPolicy => put_policy(other, "anna", "Deny", "*").await,
            Event::UserRemoved => {
                let key = format!("DeleteAccessKey&AccessKeyId={}", self.anna.access_key);
                for action in [key.as_str(), "DeleteUserPolicy&PolicyName=p", "DeleteUser"] {
                    call(other, &format!("Action={action}&UserName=anna"), Some(&root)).await.expect(200);
                }
            }
        }
        stop(other).await;
    }

    async fn replace_bucket(&self, other: &World, owner: &Keys) {
        for target in [format!("/bucket/key?versionId={}", self.version), "/bucket".to_owned()] {
            other.request("DELETE", &target).send().await.expect(204);
        }
        create_bucket(other, owner).await;
    }

    /// Longer than a signature or the policy of a form is valid.
    async fn let_an_hour_pass(&self) {
        self.world.clock.advance(Duration::from_secs(3600));
        self.world.objects.identities.look_now().await;
    }
}

/// Stops a gateway once it has cleaned up behind the buckets that it deleted.
async fn stop(world: &World) {
    world.objects.tasks.close();
    world.shutdown.cancel();
    world.objects.tasks.wait().await;
}

/// Gives a bucket a policy that denies this to everybody.
async fn deny(world: &World, bucket: &str, what: &serde_json::Value) {
    let mut statement = what.clone();
    statement["Effect"] = "Deny".into();
    statement["Principal"] = "*".into();
    statement["Resource"] = json!([format!("arn:aws:s3:::{bucket}"), format!("arn:aws:s3:::{bucket}/*")]);
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] });
    world.put(&format!("/{bucket}?policy"), policy.to_string()).send().await.expect(204);
}

/// Returns what went wrong.
async fn run(row: &Row, event: Event) -> Option<String> {
    let (scene, name, scope) = (Scene::new().await, row.0, row.1);
    let (world, stored) = (&scene.world, scene.world.storage.taken());
    let held = row.request(&scene).hold().await;
    // A form is authorized by its fields, after the server has asked for the body.
    while name == "PostObject" && world.storage.taken() == stored {
        tokio::task::yield_now().await;
    }
    scene.cause(event).await;
    scene.let_an_hour_pass().await;
    world.metadata.take_accepted();
    let reply = held.finish().await;
    let (text, changes) = (String::from_utf8_lossy(&reply.body), world.metadata.take_accepted());
    world.shutdown.cancel();
    let is_right = match event.refusals(scope) {
        [] => reply.status < 300 && !text.contains("<Error>"),
        codes => codes.iter().any(|code| text.contains(code)) && changes.iter().all(is_discard),
    };
    (!is_right).then(|| format!("{name}, {event:?}: {} {text}, and {changes:?}", reply.status))
}

// access 6
#[tokio::test]
async fn every_operation_with_a_body_obeys_what_changed_while_the_body_was_held_back() {
    for name in operations_with_body(&Scene::new().await.upload) {
        assert!(ROWS.iter().any(|row| row.0 == name), "{name} has a body, but no row");
    }
    let mut faults = Vec::new();
    for row in ROWS {
        let runs = Event::ALL.into_iter().map(|event| run(row, event));
        faults.extend(futures::future::join_all(runs).await.into_iter().flatten());
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// The clock stands still, so the request is not decided again: only its bound bucket protects the namesake.
#[tokio::test]
async fn even_a_fast_request_does_not_reach_a_later_bucket_of_the_same_name() {
    for row in ROWS.iter().filter(|row| row.1 == Scope::Bound && row.0 != "PostObject") {
        let scene = Scene::new().await;
        let held = row.request(&scene).hold().await;
        scene.cause(Event::BucketReplaced).await;
        scene.world.metadata.take_accepted();
        let reply = held.finish().await;
        // Some configurations can't change, and succeed without reaching any bucket.
        assert!(
            reply.status == 200 || ["NoSuchBucket", "NoSuchResource"].contains(&reply.error().1),
            "{}: {}",
            row.0,
            reply.text()
        );
        let changes = scene.world.metadata.take_accepted();
        assert!(changes.iter().all(is_discard), "{}: {changes:?}", row.0);
        scene.world.shutdown.cancel();
    }
}

#[tokio::test]
async fn only_an_upload_outlasts_the_expiry_of_its_session_and_only_for_twelve_hours() {
    for (target, size, hours, event, expected) in [
        ("/bucket/new", 100, 12, Event::Nothing, (200, "")),
        ("/bucket/new", 2 << 20, 12, Event::Nothing, (200, "")),
        ("/bucket/new", 100, 13, Event::Nothing, (400, "ExpiredToken")),
        ("/bucket/new", 2 << 20, 1, Event::UserRemoved, (403, "InvalidAccessKeyId")),
        ("/bucket?policy", 100, 1, Event::Nothing, (400, "ExpiredToken")),
    ] {
        let scene = Scene::new().await;
        let world = &scene.world;
        let session = call(world, "Action=GetSessionToken&DurationSeconds=900", Some(&scene.anna)).await;
        let put = world.put(target, bytes(size)).signed_by(&session.keys());
        let held = put.header("x-amz-security-token", session.element("SessionToken").unwrap()).hold().await;
        scene.cause(event).await;
        for _ in 0..hours {
            scene.let_an_hour_pass().await;
        }
        assert_eq!(held.finish().await.error(), expected, "{target} of {size} bytes after {hours} h");
        if event == Event::UserRemoved {
            world.metadata.until(is_discard).await;
        }
    }
}

#[tokio::test]
async fn even_a_fast_request_obeys_a_revocation_that_its_gateway_has_heard_of() {
    let scene = Scene::new().await;
    let held = scene.world.put("/bucket/new", "x").signed_by(&scene.anna).hold().await;
    scene.cause(Event::UserRemoved).await;
    scene.world.objects.identities.look_now().await;
    assert_eq!(held.finish().await.error(), (403, "InvalidAccessKeyId"));
}

#[tokio::test]
async fn conditions_see_the_present_time_but_the_age_that_the_signature_had_on_arrival() {
    for (condition, status) in [
        (json!({ "NumericGreaterThan": { "s3:signatureAge": "600000" } }), 200),
        (json!({ "DateGreaterThan": { "aws:CurrentTime": "2026-01-02T04:00:00Z" } }), 403),
    ] {
        let scene = Scene::new().await;
        deny(&scene.world, "bucket", &json!({ "Action": "s3:PutObject", "Condition": condition })).await;
        let held = scene.world.put("/bucket/new", bytes(100_000)).signed_by(&scene.anna).hold().await;
        scene.let_an_hour_pass().await;
        held.finish().await.expect(status);
    }
}

#[tokio::test]
async fn an_upload_replaces_no_version_after_that_was_forbidden() {
    let scene = Scene::new().await;
    let world = &scene.world;
    world.bucket("plain", None).await;
    world.put("/plain/key", "old").send().await.expect(200);
    let held = world.put("/plain/key", bytes(100_000)).signed_by(&scene.anna).hold().await;
    let removes = json!({ "Bool": { "esker:RemovesVersion": "true" } });
    deny(world, "plain", &json!({ "Action": "s3:PutObject", "Condition": removes })).await;
    scene.let_an_hour_pass().await;
    assert_eq!(held.finish().await.error(), (409, "OperationAborted"));
    assert_eq!(world.get("/plain/key").send().await.text(), "old");
}

#[tokio::test]
async fn a_small_put_asks_the_index_nothing_even_if_it_is_slow() {
    let scene = Scene::new().await;
    let before = scene.world.metadata.bucket_questions();
    let held = scene.world.put("/bucket/new", "x").signed_by(&scene.anna).hold().await;
    scene.let_an_hour_pass().await;
    held.finish().await.expect(200);
    assert_eq!(scene.world.metadata.bucket_questions(), before);
}

#[tokio::test]
async fn a_document_has_a_deadline_and_an_upload_has_none() {
    let world = World::with(FakeStorage::new(), |it| it.limits.document = Duration::from_millis(100)).await;
    world.bucket("bucket", None).await;
    let upload = world.put("/bucket/key", bytes(100)).hold().await;
    let late = world.put("/bucket?policy", "{}").hold().await.reply().await;
    assert_eq!(late.error(), (400, "RequestTimeout"));
    assert!(late.text().contains("took too long"), "{}", late.text());
    upload.finish().await.expect(200);
}
