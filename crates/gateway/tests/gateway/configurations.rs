//! A bucket's configurations: what clients are told of one that nobody configured, and what is kept.

use crate::support::World;
use esker_types::FormatLevel;

async fn world() -> World {
    World::with_bucket_at(FormatLevel::NEWEST, None).await
}

// object-api, "What clients read although nobody configured it"
#[tokio::test]
async fn a_bucket_that_nobody_configured_answers_what_clients_read() {
    let world = world().await;
    for (subresource, element, text) in [
        ("accelerate", "Status", None),
        ("logging", "LoggingEnabled", None),
        ("notification", "TopicConfiguration", None),
        ("requestPayment", "Payer", Some("BucketOwner")),
        ("acl", "Permission", Some("FULL_CONTROL")),
        ("ownershipControls", "ObjectOwnership", Some("BucketOwnerEnforced")),
        ("analytics", "IsTruncated", Some("false")),
        ("inventory", "IsTruncated", Some("false")),
        ("metrics", "IsTruncated", Some("false")),
        ("intelligent-tiering", "IsTruncated", Some("false")),
        ("abac", "Status", Some("Disabled")),
        ("default-storage-class", "DefaultStorageClass", Some("STANDARD")),
    ] {
        let reply = world.get(&format!("/bucket?{subresource}=")).send().await.expect(200);
        assert_eq!(reply.element(element), text, "{subresource}");
    }
    let block = world.get("/bucket?publicAccessBlock=").send().await.expect(200);
    assert_eq!(block.text().matches(">true<").count(), 4);
    for (subresource, code) in [
        ("inventory=&id=x", "NoSuchConfiguration"),
        ("cors=", "NoSuchCORSConfiguration"),
        ("lifecycle=", "NoSuchLifecycleConfiguration"),
        ("website=", "NoSuchWebsiteConfiguration"),
        ("policy=", "NoSuchBucketPolicy"),
        ("policyStatus=", "NoSuchBucketPolicy"),
        ("tagging=", "NoSuchTagSet"),
        ("replication=", "ReplicationConfigurationNotFoundError"),
        ("object-lock=", "ObjectLockConfigurationNotFoundError"),
        ("encryption=", "ServerSideEncryptionConfigurationNotFoundError"),
    ] {
        let reply = world.get(&format!("/bucket?{subresource}")).send().await;
        assert_eq!(reply.error(), (404, code), "{subresource}");
        let missing = world.get(&format!("/missing?{subresource}")).send().await;
        assert_eq!(missing.error(), (404, "NoSuchBucket"), "{subresource}");
    }
    // object-api 32
    for subresource in ["cors", "lifecycle", "website", "replication", "encryption", "policy", "tagging"] {
        world.request("DELETE", &format!("/bucket?{subresource}=")).send().await.expect(204);
    }
    let payer = |who: &str| {
        let body = format!("<RequestPaymentConfiguration><Payer>{who}</Payer></RequestPaymentConfiguration>");
        world.configure("/bucket?requestPayment=", body).send()
    };
    payer("BucketOwner").await.expect(200);
    assert_eq!(payer("Requester").await.error(), (501, "NotImplemented"));
}

// access 44, 48
#[tokio::test]
async fn a_public_policy_needs_the_public_access_block_to_let_it_pass() {
    let world = world().await;
    let policy = |principal: &str| {
        format!(
            "{{\n \"Version\": \"2012-10-17\", \"Statement\": {{\"Effect\": \"Allow\", \"Principal\": {principal},\n \
             \"Action\": \"s3:GetObject\", \"Resource\": \"arn:aws:s3:::bucket/*\"}}}}"
        )
    };
    // object-api 1: s3cmd and minio-go send no digest.
    let put = |text: &str| world.put("/bucket?policy=", text).send();
    let status = || async { world.get("/bucket?policyStatus=").send().await.expect(200) };
    let private = policy("{\"AWS\": \"111122223333\"}");
    put(&private).await.expect(204);
    assert_eq!(world.get("/bucket?policy=").send().await.expect(200).text(), private);
    assert_eq!(status().await.element("IsPublic"), Some("false"));

    assert_eq!(put(&policy("\"*\"")).await.error(), (403, "AccessDenied"));
    assert_eq!(
        put(&private.replace("s3:GetObject", "s3:GetObjects")).await.error(),
        (400, "MalformedPolicy")
    );
    let malformed = put(&private.replace("Effect", "Effects")).await;
    assert_eq!(malformed.error(), (400, "MalformedPolicy"));
    assert!(malformed.element("Message").unwrap().contains("Effect"), "{}", malformed.text());
    assert_eq!(world.get("/bucket?policy=").send().await.text(), private, "a bad policy stores nothing");

    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    let deleted = world.get("/bucket?publicAccessBlock=").send().await;
    assert_eq!(deleted.error(), (404, "NoSuchPublicAccessBlockConfiguration"));
    put(&policy("\"*\"")).await.expect(204);
    assert_eq!(status().await.element("IsPublic"), Some("true"));
    world.request("DELETE", "/bucket?policy=").send().await.expect(204);
    assert_eq!(world.get("/bucket?policy=").send().await.error(), (404, "NoSuchBucketPolicy"));
}

