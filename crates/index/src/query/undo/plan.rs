//! What an undo job has to do next.

use crate::codec::wire;
use crate::command::CommandBody;
use crate::keys;
use crate::query::{Difference, ListDifferences, ListRecoverable, PastEntry, QuerySpec as _};
use crate::records::{JournalEntry, JournalPage, UndoEffect, UndoGoal, UndoJob, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use crate::store::stored;
use esker_types::{BucketId, ObjectKey, Sequence, VersionId};

/// A running job, and what it has to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextBatch {
    /// The job.
    pub job: UndoJob,
    /// The keys, ascending; none if the past that the job needs has been forgotten.
    pub keys: Option<Vec<PlannedKey>>,
    /// Its position afterwards; none if it is done then.
    pub next: Option<String>,
}
wire! { NextBatch { job, keys, next } }

/// What an undo means to do about a key (undo 11).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedKey {
    /// The key.
    pub key: ObjectKey,
    /// What is to become of it.
    pub effect: UndoEffect,
    /// The version that must still be current.
    pub expected: Option<Sequence>,
    /// The version that comes back.
    pub source: Option<UndoSource>,
}
wire! { PlannedKey { key, effect, expected, source } }

/// A version that comes back, with what decides which permissions that takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoSource {
    /// Its place in the order.
    pub sequence: Sequence,
    /// Its id.
    pub id: VersionId,
    /// Whether it has tags.
    pub has_tags: bool,
}
wire! { UndoSource { sequence, has_tags, id } }

impl UndoSource {
    pub(crate) fn of(sequence: Sequence, record: &VersionRecord) -> UndoSource {
        UndoSource {
            sequence,
            id: record.id.clone(),
            has_tags: record.object().is_some_and(|object| object.tags > 0),
        }
    }
}

impl Difference {
    /// What an undo does about it. Previews and jobs both ask this, so they can't disagree.
    pub fn plan(&self) -> PlannedKey {
        let is_object = |version: &&PastEntry| version.entry.record.object().is_some();
        let before = self.before.as_ref().filter(is_object);
        let effect = match (before, self.after.as_ref().filter(is_object)) {
            (Some(PastEntry { removed: Some(_), .. }), _) => UndoEffect::Gone,
            (Some(_), None) => UndoEffect::Restored,
            (Some(_), Some(_)) => UndoEffect::Returned,
            (None, _) => UndoEffect::Deleted,
        };
        PlannedKey {
            key: self.key.clone(),
            effect,
            expected: self.after.as_ref().map(|after| after.entry.sequence),
            source: before.map(|PastEntry { entry, .. }| UndoSource::of(entry.sequence, &entry.record)),
        }
    }
}

pub(super) fn next_batch(
    rows: &dyn ReadRows,
    bucket: BucketId,
    job: UndoJob,
) -> Result<NextBatch, RowsError> {
    let (prefix, after) = (job.spec.prefix.clone(), job.position.clone());
    let (limit, to) = (CommandBody::UNDO_KEYS_MAX, job.spec.base);
    let answer = match job.spec.goal {
        UndoGoal::Exact(from) => ListDifferences { bucket, prefix, after, limit, from, to }.answer(rows)?,
        UndoGoal::Incomplete(from) => {
            ListRecoverable { bucket, prefix, after, limit, from, to }.answer(rows)?
        }
        UndoGoal::Reverse { job: reversed, .. } => {
            let (entries, next) = journal(rows, bucket, reversed, after.as_deref(), 1)?;
            let changed = entries.into_iter().filter(|entry| entry.effect.adds_version());
            let keys = changed.map(|entry| reversal(rows, bucket, entry)).collect::<Result<_, _>>()?;
            return Ok(NextBatch { job, keys: Some(keys), next });
        }
    };
    Ok(match answer {
        Some(Ok(page)) => NextBatch {
            job,
            keys: Some(page.entries.iter().map(Difference::plan).collect()),
            next: page.next,
        },
        _ => NextBatch { job, keys: None, next: None },
    })
}

/// What takes back a version that a job added.
fn reversal(
    rows: &dyn ReadRows,
    bucket: BucketId,
    JournalEntry { key, effect, replaced, added }: JournalEntry,
) -> Result<PlannedKey, RowsError> {
    let Some(replaced) = replaced.filter(|_| effect != UndoEffect::Restored) else {
        return Ok(PlannedKey { key, effect: UndoEffect::Deleted, expected: added, source: None });
    };
    let record = stored(rows, bucket, &key, replaced)?.map(|stored| stored.record);
    let effect = match (&record, effect) {
        (None, _) => UndoEffect::Gone,
        (Some(_), UndoEffect::Deleted) => UndoEffect::Restored,
        (Some(_), _) => UndoEffect::Returned,
    };
    let source = record.map(|record| UndoSource::of(replaced, &record));
    Ok(PlannedKey { key, effect, expected: added, source })
}

/// The entries of so many pages of a job's journal, and the last key if there may be more.
pub(super) fn journal(
    rows: &dyn ReadRows,
    bucket: BucketId,
    job: u64,
    after: Option<&str>,
    pages: usize,
) -> Result<(Vec<JournalEntry>, Option<String>), RowsError> {
    let after = after.unwrap_or_default();
    let start = keys::undo_journal(bucket, job, &[after.as_bytes(), &[0]].concat());
    let end = keys::prefix_end(&keys::undo_journal(bucket, job, b""));
    let found: Vec<JournalPage> =
        collect(rows, &start, &end, pages, &mut |row, page| decode(row, page.clone()).map(Some))?;
    let is_full = found.len() == pages;
    let entries =
        Vec::from_iter(found.into_iter().flat_map(|page| page.0).filter(|entry| entry.key.as_str() > after));
    let next = entries.last().filter(|_| is_full).map(|entry| entry.key.to_string());
    Ok((entries, next))
}
