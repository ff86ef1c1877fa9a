//! Stores, configurations and unfinished uploads.

use super::{Store, captured, minio, seaweed, version};
use esker_client::source::losses::lost_uploads;
use esker_client::source::{
    Configuration, Product, S3Bucket, SourceBucket as _, SourceError, buckets, probe_product, product,
};
use esker_client::{Method, Request};

#[tokio::test(start_paused = true)]
async fn minio_is_recognized_behind_a_proxy_and_lists_creation_dates() {
    let (store, client) = Store::new(&[]);
    store.answer_with(|_| {
        let mut reply = captured("minio buckets");
        reply.headers_mut().insert("server", http::HeaderValue::from_static("nginx"));
        reply
    });
    assert_eq!(product(&client).await, Ok(Product::Minio));
    let first = buckets(&client).await.unwrap().remove(0);
    assert_eq!((first.name.as_str(), first.created.unwrap().millis() % 60_000), ("flat", 17_071));
}

#[tokio::test(start_paused = true)]
async fn a_nameless_store_is_identified_by_a_list_and_never_guessed() {
    let cases = [
        ("400 XMinioInvalidResourceName", Some(Product::Minio)),
        ("minio empty", Some(Product::Other)),
        ("400 InvalidArgument", Some(Product::Other)),
        ("400", None),
        ("403 AccessDenied", None),
        ("503", None),
    ];
    for (marker, versions) in [("key-marker=.", "minio empty"), ("start-after=.", "501 NotImplemented")] {
        for (reply, expected) in cases {
            let (_store, client) = Store::new(&[
                (marker, reply),
                ("max-buckets", "403 AccessDenied"),
                ("?versions", versions),
                ("", "501 NotImplemented"),
            ]);
            let found = S3Bucket::connect(client, "b").await.map(|bucket| bucket.product());
            assert_eq!(found.ok(), expected, "{marker} {reply}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_list_of_buckets_tells_if_the_probe_is_blocked() {
    for (owner, expected) in [("minio", Product::Minio), ("anna", Product::Other)] {
        let (store, client) = Store::new(&[]);
        store.answer_with(move |request| {
            let owner = format!("<Owner><DisplayName>{owner}</DisplayName></Owner>");
            let list = format!("<ListAllMyBucketsResult>{owner}</ListAllMyBucketsResult>");
            if request.contains("max-buckets") { http::Response::new(list.into()) } else { captured("403") }
        });
        let found = probe_product(&client, Request::bucket(Method::GET, "b"), "marker").await;
        assert_eq!(found, Ok(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_bucket_can_not_be_connected_to() {
    let (_, client) = Store::new(&[("", "minio no bucket")]);
    let error = S3Bucket::connect(client, "b").await.unwrap_err();
    assert!(matches!(error, SourceError::Request(cause) if cause.is("NoSuchBucket")));
}

#[tokio::test(start_paused = true)]
async fn a_configuration_is_missing_only_if_the_store_says_so() {
    let (store, bucket) = minio().await;
    for (kind, reply) in [
        (Configuration::Policy, "minio policy"),
        (Configuration::ObjectLock, "minio no object-lock"),
        (Configuration::OwnershipControls, "minio not implemented"),
        (Configuration::OwnershipControls, "weed ownership"),
        (Configuration::Acl, "minio acl"),
        (Configuration::Logging, "minio logging"),
        (Configuration::RequestPayment, "minio requestPayment"),
        (Configuration::Website, "weed ignored"),
    ] {
        store.follow(&[(kind.subresource(), reply)]);
        assert_eq!(bucket.configuration(kind).await, Ok(None), "{reply}");
    }
    for reply in ["minio denied", "minio no bucket", "404", "503"] {
        store.follow(&[("?policy", reply)]);
        let error = bucket.configuration(Configuration::Policy).await.unwrap_err();
        assert_eq!(error.to_string().contains("grant s3:GetBucketPolicy"), reply == "minio denied");
    }
    store.follow(&[("?object-lock", "minio lock")]);
    let document = bucket.configuration(Configuration::ObjectLock).await.unwrap();
    assert_eq!(document, Some(captured("minio lock").into_body()));
}

#[tokio::test(start_paused = true)]
async fn an_acl_counts_if_it_names_anyone_but_the_owner() {
    let (store, bucket) = seaweed().await;
    for (grantee, expected) in [("<ID>me</ID>", false), ("<ID>you</ID>", true), ("<URI>AllUsers</URI>", true)]
    {
        store.answer_with(move |_| {
            let grants =
                format!("<AccessControlList><Grant><Grantee>{grantee}</Grantee></Grant></AccessControlList>");
            let policy =
                format!("<AccessControlPolicy><Owner><ID>me</ID></Owner>{grants}</AccessControlPolicy>");
            http::Response::new(policy.into())
        });
        assert_eq!(bucket.configuration(Configuration::Acl).await.unwrap().is_some(), expected);
        assert_eq!(bucket.has_grants("k", &Default::default()).await, Ok(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn uploads_without_a_date_are_listed() {
    let (store, bucket) = seaweed().await;
    store.follow(&[("?uploads", "weed uploads")]);
    let keys: Vec<String> =
        bucket.open_uploads().await.unwrap().uploads.into_iter().map(|it| it.key).collect();
    assert_eq!(keys, ["up/load"]);
}

// import 10
#[tokio::test(start_paused = true)]
async fn an_upload_that_minio_lists_is_reported_unless_it_is_known_to_be_elsewhere() {
    let (store, bucket) = minio().await;
    store.answer_with(|line| {
        if line.contains("?uploads") {
            let mut list = "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated>".to_owned();
            for (id, key) in ["own", "denied"].into_iter().chain(["other"; 999]).enumerate() {
                list += &format!("<Upload><Key>{key}</Key><UploadId>{id}</UploadId></Upload>");
            }
            http::Response::new(format!("{list}</ListMultipartUploadsResult>").into())
        } else if line.contains("/b/own?uploadId=0") {
            http::Response::new("<ListPartsResult/>".into())
        } else {
            captured(if line.contains("/b/denied?") { "403 AccessDenied" } else { "404 NoSuchUpload" })
        }
    });
    let lost = lost_uploads(&bucket).await.unwrap();
    let seen: Vec<_> =
        lost.iter().map(|(item, (_, detail))| (item.as_str(), detail.contains("another bucket"))).collect();
    assert_eq!(seen, [("own (upload 0)", false), ("denied (upload 1)", true), ("other (upload 1000)", true)]);
    assert_eq!(store.requests().len(), 1 + 1_000);
}

// import 21
#[tokio::test(start_paused = true)]
async fn locks_are_requested_once_a_pass_finds_object_lock_enabled() {
    let (store, client) = Store::new(&[]);
    store.answer_with(|line| {
        let mut reply = captured(if line.contains("?versions") { "minio empty" } else { "501" });
        reply.headers_mut().insert("server", http::HeaderValue::from_static("Esker"));
        reply
    });
    let bucket = S3Bucket::connect(client, "b").await.unwrap();
    let plain = version(&store, &bucket, "plain", "minio list plain").await;
    assert!(store.requests()[0].contains("metadata=true"));
    store.follow(&[("&tagging", "minio no tags")]);
    bucket.attachments("plain", &plain).await.unwrap();

    store.follow(&[("?object-lock", "minio lock")]);
    bucket.configuration(Configuration::ObjectLock).await.unwrap();
    version(&store, &bucket, "plain", "minio list plain").await;
    assert!(!store.requests()[0].contains("metadata=true"));
    store.follow(&[
        ("&tagging", "minio no tags"),
        ("&retention", "minio retention"),
        ("&legal-hold", "minio legal-hold"),
    ]);
    assert!(bucket.attachments("plain", &plain).await.unwrap().lock.retention.is_some());
}
