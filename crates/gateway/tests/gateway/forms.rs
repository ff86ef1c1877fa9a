//! Uploads by HTML forms, as browsers send them (object-api 24–28).

use crate::bytes;
use crate::support::client::{REGION, RequestBuilder};
use crate::support::{Keys, Reply, World, people};
use esker_s3::auth::{CredentialScope, SigningKey};
use esker_types::FormatLevel;

/// Base64, as whoever makes the form encodes its policy.
fn base64(text: &str) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let digit = |group: u32, at: u32| char::from(DIGITS[(group >> (18 - 6 * at) & 63) as usize]);
    let encode = |chunk: &[u8]| {
        let group =
            chunk.iter().zip([16, 8, 0]).fold(0, |group, (byte, shift)| group | u32::from(*byte) << shift);
        let given = u32::try_from(chunk.len()).unwrap() + 1;
        (0..4).map(|at| if at < given { digit(group, at) } else { '=' }).collect::<String>()
    };
    text.as_bytes().chunks(3).map(encode).collect()
}

pub struct Form<'a> {
    pub conditions: &'a str,
    pub fields: Vec<(&'a str, &'a str)>,
    pub file: Vec<u8>,
}

impl Form<'_> {
    async fn send(self, world: &World) -> Reply {
        self.send_signed(world, &Keys::root()).await
    }

    pub async fn send_signed(self, world: &World, keys: &Keys) -> Reply {
        self.signed(world, keys).send_anonymously().await
    }

    pub fn signed(self, world: &World, keys: &Keys) -> RequestBuilder {
        let scope = CredentialScope::new("20260102", REGION);
        let credential = format!("{}/{scope}", keys.access_key);
        let conditions = format!(
            "{}, {{\"x-amz-credential\": \"{credential}\"}}, [\"starts-with\", \"$x-amz-date\", \"\"], \
             {{\"x-amz-algorithm\": \"AWS4-HMAC-SHA256\"}}, {{\"bucket\": \"bucket\"}}",
            self.conditions
        );
        let policy =
            base64(&format!("{{\"expiration\": \"2026-01-02T04:00:00Z\", \"conditions\": [{conditions}]}}"));
        let signature = SigningKey::derive(&keys.secret_key, &scope).sign(policy.as_bytes());
        let signed = [
            ("policy", policy.as_str()),
            ("x-amz-algorithm", "AWS4-HMAC-SHA256"),
            ("x-amz-credential", &credential),
            ("x-amz-date", "20260102T030000Z"),
            ("x-amz-signature", &signature),
        ];
        let field = |(name, value): &(&str, &str)| {
            format!("--line\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let fields: String = self.fields.iter().chain(&signed).map(field).collect();
        let file = "--line\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a b.txt\"\r\n\
                    Content-Type: text/html\r\n\r\n";
        let body = [fields.as_bytes(), file.as_bytes(), &self.file, b"\r\n--line--\r\n"].concat();
        let request = world.request("POST", "/bucket").body(body);
        request.header("content-type", "multipart/form-data; boundary=line")
    }
}

const KEY: &str = r#"["starts-with", "$key", "user/"]"#;

#[tokio::test]
async fn a_form_stores_what_its_policy_allows() {
    let world = World::with_bucket(Some("Enabled")).await;
    // Larger than a blob's first piece, and than what is kept in the index.
    let file = bytes(700_000);
    let conditions =
        format!("{KEY}, {{\"content-type\": \"text/plain\"}}, [\"starts-with\", \"$x-amz-meta-a\", \"\"]");
    let fields = vec![("key", "user/${filename}"), ("Content-Type", "text/plain"), ("x-amz-meta-a", "1")];
    let stored = Form { conditions: &conditions, fields, file: file.clone() }.send(&world).await.expect(204);
    assert_eq!(stored.header("location"), Some(&*format!("http://{}/bucket/user/a%20b.txt", world.address)));
    assert_eq!(stored.header("x-amz-checksum-type"), Some("FULL_OBJECT"));
    let got =
        world.get("/bucket/user/a%20b.txt").header("x-amz-checksum-mode", "ENABLED").send().await.expect(200);
    assert!(got.body == file);
    assert_eq!((got.header("content-type"), got.header("x-amz-meta-a")), (Some("text/plain"), Some("1")));
    for name in ["etag", "x-amz-version-id", "x-amz-checksum-crc64nvme"] {
        assert_eq!(stored.header(name), got.header(name));
    }
}

#[tokio::test]
async fn the_form_chooses_the_reply() {
    let world = World::with_bucket(None).await;
    let send = async |name: &'static str, value: &'static str| {
        let conditions = format!("{KEY}, [\"starts-with\", \"${name}\", \"\"]");
        let fields = vec![("key", "user/k"), (name, value)];
        Form { conditions: &conditions, fields, file: b"x".to_vec() }.send(&world).await
    };
    let created = send("success_action_status", "201").await.expect(201);
    assert_eq!((created.element("Bucket"), created.element("Key")), (Some("bucket"), Some("user/k")));
    send("success_action_status", "200").await.expect(200);
    send("success_action_status", "404").await.expect(204);
    let page = send("success_action_redirect", "https://example.com/done?a=b").await.expect(303);
    let etag = "%229dd4e461268c8034f5c8564e155c67a6%22";
    let expected = format!("https://example.com/done?a=b&bucket=bucket&key=user%2Fk&etag={etag}");
    assert_eq!(page.header("location"), Some(&*expected));
    send("success_action_redirect", "javascript:alert(1)").await.expect(204);
}

#[tokio::test]
async fn what_the_policy_does_not_allow_stores_nothing() {
    let world = World::with_bucket(None).await;
    let size = format!("{KEY}, [\"content-length-range\", 2, 100000]");
    let key = ("key", "user/k");
    for (conditions, fields, length, expected) in [
        (KEY, vec![("key", "other/k")], 5, (403, "AccessDenied")),
        (KEY, vec![key, ("x-amz-meta-a", "1")], 5, (403, "AccessDenied")),
        (&size, vec![key], 1, (400, "EntityTooSmall")),
        (&size, vec![key], 100_001, (400, "EntityTooLarge")),
        (KEY, vec![], 5, (400, "InvalidArgument")),
        (r#"{"x": 1}"#, vec![key], 5, (400, "InvalidPolicyDocument")),
        (r#"["starts-with", "$key", ""]"#, vec![], 5, (400, "InvalidArgument")),
    ] {
        let reply = Form { conditions, fields, file: bytes(length) }.send(&world).await;
        assert_eq!(reply.error(), expected, "{conditions}");
    }
    let ignored = vec![key, ("x-ignore-me", "1")];
    Form { conditions: &size, fields: ignored, file: bytes(100_000) }.send(&world).await.expect(204);
    world.clock.advance(std::time::Duration::from_secs(3600));
    let expired =
        Form { conditions: KEY, fields: vec![("key", "user/late")], file: bytes(5) }.send(&world).await;
    assert_eq!(expired.error(), (403, "AccessDenied"));
    assert_eq!(world.get("/bucket").send().await.elements("Key"), ["user/k"]);

    let plain = world.request("POST", "/bucket").body("key=k").send().await;
    assert_eq!(plain.error(), (412, "PreconditionFailed"));
    let field =
        |name: &str| format!("--line\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\nx\r\n");
    let anonymous = [&field("key"), &field("file"), "--line--\r\n"].concat();
    let anonymous = world.request("POST", "/bucket").body(anonymous);
    let anonymous = anonymous.header("content-type", "multipart/form-data; boundary=line").send_anonymously();
    assert_eq!(anonymous.await.error(), (403, "AccessDenied"));
}

// access 27
#[tokio::test]
async fn a_policy_knows_how_old_a_form_is() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    let upload = || Form { conditions: KEY, fields: vec![("key", "user/a")], file: b"x".to_vec() };
    for (minutes, status) in [(10, 204), (3, 403)] {
        let policy = format!(
            r#"{{"Version":"2012-10-17","Statement":{{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::bucket/*","Condition":{{"NumericGreaterThan":{{"s3:signatureAge":"{}"}}}}}}}}"#,
            minutes * 60_000
        );
        world.configure("/bucket?policy=", policy).send().await.expect(204);
        upload().send(&world).await.expect(status);
    }
}

// access 6
#[tokio::test]
async fn a_user_who_was_just_added_elsewhere_can_send_one() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    // So that the gateway has looked, and will not again within a second.
    world.get("/bucket").signed_by(&people::user(&world, "first").await).send().await.expect(403);
    let second = world.second().await;
    let anna = people::user_with(&second, "anna", "s3:PutObject").await;
    let form = Form { conditions: KEY, fields: vec![("key", "user/a")], file: b"x".to_vec() };
    form.send_signed(&world, &anna).await.expect(204);
}
