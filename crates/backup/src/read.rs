//! Reads a backup, and finds out what it lacks.

use crate::piece::{self, PieceId};
use crate::{Catalog, Check, Error, FileState, Origin, Repository, Row, file};
use esker_index::backup::{Loss, LossFinder};
use esker_index::keys;
use esker_index::records::{DirectoryEntry, DirectoryState, Record as _};
use esker_index::rows::RowsError;
use esker_types::limits::OBJECT_BYTES_MAX;
use esker_types::{BlobId, DataId, GroupId, blobs_of};
use futures::stream::{self, LocalBoxStream, StreamExt as _, TryStreamExt as _};
use std::collections::BTreeSet;

/// How many blobs are looked for together. They take about 70 MiB, and can cost a list request for each of the 256 folders
/// on top of one for each 1,000 files.
const BATCH_BLOBS: usize = 1 << 20;
/// The largest object, with ample room for what encryption adds. An unchecked length could name 2³² blobs, whose list does not
/// fit into memory.
const DATA_BYTES_MAX: u64 = 2 * OBJECT_BYTES_MAX;

impl Repository {
    /// The rows of one of a backup's [groups](Catalog::groups) in key order, a piece at a time.
    pub fn rows<'a>(&'a self, catalog: &'a Catalog) -> LocalBoxStream<'a, Result<Vec<Row>, Error>> {
        stream::iter(&catalog.rows).map(|id| self.piece(*id)).buffered(crate::TRANSFERS).boxed_local()
    }

