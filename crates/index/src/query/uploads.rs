//! ListMultipartUploads, ListParts, and uploads that were completed.

use super::KeyFilter;
use super::grouped::{Item, walk};
use super::spec::{QuerySpec, query};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::keys;
use crate::records::{CompletedRecord, PartPage, PartRecord, UploadRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::all_parts;
use crate::store::scan::{decode, key_of};
use crate::store::{load, open_bucket};
use esker_types::{BucketId, ObjectKey, UploadId};
use std::ops::ControlFlow;

/// ListMultipartUploads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListUploads {
    /// The incarnation.
    pub bucket: BucketId,
    /// Which keys.
    pub filter: KeyFilter,
    /// Resume after this key or, with an upload id, after this upload of it.
    pub after: Option<(String, Option<UploadId>)>,
    /// Most entries and common prefixes together.
    pub limit: usize,
}
query! { ListUploads { bucket, filter, after, limit } = 7, level: One }

impl QuerySpec for ListUploads {
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<UploadsPage>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref filter, ref after, limit } = *self;
        if open_bucket(rows, bucket)?.is_none() {
            return Ok(None);
        }
        let mut page = UploadsPage::default();
        if limit == 0 {
            return Ok(Some(page));
        }
        let start = match after {
            None => keys::bucket_uploads(bucket),
            Some((key, None)) => keys::prefix_end(&keys::key_uploads(bucket, key.as_bytes())),
            Some((key, Some(upload))) => [keys::upload(bucket, key.as_bytes(), *upload), vec![0]].concat(),
        };
        let mut last = None;
        let after_key = after.as_ref().map(|(key, _)| key.as_str());
        let from = |text: &[u8]| keys::uploads_from(bucket, text);
        walk(rows, filter, start, after_key, &from, &mut |item| {
            if page.entries.len() + page.common_prefixes.len() == limit {
                page.next = last.take();
                return Ok(ControlFlow::Break(()));
            }
            match item {
                Item::Group(group) => {
                    let text = String::from_utf8_lossy(group).into_owned();
                    last = Some((text.clone(), None));
                    page.common_prefixes.push(text);
                }
                Item::Row { row, key, rest, value } => {
                    let upload =
                        keys::upload_rest(rest).ok_or_else(|| RowsError::corrupt(row, "bad upload key"))?;
                    let key = key_of(row, key.to_vec())?;
                    last = Some((key.as_str().to_owned(), Some(upload)));
                    let mut record: UploadRecord = decode(row, value.clone())?;
                    record.attachments.tags.clear();
                    record.condition_headers = None;
                    page.entries.push(UploadEntry { key, upload, record });
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(Some(page))
    }
}

/// A page of uploads.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UploadsPage {
    /// Keys ascending, within a key by upload id, which is by time.
    pub entries: Vec<UploadEntry>,
    /// Ascending.
    pub common_prefixes: Vec<String>,
    /// Where the next page resumes, if there is one.
    pub next: Option<(String, Option<UploadId>)>,
}
wire! { UploadsPage { entries, common_prefixes, next } }

/// An upload as a list shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadEntry {
    /// The key.
    pub key: ObjectKey,
    /// The upload.
    pub upload: UploadId,
    /// What was said when it was initiated, but for its tags and condition headers: they could make a page far longer.
    pub record: UploadRecord,
}
wire! { UploadEntry { key, upload, record } }

/// ListParts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListUploadParts {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
    /// The upload.
    pub upload: UploadId,
    /// Part numbers are greater than this.
    pub after: u16,
    /// Most entries.
    pub limit: usize,
}
query! { ListUploadParts { bucket, key, upload, after, limit } = 8, level: One }

impl QuerySpec for ListUploadParts {
    /// None if the bucket or the upload does not exist.
    type Answer = Option<PartsPage>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref key, upload, after, limit } = *self;
        if open_bucket(rows, bucket)?.is_none() {
            return Ok(None);
        }
        let Some(record) = load(rows, &keys::upload(bucket, key.as_bytes(), upload))? else {
            return Ok(None);
        };
        // Every part's request looks its upload up this way, and must not read all the parts before it.
        let mut parts = if limit == 0 { Vec::new() } else { all_parts(rows, bucket, upload)? };
        parts.retain(|part| part.number > after);
        let more = parts.len() > limit;
        parts.truncate(limit);
        let next = parts.last().map(|part| part.number).filter(|_| more);
        Ok(Some(PartsPage { upload: record, parts, next }))
    }
}

/// A page of parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartsPage {
    /// What was said when the upload was initiated.
    pub upload: UploadRecord,
    /// In order of their numbers.
    pub parts: Vec<PartRecord>,
    /// The last number of this page, if there are more.
    pub next: Option<u16>,
}

impl Wire for PartsPage {
    fn write_to(&self, w: &mut Writer) {
        self.upload.write_to(w);
        PartPage { parts: self.parts.clone() }.write_to(w);
        self.next.write_to(w);
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        let (upload, PartPage { parts }, next) = Wire::read_from(r)?;
        Ok(PartsPage { upload, parts, next })
    }
}

/// The values that a recently completed upload began with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetCompletedUpload {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
    /// The upload.
    pub upload: UploadId,
}
query! { GetCompletedUpload { bucket, key, upload } = 130, level: Five, is_lookup: true }

impl QuerySpec for GetCompletedUpload {
    /// None if no such upload is remembered, or if it is known to be of another key.
    type Answer = Option<CompletedUpload>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let completed: Option<CompletedRecord> = load(rows, &keys::completed(self.bucket, self.upload))?;
        Ok(completed.and_then(|completed| match completed.upload {
            Some((key, values)) => (key == self.key).then_some(CompletedUpload { values: Some(values) }),
            None => Some(CompletedUpload { values: None }),
        }))
    }
}

/// What is remembered of a completed upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletedUpload {
    /// None if it began below level 5: then its values and its key are unknown.
    pub values: Option<UploadRecord>,
}
wire! { CompletedUpload { values } }
