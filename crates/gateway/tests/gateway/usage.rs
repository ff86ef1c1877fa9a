//! What buckets hold, and how much they may.

use crate::support::{World, parsed};
use esker_index::command::SampleUsage;
use esker_index::query::GetUsage;
use esker_objects::route::BucketRef;
use esker_types::{BucketName, FormatLevel};

#[tokio::test]
async fn a_write_beyond_the_quota_is_refused_and_a_deletion_never() {
    let world = World::with_bucket(Some("Enabled")).await;
    assert_eq!(world.get("/bucket?esker-usage=").send().await.error(), (501, "NotImplemented"));
    world.metadata.raise_level();
    world.bucket("counted", Some("Enabled")).await;
    let limit = |body: &str| world.configure("/counted?esker-quota=", body.to_owned()).send();
    assert_eq!(limit("5").await.error(), (400, "InvalidRequest"));
    limit("{\"bytes\":5}").await.expect(204);
    world.put("/counted/a/b", "1234").send().await.expect(200);
    assert_eq!(world.put("/counted/a/b", "12").send().await.error(), (403, "QuotaExceeded"));
    world.request("DELETE", "/counted/a/b").send().await.expect(204);
    let usage = world.get("/counted?esker-usage=").send().await.expect(200);
    let expected = "{\"counting\":false,\"quota\":5,\"bytes\":4,\"current\":{\"count\":0,\"bytes\":0},\
                    \"noncurrent\":{\"count\":1,\"bytes\":4},\"delete_markers\":1,";
    assert!(usage.text().starts_with(expected), "{}", usage.text());
    assert!(usage.text().contains("\"prefixes\":[{\"prefix\":\"a/\",\"bytes\":4,"), "{}", usage.text());
    world.request("DELETE", "/counted?esker-quota=").send().await.expect(204);
    world.put("/counted/a/b", "12").send().await.expect(200);
}

#[tokio::test]
async fn the_history_leaves_out_samples_from_the_future() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    let name = BucketRef::by_name(&BucketName::parse("bucket").unwrap());
    let bucket = world.objects.ask(&name, |bucket| GetUsage { bucket, limit: 1 }).await.unwrap().0.bucket;
    for day in [world.objects.now(), world.objects.now().plus_millis(86_400_000)] {
        world.metadata.apply(SampleUsage { bucket, day });
    }
    let usage = parsed(world.get("/bucket?esker-usage=").send().await);
    assert_eq!(usage["history"].as_array().map(Vec::len), Some(1), "{usage}");
}
