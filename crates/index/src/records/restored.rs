//! The row of a bucket that came from a backup. Only a restore creates it, at format level 6 or later.

use super::Record;
use crate::codec::{Malformed, Reader, Writer};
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

impl Record for RestoredRecord {
    const NAME: &'static str = "restored bucket";

    fn write(&self, w: &mut Writer) {
        w.u64(self.sequence.0).time(self.as_of).flag(self.pauses_lifecycle);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(RestoredRecord { sequence: Sequence(r.u64()?), as_of: r.time()?, pauses_lifecycle: r.flag()? })
    }
}
