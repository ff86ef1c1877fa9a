//! Stores whose clocks are all wrong by years (lock-lifecycle 14).

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::http::{Response, metric, send_unsigned};
use e2e::import::put;
use e2e::notification::{put_rules, rule};
use e2e::program::{add_store, esker_aws, run};
use e2e::released::RELEASES;
use e2e::request::Request;
use e2e::server::{binary, scratch_dir};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use e2e::webhook::{Answer, Webhook};
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};

const TWO_YEARS: Duration = Duration::days(730);
const ROUNDS: &str = "esker_jobs_steps_total{kind=\"lifecycle\"}";
const RULES: &str = "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>\
                     <Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>";

/// A store with a version that is locked for a year, and a client that has the store's clock.
struct Store {
    cluster: Cluster,
    offset: Duration,
    locked: String,
}

fn options(nodes: usize) -> Options {
    Options::nodes(nodes).args(&["--upkeep-interval", "1s"])
}

impl Store {
    fn alone(options: Options) -> Store {
        let mut cluster = Cluster::stopped_alone(options);
        cluster.node_mut(0).start();
        cluster.await_ready();
        Store::on(cluster)
    }

    fn on(cluster: Cluster) -> Store {
        let mut store = Store { cluster, offset: Duration::ZERO, locked: String::new() };
        store.expect(200, &Request::new("PUT", "/vault").header("x-amz-bucket-object-lock-enabled", "true"));
        store.expect(200, &Request::new("PUT", "/plain"));
        store.expect(200, &put("/plain/old", "a log"));
        store.locked = store.lock();
        store
    }

    fn time_in(&self, days: i64) -> String {
        let time = OffsetDateTime::now_utc() + self.offset + Duration::days(days);
        time.replace_nanosecond(0).expect("in range").format(&Rfc3339).expect("a usual year")
    }

    fn lock(&self) -> String {
        let request = put("/vault/k", "evidence").header("x-amz-object-lock-mode", "COMPLIANCE");
        let reply =
            self.expect(200, &request.header("x-amz-object-lock-retain-until-date", &self.time_in(365)));
        format!("/vault/k?versionId={}", reply.header("x-amz-version-id").expect("a version"))
    }

    /// Asks the last node, and retries as SDKs do.
    fn send(&self, request: &Request) -> Response {
        let node = self.cluster.nodes().last().expect("a node");
        let ask = || {
            let signer = Signer { time: OffsetDateTime::now_utc() + self.offset, ..Signer::root(node) };
            let reply = send_unsigned(node, &signer.sign(request.clone()));
            if reply.status == 503 { Err(reply.text()) } else { Ok(reply) }
        };
        eventually("an answer", PATIENCE, ask).expect("the store serves")
    }

    #[track_caller]
    fn expect(&self, status: u16, request: &Request) -> Response {
        self.send(request).expect_status(status)
    }

    fn restart(&mut self, offset: Duration) {
        self.restart_with(offset, &[]);
    }

    fn confirm(&mut self) {
        let now = self.time_in(0);
        self.restart_with(self.offset, &["--confirm-time", &now]);
        self.await_doubt(false);
    }

    /// Only the first node gets the flags.
    fn restart_with(&mut self, offset: Duration, flags: &[&str]) {
        self.cluster.stop();
        self.offset = offset;
        for index in 0..self.cluster.nodes().len() {
            let node = self.cluster.node_mut(index);
            node.set_clock_offset(offset.whole_seconds());
            node.start_with(if index == 0 { flags } else { &[] });
        }
        self.cluster.await_ready();
    }

    fn await_metric(&self, name: &str, is_reached: impl Fn(u64) -> bool) {
        let ask = || {
            let sum = self.metric(name);
            if is_reached(sum) { Ok(()) } else { Err(sum.to_string()) }
        };
        eventually(name, PATIENCE, ask).expect("the metric changes");
    }

    /// The status of its mirror `copy`, once that contains the text.
    fn await_mirror(&self, wanted: &str) -> String {
        let ask = || {
            let text =
                self.expect(200, &Request::new("GET", "/_esker/Mirrors?action=show&bucket=copy")).text();
            if text.contains(wanted) { Ok(text) } else { Err(text) }
        };
        eventually(wanted, PATIENCE, ask).expect("the mirror says so")
    }

    fn metric(&self, name: &str) -> u64 {
        self.cluster.nodes().iter().map(|node| metric(node, name)).sum()
    }

