//! What an operator should look at, as far as the state of a cluster tells. Pure.

use super::status::{Data, DataDir, Disk, Node, Status, UNREADABLE};
use super::{capacity, disks, index_disks};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_client::format::{bytes, counted};
use std::fmt;
use std::time::Duration;

/// A node that has been silent for longer is told as a problem.
const SILENCE: Duration = Duration::from_secs(10);
/// A group that is busier is near its ceiling. The shipped alert has the same threshold.
const BUSY_MAX: f64 = 0.7;

/// A node, as people are told of it. One that is alone has no address for others.
pub(crate) fn name_of(node: impl fmt::Display, address: &str) -> String {
    if address.is_empty() { format!("node {node}") } else { format!("node {node} ({address})") }
}

/// What needs attention, for people; first what keeps clients from writing. `others` are the addresses at which other nodes
/// were last known.
pub(super) fn problems(status: &Status, others: &[String]) -> Vec<Finding> {
    let mut problems = Vec::from_iter(disks::outage(status));
    problems.extend(of_writes(status));
    problems.extend(
        capacity::problem(status)
            .map(|problem| kinds::STORE_FULL.finding(format!("{problem}. {}", of_garbage(status)))),
    );
    problems.extend(index_disks::problems(status));
    problems.extend(disks::problems(status));
    if status.settings.is_none() {
        problems.push(kinds::NODE_STARTING.finding(of_the_start(others)));
    }
    for group in status.groups.iter().filter(|group| !group.quorum) {
        let buckets = match group.stopped_buckets.join(", ") {
            names if names.is_empty() => names,
            names => format!(", so these buckets are unavailable: {names}"),
        };
        let kind = if group.group == 0 { kinds::NO_QUORUM } else { kinds::GROUP_UNAVAILABLE };
        problems.push(
            kind.finding(format!("group {} has no leader that a majority follows{buckets}", group.group)),
        );
    }
    for group in &status.groups {
        for follower in group.followers.iter().filter(|follower| follower.lost_entries) {
            problems.push(kinds::REPLICA_INCOMPLETE.finding(format!(
                "node {} has lost log entries of group {} that it had acknowledged, and gets them again: check its disk",
                follower.node, group.group
            )));
        }
    }
    for node in taking_part(status).filter(|node| !disks::is_out_of_use(status, &node.address)) {
        if let Some(silent) = node.silent_seconds.filter(|silent| *silent >= SILENCE.as_secs_f64()) {
            problems.push(
                kinds::NODE_DOWN.finding(format!(
                    "{} has not answered for {silent:.0} s",
                    name_of(&node.id, &node.address)
                )),
            );
        }
        if let Some(disk) = &node.disk {
            problems.extend(of_disks(node, disk));
        }
    }
    let Data { placement_groups, under_replicated, repairs, .. } = &status.data;
    if status.settings.is_some() && *placement_groups == 0 {
        problems.push(
            kinds::PLACEMENT_PENDING
                .finding("data has no places yet: the cluster decides that once its storage nodes answer"),
        );
    }
    if *under_replicated > 0 {
        let (one, several) = ("placement group lacks a replica", "placement groups lack a replica");
        problems.push(kinds::UNDER_REPLICATED.finding(counted(*under_replicated, one, several)));
    }
    if let Some(late) = repairs.filter(|late| *late > 0) {
        let (one, several) =
            ("replica is late and waits to be repaired", "replicas are late and wait to be repaired");
        problems.push(kinds::REPLICAS_LATE.finding(counted(late, one, several)));
    }
    problems.extend(status.erasure.iter().flat_map(super::erasure::problems));
    // Before the index records them, only this node's own count is known.
    let unreadable = status.data.unreadable.unwrap_or(status.work.unreadable_blobs);
    if unreadable > 0 {
        let found = counted(unreadable, "blob was found", "blobs were found");
        let next = status.data.unreadable.map(|_| ": bring back missing disks, or run esker accept-loss");
        problems.push(
            kinds::DATA_UNREADABLE.finding(format!("{found} {UNREADABLE}{}", next.unwrap_or_default())),
        );
    }
    problems
}