    /// The blobs that a backup's rows use, with their lengths, some at a time. The catalog alone decides the order.
    pub fn blobs<'a>(
        &'a self,
        catalog: &'a Catalog,
    ) -> LocalBoxStream<'a, Result<Vec<(BlobId, u64)>, Error>> {
        self.blobs_listed(catalog.all_data())
    }

    /// The same in the order for a [`BlobReader`](crate::BlobReader), which looks shards up a folder at a time.
    pub fn blobs_by_folder<'a>(
        &'a self,
        catalog: &'a Catalog,
    ) -> LocalBoxStream<'a, Result<Vec<(BlobId, u64)>, Error>> {
        let sorted = |mut blobs: Vec<(BlobId, u64)>| {
            blobs.sort_by_key(|(blob, _)| file::folder_of(blob.data));
            blobs
        };
        self.blobs(catalog).map_ok(sorted).boxed_local()
    }

    fn blobs_listed(&self, pieces: Vec<PieceId>) -> LocalBoxStream<'_, Result<Vec<(BlobId, u64)>, Error>> {
        stream::try_unfold(pieces.into_iter(), move |mut pieces| async move {
            let mut batch = Vec::new();
            while batch.len() < BATCH_BLOBS
                && let Some(id) = pieces.next()
            {
                batch.extend(self.blobs_in(id).await?);
            }
            Ok((!batch.is_empty()).then_some((batch, pieces)))
        })
        .boxed_local()
    }

    /// The data that a backup uses and the repository lacks, wholly or in part. A blob that only has shards is joined to find
    /// out, whatever the [`Check`].
    ///
    /// # Errors
    /// Also if a blob is archived and has too few shards, so that nobody accepts the loss of data that can be brought back.
    pub async fn missing(&self, catalog: &Catalog) -> Result<BTreeSet<DataId>, Error> {
        let (mut missing, mut batches, reader) =
            (BTreeSet::new(), self.blobs_by_folder(catalog), &self.blob_reader());
        while let Some(blobs) = batches.try_next().await? {
            let joins = stream::iter(self.absent(&blobs, self.check).await?).map(
                |(blob, length, state)| async move {
                    match reader.join(blob, length).await? {
                        Some(_) => Ok(None),
                        None => lost_unless_archived(blob, state == FileState::Archived).map(Some),
                    }
                },
            );
            let mut joins = joins.buffer_unordered(crate::TRANSFERS);
            while let Some(lost) = joins.try_next().await? {
                missing.extend(lost);
            }
        }
        Ok(missing)
    }

    /// The data that these pieces list, and that lacks a whole blob of the right length.
    pub(crate) async fn missing_from(&self, pieces: &[PieceId]) -> Result<BTreeSet<DataId>, Error> {
        let (mut missing, mut batches) = (BTreeSet::new(), self.blobs_listed(pieces.to_vec()));
        while let Some(blobs) = batches.try_next().await? {
            for (blob, _, state) in self.absent(&blobs, Check::Length).await? {
                missing.insert(lost_unless_archived(blob, state == FileState::Archived)?);
            }
        }
        Ok(missing)
    }

    /// Those of these blobs that the repository does not have whole, with what it has instead.
    async fn absent(
        &self,
        blobs: &[(BlobId, u64)],
        check: Check,
    ) -> Result<Vec<(BlobId, u64, FileState)>, Error> {
        let mut absent = Vec::new();
        for (&(blob, length), state) in blobs.iter().zip(self.states(blobs, check).await?) {
            if state != file::state_with(length) {
                absent.push((blob, length, state));
            }
        }
        Ok(absent)
    }

    /// The versions and uploads that use this data, or whose manifest is lost.
    pub async fn losses(&self, catalog: &Catalog, missing: BTreeSet<DataId>) -> Result<Vec<Loss>, Error> {
        let mut losses = Vec::new();
        for (group, part) in catalog.groups() {
            let gone = missing.iter().copied().filter(|data| data.group() == group).collect();
            let (mut finder, mut pieces) = (LossFinder::new(gone), self.rows(part));
            while !finder.is_done()
                && let Some(rows) = pieces.try_next().await?
            {
                for (key, value) in rows {
                    losses.extend(finder.add(&key, &value)?);
                }
            }
        }
        Ok(losses)
    }

    /// The buckets that group 0 names and their own group lacks, because it is missing or of an earlier moment.
    pub async fn missing_buckets(&self, catalog: &Catalog) -> Result<Vec<String>, Error> {
        if catalog.origin == Origin::Live && catalog.skipped().is_empty() {
            return Ok(Vec::new());
        }
        let is_in_doubt = |group: GroupId| match catalog.origin {
            Origin::Live => catalog.skipped().contains(&group),
            Origin::Salvaged { .. } => group != GroupId::DIRECTORY,
        };
        let mut saved = BTreeSet::new();
        for (_, part) in catalog.groups().filter(|(group, _)| is_in_doubt(*group)) {
            saved.extend(self.rows_under(part, &keys::buckets()).await?.into_iter().map(|(key, _)| key));
        }
        let (prefix, mut missing) = (keys::directories(), Vec::new());
        for (key, value) in self.rows_under(catalog, &prefix).await? {
            let entry =
                DirectoryEntry::decode(value).map_err(|error| RowsError::corrupt(&key, error.to_string()))?;
            // By id: the group may have an earlier bucket of the same name.
            if is_in_doubt(entry.group)
                && entry.state == DirectoryState::Active
                && !saved.contains(&keys::bucket(entry.id)[..])
            {
                missing.push(String::from_utf8_lossy(&key[prefix.len()..]).into_owned());
            }
        }
        Ok(missing)
    }

    async fn rows_under(&self, part: &Catalog, prefix: &[u8]) -> Result<Vec<Row>, Error> {
        let (mut found, mut pieces) = (Vec::new(), self.rows(part));
        while let Some(rows) = pieces.try_next().await? {
            for (key, value) in rows.into_iter().filter(|(key, _)| key[..] >= *prefix) {
                if !key.starts_with(prefix) {
                    return Ok(found);
                }
                found.push((key, value));
            }
        }
        Ok(found)
    }

    pub(crate) async fn blobs_in(&self, id: PieceId) -> Result<Vec<(BlobId, u64)>, Error> {
        let mut blobs = Vec::new();
        for (data, length) in self.piece(id).await? {
            let (Ok(data), Ok(length)) = (data[..].try_into(), length[..].try_into()) else {
                return Err(Error::damaged(&id.name(), "is not a list of data"));
            };
            let length = u64::from_be_bytes(length);
            if length > DATA_BYTES_MAX {
                return Err(Error::damaged(&id.name(), "lists data that is larger than any object"));
            }
            blobs.extend(blobs_of(DataId::from_bytes(data), length));
        }
        Ok(blobs)
    }

    pub(crate) async fn piece(&self, id: PieceId) -> Result<Vec<Row>, Error> {
        let name = id.name();
        piece::decode(&name, self.read(&name).await?)
    }
}

fn lost_unless_archived(blob: BlobId, is_archived: bool) -> Result<DataId, Error> {
    if is_archived { Err(Error::Archived(file::blob_name(blob))) } else { Ok(blob.data) }
}
