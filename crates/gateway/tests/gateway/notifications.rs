//! A bucket's notification rules: how they are put and read, who may put them, and what a queue then gets (changes 7–9, 11).

use crate::feed::{bucket_policy, put, world};
use crate::sqs;
use crate::support::people::{account, call, put_document, user};
use crate::support::{Keys, Reply, World, ask_until};
use crate::targets::{add, closed_port};
use esker_gateway::Settings;
use esker_index::command::{ChangeDelivery, DeliveryChange, TargetChange, TrimFeed};
use esker_index::records::{QueueAttributes, ReaderRecord};
use esker_objects::route::BucketRef;
use esker_s3::auth::Service;
use esker_types::{BucketName, FormatLevel};
use serde_json::{Value, json};
use std::time::Duration;

const TARGET: &str = "/bucket?notification=";
const SKIP: &str = "x-amz-skip-destination-validation";

/// A bucket, and the queues `jobs` and `other`.
async fn with_queues() -> World {
    let world = world(|_| {}).await;
    for name in ["jobs", "other"] {
        let create = TargetChange::CreateQueue(QueueAttributes::default());
        world.objects.change_target(&format!("{}:{name}", account()), create).await.unwrap();
    }
    world
}

fn arn(name: &str) -> String {
    format!("arn:aws:sqs:{}:{}:{name}", Settings::default().region, account())
}

fn rule(id: &str, arn: &str, prefix: &str) -> String {
    let name = if arn.starts_with("arn:minio:") { "prefix" } else { "Prefix" };
    format!(
        "<QueueConfiguration><Id>{id}</Id><Queue>{arn}</Queue><Event>s3:ObjectCreated:*</Event><Filter><S3Key>\
         <FilterRule><Name>{name}</Name><Value>{prefix}</Value></FilterRule></S3Key></Filter></QueueConfiguration>"
    )
}

/// The same rule for `jobs`, as another client may write it back.
fn respelled(rule: &str) -> String {
    rule.replace(&arn("jobs"), "arn:minio:sqs::jobs:webhook")
        .replace("<Event>", "<Event>s3:ObjectCreated:Put</Event><Event>")
        .replace("<S3Key>", "<S3Key><FilterRule><Name>suffix</Name><Value></Value></FilterRule>")
}

fn document(rules: &str) -> String {
    format!("<NotificationConfiguration>{rules}</NotificationConfiguration>")
}

async fn set(world: &World, keys: &Keys, rules: &str, skips: bool) -> Reply {
    world.put(TARGET, document(rules)).header(SKIP, skips.to_string()).signed_by(keys).send().await
}

/// The content of the bucket's configuration.
async fn stored(world: &World) -> String {
    let reply = world.get(TARGET).send().await.expect(200);
    let (_, content) = reply.text().split_once("2006-03-01/\">").unwrap();
    content.strip_suffix("</NotificationConfiguration>").unwrap().to_owned()
}

/// Waits for the next message of a queue.
async fn receive(world: &World, name: &str) -> Value {
    let input =
        json!({ "QueueUrl": format!("http://localhost/{}/{name}", account()), "WaitTimeSeconds": 20 });
    let request = world.request("POST", "/").body(input.to_string()).to(Service::Sqs);
    let request = request.header("content-type", "application/x-amz-json-1.0");
    let reply = request.header("x-amz-target", "AmazonSQS.ReceiveMessage").send().await.expect(200);
    let output: Value = serde_json::from_str(reply.text()).unwrap();
    serde_json::from_str(output["Messages"][0]["Body"].as_str().expect("a message")).unwrap()
}

// changes 7
#[tokio::test]
async fn a_put_replaces_all_rules_and_they_read_as_given() {
    let (world, root) = (with_queues().await, Keys::root());
    assert_eq!(stored(&world).await, "");
    let both = rule("b", &arn("other"), "") + &rule("a", "arn:minio:sqs::jobs:webhook", "a/");
    for rules in [&both, &rule("c", &arn("jobs"), "c/"), ""] {
        set(&world, &root, rules, false).await.expect(200);
        assert_eq!(stored(&world).await, rules);
    }
}

