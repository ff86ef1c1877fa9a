//! Merges the source's list and the bucket's into a bounded page of whole keys (import 4).

use super::fault::Fault;
use super::properties::Content;
use crate::remover::VersionRef;
use esker_client::source::{KeyVersions, NULL_ID, SourceBucket};
use esker_index::query::{KeyFilter, ListVersions, VersionEntry, VersionMarker};
use esker_objects::fill::Filler;
use esker_s3::S3Error;
use esker_types::limits::{KEY_BYTES_MAX, LIST_KEYS_MAX};
use esker_types::{ObjectKey, Sequence, VersionId, VersionLock};
use futures::TryStreamExt as _;
use std::cmp::Ordering;
use std::collections::VecDeque;

/// A little less than a page of a list, so that a step usually needs one from each side.
const VERSIONS_PER_STEP: usize = 950;
/// A job can give up its turn only between steps.
const BYTES_PER_STEP: u64 = 4 << 30;

/// A version of the bucket, without what a key with very many versions has no room for.
#[derive(Clone, Debug)]
pub(super) struct LocalVersion {
    pub(super) id: VersionId,
    pub(super) id_text: String,
    pub(super) sequence: Sequence,
    pub(super) content: Content,
    pub(super) has_tags: bool,
    pub(super) lock: VersionLock,
}

/// One key on both sides.
pub(super) struct KeyPair {
    pub(super) key: String,
    /// None if the source's list lacks the key.
    pub(super) source: Option<KeyVersions>,
    /// The imported versions, newest first.
    pub(super) local: Vec<LocalVersion>,
    /// Whether a client has written the null version since the import finished.
    pub(super) is_null_rewritten: bool,
}

impl KeyPair {
    fn new(key: String) -> KeyPair {
        KeyPair { key, source: None, local: Vec::new(), is_null_rewritten: false }
    }

    /// The number of versions on the larger side, and the source's bytes.
    pub(super) fn weight(&self) -> (usize, u64) {
        let Some(KeyVersions::Listed(versions)) = &self.source else { return (self.local.len().max(1), 0) };
        let bytes = versions.iter().fold(0_u64, |sum, version| sum.saturating_add(version.size));
        (versions.len().max(self.local.len()), bytes)
    }

    /// Sets the source's side. What a client has overwritten since the import is no difference.
    pub(super) fn set_source(&mut self, mut source: KeyVersions) {
        if self.is_null_rewritten
            && let KeyVersions::Listed(versions) = &mut source
        {
            versions.retain(|version| version.id != NULL_ID);
        }
        self.source = Some(source);
    }
}

/// Which bytes a pass reads, on either side.
#[derive(Clone, Copy)]
pub(super) enum Reads {
    Nothing,
    Missing,
    All,
}

/// The keys of one step.
pub(super) struct Page {
    pub(super) pairs: Vec<KeyPair>,
    /// Whether there are keys after these.
    pub(super) has_more: bool,
}

impl Page {
    /// The keys after `after`. Local versions above `boundary` are left out.
    pub(super) async fn read(
        source: &dyn SourceBucket,
        filler: Filler<'_>,
        boundary: Option<Sequence>,
        after: Option<&str>,
        reads: Reads,
    ) -> Result<Page, Fault> {
        let (mut listed, mut stored) = (source.keys(after), LocalKeys::new(filler, boundary, "", after));
        let (mut theirs, mut ours) = (listed.try_next().await?, stored.next().await?);
        let (mut pairs, mut versions, mut bytes) = (Vec::<KeyPair>::new(), 0, 0_u64);
        loop {
            let order = match (&theirs, &ours) {
                (None, None) => return Ok(Page { pairs, has_more: false }),
                (Some(theirs), Some(ours)) => theirs.key.cmp(&ours.key),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
            };
            // The last key goes into the cursor, so one that is too long ends a page only if many are.
            let is_resumable = pairs.last().is_some_and(|pair| pair.key.len() <= KEY_BYTES_MAX);
            let is_full = versions >= VERSIONS_PER_STEP || bytes >= BYTES_PER_STEP;
            if (is_full && is_resumable) || versions >= 2 * VERSIONS_PER_STEP {
                return Ok(Page { pairs, has_more: true });
            }
            let mut pair = KeyPair::new(String::new());
            if let Some(local) = ours.take_if(|_| order.is_ge()) {
                (pair, ours) = (local, stored.next().await?);
            }
            if let Some(key) = theirs.take_if(|_| order.is_le()) {
                pair.key = key.key;
                pair.set_source(key.versions);
                // Asked for a second page, MinIO lists the whole rest of the bucket in the background, and the next step would
                // abandon that list. With long histories, a pass would cost it quadratic time.
                let is_enough = versions + pair.weight().0 >= VERSIONS_PER_STEP / 2;
                if key.ends_page && is_enough && pair.key.len() <= KEY_BYTES_MAX {
                    pairs.push(pair);
                    return Ok(Page { pairs, has_more: true });
                }
                theirs = listed.try_next().await?;
            }
            let (count, size) = pair.weight();
            let present: u64 = pair.local.iter().map(|version| version.content.size()).sum();
            versions += count.max(1);
            bytes = bytes.saturating_add(match reads {
                Reads::Nothing => 0,
                Reads::Missing => size.saturating_sub(present),
                Reads::All => size,
            });
            pairs.push(pair);
        }
    }