    fn await_doubt(&self, is_in_doubt: bool) {
        // Gauges that were never set read as 0, too.
        self.await_metric("esker_metadata_leads", |groups| groups > 0);
        self.await_metric("esker_metadata_unconfirmed_time_seconds", |seconds| (seconds > 0) == is_in_doubt);
    }

    fn assert_intact(&self) {
        let rounds = self.metric(ROUNDS);
        self.await_metric(ROUNDS, |now| now >= rounds + 2);
        self.expect(200, &Request::new("GET", "/plain/old"));
        self.send(&Request::new("DELETE", &self.locked)).expect_error(403, "AccessDenied");
    }

    fn assert_dates_by_the_clock(&self) {
        let earliest = self.time_in(-1);
        self.expect(200, &put("/vault/new", "x"));
        let date = self
            .expect(200, &Request::new("GET", "/vault?prefix=new"))
            .element("LastModified")
            .expect("a date");
        assert!(earliest < date && date < self.time_in(1), "{date}");
    }
}

fn survives_a_future_clock(mut store: Store) {
    store.expect(200, &put("/plain?lifecycle", RULES));
    for _ in 0..2 {
        store.restart(TWO_YEARS);
        store.await_doubt(true);
        store.assert_intact();
    }
    store.restart(Duration::ZERO);
    store.await_doubt(false);
    store.assert_intact();
    store.assert_dates_by_the_clock();
}

#[test]
fn a_lone_node_survives_starts_in_the_future() {
    survives_a_future_clock(Store::alone(options(0)));
}

#[test]
fn the_disks_of_a_server_do_not_confirm_its_clock() {
    survives_a_future_clock(Store::alone(options(0).node_per_disk(4)));
}

#[test]
#[ignore = "only with --long: restarts a cluster three times"]
fn a_cluster_survives_starts_in_the_future() {
    survives_a_future_clock(Store::on(Cluster::start(options(3))));
}

#[test]
fn a_server_that_was_off_for_years_serves_at_once_and_expires_data_when_that_is_confirmed() {
    let mut store = Store::alone(options(0));
    store.expect(200, &put("/plain?lifecycle", RULES));
    let stale = store.time_in(0);
    store.restart_with(TWO_YEARS, &["--confirm-time", &stale]);
    let warning = store.cluster.node(0).await_line("the clock jumped 730 days ahead", PATIENCE);
    assert!(warning.contains("deletes data for good"), "{warning}");
    store.assert_dates_by_the_clock();
    store.assert_intact();
    let newly_locked = store.lock();

    store.confirm();
    store.expect(204, &Request::new("DELETE", &store.locked));
    store.send(&Request::new("DELETE", &newly_locked)).expect_error(403, "AccessDenied");
    let is_gone = || match store.send(&Request::new("GET", "/plain/old")).status {
        404 => Ok(()),
        status => Err(status.to_string()),
    };
    eventually("the object expires", PATIENCE, is_gone).expect("lifecycle rules resume");
}

#[test]
fn commands_explain_a_skewed_clock_and_a_rule_that_the_clock_holds_back() {
    let (mut cluster, offset) = (Cluster::stopped_alone(options(0)), -TWO_YEARS);
    cluster.node_mut(0).set_clock_offset(offset.whole_seconds());
    cluster.node_mut(0).start();
    cluster.await_ready();
    let mut store = Store { cluster, offset, locked: String::new() };
    for request in [Request::new("PUT", "/plain"), put("/plain/old", "a log"), put("/plain?lifecycle", RULES)]
    {
        store.expect(200, &request);
    }
    let status = esker_aws(store.cluster.node(0), &["admin", "status"]);
    assert_eq!(status.code, Some(4));
    let refusal = status.failure();
    assert!(refusal.contains("The server's clock shows 20"), "{refusal}");

    store.restart(Duration::ZERO);
    store.await_doubt(true);
    let text = esker_aws(store.cluster.node(0), &["lifecycle", "explain", "plain/old"]).success();
    assert!(text.contains("held back until the clock is confirmed"), "{text}");
}

#[test]
fn a_clock_in_the_past_revives_no_presigned_url_and_one_in_the_future_ends_none_for_good() {
    let mut store = Store::alone(options(0));
    let status = |store: &Store| {
        store.expect(200, &Request::new("GET", "/plain/old"));
        let node = store.cluster.node(0);
        let signer = Signer { time: OffsetDateTime::now_utc() + store.offset, ..Signer::root(node) };
        send_unsigned(node, &signer.presign(Request::new("GET", "/plain/old"), "600")).status
    };
    for (offset, expected) in [(-TWO_YEARS, 403), (TWO_YEARS, 200), (Duration::ZERO, 200)] {
        store.restart(offset);
        store.await_doubt(!offset.is_zero());
        assert_eq!(status(&store), expected, "{offset}");
    }
}

