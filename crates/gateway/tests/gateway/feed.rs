//! The change feed over HTTP: its pages, its readers and their permissions (changes 1–4, 8).

use crate::forms::Form;
use crate::support::people::{account, put_document, put_policy, user};
use crate::support::{FakeStorage, Keys, Reply, World};
use crate::upload_steps::one_part;
use esker_client::api::feed::{Change, Feed, PageEnd};
use esker_gateway::Settings;
use esker_index::command::TrimFeed;
use esker_objects::route::BucketRef;
use esker_types::{BucketName, FormatLevel};
use serde_json::json;
use std::time::Duration;
use tokio::task::JoinHandle;

/// A bucket that keeps versions, and has no feed.
pub async fn world(change: impl FnOnce(&mut Settings)) -> World {
    let world = World::with(FakeStorage::new(), change).await;
    world.metadata.raise_level();
    world.bucket("bucket", Some("Enabled")).await;
    world
}

/// The same with the reader `r`, and its position.
async fn followed() -> (World, String) {
    let world = world(|_| {}).await;
    let end = feed(act(&world, &Keys::root(), "add&name=r").await).end.unwrap();
    (world, end)
}

pub async fn put(world: &World, key: &str) -> Reply {
    world.put(&format!("/bucket/{key}"), "x").send().await.expect(200)
}

/// A user who may watch, and list the versions in the folder `anna/`.
pub async fn limited_user(world: &World) -> Keys {
    let keys = user(world, "anna").await;
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": "Allow", "Action": "s3:ListenBucketNotification", "Resource": "*" },
        { "Effect": "Allow", "Action": "s3:ListBucketVersions", "Resource": "*",
          "Condition": { "StringLike": { "s3:prefix": "anna/*" } } },
    ] });
    put_document(world, "anna", policy).await;
    keys
}

pub async fn bucket_policy(world: &World, effect: &str) {
    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": effect, "Principal": "*", "NotAction": "s3:PutObject", "Resource": "arn:aws:s3:::bucket" },
    ] });
    world.configure("/bucket?policy=", policy.to_string()).send().await.expect(204);
}

async fn act(world: &World, keys: &Keys, action: &str) -> Reply {
    world.request("POST", &format!("/bucket?esker-readers=&action={action}")).signed_by(keys).send().await
}

async fn read(world: &World, keys: &Keys, query: &str) -> Reply {
    world.get(&format!("/bucket?esker-changes=&{query}")).signed_by(keys).send().await
}

/// A long poll that is waiting.
async fn poll(world: &World, keys: &Keys, query: &str) -> JoinHandle<Reply> {
    let request = world.get(&format!("/bucket?esker-changes=&after=end&wait=60&{query}")).signed_by(keys);
    let poll = tokio::spawn(request.send());
    world.metadata.until_polled().await;
    poll
}

fn feed(reply: Reply) -> Feed {
    serde_json::from_str(reply.expect(200).text()).unwrap()
}

fn page(reply: Reply) -> (Vec<Change>, PageEnd) {
    let reply = reply.expect(200);
    assert_eq!(reply.header("content-type"), Some("application/x-ndjson"));
    let mut lines = reply.text().lines();
    let end: PageEnd = serde_json::from_str(lines.next_back().unwrap()).unwrap();
    let changes: Vec<Change> = lines.map(|line| serde_json::from_str(line).unwrap()).collect();
    (changes, end)
}

fn keys(changes: &[Change]) -> Vec<&str> {
    changes.iter().map(|change| change.key.as_deref().unwrap_or("")).collect()
}

