//! Backups of erasure-coded stores, restores that write shards, and the way back when any two disks are destroyed.

use super::disks::await_answering;
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::digest::{base64, etag, sha256_hex};
use e2e::http::send;
use e2e::payload::bytes;
use e2e::program::{esker_aws, run};
use e2e::report::{by_length, note};
use e2e::request::Request;
use e2e::server::{esker, scratch_dir};
use e2e::trial::make_bucket;
use e2e::wait::eventually;
use e2e::{contents, sdk};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

const MIB: usize = 1 << 20;
/// How many of the blobs that [`fill`] writes are large enough to be coded, and how many are not.
const CODED: u64 = 6;
const SMALL: u64 = 8;

fn text(path: &Path) -> &str {
    path.to_str().expect("a plain path")
}

/// Adds a key ring, and has garbage collected at once: shards that balancing replaced would count as stored for an hour.
fn configured(options: Options) -> Options {
    let options = options.env("ESKER_GARBAGE_GRACE", "0").env("ESKER_UPKEEP_INTERVAL", "1");
    options.env("ESKER_KEY_RING", &format!("key = {}\n", base64(&bytes(1, 32))))
}

fn started(mut cluster: Cluster) -> Cluster {
    (0..cluster.nodes().len()).for_each(|index| cluster.node_mut(index).start());
    cluster.await_healthy();
    cluster
}

async fn seen(cluster: &Cluster) -> Value {
    contents::seen(&sdk::patient_client(cluster.node(0))).await
}

