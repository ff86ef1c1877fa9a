//! Looks at the journals before fjall opens them.
//!
//! fjall's recovery cuts a journal at the first record that it can't read, and goes on with the next journal: one wrong byte on
//! the disk, and rows are missing from the middle without a word. It must cut the newest one, whose end a power cut may have
//! torn. So this module finds out first whether anything is missing that was on disk, and refuses the store if so.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use super::journal::{self, Extent, Rest};
use super::needed::oldest_needed;
use super::scrub::check_structure;
use super::synced::{LastCommits, Synced, SyncedCommits};
use crate::{JournalDamage, KvError, files, wait};

const DOING: &str = "read the journals";
/// How often to look whether the store is free: for 0.3 s, as fjall does. One that is being closed is held a little longer.
const LOCK_LOOKS_MAX: usize = 150;

/// Finds all synced commits, and cuts off what a crash tore. Returns the last commit of each journal.
///
/// # Errors
/// [`KvError::LostCommits`], [`KvError::CorruptFile`]; then nothing was changed. [`KvError::Locked`], [`KvError::Io`].
pub(super) fn examine(store: &Path) -> Result<LastCommits, KvError> {
    // A store that is in use changes as we look.
    let _lock = lock(store)?;
    check_structure(store)?;
    let io = |error| KvError::io(DOING, error);
    let lost = |number, damage| KvError::LostCommits { journal: path_of(store, number), damage };
    let Synced { commits: mut synced, needs } = SyncedCommits::load(store).map_err(io)?;
    let numbers = numbers(store).map_err(io)?;
    let (Some(oldest), Some(newest)) = (numbers.first().copied(), numbers.last().copied()) else {
        let gone = synced.pop_last().map(|(number, _)| lost(number, JournalDamage::Missing));
        return gone.map_or_else(|| Ok(LastCommits::new()), Err);
    };
    // fjall deletes the oldest ones, once tables have what is in them.
    let oldest = oldest_needed(store, &needs, oldest)?;
    synced.retain(|journal, _| *journal >= oldest);
    let newest = synced.last_key_value().map_or(newest, |(journal, _)| newest.max(*journal));
    let mut wanted: BTreeMap<u64, u64> = synced.iter().map(|(journal, commit)| (*commit, *journal)).collect();
    let mut found = LastCommits::new();
    let mut last = None;
    let mut broken: Option<(u64, u64)> = None;
    for number in oldest..=newest {
        let file = files::open(&path_of(store, number)).map_err(io)?;
        let file = file.ok_or_else(|| lost(number, JournalDamage::Missing))?;
        let commit = |sequence| {
            wanted.remove(&sequence);
            found.insert(number, sequence);
        };
        let Extent { whole_bytes, rest } = journal::read(&file, &mut last, commit).map_err(io)?;
        // A commit that was cut short is the last one.
        if let Some((number, offset)) = broken
            && (whole_bytes > 0 || rest == Rest::Broken)
        {
            return Err(lost(number, JournalDamage::Unreadable { offset }));
        }
        broken = broken.or((rest == Rest::Broken).then_some((number, whole_bytes)));
    }
    match (wanted.pop_first(), broken) {
        (None, None) => {}
        (None, Some((number, whole_bytes))) => {
            let journal = path_of(store, number);
            files::cut(&journal, whole_bytes).map_err(io)?;
            tracing::info!(journal = %journal.display(), whole_bytes, "cut off a commit that a crash left unfinished");
        }
        (Some((_, wanted)), Some((number, offset))) if wanted == number => {
            return Err(lost(number, JournalDamage::Unreadable { offset }));
        }
        (Some((_, number)), _) => return Err(lost(number, JournalDamage::Short)),
    }
    Ok(found)
}

/// Takes fjall's own lock.
pub(super) fn lock(store: &Path) -> Result<File, KvError> {
    for _ in 0..LOCK_LOOKS_MAX {
        if let Some(lock) = files::try_lock(&store.join("lock")).map_err(|e| KvError::io(DOING, e))? {
            return Ok(lock);
        }
        wait::before_looking_again();
    }
    Err(KvError::Locked { doing: DOING.into() })
}

/// The numbers of the journals, in order.
pub(super) fn numbers(store: &Path) -> io::Result<Vec<u64>> {
    let names = files::entries(store)?;
    let mut numbers: Vec<u64> =
        names.iter().filter_map(|name| name.strip_suffix(".jnl")?.parse().ok()).collect();
    numbers.sort_unstable();
    Ok(numbers)
}

pub(super) fn path_of(store: &Path, number: u64) -> PathBuf {
    store.join(format!("{number}.jnl"))
}

/// The journal that commits go to.
#[derive(Debug)]
pub(super) struct Newest {
    store: PathBuf,
    number: u64,
    next: PathBuf,
}

impl Newest {
    pub(super) fn find(store: &Path) -> io::Result<Newest> {
        let number = numbers(store)?.last().copied().unwrap_or_default();
        Ok(Newest { store: store.to_owned(), number, next: path_of(store, number + 1) })
    }

    /// Its number, or a lower one if the next journal has just begun.
    pub(super) fn number(&mut self) -> u64 {
        while matches!(files::length(&self.next), Ok(Some(_))) {
            self.number += 1;
            self.next = path_of(&self.store, self.number + 1);
        }
        self.number
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Batch, Durability, Engine as _, FjallEngine, Options};