/// Why deleting data does not help at once.
fn of_garbage(status: &Status) -> String {
    let pending = status.data.garbage_bytes.filter(|pending| *pending > 0);
    let pending = pending.map(|pending| format!(" ({} so far)", bytes(pending))).unwrap_or_default();
    format!("Deleted data{pending} frees its space only after --garbage-grace, and about a minute more")
}

/// Warnings about groups that can't take many more changes a second.
pub(super) fn busy_groups(status: &Status) -> Vec<Finding> {
    let advice = match status.groups.len() {
        1 => "spread the load over new buckets in several groups (esker admin cluster set --groups N)",
        _ => "move some of its load to buckets in other groups (esker admin groups assign BUCKET --to new)",
    };
    let busy = status.groups.iter().filter_map(|group| {
        let percent = 100.0 * group.apply_busy.filter(|share| *share > BUSY_MAX)?;
        Some(kinds::APPLY_BUSY.finding(format!(
            "group {} spends {percent:.0} % of its time applying changes: {advice}",
            group.group
        )))
    });
    busy.collect()
}

fn taking_part(status: &Status) -> impl Iterator<Item = &Node> {
    status.nodes.iter().filter(|node| node.state == "active" || node.state == "draining")
}

/// Full disks, and whether writes fail.
fn of_writes(status: &Status) -> Vec<Finding> {
    // A failed disk has no room either, but freeing some would not help.
    let in_use = taking_part(status).filter(|node| !disks::is_out_of_use(status, &node.address));
    let full = in_use.filter(|node| node.disk.as_ref().is_some_and(|disk| disk.full && !disk.retired));
    let mut problems: Vec<Finding> = full
        .map(|node| {
            let who = name_of(&node.id, &node.address);
            match node.disk.as_ref().is_some_and(|disk| disk.index_full) {
                true => format!(
                    "{who} has room, but the disk with its blob index is full: make room on that disk"
                ),
                false => format!("no disk of {who} has room for data: free space, or add a disk or a node"),
            }
        })
        .map(|text| kinds::DISK_FULL.finding(text))
        .collect();
    let Data { unwritable, placement_groups, .. } = status.data;
    let is_out = |node: &Node| {
        node.is_silent()
            || disks::is_out_of_use(status, &node.address)
            || node.disk.as_ref().is_some_and(|disk| disk.retired)
    };
    let mut storing = taking_part(status).filter(|node| node.disk.is_some() || node.placement_groups > 0);
    if unwritable > 0 && !problems.is_empty() && !storing.any(is_out) {
        // A full disk allocates nothing more, but still fills its open segment.
        problems.push(kinds::WRITES_UNAVAILABLE.finding(format!(
            "{unwritable} of {placement_groups} placement groups have no write quorum with room: their uploads are refused, \
             except those that fit into the index or into space that is already allocated"
        )));
    } else if unwritable > 0 {
        problems.push(kinds::WRITES_UNAVAILABLE.finding(format!(
            "writes fail: for {unwritable} of {placement_groups} placement groups, no majority of the nodes answers and \
             takes data"
        )));
    }
    problems
}

/// What is told by a node that has not heard of its cluster since it started.
fn of_the_start(others: &[String]) -> String {
    let whom = if others.is_empty() { String::new() } else { format!(" ({})", others.join(", ")) };
    format!(
        "this node has just started, and waits for a majority of the metadata nodes{whom}. Nothing is lost: nodes and data \
         are shown once they answer"
    )
}

