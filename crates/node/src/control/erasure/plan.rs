//! What a code would mean for this cluster: its space, the failures that it survives, and the time to convert. Pure.

use super::stripe_margin;
use crate::control::problems::name_of;
use crate::control::status::{Disk, Node};
use esker_client::api::cluster::erasure::Plan;
use esker_client::format::{bytes, counted};
use esker_cluster::ClusterView;
use esker_cluster::stripe::NodeReport;
use esker_index::query::ErasureStatus;
use esker_index::records::ReportSource;
use esker_types::{Code, ErasureMode, NodeId, NodeRole, NodeState};

/// Plans for `mode`, or else for the current one, with `off` read as `auto`. `nodes` are those of the view, in its order.
///
/// # Errors
/// The size of a node is unknown.
pub(super) fn plan(
    view: &ClusterView,
    rows: &ErasureStatus,
    nodes: &[Node],
    mode: Option<ErasureMode>,
) -> Result<Plan, String> {
    let (settings, topology) = (view.erasure().settings, view.stripe_topology(|_| false));
    let code = match (mode, settings.mode) {
        (Some(ErasureMode::Code(code)), _) | (None, ErasureMode::Code(code)) => Some(code),
        (Some(ErasureMode::Off), _) => None,
        (Some(ErasureMode::Auto) | None, _) => topology.auto_code(),
    };
    let shares = code.map(|code| topology.shares(code));
    let active = active_disks(view, nodes)?;
    let size = |id| active.iter().find(|(other, ..)| *other == id).map(|(.., disk)| own_bytes(disk));
    let raw_bytes: u64 = active.iter().map(|(.., disk)| own_bytes(disk)).sum();
    let replicas = u64::from(view.settings().replicas.get()).min(active.len() as u64).max(1);
    let replicated_bytes = crate::control::redundancy::replicated_bytes(view, size);
    let mut plan = Plan { raw_bytes, replicated_bytes, ..Plan::default() };
    let Some((code, shares)) = code.zip(shares) else {
        plan.usable_bytes = replicated_bytes;
        plan.unusable_bytes = raw_bytes.saturating_sub(replicated_bytes.saturating_mul(replicas));
        if mode != Some(ErasureMode::Off) {
            plan.notes.push(
                "auto keeps replicas, since no code with two parity shards holds more on these nodes"
                    .to_owned(),
            );
            let single = Code::new(2, 1).ok().filter(|code| topology.shares(*code).is_ok());
            plan.notes.extend(single.map(|code| {
                format!("{code} fits, but survives only one failure: esker admin erasure plan {code}")
            }));
        }
        return Ok(plan);
    };
    plan.code = Some(code.to_string());
    let shares = match shares {
        Ok(shares) => shares,
        Err(misfit) => {
            let sizes: Vec<u64> = active.iter().map(|(.., disk)| own_bytes(disk)).collect();
            return Ok(Plan { misfit: Some(misfit.to_string()), notes: vec![preview(code, &sizes)], ..plan });
        }
    };
    plan.usable_bytes = shares.capacity(size);
    plan.unusable_bytes =
        raw_bytes.saturating_sub(plan.usable_bytes.div_ceil(code.data() as u64) * code.width() as u64);
    let holders: Vec<_> = active.iter().map(|(_, node, _)| ((&*node.zone, &*node.host), false)).collect();
    plan.survives = stripe_margin(code.parity(), topology.limits(code), &holders);
    // Short blobs get fewer data shards under any code (erasure 3), and can't be told from those of an earlier code.
    let is_current =
        |other: Code| other == code || (view.code() == Some(code) && other.parity() == code.parity());
    let to_recode: u64 =
        rows.codes.iter().filter(|(other, _)| !is_current(*other)).map(|(_, it)| it.bytes).sum();
    plan.notes = notes(view, code, active.len());
    let short_bytes: u64 = nodes.iter().flat_map(|node| &node.disk).map(|disk| disk.short_bytes).sum();
    if short_bytes > 0 {
        plan.notes.push(format!(
            "the usable space is for large objects; {} in pieces below 256 KiB will stay replicas",
            bytes(short_bytes / replicas)
        ));
    }
    let uncoded = reported_backlog(view, rows).unwrap_or_else(|| {
        let live_bytes: u64 =
            nodes.iter().filter_map(|node| node.disk.as_ref()).map(|disk| disk.live_bytes).sum();
        let shard_bytes: u64 = rows.nodes.iter().map(|(_, tally)| tally.bytes).sum();
        let estimate = live_bytes.saturating_sub(shard_bytes + short_bytes) / replicas;
        let note =
            "the data to convert is an estimate, which includes deleted objects that are not reclaimed yet";
        plan.notes.extend((estimate > 0).then(|| note.to_owned()));
        estimate
    });
    plan.to_convert_bytes = uncoded + to_recode;
    let rate = settings.bytes_per_second.saturating_mul(active.len() as u64);
    plan.convert_seconds = plan.to_convert_bytes.div_ceil(rate.max(1));
    Ok(plan)
}

