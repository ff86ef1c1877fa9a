//! What must hold of the rows of undo jobs.

use crate::keys;
use crate::records::{JournalPage, UndoState};
use crate::rows::{ReadRows, RowsError};
use crate::store::{records_under, undo_jobs};
use esker_types::BucketId;

/// Exactly the running jobs of an open bucket are marked, and each job counts what its journal says.
pub(super) fn check(rows: &dyn ReadRows, bucket: BucketId) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    for job in undo_jobs(rows, bucket).map_err(text)? {
        let is_marked = rows.get(&keys::running_undo(bucket, job.id)).map_err(text)?.is_some();
        let pages: Vec<((), JournalPage)> =
            records_under(rows, &keys::undo_journal(bucket, job.id, b""), |_| Some(())).map_err(text)?;
        let mut counts = [0; 6];
        pages.iter().flat_map(|((), page)| &page.0).for_each(|entry| counts[entry.effect as usize] += 1);
        let is_counted = counts == job.counts || job.state == UndoState::Forgotten;
        if is_marked != (job.state == UndoState::Running) || !is_counted {
            return Err(format!("{job:?} is marked as running: {is_marked}; its journal has {counts:?}"));
        }
    }
    Ok(())
}
