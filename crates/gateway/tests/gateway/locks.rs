//! Object Lock (lock-lifecycle 1–13).

use crate::support::{Fault, Reply, World};
use std::time::Duration;

const ID: &str = "x-amz-version-id";
/// An hour from the beginning of every test.
const SOON: &str = "2026-01-02T04:04:05.000Z";
const LATER: &str = "2026-01-03T04:04:05.000Z";

async fn world() -> World {
    let world = World::newest().await;
    let create = world.put("/bucket", "").header("x-amz-bucket-object-lock-enabled", "true");
    create.send().await.expect(200);
    world
}

fn retention(mode: &str, until: &str) -> String {
    format!("<Retention><Mode>{mode}</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>")
}

async fn put(world: &World, headers: &[(&str, &str)]) -> Reply {
    let request = world.put("/bucket/key", "x");
    headers.iter().fold(request, |request, (name, value)| request.header(name, *value)).send().await
}

async fn delete(world: &World, id: &str, bypass: Option<&str>) -> Reply {
    let request = world.request("DELETE", &format!("/bucket/key?versionId={id}"));
    match bypass {
        Some(value) => request.header("x-amz-bypass-governance-retention", value).send().await,
        None => request.send().await,
    }
}

// lock-lifecycle 1, 2, 3, 4
#[tokio::test]
async fn a_bucket_has_its_lock_for_good() {
    let world = world().await;
    let shown = world.get("/bucket?object-lock=").send().await.expect(200);
    assert_eq!((shown.element("ObjectLockEnabled"), shown.element("Rule")), (Some("Enabled"), None));
    assert_eq!(world.get("/bucket?versioning=").send().await.element("Status"), Some("Enabled"));
    let suspended = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    let suspend = world.put("/bucket?versioning=", suspended).send().await;
    assert_eq!(suspend.error(), (409, "InvalidBucketState"));
    let again = world.put("/bucket", "").header("x-amz-bucket-object-lock-enabled", "true").send().await;
    assert_eq!(again.error(), (409, "BucketAlreadyOwnedByYou"));

    let rule = "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>";
    let lock = |rule: &str| {
        let enabled = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>";
        format!("<ObjectLockConfiguration>{enabled}{rule}</ObjectLockConfiguration>")
    };
    world.configure("/bucket?object-lock=", lock(rule)).send().await.expect(200);
    assert!(world.get("/bucket?object-lock=").send().await.text().contains(rule));
    put(&world, &[]).await.expect(200);
    let head = world.request("HEAD", "/bucket/key").send().await.expect(200);
    assert_eq!(head.header("x-amz-object-lock-mode"), Some("GOVERNANCE"));
    let until = head.header("x-amz-object-lock-retain-until-date").unwrap();
    assert!(until.starts_with("2026-01-03T03:04:05"), "{until}");
    // lock-lifecycle 12
    let unsigned = world.put("/bucket/key", "x").payload("UNSIGNED-PAYLOAD").send().await;
    assert_eq!(unsigned.error(), (400, "InvalidRequest"));

    world.bucket("plain", None).await;
    let unversioned = world.configure("/plain?object-lock=", lock("")).send().await;
    assert_eq!(unversioned.error(), (409, "InvalidBucketState"));
}

// lock-lifecycle 1
#[tokio::test]
async fn a_bucket_has_the_lock_that_its_creation_began_with_whoever_finishes_it() {
    let world = World::newest().await;
    let create =
        |name: &str, lock: &str| world.put(name, "").header("x-amz-bucket-object-lock-enabled", lock).send();
    for (name, locks, status, shown) in
        [("/locked", ["true", "false"], 200, 200), ("/plain", ["false", "true"], 409, 404)]
    {
        // The name is taken, and the opening fails.
        world.metadata.after(1, Fault::Full);
        assert_eq!(create(name, locks[0]).await.error(), (507, "InsufficientStorage"));
        assert_eq!(create(name, locks[1]).await.status, status, "nobody is promised a lock in vain");
        world.get(&format!("{name}?object-lock=")).send().await.expect(shown);
    }
}

