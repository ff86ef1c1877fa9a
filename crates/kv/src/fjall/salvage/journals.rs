//! Reads all commits that are left in the journals, and finds where some are missing.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::tables::unless_damaged;
use super::{Commits, Write};
use crate::KvError;
use crate::fjall::examine::{numbers, path_of};
use crate::fjall::journal::{self, Commit};
use crate::fjall::needed::oldest_needed;
use crate::fjall::synced::{Synced, SyncedCommits};
use crate::fjall::table_files::{self, unreadable};

/// A bad sector costs this much of a journal.
const READ_BYTES: usize = 4096;

/// Commits that were on disk and can't be read.
#[derive(Debug)]
struct Loss {
    journal: PathBuf,
    /// How many readable commits come before them.
    place: usize,
}

/// The readable commits of all journals, in order.
#[derive(Debug, Default)]
pub(super) struct Journals {
    commits: Vec<Commit>,
    losses: Vec<Loss>,
    has_first: bool,
}

impl Journals {
    pub(super) fn read(store: &Path) -> Result<Journals, KvError> {
        let present = numbers(store).map_err(|error| unreadable(store, error))?;
        let Synced { commits: synced, needs } =
            SyncedCommits::load(store).map_err(|error| unreadable(store, error))?;
        let newest = present.last().max(synced.keys().next_back()).copied().unwrap_or_default();
        let oldest = oldest_needed(store, &needs, present.first().copied().unwrap_or(newest))?;
        let mut journals = Journals { has_first: oldest == 0, ..Journals::default() };
        for number in oldest..=newest {
            let path = path_of(store, number);
            let bytes = read(&path)?;
            let is_missing = bytes.is_none();
            let is_broken = journals.add(&path, &bytes.unwrap_or_default());
            let last = journals.commits.last().map(|commit| commit.sequence);
            // Only the newest journal may end in a commit that a crash tore.
            if is_missing || (is_broken && number < newest) || synced.get(&number).copied() > last {
                journals.losses.push(Loss { journal: path, place: journals.commits.len() });
            }
        }
        Ok(journals)
    }

    /// Adds the commits of one journal. Returns whether it ends in something else.
    fn add(&mut self, path: &Path, bytes: &Bytes) -> bool {
        let used = bytes.slice(..bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
        let last = self.commits.last().map(|commit| commit.sequence);
        let (commits, mut rest) = journal::commits(used, last);
        self.commits.extend(commits);
        let last = self.commits.last().map(|commit| commit.sequence);
        // Stored objects can contain bytes that look like commits, but those don't continue to the end of the journal.
        while let Some(candidate) = journal::after_next_end(&rest) {
            let (commits, unread) = journal::commits(candidate, last);
            if unread.is_empty() && !commits.is_empty() {
                self.losses.push(Loss { journal: path.to_owned(), place: self.commits.len() });
                self.commits.extend(commits);
                return false;
            }
            if unread.is_empty() {
                break;
            }
            rest = unread;
        }
        !rest.is_empty()
    }

    /// Whether they have all commits since the store was created, so that no table is needed.
    pub(super) fn has_every_commit(&self) -> bool {
        self.has_first && self.losses.is_empty()
    }

    /// The first journal that lost commits which may be newer than those in tables.
    pub(super) fn loss_after(&self, flushed: Option<u64>) -> Option<&Path> {
        self.first_loss(flushed).map(|loss| loss.journal.as_path())
    }

    fn first_loss(&self, flushed: Option<u64>) -> Option<&Loss> {
        let is_flushed = |next: &Commit| next.sequence.checked_sub(1) <= flushed;
        self.losses.iter().find(|loss| !self.commits.get(loss.place).is_some_and(is_flushed))
    }

    /// The latest write of each key of a keyspace whose tables have the commits up to `flushed`.
    pub(super) fn writes(
        &self,
        keyspace: u64,
        flushed: Option<u64>,
        commits: Commits,
    ) -> BTreeMap<Bytes, Write> {
        let end = self.first_loss(flushed).filter(|_| commits == Commits::BeforeLoss).map(|loss| loss.place);
        let unbroken_from = self.losses.last().map_or(0, |loss| loss.place);
        let mut writes = BTreeMap::new();
        for (place, commit) in self.commits.iter().enumerate().take(end.unwrap_or(usize::MAX)) {
            // A flushed commit can stand in for an unreadable block, unless a lost commit may have deleted its rows.
            if place < unbroken_from && Some(commit.sequence) <= flushed {
                continue;
            }
            for (_, key, value) in commit.items.iter().filter(|(of, ..)| *of == keyspace) {
                let write = Write { key: key.clone(), sequence: commit.sequence, value: value.clone() };
                writes.insert(key.clone(), write);
            }
        }
        writes
    }
}

/// A journal's bytes, with zeros for bad sectors; none if it is missing.
fn read(path: &Path) -> Result<Option<Bytes>, KvError> {
    let Some(file) = unless_damaged(table_files::open(path))? else { return Ok(None) };
    let length = file.metadata().map_err(|error| unreadable(path, error))?.len();
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    for (offset, sector) in (0..).step_by(READ_BYTES).zip(bytes.chunks_mut(READ_BYTES)) {
        unless_damaged(file.read_exact_at(sector, offset).map_err(|error| unreadable(path, error)))?;
    }
    Ok(Some(bytes.into()))
}
