//! A disk that fills up: writes get a clear error, nothing is half-stored, reads go on, and writes go on once
//! there is space again.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::status::admin;
use e2e::bucket::{Bucket, State};
use e2e::http::{self, metric};
use e2e::parallel;
use e2e::payload;
use e2e::program::{esker_aws, run};
use e2e::request::{Request, path_of};
use e2e::sdk;
use e2e::server::{Options, Server, esker, scratch_dir};
use e2e::small_disk::SmallDisk;
use e2e::small_objects::{OBJECT_BYTES, put_until_full};
use e2e::wait::eventually;

fn put(server: &Server, bucket: &Bucket, key: &str, body: &[u8]) -> http::Response {
    http::send(server, Request::new("PUT", &path_of(&bucket.name, key)).body(body))
}

// The clients of these tests must notice that an idle connection was closed while this thread was blocked.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_refuses_writes_keeps_reads_and_recovers() {
    let dir = scratch_dir();
    let Some(_disk) = SmallDisk::mount(dir.path(), 512) else {
        assert!(std::env::var_os("CI").is_none(), "CI mounts a small disk");
        e2e::report::note("skipped: a full disk needs the right to mount");
        return;
    };
    // The data directory is one level down, so that other files can take the disk's space.
    std::fs::write(dir.path().join("filler"), vec![1; 150 << 20]).expect("there is space");
    let data_dir = dir.path().join("data");
    let options = Options::default().args(&["--disk-reserve-bytes", "33554432"]);
    let server = Server::start_in(&data_dir, options).unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket::create(&server, State::Enabled).await;

    let body = payload::bytes(7, 8 << 20);
    let mut stored = Vec::new();
    let refusal = loop {
        let key = format!("k{}", stored.len());
        let reply = put(&server, &bucket, &key, &body);
        if reply.status != 200 {
            break reply;
        }
        stored.push(key);
        assert!(stored.len() < 64, "a disk of 512 MiB took 64 objects of 8 MiB");
    };
    refusal.expect_error(507, "InsufficientStorage");
    assert!(!stored.is_empty(), "the disk was full from the start, so nothing was tested");
    let told = eventually("everybody is told", Duration::from_secs(30), || {
        let health = run(esker().args(["health", "--cluster", "--address", &server.console().to_string()]));
        let status = admin(&server, &["status"]).success();
        let unwritable = metric(&server, "esker_cluster_placement_groups_unwritable");
        let told = health.stderr.contains("has room for data") && status.contains("has room for data");
        if told && unwritable == 128 { Ok(()) } else { Err(format!("{health:?} {unwritable} {status}")) }
    });
    told.unwrap_or_else(|why| panic!("{why}"));

    // Nothing half-stored; what was acknowledged is there with its bytes.
    let rows = bucket.rows().await;
    assert_eq!(rows.len(), stored.len());
    for key in &stored {
        assert!(bucket.get(key).await.expect("stored") == body, "{key}");
    }
    // Deletes go on: they make space.
    bucket.delete(&stored[0]).await;

    std::fs::remove_file(dir.path().join("filler")).expect("the filler is there");
    put(&server, &bucket, "after", &body).expect_status(200);
    assert!(bucket.get("after").await.expect("stored") == body);
    drop(server);

    // And all of it survives a restart.
    let server =
        Server::start_in(&data_dir, Options::default()).unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket { client: sdk::client(&server), ..bucket };
    assert_eq!(bucket.rows().await.len(), stored.len() + 2);
    assert!(bucket.get("after").await.expect("stored") == body);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_disk_that_the_index_has_filled_is_emptied_and_takes_objects_again() {
    let dir = scratch_dir();
    let _disk = SmallDisk::at(dir.path());
    let server = Server::start_in(&dir.path().join("data"), Options::default())
        .unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket::create(&server, State::Unversioned).await;
    let body = payload::bytes(7, OBJECT_BYTES);
    let stored = put_until_full(&server, &bucket.name, &body);
    assert!(stored.len() > 4000, "only {} objects fit: {}", stored.len(), server.logs());
    esker_aws(&server, &["backup", &scratch_dir().path().to_string_lossy()]).success();

    let first = path_of(&bucket.name, &format!("object-{}", stored[0]));
    assert!(http::send(&server, Request::new("GET", &first)).body == body);
    http::send(&server, Request::new("DELETE", &first)).expect_status(204);
    esker_aws(&server, &["bucket", "empty", &bucket.name, "--yes"]).success();
    assert!(bucket.rows().await.is_empty());
    let taken = eventually("the space comes back", Duration::from_secs(120), || {
        let status = put(&server, &bucket, "after", &body).status;
        if status == 200 { Ok(()) } else { Err(status.to_string()) }
    });
    taken.unwrap_or_else(|why| panic!("{why}"));
    assert!(!server.logs().contains("No space left"), "{}", server.logs());
}