/// Writes encrypted versions of all sizes, a multipart object, and an upload that stays unfinished. Returns what clients see.
async fn fill(cluster: &Cluster) -> Value {
    let node = cluster.node(0);
    let has_key = eventually("a key is active", PATIENCE, || {
        let keys = esker_aws(node, &["admin", "key", "list"]).stdout;
        if keys.contains("active") { Ok(()) } else { Err(keys) }
    });
    has_key.unwrap_or_else(|why| panic!("{why}"));
    let put =
        |target: &str, body: &[u8]| send(node, Request::new("PUT", target).body(body)).expect_status(200);
    make_bucket(node.s3(), "bucket");
    put("/bucket?versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
    let lengths = [0, 100, 300_000, 8 * MIB + 300_000].into_iter().chain((0..SMALL).map(|_| 200_000));
    let mut bodies: Vec<Vec<u8>> = (0..).zip(lengths).map(|(seed, length)| bytes(seed, length)).collect();
    for body in &bodies {
        put("/bucket/key", body);
    }
    let upload = |key: &str, lengths: &[usize]| {
        let begun = send(node, Request::new("POST", &format!("/bucket/{key}?uploads")));
        let (id, mut listed) = (begun.element("UploadId").expect("an id"), String::new());
        for (number, length) in (1..).zip(lengths) {
            let part = bytes(100 + number, *length);
            put(&format!("/bucket/{key}?partNumber={number}&uploadId={id}"), &part);
            listed += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", etag(&part));
        }
        let body = format!("<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>");
        Request::new("POST", &format!("/bucket/{key}?uploadId={id}")).body(body)
    };
    send(node, upload("parts", &[5 * MIB, 400_000])).expect_status(200);
    upload("unfinished", &[500_000]);

    bodies.push([bytes(101, 5 * MIB), bytes(102, 400_000)].concat());
    let seen = seen(cluster).await;
    let versions = seen["bucket"]["versions"].as_array().expect("a list");
    for digest in bodies.iter().map(|body| sha256_hex(body)) {
        let version = versions.iter().find(|version| version["sha256"] == digest);
        assert!(version.is_some_and(|version| version["ServerSideEncryption"] == "AES256"), "{seen:#}");
    }
    seen
}

/// Checks that all large blobs are coded, and awaits that the nodes have exactly their shards and the replicas of the small ones.
fn await_stored(cluster: &Cluster, width: u64) {
    let status = cluster.erasure(0).expect("a status");
    assert_eq!(status["codes"][0]["stripes"], CODED, "{status:#}");
    cluster.await_status(0, "all replicas and shards", PATIENCE, |status| {
        let stored: u64 = status.nodes().iter().filter_map(|node| node.blobs).sum();
        if stored == CODED * width + SMALL * 3 { Ok(()) } else { Err(format!("{stored} are stored")) }
    });
}

/// Awaits that so many disks vote, and returns their numbers and then those of the others.
fn disks_by_vote(cluster: &Cluster, count: usize) -> (Vec<usize>, Vec<usize>) {
    cluster.await_status(0, "all voters are chosen", PATIENCE, |status| {
        let votes = |disk: &usize| {
            let node = status.active(&cluster.node(0).disk_address(*disk));
            node.is_some_and(|node| status.voters(0).contains(&node.id))
        };
        let (voters, others): (Vec<_>, Vec<_>) = (1..=6).partition(votes);
        if voters.len() == count { Ok((voters, others)) } else { Err(status.to_string()) }
    })
}

fn six_disks(voters: &str) -> Cluster {
    let options = Options::nodes(0).node_per_disk(6).args(&["--erasure", "4+2", "--voters", voters]);
    Cluster::stopped_alone(configured(options))
}

/// Fills six disks and stops their server, with no repair pending. Returns what clients saw, and the disks by vote.
async fn fill_and_stop(cluster: &mut Cluster, voters: usize) -> (Value, (Vec<usize>, Vec<usize>)) {
    let expected = fill(cluster).await;
    // A slow disk makes an upload fall back to replicas.
    cluster.run_erasure(0);
    await_stored(cluster, 6);
    let disks = disks_by_vote(cluster, voters);
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
    (expected, disks)
}

fn destroy(cluster: &Cluster, disks: [usize; 2]) {
    for disk in disks {
        std::fs::remove_dir_all(cluster.node(0).unmount(disk)).expect("the disk is ours");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_is_backed_up_while_it_is_coded_and_restored_with_and_without_a_code() {
    let replicated = Options::nodes(0).node_per_disk(4).args(&["--erasure", "off"]);
    let source = started(Cluster::stopped_alone(configured(replicated)));
    let (expected, [before, during, after]) = (fill(&source).await, [(); 3].map(|()| scratch_dir()));
    let back_up = |repository: &Path| {
        let report = esker_aws(source.node(0), &["backup", text(repository), "--json"]).success();
        serde_json::from_str::<Value>(&report).expect("JSON")["new_bytes"].as_u64().expect("a number")
    };
    back_up(before.path());
    source.admin_signed(0, &["cluster", "set", "--erasure", "2+2", "--erasure-after", "0s"]).success();
    back_up(during.path());
    source.run_erasure(0);
    await_stored(&source, 4);
    assert!(back_up(before.path()) < 200_000, "a blob was copied again");
    back_up(after.path());
    let key = source.node(0).disk(1).join("identity.key");
    let restore = |repository| ["restore", repository, "--identity-key", text(&key)];

    let mut lone = Cluster::stopped_alone(configured(Options::nodes(0)));
    let full = run(lone.node(0).command(&restore(text(during.path()))).args(["--disk-reserve", "1000TiB"]));
    assert!(full.failure().contains("--erasure"));
    run(&mut lone.node(0).command(&restore(text(during.path())))).success();
    lone.node_mut(0).start();
    lone.await_ready();
    assert_eq!(seen(&lone).await, expected);

    // With five nodes, each lacks a shard of some stripes, and must have their rows all the same.
    let five = Cluster::stopped(configured(Options::nodes(5))).expect("addresses");
    let too_wide = run(five.node(0).command(&restore(text(after.path()))).args(["--erasure", "4+2"]));
    assert!(too_wide.failure().contains("use 3+2") && !five.node(0).data_dir().exists());
    let (after, restore) = (text(after.path()), ["--identity-key", text(&key), "--erasure", "2+2"]);
    std::thread::scope(|scope| {
        for node in five.nodes() {
            let mut command = node.command(&["restore", after]);
            scope.spawn(move || run(command.args(restore)).success());
        }
    });
    let five = started(five);
    await_stored(&five, 4);
    for node in five.nodes() {
        assert_eq!(contents::seen(&sdk::patient_client(node)).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn six_disks_at_4_plus_2_with_five_voters_serve_every_version_without_any_two() {
    let (mut machine, original) = (started(six_disks("5")), scratch_dir());
    let (expected, (voters, others)) = fill_and_stop(&mut machine, 5).await;
    // A disk's path is its node's address, so every copy takes the original's place.
    let (place, original) = (machine.node(0).data_dir().to_owned(), original.path().join("disks"));
    std::fs::rename(&place, &original).expect("the disks are ours");

    let all = (1..=6).flat_map(|first| (first + 1..=6).map(move |second| [first, second]));
    for pair in by_length(vec![[voters[0], others[0]], [voters[1], voters[4]]], all.collect()) {
        machine.node_mut(0).kill9();
        machine.node_mut(0).wipe();
        run(Command::new("cp").args(["-a", "--sparse=always"]).args([&original, &place])).success();
        destroy(&machine, pair);
        machine.node_mut(0).start();
        machine.node(0).await_line("Ready", PATIENCE);
        await_answering(&machine, (1..=6).filter(|disk| !pair.contains(disk)));
        assert_eq!(seen(&machine).await, expected, "without the disks {pair:?}");
        note(&format!("six disks at 4+2, of which {voters:?} vote: everything is read without {pair:?}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn six_disks_at_4_plus_2_are_salvaged_and_restored_without_two_of_three_voters() {
    let (mut old, repository) = (started(six_disks("3")), scratch_dir());
    let (expected, (voters, others)) = fill_and_stop(&mut old, 3).await;
    destroy(&old, [voters[0], voters[1]]);
    let (repository, key) = (text(repository.path()), old.node(0).disk(voters[2]).join("identity.key"));
    let salvage =
        |disk: usize| run(esker().args(["salvage", repository, "--data-dir", text(&old.node(0).disk(disk))]));
    let check = || run(esker().args(["restore", repository, "--check"]));
    [others[0], voters[2], others[1]].into_iter().for_each(|disk| _ = salvage(disk).success());
    let too_few = check();
    assert!(too_few.code == Some(1) && too_few.stdout.contains("bucket \"parts\" version"), "{too_few:?}");
    salvage(others[2]).success();
    check().success();

    let restore = ["restore", repository, "--identity-key", text(&key), "--accept-data-loss"];
    let new = six_disks("3");
    let (restore, disk) = (|| run(&mut new.node(0).command(&restore)), |disk: usize| new.node(0).disk(disk));
    (1..=6).for_each(|number| std::fs::create_dir_all(disk(number)).expect("a directory"));
    std::fs::remove_dir(disk(6)).expect("it is empty");
    assert!(restore().failure().contains("mount the disk") && !disk(6).exists());
    std::fs::create_dir(disk(6)).expect("a directory");
    restore().success();
    // It continues if it stopped before it removed its marks, or between two of them.
    for (marked, omits) in [(1..=6, false), (5..=6, true)] {
        marked.for_each(|number| std::fs::write(disk(number).join("restoring"), "").expect("a mark"));
        let resumed = restore();
        assert_eq!(resumed.stderr.contains("omits what it skipped or paused"), omits, "{}", resumed.stderr);
        resumed.success();
        assert!((1..=6).all(|number| !disk(number).join("restoring").exists()));
    }
    assert!(restore().failure().contains("restore into an empty directory"));
    let new = started(new);
    await_stored(&new, 6);
    assert_eq!(seen(&new).await, expected);
    // Reads of a whole store leave the restored parity untouched.
    let verified = new.admin_signed(0, &["erasure", "verify", "--json"]).success();
    assert!(!verified.contains("repaired"), "{verified}");
}

// erasure 29
#[tokio::test(flavor = "multi_thread")]
async fn coded_data_is_found_by_its_trailers_when_every_index_and_log_is_lost() {
    let options = Options::nodes(0).node_per_disk(4).args(&["--erasure", "2+2"]);
    let (mut old, repository, body) =
        (started(Cluster::stopped_alone(options)), scratch_dir(), bytes(1, 400_000));
    make_bucket(old.node(0).s3(), "bucket");
    send(old.node(0), Request::new("PUT", "/bucket/key").body(body.clone())).expect_status(200);
    old.run_erasure(0);
    let (voters, _) = disks_by_vote(&old, 3);
    assert!(old.node_mut(0).stop().success());
    let repository = text(repository.path());
    for disk in [voters[0], voters[1]].map(|disk| old.node(0).disk(disk)) {
        for lost in ["kv/keyspaces", "wal"] {
            std::fs::remove_dir_all(disk.join(lost)).expect("the disk is ours");
        }
        std::fs::remove_file(e2e::index_files::newest_journal(&disk)).expect("the disk is ours");
        let said = run(esker().args(["salvage", repository, "--data-dir", text(&disk)])).success();
        assert!(said.contains("found: the data of 1 object"), "{said}");
    }
    let new = Cluster::stopped(Options::nodes(1)).expect("addresses");
    run(&mut new.node(0).command(&["restore", repository, "--accept-data-loss"])).success();
    let found = seen(&started(new)).await.to_string();
    assert!(found.contains("lost-and-found") && found.contains(&sha256_hex(&body)), "{found}");
}