#[test]
fn status_reports_what_a_corrected_clock_leaves_behind() {
    let mut store = Store::alone(options(0));
    let cases = [
        (TWO_YEARS, "in the future: plain. Their feed readers"),
        (Duration::HOUR, "minutes ahead of the clock"),
    ];
    for (offset, warning) in cases {
        let status =
            |store: &Store| esker_aws(store.cluster.node(0), &["admin", "status", "--json"]).success();
        assert!(!status(&store).contains(warning), "{warning}");
        store.restart(offset);
        store.expect(200, &put("/plain/new", "x"));
        store.restart(Duration::ZERO);
        store.await_doubt(false);
        let status = status(&store);
        assert!(status.contains(warning), "{status}");
    }
}

/// Only the mirror's store is shifted, since a server signs its own requests by the real time.
#[test]
fn a_mirror_that_waits_for_a_future_date_does_not_pass_for_current() {
    let (source, mut store) = (Store::alone(options(0)), Store::alone(options(0)));
    add_store(store.cluster.node(0), "main", &source.cluster.node(0).endpoint());
    esker_aws(store.cluster.node(0), &["mirror", "add", "main/plain", "copy"]).success();
    store.await_mirror(r#""open":true"#);
    esker_aws(store.cluster.node(0), &["reader", "add", "plain", "indexer"]).success();
    store.expect(200, &put("/plain/unread", "x"));
    store.offset = -TWO_YEARS;
    store.confirm();
    source.expect(200, &put("/plain/later", "x"));

    let status = store.await_mirror("next change is dated 20");
    for part in [r#"object \"later\": "#, "to a new bucket", r#""lagSeconds":null"#] {
        assert!(status.contains(part), "{status}");
    }
    store.await_metric("esker_mirror_lag_seconds", |seconds| seconds > 3_600);
    let add = Request::new("POST", "/_esker/Mirrors?action=add&bucket=second&of=plain&target=main");
    let refusal = store.expect(400, &add).text();
    assert!(refusal.contains("last change is dated 20"), "{refusal}");
    let feed = store.expect(200, &Request::new("GET", "/plain?esker-readers")).text();
    assert!(feed.contains(r#""lagUnknown":true"#), "{feed}");
}

#[test]
fn a_source_whose_time_leads_does_not_stop_for_a_mirror_that_could_not_open() {
    let (mut source, store) = (Store::alone(options(0)), Store::alone(options(0)));
    source.restart(Duration::minutes(30));
    source.expect(200, &put("/vault/ahead", "x"));
    source.restart(Duration::ZERO);
    add_store(store.cluster.node(0), "main", &source.cluster.node(0).endpoint());
    add_store(source.cluster.node(0), "standby", &store.cluster.node(0).endpoint());
    esker_aws(store.cluster.node(0), &["mirror", "add", "main/plain", "copy"]).success();
    store.await_mirror(r#""state":"following""#);

    let demote = Request::new("POST", "/_esker/Mirrors?action=demote&bucket=plain&of=copy");
    let refusal = source.expect(409, &demote).text();
    assert!(refusal.contains("over a minute behind"), "{refusal}");
    source.expect(200, &put("/plain/new", "x"));
}

#[test]
fn readers_and_deliveries_of_a_future_dated_change_do_not_pass_for_current() {
    let (mut store, webhook) = (Store::alone(options(0)), Webhook::down());
    esker_aws(store.cluster.node(0), &["target", "add", "hook", webhook.url()]).success();
    store.expect(200, &put_rules("plain", &[rule("all", "arn:minio:sqs::hook:webhook", "")]));
    esker_aws(store.cluster.node(0), &["reader", "add", "plain", "indexer"]).success();
    store.restart(TWO_YEARS);
    store.expect(200, &put("/plain/new", "x"));
    store.restart(Duration::ZERO);
    store.await_doubt(false);

    let readers = esker_aws(store.cluster.node(0), &["reader", "list", "plain"]).success();
    assert!(readers.lines().any(|row| row.contains("indexer") && row.contains(" unknown ")), "{readers}");
    store.await_metric("esker_feed_readers{state=\"lagging\"}", |readers| readers == 2);
    let list =
        |flags: &[&str]| esker_aws(store.cluster.node(0), &[&["target", "list"], flags].concat()).success();
    assert!(list(&[]).contains(" unknown "), "{}", list(&[]));
    assert!(list(&["--json"]).contains("lagUnknown"), "{}", list(&["--json"]));
    store.await_metric("esker_delivery_lag_seconds", |seconds| seconds > 3_600);

    webhook.answer(Answer::Accept);
    store.await_metric("esker_delivery_lag_seconds", |seconds| seconds == 0);
    assert!(!list(&["--json"]).contains("lagUnknown"), "{}", list(&["--json"]));
}

#[test]
fn a_confirmation_says_how_long_a_lead_delays_it() {
    let mut store = Store::alone(options(0));
    let now = store.time_in(0);
    store.restart(Duration::HOUR);
    store.expect(200, &put("/plain/new", "x"));
    store.restart_with(Duration::ZERO, &["--confirm-time", &now]);
    let warning = store.cluster.node(0).await_line("--confirm-time has no effect yet", PATIENCE);
    assert!(warning.contains("The clock catches up in 1"), "{warning}");
}

#[test]
fn only_the_expected_downtime_needs_no_confirmation() {
    let mut store = Store::alone(options(0).args(&["--expected-downtime", "8d"]));
    store.restart(Duration::days(7));
    store.cluster.node(0).await_line("the clock was confirmed", PATIENCE);
    store.restart(TWO_YEARS);
    store.cluster.node(0).await_line("the clock jumped 723 days ahead", PATIENCE);
    store.assert_intact();
}

/// A stopped store whose time release 0.5.0 has moved two years ahead, with the tested binary in its place.
fn left_in_the_future(options: Options) -> Option<Store> {
    let released =
        RELEASES.iter().find(|release| release.version == "0.5.0").expect("it is registered").binary()?;
    let mut store = Store::alone(options.binary(&released));
    store.restart(TWO_YEARS);
    store.expect(200, &Request::new("PUT", "/later"));
    store.cluster.stop();
    store.cluster.node_mut(0).set_binary(&binary());
    store.cluster.node_mut(0).set_clock_offset(0);
    Some(store)
}

fn assert_serves_while_ahead(store: &Store) {
    store.await_doubt(true);
    store.expect(200, &put("/plain?lifecycle", RULES));
    store.assert_intact();
    let status = esker_aws(store.cluster.node(0), &["admin", "status", "--json"]).success();
    assert!(status.contains("days ahead of the clock") && status.contains("--confirm-time"), "{status}");
}

fn take_the_way_out(store: &mut Store) {
    store.confirm();
    store.assert_intact();
    store.assert_dates_by_the_clock();
}

#[test]
fn a_store_that_a_release_left_in_the_future_keeps_its_locks_and_can_be_set_back() {
    let Some(mut store) = left_in_the_future(options(0)) else { return };
    store.restart_with(Duration::ZERO, &["--hold-upgrade"]);
    assert_serves_while_ahead(&store);
    take_the_way_out(&mut store);
}

#[test]
#[ignore = "only with --long: starts four disks four times"]
fn disks_that_a_release_left_in_the_future_can_be_set_back() {
    let Some(mut store) = left_in_the_future(options(0).node_per_disk(4)) else { return };
    store.restart(Duration::ZERO);
    assert_serves_while_ahead(&store);
    store.cluster.await_healthy();
    store.cluster.admin(0, &["upgrade", "finish"]).success();
    take_the_way_out(&mut store);
}

#[test]
fn a_store_in_the_future_can_be_recovered_salvaged_and_restored_and_then_set_back() {
    let Some(old) = left_in_the_future(options(0)) else { return };
    let (node, repository) = (old.cluster.node(0), scratch_dir());
    run(&mut node.command(&["recover", "--accept-data-loss"])).success();
    run(node.command(&["salvage"]).arg(repository.path())).success();
    let cluster = Cluster::stopped_alone(options(0));
    let key = node.data_dir().join("identity.key");
    run(cluster
        .node(0)
        .command(&["restore", "--accept-data-loss"])
        .arg(repository.path())
        .arg("--identity-key")
        .arg(key))
    .success();

    let mut store = Store { cluster, offset: Duration::ZERO, locked: old.locked.clone() };
    store.restart(Duration::ZERO);
    assert_serves_while_ahead(&store);
    take_the_way_out(&mut store);
    let refusal =
        esker_aws(store.cluster.node(0), &["backup", &repository.path().to_string_lossy()]).failure();
    assert!(refusal.contains("dated in the future") && refusal.contains("-salvaged"), "{refusal}");
}