// changes 1, 8
#[tokio::test]
async fn every_change_names_its_event_and_its_request() {
    let (world, _) = followed().await;
    let first = world.put("/bucket/key", "x").header("x-amz-tagging", "team=secret").send().await.expect(200);
    let version = first.header("x-amz-version-id").unwrap().to_owned();
    let conditions = r#"["starts-with", "$key", ""]"#;
    let form = Form { conditions, fields: vec![("key", "form")], file: b"x".to_vec() };
    let mut sent = vec![
        ("ObjectCreated:Put", first),
        ("ObjectCreated:Post", form.send_signed(&world, &Keys::root()).await),
    ];

    let upload = format!("/bucket/parts?uploadId={}", world.begin_upload("parts").await);
    let part = world.put(&format!("{upload}&partNumber=1"), "x").send().await.expect(200);
    let parts = one_part(part.header("etag").unwrap());
    let copy = || world.request("PUT", "/bucket/copy").header("x-amz-copy-source", "/bucket/key");
    let tags = "<Tagging><TagSet><Tag><Key>team</Key><Value>secret</Value></Tag></TagSet></Tagging>";
    let removal = format!("<Delete><Object><Key>key</Key><VersionId>{version}</VersionId></Object></Delete>");
    let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let lock =
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
    for (event, request) in [
        ("ObjectCreated:CompleteMultipartUpload", world.request("POST", &upload).body(parts)),
        ("ObjectCreated:Copy", copy()),
        // Another checksum makes it move the data.
        ("ObjectCreated:Copy", copy().header("x-amz-checksum-algorithm", "SHA256")),
        ("ObjectTagging:Put", world.configure("/bucket/form?tagging=", tags)),
        ("ObjectTagging:Delete", world.request("DELETE", "/bucket/form?tagging=")),
        ("ObjectRemoved:DeleteMarkerCreated", world.request("DELETE", "/bucket/form")),
        ("ObjectRemoved:Delete", world.checked("POST", "/bucket?delete=", removal)),
        ("ObjectRemoved:DeleteMarkerCreated", world.request("POST", "/bucket?esker-undo=&prefix=copy&to=1")),
        (
            "BucketVersioning:Put",
            world.put("/bucket?versioning=", versioning.replace("Enabled", "Suspended")),
        ),
        ("BucketVersioning:Put", world.put("/bucket?versioning=", versioning)),
        ("BucketObjectLock:Put", world.configure("/bucket?object-lock=", lock)),
    ] {
        sent.push((event, request.send().await));
    }

    let reply = read(&world, &Keys::root(), "").await;
    assert!(!reply.text().contains("secret") && !reply.text().contains("127.0.0.1"), "{}", reply.text());
    let (changes, _) = page(reply);
    let shown: Vec<_> =
        changes.iter().map(|change| (change.event.as_str(), change.request_id.as_deref())).collect();
    let expected: Vec<_> =
        sent.iter().map(|(event, reply)| (*event, reply.header("x-amz-request-id"))).collect();
    assert_eq!(shown, expected);
    assert!(changes.iter().all(|change| change.author == Some(account())));
    let Change { version_id, size, etag, .. } = changes[0].clone();
    assert_eq!((version_id, size), (Some(version), Some(1)));
    assert_eq!(etag.as_deref(), Some("9dd4e461268c8034f5c8564e155c67a6"));
}

