//! MinIO's health checks and admin API, which share their paths with a bucket called `minio`.

use crate::support::World;

async fn probe(world: &World, method: &'static str, check: &str) -> u16 {
    world.request(method, &format!("/minio/health/{check}")).send_anonymously().await.status
}

// s3-rules 39
#[tokio::test]
async fn health_checks_follow_the_probe_and_keep_its_reasons_private() {
    // Its probe says that the node is ready, and that the cluster is not.
    let world = World::start().await;
    for method in ["GET", "HEAD"] {
        for (check, status) in [
            ("live", 200),
            ("ready", 200),
            ("cluster", 503),
            ("cluster/read", 503),
            ("cluster?maintenance=true", 501),
        ] {
            assert_eq!(probe(&world, method, check).await, status, "{method} {check}");
        }
    }
    assert_eq!(world.get("/minio/health/cluster").send_anonymously().await.text(), "");
}

// s3-rules 39
#[tokio::test]
async fn a_node_without_metadata_is_live() {
    let world = World::start().await;
    world.metadata.cut_off();
    assert_eq!(probe(&world, "GET", "live").await, 200);
}

// s3-rules 39, 40
#[tokio::test]
async fn a_bucket_called_minio_keeps_its_keys_and_fails_no_health_check() {
    let world = World::newest().await;
    let second = world.second().await;
    assert_eq!(second.get("/minio/admin/v3/info").send().await.error(), (501, "NotImplemented"));
    world.bucket("minio", None).await;
    for target in ["/minio/admin/v3/info", "/minio/health/live"] {
        second.put(target, "content").send().await.expect(200);
        assert_eq!(second.get(target).send().await.expect(200).text(), "content");
    }
    assert_eq!(second.get("/minio/admin/v3/info").send_anonymously().await.error(), (403, "AccessDenied"));
    assert_eq!(second.get("/minio/health/live").send_anonymously().await.expect(200).text(), "");
    assert_eq!(probe(&second, "HEAD", "ready").await, 200);
}
