//! Remembers which commits are on disk, for the next open.
//!
//! A commit that a power cut tore and a synced commit that the disk damaged look the same: the journal ends in something that
//! can't be read. The first is harmless, the second must not go unnoticed. So after each sync a small file names the last
//! commit that it made durable, for each journal, and [`examine`](super::examine) looks for these.
//!
//! The file itself is not synced, so that a commit costs no second flush. After a power cut it may be some seconds old; what
//! it says is true all the same, since commits leave a journal only together with the whole journal.
//!
//! The [needs](super::needed) of keyspaces follow the commits. Earlier releases ignore them, and write zeros there, which mean none.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use xxhash_rust::xxh3::xxh3_64;

use super::needed::{Need, Unflushed};
use crate::files;

const FILE: &str = "synced";
/// Disks write a sector whole or not at all.
const SECTOR_BYTES: usize = 512;
const MAGIC: [u8; 8] = *b"ESKSYNC\x01";
/// Magic, checksum of what follows, number of journals.
const HEAD_BYTES: usize = 24;
/// There are a handful; of more, the newest are remembered.
const JOURNALS_MAX: usize = 16;
/// What fits into the rest of the sector, after their number. One need for the oldest journal is enough to miss it.
const NEEDS_MAX: usize = (SECTOR_BYTES - HEAD_BYTES - 16 * JOURNALS_MAX - 8) / 24;

/// For each journal, by number, the sequence number of the last commit in it.
pub(super) type LastCommits = BTreeMap<u64, u64>;

/// What the file says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Synced {
    pub(super) commits: LastCommits,
    pub(super) needs: Vec<Need>,
}

/// The file, and what it will say after the next sync.
pub(super) struct SyncedCommits {
    file: File,
    committed: Mutex<LastCommits>,
    unflushed: Mutex<Unflushed>,
}

impl SyncedCommits {
    /// What the file says; nothing if it is missing or damaged.
    pub(super) fn load(store: &Path) -> io::Result<Synced> {
        let bytes = files::read_start(&store.join(FILE), SECTOR_BYTES as u64)?;
        Ok(bytes.and_then(|bytes| decode(&bytes)).unwrap_or_default())
    }

    /// Begins with commits that are known to be on disk.
    pub(super) fn start(store: &Path, commits: LastCommits) -> io::Result<SyncedCommits> {
        let (file, synced) =
            (files::open_or_create(&store.join(FILE))?, Synced { commits, needs: Vec::new() });
        files::write_start(&file, &encode(&synced))?;
        file.sync_data()?;
        files::sync(store)?;
        Ok(SyncedCommits {
            file,
            committed: Mutex::new(synced.commits),
            unflushed: Mutex::new(Unflushed::new(store)),
        })
    }

    pub(super) fn unflushed(&self) -> MutexGuard<'_, Unflushed> {
        self.unflushed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock(&self) -> MutexGuard<'_, LastCommits> {
        self.committed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A commit went to this journal, or to a later one.
    pub(super) fn committed(&self, journal: u64, sequence: u64) {
        let mut committed = self.lock();
        committed.insert(journal, sequence);
        if committed.len() > JOURNALS_MAX {
            committed.pop_first();
        }
    }

    /// The commits so far, to be [kept](Self::keep) once they are synced.
    pub(super) fn so_far(&self) -> Synced {
        let mut needs = self.unflushed().needs();
        needs.truncate(NEEDS_MAX);
        Synced { commits: self.lock().clone(), needs }
    }

    /// These commits are on disk.
    pub(super) fn keep(&self, synced: &Synced) {
        if let Err(error) = files::write_start(&self.file, &encode(synced)) {
            // What the file says stays true.
            tracing::debug!(%error, "the file of synced commits is not up to date");
        }
    }
}

fn encode(Synced { commits, needs }: &Synced) -> [u8; SECTOR_BYTES] {
    let mut sector = [0; SECTOR_BYTES];
    let newest = commits.iter().rev().take(JOURNALS_MAX);
    let numbers =
        [newest.len() as u64].into_iter().chain(newest.flat_map(|(journal, last)| [*journal, *last]));
    let needed = needs.iter().flat_map(|need| [need.journal, need.keyspace, need.manifest]);
    let numbers = numbers.chain([needs.len() as u64]).chain(needed);
    for (place, number) in sector[HEAD_BYTES - 8..].as_chunks_mut().0.iter_mut().zip(numbers) {
        *place = number.to_le_bytes();
    }
    let checksum = xxh3_64(&sector[HEAD_BYTES - 8..]);
    sector[..8].copy_from_slice(&MAGIC);
    sector[8..16].copy_from_slice(&checksum.to_le_bytes());
    sector
}

fn decode(sector: &[u8]) -> Option<Synced> {
    let (head, body) = sector.split_at_checked(HEAD_BYTES - 8)?;
    let (magic, checksum) = head.split_at(8);
    if sector.len() != SECTOR_BYTES || magic != MAGIC || checksum != xxh3_64(body).to_le_bytes() {
        return None;
    }
    let mut numbers = body.as_chunks().0.iter().copied().map(u64::from_le_bytes);
    let count = usize::try_from(numbers.next()?).ok()?;
    let pairs = std::iter::from_fn(|| Some((numbers.next()?, numbers.next()?)));
    let commits = pairs.take(count).collect();
    let count = usize::try_from(numbers.next()?).ok()?;
    let need =
        || Some(Need { journal: numbers.next()?, keyspace: numbers.next()?, manifest: numbers.next()? });
    Some(Synced { commits, needs: std::iter::from_fn(need).take(count).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_journals_are_remembered_and_a_damaged_file_says_nothing() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(SyncedCommits::load(dir.path()).unwrap(), Synced::default());
        let commits = SyncedCommits::start(dir.path(), LastCommits::from([(0, 7)])).unwrap();
        assert_eq!(SyncedCommits::load(dir.path()).unwrap().commits, LastCommits::from([(0, 7)]));
        (1..100).for_each(|journal| commits.committed(journal, 10 * journal));
        let so_far = commits.so_far();
        commits.committed(100, 5000);
        commits.keep(&so_far);
        let newest: LastCommits =
            (100 - JOURNALS_MAX as u64..100).map(|journal| (journal, 10 * journal)).collect();
        assert_eq!(SyncedCommits::load(dir.path()).unwrap().commits, newest);
        let full =
            Synced { commits: newest, needs: vec![Need { journal: 1, keyspace: 2, manifest: 3 }; NEEDS_MAX] };
        let sound = encode(&full);
        assert_eq!(decode(&sound), Some(full));
        for at in 0..SECTOR_BYTES {
            let mut damaged = sound;
            damaged[at] ^= 1;
            assert_eq!(decode(&damaged), None, "byte {at}");
            assert_eq!(decode(&sound[..at]), None, "{at} bytes");
        }
    }
}
