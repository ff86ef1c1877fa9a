//! `esker split-disks`: from one node with several data directories to a node for each disk (erasure 26).

use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::program::run;
use e2e::report::{Length, length};
use e2e::server::esker;
use e2e::wait::eventually;
use e2e::{payload, sdk};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Each is one blob.
const VERSIONS: u64 = 48;

fn body(number: u64) -> Vec<u8> {
    payload::bytes(number, 40_000)
}

/// A lone node with four data directories, and many versions of one key.
struct Unsplit {
    cluster: Cluster,
    dirs: Vec<PathBuf>,
    bucket: String,
    versions: Vec<String>,
}

impl Unsplit {
    async fn start() -> Unsplit {
        let mut cluster = Cluster::stopped_alone(Options::nodes(0).disks(3));
        cluster.node_mut(0).start();
        cluster.await_ready();
        let node = cluster.node(0);
        let (bucket, mut versions) = (Bucket::create(node, State::Enabled).await, Vec::new());
        for number in 0..VERSIONS {
            versions.push(bucket.put_id("key", &body(number)).await);
        }
        let dirs = [node.data_dir().to_owned()].into_iter().chain((1..=3).map(|disk| node.disk_dir(disk)));
        Unsplit { dirs: dirs.collect(), cluster, bucket: bucket.name, versions }
    }

    async fn assert_all_there(&self, cluster: &Cluster) {
        let bucket = Bucket { client: sdk::client(cluster.node(0)), name: self.bucket.clone() };
        for (number, version) in (0..).zip(&self.versions) {
            assert!(bucket.get_version("key", version).await == Some(body(number)), "version {number}");
        }
    }
}

fn joined(dirs: &[PathBuf]) -> String {
    dirs.iter().map(|dir| dir.display().to_string()).collect::<Vec<_>>().join(",")
}

fn split(dirs: &[PathBuf]) -> Command {
    let mut command = esker();
    command.args(["split-disks", "--data-dir", &joined(dirs)]);
    command
}

/// The segment files of a directory.
fn segments(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir.join("segments")).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter_map(|path| Some((path.clone(), fs::read(path).ok()?))).collect()
}

/// A stopped process whose `--disk`s lead to these directories.
fn machine(dirs: &[PathBuf]) -> Cluster {
    let cluster = Cluster::stopped_alone(Options::nodes(0).node_per_disk(dirs.len()));
    fs::create_dir_all(cluster.node(0).data_dir()).expect("it is ours");
    for (disk, dir) in (1..).zip(dirs) {
        std::os::unix::fs::symlink(dir, cluster.node(0).disk(disk)).expect("a link");
    }
    cluster
}

/// Awaits that so many nodes have data, that all of it has its replicas, and that nothing moves.
fn await_spread(cluster: &Cluster, nodes: usize, replicas: u64) {
    cluster.await_status(0, "the data is spread", PATIENCE, |status| {
        let blobs: Vec<u64> =
            status.nodes().iter().filter_map(|node| node.blobs.filter(|n| *n > 0)).collect();
        let is_spread = blobs.len() == nodes && blobs.iter().sum::<u64>() >= replicas * VERSIONS;
        let is_quiet =
            ["moving", "to_move", "under_replicated"].iter().all(|name| status.data(name) == Some(0));
        let has_votes = status.voters(0).len() == 3;
        if is_spread && is_quiet && has_votes { Ok(()) } else { Err(status.to_string()) }
    });
}

