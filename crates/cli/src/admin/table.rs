//! The state of a cluster as people read it.

use crate::format::{align_right, bytes, counted, span, table};
use esker_client::api::cluster::findings::Severity;
use esker_client::api::cluster::status::{Group, Margin, Node, Redundancy, Status};
use esker_client::api::cluster::upgrade::{COMMAND, Upgrade, Upgraded};
use esker_s3::printable::printable;

/// All of it.
pub(super) fn status(status: &Status) -> String {
    let mut text = String::new();
    let mut line = |words: String| {
        text.push_str(&words);
        text.push('\n');
    };
    let lacks_quorum = !status.disks.is_empty() && status.groups.iter().any(|group| !group.quorum);
    let unknown =
        if lacks_quorum { "copies    unknown: the disks have no quorum" } else { UNKNOWN_REDUNDANCY };
    line(status.redundancy.as_ref().map_or_else(|| unknown.to_owned(), redundancy));
    if let Some(forecast) = &status.forecast {
        line(format!("forecast  {forecast}"));
    }
    line(format!("cluster   {}", status.cluster.as_deref().unwrap_or("none")));
    line(format!("answered  by node {}, version {}", status.node, status.version));
    if let Some(settings) = &status.settings {
        let replicas = counted(settings.replicas, "replica", "replicas");
        line(format!("settings  {replicas}, {}", counted(settings.voters, "voter", "voters")));
    }
    if let Some(erasure) = &status.erasure {
        line(format!("erasure   {}", super::erasure::summary(erasure)));
    }
    line(if status.healthy { "health    ok".to_owned() } else { "health    needs attention:".to_owned() });
    findings(status).into_iter().for_each(&mut line);
    if !status.buckets_without_versioning.is_empty() {
        line(unversioned(&status.buckets_without_versioning));
    }
    for note in &status.notes {
        line(format!("note      {note}"));
    }
    if !status.waiting_for_upgrade.is_empty() {
        let waiting = status.waiting_for_upgrade.join(", ");
        line(format!("note      waiting for the upgrade: {waiting}. End it with {COMMAND}"));
    }
    if !status.several_root_keys.is_empty() {
        line(format!(
            "note      root has several pairs of keys: {}. Keep one, and end the others with esker admin root-key retire ID",
            status.several_root_keys.join(", ")
        ));
    }
    line(format!("\n{}", nodes(status).trim_end()));
    if !status.groups.is_empty() {
        line(format!("\n{}", groups(&status.groups)));
    }
    line(format!("\n{}", data(status)));
    if !status.disks.is_empty() {
        line(format!("\n{}", super::disks::list(status)));
    }
    if status.nodes.iter().any(has_several_disks) {
        line(format!("\n{}", disks(&status.nodes)));
    }
    if status.nodes.iter().any(|node| node.disk.is_some()) {
        line(format!("\n{}", scrubbing(&status.nodes)));
    }
    let work = &status.work;
    line(format!(
        "this node has fetched {} ({}) and repaired {} late and {} damaged replicas or shards; {} pending",
        counted(work.pulled_blobs, "blob", "blobs"),
        bytes(work.pulled_bytes),
        work.repairs_done,
        work.damage_repaired,
        work.repairs_pending + work.damage_pending,
    ));
    text
}

/// The problems and then the warnings, each kind followed by its meaning and its remedy.
fn findings(status: &Status) -> Vec<String> {
    let mut lines = Vec::new();
    for (severity, prefix) in [(Severity::Problem, "          - "), (Severity::Warning, "warning   ")] {
        for section in status.sections(severity) {
            lines.extend(section.texts.iter().map(|text| format!("{prefix}{}", printable(text))));
            if let Some(finding) = section.explained_by {
                lines.push(format!("            {}: {}", finding.kind, finding.meaning));
                lines.push(format!("            What to do: {}", finding.remedy));
            }
        }
    }
    lines
}

