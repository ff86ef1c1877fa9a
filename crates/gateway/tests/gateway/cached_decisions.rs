//! Small PUTs are decided by a cached configuration of their bucket, and decided again if that is outdated.

use crate::bytes;
use crate::support::{Fault, World};
use esker_types::FormatLevel;

const DROP_BOX: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::bucket/*"}]}"#;
const RETENTION: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>\
    <Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
const NO_RETENTION: &str =
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
/// Empty, in the index, and a blob.
const SIZES: [usize; 3] = [0, 100, 100_000];

/// A gateway that has cached the bucket, and another one.
async fn gateways() -> (World, World) {
    let world = World::with_bucket_at(FormatLevel::Five, Some("Enabled")).await;
    world.put("/bucket/first", "x").send().await.expect(200);
    let other = world.second().await;
    (world, other)
}

async fn versions(world: &World) -> usize {
    world.get("/bucket?prefix=key&versions=").send().await.expect(200).elements("VersionId").len()
}

#[tokio::test]
async fn a_small_put_asks_the_index_nothing_before_its_command() {
    let (world, _) = gateways().await;
    let before = world.metadata.bucket_questions();
    for size in SIZES {
        world.put("/bucket/key", bytes(size)).send().await.expect(200);
    }
    assert_eq!(world.metadata.bucket_questions() - before, 1, "only the largest asks");
}

#[tokio::test]
async fn the_next_put_obeys_a_policy_that_was_changed_through_another_gateway() {
    for size in SIZES {
        let (world, other) = gateways().await;
        let put = || world.put("/bucket/key", bytes(size)).send_anonymously();
        assert_eq!(put().await.error(), (403, "AccessDenied"));
        other.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
        other.configure("/bucket?policy=", DROP_BOX).send().await.expect(204);
        put().await.expect(200);
        other.request("DELETE", "/bucket?policy=").send().await.expect(204);
        assert_eq!(put().await.error(), (403, "AccessDenied"), "{size}");
        assert_eq!(versions(&other).await, 1, "{size}");
    }
}

#[tokio::test]
async fn a_put_that_is_decided_again_stores_its_whole_body_once() {
    for size in SIZES {
        let (world, other) = gateways().await;
        other.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
        world.put("/bucket/key", bytes(size)).header("if-none-match", "*").send().await.expect(200);
        assert!(other.get("/bucket/key").send().await.expect(200).body == bytes(size));
        assert_eq!(versions(&other).await, 1, "{size}");
        assert!(world.storage.blobs().len() <= 1, "the first decision left a blob");
        let again = world.put("/bucket/key", bytes(size)).header("if-none-match", "*").send().await;
        assert_eq!(again.error(), (412, "PreconditionFailed"));
    }
}

#[tokio::test]
async fn an_outdated_configuration_neither_refuses_a_put_nor_waives_its_checksum() {
    let (world, other) = gateways().await;
    let put = || world.put("/bucket/key", "x").payload("UNSIGNED-PAYLOAD").send();
    other.configure("/bucket?object-lock=", RETENTION).send().await.expect(200);
    assert_eq!(put().await.error(), (400, "InvalidRequest"));
    other.configure("/bucket?object-lock=", NO_RETENTION).send().await.expect(200);
    put().await.expect(200);
    assert_eq!(other.get("/bucket/key").send().await.expect(200).body, b"x");
}

#[tokio::test]
async fn a_put_finds_a_bucket_that_was_replaced_and_misses_one_that_was_deleted() {
    for size in SIZES {
        let (world, other) = gateways().await;
        other.bucket("second", None).await;
        world.request("HEAD", "/second").send().await.expect(200);
        other.request("DELETE", "/second").send().await.expect(204);
        other.bucket("second", None).await;
        world.put("/second/key", bytes(size)).send().await.expect(200);
        assert!(other.get("/second/key").send().await.expect(200).body == bytes(size));
        other.request("DELETE", "/second/key").send().await.expect(204);
        other.request("DELETE", "/second").send().await.expect(204);
        assert_eq!(world.put("/second/key", bytes(size)).send().await.error(), (404, "NoSuchBucket"));
    }
}

#[tokio::test]
async fn after_a_server_error_the_next_put_asks_for_the_configuration() {
    let (world, _) = gateways().await;
    world.metadata.inject([Fault::Full]);
    let before = world.metadata.bucket_questions();
    assert_eq!(world.put("/bucket/key", "x").send().await.status, 507);
    assert_eq!(world.metadata.bucket_questions(), before);
    world.put("/bucket/key", "x").send().await.expect(200);
    assert!(world.metadata.bucket_questions() > before);
}
