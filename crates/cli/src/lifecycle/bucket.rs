//! What lifecycle rules need to know of a bucket and its versions.

use crate::Error;
use esker_client::{Client, Entry, EntryKind, ListKind, Listing, Pages, Versioning};
use esker_s3::lifecycle::{Below, KeyHistory, Place};
use std::collections::VecDeque;

/// Whether a bucket keeps versions, and can lock them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BucketState {
    pub(super) is_versioned: bool,
    pub(super) has_lock: bool,
}

impl BucketState {
    pub(super) async fn read(client: &Client, bucket: &str) -> Result<BucketState, Error> {
        Ok(BucketState {
            is_versioned: client.versioning(bucket).await? != Versioning::Off,
            has_lock: client.configuration(bucket, "object-lock").await?.is_some(),
        })
    }
}

/// None for a delete marker.
pub(super) fn object_size(version: &Entry) -> Option<u64> {
    (version.kind == EntryKind::Object).then_some(version.size)
}

/// The versions of all keys with a prefix, in the order of a list.
pub(super) struct Versions {
    pages: Pages,
    page: VecDeque<Entry>,
    /// The key of the last version, and what was seen of it.
    key: String,
    history: KeyHistory,
}

impl Versions {
    pub(super) fn new(client: &Client, bucket: &str, prefix: &str) -> Versions {
        let pages = client.list(Listing::new(ListKind::Versions, bucket, prefix));
        Versions { pages, page: VecDeque::new(), key: String::new(), history: KeyHistory::default() }
    }

    /// The next version, and where it stands.
    pub(super) async fn next(&mut self) -> Result<Option<(Entry, Place)>, Error> {
        // The one behind it says whether it is its key's last.
        while self.page.len() < 2
            && let Some(entries) = self.pages.next().await?
        {
            self.page.extend(entries);
        }
        let Some(version) = self.page.pop_front() else { return Ok(None) };
        if version.key != self.key {
            (self.key, self.history) = (version.key.clone(), KeyHistory::default());
        }
        let has_older = self.page.front().is_some_and(|next| next.key == version.key);
        let below = if has_older { Below::Versions } else { Below::Nothing };
        let place = self.history.next(version.modified, object_size(&version).is_some(), below);
        Ok(Some((version, place)))
    }
}