const UNKNOWN_REDUNDANCY: &str = "copies    unknown: a node or disk is starting, a Raft group has no quorum or did not answer, or the node that answered runs a release before 0.5";

pub(super) fn failures(Margin { disks, hosts }: Margin) -> String {
    format!("{} or {}", counted(disks as u64, "disk", "disks"), counted(hosts as u64, "machine", "machines"))
}

/// What can still fail, and how much more can be stored.
fn redundancy(redundancy: &Redundancy) -> String {
    let Redundancy { copies, metadata_copies, without_outage, without_data_loss, usable_bytes, .. } =
        *redundancy;
    let reads = redundancy.without_read_outage.filter(|reads| Some(*reads) != without_outage);
    let may_fail = match (without_outage, without_data_loss) {
        (_, None) => "nothing: some data has no reachable copy".to_owned(),
        (service, Some(data)) if reads.is_some() => {
            let margin = |margin: Option<Margin>| margin.map_or_else(|| "nothing".to_owned(), failures);
            let writes = match service {
                Some(service) => format!("{} without stopping writes", failures(service)),
                None => "writes are already interrupted".to_owned(),
            };
            format!(
                "{writes}\n          {} without stopping reads\n          {} without losing data",
                margin(reads),
                failures(data)
            )
        }
        (None, Some(data)) => {
            format!("{} without losing data; service is already interrupted", failures(data))
        }
        (Some(service), Some(data)) if service == data => {
            format!("{} without stopping service or losing data", failures(data))
        }
        (Some(service), Some(data)) => {
            format!(
                "{} without stopping service\n          {} without losing data",
                failures(service),
                failures(data)
            )
        }
    };
    let may_fail = [vec![may_fail], redundancy.details()].concat().join("\n          ");
    format!(
        "copies    {copies} of the data and {metadata_copies} of the metadata reachable\nmay fail  {may_fail}\nusable    {} for new objects",
        bytes(usable_bytes)
    )
}

/// Buckets that a line names, of those without versioning.
const NAMES_SHOWN: usize = 5;

/// Where objects are lost when they are overwritten or deleted.
fn unversioned(buckets: &[String]) -> String {
    let names = buckets.iter().take(NAMES_SHOWN).cloned().collect::<Vec<String>>().join(", ");
    let more = match buckets.len().saturating_sub(NAMES_SHOWN) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    format!("note      without versioning, so that overwritten and deleted objects are gone: {names}{more}")
}

/// How far an upgrade has come.
pub(super) fn upgrade(upgrade: &Upgrade) -> String {
    let Upgrade { level, newest_level: newest, hindrances, nodes } = upgrade;
    let mut rows = table(&["NODE", "ADDRESS", "KNOWS LEVEL"]);
    for Upgraded { id, address, newest_level, .. } in nodes {
        let known = newest_level.map_or_else(|| "-".to_owned(), |level| level.to_string());
        rows.add_row(vec![id.clone(), address.clone(), known]);
    }
    align_right(&mut rows, &[2]);
    let next = match (level < newest, hindrances.is_empty()) {
        (false, _) => "the upgrade is finished".to_owned(),
        (true, true) => format!("all nodes support level {newest}: run `{COMMAND}`"),
        (true, false) => {
            format!("the upgrade to level {newest} is blocked:\n  - {}", hindrances.join("\n  - "))
        }
    };
    format!("the data has format level {level}; {next}\n\n{rows}\n")
}

/// Said of a status without nodes, so that it does not read as an empty cluster.
pub(super) const NO_TOPOLOGY: &str =
    "the cluster's nodes and disks are not known yet: this node has not reached a majority since its start";

/// Whether tables need a column for shards.
pub(super) fn may_have_shards(status: &Status) -> bool {
    status.shards_unknown || status.nodes.iter().any(|node| node.shards > 0)
}

/// A node's cell in that column.
pub(super) fn shards(status: &Status, node: &Node) -> String {
    if status.shards_unknown { "unknown".to_owned() } else { node.shards.to_string() }
}

