//! What is left of versions that were removed, so that the past stays what it was.

use super::{ObjectRecord, Record, VersionAccess, VersionBody, VersionRecord, record};
use crate::codec::{Malformed, Reader, Writer, wire};
use bytes::Bytes;
use esker_types::{ETag, FormatLevel, Moment, Sequence, StorageClass, Timestamp, VersionId, VersionLock};

/// How a bucket keeps its history, from level 4 on. A bucket without a row has the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryRecord {
    /// For how many days removals are remembered.
    pub days: u16,
    /// Whether its lifecycle rules are paused.
    pub is_lifecycle_paused: bool,
}
record! { "history settings", HistoryRecord { days, is_lifecycle_paused } }

impl Default for HistoryRecord {
    fn default() -> HistoryRecord {
        HistoryRecord { days: 35, is_lifecycle_paused: false }
    }
}

/// What a bucket knows of its past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PastRecord {
    /// The first sequence as of which its past is exact.
    pub exact_from: Sequence,
    /// When that was.
    pub exact_since: Timestamp,
    /// How many removals are remembered.
    pub removals: u64,
    /// None of them has a lower sequence.
    pub first_removal: Sequence,
}
record! { "past of a bucket", PastRecord { exact_from, exact_since, removals, first_removal } }

impl PastRecord {
    /// Whether a moment is too early to be known exactly.
    pub fn begins_after(&self, moment: Moment) -> bool {
        match moment {
            Moment::Second(second) => second <= self.exact_since.seconds(),
            Moment::Sequence(sequence) => sequence < self.exact_from,
            Moment::Snapshot(_) => false,
        }
    }
}

/// A version that is not there any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemovedVersion {
    /// Its id.
    pub id: VersionId,
    /// When it was made.
    pub last_modified: Timestamp,
    /// The sequence of its removal.
    pub removed: Sequence,
    /// When it was removed.
    pub removed_at: Timestamp,
    /// Its length in bytes and its entity tag. None: it was a delete marker.
    pub object: Option<(u64, ETag)>,
}
wire! { RemovedVersion { id, last_modified, removed, removed_at, object } }

impl RemovedVersion {
    /// What is left of it, as a version. It has no data, no headers and no checksum.
    pub(crate) fn into_record(self) -> VersionRecord {
        let body = match self.object {
            None => VersionBody::DeleteMarker,
            Some((size, etag)) => VersionBody::Object(ObjectRecord {
                size,
                etag,
                checksum: None,
                parts: None,
                manifest: None,
                headers: Vec::new(),
                tags: 0,
                lock: VersionLock::default(),
                envelope: None,
                storage_class: StorageClass::Standard,
            }),
        };
        let access = VersionAccess::default();
        VersionRecord { id: self.id, last_modified: self.last_modified, author: None, access, body }
    }
}

/// What a removal leaves under the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TraceRecord {
    /// At the sequence that made the version: what it was.
    Was(RemovedVersion),
    /// At the sequence of its removal, if it was current: the version that is current from there on.
    Then(Option<Sequence>),
}
record! { "trace of a removed version", enum TraceRecord { 0 => Was(version), 1 => Then(current) } }

/// A removal that is to be forgotten in its turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemovalRecord {
    /// The key.
    pub key: Bytes,
    /// The sequence that made the version.
    pub made: Sequence,
    /// When it was removed.
    pub at: Timestamp,
    /// Whether it was current then, so that there are two rows under the key.
    pub was_current: bool,
    /// From here on the past is exact without it, as far as it goes.
    pub exact_from: Sequence,
    /// When that was.
    pub exact_since: Timestamp,
    /// For how many days it is remembered: what the bucket said when it happened, so that no later setting erases it.
    pub days: u16,
}
wire! { base RemovalRecord { key, made, at, was_current, exact_from, exact_since } without { days } }

impl Record for RemovalRecord {
    const NAME: &'static str = "removal";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 2, 2, 2];

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if w.level() >= FormatLevel::Four {
            w.u16(self.days);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let old = Self::read_base(r)?;
        Ok(RemovalRecord { days: r.u16()?, ..old })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(RemovalRecord { days: HistoryRecord::default().days, ..Self::read_base(r)? })
    }
}
