//! `--disk`: a process with a node for each disk outlives any of them.

use super::objects::{assert_all_there, fill};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Node, Options, PATIENCE, Reach};
use e2e::http::send;
use e2e::index_files::{corrupt_table, rotate_journal};
use e2e::payload;
use e2e::program::{esker_aws, run};
use e2e::report::by_length;
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, esker, scratch_dir};
use e2e::wait::eventually;
use std::fs;
use std::path::Path;

fn start(cluster: &mut Cluster) {
    cluster.node_mut(0).start();
    cluster.node(0).await_line("Ready", PATIENCE);
}

/// Awaits that the nodes of these disks answer: the process may be ready before they all do.
pub(crate) fn await_answering(cluster: &Cluster, disks: impl Iterator<Item = usize>) {
    for address in disks.map(|disk| cluster.node(0).disk_address(disk)) {
        cluster.await_status(0, "the disk answers", PATIENCE, |status| {
            let answers = status.nodes().iter().any(|node| node.address == address && node.blobs.is_some());
            if answers { Ok(()) } else { Err(status.to_string()) }
        });
    }
}

/// Awaits that a file on a disk exists and passes a check, and returns its text.
#[track_caller]
fn await_file(cluster: &Cluster, disk: usize, name: &str, check: impl Fn(&str) -> bool) -> String {
    let read = || match fs::read_to_string(cluster.node(0).disk(disk).join(name)) {
        Ok(text) if check(&text) => Ok(text),
        other => Err(format!("disk {disk}: {other:?}")),
    };
    eventually(name, PATIENCE, read).expect("the file is written")
}

fn lists_nodes(count: usize) -> impl Fn(&str) -> bool {
    move |known| known.matches("\nnode ").count() == count
}

fn stop(cluster: &mut Cluster) {
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
}

fn is_empty(dir: &Path) -> bool {
    fs::read_dir(dir).expect("a directory").next().is_none()
}

/// The disk of the first process whose node leads.
fn leading_disk(cluster: &Cluster) -> usize {
    cluster.await_status(0, "a disk leads", PATIENCE, |status| {
        let leader = status.leader(0).ok_or("nobody leads")?;
        let at = cluster.node(0).addresses().iter().position(|address| *address == leader);
        at.map(|at| at + 1).ok_or(leader)
    })
}

