//! What operators and tests may set.

use esker_s3::lifecycle::Calendar;
use esker_types::{PlacementGroup, VersioningState};
use std::num::{NonZeroU16, NonZeroUsize};
use std::time::Duration;

/// The settings of all jobs.
#[derive(Clone, Debug)]
pub struct JobSettings {
    /// How often garbage and unfinished buckets are looked for.
    pub upkeep_interval: Duration,
    /// What new buckets do with versions.
    pub new_buckets: VersioningState,
    /// The days that lifecycle rules count.
    pub calendar: Calendar,
    /// How long deleted data stays readable for requests under way. The group enforces a minimum of its own.
    pub garbage_grace: Duration,
    /// How long an upload may go without staging stripes before its staged data is discarded.
    pub orphan_age: Duration,
    /// How often the topology is checked for work when it does not change.
    pub topology_interval: Duration,
    /// How many placement groups a small cluster gets. Tests take fewer than [`PlacementGroup::BASE`], which never split.
    pub placement_groups: NonZeroU16,
    /// Groups are split while there are fewer than this for each storage node.
    pub groups_per_node: usize,
    /// How many storage nodes a new cluster waits for before it places blobs.
    pub nodes_expected: NonZeroUsize,
    /// How long it waits for them after the first one.
    pub nodes_wait: Duration,
    /// How many placement groups of one node may move at the same time.
    pub moves_max: usize,
    /// A storage node that has not answered for this long is declared lost, if others can take its place and once
    /// its shards are rebuilt. None: only operators declare nodes lost.
    pub lost_after: Option<Duration>,
    /// When stripes are walked.
    pub walk: WalkTiming,
    /// Shards are not moved to even out less than this on a node, unless that is more than half of its share.
    pub balance_floor_bytes: u64,
    /// When change feeds and queues are trimmed. None: never, for simulations without feeds.
    pub feeds: Option<FeedTiming>,
    /// Between two rounds of the upkeep of snapshots and forks. None: never, for simulations without them.
    pub snapshot_interval: Option<Duration>,
}

/// The times of the change feeds' upkeep (changes 2).
#[derive(Clone, Copy, Debug)]
pub struct FeedTiming {
    /// Between two rounds, unless there is a backlog.
    pub interval: Duration,
    /// How long a change is kept although all readers have passed it.
    pub keep_seconds: u32,
}

impl Default for FeedTiming {
    fn default() -> FeedTiming {
        FeedTiming { interval: Duration::from_secs(10), keep_seconds: 3600 }
    }
}

/// The times of the walk over all stripes (erasure 20).
#[derive(Clone, Copy, Debug)]
pub struct WalkTiming {
    /// Between two walks if nothing happens.
    pub interval: Duration,
    /// How long the nodes must stay the same before old stripes are recoded.
    pub recode_after: Duration,
    /// How long a lost node's replacement is awaited before stripes that need one are recoded to do without.
    pub replacement_wait: Duration,
    /// How long after damage the walk is repeated. It must exceed the time for which an upload may commit a shard
    /// without checking that it still exists (erasure 39).
    pub repeat_after: Duration,
    /// The longest wait before work that failed or was blocked is retried.
    pub retry_max: Duration,
    /// Between two reports of progress.
    pub report_interval: Duration,
}

impl Default for WalkTiming {
    fn default() -> WalkTiming {
        WalkTiming {
            interval: 24 * 60 * MINUTE,
            recode_after: 24 * 60 * MINUTE,
            replacement_wait: 60 * MINUTE,
            repeat_after: Duration::from_secs(65),
            retry_max: 30 * MINUTE,
            report_interval: Duration::from_secs(5),
        }
    }
}

const PLACEMENT_GROUPS: NonZeroU16 = NonZeroU16::new(PlacementGroup::BASE).expect("not zero");
const MINUTE: Duration = Duration::from_secs(60);

impl Default for JobSettings {
    fn default() -> JobSettings {
        JobSettings {
            upkeep_interval: MINUTE,
            new_buckets: VersioningState::Unversioned,
            calendar: Calendar::default(),
            garbage_grace: 60 * MINUTE,
            orphan_age: 24 * 60 * MINUTE,
            topology_interval: Duration::from_secs(1),
            placement_groups: PLACEMENT_GROUPS,
            // With three replicas, a node is then in 50 to 100 groups.
            groups_per_node: 17,
            nodes_expected: NonZeroUsize::MIN,
            nodes_wait: Duration::from_secs(30),
            moves_max: 16,
            lost_after: Some(60 * MINUTE),
            walk: WalkTiming::default(),
            balance_floor_bytes: 64 << 20,
            feeds: Some(FeedTiming::default()),
            snapshot_interval: Some(Duration::from_secs(10)),
        }
    }
}
