//! A server whose disks are nearly or wholly full when one fails, is drained or is added.

use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::request::{Request, path_of};
use e2e::server::scratch_dir;
use e2e::small_disk::SmallDisk;
use e2e::{parallel, payload};
use std::path::Path;
use tempfile::TempDir;

const RESERVE_BYTES: u64 = 160 << 20;
/// A disk counts as full once it has no room for a segment's next step and for the largest blob.
const FULL_BYTES: u64 = RESERVE_BYTES + (14 << 20);
const REPLICATED_BYTES: usize = 200_000;

struct Store {
    cluster: Cluster,
    bucket: String,
    /// The numbers and lengths of the objects that it took.
    objects: Vec<(usize, usize)>,
    next_number: usize,
    disks: Vec<SmallDisk>,
    root: TempDir,
}

fn mount(root: &Path, disk: usize) -> SmallDisk {
    SmallDisk::at(&root.join(format!("node-1/d{disk}")))
}

fn body(number: usize, length: usize) -> Vec<u8> {
    payload::bytes(2 * number as u64 + 1, 10_000).repeat(length / 10_000)
}

impl Store {
    async fn start(count: usize) -> Store {
        let root = scratch_dir();
        let disks = (1..=count).map(|disk| mount(root.path(), disk)).collect();
        let options = Options::nodes(1).data(root.path().to_owned()).node_per_disk(count);
        let cluster = Cluster::start(
            options.erasure("auto").args(&["--disk-reserve", &format!("{}MiB", RESERVE_BYTES >> 20)]),
        );
        let bucket = Bucket::create(cluster.node(0), State::Unversioned).await.name;
        Store { cluster, bucket, objects: Vec::new(), next_number: 0, disks, root }
    }

    fn request(&self, method: &str, number: usize) -> Request {
        Request::new(method, &path_of(&self.bucket, &number.to_string()))
    }

    /// Returns how many of the objects were stored.
    fn put(&mut self, count: usize, length: usize) -> usize {
        let puts: Vec<usize> = (self.next_number..).take(count).collect();
        let bucket = &self.bucket;
        let taken = parallel::map(self.cluster.node(0), count, |connection, at| {
            let request = Request::new("PUT", &path_of(bucket, &puts[at].to_string()));
            // A refusal may close the connection before the body is sent.
            let reply = connection.exchange(request.body(body(puts[at], length))).ok()?;
            (reply.status == 200).then_some((puts[at], length))
        });
        self.next_number += count;
        self.objects.extend(taken.iter().flatten());
        taken.iter().flatten().count()
    }

    fn assert_all_there(&self) {
        for &(number, length) in &self.objects {
            let reply = e2e::http::send(self.cluster.node(0), self.request("GET", number));
            assert!(reply.expect_status(200).body == body(number, length), "object {number} has other bytes");
        }
    }

    fn room_bytes(&self) -> impl Iterator<Item = u64> {
        self.disks.iter().map(|disk| disk.free_bytes().saturating_sub(FULL_BYTES))
    }

