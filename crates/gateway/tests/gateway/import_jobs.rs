//! The jobs that import a bucket or abandon it, against a source that misbehaves on cue.

use crate::bytes;
use crate::jobs::ask;
use crate::support::people::user_with;
use crate::support::source::URL;
use crate::support::world::NOW;
use crate::support::{Fault, Keys, Reply, World, ask_until, parsed};
use crate::without_request::{entry_of, master_key};
use esker_client::source::{Configuration, NULL_ID, SourceEncryption, SourceVersion};
use esker_index::command::{AdjustTime, CommandBody, FinishFilling, Guard, RecordLoss};
use esker_index::query::ListJobs;
use esker_index::records::{JobState, LossState};
use esker_objects::route::BucketRef;
use esker_s3::ErrorCode;
use esker_s3::md5::Md5;
use esker_types::{BucketName, ETag, GroupId, ObjectKey, Retention, RetentionMode, Timestamp};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

const EMPTY: &str = "start&kind=empty&bucket=bucket";
const SIZE: usize = 100_000;
const SUSPENDED: &str = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";

fn null_version(seconds_ago: u64) -> SourceVersion {
    let modified = Timestamp(NOW.0 - seconds_ago * 1_000_000);
    SourceVersion { id: NULL_ID.to_owned(), modified, ..SourceVersion::default() }
}

fn marker() -> SourceVersion {
    SourceVersion { is_delete_marker: true, ..null_version(10) }
}

/// Its source has the object `a`, and suspended versioning.
async fn world() -> World {
    let world = World::newest().await;
    let etag = ETag::of_body(Md5::of(&bytes(SIZE))).to_string();
    let object = SourceVersion { size: SIZE as u64, etag, ..null_version(60) };
    world.source.contents().keys.insert("a".to_owned(), object);
    world.source.contents().body = bytes(SIZE).into();
    world.source.contents().documents.insert(Configuration::Versioning, SUSPENDED);
    world
}

fn id_of(reply: Reply) -> String {
    parsed(reply)["id"].as_str().unwrap().to_owned()
}

/// Starts `import-VERB` with these flags set, and returns its id.
async fn start(world: &World, verb: &str, flags: &[&str]) -> String {
    let mut request = json!({ "source": URL, "accessKey": "id", "secretKey": "secret" });
    for flag in flags {
        request[*flag] = json!(true);
    }
    let start = world.request("POST", &format!("/_esker/Jobs?action=start&kind=import-{verb}&bucket=bucket"));
    id_of(start.body(request.to_string()).send().await)
}

/// Waits until no job runs. It uses no socket, so it also works while time is paused.
async fn settle(world: &World) {
    let list = || async {
        world.objects.metadata.ask(GroupId::DIRECTORY, ListJobs { with_ended: false }).await.unwrap()
    };
    ask_until(list, |jobs| jobs.iter().all(|job| job.state != JobState::Running)).await;
}

/// A job, once it has stopped running.
async fn stopped(world: &World, keys: &Keys, id: &str) -> Value {
    settle(world).await;
    parsed(ask(world, keys, "GET", &format!("show&id={id}")).await)
}

async fn import(world: &World, verb: &str, flags: &[&str]) -> Value {
    stopped(world, &Keys::root(), &start(world, verb, flags).await).await
}

#[track_caller]
fn assert_done(job: Value) {
    assert!(job["state"] == "done" && job["failed"] == 0, "{job}");
}

#[track_caller]
fn assert_paused(job: &Value, cause: &str) {
    assert!(job["state"] == "paused" && job["reason"].as_str().unwrap().contains(cause), "{job}");
}

async fn assert_filling(world: &World) {
    assert_eq!(world.put("/bucket/new", "new").send().await.error(), (409, "InvalidBucketState"));
}

// import 7
#[tokio::test]
async fn a_bucket_stays_filling_if_the_address_was_switched_during_the_finish() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    world.source.contents().switches_after_pass = true;
    assert_paused(&import(&world, "finish", &[]).await, "leads to this cluster");
    assert_filling(&world).await;
}