    /// A closed store with the commits 0 to 5, two in each of three journals, as if the first two were full.
    fn store() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let engine = FjallEngine::open(dir.path(), &Options::default()).unwrap();
        let rows = engine.open_keyspace("rows").unwrap();
        let only = path_of(dir.path(), 0);
        let mut parts = Vec::new();
        for n in 0..6_u8 {
            let mut batch = Batch::new();
            batch.put(&rows, vec![n], vec![n; 100]);
            engine.commit(batch, Durability::Synced).unwrap();
            if n % 2 == 1 {
                let mut last = None;
                let journal = files::open(&only).unwrap().unwrap();
                let end = journal::read(&journal, &mut last, |_| {}).unwrap().whole_bytes;
                parts.push((usize::try_from(end).unwrap(), last.unwrap()));
            }
        }
        drop(engine);
        let whole = files::read_start(&only, 1 << 16).unwrap().unwrap();
        let mut from = 0;
        let mut synced = LastCommits::new();
        for (number, (end, last)) in (0..).zip(parts) {
            write(dir.path(), number, &whole[from..end]);
            synced.insert(number, last);
            from = end;
        }
        SyncedCommits::start(dir.path(), synced).unwrap();
        dir
    }

    fn write(store: &Path, number: u64, bytes: &[u8]) {
        let file = files::open_or_create(&path_of(store, number)).unwrap();
        file.set_len(0).unwrap();
        files::write_start(&file, bytes).unwrap();
    }

    fn content(store: &Path, number: u64) -> Vec<u8> {
        files::read_start(&path_of(store, number), 1 << 16).unwrap().unwrap()
    }

    fn rows(store: &Path) -> Vec<u8> {
        let engine = FjallEngine::open(store, &Options::default()).unwrap();
        let rows = engine.open_keyspace("rows").unwrap();
        (0..6).filter(|n| engine.get(&rows, &[*n]).unwrap().is_some()).collect()
    }

    /// Which journal is said to have lost commits, and how.
    fn loss(store: &Path) -> Option<(u64, JournalDamage)> {
        match examine(store) {
            Ok(_) => None,
            Err(KvError::LostCommits { journal, damage }) => {
                (0..3).find(|number| path_of(store, *number) == journal).map(|number| (number, damage))
            }
            Err(error) => panic!("{error}"),
        }
    }

    #[test]
    fn every_wrong_byte_of_every_journal_is_noticed() {
        /// The sequence number of the very first commit may be any that is lower than the next.
        const FIRST_SEQUENCE: std::ops::Range<usize> = 5..13;
        let store = store();
        for number in 0..3 {
            let sound = content(store.path(), number);
            for at in (0..sound.len()).filter(|at| number > 0 || !FIRST_SEQUENCE.contains(at)) {
                let mut damaged = sound.clone();
                damaged[at] ^= 1 << (at % 8);
                write(store.path(), number, &damaged);
                assert!(loss(store.path()).is_some(), "byte {at} of journal {number}");
                assert!(content(store.path(), number) == damaged, "a refused store was changed");
            }
            write(store.path(), number, &sound);
        }
        assert_eq!(rows(store.path()), [0, 1, 2, 3, 4, 5]);
    }

    #[test]
    fn a_journal_that_is_gone_or_too_short_is_noticed() {
        let store = store();
        for number in 0..3 {
            let sound = content(store.path(), number);
            // The last commit: 13 bytes, an item of 21 and 101, 13 bytes.
            write(store.path(), number, &sound[..sound.len() - 148]);
            assert_eq!(loss(store.path()), Some((number, JournalDamage::Short)));
            files::remove(&path_of(store.path(), number)).unwrap();
            if number > 0 {
                assert_eq!(loss(store.path()), Some((number, JournalDamage::Missing)));
            }
            write(store.path(), number, &sound);
        }
        (0..3).for_each(|number| files::remove(&path_of(store.path(), number)).unwrap());
        assert_eq!(loss(store.path()), Some((2, JournalDamage::Missing)));
    }

    /// A write that fails, on a full disk for example, may be followed by the next journal, but by no commit.
    #[test]
    fn a_torn_commit_may_be_followed_by_empty_journals_only() {
        let store = store();
        let sound = content(store.path(), 2);
        write(store.path(), 2, &[&sound[..], &sound[..20]].concat());
        write(store.path(), 3, &[0; 100]);
        assert_eq!(loss(store.path()), None);
        assert!(content(store.path(), 2) == sound);
        assert_eq!(rows(store.path()), [0, 1, 2, 3, 4, 5]);
    }

    #[test]
    fn what_was_never_synced_may_be_torn() {
        for is_known in [true, false] {
            let store = store();
            let sound = content(store.path(), 2);
            if !is_known {
                files::remove(&store.path().join("synced")).unwrap();
            }
            for torn in [1, 20, 100, sound.len() / 2 - 1] {
                write(store.path(), 2, &[&sound[..], &sound[..torn], &[0; 50], &[9; 9]].concat());
                assert_eq!(loss(store.path()), None, "{torn} bytes");
                assert!(content(store.path(), 2) == sound);
            }
            assert_eq!(rows(store.path()), [0, 1, 2, 3, 4, 5]);
        }
    }
}
