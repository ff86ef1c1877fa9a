//! A warning of the status that no other metric shows, while leadership moves.

use crate::alerts::OF_FINDINGS;
use crate::watched::Watched;
use e2e::cluster::Options;
use e2e::program::esker_aws;

const PAUSED: &str = "esker_cluster_findings{kind=\"coding_paused\"} > 0";

/// Awaits that one node reports the warning, and that it is not this one.
fn await_reported_without(watched: &Watched, node: usize) {
    let own = format!("{{instance=\"{}\"}}", watched.cluster.node(node).console());
    let query = format!("({PAUSED}) unless on (instance) up{own}");
    watched.await_that(&query, |prometheus| match prometheus.query(&query)?.len() {
        1 => Ok(()),
        count => Err(format!("{count} series")),
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_warning_raises_an_alert_and_a_new_leader_reports_it_unasked() {
    let mut watched = Watched::start(Options::nodes(3).erasure("2+1"), OF_FINDINGS).await;
    esker_aws(watched.cluster.node(0), &["job", "pause", "coding"]).success();
    watched.await_that(PAUSED, |prometheus| {
        let status = watched.cluster.admin(0, &["status"]);
        if prometheus.query(PAUSED)?.is_empty() { Err(format!("{status:?}")) } else { Ok(()) }
    });
    watched.await_alert_with("EskerWarning", |labels| labels["kind"] == "coding_paused");

    let leader = watched.leader();
    watched.cluster.node_mut(leader).kill9();
    await_reported_without(&watched, leader);
}