// changes 7, 11
#[tokio::test]
async fn rules_that_could_not_be_followed_are_refused_and_change_nothing() {
    let (world, root) = (with_queues().await, Keys::root());
    let old = rule("a", &arn("jobs"), "");
    set(&world, &root, &old, false).await.expect(200);

    let elsewhere = format!("arn:aws:sqs:ap-south-9:{}:jobs", account());
    for (arn, skips) in [(&arn("missing"), false), (&elsewhere, false), (&elsewhere, true)] {
        let reply = set(&world, &root, &rule("a", arn, ""), skips).await;
        assert_eq!(reply.error(), (400, "InvalidArgument"), "{arn}");
        assert_eq!(reply.element("ArgumentName1"), Some(arn.as_str()));
        assert!(reply.element("ArgumentValue1").is_some());
    }
    let to_targets =
        |count| (0..count).map(|id| rule("", &arn(&format!("q{id}")), "")).collect::<Vec<_>>().concat();
    // A quotation mark is stored as six bytes.
    let large = (0..12).map(|id| rule(&id.to_string(), &arn("jobs"), &"\"".repeat(1000))).collect::<String>();
    for (rules, expected) in [
        (to_targets(17), (400, "InvalidArgument")),
        (large, (400, "InvalidArgument")),
        (rule("a", "jobs", ""), (400, "InvalidArgument")),
        ("<EventBridgeConfiguration/>".to_owned(), (501, "NotImplemented")),
    ] {
        assert_eq!(set(&world, &root, &rules, true).await.error(), expected);
    }
    assert_eq!(stored(&world).await, old);
    set(&world, &root, &to_targets(16), true).await.expect(200);
}

// changes 7
#[tokio::test]
async fn before_level_five_only_an_empty_configuration_can_be_put() {
    let (world, root) = (World::start().await, Keys::root());
    world.bucket("bucket", None).await;
    for level in [FormatLevel::Two, FormatLevel::Four] {
        set(&world, &root, "", false).await.expect(200);
        world.metadata.raise_level_to(level);
        set(&world, &root, "", false).await.expect(200);
        for skips in [false, true] {
            let reply = set(&world, &root, &rule("a", &arn("jobs"), ""), skips).await;
            assert_eq!(reply.error(), (501, "NotImplemented"));
        }
        assert_eq!(stored(&world).await, "");
    }
}

// changes 7, 11; access 69
#[tokio::test]
async fn a_user_subscribes_only_their_own_folder_and_target() {
    let world = with_queues().await;
    let anna = user(&world, "anna").await;
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": "Allow", "Action": "s3:PutBucketNotification", "Resource": "*" },
        { "Effect": "Allow", "Action": "sqs:SendMessage", "Resource": arn("jobs") },
        { "Effect": "Allow", "Action": "s3:ListBucketVersions", "Resource": "*",
          "Condition": { "StringLike": { "s3:prefix": "anna/*" } } },
    ] });
    put_document(&world, "anna", policy).await;

    let own = rule("a", &arn("jobs"), "anna/");
    set(&world, &anna, &own, false).await.expect(200);
    for (arn, prefix, skips) in [
        (arn("jobs"), "", false),
        (arn("jobs"), "anna", false),
        (arn("jobs"), "ben/", true),
        (arn("other"), "anna/", true),
        (arn("missing"), "anna/", false),
        ("arn:minio:sqs::other:webhook".to_owned(), "anna/", false),
    ] {
        let reply = set(&world, &anna, &format!("{own}{}", rule("b", &arn, prefix)), skips).await;
        assert_eq!(reply.error(), (403, "AccessDenied"), "{arn} {prefix}");
    }
    assert_eq!(stored(&world).await, own);
}

// changes 7, 11; access 69
#[tokio::test]
async fn a_bucket_policy_gives_strangers_no_target() {
    let world = with_queues().await;
    let created =
        call(&world, "Action=CreateAccount&AccountName=shop", Some(&Keys::root())).await.expect(200);
    let shop = created.keys();
    bucket_policy(&world, "Allow").await;
    let own = format!("arn:aws:sqs:us-east-1:{}:jobs", created.element("AccountId").unwrap());
    for arn in [arn("jobs"), "arn:minio:sqs::jobs:webhook".to_owned(), own] {
        assert_eq!(
            set(&world, &shop, &rule("a", &arn, ""), true).await.error(),
            (403, "AccessDenied"),
            "{arn}"
        );
    }
    set(&world, &shop, "", false).await.expect(200);
    assert_eq!(world.put(TARGET, document("")).send_anonymously().await.error(), (403, "AccessDenied"));
}