/// What is wrong with the disks of a node.
fn of_disks(node: &Node, disk: &Disk) -> Vec<Finding> {
    let who = name_of(&node.id, &node.address);
    let mut problems = Vec::new();
    if disk.retired {
        problems.push(kinds::DISK_FAILED.finding(format!("the disk of {who} failed, and takes no data")));
    }
    let several = disk.data_dirs.len() > 1;
    for dir in disk.data_dirs.iter().filter(|_| several) {
        let DataDir { path, state, reason, blobs, .. } = dir;
        // What is left on it is nowhere else on the node, once that has looked everywhere.
        let left = match (disk.lacking, *blobs) {
            (true, blobs) if blobs > 0 => {
                format!("; {} being fetched or copied", counted(blobs, "blob is", "blobs are"))
            }
            (false, blobs) if blobs > 0 => {
                format!(
                    "; {} on no other disk of the node",
                    counted(blobs, "blob of it is", "blobs of it are")
                )
            }
            _ => String::new(),
        };
        match state.as_str() {
            "retired" => problems.push(
                kinds::DISK_FAILED
                    .finding(format!("{path} of {who} failed, and takes no data: {reason}{left}")),
            ),
            "out" => problems
                .push(kinds::DISK_FAILED.finding(format!("{path} of {who} is out of use: {reason}{left}"))),
            "full" if !disk.full => {
                problems.push(kinds::DATA_DIR_FULL.finding(format!("{path} of {who} is full: {reason}")));
            }
            _ => {}
        }
    }
    if disk.lacking {
        problems.push(
            kinds::DISK_RECOVERING
                .finding(format!("{who} is getting back what it had on a disk that failed")),
        );
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::{Follower, Group, ServerDisk, ServerDiskState, Settings};
    use crate::control::testing::texts;

    fn problems(status: &Status, others: &[String]) -> Vec<String> {
        texts(super::problems(status, others))
    }

    #[test]
    fn a_store_without_room_says_that_deleted_data_is_pending() {
        let data = Data { without_room: 1, garbage_bytes: Some(1 << 20), ..Data::default() };
        let text = problems(&Status { data, ..Status::default() }, &[]).concat();
        assert!(text.contains("Deleted data (1.0 MiB so far) frees its space only after"), "{text}");
    }

    #[test]
    fn a_failed_disk_of_several_is_told_with_what_is_only_there() {
        let dir = |path: &str, state: &str, blobs| DataDir {
            path: path.to_owned(),
            state: state.to_owned(),
            reason: "why".to_owned(),
            blobs,
            ..DataDir::default()
        };
        let mut disk =
            Disk { data_dirs: vec![dir("/a", "sound", 9), dir("/b", "out", 7)], ..Disk::default() };
        let node = Node { id: "00a".to_owned(), ..Node::default() };
        assert_eq!(
            texts(of_disks(&node, &disk)),
            ["/b of node 00a is out of use: why; 7 blobs of it are on no other disk of the node"]
        );
        disk.lacking = true;
        disk.data_dirs[1].state = "retired".to_owned();
        let told = texts(of_disks(&node, &disk));
        assert!(told[0].contains("takes no data: why; 7 blobs are being fetched"), "{told:?}");
        assert!(told[1].contains("getting back") && told.len() == 2, "{told:?}");
        disk = Disk { data_dirs: vec![dir("/a", "full", 9)], ..Disk::default() };
        assert!(of_disks(&node, &disk).is_empty(), "a node with one disk says so when it refuses data");
    }

    #[test]
    fn what_needs_attention_is_told() {
        let problems = |status: &Status| problems(status, &[]);
        let data = Data { placement_groups: 1, ..Data::default() };
        let settings = Some(Settings { replicas: 3, voters: 3 });
        let mut status = Status { data, settings, ..Status::default() };
        status.groups = vec![Group { quorum: true, ..Group::default() }];
        let node = Node { id: "00a".to_owned(), state: "active".to_owned(), ..Node::default() };
        status.nodes = vec![Node { silent_seconds: Some(2.0), ..node.clone() }];
        assert_eq!(problems(&status), Vec::<String>::new());

        let disk = Some(Disk { retired: true, ..Disk::default() });
        status.nodes = vec![Node { silent_seconds: Some(12.0), disk, ..node.clone() }];
        status.nodes.push(Node { state: "lost".to_owned(), silent_seconds: Some(99.0), ..node });
        status.groups[0].quorum = false;
        let follower = Follower { node: "00b".to_owned(), lost_entries: true, ..Follower::default() };
        status.groups[0].followers = vec![follower, Follower::default()];
        status.data = Data { under_replicated: 3, repairs: Some(7), ..Data::default() };
        let told = problems(&status);
        for problem in [
            "group 0 has no leader",
            "00b has lost log entries",
            "00a",
            "failed",
            "no places",
            "3 placement groups",
            "7 replicas are late",
        ] {
            assert!(told.iter().any(|told| told.contains(problem)), "{problem}: {told:?}");
        }
        assert_eq!(told.len(), 7, "a lost node is no news: {told:?}");
        let names: Vec<String> = super::problems(&status, &[]).into_iter().map(|it| it.kind).collect();
        assert_eq!(
            names.join(" "),
            "no_quorum replica_incomplete node_down disk_failed placement_pending under_replicated replicas_late"
        );
    }

    #[test]
    fn a_busy_group_is_named_with_advice_that_fits_the_number_of_groups() {
        let warnings = |shares: &[Option<f64>]| {
            let groups = (0u16..).zip(shares).map(|(group, &apply_busy)| Group {
                group,
                apply_busy,
                ..Group::default()
            });
            texts(busy_groups(&Status { groups: groups.collect(), ..Status::default() }))
        };
        assert!(warnings(&[Some(0.69), None]).is_empty());
        assert!(warnings(&[Some(0.71)]).concat().contains("cluster set --groups"));
        let several = warnings(&[Some(0.1), Some(0.85)]).concat();
        assert!(several.starts_with("group 1 spends 85 %") && several.contains("groups assign"), "{several}");
    }

    #[test]
    fn a_full_disk_is_told_first_and_that_writes_fail_next() {
        let node = |id: &str, full| Node {
            id: id.to_owned(),
            state: "active".to_owned(),
            silent_seconds: Some(30.0),
            disk: Some(Disk { full, ..Disk::default() }),
            ..Node::default()
        };
        let data = Data { placement_groups: 128, unwritable: 128, ..Data::default() };
        let settings = Some(Settings { replicas: 3, voters: 3 });
        let nodes = vec![node("00a", false), node("00b", true)];
        let status = Status { data, settings, nodes, ..Status::default() };
        let told = problems(&status, &[]);
        assert!(told[0].contains("no disk of node 00b has room for data"), "{told:?}");
        assert!(told[1].contains("writes fail: for 128 of 128"), "{told:?}");
        let nodes = vec![Node { silent_seconds: None, ..node("00b", true) }];
        let only_full = problems(&Status { nodes, ..status.clone() }, &[]).concat();
        assert!(only_full.contains("already allocated") && !only_full.contains("writes fail"), "{only_full}");
        let disks = vec![ServerDisk {
            state: ServerDiskState::Failed,
            node: Some("00b".to_owned()),
            ..ServerDisk::default()
        }];
        let told = problems(&Status { disks, ..status }, &[]).concat();
        assert!(told.contains("failed") && !told.contains("free space"), "{told}");
    }

    #[test]
    fn a_node_that_started_first_says_whom_it_waits_for_and_that_nothing_is_lost() {
        let status = Status { groups: vec![Group::default()], ..Status::default() };
        let told = problems(&status, &["b:1".to_owned(), "c:1".to_owned()]);
        assert!(told[0].contains("(b:1, c:1)") && told[0].contains("Nothing is lost"), "{told:?}");
        assert!(!told.iter().any(|told| told.contains("no places")), "nobody knows that: {told:?}");
    }
}
