//! Storage classes are labels that every write stores and every read reports (s3-rules 13).

use crate::forms::Form;
use crate::support::{Keys, Reply, World, people};
use esker_types::{FormatLevel, StorageClass, VersionId};

const CLASS: &str = "x-amz-storage-class";

async fn world(level: FormatLevel) -> World {
    let world = World::with_bucket_at(level, Some("Enabled")).await;
    world.put("/bucket/source", "x").send().await.expect(200);
    world
}

/// Checks all that reports the class of a key's current version.
async fn reports(world: &World, bucket: &str, key: &str, class: &str) {
    let target = format!("/{bucket}/{key}");
    for method in ["HEAD", "GET"] {
        let reply = world.request(method, &target).send().await.expect(200);
        assert_eq!(reply.header(CLASS), Some(class).filter(|class| *class != "STANDARD"), "{method} {key}");
    }
    let attributes =
        world.get(&format!("{target}?attributes=")).header("x-amz-object-attributes", "StorageClass");
    assert_eq!(attributes.send().await.expect(200).element("StorageClass"), Some(class), "{key}");
    for list in ["", "list-type=2&", "versions=&"] {
        let listed = world.get(&format!("/{bucket}?{list}prefix={key}")).send().await.expect(200);
        assert_eq!(listed.element("StorageClass"), Some(class), "{list} {key}");
    }
}

/// The replies to a PUT, a form, a copy that shares data, a copy that moves bytes, and the start of an upload.
async fn write_each_way(world: &World, class: &str) -> [Reply; 5] {
    let put = |key: &str| world.put(&format!("/bucket/{key}"), "").header(CLASS, class);
    let copy = |key: &str| put(key).header("x-amz-copy-source", "bucket/source");
    let conditions = format!(r#"{{"key": "form"}}, {{"{CLASS}": "{class}"}}"#);
    let form = Form { conditions: &conditions, fields: vec![("key", "form"), (CLASS, class)], file: vec![1] };
    [
        put("put").send().await,
        form.send_signed(world, &Keys::root()).await,
        copy("shared").send().await,
        copy("moved").header("x-amz-checksum-algorithm", "SHA1").send().await,
        world.request("POST", "/bucket/upload?uploads=").header(CLASS, class).send().await,
    ]
}

#[tokio::test]
async fn every_write_stores_the_class_and_every_read_reports_it() {
    let world = world(FormatLevel::Five).await;
    for class in StorageClass::ALL.map(StorageClass::name) {
        let [.., begun] = write_each_way(&world, class).await;
        let upload = format!("/bucket/upload?uploadId={}", begun.element("UploadId").unwrap());
        for list in [&*upload, "/bucket?uploads="] {
            assert_eq!(world.get(list).send().await.expect(200).element("StorageClass"), Some(class));
        }
        let part = world.put(&format!("{upload}&partNumber=1"), "x").send().await.expect(200);
        let parts = crate::upload_steps::one_part(part.header("etag").unwrap());
        world.request("POST", &upload).body(parts).send().await.expect(200);
        for key in ["put", "form", "shared", "moved", "upload"] {
            reports(&world, "bucket", key, class).await;
        }
    }
}

#[tokio::test]
async fn a_copy_has_the_class_that_it_names_or_else_standard() {
    let world = world(FormatLevel::Five).await;
    let copy =
        |to: &str| world.put(&format!("/bucket/{to}"), "").header("x-amz-copy-source", "bucket/source");
    copy("source").header(CLASS, "ONEZONE_IA").send().await.expect(200);
    reports(&world, "bucket", "source", "ONEZONE_IA").await;
    assert_eq!(copy("source").send().await.error(), (400, "InvalidRequest"));
    copy("shared").send().await.expect(200);
    copy("moved").header("x-amz-checksum-algorithm", "SHA1").send().await.expect(200);
    copy("source").header(CLASS, "standard").send().await.expect(200);
    for key in ["shared", "moved", "source"] {
        reports(&world, "bucket", key, "STANDARD").await;
    }
}

#[tokio::test]
async fn tagging_views_and_undo_keep_the_class() {
    let world = world(FormatLevel::Five).await;
    let put = world.put("/bucket/key", "old").header(CLASS, "GLACIER_IR").send().await.expect(200);
    let Ok(VersionId::Id(id)) = VersionId::parse(put.header("x-amz-version-id").unwrap()) else {
        panic!("no id")
    };
    let at = id.sequence().0;
    world.request("DELETE", "/bucket/key?tagging=").send().await.expect(204);
    world.put("/bucket/key", "new").send().await.expect(200);
    reports(&world, &format!("bucket--at-{at}"), "key", "GLACIER_IR").await;
    world.request("POST", &format!("/bucket?esker-undo=&to={at}")).send().await.expect(200);
    reports(&world, "bucket", "key", "GLACIER_IR").await;

    // A version that differs by its class alone is undone, too.
    world.put("/bucket/key", "old").send().await.expect(200);
    world.request("POST", &format!("/bucket?esker-undo=&to={at}")).send().await.expect(200);
    reports(&world, "bucket", "key", "GLACIER_IR").await;
}

#[tokio::test]
async fn archives_and_unknown_classes_are_refused() {
    let world = world(FormatLevel::Five).await;
    for (class, cause) in [
        ("GLACIER", "no archive tier"),
        ("DEEP_ARCHIVE", "no archive tier"),
        ("EXPRESS_ONEZONE", "not valid"),
        ("standard_ia", "not valid"),
    ] {
        for reply in write_each_way(&world, class).await {
            assert_eq!(reply.error(), (400, "InvalidStorageClass"), "{class}");
            assert!(reply.text().contains(cause) && reply.text().contains("GLACIER_IR"), "{}", reply.text());
        }
    }
}

#[tokio::test]
async fn only_standard_is_accepted_until_the_upgrade_is_finished() {
    let world = world(FormatLevel::Four).await;
    let job = "<CreateJobRequest><ClientRequestToken>t</ClientRequestToken><Priority>1</Priority>\
               <RoleArn>arn:aws:iam::1:role/r</RoleArn>\
               <Operation><S3PutObjectCopy><StorageClass>STANDARD_IA</StorageClass></S3PutObjectCopy></Operation>\
               <Manifest><Spec><Format>S3BatchOperations_CSV_20180820</Format></Spec>\
               <Location><ObjectArn>arn:aws:s3:::bucket/k</ObjectArn><ETag>e</ETag></Location></Manifest>\
               <Report><Enabled>false</Enabled></Report></CreateJobRequest>";
    let job =
        world.request("POST", "/v20180820/jobs").header("x-amz-account-id", people::account()).body(job);
    for reply in write_each_way(&world, "STANDARD_IA").await.into_iter().chain([job.send().await]) {
        assert_eq!(reply.error(), (501, "NotImplemented"));
        assert!(reply.text().contains("upgrade finish"), "{}", reply.text());
    }
    assert_eq!(world.get("/bucket").send().await.elements("Key"), ["source"]);
    assert_eq!(write_each_way(&world, "STANDARD").await.map(|reply| reply.status), [200, 204, 200, 200, 200]);
}
