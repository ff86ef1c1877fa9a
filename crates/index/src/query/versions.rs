//! One version, and ListObjectVersions: keys in byte order, within a key newest first, objects and markers in that one order.

use super::KeyFilter;
use super::grouped::{Item, walk};
use super::spec::{QueryHeader, QuerySpec, query};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::keys;
use crate::records::{BucketRecord, ManifestRecord, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{decode, key_of};
use crate::store::{acl_of, locate, manifest_of, newest, open_bucket, tags_of, version};
use bytes::Bytes;
use esker_types::{BucketId, FormatLevel, ObjectKey, Sequence, VersionId, VersioningState};
use std::ops::ControlFlow;

/// One version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetVersion {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// What of it.
    pub detail: Detail,
}
query! { GetVersion { bucket, key, version, detail } = 4, level: One, is_lookup: true }

impl QuerySpec for GetVersion {
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<VersionAnswer>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref key, version: ref named, detail } = *self;
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        let newest = newest(rows, bucket, key.as_bytes())?;
        let newest_sequence = newest.as_ref().map(|(sequence, _)| *sequence);
        let found = match named {
            None => newest,
            Some(id) => version(rows, (bucket, &record), key.as_bytes(), id)?,
        };
        let manifest_id =
            found.as_ref().and_then(|(_, record)| record.object()).and_then(|object| object.manifest);
        let manifest = match (detail, manifest_id) {
            (Detail::Manifest, Some(id)) => manifest_of(rows, id)?,
            _ => None,
        };
        let (tags, acl) = match (detail, &found) {
            (Detail::Attachments, Some((sequence, record))) => (
                tags_of(rows, bucket, key, *sequence, record)?,
                acl_of(rows, bucket, key, *sequence, record)?,
            ),
            _ => (Vec::new(), None),
        };
        Ok(Some(VersionAnswer {
            versioning: record.versioning,
            found: found.map(|(sequence, record)| VersionEntry {
                key: key.clone(),
                sequence,
                record,
                latest: newest_sequence == Some(sequence),
            }),
            manifest,
            tags,
            acl,
            key_exists: newest_sequence.is_some(),
            settings: record.settings,
        }))
    }

    fn level(&self) -> FormatLevel {
        self.version.as_ref().map_or(Self::LEVEL, VersionId::level)
    }

    fn write_answer(answer: &Self::Answer, w: &mut Writer) {
        match answer {
            Some(version) if w.level() >= FormatLevel::Three => {
                version.write_to(w.u8(EXTENDED_VERSION));
                version.acl.write_to(w.put(&version.tags).u64(version.settings));
            }
            _ => answer.write_to(w.u8(Self::NUMBER)),
        }
    }

    fn read_answer(r: &mut Reader) -> Result<Self::Answer, Malformed> {
        match r.u8()? {
            Self::NUMBER => Wire::read_from(r),
            EXTENDED_VERSION => {
                let version = VersionAnswer::read_from(r)?;
                let (tags, settings, acl) = Wire::read_from(r)?;
                Ok(Some(VersionAnswer { tags, settings, acl, ..version }))
            }
            _ => Err(r.malformed()),
        }
    }
}

/// The tag of an answer that is followed by the fields that level 3 added.
const EXTENDED_VERSION: u8 = 18;

/// How much of a version is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// The version's record.
    Record,
    /// Also where its data is.
    Manifest,
    /// Also its tags and its access control list, which groups have from level 3 on.
    Attachments,
}

wire! { enum Detail { 0 => Record, 1 => Manifest, 2 => Attachments } }

/// One version, or that there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionAnswer {
    /// The bucket's state, which decides what headers show.
    pub versioning: VersioningState,
    /// The version that was asked for.
    pub found: Option<VersionEntry>,
    /// Where its data is, if that was asked for and it has any; none too if the loss of its manifest was accepted.
    pub manifest: Option<ManifestRecord>,
    /// Its tags, if they were asked for.
    pub tags: Vec<(String, String)>,
    /// Its access control list, if that was asked for and it has one.
    pub acl: Option<Bytes>,
    /// Whether the key has any version at all, markers included.
    pub key_exists: bool,
    /// How often the bucket's configuration was changed, so that whoever decided by it learns whether it is still the same.
    /// Groups below level 3 don't tell, and say 0.
    pub settings: u64,
}
wire! { VersionAnswer { versioning, found, manifest, key_exists } without { tags, settings, acl } }

