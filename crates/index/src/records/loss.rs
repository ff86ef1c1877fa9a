//! Rows of lost data (from level 5 on).

use super::record;
use crate::codec::wire;

/// What the rows say about the loss of some data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossState {
    /// No loss is known.
    None,
    /// It has an [`UnreadableRecord`].
    Found,
    /// It has a [`LossRecord`].
    Accepted,
}
wire! { enum LossState { 0 => None, 1 => Found, 2 => Accepted } }

/// Every replica of a blob of this data was found missing or corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnreadableRecord {
    /// The first such blob that was found.
    pub chunk: u32,
}
record! { "unreadable data", UnreadableRecord { chunk } }

/// A loss that an operator has accepted. The versions that use the data stay, and so do their locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossRecord {
    /// Blobs of held data are gone. Readers still try them first, in case they come back.
    Accepted,
    /// The row of a manifest is gone that versions still name. Only a repair of the index writes this.
    ManifestLost,
}
record! { "accepted loss", enum LossRecord { 0 => Accepted, 1 => ManifestLost } }
