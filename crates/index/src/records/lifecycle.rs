//! Rows of walks: how far lifecycle rules were applied to a bucket, and when to begin again.

use super::record;
use crate::codec::wire;
use esker_types::{Sequence, Timestamp};

/// The last walk over all versions of a bucket that has lifecycle rules, finished or not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LifecycleWalk {
    /// How often the bucket's configuration had been changed when it began.
    pub settings: u64,
    /// When it began.
    pub began: Timestamp,
    /// The bucket's last sequence then.
    pub sequence: Sequence,
    /// How many versions the bucket had then.
    pub versions: u64,
    /// The earliest moment at which anything that it saw and left is due; none if nothing will be.
    pub next_due: Option<Timestamp>,
    /// The key after which it goes on; none when it has seen all.
    pub position: Option<String>,
}
record! { "lifecycle walk", LifecycleWalk { settings, began, sequence, versions, next_due, position } }
