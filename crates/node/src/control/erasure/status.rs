//! The state of erasure coding for operators, from the index's counters and the reports of nodes and the walk. Pure.

use crate::control::problems::name_of;
use crate::control::status::{Margin, Node, UNREADABLE};
use esker_client::api::cluster::erasure::{Backlog, CodeUsage, Erasure, NodeShards, Run, Walk};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_client::format::counted;
use esker_cluster::ClusterView;
use esker_cluster::planning::LivenessOf;
use esker_cluster::stripe::{NodeReport, WalkReport, current_report};
use esker_index::query::ErasureStatus;
use esker_index::records::{ReportRecord, ReportSource, Tally};
use esker_s3::times::format_iso8601;
use esker_types::{Code, ErasureMode, NodeRole, Timestamp};

/// Stripes are walked daily, so this is overdue.
const WALK_AGE_SECONDS_MAX: u64 = 2 * 86_400;

/// A storage node, with its rows.
struct Holder<'a> {
    node: &'a Node,
    shards: Tally,
    report: NodeReport,
    reported_at: Option<Timestamp>,
}

impl Holder<'_> {
    fn name(&self) -> String {
        name_of(&self.node.id, &self.node.address)
    }

    fn is_given_up(&self) -> bool {
        matches!(self.node.state.as_str(), "lost" | "removed")
    }

    fn misses_pings(&self) -> bool {
        self.node.reachable == Some(false) || self.node.silent_seconds.is_some_and(|silent| silent > 0.0)
    }

    /// From its first missed ping, until it is given up.
    fn is_silent(&self) -> bool {
        self.misses_pings() && !self.is_given_up()
    }

    fn is_full(&self) -> bool {
        self.node.disk.as_ref().is_some_and(|disk| disk.full && !disk.retired)
    }

    /// Why it may hold up a run, its own part or that of others.
    fn obstacle(&self) -> Option<&'static str> {
        match self.node.state.as_str() {
            "lost" => None,
            _ if self.is_silent() => Some("does not answer"),
            _ => self.is_full().then_some("has no room for data"),
        }
    }

    /// Only a node with replicas has any to code.
    fn codes(&self) -> bool {
        self.node.state != "lost" && self.node.placement_groups > 0
    }
}

/// `nodes` are those of the view, in its order.
pub(in crate::control) fn status(
    view: &ClusterView,
    rows: &ErasureStatus,
    nodes: &[Node],
    liveness: &LivenessOf<'_>,
    now: Timestamp,
) -> Erasure {
    let settings = view.erasure().settings;
    let mut holders = holders(view, rows, nodes);
    let walk = report(rows, ReportSource::Walk).map(WalkReport::from_record);
    let run = (settings.run_at != Timestamp(0)).then(|| run(view, &holders, walk.unwrap_or_default()));
    let is_limited = blocked(view).is_none() && run.as_ref().is_none_or(|run| run.finished);
    // The shards of lost stripes stay listed for ever.
    let given_up: u64 =
        holders.iter().filter(|holder| holder.is_given_up()).map(|holder| holder.shards.count).sum();
    let awaits_rebuild = given_up > walk.map_or(0, |walk| walk.abandoned_shards);
    let has_unseen_loss = |holder: &Holder<'_>| {
        let is_missed = holder.is_silent() || holder.is_given_up() && awaits_rebuild;
        is_missed && holder.shards.count > 0 && walk.is_some_and(|it| it.damaged == 0)
    };
    let outdated = !rows.codes.is_empty()
        && (current_report(view, rows, liveness).is_none() || holders.iter().any(has_unseen_loss));
    let mut status = Erasure {
        mode: settings.mode.to_string(),
        code: view.code().map(|code| code.to_string()),
        misfit: misfit(view),
        after_seconds: settings.after.as_secs(),
        bytes_per_second: settings.bytes_per_second,
        paused: settings.paused,
        codes: rows.codes.iter().map(|(code, tally)| code_usage(*code, *tally)).collect(),
        backlog: backlog(&holders, walk.unwrap_or_default(), is_limited.then_some(settings.bytes_per_second)),
        walk: walk.map(|walk| Walk { outdated, ..shown_walk(view, walk, now) }),
        nodes: holders.iter().map(|holder| shown_node(holder, now)).collect(),
        run,
        caveats: Vec::new(),
    };
    let is_unknown =
        |holder: &&Holder<'_>| holder.codes() && (holder.is_silent() || holder.reported_at.is_none());
    if status.code.is_some() {
        status.backlog.unknown_nodes = holders.iter().filter(is_unknown).count() as u64;
    }
    holders.retain(|holder| awaits_rebuild || !holder.is_given_up());
    status.caveats = caveats(&status, &holders);
    status
}

