//! Imported buckets as clients see them (import 2, 15 to 17, 34, 35). The tests fill them with the index's commands.

use crate::support::world::NOW;
use crate::support::{Reply, World, parsed};
use bytes::Bytes;
use esker_index::command::{
    Attachments, CommandBody, CreateUpload, FinishFilling, Guard, NewData, NewObject, Origin, PutPart,
    PutVersioning, Target, UploadedObject, VersionContent, WriteVersion,
};
use esker_objects::new_bucket::{Beginnings, NewBucket};
use esker_objects::route::Route;
use esker_s3::encoding::encode;
use esker_s3::times::format_amz_date;
use esker_types::{BucketName, ETag, ObjectKey, Timestamp, UploadId, VersionId, VersioningState};

const FOREIGN: &str = "3/L4+kq&<t=";
const IN_XML: &str = "3/L4+kq&amp;&lt;t=";
/// A random UUID, as MinIO makes them.
const UUID: &str = "0b5f2c1e-7a44-4d0b-9c57-2f6e8a1d3b90";
const OPAQUE: &str = "\"0x8DC,v1\"";
const HOUR: u64 = 3_600_000_000;

struct Import {
    world: World,
    route: Route,
}

fn hours_ago(hours: u64) -> Timestamp {
    Timestamp(NOW.0 - hours * HOUR)
}

fn moment(hours: u64) -> String {
    format_amz_date(hours_ago(hours).seconds()).to_lowercase()
}

fn object(body: &'static str) -> VersionContent {
    let etag = if body == "old" { "\"0x8DB\"" } else { OPAQUE };
    let (etag, data) = (ETag::parse_any(etag).unwrap(), NewData::Inline(Bytes::from(body)));
    VersionContent::Object(NewObject { size: body.len() as u64, etag, checksum: None, headers: vec![], data })
}

impl Import {
    /// A filling bucket whose key `a` has two versions.
    async fn filling() -> Import {
        let world = World::newest().await;
        let name = &BucketName::parse("bucket").unwrap();
        let origin = Some(Origin { source: "http://source/bucket".into(), created: hours_ago(48) });
        let beginnings = &Beginnings { origin, ..Beginnings::default() };
        let new = NewBucket { name, owner: "root", beginnings, versioning: VersioningState::Unversioned };
        world.objects.create_bucket(new).await.unwrap();
        let import = Import { route: world.objects.fresh_route(name).await.unwrap(), world };
        let bucket = import.route.bucket;
        import.fill(PutVersioning { bucket, state: VersioningState::Enabled, mfa_delete: None }).await;
        import.write("a", FOREIGN, 10, object("old")).await;
        import.write("a", UUID, 5, object("new")).await;
        import
    }

    async fn finished() -> World {
        let import = Import::filling().await;
        import.finish().await;
        import.world
    }

    async fn finish(&self) {
        self.fill(FinishFilling { bucket: self.route.bucket }).await;
    }

    async fn fill(&self, command: impl Into<CommandBody>) {
        let command = command.into().with(Guard::Filler);
        self.world.objects.metadata.propose(self.route.group, command, None).await.unwrap();
    }

    fn target(&self, key: &str) -> Target {
        Target { bucket: self.route.bucket, key: ObjectKey::parse(key).unwrap() }
    }

    async fn write(&self, key: &str, id: &str, hours: u64, content: VersionContent) {
        let (target, id, date) = (self.target(key), VersionId::parse_any(id).unwrap(), hours_ago(hours));
        self.fill(WriteVersion { target, id, date, content, attachments: Attachments::default() }).await;
    }
}

async fn delete(world: &World, bucket: &str, ids: &[&str]) -> Reply {
    let entries = ids.iter().map(|id| format!("<Object><Key>a</Key><VersionId>{id}</VersionId></Object>"));
    let body = format!("<Delete>{}</Delete>", entries.collect::<Vec<_>>().concat());
    world.checked("POST", &format!("/{bucket}?delete="), body).send().await
}

