//! Rows of data ids and of garbage.

use super::record;
use crate::codec::wire;
use esker_types::{BlobId, DataId, ManifestId, Timestamp};

/// What the group knows of a data id. No row: nothing, so an upload may still be under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataRecord {
    /// A manifest or a part refers to it, or it is in a garbage entry.
    Held,
    /// A sweep found it unreferenced; no later command may commit it.
    Condemned(Timestamp),
    /// Its upload is still running, and has committed some stripes (erasure 36).
    Staged {
        /// How many, at least one.
        stripes: u32,
        /// The bytes stored by then.
        length: u64,
        /// When the last ones were staged, by the group's logical time.
        at: Timestamp,
    },
    /// It is a shard, and this blob's stripe names it.
    Shard(BlobId),
}
record! { "data record", enum DataRecord {
    0 => Held,
    1 => Condemned(at),
    2 => Staged { stripes, length, at },
    3 => Shard(blob),
} }

impl DataRecord {
    /// Whether the orphan sweep must leave the data alone.
    pub fn is_held(self) -> bool {
        match self {
            DataRecord::Held | DataRecord::Staged { .. } | DataRecord::Shard(_) => true,
            DataRecord::Condemned(_) => false,
        }
    }
}

/// Data whose last user is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GarbageItem {
    /// A manifest; its row stays until its data is deleted.
    Manifest(ManifestId),
    /// Uploads or parts that no manifest took, or shards that no stripe names, with their lengths in bytes.
    Data(Vec<(DataId, u64)>),
}
wire! { enum GarbageItem { 0 => Manifest(manifest), 1 => Data(list) } }

/// A garbage entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GarbageRecord {
    /// When the last user went, by the group's logical time.
    pub since: Timestamp,
    /// How many of its data ids were reclaimed already.
    pub reclaimed: u32,
    /// The data.
    pub item: GarbageItem,
}
record! { "garbage entry", GarbageRecord { since, reclaimed, item } }

/// Keeps garbage from being collected while a backup runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GarbageHold {
    /// Entries with this number or a later one are held.
    pub first_entry: u64,
    /// When it expires, unless it is renewed.
    pub until: Timestamp,
}
record! { "hold on garbage", GarbageHold { first_entry, until } }
