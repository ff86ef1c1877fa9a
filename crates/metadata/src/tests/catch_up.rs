//! Replicas that need a snapshot while writes continue: the leader keeps its log for them, within limits.

use std::sync::mpsc;
use std::time::Duration;

use esker_env::OsRandom;
use esker_types::BucketId;
use futures::future::join_all;

use crate::tests::machine::Machine;
use crate::tests::nodes::{Cluster, node_id};
use crate::tests::support::{Client, GROUP, PATIENCE};
use crate::{Formation, GroupStatus, Settings};

/// The most entries that the log normally has.
const RETAINED: u64 = 25;
const RESERVE_BYTES: u64 = 16 << 20;
const LEADER: usize = 0;
const JOINER: usize = 1;

fn short_log(settings: &mut Settings) {
    settings.entries_per_snapshot = 20;
    settings.entries_kept = 5;
    settings.disk_reserve_bytes = RESERVE_BYTES;
}

async fn wait(client: &Client, what: &str, wanted: impl FnMut(&GroupStatus) -> bool) -> GroupStatus {
    let reached = tokio::time::timeout(PATIENCE, client.0.wait_for(GROUP, wanted)).await;
    reached.unwrap_or_else(|_| panic!("{what}: {:?}", client.0.status(GROUP))).unwrap()
}

/// Writes the retained log so many times over.
async fn write(client: &Client, bucket: BucketId, times: u64, object_bytes: usize) {
    for _ in 0..times {
        let prefix = client.applied();
        let put = |i| async move {
            client.put_bytes(bucket, &format!("{prefix}-{i}"), vec![7; object_bytes]).await
        };
        join_all((0..RETAINED).map(put)).await;
    }
}

fn matched_by_joiner(status: &GroupStatus) -> Option<u64> {
    status.members.iter().find(|member| member.node == node_id(JOINER))?.matched_index
}

/// A lone leader, and a new replica during whose snapshot transfer ten times the retained log was written.
struct Joining {
    cluster: Cluster,
    leader: Client,
    bucket: BucketId,
    /// The last entry of the snapshot.
    snapshot_index: u64,
}

impl Joining {
    /// The transfer continues when the sender is dropped.
    async fn begin(adjust: fn(&mut Settings), object_bytes: usize) -> (Joining, mpsc::Sender<()>) {
        let mut cluster = Cluster::alone_on(Machine::simulated, adjust).await;
        let leader = cluster.client(LEADER);
        let bucket = leader.create_bucket("alpha").await;
        write(&leader, bucket, 2, 1).await;
        wait(&leader, "the log is purged", |status| status.purged_index.is_some()).await;

        cluster.add(Formation::Wait).await;
        let gate = cluster.engine(JOINER).hold_up_snapshots();
        let mut snapshots = cluster.engine(JOINER).snapshots.subscribe();
        cluster.register(JOINER).await;
        let begun = tokio::time::timeout(PATIENCE, snapshots.wait_for(|count| *count > 0));
        begun.await.expect("a snapshot is sent").unwrap();
        let added = |status: &GroupStatus| status.applied_index == status.last_log_index;
        let applied = wait(&leader, "the learner is added", added).await.applied_index.unwrap();

        write(&leader, bucket, 10, object_bytes).await;
        // The snapshot may have been taken just before the entry that added the learner was applied.
        let purged = |status: &GroupStatus| status.purged_index >= Some(applied - 1);
        wait(&leader, "what precedes the snapshot is purged", purged).await;
        (Joining { cluster, leader, bucket, snapshot_index: applied - 1 }, gate)
    }

