//! One server with four `--disk`s, any of which may be destroyed or hang.

use crate::mounts::Image;
use e2e::cluster::{Cluster, Options, PATIENCE, Status};
use e2e::http::metric;
use e2e::load::KeyRing;
use e2e::report::by_length;
use e2e::server::scratch_dir;
use e2e::trial::{Gaps, Trial};
use serde_json::Value;
use std::path::Path;

const DISKS: usize = 4;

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

fn replace(trial: &mut Trial, disk: usize) {
    let path = trial.cluster.node(0).disk(disk).display().to_string();
    trial.cluster.await_status(0, "the disk is accepted", PATIENCE * 3, |_| {
        let done = trial.cluster.admin(0, &["disk", "replace", &path]);
        // Under load, the other disks may be late or electing, and the old node may still be closing its files.
        let transient = ["data that only node", "place yet", "no quorum", "still waits", "being checked"];
        if transient.iter().any(|why| done.stderr.contains(why)) {
            return Err(done.stderr);
        }
        Ok(done.success())
    });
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
        let addresses = trial.cluster.node(0).addresses();
        let leader = trial.cluster.await_status(0, "a disk leads", PATIENCE, |status| {
            let leads = |address: &String| status.leader(0).as_ref() == Some(address);
            addresses.iter().position(leads).ok_or_else(|| status.to_string())
        });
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
fn the_bare_mount_point_of_an_unmounted_disk_does_not_replace_it() {
    let root = scratch_dir();
    let images: Vec<Image> = (1..=3).map(|disk| mount(root.path(), disk)).collect();
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).data(root.path().to_owned()).node_per_disk(3));
    cluster.node_mut(0).forbid_shared_device();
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