// import 7
#[tokio::test]
async fn a_paused_copy_can_be_resumed_and_a_paused_finish_cannot() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    world.source.contents().keys.clear();
    for (verb, actions, status) in
        [("copy", json!(["resume", "cancel"]), 200), ("finish", json!(["cancel"]), 400)]
    {
        let job = import(&world, verb, &[]).await;
        assert_paused(&job, "--yes");
        assert_eq!(job["actions"], actions);
        let resume = format!("resume&id={}", job["id"].as_str().unwrap());
        ask(&world, &Keys::root(), "POST", &resume).await.expect(status);
    }
}

// import 5
#[tokio::test]
async fn a_null_delete_marker_that_replaces_an_object_is_a_removal() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    world.source.contents().keys.insert("a".to_owned(), marker());
    assert_paused(&import(&world, "copy", &[]).await, "--yes");
    world.get("/bucket/a").send().await.expect(200);
    assert_done(import(&world, "copy", &["yes"]).await);
    world.get("/bucket/a").send().await.expect(404);
    assert_eq!(world.removals.take(), [("a".to_owned(), false)]);
}

// import 5
#[tokio::test]
async fn a_version_stays_locked_until_a_jump_of_the_clock_is_confirmed() {
    let world = world().await;
    world.metadata.apply(AdjustTime::Tick);
    let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let lock =
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
    let documents = [(Configuration::Versioning, versioning), (Configuration::ObjectLock, lock)];
    world.source.contents().documents.extend(documents);
    let retention = Retention { mode: RetentionMode::Compliance, until: NOW.plus_millis(86_400_000) };
    world.source.contents().attachments.lock.retention = Some(retention);
    assert_done(import(&world, "copy", &[]).await);

    world.source.contents().keys.clear();
    world.clock.advance(Duration::from_secs(3 * 86_400));
    assert_paused(&import(&world, "copy", &[]).await, "the locked version");
    world.metadata.apply(AdjustTime::Confirm(world.objects.now()));
    assert_paused(&import(&world, "copy", &[]).await, "over 1 %");
}

// import 7
#[tokio::test]
async fn a_transient_error_that_persists_is_no_loss_to_accept() {
    let world = world().await;
    let object = world.source.contents().keys.remove("a").unwrap();
    assert_done(import(&world, "copy", &[]).await);
    world.source.contents().keys.insert("a".to_owned(), object);
    world.source.contents().resets_reads = true;
    let id = start(&world, "finish", &["acceptLosses"]).await;
    // The retries would take 20 seconds.
    tokio::time::pause();
    settle(&world).await;
    tokio::time::resume();
    assert_paused(&stopped(&world, &Keys::root(), &id).await, "the connection was reset");
    assert_filling(&world).await;
}

// import 6, 7
#[tokio::test]
async fn data_that_is_known_to_be_lost_keeps_the_bucket_filling_until_it_is_back() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    let (blob, _) = world.storage.blobs()[0];
    let flip_a_bit = || world.storage.change(blob, |bytes| bytes[7] ^= 1);
    flip_a_bit();
    let accept = RecordLoss { state: LossState::Accepted, blobs: vec![blob] };
    world.objects.metadata.propose(blob.data.group(), accept.into(), None).await.unwrap();
    assert_paused(&import(&world, "finish", &["acceptLosses"]).await, "damaged or lost here");
    assert_eq!(import(&world, "finish", &["skipReadBack"]).await["failed"], 1);
    assert_filling(&world).await;
    flip_a_bit();
    assert_done(import(&world, "finish", &[]).await);
}

// import 7
#[tokio::test]
async fn damage_that_nobody_has_met_keeps_the_bucket_filling() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    world.storage.change(world.storage.blobs()[0].0, |bytes| bytes[7] ^= 1);
    assert_paused(&import(&world, "finish", &["acceptLosses"]).await, "damaged or lost here");
    assert_filling(&world).await;
    assert_done(import(&world, "finish", &["skipReadBack"]).await);
}

