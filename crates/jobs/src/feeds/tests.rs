//! The upkeep of feeds, on the state machine in memory.

use super::*;
use esker_cluster::topology::Topology;
use esker_env::ManualClock;
use esker_index::command::{
    AdjustTime, ChangeReader, CommandBody, PutNotifications, PutVersioning, RaiseLevel, ReaderChange,
};
use esker_index::restore::{Suspended, suspend};
use esker_rpc::testing::{Log, MemoryMetadata, sample};
use esker_types::VersioningState;
use std::sync::Arc;

const GROUP: GroupId = GroupId::DIRECTORY;
const HOUR: Duration = Duration::from_secs(3600);
const ADD: ReaderChange = ReaderChange::Add { lag_seconds_max: None };

struct World {
    clock: Arc<ManualClock>,
    metadata: Arc<MemoryMetadata>,
    job: Feeds,
}

impl World {
    async fn new(interval: Duration) -> World {
        let clock = sample::clock();
        let metadata = Arc::new(MemoryMetadata::new(clock.clone()));
        let proposer = sample::proposer(metadata.clone(), clock.clone());
        let job = Feeds::new(GROUP, proposer, FeedTiming { interval, ..FeedTiming::default() });
        let world = World { clock, metadata, job };
        world.commit(RaiseLevel { level: FormatLevel::Five }.into()).await;
        world
    }

    async fn commit(&self, command: CommandBody) {
        self.job.proposer.propose(GROUP, command).await.expect("it answers").expect("it is accepted");
    }

    /// A bucket whose reader has yet to read so many changes.
    async fn follow(&self, number: u64, changes: usize) {
        let bucket = BucketId(number);
        self.commit(sample::open_bucket(bucket, &format!("bucket-{number}")).into()).await;
        self.commit(PutVersioning { bucket, state: VersioningState::Enabled, mfa_delete: None }.into()).await;
        self.change_reader(number, ADD).await;
        for at in 0..changes {
            self.delete(bucket, format!("key-{at}")).await;
        }
    }

    async fn delete(&self, bucket: BucketId, key: String) {
        self.commit(sample::delete(sample::target(bucket, &key)).into()).await;
    }

    async fn change_reader(&self, number: u64, change: ReaderChange) {
        let (bucket, name, caller) = (BucketId(number), "indexer".to_owned(), "root".to_owned());
        self.commit(ChangeReader { bucket, name, caller, may_change_others: false, change }.into()).await;
    }

    /// Runs a round, and returns the pause that follows it.
    async fn round(&mut self) -> Pause {
        let view = ClusterView::new(Topology::default());
        self.job.round(&view).await.expect("the round succeeds");
        self.job.pause(&view)
    }

    /// How many changes each feed keeps.
    async fn kept(&self) -> Vec<u64> {
        let feeds = self.job.list().await.expect("it answers");
        feeds.iter().map(|feed| feed.end.sequence.0 - feed.start.sequence.0).collect()
    }

    /// The active, lagging and expired readers that the gauges show.
    fn shown(&self) -> [usize; 3] {
        [Health::Active, Health::Lagging, Health::Expired].map(|health| self.job.survey.count(health))
    }
}

// changes 2
#[tokio::test(start_paused = true)]
async fn one_round_trims_all_that_is_read_and_old_on_every_page() {
    let mut world = World::new(HOUR).await;
    let (last, backlog) = (ListFeeds::PAGE_MAX as u64 + 1, TrimFeed::CHANGES_MAX + 1);
    for number in 1..=last {
        world.follow(number, if number == last { backlog } else { 1 }).await;
    }
    for number in 2..=last {
        world.change_reader(number, ReaderChange::Skip).await;
    }
    world.round().await;
    let all = last - 1 + backlog as u64;
    assert_eq!((world.job.survey.changes, world.kept().await.iter().sum::<u64>()), (all, all), "none is old");

    world.clock.advance(2 * HOUR);
    assert_eq!(world.round().await, Pause::Interval(HOUR));
    assert_eq!(world.kept().await, [vec![1], vec![0; ListFeeds::PAGE_MAX]].concat(), "the first is unread");
}

