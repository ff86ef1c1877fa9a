//! Backups of erasure-coded stores, restores that write shards, and the way back when voters and their shards are destroyed.

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::digest::{base64, etag};
use e2e::http::send;
use e2e::payload::bytes;
use e2e::program::{esker_aws, run};
use e2e::request::Request;
use e2e::server::{esker, scratch_dir};
use e2e::trial::make_bucket;
use e2e::{contents, sdk};
use serde_json::Value;
use std::path::Path;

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

/// Writes encrypted versions of all sizes, a multipart object, and an upload that stays unfinished.
fn fill(cluster: &Cluster) {
    let node = cluster.node(0);
    let put =
        |target: &str, body: &[u8]| send(node, Request::new("PUT", target).body(body)).expect_status(200);
    make_bucket(node.s3(), "bucket");
    put("/bucket?versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
    let lengths = [0, 100, 300_000, 8 * MIB + 300_000].into_iter().chain((0..SMALL).map(|_| 200_000));
    for (seed, length) in (0..).zip(lengths) {
        put("/bucket/key", &bytes(seed, length));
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

/// Awaits that three disks vote, and returns their numbers and then those of the others.
fn disks_by_vote(cluster: &Cluster) -> (Vec<usize>, Vec<usize>) {
    cluster.await_status(0, "three disks vote", PATIENCE, |status| {
        let votes = |disk: &usize| {
            let node = status.active(&cluster.node(0).disk_address(*disk));
            node.is_some_and(|node| status.voters(0).contains(&node.id))
        };
        let (voters, others): (Vec<_>, Vec<_>) = (1..=6).partition(votes);
        if voters.len() == 3 { Ok((voters, others)) } else { Err(status.to_string()) }
    })
}

fn destroy_while_stopped(cluster: &mut Cluster, disks: [usize; 2]) {
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
    for disk in disks {
        std::fs::remove_dir_all(cluster.node(0).unmount(disk)).expect("the disk is ours");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_is_backed_up_while_it_is_coded_and_restored_with_and_without_a_code() {
    let source = started(Cluster::stopped_alone(configured(Options::nodes(0).node_per_disk(4))));
    fill(&source);
    let (expected, [before, during, after]) = (seen(&source).await, [(); 3].map(|()| scratch_dir()));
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
async fn six_disks_at_4_plus_2_lose_nothing_with_two_voters_or_with_a_voter_and_another_disk() {
    let machine = || {
        let options = Options::nodes(0).node_per_disk(6).args(&["--erasure", "4+2", "--voters", "3"]);
        Cluster::stopped_alone(configured(options))
    };
    let (mut old, repository) = (started(machine()), scratch_dir());
    fill(&old);
    // A slow disk makes an upload fall back to replicas.
    old.run_erasure(0);
    let expected = seen(&old).await;
    await_stored(&old, 6);

    // Two voters take the majority with them.
    let (voters, others) = disks_by_vote(&old);
    destroy_while_stopped(&mut old, [voters[0], voters[1]]);
    let (repository, key) = (text(repository.path()), old.node(0).disk(voters[2]).join("identity.key"));
    let salvage =
        |disk: usize| run(esker().args(["salvage", repository, "--data-dir", text(&old.node(0).disk(disk))]));
    let check = || run(esker().args(["restore", repository, "--check"]));
    others.iter().for_each(|disk| _ = salvage(*disk).success());
    let too_few = check();
    assert!(too_few.code == Some(1) && too_few.stdout.contains("bucket \"parts\" version"), "{too_few:?}");
    salvage(voters[2]).success();
    check().success();

    let restore = ["restore", repository, "--identity-key", text(&key), "--accept-data-loss"];
    let new = machine();
    let (restore, disk) = (|| run(&mut new.node(0).command(&restore)), |disk: usize| new.node(0).disk(disk));
    (1..=6).for_each(|number| std::fs::create_dir_all(disk(number)).expect("a directory"));
    std::fs::remove_dir(disk(6)).expect("it is empty");
    assert!(restore().failure().contains("mount the disk") && !disk(6).exists());
    std::fs::create_dir(disk(6)).expect("a directory");
    restore().success();
    // It continues if it stopped before it removed its marks, or between two of them.
    for marked in [1..=6, 5..=6] {
        marked.for_each(|number| std::fs::write(disk(number).join("restoring"), "").expect("a mark"));
        restore().success();
        assert!((1..=6).all(|number| !disk(number).join("restoring").exists()));
    }
    assert!(restore().failure().contains("restore into an empty directory"));
    let mut new = started(new);
    await_stored(&new, 6);

    // With a majority left, the store just starts.
    let (voters, others) = disks_by_vote(&new);
    destroy_while_stopped(&mut new, [voters[0], others[0]]);
    new.node_mut(0).start();
    new.node(0).await_line("Ready", PATIENCE);
    assert_eq!(seen(&new).await, expected);
}