#[tokio::test]
async fn a_node_starts_and_deletes_far_below_its_reserve_and_counts_refused_uploads_by_their_size() {
    let dir = scratch_dir();
    let disk = SmallDisk::at(dir.path());
    let mut server = Server::start_in(&dir.path().join("data"), Options::default())
        .unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket::create(&server, State::Unversioned).await;
    let body = payload::bytes(7, 20_000);
    put(&server, &bucket, "kept", &body).expect_status(200);
    let versioned = Bucket::create(&server, State::Enabled).await;
    let stored = put(&server, &versioned, "kept", &body).expect_status(200);
    // What earlier releases left free.
    disk.fill(8 << 20);
    server.restart();
    put(&server, &bucket, "refused", &body).expect_error(507, "InsufficientStorage");
    let garbage = eventually("the upload is discarded", Duration::from_secs(60), || {
        let told = admin(&server, &["status", "--json"]).success();
        let status: serde_json::Value = serde_json::from_str(&told).expect("JSON");
        status["data"]["garbage_bytes"].as_u64().filter(|bytes| *bytes > 0).ok_or(told)
    });
    assert!(garbage.unwrap_or_else(|why| panic!("{why}")) <= 20_000);
    let delete = |path: &str| http::send(&server, Request::new("DELETE", path));
    let kept = path_of(&versioned.name, "kept");
    delete(&kept).expect_status(204);
    // Delete markers end before they take the room of deletions that free something.
    let mut replies = (0..200).map(|number| delete(&path_of(&versioned.name, &format!("{number:0900}"))));
    let refusal = replies.find(|reply| reply.status != 204).expect("markers have a limit");
    assert!(refusal.expect_error(507, "InsufficientStorage").text().contains("delete versions by their IDs"));
    let version = stored.header("x-amz-version-id").expect("it has a version");
    delete(&format!("{kept}?versionId={version}")).expect_status(204);
    delete(&path_of(&bucket.name, "kept")).expect_status(204);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it waits for a grace period"]
async fn deletions_that_would_use_up_the_reserve_wait_for_earlier_ones_and_then_succeed() {
    const OBJECTS: usize = 4000;
    let dir = scratch_dir();
    let disk = SmallDisk::at(dir.path());
    let options = Options::default().args(&["--garbage-grace", "60s"]);
    let server =
        Server::start_in(&dir.path().join("data"), options).unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket::create(&server, State::Unversioned).await;
    let (name, body) = (&bucket.name, payload::bytes(7, 17_000));
    // Long keys make large tombstones.
    let request = |method, number: usize| Request::new(method, &path_of(name, &format!("{number:0900}")));
    parallel::map(&server, OBJECTS, |connection, number| {
        connection.exchange(request("PUT", number).body(&body[..])).expect("a reply").expect_status(200);
    });
    disk.fill(11 << 20);
    let delete = |numbers: &[usize]| -> Vec<usize> {
        let refused = parallel::map(&server, numbers.len(), |connection, at| {
            let reply = connection.exchange(request("DELETE", numbers[at])).expect("a reply");
            (reply.status != 204).then(|| {
                reply.expect_error(503, "SlowDown");
                numbers[at]
            })
        });
        refused.into_iter().flatten().collect()
    };
    let mut left = delete(&Vec::from_iter(0..OBJECTS));
    assert!(!left.is_empty(), "all deletions fitted, so nothing was tested");
    let emptied = eventually("all are deleted", Duration::from_secs(600), || {
        left = delete(&left);
        let free = disk.free_bytes();
        if left.is_empty() && free > 50 << 20 {
            Ok(())
        } else {
            Err(format!("{} left, {free} free", left.len()))
        }
    });
    emptied.unwrap_or_else(|why| panic!("{why}: {}", server.logs()));
    assert!(!server.logs().contains("No space left"), "{}", server.logs());
}

/// A file system that is mounted on a directory. Dropping it unmounts it.
struct Mounted(PathBuf);

impl Mounted {
    /// None where the machine lacks the right, the program or the file system.
    fn run(commands: &[&[&str]], at: &Path) -> Option<Mounted> {
        let mounts = commands.iter().all(|command| {
            let run = Command::new(command[0]).args(&command[1..]).output();
            run.is_ok_and(|output| output.status.success())
        });
        mounts.then(|| Mounted(at.to_owned()))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        // Lazily: a server may be on its way out.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

/// btrfs takes new blocks for bytes that are written again, so its reservations end with the first write.
#[tokio::test]
async fn on_btrfs_writes_are_refused_while_a_margin_is_free() {
    const MARGIN_BYTES: u64 = 256 << 20;
    let dir = scratch_dir();
    let (image, at) = (dir.path().join("image"), dir.path().join("disk"));
    std::fs::create_dir(&at).expect("it is ours");
    std::fs::File::create(&image).and_then(|file| file.set_len(768 << 20)).expect("a sparse file");
    let (from, to) = (image.to_str().expect("UTF-8"), at.to_str().expect("UTF-8"));
    let commands: &[&[&str]] = &[&["mkfs.btrfs", "-q", from], &["mount", "-o", "loop", from, to]];
    let Some(_disk) = Mounted::run(commands, &at) else {
        e2e::report::note("skipped: btrfs needs the right to mount, mkfs.btrfs, and a kernel that has it");
        return;
    };
    let options = Options::default().args(&["--disk-reserve-bytes", "33554432"]);
    let server = Server::start_in(&at.join("data"), options).unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket::create(&server, State::Enabled).await;
    let body = payload::bytes(7, 8 << 20);
    put(&server, &bucket, "k0", &body).expect_status(200);
    // Leaves more than the reserve, but less than it needs beside the margin.
    let synced = Command::new("sync").args(["-f", to]).status();
    assert!(synced.is_ok_and(|status| status.success()), "btrfs counts what is on disk");
    let space = rustix::fs::statvfs(&at).expect("it is mounted");
    let filler_bytes = space.f_bavail * space.f_frsize - MARGIN_BYTES - (16 << 20);
    let filler = vec![1; usize::try_from(filler_bytes).expect("a small disk")];
    std::fs::File::create(at.join("filler"))
        .and_then(|mut file| file.write_all(&filler).and_then(|()| file.sync_all()))
        .expect("there is space");
    // What is reserved already may take the first ones.
    let mut replies = (1..4).map(|n| put(&server, &bucket, &format!("k{n}"), &body));
    let refusal = replies.find(|reply| reply.status != 200).expect("only the margin is free");
    refusal.expect_error(507, "InsufficientStorage");
    let k0 = path_of(&bucket.name, "k0");
    assert!(http::send(&server, Request::new("GET", &k0)).body == body, "reads go on");
    http::send(&server, Request::new("DELETE", &k0)).expect_status(204);
}

#[test]
fn a_file_system_without_reservations_is_refused() {
    let dir = scratch_dir();
    let at = dir.path().to_str().expect("UTF-8");
    let Some(_disk) = Mounted::run(&[&["mount", "-t", "ramfs", "none", at]], dir.path()) else {
        e2e::report::note("skipped: another file system needs the right to mount");
        return;
    };
    let refusal =
        Server::start_in(&dir.path().join("data"), Options::default()).err().expect("it can't start");
    assert!(refusal.contains("can't reserve space") && refusal.contains("ext4 or XFS"), "{refusal}");
}
