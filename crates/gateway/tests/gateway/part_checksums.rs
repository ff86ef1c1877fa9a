//! What CompleteMultipartUpload can check of the whole, at each format level of the index.

use crate::support::{Reply, World};
use crate::upload_steps::one_part;
use esker_types::FormatLevel;

/// A body; its check values from the CRC catalogue in base64, each with a wrong one.
const BODY: &str = "123456789";
const CRCS: [(&str, &str, &str); 3] = [
    ("crc32", "y/Q5Jg==", "AAAAAA=="),
    ("crc32c", "4waSgw==", "AAAAAA=="),
    ("crc64nvme", "rosUhgp5mIg=", "AAAAAAAAAAA="),
];

/// Uploads one part and completes, with or without a checksum of either.
async fn complete(world: &World, part: Option<(&str, &str)>, whole: Option<(&str, &str)>) -> Reply {
    let stated = |algorithm: &str| format!("x-amz-checksum-{algorithm}");
    let id = world.begin_upload("key").await;
    let put = world.put(&format!("/bucket/key?partNumber=1&uploadId={id}"), BODY);
    let put = part.into_iter().fold(put, |put, (name, value)| put.header(&stated(name), value));
    let put = put.send().await.expect(200);
    finish(world, &id, put.header("etag").unwrap(), whole).await
}

/// Completes an upload of one part, with or without a checksum of the whole.
async fn finish(world: &World, id: &str, etag: &str, whole: Option<(&str, &str)>) -> Reply {
    let stated = |algorithm: &str| format!("x-amz-checksum-{algorithm}");
    let post = world.request("POST", &format!("/bucket/key?uploadId={id}")).body(one_part(etag));
    whole.into_iter().fold(post, |post, (name, value)| post.header(&stated(name), value)).send().await
}

// s3-rules 16
#[tokio::test]
async fn a_checksum_of_the_whole_is_checked_or_refused_whatever_the_parts_were_sent_with() {
    let world = World::with_bucket(None).await;
    for several in [false, true] {
        if several {
            world.metadata.raise_level();
        }
        // At the first level a part has the one checksum that its client states, else a CRC-64/NVME.
        for (part, stored) in [(None, "crc64nvme"), (Some(("crc32", "y/Q5Jg==")), "crc32")] {
            for (algorithm, right, wrong) in CRCS {
                let accepted = complete(&world, part, Some((algorithm, right))).await;
                let refused = complete(&world, part, Some((algorithm, wrong))).await;
                let known = several || algorithm == stored;
                let expected = if known { (200, "BadDigest") } else { (400, "InvalidRequest") };
                let found = (accepted.status, refused.error().1);
                assert_eq!(found, expected, "several: {several}, {algorithm} of a part with {stored}");
            }
            let done = complete(&world, part, None).await.expect(200);
            let by_default = done.element("ChecksumCRC64NVME") == Some("rosUhgp5mIg=");
            assert_eq!(by_default, several || stored == "crc64nvme", "several: {several}, {stored}");
            assert_eq!(done.element("ChecksumType"), Some("FULL_OBJECT"));
        }
        // It is right, but nobody computed it while the part came.
        let sha256 =
            complete(&world, None, Some(("sha256", "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU="))).await;
        assert_eq!(sha256.error(), (400, "InvalidRequest"));
    }
}

// s3-rules 16
#[tokio::test]
async fn a_part_that_is_copied_has_every_checksum_that_combines() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    world.put("/bucket/source", format!("ab{BODY}c")).send().await.expect(200);
    for (algorithm, right, wrong) in CRCS {
        let id = world.begin_upload("key").await;
        let copy = world.request("PUT", &format!("/bucket/key?partNumber=1&uploadId={id}"));
        let copy = copy.header("x-amz-copy-source", "bucket/source");
        let copied = copy.header("x-amz-copy-source-range", "bytes=2-10").send().await.expect(200);
        let etag = copied.element("ETag").unwrap();
        let refused = finish(&world, &id, etag, Some((algorithm, wrong))).await;
        assert_eq!(refused.error(), (400, "BadDigest"), "{algorithm}");
        finish(&world, &id, etag, Some((algorithm, right))).await.expect(200);
    }
}

// s3-rules 17
#[tokio::test]
async fn a_repeated_complete_is_held_to_what_was_stored() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    let id = world.begin_upload("key").await;
    let put = world.put(&format!("/bucket/key?partNumber=1&uploadId={id}"), BODY).send().await.expect(200);
    let etag = put.header("etag").unwrap();
    // The first completes the upload. The object keeps only the last.
    for (algorithm, right, _) in CRCS {
        finish(&world, &id, etag, Some((algorithm, right))).await.expect(200);
    }
    let (algorithm, right, wrong) = CRCS[2];
    assert_eq!(finish(&world, &id, etag, Some((algorithm, wrong))).await.error(), (400, "BadDigest"));
    let with_part = |checksum: &str| {
        let part = format!(
            "<PartNumber>1</PartNumber><ETag>{etag}</ETag><ChecksumCRC64NVME>{checksum}</ChecksumCRC64NVME>"
        );
        let document = format!("<CompleteMultipartUpload><Part>{part}</Part></CompleteMultipartUpload>");
        world.request("POST", &format!("/bucket/key?uploadId={id}")).body(document)
    };
    assert_eq!(with_part(wrong).send().await.error(), (400, "InvalidPart"));
    let sized = |size: &str| with_part(right).header("x-amz-mp-object-size", size).send();
    assert_eq!(sized("8").await.error(), (400, "InvalidRequest"));
    world.put("/bucket/key", "replaced").send().await.expect(200);
    sized("9").await.expect(200);
}
