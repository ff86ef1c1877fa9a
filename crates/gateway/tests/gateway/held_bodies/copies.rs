//! A copy has no body, but moving its bytes can take as long as an upload.

use super::table::Scope;
use super::{Event, Scene, deny, is_discard, stop};
use crate::bytes;
use serde_json::json;

/// The ways in which a copy moves bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    NewChecksum,
    BetweenGroups,
    Part,
}

/// Holds a copy at the read of its source while `meanwhile` runs. It must then fail with one of `refusals`, if there are any.
async fn check(way: Way, refusals: &[&str], meanwhile: impl AsyncFnOnce(&Scene)) {
    let scene = Scene::new().await;
    let world = &scene.world;
    if way == Way::BetweenGroups {
        world.metadata.reserve_group("source");
    }
    world.bucket("source", None).await;
    world.put("/source/key", bytes(100_000)).send().await.expect(200);
    let copy = match way {
        Way::NewChecksum => world.put("/bucket/key", "").header("x-amz-checksum-algorithm", "SHA1"),
        Way::BetweenGroups => world.put("/bucket/key", ""),
        Way::Part => world.put(&format!("/bucket/key?partNumber=2&uploadId={}", scene.upload), ""),
    };
    let copy = copy.header("x-amz-copy-source", "source/key").signed_by(&scene.anna);
    let (read, mut reply) = (world.storage.hold_next_read(), Box::pin(copy.send()));
    tokio::select! {
        reply = &mut reply => panic!("{way:?} read nothing: {}", reply.text()),
        _ = read.wait() => {}
    }
    meanwhile(&scene).await;
    scene.let_an_hour_pass().await;
    world.metadata.take_accepted();
    read.wait().await;
    let (reply, changes) = (reply.await, world.metadata.take_accepted());
    world.shutdown.cancel();
    let is_right = match refusals {
        [] => reply.status == 200,
        codes => codes.contains(&reply.error().1) && changes.iter().all(is_discard),
    };
    assert!(is_right, "{way:?}, expected {refusals:?}: {}, and {changes:?}", reply.text());
}

// access 6
#[tokio::test]
async fn a_slow_copy_obeys_what_changed_while_it_read_its_source() {
    for way in [Way::NewChecksum, Way::BetweenGroups, Way::Part] {
        for event in Event::ALL {
            check(way, event.refusals(Scope::Bound), async |scene| scene.cause(event).await).await;
        }
        let reads = json!({ "Action": "s3:GetObject" });
        check(way, &["AccessDenied"], async |scene| deny(&scene.world, "source", &reads).await).await;
        check(way, &["NoSuchBucket"], async |scene| {
            let other = scene.world.second().await;
            for target in ["/source/key", "/source"] {
                other.request("DELETE", target).send().await.expect(204);
            }
            stop(&other).await;
            scene.world.bucket("source", None).await;
        })
        .await;
    }
}
