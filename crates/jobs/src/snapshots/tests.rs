//! The upkeep of snapshots, on the state machine in memory.

use super::*;
use async_trait::async_trait;
use esker_cluster::topology::Topology;
use esker_env::{ManualClock, SeededRandom};
use esker_index::command::{ChangeIdentities, CommandBody, NewData, RaiseLevel};
use esker_index::query::ListSnapshots;
use esker_index::records::Schedule;
use esker_rpc::testing::{MemoryMetadata, MetadataDelegate, sample};
use esker_rpc::{Metadata, MetadataError, Proposal};
use std::sync::Arc;

const GROUP: GroupId = GroupId::DIRECTORY;
const BUCKET: BucketId = BucketId(1);
const DAY: u32 = 86_400;

struct World {
    clock: Arc<ManualClock>,
    metadata: Arc<MemoryMetadata>,
    job: Snapshots,
}

fn name(text: &str) -> SnapshotName {
    SnapshotName::parse(text).expect("a name")
}

impl World {
    /// An unversioned bucket with a daily schedule, on 2 January 2026.
    async fn new(count: u16, lock_seconds: Option<u32>) -> World {
        let clock = sample::clock();
        let metadata = Arc::new(MemoryMetadata::new(clock.clone()));
        let proposer = sample::proposer(metadata.clone(), clock.clone());
        let world = World { clock, metadata, job: Snapshots::new(GROUP, proposer, Duration::from_secs(10)) };
        world.commit(RaiseLevel { level: FormatLevel::Five }).await;
        world.commit(sample::open_bucket(BUCKET, "bucket")).await;
        let schedule = Some(Schedule { every_seconds: DAY, count, lock_seconds });
        world
            .change(SnapshotChange::Schedule { name: name("daily"), schedule, may_drop: false, author: None })
            .await;
        world
    }

    async fn commit(&self, command: impl Into<CommandBody>) {
        self.job.proposer.propose(GROUP, command.into()).await.expect("it answers").expect("it is accepted");
    }

    async fn change(&self, change: SnapshotChange) {
        self.commit(ChangeSnapshots { bucket: BUCKET, change }).await;
    }

    async fn put(&self, key: usize) {
        let data = NewData::Inline("12345".into());
        self.commit(sample::put(sample::target(BUCKET, &key.to_string()), 5, data)).await;
    }

    /// Runs a round so many days later. Returns the snapshots, and how many versions are kept.
    async fn round(&mut self, days: u32) -> (Vec<String>, u64) {
        self.clock.advance(Duration::from_secs(u64::from(days * DAY)));
        self.job.round(&ClusterView::new(Topology::default())).await.expect("the round succeeds");
        let query = ListSnapshots { bucket: BUCKET, key: None };
        let listed = self.job.proposer.ask(GROUP, query).await.expect("it answers").expect("it exists");
        (listed.snapshots.iter().map(|(name, ..)| name.to_string()).collect(), listed.summary.kept.count)
    }
}

fn daily(days: &[u8]) -> Vec<String> {
    days.iter().map(|day| format!("daily-202601{day:02}t0000")).collect()
}

// snapshots 6, 9
#[tokio::test(start_paused = true)]
async fn a_schedule_takes_each_slot_once_skips_missed_ones_and_releases_what_it_rotates_out() {
    let (mut world, keys) = (World::new(2, None).await, ReleaseKept::VERSIONS_MAX + 1);
    let kept = keys as u64;
    for (days, slots, kept) in [(0, &[2][..], 0), (0, &[2], kept), (1, &[2, 3], kept), (5, &[3, 8], kept)] {
        for key in 0..keys {
            world.put(key).await;
        }
        assert_eq!(world.round(days).await, (daily(slots), kept), "after {days} more days");
    }
    assert_eq!(world.round(1).await, (daily(&[8, 9]), 0));
}

