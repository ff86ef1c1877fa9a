//! Taking keys back to what they held (undo 12, 13).

use super::CommandBody;
use super::family::command;
use crate::apply::undo;
use crate::codec::wire;
use esker_types::{BucketId, ObjectKey, Sequence};

/// Takes up to [`UNDO_KEYS_MAX`](CommandBody::UNDO_KEYS_MAX) keys back to an earlier state, by new versions: it removes none.
/// Keys that were written meanwhile are left alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoKeys {
    /// The incarnation of the bucket, which must keep versions.
    pub bucket: BucketId,
    /// Each key once.
    pub keys: Vec<UndoneKey>,
    /// The unique id of who wants it.
    pub author: Option<String>,
    /// For the version ids.
    pub entropy: u64,
}
command! { UndoKeys { bucket, keys, author, entropy } = 80, level: Three, adds_data: true => undo::apply }

/// A key that is to be taken back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoneKey {
    /// The key.
    pub key: ObjectKey,
    /// The sequence of the version that must still be current; none if the key has none.
    pub expected: Option<Sequence>,
    /// The sequence of the version that a new one shall be like; none for a delete marker.
    pub restored: Option<Sequence>,
}
wire! { UndoneKey { key, expected, restored } }

impl CommandBody {
    /// Most keys that one command takes back.
    pub const UNDO_KEYS_MAX: usize = 100;
}
