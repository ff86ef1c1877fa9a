//! Which disks hold the index, with `--index-disk` and without.

use super::disks::await_answering;
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::digest::sha256_hex;
use e2e::index_files::{corrupt_table, rotate_journal};
use e2e::program::{esker_aws, run};
use e2e::server::{esker, scratch_dir};
use e2e::wait::eventually;
use e2e::{contents, http, payload, sdk};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

/// Kept in the index, replicated, and coded.
const SIZES: [usize; 3] = [1_000, 40_000, 600_000];

type Versions = Vec<(String, Vec<u8>)>;

fn server(data_disks: usize, index_disks: usize) -> Cluster {
    let mut cluster =
        Cluster::stopped_alone(Options::nodes(0).node_per_disk(data_disks).index_disks(index_disks));
    cluster.node_mut(0).start();
    cluster.await_healthy();
    cluster
}

async fn write(bucket: &Bucket) -> Versions {
    let mut versions = Versions::new();
    for (seed, size) in (0..24).zip(SIZES.into_iter().cycle()) {
        let body = payload::bytes(seed, size);
        versions.push((bucket.put_id("key", &body).await, body));
    }
    versions
}

async fn assert_readable(bucket: &Bucket, versions: &Versions) {
    for (id, body) in versions {
        assert!(bucket.get_version("key", id).await.as_ref() == Some(body), "version {id}");
    }
}

/// All files below a directory, and when they were written.
fn files(dir: &Path) -> BTreeMap<PathBuf, SystemTime> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        match entry.metadata() {
            Ok(file) if file.is_file() => drop(found.insert(entry.path(), file.modified().expect("a time"))),
            _ => found.extend(files(&entry.path())),
        }
    }
    found
}

fn disks_with(node: &Node, folder: &str) -> Vec<usize> {
    (1..=node.addresses().len()).filter(|disk| !files(&node.disk(*disk).join(folder)).is_empty()).collect()
}

/// Awaits that so many disks of a lone server have a log, and that they are the voters.
#[track_caller]
fn await_holders(cluster: &Cluster, count: usize) -> Vec<usize> {
    cluster.await_status(0, "only voters hold the index", PATIENCE, |status| {
        let (holders, voters) = (disks_with(cluster.node(0), "wal"), status.voters(0));
        let votes = |disk: &usize| {
            status.active(&cluster.node(0).disk_address(*disk)).is_some_and(|it| voters.contains(&it.id))
        };
        match holders.len() == count && voters.len() == count && holders.iter().all(votes) {
            true => Ok(holders),
            false => Err(format!("{holders:?} have a log: {status}")),
        }
    })
}

#[track_caller]
fn await_no_repairs(cluster: &Cluster) {
    cluster.await_status(0, "no repair is pending", PATIENCE, |status| {
        let is_done = status.healthy() && status.value()["groups"][0]["repairs"] == 0;
        if is_done { Ok(()) } else { Err(status.to_string()) }
    });
}

/// Awaits that these data disks run, and that none of them uses a lost index disk.
#[track_caller]
fn await_reindexed(cluster: &Cluster, disks: &[usize], lost: usize) {
    let path = |disk: usize| cluster.node(0).disk(disk).display().to_string();
    cluster.await_status(0, "the blob indexes have moved", PATIENCE, |status| {
        let listed = status.value()["disks"].as_array().cloned().unwrap_or_default();
        let runs = |disk: &usize| {
            listed.iter().any(|it| {
                it["path"] == path(*disk) && it["state"] == "running" && it["blob_index"] != path(lost)
            })
        };
        if disks.iter().all(runs) { Ok(()) } else { Err(status.to_string()) }
    });
    await_answering(cluster, disks.iter().copied());
}

fn destroy(node: &Node, disk: usize) {
    let aside = node.unmount(disk);
    eventually("the disk is destroyed", PATIENCE, || {
        fs::remove_dir_all(&aside).map_err(|error| error.to_string())
    })
    .expect("it is");
}

