//! `mc watch` (changes 9, 14).

use crate::feed::{bucket_policy, limited_user, put, world};
use crate::support::client::{Connection, RequestBuilder};
use crate::support::people::{account, call, put_policy, user};
use crate::support::{Keys, World};
use esker_access::AccountId;
use esker_objects::route::BucketRef;
use esker_types::BucketName;
use serde_json::{Value, json};
use std::num::NonZeroU32;
use std::time::Duration;

/// What `mc` asks for by default, in its order.
const DEFAULT: &str =
    "events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A&events=s3%3AObjectAccessed%3A%2A";

struct Watch {
    connection: Connection,
    unread: String,
}

impl Watch {
    async fn open(world: &World, request: RequestBuilder) -> Watch {
        let mut connection = world.connect().await;
        connection.write(&request.head(None)).await;
        assert_eq!(connection.head().await.unwrap().0, 200);
        Watch { connection, unread: String::new() }
    }

    /// The next line; none once the stream was cut off.
    async fn line(&mut self) -> Option<Value> {
        if self.unread.is_empty() {
            self.unread = String::from_utf8(self.connection.chunk().await?).unwrap();
            assert!(!self.unread.is_empty(), "mc would reconnect, and miss changes without a word");
        }
        let line: String = self.unread.drain(..=self.unread.find('\n').unwrap()).collect();
        Some(serde_json::from_str(&line).unwrap())
    }

    /// The next event, after any pings.
    async fn event(&mut self) -> Option<Value> {
        loop {
            let line = self.line().await?;
            if !line["Records"].is_null() {
                return Some(line["Records"][0].clone());
            }
        }
    }

    async fn key(&mut self) -> Option<String> {
        Some(self.event().await?["s3"]["object"]["key"].as_str().unwrap().to_owned())
    }
}

fn request(world: &World, query: &str) -> RequestBuilder {
    world.get(&format!("/bucket/?{DEFAULT}&{query}"))
}

// changes 8, 9, 14
#[tokio::test]
async fn a_watch_that_is_signed_as_by_mc_gets_the_events_that_it_selects() {
    let world = world(|_| {}).await;
    put(&world, "a/earlier.txt").await;
    let mut watch = Watch::open(&world, request(&world, "prefix=a%2F&suffix=.txt").signed_unsorted()).await;
    put(&world, "b/other.txt").await;
    put(&world, "a/other.jpg").await;
    let target = "/bucket/a/%22b%20c%0A.txt";
    let written = world.put(target, "x").header("x-amz-tagging", "a=b").send().await.expect(200);
    let (id, version) =
        (written.header("x-amz-request-id").unwrap(), written.header("x-amz-version-id").unwrap());
    let event = watch.event().await.unwrap();
    let (time, sequencer) =
        (event["eventTime"].as_str().unwrap(), event["s3"]["object"]["sequencer"].as_str().unwrap());
    assert!(time.starts_with("2026-01-02T03:04:05.6") && sequencer.len() == 16, "{event}");
    let owner = AccountId::parse(&account()).unwrap().canonical().to_string();
    let bucket =
        json!({ "name": "bucket", "ownerIdentity": { "principalId": owner }, "arn": "arn:aws:s3:::bucket" });
    let object = json!({
        "key": "a/\"b c\n.txt", "size": 1, "eTag": "9dd4e461268c8034f5c8564e155c67a6", "versionId": version,
        "sequencer": sequencer,
    });
    let expected = json!({
        "eventVersion": "2.1", "eventSource": "aws:s3", "awsRegion": "us-east-1", "eventTime": time,
        "eventName": "s3:ObjectCreated:Put", "userIdentity": { "principalId": account() }, "requestParameters": {},
        "responseElements": { "x-amz-request-id": id, "x-amz-id-2": id },
        "s3": { "s3SchemaVersion": "1.0", "configurationId": "watch", "bucket": bucket, "object": object },
    });
    assert_eq!(event, expected);

    for query in ["tagging=".to_owned(), String::new(), format!("versionId={version}")] {
        world.request("DELETE", &format!("{target}?{query}")).send().await.expect(204);
    }
    for (name, etag) in [
        ("s3:ObjectRemoved:DeleteMarkerCreated", Some("d41d8cd98f00b204e9800998ecf8427e")),
        ("s3:ObjectRemoved:Delete", None),
    ] {
        let event = watch.event().await.unwrap();
        let object = &event["s3"]["object"];
        assert_eq!(
            (event["eventName"].as_str(), object["eTag"].as_str(), object.get("size")),
            (Some(name), etag, None)
        );
    }
}

// changes 14
#[tokio::test]
async fn a_ping_renews_the_lease_and_decides_again() {
    let world = world(|_| {}).await;
    let mut watch = Watch::open(&world, request(&world, "ping=1")).await;
    // Also longer than a signature is accepted.
    world.clock.advance(Duration::from_secs(40 * 60));
    let (bucket, needed) =
        (BucketName::parse("bucket").unwrap(), world.objects.now().plus_millis(30 * 60_000));
    while world.objects.feed(&BucketRef::by_name(&bucket)).await.unwrap().unwrap().leased_until < needed {
        assert_eq!(watch.line().await, Some(json!({ "Records": null })));
    }
    bucket_policy(&world, "Deny").await;
    assert_eq!(watch.event().await, None);
}

