//! One server with four `--disk`s, and with index disks or without, any of which may be destroyed or hang.

use crate::mounts::Image;
use e2e::cluster::{Cluster, Options, PATIENCE, Status};
use e2e::http::metric;
use e2e::load::KeyRing;
use e2e::program::run;
use e2e::report::by_length;
use e2e::server::scratch_dir;
use e2e::trial::{Gaps, Trial};
use serde_json::Value;
use std::path::Path;

const DISKS: usize = 4;
const INDEX_DISKS: usize = 3;

/// An empty file system for a disk; 1 is the first.
fn mount(root: &Path, disk: usize) -> Image {
    Image::sized(root.join(format!("node-1/d{disk}")), by_length(2 << 30, 16 << 30))
}

fn machine(root: &Path) -> Options {
    Options::nodes(1).data(root.to_owned()).node_per_disk(DISKS)
}

fn listed<'a>(status: &'a Status, address: &str) -> &'a Value {
    let mut disks = status.value()["disks"].as_array().into_iter().flatten();
    disks.find(|disk| disk["address"] == address).unwrap_or(&Value::Null)
}

/// Awaits that three disks vote, all of which run.
fn await_three_voters(trial: &Trial) {
    trial.cluster.await_status(0, "three running disks vote", PATIENCE, |status| {
        let (voters, addresses) = (status.voters(0), trial.cluster.node(0).addresses());
        let disks = addresses.iter().map(|address| listed(status, address));
        let voting = disks
            .filter(|disk| disk["state"] == "running" && voters.iter().any(|voter| disk["node"] == *voter));
        if (voters.len(), voting.count()) == (3, 3) { Ok(()) } else { Err(status.to_string()) }
    });
}

/// Awaits that a disk is reported as failed, with the remedy, and that its vote has moved. Returns why it failed.
fn await_failed(trial: &Trial, disk: usize) -> String {
    let address = trial.cluster.node(0).disk_address(disk);
    let reason = trial.cluster.await_status(0, "the disk has failed", PATIENCE * 2, |status| {
        let (disk, remedy) = (listed(status, &address), format!("esker admin disk replace {address}"));
        match disk["state"] == "failed" && status.problems().iter().any(|problem| problem.ends_with(&remedy))
        {
            true => Ok(disk["reason"].to_string()),
            false => Err(format!("{disk} {:?}", status.problems())),
        }
    });
    await_three_voters(trial);
    reason
}

/// The first status that lists a disk as failed must not count it, although its node has hardly been silent.
fn check_first_report(trial: &Trial, disk: usize) {
    let address = trial.cluster.node(0).disk_address(disk);
    trial.cluster.await_status(0, "the disk is listed as failed", PATIENCE * 2, |status| {
        let (disk, redundancy) = (listed(status, &address), &status.value()["redundancy"]);
        if disk["state"] != "failed" || redundancy.is_null() {
            return Err(status.to_string());
        }
        let is_placed = status.active(&address).is_some_and(|node| node.placement_groups > 0);
        let margin = redundancy.get("without_outage").expect("a margin, or null if writes fail");
        assert!(!is_placed || margin.is_null() || margin["disks"] == 0, "{status}");
        Ok(())
    });
}

/// Awaits that a disk is in at least one placement group, or in none.
fn await_placed(trial: &Trial, disk: usize, is_placed: bool) {
    let address = trial.cluster.node(0).disk_address(disk);
    trial.cluster.await_status(0, "its replicas have moved", PATIENCE * 3, |status| {
        match status.active(&address).map(|node| node.placement_groups) {
            Some(groups) if (groups > 0) == is_placed => Ok(()),
            groups => Err(format!("{groups:?} placement groups: {:?}", status.problems())),
        }
    });
}

fn accept(cluster: &Cluster, disk: usize) {
    let path = cluster.node(0).disk(disk).display().to_string();
    cluster.await_status(0, "the disk is accepted", PATIENCE * 3, |_| {
        let done = cluster.admin(0, &["disk", "replace", &path]);
        // Under load, the other disks may be late or electing, and the old node may still be closing its files.
        let transient = ["data that only node", "place yet", "no quorum", "still waits", "being checked"];
        if transient.iter().any(|why| done.stderr.contains(why)) {
            return Err(done.stderr);
        }
        Ok(done.success())
    });
}

fn replace(trial: &mut Trial, disk: usize) {
    accept(&trial.cluster, disk);
    trial.await_whole();
    await_placed(trial, disk, true);
    await_three_voters(trial);
}

fn finish(trial: Trial) {
    assert!(!trial.cluster.node(0).has_ended(), "{}", trial.cluster.node(0).logs());
    trial.finish();
}