/// Repeats an operator's command until it is accepted.
#[track_caller]
fn insist(cluster: &Cluster, args: &[&str]) {
    let accepted = eventually(&args.join(" "), PATIENCE, || {
        let done = cluster.admin(0, args);
        if done.code == Some(0) { Ok(()) } else { Err(done.stderr) }
    });
    accepted.expect("it is accepted");
}

#[track_caller]
fn stop(cluster: &mut Cluster) {
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
}

#[track_caller]
fn start(cluster: &mut Cluster) {
    cluster.node_mut(0).start();
    cluster.await_healthy();
}

/// Drains and removes a disk, and awaits that the data disks have recorded that.
fn remove(cluster: &Cluster, disk: usize, data_disks: usize) {
    let node = cluster.node(0);
    insist(cluster, &["disk", "drain", &node.disk_address(disk)]);
    insist(cluster, &["node", "remove", &node.disk_address(disk)]);
    await_reindexed(cluster, &Vec::from_iter(1..=data_disks), disk);
    let forgotten = eventually("the node is forgotten", PATIENCE, || {
        let mut lists = (1..=data_disks).flat_map(|at| fs::read_to_string(node.disk(at).join("known-disks")));
        lists.find(|list| list.contains(&format!(" {}\n", node.disk(disk).display()))).map_or(Ok(()), Err)
    });
    forgotten.expect("it is");
}