// changes 14; access 19
#[tokio::test]
async fn a_limited_user_watches_one_folder_until_the_key_is_deleted() {
    let world = world(|_| {}).await;
    let (anna, ben) = (limited_user(&world).await, user(&world, "ben").await);
    put_policy(&world, "ben", "Allow", "s3:ListBucketVersions").await;
    for (keys, query) in [(&anna, ""), (&anna, "prefix=ben%2F"), (&ben, "prefix=anna%2F")] {
        assert_eq!(
            request(&world, query).signed_by(keys).send().await.error(),
            (403, "AccessDenied"),
            "{query}"
        );
    }
    let mut watch = Watch::open(&world, request(&world, "prefix=anna%2F").signed_by(&anna)).await;
    put(&world, "ben/key").await;
    put(&world, "anna/key").await;
    assert_eq!(watch.key().await.as_deref(), Some("anna/key"));
    let form = format!("Action=DeleteAccessKey&UserName=anna&AccessKeyId={}", anna.access_key);
    call(&world, &form, Some(&Keys::root())).await.expect(200);
    put(&world, "anna/later").await;
    assert_eq!(watch.key().await, None);
}

// changes 14
#[tokio::test]
async fn a_watch_ends_with_its_temporary_key() {
    let world = world(|_| {}).await;
    let anna = limited_user(&world).await;
    let session = call(&world, "Action=GetSessionToken&DurationSeconds=900", Some(&anna)).await.expect(200);
    let signed = request(&world, "prefix=anna%2F")
        .signed_by(&session.keys())
        .header("x-amz-security-token", session.element("SessionToken").unwrap());
    let mut watch = Watch::open(&world, signed).await;
    for (seconds, expected) in [(890, Some("anna/key")), (20, None)] {
        world.clock.advance(Duration::from_secs(seconds));
        put(&world, "anna/key").await;
        assert_eq!(watch.key().await.as_deref(), expected);
    }
}

// changes 3, 14
#[tokio::test]
async fn a_watch_ends_visibly_with_its_bucket_and_with_its_gateway() {
    let world = world(|_| {}).await;
    let mut watch = Watch::open(&world, request(&world, "")).await;
    world.request("DELETE", "/bucket").send().await.expect(204);
    world.bucket("bucket", None).await;
    let mut second = Watch::open(&world, request(&world, "")).await;
    put(&world, "key").await;
    assert_eq!(watch.key().await, None);
    assert_eq!(second.event().await.unwrap()["s3"]["object"].get("versionId"), None, "it is a null version");
    world.shutdown.cancel();
    let ended = tokio::time::timeout(Duration::from_secs(10), second.key()).await;
    assert_eq!(ended, Ok(None), "long before the drain limit");
}

// changes 14
#[tokio::test]
async fn a_watch_outlasts_an_outage_of_the_metadata_layer() {
    let world = world(|settings| settings.limits.unavailable = Duration::from_millis(200)).await;
    let mut watch = Watch::open(&world, request(&world, "")).await;
    world.metadata.cut_off();
    // The watch's next query fails no later than this one.
    world.metadata.until_polled().await;
    world.get("/bucket").send().await.expect(503);
    world.metadata.heal();
    while world.put("/bucket/key", "x").send().await.status != 200 {}
    assert_eq!(watch.key().await.as_deref(), Some("key"));
}

// changes 14
#[tokio::test]
async fn watches_have_places_of_their_own() {
    let world = world(|settings| {
        settings.limits.followers_max = 2;
        settings.request_limits.of_key.at_a_time = NonZeroU32::new(1);
    })
    .await;
    let (anna, ben) = (limited_user(&world).await, user(&world, "ben").await);
    put_policy(&world, "ben", "Allow", "s3:List*").await;
    let by = |keys: &Keys| request(&world, "prefix=anna%2F").signed_by(keys);
    let first = Watch::open(&world, by(&Keys::root())).await;
    put(&world, "key").await;
    let poll = world.get("/bucket?esker-changes=&after=end&wait=60").send().await;
    assert!(poll.status == 503 && poll.text().contains("1 of one user or role"), "{}", poll.text());
    let _second = Watch::open(&world, by(&anna)).await;
    assert_eq!(by(&ben).send().await.error(), (503, "SlowDown"));
    drop(first);
    // Its place is free once the gateway notices, without an event or a ping.
    while by(&ben).send().await.status != 200 {}
}

// changes 14
#[tokio::test]
async fn a_watch_expands_wildcards() {
    let world = world(|_| {}).await;
    let mut watch = Watch::open(&world, request(&world, "prefix=a%3F%2F&suffix=%2A.txt")).await;
    for key in ["a/1.txt", "ab/2.jpg", "ab/3.txt"] {
        put(&world, key).await;
    }
    assert_eq!(watch.event().await.unwrap()["s3"]["object"]["key"], "ab/3.txt");
}