#[test]
fn each_of_four_disks_is_destroyed_in_turn_and_replaced_without_a_restart() {
    let root = scratch_dir();
    let mut images: Vec<Image> = (1..=DISKS).map(|disk| mount(root.path(), disk)).collect();
    let mut trial = Trial::start_coded(
        "four disks at 2+2, each destroyed in turn",
        // By default all would be coded on arrival, and nothing in the background.
        machine(root.path()).erasure("off"),
        KeyRing::Present,
        "2+2",
    );
    await_three_voters(&trial);
    let mut gaps = Vec::new();
    // Three rounds have each kind of failure and of replacement, and destroy more disks than the code has parity.
    for round in 0..by_length(3, 3 * DISKS) {
        let (disk, image) = (round % DISKS + 1, images.remove(0));
        let failed = trial.now();
        if round % 3 == 2 {
            image.become_read_only();
        } else {
            image.shut_down();
        }
        check_first_report(&trial, disk);
        gaps.push(trial.gap_since(failed));
        await_failed(&trial, disk);
        // The others are replaced while their data is still being rebuilt.
        if round % 5 == 0 {
            await_placed(&trial, disk, false);
            trial.calm(10);
        }
        drop(image);
        images.push(mount(root.path(), disk));
        replace(&mut trial, disk);
    }
    assert!(metric(trial.cluster.node(0), "esker_erasure_shards_rebuilt_total") > 0);
    trial.note(&format!("a disk destroyed, {}", Gaps::distribution(&gaps)));
    finish(trial);
}

#[test]
fn a_disk_that_hangs_is_given_up_by_its_server_and_used_again_once_it_answers() {
    let root = scratch_dir();
    let images: Vec<Image> = (1..=DISKS).map(|disk| mount(root.path(), disk)).collect();
    let mut trial = Trial::start("four disks, one of which hangs", machine(root.path()));
    trial.await_writes(100);
    await_three_voters(&trial);
    for round in 0..by_length(1, 4) {
        let leader = leading_disk(&trial) - 1;
        let (at, whose) =
            if round % 2 == 0 { (leader, "the leader's") } else { ((leader + 1) % DISKS, "another") };
        let since = trial.now();
        let frozen = images[at].freeze();
        let reason = await_failed(&trial, at + 1);
        assert!(reason.contains("did not answer"), "{reason}");
        trial.await_served_since(trial.now());
        trial.note(&format!("{whose} disk hangs: {}", trial.gap_since(since)));
        drop(frozen);
        replace(&mut trial, at + 1);
    }
    finish(trial);
}

#[test]
fn the_bare_mount_point_of_an_unmounted_disk_neither_founds_a_store_nor_replaces_the_disk() {
    let root = scratch_dir();
    let images: Vec<Image> = (1..=3).map(|disk| mount(root.path(), disk)).collect();
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).data(root.path().to_owned()).node_per_disk(3));
    cluster.node_mut(0).forbid_shared_device();
    images[2].unmount();
    let told = run(&mut cluster.node(0).command(&["server"])).failure();
    assert!(told.contains("d3 can't be used: no disk seems to be mounted"), "{told}");
    images[2].mount();
    cluster.node_mut(0).start();
    cluster.await_healthy();
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
    images[2].unmount();
    cluster.node_mut(0).start();

    let address = cluster.node(0).disk_address(3);
    cluster.await_status(0, "the mount point is refused", PATIENCE, |_| {
        let done = cluster.admin(0, &["disk", "replace", &address]);
        assert_ne!(done.code, Some(0), "{}", done.stdout);
        if done.stderr.contains("Mount the old disk or a new one") { Ok(()) } else { Err(done.stderr) }
    });
    assert_eq!(std::fs::read_dir(&images[2].at).expect("a directory").count(), 0);

    let _new = mount(root.path(), 3);
    cluster.await_status(0, "a mounted disk is accepted", PATIENCE, |_| {
        let done = cluster.admin(0, &["disk", "replace", &address]);
        if done.code == Some(0) { Ok(()) } else { Err(done.stderr) }
    });
    cluster.await_healthy();
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
}

/// Awaits that these index disks have failed, and that all data disks run without them. No data disk may fail meanwhile.
fn await_reindexed(cluster: &Cluster, lost: &[usize]) {
    let node = cluster.node(0);
    cluster.await_status(0, "the blob indexes have moved", PATIENCE * 3, |status| {
        let of = |disk| listed(status, &node.disk_address(disk));
        assert!((1..=DISKS).all(|disk| of(disk)["state"] != "failed"), "{}", status.value()["disks"]);
        let has_moved = |disk: &Value| {
            disk["state"] == "running" && lost.iter().all(|lost| disk["blob_index"] != of(*lost)["path"])
        };
        match lost.iter().all(|lost| of(*lost)["state"] == "failed") && (1..=DISKS).map(of).all(has_moved) {
            true => Ok(()),
            false => Err(status.value()["disks"].to_string()),
        }
    });
}