// snapshots 4
#[tokio::test(start_paused = true)]
async fn rotation_and_expiry_wait_for_a_lock() {
    let mut world = World::new(1, Some(2 * DAY)).await;
    let (keep_seconds, lock_seconds) = (Some(1), Some(2 * DAY));
    world
        .change(SnapshotChange::Take {
            name: name("own"),
            at: None,
            keep_seconds,
            lock_seconds,
            author: None,
        })
        .await;
    world.round(0).await;
    assert_eq!(world.round(1).await.0, [daily(&[2, 3]), vec!["own".to_owned()]].concat());
    assert_eq!(world.round(1).await.0, daily(&[3, 4]));
}

// snapshots 6
#[tokio::test(start_paused = true)]
async fn a_schedule_that_cannot_take_its_snapshot_is_failing_and_drops_nothing() {
    let mut world = World::new(1, None).await;
    world.round(0).await;
    let name = name(&daily(&[3])[0]);
    world
        .change(SnapshotChange::Take { name, at: None, keep_seconds: None, lock_seconds: None, author: None })
        .await;
    assert_eq!(world.round(1).await.0, daily(&[2, 3]));
    assert_eq!((world.job.survey.active, world.job.survey.failing.len()), (0, 1));
    assert_eq!(
        world.round(1).await.0,
        daily(&[3, 4]),
        "the user's own snapshot is not the schedule's to drop"
    );
    assert_eq!((world.job.survey.active, world.job.survey.failing.len()), (1, 0));
}

// snapshots 6
#[tokio::test(start_paused = true)]
async fn a_schedule_pauses_once_its_author_is_removed_until_somebody_else_sets_it() {
    const SESSION: &str = "AROABBCDEEGHIJLLMNOO:nightly";
    let (mut world, row) = (World::new(2, None).await, author_row(SESSION).expect("a role"));
    let set_by = |author: &str| SnapshotChange::Schedule {
        name: name("daily"),
        schedule: Some(Schedule { every_seconds: DAY, count: 2, lock_seconds: None }),
        may_drop: true,
        author: Some(author.to_owned()),
    };
    world.commit(RaiseLevel { level: FormatLevel::Six }).await;
    world.commit(ChangeIdentities { known: 0, changes: vec![(row.clone(), Some("{}".into()))] }).await;
    world.change(set_by(SESSION)).await;
    assert_eq!(world.round(0).await.0, daily(&[2]));
    world.commit(ChangeIdentities { known: 1, changes: vec![(row, None)] }).await;
    for _ in 0..2 {
        assert_eq!(world.round(1).await.0, daily(&[2]));
        assert_eq!((world.job.survey.active, world.job.survey.paused), (0, 1));
    }
    world.change(set_by("111122223333")).await;
    assert_eq!(world.round(0).await.0, daily(&[2, 4]));
}

/// Holds back the expiry in [`BUCKET`], as a leader does whose time is ahead of the clock.
struct HoldsBack(Arc<MemoryMetadata>);

#[async_trait]
impl MetadataDelegate for HoldsBack {
    fn inner(&self) -> &dyn Metadata {
        &*self.0
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        if proposal.body
            == CommandBody::from(ChangeSnapshots { bucket: BUCKET, change: SnapshotChange::Expire })
        {
            return Err(MetadataError::Unavailable("the time is ahead".to_owned()));
        }
        self.inner().propose(group, proposal).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_bucket_whose_expiry_is_held_back_does_not_cost_the_next_its_snapshot() {
    let mut world = World::new(1, None).await;
    let bucket = BucketId(2);
    world.commit(sample::open_bucket(bucket, "next")).await;
    let schedule = Some(Schedule { every_seconds: DAY, count: 1, lock_seconds: None });
    let change = SnapshotChange::Schedule { name: name("daily"), schedule, may_drop: false, author: None };
    world.commit(ChangeSnapshots { bucket, change }).await;
    let metadata = Arc::new(HoldsBack(world.metadata.clone()));
    world.job.proposer = Proposer::new(metadata, world.clock.clone(), Arc::new(SeededRandom::new(2)));
    assert!(world.job.round(&ClusterView::new(Topology::default())).await.is_err());
    let listed = world.job.proposer.ask(GROUP, ListSnapshots { bucket, key: None }).await;
    assert_eq!(listed.expect("it answers").expect("it exists").snapshots.len(), 1);
}
