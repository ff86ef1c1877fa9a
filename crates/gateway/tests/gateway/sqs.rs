//! Built-in queues through the SQS API (changes 12, 13).

use super::support::people::{account, call, put_document, put_policy, user, user_with};
use super::support::{FakeStorage, Keys, Reply, World};
use bytes::Bytes;
use esker_index::command::{ChangeQueue, QueueChange, TargetChange};
use esker_index::records::ExternalTarget;
use esker_s3::auth::Service;
use esker_types::{FormatLevel, GroupId};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::task::JoinHandle;

fn url(world: &World, name: &str) -> String {
    format!("http://{}/{}/{name}", world.address, account())
}

/// Makes a call, which is about the queue `events` unless it names a queue or is a list.
fn sqs(world: &World, keys: &Keys, operation: &str, mut input: Value) -> JoinHandle<Reply> {
    if input["QueueUrl"].is_null() && input["QueueName"].is_null() && operation != "ListQueues" {
        input["QueueUrl"] = url(world, "events").into();
    }
    let request = world.request("POST", "/").to(Service::Sqs).signed_by(keys).body(input.to_string());
    tokio::spawn(request.header("x-amz-target", format!("AmazonSQS.{operation}")).send())
}

async fn output(call: JoinHandle<Reply>) -> Value {
    serde_json::from_slice(&call.await.unwrap().expect(200).body).unwrap()
}

/// The status and the error's name, as `400 Name`.
async fn failure(call: JoinHandle<Reply>) -> String {
    let reply = call.await.unwrap();
    let body: Value = serde_json::from_slice(&reply.body).unwrap();
    let kind = body["__type"].as_str().unwrap_or_default();
    format!("{} {}", reply.status, kind.trim_start_matches("com.amazonaws.sqs#"))
}

pub(crate) async fn ok(world: &World, operation: &str, input: Value) -> Value {
    output(sqs(world, &Keys::root(), operation, input)).await
}

async fn refused(world: &World, operation: &str, input: Value) -> String {
    failure(sqs(world, &Keys::root(), operation, input)).await
}

async fn with_queue(world: World) -> World {
    world.metadata.raise_level();
    ok(&world, "CreateQueue", json!({"QueueName": "events"})).await;
    world
}

