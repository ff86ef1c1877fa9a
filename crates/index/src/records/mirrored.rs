//! What travels from a source to its mirror. The source's queries answer with these values, and the mirror's commands carry them.
//!
//! They come from another cluster, so `apply` checks them like any client's input (changes 23).

use super::mirror::{read_ancestors, read_key, write_ancestors};
use super::undo::{read_sequence, write_sequence};
use super::{
    ChangeRecord, CopyCursor, ManifestBody, ManifestRecord, Position, Record, RemovalRecord, RemovedVersion,
    TraceRecord, VersionRecord, read_bucket_lock, read_mfa_delete, read_versioning, versioning_number,
    write_bucket_lock, write_mfa_delete,
};
use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;
use esker_types::{
    BucketId, BucketLock, Extent, FormatLevel, MfaDelete, ObjectKey, Sequence, Timestamp, UploadId,
    VersioningState,
};

/// A source at one position, apart from its versions and its past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceState {
    /// The position.
    pub position: Position,
    /// The date of that change.
    pub date: Timestamp,
    /// Its versioning state.
    pub versioning: VersioningState,
    /// Its MFA delete.
    pub mfa_delete: Option<MfaDelete>,
    /// Its Object Lock.
    pub lock: Option<BucketLock>,
    /// Where its import finished, if it was imported or forked.
    pub boundary: Option<Sequence>,
    /// For how many days it remembers removals.
    pub history_days: u16,
    /// Its own id, and the others for which its SSE-C envelopes may be sealed.
    pub ancestors: Vec<BucketId>,
}

/// A version with all that belongs to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirroredVersion {
    /// Its record. The id of its manifest means nothing to the mirror, which reseals its envelope.
    pub record: VersionRecord,
    /// Its tags.
    pub tags: Vec<(String, String)>,
    /// Its ACL.
    pub acl: Option<Bytes>,
    /// None if the record names none, or the source has lost the data for good.
    pub manifest: Option<ManifestRecord>,
    /// A version of the same key with the same data, which the mirror may have (changes 17).
    pub shares: Option<Sequence>,
    /// The mirror's upload that holds the manifest's extents, one in each part.
    pub upload: Option<UploadId>,
}

impl MirroredVersion {
    /// The extents that must be fetched, unless they are shared.
    pub fn extents(&self) -> &[Extent] {
        match &self.manifest {
            Some(ManifestRecord { body: ManifestBody::Extents(extents), .. }) => extents,
            _ => &[],
        }
    }

    /// About as many bytes as it takes in a message.
    pub fn weight(&self) -> usize {
        let pairs =
            |pairs: &[(String, String)]| pairs.iter().map(|(a, b)| 8 + a.len() + b.len()).sum::<usize>();
        let data = self.manifest.as_ref().map_or(0, |manifest| match &manifest.body {
            ManifestBody::Inline(bytes) => bytes.len() + 80 * manifest.parts.len(),
            ManifestBody::Extents(extents) => 64 * extents.len() + 80 * manifest.parts.len(),
        });
        let object = self.record.object().map_or(0, |object| {
            pairs(&object.headers)
                + object.envelope.as_ref().map_or(0, |envelope| 128 + envelope.context.len())
        });
        128 + data + object + pairs(&self.tags) + self.acl.as_ref().map_or(0, Bytes::len)
    }
}

/// A change of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirroredChange {
    /// Its row in the feed.
    pub record: ChangeRecord,
    /// The version as it was added, if one was.
    pub version: Option<MirroredVersion>,
}

/// One row, or a few that belong together, of what a new mirror copies (changes 19).
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "nearly all are the large ones")]
pub enum CopiedItem {
    /// A version, with its key and its sequence.
    Version(ObjectKey, Sequence, MirroredVersion),
    /// A second, and the last sequence in it.
    Second(u64, Sequence),
    /// The first microsecond of an hour, and how many versions were imported with dates in it.
    Hour(u64, u64),
    /// A removal with its sequence, what it removed, and the version that it made current.
    Removal(Sequence, RemovalRecord, RemovedVersion, Option<Sequence>),
}

impl CopiedItem {
    /// Where the copy continues after it.
    pub fn cursor(&self) -> CopyCursor {
        match self {
            CopiedItem::Version(key, sequence, _) => CopyCursor::Versions(Some((key.clone(), *sequence))),
            CopiedItem::Second(second, _) => CopyCursor::Seconds(*second),
            CopiedItem::Hour(start, _) => CopyCursor::Hours(start.saturating_add(1)),
            CopiedItem::Removal(sequence, ..) => CopyCursor::Removals(*sequence),
        }
    }
}

/// What follows a page of a copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyNext {
    /// Another page.
    More(CopyCursor),
    /// Nothing: the copy is complete.
    End {
        /// The source's last sequence by now.
        opens_at: Sequence,
        /// From which sequence and time on its past is exact by now; none if it keeps no past.
        exact: Option<(Sequence, Timestamp)>,
    },
}