// changes 2, 3, 4
#[tokio::test]
async fn a_reader_pages_advances_expires_and_skips() {
    let (world, root) = (world(|_| {}).await, Keys::root());
    assert_eq!(read(&world, &root, "").await.error(), (404, "NoSuchChangeFeed"));
    let none = feed(world.get("/bucket?esker-readers=").send().await);
    assert_eq!(none, Feed { start: None, end: None, readers: Vec::new() });
    let start = feed(act(&world, &root, "add&name=r&max-lag=60").await).start.unwrap();
    for key in ["a", "b", "c"] {
        put(&world, key).await;
    }
    let (first, end) = page(read(&world, &root, "max=2").await);
    assert_eq!((keys(&first), end.more, &end.next), (vec!["a", "b"], true, &first[1].position));
    let (rest, last) = page(read(&world, &root, &format!("after={}&wait=60", end.next)).await);
    assert_eq!((keys(&rest), last.more), (vec!["c"], false));
    assert_eq!(page(read(&world, &root, "after=end").await), (Vec::new(), last.clone()));

    world.clock.advance(Duration::from_secs(61));
    let advance = format!("advance&name=r&position={}", end.next);
    let reader = feed(act(&world, &root, &advance).await).readers.remove(0);
    assert_eq!((reader.position, reader.unread, reader.max_lag_seconds), (end.next, Some(1), 60));
    assert!((60..=61).contains(&reader.lag_seconds), "{}", reader.lag_seconds);
    let trim = |bucket| TrimFeed { bucket, keep_seconds: 0 }.into();
    world.objects.command(&BucketRef::by_name(&BucketName::parse("bucket").unwrap()), trim).await.unwrap();
    assert_eq!(read(&world, &root, &format!("after={start}")).await.error(), (410, "ChangesExpired"));
    assert_eq!(act(&world, &root, &advance).await.error(), (410, "ChangesExpired"));
    let expired = feed(world.get("/bucket?esker-readers=").send().await);
    assert_eq!((expired.end, expired.readers[0].expired, expired.readers[0].unread), (None, true, None));

    let reader = feed(act(&world, &root, "skip&name=r").await).readers.remove(0);
    assert_eq!((reader.position, reader.expired, reader.unread), (last.next, false, Some(0)));
    assert!(feed(act(&world, &root, "remove&name=r").await).readers.is_empty());
    assert_eq!(act(&world, &root, "remove&name=r").await.error(), (404, "NoSuchReader"));
}

// changes 3, 4, 14
#[tokio::test]
async fn bad_input_is_refused() {
    let (world, _) = followed().await;
    for (method, query) in [
        ("GET", "esker-changes=&after=1"),
        ("GET", "esker-changes=&after=start&after=end"),
        ("GET", "esker-changes=&afer=end"),
        ("GET", "esker-changes=&max=0"),
        ("GET", "esker-changes=&max=1001"),
        ("GET", "esker-changes=&wait=61"),
        ("GET", "esker-readers=&action=lease"),
        ("POST", "esker-readers="),
        ("POST", "esker-readers=&action=rewind&name=r"),
        ("POST", "esker-readers=&action=add"),
        ("POST", "esker-readers=&action=add&name=a%20b"),
        ("POST", "esker-readers=&action=add&name=r&max-lag=7d"),
        ("POST", "esker-readers=&action=add&name=r&max-lag=0"),
        ("POST", "esker-readers=&action=add&name=r&position=1-0000000000000000"),
        ("POST", "esker-readers=&action=advance&name=r&position=end"),
        ("POST", "esker-readers=&action=lease&name=r"),
        ("GET", "events=put"),
        ("GET", "events=s3%3AObjectAcl%3APut&ping=0"),
    ] {
        let reply = world.request(method, &format!("/bucket?{query}")).send().await;
        assert_eq!(reply.error(), (400, "InvalidArgument"), "{method} {query}");
    }
    for (target, error) in [
        ("/bucket?esker-changes=&after=1-0000000000000000", (409, "HistoryDiverged")),
        ("/bucket--at-1?esker-changes=", (400, "InvalidRequest")),
        ("/missing?esker-changes=", (404, "NoSuchBucket")),
        ("/bucket?events=s3%3AReplication%3A%2A", (501, "NotImplemented")),
        ("/?events=s3%3AObjectCreated%3A%2A", (501, "NotImplemented")),
    ] {
        assert_eq!(world.get(target).send().await.error(), error, "{target}");
    }
}

#[tokio::test]
async fn the_feed_needs_a_finished_upgrade() {
    let world = World::with_bucket_at(FormatLevel::Four, Some("Enabled")).await;
    put(&world, "key").await;
    for (method, query) in [
        ("GET", "esker-changes="),
        ("GET", "esker-readers="),
        ("POST", "esker-readers=&action=add&name=r"),
        ("POST", "esker-readers=&action=lease"),
        ("GET", "events=s3%3AObjectCreated%3A%2A"),
    ] {
        let reply = world.request(method, &format!("/bucket?{query}")).send().await.expect(501);
        assert!(reply.text().contains("upgrade finish"), "{query}: {}", reply.text());
    }
}

