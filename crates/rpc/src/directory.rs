//! Walks the directory of buckets.

use esker_index::query::{DirectoryPage, ListDirectory};
use esker_index::records::DirectoryEntry;
use esker_types::BucketName;
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};

const BUCKETS_PER_PAGE: usize = 1_000;

/// All accounts' buckets with this prefix, in the order of their names. `ask` reads each page from group 0 when it is needed.
pub fn walk_directory<'a, E, F>(
    prefix: &str,
    after: Option<String>,
    ask: impl Fn(ListDirectory) -> F + Send + 'a,
) -> BoxStream<'a, Result<(BucketName, DirectoryEntry), E>>
where
    E: Send + 'a,
    F: Future<Output = Result<DirectoryPage, E>> + Send + 'a,
{
    let first = ListDirectory { prefix: prefix.to_owned(), after, limit: BUCKETS_PER_PAGE };
    let pages = stream::try_unfold(Some(first), move |query: Option<ListDirectory>| {
        let asked = query.map(|query| (ask(query.clone()), query));
        async move {
            let Some((page, query)) = asked else { return Ok::<_, E>(None) };
            let DirectoryPage { entries, more } = page.await?;
            let after = entries.last().map(|(name, _)| name.to_string());
            let next = more.then_some(ListDirectory { after, ..query });
            Ok(Some((stream::iter(entries).map(Ok::<_, E>), next)))
        }
    });
    pages.try_flatten().boxed()
}