async fn send(world: &World, bodies: &[&'static str]) {
    let change = QueueChange::Send(bodies.iter().copied().map(Bytes::from).collect());
    let command = ChangeQueue { target: format!("{}:events", account()), change };
    world.objects.metadata.propose(GroupId::DIRECTORY, command.into(), None).await.unwrap();
}

async fn receive(world: &World) -> Vec<Value> {
    let input = json!({"MaxNumberOfMessages": 10, "MessageSystemAttributeNames": ["All"]});
    ok(world, "ReceiveMessage", input).await["Messages"].as_array().cloned().unwrap_or_default()
}

/// A long poll that is waiting.
async fn poll(world: &World, keys: &Keys) -> JoinHandle<Reply> {
    let poll = sqs(world, keys, "ReceiveMessage", json!({"WaitTimeSeconds": 20}));
    world.metadata.until_polled().await;
    poll
}

// changes 12
#[tokio::test]
async fn queues_are_created_configured_and_deleted() {
    let world = with_queue(World::start().await).await;
    let create = |seconds| json!({"QueueName": "events", "Attributes": {"VisibilityTimeout": seconds, "DelaySeconds": "0"}});
    assert_eq!(ok(&world, "CreateQueue", create("30")).await["QueueUrl"], url(&world, "events"));
    assert_eq!(refused(&world, "CreateQueue", create("5")).await, "400 QueueNameExists");
    ok(&world, "SetQueueAttributes", json!({"Attributes": {"VisibilityTimeout": "5"}})).await;
    send(&world, &["a", "b", "c"]).await;
    ok(&world, "ReceiveMessage", json!({})).await;
    let all = &ok(&world, "GetQueueAttributes", json!({"AttributeNames": ["All"]})).await["Attributes"];
    assert_eq!(all["QueueArn"], format!("arn:aws:sqs:us-east-1:{}:events", account()));
    assert_eq!([&all["VisibilityTimeout"], &all["MessageRetentionPeriod"]], ["5", "345600"]);
    assert_eq!(
        [&all["ApproximateNumberOfMessages"], &all["ApproximateNumberOfMessagesNotVisible"]],
        ["2", "1"]
    );

    ok(&world, "PurgeQueue", json!({})).await;
    assert!(receive(&world).await.is_empty());
    ok(&world, "DeleteQueue", json!({})).await;
    let reply = sqs(&world, &Keys::root(), "GetQueueUrl", json!({"QueueName": "events"})).await.unwrap();
    assert_eq!(reply.header("x-amzn-query-error"), Some("AWS.SimpleQueueService.NonExistentQueue;Sender"));
}

// changes 12
#[tokio::test]
async fn lists_have_pages_and_external_targets_are_no_queues() {
    let world = with_queue(World::start().await).await;
    let hook = ExternalTarget { url: "http://hook.invalid/".to_owned(), secret: None, ca: None };
    world.objects.change_target(&format!("{}:q2", account()), TargetChange::Add(hook)).await.unwrap();
    for name in ["q1", "q3"] {
        ok(&world, "CreateQueue", json!({"QueueName": name})).await;
    }
    let first = ok(&world, "ListQueues", json!({"QueueNamePrefix": "q", "MaxResults": 1})).await;
    assert_eq!(first["QueueUrls"], json!([url(&world, "q1")]));
    let next = json!({"QueueNamePrefix": "q", "MaxResults": 1, "NextToken": first["NextToken"]});
    assert_eq!(ok(&world, "ListQueues", next).await, json!({"QueueUrls": [url(&world, "q3")]}));
    assert_eq!(refused(&world, "CreateQueue", json!({"QueueName": "q2"})).await, "400 QueueNameExists");
    for operation in ["DeleteQueue", "PurgeQueue", "ReceiveMessage", "GetQueueAttributes", "ListQueueTags"] {
        let input = json!({"QueueUrl": url(&world, "q2")});
        assert_eq!(refused(&world, operation, input).await, "400 QueueDoesNotExist", "{operation}");
    }
}

// changes 13
#[tokio::test]
async fn a_message_comes_back_after_its_visibility_timeout_until_it_is_deleted() {
    let world = with_queue(World::start().await).await;
    send(&world, &["abc"]).await;
    let first = receive(&world).await.remove(0);
    assert_eq!([&first["Body"], &first["MD5OfBody"]], ["abc", "900150983cd24fb0d6963f7d28e17f72"]);
    world.clock.advance(Duration::from_secs(29));
    let commands = world.metadata.applied().len();
    assert!(receive(&world).await.is_empty());
    assert_eq!(world.metadata.applied().len(), commands, "an empty poll is no command");

    world.clock.advance(Duration::from_secs(2));
    let second = receive(&world).await.remove(0);
    assert_eq!(second["MessageId"], first["MessageId"]);
    assert_eq!(second["Attributes"]["ApproximateReceiveCount"], "2");
    let stale = json!({"ReceiptHandle": first["ReceiptHandle"], "VisibilityTimeout": 0});
    assert_eq!(refused(&world, "ChangeMessageVisibility", stale).await, "400 InvalidParameterValue");

    world.clock.advance(Duration::from_secs(31));
    let late = json!({"ReceiptHandle": second["ReceiptHandle"], "VisibilityTimeout": 30});
    ok(&world, "ChangeMessageVisibility", late.clone()).await;
    assert!(receive(&world).await.is_empty());
    ok(&world, "DeleteMessage", json!({"ReceiptHandle": second["ReceiptHandle"]})).await;
    assert_eq!(refused(&world, "ChangeMessageVisibility", late).await, "400 InvalidParameterValue");
    world.clock.advance(Duration::from_secs(31));
    assert!(receive(&world).await.is_empty());
}

// changes 12
#[tokio::test]
async fn the_entries_of_a_batch_succeed_and_fail_separately() {
    let world = with_queue(World::start().await).await;
    send(&world, &["a", "b"]).await;
    let [a, b] =
        <[Value; 2]>::try_from(receive(&world).await).unwrap().map(|one| one["ReceiptHandle"].clone());
    let entries = json!([{"Id": "x", "ReceiptHandle": "1-2-3"}, {"Id": "a", "ReceiptHandle": a}]);
    let deleted = ok(&world, "DeleteMessageBatch", json!({"Entries": entries})).await;
    assert_eq!(deleted["Successful"], json!([{"Id": "a"}]));
    assert_eq!([&deleted["Failed"][0]["Id"], &deleted["Failed"][0]["Code"]], ["x", "ReceiptHandleIsInvalid"]);
    let entries = [("a", &a), ("b", &b)]
        .map(|(id, handle)| json!({"Id": id, "ReceiptHandle": handle, "VisibilityTimeout": 0}));
    let changed = ok(&world, "ChangeMessageVisibilityBatch", json!({"Entries": entries})).await;
    assert_eq!(changed["Successful"], json!([{"Id": "b"}]));
    assert_eq!(changed["Failed"][0]["Id"], "a");
    assert_eq!(receive(&world).await[0]["Body"], "b");

    let other = ok(&world, "CreateQueue", json!({"QueueName": "other"})).await;
    let input = json!({"QueueUrl": other["QueueUrl"], "ReceiptHandle": b});
    assert_eq!(refused(&world, "DeleteMessage", input).await, "400 ReceiptHandleIsInvalid");
}

// changes 12
#[tokio::test]
async fn what_is_invalid_or_not_built_is_refused() {
    let world = World::start().await;
    assert_eq!(refused(&world, "ListQueues", json!({})).await, "501 NotImplemented");
    let world = with_queue(world).await;
    let set = |name: &str, value| json!({"Attributes": {name: value}});
    let batch = |ids: &[&str]| json!({"Entries": ids.iter().map(|id| json!({"Id": id, "ReceiptHandle": ""})).collect::<Value>()});
    let (unsupported, invalid) = ("501 UnsupportedOperation", "400 InvalidParameterValue");
    for (operation, input, error) in [
        ("SendMessage", json!({"MessageBody": "a"}), unsupported),
        ("CreateQueue", json!({"QueueName": "a.fifo"}), unsupported),
        ("CreateQueue", json!({"QueueName": "a", "tags": {"k": "v"}}), unsupported),
        ("SetQueueAttributes", set("Policy", "{}"), "400 InvalidAttributeValue"),
        ("SetQueueAttributes", set("MaximumMessageSize", "1024"), "400 InvalidAttributeValue"),
        ("TagQueue", json!({"Tags": {"k": "v"}}), unsupported),
        ("SetQueueAttributes", set("DelaySeconds", "1"), unsupported),
        ("SetQueueAttributes", set("QueueArn", "a"), "400 InvalidAttributeName"),
        ("SetQueueAttributes", set("MessageRetentionPeriod", "59"), "400 InvalidAttributeValue"),
        ("GetQueueAttributes", json!({"AttributeNames": ["Color"]}), "400 InvalidAttributeName"),
        ("CreateQueue", json!({"QueueName": "a:b"}), invalid),
        ("ReceiveMessage", json!({"Color": 1}), invalid),
        ("ReceiveMessage", json!({"MaxNumberOfMessages": 11}), invalid),
        ("ReceiveMessage", json!({"WaitTimeSeconds": 21}), invalid),
        ("ReceiveMessage", json!({"QueueUrl": "http://host/events"}), "400 InvalidAddress"),
        ("DeleteMessageBatch", batch(&[]), "400 EmptyBatchRequest"),
        ("DeleteMessageBatch", batch(&["a", "a"]), "400 BatchEntryIdsNotDistinct"),
        ("Fly", json!({}), "400 InvalidAction"),
    ] {
        assert_eq!(refused(&world, operation, input.clone()).await, error, "{operation} {input}");
    }
    let form = world.request("POST", "/").to(Service::Sqs).body("Action=ListQueues");
    assert_eq!(form.send().await.error(), (501, "NotImplemented"));
    let unsigned = world.request("POST", "/").header("x-amz-target", "AmazonSQS.ListQueues");
    assert_eq!(failure(tokio::spawn(unsigned.send_anonymously())).await, "403 MissingAuthenticationToken");
    let forged = Keys { secret_key: "wrong".to_owned(), ..Keys::root() };
    assert_eq!(failure(sqs(&world, &forged, "ListQueues", json!({}))).await, "403 SignatureDoesNotMatch");
}

// changes 12
#[tokio::test]
async fn a_limited_user_can_only_receive_from_one_queue() {
    let world = with_queue(World::start().await).await;
    let anna = user(&world, "anna").await;
    let arn = format!("arn:aws:sqs:us-east-1:{}:events", account());
    let policy = json!({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sqs:ReceiveMessage", "Resource": arn}]});
    put_document(&world, "anna", policy).await;
    send(&world, &["a"]).await;
    let received = output(sqs(&world, &anna, "ReceiveMessage", json!({}))).await;
    let handle = &received["Messages"][0]["ReceiptHandle"];
    for (operation, input) in [
        ("ReceiveMessage", json!({"QueueUrl": url(&world, "missing")})),
        ("CreateQueue", json!({"QueueName": "events"})),
        ("GetQueueUrl", json!({"QueueName": "events"})),
        ("ListQueues", json!({})),
        ("DeleteQueue", json!({})),
        ("PurgeQueue", json!({})),
        ("GetQueueAttributes", json!({})),
        ("SetQueueAttributes", json!({"Attributes": {}})),
        ("DeleteMessage", json!({"ReceiptHandle": handle})),
        ("DeleteMessageBatch", json!({})),
        ("ChangeMessageVisibility", json!({"ReceiptHandle": handle, "VisibilityTimeout": 0})),
        ("ChangeMessageVisibilityBatch", json!({})),
    ] {
        assert_eq!(failure(sqs(&world, &anna, operation, input)).await, "403 AccessDenied", "{operation}");
    }
    let foreign = json!({"QueueUrl": "http://host/000000000001/events"});
    assert_eq!(refused(&world, "ReceiveMessage", foreign).await, "403 AccessDenied");
}

// changes 13
#[tokio::test]
async fn a_long_poll_ends_with_a_commit_a_redelivery_or_its_time() {
    let world = with_queue(World::start().await).await;
    let waiting = poll(&world, &Keys::root()).await;
    send(&world, &["a"]).await;
    assert_eq!(output(waiting).await["Messages"][0]["Body"], "a");
    let waiting = poll(&world, &Keys::root()).await;
    world.clock.advance(Duration::from_secs(31));
    assert_eq!(output(waiting).await["Messages"][0]["Body"], "a");

    ok(&world, "SetQueueAttributes", json!({"Attributes": {"ReceiveMessageWaitTimeSeconds": "1"}})).await;
    let waiting = sqs(&world, &Keys::root(), "ReceiveMessage", json!({}));
    world.metadata.until_polled().await;
    assert_eq!(output(waiting).await, json!({}));
}

// changes 12
#[tokio::test]
async fn a_long_poll_takes_nothing_after_its_permission_was_revoked() {
    let world = with_queue(World::start().await).await;
    let anna = user_with(&world, "anna", "sqs:*").await;
    let waiting = poll(&world, &anna).await;
    put_policy(&world, "anna", "Allow", "sqs:ListQueues").await;
    send(&world, &["a"]).await;
    assert_eq!(failure(waiting).await, "403 AccessDenied");
    assert_eq!(receive(&world).await[0]["Attributes"]["ApproximateReceiveCount"], "1");
}

// changes 12
#[tokio::test]
async fn long_polls_are_limited_and_end_when_the_gateway_stops() {
    let world = World::with(FakeStorage::new(), |settings| settings.limits.followers_max = 1).await;
    let world = with_queue(world).await;
    let waiting = poll(&world, &Keys::root()).await;
    assert_eq!(
        refused(&world, "ReceiveMessage", json!({"WaitTimeSeconds": 20})).await,
        "503 ServiceUnavailable"
    );
    assert!(receive(&world).await.is_empty());
    world.shutdown.cancel();
    assert_eq!(output(waiting).await, json!({}));
}

/// A statement that lets S3 send, with these members replaced.
pub(crate) fn statement(changes: &Value) -> Value {
    let mut statement =
        json!({"Effect": "Allow", "Principal": {"Service": "s3.amazonaws.com"}, "Action": "SQS:SendMessage"});
    statement.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    statement
}

fn with_policy(changes: &Value) -> Value {
    json!({"Attributes": {"Policy": json!({"Statement": statement(changes)}).to_string()}})
}

// changes 12
#[tokio::test]
async fn from_level_six_on_policy_and_size_read_back_as_they_were_set() {
    let world = World::start().await;
    world.metadata.raise_level_to(FormatLevel::Five);
    let create = |attributes: &Value| json!({"QueueName": "events", "Attributes": attributes});
    let defaults = json!({"MaximumMessageSize": "262144", "Policy": ""});
    let given = json!({"MaximumMessageSize": "65536", "Policy": format!("{:#}", json!({"Statement": statement(&json!({}))}))});
    assert_eq!(refused(&world, "CreateQueue", create(&given)).await, "501 UnsupportedOperation");
    ok(&world, "CreateQueue", create(&defaults)).await;
    world.metadata.raise_level();
    ok(&world, "CreateQueue", create(&defaults)).await;
    assert_eq!(refused(&world, "CreateQueue", create(&given)).await, "400 QueueNameExists");
    ok(&world, "DeleteQueue", json!({})).await;
    for _ in 0..2 {
        ok(&world, "CreateQueue", create(&given)).await;
    }
    for (set, expected) in [
        (json!({"VisibilityTimeout": "5"}), given),
        (json!({"Policy": ""}), json!({"MaximumMessageSize": "65536"})),
        (defaults, json!({"MaximumMessageSize": "262144"})),
    ] {
        ok(&world, "SetQueueAttributes", json!({"Attributes": set})).await;
        let read =
            ok(&world, "GetQueueAttributes", json!({"AttributeNames": ["Policy", "MaximumMessageSize"]}))
                .await;
        assert_eq!(read["Attributes"], expected);
    }
    assert_eq!(ok(&world, "ListQueueTags", json!({})).await, json!({}));
}

// changes 12; access 69
#[tokio::test]
async fn a_queues_policy_lets_no_caller_in_and_says_so() {
    let world = with_queue(World::start().await).await;
    let anna = user(&world, "anna").await;
    let shop =
        call(&world, "Action=CreateAccount&AccountName=shop", Some(&Keys::root())).await.expect(200).keys();
    let from = |operator: &str| json!({operator: {"aws:SourceArn": "arn:aws:s3:::*"}});
    for (changes, named) in [
        (json!({"Principal": "*", "Action": "sqs:ReceiveMessage"}), "sqs:ReceiveMessage"),
        (json!({"Principal": "*", "Action": "sqs:*", "Condition": from("ArnLikeIfExists")}), "any caller"),
        (json!({"Principal": "*", "Action": "sqs:PurgeQueue", "Effect": "Deny"}), "sqs:PurgeQueue"),
        (json!({"Principal": {"AWS": "000000000001"}}), "000000000001"),
        (json!({"Principal": {"AWS": format!("arn:aws:iam::{}:user/anna", account())}}), "user/anna"),
        (json!({"Action": "sqs:SendMesage"}), "Statement[0].Action"),
        (json!({"Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}), "aws:SourceIp"),
    ] {
        let reply = sqs(&world, &Keys::root(), "SetQueueAttributes", with_policy(&changes))
            .await
            .unwrap()
            .expect(400);
        assert!(reply.text().contains(named), "{}", reply.text());
    }
    for changes in [
        json!({"Principal": "*"}),
        json!({"Principal": "*", "Action": "sqs:*", "Condition": from("ArnLike")}),
        json!({"Principal": {"AWS": account()}, "Action": "sqs:*"}),
    ] {
        ok(&world, "SetQueueAttributes", with_policy(&changes)).await;
        for keys in [&anna, &shop] {
            assert_eq!(failure(sqs(&world, keys, "ReceiveMessage", json!({}))).await, "403 AccessDenied");
        }
        let unsigned = world.request("POST", "/").header("x-amz-target", "AmazonSQS.ReceiveMessage");
        unsigned
            .body(json!({"QueueUrl": url(&world, "events")}).to_string())
            .send_anonymously()
            .await
            .expect(403);
    }
}
