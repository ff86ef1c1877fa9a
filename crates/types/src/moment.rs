//! Moments of a bucket's past.

use crate::{Sequence, SnapshotName};

/// A moment as a client names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Moment {
    /// All changes that are dated before this second since the epoch.
    Second(u64),
    /// All changes up to and including this one.
    Sequence(Sequence),
    /// The one that the snapshot with this name holds. Names can be reused, so it is resolved for each request.
    Snapshot(SnapshotName),
}