// object-api 1, 11, 19
// access 60
#[tokio::test]
async fn tags_and_rules_are_kept_until_they_are_deleted() {
    let world = world().await;
    let tags = "<Tagging><TagSet><Tag><Key>team</Key><Value>a b</Value></Tag></TagSet></Tagging>";
    assert_eq!(
        world.put("/bucket?tagging=", tags).send().await.error(),
        (400, "InvalidRequest"),
        "no digest"
    );
    let wrong = world.put("/bucket?tagging=", tags).header("x-amz-checksum-crc32", "AAAAAA==").send().await;
    assert_eq!(wrong.error(), (400, "BadDigest"));
    assert_eq!(world.get("/bucket?tagging=").send().await.error(), (404, "NoSuchTagSet"));
    world.configure("/bucket?tagging=", tags).send().await.expect(204);
    assert!(
        world.get("/bucket?tagging=").send().await.expect(200).text().ends_with(&tags["<Tagging>".len()..])
    );
    // object-api 12
    let account = esker_access::AccountId::first_of(esker_gateway::Settings::default().cluster).to_string();
    let control = |method, query: &str, body: &str| {
        let target = format!("/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket{query}");
        world.request(method, &target).body(body).header("x-amz-account-id", account.clone()).send()
    };
    let more =
        "<TagResourceRequest><Tags><Tag><Key>b</Key><Value>2</Value></Tag></Tags></TagResourceRequest>";
    control("POST", "", more).await.expect(204);
    assert_eq!(control("GET", "", "").await.expect(200).elements("Key"), ["team", "b"]);
    let malformed = control("POST", "", "<Tags/>").await;
    assert_eq!(malformed.error(), (400, "MalformedXML"));
    assert!(malformed.text().contains("<ErrorResponse><Error><Code>"), "{}", malformed.text());
    control("DELETE", "?tagKeys=b", "").await.expect(204);
    assert_eq!(control("GET", "", "").await.expect(200).elements("Key"), ["team"]);
    world.configure("/bucket?tagging=", "<Tagging><TagSet/></Tagging>").send().await.expect(204);
    assert_eq!(world.get("/bucket?tagging=").send().await.error(), (404, "NoSuchTagSet"));

    let created = "<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>1</Value></Tag></Tags></CreateBucketConfiguration>";
    world.put("/tagged", created).send().await.expect(200);
    assert_eq!(world.get("/tagged?tagging=").send().await.expect(200).element("Key"), Some("a"));
    assert_eq!(world.put("/tagged", created).send().await.error(), (409, "BucketAlreadyOwnedByYou"));

    let rule = "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>";
    let rules = format!("<CORSConfiguration>{rule}</CORSConfiguration>");
    world.configure("/bucket?cors=", rules).send().await.expect(200);
    assert!(world.get("/bucket?cors=").send().await.expect(200).text().contains(rule));
    world.request("DELETE", "/bucket?cors=").send().await.expect(204);
    assert_eq!(world.get("/bucket?cors=").send().await.error(), (404, "NoSuchCORSConfiguration"));
}

