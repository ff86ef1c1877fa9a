//! Descriptions, data, and the confirmation of removals.

use super::{Store, captured, connect, listed, minio, seaweed, version};
use bytes::Bytes;
use esker_client::source::{
    Attachments, DataStream, Obstacle, Parts, S3Bucket, SourceBucket as _, SourceEncryption, SourceError,
    SourceVersion,
};
use esker_s3::checksum::object_to_text;
use esker_s3::times::parse_iso8601;
use esker_types::{ByteRange, LegalHold, Retention, RetentionMode, VersionLock};
use futures::TryStreamExt as _;

const PART: u64 = 5 << 20;
const NONE_ATTACHED: [(&str, &str); 3] =
    [("&tagging", "minio no tags"), ("&retention", "minio no lock"), ("&legal-hold", "minio no lock")];

fn full_attachments() -> Attachments {
    let until = parse_iso8601("2040-01-02T03:04:05.678Z").unwrap();
    let retention = Some(Retention { mode: RetentionMode::Governance, until });
    Attachments {
        tags: vec![("e".to_owned(), String::new()), ("k 1".to_owned(), "v+1".to_owned())],
        lock: VersionLock { retention, legal_hold: Some(LegalHold::On) },
    }
}

async fn bytes_of(data: DataStream) -> Result<Vec<u8>, SourceError> {
    let chunks: Vec<Bytes> = data.try_collect().await?;
    Ok(chunks.concat())
}

/// Lets the bucket find out that it may read tags and locks.
async fn check_permissions(store: &Store, bucket: &S3Bucket) {
    store.follow(&NONE_ATTACHED);
    assert_eq!(bucket.attachments("k", &SourceVersion::default()).await, Ok(Attachments::default()));
}

#[tokio::test(start_paused = true)]
async fn after_the_first_version_a_copy_takes_one_request_and_a_comparison_none() {
    let (store, bucket) = minio().await;
    let full = version(&store, &bucket, "full", "minio list full").await;
    let attached = [
        ("&tagging", "minio tagging"),
        ("&retention", "minio retention"),
        ("&legal-hold", "minio legal-hold"),
    ];
    store.follow(&attached);
    assert_eq!(bucket.attachments("full", &full).await, Ok(full_attachments()));
    assert_eq!(store.requests().len(), 3);

    store.follow(&[("GET", "minio get full")]);
    assert_eq!(bucket.attachments("full", &full).await, Ok(full_attachments()));
    assert_eq!(bucket.has_grants("full", &full).await, Ok(false));
    let (description, data) = bucket.open("full", &full).await.unwrap();
    assert_eq!(store.requests(), [format!("GET /b/full?versionId={} if-match=\"{}\"", full.id, full.etag)]);
    assert_eq!(bytes_of(data).await.unwrap(), b"hello");
    assert_eq!(description.attachments, full_attachments());
    assert_eq!(object_to_text(&description.checksum.unwrap()), "NhCmhg==");
    let headers = description.headers;
    assert_eq!(headers.expires.as_deref(), Some("Wed, 21 Oct 2043 07:28:00 GMT"));
    assert_eq!(headers.content_encoding.as_deref(), Some("gzip"));
    let name: String = "Grüße <&>".bytes().map(char::from).collect();
    assert!(headers.user.contains(&("name".to_owned(), name)));
    assert!(headers.user.contains(&("empty".to_owned(), String::new())));

    let cleared = version(&store, &bucket, "clr", "minio list clr").await;
    assert_eq!(cleared.attachments, Some(Attachments::default()));
}