// changes 7, 9
#[tokio::test]
async fn a_queue_gets_a_test_event_and_then_the_events_that_its_rules_select() {
    let (world, root) = (with_queues().await, Keys::root());
    let rules = rule("photos", &arn("jobs"), "photos/") + &rule("logs", &arn("other"), "logs/");
    set(&world, &root, &rules, false).await.expect(200);
    for name in ["jobs", "other"] {
        let test = receive(&world, name).await;
        assert_eq!((&test["Event"], &test["Bucket"]), (&json!("s3:TestEvent"), &json!("bucket")));
    }
    put(&world, "logs/1").await;
    let written = put(&world, "photos/a%20b").await;
    let record = &receive(&world, "jobs").await["Records"][0];
    assert_eq!(record["eventName"], "ObjectCreated:Put");
    assert_eq!(record["requestParameters"]["sourceIPAddress"], "127.0.0.1");
    assert_eq!(record["s3"]["configurationId"], "photos");
    assert_eq!(record["s3"]["object"]["key"], "photos/a+b");
    assert_eq!(record["s3"]["object"]["versionId"].as_str(), written.header("x-amz-version-id"));
    assert_eq!(receive(&world, "other").await["Records"][0]["s3"]["object"]["key"], "logs/1");
}

// changes 7
#[tokio::test]
async fn without_validation_no_test_event_is_sent() {
    let world = with_queues().await;
    set(&world, &Keys::root(), &rule("a", &arn("jobs"), ""), true).await.expect(200);
    put(&world, "key").await;
    assert_eq!(receive(&world, "jobs").await["Records"][0]["s3"]["object"]["key"], "key");
}

/// Writes these keys, and returns those of the events up to the last one's.
async fn selected(world: &World, keys: &[&str]) -> Vec<String> {
    for key in keys {
        put(world, key).await;
    }
    let mut found: Vec<String> = Vec::new();
    while found.last().map(String::as_str) != keys.last().copied() {
        let message = receive(world, "jobs").await;
        found.push(message["Records"][0]["s3"]["object"]["key"].as_str().unwrap().replace('+', "%20"));
    }
    found
}

// changes 7
#[tokio::test]
async fn a_filters_name_reads_back_as_its_client_expects() {
    let (world, rules) = (with_queues().await, rule("a", &arn("jobs"), "a/"));
    set(&world, &Keys::root(), &rules.replace("Prefix", "PREFIX"), true).await.expect(200);
    assert_eq!(stored(&world).await, rules);
    let reply = world.get(TARGET).header("user-agent", "MinIO (linux; amd64) minio-go/v7").send().await;
    assert_eq!(reply.element("Name"), Some("prefix"));
}

// changes 7
#[tokio::test]
async fn a_filter_from_level_five_stays_literal_until_its_rule_changes() {
    let (world, root) = (World::start().await, Keys::root());
    world.metadata.raise_level_to(FormatLevel::Five);
    world.bucket("bucket", None).await;
    sqs::ok(&world, "CreateQueue", json!({"QueueName": "jobs"})).await;
    let (rules, keys) = (rule("a", &arn("jobs"), "a+?"), ["b", "a%20%3F", "a%2Bb", "a%2B%3F"]);
    set(&world, &root, &rules.replace(":*", ":PutTagging"), true).await.expect(501);
    set(&world, &root, &rules, true).await.expect(200);
    world.metadata.raise_level();
    assert_eq!(selected(&world, &keys).await, keys[3..]);
    set(&world, &root, &rules, true).await.expect(200);
    assert_eq!(selected(&world, &keys).await, keys[3..]);
    set(&world, &root, &rule("new", &arn("jobs"), "a+?"), true).await.expect(200);
    assert_eq!(selected(&world, &keys).await, keys[1..]);
}

// changes 7; access 69
#[tokio::test]
async fn no_reading_of_a_filter_leaves_its_authors_folder() {
    let world = with_queues().await;
    let anna = user(&world, "anna").await;
    for (folder, prefix, foreign, own) in [
        ("a+b/*", "a+b/", "a%20b/1", "a%2Bb/1"),
        ("a b/*", "a+b/", "a%2Bb/2", "a%20b/2"),
        ("a${?}/*", "a%3F/", "ab/3", "a%3F/3"),
        ("anna/*", "anna/*/in", "ben/x/in", "anna/x/in"),
    ] {
        let policy = json!({ "Version": "2012-10-17", "Statement": [
            { "Effect": "Allow", "Action": ["s3:PutBucketNotification", "sqs:SendMessage"], "Resource": "*" },
            { "Effect": "Allow", "Action": "s3:ListBucketVersions", "Resource": "*",
              "Condition": { "StringLike": { "s3:prefix": folder } } },
        ] });
        put_document(&world, "anna", esker_s3::encoding::encode(&policy.to_string())).await;
        set(&world, &anna, &rule("a", &arn("jobs"), "a?/"), true).await.expect(403);
        let hers = rule(own, &arn("jobs"), prefix);
        set(&world, &anna, &hers, true).await.expect(200);
        for back in [hers.clone(), respelled(&hers)] {
            set(&world, &Keys::root(), &(back + &rule("root", &arn("other"), "")), true).await.expect(200);
            assert_eq!(selected(&world, &[foreign, own]).await, [own]);
        }
    }
}

