//! Versioning, notification rules, queues and websites, set and shown with `esker` alone.

use super::command_line::{Terminal, run_with};
use e2e::http::{exchange, send};
use e2e::notification::{put_rules, rule};
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::server::{Options, Server};
use e2e::wait::eventually;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;

pub(crate) fn commands(terminal: &Terminal) {
    terminal.check(&[
        ("bucket create site", "/versioned", json!(false)),
        ("bucket versioning site off", "/versioning", json!("off")),
        ("bucket versioning site", "/versioning", json!("off")),
        ("bucket versioning site on", "/versioning", json!("on")),
        ("bucket show site", "/versioning", json!("on")),
        ("bucket versioning site off", "/versioning", json!("suspended")),
        ("bucket versioning site", "/versioning", json!("suspended")),
        ("bucket show photos", "/objectLock/enabled", json!(true)),
        ("bucket show photos", "/lifecycleRules", json!([{ "id": "old", "enabled": true }])),
        ("bucket show photos", "/encryption/algorithm", json!("AES256")),
        ("bucket show photos", "/unknown", json!([])),
    ]);
    assert!(terminal.run("bucket versioning photos off").failure().contains("InvalidBucketState"));
    assert!(terminal.run("bucket show nothing").failure().contains("NoSuchBucket"));
    rules_and_queues(terminal);
    rules_that_miss_events(terminal);
    website(terminal);
    terminal.run("bucket rm site --with-all-versions --yes").success();
}

fn rules_and_queues(terminal: &Terminal) {
    terminal.check(&[
        ("queue add pictures --keep 1w", "/name", json!("pictures")),
        ("queue add other", "/name", json!("other")),
        ("queue set pictures --visibility-timeout 2minutes", "/changed", json!(true)),
        ("queue show pictures", "/keepSeconds", json!(604_800)),
        ("queue show pictures", "/visibilityTimeoutSeconds", json!(120)),
        ("queue list", "/queues/1/name", json!("pictures")),
    ]);
    let foreign =
        rule("a&amp;b", "arn:minio:sqs::other:webhook", " a%20&lt;b&gt; ").replace("Queue", "Topic");
    send(&terminal.server, put_rules("site", &[foreign])).expect_status(200);
    let stored = || send(&terminal.server, Request::new("GET", "/site?notification")).text();
    let before = stored();
    for (line, says) in [
        ("add site missing", "no such queue"),
        ("add site pictures --event putt", "putt"),
        ("add site pictures --event put,get", "no events for reads"),
        ("add site pictures --event BucketCreated:*", "leave s3:BucketCreated:* out"),
        ("add site pictures --id a&b", "same Id"),
        ("add site http://127.0.0.1/hook", "esker target add"),
        ("remove site missing", "has no rule"),
    ] {
        let told = terminal.run(&format!("bucket notification {line}")).failure();
        assert!(told.contains(says), "{line}: {told}");
    }
    let add = "bucket notification add site/in/ pictures --event put --suffix .jpg";
    let id = terminal.text(add, "/rule/id");
    terminal.check(&[
        (add, "/added", json!(false)),
        (&add.replace("pictures", "arn:minio:sqs::pictures:webhook"), "/added", json!(false)),
        ("bucket notification list site", "/rules/0/prefix", json!(" a%20<b> ")),
        ("bucket show site", "/notificationRules/1/arn", terminal.get("queue show pictures", "/arn")),
    ]);
    for key in ["a.jpg", "in/a.txt", "in/a.jpg"] {
        send(&terminal.server, Request::new("PUT", &format!("/site/{key}")).body("x")).expect_status(200);
    }
    let arrived = eventually("the test message and one event arrive", Duration::from_secs(60), || {
        let count = terminal.get("queue show pictures", "/messages");
        if count == 2 { Ok(()) } else { Err(count.to_string()) }
    });
    arrived.unwrap_or_else(|why| panic!("{why}"));
    for verb in ["purge", "remove"] {
        let told = terminal.run(&format!("queue {verb} pictures")).failure();
        assert!(told.contains("--yes") && told.contains("2 messages"), "{told}");
    }
    terminal.check(&[
        ("queue purge pictures --yes", "/purged", json!(true)),
        ("queue show pictures", "/messages", json!(0)),
        ("queue remove other --yes", "/removed", json!(true)),
        (&format!("bucket notification remove site {id}"), "/removed", json!(true)),
    ]);
    assert_eq!(stored(), before, "the other rule stays, although its queue is gone");
    assert!(terminal.run(add).failure().contains("the existing rule \"a&b\""));
    assert!(terminal.run("queue show other").failure().contains("there is no queue other"));
}

