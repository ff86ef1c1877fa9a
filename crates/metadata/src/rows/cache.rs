//! Keeps the rows that most commands and queries read, and the newest versions of keys, which would cost a scan each.
//!
//! All views of one generation share a cache, and each knows how many commits it includes. An entry is right from some commit up
//! to the latest, so older views pass it by, and only the latest view adds entries. Nothing uncommitted ever gets here.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use esker_index::keys::{self, RowKind};
use esker_index::rows::{ReadRows, RowsError, VersionRow};
use esker_types::{GroupId, Sequence};

use crate::rows::StoredRows;
use crate::rows::outcomes::OutcomeBounds;

/// For group 0, which is usually the only one.
const SHARDS: usize = 16;
/// A node has up to fifteen further groups.
const FURTHER_GROUP_SHARDS: usize = 4;
/// A full shard is emptied. That needs no bookkeeping on hits, and costs each hot row one more read.
const SHARD_BYTES_MAX: usize = 256 << 10;
/// A slot in the table, the headers of allocations, and the spare capacity of a value.
const ENTRY_OVERHEAD_BYTES: usize = 320;

/// One view's access to the cache.
#[derive(Clone)]
pub(crate) struct RowCache {
    shared: Arc<Shared>,
    commits: u64,
}

struct Shared {
    commits: AtomicU64,
    outcomes: OutcomeBounds,
    shards: Vec<Mutex<Shard>>,
}

#[derive(Default)]
struct Shard {
    /// By a row's key, or by the prefix of a key's versions.
    entries: HashMap<Box<[u8]>, Entry>,
    bytes: usize,
}

struct Entry {
    /// Views with fewer commits may have another row.
    since: u64,
    /// Rows other than versions have the sequence 0.
    row: Option<VersionRow>,
}

fn is_hot(key: &[u8]) -> bool {
    use RowKind::*;
    matches!(
        RowKind::of(key),
        Ok(Group | Directory | Bucket | Live | Usage | AccountUsage | BytesElsewhere | EnvelopeCount)
            | Ok(Past | History | Erasure | Node | NodeShards | CodeStripes | ShardBan)
    )
}

fn weight(key: &[u8], row: Option<&VersionRow>) -> usize {
    ENTRY_OVERHEAD_BYTES + key.len() + row.map_or(0, |(_, value)| value.len())
}

impl RowCache {
    pub(super) fn of(group: GroupId, rows: &StoredRows) -> RowCache {
        // Unreadable outcomes must not stop the replica here. All are then looked up.
        let last =
            rows.last_outcome().unwrap_or_else(|_| Some(keys::prefix_end(RowKind::Outcome.tag()).into()));
        RowCache::new(
            if group == GroupId::DIRECTORY { SHARDS } else { FURTHER_GROUP_SHARDS },
            last.as_deref(),
        )
    }

    fn new(shards: usize, last_outcome: Option<&[u8]>) -> RowCache {
        let shards = (0..shards).map(|_| Mutex::default()).collect();
        let shared =
            Shared { commits: AtomicU64::new(0), outcomes: OutcomeBounds::new(last_outcome), shards };
        RowCache { shared: Arc::new(shared), commits: 0 }
    }

    pub(super) fn get(&self, stored: &impl ReadRows, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        if !is_hot(key) {
            return if self.shared.outcomes.exclude(key) { Ok(None) } else { stored.get(key) };
        }
        let row = self.get_or_read(key, || Ok(stored.get(key)?.map(|value| (Sequence(0), value))))?;
        Ok(row.map(|(_, value)| value))
    }

    pub(super) fn newest_version(
        &self,
        stored: &impl ReadRows,
        prefix: &[u8],
    ) -> Result<Option<VersionRow>, RowsError> {
        self.get_or_read(prefix, || stored.newest_version(prefix))
    }

    fn get_or_read(
        &self,
        key: &[u8],
        read: impl FnOnce() -> Result<Option<VersionRow>, RowsError>,
    ) -> Result<Option<VersionRow>, RowsError> {
        if let Some(entry) = self.shard(key).entries.get(key).filter(|entry| entry.since <= self.commits) {
            return Ok(entry.row.clone());
        }
        // The engine's value would keep its whole block alive.
        let row = read()?.map(|(sequence, value)| (sequence, Bytes::copy_from_slice(&value)));
        let mut shard = self.shard(key);
        // Under the lock: a commit that is not counted yet will find the entry, and update it.
        if self.shared.commits.load(Ordering::SeqCst) == self.commits
            && shard.entries.insert(key.into(), Entry { since: self.commits, row: row.clone() }).is_none()
        {
            shard.reweigh(0, weight(key, row.as_ref()));
        }
        Ok(row)
    }

    /// Takes in a commit that has succeeded, and returns the access for its view. Calls must not overlap.
    pub(super) fn advance(&self, changes: &[(Vec<u8>, Option<Bytes>)]) -> RowCache {
        let commits = self.shared.commits.fetch_add(1, Ordering::SeqCst) + 1;
        for (row, value) in changes {
            if is_hot(row) {
                self.shard(row).update(row, Sequence(0), value.as_ref(), commits);
            } else if row.starts_with(RowKind::Version.tag())
                && let Some((prefix, sequence)) = keys::split_key_versions(row)
            {
                self.shard(prefix).update(prefix, sequence, value.as_ref(), commits);
            } else {
                self.shared.outcomes.note(row);
            }
        }
        RowCache { shared: Arc::clone(&self.shared), commits }
    }

