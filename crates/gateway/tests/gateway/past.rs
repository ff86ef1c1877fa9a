//! Buckets as they were (undo 1 to 6), and taking changes back (undo 11 to 13).

use crate::support::World;
use crate::support::people::{put_policy, user_with};
use crate::support::world::NOW;
use crate::versions::id;
use esker_types::FormatLevel;
use std::time::Duration;

/// A group that keeps pasts, and a bucket that keeps versions.
async fn world() -> World {
    World::with_bucket_at(FormatLevel::NEWEST, Some("Enabled")).await
}

/// The number of the bucket's last change.
async fn now(world: &World) -> u64 {
    let diff = world.get("/bucket?esker-diff=&from=2000000000").send().await;
    assert_eq!(diff.error(), (400, "InvalidArgument"), "it is still to come");
    let diff = world.get("/bucket?esker-diff=&from=1").send().await.expect(200);
    let text = diff.text();
    let digits = text.split("\"to\":").nth(1).unwrap();
    digits.split(|char: char| !char.is_ascii_digit()).next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn a_view_is_the_bucket_as_it_was() {
    let world = world().await;
    world.put("/bucket/a", "old").send().await.expect(200);
    world.put("/bucket/folder/b", "b").send().await.expect(200);
    let at = now(&world).await;
    let new = id(&world.put("/bucket/a", "new one").send().await.expect(200));
    world.request("DELETE", "/bucket/folder/b").send().await.expect(204);
    world.put("/bucket/c", "c").send().await.expect(200);

    let view = format!("/bucket--at-{at}");
    let read = world.get(&format!("{view}/a")).send().await.expect(200);
    assert_eq!((read.text(), read.header("x-esker-at")), ("old", Some(at.to_string().as_str())));
    let read = world.get("/bucket/a").header("x-esker-at", at.to_string()).send().await.expect(200);
    assert_eq!(read.text(), "old", "the header says the same");
    assert_eq!(world.get(&format!("{view}/c")).send().await.error(), (404, "NoSuchKey"));
    assert_eq!(world.get(&format!("{view}/a?versionId={new}")).send().await.error(), (404, "NoSuchVersion"));

    for list in ["", "?list-type=2", "?versions="] {
        let listed = world.get(&format!("{view}{list}")).send().await.expect(200);
        assert_eq!(listed.elements("Key"), ["a", "folder/b"], "{list}");
    }
    let folders = world.get(&format!("{view}?list-type=2&delimiter=%2F")).send().await.expect(200);
    assert_eq!(folders.elements("Key"), ["a"]);
    assert!(folders.text().contains("<Prefix>folder/</Prefix>"), "{}", folders.text());
    world.request("HEAD", &view).send().await.expect(200);
    assert_eq!(world.put(&format!("{view}/a"), "x").send().await.error(), (405, "MethodNotAllowed"));
    assert_eq!(world.request("DELETE", &view).send().await.error(), (405, "MethodNotAllowed"));

    let copy = world.put("/bucket/copy", "").header("x-amz-copy-source", format!("{view}/folder/b"));
    copy.send().await.expect(200);
    assert_eq!(world.get("/bucket/copy").send().await.expect(200).text(), "b");
}

#[tokio::test]
async fn what_was_removed_for_good_is_listed_but_cannot_be_read() {
    let world = world().await;
    let version = id(&world.put("/bucket/a", "old").send().await.expect(200));
    let at = now(&world).await;
    world.request("DELETE", &format!("/bucket/a?versionId={version}")).send().await.expect(204);
    let listed = world.get(&format!("/bucket--at-{at}?list-type=2")).send().await.expect(200);
    assert_eq!((listed.element("Key"), listed.element("StorageClass")), (Some("a"), Some("GLACIER")));
    let object = format!("/bucket--at-{at}/a");
    let head = world.request("HEAD", &object).send().await.expect(200);
    assert_eq!(head.header("x-amz-storage-class"), Some("GLACIER"));
    assert_eq!(world.get(&object).send().await.error(), (403, "InvalidObjectState"));
    let copy = world.put("/bucket/b", "").header("x-amz-copy-source", object).send().await;
    assert_eq!(copy.error(), (403, "InvalidObjectState"));
    let undone = world.request("POST", &format!("/bucket?esker-undo=&to={at}")).send().await.expect(200);
    assert!(undone.text().contains(r#""gone":["a"]"#), "{}", undone.text());
}

#[tokio::test]
async fn a_time_is_a_view_once_it_has_passed_and_never_changes_then() {
    let world = world().await;
    world.put("/bucket/a", "a").send().await.expect(200);
    let second = NOW.seconds() + 10;
    let time = esker_s3::times::format_amz_date(second).to_lowercase();
    let view = format!("/bucket--at-{time}/a");
    assert_eq!(world.get(&view).send().await.error(), (400, "InvalidArgument"), "it is still to come");
    world.clock.advance(Duration::from_secs(11));
    assert_eq!(world.get(&view).send().await.expect(200).text(), "a");
    world.put("/bucket/a", "later").send().await.expect(200);
    assert_eq!(world.get(&view).send().await.expect(200).text(), "a");

    let early = world.get("/bucket--at-20200101t000000z/a").send().await;
    assert_eq!(early.error(), (400, "InvalidRequest"));
    world.bucket("plain", None).await;
    assert_eq!(world.get("/plain--at-1/a").send().await.error(), (400, "InvalidRequest"));
}

#[tokio::test]
async fn an_undo_returns_to_the_moment_and_can_be_undone() {
    let world = world().await;
    for key in ["a", "b", "c"] {
        world.put(&format!("/bucket/{key}"), format!("old {key}")).send().await.expect(200);
    }
    let before = now(&world).await;
    world.put("/bucket/a", "encrypted").send().await.expect(200);
    world.request("DELETE", "/bucket/b").send().await.expect(204);
    world.put("/bucket/ransom-note", "pay").send().await.expect(200);
    let damaged = now(&world).await;
    world.put("/bucket/c", "written later").send().await.expect(200);

    let undo = format!("/bucket?esker-undo=&to={before}&base={damaged}");
    let undone = world.request("POST", &undo).send().await.expect(200);
    assert!(undone.text().contains(r#""restored":1,"returned":1,"deleted":1"#), "{}", undone.text());
    assert_eq!(world.get("/bucket/a").send().await.expect(200).text(), "old a");
    assert_eq!(world.get("/bucket/b").send().await.expect(200).text(), "old b");
    assert_eq!(world.get("/bucket/c").send().await.expect(200).text(), "written later");
    world.get("/bucket/ransom-note").send().await.expect(404);

    let again = world.request("POST", &format!("/bucket?esker-undo=&to={before}&prefix=a")).send().await;
    assert!(again.expect(200).text().contains(r#""returned":0"#), "nothing is left to do");
    let back = format!("/bucket?esker-undo=&to={damaged}");
    world.request("POST", &back).send().await.expect(200);
    assert_eq!(world.get("/bucket/a").send().await.expect(200).text(), "encrypted");
    world.get("/bucket/b").send().await.expect(404);
}

#[tokio::test]
async fn the_past_needs_the_permissions_of_older_versions() {
    let world = world().await;
    world.put("/bucket/a", "secret").send().await.expect(200);
    let at = now(&world).await;
    let keys = user_with(&world, "anna", "s3:GetObject").await;
    world.get("/bucket/a").signed_by(&keys).send().await.expect(200);
    let view = format!("/bucket--at-{at}/a");
    assert_eq!(world.get(&view).signed_by(&keys).send().await.error(), (403, "AccessDenied"));
    let copy = world.put("/bucket/b", "").header("x-amz-copy-source", view.clone()).signed_by(&keys);
    assert_eq!(copy.send().await.error(), (403, "AccessDenied"));
    put_policy(&world, "anna", "Allow", "s3:GetObjectVersion").await;
    world.get(&view).signed_by(&keys).send().await.expect(200);
}