/// A node's part of its disks' size.
fn own_bytes(disk: &Disk) -> u64 {
    match disk.other_sharers {
        0 => disk.capacity_bytes,
        others => disk.live_bytes + disk.dead_bytes + disk.free_bytes / (others + 1),
    }
}

/// The bytes that nodes have found to code, which leaves out garbage. They look only while there is a code.
fn reported_backlog(view: &ClusterView, rows: &ErasureStatus) -> Option<u64> {
    view.code()?;
    let backlog = |node| {
        let (_, record) = rows.reports.iter().find(|(source, _)| *source == ReportSource::Node(node))?;
        Some(NodeReport::from_record(record).uncoded_bytes)
    };
    view.storage_nodes().into_iter().map(backlog).sum()
}

/// What a code that does not fit nodes of these sizes would give with more of them.
fn preview(code: Code, sizes: &[u64]) -> String {
    let (smallest, times) =
        (sizes.iter().copied().min().unwrap_or(0), code.width() as f64 / code.data() as f64);
    format!(
        "{code} takes {times:.2} times the size of the data, and survives the loss of {}; {} nodes of {} would hold {}",
        counted(code.parity() as u64, "node", "nodes"),
        code.width(),
        bytes(smallest),
        bytes(smallest.saturating_mul(code.data() as u64))
    )
}

fn active_disks<'a>(
    view: &ClusterView,
    nodes: &'a [Node],
) -> Result<Vec<(NodeId, &'a Node, &'a Disk)>, String> {
    let active = view.nodes().iter().zip(nodes).filter(|((_, record), _)| {
        record.state == NodeState::Active && record.info.roles.has(NodeRole::Storage)
    });
    let with_disk = active.map(|((id, _), node)| match &node.disk {
        Some(disk) => Ok((*id, node, disk)),
        None => Err(format!("the size of {} is unknown until it answers", name_of(id, &node.address))),
    });
    with_disk.collect()
}

