//! A repository in a bucket of any S3 endpoint.

use async_trait::async_trait;
use esker_backup::{Deletion, Error, FILE_BYTES_MAX, FileState, Names, Store, TRANSFERS};
use esker_client::{Client, Entry, EntryKind, ListKind, Listing, Method, Page, Request};
use futures::future::try_join_all;
use hyper::body::Bytes;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The storage classes whose objects are listed as usual, but can't be read.
const ARCHIVE_CLASSES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

pub(super) struct BucketStore {
    pub(super) client: Client,
    pub(super) bucket: String,
    /// Empty, or ends with a slash.
    pub(super) prefix: String,
    pub(super) has_stray_deletions: Arc<AtomicBool>,
}

impl BucketStore {
    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn request(&self, method: Method, name: &str) -> Request {
        Request::object(method, &self.bucket, &self.key(name)).reply_limit(FILE_BYTES_MAX)
    }

    fn failed(&self, error: &esker_client::Error) -> Error {
        Error::Store(super::describe(&self.client, error))
    }

    /// The page that has this file, or would have it. `last` is the last entry of the page before.
    async fn page_with(&self, name: &str, last: Option<&Entry>) -> Result<Page, Error> {
        let (key, folder) = (self.key(name), name.split_inclusive('/').next().unwrap_or_default());
        let mut listing = Listing::new(ListKind::Objects, &self.bucket, &self.key(folder));
        // Starting just before the file skips the data that clients have deleted, which older backups keep.
        let mut before = key.clone();
        before.pop();
        listing.start_after = Some(before).max(last.map(|last| last.key.clone()));
        loop {
            let page = self.client.list_page(&listing).await.map_err(|error| self.failed(&error))?;
            if !page.entries.is_sorted_by(|a, b| a.key < b.key) {
                let endpoint = self.client.endpoint();
                return Err(Error::Store(format!("{endpoint} does not list keys in order, as S3 does")));
            }
            if reaches(&page, &key) {
                return Ok(page);
            }
            listing.cursor = page.next;
        }
    }

    /// Asks about each of these archived files, since a list does not say whether it has been restored.
    async fn recheck(
        &self,
        archived: &mut Vec<(usize, String)>,
        states: &mut [FileState],
    ) -> Result<(), Error> {
        let found = try_join_all(archived.iter().map(|(_, name)| self.state(name))).await?;
        archived.drain(..).zip(found).for_each(|((at, _), state)| states[at] = state);
        Ok(())
    }
}

/// Whether no later page can have this key.
fn reaches(page: &Page, key: &str) -> bool {
    page.next.is_none() || page.entries.last().is_some_and(|last| *last.key >= *key)
}

#[async_trait]
impl Store for BucketStore {
    fn location(&self) -> String {
        format!("s3://{}/{} at {}", self.bucket, self.prefix, self.client.endpoint())
    }

    async fn put(&self, name: &str, file: Bytes) -> Result<(), Error> {
        self.client.put_object(&self.bucket, &self.key(name), file).await.map_err(|error| self.failed(&error))
    }

    /// Names no version, so a bucket that keeps versions as a defence against deletion goes on doing so.
    async fn delete(&self, name: &str) -> Result<Deletion, Error> {
        let request = self.request(Method::DELETE, name).noting_doubt(self.has_stray_deletions.clone());
        match self.client.find(request).await {
            Ok(Some(reply)) if reply.headers().get("x-amz-delete-marker").is_some_and(|it| it == "true") => {
                Ok(Deletion::Hidden)
            }
            Ok(_) => Ok(Deletion::Freed),
            Err(error) if error.status().is_some() && !error.is_transient() => Err(Error::Undeletable {
                file: name.to_owned(),
                why: format!(
                    "{}. To prune, the bucket's keys need s3:DeleteObject, and no Object Lock or retention rule may forbid it",
                    super::describe(&self.client, &error).trim_end_matches('.')
                ),
            }),
            Err(error) => Err(self.failed(&error)),
        }
    }

    fn has_stray_deletions(&self) -> bool {
        self.has_stray_deletions.load(Ordering::Relaxed)
    }

    /// S3 acknowledges only what is durable.
    async fn sync(&self) -> Result<(), Error> {
        Ok(())
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, Error> {
        match self.client.find(self.request(Method::GET, name)).await {
            Ok(reply) => Ok(reply.map(hyper::Response::into_body)),
            Err(error) if error.is("InvalidObjectState") => Err(Error::Archived(name.to_owned())),
            Err(error) => Err(self.failed(&error)),
        }
    }

    async fn state(&self, name: &str) -> Result<FileState, Error> {
        let reply = self.client.find(self.request(Method::HEAD, name)).await;
        let Some(reply) = reply.map_err(|error| self.failed(&error))? else { return Ok(FileState::Missing) };
        let header =
            |name: &str| reply.headers().get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let is_archived = ARCHIVE_CLASSES.contains(&header("x-amz-storage-class"))
            || !header("x-amz-archive-status").is_empty();
        if is_archived && !header("x-amz-restore").contains(r#"ongoing-request="false""#) {
            return Ok(FileState::Archived);
        }
        Ok(header("content-length").parse().map_or(FileState::Missing, FileState::Present))
    }

    /// Merges the names with the bucket's list, holding one page at a time.
    async fn states(&self, names: Names<'_>) -> Result<Vec<FileState>, Error> {
        let (mut states, mut archived, mut current) = (Vec::new(), Vec::new(), None::<Page>);
        for name in names {
            let key = self.key(&name);
            let page = match current.take() {
                Some(page) if reaches(&page, &key) => page,
                passed => self.page_with(&name, passed.as_ref().and_then(|page| page.entries.last())).await?,
            };
            let found =
                page.entries.binary_search_by(|entry| entry.key.cmp(&key)).ok().map(|at| &page.entries[at]);
            if found.is_some_and(|entry| ARCHIVE_CLASSES.contains(&&*entry.storage_class)) {
                archived.push((states.len(), name));
            }
            states.push(found.map_or(FileState::Missing, |entry| FileState::Present(entry.size)));
            current = Some(page);
            if archived.len() == TRANSFERS {
                self.recheck(&mut archived, &mut states).await?;
            }
        }
        self.recheck(&mut archived, &mut states).await?;
        Ok(states)
    }

    async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        let prefix = self.key(&format!("{folder}/"));
        let listing =
            Listing { delimiter: Some('/'), ..Listing::new(ListKind::Objects, &self.bucket, &prefix) };
        let (mut names, mut pages) = (Vec::new(), self.client.list(listing));
        while let Some(entries) = pages.next().await.map_err(|error| self.failed(&error))? {
            let files = entries.iter().filter(|entry| entry.kind == EntryKind::Object);
            names.extend(files.filter_map(|entry| entry.key.strip_prefix(&prefix)).map(str::to_owned));
        }
        Ok(names)
    }
}
