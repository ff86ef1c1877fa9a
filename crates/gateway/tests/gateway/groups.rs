//! Buckets in further Raft groups, and the route that manages the groups.

use crate::bytes;
use crate::support::World;
use crate::support::people::{put_policy, user};
use esker_client::api::cluster::groups::Groups;
use esker_s3::checksum::{ChecksumState, to_text};
use esker_types::ChecksumAlgorithm::{Crc32, Crc32c, Crc64Nvme, Sha1, Sha256};

// scale 24
#[tokio::test]
async fn a_copy_between_groups_keeps_etag_parts_and_every_checksum() {
    let world = World::start().await;
    world.metadata.reserve_group("far");
    world.bucket("near", None).await;
    world.bucket("far", None).await;
    let parts = [bytes(5 << 20), bytes(1_000)];
    for (name, algorithm) in
        [("CRC32", Crc32), ("CRC32C", Crc32c), ("CRC64NVME", Crc64Nvme), ("SHA1", Sha1), ("SHA256", Sha256)]
    {
        let create = world.request("POST", "/near/key?uploads=").header("x-amz-checksum-algorithm", name);
        let created = create.send().await.expect(200);
        let (id, mut listed) = (created.element("UploadId").unwrap(), String::new());
        for (number, part) in (1..).zip(&parts) {
            let checksum = to_text(&ChecksumState::of(algorithm, part));
            let put = world.put(&format!("/near/key?partNumber={number}&uploadId={id}"), part.clone());
            let put = put
                .header(&format!("x-amz-checksum-{}", name.to_lowercase()), &checksum)
                .send()
                .await
                .expect(200);
            let fields = format!(
                "<ETag>{}</ETag><Checksum{name}>{checksum}</Checksum{name}>",
                put.header("etag").unwrap()
            );
            listed += &format!("<Part><PartNumber>{number}</PartNumber>{fields}</Part>");
        }
        let complete = world.request("POST", &format!("/near/key?uploadId={id}"));
        complete
            .body(format!("<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>"))
            .send()
            .await
            .expect(200);

        let describe = async |target: &str| {
            let get = world.get(&format!("{target}?attributes="));
            let reply =
                get.header("x-amz-object-attributes", "ETag,Checksum,ObjectParts,ObjectSize").send().await;
            reply.expect(200).text().to_owned()
        };
        // The way back reads a body that only remembers its parts.
        for (source, target) in [("near/key", "/far/copy"), ("far/copy", "/near/back")] {
            world.request("PUT", target).header("x-amz-copy-source", source).send().await.expect(200);
            assert_eq!(describe(target).await, describe("/near/key").await, "{name}");
            assert!(world.get(&format!("{target}?partNumber=2")).send().await.expect(206).body == parts[1]);
        }
    }
}

// scale 25
#[tokio::test]
async fn a_reserved_group_gets_only_the_bucket_that_is_assigned_to_it() {
    let world = World::start().await;
    world.metadata.reserve_group("far");
    for (bucket, group) in [("near", 0), ("far", 1), ("other", 0)] {
        world.bucket(bucket, None).await;
        world.put(&format!("/{bucket}/key"), "x").send().await.expect(200);
        assert_eq!(world.metadata.applied().last().map(|(group, _)| group.0), Some(group), "{bucket}");
    }
}

#[tokio::test]
async fn a_question_about_a_bucket_lists_only_its_group() {
    let world = World::start().await;
    world.metadata.reserve_group("far");
    for (bucket, group) in [("near", 0), ("far", 1)] {
        let target = format!("/_esker/Groups?bucket={bucket}");
        assert!(world.get(&target).send().await.expect(400).text().contains("there is no bucket"));
        world.bucket(bucket, None).await;
        let listed: Groups =
            serde_json::from_str(world.get(&target).send().await.expect(200).text()).unwrap();
        assert_eq!(Vec::from_iter(listed.groups.iter().map(|it| it.group)), [group]);
    }
}

#[tokio::test]
async fn reading_and_changing_the_groups_need_their_permissions() {
    let world = World::start().await;
    world.metadata.reserve_group("far");
    let (anna, ben) = (user(&world, "anna").await, user(&world, "ben").await);
    put_policy(&world, "anna", "Allow", "esker:ChangeSettings").await;
    put_policy(&world, "ben", "Allow", "s3:*").await;
    let assign = || world.request("POST", "/_esker/Groups?action=assign&bucket=photos&to=1");
    world.get("/_esker/Groups").signed_by(&ben).send().await.expect(403);
    assign().signed_by(&ben).send().await.expect(403);
    assign().send_anonymously().await.expect(403);
    assert!(assign().signed_by(&anna).send().await.expect(200).text().contains("photos"));
}