#[tokio::test(start_paused = true)]
async fn without_list_metadata_the_headers_of_a_get_are_used() {
    let (store, bucket) = minio().await;
    let plain =
        SourceVersion { attachments: None, ..version(&store, &bucket, "plain", "minio list plain").await };
    let full =
        SourceVersion { attachments: None, ..version(&store, &bucket, "full", "minio list full").await };
    check_permissions(&store, &bucket).await;
    store.follow(&[
        ("&tagging", "minio tagging"),
        ("/plain", "minio get plain"),
        ("/full", "minio get full"),
    ]);
    assert_eq!(bucket.open("plain", &plain).await.unwrap().0.attachments, Attachments::default());
    assert_eq!(bucket.open("full", &full).await.unwrap().0.attachments, full_attachments());
    assert_eq!(store.requests().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn tags_and_locks_that_may_not_be_read_are_an_error() {
    let (store, bucket) = minio().await;
    let plain = version(&store, &bucket, "plain", "minio list plain").await;
    let full = version(&store, &bucket, "full", "minio list full without permission").await;
    for denied in ["&tagging", "&retention", "&legal-hold"] {
        let [tags, retention, hold] = NONE_ATTACHED;
        store.follow(&[(denied, "minio denied"), tags, retention, hold, ("", "minio get plain")]);
        assert!(matches!(bucket.attachments("plain", &plain).await, Err(SourceError::Denied { .. })));
        assert!(matches!(bucket.open("plain", &plain).await, Err(SourceError::Denied { .. })));
    }
    // The permission may be missing for only some keys.
    check_permissions(&store, &bucket).await;
    store.follow(&[("&tagging", "minio denied"), ("", "minio get full")]);
    assert!(matches!(bucket.open("full", &full).await, Err(SourceError::Denied { .. })));
}

#[tokio::test(start_paused = true)]
async fn part_sizes_survive_gaps_and_encryption() {
    let (store, bucket) = minio().await;
    check_permissions(&store, &bucket).await;
    let sizes = Parts::Sizes(vec![PART, PART + 1, 7]);
    let encrypted = version(&store, &bucket, "gaps3", "minio list gaps3").await;
    assert_eq!(encrypted.encryption, Some(SourceEncryption::S3));
    store.follow(&[("&attributes", "minio attributes gaps3"), ("HEAD", "minio head gaps3")]);
    let description = bucket.describe("gaps3", &encrypted).await.unwrap();
    assert_eq!((&description.parts, description.encryption), (&sizes, SourceEncryption::S3));
    assert_eq!(store.requests().len(), 2);

    let gap = version(&store, &bucket, "gap", "minio list gap").await;
    store.follow(&[("&attributes", "minio attributes gap"), ("HEAD", "minio head gap")]);
    let description = bucket.describe("gap", &gap).await.unwrap();
    assert_eq!((&description.parts, description.checksum.unwrap().composite_of), (&sizes, Some(3)));

    for has_gaps in [true, false] {
        store.answer_with(move |line| match line.split_once("partNumber=").map(|(_, rest)| &rest[..1]) {
            Some("3") if !has_gaps => {
                http::Response::builder().header("content-length", "7").body(Bytes::new()).unwrap()
            }
            Some(number) => captured(&format!("minio part {number}")),
            None if line.contains("&attributes") => captured("minio denied"),
            None => captured("minio head gap"),
        });
        let expected = if has_gaps { Parts::Unknown } else { sizes.clone() };
        assert_eq!(bucket.describe("gap", &gap).await.unwrap().parts, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_requested_bytes_are_accepted() {
    let (store, bucket) = minio().await;
    let plain = version(&store, &bucket, "plain", "minio list plain").await;
    let range = ByteRange { first: 1, last: 2 };
    store.follow(&[("range=bytes=1-2", "minio range")]);
    assert_eq!(bytes_of(bucket.read("plain", &plain, range).await.unwrap()).await.unwrap(), b"el");
    store.follow(&[("", "minio get plain")]);
    assert!(matches!(bucket.read("plain", &plain, range).await, Err(SourceError::NotCopyable(_))));
    for body in ["e", "ell"] {
        store.answer_with(move |_| captured("minio range").map(|_| Bytes::from(body)));
        let error = bytes_of(bucket.read("plain", &plain, range).await.unwrap()).await.unwrap_err();
        assert_eq!(error.is_transient(), body == "e");
    }
}

#[tokio::test(start_paused = true)]
async fn a_version_has_changed_only_if_the_list_agrees() {
    let (store, bucket) = minio().await;
    let plain = version(&store, &bucket, "plain", "minio list plain").await;
    // The last one is a store that ignores the version's id.
    for reply in ["minio gone", "minio changed", "minio marker", "minio get full"] {
        store.follow(&[("?versions", "minio empty"), ("", reply)]);
        assert_eq!(bucket.open("plain", &plain).await.err(), Some(SourceError::Changed), "{reply}");
        assert_eq!(bucket.describe("plain", &plain).await, Err(SourceError::Changed), "{reply}");
        store.follow(&[("?versions", "minio list plain"), ("", reply)]);
        let error = bucket.open("plain", &plain).await.err();
        assert!(matches!(error, Some(SourceError::NotCopyable(Obstacle::Invalid(_)))), "{reply}");
    }
}

#[tokio::test(start_paused = true)]
async fn customer_keys_and_archives_are_named() {
    let (store, bucket) = minio().await;
    let mut plain = version(&store, &bucket, "plain", "minio list plain").await;
    store.follow(&[("HEAD", "400"), ("GET", "weed customer key")]);
    assert_eq!(bucket.describe("plain", &plain).await, Err(SourceError::NotCopyable(Obstacle::CustomerKey)));
    plain.storage_class = "GLACIER".to_owned();
    store.follow(&[("HEAD", "minio get plain"), ("GET", "403 InvalidObjectState")]);
    assert_eq!(bucket.describe("plain", &plain).await, Err(SourceError::NotCopyable(Obstacle::Archived)));
}

#[tokio::test(start_paused = true)]
async fn only_a_missing_version_confirms_a_removal() {
    let (store, bucket) = minio().await;
    for (reply, expected) in [
        ("minio gone", Some(true)),
        ("minio range", Some(false)),
        ("minio marker", Some(false)),
        ("minio no range", Some(false)),
        ("weed customer key", Some(false)),
        ("minio no bucket", None),
        ("minio denied", None),
        ("404", None),
        ("503", None),
    ] {
        store.follow(&[("GET /b/k?versionId=1", reply)]);
        assert_eq!(bucket.is_gone("k", "1").await.ok(), expected, "{reply}");
    }
    let (store, bucket) = seaweed().await;
    let marker = version(&store, &bucket, "marker", "weed list marker").await;
    store.follow(&[("?versions", "weed list marker"), ("", "weed marker")]);
    assert_eq!(bucket.is_gone("marker", &marker.id).await, Ok(false));
    assert_eq!(bucket.is_gone("marker", "other").await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn a_versioned_bucket_whose_versions_are_not_listed_is_refused() {
    let (_store, client) = Store::new(&[("?versioning", "minio versioning"), ("", "501 NotImplemented")]);
    assert!(matches!(S3Bucket::connect(client, "b").await, Err(SourceError::Listing(_))));
}

#[tokio::test(start_paused = true)]
async fn a_store_without_versions_has_null_versions() {
    let (store, bucket) = connect(&[("", "501 NotImplemented")]).await;
    assert!(!bucket.lists_versions());
    store.follow(&[("?list-type=2", "minio objects"), ("", "minio range")]);
    let first = bucket.keys(Some("d")).try_next().await.unwrap().unwrap();
    assert_eq!((first.key.as_str(), listed(first.versions)[0].id.as_str()), ("e f+%é", "null"));
    assert_eq!(bucket.is_gone("k", "null").await, Ok(false));
    let requests = ["GET /b?list-type=2&encoding-type=url&prefix=&start-after=d", "GET /b/k range=bytes=0-0"];
    assert_eq!(store.requests(), requests);
}

// import 10
#[tokio::test(start_paused = true)]
async fn amazon_is_asked_for_annotations_and_a_refusal_is_not_taken_for_none() {
    let (store, client) = Store::new(&[]);
    store.answer_with(|line| {
        let mut reply = captured(if line.contains("?versions") { "minio empty" } else { "501" });
        reply.headers_mut().insert("server", "AmazonS3".try_into().unwrap());
        reply
    });
    let bucket = S3Bucket::connect(client, "b").await.unwrap();
    let plain = version(&store, &bucket, "plain", "minio list plain").await;
    for (status, body, expected) in [
        (200, "<L><Annotations/></L>", None),
        (200, "<L><Annotations><AnnotationEntry/></Annotations></L>", Some("annotations are not kept")),
        (403, "<Error><Code>AccessDenied</Code></Error>", Some("grant s3:ListObjectAnnotations")),
    ] {
        let list = format!("versionId={}&annotation", plain.id);
        store.answer_with(move |line| match line.contains(&list) {
            true => http::Response::builder().status(status).body(Bytes::from(body)).unwrap(),
            false => captured(if line.contains("&tagging") { "minio no tags" } else { "minio get plain" }),
        });
        let lost =
            esker_client::source::losses::lost_properties(&bucket.describe("plain", &plain).await.unwrap());
        assert!(expected.map_or(lost.is_empty(), |text| lost[0].1.contains(text)), "{lost:?}");
    }
}