// import 15
#[tokio::test]
async fn an_imported_id_works_wherever_ids_do() {
    let world = Import::finished().await;
    for (id, body) in [(FOREIGN, "old"), (UUID, "new")] {
        let query = format!("versionId={}", encode(id));
        let read = world.get(&format!("/bucket/a?{query}")).send().await.expect(200);
        assert_eq!((read.text(), read.header("x-amz-version-id")), (body, Some(id)));
        let embedded = encode(&format!("a?versionId={id}")).replace("%2F", "/");
        assert_eq!(world.get(&format!("/bucket/{embedded}")).send().await.text(), body);
        let tags = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>";
        world.configure(&format!("/bucket/a?tagging=&{query}"), tags).send().await.expect(200);
        assert_eq!(world.get(&format!("/bucket/a?tagging=&{query}")).send().await.elements("Value"), ["v"]);
        world.get(&format!("/bucket/a?acl=&{query}")).send().await.expect(200);
        for source in [id.to_owned(), encode(id)] {
            let copy = world
                .put("/bucket/copy", "")
                .header("x-amz-copy-source", format!("bucket/a?versionId={source}"));
            assert_eq!(copy.send().await.expect(200).header("x-amz-copy-source-version-id"), Some(id));
        }
    }
    for bucket in ["bucket".to_owned(), format!("bucket--at-{}", moment(1))] {
        let list = format!("/{bucket}?versions=&prefix=a");
        assert_eq!(world.get(&list).send().await.elements("VersionId"), [UUID, IN_XML]);
        for (marker, rest) in [(UUID, &[IN_XML][..]), (FOREIGN, &[])] {
            let page = world.get(&format!("{list}&key-marker=a&version-id-marker={}", encode(marker)));
            assert_eq!(page.send().await.expect(200).elements("VersionId"), rest, "{bucket} {marker}");
        }
    }
    assert_eq!(world.get("/bucket/a?versionId=other").send().await.error(), (404, "NoSuchVersion"));

    assert_eq!(delete(&world, "bucket", &[UUID]).await.elements("VersionId"), [UUID]);
    assert_eq!(world.get("/bucket/a").send().await.text(), "old");
    let deleted = delete(&world, "bucket", &[IN_XML]).await;
    assert_eq!((deleted.elements("VersionId"), deleted.element("Code")), (vec![IN_XML], None));
    assert_eq!(world.get("/bucket/a").send().await.error(), (404, "NoSuchKey"));
}

// import 15
#[tokio::test]
async fn other_buckets_refuse_a_foreign_id() {
    let (released, newest) = (World::start().await, Import::finished().await);
    for world in [released, newest] {
        world.bucket("plain", Some("Enabled")).await;
        world.put("/plain/a", "a").send().await.expect(200);
        for request in [
            world.get("/plain/a?versionId=x"),
            world.get("/missing/a?versionId=x"),
            world.request("DELETE", "/plain/a?versionId=x"),
            world.get("/plain?versions=&key-marker=a&version-id-marker=x"),
            world.put("/bucket/b", "").header("x-amz-copy-source", "plain/a?versionId=x"),
        ] {
            let reply = request.send().await;
            assert_eq!(
                (reply.error(), reply.element("ArgumentValue")),
                ((400, "InvalidArgument"), Some("x"))
            );
        }
        assert_eq!(delete(&world, "plain", &["x"]).await.elements("Code"), ["NoSuchVersion"]);
        assert_eq!(world.get("/plain/a%3FversionId%3Dx").send().await.error(), (404, "NoSuchKey"));
    }
}

// import 9
#[tokio::test]
async fn an_opaque_etag_works_in_conditions_and_copies() {
    let world = Import::finished().await;
    assert_eq!(world.get("/bucket/a").header("if-match", OPAQUE).send().await.header("etag"), Some(OPAQUE));
    world.get("/bucket/a").header("if-none-match", OPAQUE).send().await.expect(304);
    world.get("/bucket/a").header("range", "bytes=0-0").header("if-range", OPAQUE).send().await.expect(206);
    let copy = world.put("/bucket/b", "").header("x-amz-copy-source", "bucket/a");
    copy.header("x-amz-copy-source-if-match", OPAQUE).send().await.expect(200);
    world.put("/bucket/b", "b").header("if-match", "\"0x8DC,v2\"").send().await.expect(412);
    world.put("/bucket/b", "b").header("if-match", OPAQUE).send().await.expect(200);
}

