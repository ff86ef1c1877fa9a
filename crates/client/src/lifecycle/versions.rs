//! What lifecycle rules need to know of a bucket and its versions.

use crate::{Client, Entry, EntryKind, Error, ListKind, Listing, Pages, Versioning};
use esker_s3::lifecycle::{Action, Below, Due, KeyHistory, Place};
use std::collections::VecDeque;

/// Whether a bucket keeps versions, and can lock them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketState {
    /// Whether versioning is enabled or suspended.
    pub is_versioned: bool,
    is_suspended: bool,
    /// Whether it has Object Lock.
    pub has_lock: bool,
}

impl BucketState {
    /// Asks the store.
    pub async fn read(client: &Client, bucket: &str) -> Result<BucketState, Error> {
        let versioning = client.versioning(bucket).await?;
        Ok(BucketState {
            is_versioned: versioning != Versioning::Off,
            is_suspended: versioning == Versioning::Suspended,
            has_lock: client.configuration(bucket, "object-lock").await?.is_some(),
        })
    }

    /// Whether an expiration only hides this version. With suspended versioning, the delete marker replaces the null version.
    pub fn keeps_expired(self, version: &Entry) -> bool {
        self.is_versioned && !(self.is_suspended && version.id == "null")
    }

    /// The removal of a noncurrent null version by that delete marker, unless its `own` removal comes first. `current` is what
    /// happens to its key's current version.
    pub fn replacement<'a>(
        self,
        version: &Entry,
        own: Option<Due<'a>>,
        current: Option<Due<'a>>,
    ) -> Option<Due<'a>> {
        let expiration = current.filter(|due| due.action == Action::ExpireCurrent)?;
        let is_replaced = !version.is_current && !self.keeps_expired(version);
        let is_first = own.is_none_or(|own| expiration.at < own.at);
        (is_replaced && is_first).then_some(Due { action: Action::RemoveNoncurrent, ..expiration })
    }
}

/// None for a delete marker.
pub fn object_size(version: &Entry) -> Option<u64> {
    (version.kind == EntryKind::Object).then_some(version.size)
}

/// The versions of all keys with a prefix, in the order of a list.
pub struct Versions {
    pages: Pages,
    page: VecDeque<Entry>,
    /// The key of the last version, and what was seen of it.
    key: String,
    history: KeyHistory,
}

impl Versions {
    /// Starts at the first key.
    pub fn new(client: &Client, bucket: &str, prefix: &str) -> Versions {
        let pages = client.list(Listing::new(ListKind::Versions, bucket, prefix));
        Versions { pages, page: VecDeque::new(), key: String::new(), history: KeyHistory::default() }
    }

    /// The next version, and where it stands.
    pub async fn next(&mut self) -> Result<Option<(Entry, Place)>, Error> {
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
