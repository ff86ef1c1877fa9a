//! Replication rules: who may set them, and as whom objects are read. A second gateway is the destination.

use crate::support::people::{account, put_document, user};
use crate::support::{Keys, Reply, World};
use esker_index::command::{AdjustTime, ChangeDelivery, CommandBody, DeliveryChange, DeliveryCommand};
use esker_s3::encoding::encode;
use serde_json::{Value, json};
use std::time::Duration;

const CENTURY: Duration = Duration::from_secs(36_500 * 86_400);
const LOCK: &str =
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";

struct Pair {
    source: World,
    far: World,
}

fn role(name: &str) -> String {
    format!("arn:aws:iam::{}:role/{name}", account())
}

impl Pair {
    async fn start() -> Pair {
        let (source, far) = (World::start().await, World::start_now().await);
        for (world, bucket) in [(&source, "photos"), (&far, "copy")] {
            world.metadata.raise_level();
            world.bucket(bucket, Some("Enabled")).await;
        }
        let Keys { access_key, secret_key } = Keys::root();
        let body = json!({ "url": format!("s3+http://{}", far.address), "secret": format!("{access_key}:{secret_key}") });
        source
            .request("POST", "/_esker/Targets?action=add&name=far")
            .body(body.to_string())
            .send()
            .await
            .expect(200);
        Pair { source, far }
    }

    async fn put_rules(&self, keys: &Keys, role: &str, destination: &str) -> Reply {
        self.put_rules_with(keys, role, destination, "").await
    }

    async fn put_rules_with(&self, keys: &Keys, role: &str, destination: &str, more: &str) -> Reply {
        let rule = format!(
            "<Prefix/><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::{destination}</Bucket></Destination>"
        );
        let body = format!(
            "<ReplicationConfiguration><Role>{role}</Role><Rule>{rule}{more}</Rule></ReplicationConfiguration>"
        );
        self.source.configure("/photos?replication=", body).signed_by(keys).send().await
    }

    async fn allow_anna(&self, statements: Value) {
        let policy = encode(&json!({ "Version": "2012-10-17", "Statement": statements }).to_string());
        put_document(&self.source, "anna", policy).await;
    }

    /// Waits until a report has settled a version.
    async fn settled(&self, key: &str) -> String {
        loop {
            let reports = self.source.metadata.applied().len();
            let reply = self.source.request("HEAD", &format!("/photos/{key}")).send().await;
            match reply.header("x-amz-replication-status").expect("a rule selects it") {
                "PENDING" => self.source.metadata.until_more_than(reports).await,
                status => return status.to_owned(),
            }
        }
    }

    async fn await_error(&self, text: &str) {
        let has_failed = |command: &CommandBody| {
            let CommandBody::Delivery(DeliveryCommand::ChangeDelivery(ChangeDelivery { change, .. })) =
                command
            else {
                return false;
            };
            matches!(change, DeliveryChange::ReportCopies(report, _) if report.error.as_ref().is_some_and(|it| it.contains(text)))
        };
        self.source.metadata.until(has_failed).await;
    }

    async fn keys_there(&self) -> Vec<String> {
        self.far.get("/copy?versions=").send().await.elements("Key").into_iter().map(str::to_owned).collect()
    }
}

fn allow(action: &str, resource: &str) -> Value {
    json!({ "Effect": "Allow", "Action": action, "Resource": resource })
}

// changes 28
#[tokio::test]
async fn rules_need_their_role_the_right_to_read_and_a_destination_that_answers() {
    let pair = Pair::start().await;
    let anna = user(&pair.source, "anna").await;
    let needed = [
        allow("s3:PutReplicationConfiguration", "*"),
        allow("iam:PassRole", &role("far")),
        allow("s3:GetObjectVersion", "*"),
    ];
    for missing in 0..needed.len() {
        pair.allow_anna(needed.iter().filter(|it| **it != needed[missing]).cloned().collect()).await;
        assert_eq!(
            pair.put_rules(&anna, &role("far"), "copy").await.error(),
            (403, "AccessDenied"),
            "{missing}"
        );
    }
    pair.allow_anna(json!(needed)).await;
    assert_eq!(pair.put_rules(&anna, &role("other"), "copy").await.error(), (403, "AccessDenied"));
    for (role, destination, error) in [
        (role("other"), "copy", (400, "InvalidRequest")),
        (role("far"), "missing", (400, "InvalidRequest")),
        (role("path/far"), "copy", (400, "InvalidArgument")),
        ("arn:aws:iam::111111111111:role/far".to_owned(), "copy", (403, "AccessDenied")),
    ] {
        assert_eq!(
            pair.put_rules(&Keys::root(), &role, destination).await.error(),
            error,
            "{role} {destination}"
        );
    }
    pair.source.get("/photos?replication=").send().await.expect(404);
    pair.put_rules(&anna, &role("far"), "copy").await.expect(200);
    assert_eq!(pair.source.get("/photos?replication=").send().await.element("Role"), Some(&*role("far")));
}