// lock-lifecycle 8, 9, 10
#[tokio::test]
async fn a_locked_version_stays_until_its_date() {
    let world = world().await;
    let (mode, until) = ("x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date");
    let governed = put(&world, &[(mode, "GOVERNANCE"), (until, SOON)]).await.expect(200);
    let kept = put(&world, &[(mode, "COMPLIANCE"), (until, SOON)]).await.expect(200);
    let (governed, kept) = (governed.header(ID).unwrap(), kept.header(ID).unwrap());
    for id in [governed, kept] {
        assert_eq!(delete(&world, id, None).await.error(), (403, "AccessDenied"));
        assert_eq!(delete(&world, id, Some("false")).await.error(), (403, "AccessDenied"));
    }
    assert_eq!(delete(&world, kept, Some("true")).await.error(), (403, "AccessDenied"));
    let change = |id: &str, body: String| {
        world.configure(&format!("/bucket/key?retention=&versionId={id}"), body).send()
    };
    assert_eq!(change(kept, "<Retention/>".to_owned()).await.error(), (403, "AccessDenied"));
    change(kept, retention("COMPLIANCE", LATER)).await.expect(200);
    assert_eq!(change(kept, retention("COMPLIANCE", SOON)).await.error(), (403, "AccessDenied"));
    let shown = world.get(&format!("/bucket/key?retention=&versionId={kept}")).send().await.expect(200);
    assert_eq!((shown.element("Mode"), shown.element("RetainUntilDate")), (Some("COMPLIANCE"), Some(LATER)));
    assert_eq!(
        change(kept, retention("COMPLIANCE", "2020-01-01T00:00:00Z")).await.error(),
        (400, "InvalidArgument")
    );

    delete(&world, governed, Some("true")).await.expect(204);
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    world.clock.advance(Duration::from_secs(26 * 3600));
    delete(&world, kept, None).await.expect(204);
}

// lock-lifecycle 5, 7, 9, 10
#[tokio::test]
async fn a_legal_hold_has_no_end() {
    let world = world().await;
    let id = put(&world, &[]).await.expect(200).header(ID).unwrap().to_owned();
    let hold = |status: &str| {
        let body = format!("<LegalHold><Status>{status}</Status></LegalHold>");
        world.configure("/bucket/key?legal-hold=", body).send()
    };
    let get = || world.get("/bucket/key?legal-hold=").send();
    assert_eq!(get().await.error(), (404, "NoSuchObjectLockConfiguration"));
    hold("ON").await.expect(200);
    assert_eq!(get().await.element("Status"), Some("ON"));
    assert_eq!(delete(&world, &id, Some("true")).await.error(), (403, "AccessDenied"));
    let entry = format!("<Delete><Object><Key>key</Key><VersionId>{id}</VersionId></Object></Delete>");
    let entries = world.checked("POST", "/bucket?delete=", entry).send().await.expect(200);
    assert_eq!(entries.element("Code"), Some("AccessDenied"));
    hold("OFF").await.expect(200);
    let head = world.request("HEAD", "/bucket/key").send().await;
    assert_eq!(head.header("x-amz-object-lock-legal-hold"), Some("OFF"));
    delete(&world, &id, None).await.expect(204);

    world.bucket("plain", Some("Enabled")).await;
    world.put("/plain/key", "x").send().await.expect(200);
    for target in ["/plain/key?legal-hold=", "/plain/key?retention="] {
        assert_eq!(world.get(target).send().await.error(), (400, "InvalidRequest"), "{target}");
    }
    let held = world.put("/plain/key", "x").header("x-amz-object-lock-legal-hold", "ON").send().await;
    assert_eq!(held.error(), (400, "InvalidRequest"));
}

// lock-lifecycle 9
#[tokio::test]
async fn a_bypass_is_ignored_in_a_bucket_without_object_lock() {
    const BYPASS: &str = "x-amz-bypass-governance-retention";
    let world = world().await;
    world.bucket("plain", Some("Enabled")).await;
    let put = async || world.put("/plain/key", "x").send().await.expect(200).header(ID).unwrap().to_owned();
    for value in ["true", "false"] {
        let one = world.request("DELETE", &format!("/plain/key?versionId={}", put().await));
        one.header(BYPASS, value).send().await.expect(204);
        let entry =
            format!("<Delete><Object><Key>key</Key><VersionId>{}</VersionId></Object></Delete>", put().await);
        world.checked("POST", "/plain?delete=", entry).header(BYPASS, value).send().await.expect(200);
        assert_eq!(world.get("/plain?versions=").send().await.expect(200).element("Version"), None);
    }
}
