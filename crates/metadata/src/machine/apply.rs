//! Applies a chunk of log entries as one batch.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use esker_index::command::{Command, CommandBody};
use esker_index::rows::{Overlay, RowsError};
use openraft::EntryPayload;

use crate::machine::Chunk;
use crate::rows::{GroupRows, RowsFailure};
use crate::types::{Applied, CommandBytes, LogId, StoredMembership};

/// What applying a chunk gives.
struct Effects {
    changes: Vec<(Vec<u8>, Option<Bytes>)>,
    applied: Option<LogId>,
    membership: Arc<StoredMembership>,
    answers: Vec<Applied>,
}

/// Why a chunk was not applied.
enum Stopped {
    /// The entry with this index needs corrupt rows, and may be refused.
    Refusable(u64),
    Failed(RowsFailure),
}

/// Applies the entries, commits what they changed with the last entry's id, and tells those who wait.
///
/// An entry that can't be decoded or applied is an error: to skip it would make this replica differ from the others. A group's
/// only replica does refuse a command that meets corrupt rows while its client still waits, since it would otherwise fail again
/// at every start. No replica joins it until its rows are recovered, which begins a new log.
pub(crate) fn apply(rows: &GroupRows, chunk: Chunk) -> Result<(), RowsFailure> {
    let mut refused = BTreeSet::new();
    let Effects { changes, applied, membership, answers } = loop {
        match effects(rows, &chunk, &refused) {
            Ok(effects) => break effects,
            Err(Stopped::Refusable(index)) => drop(refused.insert(index)),
            Err(Stopped::Failed(failure)) => return Err(failure),
        }
    };
    let bounds = {
        let view = rows.view();
        view.bounds.additions(view.pointer.applied, chunk.iter().map(|(entry, _)| entry))
    };
    rows.add_term_bounds(&bounds)?;
    let must_sync = !refused.is_empty() || is_corrupt_and_alone(rows, &membership);
    rows.commit(&changes, applied, membership)?;
    if must_sync {
        // After a crash nobody would wait for these entries. Nothing would show that one was refused, and one that found its rows
        // in the cache could meet corrupt ones.
        rows.engine().sync()?;
    }
    for ((_, responder), applied) in chunk.into_iter().zip(answers) {
        if let Some(responder) = responder {
            responder.send(applied);
        }
    }
    Ok(())
}

fn effects(rows: &GroupRows, chunk: &Chunk, refused: &BTreeSet<u64>) -> Result<Effects, Stopped> {
    let view = rows.view();
    let (mut applied, mut membership) = (view.pointer.applied, Arc::clone(&view.pointer.membership));
    let mut overlay = Overlay::new(&*view);
    let mut answers = Vec::with_capacity(chunk.len());
    let mut expected = None;
    for (entry, responder) in chunk {
        let index = entry.log_id.index;
        if expected.is_some_and(|expected| expected != index) {
            return Err(Stopped::Failed(RowsFailure::Gap { index }));
        }
        expected = Some(index + 1);
        answers.push(match &entry.payload {
            EntryPayload::Blank => Applied::Internal,
            EntryPayload::Normal(_) if refused.contains(&index) => Applied::Unreadable,
            EntryPayload::Normal(CommandBytes(bytes)) => {
                let command =
                    Command::decode(bytes.clone()).map_err(|error| Stopped::Failed(error.into()))?;
                if matches!(command.body.unguarded(), CommandBody::Object(_) | CommandBody::Upload(_)) {
                    rows.object_writes.fetch_add(1, Ordering::Relaxed);
                }
                match esker_index::apply(&mut overlay, rows.group(), &command) {
                    Ok(outcome) => Applied::Command(outcome),
                    Err(RowsError::Engine(_))
                        if responder.is_some() && is_corrupt_and_alone(rows, &membership) =>
                    {
                        return Err(Stopped::Refusable(index));
                    }
                    Err(error) => return Err(Stopped::Failed(error.into())),
                }
            }
            EntryPayload::Membership(new) => {
                membership = Arc::new(StoredMembership::new(Some(entry.log_id), new.clone()));
                Applied::Internal
            }
        });
        applied = Some(entry.log_id);
    }
    Ok(Effects { changes: overlay.into_sorted().collect(), applied, membership, answers })
}

fn is_corrupt_and_alone(rows: &GroupRows, membership: &StoredMembership) -> bool {
    membership.membership().nodes().count() == 1 && rows.engine().damage().is_some()
}
