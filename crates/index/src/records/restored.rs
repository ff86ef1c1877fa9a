//! The row of a bucket that came from a backup. Only a restore creates it, at format level 6 or later.

use super::record;
use crate::codec::wire;
use esker_types::{Sequence, Timestamp};

/// Where a restored bucket's history parts from that of its original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestoredRecord {
    /// The versions up to this one are from a backup.
    pub sequence: Sequence,
    /// The bucket lacks what its original did after this time.
    pub as_of: Timestamp,
    /// The restore paused its lifecycle rules, and nobody has paused or resumed them since.
    pub pauses_lifecycle: bool,
}
record! { "restored bucket", RestoredRecord { sequence, as_of, pauses_lifecycle } }

impl RestoredRecord {
    /// Whether a reader at this sequence has yet to read changes from the backup. They have aged while nobody could read them.
    pub fn has_backlog_after(&self, sequence: Sequence) -> bool {
        sequence < self.sequence
    }
}