/// Commands are written for readers of every level, which would drop the newer fields of a record.
fn write_record<'w>(w: &'w mut Writer, record: &impl Record) -> &'w mut Writer {
    w.bytes(&record.encode(FormatLevel::Five))
}

fn read_record<T: Record>(r: &mut Reader) -> Result<T, Malformed> {
    T::decode(r.bytes()?)
}

impl SourceState {
    pub(crate) fn write(&self, w: &mut Writer) {
        self.position.write(w);
        w.time(self.date).u8(versioning_number(self.versioning)).option(self.mfa_delete, write_mfa_delete);
        write_bucket_lock(w, self.lock);
        write_ancestors(write_sequence(w, self.boundary).u16(self.history_days), &self.ancestors);
    }

    pub(crate) fn read(r: &mut Reader) -> Result<SourceState, Malformed> {
        Ok(SourceState {
            position: Position::read(r)?,
            date: r.time()?,
            versioning: read_versioning(r)?,
            mfa_delete: r.option(read_mfa_delete)?,
            lock: read_bucket_lock(r)?,
            boundary: read_sequence(r)?,
            history_days: r.u16()?,
            ancestors: read_ancestors(r)?,
        })
    }
}

impl MirroredVersion {
    fn write(&self, w: &mut Writer) {
        write_record(w, &self.record).pairs(&self.tags).option(self.acl.as_ref(), |w, acl| _ = w.bytes(acl));
        w.option(self.manifest.as_ref(), |w, manifest| _ = write_record(w, manifest));
        write_sequence(w, self.shares).option(self.upload, |w, upload| _ = w.raw(upload.as_bytes()));
    }

    fn read(r: &mut Reader) -> Result<MirroredVersion, Malformed> {
        Ok(MirroredVersion {
            record: read_record(r)?,
            tags: r.pairs()?,
            acl: r.option(Reader::bytes)?,
            manifest: r.option(read_record)?,
            shares: read_sequence(r)?,
            upload: r.option(|r| r.array().map(UploadId::from_bytes))?,
        })
    }
}

impl MirroredChange {
    pub(crate) fn write(&self, w: &mut Writer) {
        write_record(w, &self.record).option(self.version.as_ref(), |w, version| version.write(w));
    }

    pub(crate) fn read(r: &mut Reader) -> Result<MirroredChange, Malformed> {
        Ok(MirroredChange { record: read_record(r)?, version: r.option(MirroredVersion::read)? })
    }
}

impl CopiedItem {
    pub(crate) fn write(&self, w: &mut Writer) {
        match self {
            CopiedItem::Version(key, sequence, version) => {
                version.write(w.u8(0).text(key.as_str()).u64(sequence.0));
            }
            CopiedItem::Second(second, last) => _ = w.u8(1).u64(*second).u64(last.0),
            CopiedItem::Hour(start, count) => _ = w.u8(2).u64(*start).u64(*count),
            CopiedItem::Removal(sequence, removal, was, then) => {
                write_record(w.u8(3).u64(sequence.0), removal);
                write_sequence(write_record(w, &TraceRecord::Was(was.clone())), *then);
            }
        }
    }

    pub(crate) fn read(r: &mut Reader) -> Result<CopiedItem, Malformed> {
        Ok(match r.u8()? {
            0 => CopiedItem::Version(read_key(r)?, Sequence(r.u64()?), MirroredVersion::read(r)?),
            1 => CopiedItem::Second(r.u64()?, Sequence(r.u64()?)),
            2 => CopiedItem::Hour(r.u64()?, r.u64()?),
            3 => {
                let (sequence, removal) = (Sequence(r.u64()?), read_record(r)?);
                let TraceRecord::Was(was) = read_record(r)? else { return Err(r.malformed()) };
                CopiedItem::Removal(sequence, removal, was, read_sequence(r)?)
            }
            _ => return Err(r.malformed()),
        })
    }
}

impl CopyNext {
    pub(crate) fn write(&self, w: &mut Writer) {
        match self {
            CopyNext::More(cursor) => cursor.write(w.u8(0)),
            CopyNext::End { opens_at, exact } => {
                w.u8(1).u64(opens_at.0).option(*exact, |w, (from, since)| _ = w.u64(from.0).time(since));
            }
        }
    }

    pub(crate) fn read(r: &mut Reader) -> Result<CopyNext, Malformed> {
        Ok(match r.u8()? {
            0 => CopyNext::More(CopyCursor::read(r)?),
            1 => CopyNext::End {
                opens_at: Sequence(r.u64()?),
                exact: r.option(|r| Ok((Sequence(r.u64()?), r.time()?)))?,
            },
            _ => return Err(r.malformed()),
        })
    }
}