    fn await_may_fail(&self, disks: u64) {
        self.cluster.await_status(0, "the margin follows the room", PATIENCE, |status| {
            let margin = &status.value()["redundancy"]["without_outage"];
            if margin["disks"] == disks { Ok(()) } else { Err(status.to_string()) }
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it copies a gigabyte"]
async fn a_rebuild_that_does_not_fit_leaves_room_for_clients_and_ends_on_the_replacement() {
    let mut store = Store::start(4).await;
    store.await_may_fail(1);
    // The disk that fails holds the index. Its log will take more than half of the room of the one disk that does not.
    let victim = store.cluster.await_status(0, "one disk has given up the index", PATIENCE, |status| {
        let holders: Vec<_> = (1..).zip(store.room_bytes()).filter(|(_, room)| *room < 128 << 20).collect();
        if holders.len() == 3 { Ok(holders[0].0) } else { Err(status.to_string()) }
    });
    let full =
        store.room_bytes().sum::<u64>() - 4 * store.room_bytes().min().expect("there are disks") * 78 / 100;
    while store.room_bytes().sum::<u64>() > full {
        assert_eq!(store.put(16, REPLICATED_BYTES), 16);
    }
    store.await_may_fail(0);
    let address = store.cluster.node(0).disk_address(victim);
    for args in [&["disk", "drain", &address][..], &["cluster", "set", "--replicas", "4"]] {
        let refusal = store.cluster.admin(0, args).failure();
        assert!(refusal.contains("MiB more than fits") && refusal.contains(" with room for "), "{refusal}");
    }

    store.cluster.node_mut(0).stop();
    store.disks.remove(victim - 1);
    store.cluster.node_mut(0).start();
    store.cluster.await_status(0, "the rebuild has come as far as it can", PATIENCE * 3, |status| {
        let problems = status.problems();
        if problems.iter().any(|problem| problem.contains("no room")) {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
    assert_eq!((store.put(20, 50_000), store.put(5, 300_000)), (20, 5));

    store.disks.push(mount(store.root.path(), victim));
    store.cluster.await_status(0, "the disk is accepted", PATIENCE, |_| {
        let done = store.cluster.admin(0, &["disk", "replace", &address]);
        if done.code == Some(0) { Ok(()) } else { Err(done.stderr) }
    });
    store.cluster.await_status(0, "the replacement has its share", PATIENCE * 3, |status| {
        let groups = status.active(&address).map_or(0, |node| node.placement_groups);
        if status.healthy() && groups >= 80 { Ok(()) } else { Err(status.to_string()) }
    });
    assert_eq!(store.put(40, REPLICATED_BYTES), 40);
    store.assert_all_there();
    let logs = store.cluster.node(0).logs();
    assert!(!logs.contains("the disk is full"), "{logs}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the planner's tests cover a full blob index"]
async fn a_full_index_disk_is_not_mistaken_for_full_data_disks() {
    let root = scratch_dir();
    let disks: Vec<_> = (1..=4).map(|disk| mount(root.path(), disk)).collect();
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).data(root.path().to_owned()).node_per_disk(3));
    cluster.node_mut(0).set_index_disks(1);
    cluster.node_mut(0).start();
    cluster.node(0).await_line("Ready", PATIENCE);
    let bucket = Bucket::create(cluster.node(0), State::Unversioned).await.name;
    let put = Request::new("PUT", &path_of(&bucket, "a")).body(body(0, REPLICATED_BYTES));
    e2e::http::send(cluster.node(0), put).expect_status(200);

    disks[3].fill(3 << 20);
    cluster.await_status(0, "the index disk is blamed", PATIENCE, |status| {
        let problems = status.problems().concat();
        assert!(!problems.contains("add ") && status.value()["disks_needed"].is_null(), "{status}");
        if problems.matches("its blob index is full").count() == 3 { Ok(()) } else { Err(status.to_string()) }
    });
    disks[3].empty();
    cluster.await_status(0, "the store has recovered", PATIENCE, |status| {
        if status.healthy() { Ok(()) } else { Err(status.to_string()) }
    });
}

async fn fill_and_add_a_disk(disks: usize, length: usize) {
    let mut store = Store::start(disks).await;
    while store.put(4, length) > 0 {}
    assert!(store.room_bytes().any(|bytes| bytes == 0), "uploads fail although there is room");
    // Only where every disk holds every blob does one full disk prove that the data doesn't fit.
    if disks == 3 {
        store.cluster.await_status(0, "more disks are asked for", PATIENCE, |status| {
            let count = status.value()["disks_needed"]["count"].as_u64();
            if count >= Some(1) { Ok(()) } else { Err(status.to_string()) }
        });
    }

    store.cluster.node_mut(0).stop();
    store.disks.push(mount(store.root.path(), disks + 1));
    store.cluster.node_mut(0).set_disks(disks + 1);
    store.cluster.node_mut(0).start();
    store.cluster.await_status(0, "all disks have room", PATIENCE * 3, |status| {
        let rooms: Vec<u64> = store.room_bytes().map(|bytes| bytes >> 20).collect();
        if status.healthy() && rooms.iter().all(|mib| *mib >= 6) {
            Ok(())
        } else {
            Err(format!("{rooms:?} {status}"))
        }
    });
    assert_eq!((store.put(40, 50_000), store.put(3, 4_000_000)), (40, 3));
    store.assert_all_there();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the simulator adds disks to full stores"]
async fn a_fifth_disk_makes_a_full_coded_store_writable() {
    fill_and_add_a_disk(4, 4_000_000).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it copies a gigabyte"]
async fn a_fourth_disk_makes_a_full_replicated_store_writable() {
    fill_and_add_a_disk(3, REPLICATED_BYTES).await;
}