// import 2, 34, 35
#[tokio::test]
async fn a_filling_bucket_can_only_be_read() {
    let import = Import::filling().await;
    let (world, upload, target) = (&import.world, UploadId::from_bytes([7; 16]), import.target("parts"));
    let (attachments, headers) = (Attachments::default(), vec![]);
    let create = CreateUpload {
        target: target.clone(),
        upload,
        headers,
        checksum: None,
        attachments,
        condition_headers: None,
    };
    import.fill(create).await;
    assert_eq!(world.get("/bucket/a").send().await.text(), "new");
    assert_eq!(world.get("/bucket?list-type=2").send().await.elements("Key"), ["a"]);
    assert_eq!(world.get("/").send().await.element("CreationDate"), Some("2025-12-31T03:04:05.678Z"));
    assert!(world.get("/bucket?uploads=").send().await.expect(200).elements("UploadId").is_empty());
    assert_eq!(
        world.get(&format!("/bucket/parts?uploadId={upload}")).send().await.error(),
        (404, "NoSuchUpload")
    );
    for request in [
        world.put("/bucket/b", "b"),
        world.put(&format!("/bucket/parts?partNumber=1&uploadId={upload}"), "b"),
        world.request("DELETE", "/bucket/a"),
        world.request("DELETE", "/bucket?policy="),
        world.get(&format!("/bucket--at-{}/a", moment(1))),
        world.get("/bucket?esker-timeline="),
        world.request("POST", "/bucket?esker-jobs=&action=start&to=1"),
    ] {
        let reply = request.send().await;
        assert_eq!(reply.error(), (409, "InvalidBucketState"));
        assert!(reply.text().contains("esker import finish"), "{}", reply.text());
    }
    let mut connection = world.connect().await;
    connection.write(&world.put("/bucket/b", "b").header("expect", "100-continue").head(Some(1))).await;
    assert_eq!(connection.head().await.unwrap().0, 409, "the body is not asked for");

    for number in [1, 2] {
        let (target, etag) = (target.clone(), ETag::of_body([0; 16]));
        import
            .fill(PutPart {
                target,
                upload,
                number,
                size: 0,
                etag,
                checksums: vec![],
                salt: None,
                data: None,
            })
            .await;
    }
    let etag = ETag::of_parts([1; 16], 2);
    let parts = UploadedObject { upload, parts: 2, size: 0, etag, checksum: None, headers: vec![] };
    import.write("parts", FOREIGN, 3, VersionContent::Upload(parts)).await;
    let attributes = world.get(&format!("/bucket/parts?attributes=&versionId={}", encode(FOREIGN)));
    assert_eq!(
        attributes.header("x-amz-object-attributes", "ObjectParts").send().await.element("PartsCount"),
        Some("2")
    );
    import.finish().await;
    world.put("/bucket/b", "b").send().await.expect(200);
}

// import 16, 17
#[tokio::test]
async fn the_imported_past_is_marked_and_takes_only_an_incomplete_undo() {
    let world = Import::finished().await;
    world.put("/bucket/b", "b").send().await.expect(200);
    let then = world.get(&format!("/bucket--at-{}/a", moment(7))).send().await.expect(200);
    assert_eq!((then.text(), then.header("x-esker-past")), ("old", Some("imported")));
    let history = parsed(world.get(&format!("/bucket?esker-history=&key=a&version={UUID}")).send().await);
    assert_eq!(history["versionSequence"], hours_ago(5).0);
    let later = world.get(&format!("/bucket--at-{}/a", history["boundary"])).send().await.expect(200);
    assert_eq!((later.text(), later.header("x-esker-past")), ("new", None));

    let timeline = parsed(world.get("/bucket?esker-timeline=").send().await);
    let changes = timeline["steps"].as_array().unwrap().iter().map(|step| step["changes"].as_u64().unwrap());
    assert_eq!(changes.sum::<u64>(), 3);

    let diff = parsed(world.get(&format!("/bucket?esker-diff=&from={}", moment(7))).send().await);
    assert_eq!((diff["imported"].as_bool(), diff["differences"].as_array().unwrap().len()), (Some(true), 2));
    let start = format!("/bucket?esker-jobs=&action=start&to={}", moment(7));
    for target in [start.clone(), format!("/bucket?esker-undo=&to={}", moment(7))] {
        assert_eq!(world.request("POST", &target).send().await.error(), (400, "InvalidRequest"));
    }
    let plan =
        parsed(world.get(&format!("/bucket?esker-diff=&incomplete=true&from={}", moment(7))).send().await);
    let [difference] = &plan["differences"].as_array().unwrap()[..] else { panic!("{plan}") };
    assert_eq!(difference["before"]["versionId"], FOREIGN);
    assert_eq!(
        parsed(world.request("POST", &format!("{start}&incomplete=true")).send().await)["incomplete"],
        true
    );
}