/// The nodes alone.
pub(super) fn nodes(status: &Status) -> String {
    if status.lacks_topology() {
        return format!("{NO_TOPOLOGY}\n");
    }
    let mut header =
        vec!["NODE", "ADDRESS", "STATE", "ROLES", "ZONE", "HOST", "WEIGHT", "SEEN", "GROUPS", "DATA", "FREE"];
    let has_shards = may_have_shards(status);
    header.extend(has_shards.then_some("SHARDS"));
    let mut table = table(&header);
    for node in &status.nodes {
        let mut row = node_row(node);
        row.extend(has_shards.then(|| shards(status, node)));
        table.add_row(row);
    }
    align_right(&mut table, &Vec::from_iter(6..header.len()));
    format!("{table}\n")
}

fn node_row(node: &Node) -> Vec<String> {
    let or_dash = |text: &str| if text.is_empty() { "-".to_owned() } else { text.to_owned() };
    let seen = match node.silent_seconds {
        None => "-".to_owned(),
        Some(_) if !node.is_silent() => "now".to_owned(),
        Some(silent) => format!("{silent:.0} s ago"),
    };
    let size = |of: fn(&esker_client::api::cluster::status::Disk) -> u64| match &node.disk {
        None => "-".to_owned(),
        Some(_) if node.is_silent() => "?".to_owned(),
        Some(disk) => bytes(of(disk)),
    };
    vec![
        node.id.clone(),
        or_dash(&node.address),
        node.state.clone(),
        node.roles.join(","),
        or_dash(&node.zone),
        or_dash(&node.host),
        node.weight.to_string(),
        seen,
        node.placement_groups.to_string(),
        size(|disk| disk.live_bytes),
        node.index_space.map_or_else(|| size(|disk| disk.free_bytes), |space| bytes(space.free_bytes)),
    ]
}

fn groups(groups: &[Group]) -> String {
    let mut table =
        table(&["GROUP", "QUORUM", "LEADER", "TERM", "APPLIED", "MEMBERS", "LATE", "GARBAGE", "BUSY"]);
    for group in groups {
        let or_dash = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), |n| n.to_string());
        table.add_row(vec![
            group.group.to_string(),
            if group.quorum { "yes".to_owned() } else { "NO".to_owned() },
            group.leader.clone().unwrap_or_else(|| "none".to_owned()),
            group.term.to_string(),
            or_dash(group.applied_index),
            members(group),
            or_dash(group.repairs),
            group.garbage_bytes.map_or_else(|| "-".to_owned(), bytes),
            group.apply_busy.map_or_else(|| "-".to_owned(), |share| format!("{:.0} %", 100.0 * share)),
        ]);
    }
    align_right(&mut table, &[3, 4, 6, 7, 8]);
    table.to_string()
}

/// A member of a group that was heard later than this may be gone.
pub(super) const SILENT_SECONDS: f64 = 2.0;

/// Each member, whether it votes, and how far it is behind.
fn members(group: &Group) -> String {
    let told = |node: &String, learner: &str| {
        let follower = group.followers.iter().find(|follower| follower.node == *node);
        let lag = follower.and_then(|follower| follower.lag_entries).filter(|lag| *lag > 0);
        let lag = lag.map(|lag| format!(" (lacks {lag})")).unwrap_or_default();
        // The leader knows only a bound of what a silent member lacks.
        match follower.and_then(|follower| follower.silent_seconds) {
            Some(silent) if silent >= SILENT_SECONDS => format!("{node}{learner} (silent)"),
            _ => format!("{node}{learner}{lag}"),
        }
    };
    let voters = group.voters.iter().map(|node| told(node, ""));
    let learners = group.learners.iter().map(|node| told(node, " learns"));
    voters.chain(learners).collect::<Vec<String>>().join("\n")
}

fn has_several_disks(node: &Node) -> bool {
    node.disk.as_ref().is_some_and(|disk| disk.data_dirs.len() > 1)
}

