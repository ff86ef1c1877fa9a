//! Deliveries to webhooks that are down, slow or picky, while rules change and buckets come and go.

use e2e::bucket::unique_name;
use e2e::http::send;
use e2e::notification::{Notice, put_rules, rule};
use e2e::program::{Finished, esker_aws, run};
use e2e::request::{Request, path_of};
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::trial::make_bucket;
use e2e::undo::send_all;
use e2e::wait::eventually;
use e2e::webhook::{Answer, Webhook};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(90);
const PUT: &str = "ObjectCreated:Put";
const GAP: &str = "esker:Gap";

/// A versioned bucket, and the server that has it.
struct Source<'a> {
    server: &'a Server,
    bucket: String,
}

impl<'a> Source<'a> {
    /// A new bucket that sends all its events to new targets.
    fn with(server: &'a Server, targets: &[(&str, &Webhook)]) -> Source<'a> {
        let source = Source { server, bucket: unique_name() };
        make_bucket(server.s3(), &source.bucket);
        for (name, webhook) in targets {
            source.esker(&format!("target add @-{name} {}", webhook.url())).success();
        }
        source.set_rules(&targets.iter().map(|(name, _)| (*name, *name, "")).collect::<Vec<_>>());
        source
    }

    /// Runs a command line, in which `@` is the bucket's name.
    fn esker(&self, line: &str) -> Finished {
        esker_aws(self.server, &line.replace('@', &self.bucket).split(' ').collect::<Vec<_>>())
    }

    /// Each rule is its id, its target and its prefix.
    fn set_rules(&self, rules: &[(&str, &str, &str)]) {
        let arn = |target: &str| format!("arn:minio:sqs::{}-{target}:webhook", self.bucket);
        let rules: Vec<_> = rules.iter().map(|(id, target, prefix)| rule(id, &arn(target), prefix)).collect();
        send(self.server, put_rules(&self.bucket, &rules)).expect_status(200);
    }

    /// Returns the version's id.
    fn put(&self, key: &str) -> String {
        let reply = send(self.server, Request::new("PUT", &path_of(&self.bucket, key)).body(key));
        reply.expect_status(200).header("x-amz-version-id").expect("a version").to_owned()
    }

    /// Awaits that the job of a target is so; it is null if there is none.
    #[track_caller]
    fn await_job(&self, target: &str, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        let suffix = format!("{}-{target}", self.bucket);
        let is_its =
            |job: &&Value| job["parameters"]["target"].as_str().is_some_and(|it| it.ends_with(&suffix));
        let found = eventually(&format!("the delivery to {target} {what}"), PATIENCE, || {
            let list: Value = serde_json::from_str(&self.esker("job list --json").success()).expect("JSON");
            let job =
                list["jobs"].as_array().expect("a list").iter().find(is_its).cloned().unwrap_or_default();
            if is_so(&job) { Ok(job) } else { Err(list.to_string()) }
        });
        found.unwrap_or_else(|why| panic!("{why}"))
    }

    #[track_caller]
    fn await_error(&self, target: &str) -> Value {
        self.await_job(target, "fails", |job| job["reason"].is_string())
    }

    #[track_caller]
    fn await_drained(&self, target: &str) {
        self.await_job(target, "has caught up", |job| job["remaining"] == 0 && job["reason"].is_null());
    }

    #[track_caller]
    fn steer(&self, target: &str, action: &str) {
        let job = self.await_job(target, "exists", Value::is_object);
        self.esker(&format!("job {action} {}", job["id"].as_str().expect("an id"))).success();
    }
}

/// What a webhook has accepted, in the order of first arrival.
fn notices(webhook: &Webhook) -> Vec<Notice> {
    let mut first = Vec::new();
    for notice in webhook.accepted().iter().filter_map(Notice::of) {
        if !first.contains(&notice) {
            first.push(notice);
        }
    }
    first
}

fn keys(webhook: &Webhook) -> Vec<String> {
    let keys: BTreeSet<_> = notices(webhook).into_iter().map(|notice| notice.key).collect();
    keys.into_iter().collect()
}

#[track_caller]
fn await_version(webhook: &Webhook, version: &str) {
    webhook.await_call(&format!("the event of {version}"), |call| {
        call.is_accepted && Notice::of(&call.message).is_some_and(|notice| notice.version == version)
    });
}

// changes 7, 10
#[test]
fn a_backlog_keeps_the_rules_of_its_time_and_outlives_its_rule_and_its_bucket() {
    let server = Server::shared();
    let [changed, removed, orphaned] = [(); 3].map(|()| Webhook::down());
    let source = Source::with(&server, &[("changed", &changed), ("removed", &removed)]);
    let rules: [&[_]; 4] = [
        &[("first", "changed", "a/"), ("gone", "removed", "b/")],
        &[("second", "changed", "b/")],
        &[],
        &[("third", "changed", "")],
    ];
    for (round, rules) in rules.iter().enumerate() {
        source.set_rules(rules);
        source.put(&format!("a/{round}"));
        source.put(&format!("b/{round}"));
    }

    let deleted = Source::with(&server, &[("orphaned", &orphaned)]);
    let version = deleted.put("key");
    deleted.esker("bucket remove @ --with-all-versions --yes").success();
    // A new bucket of that name inherits neither rules nor events.
    make_bucket(server.s3(), &deleted.bucket);
    deleted.put("namesake");

    source.await_error("changed");
    [&changed, &removed, &orphaned].iter().for_each(|webhook| webhook.answer(Answer::Accept));
    source.await_drained("changed");
    let selected = |webhook| {
        let pairs = notices(webhook).into_iter().map(|notice| format!("{} {}", notice.rule, notice.key));
        pairs.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>()
    };
    assert_eq!(selected(&changed), ["first a/0", "second b/1", "third a/3", "third b/3"]);
    source.await_job("removed", "ends", Value::is_null);
    assert_eq!(selected(&removed), ["gone b/0"]);
    deleted.await_job("orphaned", "ends", Value::is_null);
    let events: Vec<_> = notices(&orphaned).into_iter().map(|it| (it.event, it.version)).collect();
    assert_eq!(events, [PUT, "ObjectRemoved:Delete"].map(|event| (event.to_owned(), version.clone())));
}

// changes 2, 10
#[test]
fn a_target_that_hangs_or_answers_without_end_delays_neither_writes_nor_another_target() {
    const WRITES: usize = 200;
    let server = Server::start();
    let [sound, hanging, flooding, babbling] =
        [Answer::Accept, Answer::Hang, Answer::Endless(500), Answer::Endless(200)].map(Webhook::start);
    let targets =
        [("sound", &sound), ("hanging", &hanging), ("flooding", &flooding), ("babbling", &babbling)];
    let source = Source::with(&server, &targets);
    let memory = server.rss_peak_bytes();
    source.put("first");
    hanging.await_call("an event", |call| Notice::of(&call.message).is_some());

    let begun = Instant::now();
    send_all(&server, WRITES, |number| Request::new("PUT", &format!("/{}/{number}", source.bucket)));
    await_version(&sound, &source.put("last"));
    // Whatever waited for the hanging request would take its 10 seconds.
    assert!(begun.elapsed() < Duration::from_secs(8), "it took {:?}", begun.elapsed());

    source.await_error("flooding");
    flooding.answer(Answer::Accept);
    source.await_error("hanging");
    for (name, webhook) in targets {
        webhook.answer(Answer::Accept);
        source.await_drained(name);
        assert_eq!(keys(webhook).len(), WRITES + 2, "{name}");
    }
    let grown = server.rss_peak_bytes().saturating_sub(memory);
    assert!(grown < 100 << 20, "the server has grown by {grown} bytes");
}

// changes 10
#[test]
fn a_rejected_event_holds_back_its_key_until_an_operator_skips_it() {
    let (server, webhook) = (Server::shared(), Webhook::start(Answer::Reject(r#""size":6"#.to_owned())));
    let source = Source::with(&server, &[("picky", &webhook)]);
    assert!(source.esker("target skip @-picky @ --yes").code != Some(0), "no event fails yet");
    // A delivery starts with one event in flight. These widen its window, so that the marker could be sent beside the object.
    source.steer("picky", "pause");
    let earlier = ["a", "b", "c", "d"].map(|key| source.put(key));
    let rejected = source.put("poison");
    send(&*server, Request::new("DELETE", &path_of(&source.bucket, "poison"))).expect_status(204);
    let other = source.put("other");
    source.steer("picky", "resume");
    let job = source.await_error("picky");
    assert!(job["reason"].to_string().contains("422") && job["remaining"] == 3, "{job}");
    let mut sent = webhook.look(<[_]>::to_vec).into_iter().filter_map(|call| Notice::of(&call.message));
    assert!(sent.all(|notice| notice.event == PUT), "the marker has overtaken the object");

    assert!(source.esker("target skip @-picky @").failure().contains("--yes"));
    let told = source.esker("target skip @-picky @ --yes").success();
    assert!(told.contains(&format!("{PUT} of poison (version {rejected})")), "{told}");
    source.await_drained("picky");
    let notices = notices(&webhook);
    let has_arrived = |version: &String| notices.iter().any(|notice| notice.version == *version);
    assert!(!has_arrived(&rejected) && has_arrived(&other) && earlier.iter().all(has_arrived), "{notices:?}");
    assert!(notices.iter().any(|notice| notice.event == "ObjectRemoved:DeleteMarkerCreated"), "{notices:?}");
}

// changes 10
#[test]
fn a_skipped_backlog_is_announced_as_a_gap() {
    let (server, webhook) = (Server::shared(), Webhook::start(Answer::Fail));
    let source = Source::with(&server, &[("broken", &webhook)]);
    for key in ["a", "b", "c"] {
        source.put(key);
    }
    source.await_error("broken");
    source.esker("target skip @-broken @ --all --yes").success();
    let later = source.put("later");
    // The gap is retried like an event.
    webhook.await_call("the gap", |call| call.message["Event"] == GAP);
    webhook.answer(Answer::Accept);
    await_version(&webhook, &later);
    source.await_drained("broken");
    let events: Vec<_> = notices(&webhook).into_iter().map(|it| format!("{} {}", it.event, it.key)).collect();
    assert_eq!(events, [format!("{GAP} "), format!("{PUT} later")]);
    let gap = webhook.await_call("the gap", |call| call.is_accepted && call.message["Event"] == GAP);
    assert_eq!(gap.message["Bucket"], source.bucket);
}

/// Deletes the bucket with its only version, and creates a versioned one of the same name.
fn recreate(source: &Source<'_>, key: &str, version: &str) {
    let bucket = format!("/{}", source.bucket);
    let version = format!("{}?versionId={version}", path_of(&source.bucket, key));
    send(source.server, Request::new("DELETE", &version)).expect_status(204);
    send(source.server, Request::new("DELETE", &bucket)).expect_status(204);
    source.esker("bucket add @ --versioned").success();
}

// changes 10
#[test]
fn the_events_of_a_recreated_bucket_wait_for_those_of_the_deleted_one() {
    let (server, [webhook, witness]) = (Server::shared(), [(); 2].map(|()| Webhook::start(Answer::Accept)));
    let source = Source::with(&server, &[("hook", &webhook)]);
    let job = source.await_job("hook", "exists", Value::is_object);
    source.steer("hook", "pause");
    let old = source.put("key");
    recreate(&source, "key", &old);
    source.set_rules(&[("all", "hook", "")]);
    let new = source.put("key");
    // By the time that a later delivery works, this one would have, too.
    let other = Source::with(&server, &[("witness", &witness)]);
    await_version(&witness, &other.put("key"));

    source.esker(&format!("job resume {}", job["id"].as_str().expect("an id"))).success();
    await_version(&webhook, &new);
    let versions: Vec<_> = notices(&webhook).into_iter().map(|notice| notice.version).collect();
    assert_eq!(versions, [old.clone(), old, new]);
}

// changes 10
#[test]
fn a_backlog_that_waits_for_a_deleted_buckets_says_so_and_is_not_skipped() {
    let (server, webhook) = (Server::shared(), Webhook::start(Answer::Fail));
    let source = Source::with(&server, &[("broken", &webhook)]);
    let old = source.put("old");
    source.await_error("broken");
    recreate(&source, "old", &old);
    source.set_rules(&[("all", "broken", "")]);
    let new = source.put("new");
    let remedy = format!("esker job cancel delivery:{}:", source.bucket);
    assert!(source.esker("target skip @-broken @ --all --yes").failure().contains(&remedy));
    assert!(source.esker("job list --json").success().contains(&remedy));
    webhook.answer(Answer::Accept);
    await_version(&webhook, &old);
    await_version(&webhook, &new);
}

// changes 5, 7
#[test]
fn a_paused_delivery_sends_nothing_and_catches_up_when_it_is_resumed() {
    let server = Server::shared();
    let [paused, witness] = [Answer::Accept, Answer::Accept].map(Webhook::start);
    let source = Source::with(&server, &[("paused", &paused), ("witness", &witness)]);
    let test = paused.await_call("the test event", |call| call.message["Event"] == "s3:TestEvent");
    assert_eq!(test.message["Bucket"], source.bucket);
    await_version(&paused, &source.put("before"));
    source.await_drained("paused");
    source.steer("paused", "pause");
    for key in ["during", "during"] {
        await_version(&witness, &source.put(key));
    }
    source.await_drained("witness");
    let job = source.await_job("paused", "is paused", |job| job["state"] == "paused");
    assert!(job["remaining"] == 2 && job["changed"] == 1, "{job}");
    assert_eq!(keys(&paused), ["before"]);
    source.esker(&format!("job cancel {}", job["id"].as_str().expect("an id"))).failure();

    source.steer("paused", "resume");
    source.await_drained("paused");
    let versions = |webhook| notices(webhook).into_iter().map(|notice| notice.version).collect::<Vec<_>>();
    assert_eq!(versions(&paused), versions(&witness));
}

// changes 10, 11
#[test]
fn a_restored_backup_keeps_backlog_and_secret_and_sends_nothing_until_it_is_resumed() {
    let (mut server, dir) = (Server::start(), scratch_dir());
    let (webhook, witness) = (Webhook::down(), Webhook::start(Answer::Accept));
    let [secret, backups, data] = ["secret", "backups", "data"].map(|name| dir.path().join(name));
    // Editors leave marks and white space, which are no part of the secret.
    std::fs::write(&secret, "\u{feff}bearer:sesame \r\n \r\n").expect("the directory is ours");
    let source = Source::with(&server, &[]);
    source
        .esker(&format!("target add @-hook {} --secret-file {}", webhook.url(), secret.display()))
        .success();
    source.set_rules(&[("all", "hook", "")]);
    let kept = source.put("kept");
    source.esker(&format!("backup {}", backups.display())).success();
    let bucket = source.bucket;
    server.kill9();
    webhook.answer(Answer::Accept);

    let mut restore = esker();
    restore.arg("restore").arg(&backups).arg("--data-dir").arg(&data);
    run(restore.arg("--identity-key").arg(server.data_dir().join("identity.key"))).success();
    let restored = Server::start_in(&data, Options::default()).expect("it starts");
    let source = Source { server: &restored, bucket };
    source.put("new");
    // By the time that a new delivery works, the old one would have, too.
    let other = Source::with(&restored, &[("witness", &witness)]);
    await_version(&witness, &other.put("key"));
    assert_eq!(source.await_job("hook", "exists", Value::is_object)["state"], "paused");
    assert!(webhook.accepted().is_empty(), "{:?}", webhook.accepted());

    source.steer("hook", "resume");
    await_version(&webhook, &kept);
    source.await_drained("hook");
    let events: Vec<_> = notices(&webhook).into_iter().map(|notice| notice.event).collect();
    assert_eq!(events, [GAP, PUT, PUT]);
    assert_eq!(keys(&webhook), ["", "kept", "new"]);
    assert!(
        webhook.look(|calls| calls.iter().all(|call| call.authorization.as_deref() == Some("Bearer sesame")))
    );
}