fn report(rows: &ErasureStatus, source: ReportSource) -> Option<&ReportRecord> {
    rows.reports.iter().find(|(other, _)| *other == source).map(|(_, record)| record)
}

fn holders<'a>(view: &ClusterView, rows: &ErasureStatus, nodes: &'a [Node]) -> Vec<Holder<'a>> {
    let holders = view.nodes().iter().zip(nodes).filter_map(|((id, record), node)| {
        let shards = rows.nodes.iter().find(|(other, _)| other == id).map(|(_, tally)| *tally);
        let stores = record.takes_part() && record.info.roles.has(NodeRole::Storage);
        // A lost node's backlog has passed to others.
        let row = report(rows, ReportSource::Node(*id)).filter(|_| stores);
        (stores || shards.is_some()).then(|| Holder {
            node,
            shards: shards.unwrap_or_default(),
            report: row.map(NodeReport::from_record).unwrap_or_default(),
            reported_at: row.map(|row| row.at),
        })
    });
    holders.collect()
}

fn misfit(view: &ClusterView) -> Option<String> {
    match view.erasure().settings.mode {
        _ if view.code().is_some() => None,
        ErasureMode::Off => None,
        ErasureMode::Auto => {
            Some("auto keeps replicas on these nodes; see esker admin erasure plan".to_owned())
        }
        ErasureMode::Code(code) => {
            view.stripe_topology(|_| false).shares(code).err().map(|it| it.to_string())
        }
    }
}

/// Why no data is coded in the background.
pub(super) fn blocked(view: &ClusterView) -> Option<String> {
    let settings = view.erasure().settings;
    if settings.mode == ErasureMode::Off {
        return Some("erasure coding is off; turn it on with esker admin cluster set --erasure".to_owned());
    }
    let paused = || "background coding is paused; continue it with esker job resume coding".to_owned();
    misfit(view).or_else(|| settings.paused.then(paused))
}

