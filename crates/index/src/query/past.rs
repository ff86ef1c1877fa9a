//! Questions about the past of a bucket, which groups of level 3 keep, and their answers.

use super::encode::{read_key, write_text_option};
use super::{KeyFilter, VersionEntry};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::undo::{read_moment, write_moment};
use crate::records::{
    ManifestRecord, Record as _, read_version_id, read_versioning, versioning_number, write_version_id,
};
use esker_types::{Moment, ObjectKey, Sequence, Timestamp, VersionId, VersioningState};

/// A question about a bucket's past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PastQuery {
    /// Which sequence a moment is. Answered by [`PastAnswer::Moment`].
    Moment(Moment),
    /// One version as of a sequence. Answered by [`PastAnswer::Version`].
    Version {
        /// The key.
        key: ObjectKey,
        /// Which version; none for the one that was current.
        version: Option<VersionId>,
        /// As of here.
        at: Sequence,
    },
    /// The objects that were current. Answered by [`PastAnswer::Page`].
    Current {
        /// Which keys.
        filter: KeyFilter,
        /// Resume after this.
        after: Option<PastMarker>,
        /// Most entries and common prefixes together.
        limit: usize,
        /// As of here.
        at: Sequence,
    },
    /// All versions that were there. Answered by [`PastAnswer::Page`].
    Versions {
        /// Which keys.
        filter: KeyFilter,
        /// Resume after this.
        after: Option<PastMarker>,
        /// Most entries and common prefixes together.
        limit: usize,
        /// As of here.
        at: Sequence,
    },
    /// The keys whose object differs between two sequences. Answered by [`PastAnswer::Differences`].
    Differences {
        /// Keys start with this.
        prefix: String,
        /// Keys are greater than this.
        after: Option<String>,
        /// Most entries.
        limit: usize,
        /// The earlier sequence.
        from: Sequence,
        /// The later one.
        to: Sequence,
    },
    /// The same for a moment that is no longer known exactly (from level 4 on): the keys that still have an object from before
    /// it, and hold something else at the later one.
    Recoverable {
        /// Keys start with this.
        prefix: String,
        /// Keys are greater than this.
        after: Option<String>,
        /// Most entries.
        limit: usize,
        /// The earlier moment.
        from: Moment,
        /// The later one, which must be known exactly.
        to: Sequence,
    },
}

impl PastQuery {
    /// Whether the answer takes a few rows. A null version that was replaced has to be searched for.
    pub(super) fn is_lookup(&self) -> bool {
        matches!(
            self,
            PastQuery::Moment(_) | PastQuery::Version { version: None | Some(VersionId::Id(_)), .. }
        )
    }
}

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

/// Which sequence a moment is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MomentAnswer {
    /// This one. It will be the same whenever it is asked.
    Exact(Sequence),
    /// The bucket may still change before that moment. Any later command moves the group's time on.
    NotYet,
    /// The bucket's past begins later: from this sequence on, and for times after this one.
    TooEarly(Sequence, Timestamp),
    /// The bucket never kept versions.
    NoPast,
}

/// A version as it was.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastEntry {
    /// What is known of it. One that was removed has no headers, no data and no checksum.
    pub entry: VersionEntry,
    /// When it was removed, if it is not there any more.
    pub removed: Option<Timestamp>,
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

/// A page of differences.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DifferencesPage {
    /// Keys ascending.
    pub entries: Vec<Difference>,
    /// The last key that was looked at, if there may be more.
    pub next: Option<String>,
}

/// An answer about a bucket's past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PastAnswer {
    /// See [`PastQuery::Moment`].
    Moment(MomentAnswer),
    /// See [`PastQuery::Version`].
    Version(Box<PastVersion>),
    /// See [`PastQuery::Current`] and [`PastQuery::Versions`].
    Page(PastPage),
    /// See [`PastQuery::Differences`].
    Differences(DifferencesPage),
    /// The past as of the sequence has been forgotten: it is exact from another one on.
    Forgotten(Sequence, Timestamp),
}

pub(super) fn write_query(w: &mut Writer, query: &PastQuery) {
    match query {
        PastQuery::Moment(Moment::Second(second)) => w.u8(0).u64(*second),
        PastQuery::Moment(Moment::Sequence(sequence)) => w.u8(1).u64(sequence.0),
        PastQuery::Version { key, version, at } => {
            w.u8(2).text(key.as_str()).option(*version, write_version_id).u64(at.0)
        }
        PastQuery::Current { filter, after, limit, at } => {
            write_page(w.u8(3), filter, after.as_ref()).count(*limit).u64(at.0)
        }
        PastQuery::Versions { filter, after, limit, at } => {
            write_page(w.u8(4), filter, after.as_ref()).count(*limit).u64(at.0)
        }
        PastQuery::Recoverable { prefix, after, limit, from, to } => {
            write_text_option(w.u8(6).text(prefix), after.as_deref()).count(*limit);
            write_moment(w, *from).u64(to.0)
        }
        PastQuery::Differences { prefix, after, limit, from, to } => {
            write_text_option(w.u8(5).text(prefix), after.as_deref()).count(*limit).u64(from.0).u64(to.0)
        }
    };
}

