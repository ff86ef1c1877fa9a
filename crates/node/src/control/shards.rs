//! Which changes of nodes their shards allow, and when a server may restart (erasure 21, 30, 38). Pure.

use super::changes::{Intent, Verdict};
use super::status::Status;
use esker_client::format::counted;
use esker_cluster::stripe::{NodeReport, WalkReport};
use esker_cluster::{ClusterView, planning};
use esker_index::query::ErasureStatus;
use esker_index::records::ReportSource;
use esker_rpc::ControlError;
use esker_types::{ErasureMode, NodeId, NodeRole, NodeState};
use std::collections::BTreeSet;

fn shards_on(erasure: &ErasureStatus, node: NodeId) -> u64 {
    erasure.nodes.iter().find(|(holder, _)| *holder == node).map_or(0, |(_, shards)| shards.count)
}

/// Whether a node may be drained: the chosen code must fit the others, and its shards must have somewhere to go, if
/// necessary by recoding. The nodes of `absent` disks can take none.
pub(super) fn drain(
    view: &ClusterView,
    erasure: &ErasureStatus,
    node: NodeId,
    absent: &BTreeSet<NodeId>,
) -> Result<(), ControlError> {
    if view.node(node).is_none_or(|record| !record.info.roles.has(NodeRole::Storage)) {
        return Ok(());
    }
    let refused =
        |why: String| ControlError::Refused(format!("node {node} can't be drained: without it, {why}"));
    let after = Intent::Drain(node).applied_to(view);
    let topology = after.stripe_topology(|other| absent.contains(&other));
    let mut codes = Vec::new();
    if let ErasureMode::Code(code) = view.erasure().settings.mode {
        codes.push(code);
    }
    let has_shards = shards_on(erasure, node) > 0;
    for (old, _) in erasure.codes.iter().filter(|_| has_shards) {
        let successor = topology.shares(*old).err().and_then(|_| planning::successor(&after, *old));
        codes.push(successor.unwrap_or(*old));
    }
    for code in codes {
        if let Err(misfit) = topology.shares(code) {
            let command = misfit.alternative().map(|code| {
                let consent = if code.parity() == 1 { " --accept-single-parity" } else { "" };
                format!(". To recode: esker admin cluster set --erasure {code}{consent}")
            });
            return Err(refused(format!("the erasure code {misfit}{}", command.unwrap_or_default())));
        }
        if has_shards && topology.choose(code, |_| Some(0)).is_none() {
            return Err(refused(format!(
                "too few working disks are left for the erasure code {code}. Bring back or replace the failed and missing \
                 disks first (esker admin disk list), or add a disk"
            )));
        }
    }
    Ok(())
}

/// Whether a draining node has shards, and all are of stripes whose loss an operator has accepted. Some can never be moved, so the
/// node leaves as a lost one does (erasure 38). `walk` is the current report.
pub(super) fn holds_only_losses(
    view: &ClusterView,
    erasure: &ErasureStatus,
    walk: &WalkReport,
    node: NodeId,
) -> bool {
    let is_draining = |id| view.node(id).is_some_and(|record| record.state == NodeState::Draining);
    // The report has one sum for all draining nodes.
    let left: u64 =
        erasure.nodes.iter().filter(|(id, _)| is_draining(*id)).map(|(_, shards)| shards.count).sum();
    let is_settled = walk.started_at <= walk.finished_at
        && walk.nodes_digest == view.nodes_digest()
        && walk.unreadable == 0;
    is_draining(node) && shards_on(erasure, node) > 0 && is_settled && left == walk.stuck_shards
}

/// Whether a node may be removed. The index checks this again, since an upload may still commit a shard.
pub(super) fn remove(erasure: &ErasureStatus, node: NodeId, verdict: Verdict) -> Result<(), ControlError> {
    let (shards, walk) = (shards_on(erasure, node), WalkReport::of(erasure));
    // Lost stripes may name a removed node for good.
    if shards == 0 || verdict == Verdict::Done {
        return Ok(());
    }
    let remedy = if walk.started_at <= walk.finished_at && shards <= walk.stuck_shards {
        "shards of lost stripes can't always be moved. If these stay, run esker accept-loss, and try again after the next check \
         of the stripes (esker admin erasure status)"
    } else {
        "try again when they have moved (esker admin erasure status)"
    };
    Err(ControlError::Refused(format!(
        "node {node} still holds {}: {remedy}",
        counted(shards, "shard", "shards")
    )))
}