async fn survives(index_disk: usize, data_disks: [usize; 2]) {
    let cluster = server(6, 3);
    let (node, bucket) = (cluster.node(0), Bucket::create(cluster.node(0), State::Enabled).await);
    assert_eq!(
        [disks_with(node, "wal"), disks_with(node, "kv"), disks_with(node, "blob-indexes")],
        [[7, 8, 9]; 3]
    );
    assert_eq!(disks_with(node, "segments"), [1, 2, 3, 4, 5, 6]);
    let versions = write(&bucket).await;
    cluster.await_erasure(0, "stripes at 4+2", |status| status["codes"][0]["code"] == "4+2");
    await_no_repairs(&cluster);

    let lost = [index_disk, data_disks[0], data_disks[1]];
    lost.into_iter().for_each(|disk| destroy(node, disk));
    lost.into_iter().for_each(|disk| drop(node.await_line(&format!("d{disk} has failed"), PATIENCE)));
    await_reindexed(&cluster, &(1..=6).filter(|disk| !lost.contains(disk)).collect::<Vec<_>>(), index_disk);
    cluster.await_served(&bucket.name).await;
    assert_readable(&bucket, &versions).await;

    insist(&cluster, &["disk", "replace", &node.disk_address(index_disk)]);
    assert_eq!(await_holders(&cluster, 3), [7, 8, 9]);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_version_outlives_an_index_disk_and_two_data_disks() {
    survives(7, [2, 5]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: every_version_outlives_an_index_disk_and_two_data_disks tries one choice"]
async fn every_version_outlives_any_index_disk_and_any_two_data_disks() {
    for index_disk in 7..=9 {
        for first in 1..=6 {
            for second in first + 1..=6 {
                survives(index_disk, [first, second]).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_adopts_one_index_disk_and_then_three_without_moving_data() {
    let mut cluster = server(4, 0);
    cluster.set_groups(2);
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let versions = write(&bucket).await;
    await_no_repairs(&cluster);
    for index_disks in [&[5][..], &[5, 6, 7]] {
        let node = cluster.node_mut(0);
        assert!(node.stop().success(), "{}", node.logs());
        let before = files(&node.disk(1).join("segments")).pop_first().expect("a segment");
        index_disks.iter().for_each(|disk| fs::create_dir_all(node.disk(*disk)).expect("a new disk"));
        node.set_index_disks(index_disks.len());
        node.start();
        assert_eq!(await_holders(&cluster, index_disks.len()), index_disks);
        cluster.await_healthy();
        assert_readable(&bucket, &versions).await;
        assert_eq!(files(&cluster.node(0).disk(1).join("segments")).pop_first(), Some(before));
    }
    assert_eq!(disks_with(cluster.node(0), "kv"), [5, 6, 7]);

    let node = cluster.node_mut(0);
    node.kill9();
    for (data_disks, index_disks, because) in [
        (4, 0, "none of these disks holds the index"),
        (3, 3, "d4 is a data disk"),
        (5, 2, "d5 is an index disk"),
    ] {
        node.set_disks(data_disks);
        node.set_index_disks(index_disks);
        let refusal = run(&mut node.command(&["server"])).failure();
        assert!(refusal.contains(because), "{refusal}");
    }
    node.set_disks(4);
    let refusal = run(node.command(&["server"]).arg("--index-disk").arg(node.disk(77))).failure();
    assert!(refusal.contains("the new index disk"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_index_disks_a_disk_that_gave_up_the_index_takes_it_again_when_a_holder_fails() {
    let mut cluster = server(5, 0);
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let versions = write(&bucket).await;
    let holders = await_holders(&cluster, 3);
    await_no_repairs(&cluster);
    for disk in &holders[..2] {
        destroy(cluster.node(0), *disk);
        await_holders(&cluster, 3);
    }
    cluster.node_mut(0).kill9();
    cluster.node_mut(0).start();
    await_answering(&cluster, await_holders(&cluster, 3).into_iter());
    cluster.await_served(&bucket.name).await;
    assert_readable(&bucket, &versions).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the other tests of this file show which disks have a log"]
async fn small_puts_touch_only_the_holders_of_the_index_however_many_disks_there_are() {
    const PUTS: u64 = 200;
    for (data_disks, index_disks, copies) in [(6, 3, 3), (24, 3, 3), (6, 0, 5), (24, 0, 5)] {
        let cluster = server(data_disks, index_disks);
        let (node, bucket) = (cluster.node(0), Bucket::create(cluster.node(0), State::Enabled).await);
        let holders = await_holders(&cluster, copies);
        cluster.await_settled(0);
        let others = || {
            (1..=data_disks).filter(|disk| !holders.contains(disk)).flat_map(|disk| files(&node.disk(disk)))
        };
        let syncs = || {
            ["wal", "storage"]
                .map(|part| http::metric(node, &format!("esker_{part}_fsync_duration_seconds_count")))
        };
        // The first rounds may overlap with the last writes of the start.
        for round in 1.. {
            let (files_before, before) = (others().collect::<Vec<_>>(), syncs());
            for number in 0..PUTS {
                bucket.put(&number.to_string(), &payload::bytes(number, 4096)).await;
            }
            let (written, after) =
                (others().filter(|file| !files_before.contains(file)).collect::<Vec<_>>(), syncs());
            let (log, segments) = (after[0] - before[0], after[1] - before[1]);
            println!("{data_disks} data disks, {index_disks} index disks: {log} syncs for {PUTS} PUTs");
            if written.is_empty()
                && segments == 0
                && (PUTS..=copies as u64 * (PUTS + PUTS / 20)).contains(&log)
            {
                break;
            }
            assert!(round < 5, "{log} syncs of logs, {segments} of segments, and {written:?} were written");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: every_version_outlives_an_index_disk_and_two_data_disks loses one on a lone server"]
async fn three_servers_with_one_index_disk_each_serve_all_data_disks_without_one_of_them() {
    let mut cluster = Cluster::start(Options::nodes(3).node_per_disk(2).index_disks(1));
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let mut versions = write(&bucket).await;
    destroy(cluster.node(0), 3);
    await_reindexed(&cluster, &[1, 2], 3);
    cluster.await_served(&bucket.name).await;
    versions.extend(write(&bucket).await);
    cluster.admin(1, &["disk", "replace", &cluster.node(0).disk_address(3)]).success();
    cluster.await_settled(0);
    cluster.node_mut(0).restart();
    cluster.await_healthy();
    assert_eq!(disks_with(cluster.node(0), "kv"), [3]);
    cluster.node_mut(1).kill9();
    cluster.await_served(&bucket.name).await;
    assert_readable(&bucket, &versions).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: a restored server adopts its index disks like any other"]
async fn a_backup_is_restored_to_a_server_with_index_disks() {
    let (mut cluster, backup) = (server(3, 2), scratch_dir());
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let versions = write(&bucket).await;
    let node = cluster.node_mut(0);
    let (repository, key) =
        (backup.path().to_string_lossy(), node.disk(4).with_extension("unmounted").join("identity.key"));
    esker_aws(node, &["backup", &repository]).success();
    node.kill9();
    (1..=5).for_each(|disk| drop(node.unmount(disk)));
    run(&mut node.command(&["restore", &repository, "--identity-key", &key.to_string_lossy()])).success();
    node.start();
    assert_eq!(await_holders(&cluster, 2), [4, 5]);
    cluster.await_healthy();
    assert_readable(&bucket, &versions).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the index moves back as it moves at an adoption"]
async fn the_index_returns_to_the_data_disks_and_a_removed_index_disk_gets_no_blob_index() {
    let mut cluster = server(4, 3);
    cluster.set_groups(2);
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let mut versions = write(&bucket).await;
    remove(&cluster, 7, 4);
    stop(&mut cluster);
    cluster.node_mut(0).start();
    cluster.node(0).await_line("d7 was given up", PATIENCE);
    await_reindexed(&cluster, &[1, 2, 3, 4], 7);
    assert!(files(&cluster.node(0).disk(7).join("blob-indexes")).is_empty(), "{}", cluster.node(0).logs());

    for disk in [6, 5] {
        // Each has several blob indexes, and two missing data disks would fail uploads.
        std::thread::scope(|scope| {
            let removal = scope.spawn(|| remove(&cluster, disk, 4));
            while !removal.is_finished() {
                let Ok(status) = cluster.status(0) else { continue };
                let disks = status.value()["disks"].as_array().into_iter().flatten();
                assert!(disks.filter(|it| it["state"] == "starting").count() <= 1, "{status}");
            }
        });
        cluster.await_served(&bucket.name).await;
        versions.extend(write(&bucket).await);
    }
    cluster.node_mut(0).kill9();
    cluster.node_mut(0).set_index_disks(0);
    start(&mut cluster);
    await_holders(&cluster, 3);
    assert_readable(&bucket, &versions).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it waits for a server to be given up"]
async fn the_index_disk_of_a_dead_server_is_reported_and_loses_its_vote() {
    let options = Options::nodes(4).node_per_disk(1).index_disks(1).erasure("off");
    let mut cluster = Cluster::start(options.args(&["--voters", "3", "--lost-after", "10s"]));
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    let versions = write(&bucket).await;
    let index_disks: Vec<String> = cluster.nodes().iter().map(|node| node.disk_address(2)).collect();
    let await_voting = |cluster: &Cluster, dead: Option<usize>| {
        cluster.await_status(0, "three live index disks vote", PATIENCE * 2, |status| {
            let voters = status.voters(0);
            let votes =
                |at: &usize| status.active(&index_disks[*at]).is_some_and(|it| voters.contains(&it.id));
            let voting: Vec<usize> = (0..4).filter(|at| Some(*at) != dead).filter(votes).collect();
            if (voters.len(), voting.len()) == (3, 3) { Ok(voting) } else { Err(status.to_string()) }
        })
    };
    let await_margin = |cluster: &Cluster, hosts: usize, dead: usize| {
        cluster.await_status(0, "the status counts the dead server", PATIENCE * 2, |status| {
            let is_named = ["problems", "warnings"]
                .iter()
                .any(|list| status.value()[list].to_string().contains(&index_disks[dead]));
            let is_true = is_named && status.value()["redundancy"]["without_outage"]["hosts"] == hosts;
            if is_true { Ok(()) } else { Err(status.to_string()) }
        });
    };
    let dead = await_voting(&cluster, None)[2];
    cluster.node_mut(dead).kill9();
    await_margin(&cluster, 0, dead);
    let next = await_voting(&cluster, Some(dead))[2];
    await_margin(&cluster, 1, dead);
    insist(&cluster, &["node", "replace", &index_disks[dead]]);
    cluster.await_settled(0);

    cluster.node_mut(next).kill9();
    cluster.await_served(&bucket.name).await;
    assert_readable(&bucket, &versions).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the scenarios recover a lone node with the same code"]
async fn the_only_index_disk_is_recovered_in_place_while_it_knows_where_the_data_is() {
    // After an adoption, the data disks remember a history that the recovery ends.
    let mut cluster = server(4, 0);
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    stop(&mut cluster);
    let index_disk = cluster.node(0).disk(5);
    fs::create_dir(&index_disk).expect("a new disk");
    cluster.node_mut(0).set_index_disks(1);
    start(&mut cluster);
    await_holders(&cluster, 1);
    let (mut versions, small) = (write(&bucket).await, payload::bytes(99, 16_000));
    // So that its block has no other object that is read later.
    bucket.put("spacer", &payload::bytes(98, 16_000)).await;
    bucket.put("small", &small).await;
    let recover = |cluster: &Cluster| run(&mut cluster.node(0).command(&["recover", "--accept-data-loss"]));
    assert!(recover(&cluster).failure().contains("in use"));
    stop(&mut cluster);
    let await_flush = rotate_journal(&index_disk);
    start(&mut cluster);
    await_flush();
    stop(&mut cluster);
    corrupt_table(&index_disk, &small[..32]);

    let aside = cluster.node(0).unmount(2);
    assert!(recover(&cluster).failure().contains("d2 is missing"));
    fs::rename(aside, cluster.node(0).disk(2)).expect("its place is empty");
    let report = recover(&cluster).success();
    assert!(report.contains("/small version"), "{report}");
    assert!((1..=4).all(|disk| !cluster.node(0).disk(disk).join("departure").exists()));
    start(&mut cluster);
    versions.extend(write(&bucket).await);
    stop(&mut cluster);

    fs::remove_dir_all(index_disk.join("wal")).expect("it is ours");
    recover(&cluster).success();
    let old_rows = index_disk.with_extension("rows");
    run(Command::new("cp").arg("-a").args([&index_disk.join("kv"), &old_rows])).success();
    start(&mut cluster);
    assert_readable(&bucket, &versions).await;

    cluster.set_erasure(0, "2+1");
    insist(&cluster, &["disk", "drain", &cluster.node(0).disk_address(4)]);
    cluster.await_status(0, "replicas have moved", PATIENCE, |status| {
        let is_empty = status.nodes().iter().any(|it| it.state == "draining" && it.placement_groups == 0);
        if is_empty { Ok(()) } else { Err(status.to_string()) }
    });
    stop(&mut cluster);
    ["kv", "wal"].into_iter().for_each(|lost| fs::remove_dir_all(index_disk.join(lost)).expect("it is ours"));
    assert!(recover(&cluster).failure().contains("esker salvage"), "without any topology");
    fs::remove_dir_all(index_disk.join("kv")).expect("it is ours");
    fs::rename(old_rows, index_disk.join("kv")).expect("its place is empty");
    assert!(recover(&cluster).failure().contains("esker salvage"), "with an outdated one");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: recovers a whole server"]
async fn an_index_that_has_lost_stripes_is_not_recovered_in_place() {
    let mut cluster = server(4, 1);
    let bucket = Bucket::create(cluster.node(0), State::Enabled).await;
    cluster.await_status(0, "no placement group moves", PATIENCE, |status| {
        if ["moving", "to_move"].map(|it| status.data(it)) == [Some(0); 2] {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
    stop(&mut cluster);
    let index_disk = cluster.node(0).disk(5);
    let old_rows = index_disk.with_extension("rows");
    run(Command::new("cp").arg("-a").args([&index_disk.join("kv"), &old_rows])).success();
    start(&mut cluster);
    write(&bucket).await;
    cluster.run_erasure(0);
    cluster.await_status(0, "only the replicas count as short", PATIENCE, |status| {
        let nodes = status.value()["nodes"].as_array().into_iter().flatten();
        let short: u64 = nodes.filter_map(|node| node["disk"]["short_bytes"].as_u64()).sum();
        if short == 3 * 8 * 40_000 { Ok(()) } else { Err(status.to_string()) }
    });
    stop(&mut cluster);

    // The old rows know all placements, but no stripe.
    ["kv", "wal"].into_iter().for_each(|lost| fs::remove_dir_all(index_disk.join(lost)).expect("it is ours"));
    fs::rename(old_rows, index_disk.join("kv")).expect("its place is empty");
    let recover = || run(&mut cluster.node(0).command(&["recover", "--accept-data-loss"]));
    let refusal = recover().failure();
    assert!(refusal.contains("esker salvage"), "{refusal}");
    // The shards were the only obstacle.
    for segment in (1..=4).flat_map(|disk| files(&cluster.node(0).disk(disk).join("segments")).into_keys()) {
        fs::remove_file(segment).expect("it is ours");
    }
    fs::remove_dir_all(index_disk.join("blob-indexes")).expect("it is ours");
    recover().success();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: other tests salvage single disks"]
async fn a_whole_server_is_salvaged_with_its_index_with_a_corrupt_one_and_without_any() {
    let mut old = server(4, 1);
    old.set_groups(2);
    let versions = write(&Bucket::create(old.node(0), State::Enabled).await).await;
    await_no_repairs(&old);
    stop(&mut old);
    let node = old.node(0);
    destroy(node, 1);
    let restored = async || {
        let (folder, mut new) = (scratch_dir(), Cluster::stopped_alone(Options::nodes(0)));
        let (repository, key) = (folder.path().to_string_lossy(), node.disk(2).join("identity.key"));
        run(&mut node.command(&["salvage", &repository])).success();
        let restore =
            ["restore", &repository, "--accept-data-loss", "--identity-key", &key.to_string_lossy()];
        run(&mut new.node(0).command(&restore)).success();
        new.node_mut(0).start();
        new.await_ready();
        let found = contents::seen(&sdk::patient_client(new.node(0))).await.to_string();
        versions.iter().filter(|(_, body)| found.contains(&sha256_hex(body))).count()
    };
    assert_eq!(restored().await, 24);
    assert_eq!(disks_with(node, "kv"), [5], "no blob index was rebuilt");
    ["kv", "wal"]
        .into_iter()
        .for_each(|lost| fs::remove_dir_all(node.disk(5).join(lost)).expect("it is ours"));
    // A third of the objects were in the index.
    assert_eq!(restored().await, 16);
    destroy(node, 5);
    assert_eq!(restored().await, 16);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: other tests salvage single disks"]
async fn without_an_index_the_last_salvage_names_the_data_of_all_earlier_ones() {
    let options = Options::nodes(1).node_per_disk(2).index_disks(1).erasure("off");
    let (mut old, folder) = (Cluster::start(options.args(&["--replicas", "1"])), scratch_dir());
    let versions = write(&Bucket::create(old.node(0), State::Enabled).await).await;
    stop(&mut old);
    let repository = folder.path().to_string_lossy();
    for disk in [1, 2] {
        let said =
            run(esker().args(["salvage", &repository, "--disk"]).arg(old.node(0).disk(disk))).success();
        assert!(said.contains("No disk had the index"), "{said}");
    }
    let mut new = Cluster::stopped_alone(Options::nodes(0));
    run(&mut new.node(0).command(&["restore", &repository, "--accept-data-loss"])).success();
    new.node_mut(0).start();
    new.await_ready();
    let found = contents::seen(&sdk::patient_client(new.node(0))).await.to_string();
    assert_eq!(versions.iter().filter(|(_, body)| found.contains(&sha256_hex(body))).count(), 16);

    fs::create_dir(old.node(0).disk(3).join("recovered")).expect("the mark of an interrupted recovery");
    assert!(
        run(&mut old.node(0).command(&["salvage", &repository])).failure().contains("no index was saved")
    );
}

#[test]
fn settings_that_the_disks_rule_out_are_refused() {
    let (cluster, folder) = (Cluster::stopped_alone(Options::nodes(0).node_per_disk(4)), scratch_dir());
    let file = folder.path().join("file").display().to_string();
    fs::write(&file, "index_disk = 'a,b'").expect("it is ours");
    for (args, because) in [
        (&["--check-config", "--erasure", "4+2"][..], "each --disk is a node"),
        (&["--check-config", "--index-disk", &file], "not a directory"),
        (&["--check-config", "--config", &file], "as a list"),
        (&["--hold-upgrade"], "format level 5"),
    ] {
        let refusal = run(cluster.node(0).command(&["server"]).args(args)).failure();
        assert!(refusal.contains(because), "{refusal}");
    }
}
