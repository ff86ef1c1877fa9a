//! A schedule that can't take its snapshots.

use crate::watched::Watched;
use e2e::bucket::{Bucket, State};
use e2e::program::esker_aws;

/// Slots count from the epoch, so this schedule is in one slot from 2019 until 2069. Another snapshot has that slot's name.
pub(crate) async fn add_failing(watched: &Watched) {
    let node = watched.cluster.node(0);
    let bucket = Bucket::create(node, State::Unversioned).await.name;
    esker_aws(node, &["snapshot", "take", &bucket, "rare-20191220t0000"]).success();
    esker_aws(node, &["snapshot", "schedule", &bucket, "rare", "--every", "18250d", "--count", "1"])
        .success();
}
