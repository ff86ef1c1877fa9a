//! The only replica of the index runs out of room in each way that it can, and is killed each time.

use e2e::connection::Connection;
use e2e::request::{Request, path_of};
use e2e::server::{Options, Server, scratch_dir};
use e2e::small_disk::SmallDisk;
use e2e::small_objects::{OBJECT_BYTES, disk_use};
use e2e::wait::eventually;
use e2e::{http, parallel, payload};
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const MIB: u64 = 1 << 20;
const PATIENCE: Duration = Duration::from_secs(120);
/// So small that objects are taken while no merge fits.
const SMALL_RESERVE: u64 = 4 * MIB;
const RESERVE: u64 = 100 * MIB;

struct Store {
    server: Server,
    disk: SmallDisk,
    /// Whether each object exists, according to the replies. None if the last reply was lost.
    objects: BTreeMap<usize, Option<bool>>,
}

fn options(reserve: u64) -> Options {
    Options::default().args(&["--disk-reserve-bytes", &reserve.to_string()])
}

fn body(number: usize) -> Vec<u8> {
    payload::bytes(2 * number as u64 + 1, OBJECT_BYTES)
}

/// Keys are scattered, so that all tables overlap, and long, so that few deletions use up their ration.
fn send(connection: &mut Connection, method: &str, number: usize) -> Option<http::Response> {
    let request = Request::new(method, &path_of("bucket", &format!("{:-<900}", number.reverse_bits())));
    connection.exchange(if method == "PUT" { request.body(body(number)) } else { request }).ok()
}

impl Store {
    /// Puts or deletes objects, and returns the statuses. The server is killed on reaching the object `fatal`.
    fn change(&mut self, method: &str, numbers: &[usize], fatal: Option<usize>) -> Vec<Option<u16>> {
        let statuses = parallel::map(&self.server, numbers.len(), |connection, at| {
            if fatal == Some(numbers[at]) {
                self.server.signal(Signal::KILL);
            }
            send(connection, method, numbers[at]).map(|reply| reply.status)
        });
        for (number, status) in numbers.iter().zip(&statuses) {
            let exists = self.objects.entry(*number).or_insert(Some(false));
            match status {
                Some(200 | 204) => *exists = Some(method == "PUT"),
                Some(503 | 507) => {}
                None if fatal.is_some() => *exists = None,
                _ => panic!("{method} {number}: {status:?}: {}", self.server.logs()),
            }
        }
        statuses
    }

    fn put(&mut self, count: usize) {
        self.change("PUT", &Vec::from_iter((self.objects.len()..).take(count)), None);
    }

    fn existing(&self) -> Vec<usize> {
        self.objects.iter().filter(|(_, exists)| **exists == Some(true)).map(|(number, _)| *number).collect()
    }

    /// Kills the server, starts it with this reserve, and compares every object with what was acknowledged.
    fn restart(&mut self, reserve: u64) {
        assert!(!self.server.logs().contains("No space left"), "{}", self.server.logs());
        self.server.kill9();
        self.server = Server::start_in(self.server.data_dir(), options(reserve)).expect("it starts");
        let found = parallel::map(&self.server, self.objects.len(), |connection, number| {
            let reply = send(connection, "GET", number).expect("a reply");
            let exists = reply.status != 404;
            assert!(self.objects[&number] != Some(!exists), "object {number}: {}", reply.status);
            assert!(
                !exists || reply.expect_status(200).body == body(number),
                "object {number} has other bytes"
            );
            (number, Some(exists))
        });
        self.objects.extend(found);
    }

    fn logs_within(&self, event: &str, patience: Duration) -> Result<(), String> {
        eventually(event, patience, || {
            let logs = self.server.logs();
            if logs.contains(event) { Ok(()) } else { Err(logs) }
        })
    }

    /// Adds objects with room to flush them, but not to merge them. Returns their numbers.
    fn pile_up_tables(&mut self) -> Vec<usize> {
        let (before, begun) = (self.existing().len(), Instant::now());
        while self.existing().len() < before + 600 {
            assert!(begun.elapsed() < PATIENCE, "objects are refused: {}", self.server.logs());
            self.disk.fill(7 * MIB);
            self.put(16);
        }
        self.existing().split_off(before)
    }

    /// Makes room for the merge that waits, and takes it back once the merge writes.
    fn interrupt_merge(&self) {
        let tables = self.server.data_dir().join("kv/keyspaces");
        let (before, begun) = (disk_use(&tables), Instant::now());
        self.disk.fill(60 * MIB);
        // Without a pause, since the merge takes only milliseconds.
        while disk_use(&tables) < before + 2 * MIB && begun.elapsed() < PATIENCE / 10 {}
        self.server.signal(Signal::STOP);
        self.disk.fill(2 * MIB);
        self.server.signal(Signal::CONT);
    }
}

#[test]
#[ignore = "only with --long: it waits for the index's upkeep"]
fn kills_lose_nothing_while_merges_lack_room_and_deletions_are_rationed() {
    let root = scratch_dir();
    let disk = SmallDisk::at(root.path());
    let server = Server::start_in(&root.path().join("data"), options(SMALL_RESERVE)).expect("it starts");
    http::send(&server, Request::new("PUT", "/bucket")).expect_status(200);
    let mut store = Store { server, disk, objects: BTreeMap::new() };
    store.put(1500);

    // A merge is abandoned, unless a busy machine lets it finish first.
    let newest = eventually("an abandoned merge", 3 * PATIENCE, || {
        let newest = store.pile_up_tables();
        store.restart(RESERVE);
        store.interrupt_merge();
        let logged = store.logs_within("ran out of room to merge tables", PATIENCE / 10);
        store.disk.fill(7 * MIB);
        store.restart(SMALL_RESERVE);
        logged.map(|()| newest)
    });

    // Level zero is merged with itself, once few enough of its rows are left.
    let newest = newest.unwrap_or_else(|why| panic!("{why}"));
    for some in newest.chunks(20) {
        store.disk.fill(9 * MIB);
        store.change("DELETE", &some[1..], None);
    }
    store.logs_within("merged only its newest tables", PATIENCE).unwrap_or_else(|why| panic!("{why}"));
    store.restart(RESERVE);

    // Deletions are cut short by a kill, and then by their ration.
    store.disk.fill(20 * MIB);
    let doomed = Vec::from_iter(store.existing().into_iter().step_by(3));
    store.change("DELETE", &doomed, Some(doomed[8]));
    store.disk.fill(30 * MIB);
    store.restart(RESERVE);
    let rationed = store.existing().chunks(16).any(|some| {
        let statuses = store.change("DELETE", &some[1..], None);
        store.disk.fill(8 * MIB);
        statuses.contains(&Some(503))
    });
    assert!(rationed, "{}", store.server.logs());
    store.logs_within("further deletions wait", PATIENCE).unwrap_or_else(|why| panic!("{why}"));
    store.restart(RESERVE);

    // Without room to copy any table, scattered deletions are taken, and the operator learns why they free nothing.
    store.disk.fill(6 * MIB);
    let scattered = Vec::from_iter(store.existing().into_iter().step_by(3).take(250));
    assert!(store.change("DELETE", &scattered, None).contains(&Some(204)));
    let told = eventually("a warning", PATIENCE, || {
        // Earlier deletions still give space back.
        store.disk.fill(4 * MIB);
        store.logs_within("can't free its deleted rows", Duration::ZERO)
    });
    told.unwrap_or_else(|why| panic!("{why}"));

    store.disk.empty();
    store.restart(RESERVE);
    assert_eq!(store.change("PUT", &[0], None), [Some(200)]);
}