fn notes(view: &ClusterView, code: Code, nodes: usize) -> Vec<String> {
    let mut notes = Vec::new();
    if code.parity() == 1 {
        notes.push("with one parity shard, a bad sector during a rebuild loses data; it needs --accept-single-parity".to_owned());
    }
    if nodes == code.width() {
        notes.push("no node is spare: while one is down, new data is stored as replicas, and its shards can't be rebuilt".to_owned());
    }
    let (voters, replicas) = (view.settings().voters.get(), view.settings().replicas.get());
    if usize::from(voters / 2) < code.parity() {
        let (kept, needed) = (counted(voters / 2, "failure", "failures"), 2 * code.parity() + 1);
        notes.push(format!("the index keeps serving through only {kept}; to match the code it needs {needed} voters (--voters)"));
    }
    if usize::from(replicas) <= code.parity() {
        let copies = counted(replicas, "replica", "replicas");
        notes.push(format!(
            "objects below 256 KiB keep {copies}, and so survive fewer failures than coded ones (--replicas)"
        ));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::super::testing::{cluster, settings};
    use super::*;
    use crate::control::status::Margin;
    use esker_index::records::ReportRecord;

    fn planned(hosts: &[(&str, u32)], mode: &str) -> Result<Plan, String> {
        let (view, nodes) = cluster(hosts, settings("off"));
        plan(&view, &ErasureStatus::default(), &nodes, mode.parse().ok())
    }

    // erasure 4
    #[test]
    fn a_large_node_beside_small_ones_has_space_that_no_code_can_use() {
        let plan = planned(&[("a", 4), ("b", 4), ("c", 16)], "2+1").unwrap();
        assert_eq!((plan.raw_bytes, plan.usable_bytes, plan.unusable_bytes), (24_000, 8_000, 12_000));
        assert_eq!(plan.survives, Some(Margin { disks: 1, hosts: 1 }));
    }

    // erasure 2
    #[test]
    fn without_a_code_the_plan_is_for_auto() {
        let machines = [("a", 1), ("a", 1), ("b", 1), ("b", 1), ("c", 1), ("c", 1)];
        let plan = planned(&machines, "").unwrap();
        assert_eq!((plan.code.as_deref(), plan.usable_bytes), (Some("4+2"), 4_000));
        assert_eq!(plan.survives, Some(Margin { disks: 2, hosts: 1 }));
        assert!(plan.notes.iter().any(|note| note.contains("5 voters")), "{:?}", plan.notes);
        let three = planned(&machines[1..4], "").unwrap();
        assert!(three.code.is_none() && three.notes[1].contains("2+1 fits"), "{three:?}");
        let wide = planned(&machines[..4], "4+2").unwrap();
        assert!(
            wide.misfit.unwrap().contains("use 2+2") && wide.notes[0].contains("1.50 times"),
            "{:?}",
            wide.notes
        );
    }

    #[test]
    fn garbage_is_not_data_to_convert_once_the_nodes_have_reported() {
        let (view, mut nodes) = cluster(&[("a", 1), ("b", 1), ("c", 1)], settings("2+1"));
        nodes.iter_mut().flat_map(|node| &mut node.disk).for_each(|disk| disk.live_bytes = 500);
        let to_convert = |reporting: u64| {
            let figures = NodeReport { uncoded_bytes: 10, ..NodeReport::default() }.figures();
            let record = ReportRecord { figures, ..ReportRecord::default() };
            let reports = (0..reporting).map(|id| (ReportSource::Node(NodeId(id)), record.clone())).collect();
            let plan =
                plan(&view, &ErasureStatus { reports, ..ErasureStatus::default() }, &nodes, None).unwrap();
            (plan.to_convert_bytes, plan.notes.concat().contains("estimate"))
        };
        assert_eq!((to_convert(3), to_convert(2)), ((30, false), (500, true)));
    }

    #[test]
    fn shared_space_counts_once_and_short_replicas_are_not_converted() {
        let (view, mut nodes) = cluster(&[("a", 3), ("b", 3), ("c", 3)], settings("off"));
        for disk in nodes.iter_mut().flat_map(|node| &mut node.disk) {
            (disk.other_sharers, disk.live_bytes, disk.short_bytes) = (2, 500, 400);
            disk.free_bytes = 1500;
        }
        let plan = plan(&view, &ErasureStatus::default(), &nodes, "2+1".parse().ok()).unwrap();
        assert_eq!((plan.raw_bytes, plan.usable_bytes, plan.to_convert_bytes), (3_000, 2_000, 100));
        assert!(plan.notes.concat().contains("will stay replicas"), "{plan:?}");
    }
}
