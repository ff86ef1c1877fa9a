//! Stripe rows that reads have looked up (erasure 17).
//!
//! A cached row is only a hint. Shard ids are never reused, so a stale row causes a miss and never wrong bytes, and a read
//! that misses [refreshes](RowCache::refresh) the row before it concludes anything.

use super::StripeRows;
use crate::deadline::within;
use crate::view::ClusterView;
use esker_index::records::StripeRecord;
use esker_rpc::{BlobInfo, StorageError};
use esker_types::{BlobId, CHUNK_BYTES, Code};
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::Instrument as _;

/// Most blobs in the cache. The widest row takes about 600 bytes.
const BLOBS_MAX: usize = 16_384;
/// Blobs of one data id that are looked up together.
const READ_AHEAD_BLOBS: u32 = 16;
/// Reads that decode around a dead node never miss, so only this makes them notice that its shards were rebuilt.
const LIFETIME: Duration = Duration::from_secs(60);
/// How long after a failed lookup the next one is tried.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How long after a lookup began reads continue without it. It goes on, for the sake of the following blobs.
const HINT_DEADLINE: Duration = Duration::from_secs(1);
/// For one query.
const LOOKUP_DEADLINE: Duration = Duration::from_secs(10);

/// A blob's stripe row; none if it is not coded.
pub(crate) type Row = Option<Arc<StripeRecord>>;

/// A bounded cache of stripe rows. Clones share it.
#[derive(Clone)]
pub(crate) struct RowCache {
    rows: StripeRows,
    entries: Arc<Mutex<Entries>>,
}

#[derive(Default)]
struct Entries {
    by_blob: HashMap<BlobId, Entry>,
    /// The oldest is evicted first.
    order: VecDeque<BlobId>,
}

#[derive(Default)]
struct Entry {
    row: Row,
    state: EntryState,
}

#[derive(Default)]
enum EntryState {
    #[default]
    Expired,
    Pending(Lookup),
    ValidUntil(Instant),
}

/// A lookup under way.
#[derive(Clone)]
struct Lookup {
    /// Closed when it ends.
    done: watch::Receiver<()>,
    awaited_until: Instant,
}

/// Whether a read should look for the blob's row before it has missed.
pub(crate) fn may_be_coded(view: &ClusterView, info: BlobInfo) -> bool {
    info.length >= Code::BLOB_BYTES_MIN && view.erasure().ever_on
}

impl RowCache {
    pub(crate) fn new(rows: StripeRows) -> RowCache {
        RowCache { rows, entries: Arc::default() }
    }

    /// The row that the blob probably has. It never fails, since replicas can be read without the index.
    pub(crate) async fn hint(&self, view: &ClusterView, info: BlobInfo) -> Row {
        if !may_be_coded(view, info) {
            return None;
        }
        if let Some(mut lookup) = self.pending_lookup(info) {
            let _closed = timeout_at(lookup.awaited_until, lookup.done.changed()).await;
        }
        self.entries().by_blob.get(&info.blob).and_then(|entry| entry.row.clone())
    }

    /// The blob's current row. Linearizable.
    pub(crate) async fn refresh(&self, blob: BlobId) -> Result<Row, StorageError> {
        let failed = |error| StorageError::Unavailable(format!("can't read the blob's stripe row: {error}"));
        let row = within(LOOKUP_DEADLINE, async { self.rows.row(blob).await.map_err(failed) }).await?;
        let row = row.map(Arc::new);
        let state = EntryState::ValidUntil(Instant::now() + LIFETIME);
        *self.entries().entry(blob) = Entry { row: row.clone(), state };
        Ok(row)
    }

    /// Makes the next read of the blob look its row up again.
    pub(crate) fn expire(&self, blob: BlobId) {
        if let Some(entry) = self.entries().by_blob.get_mut(&blob)
            && matches!(entry.state, EntryState::ValidUntil(_))
        {
            entry.state = EntryState::Expired;
        }
    }

    /// The lookup to wait for, which is started if necessary; none if the cached row is valid.
    fn pending_lookup(&self, BlobInfo { blob, length }: BlobInfo) -> Option<Lookup> {
        let now = Instant::now();
        let mut entries = self.entries();
        match &entries.entry(blob).state {
            EntryState::ValidUntil(until) if now < *until => return None,
            EntryState::Pending(lookup) => return Some(lookup.clone()),
            _ => {}
        }
        // Only the last blob of a data id is short.
        let count = if length < CHUNK_BYTES { 1 } else { READ_AHEAD_BLOBS };
        let chunks = (0..count).filter_map(|ahead| blob.chunk.checked_add(ahead));
        let (done, receiver) = watch::channel(());
        let lookup = Lookup { done: receiver, awaited_until: now + HINT_DEADLINE };
        let mut blobs = Vec::new();
        for blob in chunks.map(|chunk| BlobId { chunk, ..blob }) {
            let entry = entries.entry(blob);
            let is_needed = match entry.state {
                EntryState::Expired => true,
                EntryState::Pending(_) => false,
                EntryState::ValidUntil(until) => until <= now,
            };
            if is_needed {
                entry.state = EntryState::Pending(lookup.clone());
                blobs.push(blob);
            }
        }
        drop(entries);
        // In a task, because other reads wait for it even if this one is cancelled.
        tokio::spawn(self.clone().look_up(blobs, done).in_current_span());
        Some(lookup)
    }

    /// If the index does not answer, the previous hints stay in use, so that a long read does not wait at every blob.
    async fn look_up(self, blobs: Vec<BlobId>, _done: watch::Sender<()>) {
        let answer = timeout(LOOKUP_DEADLINE, self.rows.coded(&blobs)).await;
        let (rows, lifetime) = match answer {
            Ok(Ok(rows)) => (rows, LIFETIME),
            _ => (Vec::new(), RETRY_PAUSE),
        };
        let (mut rows, until) = (rows.into_iter(), Instant::now() + lifetime);
        let mut entries = self.entries();
        for blob in blobs {
            let row = rows.next();
            // An entry that is no longer pending was refreshed meanwhile, with a row that may be newer.
            if let Some(entry) = entries.by_blob.get_mut(&blob)
                && matches!(entry.state, EntryState::Pending(_))
            {
                entry.state = EntryState::ValidUntil(until);
                if let Some(row) = row {
                    entry.row = row.map(Arc::new);
                }
            }
        }
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entries {
    /// The blob's entry. A new one is expired, and may evict another.
    fn entry(&mut self, blob: BlobId) -> &mut Entry {
        if !self.by_blob.contains_key(&blob) {
            if self.order.len() == BLOBS_MAX
                && let Some(oldest) = self.order.pop_front()
            {
                self.by_blob.remove(&oldest);
            }
            self.order.push_back(blob);
        }
        self.by_blob.entry(blob).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::{DataId, GroupId};

    #[test]
    fn the_oldest_entries_are_evicted() {
        let blob = |chunk| BlobId { data: DataId::new(1, GroupId::DIRECTORY, 1), chunk };
        let (mut entries, max) = (Entries::default(), u32::try_from(BLOBS_MAX).unwrap());
        for chunk in (0..max + 10).flat_map(|chunk| [chunk, chunk]) {
            entries.entry(blob(chunk));
        }
        assert_eq!((entries.by_blob.len(), entries.order.len()), (BLOBS_MAX, BLOBS_MAX));
        assert!(!entries.by_blob.contains_key(&blob(9)) && entries.by_blob.contains_key(&blob(10)));
    }
}
