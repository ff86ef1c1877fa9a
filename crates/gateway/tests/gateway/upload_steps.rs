//! The later steps of a multipart upload are decided with the values that it began with (access 21).

use crate::support::client::RequestBuilder;
use crate::support::{Reply, World, people};
use esker_types::FormatLevel;
use serde_json::{Value, json};
use std::time::Duration;

const ACL: &str = "x-amz-acl:bucket-owner-full-control";
const MISSING: &str = "/bucket/key?uploadId=018bcfe5-687b-7abc-bfff-ffffffffffff";

pub fn one_part(etag: &str) -> String {
    format!(
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
}

/// Adds headers that are given as `name:value`, with spaces between them.
fn with(request: RequestBuilder, headers: &str) -> RequestBuilder {
    let pairs = headers.split_whitespace().map(|header| header.split_once(':').unwrap());
    pairs.fold(request, |request, (name, value)| request.header(name, value))
}

async fn world(level: FormatLevel) -> World {
    let world = World::start().await;
    world.metadata.raise_level_to(level);
    let bucket = "x-amz-bucket-object-lock-enabled:true x-amz-object-ownership:ObjectWriter";
    with(world.put("/bucket", ""), bucket).send().await.expect(200);
    world.put("/bucket/source", "x").send().await.expect(200);
    world
}

async fn deny_if(world: &World, condition: Value) {
    let statement = json!({
        "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::bucket/*", "Condition": condition,
    });
    world
        .configure("/bucket?policy=", json!({ "Statement": statement }).to_string())
        .send()
        .await
        .expect(204);
}

async fn require(world: &World, key: &str, value: &str) {
    deny_if(world, json!({ "StringNotEquals": { format!("s3:{key}"): value } })).await;
}

/// Returns the target of the upload's later steps.
async fn begin(world: &World, headers: &str) -> String {
    let begun = with(world.request("POST", "/bucket/key?uploads="), headers).send().await.expect(200);
    format!("/bucket/key?uploadId={}", begun.element("UploadId").unwrap())
}

/// UploadPart, UploadPartCopy, Complete, and a repetition of that.
fn steps(world: &World, upload: &str, headers: &str) -> [RequestBuilder; 4] {
    let part = format!("{upload}&partNumber=1");
    let complete = || world.request("POST", upload).body(one_part("9dd4e461268c8034f5c8564e155c67a6"));
    let copy = world.put(&part, "").header("x-amz-copy-source", "bucket/source");
    [world.checked("PUT", &part, "x"), copy, complete(), complete()].map(|step| with(step, headers))
}

async fn statuses(world: &World, upload: &str, headers: &str) -> Vec<u16> {
    let mut statuses = Vec::new();
    for step in steps(world, upload, headers) {
        statuses.push(step.send().await.status);
    }
    statuses
}

/// Only an upload that began with the headers meets a policy that requires the value, whatever its steps send.
pub async fn first_request_counts(world: &World, key: &str, value: &str, headers: &str) {
    world.request("DELETE", "/bucket?policy=").send().await.expect(204);
    let earlier = begin(world, "").await;
    require(world, key, value).await;
    assert_eq!(world.request("POST", "/bucket/key?uploads=").send().await.status, 403, "{key}");
    assert_eq!(statuses(world, &earlier, headers).await, [403; 4], "{key}");
    assert_eq!(statuses(world, &begin(world, headers).await, "").await, [200; 4], "{key}");
}

#[tokio::test]
async fn steps_meet_a_requirement_only_if_the_first_request_did() {
    let world = world(FormatLevel::Five).await;
    let owner = world.get("/bucket?acl=").send().await.expect(200).element("ID").unwrap().to_owned();
    let (grantee, grant) = (format!("id={owner}"), format!("x-amz-grant-read:id={owner}"));
    let retention =
        "x-amz-object-lock-mode:GOVERNANCE x-amz-object-lock-retain-until-date:2030-01-01T00:00:00Z";
    for (key, value, headers) in [
        ("x-amz-acl", "bucket-owner-full-control", ACL),
        ("x-amz-grant-read", &grantee, &grant),
        ("x-amz-storage-class", "STANDARD", "x-amz-storage-class:STANDARD"),
        ("x-amz-storage-class", "STANDARD_IA", "x-amz-storage-class:STANDARD_IA"),
        ("RequestObjectTag/team", "a", "x-amz-tagging:team=a"),
        ("object-lock-mode", "GOVERNANCE", retention),
        ("object-lock-legal-hold", "ON", "x-amz-object-lock-legal-hold:ON"),
    ] {
        first_request_counts(&world, key, value, headers).await;
    }
}

#[tokio::test]
async fn a_new_policy_applies_to_open_uploads_and_a_steps_header_changes_nothing() {
    let world = world(FormatLevel::Five).await;
    let (denied, plain) = (begin(&world, ACL).await, begin(&world, "").await);
    deny_if(&world, json!({ "StringEquals": { "s3:x-amz-acl": "bucket-owner-full-control" } })).await;
    assert_eq!(statuses(&world, &denied, "x-amz-acl:private").await, [403; 4]);
    assert_eq!(statuses(&world, &plain, ACL).await, [200; 4]);
    assert_eq!(statuses(&world, MISSING, "").await, [404; 4]);
}

#[tokio::test]
async fn the_days_of_a_retention_count_from_the_start_of_the_upload() {
    let world = world(FormatLevel::Five).await;
    deny_if(&world, json!({ "NumericLessThan": { "s3:object-lock-remaining-retention-days": 2 } })).await;
    let until = esker_s3::times::format_iso8601(crate::support::world::NOW.plus_millis(86_460_000));
    let lock = format!("x-amz-object-lock-mode:GOVERNANCE x-amz-object-lock-retain-until-date:{until}");
    let upload = begin(&world, &lock).await;
    world.clock.advance(Duration::from_secs(120));
    assert_eq!(with(world.request("POST", "/bucket/key?uploads="), &lock).send().await.status, 403);
    assert_eq!(statuses(&world, &upload, "").await, [200; 4]);
}

#[tokio::test]
async fn a_refusal_does_not_reveal_whether_the_upload_exists() {
    let world = world(FormatLevel::Five).await;
    let stranger = people::user(&world, "anna").await;
    let uploads = [begin(&world, "").await, begin(&world, ACL).await];
    require(&world, "x-amz-acl", "bucket-owner-full-control").await;
    let refusal = |reply: Reply| reply.expect(403).element("Message").unwrap().to_owned();
    for upload in &uploads {
        for (step, missing) in steps(&world, upload, ACL).into_iter().zip(steps(&world, MISSING, ACL)) {
            let expected = refusal(missing.signed_by(&stranger).send().await);
            assert_eq!(refusal(step.signed_by(&stranger).send().await), expected);
        }
    }
}

#[tokio::test]
async fn an_upload_from_before_level_5_is_decided_by_each_steps_own_headers() {
    let world = world(FormatLevel::Four).await;
    let headers = &format!("{ACL} x-amz-tagging:team=a");
    let uploads = [begin(&world, headers).await, begin(&world, headers).await];
    for (upload, level) in uploads.iter().zip([FormatLevel::Four, FormatLevel::Five]) {
        world.metadata.raise_level_to(level);
        require(&world, "RequestObjectTag/team", "a").await;
        assert_eq!(statuses(&world, upload, headers).await, [403; 4]);
        require(&world, "x-amz-acl", "bucket-owner-full-control").await;
        assert_eq!(statuses(&world, upload, "").await, [403; 4]);
        assert_eq!(statuses(&world, upload, ACL).await, [200; 4]);
    }
    for upload in &uploads {
        assert_eq!(statuses(&world, upload, ACL).await[3], 200, "at whichever level it was completed");
        assert_eq!(statuses(&world, upload, "").await[3], 403);
        assert_eq!(statuses(&world, &upload.replace("/key?", "/other?"), ACL).await, [403; 4]);
    }
}

#[tokio::test]
async fn a_completed_upload_is_missing_under_another_key() {
    let world = world(FormatLevel::Five).await;
    require(&world, "x-amz-acl", "bucket-owner-full-control").await;
    let upload = begin(&world, ACL).await;
    assert_eq!(statuses(&world, &upload, "").await, [200; 4]);
    for target in [MISSING, &upload.replace("/key?", "/other?")] {
        assert_eq!(statuses(&world, target, "").await, [403; 4]);
    }
}

#[tokio::test]
async fn a_part_looks_its_upload_up_once() {
    let world = world(FormatLevel::Five).await;
    require(&world, "x-amz-acl", "bucket-owner-full-control").await;
    let upload = begin(&world, ACL).await;
    let mut fewest = usize::MAX;
    // The gateway's background work may add queries to any one attempt.
    for _ in 0..5 {
        let ([part, ..], before) = (steps(&world, &upload, ""), world.metadata.questions());
        part.send().await.expect(200);
        fewest = fewest.min(world.metadata.questions() - before);
    }
    assert_eq!(fewest, 2, "one for the bucket's configuration, and one for the upload");
}

#[tokio::test]
async fn the_source_of_a_copied_part_is_not_decided_with_the_uploads_values() {
    let world = world(FormatLevel::Five).await;
    world.put("/other", "").send().await.expect(200);
    world.put("/other/source", "x").send().await.expect(200);
    let statement = json!({
        "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::other/*",
        "Condition": { "Null": { "s3:x-amz-acl": "false" } },
    });
    world.configure("/other?policy=", json!({ "Statement": statement }).to_string()).send().await.expect(204);
    require(&world, "x-amz-acl", "bucket-owner-full-control").await;
    let part = format!("{}&partNumber=1", begin(&world, ACL).await);
    let copy = || world.put(&part, "").header("x-amz-copy-source", "other/source");
    copy().send().await.expect(200);
    with(copy(), ACL).send().await.expect(403);
}
