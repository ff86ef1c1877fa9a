//! A cluster that Prometheus watches.

use crate::rules::{alerts, read};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Node, Options};
use e2e::payload;
use e2e::prometheus::Prometheus;
use e2e::wait::eventually;
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long an alert may take to fire, on a machine that has other things to do.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// Alerts about the machine on which the test runs: its disk, which all nodes share, and how busy it is.
const OF_THE_MACHINE: [&str; 6] = [
    "EskerDiskNearlyFull",
    "EskerDiskFillsUp",
    "EskerDiskSlow",
    "EskerCommitsSlow",
    "EskerElections",
    "EskerWarning",
];

/// The rules, but for their patience: what is to last for minutes is to last for a second.
fn impatient() -> String {
    let rules = read("alerts.yml");
    let lines = rules.lines().map(|line| match line.split_once("for: ") {
        Some((indent, _)) if indent.trim().is_empty() => format!("{indent}for: 1s\n"),
        _ => format!("{line}\n"),
    });
    lines.collect()
}

/// Whether Prometheus has judged all rules, and none of them has found anything.
fn nothing_to_tell(prometheus: &Prometheus) -> Result<(), String> {
    let rules = prometheus.rules()?;
    let judged = |name: &String| rules.iter().any(|rule| rule["name"] == *name && rule["health"] == "ok");
    let not_judged: Vec<_> = alerts().into_iter().filter(|name| !judged(name)).collect();
    let of_esker = |name: &str| !OF_THE_MACHINE.contains(&name);
    let mut told = prometheus.firing()?;
    told.retain(|labels| labels["alertname"].as_str().is_some_and(of_esker));
    match not_judged.is_empty() && told.is_empty() {
        true => Ok(()),
        false => Err(format!("fire: {told:?}; not judged: {not_judged:?}")),
    }
}

/// A cluster and its Prometheus. Dropping it fails if an alert has not fired that was to.
pub(crate) struct Watched {
    /// Ends before the cluster does.
    pub(crate) prometheus: Prometheus,
    pub(crate) cluster: Cluster,
    /// Alerts that are still to fire.
    awaited: RefCell<BTreeSet<&'static str>>,
}

impl Watched {
    /// Nodes that have served some requests, and of which there is nothing to tell. `awaited` are the alerts
    /// that are to fire.
    pub(crate) async fn start(options: Options, awaited: &[&'static str]) -> Watched {
        let cluster = Cluster::start(options);
        let consoles: Vec<_> = cluster.nodes().iter().map(Node::console).collect();
        let prometheus = Prometheus::start(&consoles, &impatient());
        let awaited = RefCell::new(awaited.iter().copied().collect());
        let watched = Watched { prometheus, cluster, awaited };
        let bucket = Bucket::create(watched.cluster.node(0), State::Unversioned).await;
        for number in 0..20 {
            let key = format!("key-{number}");
            bucket.put(&key, &payload::bytes(number, 40_000)).await;
            bucket.get(&key).await.expect("it was put");
        }
        watched.await_that("every node is up", |prometheus| match prometheus.query("sum(up)")?[..] {
            [ref sum] if sum.value == 3.0 => Ok(()),
            ref other => Err(format!("{other:?}")),
        });
        watched.await_that("nothing to tell", |prometheus| {
            // The gauge of findings may still show the cluster's start.
            watched.cluster.admin(0, &["status"]);
            nothing_to_tell(prometheus)
        });
        watched
    }

    /// Asks Prometheus until there is no reason to wait any more.
    #[track_caller]
    pub(crate) fn await_that<T>(&self, what: &str, check: impl Fn(&Prometheus) -> Result<T, String>) -> T {
        eventually(what, PATIENCE, || check(&self.prometheus)).unwrap_or_else(|why| panic!("{why}"))
    }

    /// Awaits that an alert fires; returns its labels.
    #[track_caller]
    pub(crate) fn await_alert(&self, name: &str) -> Value {
        self.await_alert_with(name, |_| true)
    }

    /// Awaits that an alert fires that names this node.
    #[track_caller]
    pub(crate) fn await_alert_of(&self, name: &str, node: usize) {
        let console = self.cluster.node(node).console().to_string();
        self.await_alert_with(name, |labels| labels["instance"] == console);
    }

    /// Awaits that an alert fires with such labels.
    #[track_caller]
    pub(crate) fn await_alert_with(&self, name: &str, is_it: impl Fn(&Value) -> bool) -> Value {
        let labels = self.await_that(name, |prometheus| {
            let firing = prometheus.firing()?;
            let found = firing.iter().find(|labels| labels["alertname"] == name && is_it(labels)).cloned();
            found.ok_or_else(|| format!("what fires is {firing:?}"))
        });
        self.awaited.borrow_mut().remove(name);
        labels
    }

    /// Awaits that an alert does not fire any more.
    #[track_caller]
    pub(crate) fn await_no_alert(&self, name: &str) {
        self.await_that(&format!("no {name}"), |prometheus| {
            let firing = prometheus.firing()?;
            match firing.iter().any(|labels| labels["alertname"] == name) {
                true => Err(format!("what fires is {firing:?}")),
                false => Ok(()),
            }
        });
    }

    /// The node that leads the metadata group.
    #[track_caller]
    pub(crate) fn leader(&self) -> usize {
        self.await_that("a leader", |_| self.cluster.leader(0))
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        let awaited = self.awaited.borrow();
        assert!(std::thread::panicking() || awaited.is_empty(), "no test awaited {awaited:?}");
    }
}
