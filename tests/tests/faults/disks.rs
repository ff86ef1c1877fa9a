//! Nodes with several disks, of which one fails or fills up.

use crate::mounts::Image;
use e2e::cluster::{Options, PATIENCE, Status};
use e2e::http;
use e2e::server::scratch_dir;
use e2e::small_disk::SmallDisk;
use e2e::trial::Trial;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Who is asked about the others.
const ASKED: usize = 0;
/// The nodes whose disks are harmed.
const FIRST: usize = 1;
const SECOND: usize = 2;

/// The second data directory of a node, as the cluster will call it.
fn second_dir(root: &Path, index: usize) -> PathBuf {
    root.join(format!("node-{}-disk-1", index + 1))
}

/// What a status says of a node's data.
fn disk(status: &Status, address: &str) -> Value {
    let nodes = status.value()["nodes"].as_array().into_iter().flatten();
    nodes.into_iter().find(|node| node["address"] == address).map_or(Value::Null, |node| node["disk"].clone())
}

/// Awaits that a node's second disk has blobs; how many.
fn await_blobs(trial: &Trial, node: usize) -> u64 {
    let address = trial.cluster.node(node).cluster_address();
    trial.cluster.await_status(ASKED, "blobs on both disks", PATIENCE, |status| {
        let blobs = disk(status, &address)["data_dirs"][1]["blobs"].as_u64();
        blobs.filter(|blobs| *blobs > 20).ok_or_else(|| format!("{blobs:?}"))
    })
}

/// Awaits that a node's second disk is in this state, for this reason, and told as a problem; what is said of the node.
fn await_state(trial: &Trial, node: usize, state: &str, because: &str) -> Value {
    let address = trial.cluster.node(node).cluster_address();
    trial.cluster.await_status(ASKED, state, PATIENCE * 3, |status| {
        let disk = disk(status, &address);
        let dir = &disk["data_dirs"][1];
        let known = dir["reason"].as_str().is_some_and(|reason| reason.contains(because));
        let path = dir["path"].as_str().unwrap_or("none");
        let told = status.problems().iter().any(|problem| problem.contains(path));
        match dir["state"] == state && known && told {
            true => Ok(disk),
            false => Err(format!("{:?} {disk:#}", status.problems())),
        }
    })
}

/// Awaits that all that was on a node's second disk is elsewhere, on that node too.
fn await_repaired(trial: &Trial, node: usize) {
    let address = trial.cluster.node(node).cluster_address();
    trial.cluster.await_status(ASKED, "all is repaired", PATIENCE * 3, |status| {
        let disk = disk(status, &address);
        let numbers = ["moving", "under_replicated", "repairs"].map(|name| status.data(name));
        match disk["lacking"] == false && disk["data_dirs"][1]["blobs"] == 0 && numbers == [Some(0); 3] {
            true => Ok(()),
            false => Err(format!("{numbers:?} {disk:#}")),
        }
    });
}

/// A node serves, and tells in all ways that its second disk takes no data.
fn check_told(trial: &Trial, index: usize, state: &str, (in_use, full): (u64, u64)) {
    let node = trial.cluster.node(index);
    assert!(!node.has_ended(), "{}", node.logs());
    let ready = node.ready_text().expect("the node serves on");
    let told: Value = serde_json::from_str(&ready).expect("JSON");
    let dir = node.disk_dir(1).display().to_string();
    let remarked = told["remarks"][0].as_str().is_some_and(|remark| remark.contains(&dir));
    assert!(told["status"] == "ok" && remarked, "{ready}");
    let metrics = http::metrics(node);
    let system = node.data_dir().display().to_string();
    for (name, disk, value) in [
        ("esker_storage_disk_in_use", &system, 1),
        ("esker_storage_disk_full", &system, 0),
        ("esker_storage_disk_in_use", &dir, in_use),
        ("esker_storage_disk_full", &dir, full),
    ] {
        let line = format!("{name}{{disk=\"{disk}\"}} {value}\n");
        assert!(metrics.contains(&line), "{line}{metrics}");
    }
    let table = trial.cluster.admin(ASKED, &["status"]).stdout;
    let row = table.lines().find(|line| line.contains(&dir) && line.contains(state));
    assert!(row.is_some(), "{dir} {state}: {table}");
}