async fn change_delivery(world: &World, name: &str, change: DeliveryChange) {
    let command = |bucket| {
        ChangeDelivery { bucket, target: format!("{}:{name}", account()), change: change.clone() }.into()
    };
    world.objects.command(&BucketRef::by_name(&BucketName::parse("bucket").unwrap()), command).await.unwrap();
}

/// Pauses a delivery, and leaves an event unread for too long.
async fn expire_backlog(world: &World, name: &str) {
    change_delivery(world, name, DeliveryChange::Pause).await;
    put(world, "unread").await;
    world.clock.advance(Duration::from_secs(u64::from(ReaderRecord::LAG_SECONDS_DEFAULT) + 60));
    let trim = |bucket| TrimFeed { bucket, keep_seconds: 0 }.into();
    world.objects.command(&BucketRef::by_name(&BucketName::parse("bucket").unwrap()), trim).await.unwrap();
}

// changes 7
#[tokio::test]
async fn a_rule_that_depends_on_its_authors_permissions_is_not_kept_while_its_backlog_is_expired() {
    let (root, (_port, address)) = (Keys::root(), closed_port());
    for (name, prefix, is_kept) in
        [("jobs", "day%3D", false), ("jobs", "a*/", false), ("hook", "a/", false), ("jobs", "a/", true)]
    {
        let world = with_queues().await;
        add(&world, "hook", json!({ "url": format!("http://{address}"), "format": "minio" }))
            .await
            .expect(200);
        let old = rule("old", &arn(name), prefix);
        set(&world, &root, &old, true).await.expect(200);
        expire_backlog(&world, name).await;
        set(&world, &root, &old, true).await.expect(200);
        let more = rule("more", &arn("other"), "");
        let reply = set(&world, &root, &(respelled(&old) + &more), true).await;
        if is_kept {
            reply.expect(200);
            continue;
        }
        assert_eq!(reply.error(), (409, "OperationAborted"), "{name} {prefix}");
        assert!(reply.text().contains(&respelled(&format!("{} has expired", arn(name)))), "{}", reply.text());
        assert_eq!(stored(&world).await, old);

        // Both remedies that the message names.
        let renamed = rule("new", &arn(name), prefix);
        set(&world, &root, &renamed, true).await.expect(200);
        set(&world, &root, &renamed, true).await.expect(200);
        let extended = renamed + &more;
        set(&world, &root, &extended, true).await.expect(409);
        change_delivery(&world, name, DeliveryChange::Resume).await;
        ask_until(|| set(&world, &root, &extended, true), |reply| reply.status != 409).await.expect(200);
    }
}

// changes 12
#[tokio::test]
async fn a_queues_policy_decides_which_buckets_may_name_it() {
    let world = with_queues().await;
    let from = |bucket: &str| json!({"Condition": {"ArnLike": {"aws:SourceArn": format!("arn:aws:s3:*:*:{bucket}")}}});
    let of = |account: &str| json!({"Condition": {"StringEquals": {"aws:SourceAccount": account}}});
    for (statements, status) in [
        (vec![from("other"), from("bucket")], 200),
        (vec![of(&account())], 200),
        (vec![json!({"Principal": "*", "Resource": arn("jobs")})], 200),
        (vec![from("other"), of("000000000001"), json!({"Resource": arn("other")})], 400),
        (vec![json!({"Principal": {"Service": "sns.amazonaws.com"}})], 400),
        (vec![json!({"Principal": {"AWS": account()}}), json!({"Action": "sqs:GetQueueUrl"})], 400),
        (vec![from("bucket"), json!({"Effect": "Deny"})], 400),
    ] {
        let policy =
            json!({"Statement": statements.iter().map(sqs::statement).collect::<Value>()}).to_string();
        sqs::ok(&world, "SetQueueAttributes", json!({"QueueUrl": "jobs", "Attributes": {"Policy": policy}}))
            .await;
        let reply = set(&world, &Keys::root(), &rule("a", &arn("jobs"), ""), false).await;
        assert_eq!(
            (reply.status, reply.text().contains("policy must allow")),
            (status, status == 400),
            "{policy}"
        );
    }
}
