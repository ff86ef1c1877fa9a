//! Encryption of stored data: with the server's key, with one that has a name, and with one of the client's.

use crate::bytes;
use crate::support::client::RequestBuilder;
use crate::support::{FakeStorage, Keys, Reply, World};
use crate::upload_steps::{first_request_counts, one_part};
use esker_env::{Clock as _, OsRandom, Random as _};
use esker_iam::RingMark;
use esker_index::command::{ChangeIdentities, Command};
use esker_seal::{CipherKey, KeyRing};
use esker_types::{FormatLevel, RequestId, VersionId};
use std::sync::Arc;

const PART: usize = 5 << 20;
const CUSTOMER_KEY: [u8; 32] = *b"01234567890123456789012345678901";
const CUSTOMER_KEYS: [(&str, &str); 2] = [
    ("MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=", "KYvwGXoFFJ42a2u2GDWhwQ=="),
    ("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", "tP/LI3N87DFaSk0aoqYgzg=="),
];
const OWN: &str = "x-amz-server-side-encryption";
const OF_SOURCE: &str = "x-amz-copy-source-server-side-encryption";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Unsaid,
    Managed,
    Named,
    Customer,
}

use Mode::{Customer, Managed, Named, Unsaid};

fn with_key(request: RequestBuilder, prefix: &str, (key, md5): (&str, &str)) -> RequestBuilder {
    request
        .header(&format!("{prefix}-customer-algorithm"), "AES256")
        .header(&format!("{prefix}-customer-key"), key)
        .header(&format!("{prefix}-customer-key-md5"), md5)
}

impl Mode {
    fn write(self, request: RequestBuilder) -> RequestBuilder {
        match self {
            Unsaid => request,
            Managed => request.header(OWN, "AES256"),
            Named => request
                .header(OWN, "aws:kms")
                .header(&format!("{OWN}-aws-kms-key-id"), "alias/second")
                .header(&format!("{OWN}-context"), "eyJhIjoiYiJ9"),
            Customer => with_key(request, OWN, CUSTOMER_KEYS[0]),
        }
    }

    fn read(self, request: RequestBuilder) -> RequestBuilder {
        if self == Customer { with_key(request, OWN, CUSTOMER_KEYS[0]) } else { request }
    }

    fn source(self, request: RequestBuilder) -> RequestBuilder {
        if self == Customer { with_key(request, OF_SOURCE, CUSTOMER_KEYS[0]) } else { request }
    }

    /// Checks what a reply tells; with a ring, objects are encrypted without being asked.
    #[track_caller]
    fn is_told(self, reply: &Reply) {
        let told = [OWN.to_owned(), format!("{OWN}-customer-key-md5")].map(|name| reply.header(&name));
        let expected = match self {
            Unsaid | Managed => [Some("AES256"), None],
            Named => [Some("aws:kms"), None],
            Customer => [None, Some(CUSTOMER_KEYS[0].1)],
        };
        assert_eq!(told, expected, "{self:?}");
        let key_id = reply.header("x-amz-server-side-encryption-aws-kms-key-id");
        assert_eq!(key_id.is_some_and(|id| id.ends_with(":key/second")), self == Named);
    }
}

fn ring() -> KeyRing {
    let line = |name, byte| KeyRing::line(name, &CipherKey::new([byte; 32])).unwrap();
    KeyRing::parse(&format!("{}\n{}", line("first", 1), line("second", 2))).unwrap()
}

/// A gateway behind a proxy that speaks TLS, whose bucket takes keys of clients.
struct Encrypting(World);

impl Encrypting {
    async fn without_ring() -> Encrypting {
        let world = Encrypting::start(None).await;
        world.0.metadata.raise_level();
        world.bucket("bucket").await;
        world
    }

    async fn with_ring() -> Encrypting {
        let world = Encrypting::start(Some(Arc::new(ring()))).await;
        world.0.metadata.raise_level();
        let mut mark = RingMark::default();
        mark.register("a", &ring().fingerprints().collect::<Vec<_>>()).unwrap();
        world.0.metadata.apply(ChangeIdentities { known: 0, changes: vec![mark.row()] });
        world.bucket("bucket").await;
        world
    }

