//! What is left of versions that were removed, so that the past stays what it was.

use super::{
    ObjectRecord, Record, VersionAccess, VersionBody, VersionRecord, read_version_id, write_version_id,
};
use crate::codec::{Malformed, Reader, Writer};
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

impl Default for HistoryRecord {
    fn default() -> HistoryRecord {
        HistoryRecord { days: 35, is_lifecycle_paused: false }
    }
}

impl Record for HistoryRecord {
    const NAME: &'static str = "history settings";

    fn write(&self, w: &mut Writer) {
        w.u16(self.days).flag(self.is_lifecycle_paused);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(HistoryRecord { days: r.u16()?, is_lifecycle_paused: r.flag()? })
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

impl Record for PastRecord {
    const NAME: &'static str = "past of a bucket";

    fn write(&self, w: &mut Writer) {
        w.u64(self.exact_from.0).time(self.exact_since).u64(self.removals).u64(self.first_removal.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PastRecord {
            exact_from: Sequence(r.u64()?),
            exact_since: r.time()?,
            removals: r.u64()?,
            first_removal: Sequence(r.u64()?),
        })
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

impl Record for TraceRecord {
    const NAME: &'static str = "trace of a removed version";

    fn write(&self, w: &mut Writer) {
        match self {
            TraceRecord::Was(version) => {
                write_version_id(w.u8(0), &version.id);
                w.time(version.last_modified).u64(version.removed.0).time(version.removed_at);
                w.option(version.object.as_ref(), |w, (size, etag)| {
                    w.u64(*size).object_etag(etag);
                });
            }
            TraceRecord::Then(current) => {
                w.u8(1).option(*current, |w, current| {
                    w.u64(current.0);
                });
            }
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(match r.u8()? {
            0 => TraceRecord::Was(RemovedVersion {
                id: read_version_id(r)?,
                last_modified: r.time()?,
                removed: Sequence(r.u64()?),
                removed_at: r.time()?,
                object: r.option(|r| Ok((r.u64()?, r.object_etag()?)))?,
            }),
            1 => TraceRecord::Then(r.option(|r| Ok(Sequence(r.u64()?)))?),
            _ => return Err(r.malformed()),
        })
    }
}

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

impl Record for RemovalRecord {
    const NAME: &'static str = "removal";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 2, 2, 2];

    fn write(&self, w: &mut Writer) {
        w.bytes(&self.key).u64(self.made.0).time(self.at).flag(self.was_current);
        w.u64(self.exact_from.0).time(self.exact_since);
        if w.level() >= FormatLevel::Four {
            w.u16(self.days);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let old = RemovalRecord::read_old(r, 1)?;
        Ok(RemovalRecord { days: r.u16()?, ..old })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(RemovalRecord {
            days: HistoryRecord::default().days,
            key: r.bytes()?,
            made: Sequence(r.u64()?),
            at: r.time()?,
            was_current: r.flag()?,
            exact_from: Sequence(r.u64()?),
            exact_since: r.time()?,
        })
    }
}
