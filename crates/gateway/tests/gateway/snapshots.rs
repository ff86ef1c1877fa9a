//! Who may read and change snapshots and forks, and what they count towards.

use super::jobs::stopped;
use super::permissions::Scene;
use super::support::people::{call, put_document, put_policy};
use super::support::{Keys, Reply, World, parsed};
use esker_index::command::{CommandBody, Guard, PutVersioning};
use esker_objects::route::BucketRef;
use esker_types::{BucketName, MfaDelete, VersioningState};
use serde_json::{Value, json};

const TAKE: &str = "action=take&esker-snapshots=&name=s";
const DROP: &str = "action=drop&esker-snapshots=&name=s";

async fn act(world: &World, keys: &Keys, action: &str) -> u16 {
    world.request("POST", &format!("/bucket?{action}")).signed_by(keys).send().await.status
}

async fn start_fork(world: &World, keys: &Keys, parameters: &str) -> Reply {
    let target = format!("/_esker/Jobs?action=start&kind=fork&{parameters}");
    world.request("POST", &target).signed_by(keys).send().await
}

/// The job of a new fork, once it has stopped running.
pub async fn fork(world: &World, keys: &Keys, parameters: &str) -> Value {
    let started = parsed(start_fork(world, keys, parameters).await);
    stopped(world, started["id"].as_str().unwrap()).await
}

// snapshots 5
#[tokio::test]
async fn each_action_allows_only_its_own_changes() {
    let Scene { world, powerless, .. } = Scene::new().await;
    let requests = [
        TAKE,
        "action=take&esker-snapshots=&lock=60&name=locked",
        "action=schedule&count=2&esker-snapshots=&every=60&name=often",
        "action=schedule&count=1&esker-snapshots=&every=60&name=often",
        DROP,
    ];
    for (action, expected) in [
        ("s3:*", [403, 403, 403, 403, 403]),
        ("esker:TakeSnapshot", [200, 403, 200, 403, 403]),
        ("esker:DropSnapshot", [403, 403, 403, 403, 200]),
    ] {
        put_policy(&world, "powerless", "Allow", action).await;
        for (request, status) in requests.into_iter().zip(expected) {
            assert_eq!(act(&world, &powerless, request).await, status, "{action}: {request}");
        }
    }
}

// snapshots 5
#[tokio::test]
async fn a_deleted_object_is_read_only_by_whom_may_read_versions() {
    let Scene { world, powerless, .. } = Scene::new().await;
    assert_eq!(act(&world, &Keys::root(), TAKE).await, 200);
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    for (action, status) in [("s3:GetObject", 403), ("s3:ListBucket*", 403), ("s3:*", 200)] {
        put_policy(&world, "powerless", "Allow", action).await;
        world.get("/bucket--at-s/key").signed_by(&powerless).send().await.expect(status);
    }
}

// snapshots 5, 15; access 14
#[tokio::test]
async fn an_acl_opens_a_snapshot_to_nobody_but_keeps_the_buckets_owner_out() {
    let Scene { world, .. } = Scene::new().await;
    let acls =
        "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>";
    world.configure("/bucket?ownershipControls=", acls).send().await.expect(200);
    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    world.configure("/bucket?acl=", "").header("x-amz-acl", "public-read-write").send().await.expect(200);
    let reply = call(&world, "Action=CreateAccount&AccountName=shop", Some(&Keys::root())).await.expect(200);
    let shop = reply.keys();
    // Each key is its ACL, with what the bucket's owner gets.
    let foreign = [("bucket-owner-full-control", 200), ("private", 403), ("public-read", 200)];
    for (acl, _) in foreign {
        let put = world.put(&format!("/bucket/{acl}"), "x").header("x-amz-acl", acl);
        put.signed_by(&shop).send().await.expect(200);
    }
    world.put("/bucket/key", "x").header("x-amz-acl", "public-read").send().await.expect(200);
    assert_eq!(act(&world, &Keys::root(), TAKE).await, 200);
    let all = || foreign.into_iter().chain([("key", 200)]);
    for state in ["present", "kept"] {
        for (key, status) in all() {
            let read = || world.get(&format!("/bucket--at-s/{key}"));
            let statuses = (read().send().await.status, read().send_anonymously().await.status);
            assert_eq!(statuses, (status, 403), "{state} {key}");
        }
        fork(&world, &Keys::root(), &format!("at=s&bucket={state}&incomplete=true&of=bucket")).await;
        let forked = world.get(&format!("/{state}?list-type=2")).send().await;
        assert_eq!(forked.elements("Key"), ["bucket-owner-full-control", "key", "public-read"], "{state}");
        for (key, _) in all() {
            world.request("DELETE", &format!("/bucket/{key}")).send().await.expect(204);
        }
    }
    world.versioning("bucket", "Enabled").await;
    for (key, status) in all() {
        world.request("POST", &format!("/bucket?esker-undo=&prefix={key}&to=s")).send().await;
        let is_restored = world.get(&format!("/bucket/{key}")).send().await.status == 200;
        assert_eq!(is_restored, status == 200, "{key}");
    }
}