    async fn start(ring: Option<Arc<KeyRing>>) -> Encrypting {
        let change = |settings: &mut esker_gateway::Settings| {
            settings.trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
            settings.key_ring = ring;
        };
        Encrypting(World::with(FakeStorage::new(), change).await)
    }

    async fn bucket(&self, name: &str) {
        self.0.bucket(name, Some("Enabled")).await;
        self.allow_customer_keys(name).await;
    }

    async fn allow_customer_keys(&self, bucket: &str) {
        let allowed =
            "<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes>";
        self.configure(bucket, allowed).await.expect(200);
    }

    async fn configure(&self, bucket: &str, rule: &str) -> Reply {
        let body = format!(
            "<ServerSideEncryptionConfiguration><Rule>{rule}</Rule></ServerSideEncryptionConfiguration>"
        );
        self.0.configure(&format!("/{bucket}?encryption="), body).send().await
    }

    fn request(&self, method: &'static str, target: &str) -> RequestBuilder {
        self.0.request(method, target).header("x-forwarded-proto", "https")
    }

    fn put(&self, target: &str, body: Vec<u8>) -> RequestBuilder {
        self.request("PUT", target).body(body)
    }

    async fn upload(&self, mode: Mode, key: &str, parts: &[Vec<u8>]) {
        let target = format!("/bucket/{key}");
        let created =
            mode.write(self.request("POST", &format!("{target}?uploads="))).send().await.expect(200);
        mode.is_told(&created);
        let id = created.element("UploadId").unwrap().to_owned();
        let mut document = String::new();
        for (number, part) in (1..).zip(parts) {
            let put = self.put(&format!("{target}?partNumber={number}&uploadId={id}"), part.clone());
            let put = mode.read(put).send().await.expect(200);
            mode.is_told(&put);
            let etag = put.header("etag").unwrap();
            document += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        let document = format!("<CompleteMultipartUpload>{document}</CompleteMultipartUpload>");
        let complete = self.request("POST", &format!("{target}?uploadId={id}")).body(document);
        let completed = complete.send().await.expect(200);
        assert_eq!(completed.header(OWN), created.header(OWN));
    }

    /// Reads random ranges, the whole, and what HEAD tells.
    async fn reads_as(&self, mode: Mode, target: &str, body: &[u8]) {
        let get = || mode.read(self.request("GET", target));
        let whole = get().send().await.expect(200);
        assert!(whole.body == body, "{mode:?} {target}");
        mode.is_told(&whole);
        let head = mode.read(self.request("HEAD", target)).send().await.expect(200);
        mode.is_told(&head);
        assert_eq!(head.header("content-length"), Some(body.len().to_string().as_str()));
        for _ in 0..if body.is_empty() { 0 } else { 4 } {
            let random = || usize::try_from(OsRandom.below(body.len() as u64)).unwrap();
            let (a, b) = (random(), random());
            let (first, last) = (a.min(b), a.max(b));
            let range = get().header("range", format!("bytes={first}-{last}")).send().await.expect(206);
            assert!(range.body == body[first..=last], "{mode:?} {target} {first}-{last}");
            let told = format!("bytes {first}-{last}/{}", body.len());
            assert_eq!(range.header("content-range"), Some(told.as_str()));
        }
    }
}

#[tokio::test]
async fn objects_of_all_sizes_read_as_they_were_written_in_every_mode() {
    let world = Encrypting::with_ring().await;
    let inline = 16 << 10;
    let chunk = 8 << 20;
    for mode in [Managed, Named, Customer] {
        let few = [0, 1, inline, inline + 1, 65_519, 65_520, 65_521, 128 * 65_520, chunk - 1, chunk + 1];
        for size in few {
            let (target, body) = (format!("/bucket/{mode:?}-{size}"), bytes(size));
            let put = mode.write(world.put(&target, body.clone())).send().await.expect(200);
            mode.is_told(&put);
            world.reads_as(mode, &target, &body).await;
        }
    }
    let list = world.request("GET", "/bucket?list-type=2&prefix=Customer-65520").send().await;
    assert_eq!(list.element("Size"), Some("65520"));
}

#[tokio::test]
async fn parts_of_odd_sizes_read_as_they_were_written_in_every_mode() {
    let world = Encrypting::with_ring().await;
    let parts = [bytes(PART + 17), bytes(PART + 65_520), bytes(1001)];
    let whole = parts.concat();
    for mode in [Unsaid, Named, Customer] {
        let target = format!("/bucket/{mode:?}");
        world.upload(mode, &format!("{mode:?}"), &parts).await;
        world.reads_as(mode, &target, &whole).await;
        let part =
            mode.read(world.request("GET", &format!("{target}?partNumber=2"))).send().await.expect(206);
        assert!(part.body == parts[1]);
    }
}

#[tokio::test]
async fn what_is_stored_has_neither_plaintext_nor_keys() {
    let world = Encrypting::with_ring().await;
    let text = b"a text that nobody else would write";
    for mode in [Managed, Named, Customer] {
        for size in [100, 100_000] {
            let body = text.iter().copied().cycle().take(size).collect();
            mode.write(world.put("/bucket/key", body)).send().await.expect(200);
        }
        world.upload(mode, "parts", &[text.to_vec()]).await;
    }
    let log = world.0.metadata.applied().into_iter().map(|(_, body)| {
        let (deadline, proposed_at) = (world.0.clock.now(), world.0.clock.now());
        Command { request: RequestId::from_bytes([0; 16]), deadline, proposed_at, body }.encode()
    });
    let log = log.collect::<Vec<_>>().concat();
    for secret in [&text[..], &CUSTOMER_KEY, &[1; 32], &[2; 32], CUSTOMER_KEYS[0].1.as_bytes()] {
        assert!(!world.0.storage.holds(secret), "{secret:?}");
        assert!(!log.windows(secret.len()).any(|window| window == secret), "{secret:?}");
    }
}

#[tokio::test]
async fn copies_between_all_modes_read_as_their_sources() {
    let world = Encrypting::with_ring().await;
    for size in [100, 100_000] {
        let body = bytes(size);
        for from in [Managed, Named, Customer] {
            let source = format!("/bucket/{from:?}-{size}");
            from.write(world.put(&source, body.clone())).send().await.expect(200);
            for to in [Unsaid, Managed, Named, Customer] {
                let target = format!("/bucket/{from:?}-{to:?}-{size}");
                let before = world.0.storage.blobs().len();
                let copy = world.request("PUT", &target).header("x-amz-copy-source", source.clone());
                let copied = from.source(to.write(copy)).send().await.expect(200);
                to.is_told(&copied);
                world.reads_as(to, &target, &body).await;
                let moves = size > 16 << 10 && (from == Customer || to == Customer);
                assert_eq!(world.0.storage.blobs().len() > before, moves, "{from:?} {to:?}");
            }
        }
    }
    let copy = |target| world.request("PUT", target).header("x-amz-copy-source", "/bucket/Customer-100");
    assert_eq!(
        copy("/bucket/copy").send().await.error(),
        (400, "InvalidRequest"),
        "without the source's key"
    );
    let wrong = with_key(copy("/bucket/copy"), OF_SOURCE, CUSTOMER_KEYS[1]);
    assert_eq!(wrong.send().await.error(), (403, "AccessDenied"));
}

#[tokio::test]
async fn a_restored_version_keeps_its_mode_and_key() {
    let world = Encrypting::without_ring().await;
    let body = bytes(100_000);
    let old = Customer.write(world.put("/bucket/key", body.clone())).send().await.expect(200);
    let old = old.header("x-amz-version-id").unwrap();
    world.put("/bucket/key", bytes(5)).send().await.expect(200);
    let copy = || {
        world
            .request("PUT", "/bucket/key")
            .header("x-amz-copy-source", format!("/bucket/key?versionId={old}"))
    };
    assert_eq!(copy().send().await.error(), (400, "InvalidRequest"), "it needs its key");
    Customer.is_told(&Customer.source(copy()).send().await.expect(200));
    assert_eq!(world.0.storage.blobs().len(), 1, "the data is shared");
    world.reads_as(Customer, "/bucket/key", &body).await;
}

// scale 24
#[tokio::test]
async fn a_copy_to_another_group_is_described_like_one_within_the_group_in_every_mode() {
    let world = Encrypting::with_ring().await;
    world.0.metadata.reserve_group("far");
    world.bucket("far").await;
    for from in [Managed, Named, Customer] {
        let sources = [
            ("parts", vec![bytes(PART), bytes(70_000)]),
            ("tiny", vec![bytes(9)]),
            ("empty", vec![Vec::new()]),
        ];
        for (key, parts) in sources {
            world.upload(from, key, &parts).await;
            for to in [Managed, Named, Customer] {
                let mut told = Vec::new();
                for target in ["/bucket/copy", "/far/copy"] {
                    let copy =
                        world.request("PUT", target).header("x-amz-copy-source", format!("bucket/{key}"));
                    to.is_told(&to.write(from.source(copy)).send().await.expect(200));
                    world.reads_as(to, target, &parts.concat()).await;
                    let head = to.read(world.request("HEAD", &format!("{target}?partNumber=1"))).send().await;
                    let headers = ["etag", "x-amz-mp-parts-count", "content-length"];
                    // Encryption with another key than the server's gives each body a random ETag.
                    let compared = &headers[usize::from((from, to) != (Managed, Managed))..];
                    told.push(
                        compared.iter().map(|name| head.header(name).map(str::to_owned)).collect::<Vec<_>>(),
                    );
                }
                assert_eq!(told[0], told[1], "{key} from {from:?} to {to:?}");
            }
        }
    }
}

// scale 24
#[tokio::test]
async fn while_no_key_is_active_a_copy_keeps_the_encryption_of_its_source_in_any_group() {
    let (world, body) = (Encrypting::with_ring().await, bytes(100_000));
    world.0.metadata.reserve_group("far");
    world.bucket("far").await;
    for mode in [Managed, Named] {
        mode.write(world.put(&format!("/bucket/{mode:?}"), body.clone())).send().await.expect(200);
    }
    // As after a recovery that has lost the mark, until the last gateway registers again.
    let mut mark = RingMark::default();
    mark.set_gateways(["a", "b"].map(str::to_owned));
    mark.register("a", &ring().fingerprints().collect::<Vec<_>>()).unwrap();
    world.0.objects.identities.update(|_| ((), vec![mark.row()])).await.unwrap();
    assert_eq!(world.put("/far/plain", bytes(9)).send().await.expect(200).header(OWN), None);

    for mode in [Managed, Named] {
        for target in ["/bucket/copy", "/far/copy"] {
            let copy = world.request("PUT", target).header("x-amz-copy-source", format!("bucket/{mode:?}"));
            copy.send().await.expect(200);
            world.reads_as(mode, target, &body).await;
        }
    }
}

#[tokio::test]
async fn a_part_can_be_copied_out_of_an_encrypted_object() {
    let world = Encrypting::without_ring().await;
    let body = bytes(200_000);
    Customer.write(world.put("/bucket/source", body.clone())).send().await.expect(200);
    let created = Customer.write(world.request("POST", "/bucket/key?uploads=")).send().await.expect(200);
    let id = created.element("UploadId").unwrap();
    let copy = world.request("PUT", &format!("/bucket/key?partNumber=1&uploadId={id}"));
    let copy = copy
        .header("x-amz-copy-source", "/bucket/source")
        .header("x-amz-copy-source-range", "bytes=65519-150000");
    let copied = Customer.source(Customer.read(copy)).send().await.expect(200);
    Customer.is_told(&copied);
    let etag = copied.element("ETag").unwrap();
    let document = one_part(etag);
    world.request("POST", &format!("/bucket/key?uploadId={id}")).body(document).send().await.expect(200);
    world.reads_as(Customer, "/bucket/key", &body[65_519..=150_000]).await;
}

#[tokio::test]
async fn only_who_has_the_client_s_key_reads_or_adds_anything() {
    let world = Encrypting::without_ring().await;
    let put = Customer.write(world.put("/bucket/key", bytes(10))).send().await.expect(200);
    let again = Customer.write(world.put("/bucket/key", bytes(10))).send().await.expect(200);
    assert_ne!(put.header("etag"), again.header("etag"), "it is no MD5");
    Customer.write(world.put("/bucket/empty", bytes(0))).send().await.expect(200);
    world.put("/bucket/plain", bytes(10)).send().await.expect(200);
    for target in ["/bucket/key", "/bucket/empty"] {
        let get = || world.request("GET", target);
        assert_eq!(get().send().await.error(), (400, "InvalidRequest"));
        assert_eq!(with_key(get(), OWN, CUSTOMER_KEYS[1]).send().await.error(), (403, "AccessDenied"));
        assert_eq!(world.request("HEAD", target).send().await.status, 400);
        let attributes = || {
            world.request("GET", &format!("{target}?attributes=")).header("x-amz-object-attributes", "ETag")
        };
        assert_eq!(attributes().send().await.error(), (400, "InvalidRequest"));
        Customer.read(attributes()).send().await.expect(200);
    }
    let plain = Customer.read(world.request("GET", "/bucket/plain"));
    assert_eq!(plain.send().await.error(), (400, "InvalidRequest"));
    let in_clear = Customer.write(world.0.put("/bucket/key", bytes(10)));
    assert_eq!(in_clear.send().await.error(), (400, "InvalidRequest"));

    for (mode, wrong) in
        [(Customer, None), (Customer, Some(CUSTOMER_KEYS[1])), (Unsaid, Some(CUSTOMER_KEYS[0]))]
    {
        let created = mode.write(world.request("POST", "/bucket/parts?uploads=")).send().await.expect(200);
        let id = created.element("UploadId").unwrap();
        let part = world.put(&format!("/bucket/parts?partNumber=1&uploadId={id}"), bytes(10));
        let part = match wrong {
            Some(key) => with_key(part, OWN, key),
            None => part,
        };
        assert_eq!(part.send().await.error(), (400, "InvalidRequest"), "{mode:?} {wrong:?}");
    }
    world.request("DELETE", "/bucket/key").send().await.expect(204);
}

#[tokio::test]
async fn without_a_ring_nothing_claims_to_be_encrypted() {
    let world = Encrypting::without_ring().await;
    for mode in [Managed, Named] {
        let refused = mode.write(world.put("/bucket/key", bytes(10))).send().await;
        assert_eq!(refused.error(), (501, "NotImplemented"));
        assert!(refused.element("Message").unwrap().contains("--key-ring"));
    }
    let managed = "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>\
                   </ApplyServerSideEncryptionByDefault>";
    assert_eq!(world.configure("bucket", managed).await.error(), (501, "NotImplemented"));
    let put = world.put("/bucket/key", bytes(10)).send().await.expect(200);
    assert_eq!(put.header(OWN), None);
    world.0.bucket("new", None).await;
    let none = world.request("GET", "/new?encryption=").send().await;
    assert_eq!(none.error(), (404, "ServerSideEncryptionConfigurationNotFoundError"));
    let blocked = Customer.write(world.put("/new/key", bytes(10))).send().await;
    assert_eq!(blocked.error(), (403, "AccessDenied"), "new buckets take no keys of clients");
    assert!(blocked.text().contains("--sse-c allow"), "{}", blocked.text());
}

#[tokio::test]
async fn a_setting_allows_keys_of_clients_in_new_buckets() {
    let change = |settings: &mut esker_gateway::Settings| {
        settings.trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
        settings.customer_keys = esker_s3::bucket_encryption::CustomerKeys::Allowed;
    };
    let world = Encrypting(World::with(FakeStorage::new(), change).await);
    world.0.bucket("before-the-upgrade", None).await;
    world.0.metadata.raise_level();
    world.0.bucket("bucket", None).await;
    let put = |target: &str| Customer.write(world.put(target, bytes(10))).send();
    Customer.is_told(&put("/bucket/key").await.expect(200));
    assert_eq!(put("/before-the-upgrade/key").await.error(), (403, "AccessDenied"));
    let blocked = "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>";
    world.configure("bucket", blocked).await.expect(200);
    assert_eq!(put("/bucket/key").await.error(), (403, "AccessDenied"));
}

#[tokio::test]
async fn a_key_can_be_named_by_minios_arn() {
    let world = Encrypting::with_ring().await;
    let key_id = format!("{OWN}-aws-kms-key-id");
    let put = |id| world.put("/bucket/key", bytes(10)).header(OWN, "aws:kms").header(&key_id, id).send();
    let stored = put("arn:aws:kms:second").await.expect(200);
    assert!(stored.header(&key_id).unwrap().ends_with(":key/second"));
    assert_eq!(put("arn:aws:kms:third").await.error(), (400, "KMS.NotFoundException"));
}

#[tokio::test]
async fn a_bucket_says_how_objects_are_encrypted_that_say_nothing() {
    let world = Encrypting::with_ring().await;
    let shown = world.request("GET", "/bucket?encryption=").send().await.expect(200);
    assert_eq!(shown.element("SSEAlgorithm"), Some("AES256"), "the server's default");
    let named = |key: &str| {
        format!(
            "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>\
             <KMSMasterKeyID>{key}</KMSMasterKeyID></ApplyServerSideEncryptionByDefault>\
             <BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes>"
        )
    };
    assert_eq!(world.configure("bucket", &named("third")).await.error(), (400, "KMS.NotFoundException"));
    world.put("/bucket/old", bytes(10)).send().await.expect(200);
    let onto_itself = || world.request("PUT", "/bucket/old").header("x-amz-copy-source", "bucket/old").send();
    assert_eq!(onto_itself().await.error(), (400, "InvalidRequest"));
    Customer.write(world.put("/bucket/own", bytes(10))).send().await.expect(200);
    let without_new_key = || {
        Customer.source(world.request("PUT", "/bucket/own")).header("x-amz-copy-source", "bucket/own").send()
    };
    assert_eq!(without_new_key().await.error(), (400, "InvalidRequest"));
    world.configure("bucket", &named("second")).await.expect(200);
    assert_eq!(without_new_key().await.error(), (400, "InvalidRequest"));
    world.reads_as(Customer, "/bucket/own", &bytes(10)).await;
    Named.is_told(&onto_itself().await.expect(200));
    world.reads_as(Named, "/bucket/old", &bytes(10)).await;
    for (asked, is) in [(Unsaid, Named), (Managed, Managed), (Customer, Customer)] {
        let put = asked.write(world.put("/bucket/key", bytes(10))).send().await.expect(200);
        is.is_told(&put);
        world.reads_as(is, "/bucket/key", &bytes(10)).await;
    }
    world.request("DELETE", "/bucket?encryption=").send().await.expect(204);
    Managed.is_told(&world.put("/bucket/key", bytes(10)).send().await.expect(200));
}

#[tokio::test]
async fn nothing_is_encrypted_before_the_upgrade_is_finished_nor_stored_in_clear_after() {
    let world = Encrypting::start(Some(Arc::new(ring()))).await;
    world.0.metadata.raise_level_to(FormatLevel::Three);
    world.0.bucket("bucket", None).await;
    let put = || world.put("/bucket/key", bytes(10));
    for mode in [Managed, Named, Customer] {
        assert_eq!(mode.write(put()).send().await.error(), (501, "NotImplemented"));
    }
    assert_eq!(world.configure("bucket", "").await.error(), (501, "NotImplemented"));
    assert_eq!(put().send().await.expect(200).header(OWN), None);
    world.0.metadata.raise_level();
    assert_eq!(put().send().await.error(), (503, "ServiceUnavailable"), "the ring is not registered yet");
}

#[tokio::test]
async fn views_and_undo_bring_back_encrypted_versions() {
    let world = Encrypting::with_ring().await;
    let body = bytes(70_000);
    for mode in [Managed, Named, Customer] {
        let put = mode.write(world.put("/bucket/key", body.clone())).send().await.expect(200);
        let Ok(VersionId::Id(id)) = VersionId::parse(put.header("x-amz-version-id").unwrap()) else {
            panic!("no id")
        };
        let at = id.sequence().0;
        world.put("/bucket/key", bytes(5)).send().await.expect(200);
        let view = format!("/bucket--at-{at}/key");
        world.reads_as(mode, &view, &body).await;
        mode.source(world.request("PUT", "/bucket/copy").header("x-amz-copy-source", view))
            .send()
            .await
            .expect(200);
        world.reads_as(Managed, "/bucket/copy", &body).await;
        world.request("POST", &format!("/bucket?esker-undo=&to={at}")).send().await.expect(200);
        world.reads_as(mode, "/bucket/key", &body).await;
    }
}

#[tokio::test]
async fn a_wrong_block_is_read_from_another_replica_or_not_at_all() {
    const BLOCK: usize = 64 << 10;
    let world = Encrypting::with_ring().await;
    let (body, storage) = (bytes((8 << 20) + 600_000), &world.0.storage);
    world.put("/bucket/key", body.clone()).send().await.expect(200);
    let (blob, _) = storage.blobs()[1];
    let from = |first: usize| world.request("GET", "/bucket/key").header("range", format!("bytes={first}-"));
    let changes: [fn(&mut Vec<u8>); 4] = [
        |flipped| flipped[5 * BLOCK] ^= 1,
        |swapped| swapped[..2 * BLOCK].rotate_left(BLOCK),
        |repeated| repeated.copy_within(6 * BLOCK..7 * BLOCK, 7 * BLOCK),
        |cut| cut.copy_within(5 * BLOCK.., 4 * BLOCK),
    ];
    for change in changes {
        storage.change(blob, change);
        assert!(from(8_000_000).send().await.expect(206).body == body[8_000_000..]);
    }
    // Now both replicas are wrong.
    storage.change(blob, |bytes| bytes[5 * BLOCK] ^= 1);
    storage.change(blob, |_| {});
    assert_eq!(from(133 * 65_520).send().await.error(), (500, "InternalError"));
    assert!(from(134 * 65_520).send().await.expect(206).body == body[134 * 65_520..]);
    let mut connection = world.0.connect().await;
    connection.write(&from(8_000_000).head(None)).await;
    assert!(connection.reply(false).await.is_none(), "the reply is cut off");
}

// access 21
#[tokio::test]
async fn an_upload_meets_a_policy_that_requires_encryption_only_if_it_asked_for_it() {
    let world = Encrypting::with_ring().await;
    world.put("/bucket/source", b"x".to_vec()).send().await.expect(200);
    first_request_counts(&world.0, OWN, "AES256", &format!("{OWN}:AES256")).await;
    let key_id = format!("{OWN}-aws-kms-key-id");
    first_request_counts(&world.0, &key_id, "alias/second", &format!("{OWN}:aws:kms {key_id}:alias/second"))
        .await;
}

// s3-rules 42
#[tokio::test]
async fn lists_show_no_metadata_of_objects_with_a_clients_key() {
    let world = Encrypting::with_ring().await;
    for (mode, name) in [(Customer, "customer"), (Managed, "managed")] {
        let put = mode.write(world.request("PUT", &format!("/bucket/{name}"))).body("x");
        put.header("x-amz-meta-mode", name).header("x-amz-tagging", name).send().await.expect(200);
    }
    let list = world.request("GET", "/bucket?list-type=2&metadata=true").send().await.expect(200);
    assert_eq!(list.elements("X-Amz-Meta-Mode"), ["managed"]);
    assert_eq!(list.elements("UserTags").len(), 1);
}

// snapshots 16
#[tokio::test]
async fn a_fork_of_a_fork_reads_the_objects_of_both_ancestors_in_every_mode() {
    let world = Encrypting::with_ring().await;
    let (modes, body) = ([Managed, Named, Customer], bytes(100_000));
    for (source, new) in [("bucket", "child"), ("child", "grandchild")] {
        for mode in modes {
            let put = world.put(&format!("/{source}/{source}-{mode:?}"), body.clone());
            mode.write(put).send().await.expect(200);
        }
        let job = crate::snapshots::fork(&world.0, &Keys::root(), &format!("bucket={new}&of={source}")).await;
        assert_eq!(job["state"], "done", "{job}");
    }
    for source in ["bucket", "child"] {
        for mode in modes {
            world.reads_as(mode, &format!("/grandchild/{source}-{mode:?}"), &body).await;
        }
    }
    let with_wrong_key = with_key(world.request("GET", "/grandchild/bucket-Customer"), OWN, CUSTOMER_KEYS[1]);
    with_wrong_key.send().await.expect(403);
}

#[tokio::test]
async fn a_named_key_is_only_unavailable_until_a_joining_gateway_has_registered() {
    let (world, ring) = (Encrypting::with_ring().await, ring());
    let keys: Vec<_> = ring.fingerprints().collect();
    let mut mark = RingMark::default();
    mark.register("a", &keys).unwrap();
    mark.set_gateways(["a", "b"].map(str::to_owned));
    for (registered, status) in [(0, 503), (1, 400), (2, 200)] {
        if registered > 0 {
            mark.register("b", &keys[..registered]).unwrap();
        }
        world.0.objects.identities.update(|_| ((), vec![mark.row()])).await.unwrap();
        Named.write(world.put("/bucket/key", bytes(9))).send().await.expect(status);
        Managed.write(world.put("/bucket/key", bytes(9))).send().await.expect(200);
    }
}