/// The disks of the nodes that have more than one.
fn disks(nodes: &[Node]) -> String {
    let mut table = table(&["NODE", "DATA DIRECTORY", "STATE", "BLOBS", "DATA", "FREE", "SIZE"]);
    for node in nodes.iter().filter(|node| has_several_disks(node)) {
        for dir in node.disk.iter().flat_map(|disk| &disk.data_dirs) {
            if node.is_silent() {
                table.add_row([node.id.as_str(), dir.path.as_str(), "unknown", "?", "?", "?", "?"]);
                continue;
            }
            let size = |size: u64| if size == 0 { "-".to_owned() } else { bytes(size) };
            table.add_row(vec![
                node.id.clone(),
                dir.path.clone(),
                dir.state.clone(),
                dir.blobs.to_string(),
                bytes(dir.live_bytes),
                if dir.capacity_bytes == 0 { "-".to_owned() } else { bytes(dir.free_bytes) },
                size(dir.capacity_bytes),
            ]);
        }
    }
    align_right(&mut table, &[3, 4, 5, 6]);
    table.to_string()
}

/// What each storage node has read to see whether it is whole.
fn scrubbing(nodes: &[Node]) -> String {
    let mut table = table(&["NODE", "SCRUBBED", "BLOBS", "DAMAGED", "ROUNDS", "NOW AT DATA"]);
    for (node, disk) in nodes.iter().filter_map(|node| Some((node, node.disk.as_ref()?))) {
        let scrub = &disk.scrub;
        let at = scrub.reached_age_seconds.map_or_else(|| "-".to_owned(), |age| format!("{} old", span(age)));
        let (damaged, rounds) = (scrub.damaged.to_string(), scrub.rounds.to_string());
        table.add_row(vec![
            node.id.clone(),
            bytes(scrub.bytes),
            scrub.blobs.to_string(),
            damaged,
            rounds,
            at,
        ]);
    }
    align_right(&mut table, &[1, 2, 3, 4]);
    table.to_string()
}