fn rules_that_miss_events(terminal: &Terminal) {
    let (list, arn) = ("bucket notification list site", terminal.text("queue show pictures", "/arn"));
    assert!(terminal.run(list).success().contains("other:webhook (missing)"));
    assert!(terminal.run("target show nothing").failure().contains("there is no target nothing"));
    terminal.check(&[
        (list, "/rules/0/targetMissing", json!(true)),
        ("target show other", "/kind", json!("missing")),
        ("target show pictures", "/arn", json!(arn)),
        (&format!("queue show {arn}"), "/name", json!("pictures")),
        ("queue show arn:minio:sqs::pictures:webhook", "/arn", json!(arn)),
    ]);
    let foreign = terminal.run("queue show arn:aws:sqs:us-east-1:000000000001:pictures");
    assert_eq!(foreign.code, Some(1), "{foreign:?}");

    let reads = rule("reads", &arn, "").replace("ObjectCreated", "ObjectAccessed");
    send(&terminal.server, put_rules("site", &[reads])).expect_status(200);
    terminal.check(&[(list, "/rules/0/targetMissing", json!(false))]);
    assert!(terminal.run(list).stderr.contains("which Esker never sends"));
    for (filter, warns) in
        [("prefix day%3D*/", true), ("suffix a+?", true), ("prefix day=*/ --suffix %2A", false)]
    {
        let added = terminal.run(&format!("bucket notification add site pictures --{filter}"));
        assert_eq!(
            (added.code, added.stderr.contains("escapes and wildcards")),
            (Some(0), warns),
            "{added:?}"
        );
    }
}

fn website(terminal: &Terminal) {
    let redirects = "<WebsiteConfiguration><IndexDocument><Suffix>home.html</Suffix></IndexDocument><RoutingRules><RoutingRule>\
                     <Redirect><ReplaceKeyWith>a</ReplaceKeyWith></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>";
    let digest = e2e::digest::md5_base64(redirects.as_bytes());
    send(
        &terminal.server,
        Request::new("PUT", "/site?website").header("content-md5", &digest).body(redirects),
    )
    .expect_status(200);
    let site =
        json!({ "url": null, "indexDocument": "home.html", "errorDocument": "404.html", "routingRules": 1 });
    terminal.check(&[
        ("bucket website set site --error-document /404.html", "/website", site.clone()),
        ("bucket show site", "/website", site),
        ("bucket show site", "/publicPolicy", json!(false)),
        ("bucket website set site --error-document=", "/website/errorDocument", Value::Null),
    ]);
    assert!(terminal.run("bucket publish site").success().contains("--website-domain"));
    terminal.check(&[
        ("bucket website remove site", "/website", Value::Null),
        ("bucket website show site", "/website", Value::Null),
        ("bucket show site", "/publicPolicy", json!(true)),
    ]);
}

#[test]
fn a_website_answers_at_the_url_that_is_printed() {
    for (flags, bucket) in
        [(["--website-domain", "web.test"], "blog"), (["--website-address", "127.0.0.1:0"], "www.blog.test")]
    {
        let server = Server::start_with(Options::default().args(&flags));
        esker_aws(&server, &["bucket", "add", bucket]).success();
        send(&server, Request::new("PUT", &format!("/{bucket}/index.html")).body("home")).expect_status(200);
        let told = esker_aws(&server, &["bucket", "website", "set", bucket]).success();
        assert!(told.contains("esker bucket publish"), "{told}");
        let url = told.lines().next().expect("a URL");
        assert!(esker_aws(&server, &["bucket", "publish", bucket]).success().contains(url));
        let host = url.strip_prefix("http://").expect(url).trim_end_matches('/');
        let port = host.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).expect(url);
        let visit = Request::new("GET", "/").header("host", host).bytes();
        assert_eq!(
            exchange(SocketAddr::new(server.s3().ip(), port), &visit).expect("a reply").text(),
            "home"
        );
    }
}

#[test]
fn a_setting_that_may_not_be_read_is_unknown_and_not_absent() {
    let terminal = Terminal::start();
    let key = terminal.get("user add anna", "/key");
    for line in ["bucket show photos", "queue add mine", "bucket notification add photos mine"] {
        let told = run_with(&terminal, &key, line).failure();
        assert!(told.contains("AccessDenied"), "{line}: {told}");
    }
    let dir = e2e::server::scratch_dir();
    let file = dir.path().join("policy.json");
    let statement = json!({ "Effect": "Allow", "Action": "s3:GetBucketWebsite", "Resource": "*" });
    std::fs::write(&file, json!({ "Version": "2012-10-17", "Statement": statement }).to_string())
        .expect("the directory is ours");
    terminal.run(&format!("policy add sites {}", file.display())).success();
    terminal.run("policy attach anna sites").success();
    let shown: Value =
        serde_json::from_str(&run_with(&terminal, &key, "bucket show photos --json").success())
            .expect("JSON");
    assert_eq!((shown.get("website"), shown.get("versioning")), (Some(&Value::Null), None));
    assert_eq!(shown["unknown"][0], "versioning");
}