fn leading_disk(trial: &Trial) -> usize {
    let addresses = trial.cluster.node(0).addresses();
    trial.cluster.await_status(0, "a disk leads", PATIENCE, |status| {
        let leads = |address: &String| status.leader(0).as_ref() == Some(address);
        addresses.iter().position(leads).map(|at| at + 1).ok_or_else(|| status.to_string())
    })
}

fn index_disk_of(trial: &Trial, data_disk: usize) -> usize {
    trial.cluster.await_status(0, "an index disk has the blob index", PATIENCE, |status| {
        let of = |disk| listed(status, &trial.cluster.node(0).disk_address(disk));
        let has_it = |disk: &usize| of(*disk)["path"] == of(data_disk)["blob_index"];
        (DISKS + 1..=DISKS + INDEX_DISKS).find(has_it).ok_or_else(|| status.to_string())
    })
}

fn restart(trial: &mut Trial) {
    trial.kill(0);
    trial.revive(0);
}

#[test]
#[ignore = "only with --long: the cluster tests lose index disks without load"]
fn index_disks_and_data_disks_are_destroyed_and_replaced_between_kills() {
    let root = scratch_dir();
    let mut images: Vec<Image> = (1..=DISKS + INDEX_DISKS).map(|disk| mount(root.path(), disk)).collect();
    let options = machine(root.path()).index_disks(INDEX_DISKS).erasure("off");
    let mut trial = Trial::start_in_groups(
        "three index disks and four data disks",
        options,
        KeyRing::Present,
        "2+2",
        Some(2),
    );
    trial.follow_changes();
    for round in 0..by_length(2, 6) {
        let data_disk = round % DISKS + 1;
        // A replacement may lead without holding any blob index.
        let index_disk = if round % 2 == 0 { leading_disk(&trial) } else { index_disk_of(&trial, data_disk) };
        let since = trial.now();
        if round % 2 == 0 {
            images[index_disk - 1].shut_down();
        } else {
            images[index_disk - 1].become_read_only();
            // While blob indexes are moving.
            trial.cluster.node(0).await_line("its index disk is out of use", PATIENCE);
            trial.kill(0);
            trial.cluster.node_mut(0).start();
            trial.expect_up(0);
        }
        await_reindexed(&trial.cluster, &[index_disk]);
        trial.note(&format!("an index disk destroyed: {}", trial.gap_since(since)));
        images[data_disk - 1].shut_down();
        trial.cluster.node(0).await_line(&format!("d{data_disk} has failed"), PATIENCE);
        trial.await_writes(20);
        for disk in [index_disk, data_disk] {
            drop(images.remove(disk - 1));
            images.insert(disk - 1, mount(root.path(), disk));
            accept(&trial.cluster, disk);
        }
        trial.await_whole();
        await_three_voters(&trial);
        // This may move blob indexes to the replacement.
        restart(&mut trial);
    }
    finish(trial);
}

#[test]
#[ignore = "only with --long: a hang takes half a minute to count"]
fn an_index_disk_that_hangs_is_given_up_without_its_data_disks() {
    let root = scratch_dir();
    let images: Vec<Image> = (1..=DISKS + INDEX_DISKS).map(|disk| mount(root.path(), disk)).collect();
    let mut trial = Trial::start("an index disk hangs", machine(root.path()).index_disks(INDEX_DISKS));
    trial.await_writes(100);
    let (disk, since) = (leading_disk(&trial), trial.now());
    let frozen = images[disk - 1].freeze();
    await_reindexed(&trial.cluster, &[disk]);
    trial.await_served_since(trial.now());
    trial.note(&trial.gap_since(since).to_string());
    // The nodes that hung wake up beside their successors.
    drop(frozen);
    accept(&trial.cluster, disk);
    trial.await_whole();
    await_three_voters(&trial);
    restart(&mut trial);
    finish(trial);
}

#[test]
#[ignore = "only with --long: a hang takes half a minute to count"]
fn data_disks_outlive_an_index_disk_that_hangs_as_they_move_to_it() {
    let root = scratch_dir();
    let images: Vec<Image> = (1..=DISKS + 2).map(|disk| mount(root.path(), disk)).collect();
    let cluster = Cluster::start(machine(root.path()).index_disks(2));
    let _frozen = images[DISKS].freeze();
    images[DISKS + 1].shut_down();
    await_reindexed(&cluster, &[DISKS + 1, DISKS + 2]);
}