/// A version as a list shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionEntry {
    /// The key.
    pub key: ObjectKey,
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    /// The version.
    pub record: VersionRecord,
    /// Whether it is the newest of its key.
    pub latest: bool,
}
wire! { VersionEntry { key, sequence, record, latest } }

/// ListObjectVersions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListVersions {
    /// The incarnation.
    pub bucket: BucketId,
    /// Which keys.
    pub filter: KeyFilter,
    /// Resume after this.
    pub after: Option<VersionMarker>,
    /// Most entries and common prefixes together.
    pub limit: usize,
}
query! { ListVersions { bucket, filter, after, limit } = 5, level: One }

impl QuerySpec for ListVersions {
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<VersionsPage>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref filter, ref after, limit } = *self;
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        let mut page = VersionsPage::default();
        if limit == 0 {
            return Ok(Some(page));
        }
        let start = match after {
            None => keys::bucket_versions(bucket),
            Some(marker) => start_after(rows, (bucket, &record), marker)?,
        };
        let after_key = after.as_ref().map(|marker| marker.key.as_str());
        let from = |text: &[u8]| keys::versions_from(bucket, text);
        walk(rows, filter, start, after_key, &from, &mut |item| {
            if page.entries.len() + page.common_prefixes.len() == limit {
                page.next = end_of(&page);
                return Ok(ControlFlow::Break(()));
            }
            match item {
                Item::Group(group) => {
                    page.common_prefixes.push(String::from_utf8_lossy(group).into_owned());
                }
                Item::Row { row, key, rest, value } => {
                    let sequence =
                        keys::version_rest(rest).ok_or_else(|| RowsError::corrupt(row, "bad version key"))?;
                    let record: VersionRecord = decode(row, value.clone())?;
                    let latest = match page.entries.last() {
                        Some(previous) => previous.key.as_bytes() != key,
                        // Only the first entry of a page may not be the first of its key in this walk.
                        None => newest(rows, bucket, key)?.is_some_and(|(newest, _)| newest == sequence),
                    };
                    let key = key_of(row, key.to_vec())?;
                    page.entries.push(VersionEntry { key, sequence, record, latest });
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(Some(page))
    }

    fn level(&self) -> FormatLevel {
        self.after.as_ref().and_then(|marker| marker.version.as_ref()).map_or(Self::LEVEL, VersionId::level)
    }
}

/// Where a list of versions resumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionMarker {
    /// A key or a common prefix; need not exist.
    pub key: String,
    /// Which of the key's versions was the last one shown; none for the key's oldest. A page ends with
    /// [`VersionId::marker`], which stays valid if a null or an imported version is replaced or removed.
    pub version: Option<VersionId>,
}
wire! { VersionMarker { key, version } }

/// A page of versions.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VersionsPage {
    /// Keys ascending, within a key newest first.
    pub entries: Vec<VersionEntry>,
    /// Ascending.
    pub common_prefixes: Vec<String>,
    /// Where the next page resumes, if there is one.
    pub next: Option<VersionMarker>,
}
wire! { VersionsPage { entries, common_prefixes, next } }

/// The marker of what a page shows last: the greater of its last version's key and its last group, since no key that is
/// shown is within a group.
fn end_of(page: &VersionsPage) -> Option<VersionMarker> {
    let group = page.common_prefixes.last();
    match page.entries.last() {
        Some(entry) if group.is_none_or(|group| group.as_str() < entry.key.as_str()) => Some(VersionMarker {
            key: entry.key.as_str().to_owned(),
            version: Some(entry.record.id.marker(entry.sequence)),
        }),
        _ => group.map(|group| VersionMarker { key: group.clone(), version: None }),
    }
}

fn start_after(
    rows: &dyn ReadRows,
    (bucket, record): (BucketId, &BucketRecord),
    marker: &VersionMarker,
) -> Result<Vec<u8>, RowsError> {
    let key = marker.key.as_bytes();
    let Some(id) = &marker.version else { return Ok(keys::prefix_end(&keys::key_versions(bucket, key))) };
    Ok(match locate(rows, (bucket, record), key, id)? {
        Some(sequence) => [keys::version(bucket, key, sequence), vec![0]].concat(),
        // The null or imported version that ended the page is gone: rather show a version twice than leave one out.
        None => keys::key_versions(bucket, key),
    })
}
