//! Where the leader changed in a group's applied history. That outlasts the log, so that a snapshot can show which entries it includes.
//!
//! It is a row beside the pointer, which earlier releases neither read nor update. It may therefore lack changes, but every entry
//! that it names was committed.

use bytes::Bytes;
use esker_index::codec::{Malformed, Reader, Writer};
use esker_types::GroupId;

use crate::codec::Encoded;
use crate::types::LogId;

/// Enough for 500 elections, in 24 kB.
const BOUNDS_MAX: usize = 1000;

/// The last entry of each leader and the first of the next, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TermBounds(pub(crate) Vec<LogId>);

impl TermBounds {
    /// Those among consecutive entries.
    pub(crate) fn among(entries: impl Iterator<Item = LogId> + Clone) -> TermBounds {
        let changes =
            entries.clone().zip(entries.skip(1)).filter(|(one, next)| one.leader_id != next.leader_id);
        TermBounds(changes.flat_map(<[LogId; 2]>::from).collect())
    }

    /// The latest of both.
    pub(super) fn merged(&self, other: &TermBounds) -> TermBounds {
        let mut bounds = [&self.0[..], &other.0].concat();
        bounds.sort_unstable();
        bounds.dedup();
        TermBounds(bounds.split_off(bounds.len().saturating_sub(BOUNDS_MAX)))
    }

    /// Sorts after the pointers, by whose first key a recovery recognises the keyspace.
    pub(super) fn key(group: GroupId) -> Vec<u8> {
        [b"terms/".as_slice(), &group.0.to_be_bytes()].concat()
    }

    pub(super) fn row(&self, generation: u64) -> Vec<u8> {
        [&generation.to_be_bytes()[..], &self.encode()].concat()
    }

    /// None for a row of another generation, which may have had another log.
    pub(super) fn from_row(row: &Bytes, generation: u64) -> Option<TermBounds> {
        TermBounds::decode(row.slice_ref(row.strip_prefix(&generation.to_be_bytes())?)).ok()
    }
}

impl Encoded for TermBounds {
    const NAME: &'static str = "term bounds";

    fn write(&self, w: &mut Writer) {
        w.list(&self.0, |w, id| id.write(w));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        r.list(LogId::read).map(TermBounds)
    }
}