    /// Not by a seeded hash: a simulation must evict the same rows in every run.
    fn shard(&self, key: &[u8]) -> MutexGuard<'_, Shard> {
        let sum = key.iter().fold(0_u8, |sum, byte| sum.wrapping_add(*byte));
        self.shared.shards[usize::from(sum) % self.shared.shards.len()]
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shard {
    fn update(&mut self, key: &[u8], sequence: Sequence, value: Option<&Bytes>, since: u64) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        if entry.row.as_ref().is_some_and(|(newest, _)| sequence < *newest) {
            return;
        }
        let before = weight(key, entry.row.as_ref());
        let after = if let Some(value) = value {
            *entry = Entry { since, row: Some((sequence, value.clone())) };
            weight(key, entry.row.as_ref())
        } else {
            // Only the engine knows which version is the newest now.
            self.entries.remove(key);
            0
        };
        self.reweigh(before, after);
    }

    fn reweigh(&mut self, before: usize, after: usize) {
        self.bytes = self.bytes - before + after;
        if self.bytes > SHARD_BYTES_MAX {
            self.entries.clear();
            self.bytes = 0;
        }
    }
}

impl fmt::Debug for RowCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RowCache").field("commits", &self.commits).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::rows::MemoryRows;
    use esker_types::{BucketId, RequestId, Timestamp};
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;
    use proptest::sample::Index;

    const BUCKET: BucketId = BucketId(1);

    fn outcome(number: u8) -> Vec<u8> {
        keys::outcome(Timestamp(u64::from(number) + 1), RequestId::from_bytes([number % 2; 16]))
    }

    fn row() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            (0..3_u8).prop_map(outcome),
            (0..3_u64).prop_map(|id| keys::bucket(BucketId(id))),
            (0..3_u8, 0..4_u64).prop_map(|(key, sequence)| keys::version(BUCKET, &[key], Sequence(sequence))),
        ]
    }

    fn value() -> impl Strategy<Value = Option<Bytes>> {
        let length = prop_oneof![20 => 1..9_usize, 1 => Just(SHARD_BYTES_MAX)];
        proptest::option::of((any::<u8>(), length).prop_map(|(byte, length)| vec![byte; length].into()))
    }

    proptest! {
        #[test]
        fn views_of_any_age_read_their_own_rows_within_the_budget(
            steps in vec((btree_map(row(), value(), 0..5), vec((any::<Option<Index>>(), 0..3_u8), 0..6)), 1..30),
        ) {
            let (mut rows, mut cache, mut views) = (MemoryRows::default(), RowCache::new(2, None), Vec::new());
            for (changes, reads) in steps {
                rows.apply(changes.clone());
                cache = cache.advance(&Vec::from_iter(changes));
                views.push((rows.clone(), cache.clone()));
                for (view, key) in reads {
                    let (rows, cache) = &views[view.map_or(views.len() - 1, |view| view.index(views.len()))];
                    let (row, prefix) = (keys::bucket(BucketId(key.into())), keys::key_versions(BUCKET, &[key]));
                    prop_assert_eq!(cache.get(rows, &row)?, rows.get(&row)?);
                    prop_assert_eq!(cache.get(rows, &outcome(key))?, rows.get(&outcome(key))?);
                    prop_assert_eq!(cache.newest_version(rows, &prefix)?, rows.newest_version(&prefix)?);
                }
                for shard in cache.shared.shards.iter().map(|shard| shard.lock().unwrap()) {
                    let bytes: usize = shard.entries.iter().map(|(key, it)| weight(key, it.row.as_ref())).sum();
                    prop_assert!(bytes == shard.bytes && bytes <= SHARD_BYTES_MAX);
                }
            }
        }
    }

    #[test]
    fn an_absent_row_is_read_once_and_seen_when_it_is_written() {
        let (cache, key) = (RowCache::new(2, None), keys::account_usage("owner"));
        assert_eq!(cache.get(&MemoryRows::default(), &key).unwrap(), None);
        let cached = |cache: &RowCache| cache.get_or_read(&key, || panic!("it is read again")).unwrap();
        assert_eq!(cached(&cache), None);
        let next = cache.advance(&[(key.clone(), Some("7".into()))]);
        assert_eq!(cached(&next).unwrap().1, "7");
    }

    #[test]
    fn a_read_that_a_commit_overtakes_is_not_kept() {
        let (cache, key, mut next) = (RowCache::new(2, None), keys::group(), None);
        let overtaken = || {
            next = Some(cache.advance(&[(key.clone(), None)]));
            Ok(Some((Sequence(0), "old".into())))
        };
        assert!(cache.get_or_read(&key, overtaken).unwrap().is_some());
        assert_eq!(next.unwrap().get(&MemoryRows::default(), &key).unwrap(), None);
    }
}