/// Destroys the disk that had the log, the index and, after the split, all data.
async fn assert_outlives_first_disk(old: &Unsplit, mut cluster: Cluster) {
    await_spread(&cluster, 4, 3);
    cluster.node_mut(0).kill9();
    fs::remove_dir_all(&old.dirs[0]).expect("it is ours");
    cluster.node_mut(0).start();
    cluster.await_served(&old.bucket).await;
    old.assert_all_there(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn four_data_directories_become_four_disks_although_the_split_is_killed() {
    let mut old = Unsplit::start().await;
    old.cluster.node_mut(0).kill9();
    let has = |files: &BTreeMap<PathBuf, Vec<u8>>, start: &[u8]| {
        files
            .values()
            .any(|bytes| bytes[..bytes.len().min(3 << 20)].windows(start.len()).any(|at| at == start))
    };
    let first = segments(&old.dirs[0]);
    let mut elsewhere: Vec<Vec<u8>> = (0..VERSIONS).map(|number| body(number)[..16].to_vec()).collect();
    elsewhere.retain(|start| !has(&first, start));

    // At this rate it pauses for hours after its first copies.
    let mut slow =
        split(&old.dirs).args(["--move-rate", "1B/s"]).stderr(Stdio::null()).spawn().expect("it starts");
    let copied = eventually("a blob is copied", PATIENCE, || {
        let mut new = segments(&old.dirs[0]);
        new.retain(|path, _| !first.contains_key(path));
        elsewhere.iter().any(|start| has(&new, start)).then_some(()).ok_or("none is".to_owned())
    });
    let ended = slow.kill().and_then(|()| slow.wait()).expect("it runs");
    assert_eq!(ended.code(), None, "it was not interrupted");
    copied.expect("it has begun");
    old.cluster.node_mut(0).start();
    old.cluster.await_ready();
    old.assert_all_there(&old.cluster).await;
    old.cluster.stop();

    let told = run(&mut split(&old.dirs)).success();
    assert!(told.contains(&format!("  --disk {}\n", joined(&old.dirs))), "{told}");
    let again: Value = serde_json::from_str(&run(split(&old.dirs).arg("--json")).success()).expect("JSON");
    assert_eq!(again, json!({ "moved_bytes": 0, "data_dirs": [], "disks": old.dirs }));
    let mut cluster = machine(&old.dirs);
    cluster.node_mut(0).start();
    assert_outlives_first_disk(&old, cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_split_in_two_steps_and_serves_beside_its_former_disks_between_them() {
    let mut old = Unsplit::start().await;
    old.cluster.admin_signed(0, &["cluster", "set", "--replicas", "1"]).success();
    old.cluster.stop();
    let (staying, leaving) = old.dirs.split_at(2);
    let told = run(split(&old.dirs).args(leaving)).success();
    assert!(told.contains(&format!("--data-dir {} --disk {}\n", joined(staying), joined(leaving))), "{told}");
    let mut cluster = machine(leaving);
    cluster.node_mut(0).start_with(&["--data-dir", &joined(staying)]);
    await_spread(&cluster, 3, 1);
    old.assert_all_there(&cluster).await;
    cluster.stop();

    let told = run(split(staying).args(["--disk", &joined(leaving)])).success();
    assert!(told.contains(&format!("  --disk {}\n", joined(&old.dirs))), "{told}");
    let mut cluster = machine(&old.dirs);
    cluster.node_mut(0).start();
    cluster.await_served(&old.bucket).await;
    old.assert_all_there(&cluster).await;
    if length() == Length::Long {
        cluster.admin(0, &["cluster", "set", "--replicas", "3"]).success();
        assert_outlives_first_disk(&old, cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_that_could_lose_data_is_refused_and_leaves_the_node_as_it_was() {
    let mut old = Unsplit::start().await;
    let refused = |command: &mut Command, because: &str| {
        let told = run(command).failure();
        assert!(told.contains(because), "{told}");
    };
    refused(&mut split(&old.dirs), "stop the server first");
    old.cluster.stop();
    let with_data = |dir: &PathBuf| {
        let mut files = segments(dir);
        // Every opening begins a segment, which has only its header.
        files.retain(|_, bytes| bytes.iter().skip(4096).any(|byte| *byte != 0));
        (files, fs::read(dir.join("disks")).ok(), fs::read(dir.join("esker.disk")).ok())
    };
    let before: Vec<_> = old.dirs.iter().map(with_data).collect();
    let with_last = |last: &Path| split(&[&old.dirs[..3], &[last.to_owned()]].concat());
    let other = old.dirs[0].with_file_name("other");

    refused(split(&old.dirs).args(["--disk-reserve", "1000000GiB"]), "nothing was moved");
    refused(split(&old.dirs).arg(&old.dirs[0]), "not among the data directories after the first");
    refused(&mut split(&old.dirs[1..]), "must come first");
    refused(&mut split(&old.dirs[..1]), "give all data directories");
    refused(&mut split(&old.dirs[..3]), "is in none of the given directories");
    refused(&mut with_last(&other), "does not exist");
    fs::create_dir(&other).expect("a bare mount point");
    refused(&mut with_last(&other), "is in none of the given directories");
    fs::write(other.join("notes.txt"), "somebody's").expect("it is ours");
    refused(&mut with_last(&other), "notes.txt");
    assert_eq!(fs::read_dir(&other).expect("it is there").count(), 1);
    let mut disks = machine(&old.dirs);
    disks.node_mut(0).start();
    disks.node(0).await_line("esker split-disks", PATIENCE);
    assert!(!disks.node_mut(0).await_exit(PATIENCE).success());

    assert!(old.dirs.iter().map(with_data).eq(before), "a directory has changed");
    old.cluster.node_mut(0).start();
    old.cluster.await_ready();
    old.assert_all_there(&old.cluster).await;

    // A directory that has lost its only segment looks like an unmounted disk, so each needs a second one.
    let bucket = Bucket { client: sdk::client(old.cluster.node(0)), name: old.bucket.clone() };
    for number in 0..VERSIONS {
        bucket.put_id("later", &body(number)).await;
    }
    old.cluster.stop();
    let files = old.dirs[1..].iter().map(|dir| with_data(dir).0).find(|files| files.len() > 1);
    let lost = files.and_then(|files| files.into_keys().next()).expect("a directory has two segments");
    fs::remove_file(&lost).expect("it is ours");
    refused(&mut split(&old.dirs), &lost.display().to_string());
    assert!(old.dirs[1..].iter().all(|dir| dir.join("esker.disk").exists()), "a directory was erased");
}