    /// Lets the joiner install its snapshot, but take no entries.
    async fn stall_after_snapshot(&self, gate: mpsc::Sender<()>) {
        self.cluster.disk(JOINER).limit_free_space(0);
        let joiner = self.cluster.client(JOINER).0.group(GROUP).unwrap();
        let noticed = async {
            while joiner.has_room_for_entries(0) {
                // sleep: the log looks at its disk every second, and tells nobody.
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(PATIENCE, noticed).await.expect("the joiner sees that its disk is full");
        drop(gate);
        wait(&self.leader, "the snapshot is installed", |status| matched_by_joiner(status).is_some()).await;
    }

    async fn wait_until_log_is_short(&self) -> GroupStatus {
        let short = |status: &GroupStatus| status.purged_index > Some(self.snapshot_index + 5 * RETAINED);
        wait(&self.leader, "the log is purged", short).await
    }

    /// Waits until the joiner votes and has all rows, and returns how many snapshots that took.
    async fn finish(self) -> u32 {
        self.cluster.wait_members(&[LEADER, JOINER], &[]).await;
        self.cluster.assert_equal_states().await;
        self.wait_until_log_is_short().await;
        let snapshots = *self.cluster.engine(JOINER).snapshots.borrow();
        self.cluster.shutdown().await;
        snapshots
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_joins_with_one_snapshot_although_ten_times_the_retained_log_is_written_meanwhile() {
    let (joining, gate) = Joining::begin(short_log, 1).await;
    drop(gate);
    assert_eq!(joining.finish().await, 1, "it had to start over");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_is_interrupted_after_its_snapshot_continues_from_the_log() {
    let (joining, gate) = Joining::begin(short_log, 1).await;
    joining.stall_after_snapshot(gate).await;
    joining.cluster.disk(JOINER).limit_free_space(1 << 30);
    assert_eq!(joining.finish().await, 1, "it had to start over");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_stalls_after_its_snapshot_does_not_pin_the_log() {
    let impatient = |settings: &mut Settings| {
        short_log(settings);
        settings.catch_up_idle_max = Duration::from_secs(3);
    };
    let (joining, gate) = Joining::begin(impatient, 1).await;
    joining.stall_after_snapshot(gate).await;
    joining.wait_until_log_is_short().await;
    joining.cluster.disk(JOINER).limit_free_space(1 << 30);
    assert_eq!(joining.finish().await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_replica_does_not_pin_the_log() {
    let mut cluster = Cluster::form_on(Machine::simulated, short_log).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    cluster.kill(cluster.follower().await).await;
    let leader = cluster.client(cluster.leader().await);
    // From the second round on, the leader keeps trying to send it a snapshot.
    for _ in 0..3 {
        let before = leader.applied();
        write(&leader, bucket, 3, 1).await;
        wait(&leader, "the log is purged", |status| status.purged_index > Some(before + RETAINED)).await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_runs_short_of_space_purges_during_a_transfer_before_it_refuses_writes() {
    let (joining, gate) = Joining::begin(short_log, 1).await;
    joining.cluster.disk(LEADER).limit_free_space(RESERVE_BYTES * 3 / 2);
    joining.wait_until_log_is_short().await;
    joining.leader.put(joining.bucket, "accepted").await;
    drop(gate);
    assert_eq!(joining.finish().await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_runs_short_of_space_does_not_wait_for_a_replica_that_catches_up_slowly() {
    let (joining, gate) = Joining::begin(short_log, 80_000).await;
    joining.cluster.cuts.slow_down();
    drop(gate);
    wait(&joining.leader, "the snapshot is installed", |status| matched_by_joiner(status).is_some()).await;
    joining.cluster.disk(LEADER).limit_free_space(RESERVE_BYTES * 3 / 2);
    let status = joining.wait_until_log_is_short().await;
    assert!(matched_by_joiner(&status) < status.purged_index, "{status:?}");
    joining.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_purges_nothing_whose_rows_were_never_synced() {
    let mut cluster = Cluster::alone_on(Machine::simulated, short_log).await;
    let bucket = cluster.client(LEADER).create_bucket("alpha").await;
    for i in 0..8 {
        cluster.client(LEADER).put(bucket, &format!("key-{i}")).await;
    }
    // The rows are lost, and the start applies the log again.
    cluster.power_cut(&OsRandom).await;
    // sleep: nothing must happen in several rounds of the purge task.
    tokio::time::sleep(Duration::from_millis(300)).await;
    // Its sync would make a purge durable, too.
    cluster.client(LEADER).put(bucket, "last").await;
    cluster.power_cut(&OsRandom).await;
    assert_eq!(cluster.client(LEADER).versions(bucket).await, 9);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_does_not_fit_is_given_up_and_taken_once_there_is_room() {
    let (joining, gate) = Joining::begin(short_log, 1).await;
    let mut snapshots = joining.cluster.engine(JOINER).snapshots.subscribe();
    *joining.cluster.engine(JOINER).spare_bytes.lock().unwrap() = 100;
    drop(gate);
    let again = tokio::time::timeout(PATIENCE, snapshots.wait_for(|count| *count > 1));
    again.await.expect("the first one is given up").unwrap();
    assert_eq!(matched_by_joiner(&joining.leader.0.status(GROUP).unwrap()), None);
    *joining.cluster.engine(JOINER).spare_bytes.lock().unwrap() = u64::MAX;
    joining.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_below_its_reserve_takes_a_snapshot() {
    let (joining, gate) = Joining::begin(short_log, 1).await;
    joining.stall_after_snapshot(gate).await;
    // The leader gives up the pinned log, so only another snapshot helps.
    joining.cluster.disk(LEADER).limit_free_space(RESERVE_BYTES * 3 / 2);
    let purged = joining.wait_until_log_is_short().await.purged_index;
    joining.cluster.disk(JOINER).limit_free_space(RESERVE_BYTES / 2);
    wait(&joining.leader, "the joiner catches up", |status| matched_by_joiner(status) >= purged).await;
    joining.cluster.shutdown().await;
}
