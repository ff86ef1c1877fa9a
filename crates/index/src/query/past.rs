//! The past of buckets. An answer is none if the bucket does not exist or is sealed.

mod differences;
mod lists;
mod view;

use self::differences::Earlier;
use self::view::{Extent, View};
use super::spec::{PAST, QueryHeader, QuerySpec, query};
use super::{KeyFilter, VersionEntry};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::keys;
use crate::mirrors;
use crate::past;
use crate::records::{BucketRecord, ManifestRecord, SnapshotRecord};
use crate::rows::{ReadRows, RowsError};
use crate::snapshots::is_pinned;
use crate::store::{load, open_bucket};
use esker_types::{
    BucketId, FormatLevel, Moment, ObjectKey, Sequence, Timestamp, VersionId, VersioningState,
};

/// Which sequence a moment is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolveMoment {
    /// The incarnation.
    pub bucket: BucketId,
    /// The moment.
    pub moment: Moment,
}
query! { ResolveMoment { bucket, moment } = PAST, level: Three, is_lookup: true }

impl QuerySpec for ResolveMoment {
    type Answer = Option<MomentAnswer>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, moment } = *self;
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        if let Moment::Snapshot(_) = moment {
            let sequence = which(rows, bucket, &record, moment)?;
            return Ok(Some(sequence.map_or(MomentAnswer::NoSuchSnapshot, MomentAnswer::Snapshot)));
        }
        let answer = match past::begins(rows, bucket, &record)? {
            None => MomentAnswer::NoPast,
            Some(past) => match which(rows, bucket, &record, moment)? {
                // Before the bucket kept versions, nothing changed that would tell the moments apart.
                Some(sequence) if sequence < past.exact_from || past.begins_after(moment) => {
                    MomentAnswer::TooEarly(past.exact_from, past.exact_since)
                }
                Some(sequence) => return Ok(Some(MomentAnswer::Exact(sequence))),
                None => MomentAnswer::NotYet,
            },
        };
        Ok(Some(match moment {
            // Clients that page through differences, or start an undo, name a snapshot by its number.
            Moment::Sequence(at) if is_pinned(rows, (bucket, &record), at)? => MomentAnswer::Snapshot(at),
            Moment::Second(_) => match mirrors::keeping(rows, (bucket, &record))? {
                Some(keeping) => match which(rows, bucket, &record, moment)? {
                    Some(at) if at >= keeping.from => MomentAnswer::Snapshot(at),
                    Some(_) => answer,
                    None => MomentAnswer::NotYet,
                },
                None => answer,
            },
            _ => answer,
        }))
    }

    fn level(&self) -> FormatLevel {
        if matches!(self.moment, Moment::Snapshot(_)) { FormatLevel::Five } else { Self::LEVEL }
    }
}

/// The sequence of a moment; none if it is still to come, or no snapshot has the name.
fn which(
    rows: &dyn ReadRows,
    bucket: BucketId,
    record: &BucketRecord,
    moment: Moment,
) -> Result<Option<Sequence>, RowsError> {
    match moment {
        Moment::Sequence(sequence) => Ok((sequence <= record.sequence).then_some(sequence)),
        Moment::Snapshot(name) => {
            Ok(load(rows, &keys::snapshot(bucket, name))?.map(|snapshot: SnapshotRecord| snapshot.sequence))
        }
        Moment::Second(second) => {
            // Later changes are not dated before the horizon, so that a second which has begun is as it will be.
            if mirrors::horizon(rows, (bucket, record))?.seconds() < second {
                return Ok(None);
            }
            past::at_time(rows, bucket, record, second).map(Some)
        }
    }
}

/// Which sequence a moment is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MomentAnswer {
    /// This one. It will be the same whenever it is asked.
    Exact(Sequence),
    /// The bucket may still change before that moment. Any later command moves the group's time on.
    NotYet,
    /// The bucket's past begins later: from this sequence on, and for times after this one.
    TooEarly(Sequence, Timestamp),
    /// The bucket never kept versions, or is filling.
    NoPast,
    /// This one, of which a snapshot shows what was current.
    Snapshot(Sequence),
    /// No snapshot has the name.
    NoSuchSnapshot,
}

wire! { enum MomentAnswer {
    0 => Exact(sequence),
    1 => NotYet,
    2 => TooEarly(from, since),
    NO_PAST => NoPast,
    8 => Snapshot(sequence),
    9 => NoSuchSnapshot,
} }

/// Why a bucket can't be read as of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PastError {
    /// The bucket never kept versions, or is filling.
    NoPast,
    /// The past as of the sequence has been forgotten: it is exact from this one on, and for times after this one.
    Forgotten(Sequence, Timestamp),
}

const NO_PAST: u8 = 3;
const FORGOTTEN: u8 = 7;

/// `T` begins with a constant byte that is neither of the errors'.
impl<T: Wire> Wire for Result<T, PastError> {
    fn write_to(&self, w: &mut Writer) {
        match self {
            Ok(value) => value.write_to(w),
            Err(PastError::NoPast) => _ = w.u8(NO_PAST),
            Err(PastError::Forgotten(from, since)) => since.write_to(w.u8(FORGOTTEN).u64(from.0)),
        }
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        let start = r.clone();
        match r.u8()? {
            NO_PAST => Ok(Err(PastError::NoPast)),
            FORGOTTEN => Ok(Err(PastError::Forgotten(Sequence(r.u64()?), r.time()?))),
            _ => {
                *r = start;
                T::read_from(r).map(Ok)
            }
        }
    }
}