fn run(view: &ClusterView, holders: &[Holder<'_>], walk: WalkReport) -> Run {
    let run_at = view.erasure().settings.run_at;
    let is_behind = |holder: &Holder<'_>| holder.codes() && holder.report.finished_run_at < run_at;
    let working = holders.iter().filter(|holder| is_behind(holder) && holder.obstacle().is_none());
    let mut waiting_for: Vec<String> = working.map(Holder::name).collect();
    if walk.finished_run_at < run_at {
        waiting_for.push("the check of all stripes".to_owned());
    }
    // A node that has finished, or has no replicas, may still be needed for the shards of others.
    if !waiting_for.is_empty() || holders.iter().any(is_behind) {
        let hindered = holders.iter().filter_map(|holder| holder.obstacle().map(|why| (holder.name(), why)));
        waiting_for.extend(hindered.map(|(name, why)| format!("{name}, which {why}")));
    }
    let finished = waiting_for.is_empty();
    Run {
        started: format_iso8601(run_at),
        finished,
        waiting_for,
        blocked: blocked(view).filter(|_| !finished),
    }
}

fn code_usage(code: Code, Tally { count, bytes }: Tally) -> CodeUsage {
    let parity_bytes = bytes.div_ceil(code.data() as u64) * code.parity() as u64;
    CodeUsage { code: code.to_string(), stripes: count, bytes, raw_bytes: bytes + parity_bytes }
}

fn backlog(holders: &[Holder<'_>], walk: WalkReport, bytes_per_second: Option<u64>) -> Backlog {
    let sum = |figure: fn(&NodeReport) -> u64| holders.iter().map(|holder| figure(&holder.report)).sum();
    let busiest = holders.iter().map(|holder| holder.report.uncoded_bytes).max().unwrap_or(0);
    Backlog {
        uncoded_blobs: sum(|report| report.uncoded_blobs),
        uncoded_bytes: sum(|report| report.uncoded_bytes),
        surplus_bytes: sum(|report| report.surplus_bytes),
        disputed_blobs: sum(|report| report.disputed_blobs),
        to_recode_bytes: walk.to_recode_bytes,
        to_move_bytes: walk.to_move_bytes,
        seconds_left: bytes_per_second.map(|rate| busiest.div_ceil(rate.max(1))),
        unknown_nodes: 0,
    }
}

fn age_seconds(at: Timestamp, now: Timestamp) -> u64 {
    now.millis().saturating_sub(at.millis()) / 1000
}

fn shown_walk(view: &ClusterView, walk: WalkReport, now: Timestamp) -> Walk {
    let WalkReport { stripes, damaged, without_spare, unavailable, unreadable, misplaced, .. } = walk;
    let count = |figure: u64| usize::try_from(figure).unwrap_or(usize::MAX);
    let margin = Margin { disks: count(walk.node_tolerance), hosts: count(walk.host_tolerance) };
    Walk {
        running: walk.started_at > walk.finished_at,
        age_seconds: (walk.finished_at != Timestamp(0)).then(|| age_seconds(walk.finished_at, now)),
        stripes,
        damaged,
        without_spare,
        unavailable,
        unreadable,
        accepted_losses: walk.accepted_losses,
        misplaced,
        nodes_changed: walk.nodes_digest != view.nodes_digest() || walk.surveyed_at < walk.nodes_changed_at,
        outdated: false,
        margin: (stripes > 0 && unavailable + unreadable == 0).then_some(margin),
    }
}

fn shown_node(holder: &Holder<'_>, now: Timestamp) -> NodeShards {
    NodeShards {
        id: holder.node.id.clone(),
        address: holder.node.address.clone(),
        state: holder.node.state.clone(),
        silent: holder.misses_pings(),
        shards: holder.shards.count,
        shard_bytes: holder.shards.bytes,
        uncoded_bytes: holder.report.uncoded_bytes,
        surplus_bytes: holder.report.surplus_bytes,
        report_age_seconds: holder.reported_at.map(|at| age_seconds(at, now)),
    }
}

/// Reports are written only when they change, so an old or missing one is out of date only if its node is silent.
fn caveats(status: &Erasure, holders: &[Holder<'_>]) -> Vec<String> {
    let mut caveats = Vec::new();
    for holder in holders {
        let name = holder.name();
        if holder.node.state == "lost" {
            caveats.push(format!("{name} was given up: its shards are not all rebuilt yet"));
        } else if holder.is_silent() && (holder.shards.count > 0 || (holder.codes() && status.code.is_some()))
        {
            caveats.push(format!(
                "{name} does not answer: its shards can't be read, and its backlog is out of date"
            ));
        } else if holder.is_full() && status.backlog.seconds_left.is_some_and(|left| left > 0) {
            caveats.push(format!("{name} is full, so coding may stall: delete data, or add disks"));
        }
    }
    match status.walk.as_ref().and_then(|walk| walk.age_seconds) {
        _ if status.codes.is_empty() => {}
        None => caveats.push("the stripes have not been checked yet".to_owned()),
        Some(age) if age > WALK_AGE_SECONDS_MAX => {
            caveats.push(format!(
                "the stripes were last checked {} days ago; see the leader's log",
                age / 86_400
            ));
        }
        Some(_) if status.walk.as_ref().is_some_and(|walk| walk.nodes_changed) => {
            caveats.push("the stripes have not been checked since the nodes changed".to_owned());
        }
        Some(_) => {}
    }
    caveats
}

/// Stripes that have lost redundancy.
pub(in crate::control) fn problems(status: &Erasure) -> Vec<Finding> {
    let mut problems = Vec::new();
    let Walk { damaged, without_spare, unavailable, unreadable, .. } =
        status.walk.clone().filter(|_| !status.codes.is_empty()).unwrap_or_default();
    if unreadable > 0 {
        let found = counted(unreadable, "coded blob was found", "coded blobs were found");
        problems.push(kinds::DATA_UNREADABLE.finding(format!(
            "{found} {UNREADABLE} or enough shards: esker admin erasure verify names the versions"
        )));
    }
    if unavailable > 0 {
        let stripes = counted(unavailable, "stripe has", "stripes have");
        problems.push(kinds::STRIPES_UNAVAILABLE.finding(format!(
            "reads fail: {stripes} too few shards on nodes that answer; bring back nodes or disks"
        )));
    }
    // Lost stripes are never repaired, and must not keep `upgrade check` waiting.
    let readable = damaged.saturating_sub(unreadable + unavailable);
    let without_spare = without_spare.saturating_sub(unavailable);
    if readable > 0 {
        let lacking = counted(readable, "stripe lacks a shard", "stripes lack a shard");
        let spare = (without_spare > 0)
            .then(|| format!(", and {without_spare} would not survive the loss of another"));
        let kind = if spare.is_some() { kinds::NO_SPARE_SHARD } else { kinds::SHARDS_MISSING };
        problems.push(kind.finding(lacking + &spare.unwrap_or_default()));
    }
    problems
}

/// What keeps data from being coded, or spread as its code promises.
pub(in crate::control) fn warnings(status: &Erasure) -> Vec<Finding> {
    let mut warnings = Vec::new();
    if let Some(misfit) = status.misfit.as_ref().filter(|_| status.mode != "auto") {
        warnings.push(kinds::CODE_MISFIT.finding(format!("new data is stored as replicas: {misfit}")));
    }
    if status.paused {
        warnings.push(kinds::CODING_PAUSED.finding("background coding is paused: esker job resume coding"));
    }
    if let Some(walk) = status.walk.as_ref().filter(|walk| walk.misplaced > 0) {
        let stripes = counted(walk.misplaced, "stripe has", "stripes have");
        warnings.push(
            kinds::STRIPES_MISPLACED.finding(format!(
                "{stripes} too many shards on one machine or in one zone to survive its loss"
            )),
        );
    }
    if status.backlog.disputed_blobs > 0 {
        let blobs = counted(status.backlog.disputed_blobs, "blob is", "blobs are");
        warnings.push(kinds::REPLICAS_DISAGREE.finding(format!(
            "{blobs} not coded because the replicas differ or are corrupt: see the nodes' logs"
        )));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::super::testing::{cluster, settings};
    use super::*;
    use crate::control::testing::texts;
    use esker_cluster::background::NodeLiveness;
    use esker_types::{ErasureSettings, NodeId};

    const THREE: [(&str, u32); 3] = [("a", 1), ("b", 1), ("c", 1)];
    const RUN_AT: Timestamp = Timestamp(7);

    fn rows(nodes: &[NodeReport], walk: Option<WalkReport>) -> ErasureStatus {
        let row = |source, figures| (source, ReportRecord { at: Timestamp(1), figures });
        let nodes =
            (0..).zip(nodes).map(|(id, report)| row(ReportSource::Node(NodeId(id)), report.figures()));
        let walk = walk.map(|walk| row(ReportSource::Walk, walk.figures()));
        let codes = vec![("2+1".parse().unwrap(), Tally { count: 4, bytes: 1000 })];
        ErasureStatus { codes, reports: nodes.chain(walk).collect(), ..ErasureStatus::default() }
    }

    #[test]
    fn a_run_ends_when_every_node_and_the_walk_have_finished_this_one() {
        let run = |settings: ErasureSettings, finished: [u64; 4], silent: bool| {
            let (view, mut nodes) = cluster(&THREE, ErasureSettings { run_at: RUN_AT, ..settings });
            nodes[2].reachable = Some(!silent);
            let reports =
                finished.map(|at| NodeReport { finished_run_at: Timestamp(at), ..NodeReport::default() });
            let walk = WalkReport { finished_run_at: Timestamp(finished[3]), ..WalkReport::default() };
            status(&view, &rows(&reports[..3], Some(walk)), &nodes, &|_| None, RUN_AT).run.unwrap()
        };
        let on = settings("2+1");
        assert!(run(on, [7; 4], true).finished);
        assert_eq!(run(on, [7, 6, 7, 7], false).waiting_for, ["node 0000000000000001"]);
        let silent = "node 0000000000000002, which does not answer";
        assert_eq!(run(on, [7, 7, 6, 7], true).waiting_for, [silent]);
        assert_eq!(run(on, [7, 7, 7, 6], true).waiting_for, ["the check of all stripes", silent]);
        let paused = ErasureSettings { paused: true, ..on };
        for (settings, why) in [(paused, "paused"), (settings("off"), "off"), (settings("4+2"), "needs 6")] {
            assert!(run(settings, [6; 4], false).blocked.unwrap().contains(why), "{why}");
        }
    }

    #[test]
    fn an_unfinished_run_names_the_nodes_without_room() {
        let (view, mut nodes) = cluster(&THREE, ErasureSettings { run_at: RUN_AT, ..settings("2+1") });
        nodes[2].disk.as_mut().unwrap().full = true;
        let waiting_for = |finished: [u64; 3]| {
            let reports =
                finished.map(|at| NodeReport { finished_run_at: Timestamp(at), ..NodeReport::default() });
            let walk = WalkReport { finished_run_at: RUN_AT, ..WalkReport::default() };
            status(&view, &rows(&reports, Some(walk)), &nodes, &|_| None, RUN_AT).run.unwrap().waiting_for
        };
        let full = "node 0000000000000002, which has no room for data";
        assert_eq!(waiting_for([7, 7, 6]), [full]);
        assert_eq!(waiting_for([7, 6, 7]), ["node 0000000000000001", full]);
        assert!(waiting_for([7; 3]).is_empty());
    }

    #[test]
    fn a_backlog_comes_with_the_nodes_that_have_no_room_for_it() {
        let (view, mut nodes) = cluster(&THREE, ErasureSettings { bytes_per_second: 10, ..settings("2+1") });
        nodes[2].disk.as_mut().unwrap().full = true;
        let is_noted = |uncoded_bytes| {
            let reports = [NodeReport { uncoded_bytes, ..NodeReport::default() }];
            let found = status(&view, &rows(&reports, None), &nodes, &|_| None, RUN_AT);
            found.caveats.iter().any(|caveat| caveat.starts_with("node 0000000000000002 is full"))
        };
        assert!(is_noted(100) && !is_noted(0));
    }

    #[test]
    fn figures_come_with_what_they_leave_out() {
        let (view, mut nodes) = cluster(&THREE, ErasureSettings { bytes_per_second: 10, ..settings("2+1") });
        nodes[1].silent_seconds = Some(1.0);
        let reports = [30, 50].map(|uncoded_bytes| NodeReport { uncoded_bytes, ..NodeReport::default() });
        let found = status(&view, &rows(&reports, None), &nodes, &|_| None, RUN_AT);
        assert_eq!((found.backlog.uncoded_bytes, found.backlog.seconds_left), (80, Some(5)));
        assert_eq!(found.backlog.unknown_nodes, 2, "one is silent, and one has not reported");
        assert_eq!(found.codes[0].raw_bytes, 1500);
        let [silent, unchecked] = &found.caveats[..] else { panic!("{:?}", found.caveats) };
        assert!(silent.contains("01 does not answer"));
        assert!(unchecked.contains("not been checked"));
    }

    #[test]
    fn counts_are_out_of_date_until_a_survey_has_covered_the_present_nodes() {
        let (view, _) = cluster(&THREE, settings("2+1"));
        let (before, _) = cluster(&[("a", 1), ("b", 1), ("b", 1)], settings("2+1"));
        let has_changed = |seen: &ClusterView, surveyed_at| {
            let walk = WalkReport {
                nodes_digest: seen.nodes_digest(),
                nodes_changed_at: Timestamp(5),
                surveyed_at: Timestamp(surveyed_at),
                ..WalkReport::default()
            };
            shown_walk(&view, walk, RUN_AT).nodes_changed
        };
        assert!(has_changed(&before, 6), "no walk has begun since");
        assert!(has_changed(&view, 4), "the survey is under way");
        assert!(!has_changed(&view, 6));
    }

    #[test]
    fn counts_are_out_of_date_once_a_node_is_down_that_was_up() {
        let (view, nodes) = cluster(&THREE, settings("2+1"));
        let counted_digest = esker_cluster::stripe::health_digest(&view, &rows(&[], None), &|_| None);
        let rows = rows(&[], Some(WalkReport { counted_digest, ..WalkReport::default() }));
        let is_outdated = |disk_failed| {
            let liveness = |_| Some(NodeLiveness { disk_failed, ..NodeLiveness::default() });
            status(&view, &rows, &nodes, &liveness, RUN_AT).walk.unwrap().outdated
        };
        assert!(is_outdated(true) && !is_outdated(false));
    }

    #[test]
    fn accepted_losses_are_counted_and_their_nodes_are_silent_but_not_awaited() {
        let (view, mut nodes) = cluster(&THREE, settings("2+1"));
        (nodes[2].state, nodes[2].reachable) = ("removed".to_owned(), Some(false));
        let found = |abandoned_shards| {
            let rows = |walk| ErasureStatus {
                nodes: vec![(NodeId(2), Tally { count: 4, bytes: 1 })],
                ..rows(&[], walk)
            };
            let counted_digest = esker_cluster::stripe::health_digest(&view, &rows(None), &|_| None);
            let walk =
                WalkReport { counted_digest, abandoned_shards, accepted_losses: 3, ..WalkReport::default() };
            let found = status(&view, &rows(Some(walk)), &nodes, &|_| None, RUN_AT);
            let walk = found.walk.unwrap();
            (walk.accepted_losses, walk.outdated, found.nodes[2].silent)
        };
        assert_eq!([found(4), found(3)], [(3, false, true), (3, true, true)]);
    }

    #[test]
    fn unreachable_stripes_are_not_said_to_survive() {
        let walk = Walk { damaged: 2, without_spare: 2, unavailable: 2, ..Walk::default() };
        let found =
            problems(&Erasure { codes: vec![CodeUsage::default()], walk: Some(walk), ..Erasure::default() });
        assert!(matches!(&found[..], [only] if only.text.starts_with("reads fail: 2 stripes")), "{found:?}");
    }

    #[test]
    fn lost_stripes_are_no_problem_that_waiting_would_solve() {
        let (view, nodes) = cluster(&THREE, settings("2+1"));
        let found = |damaged, without_spare, unreadable| {
            let walk = WalkReport { stripes: 4, damaged, without_spare, unreadable, ..WalkReport::default() };
            texts(problems(&status(&view, &rows(&[], Some(walk)), &nodes, &|_| None, RUN_AT)))
        };
        assert_eq!(found(3, 2, 0), ["3 stripes lack a shard, and 2 would not survive the loss of another"]);
        assert!(matches!(&found(1, 0, 1)[..], [lost] if lost.contains(UNREADABLE)));
    }
}
