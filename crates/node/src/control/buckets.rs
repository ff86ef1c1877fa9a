//! The buckets that operators are told of: those that keep no versions, and those whose group has stopped.

use super::checks::{Unanswered, in_time};
use super::status::Group;
use esker_index::query::{GetBucket, ListDirectory};
use esker_rpc::{Metadata, MetadataExt as _, walk_directory};
use esker_types::{GroupId, VersioningState};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use std::future::ready;
use std::time::Duration;
use tokio::time::timeout;

/// Further buckets are not looked at.
const BUCKETS_MAX: usize = 1000;
/// Further names are not told.
const NAMES_MAX: usize = 100;
/// Buckets that are looked at together.
const TOGETHER: usize = 16;
/// How long it may take. The state of the cluster must not wait for this.
const TIME_MAX: Duration = Duration::from_secs(2);

/// Their names, in order.
pub(super) async fn without_versions(metadata: &dyn Metadata) -> Result<Vec<String>, Unanswered> {
    in_time(async {
        let all = ListDirectory { prefix: String::new(), after: None, limit: BUCKETS_MAX };
        let entries = metadata.ask(GroupId::DIRECTORY, all).await?.entries;
        let looks = entries.into_iter().map(|(name, entry)| async move {
            let bucket = metadata.ask(entry.group, GetBucket { bucket: entry.id }).await?;
            Ok(bucket.filter(|it| it.versioning != VersioningState::Enabled).map(|_| name.to_string()))
        });
        let names = stream::iter(looks).buffered(TOGETHER).filter_map(|it| ready(it.transpose()));
        names.take(NAMES_MAX).try_collect().await
    })
    .await
}

/// Names the buckets of the groups without a quorum, as far as the directory answers in time (scale 6).
pub(super) async fn name_stopped(metadata: &dyn Metadata, groups: &mut [Group]) {
    let mut stopped: Vec<&mut Group> = groups.iter_mut().filter(|group| !group.quorum).collect();
    if stopped.is_empty() {
        return;
    }
    let mut buckets = walk_directory("", None, move |page| metadata.ask(GroupId::DIRECTORY, page));
    let look = async {
        while let Some(Ok((name, entry))) = buckets.next().await {
            let group = stopped
                .iter_mut()
                .find(|it| it.group == entry.group.0 && it.stopped_buckets.len() < NAMES_MAX);
            group.into_iter().for_each(|group| group.stopped_buckets.push(name.to_string()));
        }
    };
    let _ = timeout(TIME_MAX, look).await;
}