/// Two buckets with paused deliveries, of which the first is ending.
async fn with_paused_deliveries() -> World {
    let (world, target) = (World::new(HOUR).await, "account:hook".to_owned());
    for bucket in [BucketId(1), BucketId(2)] {
        world.follow(bucket.0, 0).await;
        let (configuration, targets) = (Some("rules".into()), vec![(target.clone(), "rules".into())]);
        world.commit(PutNotifications { bucket, configuration, targets, sends_test: false }.into()).await;
        world
            .commit(ChangeDelivery { bucket, target: target.clone(), change: DeliveryChange::Pause }.into())
            .await;
        world.delete(bucket, "key".to_owned()).await;
    }
    let removal =
        PutNotifications { bucket: BucketId(1), configuration: None, targets: vec![], sends_test: false };
    world.commit(removal.into()).await;
    world
}

#[tokio::test(start_paused = true)]
async fn a_jump_of_the_clock_cancels_no_paused_delivery_until_it_is_confirmed() {
    let mut world = with_paused_deliveries().await;
    world.commit(RaiseLevel { level: FormatLevel::Six }.into()).await;
    world.commit(AdjustTime::Tick.into()).await;
    world.clock.advance(8 * 24 * HOUR);
    for (adjustment, expected) in [(AdjustTime::Tick, 2), (AdjustTime::Confirm(world.job.proposer.now()), 1)]
    {
        world.commit(adjustment.into()).await;
        world.round().await;
        let left = world.job.proposer.ask(GROUP, ListDeliveries { only_due: false }).await;
        assert_eq!(left.expect("it answers").len(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_delivery_that_is_ending_expires_only_once_its_bucket_is_in_use_again() {
    let mut world = with_paused_deliveries().await;
    world.commit(RaiseLevel { level: FormatLevel::Six }.into()).await;
    suspend(world.metadata.rows().entry(GROUP).or_default(), &mut Suspended::default()).unwrap();
    for expected in [2, 1] {
        for _ in 0..16 {
            world.clock.advance(12 * HOUR);
            world.commit(AdjustTime::Tick.into()).await;
            world.round().await;
        }
        let left = world.job.proposer.ask(GROUP, ListDeliveries { only_due: false }).await;
        assert_eq!(left.expect("it answers").len(), expected);
        world.delete(BucketId(1), "later".to_owned()).await;
    }
}

// changes 10
#[tokio::test(start_paused = true)]
async fn a_paused_delivery_is_cancelled_once_it_is_both_ending_and_a_week_behind() {
    let mut world = with_paused_deliveries().await;
    for (days, expected) in [(6, vec![1, 2]), (2, vec![2])] {
        world.clock.advance(days * 24 * HOUR);
        world.round().await;
        let left =
            world.job.proposer.ask(GROUP, ListDeliveries { only_due: false }).await.expect("it answers");
        assert_eq!(left.iter().map(|status| status.bucket.0).collect::<Vec<_>>(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_outlasts_the_interval_leaves_the_others_their_turn() {
    let mut world = World::new(Duration::ZERO).await;
    for (number, changes) in [(1, TrimFeed::CHANGES_MAX + 5), (2, 3)] {
        world.follow(number, changes).await;
        world.change_reader(number, ReaderChange::Remove).await;
    }
    world.round().await;
    assert_eq!(world.kept().await, [5, 0]);
    world.job.timing.interval = HOUR;
    assert_eq!(world.job.pause(&ClusterView::new(Topology::default())), Pause::Interval(Duration::ZERO));
    assert_eq!(world.round().await, Pause::Interval(HOUR));
    assert!(world.job.list().await.unwrap().iter().all(|feed| !feed.is_open));
}

// changes 2
#[tokio::test]
async fn a_reader_is_reported_once_when_it_lags_and_once_when_it_expires() {
    let log = Log::start();
    let mut world = World::new(HOUR).await;
    world.follow(1, 1).await;
    world.follow(2, 0).await;
    // The longest lag is 168 hours.
    for (hours, shown) in [(83, [2, 0, 0]), (2, [1, 1, 0]), (82, [1, 1, 0]), (2, [1, 0, 1])] {
        world.clock.advance(hours * HOUR);
        world.round().await;
        world.round().await;
        assert_eq!(world.shown(), shown, "after {hours} more hours");
    }
    world.job.stand_by();
    assert_eq!(world.shown(), [0; 3], "only the leader shows readers");

    let log = log.text();
    let lines: Vec<_> = log.lines().filter(|line| line.contains("bucket=bucket-1 reader=indexer")).collect();
    assert!(
        matches!(lines[..], [first, last] if first.contains("past half") && last.contains("expired")),
        "{log}"
    );
}
