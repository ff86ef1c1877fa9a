//! Headers that can't be understood are refused, not dropped.

use crate::support::World;
use esker_types::FormatLevel;

const MD5_OF_NOTHING: &str = "1B2M2Y8AsgTpgAmY7PhCfg==";

// s3-rules 13
#[tokio::test]
async fn a_header_that_is_not_ascii_or_contradicts_itself_is_refused() {
    let world = World::with_bucket(None).await;
    world.put("/bucket/source", "x").send().await.expect(200);
    for (request, name, value, other) in [
        ("PUT /bucket/new", "x-amz-acl", "bucket-owner-full-control", "private"),
        ("PUT /bucket/new", "if-none-match", "*", "*"),
        ("PUT /bucket/new", "content-md5", MD5_OF_NOTHING, "AAAAAAAAAAAAAAAAAAAAAA=="),
        ("COPY /bucket/new", "x-amz-acl", "private", "private"),
        ("COPY /bucket/new", "x-amz-metadata-directive", "REPLACE", "REPLACE"),
        ("COPY /bucket/new", "x-amz-tagging-directive", "COPY", "REPLACE"),
        ("COPY /bucket/new", "x-amz-checksum-algorithm", "SHA256", "CRC32"),
        ("COPY /bucket/new", "x-amz-copy-source-if-none-match", "\"other\"", "*"),
        ("POST /bucket/new?uploads=", "x-amz-acl", "private", "public-read"),
        ("POST /bucket/new?uploads=", "x-amz-checksum-algorithm", "SHA256", "CRC32"),
        ("GET /bucket/source", "x-amz-checksum-mode", "ENABLED", "other"),
        ("PUT /first", "x-amz-object-ownership", "BucketOwnerEnforced", "ObjectWriter"),
        ("PUT /second", "x-amz-acl", "private", "public-read"),
    ] {
        let send = async |values: &[&str]| {
            let request = match request.split_once(' ').unwrap() {
                ("COPY", target) => world.request("PUT", target).header("x-amz-copy-source", "bucket/source"),
                (method, target) => world.request(method, target),
            };
            values.iter().fold(request, |request, value| request.header(name, *value)).send().await.status
        };
        assert_eq!(send(&[&format!("{value}ü")]).await, 400, "{request} {name}");
        assert_eq!(send(&[value, other]).await, 400, "{request} {name}");
        assert_eq!(send(&[value]).await, 200, "{request} {name}");
        world.request("DELETE", "/bucket/new").send().await.expect(204);
    }
}

#[tokio::test]
async fn a_read_ignores_what_http_says_to_ignore_and_a_harmless_repetition() {
    let world = World::with_bucket(None).await;
    world.put("/bucket/key", "hello").send().await.expect(200);
    for name in ["range", "if-modified-since", "if-unmodified-since", "if-none-match"] {
        assert_eq!(world.get("/bucket/key").header(name, "ü").send().await.expect(200).text(), "hello");
    }
    let mode = "x-amz-checksum-mode";
    world.get("/bucket/key").header(mode, "ENABLED").header(mode, "ENABLED").send().await.expect(200);
}

// lock-lifecycle 1
#[tokio::test]
async fn a_bucket_is_created_only_if_it_is_clear_whether_it_has_object_lock() {
    let world = World::newest().await;
    let (locked, plain) = ((200, ""), (404, "ObjectLockConfigurationNotFoundError"));
    let refused = (404, "NoSuchBucket");
    for (name, values, status, shown) in [
        ("/twice", &["true", "True"][..], 200, locked),
        ("/plain", &["FALSE", "false"], 200, plain),
        ("/empty", &[""], 200, plain),
        ("/both", &["true", "false"], 400, refused),
        ("/garbled", &["trueü"], 400, refused),
        ("/unknown", &["yes"], 400, refused),
    ] {
        let create = values.iter().fold(world.put(name, ""), |request, value| {
            request.header("x-amz-bucket-object-lock-enabled", *value)
        });
        assert_eq!(create.send().await.status, status, "{name}");
        assert_eq!(world.get(&format!("{name}?object-lock=")).send().await.error(), shown, "{name}");
    }
}

// s3-rules 13
#[tokio::test]
async fn a_second_payload_hash_must_agree_with_the_first() {
    const HASH: &str = "x-amz-content-sha256";
    let world = World::with_bucket(None).await;
    let policy = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::bucket/*"}}"#;
    world.metadata.raise_level();
    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    world.configure("/bucket?policy=", policy).send().await.expect(204);
    let put = || world.put("/bucket/key", "x").header(HASH, "UNSIGNED-PAYLOAD");
    for (second, outcome) in [(&*"0".repeat(64), (400, "InvalidArgument")), ("UNSIGNED-PAYLOAD", (200, ""))] {
        assert_eq!(put().payload(second).send().await.error(), outcome);
        assert_eq!(put().header(HASH, second).send_anonymously().await.error(), outcome);
    }
}

// s3-rules 13
#[tokio::test]
async fn a_tagging_directive_may_be_repeated() {
    const DIRECTIVE: &str = "x-amz-tagging-directive";
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    world.put("/bucket/source", "x").send().await.expect(200);
    let copy = world.put("/bucket/new", "").header("x-amz-copy-source", "bucket/source");
    let copy = copy.header("x-amz-tagging", "a=b").header(DIRECTIVE, "REPLACE").header(DIRECTIVE, "REPLACE");
    copy.send().await.expect(200);
    assert_eq!(world.get("/bucket/new?tagging=").send().await.expect(200).element("Value"), Some("b"));
}

#[tokio::test]
async fn a_deny_sees_a_referer_or_user_agent_that_is_not_ascii() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    world.put("/bucket/key", "x").send().await.expect(200);
    for (key, name) in [("aws:Referer", "referer"), ("aws:UserAgent", "user-agent")] {
        let policy = serde_json::json!({ "Statement": [{
            "Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bucket/*",
            "Condition": { "StringLike": { key: "banned*" } },
        }]});
        world.configure("/bucket?policy=", policy.to_string()).send().await.expect(204);
        world.get("/bucket/key").header(name, "bannedü").send().await.expect(403);
        world.get("/bucket/key").header(name, "welcomeü").send().await.expect(200);
    }
}
