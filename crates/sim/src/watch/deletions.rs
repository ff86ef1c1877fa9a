//! Deletions: a node keeps its replica of a blob in use until the blob has a stripe, and its shard while a stripe names it.

use super::known::Known;
use super::{State, Watch};
use crate::invariants::MachineRows;
use esker_index::records::PlacementState;
use esker_types::{BlobId, NodeId, Timestamp};

/// The newest rows are known this long after something was done because of them.
const KNOWN_AFTER_MICROS: u64 = 10_000_000;

/// A deletion that is wrong unless the node knew more than any machine's rows said.
#[derive(Debug)]
pub(super) struct Suspicion {
    at: Timestamp,
    node: NodeId,
    blob: BlobId,
    state: PlacementState,
}

impl Watch {
    /// A node is about to delete blobs.
    pub(super) fn looks_at_deletion(&self, node: NodeId, blobs: &[BlobId]) {
        let state = &mut *self.lock();
        for blob in blobs.iter().filter(|blob| blob.data.is_shard()) {
            state.stripes.note_deleted(node, blob.data);
        }
        if let Err(wrong) = self.read_rows(state) {
            self.oracle.wrong(wrong);
        }
        for blob in blobs {
            self.oracle.saw("deleted blob");
            match state.known.needs(node, *blob) {
                None => {}
                Some(_) if state.stripes.is_coded(*blob) => {
                    self.oracle.saw("replica of a coded blob deleted");
                }
                Some(placement) => {
                    let (at, placement) = (state.known.time, placement.clone());
                    state.suspicions.push(Suspicion { at, node, blob: *blob, state: placement });
                }
            }
        }
    }

    /// Checks the stripe rows, and looks again at deletions that looked wrong, when it is certain on what rows they were based.
    ///
    /// # Errors
    /// The stripe or the deletion that was wrong.
    pub fn judge(&self) -> Result<(), String> {
        self.judge_older_than(KNOWN_AFTER_MICROS)
    }

    /// Judges all that is left, when all machines have applied the same entries.
    ///
    /// # Errors
    /// As [`Watch::judge`].
    pub fn judge_rest(&self) -> Result<(), String> {
        self.judge_older_than(0)
    }

    fn judge_older_than(&self, micros: u64) -> Result<(), String> {
        let state = &mut *self.lock();
        if state.suspicions.is_empty() && state.stripes.is_empty() {
            return Ok(());
        }
        self.read_rows(state)?;
        let known = &state.known;
        let due = |suspicion: &Suspicion| suspicion.at.0 + micros <= known.time.0;
        let (due, later) = std::mem::take(&mut state.suspicions).into_iter().partition(due);
        state.suspicions = later;
        let due: Vec<Suspicion> = due;
        // If its placement has changed since, the node may have known that.
        let wrong = due
            .iter()
            .find(|one| known.needs(one.node, one.blob).is_some_and(|now| now.epoch == one.state.epoch));
        wrong.map_or(Ok(()), |Suspicion { node, blob, .. }| {
            Err(format!(
                "{node} has deleted {blob:?}, which it has to have and a version or an upload refers to"
            ))
        })
    }

    /// Reads the newest rows of all machines, and checks their stripes. Power cuts can take machines back to older rows than
    /// were known before; those are ignored.
    pub(super) fn read_rows(&self, state: &mut State) -> Result<(), String> {
        let rows = MachineRows::newest(&state.machines)
            .filter(|rows| rows.applied != state.known.applied && rows.time() >= state.known.time);
        if let Some(rows) = rows {
            state.known = Known::read(&rows).map_err(|error| error.to_string())?;
        }
        state.stripes.check(&state.known, &self.oracle)
    }
}
