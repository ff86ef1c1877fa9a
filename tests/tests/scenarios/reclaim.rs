//! Deleted small objects free their space: in the index's tables, in its journals and in the log.

use std::ops::Range;
use std::time::Duration;

use e2e::bucket::{Bucket, State};
use e2e::http::{self, metric};
use e2e::report::{by_length, note};
use e2e::request::{Request, path_of};
use e2e::server::{Options, Server, scratch_dir};
use e2e::small_disk::SmallDisk;
use e2e::small_objects::{
    OBJECT_BYTES, await_disk_use, bytes_of, check, delete, delete_rationed, disk_use, put,
};
use e2e::wait::eventually;

const MIB: u64 = 1 << 20;

/// Waits until the directory exceeds an empty one by a tenth of the deleted objects at most. So their copies in journals and in
/// the log must go, too.
fn expect_freed(what: &str, server: &Server, empty_bytes: u64, deleted: usize) {
    let full_bytes = disk_use(server.data_dir());
    let took = await_disk_use(server.data_dir(), empty_bytes + bytes_of(deleted) / 10);
    note(&format!(
        "{what}: {deleted} small objects deleted: {} MiB when empty, {} MiB after the last deletion, {} MiB {took:.0?} later",
        empty_bytes / MIB,
        full_bytes / MIB,
        disk_use(server.data_dir()) / MIB,
    ));
}

#[tokio::test]
async fn an_idle_node_frees_the_space_of_deleted_small_objects_after_a_restart() {
    // More than a journal and a segment of the log hold.
    let count = by_length(5_000, 20_000);
    let mut server = Server::start();
    let bucket = Bucket::create(&server, State::Unversioned).await.name;
    let empty_bytes = disk_use(server.data_dir());
    put(&server, &bucket, 0..count);

    // Too few to be worth a rewrite, so they wait.
    delete(&server, &bucket, (0..count).step_by(10));
    let shown = eventually("the metric shows them", Duration::from_secs(60), || {
        let dead_bytes =
            metric(&server, "esker_kv_dead_bytes") + metric(&server, "esker_kv_reclaimed_bytes_total");
        if dead_bytes >= bytes_of(count / 20) { Ok(dead_bytes) } else { Err(format!("{dead_bytes} bytes")) }
    });
    assert!(shown.unwrap_or_else(|why| panic!("{why}")) < bytes_of(count / 4));

    delete(&server, &bucket, (0..count).filter(|number| number % 10 != 0));
    server.restart();
    expect_freed("after a restart", &server, empty_bytes, count);
    server.restart();
    check(&server, &bucket, (0..count).step_by(13), |_| false);
}

#[tokio::test]
async fn rounds_of_writing_and_deleting_small_objects_leave_disk_use_flat() {
    let (rounds, count) = (10, by_length(300, 20_000));
    let server = Server::start();
    let bucket = Bucket::create(&server, State::Unversioned).await.name;
    let empty_bytes = disk_use(server.data_dir());
    let peaks = write_and_delete(&server, &bucket, rounds, count);
    // Without reclamation each round would add its size to the tables, and the last round would end with ten times that.
    let tables = server.data_dir().join("kv/keyspaces");
    await_disk_use(&tables, bytes_of(rounds * count) / 10);
    let (first, last) = peaks.split_at(rounds / 2);
    let (first, last) = (first.iter().max().expect("rounds"), last.iter().max().expect("rounds"));
    note(&format!(
        "MiB after each round's writes: {:?}",
        peaks.iter().map(|bytes| bytes / MIB).collect::<Vec<_>>()
    ));
    // Under load up to four journals and three segments of the log come and go.
    assert!(*last <= first + 256 * MIB, "{peaks:?}");
    expect_freed("ten rounds", &server, empty_bytes, rounds * count);
}

/// Returns the size of the data directory after each round's writes.
fn write_and_delete(server: &Server, bucket: &str, rounds: usize, count: usize) -> Vec<u64> {
    let round = |numbers: Range<usize>| {
        put(server, bucket, numbers.clone());
        let peak = disk_use(server.data_dir());
        delete(server, bucket, numbers);
        peak
    };
    (0..rounds).map(|number| round(number * count..(number + 1) * count)).collect()
}

#[tokio::test]
async fn a_nearly_full_disk_gets_the_space_of_scattered_small_objects_back() {
    let count = by_length(5_000, 20_000);
    let dir = scratch_dir();
    let disk = SmallDisk::mount(dir.path(), by_length(400, 1200))
        .expect("mounting a file system needs root on Linux");
    let options = Options::default().args(&["--disk-reserve", "32MiB"]);
    let server =
        Server::start_in(&dir.path().join("data"), options).unwrap_or_else(|failure| panic!("{failure}"));
    let bucket = Bucket::create(&server, State::Unversioned).await.name;
    let empty_bytes = disk_use(server.data_dir());
    put(&server, &bucket, 0..count);
    // The log and full journals would make room by themselves.
    let settled = eventually("only one journal and segment are left", Duration::from_secs(120), || {
        let files = |dir: &str| server.data_dir().join(dir).read_dir().expect("it exists").flatten();
        let journals =
            files("kv").filter(|file| file.path().extension().is_some_and(|end| end == "jnl")).count();
        let log_bytes = disk_use(&server.data_dir().join("wal"));
        if journals == 1 && log_bytes < 130 * MIB { Ok(()) } else { Err(format!("{journals}, {log_bytes}")) }
    });
    settled.unwrap_or_else(|why| panic!("{why}"));
    disk.fill(24 * MIB);
    // An idle node looks at the free space once a second.
    let await_put = |what, status| {
        let answered = eventually(what, Duration::from_secs(30), || {
            let reply =
                http::send(&server, Request::new("PUT", &path_of(&bucket, "late")).body([7; OBJECT_BYTES]));
            if reply.status == status { Ok(()) } else { Err(reply.status.to_string()) }
        });
        answered.unwrap_or_else(|why| panic!("{why}"));
    };
    await_put("the disk counts as full", 507);

    // The live half is larger than the free space.
    delete_rationed(&server, &bucket, (1..count).step_by(2));
    await_disk_use(&server.data_dir().join("kv/keyspaces"), bytes_of(count / 2) + bytes_of(count) / 10);
    check(&server, &bucket, (0..count).step_by(3), |number| number % 2 == 0);
    delete(&server, &bucket, (0..count).step_by(2));
    expect_freed("a nearly full disk", &server, empty_bytes, count);

    // The ten rounds of a long run write more than the disk has room for.
    let room_bytes = disk_use(server.data_dir());
    for round in 1..=by_length(1, 10) {
        let numbers = round * count..round * count + count / 5;
        await_put("the freed space is noticed", 200);
        put(&server, &bucket, numbers.clone());
        delete(&server, &bucket, numbers);
        await_disk_use(server.data_dir(), room_bytes + bytes_of(count / 5).max(32 * MIB));
    }
    assert!(!server.logs().contains("No space left"), "{}", server.logs());
}
