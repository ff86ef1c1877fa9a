//! Walks the directory of buckets.

use super::MetadataClient;
use esker_index::query::ListDirectory;
use esker_index::records::DirectoryEntry;
use esker_s3::S3Error;
use esker_types::{BucketName, GroupId};
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};

const BUCKETS_PER_PAGE: usize = 1_000;

impl MetadataClient {
    /// All accounts' buckets with this prefix, in the order of their names. Each page is read when it is needed.
    pub fn buckets(
        &self,
        prefix: &str,
        after: Option<String>,
    ) -> BoxStream<'_, Result<(BucketName, DirectoryEntry), S3Error>> {
        let first = ListDirectory { prefix: prefix.to_owned(), after, limit: BUCKETS_PER_PAGE };
        let pages = stream::try_unfold(Some(first), move |query| async move {
            let Some(query) = query else { return Ok::<_, S3Error>(None) };
            let page = self.ask(GroupId::DIRECTORY, query.clone()).await?;
            let after = page.entries.last().map(|(name, _)| name.to_string());
            let next = page.more.then_some(ListDirectory { after, ..query });
            Ok(Some((stream::iter(page.entries).map(Ok), next)))
        });
        pages.try_flatten().boxed()
    }
}