/// Adds the nodes' shards to a status, and what stripes mean for a restart. `erasure` is none if the index did not answer.
pub(super) fn complete(status: &mut Status, erasure: Option<&ErasureStatus>) {
    let Some(erasure) = erasure else {
        status.restart_hindrances.push("it is not known whether stripes lack shards".to_owned());
        return;
    };
    for (holder, shards) in &erasure.nodes {
        let id = holder.to_string();
        status.nodes.iter_mut().filter(|node| node.id == id).for_each(|node| node.shards = shards.count);
    }
    if erasure.codes.is_empty() {
        return;
    }
    let report = WalkReport::of(erasure);
    let is_walk_wanted = erasure.reports.iter().any(|(source, record)| {
        *source != ReportSource::Walk && NodeReport::from_record(record).walk_wanted_at > report.started_at
    });
    status.stripes_on_one_server = report.on_one_server;
    if !report.is_surveyed() || report.stripes == 0 || is_walk_wanted {
        status.restart_hindrances.push("stripes are being checked for missing shards".to_owned());
    } else if report.restart_blockers > 0 {
        status.restart_hindrances.push(format!(
            "restarting a server would leave {} unreadable, until shards are rebuilt or moved",
            counted(report.restart_blockers, "stripe", "stripes")
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::Node;
    use esker_index::records::{ErasureRecord, ReportRecord, Tally};
    use esker_rpc::testing::sample;
    use esker_types::{ErasureSettings, Timestamp};

    const REMOVAL: Verdict = Verdict::Propose(NodeState::Removed);

    /// Stripes of these codes, with seven shards on node 1.
    fn stripes(codes: &[&str]) -> ErasureStatus {
        let tally = Tally { count: 7, bytes: 7 << 20 };
        ErasureStatus {
            nodes: codes.iter().take(1).map(|_| (NodeId(1), tally)).collect(),
            codes: codes.iter().map(|code| (code.parse().unwrap(), tally)).collect(),
            ..ErasureStatus::default()
        }
    }

    fn cluster(machines: u64, mode: &str) -> ClusterView {
        let node = |id: u64| sample::node(id, NodeState::Active, &format!("{id}:1"), &id.to_string());
        let topology = sample::topology((1..=machines).map(node), []);
        let settings = ErasureSettings { mode: mode.parse().unwrap(), ..ErasureSettings::default() };
        ClusterView::with_erasure(topology, ErasureRecord { settings, ever_on: true })
    }

    /// Why node 1 of so many machines may not be drained; empty if it may.
    fn refusal(machines: u64, mode: &str, codes: &[&str], absent: &[u64]) -> String {
        let view = cluster(machines, mode);
        let absent = absent.iter().copied().map(NodeId).collect();
        drain(&view, &stripes(codes), NodeId(1), &absent)
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    }

    #[test]
    fn a_drain_needs_a_code_that_fits_the_other_nodes() {
        assert_eq!(refusal(7, "4+2", &["4+2"], &[]), "");
        for (mode, codes) in [("4+2", &["4+2"][..]), ("4+2", &[]), ("off", &["2+2", "4+2"])] {
            let why = refusal(6, mode, codes, &[]);
            assert!(why.contains("but the cluster has 5") && why.ends_with("--erasure 3+2"), "{why}");
        }
        assert_eq!(refusal(6, "3+2", &["4+2"], &[]), "", "the stripes are recoded");
        assert_eq!(refusal(6, "auto", &["4+2"], &[]), "");
        assert_eq!(refusal(4, "auto", &["2+2"], &[]), "", "to three copies");
        assert_eq!(refusal(3, "off", &[], &[]), "");
        assert!(refusal(7, "4+2", &["4+2"], &[2]).contains("too few working disks"));
        assert_eq!(refusal(7, "4+2", &["4+2"], &[1]), "", "a failed disk itself may be drained");
    }

    #[test]
    fn only_accepted_losses_are_left_behind_on_a_draining_node() {
        let view = Intent::Drain(NodeId(1)).applied_to(&cluster(7, "4+2"));
        let leaves = |walk| holds_only_losses(&view, &stripes(&["4+2"]), &walk, NodeId(1));
        let walk = WalkReport { stuck_shards: 7, nodes_digest: view.nodes_digest(), ..WalkReport::default() };
        assert!(leaves(walk));
        assert!(!leaves(WalkReport { unreadable: 1, ..walk }), "a loss is not accepted");
        assert!(!leaves(WalkReport { stuck_shards: 6, ..walk }), "a shard is still needed");
        assert!(!leaves(WalkReport { started_at: Timestamp(1), ..walk }), "the walk is under way");
        assert!(!leaves(WalkReport { nodes_digest: 0, ..walk }), "it counted another drain");
    }

    #[test]
    fn a_drain_that_lost_stripes_hold_up_names_the_way_out() {
        let names_it = |stuck_shards, started_at| {
            let walk =
                WalkReport { stuck_shards, started_at, finished_at: Timestamp(2), ..WalkReport::default() };
            let reports =
                vec![(ReportSource::Walk, ReportRecord { at: started_at, figures: walk.figures() })];
            let refusal =
                remove(&ErasureStatus { reports, ..stripes(&["4+2"]) }, NodeId(1), REMOVAL).unwrap_err();
            refusal.to_string().contains("accept-loss")
        };
        assert!(names_it(7, Timestamp(1)));
        assert!(!names_it(6, Timestamp(1)), "another shard is still to move");
        assert!(!names_it(7, Timestamp(3)), "the walk may still copy them");
    }

    #[test]
    fn a_node_leaves_only_when_it_has_no_shards() {
        assert!(
            remove(&stripes(&["4+2"]), NodeId(1), REMOVAL)
                .unwrap_err()
                .to_string()
                .contains("still holds 7 shards")
        );
        assert_eq!(remove(&stripes(&["4+2"]), NodeId(2), REMOVAL), Ok(()));
        assert_eq!(remove(&stripes(&["4+2"]), NodeId(1), Verdict::Done), Ok(()), "it was removed already");
    }

    #[test]
    fn a_restart_waits_for_a_current_count_and_for_repairs_but_not_for_more_machines() {
        let status = |walk: WalkReport, wanted_at: u64| {
            let node = NodeReport { walk_wanted_at: Timestamp(wanted_at), ..NodeReport::default() };
            let reports =
                [(ReportSource::Walk, walk.figures()), (ReportSource::Node(NodeId(1)), node.figures())];
            let reports =
                reports.map(|(source, figures)| (source, ReportRecord { at: Timestamp(9), figures }));
            let nodes = vec![Node { id: NodeId(1).to_string(), ..Node::default() }];
            let mut status = Status { nodes, ..Status::default() };
            complete(&mut status, Some(&ErasureStatus { reports: reports.to_vec(), ..stripes(&["2+1"]) }));
            status
        };
        let waits = |walk, wanted_at| status(walk, wanted_at).restart_hindrances.concat();
        let good =
            WalkReport { started_at: Timestamp(5), counted_digest: 1, stripes: 7, ..WalkReport::default() };
        assert_eq!((waits(good, 4), status(good, 0).nodes[0].shards), (String::new(), 7));
        assert!(waits(WalkReport { restart_blockers: 2, ..good }, 0).contains("2 stripes unreadable"));
        assert!(waits(WalkReport { counted_digest: 0, ..good }, 0).contains("being checked"));
        assert_eq!(waits(WalkReport { started_at: Timestamp(7), ..good }, 0), "", "a retry");
        assert!(waits(good, 8).contains("being checked"));
        let one_machine = status(WalkReport { on_one_server: 7, ..good }, 0);
        assert_eq!((one_machine.restart_hindrances.len(), one_machine.stripes_on_one_server), (0, 7));
    }
}