// import 7
#[tokio::test]
async fn a_version_that_the_source_refuses_is_still_read_back() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    world.source.contents().is_archived = true;
    esker_rpc::BlobStore::delete(&*world.storage, &[world.storage.blobs()[0].0]).await.unwrap();
    assert_paused(&import(&world, "finish", &["acceptLosses"]).await, "damaged or lost here");
    assert_filling(&world).await;
}

// import 3, 5
#[tokio::test]
async fn a_removal_whose_commit_fails_is_in_the_audit_log() {
    for successor in [None, Some(marker())] {
        let world = world().await;
        assert_done(import(&world, "copy", &[]).await);
        world.source.contents().keys = successor.map(|marker| ("a".to_owned(), marker)).into_iter().collect();
        let metadata = Arc::clone(&world.metadata);
        world.source.contents().on_list = Some(Box::new(move || metadata.inject([Fault::Full])));
        assert_eq!(import(&world, "copy", &["yes"]).await["state"], "paused");
        assert_eq!(world.removals.take(), [("a".to_owned(), true)]);
        assert_done(import(&world, "copy", &["yes"]).await);
        assert_eq!(world.removals.take(), [("a".to_owned(), false)]);
    }
}

// import 2
#[tokio::test]
async fn an_importer_can_abandon_an_import_whatever_its_policy_denies() {
    let world = world().await;
    let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:*",
        "Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]}]}"#;
    world.source.contents().documents.insert(Configuration::Policy, policy);
    assert_eq!(import(&world, "copy", &[]).await["changed"], 1);
    let (anna, ben) =
        (user_with(&world, "anna", "esker:Import").await, user_with(&world, "ben", "s3:*").await);
    ask(&world, &ben, "POST", EMPTY).await.expect(403);
    assert_done(stopped(&world, &anna, &id_of(ask(&world, &anna, "POST", EMPTY).await)).await);
    world.request("DELETE", "/bucket").signed_by(&ben).send().await.expect(403);
    world.request("DELETE", "/bucket").signed_by(&anna).send().await.expect(204);
}

// import 26
#[tokio::test]
async fn a_policy_or_tags_in_another_order_are_no_difference() {
    let world = world().await;
    let configure = |[one, other]: [&str; 2]| {
        let resources = [one, other].map(|name| format!("arn:aws:s3:::bucket/{name}/*"));
        let deny =
            json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": resources });
        let policy = json!({ "Version": "2012-10-17", "Statement": [deny] }).to_string();
        let tags = [one, other].map(|name| format!("<Tag><Key>{name}</Key><Value>1</Value></Tag>")).concat();
        let tags = format!("<Tagging><TagSet>{tags}</TagSet></Tagging>");
        world.source.contents().documents.insert(Configuration::Policy, policy.leak());
        world.source.contents().documents.insert(Configuration::Tagging, tags.leak());
    };
    configure(["js", "css"]);
    assert_done(import(&world, "copy", &[]).await);
    configure(["css", "js"]);
    assert_done(import(&world, "verify", &[]).await);
    configure(["css", "img"]);
    assert_eq!(import(&world, "verify", &[]).await["failed"], 2);
}

// import 2, 35
#[tokio::test]
async fn an_importer_removes_nothing_once_the_bucket_is_open() {
    let world = world().await;
    assert_done(import(&world, "copy", &[]).await);
    let anna = user_with(&world, "anna", "esker:Import").await;
    // The job is started and claimed, and then pauses before it removes anything.
    world.metadata.after(2, Fault::Full);
    let id = id_of(ask(&world, &anna, "POST", EMPTY).await);
    assert_eq!(stopped(&world, &anna, &id).await["state"], "paused");
    let finish = |bucket| CommandBody::from(FinishFilling { bucket }).with(Guard::Filler);
    world.objects.command(&BucketRef::by_name(&BucketName::parse("bucket").unwrap()), finish).await.unwrap();

    ask(&world, &anna, "POST", &format!("resume&id={id}")).await.expect(200);
    assert_paused(&stopped(&world, &anna, &id).await, "not being imported");
    ask(&world, &anna, "POST", EMPTY).await.expect(403);
    world.request("DELETE", "/bucket").signed_by(&anna).send().await.expect(403);
    world.get("/bucket/a").send().await.expect(200);
}