/// Allows a user all of S3, except for one action under a condition.
async fn deny_if(world: &World, action: &str, condition: Value) {
    let policy = json!({ "Statement": [
        { "Effect": "Allow", "Action": "s3:*", "Resource": "*" },
        { "Effect": "Deny", "Action": action, "Resource": "*", "Condition": { "StringLike": condition } },
    ]});
    put_document(world, "powerless", policy).await;
}

// snapshots 15
#[tokio::test]
async fn a_fork_writes_nothing_that_a_copy_may_not() {
    let Scene { world, powerless: anna, .. } = Scene::new().await;
    world.put("/bucket/secret", "s").header("x-amz-tagging", "class=secret").send().await.expect(200);
    for (new, action, condition) in [
        ("one", "s3:PutObject", json!({ "s3:x-amz-copy-source": "bucket/sec*" })),
        ("two", "s3:PutObjectTagging", json!({ "s3:RequestObjectTag/class": "secret" })),
    ] {
        deny_if(&world, action, condition).await;
        fork(&world, &anna, &format!("bucket={new}&incomplete=true&of=bucket")).await;
        assert_eq!(
            world.get(&format!("/{new}?list-type=2")).send().await.elements("Key"),
            ["key"],
            "{action}"
        );
    }
}

// snapshots 13
#[tokio::test]
async fn the_sources_owner_finds_and_ends_a_fork_that_its_creator_may_no_longer_prolong() {
    let Scene { world, powerless: anna, .. } = Scene::new().await;
    deny_if(&world, "s3:GetObjectVersion", json!({ "aws:username": "*" })).await;
    let job = fork(&world, &anna, "bucket=fork&of=bucket").await;
    let id = job["id"].as_str().unwrap();
    let listed = world.get("/_esker/Jobs?action=list&bucket=bucket").send().await.expect(200);
    assert!(job["state"] == "paused" && listed.text().contains(id), "{job}: {}", listed.text());
    put_policy(&world, "powerless", "Deny", "s3:*").await;
    let steer = |action| {
        world.request("POST", &format!("/_esker/Jobs?action={action}&id={}", id.replace(':', "%3A")))
    };
    steer("resume").signed_by(&anna).send().await.expect(403);
    steer("cancel").send().await.expect(200);
}

// snapshots 5, 10, 13, 15
#[tokio::test]
async fn a_deny_by_tag_holds_for_a_kept_version_in_views_copies_undo_and_forks() {
    let Scene { world, powerless: anna, .. } = Scene::new().await;
    world.put("/bucket/secret", "s").header("x-amz-tagging", "class=secret").send().await.expect(200);
    assert_eq!(act(&world, &Keys::root(), TAKE).await, 200);
    for key in ["key", "secret"] {
        world.request("DELETE", &format!("/bucket/{key}")).send().await.expect(204);
    }
    world.versioning("bucket", "Enabled").await;
    deny_if(&world, "s3:GetObjectVersion", json!({ "s3:ExistingObjectTag/class": "secret" })).await;

    for (key, status) in [("key", 200), ("secret", 403)] {
        let kept = format!("/bucket--at-s/{key}");
        world.get(&kept).signed_by(&anna).send().await.expect(status);
        let copy = world.put(&format!("/bucket/copies/{key}"), "").header("x-amz-copy-source", kept);
        copy.signed_by(&anna).send().await.expect(status);
        let undo = world.request("POST", &format!("/bucket?esker-undo=&prefix={key}&to=s"));
        let undone = undo.signed_by(&anna).send().await;
        let restored = world.get(&format!("/bucket/{key}")).send().await.status == 200;
        assert_eq!(restored, status == 200, "{}", undone.text());
    }
    let job = fork(&world, &anna, "at=s&bucket=whole&of=bucket").await;
    assert!(job["state"] == "paused" && job["reason"].as_str().unwrap().starts_with("secret"), "{job}");
    assert_eq!(world.get("/whole/key").send().await.error(), (409, "InvalidBucketState"));
    let job = fork(&world, &anna, "at=s&bucket=part&incomplete=true&of=bucket").await;
    assert!(job["state"] == "done" && job["failed"] == 1, "{job}");
    assert_eq!(world.get("/part?list-type=2").send().await.elements("Key"), ["key"]);
}