#[test]
#[ignore = "only with --long: disk_nodes makes a disk read-only, and space fills one"]
fn a_data_disk_that_becomes_read_only_or_full_takes_no_data_and_all_goes_on() {
    let root = scratch_dir();
    let options = Options::nodes(3).data(root.path().to_owned()).disks(1);
    // As small as the second disks, so that these get their share of the data.
    let _systems = [FIRST, SECOND].map(|index| SmallDisk::of_node(root.path(), index));
    let read_only = Image::new(second_dir(root.path(), FIRST));
    let full = SmallDisk::at(&second_dir(root.path(), SECOND));
    let mut trial = Trial::start("three nodes with two disks each, one read-only and one full", options);
    trial.await_writes(300);
    let before = [FIRST, SECOND].map(|node| await_blobs(&trial, node));

    let harmed = trial.now();
    full.fill(4 << 20);
    read_only.become_read_only();
    let gap = trial.gap_since(harmed);
    trial.note(&format!("a data disk read-only and another full, with {before:?} blobs: {gap}"));
    // What was on the first is repaired; what is on the second stays there, and counts.
    await_state(&trial, FIRST, "retired", "ead-only file system");
    await_repaired(&trial, FIRST);
    let kept = await_state(&trial, SECOND, "full", "reserved");
    trial.await_writes(200);
    trial.calm(10);
    check_told(&trial, FIRST, "retired", (0, 0));
    check_told(&trial, SECOND, "full", (1, 1));
    // What is told of a node's disks is a little old.
    let address = trial.cluster.node(SECOND).cluster_address();
    let blobs = |disk: &Value, at: usize| disk["data_dirs"][at]["blobs"].as_u64().expect("a number");
    let later = trial.cluster.await_status(ASKED, "new data on the other disk", PATIENCE, |status| {
        let disk = disk(status, &address);
        let has_more = disk["data_dirs"][0]["blobs"].as_u64() > Some(blobs(&kept, 0));
        if has_more { Ok(disk) } else { Err(format!("{kept:#} {disk:#}")) }
    });
    assert!(blobs(&kept, 1) >= before[1] && blobs(&later, 1) <= blobs(&kept, 1), "{kept:#} {later:#}");

    // Space is all that the full one needs; the other is used again when its node starts.
    full.empty();
    trial.kill(FIRST);
    read_only.remount();
    trial.revive(FIRST);
    trial.calm(10);
    let judged = trial.finish();
    judged.await_replicated(FIRST);
    judged.read_all_through(FIRST);
}

#[test]
fn a_data_disk_that_fails_is_taken_out_and_replaced_and_what_it_had_is_repaired() {
    let root = scratch_dir();
    let options = Options::nodes(3).data(root.path().to_owned()).disks(1);
    let _system = SmallDisk::of_node(root.path(), FIRST);
    let mount = Image::new(second_dir(root.path(), FIRST));
    let mut trial = Trial::start("three nodes with two disks each, a disk that fails", options);
    trial.await_writes(300);
    let there = await_blobs(&trial, FIRST);

    let failed = trial.now();
    mount.shut_down();
    let gap = trial.gap_since(failed);
    trial.note(&format!("a data disk with {there} blobs failed: {gap}"));
    await_state(&trial, FIRST, "retired", "error");
    await_repaired(&trial, FIRST);
    trial.await_writes(200);
    check_told(&trial, FIRST, "retired", (0, 0));

    // The disk is not there at the next start: what was written since the failure is all on the other one.
    trial.kill(FIRST);
    mount.unmount();
    trial.cluster.node_mut(FIRST).start();
    await_state(&trial, FIRST, "out", "empty");
    await_repaired(&trial, FIRST);
    trial.expect_up(FIRST);
    trial.await_served_since(trial.now());
    let left = std::fs::read_dir(&mount.at).expect("it is ours").count();
    assert_eq!(left, 0, "nothing is written where a disk is to be mounted");

    // A new one takes its place.
    let address = trial.cluster.node(FIRST).cluster_address();
    let replaced = ["--replace-data-dir".to_owned(), mount.at.display().to_string()];
    trial.cluster.node_mut(FIRST).add_args(&replaced);
    for _ in 0..2 {
        // The first start tells of the disk that was replaced; when all is made up for, the second forgets it.
        trial.kill(FIRST);
        trial.cluster.node_mut(FIRST).start();
        trial.cluster.await_status(ASKED, "all is there", PATIENCE * 3, |status| {
            match disk(status, &address) {
                disk if disk["lacking"] == false && disk["data_dirs"][1]["state"] == "sound" => Ok(()),
                disk => Err(format!("{disk:#}")),
            }
        });
    }
    trial.await_whole();
    trial.calm(10);
    let mut judged = trial.finish();
    judged.await_replicated(FIRST);
    judged.read_all_without_each_other(FIRST);
}
