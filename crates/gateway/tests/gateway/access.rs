//! Who may do what, decided by the policies of buckets; users and their policies are tested with real clients.

use super::support::{World, people};
use esker_index::command::{PutTags, Target};
use esker_types::{BucketId, FormatLevel, ObjectKey};

const ANYBODY: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/open/*"}]}"#;

async fn world() -> World {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    for key in ["open/a", "closed/a"] {
        world.put(&format!("/bucket/{key}"), "x").send().await.expect(200);
    }
    world
}

async fn put_policy(world: &World, policy: &str) -> u16 {
    world.configure("/bucket?policy=", policy).send().await.status
}

// access 9, 13, 16, 44
#[tokio::test]
async fn a_public_policy_lets_anybody_read_once_nothing_blocks_it() {
    let world = world().await;
    let get = |target: &'static str| world.get(target).send_anonymously();
    assert_eq!(put_policy(&world, ANYBODY).await, 403, "BlockPublicPolicy");
    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    assert_eq!(put_policy(&world, ANYBODY).await, 204);
    assert_eq!(get("/bucket/open/a").await.expect(200).body, b"x");
    for refused in ["/bucket/closed/a", "/bucket/open/missing", "/bucket", "/bucket?policy="] {
        assert_eq!(get(refused).await.error(), (403, "AccessDenied"), "{refused}");
    }
    assert_eq!(world.request("PUT", "/bucket/open/a").body("y").send_anonymously().await.status, 403);
    // The next request on any node obeys, also one that read the object before.
    let second = world.second().await;
    for _ in 0..2 {
        assert_eq!(second.get("/bucket/open/a").send_anonymously().await.status, 200);
    }
    world.request("DELETE", "/bucket?policy=").send().await.expect(204);
    assert_eq!(second.get("/bucket/open/a").send_anonymously().await.status, 403);
}

// s3-rules 10
#[tokio::test]
async fn an_unsigned_body_is_decoded_and_checked_as_its_headers_say() {
    let world = world().await;
    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    assert_eq!(put_policy(&world, &ANYBODY.replace("GetObject", "PutObject")).await, 204);
    let put = |crc: &str| {
        let body = format!("9\r\n123456789\r\n0\r\nx-amz-checksum-crc32:{crc}\r\n\r\n");
        let put = world
            .put("/bucket/open/a", body)
            .header("x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER");
        put.header("x-amz-trailer", "x-amz-checksum-crc32")
            .header("x-amz-decoded-content-length", "9")
            .send_anonymously()
    };
    put("y/Q5Jg==").await.expect(200);
    assert_eq!(put("AAAAAA==").await.error(), (400, "BadDigest"));
    let hashed = world.put("/bucket/open/a", "y").header("x-amz-content-sha256", "0".repeat(64));
    assert_eq!(hashed.send_anonymously().await.error(), (400, "XAmzContentSHA256Mismatch"));
    assert_eq!(world.get("/bucket/open/a").send().await.text(), "123456789");
}

// access 9
#[tokio::test]
async fn a_denial_counts_for_root_too_and_the_way_out_stays_open() {
    let world = world().await;
    let nobody = r#"{"Version":"2012-10-17","Statement":[{"Sid":"Oops","Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]}]}"#;
    assert_eq!(put_policy(&world, nobody).await, 204);
    let denied = world.get("/bucket/open/a").send().await;
    assert_eq!(denied.error(), (403, "AccessDenied"));
    assert!(denied.text().contains("with an explicit deny in a resource-based policy"), "{}", denied.text());
    assert_eq!(world.get("/bucket?policy=").send().await.expect(200).text(), nobody);
    world.request("DELETE", "/bucket?policy=").send().await.expect(204);
    world.get("/bucket/open/a").send().await.expect(200);
}

// access 21, 26, 28
#[tokio::test]
async fn conditions_know_the_request() {
    let world = world().await;
    let only = r#"{"Version":"2012-10-17","Statement":[
        {"Effect":"Deny","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::bucket","Condition":{"StringNotEquals":{"s3:prefix":"open/"}}},
        {"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::bucket/*","Condition":{"StringEquals":{"s3:x-amz-storage-class":"STANDARD"}}},
        {"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/closed/*","Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}}]}"#;
    assert_eq!(put_policy(&world, only).await, 204);
    world.get("/bucket?list-type=2&prefix=open%2F").send().await.expect(200);
    assert_eq!(world.get("/bucket?list-type=2").send().await.error(), (403, "AccessDenied"));
    world.put("/bucket/new", "x").send().await.expect(200);
    let standard = world.put("/bucket/new", "x").header("x-amz-storage-class", "STANDARD");
    assert_eq!(standard.send().await.error(), (403, "AccessDenied"));
    assert_eq!(world.get("/bucket/closed/a").send().await.error(), (403, "AccessDenied"));
    world.get("/bucket/open/a").send().await.expect(200);
}

// access 22, 23; lock-lifecycle 9
#[tokio::test]
async fn tags_and_locks_have_permissions_of_their_own() {
    let world = World::newest().await;
    let create = world.put("/bucket", "").header("x-amz-bucket-object-lock-enabled", "true");
    create.send().await.expect(200);
    let deny = |action: &str, condition: &str| {
        format!(
            r#"{{"Effect":"Deny","Principal":"*","Action":"s3:{action}","Resource":"arn:aws:s3:::bucket/*"{condition}}}"#
        )
    };
    let secret = r#","Condition":{"StringEquals":{"s3:ExistingObjectTag/secret":"yes"}}"#;
    let statements = [
        deny("GetObject", secret),
        deny("GetObjectTagging", ""),
        deny("GetObjectRetention", ""),
        deny("BypassGovernanceRetention", ""),
    ];
    let policy = format!(r#"{{"Version":"2012-10-17","Statement":[{}]}}"#, statements.join(","));
    assert_eq!(put_policy(&world, &policy).await, 204);
    let put = async |key: &str, tags: &str| {
        let put = world.put(&format!("/bucket/{key}"), "x").header("x-amz-tagging", tags);
        let put = put.header("x-amz-object-lock-mode", "GOVERNANCE");
        put.header("x-amz-object-lock-retain-until-date", "2027-01-01T00:00:00Z").send().await.expect(200)
    };
    put("secret", "secret=yes").await;
    let id = put("open", "secret=no").await.header("x-amz-version-id").unwrap().to_owned();
    assert_eq!(world.get("/bucket/secret").send().await.error(), (403, "AccessDenied"));
    let read = world.get("/bucket/open").send().await.expect(200);
    for hidden in ["x-amz-tagging-count", "x-amz-object-lock-mode"] {
        assert_eq!(read.header(hidden), None, "{hidden}");
    }
    let delete = world.request("DELETE", &format!("/bucket/open?versionId={id}"));
    let delete = delete.header("x-amz-bypass-governance-retention", "true").send().await;
    assert_eq!(delete.error(), (403, "AccessDenied"), "the header alone does nothing");

    let copy = |from: &str| {
        let copy = world.put("/bucket/copy", "").header("x-amz-copy-source", format!("bucket/{from}"));
        copy.send()
    };
    assert_eq!(copy("open").await.error(), (403, "AccessDenied"), "its tags would be readable");
    world.put("/bucket/plain", "x").send().await.expect(200);
    copy("plain").await.expect(200);
}

/// A policy that denies these actions on all objects where the condition holds.
async fn deny(world: &World, actions: &str, condition: &str) {
    let policy = format!(
        r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Deny","Principal":"*","Action":{actions},"Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"],"Condition":{condition}}}]}}"#
    );
    assert_eq!(put_policy(world, &policy).await, 204, "{policy}");
}

// access 20, 32
#[tokio::test]
async fn tags_count_as_the_operation_reads_them() {
    let world = world().await;
    let put = || world.put("/bucket/new", "x");
    // Not ASCII, which the parser reads all the same.
    deny(&world, r#""s3:PutObjectTagging""#, r#"{"Bool":{"aws:SecureTransport":"false"}}"#).await;
    for tags in ["a=1", "a=ê"] {
        let denied = put().header("x-amz-tagging", tags).send().await;
        assert_eq!(denied.error(), (403, "AccessDenied"), "{tags}");
    }
    put().send().await.expect(200);
    // A copy that keeps its source's tags ignores the header, which then satisfies nothing.
    deny(&world, r#""s3:PutObject""#, r#"{"StringNotEquals":{"s3:RequestObjectTag/team":"a"}}"#).await;
    let copy = put().header("x-amz-copy-source", "bucket/open/a").header("x-amz-tagging", "team=a");
    assert_eq!(copy.clone().send().await.error(), (403, "AccessDenied"));
    copy.header("x-amz-tagging-directive", "REPLACE").send().await.expect(200);
}

// access 21, 32
#[tokio::test]
async fn a_copy_s_source_is_known_however_it_is_written() {
    let world = world().await;
    deny(&world, r#""s3:PutObject""#, r#"{"StringLike":{"s3:x-amz-copy-source":"bucket/closed/*"}}"#).await;
    let copy = |source: &str| world.put("/bucket/new", "").header("x-amz-copy-source", source).send();
    for source in
        ["bucket/closed/a", "/bucket/closed%2Fa", "%2Fbucket/clos%65d/a", "bucket/closed/a?versionId=null"]
    {
        assert_eq!(copy(source).await.error(), (403, "AccessDenied"), "{source}");
    }
    copy("bucket/open/a").await.expect(200);
    deny(&world, r#""s3:GetObjectVersion""#, r#"{"StringEquals":{"s3:versionid":"null"}}"#).await;
    assert_eq!(copy("bucket/open/a?versionId=null").await.error(), (403, "AccessDenied"));
}

// access 19
#[tokio::test]
async fn conditions_know_what_is_in_a_body() {
    let world = world().await;
    let tags = |value: &str| {
        let tag = format!("<Tag><Key>team</Key><Value>{value}</Value></Tag>");
        world
            .configure("/bucket/open/a?tagging=", format!("<Tagging><TagSet>{tag}</TagSet></Tagging>"))
            .send()
    };
    deny(&world, r#""s3:PutObjectTagging""#, r#"{"StringEquals":{"s3:RequestObjectTag/team":"b"}}"#).await;
    tags("a").await.expect(200);
    assert_eq!(tags("b").await.error(), (403, "AccessDenied"));
    // Nor may a copy bring them along.
    world.put("/bucket/tagged", "x").header("x-amz-tagging", "team=b").send().await.expect(403);
    let only = r#"{"StringNotEquals":{"s3:RequestObjectTag/team":"a"}}"#;
    deny(&world, r#""s3:PutObjectTagging""#, only).await;
    tags("a").await.expect(200);
    assert_eq!(tags("b").await.error(), (403, "AccessDenied"));
    let copy = world.put("/bucket/copy", "").header("x-amz-copy-source", "bucket/open/a");
    copy.clone().send().await.expect(200);
    deny(&world, r#""s3:PutObjectTagging""#, r#"{"StringEquals":{"s3:RequestObjectTag/team":"a"}}"#).await;
    assert_eq!(copy.send().await.error(), (403, "AccessDenied"));
}

// access 19, 21
#[tokio::test]
async fn a_policy_bounds_how_long_versions_are_locked() {
    let world = world().await;
    let created = world.put("/locked", "").header("x-amz-bucket-object-lock-enabled", "true");
    created.send().await.expect(200);
    let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":["s3:PutObject","s3:PutObjectRetention"],"Resource":"arn:aws:s3:::locked/*","Condition":{"NumericGreaterThan":{"s3:object-lock-remaining-retention-days":"30"}}},{"Effect":"Deny","Principal":"*","Action":"s3:PutObjectLegalHold","Resource":"arn:aws:s3:::locked/*","Condition":{"StringEquals":{"s3:object-lock-legal-hold":"OFF"}}}]}"#;
    world.configure("/locked?policy=", policy).send().await.expect(204);
    // It is 2 January.
    for (until, status) in [("2026-02-01T03:04:05Z", 200), ("2026-02-02T00:00:00Z", 403)] {
        let put = world.checked("PUT", "/locked/k", "x").header("x-amz-object-lock-mode", "GOVERNANCE");
        put.header("x-amz-object-lock-retain-until-date", until).send().await.expect(status);
        let retention = format!(
            "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>"
        );
        world.configure("/locked/k?retention=", retention).send().await.expect(status);
    }
    for (hold, status) in [("ON", 200), ("OFF", 403)] {
        let hold = format!("<LegalHold><Status>{hold}</Status></LegalHold>");
        world.configure("/locked/k?legal-hold=", hold).send().await.expect(status);
    }
}

// access 19
#[tokio::test]
async fn a_bucket_s_new_tags_are_known_by_the_control_api_too() {
    let world = world().await;
    deny(
        &world,
        r#"["s3:TagResource","s3:UntagResource"]"#,
        r#"{"ForAnyValue:StringEquals":{"aws:TagKeys":"cost"}}"#,
    )
    .await;
    let account = esker_access::AccountId::first_of(esker_gateway::Settings::default().cluster).to_string();
    let control = |method, query: &str, body: &str| {
        let target = format!("/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket{query}");
        world.request(method, &target).body(body).header("x-amz-account-id", account.clone()).send()
    };
    for (key, status) in [("team", 204), ("cost", 403)] {
        let body = format!(
            "<TagResourceRequest><Tags><Tag><Key>{key}</Key><Value>1</Value></Tag></Tags></TagResourceRequest>"
        );
        control("POST", "", &body).await.expect(status);
        control("DELETE", &format!("?tagKeys={key}"), "").await.expect(status);
    }
}

#[tokio::test]
async fn no_policy_is_taken_before_all_gateways_obey_it() {
    let world = World::with_bucket_at(FormatLevel::Two, None).await;
    let policy = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}}"#;
    assert_eq!(put_policy(&world, policy).await, 501);
    world.metadata.raise_level();
    assert_eq!(put_policy(&world, policy).await, 204);
}

// access 16
#[tokio::test]
async fn who_may_not_list_does_not_learn_what_is_missing() {
    let world = world().await;
    let tags = "<Tagging><TagSet/></Tagging>";
    let of_missing = |method, query: &str, body: &str| {
        world.checked(method, &format!("/bucket/missing?{query}"), body).send()
    };
    assert_eq!(of_missing("PUT", "tagging=", tags).await.error(), (404, "NoSuchKey"));
    deny(&world, r#""s3:ListBucket""#, r#"{"Bool":{"aws:SecureTransport":"false"}}"#).await;
    for (method, query, body) in [("GET", "", ""), ("PUT", "tagging=", tags), ("DELETE", "tagging=", "")] {
        let refused = of_missing(method, query, body).await;
        assert_eq!(refused.error(), (403, "AccessDenied"), "{method} {query}");
    }
}

// access 16
#[tokio::test]
async fn who_may_list_a_folder_learns_what_is_missing_in_it() {
    let world = world().await;
    deny(&world, r#""s3:ListBucket""#, r#"{"StringNotLike":{"s3:prefix":"open/*"}}"#).await;
    for (key, other, status) in [("open/missing", "closed/copy", 404), ("closed/missing", "open/copy", 403)] {
        for (method, query) in [("GET", ""), ("HEAD", ""), ("GET", "?tagging=")] {
            world.request(method, &format!("/bucket/{key}{query}")).send().await.expect(status);
        }
        let copy = world.request("PUT", &format!("/bucket/{other}"));
        copy.header("x-amz-copy-source", format!("bucket/{key}")).send().await.expect(status);
    }
}

// access 19, 22
#[tokio::test]
async fn a_version_named_in_the_key_is_decided_as_one() {
    let world = world().await;
    world.put("/bucket/tagged", "x").header("x-amz-tagging", "a=1").send().await.expect(200);
    let head = || world.request("HEAD", "/bucket/tagged%3FversionId%3Dnull").send();
    assert_eq!(head().await.expect(200).header("x-amz-tagging-count"), Some("1"));
    let policy = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObjectVersionTagging","Resource":"arn:aws:s3:::bucket/tagged"}}"#;
    assert_eq!(put_policy(&world, policy).await, 204);
    assert_eq!(head().await.expect(200).header("x-amz-tagging-count"), None);
}

// access 23
#[tokio::test]
async fn a_tag_that_comes_between_decision_and_read_counts() {
    let world = world().await;
    deny(&world, r#""s3:GetObject""#, r#"{"StringEquals":{"s3:ExistingObjectTag/secret":"yes"}}"#).await;
    let get = || world.get("/bucket/open/a").send();
    get().await.expect(200);
    let target = Target { bucket: BucketId(1), key: ObjectKey::parse("open/a").unwrap() };
    let tags = vec![("secret".to_owned(), "yes".to_owned())];
    world.metadata.before_read(PutTags { target, version: None, tags });
    assert_eq!(get().await.error(), (403, "AccessDenied"));
}

// access 20
#[tokio::test]
async fn a_policy_can_demand_tags_of_new_buckets() {
    let world = world().await;
    let anna = people::user(&world, "anna").await;
    let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:CreateBucket","s3:TagResource"],"Resource":"*","Condition":{"StringEquals":{"aws:RequestTag/team":"a"}}}]}"#;
    people::put_document(&world, "anna", policy).await;
    for (name, team, status) in [("first", "a", 200), ("second", "b", 403), ("third", "", 403)] {
        let tag = format!("<Tags><Tag><Key>team</Key><Value>{team}</Value></Tag></Tags>");
        let tags = if team.is_empty() { String::new() } else { tag };
        let body = format!("<CreateBucketConfiguration>{tags}</CreateBucketConfiguration>");
        world.put(&format!("/{name}"), body).signed_by(&anna).send().await.expect(status);
    }
}