// lock-lifecycle 17, 19, 27
#[tokio::test]
async fn lifecycle_rules_are_kept_until_they_are_deleted() {
    const MINIMUM: &str = "x-amz-transition-default-minimum-object-size";
    let world = world().await;
    let rule = |actions: &str| {
        let rule = format!("<Rule><ID>a</ID><Filter></Filter><Status>Enabled</Status>{actions}</Rule>");
        format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>")
    };
    let days = rule("<Expiration><Days>30</Days></Expiration>");
    let put = |rules: &str| world.configure("/bucket?lifecycle=", rules.to_owned());
    assert_eq!(
        world.put("/bucket?lifecycle=", &*days).send().await.error(),
        (400, "InvalidRequest"),
        "no digest"
    );
    assert_eq!(put(&days).send().await.expect(200).header(MINIMUM), Some("all_storage_classes_128K"));
    let other = put(&days).header(MINIMUM, "varies_by_storage_class").send().await.expect(200);
    assert_eq!(other.header(MINIMUM), Some("varies_by_storage_class"));
    assert_eq!(put(&days).header(MINIMUM, "64K").send().await.error(), (400, "InvalidRequest"));
    let transition = rule("<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>");
    assert_eq!(put(&transition).send().await.error(), (400, "InvalidStorageClass"));

    let shown = world.get("/bucket?lifecycle=").send().await.expect(200);
    assert_eq!(shown.header(MINIMUM), Some("varies_by_storage_class"));
    assert!(shown.text().ends_with(&days["<LifecycleConfiguration>".len()..]), "{}", shown.text());
    world.request("DELETE", "/bucket?lifecycle=").send().await.expect(204);
    assert_eq!(world.get("/bucket?lifecycle=").send().await.error(), (404, "NoSuchLifecycleConfiguration"));
}

// lock-lifecycle 28, 29
#[tokio::test]
async fn replies_say_what_becomes_of_an_object_or_upload_by_itself() {
    const EXPIRATION: &str = "x-amz-expiration";
    let world = world().await;
    world.put("/bucket/before", "x").send().await.expect(200);
    let rule =
        |id: &str, content: &str| format!("<Rule><ID>{id}</ID>{content}<Status>Enabled</Status></Rule>");
    let rules = [
        rule("all of it", "<Filter/><Expiration><Date>2100-01-01</Date></Expiration>"),
        rule(
            "tagged",
            "<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter><Expiration><Date>2099-01-01</Date></Expiration>",
        ),
        rule(
            "uploads",
            "<Filter/><AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
        ),
    ];
    let rules = format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.concat());
    world.configure("/bucket?lifecycle=", rules).send().await.expect(200);
    let of_all = Some("expiry-date=\"Fri, 01 Jan 2100 00:00:00 GMT\", rule-id=\"all%20of%20it\"");
    let of_tagged = Some("expiry-date=\"Thu, 01 Jan 2099 00:00:00 GMT\", rule-id=\"tagged\"");
    assert_eq!(world.put("/bucket/key", "x").send().await.expect(200).header(EXPIRATION), of_all);
    let tagged = world.put("/bucket/tagged", "x").header("x-amz-tagging", "a=1").send().await.expect(200);
    assert_eq!(tagged.header(EXPIRATION), of_tagged);
    let copy =
        world.request("PUT", "/bucket/copy").header("x-amz-copy-source", "/bucket/tagged").send().await;
    assert_eq!(copy.expect(200).header(EXPIRATION), of_tagged);
    for (method, target, expected) in [
        ("GET", "/bucket/before", of_all),
        ("HEAD", "/bucket/tagged", of_tagged),
        ("GET", "/bucket/key?versionId=null", None),
    ] {
        let reply = world.request(method, target).send().await.expect(200);
        assert_eq!(reply.header(EXPIRATION), expected, "{method} {target}");
    }

    let begun = world.request("POST", "/bucket/large?uploads=").send().await.expect(200);
    let upload = begun.element("UploadId").expect("an id").to_owned();
    let parts = world.get(&format!("/bucket/large?uploadId={upload}")).send().await.expect(200);
    for reply in [begun, parts] {
        assert_eq!(reply.header("x-amz-abort-rule-id"), Some("uploads"));
        assert!(reply.header("x-amz-abort-date").is_some_and(|date| date.ends_with(" 00:00:00 GMT")));
    }
}