// import 9, 24
#[tokio::test]
async fn an_imported_version_is_encrypted_only_if_intact_whether_or_not_its_etag_is_an_md5() {
    for encryption in [SourceEncryption::None, SourceEncryption::Kms] {
        let world = world().await;
        world.source.contents().encryption = encryption;
        if encryption == SourceEncryption::Kms {
            world.source.contents().keys.get_mut("a").unwrap().etag = "ab".repeat(16);
        }
        for verb in ["copy", "finish"] {
            assert_done(import(&world, verb, &["unencrypted"]).await);
        }
        let (bucket, key) = (BucketName::parse("bucket").unwrap(), ObjectKey::parse("a").unwrap());
        let objects = &world.objects;
        let route = objects.fresh_route(&bucket).await.unwrap();
        let entry = entry_of(&world, &bucket, &key).await;
        let master = master_key();
        let encrypt = || objects.encrypt_version(&bucket, route, &entry, &master, &std::convert::identity);
        let (blob, _) = world.storage.blobs()[0];
        let flip_a_bit = || world.storage.change(blob, |bytes| bytes[7] ^= 1);
        flip_a_bit();
        assert_eq!(encrypt().await.unwrap_err().code, ErrorCode::InternalError, "{encryption:?}");
        flip_a_bit();
        encrypt().await.unwrap();
    }
}

// import 4
#[tokio::test]
async fn a_step_that_has_enough_ends_with_the_page_of_the_source() {
    let world = world().await;
    world.source.contents().keys.extend((0..510).map(|number| (format!("k{number:03}"), marker())));
    world.source.contents().page_end = Some("k500".to_owned());
    let job = import(&world, "copy", &[]).await;
    assert_eq!(job["changed"], 511, "{job}");
    assert_eq!(world.source.contents().lists, [None, Some("k500".to_owned())]);
}

// import 9
#[tokio::test]
async fn bytes_that_contradict_their_etag_need_consent_and_two_equal_reads() {
    let world = world().await;
    world.source.contents().keys.get_mut("a").unwrap().etag = "ab".repeat(16);
    assert!(import(&world, "copy", &[]).await.to_string().contains("--accept-etags"));
    world.source.contents().next_body = Some(vec![7; SIZE].into());
    assert!(import(&world, "copy", &["acceptEtags"]).await.to_string().contains("two reads gave different"));
    world.get("/bucket/a").send().await.expect(404);
    let job = import(&world, "copy", &["acceptEtags"]).await;
    assert_eq!(job["failures"][0]["reason"], esker_client::api::import::FOREIGN_ETAG);

    // Its new checksum exposes damage here. The refused attempts have left blobs, too.
    let flip_a_bit = || {
        for (blob, _) in world.storage.blobs() {
            world.storage.change(blob, |bytes| bytes[7] ^= 1);
        }
    };
    flip_a_bit();
    assert_paused(&import(&world, "finish", &["acceptLosses"]).await, "damaged or lost here");
    flip_a_bit();
    assert_done(import(&world, "finish", &[]).await);

    // A copy inherits the ETag, which must not keep it from being encrypted.
    world.put("/bucket/b", "").header("x-amz-copy-source", "/bucket/a").send().await.expect(200);
    let (bucket, objects) = (BucketName::parse("bucket").unwrap(), &world.objects);
    let route = objects.fresh_route(&bucket).await.unwrap();
    let entry = entry_of(&world, &bucket, &ObjectKey::parse("b").unwrap()).await;
    objects.encrypt_version(&bucket, route, &entry, &master_key(), &std::convert::identity).await.unwrap();
}