// changes 28, 29, 31
#[tokio::test]
async fn objects_are_read_as_the_user_who_set_the_rules() {
    let pair = Pair::start().await;
    let (source, anna) = (&pair.source, user(&pair.source, "anna").await);
    let deny = json!({ "Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::photos/secret" });
    let rights = [
        allow("iam:PassRole", "*"),
        allow("s3:PutReplicationConfiguration", "*"),
        allow("s3:GetObjectVersion", "*"),
        deny,
    ];
    pair.allow_anna(json!(rights)).await;
    pair.put_rules(&anna, &role("far"), "copy").await.expect(200);
    source.put("/photos/secret", "x").send().await.expect(200);
    source.request("DELETE", "/photos/secret").send().await.expect(204);
    source.put("/photos/secret", "x").send().await.expect(200);
    source.put("/photos/tagged", "x").header("x-amz-tagging", "a=b").send().await.expect(200);
    source.put("/photos/open", "x").send().await.expect(200);
    let statuses = [pair.settled("open").await, pair.settled("secret").await, pair.settled("tagged").await];
    assert_eq!(statuses, ["COMPLETED", "FAILED", "FAILED"]);

    // Without the role nothing is sent, and nothing is given up.
    pair.allow_anna(json!(rights[1..])).await;
    source.put("/photos/later", "x").send().await.expect(200);
    pair.await_error("iam:PassRole").await;
    assert_eq!(pair.keys_there().await, ["open"]);
    pair.put_rules(&Keys::root(), &role("far"), "copy").await.expect(200);
    for key in ["later", "secret", "tagged"] {
        assert_eq!(pair.settled(key).await, "COMPLETED", "{key}");
    }
    assert_eq!(pair.keys_there().await, ["later", "open", "secret", "tagged"]);
}

// changes 30
#[tokio::test]
async fn a_bucket_that_replicates_takes_no_replicas_and_keeps_its_versioning() {
    let pair = Pair::start().await;
    let replica = || pair.source.put("/photos/back", "x").header("x-esker-replica", "true").send();
    let suspend = || {
        let body = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
        pair.source.put("/photos?versioning=", body).send()
    };
    pair.put_rules(&Keys::root(), &role("far"), "copy").await.expect(200);
    assert_eq!(replica().await.error(), (409, "InvalidBucketState"));
    assert_eq!(suspend().await.error(), (409, "InvalidBucketState"));
    pair.source.request("DELETE", "/photos?replication=").send().await.expect(204);
    replica().await.expect(200);
    suspend().await.expect(200);
    assert_eq!(pair.put_rules(&Keys::root(), &role("far"), "copy").await.error(), (400, "InvalidRequest"));
}

#[tokio::test]
async fn a_store_in_the_future_replicates_a_lock_that_still_binds_by_the_clock() {
    let pair = Pair::start().await;
    pair.source.clock.advance(CENTURY);
    pair.source.clock.set_local_lag(CENTURY);
    pair.source.objects.identities.look_now().await;
    pair.source.configure("/photos?object-lock", LOCK).send().await.expect(200);
    pair.far.configure("/copy?object-lock", LOCK).send().await.expect(200);
    pair.put_rules(&Keys::root(), &role("far"), "copy").await.expect(200);
    let put = pair.source.checked("PUT", "/photos/key", "x").header("x-amz-object-lock-mode", "COMPLIANCE");
    put.header("x-amz-object-lock-retain-until-date", "2100-01-01T00:00:00Z").send().await.expect(200);
    assert_eq!(pair.settled("key").await, "COMPLETED");
    assert_eq!(pair.far.get("/copy/key").send().await.header("x-amz-object-lock-mode"), Some("COMPLIANCE"));
}

#[tokio::test]
async fn a_version_whose_lock_a_jump_has_skipped_fails_until_the_lock_is_sent() {
    let pair = Pair::start().await;
    let source = &pair.source;
    source.metadata.apply(AdjustTime::Tick);
    pair.far.configure("/copy?object-lock", LOCK).send().await.expect(200);
    source.configure("/photos?object-lock", LOCK).send().await.expect(200);
    let put = source.checked("PUT", "/photos/key", "x").header("x-amz-object-lock-mode", "COMPLIANCE");
    put.header("x-amz-object-lock-retain-until-date", "2100-01-01T00:00:00Z").send().await.expect(200);
    source.clock.advance(CENTURY);
    source.objects.identities.look_now().await;
    let existing = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>";
    pair.put_rules_with(&Keys::root(), &role("far"), "copy", existing).await.expect(200);
    assert_eq!(pair.settled("key").await, "FAILED");
    assert_eq!(pair.keys_there().await, ["key"]);

    source.clock.set_local_lag(CENTURY);
    pair.put_rules_with(&Keys::root(), &role("far"), "copy", existing).await.expect(200);
    assert_eq!(pair.settled("key").await, "COMPLETED");
    assert_eq!(pair.far.get("/copy/key").send().await.header("x-amz-object-lock-mode"), Some("COMPLIANCE"));
}