// access 35
#[tokio::test]
async fn an_acl_can_only_say_what_is_the_case() {
    let world = world().await;
    world.put("/bucket/key", "x").send().await.expect(200);
    for target in ["/bucket?acl=", "/bucket/key?acl="] {
        let canned = |name: &str| world.configure(target, "").header("x-amz-acl", name).send();
        canned("private").await.expect(200);
        canned("bucket-owner-full-control").await.expect(200);
        assert_eq!(canned("public-read").await.error(), (400, "AccessControlListNotSupported"));
        assert_eq!(canned("secret").await.error(), (400, "InvalidArgument"));
        assert_eq!(world.configure(target, "").send().await.error(), (400, "MissingSecurityHeader"));
        let shown = world.get(target).send().await.expect(200);
        assert!(shown.text().contains("xsi:type=\"CanonicalUser\""), "{}", shown.text());
        world.put(target, shown.text()).send().await.expect(200);
        let other = shown.text().replace("FULL_CONTROL", "READ");
        assert_eq!(
            world.configure(target, other).send().await.error(),
            (400, "AccessControlListNotSupported")
        );
    }
    assert_eq!(world.get("/bucket/missing?acl=").send().await.error(), (404, "NoSuchKey"));
}

#[tokio::test]
async fn nothing_is_kept_before_an_upgrade_is_finished() {
    let world = World::with_bucket(None).await;
    let ownership =
        "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>";
    let put = || world.configure("/bucket?ownershipControls=", ownership).send();
    let shown = || async { world.get("/bucket?ownershipControls=").send().await.expect(200) };
    assert_eq!(put().await.error(), (501, "NotImplemented"));
    assert_eq!(shown().await.element("ObjectOwnership"), Some("BucketOwnerEnforced"));
    world.request("DELETE", "/bucket?tagging=").send().await.expect(204);
    world.metadata.raise_level();
    put().await.expect(200);
    assert_eq!(shown().await.element("ObjectOwnership"), Some("ObjectWriter"));
}

// object-api 21, 22, 23
#[tokio::test]
async fn a_page_sees_replies_as_the_rules_say_whatever_their_status() {
    const ALLOWED: &str = "access-control-allow-origin";
    let world = world().await;
    let ask = |target: &str, origin: &'static str| {
        let request = world.request("OPTIONS", target).header("access-control-request-method", "GET");
        request.header("origin", origin).send_anonymously()
    };
    let page = "https://app.example.com";
    assert_eq!(ask("/bucket/key", page).await.error(), (403, "AccessForbidden"), "no rules");
    let without_method = || world.request("OPTIONS", "/bucket/key").header("origin", page).send_anonymously();
    assert_eq!(without_method().await.error(), (403, "AccessForbidden"));
    assert_eq!(ask("/missing/key", page).await.error(), (403, "AccessForbidden"));
    let rule = "<AllowedOrigin>https://*.example.com</AllowedOrigin><AllowedMethod>GET</AllowedMethod>";
    let rules = format!("<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>");
    world.configure("/bucket?cors=", rules).send().await.expect(200);
    let allowed = ask("/bucket/key", page).await.expect(200);
    assert_eq!((allowed.header(ALLOWED), allowed.body.len()), (Some(page), 0));
    assert_eq!(ask("/bucket/key", "https://example.org").await.error(), (403, "AccessForbidden"));
    let unasked = world.request("OPTIONS", "/bucket/key").send_anonymously().await;
    assert_eq!(unasked.error(), (400, "BadRequest"));
    assert_eq!(without_method().await.error(), (400, "BadRequest"));

    let get = || world.get("/bucket/key").header("origin", page);
    let missing = get().send().await.expect(404);
    assert_eq!(missing.header(ALLOWED), Some(page));
    assert_eq!(get().send_anonymously().await.expect(403).header(ALLOWED), Some(page));
    world.put("/bucket/key", "x").header("origin", page).send().await.expect(200);
    assert_eq!(get().send().await.expect(200).header("vary").map(|vary| vary.contains("Origin")), Some(true));

    // The gateway's background queries may fall into one of the tries.
    let mut fewest = usize::MAX;
    for _ in 0..5 {
        let before = world.metadata.questions();
        world.get("/bucket/key").send().await.expect(200);
        fewest = fewest.min(world.metadata.questions() - before);
    }
    assert_eq!(fewest, 1, "no page, no look-up");
}
