//! `/_esker/Targets`: who may manage targets, what is refused, and that secrets never come back.

use crate::support::people::{account, put_policy, user};
use crate::support::{Keys, Reply, World, parsed};
use esker_index::command::TargetChange;
use esker_index::records::QueueAttributes;
use esker_types::FormatLevel;
use serde_json::{Value, json};
use tokio::net::TcpSocket;

/// A loopback port that refuses connections as long as the socket lives, and its address.
pub fn closed_port() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    (socket, address)
}

async fn post(world: &World, query: &str) -> Reply {
    world.request("POST", &format!("/_esker/Targets?action={query}")).send().await
}

pub async fn add(world: &World, name: &str, body: Value) -> Reply {
    world
        .request("POST", &format!("/_esker/Targets?action=add&name={name}"))
        .body(body.to_string())
        .send()
        .await
}

async fn listed(world: &World) -> Value {
    parsed(world.get("/_esker/Targets?action=list").send().await)["targets"].take()
}

// changes 11
#[tokio::test]
async fn every_action_needs_the_permission_to_manage_targets() {
    let (world, (_port, address)) = (World::newest().await, closed_port());
    let body = json!({ "url": format!("http://{address}/") });
    add(&world, "hook", body.clone()).await.expect(200);
    let anna = user(&world, "anna").await;
    let ask = |keys: &Keys, method, query: &str| {
        let request = world.request(method, &format!("/_esker/Targets?action={query}"));
        request
            .body(if query.starts_with("add") { body.to_string() } else { String::new() })
            .signed_by(keys)
            .send()
    };
    for allowed in ["s3:*", "sqs:*", "esker:GetStatus"] {
        put_policy(&world, "anna", "Allow", allowed).await;
        assert_eq!(ask(&anna, "GET", "list").await.error(), (403, "AccessDenied"), "{allowed}");
        for query in ["add&name=new", "test&name=hook", "skip&name=hook&bucket=photos", "remove&name=hook"] {
            assert_eq!(ask(&anna, "POST", query).await.error(), (403, "AccessDenied"), "{allowed}: {query}");
        }
    }
    world.get("/_esker/Targets?action=list").send_anonymously().await.expect(403);
    assert_eq!(listed(&world).await.as_array().unwrap().len(), 1);
    put_policy(&world, "anna", "Allow", "esker:ManageTargets").await;
    ask(&anna, "POST", "remove&name=hook").await.expect(200);
    assert_eq!(listed(&world).await, json!([]));
}

// changes 11
#[tokio::test]
async fn neither_a_secret_nor_a_webhooks_query_comes_back() {
    let (world, (_port, address)) = (World::newest().await, closed_port());
    let body = json!({ "url": format!("http://{address}/in?token=HIDDEN"), "secret": "bearer:HIDDEN" });
    let expected = json!({
        "name": "hook", "account": account(), "arn": format!("arn:aws:sqs:us-east-1:{}:hook", account()),
        "kind": "webhook", "url": format!("http://{address}/in"), "hasSecret": true, "messages": null, "deliveries": [],
        "hasHiddenQuery": true,
    });
    assert_eq!(parsed(add(&world, "hook", body).await), expected);
    assert_eq!(listed(&world).await, json!([expected]));
    let failed = post(&world, "test&name=hook").await;
    assert!(failed.error().0 >= 400 && !failed.text().contains("HIDDEN"), "{}", failed.text());
    let stored = world.objects.target(&format!("{}:hook", account())).await.unwrap();
    assert!(!format!("{stored:?}").contains("bearer:HIDDEN"), "the secret is sealed");
}

#[tokio::test]
async fn bad_targets_are_refused_without_quoting_their_secrets() {
    let (world, (_port, address)) = (World::newest().await, closed_port());
    let url = format!("http://{address}/");
    for (name, body) in [
        ("hook", json!({ "url": "" })),
        ("hook", json!({ "url": address })),
        ("hook", json!({ "url": format!("ftp://{address}/?token=HIDDEN") })),
        ("hook", json!({ "url": format!("http://anna:HIDDEN@{address}/") })),
        ("hook", json!({ "url": format!("nats://{address}") })),
        ("hook", json!({ "url": format!("{url}{}", "a".repeat(2048)) })),
        ("hook", json!({ "url": url, "secret": "HIDDEN" })),
        ("hook", json!({ "url": url, "secret": format!("bearer:{}", "HIDDEN".repeat(700)) })),
        ("hook", json!({ "url": format!("https://{address}/"), "ca": "no certificate" })),
        ("hook", json!({ "url": url, "token": "HIDDEN" })),
        ("hook", json!({ "url": url, "replace": "HIDDEN" })),
        ("a.b", json!({ "url": url })),
        ("hook&account=nobody", json!({ "url": url })),
        ("hook&account=000000000007", json!({ "url": url })),
        ("hook&acount=root", json!({ "url": url })),
    ] {
        let refused = add(&world, name, body.clone()).await;
        assert_eq!(refused.error(), (400, "InvalidArgument"), "{name}: {body}");
        assert!(!refused.text().contains("HIDDEN"), "{}", refused.text());
    }
    assert_eq!(listed(&world).await, json!([]));
}

