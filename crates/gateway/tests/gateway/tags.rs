//! Tags of objects, which belong to versions and make none (object-api 4–9).

use crate::support::{Reply, World};
use crate::upload_steps::one_part;
use esker_types::FormatLevel;

const ID: &str = "x-amz-version-id";

fn document(tags: &[(&str, &str)]) -> String {
    let tag = |(key, value): &(&str, &str)| format!("<Tag><Key>{key}</Key><Value>{value}</Value></Tag>");
    format!("<Tagging><TagSet>{}</TagSet></Tagging>", tags.iter().map(tag).collect::<String>())
}

/// Keys and values, as the reply lists them.
fn pairs(reply: &Reply) -> String {
    let pairs = reply.elements("Key").into_iter().zip(reply.elements("Value"));
    pairs.map(|(key, value)| format!("{key}={value};")).collect()
}

async fn world() -> World {
    World::with_bucket_at(FormatLevel::NEWEST, Some("Enabled")).await
}

#[tokio::test]
async fn tags_are_replaced_without_a_new_version() {
    let world = world().await;
    let put = world.put("/bucket/key", "x").header("x-amz-tagging", "a=1&b=x%20y").send().await.expect(200);
    let id = put.header(ID).unwrap();
    let get = |query: &str| world.get(&format!("/bucket/key?tagging={query}")).send();
    let tags = get("").await.expect(200);
    assert_eq!((pairs(&tags), tags.header(ID)), ("a=1;b=x y;".to_owned(), Some(id)));
    let head = world.request("HEAD", "/bucket/key").send().await.expect(200);
    assert_eq!(head.header("x-amz-tagging-count"), Some("2"));

    let changed = world.configure("/bucket/key?tagging=", document(&[("c", "3")])).send().await.expect(200);
    assert_eq!(changed.header(ID), Some(id));
    assert_eq!(pairs(&get("").await), "c=3;");
    let after = world.request("HEAD", "/bucket/key").send().await.expect(200);
    for name in ["etag", "last-modified", ID] {
        assert_eq!(after.header(name), head.header(name), "{name}");
    }
    assert_eq!(world.get("/bucket?versions=").send().await.elements("VersionId"), [id]);

    // object-api 7
    world.put("/bucket/key", "y").send().await.expect(200);
    assert_eq!(pairs(&get("").await), "");
    assert_eq!(pairs(&get(&format!("&versionId={id}")).await), "c=3;");
    let target = format!("/bucket/key?tagging=&versionId={id}");
    let deleted = world.request("DELETE", &target).send().await.expect(204);
    assert_eq!(deleted.header(ID), Some(id));
    assert_eq!(pairs(&get(&format!("&versionId={id}")).await), "");
}

// object-api 4, 5, 6
#[tokio::test]
async fn bad_tags_change_nothing_and_markers_have_none() {
    let world = world().await;
    world.put("/bucket/key", "x").header("x-amz-tagging", "a=1").send().await.expect(200);
    let many: Vec<String> = (0..11).map(|n| n.to_string()).collect();
    let many: Vec<(&str, &str)> = many.iter().map(|key| (key.as_str(), "")).collect();
    for (tags, code) in [(document(&many), "BadRequest"), (document(&[("aws:x", "")]), "InvalidTag")] {
        let reply = world.configure("/bucket/key?tagging=", tags).send().await;
        assert_eq!(reply.error(), (400, code));
    }
    let twice = world.put("/bucket/key", "y").header("x-amz-tagging", "a=1&a=2").send().await;
    assert_eq!(twice.error(), (400, "InvalidArgument"));
    assert_eq!(pairs(&world.get("/bucket/key?tagging=").send().await), "a=1;");

    let put = |target: &str| world.configure(target, document(&[])).send();
    assert_eq!(put("/bucket/missing?tagging=").await.error(), (404, "NoSuchKey"));
    let unknown = "/bucket/key?tagging=&versionId=ffffffff-ffff-8ffe-8123-456789abcdef";
    assert_eq!(put(unknown).await.error(), (404, "NoSuchVersion"));
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    let marker = put("/bucket/key?tagging=").await;
    assert_eq!(marker.error(), (405, "MethodNotAllowed"));
    assert_eq!(
        (marker.element("Method"), marker.element("ResourceType")),
        (Some("PUT"), Some("DeleteMarker"))
    );
}

// object-api 6, 8
#[tokio::test]
async fn copies_and_uploads_have_the_tags_that_were_asked_for() {
    let world = world().await;
    world.put("/bucket/key", "x").header("x-amz-tagging", "a=1").send().await.expect(200);
    let tags =
        async |key: &str| pairs(&world.get(&format!("/bucket/{key}?tagging=")).send().await.expect(200));
    for (key, headers, expected) in [
        ("kept", vec![("x-amz-tagging", "b=2")], "a=1;"),
        ("new", vec![("x-amz-tagging-directive", "REPLACE"), ("x-amz-tagging", "b=2")], "b=2;"),
        ("none", vec![("x-amz-tagging-directive", "REPLACE")], ""),
        // Its bytes are read and stored again.
        ("again", vec![("x-amz-checksum-algorithm", "SHA256")], "a=1;"),
    ] {
        let mut copy = world.put(&format!("/bucket/{key}"), "").header("x-amz-copy-source", "bucket/key");
        for (name, value) in headers {
            copy = copy.header(name, value);
        }
        copy.send().await.expect(200);
        assert_eq!(tags(key).await, expected, "{key}");
    }
    let upload = world.request("POST", "/bucket/parts?uploads=").header("x-amz-tagging", "c=3").send().await;
    let upload = upload.element("UploadId").unwrap().to_owned();
    let target = format!("/bucket/parts?uploadId={upload}");
    let part = world.put(&format!("{target}&partNumber=1"), "x").send().await.expect(200);
    let complete = one_part(part.header("etag").unwrap());
    world.request("POST", &target).body(complete).send().await.expect(200);
    assert_eq!(tags("parts").await, "c=3;");
}

#[tokio::test]
async fn before_an_upgrade_is_finished_there_are_no_tags() {
    let world = World::with_bucket(None).await;
    world.put("/bucket/key", "x").send().await.expect(200);
    assert_eq!(pairs(&world.get("/bucket/key?tagging=").send().await.expect(200)), "");
    let tagged = world.put("/bucket/key", "x").header("x-amz-tagging", "a=1").send().await;
    assert_eq!(tagged.error(), (501, "NotImplemented"));
    let copy = world.put("/bucket/copy", "").header("x-amz-copy-source", "bucket/key");
    copy.header("x-amz-tagging-directive", "REPLACE").send().await.expect(200);
}