// changes 4; access 19
#[tokio::test]
async fn only_a_manager_sees_and_changes_the_readers_of_others() {
    let (world, _) = followed().await;
    let ben = user(&world, "ben").await;
    let names = |reply: Reply| feed(reply).readers.into_iter().map(|reader| reader.name).collect::<Vec<_>>();
    put_policy(&world, "ben", "Allow", "s3:*").await;
    assert_eq!(act(&world, &ben, "lease").await.error(), (403, "AccessDenied"));
    put_policy(&world, "ben", "Allow", "esker:FollowBucket").await;
    assert_eq!(names(act(&world, &ben, "add&name=own").await), ["own"]);
    assert_eq!(names(act(&world, &ben, "lease").await), ["own"]);
    for action in ["add&name=r", "skip&name=r", "remove&name=r"] {
        assert_eq!(act(&world, &ben, action).await.error(), (403, "AccessDenied"), "{action}");
    }
    put_policy(&world, "ben", "Allow", "esker:ManageReaders").await;
    assert_eq!(names(act(&world, &ben, "skip&name=r").await), ["own", "r"]);
    assert_eq!(read(&world, &ben, "").await.error(), (403, "AccessDenied"), "keys need the right to list");
}

// changes 4, 14; access 19
#[tokio::test]
async fn a_published_history_lets_strangers_read_the_feed_but_not_open_it() {
    let (world, _) = followed().await;
    bucket_policy(&world, "Allow").await;
    put(&world, "key").await;
    world.get("/bucket?esker-changes=").send_anonymously().await.expect(403);
    let policy = json!({ "Statement": {
        "Effect": "Allow", "Principal": "*", "Action": ["*", "s3:PublishHistory"], "Resource": "arn:aws:s3:::bucket",
    } });
    world.configure("/bucket?policy=", policy.to_string()).send().await.expect(204);
    let (changes, _) = page(world.get("/bucket?esker-changes=").send_anonymously().await);
    assert_eq!((keys(&changes), &changes[0].author, &changes[0].request_id), (vec!["key"], &None, &None));
    for (method, query) in [
        ("GET", "esker-readers="),
        ("POST", "esker-readers=&action=lease"),
        ("POST", "esker-readers=&action=remove&name=r"),
        ("GET", "events=s3%3AObjectCreated%3A%2A"),
    ] {
        let reply = world.request(method, &format!("/bucket?{query}")).send_anonymously().await;
        assert_eq!(reply.error(), (403, "AccessDenied"), "{query}");
    }
}

// changes 4
#[tokio::test]
async fn a_long_poll_of_a_limited_user_ends_with_a_change_in_the_folder() {
    let (world, _) = followed().await;
    let anna = limited_user(&world).await;
    for query in ["", "prefix=anna", "prefix=ben%2F"] {
        assert_eq!(read(&world, &anna, query).await.error(), (403, "AccessDenied"), "{query}");
    }
    let waiting = poll(&world, &anna, "prefix=anna%2F").await;
    put(&world, "ben/key").await;
    put(&world, "anna/key").await;
    assert_eq!(keys(&page(waiting.await.unwrap()).0), ["anna/key"]);
}

// changes 4
#[tokio::test]
async fn a_long_poll_gets_nothing_after_its_permission_was_revoked() {
    let (world, _) = followed().await;
    let anna = limited_user(&world).await;
    let waiting = poll(&world, &anna, "prefix=anna%2F").await;
    put_policy(&world, "anna", "Allow", "s3:GetObject").await;
    put(&world, "anna/key").await;
    assert_eq!(waiting.await.unwrap().error(), (403, "AccessDenied"));
}

// changes 4
#[tokio::test]
async fn a_gateway_that_stops_answers_its_long_polls() {
    let (world, end) = followed().await;
    let waiting = poll(&world, &Keys::root(), "").await;
    world.shutdown.cancel();
    assert_eq!(page(waiting.await.unwrap()), (Vec::new(), PageEnd { next: end, more: false }));
}
