//! The buckets that keep no versions, which operators are told of: what is overwritten or deleted there is gone.

use esker_index::query::{DirectoryPage, GetBucket, ListDirectory};
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{GroupId, VersioningState};
use futures::stream::{self, StreamExt as _};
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

/// Their names, in order; none if the index does not answer in time.
pub(super) async fn without_versions(metadata: &dyn Metadata) -> Vec<String> {
    timeout(TIME_MAX, look(metadata)).await.unwrap_or_default()
}

async fn look(metadata: &dyn Metadata) -> Vec<String> {
    let all = ListDirectory { prefix: String::new(), after: None, limit: BUCKETS_MAX };
    let Ok(DirectoryPage { entries, .. }) = metadata.ask(GroupId::DIRECTORY, all).await else {
        return Vec::new();
    };
    let looks = entries.into_iter().map(|(name, entry)| async move {
        let bucket = metadata.ask(entry.group, GetBucket { bucket: entry.id }).await.ok()??;
        (bucket.versioning != VersioningState::Enabled).then(|| name.to_string())
    });
    let names = stream::iter(looks).buffered(TOGETHER).filter_map(std::future::ready);
    names.take(NAMES_MAX).collect().await
}