#[tokio::test]
async fn a_target_is_replaced_only_on_request_and_a_queue_never() {
    let (world, (_port, address)) = (World::newest().await, closed_port());
    let body =
        |path: &str, replace: bool| json!({ "url": format!("http://{address}/{path}"), "replace": replace });
    add(&world, "hook&account=root", body("one", true)).await.expect(200);
    add(&world, "hook", body("two", false)).await.expect(409);
    assert_eq!(listed(&world).await[0]["url"], format!("http://{address}/one"));
    assert_eq!(parsed(add(&world, "hook", body("two", true)).await)["url"], format!("http://{address}/two"));

    let create = TargetChange::CreateQueue(QueueAttributes::default());
    world.objects.change_target(&format!("{}:inbox", account()), create).await.unwrap();
    add(&world, "inbox", body("one", true)).await.expect(409);
    assert!(post(&world, "remove&name=inbox").await.expect(409).text().contains("--with-messages"));
    let queue = listed(&world).await[1].take();
    assert!(queue["kind"] == "queue" && queue["messages"] == 0 && queue["url"].is_null(), "{queue}");
    post(&world, "remove&name=inbox&with-messages=true").await.expect(200);
    post(&world, "remove&name=inbox").await.expect(404);
    post(&world, "skip&name=hook&bucket=photos").await.expect(404);
}

#[tokio::test]
async fn a_removed_target_is_listed_as_missing_while_rules_name_it() {
    let (world, (_port, address)) = (World::newest().await, closed_port());
    world.bucket("photos", None).await;
    let added = parsed(add(&world, "hook", json!({ "url": format!("http://{address}/") })).await);
    let rules = format!(
        "<NotificationConfiguration><QueueConfiguration><Queue>{}</Queue><Event>s3:ObjectCreated:*</Event>\
         </QueueConfiguration></NotificationConfiguration>",
        added["arn"].as_str().unwrap()
    );
    world.configure("/photos?notification", rules).send().await.expect(200);
    world.put("/photos/a", "x").send().await.expect(200);
    assert_eq!(parsed(post(&world, "remove&name=hook").await)["deliveries"][0]["bucket"], "photos");
    let missing = listed(&world).await[0].take();
    assert!(missing["kind"] == "missing" && missing["deliveries"][0]["unread"] == 1, "{missing}");
    let skipped = parsed(post(&world, "skip&name=hook&bucket=photos&all=true").await);
    assert_eq!(skipped["deliveries"][0]["unread"], 0, "{skipped}");
}

// changes 11
#[tokio::test]
async fn slips_in_a_new_secret_are_named() {
    let (world, (_port, address)) = (World::newest().await, closed_port());
    for (scheme, secret, reason) in [
        ("http", "hmac: HIDDEN", "beside the colon"),
        ("http", "hmac:HIDDEN\u{a0}", "at an end"),
        ("http", "basic:user: HIDDEN", "beside the colon"),
        ("http", "bearer:\"HIDDEN\"", "quotation marks"),
        ("http", "hmac:HIDDEN # ours", "comment"),
        ("nats", "user :HIDDEN", "beside the colon"),
        ("s3+http", "'user:HIDDEN'", "quotation marks"),
    ] {
        let reply = add(&world, "hook", json!({ "url": format!("{scheme}://{address}"), "secret": secret }))
            .await
            .expect(400);
        assert!(reply.text().contains(reason) && !reply.text().contains("HIDDEN"), "{}", reply.text());
    }
    add(&world, "hook", json!({ "url": format!("http://{address}"), "secret": "hmac:#it's a#b" }))
        .await
        .expect(200);
}

// changes 11
#[tokio::test]
async fn minios_format_needs_level_six_and_outlasts_a_new_secret() {
    let (world, (_port, address)) = (World::start().await, closed_port());
    let with =
        |name: &str, value: &str| json!({ "url": format!("http://{address}"), "replace": true, name: value });
    world.metadata.raise_level_to(FormatLevel::Five);
    add(&world, "hook", with("format", "s3")).await.expect(200);
    let newer = [with("format", "minio"), with("secret", "basic:a:b")];
    for body in newer.clone() {
        add(&world, "hook", body).await.expect(501);
    }
    world.metadata.raise_level();
    for body in newer {
        assert_eq!(parsed(add(&world, "hook", body).await)["format"], "minio");
    }
    assert_eq!(parsed(add(&world, "hook", with("format", "s3")).await).get("format"), None);
}