/// One version as of a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetPastVersion {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
    /// Which version; none for the one that was current.
    pub version: Option<VersionId>,
    /// As of here.
    pub at: Sequence,
}
query! { GetPastVersion { bucket [2] key, version, at } = PAST, level: Three }

impl QuerySpec for GetPastVersion {
    type Answer = Option<Result<Box<PastVersion>, PastError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        View::read(rows, self.bucket, (self.at, self.at), Extent::Current, |view| {
            view.version(&self.key, self.version.as_ref()).map(Box::new)
        })
    }

    fn level(&self) -> FormatLevel {
        self.version.as_ref().map_or(Self::LEVEL, |id| id.level().max(Self::LEVEL))
    }

    fn is_lookup(&self) -> bool {
        // A null version that was replaced has to be searched for.
        self.version != Some(VersionId::Null)
    }
}

/// One version as of a sequence, or that there was none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastVersion {
    /// The bucket's state now.
    pub versioning: VersioningState,
    /// The version that was asked for.
    pub found: Option<PastEntry>,
    /// Where its data is, if it has any.
    pub manifest: Option<ManifestRecord>,
    /// The tags that it has now.
    pub tags: Vec<(String, String)>,
    /// How often the bucket's configuration was changed.
    pub settings: u64,
}
wire! { PastVersion { [4] versioning, found, manifest, tags, settings } }

/// A version as it was.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastEntry {
    /// What is known of it. One that was removed has no headers, no data and no checksum.
    pub entry: VersionEntry,
    /// When it was removed, unless it is still there or kept for a snapshot.
    pub removed: Option<Timestamp>,
}
wire! { PastEntry { entry, removed } }

/// The objects or versions that a bucket held as of a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListPast {
    /// The incarnation.
    pub bucket: BucketId,
    /// Which of the two.
    pub listed: Listed,
    /// Which keys.
    pub filter: KeyFilter,
    /// Resume after this.
    pub after: Option<PastMarker>,
    /// Most entries and common prefixes together.
    pub limit: usize,
    /// As of here.
    pub at: Sequence,
}
query! { ListPast { bucket, listed, filter, after, limit, at } = PAST, level: Three }

impl QuerySpec for ListPast {
    type Answer = Option<Result<PastPage, PastError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, listed, ref filter, ref after, limit, at } = *self;
        let extent = if listed == Listed::Current { Extent::Current } else { Extent::Versions };
        View::read(rows, bucket, (at, at), extent, |view| view.page(listed, filter, after.as_ref(), limit))
    }
}

/// What a list is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listed {
    /// Objects that were current.
    Current,
    /// All versions and markers.
    Versions,
}

wire! { enum Listed { 3 => Current, 4 => Versions } }

/// Where a list of the past resumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastMarker {
    /// A key or a common prefix; need not exist.
    pub key: String,
    /// Which of the key's versions was the last one shown; none for all of them.
    pub version: Option<Sequence>,
    /// Whether a common prefix that the key belongs to is still to be shown. Then the list ended because it had looked at many
    /// keys that held nothing.
    pub is_inside: bool,
}
wire! { PastMarker { key, version, is_inside } }

/// A page of a list of the past.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PastPage {
    /// Keys ascending, within a key newest first.
    pub entries: Vec<PastEntry>,
    /// Ascending.
    pub common_prefixes: Vec<String>,
    /// Where the next page resumes, if there may be one.
    pub next: Option<PastMarker>,
}
wire! { PastPage { [5] entries, common_prefixes, next } }

/// The keys whose object differs between two sequences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListDifferences {
    /// The incarnation.
    pub bucket: BucketId,
    /// Keys start with this.
    pub prefix: String,
    /// Keys are greater than this.
    pub after: Option<String>,
    /// Most entries.
    pub limit: usize,
    /// The earlier sequence.
    pub from: Sequence,
    /// The later one.
    pub to: Sequence,
}
query! { ListDifferences { bucket [5] prefix, after, limit, from, to } = PAST, level: Three }

impl QuerySpec for ListDifferences {
    type Answer = Option<Result<DifferencesPage, PastError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref prefix, ref after, limit, from, to } = *self;
        View::read(rows, bucket, (from, to), Extent::Current, |view| {
            view.differences(Earlier::Exact(from), prefix, after.as_deref(), limit)
        })
    }
}

/// [`ListDifferences`] for a moment that is no longer known exactly: the keys that still have an object from before it, and
/// hold something else at the later one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRecoverable {
    /// The incarnation.
    pub bucket: BucketId,
    /// Keys start with this.
    pub prefix: String,
    /// Keys are greater than this.
    pub after: Option<String>,
    /// Most entries.
    pub limit: usize,
    /// The earlier moment.
    pub from: Moment,
    /// The later one, which must be known exactly.
    pub to: Sequence,
}
query! { ListRecoverable { bucket [6] prefix, after, limit, from, to } = PAST, level: Four }

impl QuerySpec for ListRecoverable {
    type Answer = Option<Result<DifferencesPage, PastError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref prefix, ref after, limit, from, to } = *self;
        View::read(rows, bucket, (to, to), Extent::Versions, |view| {
            view.differences(Earlier::Forgotten(from), prefix, after.as_deref(), limit)
        })
    }
}

/// A page of differences.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DifferencesPage {
    /// Keys ascending.
    pub entries: Vec<Difference>,
    /// The last key that was looked at, if there may be more.
    pub next: Option<String>,
}
wire! { DifferencesPage { [6] entries, next } }

/// A key whose object differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The key.
    pub key: ObjectKey,
    /// Its newest version at the earlier sequence, if it had any.
    pub before: Option<PastEntry>,
    /// Its newest version at the later one.
    pub after: Option<PastEntry>,
}
wire! { Difference { key, before, after } }
