//! Deletions: a node keeps its replica of a blob in use until the blob has a stripe, and its shard while a stripe names it.

use super::{State, Watch};
use esker_index::records::PlacementState;
use esker_types::{BlobId, GroupId, NodeId, Timestamp};

/// The newest rows are known this long after something was done because of them.
const KNOWN_AFTER_MICROS: u64 = 10_000_000;

/// A deletion that is wrong unless the node knew more than any machine's rows said.
#[derive(Debug)]
pub(super) struct Suspicion {
    /// The time of group 0, which has the placement.
    at: Timestamp,
    /// The time of the blob's group; none once the blob is known to have been in use. Either group may be idle for long.
    data_at: Option<Timestamp>,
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
            let known = &state.known;
            match known.placement_on(node, *blob).filter(|_| known.is_in_use(*blob)) {
                None => {}
                Some(_) if state.stripes.is_coded(*blob) => {
                    self.oracle.saw("replica of a coded blob deleted");
                }
                Some(placement) => {
                    let (at, data_at) = (known.time(GroupId::DIRECTORY), Some(known.time(blob.data.group())));
                    state.suspicions.push(Suspicion {
                        at,
                        data_at,
                        node,
                        blob: *blob,
                        state: placement.clone(),
                    });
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
        let is_due = |group, at: Timestamp| at.0.abs_diff(known.time(group).0) >= micros;
        for mut one in std::mem::take(&mut state.suspicions) {
            let Suspicion { node, blob, .. } = one;
            if one.data_at.take_if(|at| is_due(blob.data.group(), *at)).is_some() && !known.is_in_use(blob) {
                continue;
            }
            if one.data_at.is_some() || !is_due(GroupId::DIRECTORY, one.at) {
                state.suspicions.push(one);
                continue;
            }
            // If its placement has changed since, the node may have known that.
            if known.placement_on(node, blob).is_some_and(|now| now.epoch == one.state.epoch) {
                return Err(format!(
                    "{node} has deleted {blob:?}, which it has to have and a version or an upload refers to"
                ));
            }
        }
        Ok(())
    }

    /// Reads the newest rows of all machines, and checks their stripes.
    pub(super) fn read_rows(&self, state: &mut State) -> Result<(), String> {
        state.known.update(&state.machines).map_err(|error| error.to_string())?;
        state.known.all().try_for_each(|known| state.stripes.check(known, &self.oracle))
    }
}