pub(super) fn read_query(r: &mut Reader) -> Result<PastQuery, Malformed> {
    Ok(match r.u8()? {
        0 => PastQuery::Moment(Moment::Second(r.u64()?)),
        1 => PastQuery::Moment(Moment::Sequence(Sequence(r.u64()?))),
        2 => PastQuery::Version {
            key: read_key(r)?,
            version: r.option(read_version_id)?,
            at: Sequence(r.u64()?),
        },
        3 => PastQuery::Current {
            filter: super::encode::read_filter(r)?,
            after: r.option(read_marker)?,
            limit: r.count()?,
            at: Sequence(r.u64()?),
        },
        4 => PastQuery::Versions {
            filter: super::encode::read_filter(r)?,
            after: r.option(read_marker)?,
            limit: r.count()?,
            at: Sequence(r.u64()?),
        },
        5 => PastQuery::Differences {
            prefix: r.text()?,
            after: r.option(Reader::text)?,
            limit: r.count()?,
            from: Sequence(r.u64()?),
            to: Sequence(r.u64()?),
        },
        6 => PastQuery::Recoverable {
            prefix: r.text()?,
            after: r.option(Reader::text)?,
            limit: r.count()?,
            from: read_moment(r)?,
            to: Sequence(r.u64()?),
        },
        _ => return Err(r.malformed()),
    })
}

fn write_page<'w>(w: &'w mut Writer, filter: &KeyFilter, after: Option<&PastMarker>) -> &'w mut Writer {
    super::encode::write_filter(w, filter);
    w.option(after, write_marker)
}

fn write_marker(w: &mut Writer, marker: &PastMarker) {
    w.text(&marker.key).option(marker.version, |w, version| {
        w.u64(version.0);
    });
    w.flag(marker.is_inside);
}

fn read_marker(r: &mut Reader) -> Result<PastMarker, Malformed> {
    Ok(PastMarker { key: r.text()?, version: r.option(|r| Ok(Sequence(r.u64()?)))?, is_inside: r.flag()? })
}

pub(super) fn write_answer(w: &mut Writer, answer: &PastAnswer) {
    match answer {
        PastAnswer::Moment(MomentAnswer::Exact(sequence)) => w.u8(0).u64(sequence.0),
        PastAnswer::Moment(MomentAnswer::NotYet) => w.u8(1),
        PastAnswer::Moment(MomentAnswer::TooEarly(from, since)) => w.u8(2).u64(from.0).time(*since),
        PastAnswer::Moment(MomentAnswer::NoPast) => w.u8(3),
        PastAnswer::Version(version) => {
            w.u8(4).u8(versioning_number(version.versioning)).option(version.found.as_ref(), write_entry);
            w.option(version.manifest.as_ref(), |w, manifest| {
                w.bytes(&manifest.encode(w.level()));
            });
            w.pairs(&version.tags).u64(version.settings)
        }
        PastAnswer::Page(page) => {
            w.u8(5).list(&page.entries, write_entry).list(&page.common_prefixes, |w, text| {
                w.text(text);
            });
            w.option(page.next.as_ref(), write_marker)
        }
        PastAnswer::Differences(page) => {
            w.u8(6).list(&page.entries, |w, difference| {
                w.text(difference.key.as_str()).option(difference.before.as_ref(), write_entry);
                w.option(difference.after.as_ref(), write_entry);
            });
            write_text_option(w, page.next.as_deref())
        }
        PastAnswer::Forgotten(from, since) => w.u8(7).u64(from.0).time(*since),
    };
}

pub(super) fn read_answer(r: &mut Reader) -> Result<PastAnswer, Malformed> {
    Ok(match r.u8()? {
        0 => PastAnswer::Moment(MomentAnswer::Exact(Sequence(r.u64()?))),
        1 => PastAnswer::Moment(MomentAnswer::NotYet),
        2 => PastAnswer::Moment(MomentAnswer::TooEarly(Sequence(r.u64()?), r.time()?)),
        3 => PastAnswer::Moment(MomentAnswer::NoPast),
        4 => PastAnswer::Version(Box::new(PastVersion {
            versioning: read_versioning(r)?,
            found: r.option(read_entry)?,
            manifest: r.option(|r| ManifestRecord::decode(r.bytes()?))?,
            tags: r.pairs()?,
            settings: r.u64()?,
        })),
        5 => PastAnswer::Page(PastPage {
            entries: r.list(read_entry)?,
            common_prefixes: r.list(Reader::text)?,
            next: r.option(read_marker)?,
        }),
        6 => PastAnswer::Differences(DifferencesPage {
            entries: r.list(|r| {
                let (key, before) = (read_key(r)?, r.option(read_entry)?);
                Ok(Difference { key, before, after: r.option(read_entry)? })
            })?,
            next: r.option(Reader::text)?,
        }),
        7 => PastAnswer::Forgotten(Sequence(r.u64()?), r.time()?),
        _ => return Err(r.malformed()),
    })
}

fn write_entry(w: &mut Writer, entry: &PastEntry) {
    super::encode_answer::write_entry(w, &entry.entry);
    w.option(entry.removed, |w, removed| {
        w.time(removed);
    });
}

fn read_entry(r: &mut Reader) -> Result<PastEntry, Malformed> {
    Ok(PastEntry { entry: super::encode_answer::read_entry(r)?, removed: r.option(Reader::time)? })
}
