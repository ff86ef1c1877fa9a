//! Lists with `metadata=true` show what the caller could read object by object (s3-rules 42).

use crate::support::client::RequestBuilder;
use crate::support::people::{account, user, user_with};
use crate::support::{Keys, Reply, World};
use esker_types::FormatLevel;

const OBJECTS: &str = "/bucket?list-type=2&metadata=true";
const VERSIONS: &str = "/bucket?versions=&metadata=true";
const COLOR: &str = "X-Amz-Meta-Color";

async fn world() -> World {
    World::with_bucket_at(FormatLevel::NEWEST, Some("Enabled")).await
}

fn colored(world: &World, key: &str, color: &str) -> RequestBuilder {
    world.put(&format!("/bucket/{key}"), "x").header("x-amz-meta-color", color)
}

async fn list(world: &World, target: &str, keys: &Keys) -> Reply {
    world.get(target).signed_by(keys).send().await.expect(200)
}

#[tokio::test]
async fn each_version_has_its_own_metadata_and_tags() {
    let (world, root) = (world().await, Keys::root());
    colored(&world, "a", "red").header("x-amz-tagging", "age=old").send().await.expect(200);
    let diff = world.get("/bucket?esker-diff=&from=1").send().await.expect(200);
    let at = serde_json::from_slice::<serde_json::Value>(&diff.body).unwrap()["to"].as_u64().unwrap();
    let new = colored(&world, "a", "<blue>").header("x-amz-meta-no*name", "1");
    new.header("x-amz-tagging", "age=new&b=x%20y").send().await.expect(200);
    world.request("DELETE", "/bucket/0-marker").send().await.expect(204);

    let objects = list(&world, OBJECTS, &root).await;
    let metadata =
        "<X-Amz-Meta-Color>&lt;blue&gt;</X-Amz-Meta-Color><content-type>binary/octet-stream</content-type>";
    assert_eq!(objects.elements("UserMetadata"), [metadata]);
    assert_eq!(objects.elements("UserTags"), ["age=new&amp;b=x%20y"]);
    assert_eq!(objects.element("MaxKeys"), Some("250"));
    let versions = list(&world, VERSIONS, &root).await;
    assert_eq!(versions.elements(COLOR), ["&lt;blue&gt;", "red"]);
    assert_eq!(versions.elements("UserTags"), ["age=new&amp;b=x%20y", "age=old"]);
    assert!(!versions.element("DeleteMarker").unwrap().contains("<User"));
    let view = list(&world, &format!("/bucket--at-{at}?list-type=2&metadata=true"), &root).await;
    assert_eq!((view.elements(COLOR), view.elements("UserTags")), (vec!["red"], vec!["age=old"]));
    assert!(!list(&world, "/bucket?list-type=2", &root).await.text().contains("<User"));
}

#[tokio::test]
async fn metadata_and_tags_each_need_their_permission() {
    let world = world().await;
    colored(&world, "a", "red").header("x-amz-tagging", "a=1").send().await.expect(200);
    let anna = user(&world, "anna").await;
    for (action, expected) in [
        ("s3:GetBucketLocation", [(0, 0), (0, 0)]),
        ("s3:GetObject", [(1, 0), (0, 0)]),
        ("s3:GetObjectTagging", [(0, 1), (0, 0)]),
        ("s3:GetObjectVersion", [(0, 0), (1, 0)]),
        ("s3:GetObjectVersionTagging", [(0, 0), (0, 1)]),
    ] {
        let policy = format!(
            r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Principal":{{"AWS":"arn:aws:iam::{}:user/anna"}},
            "Action":["s3:ListBucket","s3:ListBucketVersions","{action}"],
            "Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]}}]}}"#,
            account()
        );
        world.configure("/bucket?policy=", policy).send().await.expect(204);
        for (target, expected) in [OBJECTS, VERSIONS].into_iter().zip(expected) {
            let reply = list(&world, target, &anna).await;
            let shown = (reply.elements(COLOR).len(), reply.elements("UserTags").len());
            assert_eq!(shown, expected, "{action} {target}");
        }
    }
}

#[tokio::test]
async fn a_denial_by_key_or_by_tag_hides_only_that_object() {
    let world = world().await;
    colored(&world, "by-key", "red").send().await.expect(200);
    colored(&world, "by-tag", "green").header("x-amz-tagging", "secret=yes").send().await.expect(200);
    colored(&world, "open", "blue").header("x-amz-tagging", "secret=no").send().await.expect(200);
    let anna = user_with(&world, "anna", "s3:*").await;
    let policy = r#"{"Version":"2012-10-17","Statement":[
        {"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/by-key"},
        {"Effect":"Deny","Principal":"*","Action":["s3:GetObject","s3:GetObjectTagging"],"Resource":"arn:aws:s3:::bucket/*",
         "Condition":{"StringEquals":{"s3:ExistingObjectTag/secret":"yes"}}}]}"#;
    world.configure("/bucket?policy=", policy).send().await.expect(204);
    let reply = list(&world, OBJECTS, &anna).await;
    assert_eq!(reply.elements("Key"), ["by-key", "by-tag", "open"]);
    assert_eq!((reply.elements(COLOR), reply.elements("UserTags")), (vec!["blue"], vec!["secret=no"]));

    world.request("POST", "/bucket?action=take&esker-snapshots=&name=daily").send().await.expect(200);
    for key in ["by-tag", "open"] {
        colored(&world, key, "white").send().await.expect(200);
    }
    for target in [OBJECTS, VERSIONS] {
        let reply = list(&world, &target.replace("bucket", "bucket--at-daily"), &anna).await;
        assert_eq!(reply.elements("Key"), ["by-key", "by-tag", "open"]);
        assert_eq!((reply.elements(COLOR), reply.elements("UserTags")), (vec!["blue"], vec!["secret=no"]));
    }
}