/// Awaits that no machine has a majority of so many votes or of any group's replicas, as it may at first.
fn await_spread(cluster: &Cluster, votes: usize) {
    cluster.await_status(0, "votes and replicas are spread", PATIENCE, |status| {
        let ids = status.voters(0);
        let voters = status.nodes().into_iter().filter(|node| ids.contains(&node.id));
        let voters: Vec<String> = voters.map(|node| node.address).collect();
        let held = |node: &Node| node.addresses().iter().filter(|address| voters.contains(address)).count();
        let are_spread = voters.len() == votes && cluster.nodes().iter().all(|node| held(node) <= votes / 2);
        if are_spread && status.value()["redundancy"]["without_outage"]["hosts"] == 1 {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn four_disks_form_a_store_that_starts_and_serves_without_any_one_of_them() {
    let mut cluster = Cluster::machine(4);
    cluster.node(0).await_line("Disks: 4 of 4 in use; any 1 may fail", PATIENCE);
    cluster.await_status(0, "three disks vote", PATIENCE, |status| match status.voters(0).len() {
        3 => Ok(()),
        voters => Err(format!("{voters} do")),
    });
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..20).await;
    await_file(&cluster, 2, "known-disks", lists_nodes(4));
    stop(&mut cluster);
    for disk in 1..=by_length(2, 4) {
        let (place, aside) = (cluster.node(0).disk(disk), cluster.node(0).unmount(disk));
        // Half of the time, the mount point is gone as well.
        if disk % 2 == 0 {
            fs::remove_dir(&place).expect("it is empty");
        }
        start(&mut cluster);
        cluster.node(0).await_line(&format!("d{disk} {}", ["has failed", "is empty"][disk % 2]), PATIENCE);
        await_answering(&cluster, (1..=4).filter(|other| *other != disk));
        let written = 20 + 5 * disk as u64;
        fill(&bucket, written - 5..written).await;
        assert_all_there(&cluster, 0, &bucket, 0..written).await;
        assert!(if disk % 2 == 0 { !place.exists() } else { is_empty(&place) }, "disk {disk} was touched");
        stop(&mut cluster);
        fs::rename(aside, place).expect("the disk comes back");
    }
    start(&mut cluster);
    await_answering(&cluster, 1..=4);
    let backup = scratch_dir();
    esker_aws(cluster.node(0), &["backup", &backup.path().to_string_lossy()]).success();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leaders_disk_vanishes_under_writes_that_all_succeed_and_the_last_disk_ends_the_process() {
    let mut cluster = Cluster::machine(3);
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    fill(&bucket, 0..10).await;
    let leader = leading_disk(&cluster);
    fs::remove_dir_all(cluster.node(0).unmount(leader)).expect("the disk is destroyed");
    let has_failed = || cluster.node(0).logs().contains(&format!("d{leader} has failed"));
    let mut written = 10;
    while !has_failed() {
        assert!(written < 5000, "the failure goes unnoticed");
        fill(&bucket, written..written + 1).await;
        written += 1;
    }
    fill(&bucket, written..written + 10).await;
    assert_all_there(&cluster, 0, &bucket, 0..written + 10).await;
    assert_eq!(bucket.rows().await.len() as u64, written + 10, "no write was applied twice");

    for disk in (1..=3).filter(|disk| *disk != leader) {
        cluster.node(0).unmount(disk);
    }
    assert!(!cluster.node_mut(0).await_exit(PATIENCE).success());
    cluster.node(0).await_line("no disk is left", PATIENCE);
}

#[tokio::test(flavor = "multi_thread")]
async fn disks_may_swap_places_and_be_joined_by_a_new_one_and_by_a_cluster_address() {
    let mut cluster = Cluster::machine(4);
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..20).await;
    let id_at = |cluster: &Cluster, disk| {
        let status = cluster.status(0).expect("a status");
        status.active(&cluster.node(0).disk_address(disk)).expect("a node is there").id
    };
    let before = [1, 2].map(|disk| id_at(&cluster, disk));
    cluster.node_mut(0).kill9();
    let (node, aside) = (cluster.node(0), cluster.node(0).unmount(1));
    fs::rename(node.disk(2), node.disk(1)).and_then(|()| fs::rename(aside, node.disk(2))).expect("a swap");
    fs::create_dir(node.disk(5)).expect("a new disk");
    cluster.node_mut(0).set_disks(5);
    start(&mut cluster);
    cluster.await_healthy();
    assert_eq!([2, 1].map(|disk| id_at(&cluster, disk)), before);
    let fifth = cluster.node(0).disk_address(5);
    cluster.await_status(0, "the new disk gets data", PATIENCE, |status| {
        status.active(&fifth).filter(|node| node.blobs > Some(0)).map(drop).ok_or_else(|| status.to_string())
    });

    stop(&mut cluster);
    cluster.node_mut(0).set_reach(Reach::ByOthers);
    start(&mut cluster);
    cluster.await_healthy();
    assert_all_there(&cluster, 0, &bucket, 0..20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_with_and_without_disks_form_one_cluster_that_outlives_any_of_them() {
    let mut cluster = Cluster::stopped(Options::nodes(3).node_per_disk(2)).expect("a cluster");
    cluster.node_mut(2).set_disks(0);
    (0..3).for_each(|index| cluster.node_mut(index).start());
    cluster.await_healthy();
    assert_eq!(cluster.status(2).expect("a status").nodes().len(), 5);
    await_spread(&cluster, 3);
    let bucket = Bucket::create(cluster.node(1), State::Unversioned).await;
    fill(&bucket, 0..20).await;
    cluster.node_mut(0).kill9();
    cluster.await_served(&bucket.name).await;
    fill(&bucket, 20..30).await;
    assert_all_there(&cluster, 2, &bucket, 0..30).await;
    cluster.node_mut(0).start();
    cluster.await_healthy();
    assert_all_there(&cluster, 0, &bucket, 0..30).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_machines_with_two_disks_each_outlive_the_leaders() {
    let mut cluster = Cluster::start(Options::nodes(3).node_per_disk(2));
    await_spread(&cluster, 5);
    let leader = eventually("a leader", PATIENCE, || cluster.leader(0)).expect("there is one");
    let bucket = Bucket::create(cluster.node((leader + 1) % 3), State::Unversioned).await;
    fill(&bucket, 0..20).await;
    cluster.node_mut(leader).kill9();
    cluster.await_served(&bucket.name).await;
    fill(&bucket, 20..30).await;
    assert_all_there(&cluster, (leader + 2) % 3, &bucket, 0..30).await;
}

#[test]
fn generated_root_keys_are_the_same_on_every_disk_after_a_reset_and_on_one_that_comes_later() {
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).node_per_disk(3));
    ["ESKER_ROOT_ACCESS_KEY", "ESKER_ROOT_SECRET_KEY"]
        .iter()
        .for_each(|name| cluster.node_mut(0).clear_env(name));
    start(&mut cluster);
    cluster.node(0).await_line("Root keys were generated", PATIENCE);
    let await_on = |cluster: &Cluster, disk, keys: &str| {
        await_file(cluster, disk, "root-keys.toml", |text| text == keys)
    };
    let first = await_file(&cluster, 1, "root-keys.toml", |_| true);
    for disk in 1..=3 {
        await_on(&cluster, disk, &first);
        await_file(&cluster, disk, "known-disks", lists_nodes(3));
    }
    await_recorded_keys(&cluster, 3);
    stop(&mut cluster);
    run(esker().args(["admin", "root-key", "reset", "--data-dir"]).arg(cluster.node(0).disk(3))).success();
    let keys = await_file(&cluster, 3, "root-keys.toml", |text| text != first);
    start(&mut cluster);
    (1..=3).for_each(|disk| drop(await_on(&cluster, disk, &keys)));
    stop(&mut cluster);
    cluster.node(0).unmount(1);
    fs::create_dir(cluster.node(0).disk(4)).expect("a new disk");
    cluster.node_mut(0).set_disks(4);
    start(&mut cluster);
    await_on(&cluster, 4, &keys);
}

/// Awaits that a disk's node has compared its root keys with the cluster's for the first time.
fn await_recorded_keys(cluster: &Cluster, disk: usize) {
    let path = cluster.node(0).disk(disk).join("root-keys.given");
    eventually("a record of the keys", PATIENCE, || fs::metadata(&path).map_err(|error| error.to_string()))
        .expect("it is written");
}

#[test]
fn a_new_or_returning_disk_does_not_revive_retired_root_keys_that_are_still_in_the_settings() {
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).node_per_disk(1));
    cluster.node_mut(0).set_reach(Reach::ByOthers);
    start(&mut cluster);
    await_recorded_keys(&cluster, 1);
    cluster.admin(0, &["root-key", "reset"]).success();
    cluster.admin(0, &["root-key", "retire", ACCESS_KEY]).success();
    stop(&mut cluster);
    fs::create_dir(cluster.node(0).disk(2)).expect("a new disk");
    cluster.node_mut(0).set_disks(2);
    let starts_without_the_keys = |cluster: &mut Cluster| {
        start(cluster);
        eventually("both disks ignore the keys", PATIENCE, || {
            let lines = cluster.node(0).lines();
            let count = lines.iter().filter(|line| line.contains("settings are ignored")).count();
            if count == 2 { Ok(()) } else { Err(lines.join("\n")) }
        })
        .expect("they do");
        assert!(!cluster.admin(0, &["root-key"]).success().contains(ACCESS_KEY));
    };
    starts_without_the_keys(&mut cluster);
    stop(&mut cluster);
    // The record of a disk that has been away since a start without keys in the settings.
    fs::write(cluster.node(0).disk(2).join("root-keys.given"), "").expect("it is ours");
    starts_without_the_keys(&mut cluster);
}

#[test]
fn a_member_that_is_started_as_a_disk_without_its_cluster_address_keeps_its_format_level() {
    let mut cluster = Cluster::stopped(Options::nodes(2)).expect("a cluster");
    (0..2).for_each(|index| cluster.node_mut(index).start_with(&["--hold-upgrade"]));
    cluster.await_ready();
    cluster.stop();
    let node = cluster.node_mut(0);
    let aside = node.data_dir().with_extension("aside");
    fs::rename(node.data_dir(), &aside).expect("the directory moves");
    fs::create_dir(node.data_dir()).and_then(|()| fs::rename(aside, node.disk(1))).expect("it is a disk");
    let marker = node.disk(1).join("esker.marker");
    let before = fs::read(&marker).expect("a marker");
    node.set_disks(1);
    node.set_reach(Reach::ByClients);
    node.set_belongs(&[]);
    node.start();
    node.await_line("--cluster-address", PATIENCE);
    assert!(fs::read(&marker).expect("a marker") == before);
}

#[test]
fn a_single_disk_that_has_moved_can_still_be_a_data_directory() {
    let mut cluster = Cluster::machine(1);
    await_file(&cluster, 1, "known-disks", lists_nodes(1));
    stop(&mut cluster);
    let known = cluster.node(0).disk(1).join("known-disks");
    let text = fs::read_to_string(&known).expect("a list");
    fs::write(known, text + "/mnt/former\n").expect("it was once mounted elsewhere");
    let node = cluster.node_mut(0);
    let aside = node.data_dir().with_extension("aside");
    fs::rename(node.disk(1), &aside).and_then(|()| fs::rename(aside, node.data_dir())).expect("it moves");
    node.set_disks(0);
    start(&mut cluster);
}

#[test]
fn a_corrupt_index_restarts_only_the_node_of_its_disk() {
    let mut cluster = Cluster::machine(3);
    let body = payload::bytes(1, 16_000);
    send(cluster.node(0), Request::new("PUT", "/photos")).expect_status(200);
    send(cluster.node(0), Request::new("PUT", "/photos/small").body(body.clone())).expect_status(200);
    cluster.await_healthy();
    stop(&mut cluster);
    let disk = cluster.node(0).disk(2);
    let await_flush = rotate_journal(&disk);
    start(&mut cluster);
    await_flush();
    stop(&mut cluster);
    corrupt_table(&disk, &body[..32]);
    start(&mut cluster);
    cluster.node(0).await_line("the index is whole again", PATIENCE);
    cluster.await_healthy();
    assert!(send(cluster.node(0), Request::new("GET", "/photos/small")).body == body);
    let lines = cluster.node(0).lines();
    assert_eq!(lines.iter().filter(|line| *line == "Ready").count(), 1, "the process did not restart");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_becomes_the_first_of_three_disks_and_is_then_refused_on_its_own() {
    let mut cluster = Cluster::alone();
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await;
    fill(&bucket, 0..10).await;
    stop(&mut cluster);
    let node = cluster.node(0);
    let aside = node.data_dir().with_extension("aside");
    fs::rename(node.data_dir(), &aside).expect("the directory moves");
    (1..=3).for_each(|disk| fs::create_dir_all(node.disk(disk)).expect("a new disk"));
    fs::rename(aside, node.disk(1)).expect("it is the first disk");
    cluster.node_mut(0).set_disks(3);
    start(&mut cluster);
    cluster.await_healthy();
    await_file(&cluster, 1, "known-disks", lists_nodes(3));
    stop(&mut cluster);
    let first = cluster.node(0).unmount(1);
    assert!(refusal(&["--data-dir", &first.to_string_lossy()]).contains("give them all with --disk"));
    start(&mut cluster);
    await_answering(&cluster, 2..=3);
    assert_all_there(&cluster, 0, &bucket, 0..10).await;
}

fn refusal(args: &[&str]) -> String {
    let ports = ["server", "--address", "127.0.0.1:0", "--console-address", "127.0.0.1:0"];
    run(esker().args(ports).args(args)).failure()
}

#[test]
fn disks_that_could_split_a_store_or_fail_together_are_refused_and_left_as_they_are() {
    let root = scratch_dir();
    let path = |name: &str| root.path().join(name).display().to_string();
    let refused = |disks: &[String], because: &str| {
        let told = refusal(&["--allow-shared-device", "--disk", &disks.join(",")]);
        assert!(told.contains(because), "{told}");
    };
    let told = refusal(&["--disk", &path("d{1...3}")]);
    assert!(told.contains("same device") && told.contains("--allow-shared-device"), "{told}");
    assert!(is_empty(root.path()));
    fs::create_dir(path("d1")).expect("an empty mount point");
    refused(&[path("d{1...3}")], "only if all disks are empty");
    fs::write(path("file"), "no directory").expect("an unreadable disk");
    refused(&[path("d1"), path("file")], "only if all disks are empty");
    std::os::unix::fs::symlink(path("d1"), path("link")).expect("a link");
    refused(&[path("d1"), path("link")], "same directory");
    assert!(is_empty(&root.path().join("d1")) && !root.path().join("d2").exists());

    let mut stores = [Cluster::machine(1), Cluster::machine(1)];
    stores[0].node(0).await_line("none may fail", PATIENCE);
    stores.iter_mut().for_each(stop);
    refused(&stores.each_ref().map(|store| store.node(0).disk(1).display().to_string()), "different stores");
}