fn data(status: &Status) -> String {
    if status.lacks_topology() {
        return "data: unknown".to_owned();
    }
    let data = &status.data;
    // Earlier releases count the replicas of silent nodes as present.
    let counted_before = (!status.nodes.iter().any(Node::is_silent)).then_some(data.under_replicated);
    let incomplete = status.redundancy.as_ref().map(|found| found.incomplete_groups).or(counted_before);
    let or_unknown = |number: Option<u64>| number.map_or_else(|| "?".to_owned(), |n| n.to_string());
    format!(
        "data: {}, {} moving, {} to move next, {} without all replicas; late replicas: {}; garbage: {} (entries: {})",
        counted(data.placement_groups, "placement group", "placement groups"),
        data.moving,
        data.to_move,
        or_unknown(incomplete),
        or_unknown(data.repairs),
        data.garbage_bytes.map_or_else(|| "?".to_owned(), bytes),
        or_unknown(data.garbage_entries),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::cluster::kinds::{DELIVERY_FAILING, NODE_DOWN};
    use esker_client::api::cluster::status::{Data, DataDir, Disk, Follower, Scrub, Settings};

    #[test]
    fn a_status_without_redundancy_claims_nothing_about_silent_nodes() {
        let nodes = vec![Node { silent_seconds: Some(20.0), ..Node::default() }];
        let text = status(&Status { nodes, ..Status::default() });
        assert!(text.starts_with("copies    unknown") && text.contains("? without all replicas"), "{text}");
    }

    #[test]
    fn a_status_without_a_topology_does_not_look_like_an_empty_cluster() {
        let unknown = Status::default();
        assert_eq!((nodes(&unknown).trim(), &*data(&unknown)), (NO_TOPOLOGY, "data: unknown"));
    }

    #[test]
    fn each_kind_is_explained_once_and_no_text_adds_a_line() {
        let mut status = Status::default();
        let problems = vec![NODE_DOWN.finding("a"), NODE_DOWN.finding("b\nhealth    ok")];
        status.set_findings(problems, vec![DELIVERY_FAILING.finding("c")]);
        assert_eq!(
            findings(&status),
            [
                "          - a".to_owned(),
                r#"          - "b\nhealth    ok""#.to_owned(),
                format!("            node_down: {}", NODE_DOWN.meaning),
                format!("            What to do: {}", NODE_DOWN.remedy),
                "warning   c".to_owned(),
                format!("            delivery_failing: {}", DELIVERY_FAILING.meaning),
                format!("            What to do: {}", DELIVERY_FAILING.remedy),
            ]
        );
    }

    #[test]
    fn people_see_what_matters() {
        let scrub =
            Scrub { bytes: 2 << 20, reached_age_seconds: Some(2 * 86_400 + 7_000), ..Scrub::default() };
        let dir = |path: &str, state: &str| DataDir {
            path: path.to_owned(),
            state: state.to_owned(),
            ..DataDir::default()
        };
        let data_dirs = vec![dir("/srv/a", "sound"), dir("/srv/b", "retired")];
        let node = Node {
            id: "00000000000000aa".to_owned(),
            address: "a:9100".to_owned(),
            state: "active".to_owned(),
            roles: vec!["metadata".to_owned(), "storage".to_owned()],
            host: "m1".to_owned(),
            weight: 8,
            silent_seconds: Some(0.2),
            placement_groups: 128,
            disk: Some(Disk {
                live_bytes: 3 << 20,
                free_bytes: 5 << 30,
                scrub,
                data_dirs,
                ..Disk::default()
            }),
            ..Node::default()
        };
        let group = Group {
            quorum: true,
            leader: Some(node.id.clone()),
            term: 3,
            voters: vec![node.id.clone()],
            learners: vec!["00000000000000bb".to_owned()],
            followers: vec![Follower {
                node: "00000000000000bb".to_owned(),
                lag_entries: Some(7),
                silent_seconds: None,
                lost_entries: false,
            }],
            applied_index: Some(42),
            apply_busy: Some(0.37),
            repairs: Some(2),
            ..Group::default()
        };
        let told = status(&Status {
            cluster: Some("c0ffee".to_owned()),
            node: node.id.clone(),
            version: "1.2.3".to_owned(),
            problems: vec!["2 replicas are late".to_owned()],
            settings: Some(Settings { replicas: 3, voters: 3 }),
            several_root_keys: ["admin (01)", "root (02)"].map(str::to_owned).to_vec(),
            buckets_without_versioning: ["a", "b", "c", "d", "e", "f", "g"].map(str::to_owned).to_vec(),
            nodes: vec![node],
            groups: vec![group],
            data: Data { placement_groups: 128, to_move: 21, repairs: Some(2), ..Data::default() },
            ..Status::default()
        });
        for words in [
            "cluster   c0ffee",
            "health    needs attention:\n          - 2 replicas are late",
            "deleted objects are gone: a, b, c, d, e and 2 more",
            "admin (01), root (02). Keep one",
            "metadata,storage",
            "now",
            "3.0 MiB",
            "5.0 GiB",
            "/srv/b",
            "retired",
            "00000000000000bb learns (lacks 7)",
            "128 placement groups, 0 moving, 21 to move next",
            "2.0 MiB",
            "2 days old",
            "late replicas: 2",
            "37 %",
        ] {
            assert!(told.contains(words), "{words}\n{told}");
        }
    }

    #[test]
    fn a_silent_member_is_marked_instead_of_showing_a_lag_that_is_unknown() {
        let (node, lag_entries, silent_seconds) = ("b".to_owned(), Some(318), Some(18.0));
        let followers = vec![Follower { node, lag_entries, silent_seconds, ..Follower::default() }];
        let group = Group { voters: vec!["b".to_owned()], followers, ..Group::default() };
        assert_eq!(members(&group), "b (silent)");
    }
}
