//! What travels from a source to its mirror. The source's queries answer with these values, and the mirror's commands carry them.
//!
//! They come from another cluster, so `apply` checks them like any client's input (changes 23).

use super::{
    AtLevelFive, ChangeRecord, CopyCursor, ManifestBody, ManifestRecord, Position, RemovalRecord,
    RemovedVersion, TraceRecord, VersionRecord,
};
use crate::codec::{encoding, wire};
use bytes::Bytes;
use esker_types::{
    BucketId, BucketLock, Extent, MfaDelete, ObjectKey, Sequence, Timestamp, UploadId, VersioningState,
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
wire! { SourceState { position, date, versioning, mfa_delete, lock, boundary, history_days, ancestors } }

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
wire! { MirroredVersion {
    record as AtLevelFive, tags, acl, manifest as Option<AtLevelFive>, shares, upload
} }

impl MirroredVersion {
    /// The extents that must be fetched, unless they are shared.
    pub fn extents(&self) -> &[Extent] {
        self.manifest.as_ref().map_or(&[], ManifestRecord::extents)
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
wire! { MirroredChange { record as AtLevelFive, version } }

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
wire! { enum CopiedItem {
    0 => Version(key, sequence, version),
    1 => Second(second, last),
    2 => Hour(start, count),
    3 => Removal(sequence, removal as AtLevelFive, was as Trace, then),
} }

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
wire! { enum CopyNext { 0 => More(cursor), 1 => End { opens_at, exact } } }

encoding! {
    /// A removed version as the row of its trace holds it.
    Trace for RemovedVersion:
        |was, w| AtLevelFive::write(&TraceRecord::Was(was.clone()), w),
        |r| if let TraceRecord::Was(was) = AtLevelFive::read(r)? { Ok(was) } else { Err(r.malformed()) }
}
