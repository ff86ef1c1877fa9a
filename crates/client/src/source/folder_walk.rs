//! The walk over whole keys for SeaweedFS, whose own markers skip keys.
//!
//! SeaweedFS fills a page in the order of its directories, where the versions of `k` are named `k.versions`, and only then
//! sorts the page. A page that ends in `a/b` can therefore lack `a` and `a-c`, and the next page starts after both.
//!
//! The two orders differ only at a byte up to `/`. So a truncated page is complete below the *stem* of its last key: the part
//! before the first such byte that follows the prefix. If the page has nothing below the stem, the walk lists the stem as a
//! key, and then each prefix made of the stem and one such byte.

use super::history::History;
use super::list::no_progress;
use super::read::unquoted;
use super::store::header;
use super::walk::STALLS_MAX;
use super::{KeyVersions, NULL_ID, S3Bucket, SourceError, SourceKey};
use crate::{Cursor, Method};
use esker_s3::printable::printable;
use futures::future::try_join_all;

const CONCURRENT_HEADS: usize = 16;

enum Step {
    Key(String),
    Prefix(String),
}

pub(super) struct FolderWalk {
    bucket: S3Bucket,
    /// The last one is next.
    steps: Vec<Step>,
    /// The last complete key.
    after: String,
    /// Stems that were split since the last complete key.
    stalls: usize,
}

impl FolderWalk {
    pub(super) fn new(bucket: S3Bucket, after: &str) -> FolderWalk {
        FolderWalk { bucket, steps: vec![Step::Prefix(String::new())], after: after.to_owned(), stalls: 0 }
    }

    /// Takes one step, and returns the keys that it completes.
    pub(super) async fn advance(mut self) -> Result<Option<(Vec<SourceKey>, FolderWalk)>, SourceError> {
        let Some(step) = self.steps.pop() else { return Ok(None) };
        let keys = match step {
            Step::Key(key) if key > self.after => match self.bucket.versions_in_folder(&key).await? {
                KeyVersions::Listed(versions) if versions.is_empty() => Vec::new(),
                versions => vec![SourceKey { key, versions, ends_page: false }],
            },
            Step::Prefix(prefix) if prefix > self.after || self.after.starts_with(&prefix) => {
                self.list(prefix).await?
            }
            Step::Key(_) | Step::Prefix(_) => Vec::new(),
        };
        if let Some(last) = keys.last() {
            self.after.clone_from(&last.key);
            self.stalls = 0;
        }
        Ok(Some((keys, self)))
    }

    async fn list(&mut self, prefix: String) -> Result<Vec<SourceKey>, SourceError> {
        let mut page = self.bucket.page(&self.bucket.listing(&prefix, &self.after)).await?;
        // The folder objects above the prefix are listed too.
        page.keys.retain(|(key, _)| key.starts_with(&prefix) && *key > self.after);
        // SeaweedFS strips a leading slash from keys and prefixes, so it answers this prefix with other keys.
        let is_ignored = prefix == "/" && page.keys.is_empty();
        if page.next.is_some() && !is_ignored {
            let Some((last, _)) = page.keys.last() else { return Err(no_progress(&self.after)) };
            let end = last[prefix.len()..].find(|c: char| c <= '/').map(|at| prefix.len() + at);
            let stem = last[..end.unwrap_or(last.len())].to_owned();
            page.keys.retain(|(key, _)| *key < stem);
            self.steps.push(Step::Prefix(prefix));
            if page.keys.is_empty() {
                self.stalls += 1;
                if self.stalls > STALLS_MAX {
                    return Err(no_progress(&self.after));
                }
                if end.is_some() {
                    self.steps.extend(('\u{1}'..='/').rev().map(|c| Step::Prefix(format!("{stem}{c}"))));
                }
                self.steps.push(Step::Key(stem));
            }
        }
        let mut keys = Vec::new();
        for (key, entries) in page.keys {
            let mut history = History::new(key);
            history.extend(entries);
            keys.push(history.finish());
        }
        for chunk in keys.chunks_mut(CONCURRENT_HEADS) {
            let mut corrections = Vec::new();
            for key in chunk {
                corrections.push(self.bucket.correct_null_etag(key));
            }
            try_join_all(corrections).await?;
        }
        Ok(keys)
    }
}

impl S3Bucket {
    /// The versions of one key. Listing it as a prefix finds its null version, but any number of keys such as `k-1` can fill the
    /// pages before `k.versions`, so that directory is listed by its own name first.
    pub(super) async fn versions_in_folder(&self, key: &str) -> Result<KeyVersions, SourceError> {
        let mut history = History::new(key.to_owned());
        let mut is_paged = false;
        for prefix in [format!("{key}.versions"), key.to_owned()] {
            let mut listing = self.listing(&prefix, "");
            while !history.is_too_large() {
                let id = history.last_id().map(str::to_owned);
                listing.cursor = id.map(|id| Cursor { marker: key.to_owned(), id: Some(id) });
                let page = self.page(&listing).await?;
                let own = page.keys.into_iter().find(|(other, _)| other == key);
                if !history.extend(own.map(|(_, entries)| entries).unwrap_or_default()) || page.next.is_none()
                {
                    break;
                }
                is_paged = true;
            }
        }
        // Versions that early releases of SeaweedFS wrote are paged from the oldest, and its marker then skips the newest.
        if is_paged && !history.has_current() {
            return Err(SourceError::Listing(format!(
                "it omits the current version of {}; remove old versions of that key at the source",
                printable(key)
            )));
        }
        let mut found = history.finish();
        self.correct_null_etag(&mut found).await?;
        Ok(found.versions)
    }

    /// SeaweedFS lists a null version with an ETag made of its chunks, which differs from the one that GET returns and checks.
    async fn correct_null_etag(&self, key: &mut SourceKey) -> Result<(), SourceError> {
        let KeyVersions::Listed(versions) = &mut key.versions else { return Ok(()) };
        let Some(null) = versions.iter_mut().find(|it| it.id == NULL_ID && !it.is_delete_marker) else {
            return Ok(());
        };
        match self.client.send(self.request(Method::HEAD, &key.key, NULL_ID)).await {
            Ok(reply) => null.etag = unquoted(header(reply.headers(), "etag")).to_owned(),
            Err(error) if error.is_transient() => return Err(error.into()),
            // Reading the version will fail too, and explain why.
            Err(_) => {}
        }
        Ok(())
    }
}
