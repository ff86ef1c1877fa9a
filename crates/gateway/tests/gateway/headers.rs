//! Headers that can't be understood are refused, not dropped.

use crate::support::World;

const MD5_OF_NOTHING: &str = "1B2M2Y8AsgTpgAmY7PhCfg==";

// s3-rules 13
#[tokio::test]
async fn a_header_that_is_not_ascii_or_contradicts_itself_is_refused() {
    let world = World::start().await;
    world.bucket("bucket", None).await;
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
    let world = World::start().await;
    world.bucket("bucket", None).await;
    world.put("/bucket/key", "hello").send().await.expect(200);
    for name in ["range", "if-modified-since", "if-unmodified-since", "if-none-match"] {
        assert_eq!(world.get("/bucket/key").header(name, "ü").send().await.expect(200).text(), "hello");
    }
    let mode = "x-amz-checksum-mode";
    world.get("/bucket/key").header(mode, "ENABLED").header(mode, "ENABLED").send().await.expect(200);
}