    /// These keys of a filling bucket, whatever the source's list shows (import 25).
    pub(super) async fn of_keys(filler: Filler<'_>, keys: &[String]) -> Result<Page, S3Error> {
        let mut pairs = Vec::new();
        for key in keys {
            let first = LocalKeys::new(filler, None, key, None).next().await?;
            pairs.push(first.filter(|pair| pair.key == *key).unwrap_or_else(|| KeyPair::new(key.clone())));
        }
        Ok(Page { pairs, has_more: false })
    }
}

/// Walks over the bucket's keys under a prefix.
struct LocalKeys<'a> {
    filler: Filler<'a>,
    boundary: Option<Sequence>,
    entries: VecDeque<VersionEntry>,
    /// None after the last page.
    query: Option<ListVersions>,
}

impl<'a> LocalKeys<'a> {
    fn new(
        filler: Filler<'a>,
        boundary: Option<Sequence>,
        prefix: &str,
        after: Option<&str>,
    ) -> LocalKeys<'a> {
        let query = ListVersions {
            bucket: filler.route.bucket,
            filter: KeyFilter { prefix: prefix.to_owned(), delimiter: None },
            after: after.map(|key| VersionMarker { key: key.to_owned(), version: None }),
            limit: LIST_KEYS_MAX,
        };
        LocalKeys { filler, boundary, entries: VecDeque::new(), query: Some(query) }
    }

    async fn next(&mut self) -> Result<Option<KeyPair>, S3Error> {
        let mut pair: Option<KeyPair> = None;
        loop {
            let Some(entry) = self.entries.pop_front() else {
                let Some(query) = self.query.take() else { return Ok(pair) };
                let page = self.filler.ask(query.clone()).await?;
                self.query = page.next.map(|next| ListVersions { after: Some(next), ..query });
                self.entries = page.entries.into();
                continue;
            };
            let open = pair.get_or_insert_with(|| KeyPair::new(entry.key.as_str().to_owned()));
            if open.key != entry.key.as_str() {
                self.entries.push_front(entry);
                return Ok(pair);
            }
            if self.boundary.is_some_and(|boundary| entry.sequence > boundary) {
                open.is_null_rewritten |= entry.record.id == VersionId::Null;
            } else {
                open.local.push(LocalVersion::of(&entry));
            }
        }
    }
}

impl LocalVersion {
    pub(super) fn of_key(&self, key: &ObjectKey) -> VersionRef {
        VersionRef { key: key.clone(), id: self.id.clone(), sequence: self.sequence }
    }

    fn of(entry: &VersionEntry) -> LocalVersion {
        let object = entry.record.object();
        LocalVersion {
            id: entry.record.id.clone(),
            id_text: entry.record.id.to_string(),
            sequence: entry.sequence,
            content: object.map_or(Content::DeleteMarker, |object| Content::Object {
                size: object.size,
                etag: Some(object.etag.clone()),
            }),
            has_tags: object.is_some_and(|object| object.tags > 0),
            lock: object.map(|object| object.lock).unwrap_or_default(),
        }
    }
}
