//! The gauges that show the status to alert rules. Only the leader of group 0 collects it, so their cost does not multiply
//! with the nodes.

use super::node::{Member, NodeControl};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds::{self, KINDS};
use esker_metric::{label, label_of};
use esker_types::GroupId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

esker_metric::catalogue! {
    /// What needs attention, and how much room the store has left.
    pub const METRICS;

    FINDINGS = gauge("esker_cluster_findings",
        "Problems and warnings of the status, on the leader of group 0; other nodes count only that they are starting or have met another store")
        .by(&[label("kind"), label_of("severity", &["problem", "warning"])]);
    pub(super) FULL_WITHIN = gauge("esker_cluster_full_within_seconds",
        "Time until the data disks or an index disk are full, rounded up to days; 0 without a forecast or growth, and on nodes that don't lead group 0");
    pub(super) REBUILD_ROOM_SHORT = gauge("esker_cluster_rebuild_room_short",
        "1 on the leader of group 0 while the room to rebuild a failed disk or machine is gone, or will be with 10 % more data");
    pub(super) INDEX_USED = gauge("esker_metadata_disk_used_ratio",
        "Used share of an index disk, or of the disk of a metadata node without the storage role; 1 once only its reserve is left");
}

/// Between two statuses that the leader collects unasked. The alerts that depend on them wait longer.
const STATUS_INTERVAL: Duration = Duration::from_secs(300);
/// Between two checks whether this node leads, which send nothing.
const LEADER_INTERVAL: Duration = Duration::from_secs(5);

/// One node's share of the gauge of findings, which the nodes of a process have in common. Dropping it takes the share back, so
/// a node that stops leaves nothing stale.
#[derive(Default)]
pub(crate) struct FindingShare(Vec<Finding>);

impl FindingShare {
    /// The share of a node that is not a member yet.
    pub(crate) fn starting() -> FindingShare {
        let mut share = FindingShare::default();
        share.replace(vec![kinds::NODE_STARTING.finding("")]);
        share
    }

    fn replace(&mut self, findings: Vec<Finding>) {
        for kind in KINDS {
            let count = |all: &[Finding]| all.iter().filter(|it| it.kind == kind.name).count() as f64;
            metrics::gauge!(FINDINGS, "kind" => kind.name, "severity" => kind.severity.name())
                .increment(count(&findings) - count(&self.0));
        }
        self.0 = findings;
    }
}

impl Drop for FindingShare {
    fn drop(&mut self) {
        self.replace(Vec::new());
    }
}

impl NodeControl {
    /// Keeps the gauges current until it is dropped. A new leader collects a status at once, and any that an operator asks for
    /// counts, too.
    pub(crate) async fn watch_findings(self: Arc<Self>) {
        let Ok(member) = self.member() else { return };
        let (mut share, mut latest) = (FindingShare::default(), member.report.latest_findings());
        let mut due = Instant::now();
        loop {
            let _ = timeout(LEADER_INTERVAL, latest.changed()).await;
            if !member.report.metadata().leads(GroupId::DIRECTORY) {
                share.replace(unknown_to_leader(member));
                due = Instant::now();
                continue;
            }
            if due <= Instant::now() {
                self.own_status(member).await;
                due = Instant::now() + STATUS_INTERVAL;
            }
            share.replace(latest.borrow_and_update().clone());
        }
    }
}

/// What only this node may know. A corrupt index has a gauge of its own.
fn unknown_to_leader(member: &Member) -> Vec<Finding> {
    let mut findings = member.rivals.problems();
    findings.extend(member.views.latest().is_none().then(|| kinds::NODE_STARTING.finding("")));
    findings
}