// snapshots 2
#[tokio::test]
async fn a_list_does_not_continue_in_another_snapshot_of_the_same_name() {
    let Scene { world, .. } = Scene::new().await;
    world.put("/bucket/last", "x").send().await.expect(200);
    assert_eq!(act(&world, &Keys::root(), TAKE).await, 200);
    let first = world.get("/bucket--at-s?list-type=2&max-keys=1").send().await.expect(200);
    let token = first.element("NextContinuationToken").unwrap();
    let second = || world.get(&format!("/bucket--at-s?continuation-token={token}&list-type=2")).send();
    world.put("/bucket/later", "x").send().await.expect(200);
    assert_eq!(second().await.elements("Key"), ["last"]);
    for action in [DROP, TAKE] {
        assert_eq!(act(&world, &Keys::root(), action).await, 200);
        assert_eq!(second().await.error(), (404, "NoSuchBucket"), "{action}");
    }
}

// snapshots 5
#[tokio::test]
async fn mfa_delete_guards_all_that_gives_up_kept_versions() {
    let Scene { world, .. } = Scene::new().await;
    let (state, mfa_delete) = (VersioningState::Enabled, Some(MfaDelete::Enabled));
    let enable =
        |bucket| CommandBody::from(PutVersioning { bucket, state, mfa_delete }).with(Guard::MfaVerified);
    world.objects.command(&BucketRef::by_name(&BucketName::parse("bucket").unwrap()), enable).await.unwrap();
    for (action, status) in [
        (TAKE, 200),
        ("action=schedule&count=2&esker-snapshots=&every=60&name=often", 200),
        ("action=schedule&count=1&esker-snapshots=&every=60&name=often", 403),
        ("action=unschedule&esker-snapshots=&name=often", 403),
        ("action=erase&esker-snapshots=&key=key", 403),
        (DROP, 403),
    ] {
        assert_eq!(act(&world, &Keys::root(), action).await, status, "{action}");
    }
}

// snapshots 11
#[tokio::test]
async fn kept_bytes_count_towards_the_quota_until_they_are_erased() {
    let Scene { world, .. } = Scene::new().await;
    world.configure("/bucket?esker-quota=", r#"{"bytes":5}"#).send().await.expect(204);
    let overwrite = || world.put("/bucket/key", "1234").send();
    overwrite().await.expect(200);
    assert_eq!(act(&world, &Keys::root(), TAKE).await, 200);
    assert_eq!(overwrite().await.error(), (403, "QuotaExceeded"));
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    assert_eq!(overwrite().await.error(), (403, "QuotaExceeded"));
    assert_eq!(act(&world, &Keys::root(), "action=erase&esker-snapshots=&key=key").await, 200);
    overwrite().await.expect(200);
    assert_eq!(world.get("/bucket--at-s/key").send().await.error(), (403, "InvalidObjectState"));
}

// snapshots 13
#[tokio::test]
async fn a_fork_whose_job_is_refused_leaves_no_bucket_and_no_pin() {
    let Scene { world, .. } = Scene::new().await;
    let fork = world.request("POST", "/_esker/Jobs?action=start&bucket=fork&kind=fork&of=bucket");
    // The job would have to store this header.
    let refused =
        fork.header("user-agent", "x".repeat(7_000)).header("referer", "x".repeat(7_000)).send().await;
    assert!(refused.text().contains("too large to store with a job"), "{}", refused.text());
    assert_eq!(world.get("/fork").send().await.error(), (404, "NoSuchBucket"));
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    world.request("DELETE", "/bucket").send().await.expect(204);
}
